//! The instances that are really running, against which subscribers' lists are checked.

use std::collections::HashSet;
use std::net::Ipv4Addr;
use std::sync::atomic::{AtomicU64, Ordering};

use parking_lot::Mutex;

use super::client::{InstanceSet, instance_digest};
use super::plan::{Plan, ServiceId};

/// The right list of each service.
pub(super) struct ExpectedLists {
    /// By service; comparable with [`InstanceSet::digest`].
    digests: Vec<AtomicU64>,
    live: Mutex<HashSet<Ipv4Addr>>,
    /// Live instances that at least one subscriber has had in its list and then lost.
    disappeared: Mutex<HashSet<Ipv4Addr>>,
}

impl ExpectedLists {
    pub(super) fn new(plan: &Plan) -> ExpectedLists {
        ExpectedLists {
            digests: plan.services().map(|_| AtomicU64::new(0)).collect(),
            live: Mutex::default(),
            disappeared: Mutex::default(),
        }
    }

    /// Call it before the instance registers.
    pub(super) fn add(&self, service: ServiceId, ip: Ipv4Addr) {
        self.live.lock().insert(ip);
        self.digests[service.0].fetch_add(instance_digest(ip), Ordering::Relaxed);
    }

    /// Call it before the instance deregisters.
    pub(super) fn remove(&self, service: ServiceId, ip: Ipv4Addr) {
        self.live.lock().remove(&ip);
        self.digests[service.0].fetch_sub(instance_digest(ip), Ordering::Relaxed);
    }

    pub(super) fn is_right(&self, service: ServiceId, list: &InstanceSet) -> bool {
        self.digests[service.0].load(Ordering::Relaxed) == list.digest
    }

    /// Notes the live instances that a subscriber loses when `new` replaces `old`.
    pub(super) fn note_replacement(&self, service: ServiceId, old: &InstanceSet, new: &InstanceSet) {
        if old.digest == new.digest || self.is_right(service, new) {
            return;
        }
        let mut lost = old.missing_from(new);
        let live = self.live.lock();
        lost.retain(|ip| live.contains(ip));
        self.disappeared.lock().extend(lost);
    }

    /// The number of live instances that have disappeared since the previous call.
    pub(super) fn take_disappeared(&self) -> usize {
        std::mem::take(&mut *self.disappeared.lock()).len()
    }
}
