//! Finds the instances in the state and their addresses, whichever protocol has registered them.

use std::borrow::Cow;

pub use orana_core::Address;
use orana_core::registry::tree;
use orana_core::{Category, Timestamp};

use crate::id::{LeaseId, Zxid};
use crate::registry::classify::instance_address;
use crate::registry::instance_record::InstanceRecord;
use crate::registry::registration::{ClientProtocol, InstanceKind, RegistrationName};
use crate::registry::suspect::ServiceDirectory;
use crate::state::State;
use crate::tree::StoredName;
use crate::tree::acl::Permission;
use crate::tree::node::{ArcBytes, NodeOwner, NodeSlot};
use crate::tree::query::NodeRef;

/// Read access to a registered provider, consumer or instance of an application.
#[derive(Clone)]
pub struct InstanceRef<'s> {
    /// The name of the node: an encoded URL, or the id of the instance.
    pub name: Cow<'s, str>,
    /// The data of the node, or an [`InstanceRecord`] if there is a `protocol`.
    pub data: &'s [u8],
    /// `None` for ZooKeeper and `dubbo://`.
    pub protocol: Option<ClientProtocol>,
    /// Known if there is a `protocol`.
    pub kind: Option<InstanceKind>,
    /// As in [`RegistrationKey::client`](crate::RegistrationKey::client).
    pub client: Option<LeaseId>,
    /// `None` if the registration is persistent.
    pub lease: Option<LeaseId>,
    /// When it was first registered.
    pub registered_at: Timestamp,
    /// The last change of the data.
    pub changed_at: Timestamp,
    /// Differs after each change of the name or the data.
    pub version: EntryVersion,
    pub(crate) state: &'s State,
}

/// Identifies the name and the data of an entry, so that a reader can keep what it has derived from them.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub struct EntryVersion {
    /// The command that has last changed the entry.
    pub changed: Zxid,
    pub(crate) slot: NodeSlot,
}

/// The name and the data of an entry. It shares their memory with the state.
#[derive(Clone, Debug)]
pub struct StoredEntry {
    name: StoredName,
    data: Option<ArcBytes>,
    is_registration: bool,
}

impl StoredEntry {
    /// As in [`InstanceRef::name`].
    pub fn name(&self) -> Cow<'_, str> {
        let name = self.name.expand();
        if self.is_registration {
            RegistrationName::parse(name).map_or(Cow::Borrowed(""), |parsed| parsed.name)
        } else {
            name
        }
    }

    /// As in [`InstanceRef::data`].
    pub fn data(&self) -> &[u8] {
        self.data.as_deref().unwrap_or_default()
    }
}

/// The address in a node of the tree; `None` if the node is no instance.
pub(crate) fn address_of_node<'a>(
    directory: &str,
    name: &'a str,
    data: &'a [u8],
    is_ephemeral: bool,
) -> Option<Address<'a>> {
    let lists_instances = match tree::category_of_directory(directory) {
        Some(category) => matches!(category, Category::Providers | Category::Consumers),
        None => has_two_levels(directory),
    };
    if !lists_instances {
        return None;
    }
    instance_address(directory, name, data, is_ephemeral)
}

/// The address in an encoded [`InstanceRecord`], without decoding the other fields; `None` if the record is corrupted.
pub fn address_of_record(record: &[u8]) -> Option<Address<'_>> {
    InstanceRecord::decode_address(record).map(|(host, port)| Address::new(host, port))
}

/// Whether the path has the form `/GROUP/APPLICATION`.
pub(crate) fn has_two_levels(directory: &str) -> bool {
    directory.bytes().filter(|byte| *byte == b'/').count() == 2
}

impl InstanceRef<'_> {
    /// The address; `None` for another node in the `directory` of a service, such as a lock.
    pub fn address(&self, directory: &str) -> Option<Address<'_>> {
        match self.protocol {
            Some(_) => address_of_record(self.data),
            None => address_of_node(directory, &self.name, self.data, self.lease.is_some()),
        }
    }

    /// Name and data, for a reader that keeps them.
    pub fn stored(&self) -> StoredEntry {
        let tree = &self.state.tree;
        StoredEntry {
            name: tree.stored_name(self.version.slot),
            data: tree.node(self.version.slot).data.clone(),
            is_registration: self.protocol.is_some(),
        }
    }

    /// Whether an ACL hides the data from a client without a password.
    pub fn is_protected(&self) -> bool {
        !NodeRef::new(self.state, self.version.slot).permits(Permission::Read, &[])
    }
}

