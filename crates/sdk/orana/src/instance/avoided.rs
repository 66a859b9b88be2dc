//! Remembers the instances that have accepted no connection. The registry needs time to notice a crash, or may be down itself.

use std::collections::{HashMap, HashSet};
use std::time::Duration;

use parking_lot::Mutex;
use tokio::time::Instant;

use super::ServiceInstance;
use super::watch::instance_at;

/// After this time, one request finds out whether the instance is back.
const AVOID_TIME: Duration = Duration::from_secs(5);

/// The end of the avoidance, by address.
#[derive(Default)]
pub(super) struct AvoidedInstances(Mutex<HashMap<String, Instant>>);

impl AvoidedInstances {
    /// Like [`instance_at`], but returns an avoided instance only if there is no other.
    pub(super) fn choose<'a>(
        &self,
        instances: impl Iterator<Item = &'a ServiceInstance> + Clone,
        fraction: f64,
        now: Instant,
    ) -> Option<&'a ServiceInstance> {
        let mut avoided = self.0.lock();
        if avoided.is_empty() {
            drop(avoided);
            return instance_at(instances, fraction);
        }
        let is_due = |instance: &&ServiceInstance| avoided.get(&instance.address()).is_none_or(|until| *until <= now);
        let chosen =
            instance_at(instances.clone().filter(is_due), fraction).or_else(|| instance_at(instances, fraction))?;
        if let Some(until) = avoided.get_mut(&chosen.address()) {
            *until = now + AVOID_TIME;
        }
        Some(chosen)
    }

    /// Avoids `instance`, and forgets those that are no longer `listed`.
    pub(super) fn add(&self, instance: &ServiceInstance, listed: &[ServiceInstance], now: Instant) {
        let listed: HashSet<String> = listed.iter().map(ServiceInstance::address).collect();
        let mut avoided = self.0.lock();
        avoided.insert(instance.address(), now + AVOID_TIME);
        avoided.retain(|address, _| listed.contains(address));
    }

    /// Records that `instance` has responded.
    pub(super) fn remove(&self, instance: &ServiceInstance) {
        let mut avoided = self.0.lock();
        if !avoided.is_empty() {
            avoided.remove(&instance.address());
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_avoided_instance_gets_one_request_for_each_period_until_it_responds() {
        let instances = [1, 2].map(|port| ServiceInstance::new("shop", "h", port));
        let (avoided, start) = (AvoidedInstances::default(), Instant::now());
        let first_port = |time| avoided.choose(instances.iter(), 0.0, start + time).unwrap().port();
        avoided.add(&instances[0], &instances, start);
        assert_eq!([Duration::ZERO, AVOID_TIME, AVOID_TIME].map(first_port), [2, 1, 2]);
        avoided.remove(&instances[0]);
        assert_eq!(first_port(AVOID_TIME), 1);
        for instance in &instances {
            avoided.add(instance, &instances, start);
        }
        assert_eq!(first_port(Duration::ZERO), 1, "all are avoided");
    }
}
