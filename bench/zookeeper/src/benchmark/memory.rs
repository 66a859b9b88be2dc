//! Measures the memory per node: resident memory after the nodes are created, minus the memory before.

use std::{
    thread,
    time::{Duration, Instant},
};

use anyhow::{Result, bail};
use orana_wire::zookeeper::WatchedEvent;

use super::RoundResult;
use crate::{
    connection::RequestQueue,
    load_generator::{LoadGenerator, Reply, Workload},
    node_name,
    product::MeasuredProduct,
    setup,
    usage::{UsageMeter, resident},
};

const NODES: usize = 100_000;
const NAME_BYTES: usize = 2_000;
const PER_SERVICE: usize = 100;

const SESSIONS: usize = 4;
const IN_FLIGHT: usize = 64;

/// Memory is stable if it has changed by at most one percent within this time.
const STABLE_TIME: Duration = Duration::from_secs(4);

/// Maximum time to wait for stable memory.
const MAX_SETTLE_TIME: Duration = Duration::from_secs(40);

struct FillWorkload {
    nodes: usize,
    name_bytes: usize,
    requested: usize,
    completed: usize,
}

pub(super) fn run(product: &mut MeasuredProduct) -> Result<RoundResult> {
    let server = product.start_fresh()?;
    create_directories(&server.ports, NODES)?;
    let (before, _) = settled(&server.processes)?;
    let watch = UsageMeter::start(&server.processes)?;
    fill(&server.ports, NODES, NAME_BYTES)?;
    let usage = watch.stop()?;
    let (after, time) = settled(&server.processes)?;
    Ok(RoundResult {
        figures: vec![after.saturating_sub(before) as f64 / NODES as f64, time.as_secs_f64()],
        others: usage.others,
    })
}

/// Creates the directories for [`fill`].
///
/// # Errors
/// If a server refuses a request or does not answer.
pub fn create_directories(ports: &[u16], nodes: usize) -> Result<()> {
    let directories: Vec<String> = (0..nodes / PER_SERVICE).map(node_name::directory).collect();
    setup::create_nodes(ports, &directories, b"")
}

/// Creates this number of nodes with names of `name_bytes` bytes.
///
/// # Errors
/// If a server refuses a request or does not answer.
pub fn fill(ports: &[u16], nodes: usize, name_bytes: usize) -> Result<()> {
    let mut load = LoadGenerator::open(ports, SESSIONS)?;
    let mut workload = FillWorkload {
        nodes,
        name_bytes,
        requested: 0,
        completed: 0,
    };
    load.queue_requests(0..SESSIONS, |_, requests, now| {
        for _ in 0..IN_FLIGHT {
            workload.send_next(requests, now);
        }
    })?;
    load.run(&mut workload)?;
    load.close()
}

/// Waits until the resident memory is stable. Returns it in bytes, with the waiting time.
///
/// # Errors
/// If a process has ended.
pub fn settled(processes: &[u32]) -> Result<(u64, Duration)> {
    let started_at = Instant::now();
    let mut level = resident(processes)?;
    let mut since = Instant::now();
    while since.elapsed() < STABLE_TIME && started_at.elapsed() < MAX_SETTLE_TIME {
        thread::sleep(Duration::from_millis(200));
        let now = resident(processes)?;
        if now.abs_diff(level) > level / 100 {
            level = now;
            since = Instant::now();
        }
    }
    Ok((resident(processes)?, since - started_at))
}

impl FillWorkload {
    fn send_next(&mut self, requests: &mut RequestQueue, now: Instant) {
        if self.requested == self.nodes {
            return;
        }
        let (service, provider) = (self.requested / PER_SERVICE, self.requested % PER_SERVICE);
        self.requested += 1;
        let name = node_name::provider(self.name_bytes, service, provider, 0);
        let path = format!("{}/{name}", node_name::directory(service));
        requests.queue(&setup::create_request(&path, b"", 0), now);
    }
}

impl Workload for FillWorkload {
    fn reply(&mut self, reply: &Reply<'_>, requests: &mut RequestQueue) -> Result<()> {
        self.completed += 1;
        self.send_next(requests, reply.now);
        Ok(())
    }

    fn event(&mut self, _: usize, _: &WatchedEvent<'_>, _: &mut RequestQueue, _: Instant) -> Result<()> {
        bail!("an event without a watch")
    }

    fn done(&self) -> bool {
        self.completed == self.nodes
    }
}
