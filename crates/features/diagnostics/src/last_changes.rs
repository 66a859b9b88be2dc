//! The revision of the last write to each subject, so that an open page reloads only for what it shows.
//!
//! The table has a fixed size and no lock, because every write updates it while the state is locked. Subjects with
//! the same hash share a slot, which at worst reloads a page without need.

use std::collections::BTreeSet;
use std::sync::atomic::{AtomicI64, Ordering};

use ahash::RandomState;
use orana_access::Caller;
use orana_api::change_subject::{ChangeSubject, NamespacePart};
use orana_catalog::{ConfigId, Service, View, application_directory};
use orana_core::registry::tree;
use orana_core::{Category, NamespaceId, Revision};
use orana_kernel::lookup::{ServiceRef, may_read_details};
use orana_state::registration::{PUBLIC_NAMESPACE, directory_of_change};
use orana_state::{
    AccountId, Address, Area, ChangeOrigin, InstanceChange, InstanceObserver, is_service_directory, path,
};
use orana_transport::ApiResult;

use crate::Diagnostics;

const SLOTS: usize = 1 << 15;
/// Operators write these records, and any page can show them. Accounts are not among them, because the use of a
/// token also writes its record.
const SETTING_AREAS: [Area; 6] = [
    Area::Namespaces,
    Area::Drains,
    Area::SiteLinks,
    Area::SitePolicies,
    Area::ServiceSettings,
    Area::Reverts,
];
/// The seeds are fixed, so that the same subjects share a slot in every run.
const HASHER: RandomState = RandomState::with_seeds(1, 2, 3, 4);

pub(crate) struct LastChanges(Box<[AtomicI64]>);

