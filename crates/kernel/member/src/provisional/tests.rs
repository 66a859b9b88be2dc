//! The decisions about provisional registrations, without members and clocks.

mod moving_clients;
mod shared_leases;

use std::time::Duration;

use orana_core::{NamespaceId, Timestamp};
use orana_state::status::Liveness;
use orana_state::{
    AccountId, ClientProtocol, Command, CommandAction, InstanceKind, InstanceRecord, LeaseId, Registration,
    RegistrationKey, RegistrationOwner, ServiceDirectory, State,
};

use super::exchange::Cursor;
use super::liveness::{ReviewContext, suspect_orders};
use super::overlay::Overlay;
use super::recent_actions::RecentActions;

const PERIOD_MS: u64 = 3000;
/// The beginning of the outage.
const CUT: Timestamp = Timestamp::from_millis(10_000);

/// The state of the members that still have quorum.
#[derive(Default)]
struct Quorum {
    state: State,
    actions: RecentActions,
}

impl Quorum {
    fn with_instances(ports: &[u16]) -> Quorum {
        let mut quorum = Quorum::default();
        for port in ports {
            quorum.request(register(*port, "old"), Timestamp::UNIX_EPOCH);
        }
        quorum
    }

    fn apply(&mut self, command: &Command, at: Timestamp) {
        self.state.start_entry(0, at);
        let outcome = self.state.apply_command(command, &mut Vec::new());
        self.actions.record(command, &outcome);
    }

    fn request(&mut self, command: Command, at: Timestamp) {
        self.apply(&command.received(at), at);
    }

    fn expire(&mut self, port: u16, at: Timestamp) {
        let lease = lease_of(&self.state, port);
        self.apply(&Command::of_server(CommandAction::Expire { lease, term: 0 }), at);
    }

    fn isolate(&self) -> Overlay {
        Overlay::new(self.state.clone(), State::new_fork_zxid(1), CUT)
    }

    fn merge(&mut self, overlay: &Overlay, now: Timestamp) {
        for step in overlay.plan(&self.state, &self.actions, now) {
            self.apply(&step.timed_command(), now);
        }
        assert!(overlay.plan(&self.state, &self.actions, now).is_empty());
    }
}

fn after_cut(millis: u64) -> Timestamp {
    CUT + Duration::from_millis(millis)
}

fn key(port: u16) -> RegistrationKey {
    RegistrationKey {
        namespace: NamespaceId::public(),
        directory: "/services/shop".into(),
        name: port.to_string().into(),
        protocol: ClientProtocol::Http,
        client: None,
    }
}

fn register(port: u16, host: &str) -> Command {
    Command::of_server(CommandAction::Register(Registration {
        key: key(port),
        kind: InstanceKind::Plain,
        record: InstanceRecord::new(host, port, Default::default()).encode(),
        owner: RegistrationOwner::OwnLease {
            period_ms: PERIOD_MS as u32,
            secret: [1; 16],
        },
    }))
}

fn deregister(port: u16) -> Command {
    Command::of_server(CommandAction::Deregister {
        key: key(port),
        ends_lease: true,
    })
}

fn lease_of(state: &State, port: u16) -> LeaseId {
    state.registration(&key(port)).and_then(|found| found.lease).unwrap()
}

fn renew(overlay: &mut Overlay, port: u16, at: Timestamp) {
    assert!(overlay.renew(lease_of(&overlay.state, port), at, &[]));
}

fn review(overlay: &mut Overlay, now: Timestamp, others_may_lead: bool) {
    let situation = ReviewContext { now, others_may_lead };
    overlay.review(&overlay.late_leases(situation), situation, &[]);
    overlay.follow_orders(&suspect_orders(&overlay.state, 50), now, &[]);
}

fn listed(state: &State) -> Vec<String> {
    let directory = ServiceDirectory::public("/services/shop");
    let entries = state
        .instances(&directory)
        .filter(|entry| entry.liveness() != Liveness::Hidden);
    let mut addresses: Vec<String> = entries
        .map(|entry| entry.address(&directory.path).unwrap().to_string())
        .collect();
    addresses.sort();
    addresses
}

#[test]
fn an_account_pays_again_for_a_registration_that_a_merge_restores() {
    let account = Some(AccountId::new("ann"));
    let mut quorum = Quorum::default();
    let registration = Command::of_server_for(account, register(1, "old").action);
    quorum.request(registration, Timestamp::UNIX_EPOCH);
    let mut overlay = quorum.isolate();
    renew(&mut overlay, 1, after_cut(100));
    quorum.expire(1, after_cut(200));

    quorum.merge(&overlay, after_cut(300));

    assert_eq!(quorum.state.lease_account(lease_of(&quorum.state, 1)), account);
}