impl State {
    /// The number of [`State::instances`], without reading them.
    pub fn entry_count(&self, directory: &ServiceDirectory) -> usize {
        let registered = self.registration_directory(&directory.namespace, &directory.path);
        let parents = self.directory_in_tree(directory).into_iter().chain(registered);
        parents.map(|slot| self.tree.node(slot).children as usize).sum()
    }

    /// The last command that has added or removed an entry of a directory, or has changed a registration in it.
    /// `None` if the directory does not exist.
    pub fn directory_changed(&self, directory: &ServiceDirectory) -> Option<Zxid> {
        let in_tree = self.directory_in_tree(directory).map(|slot| self.tree.node(slot).pzxid);
        in_tree.max(self.registrations_changed(&directory.namespace, &directory.path))
    }

    /// All entries of a directory: those of all protocols, and drained ones, too.
    pub fn instances<'s>(&'s self, directory: &ServiceDirectory) -> impl Iterator<Item = InstanceRef<'s>> + use<'s> {
        let in_tree = self.directory_in_tree(directory);
        let registered = self.registration_directory(&directory.namespace, &directory.path);
        let slots = in_tree
            .into_iter()
            .chain(registered)
            .flat_map(|parent| self.tree.children(parent));
        slots.map(move |slot| self.instance_ref(slot, registered == Some(self.tree.node(slot).parent)))
    }

    /// `is_record` is false for a znode, and true for a registration of another protocol.
    pub(crate) fn instance_ref(&self, slot: NodeSlot, is_record: bool) -> InstanceRef<'_> {
        let node = self.tree.node(slot);
        let registration = if is_record { self.registration_ref(slot) } else { None };
        InstanceRef {
            protocol: registration.as_ref().map(|registration| registration.protocol),
            kind: registration.as_ref().map(|registration| registration.kind),
            client: registration.as_ref().and_then(|registration| registration.client),
            name: registration.map_or_else(|| self.tree.name(slot), |registration| registration.name),
            data: node.data().unwrap_or_default(),
            lease: match node.owner() {
                NodeOwner::Lease(lease) => Some(lease),
                _ => None,
            },
            registered_at: node.ctime,
            changed_at: node.mtime,
            version: EntryVersion {
                changed: node.mzxid,
                slot,
            },
            state: self,
        }
    }

    /// The directories of providers, consumers and applications in all namespaces, sorted. Visits all nodes
    /// except the URLs of providers and consumers.
    pub fn service_directories(&self) -> Vec<ServiceDirectory> {
        let (mut found, mut unvisited) = (Vec::new(), vec![(NodeSlot::ROOT, String::new())]);
        while let Some((parent, path)) = unvisited.pop() {
            let is_instance = |slot| self.tree.node(slot).class.is_some();
            if is_service_directory(&path) || (has_two_levels(&path) && self.tree.children(parent).any(is_instance)) {
                found.push(ServiceDirectory::public(&path));
                // Any directory with two levels can also be a Dubbo interface, with `providers` below it.
                if !has_two_levels(&path) {
                    continue;
                }
            }
            let children = self.tree.children(parent).map(|slot| (slot, self.tree.node(slot)));
            let directories = children.filter(|(_, node)| {
                node.children > 0 || path == "/services" || matches!(node.stored_name(), b"providers" | b"consumers")
            });
            unvisited.extend(directories.map(|(slot, _)| (slot, format!("{path}/{}", self.tree.name(slot)))));
        }
        for namespace in self.registration_namespaces() {
            let paths = self.registration_directories(namespace);
            found.extend(paths.map(|path| ServiceDirectory::from_stored(namespace, &path)));
        }
        found.sort_unstable();
        found.dedup();
        found
    }
}

/// Whether the path alone says that the directory lists providers, consumers or instances.
pub fn is_service_directory(path: &str) -> bool {
    (path.ends_with("/providers") || path.ends_with("/consumers")) && tree::category_of_directory(path).is_some()
        || tree::is_application_directory(path)
}
