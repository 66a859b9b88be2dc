//! `cargo xtask bench sessions`: a million Dubbo providers register over ZooKeeper's protocol, and then all their sessions
//! end at once.
//!
//! The other ZooKeeper benchmarks have short URLs and few providers, so they show neither what the server keeps for each
//! provider nor how long a removal keeps other clients waiting.

use std::time::{Duration, Instant};

use anyhow::{Context, Result, ensure};
use clap::Args;
use futures_util::future::try_join_all;
use futures_util::stream::{self, StreamExt, TryStreamExt};
use orana_api::client::{ApiClient, HttpSettings};
use serde::de::IgnoredAny;
use tokio::time::sleep;
use zookeeper_client::{Acls, Client, CreateMode};

use super::providers::{Fleet, Provider};
use super::{CONCURRENT_STARTS, settled_bytes};
use crate::host;
use crate::product::all_protocols::AllProtocols;
use crate::report::{grouped_digits, three_digits};

/// Each session is one process of an application with this many.
const INSTANCES: usize = 50;
const SESSION_TIMEOUT: Duration = Duration::from_secs(40);
const BYSTANDER_NODE: &str = "/bystander";
const BYSTANDER_INTERVAL: Duration = Duration::from_millis(10);
/// The requests in flight while directories are created or counted.
const CONCURRENT_REQUESTS: usize = 256;
const API_TIMEOUT: Duration = Duration::from_secs(180);
const REMOVAL_LIMIT: Duration = Duration::from_secs(300);
/// The files that a server keeps from its clients, and a few for the bystander.
const OTHER_FILES: usize = 1_100;

/// The size of a run.
#[derive(Args)]
pub(crate) struct SessionArguments {
    /// The number of sessions, in steps of 50
    #[arg(long, value_name = "N", default_value_t = 20_000)]
    sessions: usize,
    /// The number of providers of each session
    #[arg(long, value_name = "N", default_value_t = 50)]
    providers: usize,
}

/// The worst that another client has seen while the sessions ended.
#[derive(Default)]
struct Disturbance {
    slowest_read: Duration,
    slowest_write: Duration,
    resident_bytes: u64,
}

/// Returns a table in Markdown.
pub(crate) async fn run(arguments: &SessionArguments) -> Result<String> {
    let max_sessions = host::raise_open_file_limit()?.saturating_sub(OTHER_FILES);
    ensure!(
        (INSTANCES..=max_sessions).contains(&arguments.sessions),
        "choose from {INSTANCES} to {max_sessions} sessions, or raise the limit of open files with `ulimit -n`"
    );
    let fleet = Fleet {
        applications: arguments.sessions / INSTANCES,
        instances: INSTANCES,
        interfaces: arguments.providers,
    };
    let providers = fleet.provider_count() as f64;
    let server = AllProtocols::start_with(&[format!("--max-connections-per-address={max_sessions}")]).await?;
    let process = server.process.id()?;
    let bystander = open_session(&server).await?;
    let persistent = CreateMode::Persistent.with_acls(Acls::anyone_all());
    bystander.create(BYSTANDER_NODE, b"", &persistent).await?;
    let directories = Vec::from_iter(fleet.interface_names().map(|interface| directory(&interface)));
    let created = stream::iter(&directories).map(|directory| bystander.mkdir(directory, &persistent));
    created
        .buffer_unordered(CONCURRENT_REQUESTS)
        .try_collect::<()>()
        .await?;
    let opened = stream::iter(0..fleet.applications * fleet.instances).map(|_| open_session(&server));
    let sessions: Vec<Client> = opened.buffer_unordered(CONCURRENT_STARTS).try_collect().await?;
    let empty_bytes = settled_bytes(&server).await?;

    let cpu_before = host::cpu_time(&[process])?;
    let started_at = Instant::now();
    let starts = stream::iter(sessions.iter().zip(fleet.processes())).map(|(session, own)| register(session, own));
    starts.buffer_unordered(CONCURRENT_STARTS).try_collect::<()>().await?;
    let creation_time = started_at.elapsed();
    let creation_cpu = host::cpu_time(&[process])? - cpu_before;
    let created_bytes = host::resident_bytes(process)?;
    list_services(&server).await?;
    let full_bytes = settled_bytes(&server).await?;
    let created = count_providers(&bystander, &directories).await?;
    ensure!(created == fleet.provider_count(), "the tree has {created} providers");

    let ended_at = Instant::now();
    drop(sessions);
    let worst = observe_removal(&bystander, fleet, process).await?;
    let removal_time = ended_at.elapsed();
    let remaining = count_providers(&bystander, &directories).await?;
    ensure!(remaining == 0, "{remaining} providers have outlived their sessions");

    let per_provider = |bytes: u64| bytes.saturating_sub(empty_bytes) as f64 / providers;
    let rows = [
        ("creates per second", providers / creation_time.as_secs_f64()),
        (
            "server CPU per create, µs",
            creation_cpu.as_secs_f64() * 1e6 / providers,
        ),
        (
            "memory per provider after the creates, bytes",
            per_provider(created_bytes),
        ),
        ("memory per provider with all lists, bytes", per_provider(full_bytes)),
        ("memory with all lists, MB", full_bytes as f64 / 1e6),
        ("until all sessions have ended, s", removal_time.as_secs_f64()),
        ("peak memory meanwhile, MB", worst.resident_bytes as f64 / 1e6),
        ("slowest read meanwhile, s", worst.slowest_read.as_secs_f64()),
        ("slowest write meanwhile, s", worst.slowest_write.as_secs_f64()),
    ];
    let rows = rows.map(|(name, value)| format!("| {name} | {} |", three_digits(value)));
    Ok(format!(
        "| {} providers | |\n|---|--:|\n{}",
        grouped_digits(fleet.provider_count()),
        rows.join("\n")
    ))
}

