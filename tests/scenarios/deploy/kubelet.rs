//! Plays the scheduler, the kubelet, the volume provisioner and DNS for the pods of the chart, which the real
//! controllers create and delete. Podman runs their containers.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt::Write;
use std::fs::{self, Permissions};
use std::net::Ipv4Addr;
use std::os::unix::fs::{PermissionsExt, chown};
use std::path::{Path, PathBuf};
use std::process::Command;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Mutex, OnceLock};
use std::thread;
use std::time::Duration;

use anyhow::{Context, Result, bail, ensure};
use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use orana_tests::host::release_files::output_of;
use orana_tests::servers::kubernetes::ControlPlane;
use serde_json::{Value, json};

use super::api_server::{ADDRESS, selects};
use super::page::CommandStandIn;
use super::podman::{Podman, USER};
use super::port_tunnel::PortTunnel;
use super::{list, text, texts};

/// The namespace and the name of the release, as on the page.
pub(super) const RELEASE: &str = "orana";
const NAMESPACE_PATH: &str = "/api/v1/namespaces/orana";
const SYNC_INTERVAL: Duration = Duration::from_millis(500);

pub(super) struct Kubelet<'a> {
    plane: &'a ControlPlane,
    podman: &'a Podman,
    directory: PathBuf,
    /// The running pods by name, with their addresses.
    pods: Mutex<BTreeMap<String, (Value, Ipv4Addr)>>,
    tunnel: OnceLock<PortTunnel>,
    is_stopping: AtomicBool,
}

