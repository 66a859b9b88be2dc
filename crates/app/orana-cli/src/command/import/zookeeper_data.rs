//! `orana import --from zookeeper-data:DIR`: turns the data directory of a stopped ZooKeeper into one of Orana. It needs
//! no running server.

use std::path::{Path, PathBuf};

use clap::Args;
use orana_migration::zookeeper_data::{ZooKeeperDirectories, ZooKeeperImport};

use super::ImportCommand;
use crate::command;
use crate::failure::CommandError;
use crate::migration::zookeeper_migration::{describe, failure, usage_error};
use crate::terminal::print;

const HEADING: &str = "For zookeeper-data:DIR";

/// The arguments that only this source has.
#[derive(Args)]
pub(super) struct ZooKeeperDataArgs {
    /// Orana data directory to create. It must be empty or not exist yet
    #[arg(long, help_heading = HEADING, value_name = "DIR")]
    data: Option<PathBuf>,
    /// The `dataLogDir` of ZooKeeper, if it has one
    #[arg(long, help_heading = HEADING, value_name = "DIR")]
    data_log_dir: Option<PathBuf>,
}

impl ZooKeeperDataArgs {
    /// Fails if one of these arguments is given, for the other sources.
    pub(super) fn expect_none(&self) -> Result<(), CommandError> {
        if self.data.is_some() || self.data_log_dir.is_some() {
            return Err(usage_error(
                "`--data` and `--data-log-dir` need `--from zookeeper-data:DIR`",
            ));
        }
        Ok(())
    }
}

/// Imports from the `dataDir` of a ZooKeeper.
pub(super) fn run(import: &ImportCommand, data_dir: &Path) -> Result<(), CommandError> {
    if import.follow || import.undo || !import.only.is_empty() || import.server.is_given() {
        return Err(usage_error(
            "`zookeeper-data:` copies everything into a new data directory, so `--follow`, `--undo`, `--only` and \
             `--server` do not apply; they need `--from zookeeper://HOST:PORT`",
        ));
    }
    let arguments = &import.zookeeper_data;
    let directories = ZooKeeperDirectories::new(data_dir, arguments.data_log_dir.as_deref());
    if import.dry_run {
        let found = ZooKeeperImport::rehearse(&directories).map_err(failure)?;
        return print::text(&format!("would import {}", describe_import(&found)));
    }
    let Some(directory) = &arguments.data else {
        return Err(usage_error(
            "specify the new data directory as `--data`, or add `--dry-run`",
        ));
    };
    let found = ZooKeeperImport::read(&directories).map_err(failure)?;
    let content = describe_import(&found);
    command::keep_new_files_private();
    found.write(directory).map_err(failure)?;
    print::text(&format!(
        "imported {content}\n\n\
         Start one server with `{}` at the address of ZooKeeper. Additional members start with empty data directories.",
        directory.display()
    ))
}

fn describe_import(import: &ZooKeeperImport) -> String {
    let mut text = describe(import.report());
    if import.is_verified() {
        text.push_str("\nthe tree matches the digest in ZooKeeper's log");
    }
    text
}
