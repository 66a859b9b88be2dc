//! `orana shell completion` and `orana shell man`: what a package installs beside the binary.

use std::path::PathBuf;

use clap::{Args, Subcommand};
use clap_complete::Shell;

use crate::command_line;
use crate::failure::{CommandError, FailureKind};
use crate::terminal::print;

/// The verbs of `orana shell`.
#[derive(Subcommand)]
pub(crate) enum ShellCommand {
    /// Print the completion script for a shell
    Completion(CompletionsCommand),
    /// Write the man pages of all commands to a directory
    Man(ManualCommand),
}

impl ShellCommand {
    pub(crate) fn run(self) -> Result<(), CommandError> {
        match self {
            ShellCommand::Completion(arguments) => arguments.run(),
            ShellCommand::Man(arguments) => arguments.run(),
        }
    }
}

#[derive(Args)]
#[command(after_help = "\
Examples:
  orana shell completion bash > ~/.local/share/bash-completion/completions/orana
  orana shell completion fish > ~/.config/fish/completions/orana.fish")]
pub(crate) struct CompletionsCommand {
    /// Shell to generate the script for
    shell: Shell,
}

#[derive(Args)]
pub(crate) struct ManualCommand {
    /// Output directory, such as /usr/local/share/man/man1
    #[arg(value_name = "DIR")]
    directory: PathBuf,
}

impl CompletionsCommand {
    pub(crate) fn run(self) -> Result<(), CommandError> {
        // The generator panics if it cannot write.
        let mut script = Vec::new();
        clap_complete::generate(self.shell, &mut command_line::definition(), "orana", &mut script);
        print::bytes(&script)
    }
}

impl ManualCommand {
    pub(crate) fn run(self) -> Result<(), CommandError> {
        let directory = self.directory.display();
        let failed = |error| CommandError::new(FailureKind::Failed, format!("cannot write to `{directory}`: {error}"));
        std::fs::create_dir_all(&self.directory).map_err(failed)?;
        clap_mangen::generate_to(command_line::definition(), &self.directory).map_err(failed)?;
        print::text(&format!("wrote the manual pages to `{directory}`"))
    }
}
