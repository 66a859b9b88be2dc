//! Statistics for a monitoring service: number and duration of calls per method, caller and provider
//! (`MonitorFilter` and `DubboMonitor` of Dubbo 2.x).
//!
//! In each interval, every active pair of caller and provider produces one `count://` URL in the format
//! of `MonitorService.collect`. A [`MonitorSink`] receives them. Pairs without calls are omitted, while
//! Dubbo keeps reporting zeros. Statistics that the sink does not accept are lost, so that they need no
//! memory.

mod counters;
mod report;

use std::fmt;
use std::sync::Arc;

use orana_core::{Filter, Invocation, Invoker, ReplyFuture, RpcError, RpcReply, ServiceUrl};
use parking_lot::Mutex;
use tokio::time::Instant;

use self::counters::{CallSample, MonitorSource};
pub use self::report::{MonitorReporter, MonitorSink};
use crate::call_context::CallContext;
use crate::call_outcome::CallOutcome;

/// The statistics of a program, all services together.
#[derive(Default)]
pub struct Monitor {
    sources: Mutex<Vec<Arc<MonitorSource>>>,
}

impl Monitor {
    /// Creates empty statistics.
    pub fn new() -> Monitor {
        Monitor::default()
    }

    /// Returns the statistics since the last call, one URL per method and pair with calls, and resets
    /// the counters. `timestamp` is in milliseconds since 1970.
    pub fn collect(&self, timestamp: u64) -> Vec<ServiceUrl> {
        let mut statistics = Vec::new();
        let mut sources = self.sources.lock();
        // A source without other owners gets no more calls, so this is its last report.
        sources.retain(|source| {
            let last = Arc::strong_count(source) == 1;
            source.collect(timestamp, &mut statistics);
            !last
        });
        statistics
    }

    fn source(&self, url: &ServiceUrl, provider: bool) -> Arc<MonitorSource> {
        let source = Arc::new(MonitorSource::new(url, provider));
        self.sources.lock().push(Arc::clone(&source));
        source
    }
}

impl fmt::Debug for Monitor {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Monitor")
            .field("sources", &self.sources.lock().len())
            .finish()
    }
}

/// Counts the calls of the service of the URL.
pub(crate) struct MonitorFilter {
    source: Arc<MonitorSource>,
    call_context: Arc<dyn CallContext>,
    provider: bool,
}

impl MonitorFilter {
    pub(crate) fn new(
        provider: bool,
        url: &ServiceUrl,
        monitor: &Monitor,
        context: &Arc<dyn CallContext>,
    ) -> MonitorFilter {
        MonitorFilter {
            source: monitor.source(url, provider),
            call_context: Arc::clone(context),
            provider,
        }
    }

    /// Records a finished call. The peer is the host of the caller, or the address of the provider.
    fn record(
        &self,
        method: &counters::MonitoredMethod,
        invocation: &Invocation,
        result: &Result<RpcReply, RpcError>,
        elapsed_ms: u64,
    ) {
        let caller = self.call_context.caller().map(|caller| caller.ip().to_string());
        let peer = match (self.provider, result) {
            (true, _) => caller.as_deref(),
            (false, Ok(reply)) => reply.provider().map(|provider| &**provider),
            (false, Err(error)) => error.address(),
        };
        let output = result.as_ref().map_or(0, |reply| reply.bytes().len());
        self.source.record(
            method,
            peer.unwrap_or_default(),
            &CallSample {
                // A business exception is a response.
                success: matches!(
                    CallOutcome::from_result(result),
                    CallOutcome::Success | CallOutcome::Business
                ),
                elapsed: elapsed_ms,
                input: invocation.arguments().bytes().len() as u64,
                output: output as u64,
            },
        );
    }
}

impl Filter for MonitorFilter {
    fn invoke<'a>(&'a self, next: &'a dyn Invoker, invocation: &'a Invocation) -> ReplyFuture<'a> {
        let method = self.source.start_call(&invocation.effective_method_name());
        let started = Instant::now();
        Box::pin(async move {
            let result = next.invoke(invocation).await;
            let elapsed = u64::try_from(started.elapsed().as_millis()).unwrap_or(u64::MAX);
            self.record(method.method(), invocation, &result, elapsed);
            result
        })
    }
}

#[cfg(test)]
mod tests {
    use std::net::SocketAddr;
    use std::time::Duration;

    use orana_core::RpcErrorCode;

    use super::*;
    use crate::call_context::NoCallContext;
    use crate::testing::invokers::{GatedInvoker, answering, call, failing, poll_once, url};

    struct From9;

    impl CallContext for From9 {
        fn caller(&self) -> Option<SocketAddr> {
            Some(([10, 0, 0, 9], 4321).into())
        }
    }

