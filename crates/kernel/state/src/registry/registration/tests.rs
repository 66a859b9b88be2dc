//! Registrations of other protocols, and how ZooKeeper clients see them.

use orana_core::{NamespaceId, Timestamp};

use super::*;
use crate::records::system::SYSTEM_PREFIX;
use crate::{
    AclEntry, ChangeKind, Command, CommandAction, CommandEffect, LogEntry, NodeLifetime, RejectionReason, WriteOp,
};

/// The data of the Dubbo instance `id` of `shop`.
fn dubbo(id: &str) -> Vec<u8> {
    let payload = r#"{"@class":"org.apache.dubbo.registry.zookeeper.ZookeeperInstance"}"#;
    format!(r#"{{"name":"shop","id":"{id}","address":"h","port":1,"payload":{payload}}}"#).into_bytes()
}

struct Registry {
    state: State,
    index: u64,
}

impl Registry {
    fn new() -> Registry {
        let mut registry = Registry {
            state: State::new(),
            index: 0,
        };
        let (granted, _) = registry.apply(None, grant());
        assert!(matches!(granted, Ok(CommandEffect::Granted(_))));
        registry
    }

    /// Returns the outcome, and the changes that ZooKeeper clients see.
    fn apply(
        &mut self,
        issuer: Option<LeaseId>,
        action: CommandAction,
    ) -> (Result<CommandEffect, RejectionReason>, Vec<(ChangeKind, String)>) {
        self.index += 1;
        let command = Command {
            issuer,
            identities: [].into(),
            received_at: None,
            payer: None,
            action,
        };
        let mut applied = self.state.apply(&LogEntry {
            index: self.index,
            at: Timestamp::from_millis(1000 + self.index as i64),
            commands: vec![command],
        });
        let restored = State::decode(self.state.encode()).expect("the snapshot is consistent");
        assert_eq!(restored.digest(), self.state.digest());
        let changes = applied.changes.into_iter();
        let changes = changes.filter(|change| !change.path.starts_with(SYSTEM_PREFIX));
        let changes = changes.map(|change| (change.kind, change.path.to_string())).collect();
        (applied.outcomes.remove(0).result, changes)
    }

    fn register(&mut self, protocol: ClientProtocol, kind: InstanceKind, name: &str) -> (LeaseId, Vec<String>) {
        let (result, changes) = self.apply(None, registration(protocol, kind, name, b"record"));
        let Ok(CommandEffect::Registered { lease: Some(lease), .. }) = result else {
            panic!("{result:?}");
        };
        (lease, describe(&changes))
    }

    /// A ZooKeeper client creates an instance.
    fn create(&mut self, session: LeaseId, name: &str, data: &[u8]) -> Vec<String> {
        let (result, changes) = self.apply(Some(session), create(&format!("/services/shop/{name}"), data));
        assert!(result.is_ok(), "{result:?}");
        describe(&changes)
    }

    fn session(&mut self) -> LeaseId {
        match self.apply(None, grant()).0 {
            Ok(CommandEffect::Granted(lease)) => lease,
            other => panic!("{other:?}"),
        }
    }

    /// The instances that ZooKeeper clients see.
    fn names(&self) -> Vec<String> {
        let directory = self.state.node("/services/shop").expect("the directory");
        let names: Vec<String> = directory.children().map(|node| node.name().into_owned()).collect();
        assert_eq!(directory.stat().num_children as usize, names.len());
        names
    }
}

fn describe(changes: &[(ChangeKind, String)]) -> Vec<String> {
    let describe = |(kind, path): &(ChangeKind, String)| format!("{kind:?} {path}");
    changes.iter().map(describe).collect()
}

fn grant() -> CommandAction {
    CommandAction::Grant {
        period_ms: 4000,
        secret: [1; 16],
        client: None,
    }
}

fn create(path: &str, data: &[u8]) -> CommandAction {
    CommandAction::Write(WriteOp::Create {
        path: path.into(),
        data: Some(data.to_vec()),
        acl: vec![AclEntry::open()],
        lifetime: NodeLifetime::Ephemeral,
        sequential: false,
    })
}

fn delete(path: &str) -> CommandAction {
    CommandAction::Write(WriteOp::Delete {
        path: path.into(),
        version: -1,
    })
}

fn key(protocol: ClientProtocol, name: &str) -> RegistrationKey {
    RegistrationKey {
        namespace: NamespaceId::public(),
        directory: "/services/shop".into(),
        name: name.into(),
        protocol,
        client: None,
    }
}

fn registration(protocol: ClientProtocol, kind: InstanceKind, name: &str, record: &[u8]) -> CommandAction {
    CommandAction::Register(Registration {
        key: key(protocol, name),
        kind,
        record: record.to_vec(),
        owner: RegistrationOwner::OwnLease {
            period_ms: 15_000,
            secret: [2; 16],
        },
    })
}

#[test]
fn zookeeper_clients_see_a_registration_as_an_ephemeral_node() {
    let mut registry = Registry::new();
    let (lease, changes) = registry.register(ClientProtocol::Http, InstanceKind::Plain, "a1");
    let expected = [
        "Created /services",
        "Created /services/shop",
        "Created /services/shop/a1",
    ];
    assert_eq!(changes, expected);
    assert_eq!(registry.names(), ["a1"]);
    let node = registry.state.node("/services/shop/a1").expect("the node");
    assert_eq!(node.stat().ephemeral_owner, lease.0);
    assert_eq!(
        node.registration().map(|registration| registration.record),
        Some(&b"record"[..])
    );
    assert!(registry.state.node("/services/shop/a2").is_none());
    assert_eq!(registry.state.node("/").expect("the root").child_count(), 2);

    // The same again changes nothing, another record does.
    let revision = registry.state.registrations_changed(PUBLIC_NAMESPACE, "/services/shop");
    let (again, changes) = registry.register(ClientProtocol::Http, InstanceKind::Plain, "a1");
    assert_eq!((again, changes.len()), (lease, 0));
    assert_eq!(
        registry.state.registrations_changed(PUBLIC_NAMESPACE, "/services/shop"),
        revision
    );
    let (_, changes) = registry.apply(
        None,
        registration(ClientProtocol::Http, InstanceKind::Plain, "a1", b"other"),
    );
    assert_eq!(describe(&changes), ["DataSet /services/shop/a1"]);
    assert!(registry.state.registrations_changed(PUBLIC_NAMESPACE, "/services/shop") > revision);

    let (result, _) = registry.apply(None, delete("/services/shop"));
    assert_eq!(result, Err(RejectionReason::NotEmpty));
    let (_, changes) = registry.apply(None, CommandAction::Revoke(lease));
    assert_eq!(describe(&changes), ["Deleted /services/shop/a1"]);
    assert!(registry.names().is_empty());
    let (result, _) = registry.apply(None, delete("/services/shop"));
    assert_eq!(result, Ok(CommandEffect::Deleted));
    assert_eq!(
        registry.state.registrations_changed(PUBLIC_NAMESPACE, "/services/shop"),
        None
    );
}

#[test]
fn a_service_keeps_its_revision_when_its_container_is_reaped() {
    let mut registry = Registry::new();
    for path in ["/services", "/services/shop"] {
        let CommandAction::Write(WriteOp::Create { path, data, acl, .. }) = create(path, b"") else {
            panic!("no create");
        };
        let container = WriteOp::Create {
            path,
            data,
            acl,
            lifetime: NodeLifetime::Container,
            sequential: false,
        };
        assert!(registry.apply(None, CommandAction::Write(container)).0.is_ok());
    }
    let session = registry.session();
    registry.create(session, "a1", b"{}");
    assert!(registry.apply(None, CommandAction::Revoke(session)).0.is_ok());
    let emptied = registry.state.zxid();
    for path in ["/services/shop", "/services"] {
        let (_, changes) = registry.apply(None, CommandAction::Reap(path.into()));
        assert_eq!(describe(&changes), [format!("Deleted {path}")]);
    }
    let revision = registry.state.registrations_changed(PUBLIC_NAMESPACE, "/services/shop");
    assert_eq!(revision, Some(emptied));
}

#[test]
fn an_instance_that_is_registered_twice_stays_until_the_last_lease_ends() {
    let mut registry = Registry::new();
    let session = registry.session();
    let (lease, _) = registry.register(ClientProtocol::Nacos, InstanceKind::DubboApplication, "a1");
    // ZooKeeper's answer would be `node exists`, and Dubbo would delete and create for ever.
    assert_eq!(
        registry.create(session, "a1", &dubbo("a1")),
        ["DataSet /services/shop/a1"]
    );
    assert_eq!(registry.names(), ["a1"]);
    let (_, changes) = registry.apply(None, CommandAction::Revoke(session));
    assert_eq!(describe(&changes), ["DataSet /services/shop/a1"]);
    assert_eq!(registry.names(), ["a1"]);
    let (result, changes) = registry.apply(None, delete("/services/shop/a1"));
    assert_eq!(
        (result, changes.len()),
        (Ok(CommandEffect::Deleted), 0),
        "another client has registered it"
    );
    assert_eq!(registry.names(), ["a1"]);

    let session = registry.session();
    registry.create(session, "a1", &dubbo("a1"));
    let (result, _) = registry.apply(Some(session), create("/services/shop/a1", &dubbo("a1")));
    assert_eq!(result, Err(RejectionReason::NodeExists));
    assert!(registry.apply(None, CommandAction::Revoke(lease)).1.is_empty());
    let (_, changes) = registry.apply(Some(session), delete("/services/shop/a1"));
    assert_eq!(describe(&changes), ["Deleted /services/shop/a1"]);
}

#[test]
fn a_lock_does_not_decide_which_kind_of_instances_zookeeper_clients_see() {
    let mut registry = Registry::new();
    let session = registry.session();
    registry.register(ClientProtocol::Nacos, InstanceKind::DubboApplication, "a1");
    registry.create(session, "leader", b"h");
    assert_eq!(registry.names(), ["leader", "a1"]);
}

#[test]
fn zookeeper_clients_see_one_kind_of_instances() {
    let mut registry = Registry::new();
    let session = registry.session();
    registry.register(ClientProtocol::Eureka, InstanceKind::Plain, "web");
    registry.register(ClientProtocol::Http, InstanceKind::Plain, "web2");
    let changes = registry.create(session, "10.0.0.1:20880", &dubbo("10.0.0.1:20880"));
    let expected = [
        "Created /services/shop/10.0.0.1:20880",
        "Deleted /services/shop/web",
        "Deleted /services/shop/web2",
    ];
    assert_eq!(changes, expected);
    assert_eq!(registry.names(), ["10.0.0.1:20880"]);
    let (_, changes) = registry.register(ClientProtocol::Eureka, InstanceKind::Plain, "web3");
    assert!(changes.is_empty(), "{changes:?}");
    let (_, changes) = registry.register(ClientProtocol::Nacos, InstanceKind::DubboApplication, "10.0.0.2:20880");
    assert_eq!(changes, ["Created /services/shop/10.0.0.2:20880"]);
    let (_, changes) = registry.apply(None, CommandAction::Revoke(session));
    assert_eq!(describe(&changes), ["Deleted /services/shop/10.0.0.1:20880"]);
    assert_eq!(registry.names(), ["10.0.0.2:20880"], "Dubbo instances are preferred");
    let deregister = CommandAction::Deregister {
        key: key(ClientProtocol::Nacos, "10.0.0.2:20880"),
        ends_lease: true,
    };
    let (result, changes) = registry.apply(None, deregister.clone());
    assert!(matches!(result, Ok(CommandEffect::Deregistered { ended: Some(_) })));
    assert_eq!(changes.len(), 4, "{changes:?}");
    assert_eq!(registry.names(), ["web", "web2", "web3"]);
    assert_eq!(registry.apply(None, deregister).0, Err(RejectionReason::NoNode));
}

#[test]
fn other_namespaces_have_no_place_in_the_tree() {
    let mut registry = Registry::new();
    let CommandAction::Register(mut other) = registration(ClientProtocol::Nacos, InstanceKind::Plain, "a1", b"record")
    else {
        unreachable!();
    };
    other.key.namespace = NamespaceId::from_stored("dev");
    let (result, changes) = registry.apply(None, CommandAction::Register(other.clone()));
    assert!(result.is_ok() && changes.is_empty());
    assert!(registry.state.node("/services").is_none());
    assert!(registry.state.registration(&other.key).is_some());
    assert_eq!(
        registry.state.registration_directories("dev").collect::<Vec<_>>(),
        ["/services/shop"]
    );
    assert_eq!(registry.state.registration_namespaces().collect::<Vec<_>>(), ["dev"]);
    for directory in ["", "/", "services", "/a//b", "/\0registrations"] {
        let mut wrong = other.clone();
        wrong.key.directory = directory.into();
        let (result, _) = registry.apply(None, CommandAction::Register(wrong));
        assert_eq!(result, Err(RejectionReason::BadArguments), "{directory:?}");
    }
}

#[test]
fn an_instance_can_change_its_kind_and_its_lease() {
    let mut registry = Registry::new();
    let (lease, _) = registry.register(ClientProtocol::Nacos, InstanceKind::Plain, "a1");
    let (next, _) = registry.register(ClientProtocol::Nacos, InstanceKind::DubboApplication, "a1");
    assert_eq!(next, lease);
    assert_eq!(
        registry.state.registrations(PUBLIC_NAMESPACE, "/services/shop").count(),
        1
    );
    let connection = registry.session();
    let CommandAction::Register(mut registration) =
        registration(ClientProtocol::Nacos, InstanceKind::DubboApplication, "a1", b"record")
    else {
        unreachable!();
    };
    registration.owner = RegistrationOwner::Lease(connection);
    assert!(
        registry
            .apply(None, CommandAction::Register(registration.clone()))
            .0
            .is_ok()
    );
    assert!(registry.apply(None, CommandAction::Revoke(lease)).0.is_ok());
    assert_eq!(registry.names(), ["a1"], "the new connection owns it");
    assert!(registry.apply(None, CommandAction::Revoke(connection)).0.is_ok());
    assert!(registry.names().is_empty());
    let (result, _) = registry.apply(None, CommandAction::Register(registration));
    assert_eq!(result, Err(RejectionReason::LeaseGone));
}

#[test]
fn records_of_the_system_part_are_invisible_and_have_versions() {
    let mut registry = Registry::new();
    let write = |data: Option<&[u8]>, expected| {
        CommandAction::WriteRecord(crate::RecordWrite {
            area: crate::Area::Namespaces,
            key: vec!["dev/1".into()],
            data: data.map(<[u8]>::to_vec),
            expected,
        })
    };
    let created = registry.apply(None, write(Some(b"one"), Some(Zxid(0))));
    assert_eq!(created, (Ok(CommandEffect::RecordWritten), Vec::new()));
    let record = registry
        .state
        .record(crate::Area::Namespaces, &["dev/1"])
        .expect("the record");
    let changed = record.changed;
    assert_eq!((record.name, record.data), ("dev/1", &b"one"[..]));
    assert_eq!(
        registry.apply(None, write(Some(b"two"), Some(Zxid(0)))).0,
        Err(RejectionReason::BadVersion)
    );
    assert!(registry.apply(None, write(Some(b"two"), Some(changed))).0.is_ok());
    assert_eq!(
        registry
            .state
            .records(crate::Area::Namespaces, &[])
            .map(|record| record.data)
            .collect::<Vec<_>>(),
        [b"two"]
    );
    assert!(registry.apply(None, write(None, None)).0.is_ok());
    assert_eq!(registry.apply(None, write(None, None)).0, Err(RejectionReason::NoNode));
    assert!(registry.state.node("\0/namespaces").is_none());
    assert_eq!(registry.state.node("/").expect("the root").child_count(), 1);
}

#[test]
fn a_registration_is_unresponsive_until_its_client_returns_or_its_lease_ends() {
    let mut registry = Registry::new();
    let CommandAction::Register(registration) = registration(ClientProtocol::Nacos, InstanceKind::Plain, "a1", b"r")
    else {
        panic!("no registration");
    };
    let register = || {
        CommandAction::Register(Registration {
            owner: RegistrationOwner::HeartbeatLease {
                unhealthy_after_ms: 15_000,
                period_ms: 30_000,
                secret: [2; 16],
            },
            ..registration.clone()
        })
    };
    let (Ok(CommandEffect::Registered { lease: Some(lease), .. }), _) = registry.apply(None, register()) else {
        panic!("no lease");
    };
    let report = |has_missed_heartbeats, term| CommandAction::ReportHeartbeatStatus {
        lease,
        has_missed_heartbeats,
        term,
    };
    let has_missed_heartbeats = |registry: &Registry| {
        registry
            .state
            .heartbeat_status(lease)
            .map(|heartbeat_status| heartbeat_status.has_missed_heartbeats)
    };
    let changed = |registry: &Registry| registry.state.registrations_changed("public", "/services/shop");
    assert_eq!(has_missed_heartbeats(&registry), Some(false));
    let before = changed(&registry);
    assert_eq!(
        registry.apply(None, report(true, 7)).0,
        Err(RejectionReason::LeaseRenewed),
        "of another leader"
    );
    let (result, changes) = registry.apply(None, report(true, 0));
    assert_eq!(result, Ok(CommandEffect::HeartbeatStatusReported));
    assert_eq!(describe(&changes), ["DataSet /services/shop/a1"]);
    assert!(has_missed_heartbeats(&registry) == Some(true) && changed(&registry) > before);
    assert!(registry.apply(None, report(true, 0)).1.is_empty(), "reported twice");
    assert!(registry.apply(None, register()).0.is_ok());
    assert_eq!(
        has_missed_heartbeats(&registry),
        Some(false),
        "the client has registered again"
    );
    assert!(registry.apply(None, CommandAction::Revoke(lease)).0.is_ok());
    assert_eq!(has_missed_heartbeats(&registry), None);
    assert_eq!(
        registry.apply(None, report(false, 0)).0,
        Err(RejectionReason::LeaseGone)
    );
}

#[test]
fn a_copy_is_replaced_by_the_registration_of_its_client() {
    let copy = || registration(ClientProtocol::Import, InstanceKind::Plain, "a1", b"copy");
    let has_copy = |registry: &Registry| {
        let copy = registry.state.registration(&key(ClientProtocol::Import, "a1"));
        copy.is_some()
    };
    let mut registry = Registry::new();
    let session = registry.session();
    assert!(registry.apply(None, copy()).0.is_ok());
    assert_eq!(registry.names(), ["a1"]);
    let changes = registry.create(session, "a1", b"{}");
    assert_eq!(changes, ["DataSet /services/shop/a1"], "the instance was there before");
    assert!(!has_copy(&registry));
    assert_eq!(registry.apply(None, copy()).0, Err(RejectionReason::NodeExists));
    let (deleted, _) = registry.apply(Some(session), delete("/services/shop/a1"));
    assert!(deleted.is_ok());
    assert!(registry.names().is_empty());

    assert!(registry.apply(None, copy()).0.is_ok());
    registry.register(ClientProtocol::Nacos, InstanceKind::Plain, "a1");
    assert!(!has_copy(&registry));
    assert_eq!(registry.names(), ["a1"]);
    assert_eq!(registry.apply(None, copy()).0, Err(RejectionReason::NodeExists));
}

const CURATOR: &[u8] = br#"{"name":"shop","id":"a1","address":"h","port":1,"registrationTimeUTC":1}"#;

#[test]
fn a_suspect_keeps_its_registrations_and_loses_its_locks() {
    let mut registry = Registry::new();
    registry.register(ClientProtocol::Http, InstanceKind::Plain, "other");
    let session = registry.session();
    registry.create(session, "a1", CURATOR);
    registry.create(session, "lock-1", b"h");
    let (result, changes) = registry.apply(
        None,
        CommandAction::Preserve {
            lease: session,
            term: 0,
        },
    );
    assert_eq!(describe(&changes), ["Deleted /services/shop/lock-1"]);
    let Ok(CommandEffect::SelfPreservation(suspect)) = result else {
        panic!("{result:?}")
    };
    assert!(registry.state.lease(session).is_none() && registry.state.is_suspect(suspect));
    assert_eq!(registry.names(), ["a1", "other"]);

    let returned = registry.session();
    registry.create(returned, "a1", CURATOR);
    assert!(registry.apply(None, CommandAction::Revoke(suspect)).1.is_empty());
    assert_eq!(registry.names(), ["a1", "other"]);
    assert_eq!(registry.state.suspects().count(), 0);
}

fn hide(lease: LeaseId) -> CommandAction {
    CommandAction::Hide {
        lease,
        directories: vec![crate::ServiceDirectory::public("/services/shop")],
    }
}

fn heal(lease: LeaseId) -> CommandAction {
    CommandAction::ReportHeartbeatStatus {
        lease,
        has_missed_heartbeats: false,
        term: 0,
    }
}

#[test]
fn registrations_of_a_lost_connection_are_hidden_until_the_client_returns() {
    let mut registry = Registry::new();
    let (stream, _) = registry.register(ClientProtocol::Http, InstanceKind::Plain, "b1");
    let session = registry.session();
    registry.create(session, "a1", CURATOR);
    registry.create(session, "lock-1", b"h");
    for (lease, name) in [(session, "a1"), (stream, "b1")] {
        let path = format!("/services/shop/{name}");
        assert_eq!(registry.apply(None, hide(lease)).0, Err(RejectionReason::LeaseRenewed));
        assert!(
            registry
                .apply(Some(lease), CommandAction::ReportDisconnection)
                .1
                .is_empty()
        );
        assert_eq!(
            registry.apply(None, hide(lease)).1,
            [(ChangeKind::Deleted, path.clone())]
        );
        assert!(registry.apply(None, hide(lease)).1.is_empty());
        let names = registry.names();
        assert!(
            names.len() == 2 && names.iter().all(|listed| listed != name),
            "{names:?}"
        );
        assert_eq!(registry.state.node(&path).is_some(), lease == session);
        assert_eq!(registry.apply(None, heal(lease)).1, [(ChangeKind::Created, path)]);
        assert_eq!(registry.names(), ["a1", "lock-1", "b1"]);
    }
}

#[test]
fn a_new_session_replaces_the_registrations_of_a_lost_connection_but_not_its_locks() {
    let mut registry = Registry::new();
    registry.register(ClientProtocol::Http, InstanceKind::Plain, "other");
    let lost = registry.session();
    registry.create(lost, "a1", CURATOR);
    registry.create(lost, "lock-1", b"h");
    registry
        .apply(Some(lost), CommandAction::ReportDisconnection)
        .0
        .expect("a session");
    registry.apply(None, hide(lost)).0.expect("a suspicion");

    let new = registry.session();
    let (locked, _) = registry.apply(Some(new), create("/services/shop/lock-1", b"h"));
    assert_eq!(locked, Err(RejectionReason::NodeExists));
    assert!(
        registry
            .create(new, "a1", CURATOR)
            .contains(&"Created /services/shop/a1".to_owned())
    );
    let (ended, _) = registry.apply(None, CommandAction::Preserve { lease: lost, term: 0 });
    assert_eq!(ended, Ok(CommandEffect::Revoked));
    assert_eq!(registry.names(), ["a1", "other"]);
}

#[test]
fn a_new_registration_heals_a_suspect() {
    let mut registry = Registry::new();
    let (lease, _) = registry.register(ClientProtocol::Http, InstanceKind::Plain, "a1");
    let deposed = registry.apply(None, CommandAction::Preserve { lease, term: 1 });
    assert_eq!(deposed.0, Err(RejectionReason::LeaseRenewed));
    let held = registry.apply(None, CommandAction::Preserve { lease, term: 0 });
    assert_eq!(held.0, Ok(CommandEffect::SelfPreservation(lease)));
    registry.register(ClientProtocol::Http, InstanceKind::Plain, "a1");
    assert!(!registry.state.is_suspect(lease));
}

#[test]
fn zookeeper_clients_see_only_instances_that_take_calls() {
    let mut registry = Registry::new();
    registry.register(ClientProtocol::Http, InstanceKind::Plain, "other");
    for (enabled, healthy, event) in [
        (true, false, None),
        (true, true, Some("Created")),
        (false, true, Some("Deleted")),
        (false, false, None),
    ] {
        let mut record =
            crate::registry::instance_record::InstanceRecord::new("h", 1, [("zone".into(), "a".into())].into());
        (record.enabled, record.healthy) = (enabled, healthy);
        let (_, changes) = registry.apply(
            None,
            registration(ClientProtocol::Eureka, InstanceKind::Plain, "a", &record.encode()),
        );
        assert_eq!(
            describe(&changes),
            Vec::from_iter(event.map(|kind| format!("{kind} /services/shop/a")))
        );
        assert_eq!(registry.names().len(), 1 + usize::from(enabled && healthy));
    }
}

#[test]
fn the_index_of_connections_agrees_with_their_leases_after_any_writes_and_in_a_snapshot() {
    let mut registry = Registry::new();
    let clients = [registry.session(), registry.session()];
    let directories = ["/services/shop", "/services/pay"];
    let mut random = fastrand::Rng::with_seed(1);
    for _ in 0..200 {
        let client = clients[random.usize(..2)];
        let key = RegistrationKey {
            namespace: NamespaceId::public(),
            directory: directories[random.usize(..2)].into(),
            // Long names share a template.
            name: format!("{}{}", "a".repeat(400 * random.usize(..2)), random.u8(..3)).into(),
            protocol: ClientProtocol::Nacos,
            client: Some(client),
        };
        let action = if random.bool() {
            CommandAction::Deregister { key, ends_lease: false }
        } else {
            CommandAction::Register(Registration {
                key,
                kind: [InstanceKind::Plain, InstanceKind::DubboApplication][random.usize(..2)],
                record: Vec::new(),
                owner: RegistrationOwner::Lease(client),
            })
        };
        let _ = registry.apply(None, action);

        let restored = State::decode(registry.state.encode()).expect("a snapshot");
        for state in [&registry.state, &restored] {
            let indexed =
                directories.map(|path| state.registration_keys_in(client, &crate::ServiceDirectory::public(path)));
            let mut keys = [indexed.concat(), state.registration_keys(client)];
            keys.iter_mut().for_each(|keys| keys.sort());
            assert_eq!(keys[0], keys[1]);
        }
    }
}
