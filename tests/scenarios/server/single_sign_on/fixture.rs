//! Servers with a local administrator, certificates for the providers, and a terminal.

use std::io::Write;
use std::path::PathBuf;
use std::process::{Command, Stdio};
use std::time::Duration;

use anyhow::{Context, Result, ensure};
use orana_tests::TestScenario;
use orana_tests::clients::admin_client::AdminClient;
use orana_tests::host::paths;
use orana_tests::scenario::eventually;
use orana_tests::servers::protocol_cluster::ProtocolCluster;
use orana_tls::{CertificateRequest, create_certificates};

pub(super) const TIMEOUT: Duration = Duration::from_secs(60);

pub(super) struct SsoFixture {
    pub(super) cluster: ProtocolCluster,
    /// The local administrator, at the first member.
    pub(super) root: AdminClient,
    home: PathBuf,
}

impl SsoFixture {
    pub(super) fn start(scenario: &TestScenario, members: usize, settings: &[(&str, &str)]) -> Result<SsoFixture> {
        // The start of a cluster reads the status of its members.
        let anonymous = ("anonymous", if members == 1 { "none" } else { "http" });
        let mut cluster = ProtocolCluster::start(scenario, members, &[settings, &[anonymous]].concat())?;
        let data = cluster.members.server(0).data();
        let port = cluster.ports[0].http;
        let root = eventually(TIMEOUT, || AdminClient::new(port).set_up(&data))?;
        let home = scenario.dir().join(format!("home-{port}"));
        Ok(SsoFixture { cluster, root, home })
    }

    pub(super) fn anonymous(&self, member: usize) -> AdminClient {
        AdminClient::new(self.cluster.ports[member].http)
    }

    /// Restarts the only member with other settings.
    pub(super) fn change_settings(&mut self, settings: &[(&str, &str)]) -> Result<()> {
        let server = self.cluster.members.server(0);
        server.terminate()?;
        for (key, value) in settings {
            server.change_setting(key, value);
        }
        server.restart()?;
        eventually(TIMEOUT, || self.root.get("users")).map(drop)
    }

    /// `orana` with these arguments, which are separated by spaces, and with its own saved contexts.
    pub(super) fn command(&self, arguments: &str) -> Result<Command> {
        let mut command = Command::new(paths::orana_binary()?);
        command.args(arguments.split(' ')).env_remove("ORANA_BIN");
        command.env("XDG_CONFIG_HOME", &self.home);
        Ok(command)
    }

    /// Like [`SsoFixture::command`], as the local administrator.
    pub(super) fn root_command(&self, arguments: &str) -> Result<Command> {
        let token = self.root.headers().trim().strip_prefix("Authorization: Bearer ");
        let mut command = self.command(&format!("{arguments} --server 127.0.0.1:{}", self.root.port))?;
        command.env("ORANA_TOKEN", token.context("a session token")?);
        Ok(command)
    }

    /// Waits for an audit entry that contains all of these texts.
    pub(super) fn expect_audit_entry(&self, texts: &[&str]) -> Result<()> {
        eventually(TIMEOUT, || {
            let log = self.root.get("audit?size=500")?;
            let mut entries = log["entries"]
                .as_array()
                .context("entries")?
                .iter()
                .map(ToString::to_string);
            ensure!(
                entries.any(|entry| texts.iter().all(|text| entry.contains(text))),
                "no entry has {texts:?}: {log}"
            );
            Ok(())
        })
    }
}

/// Runs a command with one line of input, and checks its exit code and that its output contains all of `expected`.
pub(super) fn expect_output(mut command: Command, input: &str, code: i32, expected: &[&str]) -> Result<()> {
    command
        .stdin(Stdio::piped())
        .stdout(Stdio::piped())
        .stderr(Stdio::piped());
    let mut child = command.spawn()?;
    // A command that needs no input may have exited already.
    let _ = writeln!(child.stdin.take().context("a pipe")?, "{input}");
    let output = child.wait_with_output()?;
    let text = String::from_utf8([output.stdout, output.stderr].concat())?;
    ensure!(
        output.status.code() == Some(code) && expected.iter().all(|part| text.contains(part)),
        "{:?}: expected {code} and {expected:?}, got {}: {text}",
        command.get_args(),
        output.status
    );
    Ok(())
}

/// A directory with `certificate.pem` and `key.pem` for loopback, and the `ca.pem` of a new CA.
pub(super) fn new_certificates(scenario: &TestScenario, name: &str) -> Result<PathBuf> {
    let request = CertificateRequest {
        members: vec!["localhost".to_owned()],
        ..CertificateRequest::default()
    };
    Ok(create_certificates(&scenario.dir().join(name), &request)?
        .members
        .remove(0))
}

/// Writes a file with one line, and returns its path.
pub(super) fn secret_file(scenario: &TestScenario, name: &str, secret: &str) -> Result<String> {
    let file = scenario.dir().join(name);
    std::fs::write(&file, format!("{secret}\n"))?;
    Ok(file.display().to_string())
}
