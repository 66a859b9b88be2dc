//! Builds the image and runs it with Podman, without a container registry.
//!
//! The image is that of a release archive: `deploy/Containerfile` with a first stage that takes the binary under test.

use std::fs::{self, File};
use std::path::{Path, PathBuf};
use std::process::Command;

use anyhow::{Context, Result};
use orana_tests::host::paths;
use orana_tests::host::process::{ChildProcess, LogFile};
use orana_tests::host::release_files::output_of;
use orana_tests::scenario::eventually;

use super::TIMEOUT;

/// Where Docker's clients reach the engine in the private network.
pub(super) const DOCKER_HOST: &str = "tcp://127.0.0.1:2375";
/// The user and the group of the image.
pub(super) const USER: u32 = 65532;
const BASE_IMAGE: &str = "docker.io/library/debian:bookworm-slim";

/// Podman's API service. Its containers and mounts are in its own namespaces, so they end with it.
pub(super) struct Podman {
    _service: ChildProcess,
}

/// A `podman` whose state is in `directory`. It can also use the images in the directory `shared`.
fn with_state_in(directory: &Path, shared: Option<&Path>, mut command: Command) -> Result<Command> {
    fs::create_dir_all(directory)?;
    let (engine, storage) = (directory.join("containers.conf"), directory.join("storage.conf"));
    let root = directory.display();
    let stores = Vec::from_iter(shared.map(|shared| shared.join("images")));
    // `crun` refuses hybrid cgroups, and the host need not run systemd.
    let settings = format!(
        "[containers]\ndefault_ulimits = []\nlog_driver = 'k8s-file'\n\
         [engine]\nruntime = 'runc'\ncgroup_manager = 'cgroupfs'\nevents_logger = 'file'\nlock_type = 'file'\n\
         [network]\nnetwork_backend = 'netavark'\nnetwork_config_dir = '{root}/networks'\n"
    );
    fs::write(&engine, settings)?;
    let settings = format!(
        "[storage]\ndriver = 'overlay'\ngraphroot = '{root}/images'\nrunroot = '/run/containers/storage'\n\
         [storage.options]\nadditionalimagestores = {stores:?}\n"
    );
    fs::write(&storage, settings)?;
    command
        .env("CONTAINERS_CONF", engine)
        .env("CONTAINERS_STORAGE_CONF", storage);
    Ok(command)
}

/// Runs a script that leaves no process, mount or file in `/run` behind.
fn isolated(script: &str) -> Command {
    let mut command = Command::new("unshare");
    command.args([
        "--mount",
        "--pid",
        "--fork",
        "--kill-child",
        "--mount-proc",
        "sh",
        "-ec",
    ]);
    command.arg(format!("mount -t tmpfs none /run\n{script}"));
    command
}

fn image_directory() -> Result<PathBuf> {
    Ok(paths::output_directory("image")?)
}

/// Builds the image `orana`, and `orana:next` for upgrades, unless they have this binary. Downloads packages of Debian.
pub(super) fn build_image() -> Result<()> {
    let directory = image_directory()?;
    let lock = File::create(directory.join("lock"))?;
    lock.lock()?;
    let repository = paths::repository();
    let original = fs::read_to_string(repository.join("deploy/Containerfile"))?;
    let (_, runtime_stage) = original.split_once("\n\n").context("no second stage")?;
    let first_stage = fs::read_to_string(repository.join("xtask/packaging/Containerfile.archive"))?;
    let containerfile = format!("{first_stage}\n{runtime_stage}");
    let binary = paths::orana_binary()?;
    let inputs = format!("{binary:?} {:?}\n{containerfile}", fs::metadata(&binary)?.modified()?);
    let stamp = directory.join("built");
    if fs::read_to_string(&stamp).is_ok_and(|built| built == inputs) {
        return Ok(());
    }
    fs::create_dir_all(directory.join("context/bin"))?;
    fs::copy(binary, directory.join("context/bin/orana"))?;
    fs::write(directory.join("context/Containerfile"), containerfile)?;
    let script = format!(
        "if ! podman image exists {BASE_IMAGE}; then
             mmdebstrap --variant=apt bookworm debian.tar
             podman import debian.tar {BASE_IMAGE}
             rm debian.tar
         fi
         podman build --pull-never --isolation chroot --format docker -t orana context
         echo FROM orana | podman build --format docker --label release=next -t orana:next -f - context
         podman image prune --force"
    );
    output_of(with_state_in(&directory, None, isolated(&script))?.current_dir(&directory))?;
    Ok(fs::write(stamp, inputs)?)
}

impl Podman {
    /// Starts an engine without containers. [`build_image`] must have run.
    pub(super) fn start(parent: &Path) -> Result<Podman> {
        let service = isolated(&format!("podman system service --time=0 {DOCKER_HOST}; exit"));
        let mut service = with_state_in(&parent.join("podman"), Some(&image_directory()?), service)?;
        let log = LogFile::new(parent.join("podman.txt"));
        let podman = Podman {
            _service: ChildProcess::start(service.stdout(log.open()?).stderr(log.open()?), "podman")?,
        };
        eventually(TIMEOUT, || podman.run(&["image", "exists", "orana"])).with_context(|| log.tail(10))?;
        Ok(podman)
    }

    /// A command for this engine.
    pub(super) fn command(&self) -> Command {
        let mut command = Command::new("podman");
        command.args(["--url", DOCKER_HOST]);
        command
    }

    /// Returns the standard output.
    pub(super) fn run(&self, arguments: &[&str]) -> Result<String> {
        output_of(self.command().args(arguments))
    }

    /// Both output streams of a container.
    pub(super) fn logs(&self, container: &str) -> Result<String> {
        let output = self.command().args(["logs", container]).output()?;
        Ok(String::from_utf8([output.stderr, output.stdout].concat())?)
    }

    /// `field` is a path in the output of `podman inspect`, such as `.State.Status`.
    pub(super) fn inspect(&self, container: &str, field: &str) -> Result<String> {
        let format = format!("{{{{{field}}}}}");
        let value = self.run(&["container", "inspect", "--format", &format, container])?;
        Ok(value.trim().to_owned())
    }

    /// Runs the health checks of all containers until the result is dropped. Podman leaves that to timers of systemd.
    pub(super) fn schedule_health_checks(&self) -> Result<ChildProcess> {
        let script = "while sleep 1; do podman ps -q | xargs -rn1 podman healthcheck run; done >/dev/null 2>&1";
        let mut timer = Command::new("sh");
        timer.args(["-c", script]).env("CONTAINER_HOST", DOCKER_HOST);
        ChildProcess::start(&mut timer, "health checks")
    }
}

impl Drop for Podman {
    /// Control groups would outlive the namespaces.
    fn drop(&mut self) {
        if let Err(error) = self.run(&["rm", "--all", "--force", "--time=0"]) {
            eprintln!("cannot remove the containers: {error:#}");
        }
    }
}
