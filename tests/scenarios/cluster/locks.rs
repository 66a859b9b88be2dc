//! A lock never has two holders. A member answers a session that may hold one only while a quorum confirms
//! it; other sessions keep reading.

use std::time::Duration;

use anyhow::{Result, bail, ensure};
use orana_tests::clients::{
    raw_client::{ConnectOptions, RawClient, RawError, ReceivedFrame, SessionKey, WAIT_TIMEOUT},
    requests::{self, NodeMode},
};
use orana_tests::faults::{
    cluster_drill::{SESSION_MS, run_cluster, run_cluster_with},
    peer_network::PeerNetwork,
};
use orana_tests::{PythonProgram, ServerProduct, TestCluster, scenario::eventually, tier};

const LOCK: &str = "/lock";
const REGISTRATION: &str = "/dubbo/a.Service/providers/dubbo%3A%2F%2F127.0.0.1%3A1%2Fa.Service";
const HOLDER_SESSION_MS: i32 = 4_000;
const MAX_WAIT: Duration = Duration::from_secs(60);

#[derive(Clone, Copy)]
enum IsolatedMember {
    Leader,
    Follower,
}

#[derive(Clone, Copy)]
enum PartitionKind {
    Drop,
    Reject,
}

/// A new session that owns an ephemeral node.
fn owner_of(path: &str, port: u16, timeout_ms: i32) -> Result<RawClient> {
    let mut client = RawClient::connect(port, timeout_ms)?;
    let created = client.call(&requests::create(path, b"", NodeMode::Ephemeral))?;
    ensure!(created.is_ok(), "cannot create `{path}`: error {}", created.header.err);
    Ok(client)
}

/// Tries once to get the lock with a new session. The lock is free again afterwards.
fn is_lock_free(port: u16) -> bool {
    owner_of(LOCK, port, SESSION_MS).is_ok()
}

/// Like a real client: reads, and resumes the session if the connection has closed.
fn is_served(client: &mut RawClient, port: u16, timeout_ms: i32) -> Result<bool> {
    if client.call(&requests::exists(LOCK)).is_ok() {
        return Ok(true);
    }
    match RawClient::open(port, &ConnectOptions::resume(timeout_ms, client.session())) {
        Ok(resumed) => {
            *client = resumed;
            Ok(true)
        }
        Err(RawError::Rejected) => bail!("a member without quorum has answered \"expired\""),
        Err(_) => Ok(false),
    }
}

fn wait_until_expired(port: u16, session: SessionKey) -> Result<()> {
    let response = eventually(MAX_WAIT, || {
        match RawClient::open(port, &ConnectOptions::resume(HOLDER_SESSION_MS, session)) {
            Err(RawError::Closed) => bail!("the member has no quorum yet"),
            response => Ok(response),
        }
    })?;
    ensure!(matches!(response, Err(RawError::Rejected)), "{response:?}");
    Ok(())
}

fn isolate_the_holder(name: &str, member: IsolatedMember, kind: PartitionKind) {
    run_cluster_with(name, PeerNetwork::start, |_, cluster, network| {
        let (followers, leader) = cluster.roles()?;
        let cut = match member {
            IsolatedMember::Leader => leader,
            IsolatedMember::Follower => followers[0],
        };
        let port = cluster.server(cut).port();
        let quorum_port = cluster.server(followers[1]).port();
        let mut provider = owner_of(REGISTRATION, port, SESSION_MS)?;
        let mut holder = owner_of(LOCK, port, HOLDER_SESSION_MS)?;
        match kind {
            PartitionKind::Drop => network.drop_packets_of(cut)?,
            PartitionKind::Reject => network.close_connections_of(cut),
        }
        eventually(MAX_WAIT, || {
            // The holder keeps renewing its session as well as it can.
            let _ = is_served(&mut holder, port, HOLDER_SESSION_MS);
            ensure!(is_lock_free(quorum_port), "the majority has not ended the session");
            Ok(())
        })?;
        ensure!(
            !is_served(&mut holder, port, HOLDER_SESSION_MS)?,
            "the lock has two holders"
        );
        ensure!(is_served(&mut provider, port, SESSION_MS)?, "a provider cannot read");
        if matches!(kind, PartitionKind::Drop) {
            network.repair();
            wait_until_expired(port, holder.session())?;
        }
        Ok(())
    });
}

