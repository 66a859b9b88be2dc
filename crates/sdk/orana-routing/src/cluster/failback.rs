//! `failback`: one attempt, with retries in the background (`FailbackClusterInvoker`). For notifications
//! that must arrive eventually.

use std::sync::Arc;
use std::time::Duration;

use orana_core::{Invocation, ReplyFuture, RpcReply, ServiceUrl};
use parking_lot::Mutex;
use tokio::sync::{OwnedSemaphorePermit, Semaphore};
use tokio::task::JoinSet;
use tokio::time::sleep;

use super::Cluster;
use super::retry::MAX_RETRIES;
use crate::endpoint::Endpoint;
use crate::picker::{Attempt, Picker, WeakPicker};

/// Defaults for the number of background retries and for the number of calls that wait for a retry.
pub(crate) const DEFAULT_RETRIES: u32 = 3;
const DEFAULT_TASKS: usize = 100;

/// Upper limit of waiting calls, whatever the configuration says.
const MAX_TASKS: usize = 10_000;

/// Interval between background retries.
const RETRY_INTERVAL: Duration = Duration::from_secs(5);

/// Makes one attempt. If it fails, returns null and retries the call in the background: up to `retries`
/// times, every 5 seconds, with the current list and rules and if possible at another provider. At most
/// `failbacktasks` calls wait; further ones are dropped with a warning. A missing provider is an error,
/// as in Dubbo 3.
pub struct FailbackCluster {
    retries: u32,
    /// Maximum number of waiting calls, with one permit for each.
    max_tasks: usize,
    task_permits: Arc<Semaphore>,
    /// One task for each waiting call, so that a slow call does not delay others. Dropping the strategy
    /// ends the tasks.
    retries_running: Mutex<JoinSet<()>>,
}

/// A failed call that waits for a retry.
struct FailedCall {
    invocation: Invocation,
    picker: WeakPicker,
    last_endpoint: Arc<Endpoint>,
    /// Number of retries that are left.
    retries_left: u32,
    _permit: OwnedSemaphorePermit,
}

impl FailbackCluster {
    /// Reads `retries` and `failbacktasks` from the consumer URL.
    pub fn new(consumer: &ServiceUrl) -> FailbackCluster {
        let retries = consumer.number("retries").unwrap_or(i64::from(DEFAULT_RETRIES));
        let tasks = consumer.number("failbacktasks").filter(|tasks| *tasks > 0);
        let tasks = tasks.unwrap_or(DEFAULT_TASKS).min(MAX_TASKS);
        FailbackCluster {
            retries: u32::try_from(retries).map_or(DEFAULT_RETRIES, |retries| retries.min(MAX_RETRIES)),
            max_tasks: tasks,
            task_permits: Arc::new(Semaphore::new(tasks)),
            retries_running: Mutex::default(),
        }
    }

    fn retry_later(&self, failed: FailedCall) {
        let mut tasks = self.retries_running.lock();
        // Remove finished tasks, so that the set never grows beyond the number of permits.
        while tasks.try_join_next().is_some() {}
        tasks.spawn(retry_until_done(failed));
    }
}

/// Retries a call every 5 seconds until it succeeds or no retry is left.
async fn retry_until_done(failed: FailedCall) {
    let mut next = Some(failed);
    while let Some(failed) = next {
        sleep(RETRY_INTERVAL).await;
        next = retry_once(failed).await;
    }
}

/// Makes one retry. Returns the call if another retry is due.
async fn retry_once(mut failed: FailedCall) -> Option<FailedCall> {
    let guard = failed.picker.upgrade()?;
    let picker = guard.picker();
    let tried = [Arc::clone(&failed.last_endpoint)];
    let error = match picker.pick(&failed.invocation, &tried).await {
        Ok(picked) => {
            let attempt = picker.attempt(picked, &failed.invocation, &tried).await;
            failed.last_endpoint = attempt.endpoint;
            match attempt.outcome {
                Ok(_) => return None,
                Err(error) => error,
            }
        }
        Err(error) => error,
    };
    failed.retries_left = failed.retries_left.saturating_sub(1);
    let more = failed.retries_left > 0 && error.exception().is_none();
    tracing::warn!(%error, more, "background retry failed (failback)");
    more.then_some(failed)
}

impl Cluster for FailbackCluster {
    fn execute<'a>(&'a self, invocation: &'a Invocation, picker: Picker<'a>) -> ReplyFuture<'a> {
        Box::pin(async move {
            let picked = picker.pick(invocation, &[]).await?;
            let Attempt { endpoint, outcome } = picker.attempt(picked, invocation, &[]).await;
            match outcome {
                Ok(reply) => Ok(reply),
                Err(error) if error.exception().is_some() => Err(error),
                Err(error) => {
                    tracing::warn!(%error, "call failed; returning null and retrying in the background (failback)");
                    if self.retries == 0 {
                        return Ok(RpcReply::null().with_provider(endpoint.address()));
                    }
                    if let Ok(permit) = Arc::clone(&self.task_permits).try_acquire_owned() {
                        let mut invocation = invocation.clone();
                        // The caller no longer waits, so its deadline does not apply.
                        invocation.options.deadline = None;
                        self.retry_later(FailedCall {
                            invocation,
                            picker: picker.downgrade(),
                            last_endpoint: Arc::clone(&endpoint),
                            retries_left: self.retries,
                            _permit: permit,
                        });
                    } else {
                        let (call, waiting) = (invocation.method(), self.max_tasks);
                        tracing::warn!(%call, waiting, "too many calls wait for a retry; dropping this one (failback)");
                    }
                    Ok(RpcReply::null().with_provider(endpoint.address()))
                }
            }
        })
    }
}
