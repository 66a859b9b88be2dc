//! Instances that are registered through other protocols than ZooKeeper's.
//!
//! Each registration is a node in the system part of the tree, owned by the lease of its client. It contains
//! the record of its protocol. ZooKeeper clients see a registration as
//! an ephemeral node of its directory, unless a ZooKeeper client has created a node of this name itself: one
//! instance can be registered by several clients, and each one has its own registration and lease.
//!
//! ```text
//!  system part: registrations / NAMESPACE / "services/shop" / "ep" "a1"      record, Eureka lease
//!  tree:        /services/shop/a1                                            lease of the ZooKeeper client
//! ```
//!
//! Only registrations in the namespace `public` have a place in the tree.
//!
//! **Kinds do not mix.** A service name can belong to Dubbo instances, with the port of Dubbo, and to plain
//! ones. Clients fail if they get both, so [`KindSet::visible`] decides which ones a protocol sees.

mod node_name;
mod removal;
mod visibility;
mod write;

use std::borrow::Cow;
use std::cmp::Reverse;
use std::sync::Arc;

use orana_core::Timestamp;
use serde::{Deserialize, Serialize};

use crate::id::{LeaseId, Zxid};
use crate::records::area::Area;
use crate::state::State;
use crate::tree::acl::AclTable;
use crate::tree::node::{NodeOwner, NodeSlot, TreeNode};
use crate::tree::query::NodeRef;

pub(crate) use node_name::{RegistrationName, client_of_name, instance_name};
pub use orana_core::{NamespaceId, PUBLIC_NAMESPACE};

/// The area of the system part that contains the registrations.
const AREA: &str = Area::Registrations.name();

/// The protocol through which an instance was registered. Nodes of the tree belong to ZooKeeper clients.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub enum ClientProtocol {
    /// The HTTP API of this server.
    Http,
    /// Nacos, over HTTP or gRPC.
    Nacos,
    /// Eureka.
    Eureka,
    /// None: the registration is a copy from another registry. Any other registration of the instance
    /// replaces it. A mirror's copy, which has a [client](RegistrationKey::client), can be registered again beside that
    /// one, and takes over without a gap when the instance returns to the other registry.
    Import,
    /// None: the registration is a copy from another site, which its service needs now; see [`crate::registry::site`].
    Site,
}

/// The clients that can call an instance.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub enum InstanceKind {
    /// Any client, usually over HTTP.
    Plain,
    /// Consumers of Dubbo 3, which look for applications.
    DubboApplication,
    /// Consumers that look for one interface. Its name is a URL, and its directory contains no other kind.
    DubboProvider,
}

impl ClientProtocol {
    /// The name in answers of the API.
    pub fn name(self) -> &'static str {
        match self {
            ClientProtocol::Http => "http",
            ClientProtocol::Nacos => "nacos",
            ClientProtocol::Eureka => "eureka",
            ClientProtocol::Import => "import",
            ClientProtocol::Site => "site",
        }
    }

    /// Whether the client of the instance has registered it somewhere else.
    pub fn is_copy(self) -> bool {
        matches!(self, ClientProtocol::Import | ClientProtocol::Site)
    }
}

/// A set of [`InstanceKind`]s.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct KindSet(u8);

impl KindSet {
    /// Whether the set contains this kind.
    pub fn contains(self, kind: InstanceKind) -> bool {
        self.0 & (1 << kind as u8) != 0
    }

    /// Adds a kind.
    pub fn insert(&mut self, kind: InstanceKind) {
        self.0 |= 1 << kind as u8;
    }

    /// The kinds of a service that clients of a protocol see. `own` are the kinds that were registered
    /// through this protocol, `others` the remaining ones. If there are no own ones, `preferred` wins.
    pub fn visible(own: KindSet, others: KindSet, preferred: InstanceKind) -> KindSet {
        let mut visible = match (own.0, others.contains(preferred)) {
            (0, false) => others,
            (0, true) => KindSet(1 << preferred as u8),
            _ => own,
        };
        visible.insert(InstanceKind::DubboProvider);
        visible
    }
}

impl FromIterator<InstanceKind> for KindSet {
    fn from_iter<I: IntoIterator<Item = InstanceKind>>(kinds: I) -> KindSet {
        let mut set = KindSet::default();
        kinds.into_iter().for_each(|kind| set.insert(kind));
        set
    }
}

/// Registers an instance, or replaces its registration by the same client.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct Registration {
    /// Which registration.
    pub key: RegistrationKey,
    /// The clients that can call the instance.
    pub kind: InstanceKind,
    /// An encoded [`InstanceRecord`](crate::InstanceRecord).
    #[serde(with = "serde_bytes")]
    pub record: Vec<u8>,
    /// How long the registration lasts.
    pub owner: RegistrationOwner,
}

