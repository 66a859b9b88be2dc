//! Runs the commands of a page of the manual as its reader would, in a directory of the scenario, and compares
//! their output with the page. Only addresses and paths are replaced.

use std::collections::BTreeMap;
use std::fs;
use std::os::unix::fs::symlink;
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};
use std::time::Duration;
use std::{env, thread};

use anyhow::{Context, Result, ensure};

use crate::InteropProcess;
use crate::host::paths;
use crate::host::process::LogFile;
use crate::manual::manual_page::{ManualPage, PageCommand};
use crate::scenario::eventually;

/// Limit until a question has the answer of the page.
const RESPONSE_TIMEOUT: Duration = Duration::from_secs(90);
/// Pause after a wrong answer, since each question starts a process.
const RETRY_DELAY: Duration = Duration::from_millis(400);

/// Commands that change nothing. They are repeated until their output is right, because clients need a moment.
const QUESTIONS: &[&str] = &[
    "orana application",
    "orana client",
    "orana config get",
    "orana config list",
    "orana service consumers",
    "orana explain",
    "orana instance list",
    "orana event",
    "orana problems",
    "orana services",
    "orana status",
    "orana znode",
];

/// The terminal of the reader. `orana` is the binary under test, and `HOME` is the directory of the shell.
#[derive(Debug)]
pub struct PageShell {
    directory: PathBuf,
    variables: BTreeMap<String, String>,
    /// The text of the page, and the text of the test.
    replacements: Vec<(String, String)>,
    questions: Vec<String>,
}

impl PageShell {
    /// A shell in `directory`, which is created if necessary.
    pub fn new(directory: &Path) -> Result<PageShell> {
        let programs = directory.join(".bin");
        fs::create_dir_all(&programs)?;
        if !programs.join("orana").exists() {
            symlink(paths::orana_binary()?, programs.join("orana"))?;
        }
        let variables = [
            ("PATH", format!("{}:{}", programs.display(), env::var("PATH")?)),
            ("HOME", directory.display().to_string()),
            ("LANG", "C.UTF-8".to_owned()),
        ];
        Ok(PageShell {
            directory: directory.to_owned(),
            variables: variables.map(|(name, value)| (name.to_owned(), value)).into(),
            replacements: Vec::new(),
            questions: QUESTIONS.iter().map(|start| (*start).to_owned()).collect(),
        })
    }

    /// The working directory and home of the commands.
    pub fn directory(&self) -> &Path {
        &self.directory
    }

    /// Sets a variable, such as `ORANA_SERVER` for commands that ask the default address.
    pub fn set_variable(&mut self, name: &str, value: impl ToString) {
        self.variables.insert(name.to_owned(), value.to_string());
    }

    /// The value of a variable, such as one that the page has exported.
    pub fn variable(&self, name: &str) -> Option<&str> {
        self.variables.get(name).map(String::as_str)
    }

    /// Commands get `in_test` in place of `on_page`, and their output gets `on_page` back.
    pub fn replace(&mut self, on_page: &str, in_test: impl ToString) {
        self.replacements.retain(|(known, _)| known != on_page);
        self.replacements.push((on_page.to_owned(), in_test.to_string()));
    }

    /// Declares that commands which begin with `start` change nothing, so that they may be repeated.
    pub fn add_question(&mut self, start: &str) {
        self.questions.push(start.to_owned());
    }

    /// A text of the page, such as a file, with the replacements of this shell.
    pub fn localize(&self, text: &str) -> String {
        let pairs = self.replacements.iter().map(|(page, test)| (&**page, &**test));
        replace_all(text, &pairs.collect::<Vec<_>>())
    }

    fn globalize(&self, text: &str) -> String {
        let pairs = self.replacements.iter().map(|(page, test)| (&**test, &**page));
        replace_all(text, &pairs.collect::<Vec<_>>())
    }

    /// Runs all commands of a page or section in their order.
    pub fn run_all(&mut self, section: &ManualPage) -> Result<()> {
        for command in section.commands()? {
            self.run(&command)?;
        }
        Ok(())
    }

    /// Runs a command, and returns its standard output and error with the addresses of the page. Fails if the
    /// output or the success differs from the page. `export NAME=VALUE` holds for the later commands.
    pub fn run(&mut self, command: &PageCommand) -> Result<String> {
        if let Some((name, _)) = command
            .text
            .strip_prefix("export ")
            .and_then(|rest| rest.split_once('='))
        {
            let script = format!("{}\nprintf %s \"${name}\"", command.text);
            let output = self.shell(&script).output()?;
            let value = String::from_utf8(output.stdout)?;
            let error = String::from_utf8_lossy(&output.stderr);
            ensure!(!value.is_empty(), "`{}` sets no value: {error}", command.text);
            self.set_variable(name, value);
            return Ok(String::new());
        }
        if self.questions.iter().any(|start| command.text.starts_with(start)) {
            let ask = || self.run_once(command).inspect_err(|_| thread::sleep(RETRY_DELAY));
            return eventually(RESPONSE_TIMEOUT, ask);
        }
        self.run_once(command)
    }

    fn run_once(&self, command: &PageCommand) -> Result<String> {
        let mut shell = self.shell(&format!("exec 2>&1\n{}", command.text));
        let output = shell.stdin(Stdio::null()).output().context("cannot run `sh`")?;
        let text = self.globalize(&String::from_utf8_lossy(&output.stdout));
        ensure!(
            output.status.success() != command.fails() && command.accepts(&text),
            "`{}` ended with {} and printed\n{text}\nbut the page shows\n{}\n",
            command.text,
            output.status,
            command.output.join("\n")
        );
        Ok(text)
    }

    /// Starts a command that keeps running, such as a server. The caller reads its output.
    pub fn start(&self, command: &PageCommand, log: LogFile) -> Result<InteropProcess> {
        // The shell must not stay between the test and the program.
        InteropProcess::start(self.shell(&format!("exec {}", command.text)), &command.text, log)
    }

    fn shell(&self, script: &str) -> Command {
        let mut shell = Command::new("sh");
        shell.args(["-c", &self.localize(script)]).current_dir(&self.directory);
        shell.env_clear().envs(&self.variables);
        shell
    }
}

/// Replaces in one pass, so that no result is replaced again. The longest text wins.
fn replace_all(text: &str, pairs: &[(&str, &str)]) -> String {
    let mut replaced = String::new();
    let mut rest = text;
    while let Some(letter) = rest.chars().next() {
        let found = pairs
            .iter()
            .filter(|(from, _)| !from.is_empty() && rest.starts_with(from));
        if let Some((from, to)) = found.max_by_key(|(from, _)| from.len()) {
            replaced.push_str(to);
            rest = &rest[from.len()..];
        } else {
            replaced.push(letter);
            rest = &rest[letter.len_utf8()..];
        }
    }
    replaced
}
