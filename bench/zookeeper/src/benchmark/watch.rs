//! Measures how fast a change reaches 1,000 clients with a watch.

use std::time::{Duration, Instant};

use anyhow::{Result, bail, ensure};
use orana_wire::zookeeper::{
    ClientRequest, EventKind, WatchedEvent,
    request::{PathAndWatch, SetDataRequest},
};

use super::{RoundResult, percentile};
use crate::{
    connection::RequestQueue,
    load_generator::{LoadGenerator, Reply, Workload},
    product::{MeasuredProduct, Product},
    setup,
    usage::{ResourceUsage, UsageMeter},
};

/// The watched node.
pub(crate) const WATCHED: &str = "/dubbo/config/dubbo/bench.condition-router";

const CLIENTS: usize = 1_000;

/// Changes per round. The median of their times counts.
const CHANGES: usize = 11;

/// Waits for a number of replies and events.
#[derive(Default)]
struct NotificationWorkload {
    replies: usize,
    events: usize,
    expect_replies: usize,
    expect_events: usize,
}

/// Runs one round.
///
/// # Errors
/// If a server refuses a request or does not answer.
pub fn run(product: &mut MeasuredProduct) -> Result<RoundResult> {
    let is_null_server = product.product() == Product::Null;
    let server = product.running()?;
    if !is_null_server {
        setup::create_nodes(&server.ports, &[WATCHED.to_owned()], b"0")?;
    }
    // The last connection writes.
    let mut load = LoadGenerator::open(&server.ports, CLIENTS + 1)?;
    let (mut last, mut half, mut first) = (Vec::new(), Vec::new(), Vec::new());
    let (mut server_time, mut loader_time) = (Duration::ZERO, Duration::ZERO);
    let round = UsageMeter::start(&server.processes)?;
    for change in 0..CHANGES {
        load.queue_requests(0..CLIENTS, |_, requests, now| requests.queue(&read(), now))?;
        load.run(&mut NotificationWorkload {
            expect_replies: CLIENTS,
            ..NotificationWorkload::default()
        })?;
        let mut notified = NotificationWorkload {
            expect_replies: 1,
            expect_events: CLIENTS,
            ..NotificationWorkload::default()
        };
        let data = change.to_string();
        let timer = load.arrival_timer(0..CLIENTS)?;
        let watch = UsageMeter::start(&server.processes)?;
        let started_at = Instant::now();
        load.queue_requests(CLIENTS..CLIENTS + 1, |_, requests, now| {
            requests.queue(&write(data.as_bytes()), now);
        })?;
        let arrivals = timer.wait()?;
        let usage = watch.stop()?;
        // The clients have no pending requests, so the data must be the events.
        load.run(&mut notified)?;
        let times: Vec<Duration> = arrivals.iter().map(|at| *at - started_at).collect();
        first.extend(times.first());
        half.extend(times.get(CLIENTS / 2));
        last.extend(times.last());
        server_time += usage.server;
        loader_time += usage.loader;
    }
    // The load of other processes is measured over the whole round, because a single change is shorter
    // than the clock tick of the kernel.
    let others = round.stop()?.others;
    load.close()?;
    last.sort_unstable();
    half.sort_unstable();
    first.sort_unstable();
    let notified = (CLIENTS * CHANGES) as u64;
    Ok(RoundResult {
        figures: vec![
            percentile(&last, 0.5),
            percentile(&half, 0.5),
            percentile(&first, 0.5),
            ResourceUsage::micros_each(server_time, notified),
            ResourceUsage::micros_each(loader_time, notified),
        ],
        others,
    })
}

fn read() -> ClientRequest<'static> {
    ClientRequest::GetData(PathAndWatch {
        path: Some(WATCHED.into()),
        watch: true,
    })
}

fn write(data: &[u8]) -> ClientRequest<'_> {
    ClientRequest::SetData(SetDataRequest {
        path: Some(WATCHED.into()),
        data: Some(data),
        version: -1,
    })
}

impl Workload for NotificationWorkload {
    fn reply(&mut self, _: &Reply<'_>, _: &mut RequestQueue) -> Result<()> {
        self.replies += 1;
        Ok(())
    }

    fn event(&mut self, _: usize, event: &WatchedEvent<'_>, _: &mut RequestQueue, _: Instant) -> Result<()> {
        if event.kind != EventKind::NodeDataChanged {
            bail!("an unexpected event: {event:?}");
        }
        ensure!(event.path == WATCHED, "an event for the wrong path {}", event.path);
        self.events += 1;
        ensure!(self.events <= self.expect_events, "too many events");
        Ok(())
    }

    fn done(&self) -> bool {
        self.replies == self.expect_replies && self.events == self.expect_events
    }
}
