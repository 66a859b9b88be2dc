//! Assigns registered consumers to services. A consumer registers a selector, such as `group=*`, so it can belong to
//! several services.

use std::collections::HashSet;
use std::sync::Arc;

use ahash::RandomState;
use orana_core::registry::tree;
use orana_core::{Category, ServiceSelector};
use orana_state::{ServiceDirectory, path};

use super::Service;
use crate::{EntryRole, Instance, InstanceGroup, Listing};

/// The consumers that have registered the same selector.
#[derive(Clone, Debug)]
pub struct ConsumerGroup {
    /// The services that they ask for.
    pub selector: ServiceSelector,
    /// One for each process.
    pub instances: Arc<[Instance]>,
}

impl ConsumerGroup {
    /// The groups in a `consumers` directory, those with an exact selector first.
    pub(super) fn all_in(listing: &Listing) -> Vec<ConsumerGroup> {
        let mut groups: Vec<_> = listing.groups.iter().filter_map(ConsumerGroup::from_entries).collect();
        groups.sort_by_key(|group| !group.selector.is_exact());
        groups
    }

    fn from_entries(entries: &InstanceGroup) -> Option<ConsumerGroup> {
        let key = entries.key.as_ref()?;
        (entries.role == EntryRole::Consumer).then(|| ConsumerGroup {
            selector: ServiceSelector::new(key.clone()),
            instances: entries.instances.clone(),
        })
    }
}

/// The processes in these groups. A process with several references to a service counts once.
pub(super) fn distinct_processes(groups: &[ConsumerGroup]) -> Arc<[Instance]> {
    match groups {
        [] => Arc::default(),
        [only] => only.instances.clone(),
        several => {
            let mut seen = HashSet::with_hasher(RandomState::new());
            let mut processes = Vec::new();
            for instance in several.iter().flat_map(|group| group.instances.iter()) {
                if seen.insert((&instance.address, instance.application(), instance.process_id())) {
                    processes.push(instance.clone());
                }
            }
            processes.into()
        }
    }
}

/// The directory of the consumers with `interface=*` in the same namespace and registry group. Returns `None` for the
/// directory of an application.
pub(crate) fn any_interface_directory(directory: &ServiceDirectory) -> Option<ServiceDirectory> {
    tree::category_of_directory(&directory.path)?;
    let root = path::parent(path::parent(&directory.path));
    let path = tree::category_path(root, ServiceSelector::ANY, Category::Consumers.name());
    Some(ServiceDirectory::new(&directory.namespace, &path))
}

/// Whether `service` comes from the directory of `interface=*` and has nothing to show, because its consumers have
/// left or are listed under one of the other `services`.
pub(crate) fn is_redundant<'s>(service: &Service, mut services: impl Iterator<Item = &'s Arc<Service>>) -> bool {
    let id = &service.id;
    let Some(key) = id.key().filter(|key| key.interface() == ServiceSelector::ANY) else {
        return false;
    };
    if service.provider_count() > 0 || service.has_settings {
        return false;
    }
    let lists_the_consumers = |other: &Arc<Service>| {
        other.id.namespace == id.namespace
            && other.id.group == id.group
            && other.wildcard_keys().any(|wildcard| wildcard == key)
    };
    service.registered_consumers.is_empty() || services.any(lists_the_consumers)
}

#[cfg(test)]
mod tests {
    use orana_core::ServiceUrl;
    use orana_state::ClientProtocol;

    use crate::fixture::Fixture;
    use crate::view::UnrestrictedView;

    /// Registers a consumer of `INTERFACE?PARAMETERS`.
    fn add_consumer(fixture: &mut Fixture, reference: &str) {
        let url = ServiceUrl::parse(&format!("consumer://h/{reference}&category=consumers")).unwrap();
        let path = format!("/dubbo/{}/consumers/{}", url.interface().unwrap(), url.to_node_name());
        fixture.create(&path, "");
    }

    /// Each service that has consumers, as `ID PROVIDERS/CONSUMERS`.
    fn consumed_services(fixture: &Fixture) -> Vec<String> {
        let view = UnrestrictedView::of_state(fixture.state.clone());
        let mut rows = Vec::new();
        for service in view.services() {
            let consumers = service.consumers(&[]).len();
            if consumers > 0 {
                rows.push(format!("{} {}/{consumers}", service.id, service.provider_count()));
            }
        }
        rows
    }

    #[test]
    fn a_consumer_belongs_to_each_service_that_its_selector_matches() {
        for (references, expected) in [
            (vec!["a.B?group=*&version=1"], vec!["a.B:1:a 1/1", "a.B:1:b 1/1"]),
            (vec!["a.B?group=b,c&version=1"], vec!["a.B:1:b 1/1"]),
            (vec!["a.B?group=a&version=*"], vec!["a.B:1:a 1/1", "a.B:2:a 1/1"]),
            (vec!["*?group=b&version=*"], vec!["a.B:1:b 1/1"]),
            // A process with two references counts once.
            (
                vec!["a.B?group=*&version=2", "a.B?group=a&version=2"],
                vec!["a.B:2:a 1/1"],
            ),
            (
                vec!["a.B?group=*&version=2", "a.B?group=a&version=2&pid=7"],
                vec!["a.B:2:a 1/2"],
            ),
            // A selector without a match stays visible.
            (
                vec!["a.B?group=*", "a.B?group=x,y&pid=7"],
                vec!["a.B::* 0/1", "a.B::x,y 0/1"],
            ),
            (vec!["a.C?version=*"], vec!["a.C:*: 0/1"]),
            (vec!["*?version=9"], vec!["*:9: 0/1"]),
        ] {
            let mut fixture = Fixture::default();
            for parameters in ["group=a&version=1", "group=b&version=1", "group=a&version=2"] {
                fixture.create_url("providers", &format!("dubbo://h:1/a.B?{parameters}"));
            }
            for reference in &references {
                add_consumer(&mut fixture, reference);
            }
            assert_eq!(consumed_services(&fixture), expected, "{references:?}");
        }
    }

    #[test]
    fn a_selector_matches_the_services_of_mapped_applications() {
        let mut fixture = Fixture::default();
        fixture.create("/dubbo/mapping/a.B", "shop");
        fixture.register(ClientProtocol::Nacos, "h:1", 1, |record| {
            record.metadata.insert("dubbo.metadata.revision".into(), "7a".into());
        });
        add_consumer(&mut fixture, "a.B?version=*");
        assert_eq!(consumed_services(&fixture), ["a.B:: 1/1"]);

        let services = r#"{"a.B:1:dubbo":{"name":"a.B","version":"1","protocol":"dubbo","path":"a.B"}}"#;
        let document = format!(r#"{{"app":"shop","revision":"7a","services":{services}}}"#);
        fixture.create("/dubbo/metadata/shop/7a", &document);
        assert_eq!(consumed_services(&fixture), ["a.B:1: 1/1"]);
    }
}
