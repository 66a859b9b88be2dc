//! Keycloak in development mode, with TLS and plain HTTP, and a client of its admin API.

use std::fs;
use std::path::Path;
use std::process::Command;
use std::time::Duration;

use anyhow::{Context, Result, ensure};
use serde_json::Value;

use crate::clients::http;
use crate::host::process::LogFile;
use crate::{InteropProcess, JavaProgram, TestScenario};

/// Keycloak compiles a part of itself at its first start.
const START_TIMEOUT: Duration = Duration::from_secs(600);

const DISTRIBUTION: JavaProgram = JavaProgram {
    project: "keycloak",
    main: "",
    with_sources_of: &[],
};

/// A running Keycloak. Dropping it kills it.
pub struct Keycloak {
    /// The port with plain HTTP.
    pub http_port: u16,
    /// The port with TLS.
    pub https_port: u16,
    /// The program, to pause or kill it.
    pub peer: InteropProcess,
}

impl Keycloak {
    /// Starts Keycloak with one realm, given in its export format. `certificates` has `certificate.pem` and `key.pem`.
    pub fn start(scenario: &TestScenario, realm: &Value, certificates: &Path) -> Result<Keycloak> {
        let archive = DISTRIBUTION.dependency("keycloak-quarkus-dist.zip")?;
        let unpacked = scenario.dir().join("keycloak");
        fs::create_dir(&unpacked)?;
        let status = Command::new("jar")
            .arg("xf")
            .arg(archive)
            .current_dir(&unpacked)
            .status()?;
        ensure!(status.success(), "cannot unpack Keycloak: {status}");
        let home = fs::read_dir(&unpacked)?.next().context("an empty archive")??.path();
        let name = realm["realm"].as_str().context("a realm needs a name")?;
        fs::create_dir_all(home.join("data/import"))?;
        fs::write(home.join(format!("data/import/{name}-realm.json")), realm.to_string())?;

        let (http_port, https_port) = (scenario.reserve_port()?, scenario.reserve_port()?);
        let mut command = Command::new("sh");
        command
            .arg(home.join("bin/kc.sh"))
            .args(["start-dev", "--import-realm", "--http-host=127.0.0.1"])
            .arg(format!("--http-port={http_port}"))
            .arg(format!("--https-port={https_port}"))
            .env("KC_HTTPS_CERTIFICATE_FILE", certificates.join("certificate.pem"))
            .env("KC_HTTPS_CERTIFICATE_KEY_FILE", certificates.join("key.pem"))
            .env("KC_BOOTSTRAP_ADMIN_USERNAME", "admin")
            .env("KC_BOOTSTRAP_ADMIN_PASSWORD", "admin")
            .env("JAVA_OPTS_KC_HEAP", "-Xmx768m")
            .env("JAVA_OPTS_APPEND", "-XX:TieredStopAtLevel=1");
        let mut peer = InteropProcess::start(command, "keycloak", LogFile::new(scenario.dir().join("keycloak.log")))?;
        peer.wait_until(START_TIMEOUT, |line| line.contains("Listening on").then_some(()))?;
        Ok(Keycloak {
            http_port,
            https_port,
            peer,
        })
    }

    /// Sends `METHOD PATH` to the admin API, with a path below `/admin/realms/`. Returns the body, or `null` if it is empty.
    pub fn administer(&self, line: &str, body: &Value) -> Result<Value> {
        let (_, login) = http::request(
            self.http_port,
            "POST",
            "/realms/master/protocol/openid-connect/token",
            "Content-Type: application/x-www-form-urlencoded\r\n",
            "grant_type=password&client_id=admin-cli&username=admin&password=admin",
        )?;
        let login: Value = serde_json::from_str(&login)?;
        let token = login["access_token"].as_str().with_context(|| login.to_string())?;
        let (method, path) = line.split_once(' ').context("expected `METHOD PATH`")?;
        let headers = format!("Authorization: Bearer {token}\r\nContent-Type: application/json\r\n");
        let body = if body.is_null() {
            String::new()
        } else {
            body.to_string()
        };
        let (status, response) = http::request(
            self.http_port,
            method,
            &format!("/admin/realms/{path}"),
            &headers,
            &body,
        )?;
        ensure!(status < 300, "{line}: {status} {response}");
        Ok(serde_json::from_str(&response).unwrap_or_default())
    }
}