/// Identifies a registration.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(from = "node_name::LoggedKey", into = "node_name::LoggedKey")]
pub struct RegistrationKey {
    /// `public`, or the ID of a namespace that only its own clients see.
    pub namespace: NamespaceId,
    /// The directory of the service, such as `/services/shop`.
    pub directory: Arc<str>,
    /// The name of the node that ZooKeeper clients see in the directory.
    pub name: Arc<str>,
    /// The protocol of the client.
    pub protocol: ClientProtocol,
    /// The lease that identifies the client, if it has one for all its instances. Without one, the name
    /// identifies the client.
    pub client: Option<LeaseId>,
}

/// Decides how long a registration lasts.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub enum RegistrationOwner {
    /// Until the client removes it.
    Persistent,
    /// As long as this lease.
    Lease(LeaseId),
    /// As long as a lease of its own. A registration that has one keeps it.
    OwnLease {
        /// As in [`CommandAction::Grant`](crate::CommandAction::Grant).
        period_ms: u32,
        /// As in [`CommandAction::Grant`](crate::CommandAction::Grant).
        secret: [u8; 16],
    },
    /// As long as a lease of its own, whose client promises to renew it more often than necessary. If it
    /// stops, the registration is silent until the lease ends.
    HeartbeatLease {
        /// As in [`HeartbeatStatus::after_ms`](crate::HeartbeatStatus::after_ms).
        unhealthy_after_ms: u32,
        /// As in [`CommandAction::Grant`](crate::CommandAction::Grant).
        period_ms: u32,
        /// As in [`CommandAction::Grant`](crate::CommandAction::Grant).
        secret: [u8; 16],
    },
}

impl RegistrationOwner {
    /// Period, secret and time until the silence of a lease of its own.
    fn own_lease(&self) -> Option<(u32, [u8; 16], Option<u32>)> {
        match *self {
            RegistrationOwner::OwnLease { period_ms, secret } => Some((period_ms, secret, None)),
            RegistrationOwner::HeartbeatLease {
                unhealthy_after_ms,
                period_ms,
                secret,
            } => Some((period_ms, secret, Some(unhealthy_after_ms))),
            RegistrationOwner::Persistent | RegistrationOwner::Lease(_) => None,
        }
    }
}

/// Read access to one registration.
#[derive(Clone, Debug)]
pub struct RegistrationRef<'s> {
    /// The protocol of the client.
    pub protocol: ClientProtocol,
    /// The clients that can call the instance.
    pub kind: InstanceKind,
    /// As in [`RegistrationKey::name`].
    pub name: Cow<'s, str>,
    /// As in [`RegistrationKey::client`].
    pub client: Option<LeaseId>,
    /// As in [`Registration::record`].
    pub record: &'s [u8],
    /// `None` if the registration is persistent.
    pub lease: Option<LeaseId>,
    /// The command that has last changed the record.
    pub changed: Zxid,
    /// When its process first registered the instance, also on an earlier connection.
    pub registered_at: Timestamp,
    /// Time of the last change of the record.
    pub changed_at: Timestamp,
}

/// The directory and the name under which ZooKeeper clients see the registration that changed at `path`.
pub(crate) fn public_registration_of_change(path: &str) -> Option<(&str, Cow<'_, str>)> {
    let (_, rest) = directory_of_change(path).filter(|(namespace, _)| *namespace == PUBLIC_NAMESPACE)?;
    let (directory, node) = crate::path::split(rest)?;
    Some((directory, RegistrationName::parse(node.into())?.name))
}

/// The namespace and the rest of the path of a change among the registrations; `None` for any other path.
pub fn directory_of_change(path: &str) -> Option<(&str, &str)> {
    let place = path.strip_prefix(Area::Registrations.path_prefix())?;
    Some(place.split_at(place.find('/')?))
}

