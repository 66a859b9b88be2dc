//! Opens the readiness gates of pods, so that a rolling update continues only when consumers can call the new pod.
//!
//! A pod asks for this by listing [`GATE_CONDITION`] in `spec.readinessGates`. Orana never sets a true condition back to false.

use std::collections::{BTreeMap, HashMap};
use std::sync::Arc;
use std::time::Duration;

use futures_util::StreamExt;
use orana_catalog::{Instance, Service, UnrestrictedView};
use orana_core::{Revision, Timestamp};
use orana_kernel::SystemCaller;
use orana_member::panic_policy::{Mutex, spawn_blocking};
use orana_member::wall_time;
use orana_state::pod::{GATE_FAILURE, Pod, PodApiFailure, PodPhase, comparable_name};
use orana_transport::{ApiError, ApiResult};
use serde_json::{Value, json};
use tokio::time::{Instant, sleep};

use crate::Kubernetes;
use crate::api::{PodApi, PodApiError};
use crate::object::PodObject;
use crate::record::MAX_CLOCK_SKEW;
use crate::sync::set_failure;
use crate::watch::in_time;

/// The `conditionType` of Orana's pod readiness gate.
pub const GATE_CONDITION: &str = "orana/serving";

const ROUND_INTERVAL: Duration = Duration::from_millis(500);
/// A Dubbo application registers its interfaces one by one. The gate waits until none has been added for this long.
const SETTLE_TIME: Duration = Duration::from_secs(1);
/// One stuck consumer must not stop a rolling update. This is twice the interval at which Eureka clients poll.
const MAX_CONSUMER_WAIT: Duration = Duration::from_mins(1);
/// A gate that stays closed for this long gets the reason as its message.
const EXPLANATION_DELAY: Duration = Duration::from_secs(10);
const MAX_CONCURRENT_PODS: usize = 16;

/// The pods whose containers are ready and whose gate is still closed, by UID.
#[derive(Default)]
pub(crate) struct ClosedGates(Mutex<BTreeMap<String, ClosedGate>>);

#[derive(Clone)]
struct ClosedGate {
    pod: Pod,
    hosts: Vec<String>,
    uses_host_network: bool,
    /// The resource version of the pod, and the message of the condition in it.
    version: String,
    message: String,
    since: Instant,
    serving: Option<ServingSince>,
}

/// Since when all instances of a pod have been serving.
#[derive(Clone, Copy)]
struct ServingSince {
    at: Instant,
    /// A list with this revision has them.
    revision: Revision,
    instances: usize,
}

#[derive(Debug, PartialEq)]
enum Verdict {
    Wait,
    /// Stays closed, with this message.
    Explain(String),
    /// Opens, with this message.
    Open(String),
}

/// Each instance is given by its service and its position there.
type FoundInstances = Vec<(Arc<Service>, usize)>;

impl ClosedGates {
    pub(crate) fn observe(&self, object: &PodObject, pod: &Pod) {
        let is_closed = object.has_readiness_gate(GATE_CONDITION) && !object.is_true(GATE_CONDITION);
        let mut gates = self.0.lock();
        let known = gates.remove(object.uid());
        if is_closed && pod.phase == PodPhase::Ready {
            let condition = object.condition(GATE_CONDITION);
            let gate = ClosedGate {
                pod: pod.clone(),
                hosts: object.addresses().map(|address| address.to_string()).collect(),
                uses_host_network: object.uses_host_network(),
                version: object.version().to_owned(),
                message: condition.map(|found| found.message.clone()).unwrap_or_default(),
                since: known.as_ref().map_or_else(Instant::now, |known| known.since),
                serving: known.and_then(|known| known.serving),
            };
            gates.insert(object.uid().to_owned(), gate);
        }
    }

    pub(crate) fn retain(&self, is_kept: impl Fn(&str) -> bool) {
        self.0.lock().retain(|uid, _| is_kept(uid));
    }

