//! `orana export`: migrates back to another registry. Each destination has a file in `export/`.

mod nacos;
mod zookeeper_data;

use clap::Args;
use orana_core::mask_credentials;

use crate::args::server_args::ServerArgs;
use crate::discovery::registry::parse_registry;
use crate::failure::{CommandError, FailureKind};
use crate::migration::zookeeper_migration;

/// The arguments of `orana export`.
#[derive(Args)]
pub(crate) struct ExportCommand {
    /// Destination: zookeeper-data:DIR writes a ZooKeeper data directory, and nacos://[USER:PASSWORD@]HOST:PORT copies
    /// to a running Nacos
    #[arg(long, value_name = "URL")]
    to: String,
    /// Show what would be exported without changing anything
    #[arg(long)]
    dry_run: bool,
    #[command(flatten)]
    zookeeper_data: zookeeper_data::ZooKeeperDataArgs,
    #[command(flatten)]
    nacos: nacos::NacosExportArgs,
    #[command(flatten)]
    server: ServerArgs,
}

impl ExportCommand {
    pub(crate) fn run(self) -> Result<(), CommandError> {
        if let Some(directory) = zookeeper_migration::directory_of(&self.to)? {
            self.nacos.expect_none()?;
            return self.zookeeper_data.run(directory, &self.server, self.dry_run);
        }
        self.zookeeper_data.expect_none()?;
        if let Ok(url) = parse_registry(&self.to)
            && url.protocol() == Some("nacos")
        {
            return self.nacos.run(&url, &self.server, self.dry_run);
        }
        let destination = mask_credentials(&self.to);
        let message = format!("cannot export to `{destination}`; expected `zookeeper-data:DIR` or `nacos://HOST`");
        Err(CommandError::new(FailureKind::Usage, message))
    }
}
