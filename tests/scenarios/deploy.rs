//! The chart and the compose file in `deploy/`, used as their pages say.
//!
//! Helm, kubectl, Compose and the API server of Kubernetes are real. None of them runs a container, so `kubelet.rs`
//! and `compose.rs` start real servers from what they have rendered, with the isolation of `container.rs`.

mod api_server;
mod chart;
mod compose;
mod container;
mod deployments;
mod kubelet;
mod nacos_image;
mod page;
mod probes;

use std::time::Duration;

use anyhow::{Context, Result};
use orana_tests::host::network;
use orana_tests::{TestScenario, run_scenario};
use serde_json::Value;

const TIMEOUT: Duration = Duration::from_secs(300);

/// Runs a scenario in a private network, in which the default ports are free.
fn run_isolated(name: &str, test: impl FnOnce(&TestScenario) -> Result<()>) -> Result<()> {
    if !network::is_isolated() {
        return network::run_test_inside(container::BRIDGE);
    }
    run_scenario(name, 0, test);
    Ok(())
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
