//! The readiness gate. The state puts new processes on hold (`orana_state::gate`). This module manages the policies,
//! `opener.rs` releases the instances, and `readiness.rs` tells a deployment when it can go on.

mod opener;
mod readiness;

pub use readiness::{ConsumerProgress, EUREKA_POLL_TIME};

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use orana_access::Caller;
use orana_api::gates::{DeleteGate, Gate, GateList, GateSettings, HeldInstance, ListGates, SetGate};
use orana_api::probes::PolicyResult;
use orana_api::{TimeSpan, Written, message};
use orana_catalog::{FeatureRecord, Records, View};
use orana_core::audit::AuditEvent;
use orana_kernel::health_endpoint::{ProbeKind, sees_policy};
use orana_kernel::lookup::may_read_details;
use orana_state::audit::AuditNote;
use orana_state::gate::{DEFAULT_MIN_SERVING_PERCENT, GatePolicy, HoldReason};
use orana_state::{Area, Record};
use orana_transport::{ApiError, ApiResult};
use serde::{Deserialize, Serialize};

use crate::Deployments;
use crate::policy_subject::PolicySubject;

const DEFAULT_DELAY: Duration = Duration::from_secs(30);
const DEFAULT_MAX_WAIT: Duration = Duration::from_mins(5);
const LONGEST_WAIT: Duration = Duration::from_hours(1);
const MAX_MIN_SERVING_PERCENT: u8 = 90;
const MAX_LISTED_HOLDS: usize = 100;

/// A [`GatePolicy`] as operators read it. The state machine reads the same record.
#[derive(Serialize, Deserialize)]
#[serde(transparent)]
struct StoredGate(GatePolicy);

impl Record for StoredGate {
    const AREA: Area = GatePolicy::AREA;
    const VERSION: u8 = GatePolicy::VERSION;
}

impl FeatureRecord for StoredGate {
    fn is_visible(_: &Records, caller: &Caller, key: &[&str], _: &[u8]) -> bool {
        sees_policy(caller, key)
    }
}

fn audit_note(subject: &PolicySubject, deleted: bool) -> AuditNote {
    let event = AuditEvent::GateChanged {
        namespace: subject.namespace.clone(),
        service: subject.service_name(),
        deleted,
    };
    AuditNote::new(event, None)
}

fn to_policy(settings: &GateSettings) -> ApiResult<GatePolicy> {
    let invalid = |field: &str, reason: &str| Err(ApiError::field(&format!("settings.{field}"), reason));
    let named_wait = settings.max_wait.map(|span| span.0);
    let delay = settings
        .delay
        .map_or(DEFAULT_DELAY.min(named_wait.unwrap_or(LONGEST_WAIT)), |span| span.0);
    let max_wait = named_wait.unwrap_or(DEFAULT_MAX_WAIT.max(delay));
    if named_wait.is_some_and(|wait| wait.is_zero() || wait > LONGEST_WAIT) {
        return invalid("max_wait", "expected a duration of more than 0s and at most 1h");
    }
    if delay > max_wait.min(LONGEST_WAIT) {
        return invalid(
            "delay",
            "expected a duration of at most 1h, and no more than `max_wait`",
        );
    }
    let min_serving_percent = settings.min_serving_percent.unwrap_or(DEFAULT_MIN_SERVING_PERCENT);
    if min_serving_percent > MAX_MIN_SERVING_PERCENT {
        return invalid("min_serving_percent", "expected a number from 0 to 90");
    }
    Ok(GatePolicy {
        is_enabled: settings.enabled.unwrap_or(true),
        has_probe: settings.probe.unwrap_or(true),
        delay,
        max_wait,
        min_serving_percent,
    })
}

fn to_settings(policy: &GatePolicy) -> GateSettings {
    GateSettings {
        enabled: Some(policy.is_enabled),
        probe: Some(policy.has_probe),
        delay: Some(TimeSpan(policy.delay)),
        max_wait: Some(TimeSpan(policy.max_wait)),
        min_serving_percent: Some(policy.min_serving_percent),
    }
}

