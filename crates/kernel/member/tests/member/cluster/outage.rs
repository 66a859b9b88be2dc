//! Members without quorum, and members that were removed: which clients can read, and which ones are told
//! to try other members.

use orana_member::membership::{ChangeError, MemberAddresses};
use orana_member::peer::{ConnectionPurpose, MemberId, PROTOCOL_VERSION, PeerConnection, PeerHello, TcpTransport};
use orana_member::{MemberError, TrackedConnection};
use orana_state::RejectionReason;

use super::*;

/// Counts how often the client was told to try another member.
#[derive(Default)]
struct Client(AtomicUsize);

impl LeaseHolder for Client {
    fn revoked(&self, _wakeups: &mut PendingWakeups) {}
    fn replaced(&self) {}
    fn isolated(&self) {
        self.0.fetch_add(1, Ordering::Relaxed);
    }
}

impl Client {
    /// A client with a new lease at this member.
    fn connect(member: &Member, period: Duration) -> Arc<Client> {
        Client::attach(member, member.lease(period))
    }

    fn attach(member: &Member, lease: LeaseId) -> Arc<Client> {
        let client: Arc<Client> = Arc::default();
        let holder: Arc<dyn LeaseHolder> = client.clone();
        let deadline = member.handle().lease_deadline(lease).expect("a deadline");
        deadline.attach(Arc::downgrade(&holder));
        client
    }

    fn disconnects(&self) -> usize {
        self.0.load(Ordering::Relaxed)
    }
}

fn addresses(members: &[Member]) -> Vec<String> {
    members.iter().map(|member| member.address.clone()).collect()
}

#[test]
fn a_member_that_starts_without_quorum_serves_reads_from_its_disk() {
    let mut members = start_all(3);
    let peers = addresses(&members);
    assert!(members[0].create("/kept").result.is_ok());
    eventually("all members have the write", || {
        members.iter().all(|member| member.has("/kept"))
    });
    // An idle member writes down the last committed entry after a second.
    std::thread::sleep(Duration::from_millis(2_500));
    members.iter_mut().for_each(Member::kill);
    let wait = members[0].start(&peers);
    wait(&mut members[0]);
    assert!(members[0].has("/kept"));
    assert!(matches!(
        members[0].handle().check_writable(),
        Err(MemberError::NoQuorum)
    ));
    let wait = members[1].start(&peers);
    wait(&mut members[1]);
    assert!(members[0].create("/more").result.is_ok());
}

#[test]
fn a_new_client_has_its_lease_before_there_is_a_quorum() {
    let mut members = start_all(3);
    let peers = addresses(&members);
    members[1].kill();
    members[2].kill();
    let lease = LeaseId::drawn(5);
    let grant = Command {
        issuer: None,
        identities: Arc::from([]),
        received_at: None,
        payer: None,
        action: CommandAction::GrantWithId {
            lease,
            period_ms: 4000,
            secret: [5; 16],
            client: None,
        },
    };
    let handle = members[0].handle().clone();
    let granted = runtime_of(&members[0]).spawn(async move { handle.propose(grant).await });
    eventually("the lease can be used", || {
        let deadline = members[0].handle().lease_deadline(lease);
        deadline.is_some_and(|deadline| deadline.unwritten_secret() == Some([5; 16]))
    });
    let is_written = |member: &Member| member.handle().read(|state| state.lease(lease).is_some());
    assert!(!is_written(&members[0]));
    let wait = members[1].start(&peers);
    wait(&mut members[1]);
    eventually("both members know the lease", || members[..2].iter().all(is_written));
    let outcome = runtime_of(&members[0]).block_on(granted).expect("an outcome");
    assert_eq!(outcome.expect("a lease").result, Ok(CommandEffect::Granted(lease)));
    let deadline = members[0].handle().lease_deadline(lease).expect("a deadline");
    assert_eq!(deadline.unwritten_secret(), None);
}