fn directory(interface: &str) -> String {
    format!("/dubbo/{interface}/providers")
}

async fn open_session(server: &AllProtocols) -> Result<Client> {
    let connector = Client::connector().with_session_timeout(SESSION_TIMEOUT);
    let session = connector.connect(&server.zookeeper.to_string()).await;
    session.context("cannot open a session")
}

async fn register(session: &Client, providers: Vec<Provider>) -> Result<()> {
    let ephemeral = CreateMode::Ephemeral.with_acls(Acls::anyone_all());
    let path = |provider: &Provider| {
        format!(
            "{}/{}",
            directory(&provider.interface),
            provider.to_url().to_node_name()
        )
    };
    let paths = Vec::from_iter(providers.iter().map(path));
    try_join_all(paths.iter().map(|path| session.create(path, b"", &ephemeral))).await?;
    Ok(())
}

/// Makes the server index all providers now, which its background task would do within minutes.
async fn list_services(server: &AllProtocols) -> Result<()> {
    let api = ApiClient::new(
        format!("http://{}", server.http),
        HttpSettings::new(API_TIMEOUT, 1 << 30),
    );
    api.get::<IgnoredAny>("/v1/services").await?;
    Ok(())
}

async fn count_providers(session: &Client, directories: &[String]) -> Result<usize> {
    let counts = stream::iter(directories).map(|directory| session.count_descendants_number(directory));
    let counts: Vec<usize> = counts.buffer_unordered(CONCURRENT_REQUESTS).try_collect().await?;
    Ok(counts.iter().sum())
}

/// Reads and writes until the providers are gone. Each application's first service stands for all its services, because
/// the nodes of a session vanish together.
async fn observe_removal(bystander: &Client, fleet: Fleet, process: u32) -> Result<Disturbance> {
    let started_at = Instant::now();
    let mut worst = Disturbance::default();
    for interface in fleet.interface_names().step_by(fleet.interfaces) {
        loop {
            let sent_at = Instant::now();
            let stat = bystander.check_stat(&directory(&interface)).await?;
            worst.slowest_read = worst.slowest_read.max(sent_at.elapsed());
            worst.resident_bytes = worst.resident_bytes.max(host::resident_bytes(process)?);
            if stat.context("a directory is gone")?.num_children == 0 {
                break;
            }
            let sent_at = Instant::now();
            bystander.set_data(BYSTANDER_NODE, b"", None).await?;
            worst.slowest_write = worst.slowest_write.max(sent_at.elapsed());
            ensure!(started_at.elapsed() < REMOVAL_LIMIT, "{interface} keeps its providers");
            sleep(BYSTANDER_INTERVAL).await;
        }
    }
    Ok(worst)
}

#[cfg(test)]
mod interop {
    use super::*;

    #[tokio::test]
    #[ignore = "tier 2: cargo xtask interop"]
    async fn a_tiny_run_creates_and_removes_all_providers() {
        let arguments = SessionArguments {
            sessions: 100,
            providers: 5,
        };
        let table = run(&arguments).await.unwrap();
        assert!(table.starts_with("| 500 providers |"), "{table}");
    }
}
