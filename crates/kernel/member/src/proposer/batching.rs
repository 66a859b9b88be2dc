//! Chooses the waiting commands of the next batch. This file reads no clock.
//!
//! Commands go in their order, with one exception. The end of a session is a short command that removes all its nodes, so
//! thousands of them would keep every later write waiting for seconds. A batch takes only as many as it can apply quickly,
//! and the commands of other clients pass the rest.
//!
//! An expiry is never passed, because a client could otherwise resume a session that the leader has already given up. The
//! leader limits those itself, in `leases/expiry.rs`.

use std::collections::HashSet;

use ahash::RandomState;
use orana_state::{Command, CommandAction, LeaseId, RegistrationOwner};
use tokio::time::Instant;

use super::PendingCommand;
use super::timeouts::CallerId;

/// Limits the time for which applying a batch blocks readers.
const MAX_COMMANDS: usize = 2048;
/// A batch exceeds this size only if it holds a single command.
const MAX_BYTES: usize = 1 << 20;
/// A batch ends no further lease once its leases own this many nodes, which take about 20 ms to remove.
const MAX_ENDED_NODES: usize = 2048;

/// The callers and leases with a command that stays in the queue. Their later commands stay, too.
#[derive(Default)]
struct Postponed {
    callers: HashSet<CallerId, RandomState>,
    leases: HashSet<LeaseId, RandomState>,
}

/// Removes the commands of one batch from `pending`, at least the first one.
pub(super) fn drain_batch(
    pending: &mut Vec<PendingCommand>,
    owned_nodes: impl Fn(LeaseId) -> usize,
    now: Instant,
) -> Vec<PendingCommand> {
    let mut postponed = Postponed::default();
    let mut commands = 0;
    let mut bytes = 0;
    let mut ended_nodes = 0;
    let mut is_full = false;
    let is_taken = |one: &mut PendingCommand| {
        is_full |= commands == MAX_COMMANDS || (commands > 0 && bytes + one.bytes > MAX_BYTES);
        if is_full {
            return false;
        }
        let ended = ended_lease(&one.command);
        if (ended.is_some() && ended_nodes >= MAX_ENDED_NODES) || postponed.includes(one) {
            postponed.add(one);
            // The queue is making progress, so this wait must not count toward the write timeout.
            one.since = now;
            return false;
        }
        commands += 1;
        bytes += one.bytes;
        ended_nodes += ended.map_or(0, &owned_nodes);
        true
    };
    pending.extract_if(.., is_taken).collect()
}

/// The lease of a client that has closed its session or lost its connection. Such a command visits all nodes of the lease.
pub(super) fn ended_lease(command: &Command) -> Option<LeaseId> {
    match command.action {
        CommandAction::Revoke(lease) => Some(lease),
        CommandAction::ReportDisconnection => command.issuer,
        _ => None,
    }
}

/// The lease that a command needs or changes.
fn lease_of(command: &Command) -> Option<LeaseId> {
    match &command.action {
        CommandAction::Revoke(lease)
        | CommandAction::Attach { lease, .. }
        | CommandAction::GrantWithId { lease, .. } => Some(*lease),
        CommandAction::Register(registration) if let RegistrationOwner::Lease(lease) = registration.owner => {
            Some(lease)
        }
        _ => command.issuer,
    }
}

impl Postponed {
    fn add(&mut self, one: &PendingCommand) {
        self.callers.insert(CallerId::of(&one.waiter));
        self.leases.extend(lease_of(&one.command));
    }

    fn includes(&self, one: &PendingCommand) -> bool {
        self.callers.contains(&CallerId::of(&one.waiter))
            || lease_of(&one.command).is_some_and(|lease| self.leases.contains(&lease))
    }
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;

    use super::*;
    use crate::replica::{Completion, IgnoreOutcome, PendingCompletion};

    fn revoke(lease: i64) -> CommandAction {
        CommandAction::Revoke(LeaseId(lease))
    }

    fn attach(lease: i64) -> CommandAction {
        CommandAction::Attach {
            lease: LeaseId(lease),
            attachments: 0,
            period_ms: 1,
        }
    }

    /// The positions of the commands in each batch. A command has the number of its caller, and each lease fills a batch.
    fn batches(commands: Vec<(usize, CommandAction)>) -> Vec<Vec<u64>> {
        let callers: [Arc<dyn Completion>; 4] = std::array::from_fn(|_| Arc::new(IgnoreOutcome) as _);
        let queued = commands
            .into_iter()
            .zip(0..)
            .map(|((caller, action), tag)| PendingCommand {
                since: Instant::now(),
                command: Command::of_server(action),
                bytes: 1,
                waiter: PendingCompletion {
                    completion: callers[caller].clone(),
                    tag,
                    lease: None,
                },
            });
        let mut pending = Vec::from_iter(queued);
        let mut batches = Vec::new();
        while !pending.is_empty() {
            let batch = drain_batch(&mut pending, |_| MAX_ENDED_NODES, Instant::now());
            batches.push(batch.iter().map(|one| one.waiter.tag).collect());
        }
        batches
    }

    #[test]
    fn only_a_command_of_another_caller_and_lease_passes_the_end_of_a_session() {
        let expiry = CommandAction::Expire {
            lease: LeaseId(3),
            term: 1,
        };
        for (case, third, expected) in [
            ("another client", (2, attach(3)), vec![vec![0, 2], vec![1]]),
            ("an expiry", (2, expiry), vec![vec![0, 2], vec![1]]),
            ("the same caller", (1, attach(3)), vec![vec![0], vec![1, 2]]),
            ("the same lease", (2, attach(2)), vec![vec![0], vec![1, 2]]),
            ("another end", (2, revoke(3)), vec![vec![0], vec![1], vec![2]]),
        ] {
            assert_eq!(batches(vec![(0, revoke(1)), (1, revoke(2)), third]), expected, "{case}");
        }
    }

    #[test]
    fn a_full_batch_is_passed_by_nothing() {
        let sizes = batches(vec![(0, attach(1)); MAX_COMMANDS + 1]);
        assert_eq!(
            sizes,
            [Vec::from_iter(0..MAX_COMMANDS as u64), vec![MAX_COMMANDS as u64]]
        );
    }
}
