//! Three members: clients notice the loss of one only by a short wait. ZooKeeper promises less: what it
//! promises as well is in `sessions.rs`.
//!
//! `KILLS` is how often the leader is killed (default 3, 50 in tier 3).

use std::{net::TcpStream, thread, time::Duration};

use anyhow::{Result, ensure};
use orana_tests::clients::{
    http,
    node_writer::{NodeWriter, WriterGroup},
    requests::{self, NodeMode},
};
use orana_tests::faults::{
    cluster_drill::{self, SESSION_MS, TICK, WRITE_TIME, finish, run_cluster_with, wait_for_new_voters, writers},
    peer_network::PeerNetwork,
};
use orana_tests::servers::health;
use orana_tests::{ServerProduct, ServerSetup, TestCluster, TestScenario, scenario::eventually, scenario_size, tier};

const SHORT_SESSION_MS: i32 = 2_000;
/// The log format that a member claims to read stands for its version.
const VERSION_SETTING: &str = "test-upgrade-format";
const PRESENT_VERSION: u32 = orana_state::log_format::LATEST;
const NEXT_VERSION: u32 = PRESENT_VERSION + 1;
/// Longer than members need to notice the version of another one.
const UPGRADE_TIMEOUT: Duration = Duration::from_secs(5);
/// Longer than the members need to connect again after a cut.
const RETURN_TIMEOUT: Duration = Duration::from_secs(20);

/// Runs a scenario with three members.
fn run_cluster(name: &str, test: impl FnOnce(&TestScenario, &mut TestCluster) -> Result<()>) {
    cluster_drill::run_cluster(name, ServerProduct::Orana, test);
}

