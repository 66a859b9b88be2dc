//! The observations of the clients of a world, and the invariants that they must satisfy.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;
use std::hash::{DefaultHasher, Hash, Hasher};

use orana_core::Timestamp;
use orana_state::{LeaseId, State, Zxid};

use super::linearizability::{NodeAction, NodeContent, NodeOperation, NodeResponse, check_history};
use crate::os::clock::now;

/// Number of nodes that all clients write.
pub(super) const SHARED_NODES: usize = 3;

#[derive(Default)]
pub(super) struct History {
    /// The first violation.
    failure: Option<String>,
    /// The newest write that a client knows to have taken effect.
    newest: Zxid,
    created: BTreeMap<String, Zxid>,
    without_effect: BTreeSet<String>,
    /// When a member reported an unknown outcome for the creation of each path.
    timed_out: BTreeMap<String, Timestamp>,
    /// Number of requests and responses.
    length: u64,
    /// The operations on each shared node, by their start.
    operations: [Vec<NodeOperation>; SHARED_NODES],
    /// Leases that a client renews.
    pub(super) held: BTreeSet<LeaseId>,
    /// Leases that are no longer renewed.
    pub(super) abandoned: BTreeSet<LeaseId>,
    /// The command that has given the lock to the latest holder that a member has answered.
    newest_lock: Zxid,
    /// Of all observations with their times.
    digest: DefaultHasher,
}

/// The path of a shared node.
pub(super) fn shared_path(node: usize) -> String {
    format!("/shared-{node}")
}

fn content(state: &State, node: usize) -> NodeContent {
    let path = shared_path(node);
    let found = state.node(&path)?;
    let value = found
        .data()
        .and_then(|data| data.try_into().ok())
        .map_or(0, u64::from_be_bytes);
    Some((found.stat().version, value))
}

impl History {
    pub(super) fn fail(&mut self, violation: String) {
        self.failure.get_or_insert(violation);
    }

    pub(super) fn failure(&self) -> Option<String> {
        self.failure.clone()
    }

    /// Differs if the clients have made other observations, or at other times.
    pub(super) fn digest(&self) -> u64 {
        self.digest.finish()
    }

    pub(super) fn newest(&self) -> Zxid {
        self.newest
    }

    /// Adds an observation to the digest.
    pub(super) fn observe(&mut self, observation: impl Hash) {
        (now(), observation).hash(&mut self.digest);
    }

    /// A write was acknowledged. `before` is the newest one at the time when it was sent.
    pub(super) fn acknowledge(&mut self, zxid: Zxid, before: Zxid) {
        self.observe(zxid.0);
        if zxid <= before {
            self.fail(format!(
                "write {zxid:#x} is older than {before:#x}, which was acknowledged before"
            ));
        }
        self.newest = self.newest.max(zxid);
    }

    pub(super) fn create(&mut self, path: String, zxid: Zxid, before: Zxid) {
        self.acknowledge(zxid, before);
        self.created.insert(path, zxid);
    }

    /// A member has answered the client that got the lock with this command.
    pub(super) fn confirm_lock(&mut self, lock: Zxid) {
        self.observe(lock.0);
        if lock < self.newest_lock {
            self.fail(format!(
                "two connected holders: the one of {lock:#x} is answered after the one of {:#x}",
                self.newest_lock
            ));
        }
        self.newest_lock = self.newest_lock.max(lock);
    }

    /// The client was told that the creation has no effect.
    pub(super) fn reject(&mut self, path: String) {
        self.observe(&path);
        self.without_effect.insert(path);
    }

    /// A member has reported that the outcome of the creation is unknown.
    pub(super) fn time_out(&mut self, path: String) {
        self.observe(&path);
        self.timed_out.insert(path, orana_member::wall_time());
    }

    /// A client sends an operation on a shared node. `action` gets a unique value for its write. Returns the
    /// number of the operation.
    pub(super) fn start(&mut self, node: usize, action: impl FnOnce(u64) -> NodeAction) -> (NodeAction, usize) {
        self.length += 1;
        let action = action(self.length);
        self.observe((node, action));
        self.operations[node].push(NodeOperation {
            start: self.length,
            action,
            end: None,
        });
        (action, self.operations[node].len() - 1)
    }

    pub(super) fn finish(&mut self, node: usize, operation: usize, response: NodeResponse) {
        self.length += 1;
        self.observe((node, operation, response));
        self.operations[node][operation].end = Some((self.length, response));
    }

    /// The client was told that the operation has no effect.
    pub(super) fn cancel(&mut self, node: usize, operation: usize) {
        self.observe((node, operation));
        // Without a response, a read allows everything.
        self.operations[node][operation].action = NodeAction::Read;
    }

    /// A client asks for a state that contains all writes up to now. Returns the newest one, and the numbers
    /// of the reads of all shared nodes.
    pub(super) fn start_read(&mut self) -> (Zxid, [usize; SHARED_NODES]) {
        let reads = std::array::from_fn(|node| self.start(node, |_| NodeAction::Read).1);
        (self.newest, reads)
    }

    pub(super) fn finish_read(&mut self, state: &State, before: Zxid, reads: [usize; SHARED_NODES]) {
        if state.zxid() < before {
            self.fail(format!(
                "a read at {:#x} lacks write {before:#x}, which was acknowledged before",
                state.zxid()
            ));
        }
        for (node, read) in reads.into_iter().enumerate() {
            self.finish(node, read, NodeResponse::Content(content(state, node)));
        }
    }

    /// Compares the final state of a member with the history.
    pub(super) fn check_state(&mut self, member: usize, state: &State) {
        for (path, zxid) in &self.created {
            let found = state.node(path).map(|node| node.stat().czxid);
            if found != Some(*zxid) {
                let failure = format!("member {member} has {found:?} instead of {path}, created by {zxid:#x}");
                return self.fail(failure);
            }
        }
        if let Some(path) = self.without_effect.iter().find(|path| state.node(path).is_some()) {
            let failure = format!("{path} exists, but its client was told that the write has no effect");
            return self.fail(failure);
        }
        for (path, reported_at) in &self.timed_out {
            // The leader stamps an entry when it appends it, and all members of a world share one clock.
            if let Some(node) = state.node(path)
                && node.stat().ctime > *reported_at
            {
                let delay = node.stat().ctime - *reported_at;
                let failure = format!("{path} entered the log {delay:?} after its client was told of a timeout");
                return self.fail(failure);
            }
        }
        if let Some(lease) = self.held.iter().find(|lease| state.lease(**lease).is_none()) {
            return self.fail(format!("lease {lease} has ended, but its client renews it"));
        }
        if let Some(lease) = self.abandoned.iter().find(|lease| state.lease(**lease).is_some()) {
            self.fail(format!("lease {lease} exists, but no client renews it"));
        }
    }

    /// Searches an order for the operations on each shared node.
    pub(super) fn check_operations(&mut self) {
        for node in 0..SHARED_NODES {
            if let Err(reason) = check_history(&self.operations[node]) {
                let path = shared_path(node);
                for operation in &self.operations[node] {
                    super::log(format_args!("{path}: {operation:?}"));
                }
                return self.fail(format!("{path}: {reason}"));
            }
        }
    }
}

impl fmt::Display for History {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(
            f,
            "{} nodes created, {} creations without effect, {} operations on shared nodes, {} leases held and {} abandoned",
            self.created.len(),
            self.without_effect.len(),
            self.operations.iter().map(Vec::len).sum::<usize>(),
            self.held.len(),
            self.abandoned.len()
        )
    }
}
