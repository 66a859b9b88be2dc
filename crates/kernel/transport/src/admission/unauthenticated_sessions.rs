//! Bounds the ZooKeeper sessions without a login. The protocol grants a session before the client can log in, and
//! the session outlives its connection, so the limit of connections does not cover it.

use std::cmp::Reverse;
use std::collections::{BinaryHeap, HashMap};
use std::sync::Arc;
use std::time::{Duration, Instant};

use super::limits::LimitReached;
use super::{AddressGroup, AdmittedClient};

/// Enough for the applications behind one address that start together.
pub(super) const MAX_PER_ADDRESS: usize = 1000;
/// Beyond this total, each address gets one session at a time, and beyond twice as many none.
const CROWDED_TOTAL: usize = 20_000;
/// An abandoned session counts at least this long. It costs writes to the log, and its client chooses the timeout.
const MIN_COUNTED_TIME: Duration = Duration::from_secs(40);

/// The sessions without a login.
#[derive(Default)]
pub(super) struct UnauthenticatedSessions {
    total: usize,
    by_address: HashMap<AddressGroup, usize>,
    /// Those whose connection has ended, with the time of their expiry.
    abandoned: BinaryHeap<Reverse<(Instant, AddressGroup)>>,
}

/// Counts one session until its client logs in. After it is dropped without a login, the session counts until it
/// has expired.
pub struct UnauthenticatedSession {
    client: Arc<AdmittedClient>,
    timeout: Duration,
}

impl AdmittedClient {
    /// Admits a session of a client that has no role yet. Resuming a session counts too, because it is a write in a
    /// cluster. If there is no room, only a session that `owns_nodes` is admitted, so that it does not lose them.
    pub fn admit_session(
        self: &Arc<Self>,
        owns_nodes: bool,
        timeout: Duration,
    ) -> Result<Option<UnauthenticatedSession>, LimitReached> {
        let inserted = self.admission.sessions.lock().insert(self.group());
        match inserted {
            Ok(()) => Ok(Some(UnauthenticatedSession {
                client: self.clone(),
                timeout: timeout.max(MIN_COUNTED_TIME),
            })),
            Err(_) if owns_nodes => Ok(None),
            Err(limit) => Err(limit),
        }
    }
}

impl UnauthenticatedSessions {
    fn insert(&mut self, group: AddressGroup) -> Result<(), LimitReached> {
        let of_address = self.by_address.get(&group).copied().unwrap_or(0);
        let limit = match self.total / CROWDED_TOTAL {
            0 => MAX_PER_ADDRESS,
            1 => 1,
            _ => 0,
        };
        if of_address >= limit {
            return Err(LimitReached::UnauthenticatedSessions(of_address));
        }
        self.total += 1;
        self.by_address.insert(group, of_address + 1);
        Ok(())
    }

    fn remove(&mut self, group: AddressGroup) {
        self.total -= 1;
        group.count_down(&mut self.by_address);
    }

    pub(super) fn expire(&mut self, now: Instant) {
        while let Some(&Reverse((expiry, group))) = self.abandoned.peek()
            && expiry <= now
        {
            self.abandoned.pop();
            self.remove(group);
        }
    }
}

impl Drop for UnauthenticatedSession {
    fn drop(&mut self) {
        let group = self.client.group();
        let mut sessions = self.client.admission.sessions.lock();
        if self.client.is_logged_in() {
            sessions.remove(group);
        } else {
            sessions.abandoned.push(Reverse((Instant::now() + self.timeout, group)));
        }
    }
}
