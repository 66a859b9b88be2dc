//! Decides which connection gives way when a server has reached its limit. One caller may use all connections, as a gateway
//! or a sidecar does, but only as long as nobody else needs one.

use std::collections::{BTreeMap, HashMap};
use std::net::{IpAddr, Ipv6Addr};

/// The open connections of each caller. `T` closes a connection.
pub(super) struct ConnectionShares<T> {
    by_caller: HashMap<IpAddr, BTreeMap<u64, T>>,
    next_number: u64,
    len: usize,
}

/// Identifies a connection.
#[derive(Clone, Copy)]
pub(super) struct ConnectionId {
    caller: IpAddr,
    number: u64,
}

impl<T> Default for ConnectionShares<T> {
    fn default() -> ConnectionShares<T> {
        ConnectionShares {
            by_caller: HashMap::new(),
            next_number: 0,
            len: 0,
        }
    }
}

impl<T> ConnectionShares<T> {
    pub(super) fn len(&self) -> usize {
        self.len
    }

    pub(super) fn insert(&mut self, peer: IpAddr, open: impl FnOnce(ConnectionId) -> T) {
        let id = ConnectionId {
            caller: caller_of(peer),
            number: self.next_number,
        };
        self.next_number += 1;
        self.len += 1;
        self.by_caller.entry(id.caller).or_default().insert(id.number, open(id));
    }

    pub(super) fn remove(&mut self, id: ConnectionId) -> Option<T> {
        let connections = self.by_caller.get_mut(&id.caller)?;
        let removed = connections.remove(&id.number)?;
        if connections.is_empty() {
            self.by_caller.remove(&id.caller);
        }
        self.len -= 1;
        Some(removed)
    }

    /// Takes the oldest connection of the caller with the most, unless that would leave it with fewer than `peer` then has.
    pub(super) fn make_room_for(&mut self, peer: IpAddr) -> Option<T> {
        let own = self.by_caller.get(&caller_of(peer)).map_or(0, BTreeMap::len);
        let (caller, connections) = self.by_caller.iter().max_by_key(|(_, connections)| connections.len())?;
        let oldest = ConnectionId {
            caller: *caller,
            number: *connections.keys().next()?,
        };
        if connections.len() > own + 1 {
            self.remove(oldest)
        } else {
            None
        }
    }
}

/// One IPv6 host can use any address of its /64.
fn caller_of(peer: IpAddr) -> IpAddr {
    match peer.to_canonical() {
        IpAddr::V6(address) => Ipv6Addr::from_bits(address.to_bits() & (u128::MAX << 64)).into(),
        address => address,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_caller_with_the_most_connections_gives_way() {
        for (open, newcomer, expected) in [
            (&["10.0.0.1", "10.0.0.2", "10.0.0.2"][..], "10.0.0.3", Some(1)),
            (&["10.0.0.1", "10.0.0.2", "10.0.0.2"], "10.0.0.1", None),
            (&["10.0.0.1", "10.0.0.1", "10.0.0.1"], "::ffff:10.0.0.1", None),
            (&["10.0.0.1", "10.0.0.2"], "10.0.0.3", None),
            (&["fd00::1", "fd00::2"], "fd00::3", None),
            (&["fd00::1", "fd00::2"], "fd00:1::1", Some(0)),
        ] {
            let mut shares = ConnectionShares::default();
            for (position, peer) in open.iter().enumerate() {
                shares.insert(peer.parse().unwrap(), |_| position);
            }
            assert_eq!(shares.make_room_for(newcomer.parse().unwrap()), expected, "{open:?}");
        }
    }
}
