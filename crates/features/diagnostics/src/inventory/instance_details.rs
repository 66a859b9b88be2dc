//! All facts of one instance: what its client has registered, and what operators, checks and drains lay over it.

use std::collections::BTreeMap;
use std::sync::Arc;

use orana_access::Caller;
use orana_api::instance_details::{AddInstance, GetInstance, InstanceDetails, MetadataEntry, StateCause};
use orana_api::{MASK, Side, services as api};
use orana_catalog::{DisabledCause, Health, Instance, ListAudience, Service, ServiceKind, StartPhase, UnhealthyCause};
use orana_kernel::lookup::{ServiceRef, find_service, owner_of, provider_at};
use orana_kernel::masking::{is_secret_entry, sees_service_secrets};
use orana_member::wall_time;
use orana_state::InstanceRecord;
use orana_state::gate::HoldReason;
use orana_state::pod::PodPhase;
use orana_state::setting::{CheckMethod, HealthCheck, OverrideStatus};
use orana_state::status::InstanceFacts;
use orana_transport::ApiResult;

use super::parse_address;
use super::processes::{describe_process, parameters};
use crate::Diagnostics;

/// The status of an instance with its setting, but without drains and rules.
struct OwnStatus {
    is_enabled: bool,
    is_healthy: bool,
    serving: OverrideStatus,
}

impl OwnStatus {
    /// `registered` is the record of the primary registration.
    fn of(instance: &Instance, registered: &InstanceRecord) -> OwnStatus {
        let primary = instance.primary();
        let setting = instance.setting.as_deref().cloned().unwrap_or_default();
        let InstanceFacts {
            is_enabled,
            is_healthy,
            has_weight,
            ..
        } = instance.effective_facts(primary);
        let serving = match setting.override_for(primary.protocol, &primary.id()) {
            Some(status_override) => status_override.status,
            None if !is_enabled => OverrideStatus::OutOfService,
            None if is_healthy => OverrideStatus::Up,
            None if registered.is_starting => OverrideStatus::Starting,
            None => OverrideStatus::Down,
        };
        OwnStatus {
            is_enabled,
            is_healthy,
            serving: match serving {
                OverrideStatus::Up if !has_weight => OverrideStatus::OutOfService,
                other => other,
            },
        }
    }

    fn eureka_name(&self) -> &'static str {
        match self.serving {
            OverrideStatus::Up => "UP",
            OverrideStatus::OutOfService => "OUT_OF_SERVICE",
            OverrideStatus::Down => "DOWN",
            OverrideStatus::Starting => "STARTING",
            OverrideStatus::Unknown => "UNKNOWN",
        }
    }
}

fn cause_of(health: &Health, is_disabled_by_rule: bool) -> Option<StateCause> {
    Some(match health {
        _ if is_disabled_by_rule => StateCause::DisabledByRule,
        Health::Up => return None,
        Health::Starting(StartPhase::NotReady) => StateCause::NotReady,
        Health::Starting(StartPhase::Gated(HoldReason::Delay)) => StateCause::GateDelay,
        Health::Starting(StartPhase::Gated(_)) => StateCause::GateProbe,
        Health::Starting(StartPhase::WarmingUp) => StateCause::WarmingUp,
        Health::Suspect => StateCause::SelfPreservation,
        Health::Disconnected => StateCause::Disconnected,
        Health::Hidden => StateCause::Hidden,
        Health::Unhealthy(UnhealthyCause::Reported) => StateCause::ReportedUnhealthy,
        Health::Unhealthy(UnhealthyCause::MissedHeartbeats) => StateCause::MissedHeartbeats,
        Health::Unhealthy(UnhealthyCause::FailedCheck(_)) => StateCause::FailedCheck,
        Health::Disabled(DisabledCause::Registered) => StateCause::DisabledByClient,
        Health::Disabled(DisabledCause::Operator { .. }) => StateCause::DisabledByOperator,
        Health::Disabled(DisabledCause::ZeroWeight { .. }) => StateCause::ZeroWeight,
        Health::Drained => StateCause::Drained,
        Health::Pod { is_listed: true, .. } => StateCause::PodNeeded,
        Health::Pod { phase, .. } => match phase {
            PodPhase::Failing => StateCause::PodFailing,
            PodPhase::Terminating { .. } | PodPhase::Stranded => StateCause::PodTerminating,
            PodPhase::Gone => StateCause::PodGone,
            PodPhase::Starting | PodPhase::Ready | PodPhase::Unknown => StateCause::PodStarting,
        },
    })
}

fn describe_check(check: HealthCheck) -> api::HealthCheck {
    match check.method {
        CheckMethod::Manual => api::HealthCheck::None,
        CheckMethod::Tcp => api::HealthCheck::Tcp,
        CheckMethod::Http { path, .. } => api::HealthCheck::Http { path },
    }
}