/// What a write can concern. A text without a name is a namespace.
#[derive(Clone, Copy, Hash)]
enum ChangeKey<'k> {
    Settings,
    Services(&'k str),
    Configs(&'k str),
    Rules(&'k str),
    Config(&'k ConfigId),
    /// A node or a directory of instances, with its children.
    Path {
        namespace: &'k str,
        path: &'k str,
    },
    Host {
        namespace: &'k str,
        host: &'k str,
    },
}

/// The writes that concern a [`ChangeSubject`], as far as one caller may know of them.
#[derive(Default)]
pub struct ChangeFilter {
    slots: Vec<usize>,
    has_audit_log: bool,
}

impl ChangeKey<'_> {
    fn slot(self) -> usize {
        HASHER.hash_one(self) as usize % SLOTS
    }
}

impl Default for LastChanges {
    fn default() -> LastChanges {
        LastChanges((0..SLOTS).map(|_| AtomicI64::new(0)).collect())
    }
}

impl LastChanges {
    fn mark(&self, key: ChangeKey<'_>, revision: Revision) {
        self.0[key.slot()].fetch_max(revision.0, Ordering::Relaxed);
    }

    fn mark_directory(&self, namespace: &str, path: &str, revision: Revision) {
        self.mark(ChangeKey::Path { namespace, path }, revision);
        self.mark(ChangeKey::Services(NamespaceId::owner_of(namespace)), revision);
    }

    fn mark_config(&self, config: &ConfigId, revision: Revision) {
        self.mark(ChangeKey::Config(config), revision);
        if config.is_rule() {
            self.mark(ChangeKey::Rules(&config.namespace), revision);
        } else if !config.is_generated() {
            self.mark(ChangeKey::Configs(&config.namespace), revision);
        }
    }

    fn latest(&self, filter: &ChangeFilter) -> Revision {
        let revisions = filter.slots.iter().map(|slot| self.0[*slot].load(Ordering::Relaxed));
        Revision(revisions.max().unwrap_or(0))
    }
}

impl InstanceObserver for LastChanges {
    fn state_replaced(&self, revision: Revision) {
        // Every filter has this key.
        self.mark(ChangeKey::Settings, revision);
    }

    fn instance_changed(&self, change: &InstanceChange<'_>) {
        // Such a change has no revision. See `Diagnostics::provisional_generation`.
        if change.origin == ChangeOrigin::Provisional {
            return;
        }
        self.mark_directory(change.namespace, change.directory, change.zxid);
        let host = ChangeKey::Host {
            namespace: NamespaceId::owner_of(change.namespace),
            host: &change.address.host,
        };
        self.mark(host, change.zxid);
    }

    fn path_changed(&self, changed: &str, revision: Revision, _: Option<AccountId>) {
        if let Some(config) = ConfigId::of_change(changed) {
            self.mark_config(&config, revision);
        }
        if changed.starts_with('/') {
            let namespace = PUBLIC_NAMESPACE;
            for path in [changed, path::parent(changed)] {
                if is_service_directory(path) || tree::category_of_directory(path).is_some() {
                    self.mark_directory(namespace, path, revision);
                } else {
                    self.mark(ChangeKey::Path { namespace, path }, revision);
                }
            }
        } else if let Some((namespace, directory)) = directory_of_change(changed) {
            self.mark_directory(namespace, directory, revision);
        } else if SETTING_AREAS.iter().any(|area| changed.starts_with(area.path_prefix())) {
            self.mark(ChangeKey::Settings, revision);
        }
    }
}

impl ChangeFilter {
    fn add(&mut self, key: ChangeKey<'_>) {
        self.slots.push(key.slot());
    }

    fn add_service(&mut self, service: &Service) {
        let namespace = &service.id.directory().namespace;
        let own = &service.id.directory().path;
        let mut paths = vec![own.to_string()];
        if service.id.key().is_some() {
            self.add(ChangeKey::Rules(&service.id.namespace));
            let categories = [Category::Consumers, Category::Configurators, Category::Routers];
            paths.extend(categories.map(|category| format!("{}/{}", path::parent(own), category.name())));
        }
        let hidden = BTreeSet::from_iter(&service.hidden_applications);
        let applications = service.mapped_applications.iter().filter(|name| !hidden.contains(name));
        paths.extend(applications.map(|name| application_directory(name).path.to_string()));
        for path in &paths {
            self.add(ChangeKey::Path { namespace, path });
        }
    }

    fn add_part(&mut self, namespace: &str, part: &NamespacePart, view: &View, caller: &Caller) {
        let mut services = Vec::new();
        match part {
            NamespacePart::All => {
                self.add_part(namespace, &NamespacePart::Services, view, caller);
                self.add(ChangeKey::Configs(namespace));
            }
            NamespacePart::Address(address) if caller.sees_all_below(namespace, "/") => {
                let host = &Address::parse(address).host;
                self.add(ChangeKey::Host { namespace, host });
            }
            // A caller that sees only some services must not learn when others change at a host.
            NamespacePart::Services | NamespacePart::Address(_) => {
                self.add(ChangeKey::Services(namespace));
                self.add(ChangeKey::Rules(namespace));
            }
            NamespacePart::Configs => self.add(ChangeKey::Configs(namespace)),
            NamespacePart::Rules => self.add(ChangeKey::Rules(namespace)),
            NamespacePart::Service(id) => {
                let namespace = Some(NamespaceId::from_stored(namespace));
                services = ServiceRef::new(id, &namespace, &None).find_all(view);
            }
            NamespacePart::Application(name) => {
                self.add(ChangeKey::Rules(namespace));
                services.extend(view.involving(name).cloned());
                services.retain(|service| *service.id.namespace == *namespace);
            }
        }
        for service in services.iter().filter(|service| may_read_details(service, caller)) {
            self.add_service(service);
        }
    }
}

impl Diagnostics {
    /// The filter of a subject. It leaves out what the caller may not see, without an error, so that a stream does
    /// not tell whether such a subject exists. An application or a service can gain directories, so a filter that is
    /// kept must be made again from time to time.
    ///
    /// # Errors
    /// If the server stops.
    pub async fn change_filter(&self, caller: &Caller, subject: &ChangeSubject) -> ApiResult<ChangeFilter> {
        let view = self.kernel.view(caller).await?;
        let mut filter = ChangeFilter::default();
        filter.add(ChangeKey::Settings);
        match subject {
            ChangeSubject::Audit => filter.has_audit_log = !caller.is_guest(),
            ChangeSubject::Node(node) if path::is_valid(node) && caller.sees(PUBLIC_NAMESPACE, node) => {
                // A change to an instance is reported under its directory.
                let directory = Some(path::parent(node)).filter(|parent| is_service_directory(parent));
                let namespace = PUBLIC_NAMESPACE;
                for path in std::iter::once(node.as_str()).chain(directory) {
                    filter.add(ChangeKey::Path { namespace, path });
                }
            }
            ChangeSubject::Config(name) => {
                if let Ok(id) = ConfigId::from_name(name)
                    && view.shows_config(&id)
                {
                    filter.add(ChangeKey::Config(&id));
                }
            }
            ChangeSubject::InNamespace { namespace, part } if caller.may_use_namespace(namespace) => {
                filter.add_part(namespace, part, &view, caller);
            }
            ChangeSubject::Settings | ChangeSubject::Node(_) | ChangeSubject::InNamespace { .. } => {}
        }
        Ok(filter)
    }

    /// The revision of the last write that passes the filter; 0 if this member has applied none since its start.
    pub fn last_change(&self, caller: &Caller, filter: &ChangeFilter) -> Revision {
        let latest = self.last_changes.latest(filter);
        if !filter.has_audit_log {
            return latest;
        }
        let audited = self.kernel.records(caller).last_audited();
        audited.map_or(latest, |zxid| zxid.max(latest))
    }
}
