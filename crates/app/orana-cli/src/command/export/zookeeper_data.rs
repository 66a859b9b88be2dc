//! `orana export --to zookeeper-data:DIR`: writes the data directory of a ZooKeeper, from that of a stopped member or
//! from a running server.

use std::path::{Path, PathBuf};

use clap::Args;
use orana_migration::zookeeper_data::{ExportedKinds, ZooKeeperExport};

use crate::args::server_args::ServerArgs;
use crate::command;
use crate::failure::CommandError;
use crate::migration::zookeeper_migration::{describe, failure, usage_error};
use crate::terminal::print;

const HEADING: &str = "For zookeeper-data:DIR";

/// The arguments that only this destination has.
#[derive(Args)]
pub(super) struct ZooKeeperDataArgs {
    /// Read the data directory of a stopped member instead of a running server, so that no later change is lost
    #[arg(long, help_heading = HEADING, value_name = "DIR")]
    data: Option<PathBuf>,
    /// Keep container nodes, for ZooKeeper 3.5 or later. Otherwise they become persistent
    #[arg(long, help_heading = HEADING)]
    keep_containers: bool,
    /// Keep node TTLs, for a ZooKeeper with `extendedTypesEnabled`. Otherwise those nodes become persistent
    #[arg(long, help_heading = HEADING)]
    keep_ttl: bool,
}

impl ZooKeeperDataArgs {
    /// Fails if one of these arguments is given, for the other destinations.
    pub(super) fn expect_none(&self) -> Result<(), CommandError> {
        if self.data.is_some() || self.keep_containers || self.keep_ttl {
            return Err(usage_error(
                "`--data`, `--keep-containers` and `--keep-ttl` need `--to zookeeper-data:DIR`",
            ));
        }
        Ok(())
    }

    /// Exports to the `dataDir` of a ZooKeeper.
    pub(super) fn run(&self, data_dir: &Path, server: &ServerArgs, is_dry_run: bool) -> Result<(), CommandError> {
        command::keep_new_files_private();
        let export = self.read(server)?;
        let content = describe(export.report());
        if is_dry_run {
            return print::text(&format!("would export {content}"));
        }
        export.write(data_dir).map_err(failure)?;
        print::text(&format!(
            "exported {content}\n\n\
             Copy `{}` to every member of the ZooKeeper, give it to the user of ZooKeeper, and start the members at \
             the addresses of Orana.",
            data_dir.join("version-2").display()
        ))
    }

    fn read(&self, server: &ServerArgs) -> Result<ZooKeeperExport, CommandError> {
        let kinds = ExportedKinds {
            containers: self.keep_containers,
            ttl_nodes: self.keep_ttl,
        };
        if let Some(directory) = &self.data {
            if server.is_given() {
                return Err(usage_error("specify either a data directory (`--data`) or a server"));
            }
            return ZooKeeperExport::of_directory(directory, kinds).map_err(failure);
        }
        let mut backup = Vec::new();
        server.download("/v1/backup", |part| {
            backup.extend_from_slice(part);
            Ok(())
        })?;
        print::note(
            "warning: the server is still running, so its next changes are missing, and a lock could get two holders; \
             for the actual migration, stop all members and add `--data`",
        );
        ZooKeeperExport::of_backup(&backup, kinds).map_err(failure)
    }
}
