//! Drains: addresses that all lists leave out while their registrations stay. Deleting the node instead would
//! not work, because Dubbo does not notice it and never registers again.
//!
//! A drain is a record below [`Area::Drains`], named `HOST` or `HOST:PORT` and written by an
//! [`AuditedChange`](crate::records::audit::AuditedChange). It also hides instances that register later. It holds in all
//! namespaces, unless its name ends with `@NAMESPACE`. The drain [`WHOLE_SITE`] hides all instances except those of
//! other sites.
//!
//! Teams that share a namespace also share its addresses over time. A drain by an account that may change only a part of
//! the namespace is therefore *confined*: its name ends with `@NAMESPACE@OWNER`, and it applies only in the directories
//! that [`Area::DrainedDirectories`] lists for it.

use std::collections::BTreeSet;
use std::fmt;

use orana_core::NamespaceId;
use serde::{Deserialize, Serialize};

use crate::command::{Command, CommandAction};
use crate::id::Zxid;
use crate::outcome::{CommandEffect, RejectionReason};
use crate::records::area::Area;
use crate::records::system::RecordWrite;
use crate::registry::instance::{Address, InstanceRef, has_two_levels};
use crate::registry::registration::ClientProtocol;
use crate::registry::suspect::ServiceDirectory;
use crate::state::State;
use crate::tree::change::{ChangeKind, TreeChange};
use crate::tree::node::NodeSlot;

/// The area of the system part that contains the drains.
const AREA: &str = Area::Drains.name();
const CONFINED_AREA: &str = Area::DrainedDirectories.name();
/// In place of an address: all instances that were registered at this site.
pub const WHOLE_SITE: &str = "*";

/// The result of a search for the instances at an address. With it, the command reads only a few directories
/// while the state is locked. By default, it reads all of them. A part of the log format.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct DrainScope {
    /// The directories in which the search found instances, or entries that it could not read. ZooKeeper clients
    /// keep a stale list for any directory that is missing here. A confined drain holds in exactly these.
    pub directories: BTreeSet<ServiceDirectory>,
    /// The search has seen all commands up to this one.
    pub searched: Option<Zxid>,
}

/// The entries that a drain applies to. Lists store the result, so looking up the drain of an entry and touching the
/// entries of a drain must both ask this type.
struct DrainCoverage<'n> {
    /// `None` for the whole site.
    address: Option<Address<'n>>,
    /// `None` for all namespaces.
    namespace: Option<&'n str>,
}

impl<'n> DrainCoverage<'n> {
    fn of_name(name: &'n str) -> DrainCoverage<'n> {
        let DrainName { address, namespace, .. } = DrainName::parse(name);
        DrainCoverage {
            address: (address != WHOLE_SITE).then(|| Address::parse(address)),
            namespace,
        }
    }

    fn includes_namespace(&self, stored: &str) -> bool {
        self.namespace
            .is_none_or(|namespace| namespace == NamespaceId::owner_of(stored))
    }

    fn includes_entry(&self, address: &Address<'_>, protocol: Option<ClientProtocol>) -> bool {
        match &self.address {
            Some(drained) => drained.covers(address),
            None => protocol != Some(ClientProtocol::Site),
        }
    }
}

/// Whether drains hide entries of this directory. Consumers are never hidden.
pub fn applies_to(directory: &str) -> bool {
    directory.ends_with("/providers") || has_two_levels(directory)
}

/// The name of a drain's record, which is also its ID in the API: `ADDRESS`, `ADDRESS@NAMESPACE`, or
/// `ADDRESS@NAMESPACE@OWNER`, in which the namespace can be empty.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct DrainName<'n> {
    /// `HOST`, `HOST:PORT` or [`WHOLE_SITE`].
    pub address: &'n str,
    /// `None` for all namespaces.
    pub namespace: Option<&'n str>,
    /// The account that has started a confined drain.
    pub owner: Option<&'n str>,
}

impl<'n> DrainName<'n> {
    /// Splits a name without validating its parts.
    pub fn parse(name: &'n str) -> DrainName<'n> {
        let mut parts = name.splitn(3, '@');
        let (address, namespace, owner) = (parts.next().unwrap_or(name), parts.next(), parts.next());
        DrainName {
            address,
            namespace: namespace.filter(|namespace| owner.is_none() || !namespace.is_empty()),
            owner,
        }
    }
}

impl fmt::Display for DrainName<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let address = self.address;
        match (self.namespace, self.owner) {
            (namespace, Some(owner)) => write!(f, "{address}@{}@{owner}", namespace.unwrap_or_default()),
            (Some(namespace), None) => write!(f, "{address}@{namespace}"),
            (None, None) => f.write_str(address),
        }
    }
}

/// The name of a directory in [`Area::DrainedDirectories`].
fn directory_key(namespace: &str, path: &str) -> String {
    [namespace, path].concat()
}

/// The name of the drain that a write starts or ends.
pub(crate) fn target(write: &RecordWrite) -> Option<&str> {
    match &write.key[..] {
        [target] if write.area == Area::Drains => Some(target),
        _ => None,
    }
}