impl<'a> Kubelet<'a> {
    pub(super) fn new(plane: &'a ControlPlane, podman: &'a Podman, directory: &Path) -> Kubelet<'a> {
        Kubelet {
            plane,
            podman,
            directory: directory.to_owned(),
            pods: Mutex::default(),
            tunnel: OnceLock::new(),
            is_stopping: AtomicBool::new(false),
        }
    }

    /// Runs pods until `test` has returned. Also fails if a pod has not stopped cleanly.
    pub(super) fn run_during(&self, test: impl FnOnce() -> Result<()>) -> Result<()> {
        self.podman
            .run(&["network", "create", "--disable-dns", "--subnet=10.77.0.0/24", "pods"])?;
        thread::scope(|scope| {
            let pods = scope.spawn(|| self.run_pods());
            let outcome = test();
            self.is_stopping.store(true, Ordering::Relaxed);
            pods.join().ok().context("the kubelet has panicked")?.and(outcome)
        })
    }

    /// The addresses of the running pods, in the order of their names.
    pub(super) fn addresses(&self) -> Vec<Ipv4Addr> {
        let pods = self.pods.lock().unwrap();
        pods.values().map(|(_, address)| *address).collect()
    }

    pub(super) fn open_tunnel(&self) -> Result<()> {
        let tunnel = PortTunnel::open(7710, self.addresses()[0])?;
        self.tunnel.set(tunnel).ok().context("the tunnel is open")
    }

    fn get(&self, path: &str) -> Result<Value> {
        self.plane
            .request("GET", &format!("{NAMESPACE_PATH}/{path}"), &Value::Null)
    }

    fn send(&self, method: &str, path: &str, body: &Value) -> Result<Value> {
        self.plane.request(method, &format!("{NAMESPACE_PATH}/{path}"), body)
    }

    /// Returns false when the test is over.
    fn pause(&self) -> bool {
        thread::sleep(SYNC_INTERVAL);
        !self.is_stopping.load(Ordering::Relaxed)
    }

    fn run_pods(&self) -> Result<()> {
        thread::scope(|scope| {
            let (mut known, mut workers) = (BTreeSet::new(), Vec::new());
            while self.pause() {
                for pod in list(&self.get("pods")?["items"]).to_vec() {
                    if known.insert(pod["metadata"]["uid"].to_string()) {
                        let address = Ipv4Addr::new(10, 77, 0, 1 + u8::try_from(known.len())?);
                        let report = |error: &anyhow::Error| eprintln!("a pod has failed: {error:#}");
                        workers.push(scope.spawn(move || self.run_pod(&pod, address).inspect_err(report)));
                    }
                }
            }
            workers
                .into_iter()
                .try_for_each(|worker| worker.join().ok().context("a pod's thread has panicked")?)
        })
    }

    fn run_pod(&self, pod: &Value, address: Ipv4Addr) -> Result<()> {
        let name = text(&pod["metadata"]["name"])?;
        let binding = json!({"metadata": {"name": name}, "target": {"name": "node"}});
        self.send("POST", &format!("pods/{name}/binding"), &binding)?;
        self.pods
            .lock()
            .unwrap()
            .insert(name.to_owned(), (pod.clone(), address));
        self.publish_names()?;
        let mut run = self.podman.command();
        run.args(["run", "--detach", "--name", name, "--network=pods"]);
        run.arg(format!("--ip={address}"));
        output_of(run.args(self.container_arguments(pod)?))?;

        let outcome = self.supervise(pod, address);
        let log = self.podman.logs(name)?;
        fs::write(self.directory.join(format!("{name}-{address}.log")), log)?;
        self.podman.run(&["rm", "--force", "--time=0", name])?;
        self.pods.lock().unwrap().remove(name);
        self.publish_names()?;
        match outcome? {
            PodEnd::TestIsOver => Ok(()),
            PodEnd::Succeeded => self.set_status(name, json!({"phase": "Succeeded"})),
            PodEnd::Terminated => self
                .send("DELETE", &format!("pods/{name}"), &json!({"gracePeriodSeconds": 0}))
                .map(drop),
        }
    }

    fn set_status(&self, name: &str, status: Value) -> Result<()> {
        self.send("PATCH", &format!("pods/{name}/status"), &json!({"status": status}))
            .map(drop)
    }

    /// Reports the readiness of a pod until it ends. An exit code other than 0 is an error.
    fn supervise(&self, pod: &Value, address: Ipv4Addr) -> Result<PodEnd> {
        let name = text(&pod["metadata"]["name"])?;
        let ensure_clean_exit = || {
            let code = self.podman.run(&["wait", name])?;
            ensure!(code.trim() == "0", "`{name}` has exited with {code}");
            Ok(())
        };
        if pod["spec"]["restartPolicy"] == "Never" {
            return ensure_clean_exit().map(|()| PodEnd::Succeeded);
        }
        let mut reported = None;
        while self.pause() {
            let metadata = &self.get(&format!("pods/{name}"))?["metadata"];
            if let Some(seconds) = metadata["deletionGracePeriodSeconds"].as_u64() {
                self.podman.run(&["stop", &format!("--time={seconds}"), name])?;
                return ensure_clean_exit().map(|()| PodEnd::Terminated);
            }
            let is_ready = passes_probe(pod, "readinessProbe", address)?;
            if reported.replace(is_ready) != Some(is_ready) {
                ensure!(!is_ready || passes_probe(pod, "livenessProbe", address)?);
                let value = if is_ready { "True" } else { "False" };
                let conditions = ["ContainersReady", "Ready"].map(|kind| json!({"type": kind, "status": value}));
                let status = json!({"phase": "Running", "podIP": address, "conditions": conditions});
                self.set_status(name, status)?;
            }
        }
        Ok(PodEnd::TestIsOver)
    }

    /// The options of `podman run` for the only container of a pod, followed by the image and its arguments.
    fn container_arguments(&self, pod: &Value) -> Result<Vec<String>> {
        let (name, spec) = (text(&pod["metadata"]["name"])?, &pod["spec"]);
        let [container] = list(&spec["containers"]) else {
            bail!("`{name}` has several containers");
        };
        let (user, security) = (&spec["securityContext"], &container["securityContext"]);
        ensure!(user["fsGroup"] == USER, "the volumes would belong to root");
        let mut options = vec![
            format!("--user={}:{}", user["runAsUser"], user["runAsGroup"]),
            format!("--read-only={}", security["readOnlyRootFilesystem"]),
            "--read-only-tmpfs=false".to_owned(),
            format!("--cap-drop={}", texts(&security["capabilities"]["drop"])?.join(",")),
            format!("--volume={}:/etc/hosts:ro", self.directory.join("hosts").display()),
        ];
        let mut arguments = texts(&container["args"])?;
        for variable in list(&container["env"]) {
            let key = text(&variable["name"])?;
            let value = match variable["valueFrom"]["fieldRef"]["fieldPath"].as_str() {
                Some("metadata.name") => name,
                _ => text(&variable["value"])?,
            };
            options.push(format!("--env={key}={value}"));
            for argument in &mut arguments {
                *argument = argument.replace(&format!("$({key})"), value);
            }
        }
        for mount in list(&container["volumeMounts"]) {
            let volume = list(&spec["volumes"]).iter().find(|one| one["name"] == mount["name"]);
            let source = self.prepare_volume(pod, volume.context("a volume")?)?;
            let (source, target) = (source.display(), text(&mount["mountPath"])?);
            let mode = if mount["readOnly"] == true { "ro" } else { "rw" };
            options.push(format!("--volume={source}:{target}:{mode}"));
        }
        if spec["automountServiceAccountToken"] == true {
            let token = self.write_token(pod)?;
            options.extend([
                format!(
                    "--volume={}:/var/run/secrets/kubernetes.io/serviceaccount:ro",
                    token.display()
                ),
                format!("--env=KUBERNETES_SERVICE_HOST={ADDRESS}"),
                "--env=KUBERNETES_SERVICE_PORT=6443".to_owned(),
            ]);
        }
        // No registry has the image of the page.
        let image = text(&container["image"])?.replace("registry.example.com/orana:0.1.0", "orana");
        Ok([options, vec![image], arguments].concat())
    }

    /// The directory of a claim or a Secret. A claim that was created again gets an empty one.
    fn prepare_volume(&self, pod: &Value, volume: &Value) -> Result<PathBuf> {
        if let Some(claim) = volume["persistentVolumeClaim"]["claimName"].as_str() {
            let found = self.get(&format!("persistentvolumeclaims/{claim}"))?;
            ensure!(found["metadata"]["deletionTimestamp"].is_null(), "`{claim}` is deleted");
            let directory = self.directory_of(&found, "volume")?;
            chown(&directory, None, Some(USER))?;
            fs::set_permissions(&directory, Permissions::from_mode(0o2775))?;
            return Ok(directory);
        }
        let (directory, volume) = (self.directory_of(pod, text(&volume["name"])?)?, &volume["secret"]);
        let secret = self.get(&format!("secrets/{}", text(&volume["secretName"])?))?;
        let mode = volume["defaultMode"].as_u64().context("a mode")? as u32;
        for item in list(&volume["items"]) {
            let file = directory.join(text(&item["path"])?);
            fs::write(&file, STANDARD.decode(text(&secret["data"][text(&item["key"])?])?)?)?;
            chown(&file, None, Some(USER))?;
            fs::set_permissions(&file, Permissions::from_mode(mode))?;
        }
        Ok(directory)
    }

    /// The directory with which a container reaches the API server as the service account of its pod.
    fn write_token(&self, pod: &Value) -> Result<PathBuf> {
        let account = text(&pod["spec"]["serviceAccountName"])?;
        let response = self.send("POST", &format!("serviceaccounts/{account}/token"), &json!({}))?;
        let directory = self.directory_of(pod, "token")?;
        fs::write(directory.join("token"), text(&response["status"]["token"])?)?;
        fs::write(directory.join("namespace"), RELEASE)?;
        fs::write(directory.join("ca.crt"), fs::read(self.plane.ca_file())?)?;
        Ok(directory)
    }

    fn directory_of(&self, object: &Value, name: &str) -> Result<PathBuf> {
        let directory = self.directory.join(text(&object["metadata"]["uid"])?).join(name);
        fs::create_dir_all(&directory)?;
        Ok(directory)
    }

    /// Writes the names that the Services give. The address of a Service is that of its first pod.
    fn publish_names(&self) -> Result<()> {
        let pods = self.pods.lock().unwrap();
        let mut hosts = "127.0.0.1 localhost\n".to_owned();
        for service in list(&self.get("services")?["items"]) {
            let (spec, domain) = (&service["spec"], text(&service["metadata"]["name"])?);
            let mut selected = pods
                .values()
                .filter(|(pod, _)| selects(&spec["selector"], &pod["metadata"]["labels"]));
            if spec["clusterIP"] != "None" {
                hosts.extend(selected.next().map(|(_, ip)| format!("{ip} {domain}.{RELEASE}.svc\n")));
            } else if spec["publishNotReadyAddresses"] == true {
                for (pod, ip) in selected.filter(|(pod, _)| pod["spec"]["subdomain"] == domain) {
                    writeln!(hosts, "{ip} {}.{domain}.{RELEASE}.svc", text(&pod["spec"]["hostname"])?)?;
                }
            }
        }
        if let Some((tunnel, (_, address))) = self.tunnel.get().zip(pods.values().next()) {
            tunnel.lead_to(*address);
        }
        Ok(fs::write(self.directory.join("hosts"), hosts)?)
    }
}

