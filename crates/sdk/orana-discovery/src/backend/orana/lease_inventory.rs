//! The instances that the lease of a session must own. Each renewal tells how many it owns, so the session notices
//! without a further request that an operator has removed one. It then repeats all of them.

use std::collections::HashMap;
use std::time::Duration;

use orana_api::instances::InstanceRequest;
use parking_lot::Mutex;
use tokio::time::Instant;

use super::unconfirmed::{InstanceKey, LeaseChange, UnconfirmedChanges};
use crate::restore_backoff::RestoreBackoff;

/// The acknowledged registrations of a lease, without those whose next change has begun.
#[derive(Default)]
pub(super) struct LeaseInventory(Mutex<InventoryState>);

#[derive(Default)]
struct InventoryState {
    registered: HashMap<InstanceKey, Box<InstanceRequest>>,
    /// Counts the additions.
    version: u64,
    backoff: RestoreBackoff,
    /// The time of the last repetition, and the least delay until the next one.
    last_repetition: Option<(Instant, Duration)>,
}

impl LeaseInventory {
    /// A change is about to be sent. Until it is acknowledged, the instance may or may not exist.
    pub(super) fn begin(&self, change: &LeaseChange) {
        self.0.lock().registered.remove(&change.key());
    }

    /// The server has acknowledged a change.
    pub(super) fn acknowledge(&self, change: &LeaseChange) {
        if let LeaseChange::Register(request) = change {
            let mut state = self.0.lock();
            state.registered.insert(change.key(), request.clone());
            state.version += 1;
        }
    }

    /// Must be read before a renewal is sent.
    pub(super) fn version(&self) -> u64 {
        self.0.lock().version
    }

    /// Compares with the number of instances that a renewal reports. If some are missing, makes all registrations
    /// due in `unconfirmed`, and returns how many are missing.
    pub(super) fn restore(&self, version: u64, owned: usize, unconfirmed: &UnconfirmedChanges, now: Instant) -> usize {
        let mut state = self.0.lock();
        let missing = state.registered.len().saturating_sub(owned);
        let is_early = state.last_repetition.is_some_and(|(at, delay)| now < at + delay);
        if missing == 0 || state.version != version || is_early {
            return 0;
        }
        let delay = state.backoff.next_delay(now, fastrand::f64());
        state.last_repetition = Some((now, delay));
        // Under the lock, so that a deregistration either comes first or learns that it can be overtaken.
        for request in state.registered.values() {
            unconfirmed.insert(LeaseChange::Register(request.clone()), None);
        }
        missing
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn registration(id: &str) -> LeaseChange {
        LeaseChange::Register(Box::new(InstanceRequest {
            service: "shop".into(),
            id: Some(id.into()),
            ..InstanceRequest::default()
        }))
    }

    #[test]
    fn only_a_count_that_proves_a_removal_repeats_the_registrations() {
        let inventory = LeaseInventory::default();
        let unconfirmed = UnconfirmedChanges::default();
        let now = Instant::now();
        inventory.acknowledge(&registration("a"));
        inventory.acknowledge(&registration("b"));
        let before = inventory.version();
        inventory.acknowledge(&registration("c"));
        assert_eq!(inventory.restore(before, 2, &unconfirmed, now), 0, "an older count");

        inventory.begin(&registration("c"));
        let version = inventory.version();
        assert_eq!(inventory.restore(version, 2, &unconfirmed, now), 0, "an own change");
        assert!(unconfirmed.due(0).is_empty());

        assert_eq!(inventory.restore(version, 1, &unconfirmed, now), 1);
        assert_eq!(unconfirmed.due(0).len(), 2);
        assert_eq!(inventory.restore(version, 1, &unconfirmed, now), 0, "too early");
    }
}
