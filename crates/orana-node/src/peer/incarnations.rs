//! Tells the connections of a member that has restarted from those of its previous process. The network can
//! deliver calls of that process seconds after its end, and so after calls of the new one.

use std::collections::HashMap;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Weak};

use parking_lot::Mutex;

use super::handshake::{MemberId, PeerHello};

/// The latest process of each member that has connections.
#[derive(Default)]
pub(super) struct IncarnationTable(Mutex<HashMap<MemberId, Weak<PeerIncarnation>>>);

/// One process of a member. All its connections share this value.
pub(super) struct PeerIncarnation {
    number: u64,
    is_superseded: AtomicBool,
}

impl IncarnationTable {
    /// Records a handshake, which supersedes another process of the same member. A process sends calls only
    /// after the answer to its handshake, so the previous process never supersedes its successor with a
    /// connection that has calls.
    pub(super) fn record(&self, hello: &PeerHello) -> Arc<PeerIncarnation> {
        let mut latest = self.0.lock();
        latest.retain(|_, incarnation| incarnation.strong_count() > 0);
        if let Some(known) = latest.get(&hello.member).and_then(Weak::upgrade) {
            if known.number == hello.incarnation {
                return known;
            }
            known.is_superseded.store(true, Ordering::Release);
        }
        let incarnation = Arc::new(PeerIncarnation {
            number: hello.incarnation,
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
}
