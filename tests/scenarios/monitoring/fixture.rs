//! A secured cluster, and a real Prometheus that is set up as the manual says.

use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::time::Duration;

use anyhow::{Context, Result, ensure};
use orana_core::percent;
use orana_tests::clients::admin_client::{AdminClient, PASSWORD};
use orana_tests::host::paths;
use orana_tests::host::process::LogFile;
use orana_tests::manual::manual_page::ManualPage;
use orana_tests::manual::page_shell::PageShell;
use orana_tests::scenario::eventually;
use orana_tests::servers::protocol_cluster::ProtocolCluster;
use orana_tests::{InteropProcess, TestScenario};
use orana_tls::{CertificateRequest, create_certificates};
use serde_json::Value;

const PAGE: &str = "docs/operate/monitoring.md";
pub(super) const TIMEOUT: Duration = Duration::from_secs(120);

/// The directory with the files that users get.
pub(super) fn shipped_files() -> PathBuf {
    paths::repository().join("deploy/monitoring")
}

pub(super) fn shipped_file(name: &str) -> Result<String> {
    fs::read_to_string(shipped_files().join(name)).with_context(|| format!("cannot read `{name}`"))
}

/// Members with TLS and scheduled backups. Their HTTP port needs a login; the other protocol adapters are open.
pub(super) struct SecuredCluster {
    pub(super) cluster: ProtocolCluster,
    /// The administrator, at the first member.
    pub(super) root: AdminClient,
    pub(super) ca: PathBuf,
}

impl SecuredCluster {
    /// `name` is that of its directory in the scenario.
    pub(super) fn start(scenario: &TestScenario, name: &str, members: usize) -> Result<SecuredCluster> {
        let directory = scenario.dir().join(name);
        let request = CertificateRequest {
            members: vec!["localhost".to_owned()],
            aliases: Vec::new(),
            clients: Vec::new(),
        };
        create_certificates(&directory, &request)?;
        let certificates = directory.join("localhost");
        let certificates_setting = certificates.display().to_string();
        let backups = directory.join("backups").display().to_string();
        let settings = [
            ("certificates", &*certificates_setting),
            ("http-tls", "optional"),
            ("anonymous", "zookeeper,nacos,eureka,dubbo"),
            ("backup-directory", &*backups),
            ("max-session-timeout", "10m"),
            ("dubbo-session-timeout", "10m"),
        ];
        let mut cluster = ProtocolCluster::start(scenario, members, &settings)?;
        let data = cluster.members.server(0).data();
        let anonymous = AdminClient::new(cluster.ports[0].http);
        let root = eventually(TIMEOUT, || anonymous.set_up(&data))?;
        anonymous.expect(401, "GET /metrics", "")?;
        root.expect(200, "GET /v1/backup", "")?;
        Ok(SecuredCluster {
            cluster,
            root,
            ca: certificates.join("ca.pem"),
        })
    }

    /// Follows the first section of the manual in `directory`. Returns the text of `prometheus.yml`.
    pub(super) fn configure_prometheus(&self, directory: &Path) -> Result<String> {
        let mut shell = PageShell::new(directory)?;
        let ports = &self.cluster.ports;
        shell.set_variable("ORANA_SERVER", format!("127.0.0.1:{}", ports[0].http));
        shell.set_variable("ORANA_USER", "root");
        shell.set_variable("ORANA_PASSWORD", PASSWORD);
        let mut config = shipped_file("prometheus.yml")?.replace("15s", "2s");
        for (host, ports) in ["a", "b", "c"].into_iter().zip(ports.iter().cycle()) {
            config = config.replace(&format!("{host}:7710"), &format!("localhost:{}", ports.http));
        }
        fs::write(directory.join("prometheus.yml"), &config)?;
        fs::write(directory.join("alerts.yml"), shipped_file("alerts.yml")?)?;
        fs::copy(&self.ca, directory.join("orana-ca.pem"))?;
        shell.run_all(&ManualPage::read(PAGE)?.section("Scrape the members")?)?;
        Ok(config)
    }
}

/// A running Prometheus. Dropping it stops it.
pub(super) struct PrometheusServer {
    api: AdminClient,
    _process: InteropProcess,
}

impl PrometheusServer {
    /// Writes `config` to `directory`, and starts there.
    pub(super) fn start(scenario: &TestScenario, directory: &Path, config: &str) -> Result<PrometheusServer> {
        fs::write(directory.join("prometheus.yml"), config)?;
        let port = scenario.reserve_port()?;
        let mut command = Command::new("prometheus");
        command.current_dir(directory).args([
            "--config.file=prometheus.yml",
            "--storage.tsdb.path=samples",
            &format!("--web.listen-address=127.0.0.1:{port}"),
        ]);
        let log = LogFile::new(scenario.dir().join("prometheus.log"));
        Ok(PrometheusServer {
            api: AdminClient::new(port),
            _process: InteropProcess::start(command, "prometheus", log)?,
        })
    }

    /// The `data` of a path below `/api/v1/`.
    pub(super) fn get(&self, path: &str) -> Result<Value> {
        Ok(self.api.expect(200, &format!("GET /api/v1/{path}"), "")?["data"].take())
    }

    /// The series that have a number now, each with its `metric` and its `value`. Fails if there is none.
    pub(super) fn query(&self, expression: &str) -> Result<Vec<Value>> {
        let mut response = self.get(&format!("query?query={}", percent::encode(expression)))?;
        let mut series: Vec<Value> = serde_json::from_value(response["result"].take())?;
        series.retain(|one| one["value"][1] != "NaN");
        ensure!(!series.is_empty(), "no data for {expression}");
        Ok(series)
    }
}
