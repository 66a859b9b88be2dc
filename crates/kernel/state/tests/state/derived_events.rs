//! Applies random commands of every mechanism that affects a list. After each one, the events must be the difference
//! between the lists before and after, and the lists must match the status of every entry, touched or not.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use orana_core::{NamespaceId, Timestamp, percent};
use orana_state::audit::AuditedChange;
use orana_state::registration::KindSet;
use orana_state::setting::{CheckOutcome, InstanceKey, InstanceSetting, OverrideStatus, SettingWrite, StatusOverride};
use orana_state::site::{CopyWrite, SiteCopy, SitePolicy};
use orana_state::status::{Liveness, ServingStatus};
use orana_state::{
    AclEntry, Address, Area, ChangeKind, ClientProtocol, Command, CommandAction, InstanceKind, InstanceRecord, LeaseId,
    LogEntry, NodeLifetime, RecordWrite, Registration, RegistrationKey, RegistrationOwner, ServiceDirectory, State,
    WriteOp, Zxid, drain, path,
};
use proptest::prelude::*;
use proptest::sample::select;

const APPLICATION: &str = "/services/shop";
const PROVIDERS: &str = "/dubbo/a.B/providers";
const CLIENTS: usize = 3;
/// Long enough for the settings of absent instances to expire within a test.
const STEP: Duration = Duration::from_secs(10);

type Event = (ChangeKind, String);

/// There are few names and hosts, so that the entries of different clients often collide.
#[derive(Clone, Copy, Debug)]
struct Entry {
    kind: InstanceKind,
    id: &'static str,
    host: &'static str,
}

#[derive(Clone, Copy, Debug, PartialEq)]
enum Condition {
    Ready,
    Disabled,
    Unhealthy,
    Weightless,
}

#[derive(Clone, Debug)]
enum Step {
    Write(WriteOp),
    Multi(Vec<WriteOp>),
    Register {
        entry: Entry,
        protocol: ClientProtocol,
        condition: Condition,
        is_persistent: bool,
    },
    Deregister(Entry, ClientProtocol),
    Override(Entry, Option<Condition>),
    ToggleDrains(BTreeSet<&'static str>),
    Copy(Entry, Condition),
    RemoveCopy(Entry),
    Policy(SitePolicy),
    Disconnect,
    Preserve,
    Hide,
    Return,
    Revoke,
}

impl Entry {
    fn directory(self) -> ServiceDirectory {
        let is_interface = self.kind == InstanceKind::DubboProvider;
        ServiceDirectory::public(if is_interface { PROVIDERS } else { APPLICATION })
    }

    fn name(self) -> String {
        match self.kind {
            InstanceKind::DubboProvider => percent::encode(&format!("dubbo://{}:1/a.B", self.host)).into_owned(),
            _ => self.id.to_owned(),
        }
    }

    fn path(self) -> String {
        format!("{}/{}", self.directory().path, self.name())
    }