/// The held instances that the caller may see, by the key of their gate.
fn held_instances(view: &View, caller: &Caller) -> BTreeMap<[String; 2], Vec<HeldInstance>> {
    let mut by_gate: BTreeMap<_, Vec<_>> = BTreeMap::new();
    for held in opener::held_in(view).into_iter().filter(|one| one.hold.is_in_effect()) {
        let of_gate = by_gate.entry(held.hold.policy.clone()).or_default();
        if of_gate.len() < MAX_LISTED_HOLDS && may_read_details(held.service, caller) {
            of_gate.push(HeldInstance {
                service: held.service.id.to_string(),
                address: held.instance.address.to_string(),
                since: held.hold.since,
                waits_for_delay: held.hold.reason == HoldReason::Delay,
            });
        }
    }
    by_gate
}

impl Deployments {
    /// Lists the readiness gates, and the instances that they hold.
    pub async fn list_gates(self: &Arc<Self>, caller: &Caller, request: ListGates) -> ApiResult<GateList> {
        let view = self.kernel.view(caller).await?;
        let mut held = held_instances(&view, caller);
        let mut gates = Vec::new();
        for (namespace, record) in view.records().entries_by_namespace::<StoredGate>() {
            let subject = PolicySubject::of_key(namespace, record.name);
            let is_wanted = request
                .namespace
                .as_ref()
                .is_none_or(|wanted| *wanted == subject.namespace);
            if is_wanted {
                gates.push(Gate {
                    namespace: subject.namespace.clone(),
                    service: subject.service_name(),
                    settings: to_settings(&GatePolicy::from_bytes(&subject.key(), record.data)?),
                    held: held.remove(&subject.key().map(str::to_owned)).unwrap_or_default(),
                });
            }
        }
        gates.sort_by(|one, other| (&one.namespace, &one.service).cmp(&(&other.namespace, &other.service)));
        Ok(GateList {
            revision: view.revision,
            gates,
        })
    }

    /// Sets the readiness gate of a service or a namespace.
    pub async fn set_gate(self: &Arc<Self>, caller: &Caller, request: SetGate) -> ApiResult<PolicyResult> {
        let view = self.kernel.view(caller).await?;
        let subject = PolicySubject::resolve::<StoredGate>(&view, &request.namespace, request.service.as_deref())?;
        self.check_right_to_policy(caller, &subject, "readiness gate")?;
        let policy = to_policy(&request.settings)?;
        let writes = vec![policy.put(&subject.key())];
        let written = self
            .kernel
            .commit_records(caller, audit_note(&subject, false), writes)
            .await?;
        let probe = (policy.is_enabled && policy.has_probe).then_some(ProbeKind::Readiness);
        self.policy_result(caller, &subject, written.revision, probe).await
    }

    /// Deletes a readiness gate. The leader then releases the instances that it holds.
    pub async fn delete_gate(self: &Arc<Self>, caller: &Caller, request: DeleteGate) -> ApiResult<Written> {
        let view = self.kernel.view(caller).await?;
        let subject = PolicySubject::resolve::<StoredGate>(&view, &request.namespace, request.service.as_deref())?;
        self.check_right_to_policy(caller, &subject, "readiness gate")?;
        if view.records().entry::<StoredGate>(&subject.key()).is_none() {
            return Err(ApiError::not_found(message!(
                GateNotSet,
                "`{subject}` has no readiness gate of its own",
                subject = subject.service_name().unwrap_or_else(|| subject.namespace.to_string())
            )));
        }
        let write = GatePolicy::delete(&subject.key());
        self.kernel
            .commit_records(caller, audit_note(&subject, true), vec![write])
            .await
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn invalid_settings_name_their_field() {
        for (json, field) in [
            ("{}", None),
            (r#"{"probe":false,"delay":"10m"}"#, None),
            (r#"{"max_wait":"5s"}"#, None),
            (r#"{"max_wait":"0s"}"#, Some("settings.max_wait")),
            (r#"{"max_wait":"2h"}"#, Some("settings.max_wait")),
            (r#"{"delay":"2h"}"#, Some("settings.delay")),
            (r#"{"delay":"20s","max_wait":"10s"}"#, Some("settings.delay")),
            (r#"{"min_serving_percent":91}"#, Some("settings.min_serving_percent")),
        ] {
            let error = to_policy(&serde_json::from_str(json).unwrap()).err();
            assert_eq!(
                error.and_then(|error| error.into_problem().field).as_deref(),
                field,
                "{json}"
            );
        }
    }
}
