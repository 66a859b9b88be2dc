//! A rolling upgrade from an earlier build to this one, and a rollback, while clients write. `BASELINE_BIN` names the
//! earlier build. This is the test of the peer protocol.

use std::path::{Path, PathBuf};
use std::time::Duration;
use std::{env, fs, thread};

use anyhow::{Context, Result, ensure};
use orana_tests::clients::admin_client::AdminClient;
use orana_tests::clients::node_writer::WriterGroup;
use orana_tests::faults::cluster_drill::{TICK, WRITE_TIME, finish, run_cluster_with, wait_for_new_voters, writers};
use orana_tests::host::paths;
use orana_tests::scenario::eventually;
use orana_tests::{ServerProduct, TestCluster, TestScenario, tier};

const TIMEOUT: Duration = Duration::from_secs(60);

#[tier(upgrades)]
fn a_cluster_is_upgraded_and_rolled_back_under_load() {
    run_cluster_with("cluster-upgrades", start_baseline, |scenario, cluster, baseline| {
        let current = paths::orana_binary()?;
        let writing = WriterGroup::start(writers(cluster, "upgrades", &[0, 1, 2], 8)?);
        // A rollback is supported until the last member is upgraded.
        let steps = [
            (0, &current),
            (1, &current),
            (1, baseline),
            (0, baseline),
            (2, &current),
            (1, &current),
            (0, &current),
        ];
        for (step, (member, binary)) in steps.into_iter().enumerate() {
            cluster.terminate(member)?;
            cluster.server(member).change_binary(binary);
            cluster.restart(&[member])?;
            thread::sleep(WRITE_TIME);
            check_members_cooperate(cluster, scenario.dir(), step).with_context(|| format!("step {step}"))?;
        }
        finish(cluster, writing.stop()?).map(drop)
    });
}

#[tier(upgrades)]
fn a_member_of_this_build_joins_an_earlier_cluster() {
    run_cluster_with("cluster-upgrades-join", start_baseline, |scenario, cluster, _| {
        let writing = WriterGroup::start(writers(cluster, "join", &[0, 1, 2], 3)?);
        cluster.join(scenario, 0)?;
        wait_for_new_voters(cluster, 1)?;
        check_members_cooperate(cluster, scenario.dir(), 0)?;
        finish(cluster, writing.stop()?).map(drop)
    });
}

fn start_baseline(scenario: &TestScenario) -> Result<(TestCluster, PathBuf)> {
    let baseline = env::var_os("BASELINE_BIN").context("set `BASELINE_BIN`, or run `cargo xtask nightly upgrades`")?;
    let baseline = std::path::absolute(baseline)?;
    let cluster = TestCluster::start_with(scenario, ServerProduct::Orana, 3, TICK, |_, setup| {
        setup.binary(&baseline)
    })?;
    Ok((cluster, baseline))
}

/// Writes through each member and reads at the others. The reads include the queries that members send to each other.
fn check_members_cooperate(cluster: &mut TestCluster, directory: &Path, step: usize) -> Result<()> {
    let members = cluster.running().into_iter();
    let members = Vec::from_iter(members.map(|number| AdminClient::new(cluster.server(number).admin().port())));
    let file = directory.join("content");
    for (number, writer) in members.iter().enumerate() {
        let (name, content) = (format!("step-{step}-{number}"), format!("size={number}\n"));
        fs::write(&file, &content)?;
        writer.command(&format!("config put {name}.properties -f {}", file.display()))?;
        writer.command(&format!("instance register {name} 127.0.0.1:9 --ttl 1h --once"))?;
        for reader in &members {
            eventually(TIMEOUT, || {
                ensure!(reader.command(&format!("config get {name}.properties"))? == content);
                ensure!(
                    reader
                        .command(&format!("instance list {name}"))?
                        .contains("127.0.0.1:9")
                );
                for list in ["clients", "problems"] {
                    reader.command(list)?;
                }
                ensure!(reader.command("events")?.contains(&name));
                let listed = reader.get("cluster")?;
                let listed = listed["members"].as_array().context("no members")?;
                ensure!(listed.iter().all(|member| member["reachable"] == true), "{listed:?}");
                Ok(())
            })?;
        }
    }
    Ok(())
}
