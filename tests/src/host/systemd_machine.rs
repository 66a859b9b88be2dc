//! A freshly installed Debian that runs its own systemd, for tests of packages. Needs root and cgroup v2.
//!
//! The host is a container of `systemd-nspawn` with only a loopback interface. It writes to an overlay in
//! memory, so neither this host nor the next test sees its changes.

use std::fs::{self, File};
use std::path::{Path, PathBuf};
use std::process::{self, Command};
use std::time::Duration;

use anyhow::{Context, Result, ensure};

use crate::TestScenario;
use crate::host::paths;
use crate::host::process::{ChildProcess, LogFile};
use crate::host::release_files::output_of;
use crate::manual::manual_page::ManualPage;
use crate::scenario::eventually;

const DEBIAN_RELEASE: &str = "bookworm";
const PACKAGES: &str = "systemd,dbus,man-db,rpm";
const WAIT_LIMIT: Duration = Duration::from_secs(120);

/// Moves the shell into the control group `$1`, and makes that the root of all groups that the rest of its
/// arguments can see. Otherwise systemd would take over those of this host.
const ISOLATE: &str = r#"echo $$ >"$1/cgroup.procs" && shift &&
    exec unshare --cgroup --pid --kill-child --mount-proc sh -c '
        mount -t cgroup2 none /sys/fs/cgroup && mount -t tmpfs none /run && exec "$@"' sh "$@""#;

/// A running host. Dropping it ends all of its processes.
#[derive(Debug)]
pub struct SystemdMachine {
    /// The process id of its systemd, as this host sees it.
    init: String,
    _group: ControlGroup,
    _container: ChildProcess,
}

/// A directory in the file system of cgroup v2.
#[derive(Debug)]
struct ControlGroup(PathBuf);

impl SystemdMachine {
    /// Boots a host. Its commands run in `/root`, which has a link to each file of `shared`.
    pub fn boot(scenario: &TestScenario, shared: &Path) -> Result<SystemdMachine> {
        let root = debian_root()?;
        let group = ControlGroup::create()?;
        let log = LogFile::new(scenario.dir().join("machine.log")).open()?;
        let mut nspawn = Command::new("sh");
        nspawn.args(["-c", ISOLATE, "sh"]).arg(&group.0).arg("systemd-nspawn");
        nspawn.args(["--boot", "--register=no", "--keep-unit", "--console=passive"]);
        nspawn.args(["--private-network", "--resolv-conf=off", "--link-journal=no"]);
        nspawn.args(["--volatile=overlay", "--directory"]).arg(root);
        nspawn.arg(format!("--bind-ro={}:/mnt", shared.display()));
        let container = ChildProcess::start(nspawn.stderr(log.try_clone()?).stdout(log), "systemd-nspawn")?;
        let init = eventually(WAIT_LIMIT, || {
            let processes = fs::read_to_string(group.0.join("payload/init.scope/cgroup.procs"))?;
            let is_init = |id: &&str| {
                let status = fs::read_to_string(format!("/proc/{id}/status")).unwrap_or_default();
                status
                    .lines()
                    .any(|line| line.starts_with("NSpid:") && line.ends_with("\t1"))
            };
            Ok(processes
                .lines()
                .find(is_init)
                .context("systemd has not started")?
                .to_owned())
        })?;
        let machine = SystemdMachine {
            init,
            _group: group,
            _container: container,
        };
        machine.wait_for("systemctl is-system-running --wait")?;
        machine.run("ln -s /mnt/* .")?;
        Ok(machine)
    }

    /// Runs a script as root, and returns all of its output. Fails if one of its commands does.
    pub fn run(&self, script: &str) -> Result<String> {
        let mut shell = Command::new("nsenter");
        shell.args(["--all", "--target", &self.init, "/bin/sh", "-ec"]);
        shell.arg(format!("exec 2>&1; cd; {script}"));
        shell.env_clear().env("HOME", "/root").env("LANG", "C.UTF-8");
        output_of(shell.env("PATH", "/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin"))
    }

    /// Repeats a script until it succeeds.
    pub fn wait_for(&self, script: &str) -> Result<String> {
        eventually(WAIT_LIMIT, || self.run(script))
    }

    /// Runs the commands of a section of the manual, and compares their output.
    pub fn follow(&self, section: &ManualPage) -> Result<()> {
        for command in section.commands()? {
            let output = if command.text.starts_with("orana status") {
                self.wait_for(&command.text)?
            } else {
                self.run(&command.text)?
            };
            ensure!(command.accepts(&output), "{command:?} printed\n{output}");
        }
        Ok(())
    }
}

impl ControlGroup {
    fn create() -> Result<ControlGroup> {
        let mounts = output_of(Command::new("findmnt").args(["-n", "-t", "cgroup2", "-o", "TARGET"]))?;
        let mount = mounts.lines().next().context("cgroup v2 is not mounted")?;
        let groups = fs::read_to_string("/proc/self/cgroup")?;
        let own = groups.lines().find_map(|line| line.strip_prefix("0::/"));
        let parent = Path::new(mount).join(own.context("this process is in no group of cgroup v2")?);
        let path = parent.join(format!("orana-test-{}", process::id()));
        fs::create_dir(&path).with_context(|| format!("cannot create {}, which needs root", path.display()))?;
        Ok(ControlGroup(path))
    }
}

impl Drop for ControlGroup {
    fn drop(&mut self) {
        let mut remove = Command::new("find");
        remove.arg(&self.0).args(["-depth", "-type", "d", "-delete"]);
        // A group can be removed only after its last process has ended.
        let removed = fs::write(self.0.join("cgroup.kill"), "1")
            .map_err(anyhow::Error::from)
            .and_then(|()| eventually(WAIT_LIMIT, || output_of(&mut remove)));
        if let Err(error) = removed {
            eprintln!("cannot remove {}: {error:#}", self.0.display());
        }
    }
}

/// Installs Debian once, for all tests.
fn debian_root() -> Result<PathBuf> {
    let parent = paths::output_directory("debian")?;
    let lock = File::create(parent.join("lock"))?;
    lock.lock()?;
    let root = parent.join(DEBIAN_RELEASE);
    if !root.exists() {
        let incomplete = parent.join(format!("incomplete-{}", process::id()));
        let mut install = Command::new("mmdebstrap");
        install.args(["--variant=apt", "--include", PACKAGES, DEBIAN_RELEASE]);
        output_of(install.arg(&incomplete))?;
        fs::rename(&incomplete, &root)?;
    }
    Ok(root)
}
