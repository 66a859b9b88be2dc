//! Nacos' protect threshold, the one case in which clients call instances that are not serving: if too few instances
//! are healthy, Nacos clients get all of them as healthy, so that the remaining ones are not overloaded.
//!
//! Source: `ServiceUtil.selectInstancesWithHealthyProtection` in Nacos.

use super::{Instance, ListReader, ListedEntry, listed};
use crate::{Catalog, Service, ServiceId};

/// A share of healthy instances, from 0 to 1. Zero is not "off": it is reached when no instance is healthy.
#[derive(Clone, Copy, Debug, PartialEq)]
pub struct ProtectThreshold(pub f64);

impl ProtectThreshold {
    /// Whether a list of `total` instances, of which `healthy` are healthy, must present them all as healthy.
    pub fn is_reached(self, healthy: usize, total: usize) -> bool {
        // Far fewer than 2^52 instances.
        #[allow(clippy::cast_precision_loss)]
        let share = healthy as f64 / total as f64;
        total > 0 && share <= self.0
    }
}

impl Catalog {
    /// `None` unless a Nacos client has created the service explicitly or changed its settings.
    pub fn protect_threshold(&self, service: &ServiceId) -> Option<ProtectThreshold> {
        // Clients need their list more than its protection.
        let settings = self.service_settings(service);
        let settings = settings.inspect_err(|error| tracing::error!(%error, "a list has no protect threshold"));
        Some(ProtectThreshold(settings.ok()?.service?.protect_threshold))
    }

    /// The unhealthy instances that Nacos clients get as healthy, unless they select clusters.
    pub fn listed_as_healthy<'s>(&self, service: &'s Service) -> Vec<&'s Instance> {
        let Some(threshold) = self.protect_threshold(&service.id) else {
            return Vec::new();
        };
        let mut entries = listed(service.instances.iter(), ListReader::Nacos);
        entries.retain(ListedEntry::is_sent_to_nacos_consumers);
        let total = entries.len();
        entries.retain(|entry| !entry.is_healthy());
        if !threshold.is_reached(total - entries.len(), total) {
            return Vec::new();
        }
        entries.iter().map(|entry| entry.instance).collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_threshold_is_reached_when_the_healthy_share_does_not_exceed_it() {
        for (case, threshold, healthy, total, expected) in [
            ("above", 0.5, 51, 100, false),
            ("exactly at it", 0.5, 50, 100, true),
            ("at a share that binary cannot represent", 0.3, 3, 10, true),
            ("below", 0.5, 49, 100, true),
            ("zero, with one healthy instance", 0.0, 1, 100, false),
            ("zero is not off", 0.0, 0, 100, true),
            ("one is always reached", 1.0, 100, 100, true),
            ("an empty list", 1.0, 0, 0, false),
        ] {
            let threshold = ProtectThreshold(threshold);
            assert_eq!(threshold.is_reached(healthy, total), expected, "{case}");
        }
    }
}
