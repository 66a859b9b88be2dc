//! The reader of a guide: a terminal, and the server or the secured cluster that the page assumes.

use std::fs;
use std::time::Duration;

use anyhow::{Context, Result, ensure};
use orana_tests::TestScenario;
use orana_tests::clients::admin_client::PASSWORD;
use orana_tests::host::process::LogFile;
use orana_tests::manual::manual_page::PageCommand;
use orana_tests::manual::page_shell::PageShell;
use orana_tests::scenario::eventually;
use orana_tests::servers::protocol_cluster::{ProtocolCluster, ProtocolPorts};

/// Limit for a reaction of the server or of an application on a busy host.
pub(super) const WAIT_TIMEOUT: Duration = Duration::from_secs(120);

/// The members of the cluster on the pages.
const MEMBERS: [&str; 3] = ["a", "b", "c"];

pub(super) struct GuideReader<'s> {
    pub(super) scenario: &'s TestScenario,
    pub(super) shell: PageShell,
    pub(super) servers: ProtocolCluster,
}

/// Runs a command that is on no page, and returns its output.
fn run_line(shell: &mut PageShell, line: &str) -> Result<String> {
    shell.run(&PageCommand {
        host: String::new(),
        text: line.to_owned(),
        output: Vec::new(),
    })
}

fn replace_ports(shell: &mut PageShell, host: &str, ports: ProtocolPorts) {
    for (on_page, port) in [
        (2181, ports.zookeeper),
        (7710, ports.http),
        (8761, ports.eureka),
        (8848, ports.nacos),
    ] {
        shell.replace(&format!("{host}:{on_page}"), format!("127.0.0.1:{port}"));
    }
}

impl<'s> GuideReader<'s> {
    /// With `orana server` on the reader's host.
    pub(super) fn with_server(scenario: &'s TestScenario) -> Result<GuideReader<'s>> {
        GuideReader::with_settings(scenario, &[])
    }

    /// Like [`GuideReader::with_server`], with further settings of the server.
    pub(super) fn with_settings(scenario: &'s TestScenario, settings: &[(&str, &str)]) -> Result<GuideReader<'s>> {
        let servers = ProtocolCluster::start(scenario, 1, settings)?;
        let mut shell = PageShell::new(&scenario.dir().join("reader"))?;
        replace_ports(&mut shell, "127.0.0.1", servers.ports[0]);
        shell.set_variable("ORANA_SERVER", servers.addresses(|ports| ports.http));
        Ok(GuideReader {
            scenario,
            shell,
            servers,
        })
    }

    /// With three members that treat all clients as remote ones, and need a login over TLS. The reader has logged in as
    /// their administrator.
    pub(super) fn with_secured_cluster(scenario: &'s TestScenario) -> Result<GuideReader<'s>> {
        let home = scenario.dir().join("reader");
        let mut shell = PageShell::new(&home)?;
        run_line(
            &mut shell,
            "orana certificate create --for 127.0.0.1 --out certificates",
        )?;
        let certificates = home.join("certificates/127.0.0.1");
        fs::copy(certificates.join("ca.pem"), home.join("ca.pem"))?;
        shell.replace("/etc/shop", home.display());
        let settings = [
            ("certificates", certificates.to_str().context("a path in UTF-8")?),
            ("http-tls", "optional"),
            ("zookeeper-tls", "optional"),
            ("anonymous", "none"),
            ("test-remote-clients", "true"),
        ];
        let mut servers = ProtocolCluster::start(scenario, MEMBERS.len(), &settings)?;
        for (member, ports) in MEMBERS.iter().zip(&servers.ports) {
            replace_ports(&mut shell, member, *ports);
        }
        eventually(WAIT_TIMEOUT, || {
            let mut secrets = (0..MEMBERS.len()).map(|number| servers.members.server(number).data());
            let data = secrets.find(|data| data.join("setup-secret").exists());
            let options = format!(
                "--server a:7710 --ca ca.pem --data '{}'",
                data.context("no secret")?.display()
            );
            run_line(&mut shell, &format!("echo {PASSWORD} | orana user setup ada {options}"))
        })?;
        let login = format!("ORANA_PASSWORD={PASSWORD} orana login a:7710 --ca ca.pem --user ada");
        run_line(&mut shell, &login)?;
        Ok(GuideReader {
            scenario,
            shell,
            servers,
        })
    }

    /// Runs a command that is on no page, and returns its output.
    pub(super) fn run_line(&mut self, line: &str) -> Result<String> {
        run_line(&mut self.shell, line)
    }

    /// The log of an application.
    pub(super) fn log(&self, name: &str) -> LogFile {
        LogFile::new(self.scenario.dir().join(format!("{name}.log")))
    }

    /// The permissions that a page gives must cover all that its applications ask for. They would log errors otherwise.
    pub(super) fn ensure_no_rejection(&mut self) -> Result<()> {
        let audit = self.run_line("orana audit")?;
        ensure!(!audit.contains("rejected"), "{audit}");
        Ok(())
    }
}
