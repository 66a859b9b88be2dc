//! Leases whose clients know their ids: those of connections, of the SDK, and of ZooKeeper sessions.

use super::*;

fn lease() -> LeaseId {
    LeaseId::drawn(7)
}

fn grant() -> Command {
    Command::of_server(CommandAction::GrantDrawn {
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

fn majority_with(commands: impl IntoIterator<Item = Command>) -> Majority {
    let mut majority = Majority::default();
    for command in commands {
        majority.request(command, 0);
    }
    majority
}

#[test]
fn an_expired_lease_returns_whole_or_not_at_all() {
    // What the client has done at the majority, at the minority, and the result.
    let cases: [(Option<Command>, Option<Command>, &[&str]); 6] = [
        (None, None, &["shared:1"]),
        (None, Some(add(2)), &["shared:1", "shared:2"]),
        // The member was cut off before it got the answer.
        (Some(add(2)), Some(add(2)), &["shared:1", "shared:2"]),
        (Some(add(2)), None, &[]),
        (Some(revoke()), Some(add(2)), &[]),
        (None, Some(revoke()), &[]),
    ];
    for (number, (at_majority, at_minority, expected)) in cases.into_iter().enumerate() {
        let mut majority = majority_with([grant(), add(1)]);
        let mut overlay = majority.cut_off();
        if let Some(command) = at_majority {
            majority.request(command, CUT);
        }
        if let Some(command) = at_minority {
            overlay.write(&command, CUT, &[]);
        }
        overlay.renew(lease(), CUT + 2500, &[]);
        majority.apply(&expire(), CUT + 4000);
        majority.merge(&overlay, CUT + 4000);
        assert_eq!(listed(&majority.state), expected, "case {number}");
        assert_eq!(
            majority.state.lease(lease()).is_some(),
            !expected.is_empty(),
            "case {number}"
        );
    }
}

#[test]
fn a_registration_is_merged_although_its_lease_is_renewed_at_the_majority_since() {
    let mut majority = majority_with([grant(), add(1)]);
    let mut overlay = majority.cut_off();
    overlay.write(&add(2), CUT, &[]);
    review(&mut overlay, CUT + PERIOD_MS, true);
    majority.merge(&overlay, CUT + PERIOD_MS);
    assert_eq!(listed(&majority.state), ["shared:1", "shared:2"]);
}

#[test]
fn a_zookeeper_session_is_neither_retained_nor_granted_again() {
    let mut majority = majority_with([grant()]);
    let mut overlay = majority.cut_off();
    assert!(overlay.renew(lease(), CUT + 2500, &[]));
    assert!(overlay.retained.is_empty());
    majority.apply(&expire(), CUT + 4000);
    assert!(overlay.plan(&majority.state, &majority.actions, CUT + 4000).is_empty());
}

#[test]
fn each_member_of_a_minority_retains_a_provisional_lease_until_it_ends() {
    let majority = Majority::default();
    let mut first = majority.cut_off();
    let mut second = Overlay::new(majority.state.clone(), Zxid::of_new_fork(1000), CUT);
    first.write(&grant(), CUT, &[]);
    second.receive_update(first.update_after(Cursor::default()), &majority.actions, &[]);
    for overlay in [&mut first, &mut second] {
        assert_eq!(overlay.newly_retained, [lease()]);
        assert!(overlay.take_ended_retained().is_empty());
        review(overlay, CUT + PERIOD_MS, false);
        assert_eq!(overlay.take_ended_retained(), [lease()]);
    }
}
