//! The Deployment controller of Kubernetes rolls Spring Cloud Alibaba and Dubbo applications that start slowly, in the
//! reference deployment and under calls without retries.

use std::fs;
use std::net::SocketAddrV4;
use std::time::Duration;

use anyhow::{Context, Result, ensure};
use serde_json::{Value, json};

use super::applications::{Application, DIVIDER_HTTP_PORT, FaultFiles, Launcher};
use super::cluster::{OPERATOR, PROXY, ReferenceCluster};
use super::kubelet::{Images, Kubelet, PODS};
use super::plan::Stack;
use super::releases::{count_calls, has_failures};
use crate::TestScenario;
use crate::scenario::eventually;
use crate::servers::kubernetes::ControlPlane;

const CONFIG: &str = "alibaba.yaml";
const SPRING: &str = "spring";
const DUBBO: &str = "dubbo";
const DEPLOYMENTS: &str = "/apis/apps/v1/namespaces/default/deployments";
const START_TIME: Duration = Duration::from_secs(10);
/// What Orana asks for if consumers need five seconds to use a list.
const SLEEP_SECONDS: u64 = 10;
const TIMEOUT: Duration = Duration::from_secs(300);

struct Shop<'s> {
    cluster: ReferenceCluster,
    plane: ControlPlane,
    launcher: Launcher<'s>,
    files: FaultFiles,
}

impl Images for Shop<'_> {
    fn start(&self, image: &str) -> Result<Application> {
        match image {
            SPRING => self.launcher.start_slow_provider(CONFIG, START_TIME, &self.files),
            _ => self.launcher.start_slow_divider(DUBBO, CONFIG, START_TIME, &self.files),
        }
    }

    fn http_port(&self, image: &str, registered: SocketAddrV4) -> u16 {
        if image == SPRING {
            registered.port()
        } else {
            DIVIDER_HTTP_PORT
        }
    }
}

/// A Deployment with a readiness probe and the sleep.
fn deployment(name: &str) -> Value {
    let container = json!({
        "name": "application",
        "image": name,
        "readinessProbe": {"httpGet": {"path": "/actuator/health/readiness", "port": "http"}},
        "lifecycle": {"preStop": {"sleep": {"seconds": SLEEP_SECONDS}}},
    });
    let labels = json!({"deployment": name});
    json!({
        "metadata": {"name": name},
        "spec": {
            "selector": {"matchLabels": labels},
            "template": {"metadata": {"labels": labels}, "spec": {"containers": [container]}},
        },
    })
}

/// Polls slowly, because each attempt starts processes.
fn wait_until<T>(mut attempt: impl FnMut() -> Result<T>) -> Result<T> {
    eventually(TIMEOUT, || {
        attempt().inspect_err(|_| std::thread::sleep(Duration::from_secs(1)))
    })
}

impl Shop<'_> {
    fn run(&self, command: &str) -> Result<String> {
        self.cluster.cli.run(PROXY, &Vec::from_iter(command.split(' ')), "")
    }

    fn pods(&self) -> Result<Vec<Value>> {
        let list = self.plane.request("GET", PODS, &Value::Null)?;
        list["items"].as_array().cloned().context("no items")
    }

    fn patch_deployments(&self, spec: &Value) -> Result<()> {
        for name in [SPRING, DUBBO] {
            self.plane
                .request("PATCH", &format!("{DEPLOYMENTS}/{name}"), &json!({"spec": spec}))?;
        }
        Ok(())
    }

    /// Waits until both Deployments are complete, and their old pods are gone.
    fn wait_for_rollouts(&self, replicas: usize) -> Result<()> {
        wait_until(|| {
            for name in [SPRING, DUBBO] {
                let found = self
                    .plane
                    .request("GET", &format!("{DEPLOYMENTS}/{name}"), &Value::Null)?;
                let status = &found["status"];
                let counts = ["replicas", "updatedReplicas", "availableReplicas"].map(|field| &status[field]);
                let is_current = status["observedGeneration"] == found["metadata"]["generation"];
                ensure!(
                    is_current && counts.iter().all(|count| **count == replicas),
                    "{name}: {status}"
                );
            }
            ensure!(self.pods()?.len() == 2 * replicas, "old pods are still terminating");
            Ok(())
        })
    }

    /// Gives the members the permissions that the chart asks for, and restarts them one by one.
    fn follow_pods(&self, scenario: &TestScenario) -> Result<()> {
        let values = "image=orana,kubernetes.followPods=true,kubernetes.readinessGate=true";
        self.plane.run(&format!(
            "helm install orana deploy/helm/orana -n orana --create-namespace --set {values}"
        ))?;
        let token = self.plane.run("kubectl -n orana create token orana")?;
        let kubeconfig = scenario.dir().join("orana-kubeconfig.json");
        self.plane.write_kubeconfig(&kubeconfig, token.trim())?;
        for member in &self.cluster.members {
            member.add_setting(&format!("kubernetes = {:?}", kubeconfig.display().to_string()))?;
            member.daemon.terminate()?;
            member.daemon.start()?;
            self.cluster.cli.wait_for_status(member.address, "writable")?;
        }
        wait_until(|| {
            let instances = self.run("instance list -o wide")?;
            ensure!(
                instances.contains("default/spring-") && instances.contains("default/dubbo-"),
                "{instances}"
            );
            Ok(())
        })
    }

    /// Kills the leader as soon as the first old pod is terminating.
    fn kill_leader_during_rollout(&self) -> Result<()> {
        let leader = &self.cluster.members[self.cluster.leader()?];
        eventually(TIMEOUT, || {
            std::thread::sleep(Duration::from_millis(200));
            let is_terminating =
                |pod: &Value| pod["metadata"]["deletionTimestamp"].is_string() && pod["status"]["podIP"].is_string();
            self.pods()?
                .iter()
                .any(is_terminating)
                .then_some(())
                .context("no pod is terminating")
        })?;
        leader.daemon.kill()?;
        std::thread::sleep(Duration::from_secs(SLEEP_SECONDS));
        leader.daemon.start()
    }

    /// The state of each instance at a host.
    fn states_at(&self, host: &str) -> Result<Vec<Value>> {
        let instances = self.cluster.cli.json(PROXY, &["instance", "list"])?;
        let instances = instances.as_array().context("no list")?.iter();
        let at_host = instances.filter(|one| {
            one["address"]
                .as_str()
                .is_some_and(|at| at.starts_with(&format!("{host}:")))
        });
        Ok(at_host.map(|one| one["state"].clone()).collect())
    }

    fn check_forced_deletion_and_api_outage(&self) -> Result<()> {
        let pods = self.pods()?;
        let host_of = |pod: &Value| pod["status"]["podIP"].as_str().unwrap_or_default().to_owned();
        let (victim, others) = pods.split_last().context("no pod")?;
        let name = victim["metadata"]["name"].as_str().context("a name")?;
        let found = self.cluster.cli.json(PROXY, &["resource", "list", name])?.to_string();
        ensure!(found.contains(&host_of(victim)), "{found}");

        self.plane
            .request("DELETE", &format!("{PODS}/{name}"), &json!({"gracePeriodSeconds": 0}))?;
        let is_hidden = || {
            let states = self.states_at(&host_of(victim))?;
            ensure!(states == ["terminating"], "the process still renews, and is {states:?}");
            Ok(())
        };
        eventually(Duration::from_secs(SLEEP_SECONDS), is_hidden)?;
        self.wait_for_rollouts(2)?;

        self.plane.kill_api_server()?;
        wait_until(|| {
            let problems = self.run("problem list -o json")?;
            ensure!(
                problems.contains("pod_watch_failing") && !problems.contains("short_pre_stop"),
                "{problems}"
            );
            Ok(())
        })?;
        for pod in others {
            let states = self.states_at(&host_of(pod))?;
            let is_serving = |state: &Value| state == "up" || state == "starting";
            ensure!(!states.is_empty() && states.iter().all(is_serving), "{states:?}");
        }
        is_hidden()
    }
}

