//! Remembers the addresses of each pod. An event names only the present ones, and a pod has none after it has lost its network.

use std::collections::HashMap;
use std::hash::{DefaultHasher, Hash, Hasher};
use std::net::IpAddr;

/// A pod has at most one address of each family.
type Addresses = [Option<IpAddr>; 2];

/// By a hash of the UID, which takes a tenth of the memory of its text.
#[derive(Default)]
pub(crate) struct PodAddresses(HashMap<u64, Addresses>);

fn key(uid: &str) -> u64 {
    let mut hasher = DefaultHasher::new();
    uid.hash(&mut hasher);
    hasher.finish()
}

impl PodAddresses {
    /// Sets the addresses of a pod, and returns those that it has given up.
    pub(crate) fn replace(&mut self, uid: &str, present: &[IpAddr]) -> Vec<IpAddr> {
        let before = match present {
            [] => self.0.remove(&key(uid)),
            [first, rest @ ..] => self.0.insert(key(uid), [Some(*first), rest.first().copied()]),
        };
        let before = before.into_iter().flatten().flatten();
        before.filter(|address| !present.contains(address)).collect()
    }

    pub(crate) fn contains(&self, uid: &str) -> bool {
        self.0.contains_key(&key(uid))
    }

    pub(crate) fn has_address(&self, uid: &str, host: &str) -> bool {
        let mut addresses = self.0.get(&key(uid)).into_iter().flatten().flatten();
        addresses.any(|address| host.parse() == Ok(*address))
    }
}
