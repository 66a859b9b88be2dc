//! One step: runs a program or calls a function, and writes a log.

use std::fs::{self, File};
use std::io::{self, Write};
use std::process::{Command, Stdio};
use std::thread;
use std::time::{Duration, Instant};

use anyhow::{Context, Result, bail, ensure};

use super::report::{StepOutcome, TestCounts};
use crate::{cargo_command, paths};

/// Time limit of one step.
const STEP_TIMEOUT: Duration = Duration::from_secs(60 * 60);

/// A step with its action and its conditions.
pub(super) struct Step {
    pub(super) name: String,
    pub(super) needs: &'static [&'static str],
    /// Which steps may run at the same time.
    pub(super) concurrency: ConcurrencyGroup,
    /// Whether other steps need files or packages that this step installs. Such a step always runs.
    pub(super) prepares: bool,
    work: StepAction,
}

/// Steps of one group may run at the same time. Groups run one after the other, except two in the
/// background. These get only the processor time that tests leave while they wait for time-outs.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum ConcurrencyGroup {
    /// Steps that do not measure time, before all others. Those with the same build directory wait for each
    /// other.
    Builds,
    /// The tests without peers and the build of the scenarios, one at a time.
    CrateTests,
    /// The binary for the scenarios, in the background of `CrateTests`.
    Product,
    /// Checks that no other step needs, in the background of all later groups.
    Checks,
    /// Steps that run alone.
    Nothing,
    /// Scenarios.
    Scenarios,
    /// Fuzz targets.
    FuzzTargets,
}

/// The action of a step.
pub(super) enum StepAction {
    /// Runs `cargo` in the root of the repository.
    Cargo {
        arguments: Vec<String>,
        variables: Vec<(String, String)>,
    },
    /// Calls a function.
    Call(fn(&mut dyn Write) -> Result<()>),
}

impl Step {
    pub(super) fn new(name: &str, needs: &'static [&'static str], work: StepAction) -> Step {
        Step {
            name: name.to_owned(),
            needs,
            concurrency: ConcurrencyGroup::Nothing,
            prepares: false,
            work,
        }
    }

    /// Sets the group of the step.
    pub(super) fn concurrency(self, concurrency: ConcurrencyGroup) -> Step {
        Step { concurrency, ..self }
    }

    /// The value of an environment variable.
    #[cfg(test)]
    pub(super) fn variable(&self, name: &str) -> Option<&str> {
        let StepAction::Cargo { variables, .. } = &self.work else {
            return None;
        };
        let (_, value) = variables.iter().find(|(variable, _)| variable == name)?;
        Some(value)
    }

    /// Runs the step. Every error becomes a result.
    pub(super) fn perform(&self) -> StepOutcome {
        println!("{} …", self.name);
        let start = Instant::now();
        let file = format!("{}.log", self.name.replace([' ', '(', ')'], "-").trim_matches('-'));
        let (result, log) = match paths::written("logs") {
            Ok(dir) => {
                let path = dir.join(file);
                (
                    File::create(&path)
                        .context("cannot write a log")
                        .and_then(|log| self.work.perform(log)),
                    Some(path),
                )
            }
            Err(error) => (Err(error.into()), None),
        };
        let text = log.and_then(|path| fs::read(path).ok()).unwrap_or_default();
        let text = String::from_utf8_lossy(&text).into_owned();
        let counts = TestCounts::of(&text);
        let result = result.and_then(|()| self.check_counts(counts));
        StepOutcome {
            result,
            took: start.elapsed(),
            counts,
            log: text,
            before: false,
        }
    }

    /// Rejects a run without tests or with ignored tests, because it proves nothing.
    fn check_counts(&self, counts: TestCounts) -> Result<()> {
        ensure!(counts.ignored == 0, "{} tests are ignored", counts.ignored);
        let names_tests = |word: &String| word == "--test" || word == "--tests";
        let tests = matches!(&self.work, StepAction::Cargo { arguments, .. } if arguments.iter().any(names_tests));
        ensure!(!tests || counts.passed > 0, "no test ran");
        Ok(())
    }
}

impl StepAction {
    pub(super) fn cargo(arguments: &[&str]) -> StepAction {
        StepAction::Cargo {
            arguments: arguments.iter().map(|&word| word.to_owned()).collect(),
            variables: Vec::new(),
        }
    }

    /// Adds environment variables. A function has none.
    pub(super) fn with(mut self, more: &[(&str, &str)]) -> StepAction {
        if let StepAction::Cargo { variables, .. } = &mut self {
            variables.extend(more.iter().map(|&(name, value)| (name.to_owned(), value.to_owned())));
        }
        self
    }

    fn perform(&self, mut log: File) -> Result<()> {
        match self {
            StepAction::Call(function) => {
                let result = function(&mut log);
                if let Err(error) = &result {
                    writeln!(log, "{error:#}")?;
                }
                result
            }
            StepAction::Cargo { arguments, variables } => {
                let mut command = cargo_command::command();
                command
                    .args(arguments)
                    .envs(variables.iter().map(|(name, value)| (name, value)));
                run(&mut command, &mut log)
            }
        }
    }
}

/// Runs a program and writes its output to `log`. After [`STEP_TIMEOUT`] the program and its children are
/// killed.
pub(super) fn run(command: &mut Command, log: &mut File) -> Result<()> {
    writeln!(log, "$ {command:?}")?;
    let mut child = command
        .stdin(Stdio::null())
        .stdout(log.try_clone()?)
        .stderr(log.try_clone()?)
        .spawn()
        .with_context(|| format!("cannot start {:?}", command.get_program()))?;
    let start = Instant::now();
    loop {
        if let Some(status) = child.try_wait()? {
            ensure!(status.success(), "ended with {status}");
            return Ok(());
        }
        if start.elapsed() > STEP_TIMEOUT {
            kill_tree(child.id())?;
            child.wait()?;
            bail!("did not end within {} minutes", STEP_TIMEOUT.as_secs() / 60);
        }
        thread::sleep(Duration::from_millis(50));
    }
}

/// Lets this thread and the programs that it starts run only while a processor is idle.
pub(super) fn lower_priority() -> Result<()> {
    let thread = fs::read_link("/proc/thread-self")?;
    let thread = thread.file_name().context("the thread has no id")?;
    let changed = Command::new("chrt").args(["--idle", "--pid", "0"]).arg(thread).status();
    let status = changed.context("cannot start `chrt`; install util-linux")?;
    ensure!(status.success(), "`chrt` ended with {status}");
    Ok(())
}

/// Kills a process and its descendants. Parents are killed first, so that they cannot start new children.
fn kill_tree(root: u32) -> io::Result<()> {
    let mut processes = vec![root];
    let mut next = 0;
    while let Some(&parent) = processes.get(next) {
        if let Some(pid) = i32::try_from(parent).ok().and_then(rustix::process::Pid::from_raw) {
            // The process may have ended already.
            let _ = rustix::process::kill_process(pid, rustix::process::Signal::KILL);
        }
        for entry in fs::read_dir("/proc")? {
            let name = entry?.file_name();
            let Some(pid) = name.to_str().and_then(|name| name.parse().ok()) else {
                continue;
            };
            if parent_of(pid) == Some(parent) && !processes.contains(&pid) {
                processes.push(pid);
            }
        }
        next += 1;
    }
    Ok(())
}

fn parent_of(pid: u32) -> Option<u32> {
    let status = fs::read_to_string(format!("/proc/{pid}/status")).ok()?;
    status
        .lines()
        .find_map(|line| line.strip_prefix("PPid:"))?
        .trim()
        .parse()
        .ok()
}
