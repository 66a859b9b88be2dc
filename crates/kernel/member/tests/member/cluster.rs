//! Clusters of three members, each with its own store, engine and runtime, connected over TCP. Dropping a
//! runtime has the same effect on the others as the end of a process.

mod formation;
mod health;
mod outage;
mod test_link;

use std::net::SocketAddr;
use std::path::Path;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering};
use std::time::{Duration, Instant};

use orana_member::membership::{ChangeRequest, MemberRole};
use orana_member::{ClusterConfig, LeaseHolder, MemberConfig, MemberHandle, PendingWakeups};
use orana_state::{
    AclEntry, Command, CommandAction, CommandEffect, CommandOutcome, LeaseId, NodeLifetime, State, WriteOp, log_format,
};
use tempfile::TempDir;
use tokio::net::{TcpListener, TcpSocket};
use tokio::runtime::Runtime;

use self::test_link::{TestLink, TestLinkListener};
use crate::WAIT_LIMIT;

struct Member {
    directory: TempDir,
    address: String,
    /// Bound but not listening. While the member is down, its port refuses connections and no other test can get it.
    _reservation: TcpSocket,
    test_link: TestLink,
    disk_reserve: u64,
    /// Lets the member pose as another version from its next start on.
    claimed_log_format: Option<u32>,
    runtime: Option<Runtime>,
    handle: Option<MemberHandle>,
}

fn config(dir: &Path) -> MemberConfig {
    MemberConfig {
        snapshot_log_entries: 30,
        write_timeout: WAIT_LIMIT,
        reap_interval: Duration::from_secs(1),
        ..MemberConfig::new(dir)
    }
}

fn cluster_config(listener: TestLinkListener, peers: Vec<String>) -> ClusterConfig {
    let test_link = listener.1.clone();
    ClusterConfig {
        fingerprint: Default::default(),
        may_start_without_quorum: false,
        listen: Box::new(|| Ok(Box::new(listener))),
        transport: Arc::new(test_link),
        peers,
        join: None,
        peer_address: None,
        client_address: None,
        claimed_log_format: None,
    }
}

fn create(path: &str, lifetime: NodeLifetime) -> CommandAction {
    CommandAction::Write(WriteOp::Create {
        path: path.into(),
        data: None,
        acl: vec![AclEntry::open()],
        lifetime,
        sequential: false,
    })
}

fn runtime() -> Runtime {
    let mut builder = tokio::runtime::Builder::new_multi_thread();
    builder.worker_threads(2).enable_all().build().expect("a runtime")
}

/// The port of a lost member is free after a moment.
async fn bind(address: &str) -> TcpListener {
    let deadline = Instant::now() + WAIT_LIMIT;
    loop {
        match TcpListener::bind(address).await {
            Ok(listener) => return listener,
            Err(error) => assert!(Instant::now() < deadline, "{error}"),
        }
        tokio::time::sleep(Duration::from_millis(10)).await;
    }
}

impl Member {
    fn new() -> Member {
        let reservation = TcpSocket::new_v4().expect("a socket");
        reservation.set_reuseaddr(true).expect("a socket option");
        reservation.bind(SocketAddr::from(([127, 0, 0, 1], 0))).expect("a port");
        Member {
            directory: tempfile::tempdir().expect("a directory"),
            address: reservation.local_addr().expect("an address").to_string(),
            _reservation: reservation,
            test_link: TestLink::default(),
            disk_reserve: 0,
            claimed_log_format: None,
            runtime: None,
            handle: None,
        }
    }

    /// Starts the member in the background. `wait` returns when it is ready.
    fn start(&mut self, peers: &[String]) -> impl FnOnce(&mut Member) + use<> {
        let runtime = runtime();
        let (config, address, peers) = (config(self.directory.path()), self.address.clone(), peers.to_vec());
        let (test_link, disk_reserve) = (self.test_link.clone(), self.disk_reserve);
        let config = MemberConfig { disk_reserve, ..config };
        let claimed_log_format = self.claimed_log_format;
        let starting = runtime.spawn(async move {
            let listener = TestLinkListener(bind(&address).await, test_link);
            let cluster = ClusterConfig {
                claimed_log_format,
                ..cluster_config(listener, peers)
            };
            MemberHandle::start_member(config, cluster, Default::default())
                .await
                .expect("the member starts")
        });
        self.runtime = Some(runtime);
        move |member| {
            let runtime = member.runtime.as_ref().expect("a runtime");
            let started = runtime.block_on(async { tokio::time::timeout(WAIT_LIMIT, starting).await });
            member.handle = Some(started.expect("the cluster forms").expect("the member starts"));
        }
    }

