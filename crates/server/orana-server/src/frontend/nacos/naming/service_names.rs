//! Lists the names of services. The providers of an interface are a service for each version and group, so
//! their URLs are read; this is repeated only for interfaces that have changed.

use std::collections::{BTreeSet, HashMap};
use std::sync::Arc;

use ahash::RandomState;
use orana_core::registry::tree;
use orana_core::{Category, ServiceUrl};
use orana_member::panic_policy::Mutex;
use orana_state::registration::PUBLIC_NAMESPACE;
use orana_state::{NodeRef, State, Zxid};

use super::ServiceId;
use super::service_id::{DEFAULT_GROUP, is_provider_directory, places};
use super::settings::ServiceSettings;
use crate::instances::{SERVICES_ROOT, ServiceInstances, ServicePath};

/// Maximum number of interfaces whose versions are remembered. Those that have disappeared count until then.
const MAX_KNOWN_INTERFACES: usize = 100_000;

/// One page of a list.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct ServicePage {
    /// Number of services on all pages.
    pub(crate) count: usize,
    /// Names without the group, in their order.
    pub(crate) names: Vec<String>,
}

/// The versions and groups of the interfaces that were listed.
#[derive(Default)]
pub(super) struct ServiceNames {
    by_directory: Mutex<HashMap<ServicePath, ProviderVersions, RandomState>>,
}

/// The versions and groups of one interface.
struct ProviderVersions {
    changed: Zxid,
    versions: Arc<BTreeSet<(Box<str>, Box<str>)>>,
}

impl ServicePage {
    /// `page` counts from 1. Wide numbers, because clients ask for pages of 2^31 - 1.
    pub(super) fn select(names: impl ExactSizeIterator<Item = String>, page: u64, size: u64) -> ServicePage {
        let start = page.saturating_sub(1).saturating_mul(size);
        let [start, size] = [start, size].map(|number| usize::try_from(number).unwrap_or(usize::MAX));
        ServicePage {
            count: names.len(),
            names: names.skip(start).take(size).collect(),
        }
    }
}

impl ServiceNames {
    /// The services of a group, or of all groups, that have instances or were created by a client. Sorted.
    pub(super) fn list(&self, state: &State, namespace: &str, group: Option<&str>) -> Vec<ServiceId> {
        let mut services: BTreeSet<(Arc<str>, Arc<str>)> = BTreeSet::new();
        let mut found = Vec::new();
        for place in places(namespace) {
            for directory in directories(state, &place, group) {
                let path = ServicePath {
                    namespace: place.clone(),
                    directory: directory.into(),
                };
                self.services_in(state, &path, &mut found);
            }
        }
        for name in ServiceSettings::created_services(state, namespace) {
            found.extend(ServiceId::new(namespace, "", name));
        }
        found.retain(|service| {
            group.is_none_or(|group| *service.group == *group)
                && services.insert((service.group.clone(), service.name.clone()))
        });
        found.sort_by(|a, b| (&a.group, &a.name).cmp(&(&b.group, &b.name)));
        found
    }

    /// Adds the services of a directory that have instances.
    fn services_in(&self, state: &State, path: &ServicePath, found: &mut Vec<ServiceId>) {
        if is_provider_directory(path) {
            for (version, group) in self.provider_versions(state, path).iter() {
                found.extend(ServiceId::of_directory(path, Some((version, group))));
            }
        } else if let Some(service) = ServiceId::of_directory(path, None)
            && ServiceInstances::exist(state, path)
        {
            found.push(service);
        }
    }

    fn provider_versions(&self, state: &State, path: &ServicePath) -> Arc<BTreeSet<(Box<str>, Box<str>)>> {
        let directory = state
            .node(&path.directory)
            .filter(|_| *path.namespace == *PUBLIC_NAMESPACE);
        let registrations = state.registrations_changed(&path.namespace, &path.directory);
        let changed = directory.map_or(Zxid(0), |directory| directory.stat().pzxid);
        let changed = changed.max(registrations.unwrap_or(Zxid(0)));
        if let Some(known) = self.by_directory.lock().get(path)
            && known.changed == changed
        {
            return known.versions.clone();
        }
        let nodes = directory.iter().flat_map(NodeRef::children).map(|node| node.name());
        let registered = state.registrations(&path.namespace, &path.directory);
        let names = nodes.chain(registered.map(|registration| registration.name.into()));
        let keys = names.filter_map(|name| ServiceUrl::from_node_name(&name).ok());
        let keys = keys.map(|url| ["version", "group"].map(|key| Box::from(url.parameter(key).unwrap_or_default())));
        let versions = Arc::new(keys.map(|[version, group]| (version, group)).collect());
        let known = ProviderVersions {
            changed,
            versions: Arc::clone(&versions),
        };
        let mut by_directory = self.by_directory.lock();
        if by_directory.len() >= MAX_KNOWN_INTERFACES {
            by_directory.clear();
        }
        by_directory.insert(path.clone(), known);
        versions
    }
}

