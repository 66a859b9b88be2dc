//! Leases whose clients know their ids: those of connections, of the SDK, and of ZooKeeper sessions.

use super::*;

fn lease() -> LeaseId {
    LeaseId::drawn(7)
}

fn grant() -> Command {
    Command::of_server(CommandAction::GrantWithId {
        lease: lease(),
        period_ms: PERIOD_MS as u32,
        secret: [1; 16],
        client: Some(orana_state::ClientFingerprint([1; 4])),
    })
}

fn revoke() -> Command {
    Command::of_server(CommandAction::Revoke(lease()))
}

fn expire() -> Command {
    Command::of_server(CommandAction::Expire {
        lease: lease(),
        term: 0,
    })
}

fn add(port: u16) -> Command {
    let mut command = register(port, "shared");
    if let CommandAction::Register(registration) = &mut command.action {
        registration.key.client = Some(lease());
        registration.owner = RegistrationOwner::Lease(lease());
    }
    command
}

fn quorum_with(commands: impl IntoIterator<Item = Command>) -> Quorum {
    let mut quorum = Quorum::default();
    for command in commands {
        quorum.request(command, Timestamp::UNIX_EPOCH);
    }
    quorum
}

#[test]
fn an_expired_lease_returns_whole_or_not_at_all() {
    // What the client has done on the side with quorum, at the minority, and the result.
    let cases: [(Option<Command>, Option<Command>, &[&str]); 6] = [
        (None, None, &["shared:1"]),
        (None, Some(add(2)), &["shared:1", "shared:2"]),
        // The member was isolated before it got the response.
        (Some(add(2)), Some(add(2)), &["shared:1", "shared:2"]),
        (Some(add(2)), None, &[]),
        (Some(revoke()), Some(add(2)), &[]),
        (None, Some(revoke()), &[]),
    ];
    for (number, (at_quorum, at_minority, expected)) in cases.into_iter().enumerate() {
        let mut quorum = quorum_with([grant(), add(1)]);
        let mut overlay = quorum.isolate();
        if let Some(command) = at_quorum {
            quorum.request(command, CUT);
        }
        if let Some(command) = at_minority {
            overlay.write(&command, CUT, &[]);
        }
        overlay.renew(lease(), after_cut(2500), &[]);
        quorum.apply(&expire(), after_cut(4000));
        quorum.merge(&overlay, after_cut(4000));
        assert_eq!(listed(&quorum.state), expected, "case {number}");
        assert_eq!(
            quorum.state.lease(lease()).is_some(),
            !expected.is_empty(),
            "case {number}"
        );
    }
}

#[test]
fn a_registration_is_merged_although_its_lease_is_renewed_at_the_quorum_since() {
    let mut quorum = quorum_with([grant(), add(1)]);
    let mut overlay = quorum.isolate();
    overlay.write(&add(2), CUT, &[]);
    review(&mut overlay, after_cut(PERIOD_MS), true);
    quorum.merge(&overlay, after_cut(PERIOD_MS));
    assert_eq!(listed(&quorum.state), ["shared:1", "shared:2"]);
}

#[test]
fn a_zookeeper_session_is_neither_retained_nor_granted_again() {
    let mut quorum = quorum_with([grant()]);
    let mut overlay = quorum.isolate();
    assert!(overlay.renew(lease(), after_cut(2500), &[]));
    assert!(overlay.retained.is_empty());
    quorum.apply(&expire(), after_cut(4000));
    assert!(overlay.plan(&quorum.state, &quorum.actions, after_cut(4000)).is_empty());
}

#[test]
fn each_member_of_a_minority_retains_a_provisional_lease_until_it_ends() {
    let quorum = Quorum::default();
    let mut first = quorum.isolate();
    let mut second = Overlay::new(quorum.state.clone(), State::new_fork_zxid(1000), CUT);
    first.write(&grant(), CUT, &[]);
    second.receive_update(first.update_after(Cursor::default()), &quorum.actions, &[]);
    for overlay in [&mut first, &mut second] {
        assert_eq!(overlay.newly_retained, [lease()]);
        assert!(overlay.take_ended_retained().is_empty());
        review(overlay, after_cut(PERIOD_MS), false);
        assert_eq!(overlay.take_ended_retained(), [lease()]);
    }
}

