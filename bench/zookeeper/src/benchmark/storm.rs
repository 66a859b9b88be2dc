//! A rolling restart of all providers. The 50 providers of each service stop and start one after
//! the other. The consumers use all services and read a directory again after each event.

use std::{
    collections::{BTreeSet, VecDeque},
    time::Instant,
};

use anyhow::{Result, bail, ensure};
use orana_wire::zookeeper::{
    ClientRequest, OpCode, ServerReply as Record, Stat, WatchedEvent,
    record::RecordReader,
    request::{PathAndVersion, PathAndWatch},
};

use super::RoundResult;
use crate::{
    connection::RequestQueue,
    load_generator::{LoadGenerator, Reply, Workload},
    node_name,
    product::MeasuredProduct,
    setup,
    usage::UsageMeter,
};

const PROVIDERS: usize = 50;
const NAME_BYTES: usize = 2_000;
const EPHEMERAL: i32 = 1;

/// Timestamps in the node names before and after the restart.
const BEFORE: u64 = 1;
const AFTER: u64 = 2;

/// The connections are first the consumers, then one session for the providers of each service.
struct RestartWorkload<const SERVICES: usize, const CONSUMERS: usize> {
    consumers: Vec<StormConsumer>,
    services: Vec<StormService>,
    /// False while the providers register and the consumers read their first lists.
    restarting: bool,
    full_reads: u64,
    /// Number of pairs of consumer and service with the final list.
    settled: usize,
}

/// The providers of one service.
struct StormService {
    directory: String,
    /// The final names, sorted.
    names: Vec<String>,
    /// Number of completed creates and deletes.
    completed: usize,
    /// The `cversion` of the directory after the restart.
    last_cversion: i32,
}

#[derive(Default)]
struct StormConsumer {
    /// The services of the pending reads, oldest first.
    reading: VecDeque<usize>,
    /// The services with the final list.
    settled: BTreeSet<usize>,
}

/// The figures are milliseconds, lists read, megabytes, and the processor time of server and loader.
///
/// # Errors
/// If a server refuses a request, does not answer, or sends a wrong list.
pub fn run<const SERVICES: usize, const CONSUMERS: usize>(product: &mut MeasuredProduct) -> Result<RoundResult> {
    let server = product.running()?;
    let mut storm = RestartWorkload::<SERVICES, CONSUMERS>::new();
    let directories: Vec<String> = storm.services.iter().map(|service| service.directory.clone()).collect();
    setup::create_nodes(&server.ports, &directories, b"")?;
    let mut load = LoadGenerator::open(&server.ports, CONSUMERS + SERVICES)?;

    load.queue_requests(CONSUMERS..CONSUMERS + SERVICES, |connection, requests, now| {
        for provider in 0..PROVIDERS {
            let path = RestartWorkload::<SERVICES, CONSUMERS>::path(connection - CONSUMERS, provider, BEFORE);
            requests.queue(&setup::create_request(&path, b"", EPHEMERAL), now);
        }
    })?;
    load.run(&mut storm)?;
    load.queue_requests(0..CONSUMERS, |connection, requests, now| {
        for service in 0..SERVICES {
            storm.read(connection, service, requests, now);
        }
    })?;
    load.run(&mut storm)?;

    storm.begin();
    let received = load.received(0..CONSUMERS);
    let watch = UsageMeter::start(&server.processes)?;
    load.queue_requests(CONSUMERS..CONSUMERS + SERVICES, |connection, requests, now| {
        RestartWorkload::<SERVICES, CONSUMERS>::step(connection - CONSUMERS, 0, requests, now);
    })?;
    load.run(&mut storm)?;
    let usage = watch.stop()?;
    let received = load.received(0..CONSUMERS) - received;
    load.close()?;
    Ok(RoundResult {
        figures: vec![
            usage.wall.as_secs_f64() * 1e3,
            storm.full_reads as f64,
            received as f64 / 1e6,
            usage.server.as_secs_f64() * 1e3,
            usage.loader.as_secs_f64() * 1e3,
        ],
        others: usage.others,
    })
}

impl<const SERVICES: usize, const CONSUMERS: usize> RestartWorkload<SERVICES, CONSUMERS> {
    fn new() -> Self {
        let service = |service| {
            let mut names: Vec<String> = (0..PROVIDERS)
                .map(|provider| node_name::provider(NAME_BYTES, service, provider, AFTER))
                .collect();
            names.sort();
            StormService {
                directory: node_name::directory(service),
                names,
                completed: 0,
                last_cversion: 0,
            }
        };
        RestartWorkload {
            consumers: (0..CONSUMERS).map(|_| StormConsumer::default()).collect(),
            services: (0..SERVICES).map(service).collect(),
            restarting: false,
            full_reads: 0,
            settled: 0,
        }
    }