/// The follower still reports to the leader, but does not learn from the log that the session has ended.
#[tier(quick)]
fn a_follower_that_receives_no_log_does_not_serve_an_expired_holder() {
    run_cluster_with("lock-one-way", PeerNetwork::start, |_, cluster, network| {
        let (followers, leader) = cluster.roles()?;
        let port = cluster.server(followers[0]).port();
        let quorum_port = cluster.server(leader).port();
        let mut holder = owner_of(LOCK, port, HOLDER_SESSION_MS)?;
        network.reject_connections_to(followers[0]);
        eventually(MAX_WAIT, || {
            ensure!(is_lock_free(quorum_port), "the majority has not ended the session");
            Ok(())
        })?;
        eventually(MAX_WAIT, || {
            ensure!(
                !is_served(&mut holder, port, HOLDER_SESSION_MS)?,
                "the lock has two holders"
            );
            Ok(())
        })
    });
}

#[tier(quick)]
fn a_follower_whose_packets_are_dropped_does_not_serve_the_holder() {
    isolate_the_holder("lock-follower-drop", IsolatedMember::Follower, PartitionKind::Drop);
}

#[tier(quick)]
fn a_follower_whose_packets_are_rejected_does_not_serve_the_holder() {
    isolate_the_holder("lock-follower-reject", IsolatedMember::Follower, PartitionKind::Reject);
}

#[tier(quick)]
fn a_leader_whose_packets_are_dropped_does_not_serve_the_holder() {
    isolate_the_holder("lock-leader-drop", IsolatedMember::Leader, PartitionKind::Drop);
}

#[tier(quick)]
fn a_leader_whose_packets_are_rejected_does_not_serve_the_holder() {
    isolate_the_holder("lock-leader-reject", IsolatedMember::Leader, PartitionKind::Reject);
}

#[tier(quick)]
fn kazoo_is_suspended_before_another_client_gets_its_lock() {
    run_cluster_with("lock-kazoo", PeerNetwork::start, |scenario, cluster, network| {
        let program = PythonProgram {
            project: "kazoo",
            script: "lock.py",
        };
        let (followers, leader) = cluster.roles()?;
        let mut address_of = |member| format!("127.0.0.1:{}", cluster.server(member).port());
        let mut holder = scenario.start_program(&program, "holder", &[address_of(followers[0])])?;
        holder.wait_for("LOCKED", MAX_WAIT)?;
        let mut successor = scenario.start_program(&program, "successor", &[address_of(leader)])?;

        network.drop_packets_of(followers[0])?;
        successor.wait_for("LOCKED", MAX_WAIT)?;
        let state = holder.request("state", "STATE ", MAX_WAIT)?;
        ensure!(state == "SUSPENDED", "the first holder is {state}");

        network.repair();
        eventually(MAX_WAIT, || {
            let state = holder.request("state", "STATE ", MAX_WAIT)?;
            ensure!(state == "LOST", "the first holder is still {state}");
            Ok(())
        })
    });
}

#[tier(quick)]
fn a_member_does_not_respond_to_the_holder_after_a_pause() {
    run_cluster("lock-pause", ServerProduct::Orana, |_, cluster| {
        let (followers, leader) = cluster.roles()?;
        let port = cluster.server(followers[0]).port();
        let mut holder = owner_of(LOCK, port, HOLDER_SESSION_MS)?;
        cluster.pause(followers[0])?;
        eventually(MAX_WAIT, || {
            ensure!(is_lock_free(cluster.server(leader).port()), "the session has not ended");
            Ok(())
        })?;
        holder.send(&requests::exists(LOCK))?;
        cluster.resume(followers[0])?;
        let response = holder.receive(WAIT_TIMEOUT);
        ensure!(
            !matches!(response, Ok(ReceivedFrame::Reply(_))),
            "the lock has two holders"
        );
        wait_until_expired(port, holder.session())
    });
}

#[tier(quick)]
fn a_member_that_starts_alone_resumes_the_holder_only_with_a_quorum() {
    run_cluster("lock-start", ServerProduct::Orana, |_, cluster| {
        let port = cluster.server(0).port();
        let mut holder = owner_of(LOCK, port, SESSION_MS)?;
        restart_alone(cluster, 0)?;
        ensure!(
            !is_served(&mut holder, port, SESSION_MS)?,
            "nothing has confirmed the session"
        );
        cluster.restart(&[1])?;
        eventually(MAX_WAIT, || {
            ensure!(is_served(&mut holder, port, SESSION_MS)?, "the session is not resumed");
            Ok(())
        })?;
        ensure!(holder.call(&requests::exists(LOCK))?.is_ok(), "the lock is lost");
        Ok(())
    });
}

/// Stops all members and starts one of them. An orderly stop writes down what is committed.
fn restart_alone(cluster: &mut TestCluster, member: usize) -> Result<()> {
    cluster.terminate(member)?;
    cluster.kill(&cluster.running())?;
    cluster.restart(&[member])
}
