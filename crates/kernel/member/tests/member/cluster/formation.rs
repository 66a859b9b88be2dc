//! Members that form or join a cluster, and those that must not.

use std::io::Read;
use std::path::Path;
use std::time::{Duration, Instant};

use orana_member::membership::MemberRole;
use orana_member::{ClusterConfig, MemberHandle, StartProgress};
use orana_state::State;

use super::test_link::TestLinkListener;
use super::{Member, bind, cluster_config, config, eventually, leader_index, runtime, start_all};
use crate::WAIT_LIMIT;

#[test]
fn a_cluster_of_one_grows() {
    let mut members: Vec<_> = (0..3).map(|_| Member::new()).collect();
    let runtime = runtime();
    let directory = members[0].directory.path();
    let alone = runtime.block_on(MemberHandle::start(config(directory), Default::default()));
    runtime.block_on(alone.expect("a member").stop(Duration::from_secs(1)));
    runtime.shutdown_background();
    // The third member learns the address of the first one from the cluster only.
    for (number, known) in [(0, 0), (1, 0), (2, 1)] {
        let mut peers = vec![members[number].address.clone(), members[known].address.clone()];
        peers.dedup();
        let wait = members[number].start(&peers);
        wait(&mut members[number]);
    }
    assert!(members[2].create("/grown").result.is_ok());
    eventually("all members vote", || {
        let known = members[0].handle().members();
        known.len() == 3 && known.iter().all(|(member, _)| member.role != MemberRole::Learner)
    });
}

/// On this test's single thread, the engine runs only when the member waits for something.
#[tokio::test]
async fn a_restored_member_never_looks_for_a_cluster_to_form() {
    let member = Member::new();
    let directory = member.directory.path();
    orana_member::create_data_directory(directory, State::new()).expect("a data directory");
    let listener = TestLinkListener(bind(&member.address).await, member.test_link.clone());
    let cluster = ClusterConfig {
        peer_address: Some(member.address.clone()),
        ..cluster_config(listener, Vec::new())
    };
    let (progress, mut reported) = tokio::sync::watch::channel(StartProgress::default());
    tokio::select! {
        started = MemberHandle::start_member(config(directory), cluster, progress) => {
            started.expect("the member starts");
        }
        Ok(progress) = reported.wait_for(|progress| matches!(progress, StartProgress::WaitingForMembers(_))) => {
            panic!("{}", *progress);
        }
    }
}

/// Returns a stopped member that has received the entry that adds it, which its leader could not commit. Returns
/// `None` if the leader noticed the loss of its quorum first.
fn half_joined_member() -> Option<Member> {
    let members = start_all(2);
    let leader = leader_index(&members);
    let mut joining = Member::new();
    joining.test_link.partition();
    let _never_ready = joining.start(&[members[leader].address.clone(), joining.address.clone()]);
    members[leader].create("/old");
    members[1 - leader].test_link.partition();
    joining.test_link.repair();

    let deadline = Instant::now() + Duration::from_secs(5);
    while !contains_text(joining.directory.path(), &joining.address) {
        if Instant::now() > deadline {
            return None;
        }
        std::thread::sleep(Duration::from_millis(50));
    }
    joining.kill();
    Some(joining)
}

/// Whether a file, or any file below a directory, contains a text near its start. The rest is preallocated space.
fn contains_text(path: &Path, text: &str) -> bool {
    if let Ok(entries) = std::fs::read_dir(path) {
        return entries.flatten().any(|entry| contains_text(&entry.path(), text));
    }
    let mut start = Vec::new();
    let read = std::fs::File::open(path).and_then(|file| file.take(64 * 1024).read_to_end(&mut start));
    read.is_ok() && String::from_utf8_lossy(&start).contains(text)
}

#[test]
fn a_half_joined_member_does_not_take_its_log_into_another_cluster() {
    let member = (0..10)
        .find_map(|_| half_joined_member())
        .expect("a half-joined member");
    let other_cluster = start_all(1);
    let mut wiped = Member::new();
    let with_wiped_peer = vec![wiped.address.clone(), member.address.clone()];
    let _never_ready = wiped.start(&with_wiped_peer);
    for (case, peers) in [
        ("join", vec![other_cluster[0].address.clone(), member.address.clone()]),
        ("form", vec![member.address.clone()]),
        ("form with a wiped peer", with_wiped_peer),
    ] {
        runtime().block_on(async {
            let listener = TestLinkListener(bind(&member.address).await, member.test_link.clone());
            let cluster = cluster_config(listener, peers);
            let (progress, mut reported) = tokio::sync::watch::channel(StartProgress::default());
            let starting = MemberHandle::start_member(config(member.directory.path()), cluster, progress);
            tokio::select! {
                started = tokio::time::timeout(WAIT_LIMIT, starting) => {
                    panic!("{case}: the member does not refuse: {:?}", started.map(|result| result.map(drop)));
                }
                Ok(_) = reported.wait_for(|progress| progress.to_string().contains("holds data of cluster")) => {}
            }
        });
    }
}

#[test]
fn a_member_that_is_started_without_the_others_says_what_is_missing() {
    let mut members = start_all(3);
    members[0].kill();
    let runtime = runtime();
    let alone = runtime.block_on(MemberHandle::start(
        config(members[0].directory.path()),
        Default::default(),
    ));
    let error = alone.map(|_| ()).expect_err("it cannot lead alone").to_string();
    assert!(error.contains("a cluster of 3 members"), "{error}");
}
