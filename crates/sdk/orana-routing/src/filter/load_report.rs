//! `profiler-server`, the provider side of the load balancer `adaptive`: reports the load of the host to
//! consumers that request it (part of `ProfilerServerFilter`).

use std::fmt::Write as _;
use std::sync::Arc;
use std::thread::available_parallelism;

use orana_core::{Filter, Invocation, Invoker, ReplyFuture};
use parking_lot::Mutex;

use crate::call_context::CallContext;
use crate::clock::EpochMillis;

/// The attachment that requests and returns the load of the host.
pub(crate) const LOAD_ATTACHMENT: &str = "lb_adaptive";

/// File in which Linux reports the load averages over one, five and fifteen minutes.
const LOADAVG_PATH: &str = "/proc/loadavg";

/// How long a value is cached, in milliseconds. The system updates it every five seconds.
const CACHE_MS: u64 = 1_000;

/// Adds the one-minute load average to the response if the request asks for it, in percent of all
/// CPUs. Adds nothing on systems without a load average.
pub(super) struct LoadReportFilter {
    call_context: Arc<dyn CallContext>,
    cpus: f64,
    cached: Mutex<(EpochMillis, Option<f64>)>,
}

impl LoadReportFilter {
    /// Sends the load through `call_context`.
    pub(super) fn new(call_context: Arc<dyn CallContext>) -> LoadReportFilter {
        LoadReportFilter {
            call_context,
            cpus: available_parallelism().map_or(1.0, |cpus| cpus.get() as f64),
            cached: Mutex::new((EpochMillis(0), None)),
        }
    }

    /// The current load, if it is known.
    fn load(&self, now: EpochMillis) -> Option<f64> {
        let mut cached = self.cached.lock();
        if now.0.abs_diff(cached.0.0) >= CACHE_MS {
            // The kernel generates this file, so reading it does not wait for a disk.
            let loads = std::fs::read_to_string(LOADAVG_PATH).ok();
            *cached = (now, loads.and_then(|loads| load_percent(&loads, self.cpus)));
        }
        cached.1
    }
}

impl Filter for LoadReportFilter {
    fn invoke<'a>(&'a self, next: &'a dyn Invoker, invocation: &'a Invocation) -> ReplyFuture<'a> {
        if invocation
            .attachments
            .get(LOAD_ATTACHMENT)
            .is_some_and(|request| !request.is_empty())
        {
            let now = EpochMillis::now();
            if let Some(load) = self.load(now) {
                self.call_context
                    .set_response_attachment(LOAD_ATTACHMENT, format_report(now, load).into());
            }
        }
        next.invoke(invocation)
    }
}

/// Converts the one-minute load average to percent of all CPUs.
fn load_percent(loads: &str, cpus: f64) -> Option<f64> {
    let load: f64 = loads.split_whitespace().next()?.parse().ok()?;
    load.is_finite().then_some(load * 100.0 / cpus)
}

fn format_report(now: EpochMillis, load: f64) -> String {
    let mut text = String::new();
    // Writing to a string cannot fail.
    let _ = write!(text, "curTime:{},load:{load}", now.0);
    text
}

#[cfg(test)]
mod tests {
    use orana_core::ServiceUrl;

    use super::*;
    use crate::endpoint::tests::StubInvoker;
    use crate::testing::call_with;

    #[derive(Default)]
    struct RecordingContext(Mutex<Vec<(&'static str, Arc<str>)>>);

    impl CallContext for RecordingContext {
        fn set_response_attachment(&self, name: &'static str, text: Arc<str>) {
            self.0.lock().push((name, text));
        }
    }

    #[test]
    fn the_load_average_is_reported_in_percent_of_all_cpus() {
        assert_eq!(load_percent("3.00 2.10 1.00 2/345 6789\n", 4.0), Some(75.0));
        assert_eq!(load_percent("", 4.0), None);
        assert_eq!(load_percent("much 1 1", 4.0), None);
        assert_eq!(
            format_report(EpochMillis(1_700_000_000_000), 12.5),
            "curTime:1700000000000,load:12.5"
        );
    }

    #[tokio::test]
    async fn only_requested_reports_are_sent() {
        let recorded = Arc::new(RecordingContext::default());
        let filter = LoadReportFilter::new(Arc::<RecordingContext>::clone(&recorded));
        let next = StubInvoker::new(&ServiceUrl::parse("dubbo://h:1/i").unwrap());
        let mut call = call_with("say", &[]);
        assert!(filter.invoke(&*next, &call).await.is_ok());
        assert!(recorded.0.lock().is_empty());
        call.attachments.set(LOAD_ATTACHMENT, "mem,load");
        assert!(filter.invoke(&*next, &call).await.is_ok());
        let reports = recorded.0.lock().clone();
        // Systems without this file send no report.
        assert_eq!(reports.len(), usize::from(std::fs::exists(LOADAVG_PATH).unwrap()));
        assert!(
            reports
                .iter()
                .all(|(name, text)| *name == "lb_adaptive" && text.starts_with("curTime:"))
        );
    }
}
