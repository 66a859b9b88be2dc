//! Converts the instances of a service to URLs.

use std::sync::Arc;

use orana_core::{ServiceUrl, UrlPool};
use orana_wire::nacos::naming::ServiceInfo;

use crate::snapshot::SkippedEntries;

/// The URLs of a service without duplicates, and the number of invalid instances.
#[derive(Clone, Debug, Default, PartialEq)]
pub(super) struct InstanceList {
    pub(super) urls: Arc<[ServiceUrl]>,
    skipped: SkippedEntries,
}

impl InstanceList {
    /// Converts the instances of a service. Disabled instances are omitted. Unhealthy ones are included,
    /// as in Dubbo; the cluster layer decides which providers are called.
    pub(super) fn from_service(info: &ServiceInfo, pool: &UrlPool, service: &str) -> InstanceList {
        let mut skipped = SkippedEntries::default();
        let mut urls: indexmap::IndexSet<ServiceUrl> = indexmap::IndexSet::new();
        let Some(hosts) = &info.hosts else {
            return InstanceList::default();
        };
        for instance in hosts.instances.iter().filter(|instance| instance.enabled) {
            match instance.url(pool) {
                Ok(url) => drop(urls.insert(url)),
                Err(reason) => skipped.add(|| format!("{service}: {reason}")),
            }
        }
        for _ in 0..hosts.skipped {
            skipped.add(|| format!("{service}: invalid instance"));
        }
        InstanceList {
            urls: urls.into_iter().collect(),
            skipped,
        }
    }

    /// Adds the invalid instances to `skipped`.
    pub(super) fn add_skipped(&self, skipped: &mut SkippedEntries) {
        if skipped.first.is_none() {
            skipped.first.clone_from(&self.skipped.first);
        }
        skipped.count += self.skipped.count;
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn disabled_instances_are_omitted_and_unhealthy_ones_are_not() {
        let json = r#"{"hosts":[
            {"ip":"h","port":1,"metadata":{"protocol":"dubbo","path":"i"},"enabled":false},
            {"ip":"h","port":2,"metadata":{"protocol":"dubbo","path":"i"},"healthy":false},
            {"ip":"h","port":2,"metadata":{"protocol":"dubbo","path":"i"},"weight":0.5},
            {"ip":"h","port":3,"metadata":{}}, null, {"ip":"h"}]}"#;
        let info: ServiceInfo = serde_json::from_str(json).unwrap();
        let list = InstanceList::from_service(&info, &UrlPool::new(), "providers:i::");
        let ports: Vec<_> = list.urls.iter().filter_map(ServiceUrl::port).collect();
        assert_eq!(ports, [2]);
        let mut skipped = SkippedEntries::default();
        list.add_skipped(&mut skipped);
        assert_eq!(skipped.count, 3);
        assert_eq!(
            skipped.first.as_deref(),
            Some("providers:i::: `h:3`: the metadata have no protocol")
        );
    }
}