    fn znode_data(self) -> Vec<u8> {
        let class = match self.kind {
            InstanceKind::Plain => "org.springframework.cloud.zookeeper.discovery.ZookeeperInstance",
            _ => "org.apache.dubbo.registry.zookeeper.ZookeeperInstance",
        };
        let Entry { id, host, .. } = self;
        format!(r#"{{"name":"shop","id":"{id}","address":"{host}","port":1,"payload":{{"@class":"{class}"}}}}"#).into()
    }

    fn create(self, lifetime: NodeLifetime) -> WriteOp {
        WriteOp::CreateWithParents {
            path: self.path().into(),
            data: Some(self.znode_data()),
            acl: vec![AclEntry::open()],
            lifetime,
            siblings: Vec::new(),
        }
    }

    fn set_data(self, data: Vec<u8>) -> WriteOp {
        WriteOp::SetData {
            path: self.path().into(),
            data: Some(data),
            version: -1,
        }
    }

    fn delete(self) -> WriteOp {
        WriteOp::Delete {
            path: self.path().into(),
            version: -1,
        }
    }

    fn key(self, protocol: ClientProtocol) -> RegistrationKey {
        RegistrationKey {
            namespace: NamespaceId::public(),
            directory: self.directory().path,
            name: self.name().into(),
            protocol,
            client: None,
        }
    }

    fn record(self, condition: Condition) -> Vec<u8> {
        let record = InstanceRecord {
            enabled: condition != Condition::Disabled,
            healthy: condition != Condition::Unhealthy,
            weight: if condition == Condition::Weightless { 0.0 } else { 100.0 },
            ..InstanceRecord::new(self.host, 1, BTreeMap::new())
        };
        record.encode()
    }

    fn write_setting(self, state: &State, condition: Option<Condition>) -> SettingWrite {
        let status = |status| StatusOverride {
            status,
            by: "ann".into(),
            at: Timestamp::UNIX_EPOCH,
            holders: BTreeSet::new(),
        };
        let mut setting = InstanceSetting::default();
        match condition {
            None => {}
            Some(Condition::Ready) => setting.status_override = Some(status(OverrideStatus::Up)),
            Some(Condition::Disabled) => setting.status_override = Some(status(OverrideStatus::OutOfService)),
            Some(Condition::Weightless) => setting.weight = Some(0.0),
            Some(Condition::Unhealthy) => {
                setting.checked = Some(CheckOutcome {
                    is_healthy: false,
                    check: "TCP".into(),
                })
            }
        }
        let directory = self.directory();
        let address = format!("{}:1", self.host);
        let instance = InstanceKey::of_entry(&directory.path, &self.name(), &Address::parse(&address));
        SettingWrite {
            expected: state
                .setting(&directory, &instance)
                .map_or(Zxid(0), |stored| stored.changed),
            directory,
            instance,
            setting,
            note: None,
        }
    }
}

impl Step {
    fn into_action(self, state: &State, lease: LeaseId) -> CommandAction {
        let audited = |records| {
            CommandAction::Audited(Box::new(AuditedChange {
                records,
                ..AuditedChange::default()
            }))
        };
        let write_copies = |entry: Entry, copies, removed| {
            CommandAction::WriteSiteCopies(Box::new(CopyWrite {
                lease,
                directory: entry.directory(),
                copies,
                removed,
            }))
        };
        match self {
            Step::Write(write) => CommandAction::Write(write),
            Step::Multi(writes) => CommandAction::Multi(writes),
            Step::Register {
                entry,
                protocol,
                condition,
                is_persistent,
            } => CommandAction::Register(Registration {
                key: entry.key(protocol),
                kind: entry.kind,
                record: entry.record(condition),
                owner: if is_persistent {
                    RegistrationOwner::Persistent
                } else {
                    RegistrationOwner::Lease(lease)
                },
            }),
            Step::Deregister(entry, protocol) => CommandAction::Deregister {
                key: entry.key(protocol),
                ends_lease: true,
            },
            Step::Override(entry, condition) => {
                CommandAction::SetInstance(entry.write_setting(state, condition).into())
            }
            Step::ToggleDrains(targets) => audited(targets.iter().map(|target| toggle_drain(state, target)).collect()),
            Step::Copy(entry, condition) => {
                let copy = SiteCopy {
                    name: entry.name().into(),
                    kind: entry.kind,
                    record: entry.record(condition),
                };
                write_copies(entry, vec![copy], Vec::new())
            }
            Step::RemoveCopy(entry) => write_copies(entry, Vec::new(), vec![entry.name().into()]),
            Step::Policy(policy) => audited(vec![policy.write(&ServiceDirectory::public(APPLICATION), None)]),
            Step::Disconnect => CommandAction::ReportDisconnection,
            Step::Preserve => CommandAction::Preserve { lease, term: 0 },
            Step::Hide => CommandAction::Hide {
                lease,
                directories: directories().into(),
            },
            Step::Return => CommandAction::ReportHeartbeatStatus {
                lease,
                has_missed_heartbeats: false,
                term: 0,
            },
            Step::Revoke => CommandAction::Revoke(lease),
        }
    }
}

fn toggle_drain(state: &State, target: &str) -> RecordWrite {
    let is_drained = state.record(Area::Drains, &[target]).is_some();
    RecordWrite::new(Area::Drains, &[target], (!is_drained).then(Vec::new))
}

fn directories() -> [ServiceDirectory; 2] {
    [APPLICATION, PROVIDERS].map(ServiceDirectory::public)
}

/// Applies a step for one of the clients, and returns the events of the entries in the two directories.
fn apply(state: &mut State, client: usize, step: Step) -> Vec<Event> {
    while state.leases().count() < CLIENTS {
        let grant = CommandAction::Grant {
            period_ms: 4000,
            secret: [0; 16],
            client: None,
        };
        state.apply_command(&Command::of_server(grant), &mut Vec::new());
    }
    let (lease, _) = state.leases().nth(client).expect("a lease for each client");
    let command = Command {
        issuer: Some(lease),
        ..Command::of_server(step.into_action(state, lease))
    };
    let applied = state.apply(&LogEntry {
        index: state.index() + 1,
        at: state.at() + STEP,
        commands: vec![command],
    });
    let events = applied
        .changes
        .iter()
        .map(|change| (change.kind, change.path.to_string()));
    events
        .filter(|(_, path)| [APPLICATION, PROVIDERS].contains(&path::parent(path)))
        .collect()
}

/// The data of each listed entry, by path.
fn lists(state: &State) -> BTreeMap<String, Vec<u8>> {
    let mut listed = BTreeMap::new();
    for directory in [APPLICATION, PROVIDERS] {
        let Some(node) = state.node(directory) else { continue };
        assert_eq!(node.stat().num_children as usize, node.children().count());
        for child in node.children() {
            let data = child.data().unwrap_or_default().to_vec();
            let path = format!("{directory}/{}", child.name());
            assert_eq!(state.node(&path).expect("a listed node").data(), child.data());
            assert_eq!(listed.insert(path, data), None);
        }
    }
    listed
}

/// The paths that should be listed, decided from scratch.
fn expected_paths(state: &State) -> BTreeSet<String> {
    let mut paths = BTreeSet::new();
    for directory in directories() {
        let (znodes, records): (Vec<_>, Vec<_>) =
            state.instances(&directory).partition(|entry| entry.protocol.is_none());
        let own = znodes.iter().filter_map(|znode| Some(znode.class()?.kind)).collect();
        let others = records.iter().filter_map(|record| record.kind).collect();
        let kinds = KindSet::visible(own, others, InstanceKind::DubboApplication);
        let visible = records.iter().filter(|record| {
            let is_masked = znodes
                .iter()
                .any(|znode| znode.name == record.name && znode.liveness() != Liveness::Hidden);
            record.kind.is_some_and(|kind| kinds.contains(kind)) && !is_masked
        });
        for entry in znodes.iter().chain(visible) {
            if entry.status(&directory).is_none_or(ServingStatus::is_callable) {
                paths.insert(format!("{}/{}", directory.path, entry.name));
            }
        }
    }
    paths
}

fn check_step(state: &mut State, client: usize, step: Step) {
    let previous = state.clone();
    let is_multi = matches!(step, Step::Multi(_));
    let mut events = apply(state, client, step);
    let (before, after) = (lists(&previous), lists(state));
    assert_eq!(BTreeSet::from_iter(after.keys().cloned()), expected_paths(state));

    let mut cache = before.clone();
    for (kind, path) in &events {
        match kind {
            ChangeKind::Deleted => cache.remove(path),
            _ => cache.insert(path.clone(), after.get(path).cloned().unwrap_or_default()),
        };
    }
    assert_eq!(cache, after, "{events:?}");

    // As in ZooKeeper, each write of a multi has an event.
    let znode = |state: &State, path: &str| {
        let node = state.node(path).filter(|node| node.registration().is_none());
        node.map(|node| node.stat().czxid)
    };
    if is_multi {
        return;
    }
    for (kind, path) in &events {
        let expected = match (before.contains_key(path), after.contains_key(path)) {
            (false, true) => ChangeKind::Created,
            (true, true) => ChangeKind::DataSet,
            (true, false) => ChangeKind::Deleted,
            (false, false) => {
                assert!(
                    znode(&previous, path).is_some() && znode(state, path).is_none(),
                    "{path}"
                );
                ChangeKind::Deleted
            }
        };
        assert_eq!(*kind, expected, "{path}");
    }
    assert_eq!(
        BTreeSet::from_iter(events.iter().map(|(_, path)| path)).len(),
        events.len()
    );
    events.retain(|(kind, _)| *kind != ChangeKind::DataSet);
    assert!(
        events.is_sorted_by_key(|(kind, _)| *kind == ChangeKind::Deleted),
        "{events:?}"
    );
}

fn entries() -> impl Strategy<Value = Entry> {
    let kinds = select(
        &[
            InstanceKind::Plain,
            InstanceKind::DubboApplication,
            InstanceKind::DubboProvider,
        ][..],
    );
    (kinds, select(&["a", "b", "c"][..]), select(&["h1", "h2"][..])).prop_map(|(kind, id, host)| Entry {
        kind,
        id,
        host,
    })
}

fn writes() -> impl Strategy<Value = WriteOp> {
    prop_oneof![
        3 => entries().prop_map(|entry| entry.create(NodeLifetime::Ephemeral)),
        1 => entries().prop_map(|entry| entry.create(NodeLifetime::Persistent)),
        2 => entries().prop_map(|entry| entry.set_data(entry.znode_data())),
        1 => entries().prop_map(|entry| entry.set_data(b"a lock".to_vec())),
        3 => entries().prop_map(Entry::delete),
    ]
}

fn steps() -> impl Strategy<Value = Step> {
    use Condition::{Disabled, Ready, Unhealthy, Weightless};
    let conditions = || select(&[Ready, Ready, Ready, Disabled, Unhealthy, Weightless][..]);
    let protocols = || select(&[ClientProtocol::Nacos, ClientProtocol::Eureka, ClientProtocol::Import][..]);
    let registrations = (entries(), protocols(), conditions(), prop::bool::weighted(0.2));
    let registrations = registrations.prop_map(|(entry, protocol, condition, is_persistent)| Step::Register {
        entry,
        protocol,
        condition,
        is_persistent,
    });
    let overrides = (entries(), prop::option::of(conditions()));
    let drains = prop::collection::btree_set(select(&["h1", "h2:1", drain::WHOLE_SITE][..]), 1..3);
    prop_oneof![
        6 => writes().prop_map(Step::Write),
        3 => prop::collection::vec(writes(), 2..4).prop_map(Step::Multi),
        6 => registrations,
        2 => (entries(), protocols()).prop_map(|(entry, protocol)| Step::Deregister(entry, protocol)),
        3 => overrides.prop_map(|(entry, condition)| Step::Override(entry, condition)),
        1 => drains.prop_map(Step::ToggleDrains),
        2 => (entries(), conditions()).prop_map(|(entry, condition)| Step::Copy(entry, condition)),
        1 => entries().prop_map(Step::RemoveCopy),
        1 => select(&[SitePolicy::Fallback, SitePolicy::Both, SitePolicy::Local][..]).prop_map(Step::Policy),
        9 => select(vec![Step::Disconnect, Step::Preserve, Step::Hide, Step::Return, Step::Revoke]),
    ]
}

proptest! {
    #[test]
    fn events_are_the_difference_between_the_lists(script in prop::collection::vec((0..CLIENTS, steps()), 1..60)) {
        let mut state = State::new();
        for (client, step) in script {
            check_step(&mut state, client, step);
        }
        let restored = State::decode(state.encode()).expect("a consistent snapshot");
        prop_assert_eq!(lists(&restored), lists(&state));
    }
}

const FIRST: Entry = Entry {
    kind: InstanceKind::Plain,
    id: "a",
    host: "h1",
};
const SECOND: Entry = Entry {
    kind: InstanceKind::Plain,
    id: "b",
    host: "h2",
};

fn register(entry: Entry, condition: Condition) -> Step {
    Step::Register {
        entry,
        protocol: ClientProtocol::Nacos,
        condition,
        is_persistent: false,
    }
}

#[test]
fn an_instance_with_weight_zero_is_neither_listed_nor_counted() {
    let mut state = State::new();
    apply(&mut state, 0, Step::Write(FIRST.create(NodeLifetime::Ephemeral)));
    assert_eq!(apply(&mut state, 1, register(SECOND, Condition::Weightless)), []);
    assert_eq!(state.provider_entries(&FIRST.directory()).len(), 1);

    let events = apply(&mut state, 2, Step::Override(FIRST, Some(Condition::Weightless)));
    assert_eq!(events, [(ChangeKind::Deleted, FIRST.path())]);
    assert_eq!(state.provider_entries(&FIRST.directory()), []);
    assert_eq!(
        apply(&mut state, 2, Step::Override(FIRST, None)),
        [(ChangeKind::Created, FIRST.path())]
    );
}

#[test]
fn a_hidden_znode_does_not_mask_a_live_registration_with_its_name() {
    let mut state = State::new();
    apply(&mut state, 0, Step::Write(FIRST.create(NodeLifetime::Ephemeral)));
    apply(&mut state, 0, Step::Disconnect);
    apply(&mut state, 1, register(FIRST, Condition::Ready));
    assert_eq!(apply(&mut state, 0, Step::Hide), [(ChangeKind::DataSet, FIRST.path())]);
    assert!(state.node(&FIRST.path()).expect("a node").registration().is_some());
    assert_eq!(apply(&mut state, 0, Step::Revoke), []);
}

#[test]
fn a_multi_keeps_the_events_of_its_writes_next_to_other_protocols() {
    use ChangeKind::{Created, DataSet, Deleted};
    let mut state = State::new();
    apply(&mut state, 1, register(SECOND, Condition::Ready));
    let create = FIRST.create(NodeLifetime::Ephemeral);
    let writes = vec![create.clone(), FIRST.delete(), create, FIRST.set_data(Vec::new())];
    let expected = [Created, Deleted, Created, DataSet].map(|kind| (kind, FIRST.path()));
    assert_eq!(apply(&mut state, 0, Step::Multi(writes)), expected);
}

#[test]
fn self_preservation_counts_plain_and_dubbo_instances_separately() {
    let mut state = State::new();
    let dubbo = Entry {
        kind: InstanceKind::DubboApplication,
        ..SECOND
    };
    apply(&mut state, 0, register(FIRST, Condition::Ready));
    apply(&mut state, 1, register(dubbo, Condition::Ready));
    let entries = state.provider_entries(&FIRST.directory());
    assert_ne!(entries[0].service, entries[1].service);
}
