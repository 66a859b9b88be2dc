//! The Java Nacos server, standalone with its embedded database. It is in no package registry, so `NACOS_JAR` names the
//! `nacos-server.jar` of each release to run, separated as in `PATH`.

use std::path::{Path, PathBuf};
use std::process::Stdio;
use std::time::Duration;
use std::{env, fs};

use anyhow::{Context, Result, ensure};
use base64::Engine;
use base64::engine::general_purpose::STANDARD;

use crate::TestScenario;
use crate::clients::admin_client::PASSWORD;
use crate::clients::http;
use crate::host::process::{ChildProcess, LogFile};
use crate::interop::program;
use crate::scenario::eventually;

/// The name that Nacos gives its first user.
pub const ADMINISTRATOR: &str = "nacos";

const START_TIMEOUT: Duration = Duration::from_secs(300);
/// Nacos derives its ports from the HTTP port. Counted from the lowest, they serve Raft, HTTP, clients' gRPC and
/// members' gRPC.
const PORT_OFFSETS: [u16; 4] = [0, 1000, 2000, 2001];

/// One release of the server.
#[derive(Clone, Debug)]
pub struct NacosJar {
    path: PathBuf,
    /// Such as `2.5.1`.
    pub version: String,
}

/// A running server. Dropping it kills it.
#[derive(Debug)]
pub struct JavaNacos {
    /// The HTTP port on 127.0.0.1.
    pub port: u16,
    _process: ChildProcess,
}

/// The key with which each server signs its tokens.
pub fn token_key() -> String {
    STANDARD.encode([7; 32])
}

impl NacosJar {
    /// The releases in `NACOS_JAR`.
    ///
    /// # Errors
    /// If the variable is not set, or names something other than a Nacos server.
    pub fn all() -> Result<Vec<NacosJar>> {
        let paths = env::var_os("NACOS_JAR").context("set NACOS_JAR to the path of a nacos-server.jar")?;
        env::split_paths(&paths).map(|path| NacosJar::read(&path)).collect()
    }

    fn read(path: &Path) -> Result<NacosJar> {
        let listing = std::process::Command::new("jar")
            .arg("--list")
            .arg("--file")
            .arg(path)
            .output()?;
        let listing = String::from_utf8_lossy(&listing.stdout);
        let version = listing
            .lines()
            .find_map(|name| name.strip_prefix("BOOT-INF/lib/nacos-core-")?.strip_suffix(".jar"));
        Ok(NacosJar {
            path: std::path::absolute(path)?,
            version: version
                .with_context(|| format!("{} is not a Nacos server", path.display()))?
                .to_owned(),
        })
    }

    /// The first number of the version.
    pub fn major(&self) -> u32 {
        let first = self.version.split('.').next();
        first.and_then(|number| number.parse().ok()).unwrap_or_default()
    }

    /// The password of the administrator. In Nacos 1, that user exists from the start.
    pub fn password(&self) -> &'static str {
        if self.major() == 1 { ADMINISTRATOR } else { PASSWORD }
    }

    /// Starts a server without data, and waits until it has its administrator.
    ///
    /// # Errors
    /// If it does not start in time.
    pub fn start(&self, scenario: &TestScenario, has_auth: bool) -> Result<JavaNacos> {
        let port = scenario.reserve_ports(&PORT_OFFSETS)? + PORT_OFFSETS[1];
        let home = scenario.dir().join(format!("nacos-{port}"));
        fs::create_dir_all(&home)?;
        let log = LogFile::new(home.with_extension("log"));
        let mut command = program::java(&home);
        command.args(["-Xmx1g", "-Dnacos.standalone=true", "-Dnacos.deployment.type=server"]);
        command.arg(format!("-Dnacos.home={}", home.display()));
        command.arg("-jar").arg(&self.path);
        for (key, value) in [
            ("server.port", port.to_string()),
            ("nacos.server.main.port", port.to_string()),
            ("server.address", "127.0.0.1".to_owned()),
            ("nacos.inetutils.ip-address", "127.0.0.1".to_owned()),
            ("nacos.remote.grpc.listen.ip", "127.0.0.1".to_owned()),
            ("nacos.prometheus.metrics.enabled", "true".to_owned()),
            ("nacos.core.auth.enabled", has_auth.to_string()),
            ("nacos.core.auth.admin.enabled", has_auth.to_string()),
            ("nacos.core.auth.console.enabled", has_auth.to_string()),
            // Otherwise a new user can log in only after 15 seconds.
            ("nacos.core.auth.caching.enabled", "false".to_owned()),
            ("nacos.core.auth.default.token.secret.key", token_key()),
            ("nacos.core.auth.server.identity.key", "identity".to_owned()),
            ("nacos.core.auth.server.identity.value", "test".to_owned()),
            ("nacos.core.auth.plugin.nacos.token.secret.key", token_key()),
        ] {
            command.arg(format!("--{key}={value}"));
        }
        command.current_dir(&home).stdin(Stdio::null());
        let process = ChildProcess::start(command.stdout(log.open()?).stderr(log.open()?), "nacos")?;
        eventually(START_TIMEOUT, || {
            ensure!(
                log.text_from(0).contains("started successfully"),
                "Nacos has not started"
            );
            let path = match self.major() {
                1 => return Ok(()),
                2 => "/nacos/v1/auth/users/admin",
                _ => "/nacos/v3/auth/user/admin",
            };
            let (status, body) = http::request(port, "POST", path, http::FORM, &format!("password={PASSWORD}"))?;
            ensure!(status == 200, "cannot create the administrator: {status} {body}");
            Ok(())
        })?;
        Ok(JavaNacos {
            port,
            _process: process,
        })
    }
}
