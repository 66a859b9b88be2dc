//! All instances of one service at one revision.

use std::collections::{HashMap, HashSet};
use std::sync::Arc;

use ahash::RandomState;
use bytes::Bytes;
use orana_member::panic_policy::Mutex;
use orana_state::registration::{KindSet, PUBLIC_NAMESPACE};
use orana_state::{ClientProtocol, InstanceKind, LeaseId, Permission, State};

use super::InstanceRecord;
use super::ServicePath;
use super::tree_node::read_tree_node;

/// One registration of an instance.
#[derive(Clone, Debug, PartialEq)]
pub(crate) struct Instance {
    /// Unique among the registrations through the same protocol.
    pub(crate) id: Arc<str>,
    pub(crate) kind: InstanceKind,
    /// `None` for ZooKeeper and `dubbo://`.
    pub(crate) protocol: Option<ClientProtocol>,
    pub(crate) record: InstanceRecord,
    /// `None` for a persistent instance.
    pub(crate) lease: Option<LeaseId>,
    /// Whether its client has missed its beats. Only Nacos clients learn of it: the others would drop the
    /// instances of a mass silence before their expiry is held back.
    pub(crate) is_silent: bool,
    /// Whether the expiry of the lease is held back.
    pub(crate) is_suspect: bool,
    /// Milliseconds since 1970.
    pub(crate) registered_at: i64,
    /// The last change of the record, in milliseconds since 1970.
    pub(crate) changed_at: i64,
}

impl Instance {
    /// Whether its client shows signs of life.
    pub(crate) fn is_heard(&self) -> bool {
        !self.is_silent && !self.is_suspect
    }

    /// The protocol in API responses.
    pub(crate) fn registered_through(&self) -> &'static str {
        self.protocol.map_or("zookeeper", ClientProtocol::name)
    }
}

/// The instances of a service. Shared by all readers until one of them changes.
#[derive(Debug, Default)]
pub(crate) struct ServiceInstances {
    /// Grows with each change. The same on every member.
    pub(crate) revision: i64,
    /// Time of the latest change of the state when the instances were read, in milliseconds since 1970. Never
    /// lower at a later revision, on any member.
    pub(crate) read_at: i64,
    /// Whether the service has or had instances.
    pub(crate) is_known: bool,
    /// The registrations, those of ZooKeeper clients first.
    pub(crate) instances: Vec<Instance>,
    encoded: Mutex<HashMap<Box<str>, Bytes, RandomState>>,
}

/// Maximum number of encodings of one revision. Clients choose the filters that are a part of the key.
const MAX_ENCODINGS: usize = 16;

impl ServiceInstances {
    /// Reads a service from the state.
    pub(crate) fn read(state: &State, path: &ServicePath) -> ServiceInstances {
        let is_public = *path.namespace == *PUBLIC_NAMESPACE;
        let directory = state.node(&path.directory).filter(|_| is_public);
        let changed = state.registrations_changed(&path.namespace, &path.directory);
        let mut revision = changed.map_or(0, |changed| changed.0);
        let mut instances = Vec::new();
        if let Some(directory) = directory {
            revision = revision.max(directory.stat().pzxid.0);
            // Clients of the other protocols are anonymous.
            let is_open = directory.permits(Permission::Read, &[]);
            for node in directory
                .children()
                .filter(|node| is_open && node.registration().is_none())
            {
                let stat = node.stat();
                revision = revision.max(stat.mzxid.0);
                let data = node.data().filter(|_| node.permits(Permission::Read, &[]));
                let Some((kind, record)) = read_tree_node(&path.directory, &node.name(), data) else {
                    continue;
                };
                instances.push(Instance {
                    id: node.name().into(),
                    kind,
                    protocol: None,
                    record,
                    lease: (stat.ephemeral_owner != 0).then_some(LeaseId(stat.ephemeral_owner)),
                    is_silent: false,
                    is_suspect: state.is_suspect(LeaseId(stat.ephemeral_owner)),
                    registered_at: stat.ctime,
                    changed_at: stat.mtime,
                });
            }
        }
        let has_drains = state.has_drains() && orana_state::drain::applies_to(&path.directory);
        for registration in state.registrations(&path.namespace, &path.directory) {
            revision = revision.max(registration.changed.0);
            let Some(record) = InstanceRecord::decode(registration.record) else {
                continue;
            };
            if has_drains
                && state
                    .drain_of(&orana_state::InstanceAddress {
                        host: record.host.as_str().into(),
                        port: record.port,
                    })
                    .is_some()
            {
                continue;
            }
            let silence = registration.lease.and_then(|lease| state.silence(lease));
            let is_suspect = registration.lease.is_some_and(|lease| state.is_suspect(lease));
            instances.push(Instance {
                id: registration.name.into(),
                kind: registration.kind,
                protocol: Some(registration.protocol),
                record,
                lease: registration.lease,
                is_silent: silence.is_some_and(|silence| silence.is_silent),
                is_suspect,
                registered_at: registration.registered_at,
                changed_at: registration.changed_at,
            });
        }
        share_signs_of_life(&mut instances);
        ServiceInstances {
            revision,
            read_at: state.at(),
            is_known: directory.is_some() || changed.is_some(),
            instances,
            encoded: Mutex::default(),
        }
    }

