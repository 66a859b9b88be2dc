//! Requests that must see all writes that were acknowledged before them. One question to a quorum serves
//! all requests that wait at that time.

use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::Duration;

use orana_state::{CommandEffect, CommandOutcome};
use tokio::sync::Notify;
use tokio::time::Instant;

use crate::cluster::{ClusterMember, LEADER_RETRY_DELAY};
use crate::error::MemberError;
use crate::replica::{Completion, PendingCompletion, Replica, fail_completions};
use crate::runtime::panic_policy::Mutex;
use crate::watches::wakeup::PendingWakeups;

#[derive(Default)]
pub(crate) struct Synchronizer {
    waiting: Mutex<Vec<PendingCompletion>>,
    /// Number of requests without an answer. Some of them are not in `waiting` any more.
    unanswered: AtomicUsize,
    filled: Notify,
}

impl Synchronizer {
    /// Calls `completion` with [`CommandEffect::Synchronized`] once this member has applied all writes that
    /// were acknowledged before.
    pub(crate) fn submit(&self, completion: Arc<dyn Completion>, tag: u64) {
        self.unanswered.fetch_add(1, Ordering::Relaxed);
        self.waiting.lock().push(PendingCompletion {
            completion,
            tag,
            lease: None,
        });
        self.filled.notify_one();
    }

    /// Number of requests that wait for an answer.
    pub(crate) fn unanswered(&self) -> usize {
        self.unanswered.load(Ordering::Relaxed)
    }

    /// Answers requests until the task is aborted. After `timeout` without quorum they fail.
    pub(crate) async fn run(&self, member: &ClusterMember, replica: &Replica, timeout: Duration) {
        loop {
            self.filled.notified().await;
            let waiting = std::mem::take(&mut *self.waiting.lock());
            if waiting.is_empty() {
                continue;
            }
            let deadline = Instant::now() + timeout;
            let outcome = loop {
                match member.synchronize().await {
                    Err(_) if Instant::now() < deadline => tokio::time::sleep(LEADER_RETRY_DELAY).await,
                    outcome => break outcome,
                }
            };
            self.unanswered.fetch_sub(waiting.len(), Ordering::Relaxed);
            if let Err(reason) = outcome {
                fail_completions(waiting, &MemberError::NoLeader(reason));
                continue;
            }
            let mut wakeups = PendingWakeups::default();
            {
                let state = replica.read_state();
                for one in waiting {
                    let outcome = CommandOutcome {
                        zxid: state.zxid(),
                        result: Ok(CommandEffect::Synchronized),
                    };
                    one.completion.applied(one.tag, &state, outcome, &mut wakeups);
                }
            }
            wakeups.wake_all();
        }
    }
}
