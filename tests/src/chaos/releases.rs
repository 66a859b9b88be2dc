//! Staged rollouts and the readiness gate in the reference deployment, with Spring applications under load.

use std::fs;
use std::thread;
use std::time::Duration;

use anyhow::{Context, Result, ensure};
use orana_api::rollouts::{CheckResult, Evidence, Rollout, RolloutState, WatchedInstance};

use super::applications::{Application, DIVIDER_HTTP_PORT, FaultFiles, Launcher};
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
    files: FaultFiles,
}

impl<'s> Shop<'s> {
    fn start(scenario: &'s TestScenario) -> Result<Shop<'s>> {
        let cluster = ReferenceCluster::start(scenario.dir())?;
        let shop = Shop {
            launcher: Launcher::new(scenario, &cluster.cli)?,
            files: FaultFiles {
                outage: scenario.dir().join("outage"),
                failures: scenario.dir().join("failures"),
            },
            cluster,
        };
        fs::write(&shop.files.failures, "0")?;
        shop.put("50", "")?;
        Ok(shop)
    }

    fn start_provider(&self, start_time: Duration) -> Result<Application> {
        self.launcher.start_slow_provider(CONFIG, start_time, &self.files)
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

    /// No provider's health check fails in any of these steps.
    fn roll_out_by_errors(&self, consumer: &mut Application) -> Result<()> {
        wait_for_size(consumer, "50")?;
        fs::write(&self.files.failures, "2")?;

        self.put("0", "--rollout")?;
        self.expect_stop(RolloutState::RolledBack)?;
        let rollout = self.rollout()?;
        eprintln!("a divisor of 0: {:?}: {}", rollout.cause, count_calls(consumer)?);
        let is_healthy = |one: &WatchedInstance| one.checks.iter().all(|span| span.result != CheckResult::Failed);
        ensure!(
            rollout.judged_by == Evidence::ErrorsAndHealth && rollout.instances.iter().all(is_healthy),
            "{rollout:#?}"
        );
        ensure!(rollout.unrecovered == Some(Vec::new()), "{rollout:#?}");

        let completed = self.put("60", "--rollout --bake 20s --wait")?;
        eprintln!("a good value while 2% fail: {completed}: {}", count_calls(consumer)?);
        ensure!(completed.contains("judged by errors and health"), "{completed}");

        self.put("70", "--rollout")?;
        fs::write(&self.files.failures, "100")?;
        self.expect_stop(RolloutState::Paused)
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
pub(super) fn count_calls(consumer: &mut Application) -> Result<String> {
    consumer.process.request("COUNT", "CALLS", TIMEOUT)
}

pub(super) fn has_failures(calls: &str) -> bool {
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
    fs::write(&shop.files.outage, "")?;
    shop.expect_stop(RolloutState::Paused)?;
    fs::remove_file(&shop.files.outage)?;
    shop.wait_until_healthy()?;
    shop.expect_stop(RolloutState::Paused)
}

/// Rolls out a divisor of 0, a good value while 2% of the calls fail, and one while all calls fail. The counters come from
/// Actuator's `metrics` endpoint.
///
/// # Errors
/// If a rollout ends in another state than it should.
pub fn compare_spring_errors(scenario: &TestScenario) -> Result<()> {
    let shop = Shop::start(scenario)?;
    let _providers = in_parallel(0..4, |_| shop.start_provider(Duration::ZERO))?;
    // The probes and scrapes are requests too, and must not count.
    let idle = shop.put("50 # idle", "--rollout --bake 5s --wait")?;
    ensure!(idle.contains("because no request was seen"), "{idle}");
    shop.roll_out_by_errors(&mut shop.launcher.start_consumer(Stack::Alibaba)?)
}

/// Like [`compare_spring_errors`], with Dubbo's counters in Prometheus' format.
///
/// # Errors
/// If a rollout ends in another state than it should.
pub fn compare_dubbo_errors(scenario: &TestScenario) -> Result<()> {
    let shop = Shop::start(scenario)?;
    let _providers = in_parallel(0..4, |_| shop.launcher.start_divider("provider", CONFIG, &shop.files))?;
    // A Dubbo provider does not register its HTTP port.
    shop.run(&format!("probe set alibaba --port {DIVIDER_HTTP_PORT}"))?;
    shop.roll_out_by_errors(&mut shop.launcher.start_divider("consumer", CONFIG, &shop.files)?)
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
