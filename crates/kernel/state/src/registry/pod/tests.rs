//! Which instances belong to a pod, and what clients get while it is out of service.

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex};

use orana_core::{NamespaceId, ServiceUrl};

use super::PodPhase::{Failing, Gone, Ready, Starting, Stranded};
use super::*;
use crate::gate::{GatePolicy, WHOLE_NAMESPACE};
use crate::setting::{InstanceKey, InstanceSetting, SettingWrite};
use crate::status::ServingStatus;
use crate::{
    AclEntry, Address, ClientIdentity, ClientProtocol, Command, CommandAction, InstanceChange, InstanceEvent,
    InstanceKind, InstanceObserver, InstanceRecord, LeaseId, NodeLifetime, RecordWrite, Registration, RegistrationKey,
    RegistrationOwner, ServiceDirectory, WriteOp, Zxid,
};

const SLEEPING: PodPhase = PodPhase::Terminating { is_ready: true };
const SHOP: &str = "/services/shop";
const PAY: &str = "/services/pay";
const PROVIDERS: &str = "/dubbo/a.B/providers";
const NODE: &str = "192.168.0.1";
const PROXY: &str = "192.168.9.9";
/// The address of the pod under test.
const POD: &str = "10.0.0.1";
/// An instance that is no pod.
const VM: &str = "10.9.0.1";

#[derive(Default)]
struct Events(Mutex<Vec<(InstanceEvent, Option<String>)>>);

/// Each command is applied a second after the previous one.
struct Fixture {
    state: State,
    events: Arc<Events>,
}

impl InstanceObserver for Events {
    fn instance_changed(&self, change: &InstanceChange<'_>) {
        let pod = change.pod.map(|pod| pod.uid.clone());
        self.0.lock().unwrap().push((change.event, pod));
    }
}

fn from(source: &str, action: CommandAction) -> Command {
    let client = ClientIdentity {
        scheme: "nacos".into(),
        id: source.into(),
    };
    Command {
        identities: [client].into_iter().collect(),
        ..Command::of_server(action)
    }
}

fn registration(directory: &str, host: &str, connection: Option<LeaseId>) -> CommandAction {
    let own_lease = RegistrationOwner::OwnLease {
        period_ms: 30_000,
        secret: [0; 16],
    };
    CommandAction::Register(Registration {
        key: RegistrationKey {
            namespace: NamespaceId::public(),
            directory: directory.into(),
            name: host.into(),
            protocol: ClientProtocol::Nacos,
            client: connection,
        },
        kind: InstanceKind::Plain,
        record: InstanceRecord::new(host, 80, BTreeMap::new()).encode(),
        owner: connection.map_or(own_lease, RegistrationOwner::Lease),
    })
}

/// The hosts that consumers call, in the order of their registration.
fn called_in(state: &State, directory: &str) -> Vec<String> {
    let directory = ServiceDirectory::public(directory);
    let entries = state.instances(&directory);
    let called = entries.filter(|entry| entry.status(&directory).is_some_and(ServingStatus::is_callable));
    let mut hosts = Vec::from_iter(called.map(|entry| entry.address(&directory.path).unwrap().host.into_owned()));
    hosts.dedup();
    hosts
}

impl Fixture {
    /// `shop` and `pay` each have an instance on a VM. Returns the lease of the one of `shop`.
    fn new() -> (Fixture, LeaseId) {
        let mut fixture = Fixture {
            state: State::new(),
            events: Arc::default(),
        };
        fixture.register(PAY, VM, VM);
        let lease = fixture.register(SHOP, VM, VM);
        (fixture, lease)
    }

    fn apply(&mut self, command: Command) -> Zxid {
        let at = self.state.at() + Duration::from_secs(1);
        self.state.start_entry(self.state.index() + 1, at);
        let observer: Arc<dyn InstanceObserver> = self.events.clone();
        let outcome = self.state.apply_observed(&command, &mut Vec::new(), &[observer]);
        assert!(outcome.result.is_ok(), "{outcome:?}");
        outcome.zxid
    }

    fn write(&mut self, write: RecordWrite) {
        self.apply(Command::of_server(CommandAction::WriteRecord(write)));
    }

    fn connect(&mut self) -> LeaseId {
        let grant = CommandAction::Grant {
            period_ms: 10_000,
            secret: [0; 16],
            client: None,
        };
        LeaseId(self.apply(Command::of_server(grant)).0)
    }