/// `registered` is what the client has sent. No setting changes the parameters of a Dubbo URL.
fn metadata(
    service: &Service,
    provider: &Instance,
    registered: &BTreeMap<String, String>,
    caller: &Caller,
) -> Vec<MetadataEntry> {
    let describe = |(key, value): (String, String)| {
        let is_set = provider
            .setting
            .as_ref()
            .is_some_and(|setting| setting.metadata.contains_key(&key));
        let overridden = is_set && service.id.key().is_none();
        let own = match registered.get(&key) {
            _ if !overridden => Some(value.clone()),
            Some(own) if is_secret_entry(&key, own) && !sees_service_secrets(caller, service) => Some(MASK.to_owned()),
            own => own.cloned(),
        };
        MetadataEntry {
            key,
            value,
            registered: own,
            overridden,
        }
    };
    parameters(service, provider, sees_service_secrets(caller, service))
        .into_iter()
        .map(describe)
        .collect()
}

/// Those of `others` that serve the audience of `provider` that has the fewest alternatives.
fn fewest_replacements<'i>(service: &Service, provider: &Instance, others: &[&'i Instance]) -> Vec<&'i Instance> {
    let mut audiences = Vec::from_iter(ListAudience::all_of(service.kind));
    if audiences.iter().any(|audience| audience.may_call(provider)) {
        audiences.retain(|audience| audience.may_call(provider));
    } else if service.kind != ServiceKind::Interface {
        audiences.retain(|audience| audience.kind == provider.primary().kind);
    }
    let replacements = audiences.into_iter().map(|audience| {
        let serving = others.iter().copied().filter(|other| audience.is_served_by(other));
        Vec::from_iter(serving)
    });
    replacements.min_by_key(Vec::len).unwrap_or_default()
}

impl Diagnostics {
    /// Adds a persistent instance.
    pub async fn add_instance(self: &Arc<Self>, caller: &Caller, request: AddInstance) -> ApiResult<InstanceDetails> {
        let added = self.features.deployments.register_instance(caller, request).await?;
        self.get_instance(caller, added).await
    }

    /// Shows one instance of a service.
    pub async fn get_instance(self: &Arc<Self>, caller: &Caller, request: GetInstance) -> ApiResult<InstanceDetails> {
        let address = parse_address("address", &request.address)?;
        let view = self.kernel.view(caller).await?;
        let wanted = ServiceRef::new(&request.id, &request.namespace, &request.group);
        let service = find_service(&view, caller, wanted)?;
        let provider = provider_at(&service, &address)?;
        let service_health = self.service_health(caller, &view, service.clone()).await?;
        let drains = self
            .features
            .deployments
            .drains_at(caller, &view, &address, Some(&service.id.namespace))
            .await?;

        let now = wall_time();
        let rule = service_health.disabling_rule(provider);
        let cause = cause_of(&provider.health(now), rule.is_some() && provider.is_serving());
        let primary = provider.primary();
        let registered = primary.record(&address);
        let status = OwnStatus::of(provider, &registered);
        let lease_ms = primary
            .lease
            .and_then(|lease| self.kernel.leases().period(lease))
            .map(|period| period.as_millis() as u64);
        let remaining = primary.lease.and_then(|id| self.kernel.lease_remaining(id));
        let renewed_ms_ago = lease_ms
            .zip(remaining)
            .map(|(period, left)| period.saturating_sub(left.as_millis() as u64));
        let mut others: Vec<&Instance> = service.providers().collect();
        others.retain(|other| other.address != address && service_health.disabling_rule(other).is_none());
        let others = fewest_replacements(&service, provider, &others);
        let weight_of_others: f64 = others.iter().map(|other| other.record().weight).sum();
        Ok(InstanceDetails {
            process: describe_process(view.records(), provider, Side::Provider, rule, now),
            service: service.id.to_string(),
            namespace: service.id.namespace.clone(),
            cause,
            enabled: status.is_enabled && cause != Some(StateCause::DisabledByClient),
            healthy: status.is_healthy && cause != Some(StateCause::MissedHeartbeats),
            status: status.eureka_name().to_owned(),
            lease_ms,
            renewed_ms_ago,
            persistent: provider.is_persistent(),
            removable: provider
                .registrations
                .iter()
                .any(|one| one.lease.is_none() && one.protocol.is_some()),
            check: self
                .kernel
                .health_check(&owner_of(&service, provider), provider)
                .map(describe_check),
            registered_weight: registered.weight / provider.weight_unit(),
            default_weight: orana_catalog::DEFAULT_WEIGHT / provider.weight_unit(),
            may_be_called: rule.is_none() && provider.health(now).is_listed(),
            others_serving: others.len(),
            weight_of_others: weight_of_others / provider.weight_unit(),
            metadata: metadata(&service, provider, &registered.metadata, caller),
            drains,
        })
    }
}
