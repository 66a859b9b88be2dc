//! `orana import`: copies nodes, configurations and live registrations from another registry to a running
//! server, so that applications can move one after the other. The pages `docs/guides/move-from-*.md`
//! describe the move.

mod archive;
mod destination;
mod eureka;
mod journal;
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

use crate::failure::{CommandError, FailureKind};
use crate::nacos_api::check_address;
use crate::registry::{block_on, parse_registry};
use crate::server_args::ServerArgs;
use crate::zookeeper_move;

/// The arguments of `orana import`.
#[derive(Args)]
pub(crate) struct ImportCommand {
    /// Registry to copy from: zookeeper://HOST:PORT, nacos://HOST:PORT or eureka://HOST:PORT. Its user and password, if
    /// it has any, belong in the address. FILE.zip is an export of Nacos.
    /// zookeeper-data:DIR converts the `dataDir` of a stopped ZooKeeper, with its sessions
    #[arg(long, value_name = "URL")]
    from: String,
    /// Keep copying changes until interrupted, and tell which clients are still on the other registry
    #[arg(long, conflicts_with_all = ["dry_run", "undo"])]
    follow: bool,
    /// Print what would be changed, and change nothing
    #[arg(long)]
    dry_run: bool,
    /// Copy only this and everything below it; can be repeated. The path is that of a node in ZooKeeper,
    /// /NAMESPACE/GROUP/NAME in Nacos, and /APPLICATION in Eureka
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
    /// The port of the server for ZooKeeper clients, if it is not the one that the server names
    #[arg(long, value_name = "HOST:PORT", env = "ORANA_ZOOKEEPER", value_parser = crate::grammar::parse_address)]
    zookeeper: Option<String>,
}

impl ImportCommand {
    pub(crate) fn run(self) -> Result<(), CommandError> {
        if archive::is_archive(&self.from) {
            self.zookeeper_data.expect_none()?;
            return archive::run(self);
        }
        self.archive.expect_none()?;
        if let Some(directory) = zookeeper_move::directory_of(&self.from)? {
            return zookeeper_data::run(&self, directory);
        }
        self.zookeeper_data.expect_none()?;
        let url = parse_registry(&self.from).map_err(|error| {
            let message = format!("invalid address of the other registry: {error}");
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
            Some("nacos") => {
                check_address(&url, "--only /NAMESPACE")?;
                block_on(self.run_polled(nacos::NacosRegistry::new(&url)))
            }
            Some("eureka") => block_on(self.run_polled(eureka::EurekaRegistry::new(&url)?)),
            other => {
                let scheme = other.unwrap_or_default();
                let message = format!(
                    "cannot import from `{scheme}://`; expected `zookeeper://`, `nacos://`, `eureka://`, \
                     `zookeeper-data:DIR` or `FILE.zip`"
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