impl State {
    /// The registrations of one service, in the order of their first registration.
    pub fn registrations(&self, namespace: &str, directory: &str) -> impl Iterator<Item = RegistrationRef<'_>> {
        let slots = self.registration_directory(namespace, directory);
        let slots = slots.into_iter().flat_map(|directory| self.tree.children(directory));
        slots.filter_map(|slot| self.registration_ref(slot))
    }

    /// One registration, if it exists.
    pub fn registration(&self, key: &RegistrationKey) -> Option<RegistrationRef<'_>> {
        let directory = self.registration_directory(&key.namespace, &key.directory)?;
        self.registration_ref(self.find_registration(directory, key)?)
    }

    /// The registrations of all clients that have the name and the protocol of `key`, the oldest one first.
    pub fn registrations_like(&self, key: &RegistrationKey) -> Vec<RegistrationRef<'_>> {
        let Some(directory) = self.registration_directory(&key.namespace, &key.directory) else {
            return Vec::new();
        };
        let named = self.tree.registrations_named(directory, &key.name);
        let mut found: Vec<_> = named.filter_map(|slot| self.registration_ref(slot)).collect();
        found.retain(|registration| registration.protocol == key.protocol);
        found.sort_by_key(|registration| registration.changed);
        found
    }

    /// The command that has last changed the registrations of a service; `None` if it never had any.
    pub fn registrations_changed(&self, namespace: &str, directory: &str) -> Option<Zxid> {
        let directory = self.registration_directory(namespace, directory)?;
        Some(self.tree.node(directory).pzxid)
    }

    /// The directories of a namespace that have or had registrations.
    pub fn registration_directories(&self, namespace: &str) -> impl Iterator<Item = String> {
        let namespace = self.system_node(&[AREA, namespace]);
        let directories = namespace.into_iter().flat_map(|slot| self.tree.children(slot));
        directories.map(|slot| format!("/{}", self.tree.node(slot).system_name()))
    }

    /// The namespaces that have or had registrations.
    pub fn registration_namespaces(&self) -> impl Iterator<Item = &str> {
        let area = self.system_node(&[AREA]);
        let namespaces = area.into_iter().flat_map(|slot| self.tree.children(slot));
        namespaces.map(|slot| self.tree.node(slot).system_name())
    }

    pub(crate) fn registration_ref(&self, slot: NodeSlot) -> Option<RegistrationRef<'_>> {
        let node = self.tree.node(slot);
        let RegistrationName {
            protocol,
            kind,
            name,
            client,
        } = RegistrationName::parse(self.tree.name(slot))?;
        Some(RegistrationRef {
            protocol,
            kind,
            name,
            client,
            record: node.data().unwrap_or_default(),
            lease: match node.owner() {
                NodeOwner::Lease(lease) => Some(lease),
                _ => None,
            },
            changed: node.mzxid,
            registered_at: node.ctime,
            changed_at: node.mtime,
        })
    }

    pub(crate) fn registration_directory(&self, namespace: &str, directory: &str) -> Option<NodeSlot> {
        self.system_node(&[AREA, namespace, directory.strip_prefix('/')?])
    }

    /// Whether any directory of the tree has or had registrations.
    pub(crate) fn has_public_registrations(&self) -> bool {
        self.system_node(&[AREA, PUBLIC_NAMESPACE]).is_some()
    }

    /// Whether clients of other protocols have registered instances in this directory.
    pub(crate) fn has_registrations(&self, directory: &str) -> bool {
        let directory = self.registration_directory(PUBLIC_NAMESPACE, directory);
        directory.is_some_and(|slot| self.tree.node(slot).children > 0)
    }

    fn find_registration(&self, directory: NodeSlot, key: &RegistrationKey) -> Option<NodeSlot> {
        self.first_registration(directory, &key.name, |found, _| {
            found.protocol == key.protocol && found.client == key.client
        })
    }

    /// The first wanted registration of an instance: in the order of protocols and kinds, then the newest one.
    fn first_registration(
        &self,
        directory: NodeSlot,
        name: &str,
        is_wanted: impl Fn(&RegistrationRef<'_>, NodeSlot) -> bool,
    ) -> Option<NodeSlot> {
        let wanted = self.tree.registrations_named(directory, name).filter_map(|slot| {
            let found = self.registration_ref(slot)?;
            is_wanted(&found, slot).then_some((found.protocol, found.kind, Reverse(found.changed), slot))
        });
        wanted.min().map(|(.., slot)| slot)
    }

    fn tree_child(&self, directory: &str, name: &str) -> Option<NodeSlot> {
        self.tree.child(self.tree.find(directory)?, name.as_bytes())
    }
}

impl<'s> NodeRef<'s> {
    /// The registration that this node stands for, if no ZooKeeper client has created it. Its protocol adapter makes
    /// the data that ZooKeeper clients see.
    pub fn registration(&self) -> Option<RegistrationRef<'s>> {
        self.registration_slot()
            .and_then(|(state, slot)| state.registration_ref(slot))
    }
}

/// A node of the system part, before it is inserted.
pub(crate) fn system_tree_node(name: &str, data: &[u8], owner: NodeOwner, zxid: Zxid, at: Timestamp) -> TreeNode {
    TreeNode::new(name.as_bytes(), Some(data), owner, AclTable::OPEN, zxid, at)
}

#[cfg(test)]
mod tests;
