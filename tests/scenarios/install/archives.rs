//! The archives are complete, and their programs work with glibc 2.17: that for arm64 under qemu.

use std::ffi::OsString;
use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::time::Duration;

use anyhow::{Result, ensure};
use orana_tests::clients::http;
use orana_tests::host::paths;
use orana_tests::host::process::{ChildProcess, LogFile};
use orana_tests::host::release_files::{self, output_of};
use orana_tests::scenario::eventually;
use orana_tests::{TestScenario, TreeClient, run_scenario, tier};

const WAIT_LIMIT: Duration = Duration::from_secs(180);
const INSTANCE: &str = "/nacos/v1/ns/instance?serviceName=stock&ip=127.0.0.9&port=80&ephemeral=false";

/// The program of an archive, and the ports of its server.
struct SmokeTest<'a> {
    scenario: &'a TestScenario,
    /// Runs the program that follows its arguments.
    loader: PathBuf,
    arguments: Vec<OsString>,
    zookeeper: u16,
    nacos: u16,
    http: u16,
}

impl<'a> SmokeTest<'a> {
    fn new(scenario: &'a TestScenario, loader: PathBuf, arguments: Vec<OsString>) -> Result<SmokeTest<'a>> {
        Ok(SmokeTest {
            scenario,
            loader,
            arguments,
            zookeeper: scenario.reserve_port()?,
            nacos: scenario.reserve_port()?,
            http: scenario.reserve_port()?,
        })
    }

    /// `line` has the arguments of `orana`, with spaces between them.
    fn command(&self, line: &str) -> Command {
        let mut command = Command::new(&self.loader);
        command.args(&self.arguments).args(line.split_whitespace());
        command
            .current_dir(self.scenario.dir())
            .env("HOME", self.scenario.dir());
        command
    }

    /// Runs a command against the server. TLS runs the assembly code for the architecture.
    fn ask(&self, line: &str) -> Result<String> {
        let server = format!("https://127.0.0.1:{}", self.http);
        output_of(&mut self.command(&format!("{line} --server {server} --ca tls/127.0.0.1/ca.pem")))
    }

    fn start_server(&self) -> Result<ChildProcess> {
        let mut server = self.command(&format!(
            "server --zookeeper 127.0.0.1:{} --nacos 127.0.0.1:{} --http 127.0.0.1:{} --nacos-grpc off --eureka off \
             --certificates tls/127.0.0.1 --http-tls optional",
            self.zookeeper, self.nacos, self.http
        ));
        let log = LogFile::new(self.scenario.dir().join("server.log")).open()?;
        let server = ChildProcess::start(server.stderr(log.try_clone()?).stdout(log), "the server")?;
        eventually(WAIT_LIMIT, || self.ask("status --check writable"))?;
        let mapped = fs::read_to_string(format!("/proc/{}/maps", server.id()))?;
        ensure!(mapped.contains("/libc-2.17.so"), "the server uses another glibc");
        Ok(server)
    }

    fn tree(&self) -> Result<TreeClient> {
        TreeClient::new(format!("127.0.0.1:{}", self.zookeeper))
    }

    fn write(&self) -> Result<()> {
        self.tree()?.put("/smoke", "node")?;
        let registered = http::request(self.nacos, "POST", INSTANCE, "", "")?;
        ensure!(registered.0 == 200, "{registered:?}");
        fs::write(self.scenario.dir().join("text"), "pool=20\n")?;
        self.ask("config put shop.properties --file text --yes").map(drop)
    }

    fn check_reads(&self) -> Result<()> {
        ensure!(self.tree()?.data("/smoke")?.as_deref() == Some(&b"node"[..]));
        let (status, instance) = http::request(self.nacos, "GET", INSTANCE, "", "")?;
        ensure!(status == 200 && instance.contains("127.0.0.9"), "{status} {instance}");
        ensure!(self.ask("config get shop.properties")? == "pool=20\n");
        Ok(())
    }

    fn run(&self) -> Result<()> {
        output_of(&mut self.command("certificate create --for 127.0.0.1 --out tls"))?;
        let mut server = self.start_server()?;
        self.write()?;
        eventually(WAIT_LIMIT, || self.check_reads())?;
        server.kill()?;
        let mut server = self.start_server()?;
        eventually(WAIT_LIMIT, || self.check_reads())?;
        ensure!(server.terminate(WAIT_LIMIT)?.success());
        Ok(())
    }
}

/// The files of glibc 2.17 that `cargo xtask nightly packages` installs.
fn old_system(package: &str, architecture: &str) -> Result<PathBuf> {
    let root = paths::target().join(format!("tools/{package}/{architecture}-conda-linux-gnu/sysroot"));
    ensure!(
        root.exists(),
        "no {}; run `cargo xtask nightly packages`",
        root.display()
    );
    Ok(root)
}

#[tier(packages)]
fn the_program_for_x86_keeps_its_data_with_the_oldest_glibc() {
    run_scenario("archive-x86", 0, |scenario| {
        let program = release_files::unpack("linux-x86_64", scenario.dir())?.join("bin/orana");
        let libraries = old_system("sysroot_linux-64", "x86_64")?.join("lib64");
        let loader = libraries.join("ld-2.17.so");
        let arguments = vec!["--library-path".into(), libraries.into(), program.into()];
        SmokeTest::new(scenario, loader, arguments)?.run()
    });
}

#[tier(packages)]
fn the_program_for_arm64_keeps_its_data_with_the_oldest_glibc() {
    run_scenario("archive-arm64", 0, |scenario| {
        let program = release_files::unpack("linux-arm64", scenario.dir())?.join("bin/orana");
        let root = old_system("sysroot_linux-aarch64", "aarch64")?;
        let arguments = vec!["-L".into(), root.into(), program.into()];
        SmokeTest::new(scenario, "qemu-aarch64".into(), arguments)?.run()
    });
}

#[tier(packages)]
fn each_archive_has_what_a_user_without_the_repository_needs() {
    run_scenario("archive-contents", 0, |scenario| {
        for platform in ["linux-x86_64", "linux-arm64"] {
            let archive = release_files::unpack(platform, scenario.dir())?;
            for (file, content) in [
                ("LICENSE", "Apache License"),
                ("THIRD-PARTY-LICENSES.txt", "\nopenraft "),
                ("README.md", "orana demo"),
                ("docs/start/install.md", "systemctl"),
                ("deploy/orana.service", "ExecStart=/usr/local/bin/orana "),
                ("deploy/Containerfile", "\nCOPY bin/orana "),
                ("deploy/compose.yaml", "services:"),
                ("deploy/helm/orana/Chart.yaml", "name: orana"),
                ("share/man/man1/orana-server.1", ".TH "),
                ("share/bash-completion/completions/orana", "complete -F"),
                ("share/fish/vendor_completions.d/orana.fish", "complete -c orana"),
                ("share/zsh/site-functions/_orana", "#compdef orana"),
            ] {
                ensure!(
                    has_text(&archive.join(file), content),
                    "`{file}` of {platform} lacks `{content}`"
                );
            }
            ensure!(archive.join("deploy/monitoring").is_dir());
        }
        Ok(())
    });
}

fn has_text(file: &Path, text: &str) -> bool {
    fs::read_to_string(file).is_ok_and(|content| content.contains(text))
}

#[tier(packages)]
fn each_file_has_its_checksum() -> Result<()> {
    let directory = release_files::directory()?;
    let checked = output_of(
        Command::new("sha256sum")
            .args(["--check", "SHA256SUMS"])
            .current_dir(&directory),
    )?;
    ensure!(
        checked.lines().count() + 1 == fs::read_dir(directory)?.count(),
        "{checked}"
    );
    Ok(())
}