    fn kill(&mut self) {
        // The runtime ends first. A dropped member could say goodbye, which a killed process does not.
        if let Some(runtime) = self.runtime.take() {
            runtime.shutdown_timeout(WAIT_LIMIT);
        }
        self.handle = None;
    }

    fn handle(&self) -> &MemberHandle {
        self.handle.as_ref().expect("the member runs")
    }

    fn create(&self, path: &str) -> CommandOutcome {
        self.propose(None, create(path, NodeLifetime::Persistent))
    }

    fn propose(&self, issuer: Option<LeaseId>, action: CommandAction) -> CommandOutcome {
        let command = Command {
            issuer,
            identities: Arc::from([]),
            received_at: None,
            payer: None,
            action,
        };
        let runtime = self.runtime.as_ref().expect("the member runs");
        let proposed =
            runtime.block_on(async { tokio::time::timeout(WAIT_LIMIT, self.handle().propose(command)).await });
        proposed.expect("a write in time").expect("a write")
    }

    fn lease(&self, period: Duration) -> LeaseId {
        let grant = CommandAction::Grant {
            period_ms: period.as_millis() as u32,
            secret: [1; 16],
            client: None,
        };
        match self.propose(None, grant).result {
            Ok(CommandEffect::Granted(lease)) => lease,
            other => panic!("{other:?}"),
        }
    }

    fn has(&self, path: &str) -> bool {
        self.handle().read(|state| state.node(path).is_some())
    }

    fn is_leader(&self) -> bool {
        self.handle
            .as_ref()
            .is_some_and(|handle| handle.status().role == "leader")
    }
}

fn start_all(count: usize) -> Vec<Member> {
    let mut members: Vec<_> = (0..count).map(|_| Member::new()).collect();
    let peers: Vec<_> = members.iter().map(|member| member.address.clone()).collect();
    let started: Vec<_> = members.iter_mut().map(|member| member.start(&peers)).collect();
    for (member, wait) in members.iter_mut().zip(started) {
        wait(member);
    }
    members
}

fn eventually(what: &str, mut check: impl FnMut() -> bool) {
    let deadline = Instant::now() + WAIT_LIMIT;
    while !check() {
        assert!(Instant::now() < deadline, "did not happen: {what}");
        std::thread::sleep(Duration::from_millis(5));
    }
}

fn runtime_of(member: &Member) -> &Runtime {
    member.runtime.as_ref().expect("the member runs")
}

/// Waits until a member leads. On a busy host, there can be an election at any time.
fn leader_index(members: &[Member]) -> usize {
    let mut leader = None;
    eventually("a member leads", || {
        leader = members.iter().position(Member::is_leader);
        leader.is_some()
    });
    leader.expect("a leader")
}

#[test]
fn writes_through_every_member_reach_all_members() {
    let members = start_all(3);
    for (number, member) in members.iter().enumerate() {
        assert!(member.create(&format!("/m{number}")).result.is_ok());
        assert!(
            member
                .handle()
                .read(|state| state.node(&format!("/m{number}")).is_some())
        );
    }
    eventually("all members have the same state", || {
        let digests: Vec<_> = members
            .iter()
            .map(|member| member.handle().read(State::digest))
            .collect();
        digests.iter().all(|digest| *digest == digests[0])
    });
    let roles: Vec<_> = members[0]
        .handle()
        .members()
        .iter()
        .map(|(member, _)| member.role)
        .collect();
    assert_eq!(roles.len(), 3);
    assert!(!roles.contains(&MemberRole::Learner));
}

