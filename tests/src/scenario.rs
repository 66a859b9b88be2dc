//! One scenario from start to end: reserves JVM permits and ports, starts servers and peers in a
//! directory of its own, and prints the end of all logs if the scenario fails.

use std::{
    fs,
    path::{Path, PathBuf},
    process,
    sync::{Mutex, PoisonError},
    thread,
    time::{Duration, Instant},
};

use anyhow::{Context, Result, bail};

use crate::host::{
    paths,
    ports::{self, PortClaim},
    process::LogFile,
};
use crate::interop::{
    interop_process::InteropProcess,
    jvm_permits::{self, JvmPermits},
    program::InteropProgram,
};
use crate::servers::test_server::{ServerProduct, ServerSetup, TestServer};

/// A running scenario.
#[derive(Debug)]
pub struct TestScenario {
    dir: PathBuf,
    ports: Mutex<Vec<PortClaim>>,
    _permits: JvmPermits,
}

impl TestScenario {
    /// Acquires `jvms` permits (one for each Java peer) and creates the directory of the scenario.
    pub fn start(name: &str, jvms: usize) -> Result<TestScenario> {
        let permits = jvm_permits::acquire(jvms)?;
        let parent = paths::output_directory("scenarios")?;
        let stem = format!("{name}-{}-", ServerProduct::under_test());
        remove_old_directories(&parent, &stem)?;
        let dir = parent.join(format!("{stem}{}", process::id()));
        fs::create_dir_all(&dir)?;
        Ok(TestScenario {
            dir,
            ports: Mutex::default(),
            _permits: permits,
        })
    }

    /// The directory of the scenario: logs, data and home directories.
    pub fn dir(&self) -> &Path {
        &self.dir
    }

    /// Reserves a loopback port until the scenario ends.
    pub fn reserve_port(&self) -> Result<u16> {
        let port = ports::claim()?;
        let number = port.number();
        self.ports.lock().unwrap_or_else(PoisonError::into_inner).push(port);
        Ok(number)
    }

    /// Reserves a loopback port and the port `apart` above it until the scenario ends.
    pub fn reserve_port_pair(&self, apart: u16) -> Result<u16> {
        self.reserve_ports(&[0, apart])
    }

    /// Reserves the loopback ports at these distances from one port until the scenario ends, and returns the first.
    pub fn reserve_ports(&self, offsets: &[u16]) -> Result<u16> {
        let claims = ports::claim_group(offsets)?;
        let number = claims.first().context("no port was asked for")?.number();
        self.ports.lock().unwrap_or_else(PoisonError::into_inner).extend(claims);
        Ok(number)
    }

    /// Starts the server that the tier tests, with default settings.
    pub fn start_default_server(&self) -> Result<TestServer> {
        self.start_server(ServerSetup::new(ServerProduct::under_test()))
    }

    /// Starts a server on a port of its own, or on the port in `setup`.
    pub fn start_server(&self, setup: ServerSetup) -> Result<TestServer> {
        let port = match setup.port {
            Some(port) => port,
            None => self.reserve_port()?,
        };
        TestServer::start(setup.port(port), self.reserve_port()?, &self.dir)
    }

    /// Starts a peer program with `arguments`. Each peer of a scenario needs a `name` of its own.
    pub fn start_program<A: AsRef<str>>(
        &self,
        program: &dyn InteropProgram,
        name: &str,
        arguments: &[A],
    ) -> Result<InteropProcess> {
        let home = self.dir.join(format!("{name}-home"));
        fs::create_dir_all(&home)?;
        let mut command = program.command(&home)?;
        command.args(arguments.iter().map(AsRef::as_ref)).current_dir(&home);
        InteropProcess::start(command, name, LogFile::new(self.dir.join(format!("{name}.log"))))
    }
}

impl Drop for TestScenario {
    fn drop(&mut self) {
        if thread::panicking() {
            eprintln!("{}", log_tails(&self.dir));
        }
    }
}

/// Runs a scenario and prints its duration. If it fails, prints the last lines of all servers and
/// peers, and keeps their logs.
///
/// # Panics
/// If the scenario fails, like any test.
pub fn run_scenario(name: &str, jvms: usize, test: impl FnOnce(&TestScenario) -> Result<()>) {
    if let Err(error) = try_scenario(name, jvms, test) {
        panic!(
            "scenario {name} failed: {}",
            error.chain().map(ToString::to_string).collect::<Vec<_>>().join(": ")
        );
    }
}

/// Like [`run_scenario`], for a test that goes on after one of its scenarios has failed.
pub(crate) fn try_scenario(name: &str, jvms: usize, test: impl FnOnce(&TestScenario) -> Result<()>) -> Result<()> {
    let scenario = TestScenario::start(name, jvms)?;
    let start = Instant::now();
    let outcome = test(&scenario);
    eprintln!(
        "scenario {name}: {} in {:.1} s",
        if outcome.is_ok() { "passed" } else { "failed" },
        start.elapsed().as_secs_f32()
    );
    match outcome {
        Ok(()) => fs::remove_dir_all(&scenario.dir).context("cannot remove the directory of the scenario"),
        Err(error) => {
            eprintln!("{}", log_tails(&scenario.dir));
            Err(error)
        }
    }
}

/// Repeats `action` until it succeeds. After `timeout` its last error is returned.
pub fn eventually<T>(timeout: Duration, mut action: impl FnMut() -> Result<T>) -> Result<T> {
    let start = Instant::now();
    loop {
        match action() {
            Ok(value) => return Ok(value),
            Err(error) if start.elapsed() > timeout => bail!("not within {timeout:?}: {error:#}"),
            Err(_) => thread::sleep(Duration::from_millis(100)),
        }
    }
}

/// Removes the directories of failed earlier runs, except those of running processes.
fn remove_old_directories(parent: &Path, stem: &str) -> Result<()> {
    for entry in fs::read_dir(parent)? {
        let entry = entry?;
        let name = entry.file_name();
        let process = name
            .to_str()
            .and_then(|name| name.strip_prefix(stem))
            .and_then(|id| id.parse::<u32>().ok());
        let over = |id: u32| id == process::id() || !Path::new("/proc").join(id.to_string()).exists();
        if process.is_some_and(over) {
            fs::remove_dir_all(entry.path())?;
        }
    }
    Ok(())
}

/// The last lines of all logs of a scenario.
fn log_tails(dir: &Path) -> String {
    let mut logs: Vec<PathBuf> = fs::read_dir(dir)
        .into_iter()
        .flatten()
        .flatten()
        .map(|entry| entry.path())
        .collect();
    logs.retain(|path| path.extension().is_some_and(|extension| extension == "log"));
    logs.sort();
    let ends = logs
        .iter()
        .map(|path| format!("---- {}\n{}", path.display(), LogFile::new(path).tail(30)));
    ends.collect::<Vec<_>>().join("\n")
}
