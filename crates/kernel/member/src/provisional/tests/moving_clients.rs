//! Clients that use several members during an outage, and commands that arrive late.

use super::*;

#[test]
fn a_change_is_merged_although_its_client_renews_at_the_quorum_since() {
    let mut quorum = Quorum::with_instances(&[1]);
    let mut overlay = quorum.isolate();
    overlay.write(&register(1, "new"), CUT, &[]);
    overlay.write(&register(2, "new"), CUT, &[]);
    review(&mut overlay, after_cut(PERIOD_MS), true);
    overlay.forget_ended(after_cut(PERIOD_MS));
    assert!(listed(&overlay.state).is_empty());
    quorum.merge(&overlay, after_cut(PERIOD_MS));
    assert_eq!(listed(&quorum.state), ["new:1"]);
}

#[test]
fn an_expired_instance_does_not_return_with_an_outdated_record() {
    let mut quorum = Quorum::with_instances(&[1, 2]);
    // The fork has this one, although it has not changed the record.
    quorum.request(register(2, "old"), CUT - Duration::from_millis(1));
    let mut overlay = quorum.isolate();
    quorum.request(register(1, "new"), after_cut(1));
    for port in [1, 2] {
        renew(&mut overlay, port, after_cut(2500));
        quorum.expire(port, after_cut(4000));
    }
    quorum.merge(&overlay, after_cut(4000));
    assert_eq!(listed(&quorum.state), ["old:2"]);
}

#[test]
fn a_registration_without_a_change_wins_over_an_earlier_ending_at_another_minority() {
    for is_ending_first in [false, true] {
        let mut quorum = Quorum::with_instances(&[1]);
        let mut overlays = [quorum.isolate(), quorum.isolate()];
        overlays[0].write(&register(1, "old"), after_cut(1), &[]);
        overlays[1].write(&deregister(1), CUT, &[]);
        if is_ending_first {
            overlays.reverse();
        }
        for overlay in &overlays {
            quorum.merge(overlay, after_cut(100));
        }
        assert_eq!(listed(&quorum.state), ["old:1"]);
    }
}

#[test]
fn a_command_that_has_waited_counts_from_the_time_of_its_client() {
    let waiting = register(1, "new").received(CUT);
    let mut quorum = Quorum::default();
    let mut overlay = quorum.isolate();
    quorum.request(deregister(1), after_cut(1000));
    overlay.write(&waiting, after_cut(2000), &[]);
    quorum.merge(&overlay, after_cut(2000));
    assert!(listed(&quorum.state).is_empty());

    let mut overlay = Quorum::default().isolate();
    overlay.write(&deregister(1).received(after_cut(1000)), after_cut(2000), &[]);
    assert!(overlay.write(&waiting, after_cut(2000), &[]).result.is_ok());
    assert!(listed(&overlay.state).is_empty());
}

#[test]
fn a_merge_repairs_what_a_late_command_has_overwritten() {
    let mut quorum = Quorum::default();
    let mut overlay = quorum.isolate();
    overlay.write(&register(1, "new"), after_cut(1), &[]);
    // Another member of the minority merges first.
    quorum.merge(&overlay, after_cut(100));
    quorum.apply(&register(1, "old").received(CUT), after_cut(101));
    quorum.merge(&overlay, after_cut(102));
    assert_eq!(listed(&quorum.state), ["new:1"]);
}

#[test]
fn a_member_does_not_take_over_what_its_log_has_superseded() {
    let mut quorum = Quorum::with_instances(&[1, 2]);
    let mut early = quorum.isolate();
    early.write(&register(1, "early"), CUT, &[]);
    early.write(&deregister(2), CUT, &[]);
    early.write(&register(3, "early"), CUT, &[]);
    for command in [register(1, "late"), register(2, "late"), deregister(3)] {
        quorum.request(command, after_cut(1));
    }
    let mut late = Overlay::new(quorum.state.clone(), State::new_fork_zxid(1000), after_cut(2));
    late.receive_update(early.update_after(Cursor::default()), &quorum.actions, &[]);
    assert_eq!(listed(&late.state), ["late:1", "late:2"]);
}