    fn set_serving(&self, uid: &str, serving: Option<ServingSince>) {
        if let Some(gate) = self.0.lock().get_mut(uid) {
            gate.serving = serving;
        }
    }
}

impl ClosedGate {
    fn owns(&self, view: &UnrestrictedView, instance: &Instance) -> bool {
        if !self.uses_host_network {
            let pod = view.records().pod_of(instance);
            return pod.is_some_and(|pod| pod.identity.uid == self.pod.identity.uid);
        }
        // Such a pod has no record, and shares its address with everything else on its node.
        let is_recent = instance.primary().changed_at >= self.pod.since - MAX_CLOCK_SKEW;
        let is_named = self.pod.names.contains(&comparable_name(instance.application()));
        is_recent && is_named && !instance.is_persistent() && !instance.is_remote()
    }

    /// Applies only to the version that was judged. A later one may have restarted, or may have a true condition already.
    fn patch(&self, is_open: bool, message: &str, now: Timestamp) -> Value {
        let time = chrono::DateTime::from_timestamp(now.as_secs(), 0).unwrap_or_default();
        let metadata = json!({"uid": self.pod.identity.uid, "resourceVersion": self.version});
        let condition = json!({
            "type": GATE_CONDITION,
            "status": if is_open { "True" } else { "False" },
            "reason": if is_open { "Serving" } else { "NotServing" },
            "message": message,
            "lastTransitionTime": time.format("%Y-%m-%dT%H:%M:%SZ").to_string(),
        });
        json!({"metadata": metadata, "status": {"conditions": [condition]}})
    }
}

/// The instances of each gate's pod, in the order of the gates. Visits all instances once.
fn find_instances(view: &UnrestrictedView, gates: &[ClosedGate]) -> Vec<FoundInstances> {
    let mut by_host: HashMap<&str, Vec<usize>> = HashMap::new();
    for (number, gate) in gates.iter().enumerate() {
        for host in &gate.hosts {
            by_host.entry(host).or_default().push(number);
        }
    }
    let mut found = vec![Vec::new(); gates.len()];
    for service in view.services() {
        for (position, instance) in service.instances.iter().enumerate() {
            let at_host = by_host.get(&*instance.address.host).into_iter().flatten();
            for number in at_host.filter(|number| gates[**number].owns(view, instance)) {
                found[*number].push((service.clone(), position));
            }
        }
    }
    found
}

/// Why the gate of a pod with these instances stays closed; `None` if they are all serving.
fn obstacle(instances: &[(&Arc<Service>, &Instance)], now: Timestamp) -> Option<String> {
    if instances.is_empty() {
        let message = "No ephemeral instance has registered from this pod. The application must register the pod's IP address. \
                       With hostNetwork, a proxy or NAT, set the label app.kubernetes.io/name to its name.";
        return Some(message.to_owned());
    }
    let (service, instance) = instances.iter().find(|(_, instance)| !instance.is_serving())?;
    Some(format!(
        "{} is not serving: {}.",
        service.id.short_name(),
        instance.health(now)
    ))
}

/// For a pod whose instances have been serving for `serving_time`. `behind` is `None` if not all consumers are known.
fn judge_consumers(behind: Option<usize>, serving_time: Duration) -> Verdict {
    match behind {
        _ if serving_time < SETTLE_TIME => Verdict::Wait,
        Some(0) => Verdict::Open("The pod is serving, and its consumers have the new list.".to_owned()),
        _ if serving_time < MAX_CONSUMER_WAIT => Verdict::Wait,
        _ => Verdict::Open("The pod is serving, but not all consumers have confirmed the new list.".to_owned()),
    }
}

impl Kubernetes {
    /// Runs until it is dropped.
    pub(crate) async fn open_gates(self: Arc<Self>, system: SystemCaller) {
        let Some(api) = &self.api else { return };
        loop {
            sleep(ROUND_INTERVAL).await;
            if self.kernel.members().is_in_charge()
                && let Err(error) = self.review_gates(api.as_ref(), &system).await
            {
                tracing::debug!(%error, "cannot review the readiness gates of pods; retrying");
            }
        }
    }