#[test]
fn the_later_action_of_a_client_wins() {
    enum Place {
        Minority,
        Quorum,
    }
    use Place::{Minority as AtMinority, Quorum as AtQuorum};
    type Requests = Vec<(Place, Command)>;
    let cases: [(Requests, &[&str]); 8] = [
        (vec![(AtMinority, register(2, "new"))], &["new:2", "old:1"]),
        (vec![(AtMinority, register(1, "new"))], &["new:1"]),
        (vec![(AtMinority, deregister(1))], &[]),
        (
            vec![(AtMinority, register(2, "new")), (AtQuorum, deregister(2))],
            &["old:1"],
        ),
        (
            vec![(AtMinority, register(1, "new")), (AtQuorum, register(1, "old"))],
            &["old:1"],
        ),
        (
            vec![(AtMinority, deregister(1)), (AtQuorum, register(1, "old"))],
            &["old:1"],
        ),
        (
            vec![(AtQuorum, register(2, "new")), (AtMinority, deregister(2))],
            &["old:1"],
        ),
        (
            vec![(AtQuorum, deregister(1)), (AtMinority, register(1, "new"))],
            &["new:1"],
        ),
    ];
    for (number, (requests, expected)) in cases.into_iter().enumerate() {
        let mut quorum = Quorum::with_instances(&[1]);
        let mut overlay = quorum.isolate();
        for (millis, (place, command)) in (0..).zip(requests) {
            let at = after_cut(millis);
            match place {
                AtMinority => _ = overlay.write(&command, at, &[]),
                AtQuorum => quorum.request(command, at),
            }
        }
        quorum.merge(&overlay, after_cut(100));
        assert_eq!(listed(&quorum.state), expected, "case {number}");
    }
}

#[test]
fn an_expired_instance_returns_only_if_it_has_renewed_at_the_minority() {
    let mut quorum = Quorum::with_instances(&[1, 2, 3]);
    let mut overlay = quorum.isolate();
    renew(&mut overlay, 1, after_cut(2500));
    renew(&mut overlay, 3, after_cut(2500));
    quorum.request(deregister(3), after_cut(2600));
    quorum.expire(1, after_cut(PERIOD_MS));
    quorum.expire(2, after_cut(PERIOD_MS));
    quorum.merge(&overlay, after_cut(4000));
    assert_eq!(listed(&quorum.state), ["old:1"]);
}

#[test]
fn a_deregistration_wins_even_if_the_minority_learns_of_it_from_a_snapshot() {
    let mut quorum = Quorum::with_instances(&[1]);
    let mut overlay = quorum.isolate();
    renew(&mut overlay, 1, after_cut(1000));
    quorum.request(deregister(1), after_cut(2000));
    // A snapshot has no client actions. The merge gets those from the other members.
    overlay.rebase(quorum.state.clone(), &RecentActions::default(), after_cut(3000));
    quorum.merge(&overlay, after_cut(3100));
    assert!(listed(&quorum.state).is_empty());
}

#[test]
fn two_minorities_agree_in_either_order() {
    for is_ending_first in [false, true] {
        let mut quorum = Quorum::default();
        let mut overlays = [quorum.isolate(), quorum.isolate()];
        overlays[0].write(&register(1, "new"), CUT, &[]);
        overlays[1].write(&deregister(1), after_cut(1), &[]);
        if is_ending_first {
            overlays.reverse();
        }
        for overlay in &overlays {
            quorum.merge(overlay, after_cut(100));
        }
        assert!(listed(&quorum.state).is_empty());
    }
}

#[test]
fn suspects_are_listed_while_fewer_than_half_are_known_to_live() {
    let mut overlay = Quorum::with_instances(&[1, 2, 3]).isolate();
    renew(&mut overlay, 1, after_cut(2000));
    review(&mut overlay, after_cut(PERIOD_MS), true);
    assert_eq!(overlay.state.suspects().count(), 2);
    assert_eq!(listed(&overlay.state), ["old:1", "old:2", "old:3"]);

    overlay.write(&register(4, "new"), after_cut(3100), &[]);
    review(&mut overlay, after_cut(3200), true);
    assert_eq!(listed(&overlay.state), ["new:4", "old:1"]);
    assert_eq!(overlay.unresponsive_leases(&overlay.base).len(), 2);

    overlay.write(&deregister(4), after_cut(3300), &[]);
    review(&mut overlay, after_cut(3400), true);
    assert_eq!(listed(&overlay.state), ["old:1", "old:2", "old:3"]);
}

