//! `cargo xtask bench fleet`: the resident memory of a running server for each Dubbo provider, through each
//! protocol.
//!
//! It runs once, against Orana only. Each protocol gets a new server and the same providers. The figure is the
//! growth of the whole process, so it includes sessions, caches and the buffers of the log.

mod protocol;
mod providers;
pub(crate) mod sessions;

use std::time::Duration;

use anyhow::{Context, Result};
use askama::Template;
use futures_util::stream::{self, StreamExt, TryStreamExt};
use serde::{Deserialize, Serialize};
use tokio::time::sleep;

use self::protocol::{FleetClient, Protocol};
use self::providers::Fleet;
use crate::benchmark::RunSize;
use crate::host;
use crate::product::all_protocols::AllProtocols;
use crate::report::grouped_digits;

/// Lets the server finish a snapshot, and lets its allocator return freed memory.
const SETTLE_TIME: Duration = Duration::from_secs(3);

/// Processes that start at the same time.
const CONCURRENT_STARTS: usize = 16;

/// The measurements of all protocols. It is displayed as Markdown.
#[derive(Debug, PartialEq, Serialize, Deserialize, Template)]
#[template(path = "fleet.md")]
pub(crate) struct ProviderMemory {
    providers: usize,
    processes: usize,
    services: usize,
    rows: Vec<ProtocolMemory>,
}

/// Kilobytes per provider.
#[derive(Debug, PartialEq, Serialize, Deserialize)]
struct ProtocolMemory {
    protocol: String,
    registered: f64,
    listed: f64,
}

/// Measures each protocol on a new server.
pub(crate) async fn run(size: RunSize) -> Result<ProviderMemory> {
    let fleet = match size {
        RunSize::Full => Fleet {
            applications: 40,
            instances: 25,
            interfaces: 100,
        },
        RunSize::Tiny => Fleet {
            applications: 4,
            instances: 25,
            interfaces: 20,
        },
    };
    let mut rows = Vec::new();
    for protocol in Protocol::ALL {
        eprintln!("fleet: {}", protocol.name());
        let memory = measure(protocol, fleet).await;
        rows.push(memory.with_context(|| format!("through {}", protocol.name()))?);
    }
    Ok(ProviderMemory {
        providers: fleet.provider_count(),
        processes: fleet.applications * fleet.instances,
        services: fleet.applications * fleet.interfaces,
        rows,
    })
}

async fn measure(protocol: Protocol, fleet: Fleet) -> Result<ProtocolMemory> {
    let server = AllProtocols::start().await?;
    let client = FleetClient::new(protocol, &server);
    let empty = settled_bytes(&server).await?;

    let starts = stream::iter(fleet.processes()).map(|providers| client.start_process(providers));
    let sessions: Vec<_> = starts.buffer_unordered(CONCURRENT_STARTS).try_collect().await?;
    let registered = settled_bytes(&server).await?;

    client.read_all_lists(fleet).await?;
    let listed = settled_bytes(&server).await?;
    drop(sessions);

    let per_provider = |bytes: u64| bytes.saturating_sub(empty) as f64 / fleet.provider_count() as f64 / 1e3;
    Ok(ProtocolMemory {
        protocol: protocol.name().to_owned(),
        registered: per_provider(registered),
        listed: per_provider(listed),
    })
}

async fn settled_bytes(server: &AllProtocols) -> Result<u64> {
    sleep(SETTLE_TIME).await;
    host::resident_bytes(server.process.id()?)
}
