//! `orana completions` and `orana manual`: what a package installs beside the program.

use std::path::PathBuf;

use clap::Args;
use clap_complete::Shell;

use crate::failure::{CommandError, FailureKind};
use crate::{command_line, print};

#[derive(Args)]
#[command(after_help = "\
Examples:
  orana completions bash > ~/.local/share/bash-completion/completions/orana
  orana completions fish > ~/.config/fish/completions/orana.fish")]
pub(crate) struct CompletionsCommand {
    /// The shell
    shell: Shell,
}

#[derive(Args)]
pub(crate) struct ManualCommand {
    /// The directory, such as /usr/local/share/man/man1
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