    async fn review_gates(&self, api: &dyn PodApi, system: &SystemCaller) -> ApiResult<()> {
        let gates = Vec::from_iter(self.gates.0.lock().values().cloned());
        if gates.is_empty() {
            return set_failure(system, GATE_FAILURE, None).await.map(drop);
        }
        let view = system.view().await?;
        let revision = view.revision;
        let search = spawn_blocking(move || Vec::from_iter(find_instances(&view, &gates).into_iter().zip(gates)));
        let found = search
            .await
            .map_err(|_| ApiError::unavailable("the server is stopping"))?;
        let reviews = futures_util::stream::iter(found)
            .map(async |(instances, gate)| self.review_gate(api, &gate, &instances, revision).await);
        let outcomes: Vec<_> = reviews.buffer_unordered(MAX_CONCURRENT_PODS).collect().await;
        let mut patches = outcomes.into_iter().flatten().peekable();
        if patches.peek().is_none() {
            return Ok(());
        }
        let error = patches
            .filter_map(Result::err)
            .find(|error| *error != PodApiError::Outdated);
        let failure = error.map(|error| PodApiFailure {
            since: wall_time(),
            reason: error.to_string(),
        });
        set_failure(system, GATE_FAILURE, failure).await.map(drop)
    }

    /// Returns the outcome of the patch, if the condition has to change.
    async fn review_gate(
        &self,
        api: &dyn PodApi,
        gate: &ClosedGate,
        found: &FoundInstances,
        revision: Revision,
    ) -> Option<Result<(), PodApiError>> {
        let (is_open, message) = match self.judge(gate, found, revision).await {
            Verdict::Open(message) => (true, message),
            Verdict::Explain(message) if message != gate.message => (false, message),
            Verdict::Explain(_) | Verdict::Wait => return None,
        };
        let patch = gate.patch(is_open, &message, wall_time());
        let outcome = in_time(api.patch_status(gate.pod.identity.name.clone(), patch)).await;
        if is_open && outcome.is_ok() {
            self.gates.retain(|uid| uid != gate.pod.identity.uid);
        }
        Some(outcome)
    }

    async fn judge(&self, gate: &ClosedGate, found: &FoundInstances, revision: Revision) -> Verdict {
        let uid = &gate.pod.identity.uid;
        let instances = Vec::from_iter(found.iter().map(|(service, at)| (service, &service.instances[*at])));
        if let Some(message) = obstacle(&instances, wall_time()) {
            self.gates.set_serving(uid, None);
            let is_overdue = gate.since.elapsed() >= EXPLANATION_DELAY;
            return if is_overdue {
                Verdict::Explain(message)
            } else {
                Verdict::Wait
            };
        }
        let unchanged = gate.serving.filter(|serving| serving.instances == instances.len());
        let serving = unchanged.unwrap_or(ServingSince {
            at: Instant::now(),
            revision,
            instances: instances.len(),
        });
        self.gates.set_serving(uid, Some(serving));
        let consumers = self.deployments.consumer_progress(&instances, serving.revision).await;
        let is_complete = !consumers.has_missing_clients && consumers.unresponsive_members.is_empty();
        let behind = is_complete.then_some(consumers.total - consumers.notified);
        judge_consumers(behind, serving.at.elapsed())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_wait_for_consumers_is_bounded() {
        for (behind, millis, is_open) in [
            (Some(0), 999, false),
            (Some(0), 1_000, true),
            (Some(1), 59_999, false),
            (None, 59_999, false),
            (Some(1), 60_000, true),
            (None, 60_000, true),
        ] {
            let verdict = judge_consumers(behind, Duration::from_millis(millis));
            assert_eq!(matches!(verdict, Verdict::Open(_)), is_open, "{behind:?} {millis}");
        }
    }
}