#[tier(interop)]
fn a_stopping_leader_hands_over_first_and_lets_a_busy_client_finish() {
    run_cluster("cluster-drain", |_, cluster| {
        let (followers, leader) = cluster.roles()?;
        let others: Vec<u16> = followers.iter().map(|at| cluster.server(*at).admin().port()).collect();
        let mut writer = writers(cluster, "drain", &[leader], 1)?.remove(0);
        let port = cluster.ports()[leader].number;
        let writing = thread::spawn(move || {
            while TcpStream::connect(("127.0.0.1", port)).is_ok() {
                writer.write()?;
            }
            writer.write()?;
            let leads = |port| {
                http::request(port, "GET", "/v1/status", "", "")
                    .map(|(_, status)| status.contains(r#""role":"leader""#))
            };
            ensure!(
                leads(others[0])? || leads(others[1])?,
                "the port has closed before the hand-over"
            );
            anyhow::Ok(writer)
        });
        cluster.terminate(leader)?;
        let writer = writing.join().expect("no panic")?;
        ensure!(writer.moves() == 0, "a write has failed with a lost connection");
        finish(cluster, vec![writer]).map(drop)
    });
}

#[tier(interop, kills)]
fn writes_continue_when_the_leader_is_killed() {
    run_cluster("cluster-kill", |_, cluster| {
        let kills = scenario_size("KILLS", 3, 50)?;
        let mut waits = Vec::new();
        for kill in 0..kills {
            let (followers, leader) = cluster.roles()?;
            let writing = WriterGroup::start(writers(cluster, &format!("kill-{kill}"), &followers, 8)?);
            thread::sleep(WRITE_TIME);
            cluster.kill(&[leader])?;
            thread::sleep(WRITE_TIME * 2);
            let writers = writing.stop()?;
            cluster.restart(&[leader])?;
            waits.push(finish(cluster, writers)?);
        }
        waits.sort();
        eprintln!("longest waits after {kills} kills: {waits:.0?}");
        Ok(())
    });
}

#[tier(interop)]
fn a_frozen_leader_is_replaced_and_returns() {
    run_cluster("cluster-freeze", |_, cluster| {
        let (followers, leader) = cluster.roles()?;
        let mut moving = NodeWriter::start(cluster.ports(), leader, "/moving", SESSION_MS)?;
        let waiting = WriterGroup::start(writers(cluster, "waiting", &[leader], 2)?);
        let mut others = writers(cluster, "freeze", &followers, 6)?;
        // These sessions end if the new leader does not learn that their clients are alive.
        for at in &followers {
            let directory = format!("/short-{at}");
            let writer = NodeWriter::start(cluster.ports(), *at, &directory, SHORT_SESSION_MS)?;
            others.push(writer.expecting_disconnects());
        }
        let writing = WriterGroup::start(others);
        thread::sleep(WRITE_TIME);
        cluster.pause(leader)?;
        // The frozen member receives this request after the session has continued at another one.
        moving
            .client()
            .send(&requests::create("/stale", b"", NodeMode::Persistent))?;
        thread::sleep(Duration::from_secs(5));
        let stale = moving.move_to(followers[0])?;
        moving.write()?;
        cluster.resume(leader)?;
        thread::sleep(WRITE_TIME * 2);
        drop(stale);
        ensure!(
            !moving.client().call(&requests::exists("/stale"))?.is_ok(),
            "a connection has written after its session had moved"
        );
        let longest = finish(cluster, writing.stop()?)?;
        let mut frozen = waiting.stop()?;
        frozen.push(moving);
        finish(cluster, frozen)?;
        ensure_unresponsive_leader_was_replaced(longest)
    });
}

/// The scenarios keep the leader away for five seconds. A write that waited as long had no other leader.
fn ensure_unresponsive_leader_was_replaced(longest: Duration) -> Result<()> {
    ensure!(
        longest < Duration::from_secs(5),
        "a write waited for {longest:.1?}, until the leader returned"
    );
    Ok(())
}

#[tier(interop)]
fn a_leader_without_a_network_is_replaced_and_returns() {
    run_cluster_with("cluster-cut", PeerNetwork::start, |_, cluster, network| {
        let (followers, leader) = cluster.roles()?;
        let writing = WriterGroup::start(writers(cluster, "cut", &followers, 8)?);
        thread::sleep(WRITE_TIME);
        network.drop_packets_of(leader)?;
        thread::sleep(Duration::from_secs(5));
        ensure!(cluster.roles()?.1 != leader, "the leader still reaches the others");
        network.repair();
        eventually(RETURN_TIMEOUT, || {
            ensure!(cluster.server(leader).leading_term()?.is_none(), "two members lead");
            Ok(())
        })?;
        ensure_unresponsive_leader_was_replaced(finish(cluster, writing.stop()?)?)
    });
}

#[tier(interop)]
fn a_single_server_grows_to_three_members_and_keeps_its_sessions() {
    let start = |scenario: &TestScenario| {
        let server = scenario.start_server(ServerSetup::new(ServerProduct::Orana).tick(TICK))?;
        Ok((TestCluster::of_one(server), ()))
    };
    run_cluster_with("cluster-grow", start, |scenario, cluster, ()| {
        let writing = WriterGroup::start(writers(cluster, "grow", &[0], 2)?);
        thread::sleep(WRITE_TIME);
        cluster.restart_with_peer_port(scenario, TICK)?;
        for count in 1..3 {
            cluster.join(scenario, 0)?;
            wait_for_new_voters(cluster, count)?;
        }
        finish(cluster, writing.stop()?).map(drop)
    });
}

#[tier(interop)]
fn a_connection_cannot_write_after_its_session_has_moved() {
    run_cluster("cluster-move", |_, cluster| {
        let mut sessions = writers(cluster, "move", &[0, 1, 2], 3)?;
        for (at, session) in sessions.iter_mut().enumerate() {
            for step in 1..3 {
                let mut previous = session.move_to((at + step) % 3)?;
                session.write()?;
                let path = format!("/stale-{at}-{step}");
                let stale = previous.call(&requests::create(&path, b"", NodeMode::Persistent));
                ensure!(
                    !stale.is_ok_and(|reply| reply.is_ok()),
                    "the previous connection has created {path}"
                );
                ensure!(
                    !session.client().call(&requests::exists(&path))?.is_ok(),
                    "{path} exists"
                );
            }
        }
        finish(cluster, sessions)?;
        Ok(())
    });
}

#[tier(interop)]
fn without_quorum_reads_continue_and_no_session_ends() {
    run_cluster("cluster-minority", |_, cluster| {
        for leader_remains in [false, true] {
            let (followers, leader) = cluster.roles()?;
            let (survivor, lost) = match leader_remains {
                true => (leader, [followers[0], followers[1]]),
                false => (followers[0], [leader, followers[1]]),
            };
            let name = format!("minority-{leader_remains}");
            let mut reader = NodeWriter::start(cluster.ports(), survivor, &format!("/{name}-reader"), SESSION_MS)?;
            let writing = WriterGroup::start(writers(cluster, &name, &[survivor], 2)?);
            thread::sleep(WRITE_TIME);
            // This session is silent for longer than its timeout.
            let silent = NodeWriter::start(cluster.ports(), survivor, &format!("/{name}-silent"), SHORT_SESSION_MS)?;
            cluster.ports()[survivor].allow_disconnects();
            cluster.kill(&lost)?;
            for _ in 0..30 {
                thread::sleep(Duration::from_millis(100));
                reader.ensure_alive()?;
            }
            let silent = WriterGroup::start(vec![silent]);
            cluster.restart(&lost[..1])?;
            let mut writers = writing.stop()?;
            ensure!(
                writers
                    .iter()
                    .all(|writer| writer.longest_wait() > Duration::from_secs(2)),
                "a minority has accepted a write"
            );
            cluster.restart(&lost[1..])?;
            writers.extend(silent.stop()?);
            writers.push(reader);
            finish(cluster, writers)?;
        }
        Ok(())
    });
}

#[tier(interop)]
fn a_member_with_an_empty_disk_returns_and_a_fourth_one_joins() {
    run_cluster("cluster-wiped", |scenario, cluster| {
        let (followers, leader) = cluster.roles()?;
        let writing = WriterGroup::start(writers(cluster, "wiped", &[leader], 2)?);
        cluster.wipe(followers[0])?;
        wait_for_new_voters(cluster, 1)?;
        // Writes continue only if the returned member has replaced its previous identity.
        cluster.kill(&followers[1..])?;
        thread::sleep(WRITE_TIME * 2);
        let mut sessions = writing.stop()?;
        cluster.restart(&followers[1..])?;

        let fourth = cluster.join(scenario, leader)?;
        wait_for_new_voters(cluster, 2)?;
        let mut session = NodeWriter::start(cluster.ports(), fourth, "/fourth", SESSION_MS)?;
        session.write()?;
        sessions.push(session);
        finish(cluster, sessions).map(drop)
    });
}

#[tier(interop)]
fn members_are_upgraded_one_after_the_other_and_can_return_until_all_have_the_new_version() {
    run_cluster("cluster-upgrade", |_, cluster| {
        let writing = WriterGroup::start(writers(cluster, "upgrade", &[0, 1, 2], 8)?);
        for (member, version) in [
            (0, NEXT_VERSION),
            (1, NEXT_VERSION),
            (1, PRESENT_VERSION),
            (1, NEXT_VERSION),
        ] {
            change_version(cluster, member, version)?;
            thread::sleep(WRITE_TIME);
            ensure!(
                !uses_new_format(cluster),
                "a member of the present version cannot read the log"
            );
        }
        change_version(cluster, 2, NEXT_VERSION)?;
        eventually(UPGRADE_TIMEOUT, || {
            ensure!(uses_new_format(cluster), "the new format is not used");
            Ok(())
        })?;
        thread::sleep(WRITE_TIME);
        finish(cluster, writing.stop()?)?;

        cluster.terminate(0)?;
        let server = cluster.server(0);
        server.change_setting(VERSION_SETTING, &PRESENT_VERSION.to_string());
        let log_before = server.log().length();
        server.start_and_kill(UPGRADE_TIMEOUT)?;
        health::wait_for_line(server.log(), log_before, &["start a newer version"], Duration::ZERO)?;
        server.change_setting(VERSION_SETTING, &NEXT_VERSION.to_string());
        cluster.restart(&[0])
    });
}

/// Restarts a member, which then claims to be of another version.
fn change_version(cluster: &mut TestCluster, member: usize, version: u32) -> Result<()> {
    cluster.terminate(member)?;
    cluster
        .server(member)
        .change_setting(VERSION_SETTING, &version.to_string());
    cluster.restart(&[member])
}

fn uses_new_format(cluster: &mut TestCluster) -> bool {
    let format = format!("format={NEXT_VERSION}");
    let mut members = cluster.running().into_iter();
    members
        .any(|member| !health::lines(cluster.server(member).log(), 0, &["it is used from now on", &format]).is_empty())
}