    fn register(&mut self, directory: &str, host: &str, source: &str) -> LeaseId {
        let lease = self.connect();
        self.apply(from(source, registration(directory, host, Some(lease))));
        lease
    }

    fn end(&mut self, lease: LeaseId) {
        self.apply(Command::of_server(CommandAction::Revoke(lease)));
    }

    fn disconnect(&mut self, lease: LeaseId) {
        self.apply(Command {
            issuer: Some(lease),
            ..Command::of_server(CommandAction::ReportDisconnection)
        });
    }

    /// What the leader does for a pod of `shop`.
    fn set_pod(&mut self, host: &str, uid: &str, phase: PodPhase) {
        let known = self.state.pod_at(host).filter(|pod| pod.identity.uid == uid);
        let pod = Pod {
            identity: PodIdentity {
                uid: uid.to_owned(),
                ..PodIdentity::default()
            },
            phase,
            since: known.map_or(self.state.at() + Duration::from_millis(1), |pod| pod.since),
            until: (phase == Gone).then_some(self.state.at()),
            sources: vec![host.parse().unwrap(), NODE.parse().unwrap()],
            names: vec!["shop".to_owned()],
            disruption: None,
            pre_stop: None,
        };
        self.write(pod.put(&[host]));
        self.bind();
    }

    fn bind(&mut self) {
        for directory in [SHOP, PAY, PROVIDERS].map(ServiceDirectory::public) {
            if self.state.has_outdated_pod_bindings(&directory, |_| true) {
                self.apply(Command::of_server(CommandAction::BindPods(directory.clone())));
                assert!(!self.state.has_outdated_pod_bindings(&directory, |_| true));
            }
        }
    }

    fn called(&self, directory: &str) -> Vec<String> {
        called_in(&self.state, directory)
    }

    fn set_weight(&mut self, weight: f64) {
        let write = SettingWrite {
            directory: ServiceDirectory::public(SHOP),
            instance: InstanceKey::of_address(&Address::new(POD, 80)),
            setting: InstanceSetting {
                weight: Some(weight),
                ..InstanceSetting::default()
            },
            expected: Zxid(0),
            note: None,
        };
        self.apply(Command::of_server(CommandAction::SetInstance(write.into())));
    }
}

#[test]
fn an_instance_is_listed_only_while_its_pod_is_ready() {
    let (mut fixture, _) = Fixture::new();
    fixture.set_pod(POD, "a", Starting);
    fixture.register(SHOP, POD, POD);
    assert_eq!(fixture.called(SHOP), [VM], "hidden by its own command");

    for (phase, is_listed) in [
        (Ready, true),
        (Failing, false),
        (Ready, true),
        (SLEEPING, false),
        (Gone, false),
    ] {
        fixture.set_pod(POD, "a", phase);
        assert_eq!(fixture.called(SHOP).contains(&POD.to_owned()), is_listed, "{phase:?}");
        assert_eq!(
            fixture.state.node(SHOP).unwrap().children().count(),
            1 + usize::from(is_listed)
        );
        assert_eq!(fixture.state.has_settings(), !is_listed, "a ready pod needs no setting");
    }
}

#[test]
fn a_zookeeper_provider_is_hidden_with_its_node_left_in_place() {
    let (mut fixture, _) = Fixture::new();
    fixture.set_pod(POD, "a", Starting);
    for host in [VM, POD] {
        let url = ServiceUrl::parse(&format!("dubbo://{host}:20880/a.B?application=shop")).unwrap();
        let create = WriteOp::CreateWithParents {
            path: format!("{PROVIDERS}/{}", url.to_node_name()).into(),
            data: None,
            acl: vec![AclEntry::open()],
            lifetime: NodeLifetime::Ephemeral,
            siblings: Vec::new(),
        };
        let issuer = Some(fixture.connect());
        fixture.apply(Command {
            issuer,
            ..from(PROXY, CommandAction::Write(create))
        });
    }
    let children = |fixture: &Fixture| fixture.state.node(PROVIDERS).unwrap().children().count();
    assert_eq!(children(&fixture), 1);
    fixture.set_pod(POD, "a", Ready);
    assert_eq!(children(&fixture), 2);
}