/// Counts how often the member closes a connection with this lease period.
fn track(member: &Member, name: &str, period: Duration) -> (TrackedConnection, Arc<Client>) {
    let client = Arc::<Client>::default();
    let closed = client.clone();
    let tracked = member
        .handle()
        .track_connection(name, Some(period), None, move || closed.isolated());
    (tracked, client)
}

#[test]
fn clients_leave_an_isolated_member_in_time_for_their_lease() {
    let members = start_all(3);
    let cut = members.iter().find(|member| !member.is_leader()).expect("a follower");
    let (_short_connection, short) = track(cut, "short", Duration::from_secs(6));
    let (_long_connection, long) = track(cut, "long", Duration::from_secs(600));
    let since = Instant::now();
    cut.test_link.partition();
    eventually("the client with the short lease tries another member", || {
        short.disconnects() == 1
    });
    assert!(since.elapsed() >= Duration::from_secs(2), "an election takes less");
    let (_next_connection, returned) = track(cut, "short", Duration::from_secs(6));
    eventually("the other client tries another member", || long.disconnects() == 1);
    eventually("a client that comes back is shed again", || returned.disconnects() == 1);
}

#[test]
fn a_member_that_has_lost_its_quorum_rejects_writes_and_every_second_poll() {
    let members = start_all(3);
    let cut = members.iter().find(|member| !member.is_leader()).expect("a follower");
    let lease = cut.lease(Duration::from_secs(600));
    cut.test_link.partition();
    eventually("the majority is lost", || cut.handle().has_lost_quorum());
    let revoke = Command::of_server(CommandAction::Revoke(lease));
    let rejected = runtime_of(cut).block_on(cut.handle().propose(revoke));
    assert!(matches!(rejected, Err(MemberError::NoQuorum)), "{rejected:?}");
    let poll = || cut.handle().admit_poll("client");
    eventually("the client is shed", || poll().is_err());
    assert!(poll().is_ok() && poll().is_err());

    cut.test_link.repair();
    eventually("the member has contact again", || cut.handle().has_quorum());
    cut.lease(Duration::from_secs(600));
    assert!(
        cut.handle().lease_deadline(lease).is_some(),
        "the refused write has appeared"
    );
}

#[test]
fn a_write_that_failed_at_an_isolated_member_does_not_undo_a_later_one() {
    let members = start_all(3);
    assert!(members[0].create("/config").result.is_ok());
    let set = |content: &str| {
        CommandAction::Write(WriteOp::SetData {
            path: "/config".into(),
            data: Some(content.into()),
            version: -1,
        })
    };
    for (role, distance) in [("follower", 1), ("leader", 0)] {
        let index = (leader_index(&members) + distance) % 3;
        let (isolated, connected) = (&members[index], &members[(index + 1) % 3]);
        isolated.test_link.partition();
        let failed = runtime_of(isolated).block_on(isolated.handle().propose(Command::of_server(set("2"))));
        assert!(failed.is_err());
        for content in ["2", "3"] {
            assert!(connected.propose(None, set(content)).result.is_ok());
        }

        isolated.test_link.repair();
        eventually("the member has quorum again", || isolated.handle().has_stable_quorum());
        // The batches of a member are applied in order, so nothing older is in flight after this write.
        assert!(isolated.create(&format!("/{role}")).result.is_ok());
        let content = isolated
            .handle()
            .read(|state| Some(state.node("/config")?.data()?.to_vec()));
        assert_eq!(content, Some(b"3".to_vec()), "at an isolated {role}");
    }
}