    /// A list with these instances.
    #[cfg(test)]
    pub(crate) fn with_instances(instances: Vec<Instance>) -> ServiceInstances {
        ServiceInstances {
            instances,
            ..ServiceInstances::default()
        }
    }

    /// Whether a service has instances now. Faster than [`ServiceInstances::read`].
    pub(crate) fn exist(state: &State, path: &ServicePath) -> bool {
        let directory = state
            .node(&path.directory)
            .filter(|_| *path.namespace == *PUBLIC_NAMESPACE);
        let mut nodes = directory.iter().flat_map(|directory| directory.children());
        state.registrations(&path.namespace, &path.directory).next().is_some()
            || nodes.any(|node| read_tree_node(&path.directory, &node.name(), node.data()).is_some())
    }

    /// The instances that clients of a protocol see: all that were registered through it, and those of the
    /// same kind that were registered elsewhere. An address that was registered through several protocols
    /// appears once.
    pub(crate) fn visible_to(&self, protocol: ClientProtocol) -> impl Iterator<Item = &Instance> {
        // The SDK registers Dubbo applications over HTTP, but they are foreign to the scripts that use this
        // API.
        let is_own = move |instance: &&Instance| {
            instance.protocol == Some(protocol)
                && (protocol, instance.kind) != (ClientProtocol::Http, InstanceKind::DubboApplication)
        };
        let kinds = |is_wanted: bool| -> KindSet {
            let instances = self.instances.iter().filter(|instance| is_own(instance) == is_wanted);
            instances.map(|instance| instance.kind).collect()
        };
        let visible = KindSet::visible(kinds(true), kinds(false), InstanceKind::Plain);
        let own: HashSet<_, RandomState> = self.instances.iter().filter(is_own).map(identity).collect();
        let mut seen = own;
        let others = self.instances.iter().filter(move |instance| {
            !is_own(instance)
                && visible.contains(instance.kind)
                // A Eureka client would call the port of Dubbo.
                && (protocol != ClientProtocol::Eureka || instance.kind == InstanceKind::Plain)
                && seen.insert(identity(instance))
        });
        self.instances.iter().filter(is_own).chain(others)
    }

    /// The instances of Dubbo applications, each address once.
    pub(crate) fn dubbo_applications(&self) -> impl Iterator<Item = &Instance> {
        let mut seen = HashSet::<_, RandomState>::default();
        self.instances
            .iter()
            .filter(move |instance| instance.kind == InstanceKind::DubboApplication && seen.insert(identity(instance)))
    }

    /// Returns the encoding with this key, and calls `encode` if it is the first request for it. The key
    /// names the protocol and its filters.
    pub(crate) fn encoded(&self, key: &str, encode: impl FnOnce(&ServiceInstances) -> Bytes) -> Bytes {
        if let Some(bytes) = self.encoded.lock().get(key) {
            return bytes.clone();
        }
        let bytes = encode(self);
        let mut encoded = self.encoded.lock();
        if encoded.len() < MAX_ENCODINGS {
            encoded.insert(key.into(), bytes.clone());
        }
        bytes
    }