#[test]
fn a_member_that_has_expired_an_instance_too_early_gets_it_again() {
    let quorum = Quorum::default();
    let mut first = quorum.isolate();
    let mut second = Overlay::new(quorum.state.clone(), State::new_fork_zxid(1000), CUT);
    first.write(&register(1, "new"), CUT, &[]);
    first.write(&register(2, "new"), CUT, &[]);
    let update = first.update_after(Cursor::default());
    let cursor = update.next;
    second.receive_update(update, &quorum.actions, &[]);
    renew(&mut first, 1, after_cut(PERIOD_MS - 1));
    review(&mut first, after_cut(PERIOD_MS), false);
    review(&mut second, after_cut(PERIOD_MS), false);
    assert!(!second.receive_update(first.update_after(cursor), &quorum.actions, &[]));
    assert!(second.receive_update(first.update_after(Cursor::default()), &quorum.actions, &[]));
    assert_eq!(listed(&second.state), ["new:1"]);
}

#[test]
fn a_new_fork_does_not_list_again_what_has_renewed_nowhere() {
    let mut quorum = Quorum::with_instances(&[1, 2, 3, 4]);
    let mut overlay = quorum.isolate();
    renew(&mut overlay, 1, CUT);
    renew(&mut overlay, 2, CUT);
    renew(&mut overlay, 3, after_cut(2000));
    review(&mut overlay, after_cut(PERIOD_MS), false);
    assert_eq!(listed(&overlay.state), ["old:3"]);
    quorum.request(register(2, "new"), after_cut(PERIOD_MS));
    overlay.rebase(quorum.state.clone(), &quorum.actions, after_cut(PERIOD_MS));
    assert_eq!(listed(&overlay.state), ["new:2", "old:3"]);
    assert_eq!(overlay.unresponsive_leases(&overlay.base).len(), 2);
}

fn connection_key(lease: LeaseId) -> RegistrationKey {
    RegistrationKey {
        client: Some(lease),
        ..key(1)
    }
}

/// The commands with which a new connection registers the instance of its client.
fn connect(lease: LeaseId, at: Timestamp) -> [Command; 2] {
    let grant = CommandAction::GrantWithId {
        lease,
        period_ms: PERIOD_MS as u32,
        secret: [1; 16],
        client: Some(orana_state::ClientFingerprint([1; 4])),
    };
    let registration = CommandAction::Register(Registration {
        key: connection_key(lease),
        kind: InstanceKind::Plain,
        record: InstanceRecord::new("new", 1, Default::default()).encode(),
        owner: RegistrationOwner::Lease(lease),
    });
    [grant, registration].map(|action| Command::of_server(action).received(at))
}

#[test]
fn an_abandoned_connection_at_another_minority_stays_the_earlier_one() {
    for lease_ids in [[100, 200], [200, 100]] {
        let [abandoned, current] = lease_ids.map(LeaseId::drawn);
        let mut quorum = Quorum::default();
        let mut first = quorum.isolate();
        let mut second = Overlay::new(quorum.state.clone(), State::new_fork_zxid(1000), CUT);
        for command in connect(abandoned, CUT) {
            first.write(&command, CUT, &[]);
        }
        for command in connect(current, after_cut(1)) {
            second.write(&command, after_cut(1), &[]);
        }
        let own = connection_key(current);

        second.receive_update(first.update_after(Cursor::default()), &quorum.actions, &[]);
        assert_eq!(
            quorum.actions.earlier_leases(&own, &second.state, Some(&second)),
            [abandoned]
        );

        quorum.merge(&second, after_cut(100));
        // A member that learns of the merge from a snapshot has only the order in the state.
        quorum.actions.clear();
        assert_eq!(quorum.actions.earlier_leases(&own, &quorum.state, None), [abandoned]);
    }
}

#[test]
fn a_registration_that_arrives_later_is_earlier_only_if_it_was_requested_earlier() {
    let [own, other] = [100, 200].map(LeaseId::drawn);
    for (requested_at, expected) in [(CUT, vec![other]), (after_cut(2), vec![])] {
        let mut quorum = Quorum::default();
        for command in [connect(own, after_cut(1)), connect(other, requested_at)].concat() {
            quorum.apply(&command, after_cut(100));
        }
        let earlier = quorum.actions.earlier_leases(&connection_key(own), &quorum.state, None);
        assert_eq!(earlier, expected, "requested at {requested_at}");
    }
}
