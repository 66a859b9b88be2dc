//! The API server of a Kubernetes world. Its watches deliver events late, repeat them, break, and lose them to compaction.

use std::cell::RefCell;
use std::time::Duration;

use futures_util::{StreamExt, stream};
use orana_core::BoxFuture;
use orana_kubernetes::{GATE_CONDITION, PodApi, PodApiError, PodEvent, PodEvents, PodObject, PodPage};
use serde_json::{Value, json};
use tokio::time::sleep;

use crate::model::Time;
use crate::model::history::with_history;
use crate::model::names::{Service, Topic};
use crate::model::pods::{PodCluster, Stage};
use crate::os::clock::{EPOCH, now};
use crate::os::random::{millis, one_in, random};
use crate::timeline::{incident, note};

/// How late a watch can deliver an event.
pub(crate) const MAX_EVENT_DELAY: Duration = Duration::from_millis(1_500);
pub(crate) const TOPIC: Topic = Topic::Service(Service::Shop);
const POLL_INTERVAL: Duration = Duration::from_millis(50);
const PAGE_SIZE: usize = 2;

pub(crate) struct ApiServer;

/// One change of a pod. Its resource version is its position in [`EVENTS`] plus one.
#[derive(Clone)]
struct Event {
    at: Time,
    uid: usize,
    object: PodObject,
    is_deletion: bool,
}

thread_local! {
    static EVENTS: RefCell<Vec<Event>> = RefCell::default();
}

pub(crate) fn with_pods<T>(access: impl FnOnce(&mut PodCluster) -> T) -> T {
    with_history(|history| access(history.pods.get_or_insert_default()))
}

/// Publishes the present state of a pod.
pub(crate) fn publish(index: usize) {
    let version = EVENTS.with_borrow(Vec::len) + 1;
    let event = with_pods(|cluster| {
        cluster.pods[index].version = version;
        let pod = &cluster.pods[index];
        let (_, stage) = pod.stage_at(now()).expect("the pod exists");
        let start_of = |index: usize| {
            let seconds = (EPOCH + cluster.pods[index].stages[0].0).as_secs() as i64;
            chrono::DateTime::from_timestamp(seconds, 0)
                .expect("a valid time")
                .to_rfc3339()
        };
        // The kubelet can clear the address of a pod before the pod is deleted.
        let has_address = stage != Stage::Rebooted && (stage != Stage::Deleted || one_in(2));
        let condition = |kind, is_true| json!({"type": kind, "status": if is_true { "True" } else { "False" }});
        let object = json!({
            "metadata": {
                "uid": pod.uid.to_string(),
                "namespace": "default",
                "name": format!("pod-{}", pod.uid),
                "resourceVersion": version.to_string(),
                "labels": {"app": if pod.is_provider { "shop" } else { "report" }},
                "deletionTimestamp": (stage == Stage::Terminating).then_some("soon"),
            },
            "spec": {"readinessGates": Vec::from_iter(pod.is_provider.then(|| json!({"conditionType": GATE_CONDITION})))},
            "status": {
                "phase": "Running",
                "startTime": start_of(pod.uid),
                "containerStatuses": [{"state": {"running": {"startedAt": start_of(index)}}}],
                "podIPs": Vec::from_iter(has_address.then(|| json!({"ip": pod.host.to_string()}))),
                "conditions": [
                    condition("ContainersReady", matches!(stage, Stage::Ready | Stage::Terminating)),
                    condition(GATE_CONDITION, pod.gate_opened.is_some()),
                ],
            },
        });
        Event {
            at: now(),
            uid: pod.uid,
            object: serde_json::from_value(object).expect("a valid pod"),
            is_deletion: stage == Stage::Deleted,
        }
    });
    EVENTS.with_borrow_mut(|events| events.push(event));
}

fn is_down() -> bool {
    with_pods(|cluster| cluster.outages.iter().any(|outage| outage.contains(&now())))
}

