//! Measures a member with five million providers and its log on disk. Then registers a tenth of them through
//! the ZooKeeper port of Orana and of ZooKeeper. The run fails if a goal is missed.
//! The argument `member`, `port`, `connections` or `sizes` selects one part.

#![allow(clippy::print_stdout)] // the program prints its results

mod connections;
mod providers;
mod sizes;

use std::time::{Duration, Instant};

use anyhow::{Result, ensure};
use bench_zookeeper::benchmark::memory::settled;
use bench_zookeeper::product::{MeasuredProduct, Product};
use futures_util::{StreamExt, TryStreamExt, stream};
use orana_member::{MemberConfig, MemberHandle};
use orana_state::{AclEntry, Command, CommandAction, NodeLifetime, WriteOp};
use orana_tests::admin_client::{keep_alive, register_all};
use orana_tests::raw_client::RawClient;

/// As in the server.
#[global_allocator]
static ALLOCATOR: mimalloc::MiMalloc = mimalloc::MiMalloc;

const APPLICATIONS: usize = 1_000;
const NODES_PER_APPLICATION: usize = providers::INTERFACES * providers::INSTANCES;
const STOP_TIMEOUT: Duration = Duration::from_secs(60);

/// Prints a row. Returns whether the value is within the goal.
fn report(figure: &str, value: f64, goal: impl std::ops::RangeBounds<f64> + std::fmt::Debug) -> bool {
    let is_met = goal.contains(&value);
    println!(
        "| {figure} | {value:.2} | {goal:?}: {} |",
        if is_met { "met" } else { "**missed**" }
    );
    is_met
}

fn main() -> Result<()> {
    let (chosen, mut is_met) = (std::env::args().nth(1), true);
    let [member, port, connections, sizes] =
        ["member", "port", "connections", "sizes"].map(|part| chosen.as_ref().is_none_or(|chosen| chosen == part));
    ensure!(
        member || port || connections || sizes,
        "expected `member`, `port`, `connections` or `sizes`"
    );
    if member {
        println!("| 5,000,000 providers | Orana | goal |\n|---|---|---|");
        is_met &= tokio::runtime::Runtime::new()?.block_on(measure_member())?;
    }
    if port {
        println!("\n| through the ZooKeeper port | ZooKeeper | Orana | ratio |\n|---|---|---|---|");
        compare("500,000 providers", APPLICATIONS / 10, |number| {
            providers::paths(number).collect()
        })?;
        compare("100,000 unrelated names", 20, |number| {
            providers::unrelated_paths(number).collect()
        })?;
    }
    is_met &= !connections || connections::measure()?;
    if sizes {
        sizes::measure()?;
    }
    ensure!(is_met, "a goal is missed");
    Ok(())
}

async fn create(member: &MemberHandle, path: String) -> Result<()> {
    let write = WriteOp::Create {
        data: Some(providers::host(&path).into()),
        path: path.into(),
        acl: vec![AclEntry::open()],
        lifetime: NodeLifetime::Persistent,
        sequential: false,
    };
    member
        .propose(Command::of_server(CommandAction::Write(write)))
        .await?
        .result?;
    Ok(())
}

async fn create_all(member: &MemberHandle, paths: impl Iterator<Item = String>) -> Result<()> {
    stream::iter(paths)
        .map(|path| create(member, path))
        .buffered(2_048)
        .try_collect()
        .await
}

async fn measure_member() -> Result<bool> {
    let directory = tempfile::tempdir()?;
    let config = MemberConfig::new(directory.path());
    let member = MemberHandle::start(config.clone(), Default::default()).await?;
    create(&member, "/dubbo".into()).await?;
    for suffix in ["", "/providers"] {
        let path = |index| {
            format!(
                "/dubbo/{}{suffix}",
                providers::interface(index % APPLICATIONS, index / APPLICATIONS)
            )
        };
        create_all(&member, (0..APPLICATIONS * providers::INTERFACES).map(path)).await?;
    }
    let (start, nodes) = (Instant::now(), APPLICATIONS * NODES_PER_APPLICATION);
    create_all(&member, (0..APPLICATIONS).flat_map(providers::paths)).await?;
    let mut is_met = report(
        "created, k/s",
        nodes as f64 / start.elapsed().as_secs_f64() / 1e3,
        100.0..,
    );
    is_met &= report(
        "bytes of path and data each",
        member.state_stats().bytes as f64 / nodes as f64,
        2_000.0..,
    );
    is_met &= report(
        "resident, GiB",
        settled(&[std::process::id()])?.0 as f64 / f64::from(1 << 30),
        ..=2.0,
    );
    member.stop(STOP_TIMEOUT).await;
    drop(member);

    let eager = MemberConfig {
        snapshot_log_entries: 1,
        ..config.clone()
    };
    let member = MemberHandle::start(eager, Default::default()).await?;
    let (start, filled, mut slowest) = (Instant::now(), member.status().last_log, Duration::ZERO);
    while member.status().last_snapshot <= filled {
        let before = start.elapsed();
        ensure!(before < Duration::from_secs(180), "no snapshot was written");
        create(&member, format!("/at-{}", before.as_micros())).await?;
        slowest = slowest.max(start.elapsed() - before);
    }
    is_met &= report(
        "slowest write during a snapshot, ms",
        slowest.as_secs_f64() * 1e3,
        ..=50.0,
    );
    member.stop(STOP_TIMEOUT).await;
    let bytes: usize = member.read(|state| state.encode().map(|block| block.len()).sum());
    is_met &= report("snapshot, GB", bytes as f64 / 1e9, ..=1.0);
    drop(member);

    let start = Instant::now();
    let member = MemberHandle::start(config, Default::default()).await?;
    is_met &= report("start, s", start.elapsed().as_secs_f64(), ..=15.0);
    ensure!(
        providers::paths(APPLICATIONS - 1).all(|path| member.read(|state| state.node(&path).is_some())),
        "nodes are missing"
    );
    member.stop(STOP_TIMEOUT).await;
    Ok(is_met)
}

fn compare(title: &str, applications: usize, paths: fn(usize) -> Vec<String>) -> Result<()> {
    let measure = |product| -> Result<[f64; 2]> {
        let mut product = MeasuredProduct::new(product, 1, false)?;
        product.heap_megabytes = 6_000;
        let (server, nodes) = (product.running()?, (applications * NODES_PER_APPLICATION) as f64);
        let (before, start) = (settled(&server.processes)?.0, Instant::now());
        let mut client = RawClient::connect(server.ports[0], 40_000)?;
        for mut paths in (0..applications).map(paths) {
            // Each directory is created once then.
            paths.sort_unstable();
            register_all(&mut client, &paths)?;
        }
        keep_alive(client);
        Ok([
            nodes / start.elapsed().as_secs_f64() / 1e3,
            settled(&server.processes)?.0.saturating_sub(before) as f64 / nodes,
        ])
    };
    let figures = measure(Product::Zookeeper)?.into_iter().zip(measure(Product::Orana)?);
    for (name, (theirs, ours)) in ["created by one session, k/s", "resident bytes each"]
        .iter()
        .zip(figures)
    {
        println!("| {title}: {name} | {theirs:.0} | {ours:.0} | {:.2} |", ours / theirs);
    }
    Ok(())
}