#[test]
fn the_last_member_does_not_wait_for_a_successor() {
    let mut members = start_all(3);
    let leader = leader_index(&members);
    members[(leader + 1) % 3].kill();
    members[(leader + 2) % 3].kill();
    let last = &members[leader];
    eventually("the leader misses both members", || {
        let report = runtime_of(last).block_on(last.handle().cluster_report());
        report.members.iter().filter(|member| member.version.is_none()).count() == 2
    });
    let handed_over = runtime_of(last).block_on(async {
        let hand_over = last.handle().hand_over(Duration::from_secs(3600));
        tokio::time::timeout(Duration::from_secs(60), hand_over).await
    });
    assert!(handed_over.is_ok());
}

#[test]
fn a_rolling_upgrade_activates_the_newest_log_format_that_all_members_support() {
    /// Several maintenance rounds, in each of which the leader could activate a format.
    const SETTLE_TIME: Duration = Duration::from_millis(1500);
    let mut members = start_all(3);
    let peers: Vec<String> = members.iter().map(|member| member.address.clone()).collect();
    let upgrade = |member: &mut Member, format: u32| {
        member.kill();
        member.claimed_log_format = Some(format);
        let started = member.start(&peers);
        started(member);
    };
    let active_format = |member: &Member| member.handle().read(State::log_format);
    let current = log_format::LATEST;

    upgrade(&mut members[0], current + 2);
    upgrade(&mut members[1], current + 2);
    assert!(members[0].create("/mixed-versions").result.is_ok());
    std::thread::sleep(SETTLE_TIME);
    assert_eq!(active_format(&members[0]), current, "one member is not upgraded");

    members[2].kill();
    assert!(members[0].create("/one-member-down").result.is_ok());
    std::thread::sleep(SETTLE_TIME);
    assert_eq!(active_format(&members[0]), current, "the old version could return");

    upgrade(&mut members[2], current + 1);
    eventually("the common format is active", || {
        members.iter().all(|member| active_format(member) == current + 1)
    });
}

#[test]
fn writes_continue_when_the_leader_is_lost() {
    let mut members = start_all(3);
    let leader = leader_index(&members);
    // Writers at the other members, each with one write at a time.
    let stop = AtomicBool::new(false);
    let written: [AtomicUsize; 3] = Default::default();
    std::thread::scope(|scope| {
        let mut lost = None;
        for (number, member) in members.iter_mut().enumerate() {
            if number == leader {
                lost = Some(member);
                continue;
            }
            let (member, stop, written) = (&*member, &stop, &written[number]);
            scope.spawn(move || {
                while !stop.load(Ordering::Relaxed) {
                    let count = written.load(Ordering::Relaxed);
                    assert!(member.create(&format!("/w{number}-{count}")).result.is_ok());
                    written.fetch_add(1, Ordering::Relaxed);
                }
            });
        }
        let wait_for_more_writes = || {
            for count in [1, 2].map(|step| &written[(leader + step) % 3]) {
                let before = count.load(Ordering::Relaxed);
                eventually("the writer continues", || count.load(Ordering::Relaxed) > before + 10);
            }
        };
        wait_for_more_writes();
        lost.expect("the leader").kill();
        wait_for_more_writes();
        stop.store(true, Ordering::Relaxed);
    });
    let writes = |member: &Member| member.handle().read(|state| state.stats().nodes);
    let survivors: Vec<_> = members.iter().filter(|member| member.handle.is_some()).collect();
    eventually("both survivors have all writes", || {
        writes(survivors[0]) == writes(survivors[1])
    });
}

