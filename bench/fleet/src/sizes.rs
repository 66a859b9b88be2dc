//! Measures a server with a small, a middle and a large fleet of ZooKeeper clients, for `docs/capacity.md`.

use std::time::{Duration, Instant};

use anyhow::{Result, ensure};
use bench_zookeeper::benchmark::memory::settled;
use bench_zookeeper::usage::UsageMeter;
use orana_tests::raw_client::{RawClient, ReceivedFrame, WAIT_TIMEOUT};
use orana_tests::requests::{self, NodeMode};
use orana_tests::{ServerProduct, ServerSetup, TestScenario};
use orana_wire::zookeeper::ClientRequest;

use crate::providers;

/// Applications, interfaces and instances of each, and consumers of each interface.
const FLEETS: [[usize; 4]; 3] = [[20, 10, 3, 5], [200, 30, 10, 20], [1_000, 100, 50, 20]];
/// Longer than the registration of the largest fleet.
const SESSION_MS: i32 = 1_200_000;
const HEARTBEAT_INTERVAL: Duration = Duration::from_secs(5);
/// One of three members has a third of the connections. The instances of the others share these.
const MEMBERS: usize = 3;

pub(crate) fn measure() -> Result<()> {
    crate::connections::connection_count()?;
    println!(
        "\n| fleet | connections | resident MB | heartbeats, cores | rolling restart, MB | its processor time, s |"
    );
    println!("|---|---|---|---|---|---|");
    FLEETS.into_iter().try_for_each(measure_fleet)
}

/// Sends the requests together. Returns the bytes of their replies.
fn call_all<'a>(client: &mut RawClient, requests: impl Iterator<Item = ClientRequest<'a>>) -> Result<usize> {
    let (mut unanswered, mut bytes) = (
        requests.fold(0, |count, request| {
            client.queue(&request);
            count + 1
        }),
        0,
    );
    client.flush()?;
    while unanswered > 0 {
        if let ReceivedFrame::Reply(reply) = client.receive(WAIT_TIMEOUT)? {
            ensure!(reply.is_ok(), "a request has failed: {:?}", reply.header);
            (unanswered, bytes) = (unanswered - 1, bytes + reply.body.len());
        }
    }
    Ok(bytes)
}

fn create_all<'a>(
    client: &mut RawClient,
    paths: impl IntoIterator<Item = &'a String>,
    mode: NodeMode,
) -> Result<usize> {
    call_all(
        client,
        paths
            .into_iter()
            .map(|path| requests::create(path, providers::host(path).as_bytes(), mode)),
    )
}

/// Reads the lists and watches them.
fn subscribe(clients: &mut [RawClient], directories: &[String]) -> Result<usize> {
    let requests = || {
        directories
            .iter()
            .map(|path| ClientRequest::GetChildren(requests::with_watch(path)))
    };
    clients.iter_mut().map(|client| call_all(client, requests())).sum()
}

fn measure_fleet([applications, interfaces, instances, consumers]: [usize; 4]) -> Result<()> {
    let scenario = TestScenario::start("bench-fleet", 0)?;
    let setup = ServerSetup::new(ServerProduct::Orana).tick(Duration::from_secs(60));
    // Here each consumer calls all applications.
    let mut server =
        scenario.start_server(setup.setting(ServerProduct::Orana, "max-watches-per-connection", "1000000"))?;
    let (port, process) = (server.port(), [server.process()?.id()]);
    let connect = || RawClient::connect(port, SESSION_MS);
    let directories = |application, suffixes: &[&str]| -> Vec<String> {
        let names = (0..interfaces).map(|number| providers::interface(application, number));
        names
            .flat_map(|name| suffixes.iter().map(move |suffix| format!("/dubbo/{name}{suffix}")))
            .collect()
    };
    let processes = |application| -> Vec<Vec<String>> {
        let mut paths = providers::paths(application);
        (0..instances)
            .map(|_| {
                paths
                    .by_ref()
                    .take(providers::INTERFACES)
                    .collect::<Vec<_>>()
                    .drain(..interfaces)
                    .collect()
            })
            .collect()
    };
    let mut subscribers: Vec<_> = (0..consumers).map(|_| connect()).collect::<Result<_, _>>()?;
    let mut clients = Vec::new();
    create_all(&mut subscribers[0], &["/dubbo".to_owned()], NodeMode::Persistent)?;
    for application in 0..applications {
        let all = ["", "/consumers", "/providers", "/routers", "/configurators"];
        create_all(
            &mut subscribers[0],
            &directories(application, &all),
            NodeMode::Persistent,
        )?;
        let processes = processes(application);
        for (number, subscriber) in subscribers.iter_mut().enumerate() {
            let own = format!("/consumers/consumer%3A%2F%2F{number}");
            let paths: Vec<_> = processes[0]
                .iter()
                .map(|path| path.replacen("/providers/dubbo%3A%2F%2F10", &own, 1))
                .collect();
            create_all(subscriber, &paths, NodeMode::Ephemeral)?;
        }
        for group in processes.chunks(if application == 0 { 1 } else { MEMBERS }) {
            let mut client = connect()?;
            create_all(&mut client, group.iter().flatten(), NodeMode::Ephemeral)?;
            clients.push(client);
        }
        // These watches need the same memory as those of lists, whose reading would take 200 GB of traffic.
        let watched = directories(application, &all[2..]);
        for subscriber in &mut subscribers {
            call_all(
                subscriber,
                watched
                    .iter()
                    .map(|path| ClientRequest::Exists(requests::with_watch(path))),
            )?;
        }
    }
    // The index of the console belongs to the memory of a server, and its creation not to the heartbeats.
    let megabytes = loop {
        let meter = UsageMeter::start(&process)?;
        let (bytes, usage) = (settled(&process)?.0, meter.stop()?);
        if usage.server * 4 < usage.wall {
            break bytes / 1_000_000;
        }
    };
    let count = clients.len();

    let (meter, start) = (UsageMeter::start(&process)?, Instant::now());
    for (number, client) in (1..).zip(&mut clients) {
        std::thread::sleep((HEARTBEAT_INTERVAL * number / count as u32).saturating_sub(start.elapsed()));
        client.call(&ClientRequest::Ping)?;
    }
    let usage = meter.stop()?;
    let cores = usage.server.div_duration_f64(usage.wall);

    let (lists, mut bytes, mut restarted) = (directories(0, &["/providers"]), 0, Vec::new());
    let meter = UsageMeter::start(&process)?;
    for (stopped, paths) in clients.drain(..instances).zip(processes(0)) {
        stopped.close()?;
        bytes += subscribe(&mut subscribers, &lists)?;
        let mut client = connect()?;
        create_all(&mut client, &paths, NodeMode::Ephemeral)?;
        bytes += subscribe(&mut subscribers, &lists)?;
        restarted.push(client);
    }
    let (traffic, seconds) = (bytes as f64 / 1e6, meter.stop()?.server.as_secs_f64());
    let fleet = format!("{applications} × {interfaces} × {instances}; {consumers}");
    println!(
        "| {fleet} | {} | {megabytes} | {cores:.3} | {traffic:.1} | {seconds:.2} |",
        count + consumers
    );
    Ok(())
}
