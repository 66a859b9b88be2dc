//! Measures how long writes wait when the leader is lost. Eight sessions at the other members write one node
//! after the other.

use std::{
    process,
    sync::atomic::{AtomicBool, Ordering},
    thread,
    time::{Duration, Instant},
};

use anyhow::{Context, Result, anyhow, ensure};
use bench_zookeeper::{
    benchmark::{RoundResult, percentile},
    product::{MeasuredProduct, Product},
    usage::UsageMeter,
};
use orana_tests::{
    raw_client::{ConnectOptions, RawClient, SessionKey},
    requests::{self, NodeMode},
    scenario::eventually,
};
use orana_wire::zookeeper::ErrorCode;

const WRITERS: usize = 8;
const SESSION_MS: i32 = 20_000;
/// How long the sessions write before the leader is lost.
const WRITE_TIME: Duration = Duration::from_millis(300);
/// How long they write after that. They always complete their last write.
const KILLED_TIME: Duration = Duration::from_millis(600);
/// How long the leader is frozen.
const FROZEN_TIME: Duration = Duration::from_secs(3);
/// Maximum time for an election on a busy machine.
const ELECTION_TIMEOUT: Duration = Duration::from_secs(30);

/// Kills the leader again and again.
///
/// # Errors
/// If a session or a write is lost, or a member of Orana closes a connection.
pub(crate) fn run_kills(product: &mut MeasuredProduct) -> Result<RoundResult> {
    let kills = match (product.is_quick(), product.product()) {
        (true, _) => 3,
        // Its elections take seconds.
        (false, Product::Zookeeper) => 10,
        (false, _) => 50,
    };
    let (waits, others) = lose_leaders(product, kills, |product, leader| {
        product.kill(leader)?;
        thread::sleep(KILLED_TIME);
        Ok(())
    })?;
    let usual = waits[(kills * 95).div_ceil(100) - 1];
    let longest = waits[kills - 1];
    Ok(RoundResult {
        figures: vec![percentile(&waits, 0.5), millis(usual), millis(longest), kills as f64],
        others,
    })
}

/// Freezes the leader again and again.
///
/// # Errors
/// If a session or a write is lost, or a member closes a connection.
pub(crate) fn run_freezes(product: &mut MeasuredProduct) -> Result<RoundResult> {
    let freezes = if product.is_quick() { 2 } else { 10 };
    let (waits, others) = lose_leaders(product, freezes, |product, leader| {
        product.process(leader)?.pause()?;
        thread::sleep(FROZEN_TIME);
        product.process(leader)?.resume()
    })?;
    Ok(RoundResult {
        figures: vec![percentile(&waits, 0.5), millis(waits[freezes - 1]), freezes as f64],
        others,
    })
}

/// Returns the longest wait of each repetition in ascending order, and the load of other processes.
fn lose_leaders(
    product: &mut MeasuredProduct,
    count: usize,
    lose: impl Fn(&mut MeasuredProduct, usize) -> Result<()>,
) -> Result<(Vec<Duration>, f64)> {
    let load = UsageMeter::start(&[])?;
    let mut waits = Vec::with_capacity(count);
    for repetition in 0..count {
        let mut ports = product.running()?.ports;
        let leader = wait_for_leader(product)?;
        ports.remove(leader);
        let (ports, stop) = (&ports, &AtomicBool::new(false));
        // Members of ZooKeeper close all connections when they lose the leader.
        let may_close = product.product() == Product::Zookeeper;
        let longest = thread::scope(|scope| {
            let write = |writer: usize| {
                let directory = format!("/failover-{}-{repetition}-{writer}", process::id());
                scope.spawn(move || write_until(stop, ports, writer, &directory, may_close))
            };
            let writing: Vec<_> = (0..WRITERS).map(write).collect();
            thread::sleep(WRITE_TIME);
            let lost = lose(product, leader);
            stop.store(true, Ordering::Relaxed);
            let waits = writing
                .into_iter()
                .map(|writer| writer.join().map_err(|_| anyhow!("a writer panicked"))?);
            let waits = waits.collect::<Result<Vec<Duration>>>()?;
            lost?;
            waits.into_iter().max().context("a writer")
        })?;
        waits.push(longest);
    }
    product.running()?;
    waits.sort_unstable();
    Ok((waits, load.stop()?.others))
}

/// Creates nodes until `stop` is set, and returns the longest time until one was acknowledged.
fn write_until(stop: &AtomicBool, ports: &[u16], nth: usize, directory: &str, may_close: bool) -> Result<Duration> {
    let mut client = RawClient::connect(ports[nth % ports.len()], SESSION_MS)?;
    let session = client.session();
    let created = client.call(&requests::create(directory, b"", NodeMode::Persistent))?;
    ensure!(created.is_ok(), "{directory} cannot be created");
    let mut longest = Duration::ZERO;
    for number in 0.. {
        if stop.load(Ordering::Relaxed) {
            break;
        }
        let path = format!("{directory}/{number}");
        let request = requests::create(&path, b"", NodeMode::Persistent);
        let started_at = Instant::now();
        loop {
            match client.call(&request) {
                Ok(answer) => {
                    // The connection may have ended after the write, but before its response.
                    let is_known = may_close && answer.header.err == ErrorCode::NodeExists.as_i32();
                    ensure!(answer.is_ok() || is_known, "{path} cannot be created");
                    break;
                }
                Err(_) if may_close => client = resume(ports, session)?,
                Err(error) => return Err(error).context("a write has failed"),
            }
        }
        longest = longest.max(started_at.elapsed());
    }
    client.close()?;
    Ok(longest)
}

/// Continues a session at the first member that accepts it.
fn resume(ports: &[u16], session: SessionKey) -> Result<RawClient> {
    let options = ConnectOptions::resume(SESSION_MS, session);
    eventually(ELECTION_TIMEOUT, || {
        let resumed = ports.iter().find_map(|port| RawClient::open(*port, &options).ok());
        resumed.context("no member accepts the session")
    })
}

/// Waits until all members have a role, and returns the number of the leader.
pub(crate) fn wait_for_leader(product: &MeasuredProduct) -> Result<usize> {
    eventually(ELECTION_TIMEOUT, || {
        let roles = product.roles();
        let is = |role: &Option<String>, wanted| role.as_deref() == Some(wanted);
        let followers = roles.iter().filter(|role| is(role, "follower")).count();
        ensure!(followers + 1 == roles.len(), "the members have the roles {roles:?}");
        roles.iter().position(|role| is(role, "leader")).context("no leader")
    })
}

fn millis(time: Duration) -> f64 {
    time.as_secs_f64() * 1e3
}
