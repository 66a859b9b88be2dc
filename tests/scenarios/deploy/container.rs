//! Runs a program as a container engine would: with an address of its own, as the user of the image, and in a
//! read-only root that has only its programs, their libraries and its mounts. Knows neither Kubernetes nor Compose.

use std::fs::{self, Permissions};
use std::io;
use std::net::{Ipv4Addr, Shutdown, TcpListener, TcpStream};
use std::os::unix::fs::{PermissionsExt, chown};
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};
use std::sync::atomic::{AtomicU8, Ordering};
use std::sync::{Arc, Mutex};
use std::thread;

use anyhow::{Context, Result, ensure};
use orana_tests::host::process::{ChildProcess, LogFile};
use orana_tests::host::{network, paths};
use orana_tests::scenario::eventually;

use super::TIMEOUT;

/// Connects the test with all containers.
pub(super) const BRIDGE: &str =
    "ip link add name pods type bridge; ip addr add 10.77.0.1/24 dev pods; ip link set pods up";
/// The user and the group of the image.
pub(super) const USER: u32 = 65532;

/// The network of one container. Like a pod, each new one has another address.
pub(super) struct ContainerNetwork {
    pub(super) address: Ipv4Addr,
    namespace_process: ChildProcess,
}

pub(super) struct ContainerMount {
    pub(super) source: PathBuf,
    pub(super) target: String,
    pub(super) is_read_only: bool,
}

pub(super) struct Container {
    pub(super) network: ContainerNetwork,
    pub(super) variables: Vec<(String, String)>,
    pub(super) mounts: Vec<ContainerMount>,
    /// Whether it runs as [`USER`] in a read-only root, as with our chart and compose file. Otherwise it has Docker's
    /// defaults: the user root and a writable root directory.
    pub(super) is_restricted: bool,
    /// An empty directory.
    root: PathBuf,
}

/// A port on loopback that leads to the same port of a container. It ends with the process of the test.
pub(super) struct PortTunnel {
    target: Arc<Mutex<Ipv4Addr>>,
}

impl ContainerNetwork {
    fn connect() -> Result<ContainerNetwork> {
        static NEXT: AtomicU8 = AtomicU8::new(2);
        let number = NEXT.fetch_add(1, Ordering::Relaxed);
        let address = Ipv4Addr::new(10, 77, 0, number);
        let mut command = Command::new("unshare");
        let namespace_process = ChildProcess::start(command.args(["--net", "sleep", "infinity"]), "a network")?;
        let id = namespace_process.id();
        // The process exists before its namespace.
        eventually(TIMEOUT, || {
            ensure!(fs::read_link("/proc/self/ns/net")? != fs::read_link(format!("/proc/{id}/ns/net"))?);
            Ok(())
        })?;
        network::shell(&format!(
            "ip link add pod{number} type veth peer name eth0 netns {id}; ip link set pod{number} master pods up; \
             nsenter --net=/proc/{id}/ns/net sh -ec \
             'ip link set lo up; ip addr add {address}/24 dev eth0; ip link set eth0 up'"
        ))?;
        Ok(ContainerNetwork {
            address,
            namespace_process,
        })
    }
}

impl Container {
    /// A container whose image has these programs in `/usr/local/bin`. It finds names in the file `hosts` of `directory`.
    pub(super) fn new(directory: &Path, programs: &[(&str, PathBuf)]) -> Result<Container> {
        let root = directory.join("root");
        fs::create_dir_all(&root)?;
        let hosts = directory.join("hosts");
        if !hosts.exists() {
            fs::write(&hosts, "127.0.0.1 localhost\n")?;
        }
        let mut container = Container {
            network: ContainerNetwork::connect()?,
            variables: Vec::new(),
            mounts: Vec::new(),
            is_restricted: true,
            root,
        };
        container.mount_read_only(hosts, "/etc/hosts");
        for path in ["/lib", "/lib64", "/usr/lib"] {
            if Path::new(path).exists() {
                container.mount_read_only(path.into(), path);
            }
        }
        for (name, program) in programs {
            container.mount_read_only(program.clone(), &format!("/usr/local/bin/{name}"));
        }
        Ok(container)
    }

