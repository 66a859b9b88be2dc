//! What an operator should know about the API server and about the manifests of workloads.

use std::sync::Arc;
use std::time::Duration;

use orana_access::{Caller, ProtocolKind};
use orana_api::findings::{Finding, ReportedFinding};
use orana_catalog::{Records, Service, Subscriber};
use orana_deployments::{ApplyTimes, EUREKA_POLL_TIME};
use orana_state::pod::{GATE_FAILURE, WATCH_FAILURE};

/// The time in which Orana learns of a deletion and pushes the new list, even if a new leader has to be elected first.
const PUSH_TIME: Duration = Duration::from_secs(5);
/// What the suggested grace period leaves for the shutdown after the sleep. It is the default grace period of Kubernetes.
const SHUTDOWN_TIME: Duration = Duration::from_secs(30);

/// The failing requests to the API server. Only a caller that sees everything gets the errors, which name addresses and pods.
pub fn api_problems(records: &Records, caller: &Caller) -> Vec<ReportedFinding> {
    let describe = |key, finding: fn(Option<String>) -> Finding| {
        let failure = records.pod_api_failure(key)?;
        Some(ReportedFinding {
            at: Some(failure.since),
            ..finding(caller.sees_everything().then_some(failure.reason)).into()
        })
    };
    let of_watch = describe(WATCH_FAILURE, |reason| Finding::PodWatchFailing { reason });
    let of_gates = || describe(GATE_FAILURE, |reason| Finding::PodGateFailing { reason });
    Vec::from_iter(of_watch.or_else(of_gates))
}

/// Reports a workload whose pods get SIGTERM while the consumers of this service may still call them. The newest instance has
/// the current manifest, so only its pod is read.
pub fn short_sleep(
    records: &Records,
    service: &Service,
    subscribers: &[Arc<Subscriber>],
    apply_times: ApplyTimes,
) -> Option<Finding> {
    let mut consumers = subscribers
        .iter()
        .filter(|one| one.subscribes_to(&service.id))
        .peekable();
    if !records.has_pods() || consumers.peek().is_none() {
        return None;
    }
    let local = service.instances.iter().filter(|instance| !instance.is_remote());
    let newest = local.max_by_key(|instance| instance.primary().registered_at)?;
    let pod = records.pod_of(newest)?;
    let pre_stop = pod.pre_stop?;
    let mut needed = PUSH_TIME + apply_times.of(service, newest);
    if newest.may_be_in_eureka_lists() && consumers.any(|one| one.protocol == ProtocolKind::Eureka) {
        needed += EUREKA_POLL_TIME;
    }
    let needed_seconds = needed.as_secs_f64().ceil() as u64;
    (pre_stop.sleep < needed).then(|| Finding::ShortPreStopSleep {
        service: service.id.to_string(),
        workload: Some(pod.identity.workload)
            .filter(|name| !name.is_empty())
            .unwrap_or(pod.identity.name),
        container: pre_stop.container,
        seconds: pre_stop.sleep.as_secs(),
        needed_seconds,
        grace_seconds: needed_seconds + SHUTDOWN_TIME.as_secs(),
    })
}
