//! Three members: no loss of members ends a session or loses an acknowledged write. Apache ZooKeeper promises
//! the same, so it must pass as well.
//!
//! `KILLS` is the number of killed members (default 3, 200 in tier 3). `SEED` repeats a run.

use std::{
    env, thread,
    time::{Duration, SystemTime, UNIX_EPOCH},
};

use anyhow::{Context, Result, ensure};
use orana_tests::clients::node_writer::WriterGroup;
use orana_tests::faults::cluster_drill::{self, WRITE_TIME, finish, writers};
use orana_tests::{ServerProduct, TestCluster, differential::rng::SeededRng, scenario_size, tier};

/// Number of killed members after which the trees are compared. Reading them takes longer than a kill.
const KILLS_PER_ROUND: usize = 20;

fn run_cluster(name: &str, test: impl FnOnce(&mut TestCluster) -> Result<()>) {
    let product = ServerProduct::under_test();
    cluster_drill::run_cluster(name, product, |_, cluster| test(cluster));
}

#[tier(interop, upstream)]
fn clients_of_a_killed_follower_keep_their_sessions() {
    run_cluster("cluster-follower", |cluster| {
        let (followers, _) = cluster.roles()?;
        let writing = WriterGroup::start(writers(cluster, "follower", &[followers[0]], 4)?);
        thread::sleep(WRITE_TIME);
        cluster.kill(&followers[..1])?;
        thread::sleep(WRITE_TIME);
        let writers = writing.stop()?;
        ensure!(writers.iter().all(|writer| writer.moves() > 0));
        finish(cluster, writers)?;
        Ok(())
    });
}

#[tier(quick, upstream)]
fn a_rolling_restart_loses_no_session_and_no_write() {
    run_cluster("cluster-rolling", |cluster| {
        let (followers, leader) = cluster.roles()?;
        let writing = WriterGroup::start(writers(cluster, "rolling", &[0, 1, 2], 8)?);
        for number in followers.into_iter().chain([leader]) {
            thread::sleep(WRITE_TIME);
            cluster.terminate(number)?;
            cluster.restart(&[number])?;
        }
        thread::sleep(WRITE_TIME);
        finish(cluster, writing.stop()?)?;
        Ok(())
    });
}

#[tier(interop, upstream)]
fn everything_acknowledged_survives_the_end_of_all_members() {
    run_cluster("cluster-all", |cluster| {
        let writing = WriterGroup::start(writers(cluster, "all", &[0, 1, 2], 8)?);
        for _ in 0..2 {
            thread::sleep(WRITE_TIME);
            cluster.kill(&[0, 1, 2])?;
            cluster.restart(&[0, 1, 2])?;
        }
        thread::sleep(WRITE_TIME);
        finish(cluster, writing.stop()?)?;
        Ok(())
    });
}

#[tier(interop, upstream, kills)]
fn nothing_is_lost_when_random_members_are_killed() {
    run_cluster("cluster-random", |cluster| {
        let now = SystemTime::now().duration_since(UNIX_EPOCH)?.subsec_nanos();
        let seed = env::var("SEED").map_or(Ok(now.into()), |text| text.parse().context("SEED"))?;
        let kills = scenario_size("KILLS", 3, 200)?;
        eprintln!("SEED={seed} KILLS={kills}");
        let mut rng = SeededRng::new(seed);
        let mut killed = 0;
        while killed < kills {
            let round = format!("random-{killed}");
            let round_end = kills.min(killed + KILLS_PER_ROUND);
            let writing = WriterGroup::start(writers(cluster, &round, &[0, 1, 2], 8)?);
            while killed < round_end {
                let mut members = vec![0, 1, 2];
                members.swap_remove(rng.below(3));
                // Mostly one. Without two of them, writes wait.
                if rng.chance(80) {
                    members.swap_remove(rng.below(2));
                }
                sleep_up_to(WRITE_TIME, &mut rng);
                cluster.kill(&members)?;
                sleep_up_to(WRITE_TIME, &mut rng);
                cluster.restart(&members)?;
                killed += members.len();
            }
            finish(cluster, writing.stop()?).with_context(|| format!("SEED={seed}, after {killed} kills"))?;
        }
        Ok(())
    });
}

fn sleep_up_to(limit: Duration, rng: &mut SeededRng) {
    thread::sleep(limit * u32::try_from(rng.below(100)).unwrap_or_default() / 100);
}
