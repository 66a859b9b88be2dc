//! Measures many clients of one member: their memory, their return, their departure and their renewals.

use std::time::{Duration, Instant};

use anyhow::{Result, ensure};
use bench_zookeeper::benchmark::memory::settled;
use bench_zookeeper::usage::UsageMeter;
use futures_util::{StreamExt, TryStreamExt, future, stream};
use orana_core::ServiceUrl;
use orana_discovery::Registry;
use orana_tests::raw_client::{ConnectOptions, RawClient, WAIT_TIMEOUT};
use orana_tests::{ServerProduct, ServerSetup, TestScenario, TestServer, requests};
use orana_wire::zookeeper::ClientRequest;
use rustix::process::{Resource, getrlimit, setrlimit};

use crate::report;

const SESSION_MS: i32 = 120_000;
const RETURNING_AT_ONCE: usize = 1_000;

/// 20,000, unless the system allows fewer open files.
pub(crate) fn connection_count() -> Result<usize> {
    let mut limit = getrlimit(Resource::Nofile);
    limit.current = limit.maximum;
    setrlimit(Resource::Nofile, limit)?;
    Ok(limit
        .maximum
        .map_or(20_000, |files| files.saturating_sub(200).min(20_000)) as usize)
}

pub(crate) fn measure() -> Result<bool> {
    let (count, scenario, mut is_met) = (connection_count()?, TestScenario::start("bench-fleet", 0)?, true);
    println!("\n| {count} connections | Orana | goal |\n|---|---|---|");
    for measure in [measure_sessions, measure_departure, measure_renewals] {
        let setup = ServerSetup::new(ServerProduct::Orana).tick(Duration::from_secs(6));
        is_met &= measure(&mut scenario.start_server(setup)?, count)?;
    }
    Ok(is_met)
}

fn watch(mut client: RawClient, paths: usize) -> Result<RawClient> {
    for number in 0..paths {
        client.queue(&ClientRequest::Exists(requests::with_watch(&format!(
            "/dubbo/org.example.Task{number}/providers"
        ))));
    }
    client.flush()?;
    (0..paths).try_for_each(|_| client.receive(WAIT_TIMEOUT).map(drop))?;
    Ok(client)
}

fn measure_sessions(server: &mut TestServer, count: usize) -> Result<bool> {
    let (port, process) = (server.port(), [server.process()?.id()]);
    let before = settled(&process)?.0;
    let clients: Vec<_> = (0..count)
        .map(|_| watch(RawClient::connect(port, SESSION_MS)?, 1))
        .collect::<Result<_>>()?;
    let is_small = report(
        "resident KB for each session with a watch",
        (settled(&process)?.0 - before) as f64 / count as f64 / 1e3,
        ..=6.0,
    );
    let start = Instant::now();
    let sessions: Vec<_> = clients.into_iter().map(|client| client.session()).collect();
    // The request fails if the session has expired.
    let resume = |session| watch(RawClient::open(port, &ConnectOptions::resume(SESSION_MS, session))?, 1);
    let _clients: Vec<Vec<_>> = std::thread::scope(|scope| {
        let groups = sessions.chunks(count.div_ceil(RETURNING_AT_ONCE));
        let threads: Vec<_> = groups
            .map(|group| scope.spawn(move || group.iter().copied().map(resume).collect()))
            .collect();
        threads
            .into_iter()
            .map(|thread| thread.join().expect("no panic"))
            .collect::<Result<_>>()
    })?;
    Ok(is_small & report("all are back, s", start.elapsed().as_secs_f64(), ..=10.0))
}

fn measure_departure(server: &mut TestServer, _: usize) -> Result<bool> {
    let (port, process) = (server.port(), [server.process()?.id()]);
    let clients: Vec<_> = (0..2_500)
        .map(|_| watch(RawClient::connect(port, SESSION_MS)?, 3_000))
        .collect::<Result<_>>()?;
    println!(
        "| resident bytes for each watch | {} | |",
        settled(&process)?.0 / 7_500_000
    );
    let (mut other, start, mut slowest) = (RawClient::connect(port, SESSION_MS)?, Instant::now(), Duration::ZERO);
    std::thread::scope(|scope| {
        scope.spawn(|| drop(clients));
        while let before = start.elapsed()
            && before < Duration::from_secs(10)
        {
            ensure!(
                other.call(&requests::set_data("/", b"probe"))?.is_ok(),
                "a write has failed"
            );
            slowest = slowest.max(start.elapsed() - before);
        }
        Ok(report(
            "slowest write while 7,500,000 watches go, ms",
            slowest.as_secs_f64() * 1e3,
            ..=200.0,
        ))
    })
}

fn measure_renewals(server: &mut TestServer, count: usize) -> Result<bool> {
    let url = ServiceUrl::parse(&format!(
        "orana://{}?file-cache=false&session=15000&timeout=30000",
        server.admin()
    ))?;
    let (runtime, process) = (tokio::runtime::Runtime::new()?, [server.process()?.id()]);
    let connect = async |client: usize| {
        let registry = Registry::builder(&url).build()?;
        let registrations = future::try_join_all((0..50).map(async |number| {
            let provider = ServiceUrl::parse(&format!("dubbo://host{client}:20880/shop{}.Task{number}", client / 50))?;
            anyhow::Ok(registry.register(&provider).await?)
        }))
        .await?;
        anyhow::Ok((registry, registrations))
    };
    let clients: Vec<_> = runtime.block_on(stream::iter(0..count).map(connect).buffer_unordered(16).try_collect())?;
    println!(
        "| 50 providers each over `orana://`: resident MB | {} | |",
        settled(&process)?.0 / 1_000_000
    );
    let meter = UsageMeter::start(&process)?;
    std::thread::sleep(Duration::from_secs(20));
    let usage = meter.stop()?;
    ensure!(server.status()?["leases"] == clients.len(), "leases have expired");
    // Otherwise all of them would deregister.
    runtime.shutdown_background();
    std::mem::forget(clients);
    Ok(report(
        "cores for their renewals",
        usage.server.div_duration_f64(usage.wall),
        ..=0.25,
    ))
}
