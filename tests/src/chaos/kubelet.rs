//! Plays the scheduler and the kubelet for the pods of applications. It acts only on what their manifests say: the readiness
//! probe, the readiness gates and the `preStop` sleep.

use std::collections::BTreeSet;
use std::net::SocketAddrV4;
use std::process::Command;
use std::sync::Mutex;
use std::sync::atomic::{AtomicBool, Ordering};
use std::thread;
use std::time::Duration;

use anyhow::{Context, Result};
use serde_json::{Value, json};

use super::applications::{Application, Launcher};
use crate::servers::kubernetes::ControlPlane;

pub(super) const PODS: &str = "/api/v1/namespaces/default/pods";
const NODE: &str = "node-1";
const SYNC_INTERVAL: Duration = Duration::from_millis(500);
const STOP_TIMEOUT: Duration = Duration::from_secs(120);

/// What the test knows about the images.
pub(super) trait Images: Sync {
    fn start(&self, image: &str) -> Result<Application>;
    /// The number of the container port named `http`.
    fn http_port(&self, image: &str, registered: SocketAddrV4) -> u16;
}

pub(super) struct Kubelet<'k> {
    plane: &'k ControlPlane,
    launcher: &'k Launcher<'k>,
    images: &'k dyn Images,
    /// Held while a process starts, so that it gets the address that its pod shows.
    starting: Mutex<()>,
    is_stopping: AtomicBool,
}

fn list(value: &Value) -> &[Value] {
    value.as_array().map_or(&[], Vec::as_slice)
}

fn is_true(pod: &Value, condition: &Value) -> bool {
    let mut conditions = list(&pod["status"]["conditions"]).iter();
    conditions.any(|one| one["type"] == *condition && one["status"] == "True")
}

impl<'k> Kubelet<'k> {
    pub(super) fn new(plane: &'k ControlPlane, launcher: &'k Launcher<'k>, images: &'k dyn Images) -> Kubelet<'k> {
        Kubelet {
            plane,
            launcher,
            images,
            starting: Mutex::default(),
            is_stopping: AtomicBool::new(false),
        }
    }

    /// Runs pods until `test` has returned, and then kills their processes.
    pub(super) fn run_during(&self, test: impl FnOnce() -> Result<()>) -> Result<()> {
        thread::scope(|scope| {
            let pods = scope.spawn(|| self.run_pods());
            let outcome = test();
            self.is_stopping.store(true, Ordering::Relaxed);
            pods.join().ok().context("the kubelet has panicked")?.and(outcome)
        })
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
                // Pods keep running while the API server is down.
                let pods = self.plane.request("GET", PODS, &Value::Null).unwrap_or_default();
                for pod in list(&pods["items"]).to_vec() {
                    if known.insert(pod["metadata"]["uid"].to_string()) {
                        workers.push(scope.spawn(move || self.run_pod(&pod)));
                    }
                }
            }
            workers
                .into_iter()
                .try_for_each(|worker| worker.join().ok().context("a pod's thread has panicked")?)
        })
    }

    fn run_pod(&self, created: &Value) -> Result<()> {
        let name = created["metadata"]["name"].as_str().context("a name")?;
        let (path, container) = (format!("{PODS}/{name}"), &created["spec"]["containers"][0]);
        let image = container["image"].as_str().context("an image")?;
        let set_status = |status| {
            self.plane
                .request("PATCH", &format!("{path}/status"), &json!({"status": status}))
        };
        let mut application = {
            let _turn = self.starting.lock();
            let binding = json!({"metadata": {"name": name}, "target": {"name": NODE}});
            // A pod without a node can be deleted at any time.
            if self
                .plane
                .request("POST", &format!("{path}/binding"), &binding)
                .is_err()
            {
                return Ok(());
            }
            let ip = self.launcher.next_address().ip().to_string();
            set_status(json!({"phase": "Running", "podIP": ip, "podIPs": [{"ip": ip}]}))?;
            self.images.start(image)?
        };
        let probe_path = container["readinessProbe"]["httpGet"]["path"]
            .as_str()
            .context("a probe")?;
        let port = self.images.http_port(image, application.address);
        let probe = format!("http://{}:{port}{probe_path}", application.address.ip());
        let mut reported = (false, false);
        while self.pause() {
            // After a forced deletion, the process keeps running, as it does on a node that never learns of it.
            let Ok(pod) = self.plane.request("GET", &path, &Value::Null) else {
                continue;
            };
            if pod["metadata"]["deletionTimestamp"].is_string() && pod["metadata"]["deletionGracePeriodSeconds"] != 0 {
                let sleep = container["lifecycle"]["preStop"]["sleep"]["seconds"].as_u64();
                thread::sleep(Duration::from_secs(sleep.unwrap_or_default()));
                application.process.process().terminate(STOP_TIMEOUT)?;
                return self
                    .plane
                    .request("DELETE", &path, &json!({"gracePeriodSeconds": 0}))
                    .map(drop);
            }
            let mut curl = Command::new("curl");
            let passes = reported.0 || curl.args(["-fs", "-m", "5", &probe]).output()?.status.success();
            let mut gates = list(&pod["spec"]["readinessGates"]).iter();
            let is_ready = passes && gates.all(|gate| is_true(&pod, &gate["conditionType"]));
            let condition = |kind, is_true| json!({"type": kind, "status": if is_true { "True" } else { "False" }});
            let conditions =
                json!({"conditions": [condition("ContainersReady", passes), condition("Ready", is_ready)]});
            if reported != (passes, is_ready) && set_status(conditions).is_ok() {
                reported = (passes, is_ready);
            }
        }
        Ok(())
    }
}
