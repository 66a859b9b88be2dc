//! Plays the parts of Kubernetes that run pods: the controllers of the StatefulSet and the Job of the chart, the
//! kubelet and DNS. It reads everything from the API server, which also admits each pod.

use std::fmt::Write;
use std::fs::{self, Permissions};
use std::net::Ipv4Addr;
use std::os::unix::fs::{PermissionsExt, chown};
use std::path::{Path, PathBuf};

use anyhow::{Context, Result, bail, ensure};
use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use orana_tests::host::paths;
use orana_tests::host::process::{ChildProcess, LogFile};
use serde_json::{Value, json};

use super::api_server::{ADDRESS, ApiServer, selects};
use super::container::{Container, ContainerMount, PortTunnel, USER, create_volume, image_instruction};
use super::page::CommandStandIn;
use super::{TIMEOUT, list, text, texts};

/// The namespace and the name of the release, as on the page.
pub(super) const RELEASE: &str = "orana";

pub(super) struct Kubelet<'a> {
    api: &'a ApiServer,
    directory: PathBuf,
    /// By their numbers.
    members: Vec<MemberPod>,
    tunnel: Option<PortTunnel>,
}

struct MemberPod {
    /// That of the StatefulSet when the pod was created.
    template: Value,
    process: ChildProcess,
    container: Container,
}

