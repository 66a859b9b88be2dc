//! Validates rollout policies, and stores the default policy of a namespace.

use std::ops::RangeInclusive;
use std::sync::Arc;
use std::time::Duration;

use orana_access::Caller;
use orana_api::rollouts::{
    DeleteRolloutPolicy, ListRolloutPolicies, NamespaceRolloutPolicy, RolloutPolicy, RolloutPolicyList,
    SetRolloutPolicy,
};
use orana_api::{Written, message};
use orana_catalog::{FeatureRecord, Records};
use orana_core::NamespaceId;
use orana_core::audit::AuditEvent;
use orana_state::audit::AuditNote;
use orana_state::{Area, Record};
use orana_transport::{ApiError, ApiResult, parse_namespace};
use serde::{Deserialize, Serialize};

use super::checks::HOSTS_PLACEHOLDER;
use crate::Configs;

/// The shortest time allows for three checks.
const BAKE_TIMES: RangeInclusive<Duration> = Duration::from_secs(5)..=Duration::from_hours(24);
const MAX_QUERY_BYTES: usize = 2_048;

#[derive(Serialize, Deserialize)]
struct PolicyRecord(RolloutPolicy);

impl Record for PolicyRecord {
    const AREA: Area = Area::RolloutPolicies;
    const VERSION: u8 = 1;
}

impl FeatureRecord for PolicyRecord {
    fn is_visible(_: &Records, caller: &Caller, key: &[&str], _: &[u8]) -> bool {
        key.iter().all(|namespace| caller.may_use_namespace(namespace))
    }
}

pub(super) fn namespace_policy(records: &Records, namespace: &NamespaceId) -> ApiResult<Option<RolloutPolicy>> {
    Ok(records.get::<PolicyRecord>(&[namespace])?.map(|stored| stored.value.0))
}

fn validate(policy: &RolloutPolicy, has_prometheus: bool) -> ApiResult<()> {
    let invalid = |field: &str, reason: &str| Err(ApiError::field(&format!("policy.{field}"), reason));
    if policy.percent.is_some_and(|percent| !(1..100).contains(&percent)) {
        return invalid("percent", "expected a number from 1 to 99");
    }
    if !BAKE_TIMES.contains(&policy.bake_time().0) {
        return invalid("bake", "expected a duration from 5s to 24h");
    }
    match &policy.query {
        Some(query) if query.len() > MAX_QUERY_BYTES || !query.contains(HOSTS_PLACEHOLDER) => invalid(
            "query",
            r#"expected at most 2,048 bytes of PromQL with a selector such as `instance=~"$hosts:.*"`"#,
        ),
        Some(_) if !has_prometheus => invalid("query", "the server setting `prometheus` is not set"),
        _ => Ok(()),
    }
}

impl Configs {
    /// Checks the fields that the caller has set.
    pub(super) fn check_policy(&self, caller: &Caller, policy: &RolloutPolicy) -> ApiResult<()> {
        validate(policy, self.traffic.has_prometheus())?;
        // Whether a query passes tells something about any metric in Prometheus, including those of other teams.
        if policy.query.is_some() && !caller.sees_everything() {
            return Err(caller.reject_foreign("policy.query").into());
        }
        Ok(())
    }

    /// Lists the namespaces in which the console and the CLI use a rollout by default.
    pub async fn list_rollout_policies(
        self: &Arc<Self>,
        caller: &Caller,
        _: ListRolloutPolicies,
    ) -> ApiResult<RolloutPolicyList> {
        let records = self.kernel.records(caller);
        let mut policies = Vec::new();
        for record in records.entries::<PolicyRecord>() {
            let namespace = NamespaceId::from_stored(record.name);
            policies.extend(
                namespace_policy(&records, &namespace)?.map(|policy| NamespaceRolloutPolicy { namespace, policy }),
            );
        }
        policies.sort_by(|one, other| one.namespace.cmp(&other.namespace));
        Ok(RolloutPolicyList {
            revision: records.revision(),
            policies,
        })
    }

    /// Makes a rollout the default for the console and the CLI in a namespace.
    pub async fn set_rollout_policy(
        self: &Arc<Self>,
        caller: &Caller,
        request: SetRolloutPolicy,
    ) -> ApiResult<Written> {
        let namespace = parse_namespace("namespace", &request.namespace)?;
        caller.check_path(&namespace, "/")?;
        self.check_policy(caller, &request.policy)?;
        let event = AuditEvent::RolloutPolicyChanged {
            namespace: namespace.clone(),
            deleted: false,
        };
        let write = PolicyRecord(request.policy).put(&[&namespace]);
        self.kernel
            .commit_records(caller, AuditNote::new(event, None), vec![write])
            .await
    }

    /// Makes a direct publish the default again.
    pub async fn delete_rollout_policy(
        self: &Arc<Self>,
        caller: &Caller,
        request: DeleteRolloutPolicy,
    ) -> ApiResult<Written> {
        let namespace = parse_namespace("namespace", &request.namespace)?;
        caller.check_path(&namespace, "/")?;
        if self
            .kernel
            .records(caller)
            .entry::<PolicyRecord>(&[&namespace])
            .is_none()
        {
            return Err(ApiError::not_found(message!(
                RolloutPolicyNotSet,
                "the namespace `{namespace}` has no rollout policy",
                namespace = namespace
            )));
        }
        let event = AuditEvent::RolloutPolicyChanged {
            namespace: namespace.clone(),
            deleted: true,
        };
        let write = PolicyRecord::delete(&[&namespace]);
        self.kernel
            .commit_records(caller, AuditNote::new(event, None), vec![write])
            .await
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_invalid_policy_names_its_field() {
        for (json, field) in [
            ("{}", None),
            (
                r#"{"percent":99,"bake":"5s","query":"up{instance=~'$hosts:.*'}"}"#,
                None,
            ),
            (r#"{"percent":0}"#, Some("policy.percent")),
            (r#"{"percent":100}"#, Some("policy.percent")),
            (r#"{"bake":"1s"}"#, Some("policy.bake")),
            (r#"{"bake":"2d"}"#, Some("policy.bake")),
            (r#"{"query":"up"}"#, Some("policy.query")),
        ] {
            let error = validate(&serde_json::from_str(json).unwrap(), true).err();
            assert_eq!(
                error.and_then(|error| error.into_problem().field).as_deref(),
                field,
                "{json}"
            );
        }
    }
}