#[test]
fn the_address_alone_does_not_make_an_instance_a_pod() {
    for (directory, source, is_older, is_hidden) in [
        (PAY, POD, false, true),
        (PAY, NODE, false, true),
        (SHOP, PROXY, false, true),
        (PAY, PROXY, false, false),
        (SHOP, POD, true, false),
    ] {
        let (mut fixture, _) = Fixture::new();
        if is_older {
            fixture.register(directory, POD, source);
        }
        fixture.set_pod(POD, "a", Ready);
        if !is_older {
            fixture.register(directory, POD, source);
        }
        fixture.set_pod(POD, "a", SLEEPING);
        assert_eq!(
            fixture.called(directory) == [VM],
            is_hidden,
            "{directory} from {source}"
        );
    }
}

#[test]
fn the_same_name_from_elsewhere_is_not_a_pod_that_registers_directly() {
    let (mut fixture, _) = Fixture::new();
    fixture.set_pod(POD, "a", Ready);
    fixture.register(PAY, POD, POD);
    fixture.register(SHOP, POD, PROXY);

    fixture.set_pod(POD, "a", SLEEPING);

    assert_eq!(fixture.called(PAY), [VM]);
    assert_eq!(fixture.called(SHOP), [VM, POD]);
}

#[test]
fn the_instances_of_a_deleted_pod_stay_hidden_when_another_pod_gets_its_address() {
    let (mut fixture, _) = Fixture::new();
    fixture.set_pod(POD, "a", Ready);
    fixture.register(PAY, POD, POD);
    fixture.set_pod(POD, "a", Gone);

    fixture.set_pod(POD, "b", Ready);
    fixture.register(SHOP, POD, POD);

    assert_eq!(fixture.called(PAY), [VM]);
    assert_eq!(fixture.called(SHOP), [VM, POD]);
}

#[test]
fn a_successor_is_never_hidden_because_of_a_deleted_pod() {
    for has_connection in [true, false] {
        let (mut fixture, _) = Fixture::new();
        let register = |fixture: &mut Fixture| {
            let connection = has_connection.then(|| fixture.connect());
            fixture.apply(from(POD, registration(SHOP, POD, connection)));
        };
        fixture.set_pod(POD, "a", Ready);
        register(&mut fixture);
        fixture.set_pod(POD, "a", Gone);
        assert_eq!(fixture.called(SHOP), [VM]);

        // The watch has not shown the new pod yet. Without a connection, this registration changes nothing.
        register(&mut fixture);

        assert_eq!(fixture.called(SHOP), [VM, POD], "{has_connection}");
    }
}

#[test]
fn a_deleted_pod_stays_hidden_when_its_client_moves_to_another_member() {
    for (was_lost, expected) in [(false, &[VM][..]), (true, &[VM, POD])] {
        let (mut fixture, _) = Fixture::new();
        let register = |fixture: &mut Fixture| {
            let grant = CommandAction::Grant {
                period_ms: 10_000,
                secret: [0; 16],
                client: Some(crate::ClientFingerprint::new(POD, "shop")),
            };
            let lease = LeaseId(fixture.apply(Command::of_server(grant)).0);
            fixture.apply(from(POD, registration(SHOP, POD, Some(lease))));
            lease
        };
        fixture.set_pod(POD, "a", Ready);
        let first = register(&mut fixture);
        fixture.set_pod(POD, "a", Gone);
        if was_lost {
            fixture.disconnect(first);
        }

        register(&mut fixture);
        fixture.end(first);
        fixture.apply(Command::of_server(CommandAction::BindPods(ServiceDirectory::public(
            SHOP,
        ))));

        assert_eq!(fixture.called(SHOP), expected, "{was_lost}");
    }
}

#[test]
fn a_new_pod_inherits_no_override_even_if_it_is_seen_late() {
    for is_late in [false, true] {
        let (mut fixture, _) = Fixture::new();
        fixture.set_pod(POD, "a", Ready);
        let old = fixture.register(SHOP, POD, POD);
        fixture.set_weight(0.0);
        // A reconnect within the pod keeps the override.
        let reconnected = fixture.register(SHOP, POD, POD);
        assert_eq!(fixture.called(SHOP), [VM]);
        fixture.end(old);
        fixture.end(reconnected);

        fixture.set_pod(POD, "b", Ready);
        let successor = fixture.state.pod_at(POD).unwrap();
        if is_late {
            fixture.write(Pod::delete(&[POD]));
        }
        fixture.register(SHOP, POD, POD);
        fixture.write(successor.put(&[POD]));
        fixture.bind();

        assert_eq!(fixture.called(SHOP), [VM, POD], "{is_late}");
    }
}