impl<'a> Kubelet<'a> {
    pub(super) fn new(api: &'a ApiServer, directory: &Path) -> Kubelet<'a> {
        Kubelet {
            api,
            directory: directory.to_owned(),
            members: Vec::new(),
            tunnel: None,
        }
    }

    pub(super) fn addresses(&self) -> Vec<Ipv4Addr> {
        self.members.iter().map(|pod| pod.container.network.address).collect()
    }

    /// Scales the StatefulSet, and then replaces its old pods from the last to the first. Ends when all are ready.
    pub(super) fn roll_out(&mut self) -> Result<()> {
        let set = self.api.get(RELEASE, "statefulset/orana")?;
        ensure!(
            set["spec"]["podManagementPolicy"] == "Parallel",
            "the first pod would wait for the others"
        );
        let replicas = set["spec"]["replicas"].as_u64().context("replicas")? as usize;
        while self.members.len() > replicas {
            self.members.pop().context("a pod")?.process.terminate(TIMEOUT)?;
        }
        while self.members.len() < replicas {
            let pod = self.start_member(&set, self.members.len())?;
            self.members.push(pod);
        }
        self.publish_names(&set)?;
        self.wait_until_ready()?;
        for number in (0..replicas).rev() {
            if self.members[number].template != set["spec"]["template"] {
                self.members[number].process.terminate(TIMEOUT)?;
                self.members[number] = self.start_member(&set, number)?;
                self.publish_names(&set)?;
                self.wait_until_ready()?;
            }
        }
        Ok(())
    }

    pub(super) fn open_tunnel(&mut self) -> Result<()> {
        self.tunnel = Some(PortTunnel::open(7710, self.addresses()[0])?);
        Ok(())
    }

    /// The only container of a pod, with its variables and volumes. Its image has `programs`.
    fn create_container(
        &self,
        namespace: &str,
        name: &str,
        template: &Value,
        programs: &[(&str, PathBuf)],
    ) -> Result<Container> {
        let mut pod = template.clone();
        pod["apiVersion"] = json!("v1");
        pod["kind"] = json!("Pod");
        pod["metadata"]["name"] = json!(name);
        let pod = self.api.create(&pod, &format!("-n {namespace} --dry-run=server"))?;
        let [described] = list(&pod["spec"]["containers"]) else {
            bail!("`{name}` has several containers");
        };
        let mut container = Container::new(&self.directory, programs)?;
        for variable in list(&described["env"]) {
            let value = match variable["valueFrom"]["fieldRef"]["fieldPath"].as_str() {
                Some("metadata.name") => name.to_owned(),
                _ => text(&variable["value"])?.to_owned(),
            };
            container.variables.push((text(&variable["name"])?.to_owned(), value));
        }
        for mount in list(&described["volumeMounts"]) {
            let volume = list(&pod["spec"]["volumes"])
                .iter()
                .find(|volume| volume["name"] == mount["name"]);
            let volume = volume.context("a volume")?;
            let source = if let Some(claim) = volume["persistentVolumeClaim"]["claimName"].as_str() {
                ensure!(
                    pod["spec"]["securityContext"]["fsGroup"] == USER,
                    "the volume would belong to root"
                );
                let path = self.directory.join(claim);
                create_volume(&path)?;
                path
            } else {
                let path = self.directory.join(format!("{name}-{}", text(&mount["name"])?));
                self.write_secret(namespace, &volume["secret"], &path)?;
                path
            };
            container.mounts.push(ContainerMount {
                source,
                target: text(&mount["mountPath"])?.to_owned(),
                is_read_only: mount["readOnly"] == true,
            });
        }
        if pod["spec"]["automountServiceAccountToken"] == true {
            self.mount_token(namespace, &pod, &mut container)?;
        }
        Ok(container)
    }

    /// Gives a container what it needs to reach the API server as the service account of its pod.
    fn mount_token(&self, namespace: &str, pod: &Value, container: &mut Container) -> Result<()> {
        let account = text(&pod["spec"]["serviceAccountName"])?;
        let directory = self
            .directory
            .join(format!("{}-token", text(&pod["metadata"]["name"])?));
        fs::create_dir_all(&directory)?;
        let token = self
            .api
            .shell
            .run(&format!("kubectl -n {namespace} create token {account}"))?;
        fs::write(directory.join("token"), token.trim())?;
        fs::write(directory.join("namespace"), namespace)?;
        fs::write(directory.join("ca.crt"), fs::read(self.api.plane.ca_file())?)?;
        container.mount_read_only(directory, "/var/run/secrets/kubernetes.io/serviceaccount");
        for (name, value) in [("HOST", ADDRESS.to_string()), ("PORT", "6443".to_owned())] {
            container.variables.push((format!("KUBERNETES_SERVICE_{name}"), value));
        }
        Ok(())
    }

    fn write_secret(&self, namespace: &str, volume: &Value, directory: &Path) -> Result<()> {
        let secret = self
            .api
            .get(namespace, &format!("secret/{}", text(&volume["secretName"])?))?;
        let mut items = list(&volume["items"]).to_vec();
        if items.is_empty() {
            let keys = secret["data"].as_object().context("data")?.keys();
            items.extend(keys.map(|key| json!({"key": key, "path": key})));
        }
        fs::create_dir_all(directory)?;
        let mode = volume["defaultMode"].as_u64().context("a mode")? as u32;
        for item in &items {
            let file = directory.join(text(&item["path"])?);
            fs::write(&file, STANDARD.decode(text(&secret["data"][text(&item["key"])?])?)?)?;
            chown(&file, None, Some(USER))?;
            fs::set_permissions(&file, Permissions::from_mode(mode))?;
        }
        Ok(())
    }

    /// A container of the image of Orana, with its command line.
    fn create_orana(&self, name: &str, template: &Value) -> Result<(Container, Vec<String>)> {
        let container = self.create_container(RELEASE, name, template, &[("orana", paths::orana_binary()?)])?;
        let mut arguments = image_instruction("ENTRYPOINT")?;
        for mut argument in texts(&template["spec"]["containers"][0]["args"])? {
            for (name, value) in &container.variables {
                argument = argument.replace(&format!("$({name})"), value);
            }
            arguments.push(argument);
        }
        Ok((container, arguments))
    }

    fn start_member(&self, set: &Value, number: usize) -> Result<MemberPod> {
        let name = format!("{RELEASE}-{number}");
        let mut template = set["spec"]["template"].clone();
        let volumes = template["spec"]["volumes"].as_array_mut().context("volumes")?;
        for claim in list(&set["spec"]["volumeClaimTemplates"]) {
            let volume = text(&claim["metadata"]["name"])?;
            volumes.push(json!({"name": volume, "persistentVolumeClaim": {"claimName": format!("{volume}-{name}")}}));
        }
        let (container, arguments) = self.create_orana(&name, &template)?;
        let log = LogFile::new(self.directory.join(format!("{name}.log")));
        Ok(MemberPod {
            template: set["spec"]["template"].clone(),
            process: container.start(&arguments, &log)?,
            container,
        })
    }

    /// Writes the names that the Services give. The address of a Service is that of the first pod.
    fn publish_names(&self, set: &Value) -> Result<()> {
        let labels = &set["spec"]["template"]["metadata"]["labels"];
        let addresses = self.addresses();
        let mut hosts = "127.0.0.1 localhost\n".to_owned();
        for service in list(&self.api.get(RELEASE, "services")?["items"]) {
            let spec = &service["spec"];
            ensure!(selects(&spec["selector"], labels), "{service}");
            for port in list(&spec["ports"]) {
                ensure!(
                    port["port"] == port_number(&set["spec"]["template"], &port["targetPort"])?,
                    "{port}"
                );
            }
            let name = text(&service["metadata"]["name"])?;
            if spec["clusterIP"] != "None" {
                hosts.extend(
                    addresses
                        .first()
                        .map(|address| format!("{address} {name}.{RELEASE}.svc\n")),
                );
            } else if set["spec"]["serviceName"] == name && spec["publishNotReadyAddresses"] == true {
                for (number, address) in addresses.iter().enumerate() {
                    writeln!(hosts, "{address} {RELEASE}-{number}.{name}.{RELEASE}.svc")?;
                }
            }
        }
        if let Some((tunnel, address)) = self.tunnel.as_ref().zip(addresses.first()) {
            tunnel.lead_to(*address);
        }
        Ok(fs::write(self.directory.join("hosts"), hosts)?)
    }

    fn wait_until_ready(&self) -> Result<()> {
        for pod in &self.members {
            for probe in ["livenessProbe", "readinessProbe"] {
                let request = &pod.template["spec"]["containers"][0][probe]["httpGet"];
                let scheme = text(&request["scheme"])?;
                let address = pod.container.network.address;
                let port = port_number(&pod.template, &request["port"])?;
                // The kubelet checks no certificate.
                let command = format!("curl -fsSk -m 5 {scheme}://{address}:{port}{}", text(&request["path"])?);
                self.api.shell.wait_for(&command)?;
            }
        }
        Ok(())
    }
}

/// The number of the port with this name in the template of a pod.
pub(super) fn port_number(template: &Value, name: &Value) -> Result<u64> {
    let ports = list(&template["spec"]["containers"][0]["ports"]);
    let port = ports.iter().find(|port| port["name"] == *name);
    port.and_then(|port| port["containerPort"].as_u64())
        .with_context(|| format!("no port {name}"))
}

impl CommandStandIn for Kubelet<'_> {
    fn take_over(&mut self, command: &str) -> Result<Option<String>> {
        match command.strip_prefix("kubectl -n orana ") {
            Some("rollout status statefulset/orana") => self.roll_out()?,
            Some("port-forward service/orana 7710 &") => self.open_tunnel()?,
            Some("wait --for=condition=complete --timeout=10m job/orana-restore") => {
                self.roll_out()?;
                ensure!(self.members.is_empty(), "members run during the restore");
                let job = self.api.get(RELEASE, "job/orana-restore")?;
                let (container, arguments) = self.create_orana("orana-restore", &job["spec"]["template"])?;
                container.run(&arguments)?;
            }
            _ => {
                return Ok(Some(
                    command.replace("kubectl -n orana logs orana-0", "cat ../orana-0.log"),
                ));
            }
        }
        Ok(None)
    }
}
