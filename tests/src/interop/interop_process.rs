//! Communication with a peer program: the test waits for lines of its standard output and writes to its
//! standard input. The end of the input asks the program to stop.

use std::{
    collections::VecDeque,
    io::{BufRead, BufReader, Write},
    process::{Command, ExitStatus, Stdio},
    sync::{Arc, Condvar, Mutex, PoisonError},
    thread,
    time::{Duration, Instant},
};

use anyhow::{Context, Result, bail};

use crate::host::process::{ChildProcess, LogFile};

/// A running peer program. Dropping it kills it.
#[derive(Debug)]
pub struct InteropProcess {
    name: String,
    process: ChildProcess,
    output: Arc<InteropOutput>,
    log: LogFile,
}

/// The lines that the test has not read yet.
#[derive(Debug, Default)]
struct InteropOutput {
    unread: Mutex<UnreadLines>,
    more: Condvar,
}

#[derive(Debug, Default)]
struct UnreadLines {
    lines: VecDeque<String>,
    ended: bool,
}

impl InteropProcess {
    /// Starts `command`. Its output is also written to `log`, with its standard error.
    pub fn start(mut command: Command, name: impl Into<String>, log: LogFile) -> Result<InteropProcess> {
        let name = name.into();
        command.stdin(Stdio::piped()).stdout(Stdio::piped()).stderr(log.open()?);
        let mut process = ChildProcess::start(&mut command, &name)?;
        let output = process.child().stdout.take().context("a piped standard output")?;
        let printed = Arc::new(InteropOutput::default());
        let (reader, mut copy) = (Arc::clone(&printed), log.open()?);
        thread::Builder::new()
            .name(format!("output of {name}"))
            .spawn(move || {
                for line in BufReader::new(output).lines().map_while(Result::ok) {
                    let _ = writeln!(copy, "> {line}");
                    let mut unread = reader.unread.lock().unwrap_or_else(PoisonError::into_inner);
                    unread.lines.push_back(line);
                    reader.more.notify_all();
                }
                reader.unread.lock().unwrap_or_else(PoisonError::into_inner).ended = true;
                reader.more.notify_all();
            })?;
        Ok(InteropProcess {
            name,
            process,
            output: printed,
            log,
        })
    }

    /// The name in messages.
    pub fn name(&self) -> &str {
        &self.name
    }

    /// The process, to pause, signal or kill it.
    pub fn process(&mut self) -> &mut ChildProcess {
        &mut self.process
    }

    /// All output so far, including standard error.
    pub fn log(&self) -> &LogFile {
        &self.log
    }

    /// Waits for a line that starts with `start` and returns the rest of the line. Skips other lines.
    pub fn wait_for(&mut self, start: &str, timeout: Duration) -> Result<String> {
        self.wait_until(timeout, |line| {
            line.strip_prefix(start).map(|rest| rest.trim().to_owned())
        })
        .with_context(|| format!("{} did not print `{start}`", self.name))
    }

    /// Waits for the first line for which `wanted` returns a value.
    pub fn wait_until<T>(&mut self, timeout: Duration, mut wanted: impl FnMut(&str) -> Option<T>) -> Result<T> {
        let deadline = Instant::now() + timeout;
        let mut unread = self.output.unread.lock().unwrap_or_else(PoisonError::into_inner);
        loop {
            while let Some(line) = unread.lines.pop_front() {
                if let Some(found) = wanted(&line) {
                    return Ok(found);
                }
            }
            if unread.ended {
                bail!("{} has ended; its last lines:\n{}", self.name, self.log.tail(40));
            }
            let left = deadline.saturating_duration_since(Instant::now());
            if left.is_zero() {
                bail!(
                    "nothing within {timeout:?} from {}; its last lines:\n{}",
                    self.name,
                    self.log.tail(40)
                );
            }
            unread = self
                .output
                .more
                .wait_timeout(unread, left)
                .unwrap_or_else(PoisonError::into_inner)
                .0;
        }
    }

    /// Returns the unread lines without waiting. Fails if there are none and the program has ended.
    pub fn take_lines(&mut self) -> Result<Vec<String>> {
        let mut unread = self.output.unread.lock().unwrap_or_else(PoisonError::into_inner);
        if unread.ended && unread.lines.is_empty() {
            bail!("{} has ended; its last lines:\n{}", self.name, self.log.tail(40));
        }
        Ok(unread.lines.drain(..).collect())
    }

    /// Writes a line to its standard input.
    pub fn send_line(&mut self, line: &str) -> Result<()> {
        let input = self
            .process
            .child()
            .stdin
            .as_mut()
            .context("the standard input is closed already")?;
        writeln!(input, "{line}").with_context(|| format!("{} does not read its standard input", self.name))
    }

    /// Writes a line and waits for the reply that begins with `start`.
    pub fn request(&mut self, line: &str, start: &str, timeout: Duration) -> Result<String> {
        self.send_line(line)?;
        self.wait_for(start, timeout)
    }

    /// Closes its standard input and waits until it has stopped.
    pub fn stop(&mut self, timeout: Duration) -> Result<ExitStatus> {
        drop(self.process.child().stdin.take());
        self.process.wait(timeout)
    }

    /// Lets it run to its end and returns all unread lines. Fails if the program fails.
    pub fn finish(&mut self, timeout: Duration) -> Result<Vec<String>> {
        let status = self.stop(timeout)?;
        let mut unread = self.output.unread.lock().unwrap_or_else(PoisonError::into_inner);
        while !unread.ended {
            unread = self.output.more.wait(unread).unwrap_or_else(PoisonError::into_inner);
        }
        if !status.success() {
            bail!(
                "{} ended with {status}; its last lines:\n{}",
                self.name,
                self.log.tail(40)
            );
        }
        Ok(unread.lines.drain(..).collect())
    }
}
