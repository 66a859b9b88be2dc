//! Which registrations the gate holds, and when it fails open.

use std::collections::BTreeMap;

use orana_core::ServiceUrl;

use super::*;
use crate::process::RECONNECT_WINDOW;
use crate::status::{ServingStatus, UnlistedReason};
use crate::{
    AclEntry, ClientIdentity, ClientProtocol, Command, CommandAction, InstanceKind, InstanceRecord, LeaseId, LogEntry,
    NodeLifetime, Registration, RegistrationKey, RegistrationOwner, WriteOp, Zxid,
};

const SHOP: &str = "/services/shop";
const PROVIDERS: &str = "/dubbo/a.B/providers";

struct Fixture {
    state: State,
    now: Timestamp,
}

fn policy() -> GatePolicy {
    GatePolicy {
        is_enabled: true,
        has_probe: true,
        delay: Duration::from_secs(30),
        max_wait: Duration::from_mins(5),
        min_serving_percent: 25,
    }
}

fn key(host: &str, lease: LeaseId) -> RegistrationKey {
    RegistrationKey {
        namespace: NamespaceId::public(),
        directory: SHOP.into(),
        name: host.into(),
        protocol: ClientProtocol::Nacos,
        client: Some(lease),
    }
}

fn registration(host: &str, lease: LeaseId) -> Command {
    Command::of_server(CommandAction::Register(Registration {
        key: key(host, lease),
        kind: InstanceKind::Plain,
        record: InstanceRecord::new(host, 80, BTreeMap::new()).encode(),
        owner: RegistrationOwner::Lease(lease),
    }))
}

fn held_in(state: &State, directory: &str) -> String {
    let directory = ServiceDirectory::public(directory);
    let gated = Some(ServingStatus::Unlisted(UnlistedReason::Gated));
    let held = state
        .instances(&directory)
        .filter(|entry| entry.status(&directory) == gated);
    let hosts = held.filter_map(|entry| Some(entry.address(&directory.path)?.host.into_owned()));
    Vec::from_iter(hosts).join(" ")
}

impl Fixture {
    /// `old` and `running` were serving before the gate of the namespace was set. Returns their leases.
    fn new() -> (Fixture, [LeaseId; 2]) {
        let mut fixture = Fixture {
            state: State::new(),
            now: Timestamp::from_millis(1_000_000_000),
        };
        let leases = ["old", "running"].map(|host| fixture.register(host));
        fixture.set_policy(WHOLE_NAMESPACE, &policy());
        (fixture, leases)
    }

    fn apply(&mut self, command: Command) -> Zxid {
        let applied = self.state.apply(&LogEntry {
            index: self.state.index() + 1,
            at: self.now,
            commands: vec![command],
        });
        assert!(applied.outcomes[0].result.is_ok(), "{:?}", applied.outcomes[0]);
        applied.outcomes[0].zxid
    }

    fn set_policy(&mut self, directory: &str, policy: &GatePolicy) {
        self.apply(Command::of_server(CommandAction::WriteRecord(
            policy.put(&["public", directory]),
        )));
    }

    fn connect(&mut self) -> LeaseId {
        let grant = CommandAction::Grant {
            period_ms: 10_000,
            secret: [0; 16],
            client: None,
        };
        LeaseId(self.apply(Command::of_server(grant)).0)
    }

    fn register(&mut self, host: &str) -> LeaseId {
        let lease = self.connect();
        self.apply(registration(host, lease));
        lease
    }

    fn deregister(&mut self, host: &str, lease: LeaseId) {
        let mut command = Command::of_server(CommandAction::Deregister {
            key: key(host, lease),
            ends_lease: false,
        });
        let client = ClientIdentity {
            scheme: "nacos".into(),
            id: host.into(),
        };
        command.identities = [client].into_iter().collect();
        self.apply(command);
    }

    fn expire(&mut self, lease: LeaseId) {
        self.apply(Command::of_server(CommandAction::Expire { lease, term: 0 }));
    }

    fn register_provider(&mut self, host: &str, started_at: Timestamp) -> LeaseId {
        let lease = self.connect();
        let url = format!("dubbo://{host}:20880/a.B?application=shop&interface=a.B&timestamp={started_at}");
        let mut command = Command::of_server(CommandAction::Write(WriteOp::CreateWithParents {
            path: format!("{PROVIDERS}/{}", ServiceUrl::parse(&url).unwrap().to_node_name()).into(),
            data: None,
            acl: vec![AclEntry::open()],
            lifetime: NodeLifetime::Ephemeral,
            siblings: Vec::new(),
        }));
        command.issuer = Some(lease);
        self.apply(command);
        lease
    }

    fn held(&self) -> String {
        held_in(&self.state, SHOP)
    }
}

#[test]
fn a_new_process_is_never_listed_and_stays_held_while_it_reconnects() {
    let (mut fixture, _) = Fixture::new();
    let lease = fixture.register("new");
    assert_eq!(fixture.held(), "new");
    assert_eq!(fixture.state.node(SHOP).unwrap().children().count(), 2);

    fixture.expire(lease);
    assert_eq!(fixture.state.holds(), []);
    fixture.register("new");
    assert_eq!(fixture.held(), "new");
}

