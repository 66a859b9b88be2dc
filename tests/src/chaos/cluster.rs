//! Three members from `orana init` behind HAProxy, each on a host of its own, and the faults that they can have.
//!
//! HAProxy runs the generated `haproxy.cfg` unchanged. The addresses exist only in the private network.

use std::collections::BTreeSet;
use std::fs;
use std::io::Write;
use std::net::{Ipv4Addr, SocketAddr};
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};
use std::sync::{Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use anyhow::{Context, Result, ensure};
use serde::Deserialize;
use serde_json::Value;

use super::checks::{APPLY_TIME, RECOVERY_TIME};
use super::history::{ProviderId, ResourceUsage, Time};
use crate::clients::admin_client::PASSWORD;
use crate::faults::disks::MemoryDisk;
use crate::host::network::{self, NetworkHost};
use crate::host::paths;
use crate::host::process::{ChildProcess, LogFile};
use crate::scenario::eventually;
use crate::servers::health;

/// The only address that applications and deployments know.
pub(super) const PROXY: Ipv4Addr = Ipv4Addr::new(10, 0, 0, 5);
/// The host of the test itself.
pub(super) const OPERATOR: Ipv4Addr = Ipv4Addr::new(10, 0, 0, 1);
const MEMBERS: [(&str, Ipv4Addr); 3] = [
    ("a", Ipv4Addr::new(10, 0, 1, 1)),
    ("b", Ipv4Addr::new(10, 0, 1, 2)),
    ("c", Ipv4Addr::new(10, 0, 1, 3)),
];

const DISK_MIB: u64 = 1024;
/// Less than the default `disk-reserve`.
const FULL_DISK_MIB: u64 = 200;
const STOP_TIMEOUT: Duration = Duration::from_secs(30);

/// The members and their proxy.
pub(super) struct ReferenceCluster {
    pub(super) members: Vec<Member>,
    pub(super) proxy: Daemon,
    pub(super) cli: OperatorCli,
}

pub(super) struct Member {
    pub(super) name: &'static str,
    pub(super) address: Ipv4Addr,
    pub(super) daemon: Daemon,
    config: PathBuf,
    disk: MemoryDisk,
}

/// A program on a host of its own that can be restarted.
pub(super) struct Daemon {
    /// `None` while it is stopped.
    process: Mutex<Option<ChildProcess>>,
    host: NetworkHost,
    program: PathBuf,
    arguments: Vec<String>,
    log: LogFile,
}

/// Runs `orana` as an administrator, over TLS.
pub(super) struct OperatorCli {
    dir: PathBuf,
    /// Empty until the administrator exists.
    token: String,
}

/// A row of `orana instance list`.
#[derive(Deserialize)]
struct ListedInstance {
    address: String,
    side: String,
    serving: bool,
}

impl ReferenceCluster {
    /// Follows the manual: `orana init`, start the members, create the administrator. All files are below `dir`.
    pub(super) fn start(dir: &Path) -> Result<ReferenceCluster> {
        network::create_switch(OPERATOR)?;
        let addresses = MEMBERS.map(|(_, address)| address.to_string()).join(",");
        let mut init = Command::new(paths::orana_binary()?);
        init.args(["init", "--members", &addresses, "--behind-proxy", &PROXY.to_string()]);
        output_of(init.current_dir(dir), "")?;

        let members = MEMBERS.iter().map(|(name, address)| Member::start(dir, name, *address));
        let members = members.collect::<Result<Vec<_>>>()?;
        let config = dir.join("orana-cluster/haproxy.cfg").display().to_string();
        // Without `-n`, HAProxy allocates memory for as many connections as the host allows.
        let arguments = ["-db", "-n", "1000", "-f", &config].map(str::to_owned);
        let mut cli = OperatorCli {
            dir: dir.to_owned(),
            token: String::new(),
        };
        for member in &members {
            cli.wait_for_status(member.address, "writable")?;
        }
        let proxy = Daemon::launch(dir, "haproxy", PROXY, "/usr/sbin/haproxy".into(), arguments.into())?;
        cli.create_administrator(&members[0])?;
        cli.wait_for_status(PROXY, "ready")?;
        Ok(ReferenceCluster { members, proxy, cli })
    }

    /// The position of the leader in `members`.
    pub(super) fn leader(&self) -> Result<usize> {
        let leads = |member: &Member| {
            let status = self.cli.json(member.address, &["status"]);
            status.is_ok_and(|status| status["role"] == "leader")
        };
        eventually(RECOVERY_TIME, || {
            self.members.iter().position(leads).context("no member leads")
        })
    }

    pub(super) fn peers_of<'c>(&'c self, member: &'c Member) -> impl Iterator<Item = &'c Member> {
        self.members.iter().filter(|peer| peer.name != member.name)
    }

    /// Drops the packets between a member and its peers.
    pub(super) fn isolate(&self, member: &Member) -> Result<()> {
        for peer in self.peers_of(member) {
            member.daemon.host.drop_packets_to(peer.address)?;
            peer.daemon.host.drop_packets_to(member.address)?;
        }
        Ok(())
    }

    pub(super) fn reconnect(&self, member: &Member) -> Result<()> {
        for peer in self.peers_of(member) {
            member.daemon.host.deliver_packets_to(peer.address)?;
            peer.daemon.host.deliver_packets_to(member.address)?;
        }
        Ok(())
    }

    pub(super) fn resource_usage(&self, member: &Member, at: Time) -> Result<ResourceUsage> {
        let process = member.daemon.with_process(|process| Ok(process.id()))?;
        let mut sockets = self.proxy.host.command("ss");
        sockets.args(["-Htn", "state", "established", "dst", &member.address.to_string()]);
        let client_connections = output_of(&mut sockets, "")?.lines().count();
        Ok(ResourceUsage {
            at,
            member: member.name,
            descriptors: health::descriptors(process)?.saturating_sub(client_connections) as u64,
            threads: health::threads(process)? as u64,
            resident_mib: health::resident_mib(process)?,
        })
    }
}

impl Member {
    fn start(dir: &Path, name: &'static str, address: Ipv4Addr) -> Result<Member> {
        let files = dir.join("orana-cluster").join(address.to_string());
        let config = files.join("orana.toml");
        let faster_deployments = format!("drain-apply-other = \"{}s\"\n", APPLY_TIME.as_secs());
        fs::write(&config, fs::read_to_string(&config)? + &faster_deployments)?;
        let disk = MemoryDisk::mount(&format!("chaos-{name}"), DISK_MIB)?;
        let mut arguments = vec!["server".to_owned()];
        for (flag, path) in [
            ("--config", config.clone()),
            ("--certificates", files.join("certificates")),
            ("--backup-directory", files.join("backups")),
            ("--data", disk.path().join("data")),
        ] {
            arguments.extend([flag.to_owned(), path.display().to_string()]);
        }
        Ok(Member {
            name,
            address,
            daemon: Daemon::launch(
                dir,
                &format!("member-{name}"),
                address,
                paths::orana_binary()?,
                arguments,
            )?,
            config,
            disk,
        })
    }

    /// Appends a line to its settings, for its next start.
    pub(super) fn add_setting(&self, line: &str) -> Result<()> {
        Ok(fs::write(
            &self.config,
            format!("{}{line}\n", fs::read_to_string(&self.config)?),
        )?)
    }

    pub(super) fn fill_disk(&self) -> Result<()> {
        self.disk.resize(FULL_DISK_MIB)
    }

    pub(super) fn free_disk(&self) -> Result<()> {
        self.disk.resize(DISK_MIB)
    }
}

impl Daemon {
    fn launch(dir: &Path, name: &str, address: Ipv4Addr, program: PathBuf, arguments: Vec<String>) -> Result<Daemon> {
        let daemon = Daemon {
            process: Mutex::default(),
            host: NetworkHost::join_switch(address)?,
            program,
            arguments,
            log: LogFile::new(dir.join(format!("{name}.log"))),
        };
        daemon.start()?;
        Ok(daemon)
    }

    /// Does not wait until the program is ready.
    pub(super) fn start(&self) -> Result<()> {
        let mut command = self.host.command(&self.program);
        command.args(&self.arguments).env_remove("ORANA_BIN");
        command
            .stdin(Stdio::null())
            .stdout(self.log.open()?)
            .stderr(self.log.open()?);
        *self.process() = Some(ChildProcess::start(&mut command, self.program.display().to_string())?);
        Ok(())
    }

    pub(super) fn kill(&self) -> Result<()> {
        self.with_process(ChildProcess::kill)
    }

    pub(super) fn terminate(&self) -> Result<()> {
        let status = self.with_process(|process| process.terminate(STOP_TIMEOUT))?;
        ensure!(status.success(), "{status} after SIGTERM:\n{}", self.log.tail(10));
        Ok(())
    }

    /// Fails if the program has exited or panicked by itself.
    pub(super) fn with_process<T>(&self, action: impl FnOnce(&mut ChildProcess) -> Result<T>) -> Result<T> {
        health::ensure_no_panic(&self.log)?;
        let mut process = self.process();
        let process = process.as_mut().context("the program was not started")?;
        let status = process.exit_status()?;
        ensure!(status.is_none(), "exited with {status:?}:\n{}", self.log.tail(10));
        action(process)
    }

    fn process(&self) -> MutexGuard<'_, Option<ChildProcess>> {
        self.process.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl OperatorCli {
    fn create_administrator(&mut self, member: &Member) -> Result<()> {
        let data = member.disk.path().join("data").display().to_string();
        self.run(member.address, &["user", "setup", "admin", "--data", &data], PASSWORD)?;
        let arguments = [
            "service-account",
            "create",
            "chaos",
            "--role",
            "admin",
            "--user",
            "admin",
        ];
        let mut create_token = self.command(member.address, &arguments)?;
        let token = output_of(create_token.env("ORANA_PASSWORD", PASSWORD), "")?;
        token.trim().clone_into(&mut self.token);
        Ok(())
    }

    /// Runs a command that must succeed against `server`, and returns its standard output.
    pub(super) fn run(&self, server: Ipv4Addr, arguments: &[&str], input: &str) -> Result<String> {
        output_of(&mut self.command(server, arguments)?, input)
    }

    pub(super) fn json(&self, server: Ipv4Addr, arguments: &[&str]) -> Result<Value> {
        let output = self.run(server, &[arguments, &["-o", "json"]].concat(), "")?;
        Ok(serde_json::from_str(&output)?)
    }

    /// `check` is `ready` or `writable`.
    pub(super) fn wait_for_status(&self, server: Ipv4Addr, check: &str) -> Result<()> {
        let status = eventually(RECOVERY_TIME, || self.run(server, &["status", "--check", check], ""));
        status.map(drop).with_context(|| format!("{server} is not {check}"))
    }

    pub(super) fn serving_providers(&self, server: Ipv4Addr) -> Result<BTreeSet<ProviderId>> {
        let instances: Vec<ListedInstance> = serde_json::from_value(self.json(server, &["instance", "list"])?)?;
        let serving = instances.iter().filter(|each| each.side == "provider" && each.serving);
        serving
            .map(|each| Ok(each.address.parse::<SocketAddr>()?.port()))
            .collect()
    }

    fn command(&self, server: Ipv4Addr, arguments: &[&str]) -> Result<Command> {
        let mut command = Command::new(paths::orana_binary()?);
        // Keeps the developer's own contexts and tokens out.
        command.env_clear().env("HOME", &self.dir).current_dir(&self.dir);
        if !self.token.is_empty() {
            command.env("ORANA_TOKEN", &self.token);
        }
        let server = format!("https://{server}:7710");
        command
            .args(arguments)
            .args(["--server", &server, "--ca", "orana-cluster/ca.pem"]);
        Ok(command)
    }
}

/// The standard output of a command. If the command fails, the error is the last line of its standard error.
fn output_of(command: &mut Command, input: &str) -> Result<String> {
    command
        .stdin(Stdio::piped())
        .stdout(Stdio::piped())
        .stderr(Stdio::piped());
    let mut child = command.spawn()?;
    let written = child.stdin.take().context("a pipe")?.write_all(input.as_bytes());
    let output = child.wait_with_output()?;
    let errors = String::from_utf8_lossy(&output.stderr);
    ensure!(output.status.success(), "{}", errors.lines().last().unwrap_or_default());
    written?;
    Ok(String::from_utf8(output.stdout)?)
}
