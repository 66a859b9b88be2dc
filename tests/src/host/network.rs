//! A private network for a test: a namespace with nothing but its loopback device and what the test
//! adds, so that no packet leaves it. The test runs itself again inside. That needs root and `ip`.

use std::{
    env,
    ffi::OsStr,
    path::Path,
    process::{Command, Stdio},
    time::Duration,
};

use anyhow::{Context, Result, ensure};

use crate::host::process::ChildProcess;
use crate::interop::program::InteropProgram;
use crate::{scenario::eventually, test_tier};

/// Set for a test that runs inside the namespace.
const INSIDE: &str = "INTEROP_INSIDE";

/// Enables multicast on the loopback device and routes IPv4 groups to it. The loopback device never
/// carries IPv6 groups.
pub const MULTICAST_ON_LOOPBACK: &str = "ip link set lo multicast on; ip route add 224.0.0.0/4 dev lo";

/// Another host: a namespace that a virtual cable connects to ours.
#[derive(Debug)]
pub struct NetworkHost {
    /// Keeps the namespace alive.
    namespace_process: ChildProcess,
    /// Our end of the cable.
    cable: String,
}

/// A program that runs on another host.
#[derive(Debug)]
pub struct ProgramOnHost<'h> {
    /// The host.
    pub host: &'h NetworkHost,
    /// The program.
    pub program: &'h dyn InteropProgram,
}

/// Whether this process runs in a private network.
pub fn is_isolated() -> bool {
    env::var_os(INSIDE).is_some()
}

/// Runs the current test again in a private network. The loopback device is up. `setup` has further shell
/// commands.
pub fn run_test_inside(setup: &str) -> Result<()> {
    let status = command_inside(setup)?
        .args([test_tier::test_name()?, "--exact", "--include-ignored", "--nocapture"])
        .status()
        .context("cannot start `unshare`")?;
    ensure!(
        status.success(),
        "the test failed in its private network, which needs root and `ip`: {status}"
    );
    Ok(())
}

/// A command that runs this executable in such a network. The caller adds its arguments.
pub fn command_inside(setup: &str) -> Result<Command> {
    let script = format!(
        "set -e; ip link set lo up; {setup}{}exec \"$@\"",
        if setup.is_empty() { "" } else { "; " }
    );
    let mut command = Command::new("unshare");
    command
        .args(["--net", "sh", "-c", &script, "sh"])
        .arg(env::current_exe()?)
        .env(INSIDE, "1");
    Ok(command)
}

impl NetworkHost {
    /// Connects another host to the private network of this process. `ours` and `theirs` are the
    /// addresses of the two ends with their prefix lengths. Multicast is routed over the cable.
    pub fn connect(cable: &str, ours: &str, theirs: &str) -> Result<NetworkHost> {
        let mut sleeps = Command::new("unshare");
        sleeps.args(["--net", "sleep", "infinity"]).stdin(Stdio::null());
        let lives = ChildProcess::start(&mut sleeps, "another host")?;
        let host = NetworkHost {
            namespace_process: lives,
            cable: cable.to_owned(),
        };
        // The process exists before its namespace.
        let (here, actual) = (Path::new("/proc/self/ns/net"), host.namespace());
        eventually(Duration::from_secs(10), || {
            let apart = here.read_link()? != Path::new(&actual).read_link()?;
            ensure!(apart, "the namespace of the other host does not exist yet");
            Ok(())
        })?;
        let (id, end) = (host.namespace_process.id(), format!("{cable}-far"));
        shell(&format!(
            "ip link add {cable} type veth peer name {end}; ip link set {end} netns {id}; ip addr add {ours} dev {cable}; \
             ip link set {cable} up; ip route add 224.0.0.0/4 dev {cable}"
        ))?;
        let actual = format!(
            "ip link set lo up; ip addr add {theirs} dev {end}; ip link set {end} up; ip route add 224.0.0.0/4 dev {end}"
        );
        let mut command = host.command("sh");
        command.args(["-e", "-c", &actual]);
        ensure!(command.status()?.success(), "cannot configure the other host");
        Ok(host)
    }

    /// A command that runs on the host.
    pub fn command(&self, program: impl AsRef<OsStr>) -> Command {
        let mut command = Command::new("nsenter");
        command
            .arg(format!("--net={}", self.namespace()))
            .arg("--")
            .arg(program);
        command
    }

    /// Disconnects the cable.
    pub fn cut(&self) -> Result<()> {
        shell(&format!("ip link set {} down", self.cable))
    }

    /// Reconnects the cable.
    pub fn restore(&self) -> Result<()> {
        let cable = &self.cable;
        shell(&format!(
            "ip link set {cable} up; ip route replace 224.0.0.0/4 dev {cable}"
        ))
    }

    fn namespace(&self) -> String {
        format!("/proc/{}/ns/net", self.namespace_process.id())
    }
}

impl InteropProgram for ProgramOnHost<'_> {
    fn command(&self, home: &Path) -> Result<Command> {
        let actual = self.program.command(home)?;
        let mut command = self.host.command(actual.get_program());
        command.args(actual.get_args());
        for (key, value) in actual.get_envs() {
            match value {
                Some(value) => command.env(key, value),
                None => command.env_remove(key),
            };
        }
        Ok(command)
    }
}

/// Runs shell commands in the private network of this process and stops at the first failure.
pub fn shell(lines: &str) -> Result<()> {
    ensure!(is_isolated(), "refusing to change a network that is not private");
    let status = Command::new("sh").args(["-e", "-c", lines]).status()?;
    ensure!(status.success(), "`{lines}`: {status}");
    Ok(())
}