/// How clients see the instances of a command that starts or ends a drain.
pub(crate) fn change_for_clients(command: &Command) -> Option<ChangeKind> {
    let CommandAction::Audited(change) = &command.action else {
        return None;
    };
    let write = change.records.iter().find(|write| target(write).is_some())?;
    Some(if write.data.is_some() {
        ChangeKind::Deleted
    } else {
        ChangeKind::Created
    })
}

impl State {
    /// Whether any address is drained.
    pub fn has_drains(&self) -> bool {
        self.system_node(&[AREA])
            .is_some_and(|area| self.tree.node(area).children > 0)
    }

    /// Whether a drain holds for an entry of `directory`: that of its host, of its address, or of the whole site.
    /// `protocol` is that of the entry.
    pub fn is_drained(
        &self,
        namespace: &str,
        directory: &str,
        address: &Address<'_>,
        protocol: Option<ClientProtocol>,
    ) -> bool {
        let Some(area) = self
            .system_node(&[AREA])
            .filter(|area| self.tree.node(*area).children > 0)
        else {
            return false;
        };
        let holds = |name: &str| {
            // Clients can register any text as their host, including the name of another address's drain.
            self.tree.child(area, name.as_bytes()).is_some() && {
                let coverage = DrainCoverage::of_name(name);
                coverage.includes_namespace(namespace) && coverage.includes_entry(address, protocol)
            }
        };
        let with_port = address.to_string();
        let is_unconfined_drain = |address: &str| {
            let in_namespace = DrainName {
                address,
                namespace: Some(NamespaceId::owner_of(namespace)),
                owner: None,
            };
            holds(address) || holds(&in_namespace.to_string())
        };
        [&address.host, &*with_port, WHOLE_SITE]
            .into_iter()
            .any(is_unconfined_drain)
            || self.is_in_confined_drain(&with_port, namespace, directory)
    }

    fn is_in_confined_drain(&self, address: &str, namespace: &str, directory: &str) -> bool {
        let Some(drains) = self.system_node(&[CONFINED_AREA, address]) else {
            return false;
        };
        let key = directory_key(namespace, directory);
        let mut drains = self.tree.children(drains);
        drains.any(|drain| self.tree.child(drain, key.as_bytes()).is_some())
    }

    /// Adds to the directories in which a confined drain holds.
    fn confine_drain(&mut self, name: &str, directories: &BTreeSet<ServiceDirectory>) {
        let address = DrainName::parse(name).address;
        for directory in directories {
            let key = directory_key(&directory.namespace, &directory.path);
            self.create_system_node(&[CONFINED_AREA, address, name, &key]);
        }
    }

    fn forget_confinement(&mut self, name: &str) {
        let Some(drain) = self.system_node(&[CONFINED_AREA, DrainName::parse(name).address, name]) else {
            return;
        };
        let of_address = self.tree.node(drain).parent;
        for slot in Vec::from_iter(self.tree.children(drain).chain([drain, of_address])) {
            self.forget_system_node(slot);
        }
    }

    /// Writes a record. If that starts or ends a drain, touches the instances that no other drain covers.
    pub(crate) fn write_record_or_drain(
        &mut self,
        write: &RecordWrite,
        scope: &DrainScope,
        changes: &mut Vec<TreeChange>,
    ) -> Result<CommandEffect, RejectionReason> {
        let Some(target) = target(write) else {
            return self.write_record(write, changes);
        };
        self.check_record(write)?;
        if write.data.is_some() {
            self.touch_listed(target, scope, changes);
            if DrainName::parse(target).owner.is_some() {
                self.confine_drain(target, &scope.directories);
            }
        }
        let effect = self.write_record(write, changes)?;
        if write.data.is_none() {
            self.forget_confinement(target);
            self.touch_listed(target, scope, changes);
        }
        Ok(effect)
    }

    /// Touches the undrained instances at `target`: called before a drain starts, and after its end.
    fn touch_listed(&mut self, target: &str, scope: &DrainScope, changes: &mut Vec<TreeChange>) {
        let coverage = DrainCoverage::of_name(target);
        let is_newer = |directory: &ServiceDirectory| {
            let in_tree = self.tree.find(&directory.path).map(|slot| {
                // The instances of an application have their addresses in their data.
                let instances = self.tree.children(slot).take_while(|_| has_two_levels(&directory.path));
                instances
                    .map(|child| self.tree.node(child).mzxid)
                    .fold(self.tree.node(slot).pzxid, Zxid::max)
            });
            in_tree.max(self.registrations_changed(&directory.namespace, &directory.path)) > scope.searched
        };
        let mut directories = scope.directories.clone();
        if DrainName::parse(target).owner.is_none() {
            directories.extend(self.service_directories());
        }
        directories.retain(|one| coverage.includes_namespace(&one.namespace));
        directories.retain(|one| applies_to(&one.path) && (scope.directories.contains(one) || is_newer(one)));
        for directory in directories {
            let is_affected = |entry: &InstanceRef<'_>| {
                let Some(address) = entry.address(&directory.path) else {
                    return false;
                };
                coverage.includes_entry(&address, entry.protocol)
                    && !self.is_drained(&directory.namespace, &directory.path, &address, entry.protocol)
            };
            let instances = self.instances(&directory).filter(is_affected);
            for slot in instances
                .map(|instance| instance.version.slot)
                .collect::<Vec<NodeSlot>>()
            {
                self.touch_with_directory(slot, changes);
            }
        }
    }
}