#[test]
fn a_removed_member_serves_no_clients_and_says_so_after_a_restart() {
    let mut members = start_all(3);
    let peers = addresses(&members);
    let removed = members
        .iter()
        .position(|member| !member.is_leader())
        .expect("a follower");
    let client = Client::connect(&members[removed], Duration::from_secs(30));
    let id = members[removed].handle().status().member;
    let leader = &members[leader_index(&members)];
    let change = leader.handle().change_members(ChangeRequest::Remove(id));
    runtime_of(leader).block_on(change).expect("the member is removed");
    let explains = |member: &Member| {
        let removal = member.handle().removal();
        removal.is_some_and(|text| text.contains("was removed from cluster"))
    };
    eventually("the member knows that it was removed", || explains(&members[removed]));
    eventually("the client tries another member", || client.disconnects() > 0);
    assert!(matches!(
        members[removed].handle().check_writable(),
        Err(MemberError::Removed(_))
    ));
    for others_run in [true, false] {
        members[removed].kill();
        if !others_run {
            members.iter_mut().for_each(Member::kill);
        }
        let wait = members[removed].start(&peers);
        wait(&mut members[removed]);
        assert!(explains(&members[removed]));
    }
}

#[test]
fn leaders_are_removed_and_an_empty_member_joins_although_they_are_first_in_its_list() {
    let mut members = start_all(4);
    let mut peers = Vec::new();
    let is_removed = |member: &Member| member.handle().removal().is_some();
    for _ in 0..2 {
        let find_leader = || members.iter().find(|one| one.is_leader() && !is_removed(one));
        let mut leader = None;
        eventually("a leader reaches all members", || {
            leader = find_leader().filter(|one| one.handle().members().iter().all(|(other, _)| other.is_reachable));
            leader.is_some()
        });
        let leader = leader.expect("a leader");
        let change = ChangeRequest::Remove(leader.handle().status().member);
        let removal = runtime_of(leader).block_on(leader.handle().change_members(change));
        removal.expect("the leader is removed");
        eventually("the member knows that it was removed", || is_removed(leader));
        peers.push(leader.address.clone());
    }
    members.push(Member::new());
    let others: Vec<_> = addresses(&members)
        .into_iter()
        .filter(|one| !peers.contains(one))
        .collect();
    peers.extend(others);
    let wait = members[4].start(&peers);
    wait(&mut members[4]);
    assert!(members[4].create("/joined").result.is_ok());
}

#[test]
fn a_member_announces_a_new_address_that_it_cannot_reach_at_first() {
    let mut members = start_all(3);
    members[2].kill();
    let elsewhere = Member::new();
    members[2].address.clone_from(&elsewhere.address);
    let peers = addresses(&members);
    members[2].test_link.partition();
    let wait = members[2].start(&peers);
    // Without quorum, the start takes three seconds. Then the first attempt to connect times out.
    wait(&mut members[2]);
    std::thread::sleep(Duration::from_secs(3));
    members[2].test_link.repair();
    eventually("the member has contact", || members[2].handle().has_quorum());
    assert!(members[2].create("/moved").result.is_ok());
}

#[test]
fn a_member_with_a_full_disk_does_not_lead() {
    let mut members: Vec<_> = (0..3).map(|_| Member::new()).collect();
    members[0].disk_reserve = u64::MAX / 4;
    members[1].disk_reserve = u64::MAX / 4;
    let peers = addresses(&members);
    let started: Vec<_> = members.iter_mut().map(|member| member.start(&peers)).collect();
    for (member, wait) in members.iter_mut().zip(started) {
        wait(member);
    }
    eventually("the member with free space leads", || members[2].is_leader());
    assert!(members[2].create("/written").result.is_ok());
    let full = members[0].handle().status().member;
    let change = members[2].handle().change_members(ChangeRequest::Transfer(full));
    let rejected = runtime_of(&members[2]).block_on(change).expect_err("a full disk");
    assert_eq!(rejected, ChangeError::LowDiskSpace(full));
    eventually("the others read", || {
        members.iter().all(|member| member.has("/written"))
    });
}