enum PodEnd {
    Succeeded,
    Terminated,
    TestIsOver,
}

fn passes_probe(pod: &Value, probe: &str, address: Ipv4Addr) -> Result<bool> {
    let request = &pod["spec"]["containers"][0][probe]["httpGet"];
    let (scheme, port) = (text(&request["scheme"])?, port_number(pod, &request["port"])?);
    let url = format!("{scheme}://{address}:{port}{}", text(&request["path"])?);
    // The kubelet checks no certificate.
    let output = Command::new("curl").args(["-fsk", "-m", "5", &url]).output()?;
    Ok(output.status.success())
}

/// The number of the port with this name in a pod or its template.
pub(super) fn port_number(pod: &Value, name: &Value) -> Result<u64> {
    let ports = list(&pod["spec"]["containers"][0]["ports"]);
    let port = ports.iter().find(|port| port["name"] == *name);
    port.and_then(|port| port["containerPort"].as_u64())
        .with_context(|| format!("no port {name}"))
}

impl CommandStandIn for Kubelet<'_> {
    fn take_over(&self, command: &str) -> Result<Option<String>> {
        if command == "kubectl -n orana port-forward service/orana 7710 &" {
            return self.open_tunnel().map(|()| None);
        }
        let command = command
            .replace("kubectl -n orana logs orana-0", "podman logs orana-0 2>&1")
            .replace("rollout status", "rollout status --timeout=5m");
        Ok(Some(command))
    }
}