    fn filter(monitor: &Monitor, provider: bool) -> MonitorFilter {
        let context: Arc<dyn CallContext> = match provider {
            true => Arc::new(From9),
            false => Arc::new(NoCallContext),
        };
        MonitorFilter::new(
            provider,
            &url("application=shop&group=g&version=1&monitor=x"),
            monitor,
            &context,
        )
    }

    #[tokio::test(start_paused = true)]
    async fn a_provider_counts_calls_by_method_and_caller() {
        let monitor = Monitor::new();
        let filter = filter(&monitor, true);
        let say = call("say");
        let gate = GatedInvoker::new();
        for millis in [10, 30] {
            let mut waiting = filter.invoke(&gate, &say);
            assert!(poll_once(&mut waiting).is_none());
            tokio::time::advance(Duration::from_millis(millis)).await;
            gate.open(1);
            waiting.await.unwrap();
        }
        filter.invoke(&failing(RpcErrorCode::Timeout), &say).await.unwrap_err();
        filter.invoke(&failing(RpcErrorCode::Business), &say).await.unwrap_err();
        let statistics = monitor.collect(1234);
        let [statistic] = &statistics[..] else {
            panic!("{statistics:?}");
        };
        assert_eq!(
            statistic.full_text(),
            "count://127.0.0.1:20880/i/say?application=shop&concurrent=1&consumer=10.0.0.9&elapsed=40&failure=1&group=g&input=0\
             &interface=i&max.concurrent=1&max.elapsed=30&max.input=0&max.output=0&method=say&output=0&success=3&timestamp=1234\
             &version=1"
        );
        assert!(monitor.collect(1235).is_empty(), "the counters were reset");
    }

    #[tokio::test]
    async fn a_consumer_counts_calls_by_method_and_provider() {
        let monitor = Monitor::new();
        let filter = filter(&monitor, false);
        let provider: Arc<str> = "10.0.0.1:20880".into();
        let (good, bad) = (
            answering(move || Ok(RpcReply::null().with_provider(&provider))),
            answering(|| Err(RpcError::new(RpcErrorCode::Network, "gone").with_address("10.0.0.2:20880"))),
        );
        for method in ["say", "hear"] {
            filter.invoke(&good, &call(method)).await.unwrap();
            filter.invoke(&bad, &call(method)).await.unwrap_err();
        }
        let mut seen: Vec<_> = monitor
            .collect(1)
            .iter()
            .map(|url| {
                assert_eq!((url.host(), url.port()), (Some("127.0.0.1"), None));
                let text = |key| url.parameter(key).unwrap_or_default().to_owned();
                (text("method"), text("provider"), text("success"), text("failure"))
            })
            .collect();
        seen.sort();
        let row = |method: &str, provider: &str, success: &str, failure: &str| {
            (
                method.to_owned(),
                provider.to_owned(),
                success.to_owned(),
                failure.to_owned(),
            )
        };
        let expected = [
            row("hear", "10.0.0.1:20880", "1", "0"),
            row("hear", "10.0.0.2:20880", "0", "1"),
            row("say", "10.0.0.1:20880", "1", "0"),
            row("say", "10.0.0.2:20880", "0", "1"),
        ];
        assert_eq!(seen, expected);
    }

    #[tokio::test]
    async fn concurrent_calls_are_counted_and_cancelled_calls_are_removed() {
        let monitor = Monitor::new();
        let filter = filter(&monitor, true);
        let (gate, say) = (GatedInvoker::new(), call("say"));
        let mut calls: Vec<_> = (0..3).map(|_| filter.invoke(&gate, &say)).collect();
        calls.iter_mut().for_each(|call| assert!(poll_once(call).is_none()));
        gate.open(1);
        calls.swap_remove(0).await.unwrap();
        drop(calls);
        gate.open(1);
        filter.invoke(&gate, &say).await.unwrap();
        let statistics = monitor.collect(1);
        assert_eq!(statistics[0].parameter("max.concurrent"), Some("3"));
        assert_eq!(statistics[0].parameter("concurrent"), Some("2"), "(3 + 1) / 2");
    }

    #[tokio::test]
    async fn the_final_statistics_of_a_removed_service_are_reported_once() {
        let monitor = Monitor::new();
        let filter = filter(&monitor, true);
        filter
            .invoke(&answering(|| Ok(RpcReply::null())), &call("say"))
            .await
            .unwrap();
        drop(filter);
        assert_eq!(monitor.collect(1).len(), 1);
        assert!(monitor.collect(2).is_empty() && monitor.sources.lock().is_empty());
    }
}