    pub(super) fn mount_read_only(&mut self, source: PathBuf, target: &str) {
        self.mounts.push(ContainerMount {
            source,
            target: target.to_owned(),
            is_read_only: true,
        });
    }

    /// Starts the main process, which writes to `log`.
    pub(super) fn start(&self, arguments: &[String], log: &LogFile) -> Result<ChildProcess> {
        let mut command = self.command(arguments);
        command.stdout(log.open()?).stderr(log.open()?);
        ChildProcess::start(&mut command, log.path().display().to_string())
    }

    /// Runs a process to its end. The error has its output.
    pub(super) fn run(&self, arguments: &[String]) -> Result<()> {
        let output = self.command(arguments).output()?;
        let printed = [output.stdout, output.stderr].concat();
        let printed = String::from_utf8_lossy(&printed);
        ensure!(output.status.success(), "{}: {printed}", output.status);
        Ok(())
    }

    fn command(&self, arguments: &[String]) -> Command {
        let root = self.root.display();
        let mut script = vec![format!("mount -t tmpfs -o mode=755 root '{root}'")];
        for path in ["/proc", "/dev"] {
            script.push(format!("mkdir '{root}{path}'; mount --rbind {path} '{root}{path}'"));
        }
        for mount in &self.mounts {
            let target = format!("'{root}{}'", mount.target);
            let create = if mount.source.is_dir() {
                "mkdir -p"
            } else {
                "install -D /dev/null"
            };
            let mode = if mount.is_read_only { "ro" } else { "rw" };
            let source = mount.source.display();
            script.push(format!("{create} {target}; mount --bind -o {mode} '{source}' {target}"));
        }
        if self.is_restricted {
            script.push(format!("mount -o remount,ro '{root}'"));
        }
        let user = if self.is_restricted { USER } else { 0 };
        script.push(format!("exec chroot --userspec={user}:{user} '{root}' \"$@\""));
        let mut command = Command::new("nsenter");
        command
            .arg(format!("--net=/proc/{}/ns/net", self.network.namespace_process.id()))
            .args(["unshare", "--mount", "sh", "-ec", &script.join("\n"), "sh"])
            .args(arguments)
            .env_clear()
            .env("PATH", "/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin")
            .envs(self.variables.iter().cloned())
            .stdin(Stdio::null());
        command
    }
}

/// The command in the instruction `ENTRYPOINT`, `CMD` or `HEALTHCHECK` of the image.
pub(super) fn image_instruction(name: &str) -> Result<Vec<String>> {
    let file = fs::read_to_string(paths::repository().join("deploy/Containerfile"))?;
    let line = file
        .lines()
        .rfind(|line| line.starts_with(name))
        .context("no such instruction")?;
    let start = line.find('[').context("the instruction is not in exec form")?;
    Ok(serde_json::from_str(&line[start..])?)
}

/// Creates a directory in which the group of the image can write, unless it exists.
pub(super) fn create_volume(path: &Path) -> Result<()> {
    fs::create_dir_all(path)?;
    chown(path, None, Some(USER))?;
    Ok(fs::set_permissions(path, Permissions::from_mode(0o2775))?)
}

impl PortTunnel {
    pub(super) fn open(port: u16, address: Ipv4Addr) -> Result<PortTunnel> {
        let listener = TcpListener::bind((Ipv4Addr::LOCALHOST, port)).context("cannot open the tunnel")?;
        let target = Arc::new(Mutex::new(address));
        let current = target.clone();
        thread::spawn(move || {
            for client in listener.incoming().flatten() {
                let address = *current.lock().unwrap();
                // The client sees a failure as the end of its connection.
                thread::spawn(move || relay(client, address, port));
            }
        });
        Ok(PortTunnel { target })
    }

    pub(super) fn lead_to(&self, address: Ipv4Addr) {
        *self.target.lock().unwrap() = address;
    }
}

fn relay(client: TcpStream, address: Ipv4Addr, port: u16) -> io::Result<()> {
    let server = TcpStream::connect((address, port))?;
    thread::scope(|scope| {
        for (mut from, mut to) in [(&client, &server), (&server, &client)] {
            scope.spawn(move || {
                let _ = io::copy(&mut from, &mut to);
                let _ = to.shutdown(Shutdown::Write);
            });
        }
    });
    Ok(())
}