/// During an outage, a request is refused or gets no response.
async fn connect() -> Result<(), PodApiError> {
    sleep(millis(1..50)).await;
    if !is_down() {
        return Ok(());
    }
    if one_in(4) {
        std::future::pending::<()>().await;
    }
    Err(PodApiError::Failed("connection refused".to_owned()))
}

/// The events from the position `next` on, until the server ends the watch.
fn deliver(next: usize, end: Time) -> PodEvents {
    let delay = millis(0..MAX_EVENT_DELAY.as_millis() as u64);
    let events = stream::unfold(next, move |next| async move {
        loop {
            if is_down() {
                return Some((Err(PodApiError::Failed("connection reset".to_owned())), next));
            }
            let due = EVENTS.with_borrow(|events| events.get(next).filter(|event| event.at + delay <= now()).cloned());
            match due {
                Some(event) if event.is_deletion => return Some((Ok(PodEvent::Deleted(event.object)), next + 1)),
                Some(event) => return Some((Ok(PodEvent::Changed(event.object)), next + 1)),
                None if now() >= end => return None,
                None => sleep(POLL_INTERVAL).await,
            }
        }
    });
    events.boxed()
}

impl PodApi for ApiServer {
    /// The token has the resource version of the list and the position in it.
    fn list(&self, token: Option<String>) -> BoxFuture<'_, Result<PodPage, PodApiError>> {
        Box::pin(async move {
            connect().await?;
            let events = EVENTS.with_borrow(Clone::clone);
            let (version, start) = token.map_or((events.len(), 0), |token| {
                serde_json::from_str(&token).expect("a token")
            });
            let latest =
                std::collections::BTreeMap::from_iter(events[..version].iter().map(|event| (event.uid, event)));
            let existing = Vec::from_iter(latest.into_values().filter(|event| !event.is_deletion));
            let end = existing.len().min(start + PAGE_SIZE);
            Ok(PodPage {
                pods: existing[start..end].iter().map(|event| event.object.clone()).collect(),
                version: version.to_string(),
                next: (end < existing.len()).then(|| json!([version, end]).to_string()),
            })
        })
    }

    fn watch(&self, version: String, duration: Duration) -> BoxFuture<'_, Result<PodEvents, PodApiError>> {
        Box::pin(async move {
            connect().await?;
            let next: usize = version.parse().expect("a version");
            if next < EVENTS.with_borrow(Vec::len) && one_in(2) {
                note(TOPIC, "the API server has compacted the events of a watch".to_owned());
                return Ok(stream::iter([Err(PodApiError::Outdated)]).boxed());
            }
            let repeated = if one_in(3) { random(0..8) as usize } else { 0 };
            Ok(deliver(next.saturating_sub(repeated), now() + duration))
        })
    }

    fn patch_status(&self, _: String, patch: Value) -> BoxFuture<'_, Result<(), PodApiError>> {
        Box::pin(async move {
            connect().await?;
            let uid: usize = patch["metadata"]["uid"]
                .as_str()
                .and_then(|uid| uid.parse().ok())
                .expect("a UID");
            let index = with_pods(|cluster| cluster.pods.iter().rposition(|pod| pod.uid == uid)).expect("a pod");
            let (stage, version, was_open) = with_pods(|cluster| {
                let pod = &cluster.pods[index];
                (pod.stage_at(now()), pod.version.to_string(), pod.gate_opened.is_some())
            });
            let expected_version = patch["metadata"]["resourceVersion"].as_str();
            if matches!(stage, Some((_, Stage::Deleted))) || expected_version.is_some_and(|one| one != version) {
                return Err(PodApiError::Outdated);
            }
            if patch["status"]["conditions"][0]["status"] == "True" {
                note(TOPIC, format!("the gate of pod {index} opens"));
                with_pods(|cluster| _ = cluster.pods[index].gate_opened.get_or_insert(now()));
                publish(index);
            } else if was_open {
                let report = incident(TOPIC, format!("the gate of pod {index} closes again"));
                with_history(|history| history.false_reports.push(report));
            }
            Ok(())
        })
    }
}
