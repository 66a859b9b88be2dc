//! A private network for a test: a namespace with nothing but its loopback device and what the test
//! adds, so that no packet leaves it. The test runs itself again inside. That needs root and `ip`.

use std::{
    env,
    ffi::OsStr,
    net::Ipv4Addr,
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

/// The bridge of [`create_switch`], and the prefix length of its network.
const SWITCH: &str = "switch";
const SWITCH_PREFIX: u8 = 16;

/// A hardware address that no host has.
const UNUSED_MAC: &str = "02:00:00:00:00:01";

/// The end of the cable on another host.
const HOST_DEVICE: &str = "eth0";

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

/// Creates a bridge for [`NetworkHost::join_switch`]. This process has `address` in its /16 network.
pub fn create_switch(address: Ipv4Addr) -> Result<()> {
    // Without an address of its own, a bridge borrows that of a port, and changes it when hosts come and go.
    shell(&format!(
        "ip link add {SWITCH} address 02:00:00:00:00:02 type bridge; \
         ip addr add {address}/{SWITCH_PREFIX} dev {SWITCH}; ip link set {SWITCH} up"
    ))
}

impl NetworkHost {
    /// Connects another host to the private network of this process. `ours` and `theirs` are the
    /// addresses of the two ends with their prefix lengths. Multicast is routed over the cable.
    pub fn connect(cable: &str, ours: &str, theirs: &str) -> Result<NetworkHost> {
        let host = NetworkHost::start(cable, theirs)?;
        shell(&format!(
            "ip addr add {ours} dev {cable}; ip route add 224.0.0.0/4 dev {cable}"
        ))?;
        host.shell(&format!("ip route add 224.0.0.0/4 dev {HOST_DEVICE}"))?;
        Ok(host)
    }

    /// Connects another host to the bridge of [`create_switch`].
    pub fn join_switch(address: Ipv4Addr) -> Result<NetworkHost> {
        let cable = format!("to-{:x}", address.to_bits());
        let host = NetworkHost::start(&cable, &format!("{address}/{SWITCH_PREFIX}"))?;
        shell(&format!("ip link set {cable} master {SWITCH}"))?;
        Ok(host)
    }

    /// Creates a host with `address` at its end of the cable. Both ends are up.
    fn start(cable: &str, address: &str) -> Result<NetworkHost> {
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
        let id = host.namespace_process.id();
        shell(&format!(
            "ip link add {cable} type veth peer name {HOST_DEVICE} netns {id}; ip link set {cable} up"
        ))?;
        host.shell(&format!(
            "ip link set lo up; ip addr add {address} dev {HOST_DEVICE}; ip link set {HOST_DEVICE} up"
        ))?;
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

    /// Silently drops what this host sends to `address`, by sending it to the wrong hardware address.
    pub fn drop_packets_to(&self, address: Ipv4Addr) -> Result<()> {
        self.shell(&format!(
            "ip neighbor replace {address} lladdr {UNUSED_MAC} dev {HOST_DEVICE} nud permanent"
        ))
    }

    /// Ends [`NetworkHost::drop_packets_to`].
    pub fn deliver_packets_to(&self, address: Ipv4Addr) -> Result<()> {
        self.shell(&format!("ip neighbor flush to {address} nud permanent"))
    }

    fn shell(&self, lines: &str) -> Result<()> {
        let status = self.command("sh").args(["-e", "-c", lines]).status()?;
        ensure!(status.success(), "`{lines}` on another host: {status}");
        Ok(())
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