/// The directories that can contain services of a group.
fn directories(state: &State, place: &str, group: Option<&str>) -> Vec<String> {
    if place != PUBLIC_NAMESPACE {
        return state.registration_directories(place).collect();
    }
    // In this namespace, each directory with registrations is in the tree as well.
    let root = state.node("/");
    let roots = root.iter().flat_map(NodeRef::children).map(|node| node.name());
    let is_root_of = |root: &str| match group {
        None => root != "zookeeper",
        Some(DEFAULT_GROUP) => [SERVICES_ROOT, tree::DEFAULT_ROOT]
            .iter()
            .any(|default| default.trim_start_matches('/') == root),
        Some(group) => root == group,
    };
    let mut directories = Vec::new();
    for root in roots.filter(|root| is_root_of(root)) {
        let root = format!("/{root}");
        let services = state.node(&root);
        for service in services.iter().flat_map(NodeRef::children) {
            let directory = format!("{root}/{}", service.name());
            let providers = format!("{directory}/{}", Category::Providers.name());
            if state.node(&providers).is_some() {
                directories.push(providers);
            }
            directories.push(directory);
        }
    }
    directories
}

#[cfg(test)]
mod tests {
    use orana_state::{AclEntry, Command, CommandAction, LogEntry, NodeLifetime, WriteOp};

    use super::*;

    fn create(path: &str, data: Option<&str>) -> Command {
        Command {
            issuer: None,
            identities: [].into(),
            action: CommandAction::Write(WriteOp::CreateWithParents {
                path: path.into(),
                data: data.map(|data| data.as_bytes().to_vec()),
                acl: vec![AclEntry::open()],
                lifetime: NodeLifetime::Persistent,
                siblings: Vec::new(),
            }),
        }
    }

    #[test]
    fn services_of_zookeeper_clients_are_listed_by_group() {
        let mut state = State::new();
        let provider = |rest: &str| {
            let url = ServiceUrl::parse(&format!("dubbo://h:1/a.B?interface=a.B{rest}")).expect("a url");
            format!("/dubbo/a.B/providers/{}", url.to_node_name())
        };
        let curator = Some(r#"{"name":"shop","id":"1","address":"h","port":1}"#);
        let applied = state.apply(&LogEntry {
            index: 1,
            at: 1,
            commands: vec![
                create("/services/shop/h:1", curator),
                create("/services/empty", None),
                create("/west/shop/h:1", curator),
                create("/other/thing", Some("no instance")),
                create(&provider(""), None),
                create(&provider("&version=1.0&group=g"), None),
            ],
        });
        assert!(applied.outcomes.iter().all(|outcome| outcome.result.is_ok()));
        let names = ServiceNames::default();
        let list = |group| {
            let services = names.list(&state, "public", group);
            services.iter().map(ServiceId::grouped_name).collect::<Vec<_>>()
        };
        let default = [
            "DEFAULT_GROUP@@providers:a.B:1.0:g",
            "DEFAULT_GROUP@@providers:a.B::",
            "DEFAULT_GROUP@@shop",
        ];
        assert_eq!(list(Some("DEFAULT_GROUP")), default);
        assert_eq!(list(Some("west")), ["west@@shop"]);
        assert_eq!(list(None), [&default[..], &["west@@shop"]].concat());
        assert!(names.list(&state, "dev", None).is_empty());
    }

    #[test]
    fn every_page_has_an_answer() {
        let page = |page, size| {
            let names = ["a", "b", "c"].map(str::to_owned);
            let page = ServicePage::select(names.into_iter(), page, size);
            (page.count, page.names.concat())
        };
        assert_eq!(page(1, 2), (3, "ab".into()));
        assert_eq!(page(2, 2), (3, "c".into()));
        assert_eq!(page(0, u64::from(u32::MAX)), (3, "abc".into()));
        assert_eq!(page(u64::MAX, u64::MAX), (3, String::new()));
    }
}