#[test]
fn a_lease_lives_while_any_member_renews_it() {
    let members = start_all(3);
    let follower = members.iter().find(|member| !member.is_leader()).expect("a follower");
    // The silent lease is the longer one, so the other one would end first without its renewals.
    let renewed = follower.lease(Duration::from_secs(3));
    let created = follower.propose(Some(renewed), create("/renewed", NodeLifetime::Ephemeral));
    assert!(created.result.is_ok());
    assert!(
        follower
            .handle()
            .renew_lease(renewed, Instant::now())
            .expect("a quorum")
    );
    let silent = follower.lease(Duration::from_secs(4));
    let created = follower.propose(Some(silent), create("/silent", NodeLifetime::Ephemeral));
    assert!(created.result.is_ok());
    eventually("the silent lease ends at the follower", || {
        assert!(
            follower
                .handle()
                .renew_lease(renewed, Instant::now())
                .expect("a quorum")
        );
        !follower.has("/silent")
    });
    for member in &members {
        eventually("the silent lease ends", || !member.has("/silent"));
        assert!(member.has("/renewed"));
    }
}

#[test]
fn no_lease_expires_while_a_follower_is_overloaded() {
    let members = start_all(3);
    let follower = members.iter().find(|member| !member.is_leader()).expect("a follower");
    follower.handle().note_overload(Instant::now());
    let silent = follower.lease(Duration::from_secs(2));
    let created = follower.propose(Some(silent), create("/silent", NodeLifetime::Ephemeral));
    assert!(created.result.is_ok());

    for _ in 0..50 {
        follower.handle().note_overload(Instant::now());
        std::thread::sleep(Duration::from_millis(100));
    }

    assert!(follower.has("/silent"));
    eventually("the lease expires after the overload", || !follower.has("/silent"));
}

#[test]
fn acknowledged_writes_survive_the_end_of_all_members_and_a_returned_member_catches_up() {
    let mut members = start_all(3);
    let peers: Vec<_> = members.iter().map(|member| member.address.clone()).collect();
    for number in 0..20 {
        assert!(members[number % 3].create(&format!("/n{number}")).result.is_ok());
    }
    members.iter_mut().for_each(Member::kill);
    let started: Vec<_> = members.iter_mut().take(2).map(|member| member.start(&peers)).collect();
    for (member, wait) in members.iter_mut().zip(started) {
        wait(member);
        assert!((0..20).all(|number| member.has(&format!("/n{number}"))));
    }
    assert!(members[0].create("/two").result.is_ok());
    let wait = members[2].start(&peers);
    wait(&mut members[2]);
    eventually("the third member has the write that it missed", || {
        members[2].has("/two")
    });
}

#[test]
fn a_member_with_an_empty_disk_takes_its_old_place() {
    wipe_and_return(|address| address.to_owned());
}

#[test]
fn a_wiped_member_finds_its_place_under_another_name() {
    wipe_and_return(|address| address.replace("127.0.0.1", "localhost"));
}

/// `rename` returns the new spelling of an address.
fn wipe_and_return(rename: fn(&str) -> String) {
    let mut members = start_all(3);
    let peers: Vec<_> = members.iter().map(|member| rename(&member.address)).collect();
    assert!(members[0].create("/kept").result.is_ok());
    let wiped = members
        .iter()
        .position(|member| !member.is_leader())
        .expect("a follower");
    members[wiped].kill();
    members[wiped].directory = tempfile::tempdir().expect("a directory");
    let wait = members[wiped].start(&peers);
    wait(&mut members[wiped]);
    eventually("the member has the data", || members[wiped].has("/kept"));
    let leader = &members[leader_index(&members)];
    eventually("three voters, without the lost identity", || {
        let known = leader.handle().members();
        known.len() == 3 && known.iter().all(|(member, _)| member.role != MemberRole::Learner)
    });
}

#[test]
fn a_returned_member_follows_a_leader_that_it_has_never_seen() {
    let mut members = start_all(3);
    let mut peers: Vec<_> = members.iter().map(|member| member.address.clone()).collect();
    let absent = members
        .iter()
        .position(|member| !member.is_leader())
        .expect("a follower");
    members[absent].kill();
    members.push(Member::new());
    let address = members[3].address.clone();
    peers.push(address.clone());
    let wait = members[3].start(&peers);
    wait(&mut members[3]);
    let leader = &members[leader_index(&members)];
    let mut added = None;
    eventually("the new member votes", || {
        let known = leader.handle().members();
        let voter = known
            .into_iter()
            .find(|(member, at)| at.peer == address && member.role != MemberRole::Learner);
        added = voter.map(|(member, _)| member.member);
        added.is_some()
    });
    let transfer = ChangeRequest::Transfer(added.expect("the new member"));
    let runtime = leader.runtime.as_ref().expect("a runtime");
    runtime
        .block_on(leader.handle().change_members(transfer))
        .expect("a change of the leader");
    eventually("the new member leads", || members[3].is_leader());
    assert!(members[3].create("/new").result.is_ok());
    let wait = members[absent].start(&peers);
    wait(&mut members[absent]);
    assert!(members[absent].has("/new"));
}