    fn begin(&mut self) {
        self.restarting = true;
        self.full_reads = 0;
        for service in &mut self.services {
            service.completed = 0;
        }
    }

    fn path(service: usize, provider: usize, started: u64) -> String {
        let name = node_name::provider(NAME_BYTES, service, provider, started);
        format!("{}/{name}", node_name::directory(service))
    }

    /// Sends the next step of the restart of a service: removes a provider or creates its successor.
    fn step(service: usize, nth: usize, requests: &mut RequestQueue, now: Instant) {
        let provider = nth / 2;
        if nth.is_multiple_of(2) {
            let leave = PathAndVersion {
                path: Some(Self::path(service, provider, BEFORE).into()),
                version: -1,
            };
            requests.queue(&ClientRequest::Delete(leave), now);
        } else {
            let path = Self::path(service, provider, AFTER);
            requests.queue(&setup::create_request(&path, b"", EPHEMERAL), now);
        }
    }

    fn read(&mut self, consumer: usize, service: usize, requests: &mut RequestQueue, now: Instant) {
        let request = PathAndWatch {
            path: Some(self.services[service].directory.as_str().into()),
            watch: true,
        };
        requests.queue(&ClientRequest::GetChildren2(request), now);
        self.consumers[consumer].reading.push_back(service);
    }

    /// Handles a list that a consumer has received.
    fn list(&mut self, consumer: usize, body: &[u8]) -> Result<()> {
        let Some(nth) = self.consumers[consumer].reading.pop_front() else {
            bail!("a list without a request");
        };
        self.full_reads += 1;
        // Only the final lists are decoded. For the others, the `Stat` at the end is enough.
        let stat = body.get(body.len().saturating_sub(Stat::LEN)..).unwrap_or_default();
        let stat: Stat = RecordReader::new(stat).read()?;
        let service = &mut self.services[nth];
        if !self.restarting {
            ensure!(
                usize::try_from(stat.num_children)? == PROVIDERS,
                "{} providers before the restart",
                stat.num_children
            );
            service.last_cversion = stat.cversion + i32::try_from(2 * PROVIDERS)?;
            return Ok(());
        }
        ensure!(
            stat.cversion <= service.last_cversion,
            "the directory has more changes than the benchmark made"
        );
        if stat.cversion == service.last_cversion {
            let Record::ChildrenStat(mut names, _) = Record::decode(OpCode::GetChildren2, body)? else {
                bail!("not a list of children");
            };
            names.sort_unstable();
            ensure!(
                names == service.names,
                "the final list differs from the registered providers"
            );
            self.settled += usize::from(self.consumers[consumer].settled.insert(nth));
        }
        Ok(())
    }
}

impl<const SERVICES: usize, const CONSUMERS: usize> Workload for RestartWorkload<SERVICES, CONSUMERS> {
    fn reply(&mut self, reply: &Reply<'_>, requests: &mut RequestQueue) -> Result<()> {
        let Some(service) = reply.connection.checked_sub(CONSUMERS) else {
            return self.list(reply.connection, reply.body);
        };
        self.services[service].completed += 1;
        let completed = self.services[service].completed;
        if self.restarting && completed < 2 * PROVIDERS {
            RestartWorkload::<SERVICES, CONSUMERS>::step(service, completed, requests, reply.now);
        }
        Ok(())
    }

    fn event(
        &mut self,
        connection: usize,
        event: &WatchedEvent<'_>,
        requests: &mut RequestQueue,
        now: Instant,
    ) -> Result<()> {
        let same = |service: &StormService| service.directory == event.path;
        let Some(service) = self.services.iter().position(same) else {
            bail!("an event for an unknown path {}", event.path);
        };
        self.read(connection, service, requests, now);
        Ok(())
    }

    fn done(&self) -> bool {
        if self.restarting {
            return self.settled == CONSUMERS * SERVICES;
        }
        // Complete when all providers are registered and no consumer is reading.
        let registered = self.services.iter().all(|service| service.completed == PROVIDERS);
        registered && self.consumers.iter().all(|consumer| consumer.reading.is_empty())
    }
}
