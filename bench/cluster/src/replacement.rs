//! Measures how long a member needs to take the place of a lost one, and how much this delays the writes of
//! clients.

use std::{
    sync::atomic::{AtomicBool, Ordering},
    thread,
    time::{Duration, Instant},
};

use anyhow::{Context, Result, anyhow, ensure};
use bench_zookeeper::{
    benchmark::{RoundResult, memory, percentile},
    product::MeasuredProduct,
    setup,
    usage::UsageMeter,
};
use orana_tests::{raw_client::RawClient, requests, scenario::eventually};

use crate::failover::wait_for_leader;

const NAME_BYTES: usize = 100;
const WRITERS: usize = 8;
const SESSION_MS: i32 = 20_000;
/// Pause after each write. Without it, the writers would use both processors and measure themselves.
const WRITE_PAUSE: Duration = Duration::from_millis(10);
/// How long writes are measured before the member is lost.
const NORMAL_TIME: Duration = Duration::from_secs(5);
const REPLACEMENT_TIMEOUT: Duration = Duration::from_secs(120);

/// The start and the duration of a write.
type Write = (Instant, Duration);

/// Kills a follower, deletes its data and starts it again.
///
/// # Errors
/// If a write fails, or the member does not get its place.
pub(crate) fn run(product: &mut MeasuredProduct) -> Result<RoundResult> {
    let nodes = if product.is_quick() { 100_000 } else { 1_000_000 };
    let servers = product.running()?;
    memory::create_directories(&servers.ports, nodes)?;
    memory::fill(&servers.ports, nodes, NAME_BYTES)?;
    let written: Vec<String> = (0..WRITERS).map(|nth| format!("/replacement/{nth}")).collect();
    setup::create_nodes(&servers.ports, &written, b"")?;
    let leader = wait_for_leader(product)?;
    let lost = (leader + 1) % servers.ports.len();
    let others: Vec<u16> = servers
        .ports
        .iter()
        .copied()
        .filter(|port| *port != servers.ports[lost])
        .collect();

    let load = UsageMeter::start(&[])?;
    let stop = &AtomicBool::new(false);
    let (started_at, time, writes) = thread::scope(|scope| {
        let writing: Vec<_> = written
            .iter()
            .zip(others.iter().cycle())
            .map(|(path, port)| scope.spawn(move || write_until(stop, *port, path)))
            .collect();
        thread::sleep(NORMAL_TIME);
        let started_at = Instant::now();
        let replaced = replace(product, lost).map(|()| started_at.elapsed());
        stop.store(true, Ordering::Relaxed);
        let writes = writing
            .into_iter()
            .map(|thread| thread.join().map_err(|_| anyhow!("a writer panicked"))?);
        let writes = writes.collect::<Result<Vec<_>>>()?;
        Ok::<_, anyhow::Error>((started_at, replaced?, writes.concat()))
    })?;
    let others = load.stop()?.others;
    let (before, meanwhile): (Vec<Write>, Vec<Write>) = writes.into_iter().partition(|(at, _)| *at < started_at);
    let (before, meanwhile) = (p99(before), p99(meanwhile));
    Ok(RoundResult {
        figures: vec![time.as_secs_f64(), before, meanwhile, meanwhile / before],
        others,
    })
}

/// Returns when the new member votes.
fn replace(product: &mut MeasuredProduct, lost: usize) -> Result<()> {
    product.wipe(lost)?;
    product.running()?;
    eventually(REPLACEMENT_TIMEOUT, || {
        let role = product.roles().swap_remove(lost).context("it does not answer")?;
        ensure!(role == "follower", "its role is {role}");
        Ok(())
    })
}

fn write_until(stop: &AtomicBool, port: u16, path: &str) -> Result<Vec<Write>> {
    let mut client = RawClient::connect(port, SESSION_MS)?;
    let mut writes = Vec::new();
    while !stop.load(Ordering::Relaxed) {
        let started_at = Instant::now();
        let answer = client.call(&requests::set_data(path, b"data"))?;
        ensure!(answer.is_ok(), "a write has failed with error {}", answer.header.err);
        writes.push((started_at, started_at.elapsed()));
        thread::sleep(WRITE_PAUSE);
    }
    client.close()?;
    Ok(writes)
}

fn p99(writes: Vec<Write>) -> f64 {
    let mut times: Vec<Duration> = writes.into_iter().map(|(_, time)| time).collect();
    times.sort_unstable();
    percentile(&times, 0.99)
}
