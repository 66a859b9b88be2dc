//! Validates and stores probe policies. `orana_kernel::health_endpoint` applies them, for gates and for rollouts.

use std::sync::Arc;

use http::Uri;
use orana_access::Caller;
use orana_api::message;
use orana_api::probes::{ListProbePolicies, PolicyResult, ProbePolicy, ProbePolicyList, SetProbePolicy};
use orana_core::audit::AuditEvent;
use orana_kernel::health_endpoint::{MAX_PATH_BYTES, ProbeKind, ProbePolicyRecord};
use orana_state::Record;
use orana_state::audit::AuditNote;
use orana_transport::{ApiError, ApiResult};

use crate::Deployments;
use crate::policy_subject::PolicySubject;

const MAX_ACCOUNT_BYTES: usize = 256;
const MAX_CREDENTIAL_BYTES: usize = 4_096;

fn validate(policy: &ProbePolicyRecord, is_of_service: bool) -> ApiResult<()> {
    let invalid = |field: &str, reason: &str| Err(ApiError::field(field, reason));
    let settings = &policy.settings;
    if settings.port == Some(0) {
        return invalid("settings.port", "expected a port from 1 to 65535");
    }
    let is_valid = |path: &str| path.starts_with('/') && path.len() <= MAX_PATH_BYTES && path.parse::<Uri>().is_ok();
    for (field, path) in [
        ("settings.path", &settings.path),
        ("settings.readiness_path", &settings.readiness_path),
    ] {
        if !path.as_deref().is_none_or(is_valid) {
            return invalid(
                field,
                &format!("expected a path such as `/actuator/health`, of at most {MAX_PATH_BYTES} bytes"),
            );
        }
    }
    let has_account = settings
        .account
        .as_ref()
        .is_some_and(|name| (1..=MAX_ACCOUNT_BYTES).contains(&name.len()));
    match &policy.credentials {
        None if settings.account.is_some() => invalid(
            "credentials",
            "an account needs credentials; send them with every change",
        ),
        None => Ok(()),
        Some(_) if !is_of_service => invalid("service", "credentials belong to one service; name it"),
        Some(_) if !has_account => invalid(
            "settings.account",
            "name the account whose instances get the credentials",
        ),
        Some(secret)
            if !(1..=MAX_CREDENTIAL_BYTES).contains(&secret.expose().len()) || policy.authorization().is_none() =>
        {
            invalid(
                "credentials",
                "expected `USER:PASSWORD` or a bearer token, of at most 4,096 bytes",
            )
        }
        Some(_) => Ok(()),
    }
}

impl Deployments {
    /// Lists the probe policies, without their credentials.
    pub async fn list_probe_policies(
        self: &Arc<Self>,
        caller: &Caller,
        request: ListProbePolicies,
    ) -> ApiResult<ProbePolicyList> {
        let records = self.kernel.records(caller);
        let mut policies = Vec::new();
        for (namespace, record) in records.entries_by_namespace::<ProbePolicyRecord>() {
            let subject = PolicySubject::of_key(namespace, record.name);
            if request
                .namespace
                .as_ref()
                .is_none_or(|wanted| *wanted == subject.namespace)
            {
                policies.push(ProbePolicy {
                    service: subject.service_name(),
                    settings: ProbePolicyRecord::from_bytes(&subject.key(), record.data)?.settings,
                    namespace: subject.namespace,
                });
            }
        }
        policies.sort_by(|one, other| (&one.namespace, &one.service).cmp(&(&other.namespace, &other.service)));
        Ok(ProbePolicyList {
            revision: records.revision(),
            policies,
        })
    }

    /// Replaces or deletes a probe policy. Stored credentials are never carried over, so nobody can redirect them.
    pub async fn set_probe_policy(
        self: &Arc<Self>,
        caller: &Caller,
        request: SetProbePolicy,
    ) -> ApiResult<PolicyResult> {
        let view = self.kernel.view(caller).await?;
        let subject =
            PolicySubject::resolve::<ProbePolicyRecord>(&view, &request.namespace, request.service.as_deref())?;
        self.check_right_to_policy(caller, &subject, "probe policy")?;
        let deleted = request.settings.is_none();
        let write = match request.settings {
            Some(settings) => {
                let policy = ProbePolicyRecord {
                    settings,
                    credentials: request.credentials,
                };
                validate(&policy, subject.directory.is_some())?;
                policy.put(&subject.key())
            }
            None if view.records().entry::<ProbePolicyRecord>(&subject.key()).is_some() => {
                ProbePolicyRecord::delete(&subject.key())
            }
            None => {
                return Err(ApiError::not_found(message!(
                    ProbePolicyNotSet,
                    "`{subject}` has no probe policy of its own",
                    subject = subject.service_name().unwrap_or_else(|| subject.namespace.to_string())
                )));
            }
        };
        let event = AuditEvent::ProbePolicyChanged {
            namespace: subject.namespace.clone(),
            service: subject.service_name(),
            deleted,
        };
        let written = self
            .kernel
            .commit_records(caller, AuditNote::new(event, None), vec![write])
            .await?;
        let probe = (!deleted).then_some(ProbeKind::Health);
        self.policy_result(caller, &subject, written.revision, probe).await
    }
}

#[cfg(test)]
mod tests {
    use orana_api::probes::ProbeSettings;

    use super::*;

    #[test]
    fn credentials_need_a_service_and_an_account() {
        for (account, credentials, is_of_service, is_valid) in [
            (None, None, false, true),
            (Some("order"), Some("ann:secret"), true, true),
            (Some("order"), Some("token"), true, true),
            (Some("order"), Some("ann:secret"), false, false),
            (None, Some("ann:secret"), true, false),
            (Some(""), Some("ann:secret"), true, false),
            (Some("order"), None, true, false),
            (Some("order"), Some(""), true, false),
            (Some("order"), Some("two\r\nlines"), true, false),
        ] {
            let policy = ProbePolicyRecord {
                settings: ProbeSettings {
                    account: account.map(str::to_owned),
                    ..ProbeSettings::default()
                },
                credentials: credentials.map(Into::into),
            };
            assert_eq!(
                validate(&policy, is_of_service).is_ok(),
                is_valid,
                "{account:?} {credentials:?}"
            );
        }
    }

    #[test]
    fn an_invalid_endpoint_names_its_field() {
        for (json, field) in [
            (r#"{"port":0}"#, "settings.port"),
            (r#"{"path":"health"}"#, "settings.path"),
            (r#"{"path":"http://169.254.169.254/"}"#, "settings.path"),
            (r#"{"readiness_path":"/a b"}"#, "settings.readiness_path"),
        ] {
            let policy = ProbePolicyRecord {
                settings: serde_json::from_str(json).unwrap(),
                credentials: None,
            };
            let error = validate(&policy, true).unwrap_err();
            assert_eq!(error.into_problem().field.as_deref(), Some(field));
        }
    }
}