#[test]
fn without_quorum_reads_continue_and_writes_return_with_it() {
    let mut members = start_all(3);
    let lease = members[0].lease(Duration::from_secs(3));
    assert!(
        members[0]
            .propose(Some(lease), create("/lease", NodeLifetime::Ephemeral))
            .result
            .is_ok()
    );
    let leader = leader_index(&members);
    eventually("the leader has the node", || members[leader].has("/lease"));
    let peers: Vec<_> = members.iter().map(|member| member.address.clone()).collect();
    let others: Vec<_> = (0..3).filter(|number| *number != leader).collect();
    others.iter().for_each(|number| members[*number].kill());
    // Longer than the lease.
    std::thread::sleep(Duration::from_secs(4));
    assert!(members[leader].has("/lease"), "no lease expires without quorum");
    eventually("writes are rejected", || {
        members[leader].handle().check_writable().is_err()
    });
    let returned = &mut members[(leader + 1) % 3];
    let wait = returned.start(&peers);
    wait(returned);
    eventually("the majority is back", || members[leader].handle().has_quorum());
    assert!(members[leader].create("/after").result.is_ok());
}

#[test]
fn a_returned_member_receives_many_large_entries() {
    let mut members = start_all(3);
    let peers: Vec<_> = members.iter().map(|member| member.address.clone()).collect();
    let lost = members
        .iter()
        .position(|member| !member.is_leader())
        .expect("a follower");
    members[lost].kill();
    let writer = members
        .iter()
        .find(|member| member.handle.is_some())
        .expect("a survivor");
    let mut noise = 1_u64;
    for number in 0..12 {
        let data = std::iter::repeat_with(|| {
            noise = noise.wrapping_mul(6_364_136_223_846_793_005).wrapping_add(1);
            (noise >> 56) as u8
        });
        let write = CommandAction::Write(WriteOp::Create {
            path: format!("/large{number}").into(),
            data: Some(data.take(1_000_000).collect()),
            acl: vec![AclEntry::open()],
            lifetime: NodeLifetime::Persistent,
            sequential: false,
        });
        assert!(writer.propose(None, write).result.is_ok());
    }
    let wait = members[lost].start(&peers);
    wait(&mut members[lost]);
    eventually("the member has all writes", || members[lost].has("/large11"));
}

#[test]
fn leases_that_are_renewed_elsewhere_survive_an_unreachable_leader() {
    let members = start_all(3);
    let leader = &members[leader_index(&members)];
    let follower = members.iter().find(|member| !member.is_leader()).expect("a follower");
    let lease = follower.lease(Duration::from_secs(4));
    let created = follower.propose(Some(lease), create("/lease", NodeLifetime::Ephemeral));
    assert!(created.result.is_ok());
    leader.test_link.partition();
    let started = Instant::now();
    while started.elapsed() < Duration::from_secs(9) {
        // A client repeats a renewal that is rejected during the election.
        assert!(
            follower.handle().renew_lease(lease, Instant::now()).unwrap_or(true),
            "the lease has ended after {:?}",
            started.elapsed()
        );
        std::thread::sleep(Duration::from_millis(50));
    }
    assert!(follower.create("/written").result.is_ok());
    leader.test_link.repair();
    eventually("the previous leader has the new write", || leader.has("/written"));
    assert!(leader.has("/lease"));
}

#[derive(Default)]
struct Holder(AtomicBool);

impl LeaseHolder for Holder {
    fn revoked(&self, _wakeups: &mut PendingWakeups) {}
    fn replaced(&self) {
        self.0.store(true, Ordering::Relaxed);
    }
}