#[test]
fn an_unresponsive_instance_expires_unless_it_may_have_moved() {
    for (others_may_lead, expected) in [(true, &["old:1"][..]), (false, &[])] {
        let mut overlay = Quorum::with_instances(&[1]).isolate();
        renew(&mut overlay, 1, CUT);
        overlay.write(&register(2, "new"), CUT, &[]);
        review(&mut overlay, after_cut(PERIOD_MS - 1), others_may_lead);
        assert_eq!(listed(&overlay.state), ["new:2", "old:1"]);
        review(&mut overlay, after_cut(PERIOD_MS), others_may_lead);
        assert_eq!(listed(&overlay.state), expected);
        overlay.forget_ended(after_cut(3_600_000));
        assert_eq!(overlay.change_bytes, 0);
    }
}

#[test]
fn a_client_gets_a_full_period_to_return_from_a_leader_that_has_failed() {
    let mut overlay = Quorum::with_instances(&[1]).isolate();
    renew(&mut overlay, 1, CUT);
    overlay.maybe_led_at = after_cut(PERIOD_MS);
    review(&mut overlay, after_cut(2 * PERIOD_MS - 1), false);
    assert_eq!(listed(&overlay.state), ["old:1"]);
    review(&mut overlay, after_cut(2 * PERIOD_MS), false);
    assert!(listed(&overlay.state).is_empty());
}

#[test]
fn an_expired_registration_that_has_also_reached_the_log_counts_as_unresponsive() {
    let mut quorum = Quorum::default();
    let mut overlay = quorum.isolate();
    overlay.write(&register(1, "new"), CUT, &[]);
    quorum.request(register(1, "new"), CUT);
    assert!(overlay.unresponsive_leases(&quorum.state).is_empty());
    review(&mut overlay, after_cut(PERIOD_MS), false);
    assert_eq!(overlay.unresponsive_leases(&quorum.state), [lease_of(&quorum.state, 1)]);
}

#[test]
fn a_pause_of_the_process_expires_nothing() {
    let mut overlay = Quorum::default().isolate();
    overlay.write(&register(1, "new"), CUT, &[]);
    overlay.note_awake(after_cut(60_000));
    review(&mut overlay, after_cut(60_000), false);
    assert_eq!(listed(&overlay.state), ["new:1"]);
}

#[test]
fn members_of_a_minority_share_changes_and_renewals() {
    let quorum = Quorum::with_instances(&[1]);
    let mut first = quorum.isolate();
    let mut second = Overlay::new(quorum.state.clone(), State::new_fork_zxid(1000), CUT);
    first.write(&register(2, "new"), CUT, &[]);
    first.write(&deregister(1), CUT, &[]);
    let update = first.update_after(Cursor::default());
    let cursor = update.next;
    assert!(second.receive_update(update, &quorum.actions, &[]));
    assert_eq!(listed(&second.state), ["new:2"]);

    renew(&mut first, 2, after_cut(2000));
    assert!(second.receive_update(first.update_after(cursor), &quorum.actions, &[]));
    review(&mut second, after_cut(4000), false);
    assert_eq!(listed(&second.state), ["new:2"]);

    // An echo changes nothing.
    let before = first.last_number;
    first.receive_update(second.update_after(Cursor::default()), &quorum.actions, &[]);
    assert_eq!(first.last_number, before);
}

#[test]
fn a_new_fork_has_the_changes_of_both_sides() {
    let mut quorum = Quorum::with_instances(&[1, 2]);
    let mut overlay = quorum.isolate();
    overlay.write(&register(3, "new"), CUT, &[]);
    overlay.write(&deregister(2), CUT, &[]);
    renew(&mut overlay, 1, after_cut(1));
    quorum.expire(1, after_cut(2));
    quorum.request(register(4, "new"), after_cut(3));
    overlay.rebase(quorum.state.clone(), &quorum.actions, after_cut(4));
    assert_eq!(listed(&overlay.state), ["new:3", "new:4", "old:1"]);
    assert_eq!(overlay.living_leases(after_cut(5)).count(), 2);
}
