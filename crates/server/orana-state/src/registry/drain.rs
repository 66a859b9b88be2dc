//! Drains: addresses that all lists leave out while their registrations stay. Deleting the node instead would
//! not work, because Dubbo does not notice it and never registers again.
//!
//! A drain is a record below [`Area::Drains`], named `HOST` or `HOST:PORT` and written by an
//! [`AuditedChange`](crate::records::audit::AuditedChange). It also hides instances that register later. It holds in all
//! namespaces, unless its name ends with `@NAMESPACE`. The drain [`WHOLE_SITE`] hides all instances except those of
//! other sites.

use std::collections::BTreeSet;

use orana_core::NamespaceId;
use serde::{Deserialize, Serialize};

use crate::command::{Command, CommandAction};
use crate::id::Zxid;
use crate::outcome::{CommandEffect, RejectionReason};
use crate::records::area::Area;
use crate::records::system::{RecordRef, RecordWrite};
use crate::registry::instance::{Address, InstanceRef, has_two_levels};
use crate::registry::registration::ClientProtocol;
use crate::registry::suspect::ServiceDirectory;
use crate::state::State;
use crate::tree::change::{ChangeKind, TreeChange};
use crate::tree::node::NodeSlot;

/// The area of the system part that contains the drains.
const AREA: &str = Area::Drains.name();
/// In place of an address: all instances that were registered at this site.
pub const WHOLE_SITE: &str = "*";

/// The result of a search for the instances at an address. With it, the command reads only a few directories
/// while the state is locked. By default, it reads all of them. A part of the log format.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct DrainScope {
    /// The directories in which the search found instances, or entries that it could not read. ZooKeeper clients
    /// keep a stale list for any directory that is missing here.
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
        let (address, namespace) = split_name(name);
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

/// The name of the drain of an address in one namespace, or in all.
pub fn name(address: &str, namespace: Option<&str>) -> String {
    match namespace {
        Some(namespace) => [address, "@", namespace].concat(),
        None => address.to_owned(),
    }
}

/// The address in the name of a drain, and its namespace if it holds in only one.
pub fn split_name(name: &str) -> (&str, Option<&str>) {
    match name.split_once('@') {
        Some((address, namespace)) => (address, Some(namespace)),
        None => (name, None),
    }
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

    /// The drain that holds for an entry in the namespace of a directory: that of its host, of its address, or of
    /// the whole site. `protocol` is that of the entry.
    pub fn drain_of_entry(
        &self,
        namespace: &str,
        address: &Address<'_>,
        protocol: Option<ClientProtocol>,
    ) -> Option<RecordRef<'_>> {
        let area = self
            .system_node(&[AREA])
            .filter(|area| self.tree.node(*area).children > 0)?;
        let named = |name: &str| {
            let slot = self.tree.child(area, name.as_bytes())?;
            // Clients can register any text as their host, including the name of another address's drain.
            let coverage = DrainCoverage::of_name(name);
            (coverage.includes_namespace(namespace) && coverage.includes_entry(address, protocol)).then_some(slot)
        };
        let find =
            |target: &str| named(target).or_else(|| named(&name(target, Some(NamespaceId::owner_of(namespace)))));
        let of_address = find(&address.host).or_else(|| find(&address.to_string()));
        self.record_ref(of_address.or_else(|| find(WHOLE_SITE))?)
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
        }
        let effect = self.write_record(write, changes)?;
        if write.data.is_none() {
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
        directories.extend(self.service_directories());
        directories.retain(|one| coverage.includes_namespace(&one.namespace));
        directories.retain(|one| applies_to(&one.path) && (scope.directories.contains(one) || is_newer(one)));
        for directory in directories {
            let is_affected = |entry: &InstanceRef<'_>| {
                let Some(address) = entry.address(&directory.path) else {
                    return false;
                };
                coverage.includes_entry(&address, entry.protocol)
                    && self
                        .drain_of_entry(&directory.namespace, &address, entry.protocol)
                        .is_none()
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
