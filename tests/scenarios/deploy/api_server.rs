//! A real API server of Kubernetes with its etcd. It stores and checks objects, and runs nothing.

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

/// The address of the test on the bridge of the containers.
pub(super) const ADDRESS: Ipv4Addr = Ipv4Addr::new(10, 77, 0, 1);

pub(super) struct ApiServer {
    /// Has `helm` and `kubectl` for this server.
    pub(super) shell: ReaderShell,
    pub(super) plane: ControlPlane,
}

impl ApiServer {
    pub(super) fn start(directory: &Path) -> Result<ApiServer> {
        let shell = ReaderShell::new(directory, &TOOLS)?;
        let plane = ControlPlane::start(directory, ADDRESS)?;
        shell.run(&format!("export KUBECONFIG={}", plane.kubeconfig().display()))?;
        Ok(ApiServer { shell, plane })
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
