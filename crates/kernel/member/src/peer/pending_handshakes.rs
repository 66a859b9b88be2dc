//! Bounds the connections to the peer port that have not shown yet that they come from a member. A new connection
//! is never rejected: it displaces an old one, so silent connections cannot keep a member out.

use std::cmp::Reverse;
use std::collections::BTreeMap;

use tokio::sync::oneshot;

/// Maximum number of connections in their handshake. A member needs milliseconds for it.
pub(super) const MAX_PENDING_HANDSHAKES: usize = 64;

/// The connections in their handshake, the oldest first.
#[derive(Default)]
pub(super) struct PendingHandshakes(Vec<PendingHandshake>);

struct PendingHandshake {
    host: String,
    /// Dropping it tells the connection to close.
    place: oneshot::Sender<()>,
}

impl PendingHandshakes {
    /// Adds a connection from `HOST:PORT`. The receiver completes when the connection must close; the connection
    /// drops it at the end of its handshake.
    pub(super) fn insert(&mut self, address: &str) -> oneshot::Receiver<()> {
        if self.is_full() {
            self.displace();
        }
        let (place, displaced) = oneshot::channel();
        let host = address.rsplit_once(':').map_or(address, |(host, _)| host).to_owned();
        self.0.push(PendingHandshake { host, place });
        displaced
    }

    /// Whether the next connection displaces another one.
    pub(super) fn is_full(&mut self) -> bool {
        self.0.retain(|pending| !pending.place.is_closed());
        self.0.len() >= MAX_PENDING_HANDSHAKES
    }

    /// Closes the oldest connection of the host that has the most.
    fn displace(&mut self) {
        let mut counts: BTreeMap<&str, usize> = BTreeMap::new();
        for pending in &self.0 {
            *counts.entry(&pending.host).or_default() += 1;
        }
        let positions = self.0.iter().enumerate();
        let oldest = positions.min_by_key(|(_, pending)| Reverse(counts.get(&*pending.host)));
        if let Some((position, _)) = oldest {
            self.0.remove(position);
        }
    }
}

#[cfg(test)]
mod tests {
    use tokio::sync::oneshot::error::TryRecvError;

    use super::*;

    #[test]
    fn a_flood_displaces_its_own_oldest_connections() {
        let mut pending = PendingHandshakes::default();
        let mut member = pending.insert("10.0.0.1:1");
        let mut flood: Vec<_> = (0..1000)
            .map(|port| pending.insert(&format!("10.0.0.9:{port}")))
            .collect();
        assert_eq!(member.try_recv(), Err(TryRecvError::Empty));
        let is_open = |connection: &mut oneshot::Receiver<()>| connection.try_recv() == Err(TryRecvError::Empty);
        assert_eq!(flood.iter_mut().position(is_open), Some(1001 - MAX_PENDING_HANDSHAKES));

        drop(member);
        assert!(!pending.is_full());
    }
}