/// Two minorities. A Nacos client registers at the first, and deregisters at the second one second after the cut.
fn register_and_deregister_apart(quorum: &Quorum, registered_at: Timestamp) -> [Overlay; 2] {
    let mut registration = add(1);
    let CommandAction::Register(Registration { key, .. }) = &mut registration.action else {
        unreachable!("`add` registers");
    };
    key.protocol = ClientProtocol::Nacos;
    let key = key.clone();
    let mut first = quorum.isolate();
    first.write(&grant(), registered_at, &[]);
    first.write(&registration, registered_at, &[]);

    let mut second = Overlay::new(quorum.state.clone(), State::new_fork_zxid(1000), CUT);
    let instance = first.state.client_instance(&key).unwrap();
    let note = Command::of_server(CommandAction::NoteDeregistration(Box::new(instance)));
    second.write(&note, after_cut(1000), &[]);
    [first, second]
}

#[test]
fn a_connection_at_another_minority_ends_if_its_client_has_since_deregistered_here() {
    let cases: [(u64, &[&str]); 2] = [(500, &[]), (1500, &["shared:1"])];
    for (last_heard_ms, expected) in cases {
        let mut quorum = Quorum::default();
        let [mut former, mut current] = register_and_deregister_apart(&quorum, CUT);
        former.renew(lease(), after_cut(last_heard_ms), &[]);
        current.receive_update(former.update_after(Cursor::default()), &quorum.actions, &[]);
        assert_eq!(listed(&current.state), expected, "last heard at {last_heard_ms} ms");
        quorum.merge(&current, after_cut(2000));
        assert_eq!(listed(&quorum.state), expected, "last heard at {last_heard_ms} ms");
    }
}

#[test]
fn a_registration_that_another_minority_has_merged_counts_from_the_time_of_its_client() {
    let cases: [(u64, &[&str]); 2] = [(500, &[]), (1500, &["shared:1"])];
    for (registered_ms, expected) in cases {
        let mut quorum = Quorum::default();
        for overlay in register_and_deregister_apart(&quorum, after_cut(registered_ms)) {
            quorum.merge(&overlay, after_cut(2000));
        }
        assert_eq!(listed(&quorum.state), expected, "registered at {registered_ms} ms");
    }
}

#[test]
fn after_a_snapshot_the_other_members_decide_whether_a_merged_connection_ends() {
    for (registered_ms, stays) in [(500, false), (1500, true)] {
        let mut quorum = Quorum::default();
        let [first, second] = register_and_deregister_apart(&quorum, after_cut(registered_ms));
        quorum.merge(&first, after_cut(2000));

        let endings = second.undecided_endings(&quorum.state, &RecentActions::default(), after_cut(2000));
        let [ending] = &endings[..] else {
            panic!("expected one ending, got {endings:?}");
        };
        assert_eq!(ending.is_superseded(quorum.actions.last(&ending.subject)), stays);
        assert!(ending.is_superseded(None), "if no member knows, the connection stays");
    }
}

#[test]
fn a_merge_notices_a_deregistration_that_overtakes_it() {
    for (registered_ms, expected) in [(500, Some(lease())), (1500, None)] {
        let mut quorum = Quorum::default();
        let [first, second] = register_and_deregister_apart(&quorum, after_cut(registered_ms));
        let steps = first.plan(&quorum.state, &quorum.actions, after_cut(2000));
        let abandoned = |quorum: &Quorum| steps.iter().find_map(|step| step.abandoned_lease(&quorum.actions));
        assert_eq!(abandoned(&quorum), None);
        quorum.merge(&second, after_cut(2000));
        assert_eq!(abandoned(&quorum), expected, "registered at {registered_ms} ms");
    }
}

#[test]
fn a_deregistration_in_the_same_merge_does_not_end_the_rest_of_a_connection() {
    let mut quorum = Quorum::default();
    let [mut first, second] = register_and_deregister_apart(&quorum, CUT);
    for note in second.changes.values() {
        first.write(&note.entry.command, note.entry.at, &[]);
    }
    let steps = first.plan(&quorum.state, &quorum.actions, after_cut(2000));
    quorum.merge(&first, after_cut(2000));
    assert_eq!(listed(&quorum.state), ["shared:1"]);
    assert!(steps.iter().all(|step| step.abandoned_lease(&quorum.actions).is_none()));
}
