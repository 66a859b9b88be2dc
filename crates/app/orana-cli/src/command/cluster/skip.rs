//! `orana cluster skip`: finds the command of the log that stops the members, and makes one member skip it. It needs
//! no running server.

use std::path::PathBuf;
use std::time::Duration;

use clap::Args;
use orana_server::{CommandPosition, SkipError, StoppedMember};
use serde::Serialize;

use crate::args::output_args::OutputArgs;
use crate::failure::{CommandError, FailureKind};

/// The arguments of `orana cluster skip`.
#[derive(Args)]
pub(super) struct SkipCommand {
    /// Log position to skip, such as 1234.1.7322. If omitted, only report the failing command
    position: Option<CommandPosition>,
    /// Data directory of a stopped member
    #[arg(long, value_name = "DIR", env = "ORANA_DATA")]
    data: PathBuf,
    /// Treat a command as hung after this long
    #[arg(long, value_name = "TIME", default_value = "5s", value_parser = crate::args::grammar::parse_duration)]
    timeout: Duration,
    /// Skip the command even if it succeeds on this member
    #[arg(long, requires = "position")]
    force: bool,
}

/// The result for `-o json|yaml`.
#[derive(Serialize)]
#[serde(tag = "result", rename_all = "snake_case")]
enum SkipOutcome {
    Healthy,
    Faulty {
        position: String,
        panicked: bool,
        description: String,
    },
    Skipped {
        position: String,
        file: String,
    },
}

impl SkipCommand {
    pub(super) fn run(&self, output: OutputArgs) -> Result<(), CommandError> {
        let failure = |error: SkipError| CommandError::new(FailureKind::Failed, error);
        super::super::keep_new_files_private();
        let member = StoppedMember::open(&self.data).map_err(failure)?;
        let examination = member.examine(self.timeout).map_err(failure)?;
        if let Some(position) = self.position {
            let file = member.skip(position, &examination, self.force).map_err(failure)?;
            let outcome = SkipOutcome::Skipped {
                position: position.to_string(),
                file: file.display().to_string(),
            };
            let message = format!(
                "This member skips the command {position}; `{}` says so.\n\
                 Run the same command on every other member before you start any of them.",
                file.display()
            );
            return output.report(&outcome, &message);
        }
        let Some(faulty) = examination.faulty else {
            return output.report(&SkipOutcome::Healthy, "No command in the log stops this member.");
        };
        let fault = if faulty.has_panicked {
            "causes a panic"
        } else {
            "does not finish in time"
        };
        let message = format!(
            "The command {position} {fault}. It is {description}.\n\
             Stop all members, and run on each: orana cluster skip {position} --data DIR",
            position = faulty.position,
            description = faulty.description,
        );
        let outcome = SkipOutcome::Faulty {
            position: faulty.position.to_string(),
            panicked: faulty.has_panicked,
            description: faulty.description,
        };
        output.report(&outcome, &message)
    }
}
