//! `orana import`: copies nodes, configurations and live registrations from another registry to a running
//! server, so that applications can move one after the other. The pages `docs/guides/migrate-from-*.md`
//! describe the move.

mod archive;
mod checkpoint;
mod destination;
mod eureka;
mod live_copies;
mod nacos;
mod old_clients;
mod polling;
mod report;
mod stat_copier;
mod stateful_clients;
mod tree_copier;
mod zookeeper;
mod zookeeper_data;
mod zookeeper_session;

use clap::Args;
use tokio::signal::unix::{SignalKind, signal};

use crate::args::server_args::ServerArgs;
use crate::discovery::registry::{block_on, parse_registry};
use crate::failure::{CommandError, FailureKind};
use crate::migration::nacos::check_address;
use crate::migration::zookeeper_migration;

/// The arguments of `orana import`.
#[derive(Args)]
pub(crate) struct ImportCommand {
    /// Source: zookeeper://HOST:PORT, nacos://HOST:PORT or eureka://HOST:PORT, with any credentials in the URL;
    /// FILE.zip exported from Nacos; or zookeeper-data:DIR, the `dataDir` of a stopped ZooKeeper, including its
    /// sessions
    #[arg(long, value_name = "URL")]
    from: String,
    /// Keep syncing from ZooKeeper or Eureka until interrupted, and report which clients still use the old registry
    #[arg(long, conflicts_with_all = ["dry_run", "undo"])]
    follow: bool,
    /// Show what would be imported without changing anything
    #[arg(long)]
    dry_run: bool,
    /// Import only this subtree: a znode path for ZooKeeper, /NAMESPACE/GROUP/NAME for Nacos, or /APPLICATION for
    /// Eureka; can be repeated
    #[arg(long, value_name = "PATH")]
    only: Vec<String>,
    /// Remove what was imported from this registry and not changed since
    #[arg(long)]
    undo: bool,
    #[command(flatten)]
    zookeeper_data: zookeeper_data::ZooKeeperDataArgs,
    #[command(flatten)]
    archive: archive::ArchiveArgs,
    #[command(flatten)]
    server: ServerArgs,
    /// Address of Orana's ZooKeeper port, if it differs from the one that the server reports
    #[arg(long, value_name = "HOST:PORT", env = "ORANA_ZOOKEEPER", value_parser = crate::args::grammar::parse_address)]
    zookeeper: Option<String>,
}

impl ImportCommand {
    pub(crate) fn run(self) -> Result<(), CommandError> {
        if archive::is_archive(&self.from) {
            self.zookeeper_data.expect_none()?;
            return archive::run(self);
        }
        self.archive.expect_none()?;
        if let Some(directory) = zookeeper_migration::directory_of(&self.from)? {
            return zookeeper_data::run(&self, directory);
        }
        self.zookeeper_data.expect_none()?;
        let url = parse_registry(&self.from).map_err(|error| {
            let message = format!(
                "invalid address of the other registry: {error}; percent-encode special characters in a password"
            );
            CommandError::new(FailureKind::Usage, message)
        })?;
        match url.protocol() {
            Some("zookeeper") => {
                let import = zookeeper::ZooKeeperImport::new(&self, &url)?;
                if self.undo {
                    block_on(import.undo())
                } else {
                    block_on(import.run())
                }
            }
            Some("nacos") if self.follow => {
                let message = "`--follow` is for ZooKeeper and Eureka; `orana migration start` mirrors a running Nacos";
                Err(CommandError::new(FailureKind::Usage, message))
            }
            Some("nacos") => {
                check_address(&url, "--only /NAMESPACE")?;
                block_on(self.run_polled(nacos::NacosRegistry::new(&url)))
            }
            Some("eureka") => block_on(self.run_polled(eureka::EurekaRegistry::new(&url)?)),
            other => {
                let scheme = other.unwrap_or_default();
                let message = format!(
                    "cannot import from `{scheme}://`; expected `zookeeper://`, `nacos://`, `eureka://`, \
                     `zookeeper-data:DIR` or `FILE.zip`; for a SQL dump, use `orana config import`"
                );
                Err(CommandError::new(FailureKind::Usage, message))
            }
        }
    }
}

/// Completes when the process is asked to end.
fn stop_signal() -> Result<impl Future<Output = ()>, CommandError> {
    let signal = |kind| {
        signal(kind).map_err(|error| {
            let message = format!("cannot install a signal handler: {error}");
            CommandError::new(FailureKind::Failed, message)
        })
    };
    let (mut terminate, mut interrupt) = (signal(SignalKind::terminate())?, signal(SignalKind::interrupt())?);
    Ok(async move {
        tokio::select! {
            _ = terminate.recv() => {}
            _ = interrupt.recv() => {}
        }
    })
}
