//! The control plane of Kubernetes: etcd, the API server and the controller manager. They use their default ports, so they need
//! a private network. No pod runs unless the test plays the kubelet.

use std::fs;
use std::net::Ipv4Addr;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::time::Duration;

use anyhow::{Result, ensure};
use serde_json::{Value, json};

use crate::host::paths;
use crate::host::process::{ChildProcess, LogFile};
use crate::scenario::eventually;

const START_TIMEOUT: Duration = Duration::from_secs(180);
const ADMINISTRATOR_TOKEN: &str = "secret";
const CERTIFICATE: &str = "certificates/api/certificate.pem";
const KEY: &str = "certificates/api/key.pem";
const CA: &str = "certificates/api/ca.pem";

/// A running control plane with RBAC. Dropping it kills it.
#[derive(Debug)]
pub struct ControlPlane {
    directory: PathBuf,
    url: String,
    api_server: ChildProcess,
    others: Vec<ChildProcess>,
}

fn start_process(directory: &Path, name: &str, command: &mut Command) -> Result<ChildProcess> {
    let log = LogFile::new(directory.join(format!("{name}.txt")));
    command.current_dir(directory).stdout(log.open()?).stderr(log.open()?);
    ChildProcess::start(command, name)
}

fn output_of(command: &mut Command) -> Result<String> {
    let output = command.output()?;
    let errors = String::from_utf8_lossy(&output.stderr);
    ensure!(output.status.success(), "{command:?}: {}: {errors}", output.status);
    Ok(String::from_utf8(output.stdout)?)
}

impl ControlPlane {
    /// Starts etcd and the API server, which other hosts reach at `address`. Its files are below `parent`.
    ///
    /// # Errors
    /// If a program is missing, or the API server does not become ready.
    pub fn start(parent: &Path, address: Ipv4Addr) -> Result<ControlPlane> {
        let directory = parent.join("kubernetes");
        fs::create_dir_all(&directory)?;
        let mut certify = Command::new(paths::orana_binary()?);
        certify.args(["certificate", "create", "--for", "api", "--out", "certificates"]);
        output_of(certify.args(["--also", &address.to_string()]).current_dir(&directory))?;
        let tokens = format!("{ADMINISTRATOR_TOKEN},admin,admin,system:masters\n");
        fs::write(directory.join("tokens.csv"), tokens)?;

        let etcd = start_process(&directory, "etcd", Command::new("etcd").arg("--unsafe-no-fsync"))?;
        let mut command = Command::new(paths::tool("kubernetes-server", "kube-apiserver")?);
        for (option, value) in [
            ("etcd-servers", "http://127.0.0.1:2379"),
            ("advertise-address", &address.to_string()),
            ("service-cluster-ip-range", "10.78.0.0/24"),
            ("authorization-mode", "RBAC"),
            ("token-auth-file", "tokens.csv"),
            ("tls-cert-file", CERTIFICATE),
            ("tls-private-key-file", KEY),
            ("service-account-issuer", "https://localhost"),
            ("service-account-key-file", CERTIFICATE),
            ("service-account-signing-key-file", KEY),
            // Pods must not depend on the controller that creates the default account of a namespace.
            ("disable-admission-plugins", "ServiceAccount"),
        ] {
            command.arg(format!("--{option}={value}"));
        }
        let plane = ControlPlane {
            url: format!("https://{address}:6443"),
            api_server: start_process(&directory, "kube-apiserver", &mut command)?,
            others: vec![etcd],
            directory,
        };
        plane.write_kubeconfig(&plane.kubeconfig(), ADMINISTRATOR_TOKEN)?;
        eventually(START_TIMEOUT, || {
            std::thread::sleep(Duration::from_millis(300));
            plane.request("GET", "/readyz", &Value::Null)
        })?;
        Ok(plane)
    }

    /// Starts the controller manager with these controllers, such as `deployment-controller,replicaset-controller`.
    ///
    /// # Errors
    /// If it cannot be started.
    pub fn start_controllers(&mut self, controllers: &str) -> Result<()> {
        let mut command = Command::new(paths::tool("kubernetes-server", "kube-controller-manager")?);
        command.arg("--kubeconfig").arg(self.kubeconfig());
        command.args(["--leader-elect=false", "--secure-port=0", "--controllers", controllers]);
        let process = start_process(&self.directory, "kube-controller-manager", &mut command)?;
        self.others.push(process);
        Ok(())
    }

    /// The kubeconfig of the administrator.
    pub fn kubeconfig(&self) -> PathBuf {
        self.directory.join("admin.json")
    }

    /// The certificate of the API server's CA.
    pub fn ca_file(&self) -> PathBuf {
        self.directory.join(CA)
    }

    /// Writes a kubeconfig with a bearer token.
    ///
    /// # Errors
    /// If the file cannot be written.
    pub fn write_kubeconfig(&self, path: &Path, token: &str) -> Result<()> {
        let config = json!({
            "apiVersion": "v1",
            "kind": "Config",
            "clusters": [{"name": "test", "cluster": {"server": self.url, "certificate-authority": self.ca_file()}}],
            "users": [{"name": "test", "user": {"token": token}}],
            "contexts": [{"name": "test", "context": {"cluster": "test", "user": "test"}}],
            "current-context": "test",
        });
        Ok(fs::write(path, config.to_string())?)
    }

    /// Sends a request as the administrator, with a strategic merge patch for `PATCH`. A response that is no JSON becomes a string.
    ///
    /// # Errors
    /// If the status is not a success.
    pub fn request(&self, method: &str, path: &str, body: &Value) -> Result<Value> {
        let mut curl = Command::new("curl");
        curl.args(["-sS", "--fail-with-body", "-m", "30", "--cacert", CA, "-X", method]);
        curl.args(["--oauth2-bearer", ADMINISTRATOR_TOKEN]);
        if !body.is_null() {
            let kind = if method == "PATCH" {
                "strategic-merge-patch+json"
            } else {
                "json"
            };
            curl.args([
                "-H",
                &format!("Content-Type: application/{kind}"),
                "-d",
                &body.to_string(),
            ]);
        }
        let output = curl
            .arg(format!("{}{path}", self.url))
            .current_dir(&self.directory)
            .output()?;
        let [text, errors] = [&output.stdout, &output.stderr].map(|bytes| String::from_utf8_lossy(bytes));
        ensure!(output.status.success(), "{method} {path}: {errors}{text}");
        Ok(serde_json::from_str(&text).unwrap_or(text.into()))
    }

    /// Runs `helm` or `kubectl` as the administrator in the root of the repository, and returns its output.
    ///
    /// # Errors
    /// If it fails.
    pub fn run(&self, line: &str) -> Result<String> {
        let mut words = line.split_whitespace();
        let program = match words.next() {
            Some("helm") => paths::tool("kubernetes-helm", "helm")?,
            _ => paths::tool("kubernetes-client", "kubectl")?,
        };
        let mut command = Command::new(program);
        command.args(words).current_dir(paths::repository());
        output_of(
            command
                .env("KUBECONFIG", self.kubeconfig())
                .env("HOME", &self.directory),
        )
    }

    /// Kills the API server.
    ///
    /// # Errors
    /// If it has already exited.
    pub fn kill_api_server(&self) -> Result<()> {
        self.api_server.signal(rustix::process::Signal::KILL)
    }
}
