//! One process of a product, with a directory of its own for data and log.

use std::fs::{self, File};
use std::path::Path;
use std::process::{Child, Command, Stdio};
use std::time::{Duration, Instant};

use anyhow::{Context, Result, bail};
use rustix::process::{Pid, Signal, kill_process};
use tempfile::TempDir;
use tokio::time::sleep;

use crate::paths;

/// Limit for a start on a busy host.
const START_TIMEOUT: Duration = Duration::from_secs(90);

/// The interval between two looks at a process that starts or stops.
pub(super) const POLL_INTERVAL: Duration = Duration::from_millis(20);

const LOG_FILE: &str = "output.log";

/// A program with its data. Dropping it kills the process and deletes the data.
pub(crate) struct ProductProcess {
    command: Command,
    home: TempDir,
    child: Option<Child>,
    started_at: Instant,
}

impl ProductProcess {
    /// Prepares `command` to run in an empty directory.
    pub(super) fn new(mut command: Command) -> Result<ProductProcess> {
        fs::create_dir_all(paths::output())?;
        let home = TempDir::new_in(paths::output())?;
        let log = File::create(home.path().join(LOG_FILE))?;
        command.current_dir(&home).env("HOME", home.path());
        // The provider of Dubbo Java ends with its standard input.
        command.stdin(Stdio::piped()).stdout(log.try_clone()?).stderr(log);
        // These variables are for this program. The servers read all variables with their prefixes.
        command.env_remove("ORANA_BIN").env_remove("RNACOS_BIN");
        Ok(ProductProcess {
            command,
            home,
            child: None,
            started_at: Instant::now(),
        })
    }

    /// The working directory.
    pub(super) fn home(&self) -> &Path {
        self.home.path()
    }

    pub(crate) fn id(&self) -> Result<u32> {
        Ok(self.child.as_ref().context("the process is not running")?.id())
    }

    /// Starts the process and does not wait for it.
    pub(super) fn spawn(&mut self) -> Result<()> {
        self.started_at = Instant::now();
        let child = self.command.spawn();
        self.child = Some(child.with_context(|| format!("cannot start {:?}", self.command))?);
        Ok(())
    }

    /// Sends SIGTERM and waits for the end. The data stays.
    pub(super) async fn stop(&mut self) -> Result<()> {
        let child = self.child.as_mut().context("the process is not running")?;
        kill_process(Pid::from_child(child), Signal::TERM)?;
        while child.try_wait()?.is_none() {
            sleep(POLL_INTERVAL).await;
        }
        self.child = None;
        Ok(())
    }

    /// Sends SIGKILL and waits for the end. The data stays.
    pub(super) fn kill(&mut self) -> Result<()> {
        let mut child = self.child.take().context("the process is not running")?;
        child.kill()?;
        child.wait()?;
        Ok(())
    }

    /// Fails if the process has exited.
    pub(super) fn check_running(&mut self) -> Result<()> {
        let child = self.child.as_mut().context("the process is not running")?;
        if let Some(status) = child.try_wait()? {
            bail!("the process ended with {status}:\n{}", self.log_tail()?);
        }
        Ok(())
    }

    /// Fails if it is useless to wait for the start any longer.
    pub(super) fn check_starting(&mut self) -> Result<()> {
        self.check_running()?;
        if self.started_at.elapsed() > START_TIMEOUT {
            bail!(
                "the process is not ready after {START_TIMEOUT:?}:\n{}",
                self.log_tail()?
            );
        }
        Ok(())
    }

    /// All that the process has printed.
    pub(super) fn log(&self) -> Result<String> {
        let bytes = fs::read(self.home().join(LOG_FILE))?;
        Ok(String::from_utf8_lossy(&bytes).into_owned())
    }

    fn log_tail(&self) -> Result<String> {
        let log = self.log()?;
        let lines: Vec<_> = log.lines().collect();
        Ok(lines[lines.len().saturating_sub(30)..].join("\n"))
    }
}

impl Drop for ProductProcess {
    fn drop(&mut self) {
        if let Some(child) = &mut self.child {
            // The process may have ended already.
            let _ = child.kill();
            let _ = child.wait();
        }
    }
}
