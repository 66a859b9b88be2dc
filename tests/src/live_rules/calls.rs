//! Calls a service at a steady rate, half of the time with a tag, and records each result.

use std::time::{Duration, Instant};

use orana::{Client, ErrorCode};
use tokio::sync::mpsc;
use tokio::task::AbortHandle;
use tokio::time::MissedTickBehavior;

use crate::sdk_drill::greeter::{Greeter, GreeterClient};

/// Maximum number of unread results. If the queue is full, callers wait and the rate drops, which the
/// scenario detects.
const MAX_QUEUED_CALLS: usize = 4_096;

/// The result of one call.
#[derive(Debug, Clone)]
pub struct CallRecord {
    /// Start of the call.
    pub started: Instant,
    /// End of the call. It was routed at some time between its start and its end.
    pub finished: Instant,
    /// Whether the call had the tag `canary`.
    pub canary: bool,
    /// The port of the provider, `None` if a rule forbids the call, or another error.
    pub response: Result<Option<u16>, String>,
}

/// Running calls. Dropping this value stops them.
pub struct CallStream {
    receiver: mpsc::Receiver<CallRecord>,
    task: AbortHandle,
}

impl CallStream {
    /// Starts calling `rate` times per second, whatever the results are.
    pub fn start(greeter: &GreeterClient, rate: u32) -> CallStream {
        let (sender, receiver) = mpsc::channel(MAX_QUEUED_CALLS);
        let plain = greeter.with(|calls| calls);
        let canary = greeter.with(|calls| calls.attachment("dubbo.tag", "gray"));
        let task = tokio::spawn(async move {
            let mut tick = tokio::time::interval(Duration::from_secs(1) / rate.max(1));
            tick.set_missed_tick_behavior(MissedTickBehavior::Burst);
            for number in 0_u64.. {
                tick.tick().await;
                let tagged = number % 2 == 0;
                let greeter = if tagged { &canary } else { &plain }.with(|calls| calls);
                let Ok(slot) = sender.clone().reserve_owned().await else {
                    return;
                };
                tokio::spawn(async move {
                    let started = Instant::now();
                    let response = greeter.greet("again".to_owned(), 0).await;
                    slot.send(CallRecord {
                        started,
                        finished: Instant::now(),
                        canary: tagged,
                        response: answering_port(response),
                    });
                });
            }
        });
        CallStream {
            receiver,
            task: task.abort_handle(),
        }
    }

    /// The next result, or `None` if there will be no more.
    pub async fn next(&mut self) -> Option<CallRecord> {
        self.receiver.recv().await
    }

    /// The next result, if it is available.
    pub fn try_next(&mut self) -> Option<CallRecord> {
        self.receiver.try_recv().ok()
    }
}

impl Drop for CallStream {
    fn drop(&mut self) {
        self.task.abort();
    }
}

fn answering_port(response: orana::Result<String>) -> Result<Option<u16>, String> {
    match response {
        Ok(text) => {
            let port = text.split(' ').next().and_then(|port| port.parse().ok());
            port.map(Some)
                .ok_or_else(|| format!("`{text}` does not start with a port"))
        }
        Err(error) if error.code() == ErrorCode::NoInvokerAfterFilter => Ok(None),
        Err(error) => Err(error.to_string()),
    }
}