#[test]
fn a_running_process_is_not_held_when_it_registers_again() {
    type Interruption = fn(&mut Fixture, LeaseId);
    let fail_over: Interruption = |_, _| {};
    let deregister: Interruption = |fixture, lease| fixture.deregister("running", lease);
    for (interruption, seconds, expected) in [
        (fail_over, 1, ""),
        (Fixture::expire, 600, ""),
        (Fixture::expire, 3_601, "running"),
        (deregister, 5, ""),
        (deregister, 6, "running"),
    ] {
        let (mut fixture, [_, lease]) = Fixture::new();
        interruption(&mut fixture, lease);
        fixture.now += Duration::from_secs(seconds);
        fixture.register("running");
        assert_eq!(fixture.held(), expected, "after {seconds} s");
    }
}

#[test]
fn a_registration_that_is_updated_is_a_new_process_only_at_a_new_address() {
    for (host, expected) in [("running", ""), ("elsewhere", "elsewhere")] {
        let (mut fixture, [_, lease]) = Fixture::new();
        let metadata = BTreeMap::from([("version".to_owned(), "2".to_owned())]);
        fixture.apply(Command::of_server(CommandAction::Register(Registration {
            key: key("running", lease),
            kind: InstanceKind::Plain,
            record: InstanceRecord::new(host, 80, metadata).encode(),
            owner: RegistrationOwner::Lease(lease),
        })));
        assert_eq!(fixture.held(), expected);
    }
}

#[test]
fn a_reported_start_time_tells_a_restart_from_a_reconnect() {
    let (mut fixture, _) = Fixture::new();
    let started_at = fixture.now - Duration::from_hours(2);
    fixture.register_provider("10.0.0.1", started_at);
    let lease = fixture.register_provider("10.0.0.2", started_at);
    assert_eq!(held_in(&fixture.state, PROVIDERS), "");

    fixture.expire(lease);
    fixture.register_provider("10.0.0.2", fixture.now);
    assert_eq!(held_in(&fixture.state, PROVIDERS), "10.0.0.2");
}

#[test]
fn the_policy_of_an_application_overrides_that_of_the_namespace_for_its_interfaces_too() {
    let (mut fixture, _) = Fixture::new();
    let exempt = GatePolicy {
        is_enabled: false,
        ..policy()
    };
    fixture.set_policy(SHOP, &exempt);
    fixture.register("new");
    for host in ["10.0.0.1", "10.0.0.2"] {
        fixture.register_provider(host, fixture.now);
    }
    assert_eq!(fixture.state.holds(), []);
}

#[test]
fn the_command_that_removes_a_serving_instance_releases_those_that_are_needed() {
    let (mut fixture, [old, running]) = Fixture::new();
    for host in ["a", "b", "c", "d"] {
        fixture.now += Duration::from_secs(1);
        fixture.register(host);
    }
    assert_eq!(fixture.held(), "a b c d");

    fixture.deregister("old", old);
    assert_eq!(fixture.held(), "b c d");
    fixture.expire(running);
    assert_eq!(fixture.held(), "b c d");
}

#[test]
fn each_nacos_cluster_keeps_a_serving_instance() {
    let (mut fixture, _) = Fixture::new();
    let mut register_in_west = |host| {
        let lease = fixture.connect();
        let mut record = InstanceRecord::new(host, 80, BTreeMap::new());
        record.zone = Some("west".into());
        fixture.apply(Command::of_server(CommandAction::Register(Registration {
            key: key(host, lease),
            kind: InstanceKind::Plain,
            record: record.encode(),
            owner: RegistrationOwner::Lease(lease),
        })));
        lease
    };
    let first = register_in_west("first");
    register_in_west("second");
    assert_eq!(held_in(&fixture.state, SHOP), "second");
    fixture.deregister("first", first);
    assert_eq!(held_in(&fixture.state, SHOP), "");
}

#[test]
fn the_first_instance_of_a_service_is_not_held() {
    let (mut fixture, leases) = Fixture::new();
    leases.into_iter().for_each(|lease| fixture.expire(lease));
    fixture.register("new");
    assert_eq!(fixture.held(), "");
}

#[test]
fn nothing_is_held_without_quorum_or_because_of_a_merge() {
    let (mut fixture, _) = Fixture::new();
    fixture.register("new");
    let lease = fixture.connect();
    let provisional = registration("later", lease).received(fixture.now);

    let mut fork = fixture.state.fork(State::new_fork_zxid(1));
    fork.apply_command(&provisional, &mut Vec::new());
    assert_eq!(held_in(&fork, SHOP), "");

    fixture.now += Duration::from_secs(20);
    fixture.apply(provisional);
    assert_eq!(fixture.held(), "new");
}

#[test]
fn old_departures_are_forgotten() {
    let (mut fixture, [old, running]) = Fixture::new();
    fixture.expire(old);
    fixture.now += RECONNECT_WINDOW * 2;
    fixture.expire(running);
    assert_eq!(fixture.state.records(Area::Departures, &["public"]).count(), 1);

    assert!(fixture.state.expired_departures(fixture.now, 10).is_empty());
    for removal in fixture.state.expired_departures(fixture.now + RECONNECT_WINDOW * 2, 10) {
        fixture.apply(Command::of_server(CommandAction::WriteRecord(removal)));
    }
    assert_eq!(fixture.state.records(Area::Departures, &["public"]).count(), 0);
}
