//! Follows a page of the manual in a shell. A block that begins with `# NAME` is a file. In a `console` block, `$ `
//! begins a command, and each other line must occur in its output, with `…` for any text.

use std::collections::VecDeque;
use std::fs;
use std::os::unix::fs::symlink;
use std::path::{Path, PathBuf};
use std::process::Command;

use anyhow::{Context, Result, ensure};
use orana_tests::clients::admin_client::PASSWORD;
use orana_tests::host::paths;
use orana_tests::scenario::eventually;

use super::TIMEOUT;
use super::podman::DOCKER_HOST;

/// The terminal of the reader, in a directory that has `deploy`.
#[derive(Clone)]
pub(super) struct ReaderShell {
    pub(super) directory: PathBuf,
}

/// Plays or replaces the commands that cannot run as the page has them.
pub(super) trait CommandStandIn {
    /// Returns what is left of `command` for the shell; `None` if it is done.
    fn take_over(&self, command: &str) -> Result<Option<String>>;
}

enum PageStep {
    Heading(String),
    File { name: String, text: String },
    Command { line: String, output: Vec<String> },
}

/// The steps that have not run yet.
pub(super) struct ManualPage(VecDeque<PageStep>);

impl ReaderShell {
    /// `tools` are packages of conda-forge, each with its program.
    pub(super) fn new(scenario: &Path, tools: &[(&str, &str)]) -> Result<ReaderShell> {
        let directory = scenario.join("reader");
        let programs = directory.join("bin");
        fs::create_dir_all(&programs)?;
        symlink(paths::repository().join("deploy"), directory.join("deploy"))?;
        symlink(paths::orana_binary()?, programs.join("orana"))?;
        for (package, program) in tools {
            symlink(paths::tool(package, program)?, programs.join(program))?;
        }
        fs::write(directory.join(".variables"), "")?;
        Ok(ReaderShell { directory })
    }

    /// Returns the standard output. Exported variables stay for later commands, and a new password is [`PASSWORD`].
    pub(super) fn run(&self, command: &str) -> Result<String> {
        let script = format!("source .variables\n{{ {command}\n}} <<< {PASSWORD}\nexport -p > .variables");
        let output = Command::new("bash")
            .args(["-e", "-o", "pipefail", "-c", &script])
            .current_dir(&self.directory)
            .env_clear()
            .env("HOME", &self.directory)
            .envs([("DOCKER_HOST", DOCKER_HOST), ("CONTAINER_HOST", DOCKER_HOST)])
            .env("PATH", format!("{}/bin:/usr/bin:/bin", self.directory.display()))
            .output()?;
        let printed = String::from_utf8(output.stdout)?;
        let errors = String::from_utf8_lossy(&output.stderr);
        ensure!(
            output.status.success(),
            "`{command}`: {}: {printed}{errors}",
            output.status
        );
        Ok(printed)
    }

    /// Repeats a command until it succeeds. Each attempt starts processes, so the pauses are long.
    pub(super) fn wait_for(&self, command: &str) -> Result<()> {
        let command = format!("{command} || {{ sleep 0.5; false; }}");
        eventually(TIMEOUT, || self.run(&command).map(drop))
    }

    /// Fails unless the command fails with this reason.
    pub(super) fn expect_rejection(&self, command: &str, reason: &str) -> Result<()> {
        let rejection = self.run(command).err();
        let rejection = rejection
            .with_context(|| format!("`{command}` has succeeded"))?
            .to_string();
        ensure!(
            rejection.replace(command, "").contains(reason),
            "expected `{reason}` from {rejection}"
        );
        Ok(())
    }
}

impl ManualPage {
    /// Reads a page below `docs/`. Each of the `changes` replaces a text that must be there.
    pub(super) fn read(path: &str, changes: &[(&str, &str)]) -> Result<ManualPage> {
        let mut page = fs::read_to_string(paths::repository().join("docs").join(path))?;
        for (old, new) in changes {
            ensure!(page.contains(old), "{path} has no `{old}`");
            page = page.replace(old, new);
        }
        let mut steps = VecDeque::new();
        for (number, part) in page.split("```").enumerate() {
            let (language, block) = part.split_once('\n').unwrap_or_default();
            if number % 2 == 0 {
                let headings = part.lines().filter_map(|line| line.strip_prefix("## "));
                steps.extend(headings.map(|heading| PageStep::Heading(heading.to_owned())));
            } else if language == "console" {
                for example in format!("\n{block}").split("\n$ ").skip(1) {
                    let mut lines = example.lines().map(str::to_owned);
                    steps.push_back(PageStep::Command {
                        line: lines.next().context("a command")?,
                        output: lines.collect(),
                    });
                }
            } else if let Some((name, text)) = block.strip_prefix("# ").and_then(|rest| rest.split_once('\n')) {
                steps.push_back(PageStep::File {
                    name: name.to_owned(),
                    text: text.to_owned(),
                });
            }
        }
        Ok(ManualPage(steps))
    }

    /// Runs the steps up to the end of the section with this heading.
    pub(super) fn run_through(
        &mut self,
        heading: &str,
        shell: &ReaderShell,
        engine: &dyn CommandStandIn,
    ) -> Result<()> {
        let is_wanted = |step: &PageStep| matches!(step, PageStep::Heading(text) if text == heading);
        let start = self
            .0
            .iter()
            .position(is_wanted)
            .with_context(|| format!("no section `{heading}`"))?;
        let section = self.0.iter().skip(start + 1);
        let length = section.take_while(|step| !matches!(step, PageStep::Heading(_))).count();
        for step in self.0.drain(..=start + length) {
            match step {
                PageStep::Heading(_) => {}
                PageStep::File { name, text } => fs::write(shell.directory.join(name), text)?,
                PageStep::Command { line, output } => {
                    if let Some(rest) = engine.take_over(&line).with_context(|| line.clone())? {
                        run_example(shell, &rest, &output)?;
                    }
                }
            }
        }
        Ok(())
    }

    /// Fails if the page has a command that did not run.
    pub(super) fn finish(self) -> Result<()> {
        let is_command = |step: &PageStep| matches!(step, PageStep::Command { .. });
        ensure!(!self.0.iter().any(is_command), "the page has further commands");
        Ok(())
    }
}

fn run_example(shell: &ReaderShell, command: &str, expected: &[String]) -> Result<()> {
    let run = || {
        let output = shell.run(command)?;
        for pattern in expected {
            let occurs = output.lines().any(|line| matches_line(pattern, line));
            ensure!(occurs, "`{command}` has not printed `{pattern}`:\n{output}");
        }
        Ok(())
    };
    // The members need a moment to notice a change. Other commands must succeed at once.
    if command == "orana cluster" || command.starts_with("orana status") {
        eventually(TIMEOUT, run)
    } else {
        run()
    }
}

/// Ignores the width of columns, and the member that leads.
fn matches_line(pattern: &str, line: &str) -> bool {
    let line = Vec::from_iter(line.split_whitespace())
        .join(" ")
        .replace("leader", "follower");
    let mut rest = line.as_str();
    pattern.split('…').map(str::trim).all(|part| {
        let found = rest.split_once(part);
        rest = found.map_or("", |(_, after)| after);
        found.is_some()
    })
}