#[test]
fn a_session_of_a_removed_member_continues_at_the_only_one_that_remains() {
    let members = start_all(2);
    let leader = &members[leader_index(&members)];
    let removed = members.iter().find(|member| !member.is_leader()).expect("a follower");
    let lease = leader.lease(Duration::from_secs(60));
    eventually("the other member knows the lease", || {
        removed.handle().lease_deadline(lease).is_some()
    });
    let _first = Client::attach(removed, lease);
    removed.handle().claim_lease(lease);
    let attachments = || leader.handle().read(|state| state.attachments(lease));
    eventually("the client has moved", || attachments() == 1);
    let change = ChangeRequest::Remove(removed.handle().status().member);
    runtime_of(leader)
        .block_on(leader.handle().change_members(change))
        .expect("the member is removed");
    eventually("one member remains", || !leader.handle().has_other_members());
    let write = || {
        leader
            .propose(Some(lease), create("/session", NodeLifetime::Ephemeral))
            .result
    };
    assert_eq!(write(), Err(RejectionReason::LeaseMoved));
    let _second = Client::attach(leader, lease);
    leader.handle().claim_lease(lease);
    eventually("the client has moved back", || attachments() == 2);
    assert!(write().is_ok());
}

#[test]
fn an_address_of_another_cluster_does_not_exclude_a_member() {
    let mut members = start_all(3);
    let stranger = start_all(1);
    let mut peers = addresses(&members);
    peers.extend(addresses(&stranger));
    members.iter_mut().for_each(Member::kill);
    let started: Vec<_> = members.iter_mut().map(|member| member.start(&peers)).collect();
    for (member, wait) in members.iter_mut().zip(started) {
        wait(member);
    }
    members[1].kill();
    members[2].kill();
    std::thread::sleep(Duration::from_secs(3));
    eventually("the majority is lost", || !members[0].handle().has_quorum());
    assert_eq!(members[0].handle().removal(), None);
}

#[test]
fn a_learner_without_data_cannot_vote() {
    /// The number of the method in the peer protocol.
    const JOIN: u8 = 11;
    let members = start_all(3);
    let leader = &members[leader_index(&members)];
    let learner = MemberId(7);
    let hello = PeerHello {
        protocol: PROTOCOL_VERSION,
        log_format: orana_state::log_format::LATEST,
        used_log_format: orana_state::log_format::LATEST,
        cluster: None,
        member: learner,
        incarnation: 1,
        binary_version: "test".to_owned(),
        purpose: Some(ConnectionPurpose::Control),
    };
    let addresses = MemberAddresses {
        peer: "127.0.0.1:1".to_owned(),
        client: None,
    };
    let rejected = runtime_of(leader).block_on(async {
        let limit = WAIT_LIMIT;
        let connection = PeerConnection::open(&TcpTransport, &leader.address, &hello, limit).await;
        let request = postcard::to_vec(&(learner, addresses)).expect("a request");
        let joined = connection.expect("a connection").call(JOIN, request, limit).await;
        let joined: Result<(), ChangeError> = postcard::from_bytes(&joined.expect("a response")).expect("a result");
        joined.expect("the learner is added");
        leader.handle().change_members(ChangeRequest::Promote(learner)).await
    });
    let rejected = rejected.expect_err("it would delay all writes");
    assert!(matches!(rejected, ChangeError::MissingData(_)), "{rejected}");
}

#[test]
fn a_change_of_voters_is_completed_if_its_caller_gives_up() {
    // No learner joins here, because its promotion would look like the start of the change under test.
    let members = start_all(4);
    let leader = &members[leader_index(&members)];
    eventually("all four members vote", || {
        let known = leader.handle().members();
        let voters = known.iter().filter(|(one, _)| one.role != MemberRole::Learner);
        voters.count() == 4 && !leader.handle().is_changing_members()
    });
    let removed = members.iter().find(|member| !member.is_leader()).expect("a follower");
    let removed = removed.handle().status().member;
    let handle = leader.handle().clone();
    let changing = runtime_of(leader).spawn(async move {
        // Rejected until the leader has heard from all members.
        while handle.change_members(ChangeRequest::Remove(removed)).await.is_err() {}
    });
    while !leader.handle().is_changing_members() && !changing.is_finished() {
        std::thread::yield_now();
    }
    changing.abort();
    eventually("three members remain", || {
        let known = leader.handle().members();
        let is_removed = known.iter().all(|(one, _)| one.member != removed);
        !leader.handle().is_changing_members() && known.len() == 3 && is_removed
    });
}
