//! Moves to Orana and back while both registries run: what `orana import` keeps, Nacos 3 and its ZIP files,
//! `orana migration`, `orana export --to nacos://`, and the guides.

mod clickhouse;
mod guides;
mod java_releases;
mod mirror;
mod nacos;
mod nacos3_gateway;
mod running_nacos;
mod stats;

use std::fs;
use std::process::{Command, Stdio};
use std::time::Duration;

use anyhow::{Result, ensure};
use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use orana_tests::clients::admin_client::AdminClient;
use orana_tests::host::paths;
use orana_tests::servers::nacos_server::GRPC_PORT_OFFSET;
use orana_tests::{ServerProduct, ServerSetup, TestScenario, TestServer};

/// Time in which a change must arrive on a busy host.
const CHANGE_TIMEOUT: Duration = Duration::from_secs(60);
/// Of the user `admin`.
const PASSWORD: &str = "correct-horse";

/// Orana with a port for Nacos clients.
struct MigrationServer {
    server: TestServer,
    nacos_port: u16,
}

/// What a command has printed.
struct CommandOutput {
    code: Option<i32>,
    /// Standard output, then standard error.
    text: String,
}

/// The user `admin` at this HTTP port.
fn administrator_at(port: u16) -> AdminClient {
    let credentials = STANDARD.encode(format!("admin:{PASSWORD}"));
    AdminClient::new(port).with(&format!("Authorization: Basic {credentials}"))
}

impl MigrationServer {
    fn start(scenario: &TestScenario, settings: &[(&str, &str)]) -> Result<MigrationServer> {
        let nacos_port = scenario.reserve_port_pair(GRPC_PORT_OFFSET)?;
        let nacos = format!("127.0.0.1:{nacos_port}");
        let mut setup = ServerSetup::new(ServerProduct::Orana).setting(ServerProduct::Orana, "nacos", &nacos);
        for (key, value) in settings {
            setup = setup.setting(ServerProduct::Orana, key, value);
        }
        let server = scenario.start_server(setup)?;
        Ok(MigrationServer { server, nacos_port })
    }

    /// With the user `admin`.
    fn start_with_administrator(scenario: &TestScenario, settings: &[(&str, &str)]) -> Result<MigrationServer> {
        let file = scenario.dir().join("password");
        fs::write(&file, PASSWORD)?;
        let file = file.display().to_string();
        let administrator = [("first-administrator-password-file", file.as_str())];
        let orana = MigrationServer::start(scenario, &[&administrator[..], settings].concat())?;
        orana_tests::scenario::eventually(CHANGE_TIMEOUT, || orana.run("user list --user admin")?.expect(0, &[]))?;
        Ok(orana)
    }

    /// `orana` with these arguments, which are separated by spaces, for this server.
    fn command(&self, arguments: &str) -> Result<Command> {
        let mut command = Command::new(paths::orana_binary()?);
        command.args(arguments.split(' ')).env_clear();
        command.env("ORANA_SERVER", self.server.admin().to_string());
        command.env("ORANA_PASSWORD", PASSWORD);
        Ok(command)
    }

    fn run(&self, arguments: &str) -> Result<CommandOutput> {
        CommandOutput::of(self.command(arguments)?.stdin(Stdio::null()))
    }

    /// Sends a request of a Nacos client, which must succeed. `path` is below `/nacos/`, and has the parameters.
    fn nacos(&self, method: &str, path: &str) -> Result<String> {
        let (status, body) =
            orana_tests::clients::http::request(self.nacos_port, method, &format!("/nacos/{path}"), "", "")?;
        ensure!(status == 200, "{method} {path}: {status} {body}");
        Ok(body)
    }
}

impl CommandOutput {
    fn of(command: &mut Command) -> Result<CommandOutput> {
        let output = command.output()?;
        Ok(CommandOutput {
            code: output.status.code(),
            text: String::from_utf8([output.stdout, output.stderr].concat())?,
        })
    }

    /// Fails unless the command has ended with `code`, and has printed all these texts.
    fn expect(&self, code: i32, texts: &[&str]) -> Result<()> {
        let CommandOutput { code: found, text } = self;
        ensure!(*found == Some(code), "the exit code is {found:?}, not {code}:\n{text}");
        for expected in texts {
            ensure!(text.contains(expected), "`{expected}` is missing in:\n{text}");
        }
        Ok(())
    }
}
