//! Staged rollouts and the readiness gate in the reference deployment, with Spring applications under load.

use std::fs;
use std::path::PathBuf;
use std::thread;
use std::time::Duration;

use anyhow::{Context, Result, ensure};
use orana_api::rollouts::{CheckResult, Rollout, RolloutState};

use super::applications::{Application, Launcher};
use super::cluster::{PROXY, ReferenceCluster};
use super::in_parallel;
use super::plan::Stack;
use crate::TestScenario;
use crate::scenario::eventually;

const CONFIG: &str = "alibaba.yaml";
const TIMEOUT: Duration = Duration::from_secs(120);
const START_TIME: Duration = Duration::from_secs(25);
/// Long enough for each provider to get calls.
const SAMPLE_TIME: Duration = Duration::from_secs(3);

struct Shop<'s> {
    cluster: ReferenceCluster,
    launcher: Launcher<'s>,
    outage_file: PathBuf,
}

impl<'s> Shop<'s> {
    fn start(scenario: &'s TestScenario) -> Result<Shop<'s>> {
        let cluster = ReferenceCluster::start(scenario.dir())?;
        let shop = Shop {
            launcher: Launcher::new(scenario, &cluster.cli)?,
            outage_file: scenario.dir().join("outage"),
            cluster,
        };
        shop.put("50", "")?;
        Ok(shop)
    }

    fn start_provider(&self, start_time: Duration) -> Result<Application> {
        self.launcher.start_slow_provider(CONFIG, start_time, &self.outage_file)
    }

    fn run(&self, command: &str) -> Result<String> {
        self.cluster.cli.run(PROXY, &Vec::from_iter(command.split(' ')), "")
    }

    fn put(&self, size: &str, options: &str) -> Result<String> {
        let command = format!("config put {CONFIG} --file - {options}");
        let arguments = Vec::from_iter(command.split_whitespace());
        self.cluster
            .cli
            .run(PROXY, &arguments, &format!("pool:\n  size: {size}\n"))
    }

    fn rollout(&self) -> Result<Rollout> {
        let found = eventually(TIMEOUT, || self.cluster.cli.json(PROXY, &["rollout", "get", CONFIG]))?;
        Ok(serde_json::from_value(found)?)
    }

    /// Waits for the current rollout, which must stop in `state` with one canary.
    fn expect_stop(&self, state: RolloutState) -> Result<()> {
        let waited = self.run(&format!("rollout get {CONFIG} --wait"));
        let rollout = self.rollout()?;
        let canaries = rollout
            .instances
            .iter()
            .filter(|one| one.canary_since.is_some())
            .count();
        ensure!(
            waited.is_err() && rollout.state == state && canaries == 1,
            "{rollout:#?}"
        );
        Ok(())
    }

    fn wait_until_healthy(&self) -> Result<()> {
        eventually(TIMEOUT, || {
            let rollout = self.rollout()?;
            let mut results = rollout.instances.iter().map(|one| one.latest());
            ensure!(
                results.all(|result| result == Some(CheckResult::Passed)),
                "{rollout:#?}"
            );
            Ok(())
        })
    }

    /// Replaces a provider as a deployment would.
    fn replace(&self, provider: &mut Application) -> Result<()> {
        let successor = self.start_provider(START_TIME)?;
        self.run(&format!("instance wait {}", successor.address))?;
        self.run(&format!("drain {} --wait", provider.address))?;
        std::mem::replace(provider, successor).process.stop(TIMEOUT).map(drop)
    }
}

/// The line `CALLS ok=N failed=N SIZE=N…` for the calls since the previous one.
fn count_calls(consumer: &mut Application) -> Result<String> {
    consumer.process.request("COUNT", "CALLS", TIMEOUT)
}

fn has_failures(calls: &str) -> bool {
    !calls.contains(" failed=0")
}

/// Waits until all calls succeed and are answered with this pool size.
fn wait_for_size(consumer: &mut Application, size: &str) -> Result<()> {
    eventually(TIMEOUT, || {
        count_calls(consumer)?;
        thread::sleep(SAMPLE_TIME);
        let calls = count_calls(consumer)?;
        let (_, sizes) = calls.split_once("failed=0 ").context(calls.clone())?;
        ensure!(
            sizes.starts_with(&format!("{size}=")) && !sizes.contains(' '),
            "{calls}"
        );
        Ok(())
    })
}

/// Rolls out a bad value, once while the leader is killed, then a good one, and then one during a shared outage.
///
/// # Errors
/// If a rollout ends in another state than it should.
pub fn roll_out(scenario: &TestScenario) -> Result<()> {
    let shop = Shop::start(scenario)?;
    let _providers = in_parallel(0..4, |_| shop.start_provider(Duration::ZERO))?;
    let mut consumer = shop.launcher.start_consumer(Stack::Alibaba)?;
    wait_for_size(&mut consumer, "50")?;

    for kills_leader in [false, true] {
        let leader = &shop.cluster.members[shop.cluster.leader()?];
        shop.put("5O", "--rollout")?;
        if kills_leader {
            leader.daemon.kill()?;
        }
        shop.expect_stop(RolloutState::RolledBack)?;
        let calls = count_calls(&mut consumer)?;
        eprintln!("a bad value, leader killed: {kills_leader}: {calls}");
        ensure!(has_failures(&calls), "the bad value has reached no instance");
        wait_for_size(&mut consumer, "50")?;
        if kills_leader {
            leader.daemon.start()?;
            shop.cluster.cli.wait_for_status(leader.address, "writable")?;
        }
    }

    shop.put("60", "--rollout --bake 8s --wait")?;
    let calls = count_calls(&mut consumer)?;
    ensure!(!has_failures(&calls), "{calls}");
    wait_for_size(&mut consumer, "60")?;

    shop.put("70", "--rollout")?;
    fs::write(&shop.outage_file, "")?;
    shop.expect_stop(RolloutState::Paused)?;
    fs::remove_file(&shop.outage_file)?;
    shop.wait_until_healthy()?;
    shop.expect_stop(RolloutState::Paused)
}

/// Replaces providers that need 25 seconds to start, first with the readiness gate and then without it.
///
/// # Errors
/// If a call fails with the gate, or none fails without it.
pub fn deploy(scenario: &TestScenario) -> Result<()> {
    let shop = Shop::start(scenario)?;
    let mut providers = in_parallel(0..2, |_| shop.start_provider(Duration::ZERO))?;
    let mut consumer = shop.launcher.start_consumer(Stack::Alibaba)?;
    wait_for_size(&mut consumer, "50")?;

    shop.run("gate set alibaba")?;
    providers.iter_mut().try_for_each(|provider| shop.replace(provider))?;
    let with_gate = count_calls(&mut consumer)?;
    shop.run("gate delete alibaba")?;
    shop.replace(&mut providers[0])?;
    let without_gate = count_calls(&mut consumer)?;

    eprintln!("with the gate: {with_gate}\nwithout it: {without_gate}");
    ensure!(
        !has_failures(&with_gate) && has_failures(&without_gate),
        "expected failed calls only without the gate"
    );
    Ok(())
}
