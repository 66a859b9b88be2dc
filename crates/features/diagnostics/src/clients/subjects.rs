//! Translates what clients follow and own into services, configurations and nodes. It leaves out what the caller may
//! not see.

use std::cell::RefCell;
use std::collections::BTreeMap;
use std::sync::Arc;

use orana_access::{Caller, subject_of_key};
use orana_api::clients::{ClientUse, UseKind, UseState};
use orana_catalog::{ConfigId, ListProgress, Records, Service, ServiceId, SubscriptionTarget, View};
use orana_core::registry::tree;
use orana_core::{Category, NamespaceId, Revision, ServiceKey, percent};
use orana_kernel::masking::sees_config_secrets;
use orana_state::{LeaseId, ServiceDirectory, is_registration_node, path};

use super::clusters::ServingClusters;
use super::near_match::RequestedName;
use crate::tree::permissions;

/// One subject, shared by all clients of a member that follow it.
#[derive(Debug)]
pub(super) struct ResolvedSubject {
    /// With the state of a client that has the present version.
    pub(super) row: ClientUse,
    /// A client whose list is less recent is behind.
    pub(super) progress: ListProgress,
    /// The path, if it is a watch of a ZooKeeper client.
    pub(super) node: Option<Arc<str>>,
    /// `None` if the subject does not tell what the client wants, or if it is normal to get nothing.
    pub(super) lookup: Option<NameLookup>,
    /// Whether its last change is so old that a client that lacks it is stale.
    pub(super) is_settled: bool,
    /// Whether it is a config whose secrets the caller may read.
    pub(super) shows_secrets: bool,
}

/// A name that a client needs.
#[derive(Clone, Debug)]
pub(super) struct NameLookup {
    pub(super) name: RequestedName,
    /// Whether it has instances or content.
    pub(super) is_answered: bool,
}

/// Dubbo asks for rules, mappings and `dubbo.properties`, which are all optional. Its settings can move them to any group.
pub(super) fn is_read_by_dubbo(id: &ConfigId) -> bool {
    subject_of_key(&id.data_id) != &*id.data_id || id.is_generated() || *id.data_id == *"dubbo.properties"
}

impl NameLookup {
    /// Dubbo also subscribes to wildcards, to other categories, and to the names that version 2.7.3 used.
    pub(super) fn of_service(id: &ServiceId, is_answered: bool) -> Option<NameLookup> {
        let is_exact = match id.key() {
            Some(_) => id.name.starts_with("providers:") && !id.name.contains(['*', ',']),
            None => !id.name.contains(':'),
        };
        is_exact.then(|| NameLookup {
            name: RequestedName::Service(id.clone()),
            is_answered,
        })
    }

    fn of_config(id: &ConfigId, is_answered: bool) -> Option<NameLookup> {
        (!is_read_by_dubbo(id)).then(|| NameLookup {
            name: RequestedName::Config(id.clone()),
            is_answered,
        })
    }
}

pub(super) struct SubjectResolver<'s> {
    view: &'s View,
    pub(super) caller: &'s Caller,
    settled_revision: Option<Revision>,
    /// Clients choose how many filters there are, so the instances of a service are decoded only once.
    clusters: RefCell<BTreeMap<ServiceId, ServingClusters>>,
}

pub(super) fn plain_use(kind: UseKind, namespace: &NamespaceId, name: String) -> ClientUse {
    ClientUse {
        kind,
        namespace: NamespaceId::from_stored(namespace),
        name,
        group: None,
        service: None,
        address: None,
        state: None,
        instances: None,
        since: None,
        connection: String::new(),
        version: None,
        rejection: None,
        near_match: None,
    }
}

pub(super) fn service_use(kind: UseKind, id: &ServiceId) -> ClientUse {
    ClientUse {
        group: Some(id.group.to_string()),
        service: Some(id.to_string()),
        ..plain_use(kind, &id.namespace, id.short_name().into_owned())
    }
}

/// The ephemeral nodes of a lease that are no registrations.
pub(super) fn owned_nodes(records: &Records, lease: LeaseId, caller: &Caller) -> Vec<ClientUse> {
    let state = permissions::tree_of(records);
    let rows = state.owned_paths(lease).filter_map(|owned| {
        let node = state.node(&owned)?;
        if is_registration_node(path::parent(&owned), &node.name(), node.data().unwrap_or_default()) {
            return None;
        }
        Some(ClientUse {
            since: Some(node.stat().ctime),
            ..plain_use(
                UseKind::Owns,
                &NamespaceId::public(),
                permissions::shown_path(state, &owned, caller)?,
            )
        })
    });
    rows.collect()
}

/// The id that a service would have in this directory.
fn missing_service(directory: &ServiceDirectory, name: Option<&str>) -> ServiceId {
    let (_, interface) = path::split(path::parent(&directory.path)).unwrap_or_default();
    let interface = percent::decode(interface).unwrap_or(interface.into());
    let key = tree::category_of_directory(&directory.path).map(|_| ServiceKey::new(&interface, None, None));
    let id = ServiceId::of_directory(directory, key.as_ref());
    match name {
        Some(name) => ServiceId::new(&id.namespace, &id.group, name),
        None => id,
    }
}

fn lists_instances(path: &str) -> bool {
    tree::category_of_directory(path) == Some(Category::Providers) || tree::is_application_directory(path)
}

impl ResolvedSubject {
    fn new(row: ClientUse, progress: ListProgress) -> ResolvedSubject {
        ResolvedSubject {
            row,
            progress,
            node: None,
            lookup: None,
            is_settled: false,
            shows_secrets: false,
        }
    }
}

