//! Members that notice that their own state or disk is not like the others'.

use std::fs;
use std::path::Path;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use orana_member::StateCheck;
use orana_member::membership::{ChangeError, ChangeRequest};
use orana_state::State;

use super::{Member, eventually, leader_index, runtime_of, start_all};

fn addresses(members: &[Member]) -> Vec<String> {
    members.iter().map(|member| member.address.clone()).collect()
}

/// A member counts as serving once its protocol adapters exist.
fn serve(member: &Member) {
    member.handle().set_connection_counter(|| 0);
}

fn restart(member: &mut Member, peers: &[String]) {
    member.kill();
    let started = member.start(peers);
    started(member);
    serve(member);
}

fn ensure_sheds(member: &Member) {
    let is_closed = Arc::new(AtomicBool::new(false));
    let closed = is_closed.clone();
    let close = move || closed.store(true, Ordering::Relaxed);
    let _connection = member.handle().track_connection("client", None, None, close);
    eventually("the client is shed", || is_closed.load(Ordering::Relaxed));
    assert!(member.handle().reason_not_ready().is_some());
}

fn copy_directory(from: &Path, to: &Path) {
    fs::create_dir_all(to).expect("a directory");
    for entry in fs::read_dir(from).expect("a listing").flatten() {
        let target = to.join(entry.file_name());
        if entry.path().is_dir() {
            copy_directory(&entry.path(), &target);
        } else {
            fs::copy(entry.path(), target).expect("a copy");
        }
    }
}

#[test]
fn an_outvoted_member_sheds_its_clients_and_does_not_lead_until_it_is_resynced() {
    let mut members = start_all(3);
    members.iter().for_each(serve);
    let peers = addresses(&members);
    let leader = leader_index(&members);
    let diverged = (leader + 1) % 3;
    members[leader].create("/skipped");
    // Only this member skips the first command of each entry so far.
    let positions = (1..=members[leader].handle().status().last_log).map(|entry| {
        let check = (entry * 1000 + 1) % 9973;
        format!("{entry}.1.{check:04}\n")
    });
    let skipped = members[diverged].directory.path().join("skipped-commands");
    fs::write(&skipped, positions.collect::<String>()).expect("a file");
    restart(&mut members[diverged], &peers);

    let check_of = |member: &Member| member.handle().status().state_check;
    eventually("the member is outvoted", || {
        check_of(&members[diverged]) == StateCheck::Outvoted
    });
    eventually("the others agree", || check_of(&members[leader]) == StateCheck::Matches);
    ensure_sheds(&members[diverged]);
    let id = members[diverged].handle().status().member;
    let transfer = members[leader].handle().change_members(ChangeRequest::Transfer(id));
    assert_eq!(
        runtime_of(&members[leader]).block_on(transfer),
        Err(ChangeError::Diverged(id))
    );

    // It still votes, so the third member can lead.
    let third = (leader + 2) % 3;
    members[leader].kill();
    assert!(members[third].create("/without-the-leader").result.is_ok());
    eventually("the healthy member leads", || members[third].is_leader());
    restart(&mut members[leader], &peers);

    eventually("the resync is accepted", || {
        let resync = members[third].handle().resync_member(id);
        runtime_of(&members[third]).block_on(resync).is_ok()
    });
    fs::remove_file(skipped).expect("the file exists");
    restart(&mut members[diverged], &peers);
    eventually("the member agrees", || {
        check_of(&members[diverged]) == StateCheck::Matches
    });
    assert!(members[diverged].has("/skipped"));
    eventually("the member votes again and is ready", || {
        members[diverged].handle().reason_not_ready().is_none()
    });
}

#[test]
fn a_member_with_a_full_disk_sheds_its_clients_while_another_one_can_write() {
    let mut members = start_all(3);
    members.iter().for_each(serve);
    let peers = addresses(&members);
    members[0].disk_reserve = u64::MAX / 2;
    restart(&mut members[0], &peers);
    ensure_sheds(&members[0]);

    members[1].kill();
    members[2].kill();
    eventually("the last member is ready", || {
        members[0].handle().reason_not_ready().is_none()
    });
}

#[test]
fn a_follower_with_an_older_copy_of_its_disk_catches_up() {
    let mut members = start_all(3);
    let peers = addresses(&members);
    let leader = leader_index(&members);
    let follower = (leader + 1) % 3;
    members[follower].create("/before");
    members[follower].kill();
    let copy = tempfile::tempdir().expect("a directory");
    copy_directory(members[follower].directory.path(), copy.path());
    restart(&mut members[follower], &peers);
    for number in 0..5 {
        members[follower].create(&format!("/after-{number}"));
    }

    members[follower].kill();
    members[follower].directory = copy;
    restart(&mut members[follower], &peers);
    assert!(members[follower].has("/after-4"));
    eventually("both have the same state", || {
        members[follower].handle().read(State::digest) == members[leader].handle().read(State::digest)
    });
}