/// Cuts a member off, with a write in progress, until the others have purged entries that it lacks. Then lets it catch up.
fn partition_until_purged(cut: &Member, writer: &Member, round: usize) {
    let path = format!("/waits{round}");
    let applied = cut.handle().read(|state| state.index());
    cut.test_link.partition();
    std::thread::scope(|scope| {
        let waiting = scope.spawn(|| {
            let create = Command::of_server(create(&path, NodeLifetime::Persistent));
            runtime_of(cut).block_on(cut.handle().propose(create))
        });
        let mut number = 0;
        eventually("the log is purged", || {
            for _ in 0..20 {
                assert!(writer.create(&format!("/n{round}-{number}")).result.is_ok());
                number += 1;
            }
            writer.handle().status().first_log > applied + 40
        });
        assert!(!cut.has(&format!("/n{round}-20")));
        cut.test_link.repair();
        // The write fails if the cut has lasted longer than an election.
        let written = waiting.join().expect("a writer");
        eventually("the member has caught up", || {
            cut.handle().has_quorum() && (0..number).all(|number| cut.has(&format!("/n{round}-{number}")))
        });
        assert!(written.is_err() || cut.has(&path));
    });
}

#[test]
fn a_running_member_that_receives_a_snapshot_continues_its_writes() {
    let members = start_all(3);
    let writer = &members[leader_index(&members)];
    let cut = members.iter().find(|member| !member.is_leader()).expect("a follower");
    let lease = cut.lease(Duration::from_secs(60));
    let holder: Arc<Holder> = Arc::default();
    let as_holder: Arc<dyn LeaseHolder> = holder.clone();
    let deadline = cut.handle().lease_deadline(lease).expect("a deadline");
    deadline.attach(Arc::downgrade(&as_holder));
    // The partition only delays bytes, so the entries that are in flight can make a snapshot unnecessary.
    let is_replaced = (0..3).any(|round| {
        partition_until_purged(cut, writer, round);
        holder.0.load(Ordering::Relaxed)
    });
    assert!(is_replaced, "the client has to set its watches again");
    assert!(cut.handle().lease_deadline(lease).is_some());
    assert!(cut.create("/more").result.is_ok());
}

#[test]
fn a_leader_that_stops_hands_over_first() {
    let mut members = start_all(3);
    let leader = leader_index(&members);
    let stopping = members[leader].handle().clone();
    let runtime = members[leader].runtime.take().expect("a runtime");
    runtime.block_on(stopping.stop(WAIT_LIMIT));
    let mut others = members.iter().enumerate().filter(|(number, _)| *number != leader);
    let (_, next) = others
        .find(|(_, member)| member.is_leader())
        .expect("another member leads already");
    assert!(next.create("/next").result.is_ok());
    runtime.shutdown_background();
}

#[test]
fn a_member_that_lacks_purged_entries_receives_a_snapshot() {
    let mut members = start_all(3);
    let peers: Vec<_> = members.iter().map(|member| member.address.clone()).collect();
    let lost = members
        .iter()
        .position(|member| !member.is_leader())
        .expect("a follower");
    members[lost].kill();
    let writer = members
        .iter()
        .find(|member| member.handle.is_some())
        .expect("a survivor");
    let mut number = 0;
    eventually("the log is purged", || {
        for _ in 0..20 {
            assert!(writer.create(&format!("/n{number}")).result.is_ok());
            number += 1;
        }
        members
            .iter()
            .filter_map(|member| member.handle.as_ref())
            .all(|handle| handle.status().first_log > 20)
    });
    let wait = members[lost].start(&peers);
    wait(&mut members[lost]);
    eventually("the member has all writes", || {
        (0..number).all(|number| members[lost].has(&format!("/n{number}")))
    });
    assert!(members[lost].create("/more").result.is_ok());
    let digests = || {
        members
            .iter()
            .map(|member| member.handle().read(State::digest))
            .collect::<Vec<_>>()
    };
    eventually("all members have the same state", || {
        digests().iter().all(|digest| *digest == digests()[0])
    });
}
