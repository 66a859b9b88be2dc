//! Batches that followers have forwarded to this member, and the conditions under which they may enter the log.

use std::time::Instant;

use serde::{Deserialize, Serialize};
use tokio::sync::oneshot;

use super::{MAX_COMMAND_BYTES, Proposer, encoded_bytes};
use crate::peer::CallError;
use crate::proposer::forward_permit::{ForwardPermit, PermitIssuer};
use crate::raft::{CommandBatch, Leadership};

/// Maximum number of batches of other members that wait for the next entry.
const MAX_FORWARDED_BATCHES: usize = 64;

/// The body of the peer call `PROPOSE`.
#[derive(Serialize, Deserialize)]
pub(crate) struct ForwardRequest {
    pub(super) batch: CommandBatch,
    /// The term of the leader to which the follower sent the batch.
    pub(super) term: u64,
    pub(super) permit: ForwardPermit,
}

/// A request that waits for the next log entry.
pub(super) struct ForwardedBatch {
    pub(super) request: ForwardRequest,
    pub(super) reply: oneshot::Sender<Result<(), CallError>>,
    bytes: usize,
}

impl ForwardRequest {
    /// Decides whether the batch may enter the log now. If not, its sender resends the commands that it still wants.
    pub(super) fn check(&self, leader: Leadership, issuer: &PermitIssuer, now: Instant) -> Result<(), CallError> {
        // The sender may have restarted since, and another leader may have written its new batches. The state would
        // take the first batch of the previous process for a further restart, and skip all new ones.
        if leader != (Leadership::Own { term: self.term }) {
            return Err(CallError::NotLeader);
        }
        if issuer.accepts(self.permit, now) {
            Ok(())
        } else if issuer.has_issued(self.permit) {
            Err(CallError::PermitExpired)
        } else {
            Err(CallError::NotLeader)
        }
    }
}

impl Proposer {
    /// Queues a batch of another member for the next entry. The receiver gets an error if the batch was not
    /// written. It may be written anyway if the receiver gets nothing.
    pub(crate) fn forward(&self, request: ForwardRequest) -> oneshot::Receiver<Result<(), CallError>> {
        let (reply, outcome) = oneshot::channel();
        let bytes = encoded_bytes(&request.batch);
        let mut queue = self.queue.lock();
        if queue.closed || queue.forwarded.len() >= MAX_FORWARDED_BATCHES {
            let _ = reply.send(Err(CallError::Busy));
            return outcome;
        }
        queue.forwarded.push(ForwardedBatch { request, reply, bytes });
        drop(queue);
        self.filled.notify_one();
        outcome
    }
}

/// Takes at least one batch, if there is any.
pub(super) fn drain_forwarded(forwarded: &mut Vec<ForwardedBatch>) -> Vec<ForwardedBatch> {
    let mut bytes = 0;
    let fitting = forwarded.iter().take_while(|one| {
        let has_room = bytes < MAX_COMMAND_BYTES;
        bytes += one.bytes;
        has_room
    });
    let count = fitting.count();
    forwarded.drain(..count).collect()
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;
    use std::time::Duration;

    use super::*;
    use crate::raft::BatchOrigin;

    #[test]
    fn a_batch_needs_the_current_term_and_a_recent_permit_of_this_process() {
        let start = Instant::now();
        let issuer = PermitIssuer::new(7, start);
        let own = issuer.issue(start);
        let foreign = PermitIssuer::new(8, start).issue(start);
        for (case, term, permit, delay_seconds, expected) in [
            ("on time", 5, own, 2, Ok(())),
            ("delayed", 5, own, 240, Err(CallError::PermitExpired)),
            ("permit of another process", 5, foreign, 0, Err(CallError::NotLeader)),
            ("earlier term", 4, own, 0, Err(CallError::NotLeader)),
            ("later term", 6, own, 0, Err(CallError::NotLeader)),
        ] {
            let batch = CommandBatch {
                origin: BatchOrigin {
                    member_id: 1,
                    incarnation: 1,
                    number: 0,
                },
                commands: Arc::default(),
            };
            let now = start + Duration::from_secs(delay_seconds);
            let checked = ForwardRequest { batch, term, permit }.check(Leadership::Own { term: 5 }, &issuer, now);
            assert_eq!(checked, expected, "{case}");
        }
    }
}