impl<'s> SubjectResolver<'s> {
    pub(super) fn new(view: &'s View, caller: &'s Caller, settled_revision: Option<Revision>) -> SubjectResolver<'s> {
        SubjectResolver {
            view,
            caller,
            settled_revision,
            clusters: RefCell::default(),
        }
    }

    /// A directory can have several versions of a service, so one subject can have several rows.
    pub(super) fn resolve(&self, subject: &SubscriptionTarget) -> Vec<ResolvedSubject> {
        match subject {
            SubscriptionTarget::List {
                directory,
                service,
                clusters,
            } => self.lists(directory, service.as_deref(), clusters),
            SubscriptionTarget::Config(id) => Vec::from_iter(self.config(id)),
            SubscriptionTarget::AllApplications if !self.caller.reads_everywhere() => Vec::new(),
            SubscriptionTarget::AllApplications => {
                let row = plain_use(UseKind::SubscribesToAll, &NamespaceId::public(), String::new());
                vec![ResolvedSubject::new(row, ListProgress::Through(Revision::ZERO))]
            }
            SubscriptionTarget::Node(path) => {
                let mut resolved = self.node(path);
                for one in &mut resolved {
                    one.node = Some(path.clone());
                }
                resolved
            }
        }
    }

    fn lists(&self, directory: &ServiceDirectory, name: Option<&str>, clusters: &str) -> Vec<ResolvedSubject> {
        let in_directory = self.view.in_directory(directory);
        let subscribed = in_directory.filter(|service| name.is_none_or(|name| *service.id.name == *name));
        let subscribed: Vec<&Service> = subscribed.map(Arc::as_ref).collect();
        // A watch of an interface's directory covers all its versions, so it does not tell which one the client wants.
        let is_exact = name.is_some() || tree::category_of_directory(&directory.path).is_none();
        let is_countable = |service: &Service| service.hidden_applications.is_empty();
        // A mapping without metadata, or to a hidden application, can stand for any version.
        let has_unconfirmed = self
            .view
            .in_directory(directory)
            .any(|service| service.unconfirmed > 0 || !is_countable(service));
        let lookup = |id: &ServiceId, providers: usize| {
            NameLookup::of_service(id, providers > 0 || has_unconfirmed).filter(|_| is_exact)
        };
        if subscribed.is_empty() && self.caller.sees(&directory.namespace, &directory.path) {
            let id = missing_service(directory, name);
            let row = ClientUse {
                service: None,
                state: Some(UseState::Missing),
                ..service_use(UseKind::Subscribes, &id)
            };
            return vec![ResolvedSubject {
                lookup: lookup(&id, 0),
                ..ResolvedSubject::new(row, ListProgress::Through(Revision::ZERO))
            }];
        }
        let resolved = subscribed.into_iter().map(|service| {
            let mut row = ClientUse {
                state: Some(UseState::Current),
                instances: is_countable(service).then_some(service.serving),
                ..service_use(UseKind::Subscribes, &service.id)
            };
            if !clusters.is_empty() {
                let mut known = self.clusters.borrow_mut();
                let serving = known
                    .entry(service.id.clone())
                    .or_insert_with(|| ServingClusters::of(service));
                row.instances = Some(serving.count(clusters));
                row.near_match = serving.near_match(&service.id, clusters);
            }
            ResolvedSubject {
                lookup: lookup(&service.id, service.provider_count()),
                is_settled: Some(service.revision) <= self.settled_revision,
                ..ResolvedSubject::new(row, ListProgress::Through(service.revision))
            }
        });
        resolved.collect()
    }

    fn config(&self, id: &ConfigId) -> Option<ResolvedSubject> {
        if !self.view.shows_config(id) {
            return None;
        }
        // A corrupted record exists, too.
        let config = self.view.config(id).ok();
        let is_missing = config.as_ref().is_some_and(|config| !config.exists());
        let mut row = ClientUse {
            group: Some(id.group.to_string()),
            state: Some(if is_missing {
                UseState::Missing
            } else {
                UseState::Current
            }),
            ..plain_use(UseKind::Listens, &id.namespace, id.display_data_id())
        };
        let mut is_settled = false;
        if let Some(config) = config.filter(|config| config.exists()) {
            let changes = config
                .canary
                .iter()
                .map(|release| release.changed)
                .chain([config.changed]);
            is_settled = changes.max() <= self.settled_revision;
            // During a canary release, listeners hold different versions.
            if config.canary.is_empty() {
                row.version = self.view.latest_version(id);
            }
        }
        Some(ResolvedSubject {
            lookup: NameLookup::of_config(id, !is_missing),
            is_settled,
            shows_secrets: sees_config_secrets(self.caller, id),
            // Protocol adapters name a revision only for a listener that is behind.
            ..ResolvedSubject::new(row, ListProgress::Current)
        })
    }

    fn node(&self, path: &str) -> Vec<ResolvedSubject> {
        if lists_instances(path) {
            return self.lists(&ServiceDirectory::public(path), None, "");
        }
        if let Some(id) = permissions::config_at(path) {
            return Vec::from_iter(self.config(&id));
        }
        let shown = permissions::shown_path(permissions::tree_of(self.view.records()), path, self.caller);
        Vec::from_iter(shown.map(|shown| {
            let row = ClientUse {
                state: permissions::tree_of(self.view.records())
                    .node(path)
                    .is_none()
                    .then_some(UseState::Missing),
                ..plain_use(UseKind::Watches, &NamespaceId::public(), shown)
            };
            ResolvedSubject::new(row, ListProgress::Through(Revision::ZERO))
        }))
    }
}
