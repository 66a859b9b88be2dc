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
    let mut second = Overlay::new(quorum.state.clone(), Zxid::of_new_fork(1000), CUT);
    first.write(&grant(), CUT, &[]);
    second.receive_update(first.update_after(Cursor::default()), &quorum.actions, &[]);
    for overlay in [&mut first, &mut second] {
        assert_eq!(overlay.newly_retained, [lease()]);
        assert!(overlay.take_ended_retained().is_empty());
        review(overlay, after_cut(PERIOD_MS), false);
        assert_eq!(overlay.take_ended_retained(), [lease()]);
    }
}

#[test]
fn a_connection_at_another_minority_ends_if_its_client_has_since_deregistered_here() {
    let mut registration = add(1);
    let CommandAction::Register(Registration { key, .. }) = &mut registration.action else {
        unreachable!("`add` registers");
    };
    key.protocol = ClientProtocol::Nacos;
    let key = key.clone();
    let cases: [(u64, &[&str]); 2] = [(500, &[]), (1500, &["shared:1"])];
    for (last_heard_ms, expected) in cases {
        let mut quorum = Quorum::default();
        let mut former = quorum.isolate();
        former.write(&grant(), CUT, &[]);
        former.write(&registration, CUT, &[]);
        former.renew(lease(), after_cut(last_heard_ms), &[]);

        let mut current = Overlay::new(quorum.state.clone(), Zxid::of_new_fork(1000), CUT);
        let instance = former.state.client_instance(&key).unwrap();
        let note = Command::of_server(CommandAction::NoteDeregistration(Box::new(instance)));
        current.write(&note, after_cut(1000), &[]);
        current.receive_update(former.update_after(Cursor::default()), &quorum.actions, &[]);
        assert_eq!(listed(&current.state), expected, "last heard at {last_heard_ms} ms");
        quorum.merge(&current, after_cut(2000));
        assert_eq!(listed(&quorum.state), expected, "last heard at {last_heard_ms} ms");
    }
}