#[test]
fn the_gate_holds_a_new_pod_that_looks_like_a_reconnect() {
    let (mut fixture, _) = Fixture::new();
    fixture.set_pod(POD, "a", Ready);
    let old = fixture.register(SHOP, POD, POD);
    let policy = GatePolicy {
        is_enabled: true,
        has_probe: true,
        delay: Duration::from_secs(30),
        max_wait: Duration::from_mins(5),
        min_serving_percent: 25,
    };
    fixture.write(policy.put(&["public", WHOLE_NAMESPACE]));
    fixture.end(old);

    fixture.set_pod(POD, "b", Ready);
    fixture.register(SHOP, POD, POD);

    assert_eq!(fixture.state.holds().len(), 1);
}

#[test]
fn the_last_instance_stays_listed_until_another_one_serves() {
    for phase in [SLEEPING, Failing, Gone] {
        let (mut fixture, vm) = Fixture::new();
        fixture.set_pod(POD, "a", Ready);
        fixture.register(SHOP, POD, POD);
        fixture.set_pod(POD, "a", phase);

        fixture.end(vm);
        assert_eq!(fixture.called(SHOP), [POD], "{phase:?}");

        fixture.register(SHOP, VM, VM);
        assert_eq!(fixture.called(SHOP), [VM], "{phase:?}");
    }
}

#[test]
fn a_pod_that_nothing_stops_is_listed_only_while_it_renews() {
    for (phase, is_last) in [(Stranded, false), (Gone, true)] {
        let (mut fixture, vm) = Fixture::new();
        if is_last {
            fixture.end(vm);
        }
        fixture.set_pod(POD, "a", Ready);
        let lease = fixture.register(SHOP, POD, POD);
        fixture.set_pod(POD, "a", phase);
        assert!(fixture.called(SHOP).contains(&POD.to_owned()), "{phase:?}");

        fixture.disconnect(lease);

        assert!(!fixture.called(SHOP).contains(&POD.to_owned()), "{phase:?}");
    }
}

#[test]
fn outdated_records_hide_no_new_registration() {
    let (mut fixture, _) = Fixture::new();
    fixture.set_pod(POD, "a", SLEEPING);
    let failure = PodApiFailure {
        since: fixture.state.at(),
        reason: String::new(),
    };
    fixture.write(failure.put(&[WATCH_FAILURE]));

    fixture.register(SHOP, POD, POD);

    assert_eq!(fixture.called(SHOP), [VM, POD]);
}

#[test]
fn a_member_without_quorum_lists_unready_pods_but_not_terminating_ones() {
    for (phase, expected) in [(Starting, &[VM, POD][..]), (SLEEPING, &[VM])] {
        let (mut fixture, _) = Fixture::new();
        fixture.set_pod(POD, "a", phase);
        fixture.register(SHOP, POD, POD);

        fixture.state = fixture.state.fork(State::new_fork_zxid(0));
        assert_eq!(fixture.called(SHOP), expected, "{phase:?}");

        fixture.register(SHOP, POD, POD);
        assert_eq!(fixture.called(SHOP), expected, "{phase:?} after a reconnect");
    }
}

#[test]
fn a_kill_is_reported_after_the_instance_has_gone() {
    let (mut fixture, _) = Fixture::new();
    fixture.set_pod(POD, "a", Ready);
    fixture.events.0.lock().unwrap().clear();
    let lease = fixture.register(SHOP, POD, POD);
    fixture.end(lease);

    let killed = Pod {
        disruption: Some(Disruption::OutOfMemory(fixture.state.at())),
        ..fixture.state.pod_at(POD).unwrap()
    };
    fixture.write(killed.put(&[POD]));
    fixture.write(killed.put(&[POD]));

    let expected = [
        InstanceEvent::Registered,
        InstanceEvent::Closed,
        InstanceEvent::PodOutOfMemory,
    ];
    assert_eq!(
        *fixture.events.0.lock().unwrap(),
        expected.map(|event| (event, Some("a".to_owned())))
    );
}
