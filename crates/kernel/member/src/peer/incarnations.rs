//! Tells the connections of a member that has restarted from those of its previous process. The network can
//! deliver calls of that process seconds after its end, and so after calls of the new one.

use std::collections::HashMap;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Weak};

use parking_lot::Mutex;

use super::handshake::{MemberId, PeerHello};

/// Number of returns of a superseded process that prove two running processes. Late handshakes of a process
/// that has ended cause fewer.
const MIN_DUPLICATE_RETURNS: u32 = 8;

/// The latest process of each member that has connections.
#[derive(Default)]
pub(super) struct IncarnationTable(Mutex<HashMap<MemberId, Weak<PeerIncarnation>>>);

/// One process of a member. All its connections share this value.
pub(super) struct PeerIncarnation {
    number: u64,
    /// The number of the process that this one has superseded.
    predecessor: Option<u64>,
    /// How often these two processes have superseded each other in turns.
    returns: u32,
    is_superseded: AtomicBool,
}

impl IncarnationTable {
    /// Records a handshake, which supersedes another process of the same member. A process sends calls only
    /// after the answer to its handshake, so the previous process never supersedes its successor with a
    /// connection that has calls.
    pub(super) fn record(&self, hello: &PeerHello) -> Arc<PeerIncarnation> {
        let mut latest = self.0.lock();
        latest.retain(|_, incarnation| incarnation.strong_count() > 0);
        let known = latest.get(&hello.member).and_then(Weak::upgrade);
        if let Some(known) = &known {
            if known.number == hello.incarnation {
                return known.clone();
            }
            known.is_superseded.store(true, Ordering::Release);
        }
        let rival = known
            .as_ref()
            .filter(|known| known.predecessor == Some(hello.incarnation));
        let incarnation = Arc::new(PeerIncarnation {
            number: hello.incarnation,
            predecessor: known.as_ref().map(|known| known.number),
            returns: rival.map_or(0, |rival| rival.returns.saturating_add(1)),
            is_superseded: AtomicBool::new(false),
        });
        latest.insert(hello.member, Arc::downgrade(&incarnation));
        incarnation
    }
}

impl PeerIncarnation {
    /// Whether another process of the member has connected since.
    pub(super) fn is_superseded(&self) -> bool {
        self.is_superseded.load(Ordering::Acquire)
    }

    /// Whether another running process has the id of this member.
    pub(super) fn is_duplicate(&self) -> bool {
        self.returns >= MIN_DUPLICATE_RETURNS
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Whether the last of these processes counts as a duplicate, after they have connected in this order.
    fn is_duplicate(processes: impl IntoIterator<Item = u64>) -> bool {
        let table = IncarnationTable::default();
        let connect = |incarnation| {
            table.record(&PeerHello {
                protocol: 0,
                log_format: 0,
                used_log_format: 0,
                cluster: None,
                member: MemberId(1),
                incarnation,
                binary_version: String::new(),
                purpose: None,
            })
        };
        let connected: Vec<_> = processes.into_iter().map(connect).collect();
        connected.last().is_some_and(|last| last.is_duplicate())
    }

    #[test]
    fn only_processes_that_keep_taking_turns_are_duplicates() {
        assert!(is_duplicate((0..10).map(|turn| turn % 2)));
        assert!(!is_duplicate(0..100), "restarts");
        assert!(!is_duplicate([1, 2, 1, 2, 1, 2, 1, 2]), "late handshakes");
        assert!(
            !is_duplicate((0..10).map(|turn| turn % 2).chain([2])),
            "a restart afterwards"
        );
    }
}
