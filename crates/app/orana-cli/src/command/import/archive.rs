//! `orana import --from FILE.zip`: the file that the console of Nacos exports. It is a transfer of configurations,
//! as in `orana config import`.

use std::path::PathBuf;

use clap::Args;
use orana_api::transfers::SkipReason;

use super::ImportCommand;
use crate::args::namespace_args::namespace_id;
use crate::args::operator_args::OperatorArgs;
use crate::command::config::{ImportArgs, PolicyArg};
use crate::failure::{CommandError, FailureKind};
use crate::terminal::confirmation::ConfirmationArgs;

const HEADING: &str = "For FILE.zip";

/// The arguments that only this source has.
#[derive(Args)]
pub(super) struct ArchiveArgs {
    /// Destination namespace, by ID or name. Required, because the file does not name one
    #[arg(long, short = 'n', help_heading = HEADING, value_name = "NAMESPACE")]
    namespace: Option<String>,
    /// What to do when a config already exists with different content [default: abort]
    #[arg(long, help_heading = HEADING, value_enum, ignore_case = true)]
    policy: Option<PolicyArg>,
    #[command(flatten)]
    confirmation: ConfirmationArgs,
}

impl ArchiveArgs {
    /// Fails if one of these arguments is given, for the other sources.
    pub(super) fn expect_none(&self) -> Result<(), CommandError> {
        if self.namespace.is_some() || self.policy.is_some() {
            let message = "`--namespace` and `--policy` need `--from FILE.zip`; `--only /NAMESPACE` selects a part \
                           of a running Nacos";
            return Err(CommandError::new(FailureKind::Usage, message));
        }
        Ok(())
    }
}

/// Whether `--from` names a ZIP file.
pub(super) fn is_archive(from: &str) -> bool {
    from.to_ascii_lowercase().ends_with(".zip") && !from.contains("://")
}

pub(super) fn run(import: ImportCommand) -> Result<(), CommandError> {
    let usage = |message| Err(CommandError::new(FailureKind::Usage, message));
    if import.follow || import.undo || !import.only.is_empty() {
        return usage(
            "a file is imported as one change, so `--follow`, `--only` and `--undo` do not apply; `orana undo` takes \
             that change back",
        );
    }
    let arguments = import.archive;
    let Some(name) = &arguments.namespace else {
        return usage("the file names no namespace; add `--namespace NAMESPACE`, for example `--namespace public`");
    };
    let client = OperatorArgs::of_server(import.server);
    let namespace = namespace_id(&client, name)?;
    let policy = arguments.policy.unwrap_or(PolicyArg::Abort);
    let transfer = ImportArgs::new(
        PathBuf::from(import.from),
        policy,
        import.dry_run,
        arguments.confirmation,
    );
    let mut skipped = transfer.run(&client, Some(namespace))?;
    // Dubbo applications write those again when they start.
    skipped.retain(|file| file.reason != SkipReason::Generated);
    if skipped.is_empty() {
        return Ok(());
    }
    let message = format!("{} entries of the file are skipped", skipped.len());
    Err(CommandError::new(FailureKind::Partial, message))
}