/// Rolls both applications without the feature, and then with it while Orana's leader is killed. The process must be in a
/// [private network](crate::host::network), and [`build_release_programs`](super::build_release_programs) must have run.
///
/// # Errors
/// If no call fails without the feature, or any call fails with it.
pub fn roll(scenario: &TestScenario) -> Result<()> {
    let cluster = ReferenceCluster::start(scenario.dir())?;
    let mut plane = ControlPlane::start(scenario.dir(), OPERATOR)?;
    plane.start_controllers("deployment-controller,replicaset-controller")?;
    cluster
        .cli
        .run(PROXY, &["config", "put", CONFIG, "--file", "-"], "pool:\n  size: 50\n")?;
    let shop = Shop {
        launcher: Launcher::new(scenario, &cluster.cli)?,
        files: FaultFiles {
            outage: scenario.dir().join("outage"),
            failures: scenario.dir().join("failures"),
        },
        cluster,
        plane,
    };
    fs::write(&shop.files.failures, "0")?;
    for name in [SPRING, DUBBO] {
        shop.plane.request("POST", DEPLOYMENTS, &deployment(name))?;
    }
    Kubelet::new(&shop.plane, &shop.launcher, &shop).run_during(|| {
        shop.wait_for_rollouts(1)?;
        let mut consumers = [
            shop.launcher.start_consumer(Stack::Alibaba)?,
            shop.launcher.start_divider("consumer", CONFIG, &shop.files)?,
        ];
        let mut expect_calls = |step: &str, must_fail: bool| {
            for consumer in &mut consumers {
                let calls = count_calls(consumer)?;
                eprintln!("{step}: {}: {calls}", consumer.process.name());
                ensure!(
                    has_failures(&calls) == must_fail && !calls.contains("ok=0"),
                    "{step}: {calls}"
                );
                if !must_fail {
                    continue;
                }
                // A call to a pod that is gone takes long to fail, and must not count for the next step.
                wait_until(|| {
                    std::thread::sleep(Duration::from_secs(1));
                    let calls = count_calls(consumer)?;
                    ensure!(!has_failures(&calls) && !calls.contains("ok=0"), "{step}: {calls}");
                    Ok(())
                })?;
            }
            Ok(())
        };

        shop.patch_deployments(&json!({"template": {"metadata": {"annotations": {"release": "2"}}}}))?;
        shop.wait_for_rollouts(1)?;
        expect_calls("without the feature", true)?;

        shop.follow_pods(scenario)?;
        let gates = json!([{"conditionType": "orana/serving"}]);
        shop.patch_deployments(&json!({"template": {"spec": {"readinessGates": gates}}, "replicas": 2}))?;
        shop.kill_leader_during_rollout()?;
        shop.wait_for_rollouts(2)?;
        expect_calls("with the feature", false)?;

        shop.check_forced_deletion_and_api_outage()?;
        expect_calls("after a forced deletion and without the API server", false)
    })
}
