//! ElasticJob, which divides the shards of a job among its workers.

use std::thread::sleep;
use std::time::Duration;

use anyhow::{Result, ensure};
use orana_tests::scenario::eventually;
use orana_tests::{InteropProcess, JavaProgram, TestScenario, run_scenario, tier};

use super::MAX_WAIT;
use super::background_instances::SharedServer;

const WORKER: JavaProgram = JavaProgram {
    project: "elasticjob",
    main: "org.orana.interop.JobWorker",
    with_sources_of: &[],
};
const SHARDS: usize = 6;
/// The job runs each second.
const OBSERVED_TIME: Duration = Duration::from_secs(3);

#[tier(interop, upstream)]
fn each_shard_has_one_worker_while_workers_come_and_go() {
    run_scenario("elasticjob", 3, |scenario| {
        let mut server = SharedServer::start(scenario)?;
        let mut workers = vec![start_worker(scenario, &server, "first")?];
        wait_for_even_shares(&mut workers)?;
        workers.push(start_worker(scenario, &server, "second")?);
        wait_for_even_shares(&mut workers)?;

        server.kill_and_restart()?;
        wait_for_even_shares(&mut workers)?;
        workers.push(start_worker(scenario, &server, "third")?);
        wait_for_even_shares(&mut workers)?;

        // The first worker leads, so the others must elect one before they get its shards.
        workers.remove(0).process().kill()?;
        wait_for_even_shares(&mut workers)?;
        workers.remove(0).finish(MAX_WAIT)?;
        wait_for_even_shares(&mut workers)?;
        server.ensure_background_instances_undisturbed()
    });
}

fn start_worker(scenario: &TestScenario, server: &SharedServer, name: &str) -> Result<InteropProcess> {
    let mut worker = scenario.start_program(&WORKER, name, &[server.address(), SHARDS.to_string()])?;
    worker.wait_for("READY", MAX_WAIT)?;
    Ok(worker)
}

/// Waits until each shard runs at exactly one worker, and all workers have equally many.
fn wait_for_even_shares(workers: &mut [InteropProcess]) -> Result<()> {
    eventually(MAX_WAIT, || {
        take_shares(workers)?;
        sleep(OBSERVED_TIME);
        let shares = take_shares(workers)?;
        let mut shards = shares.concat();
        shards.sort_unstable();
        let is_even = shares.iter().all(|share| share.len() == SHARDS / shares.len());
        ensure!(is_even && shards.into_iter().eq(0..SHARDS), "shares: {shares:?}");
        Ok(())
    })
}

/// The shards that each worker has run since the last call.
fn take_shares(workers: &mut [InteropProcess]) -> Result<Vec<Vec<usize>>> {
    let mut shares = Vec::new();
    for worker in workers {
        let response = worker.request("", "RAN", MAX_WAIT)?;
        let share: Result<Vec<usize>, _> = response.split_whitespace().map(str::parse).collect();
        shares.push(share?);
    }
    Ok(shares)
}
