//! A real control plane of Kubernetes with the controllers that the chart needs, and a reader's shell for it.

use std::fs;
use std::net::Ipv4Addr;
use std::path::Path;

use anyhow::Result;
use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use orana_tests::servers::kubernetes::ControlPlane;
use serde_json::{Value, json};

use super::page::ReaderShell;
use super::text;

const TOOLS: [(&str, &str); 2] = [("kubernetes-helm", "helm"), ("kubernetes-client", "kubectl")];

const CONTROLLERS: &str = "statefulset-controller,job-controller,disruption-controller,garbage-collector-controller,\
                           persistentvolumeclaim-protection-controller";

/// The address at which containers reach the test.
pub(super) const ADDRESS: Ipv4Addr = Ipv4Addr::new(10, 76, 0, 1);

pub(super) struct ApiServer {
    /// Has `helm` and `kubectl` for this server.
    pub(super) shell: ReaderShell,
    pub(super) plane: ControlPlane,
}

impl ApiServer {
    pub(super) fn start(directory: &Path) -> Result<ApiServer> {
        let shell = ReaderShell::new(directory, &TOOLS)?;
        let mut plane = ControlPlane::start(directory, ADDRESS)?;
        plane.start_controllers(CONTROLLERS)?;
        shell.run(&format!("export KUBECONFIG={}", plane.kubeconfig().display()))?;
        Ok(ApiServer { shell, plane })
    }

    /// Waits until all members of the chart are current and ready.
    pub(super) fn wait_for_rollout(&self) -> Result<()> {
        let command = "kubectl -n orana rollout status --timeout=5m statefulset/orana";
        self.shell.run(command).map(drop)
    }

    /// `object` is `KIND/NAME`, or `KIND` for a list.
    pub(super) fn get(&self, namespace: &str, object: &str) -> Result<Value> {
        let printed = self
            .shell
            .run(&format!("kubectl -n {namespace} get {object} -o json"))?;
        Ok(serde_json::from_str(&printed)?)
    }

    /// Returns the object as the server has admitted it. `options` are those of `kubectl create`.
    pub(super) fn create(&self, object: &Value, options: &str) -> Result<Value> {
        fs::write(self.shell.directory.join("object.json"), object.to_string())?;
        let printed = self
            .shell
            .run(&format!("kubectl create -f object.json -o json {options}"))?;
        Ok(serde_json::from_str(&printed)?)
    }

    /// The value of a selector with `name` and `key` of a Secret.
    pub(super) fn secret_value(&self, namespace: &str, selector: &Value) -> Result<String> {
        let secret = self.get(namespace, &format!("secret/{}", text(&selector["name"])?))?;
        let value = STANDARD.decode(text(&secret["data"][text(&selector["key"])?])?)?;
        Ok(String::from_utf8(value)?)
    }

    /// Makes the kind known. The schema of the Prometheus operator is not available, so any fields are accepted.
    pub(super) fn define_service_monitors(&self) -> Result<()> {
        let schema = json!({"openAPIV3Schema": {"type": "object", "x-kubernetes-preserve-unknown-fields": true}});
        let definition = json!({
            "apiVersion": "apiextensions.k8s.io/v1",
            "kind": "CustomResourceDefinition",
            "metadata": {"name": "servicemonitors.monitoring.coreos.com"},
            "spec": {
                "group": "monitoring.coreos.com",
                "scope": "Namespaced",
                "names": {"kind": "ServiceMonitor", "plural": "servicemonitors"},
                "versions": [{"name": "v1", "served": true, "storage": true, "schema": schema}],
            },
        });
        self.create(&definition, "").map(drop)
    }
}

/// Whether `labels` have each label of `selector`, which must not be empty.
pub(super) fn selects(selector: &Value, labels: &Value) -> bool {
    let wanted = selector.as_object().filter(|wanted| !wanted.is_empty());
    wanted.is_some_and(|wanted| wanted.iter().all(|(name, value)| labels[name] == *value))
}
