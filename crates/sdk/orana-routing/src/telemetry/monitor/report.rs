//! Sends the statistics to a sink at a fixed interval.
//!
//! The task ends when its [`MonitorReporter`] is dropped. There is no queue: while a slow sink is busy,
//! counting continues.

use std::sync::Arc;
use std::time::Duration;

use orana_core::{BoxFuture, RpcError, ServiceUrl};
use tokio::task::JoinHandle;
use tokio::time::{MissedTickBehavior, interval_at, timeout};

use super::Monitor;
use crate::clock::EpochMillis;

/// Time limit for the last report.
const FINAL_REPORT_TIMEOUT: Duration = Duration::from_secs(3);

/// Receives statistics (`org.apache.dubbo.monitor.MonitorService`).
pub trait MonitorSink: Send + Sync + 'static {
    /// Receives one `count://` URL.
    fn collect<'a>(&'a self, statistics: &'a ServiceUrl) -> BoxFuture<'a, Result<(), RpcError>>;
}

/// Sends statistics until it is dropped.
#[must_use = "dropping this stops the reports"]
#[derive(Debug)]
pub struct MonitorReporter {
    task: JoinHandle<()>,
    finish: Arc<tokio::sync::Notify>,
}

impl Monitor {
    /// Sends the statistics to `sink` every `interval` (one minute in Dubbo). Must be called inside of
    /// a Tokio runtime.
    pub fn report_to(self: &Arc<Self>, sink: Arc<dyn MonitorSink>, interval: Duration) -> MonitorReporter {
        let (monitor, finish) = (Arc::clone(self), Arc::new(tokio::sync::Notify::new()));
        let interval = interval.max(Duration::from_millis(1));
        let finished = Arc::clone(&finish);
        let task = tokio::spawn(async move {
            let mut ticks = interval_at(tokio::time::Instant::now() + interval, interval);
            ticks.set_missed_tick_behavior(MissedTickBehavior::Delay);
            loop {
                let last = tokio::select! {
                    _ = ticks.tick() => false,
                    () = finished.notified() => true,
                };
                let limit = if last { FINAL_REPORT_TIMEOUT } else { interval };
                monitor.report(&*sink, limit).await;
                if last {
                    return;
                }
            }
        });
        MonitorReporter { task, finish }
    }

    /// Sends the current statistics within the time limit.
    async fn report(&self, sink: &dyn MonitorSink, limit: Duration) {
        let statistics = self.collect(EpochMillis::now().0);
        let all = async {
            for statistic in &statistics {
                sink.collect(statistic).await?;
            }
            Ok::<(), RpcError>(())
        };
        match timeout(limit, all).await {
            Ok(Ok(())) => {}
            Ok(Err(error)) => {
                tracing::warn!(%error, "failed to send statistics to the monitor, the data of this interval is lost")
            }
            Err(_) => {
                tracing::warn!("the monitor did not accept statistics in time, the data of this interval is lost")
            }
        }
    }
}

impl MonitorReporter {
    /// Sends the remaining statistics and ends the task.
    pub async fn finish(mut self) {
        self.finish.notify_one();
        // The task ends by itself within `FINAL_REPORT_TIMEOUT`. The runtime logs a panic of the sink.
        let _ = (&mut self.task).await;
    }
}

impl Drop for MonitorReporter {
    fn drop(&mut self) {
        self.task.abort();
    }
}

#[cfg(test)]
mod tests {
    use orana_core::{Filter, RpcErrorCode, RpcReply};
    use parking_lot::Mutex;

    use super::super::MonitorFilter;
    use super::*;
    use crate::call_context::{CallContext, NoCallContext};
    use crate::testing::invokers::{answering, call, url};

    #[derive(Default)]
    struct RecordingSink(Mutex<Vec<ServiceUrl>>, bool);

    impl MonitorSink for RecordingSink {
        fn collect<'a>(&'a self, statistics: &'a ServiceUrl) -> BoxFuture<'a, Result<(), RpcError>> {
            self.0.lock().push(statistics.clone());
            let result = match self.1 {
                true => Err(RpcError::new(RpcErrorCode::Network, "gone")),
                false => Ok(()),
            };
            Box::pin(async { result })
        }
    }

    async fn count(monitor: &Monitor) {
        let context: Arc<dyn CallContext> = Arc::new(NoCallContext);
        let filter = MonitorFilter::new(true, &url("monitor=x"), monitor, &context);
        filter
            .invoke(&answering(|| Ok(RpcReply::null())), &call("say"))
            .await
            .unwrap();
    }

    #[tokio::test(start_paused = true)]
    async fn statistics_are_sent_once_per_interval_and_at_the_end() {
        let (monitor, sink) = (Arc::new(Monitor::new()), Arc::new(RecordingSink::default()));
        let reporting = monitor.report_to(Arc::clone(&sink) as _, Duration::from_secs(60));
        count(&monitor).await;
        tokio::time::sleep(Duration::from_secs(59)).await;
        assert_eq!(sink.0.lock().len(), 0);
        tokio::time::sleep(Duration::from_secs(2)).await;
        assert_eq!(sink.0.lock().len(), 1);
        tokio::time::sleep(Duration::from_secs(60)).await;
        assert_eq!(sink.0.lock().len(), 1, "there were no calls");
        count(&monitor).await;
        reporting.finish().await;
        assert_eq!(sink.0.lock().len(), 2);
    }

    #[tokio::test(start_paused = true)]
    async fn a_failed_report_does_not_stop_later_reports() {
        let (monitor, sink) = (
            Arc::new(Monitor::new()),
            Arc::new(RecordingSink(Mutex::default(), true)),
        );
        let _reporting = monitor.report_to(Arc::clone(&sink) as _, Duration::from_secs(60));
        for taken in 1..4 {
            count(&monitor).await;
            tokio::time::sleep(Duration::from_secs(61)).await;
            assert_eq!(sink.0.lock().len(), taken);
        }
    }
}