    /// As [`ServiceInstances::encoded`], but `None` if there is no room to keep a new encoding.
    pub(crate) fn encoded_if_shared(
        &self,
        key: &str,
        encode: impl FnOnce(&ServiceInstances) -> Bytes,
    ) -> Option<Bytes> {
        let encoded = self.encoded.lock();
        if let found @ Some(_) = encoded.get(key) {
            return found.cloned();
        }
        let has_room = encoded.len() < MAX_ENCODINGS;
        drop(encoded);
        has_room.then(|| self.encoded(key, encode))
    }
}

/// Equal if an instance was registered twice. A Dubbo application has one address for all versions and groups
/// of an interface.
fn identity(instance: &Instance) -> (&str, u16) {
    match instance.kind {
        InstanceKind::DubboProvider => (&instance.id, 0),
        _ => (&instance.record.host, instance.record.port),
    }
}

/// An instance that was registered twice is neither silent nor a suspect while it renews one healthy
/// registration.
fn share_signs_of_life(instances: &mut [Instance]) {
    if instances.iter().all(Instance::is_heard) {
        return;
    }
    let heard = instances
        .iter()
        .filter(|instance| instance.is_heard() && instance.record.healthy);
    let heard: HashSet<_, RandomState> = heard.map(identity).collect();
    let lives: Vec<bool> = instances
        .iter()
        .map(|instance| heard.contains(&identity(instance)))
        .collect();
    for (instance, lives) in instances.iter_mut().zip(lives) {
        instance.is_silent &= !lives;
        instance.is_suspect &= !lives;
    }
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeMap;

    use super::*;

    fn instance(id: &str, kind: InstanceKind, protocol: Option<ClientProtocol>, port: u16) -> Instance {
        Instance {
            id: id.into(),
            kind,
            protocol,
            record: InstanceRecord::new("h", port, BTreeMap::new()),
            lease: None,
            is_silent: false,
            is_suspect: false,
            registered_at: 0,
            changed_at: 0,
        }
    }

    fn visible(instances: &[Instance], protocol: ClientProtocol) -> Vec<String> {
        let list = ServiceInstances {
            instances: instances.to_vec(),
            ..ServiceInstances::default()
        };
        list.visible_to(protocol)
            .map(|instance| instance.id.to_string())
            .collect()
    }

    #[test]
    fn kinds_do_not_mix() {
        use ClientProtocol::{Eureka, Http, Nacos};
        use InstanceKind::{DubboApplication, Plain};
        let dubbo = instance("dubbo", DubboApplication, None, 20880);
        let plain = instance("plain", Plain, Some(Eureka), 8080);
        let both = [dubbo.clone(), plain.clone()];
        assert_eq!(visible(&both, Eureka), ["plain"]);
        assert_eq!(visible(&both, Http), ["plain"], "nothing was registered through it");
        assert_eq!(visible(&both[..1], Http), ["dubbo"]);
        assert!(visible(&both[..1], Eureka).is_empty());
        let own = instance("own", DubboApplication, Some(Nacos), 20881);
        assert_eq!(visible(&[dubbo, plain, own], Nacos), ["own", "dubbo"]);
    }

    #[test]
    fn an_address_that_was_registered_twice_appears_once() {
        use ClientProtocol::{Eureka, Http, Nacos};
        let all = [
            instance("z", InstanceKind::Plain, None, 1),
            instance("n", InstanceKind::Plain, Some(Nacos), 1),
            instance("e", InstanceKind::Plain, Some(Eureka), 1),
        ];
        assert_eq!(visible(&all, Nacos), ["n"]);
        assert_eq!(visible(&all, Eureka), ["e"]);
        assert_eq!(visible(&all, Http), ["z"]);
    }

    #[test]
    fn each_encoding_is_made_once() {
        let list = ServiceInstances::default();
        assert_eq!(list.encoded("http", |_| Bytes::from_static(b"1")), "1");
        assert_eq!(list.encoded("http", |_| Bytes::from_static(b"2")), "1");
        assert_eq!(list.encoded("nacos", |_| Bytes::from_static(b"3")), "3");
    }
}
