//! The chart and the compose file in `deploy/`, used as their pages say.
//!
//! Podman runs the real image. Helm, kubectl, Compose and the control plane of Kubernetes are real too, and
//! `kubelet.rs` plays the parts that belong to a node.

mod api_server;
mod application_tests;
mod chart;
mod compose;
mod deployments;
mod kubelet;
mod nacos_image;
mod page;
mod podman;
mod port_tunnel;
mod probes;

use std::time::Duration;

use anyhow::{Context, Result};
use orana_tests::host::network;
use orana_tests::{TestScenario, run_scenario};
use serde_json::Value;

use self::api_server::ApiServer;
use self::kubelet::Kubelet;
use self::podman::Podman;

const TIMEOUT: Duration = Duration::from_secs(300);

/// Runs a scenario with a container engine in a private network, in which the default ports are free.
fn run_isolated(name: &str, test: impl FnOnce(&TestScenario, &Podman) -> Result<()>) -> Result<()> {
    if !network::is_isolated() {
        podman::build_image()?;
        return network::run_test_inside(&format!("ip addr add {}/32 dev lo", api_server::ADDRESS));
    }
    run_scenario(name, 0, |scenario| test(scenario, &Podman::start(scenario.dir())?));
    Ok(())
}

/// Like [`run_isolated`], in a Kubernetes cluster that runs the pods of the namespace `orana`.
fn run_in_kubernetes(name: &str, test: impl FnOnce(&ApiServer, &Kubelet<'_>) -> Result<()>) -> Result<()> {
    run_isolated(name, |scenario, podman| {
        let api = ApiServer::start(scenario.dir())?;
        let kubelet = Kubelet::new(&api.plane, podman, scenario.dir());
        kubelet.run_during(|| test(&api, &kubelet))
    })
}

fn text(value: &Value) -> Result<&str> {
    value.as_str().with_context(|| format!("`{value}` is no text"))
}

/// Kubernetes and Compose leave empty lists out.
fn list(value: &Value) -> &[Value] {
    value.as_array().map_or(&[], Vec::as_slice)
}

fn texts(value: &Value) -> Result<Vec<String>> {
    list(value).iter().map(|item| Ok(text(item)?.to_owned())).collect()
}
