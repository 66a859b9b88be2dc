//! Explains where the call of one consumer goes.

use std::collections::HashMap;
use std::sync::Arc;

use orana::explain::Explanation;
use orana_access::{AccessDenied, Caller};
use orana_api::explain::{
    CallCandidate, CallExplanation, ExplainCall, GetServiceUrls, NumberSetting, RoutingStage, RoutingStageKind,
    ServiceUrls, SettingSource, TextSetting,
};
use orana_api::message;
use orana_catalog::Instance;
use orana_core::Address;
use orana_kernel::Blocking;
use orana_kernel::lookup::{ServiceRef, find_service};
use orana_kernel::masking::{mask_url, sees_service_secrets};
use orana_member::wall_time;
use orana_transport::{ApiError, ApiResult};

use super::clause_origins::ServiceClauses;
use super::dry_run;
use super::routed_service::{RoutedConsumer, RoutedService, describe_consumer_name};
use crate::Traffic;

/// The registered consumer with this name or application, or else one that stands in.
fn find_consumer(service: &RoutedService, wanted: Option<&str>) -> RoutedConsumer {
    let is_wanted = |consumer: &&RoutedConsumer| {
        wanted.is_none_or(|wanted| {
            consumer.name == wanted || describe_consumer_name(&consumer.name).application == wanted
        })
    };
    let registered = service.consumers.iter().find(is_wanted).cloned();
    registered.unwrap_or_else(|| service.assumed_consumer(wanted.unwrap_or("any")))
}

/// The SDK gives the origin of a setting in words.
fn source_of(origin: &str) -> SettingSource {
    match origin.split(' ').next() {
        Some("override") => SettingSource::Rule,
        Some("provider") => SettingSource::Provider,
        Some("consumer") => SettingSource::Consumer,
        _ => SettingSource::Default,
    }
}

/// The SDK identifies a stage by the name of its router.
fn stage_kind(name: &str) -> RoutingStageKind {
    match name {
        "configurator" => RoutingStageKind::Configurator,
        "usable" => RoutingStageKind::Usable,
        "method" => RoutingStageKind::Method,
        "tag" => RoutingStageKind::Tag,
        _ => RoutingStageKind::Other,
    }
}

fn not_a_dubbo_interface() -> ApiError {
    let cause = message!(NoDubboInterface, "rules apply to Dubbo interfaces only");
    ApiError::invalid("id", cause)
}

/// The call that was explained.
struct ExplainedCall {
    consumer: String,
    method: String,
    providers: usize,
    revision: i64,
}

fn describe(explanation: Explanation, call: ExplainedCall, clauses: &ServiceClauses<'_>) -> CallExplanation {
    let stages = explanation.stages.into_iter().map(|stage| RoutingStage {
        clause: clauses.named_in(&stage.rule).cloned(),
        kind: stage_kind(&stage.name),
        name: stage.name,
        rule: stage.rule,
        before: stage.before,
        after: stage.after,
        removed: stage.removed.iter().map(ToString::to_string).collect(),
    });
    let candidates = explanation.candidates.iter().map(|candidate| CallCandidate {
        address: Address::parse(&candidate.address).to_string(),
        site: None,
        weight: candidate.weight,
        probability: candidate.probability,
    });
    let [loadbalance, cluster] = [explanation.loadbalance, explanation.cluster].map(|setting| TextSetting {
        source: source_of(&setting.origin),
        value: setting.value,
        origin: setting.origin,
    });
    let [retries, timeout] = [explanation.retries, explanation.timeout].map(|setting| NumberSetting {
        source: source_of(&setting.origin),
        value: setting.value,
        origin: setting.origin,
    });
    CallExplanation {
        caller: describe_consumer_name(&call.consumer),
        consumer: call.consumer,
        method: call.method,
        revision: call.revision,
        unknown_method: explanation.unknown_method.is_some(),
        registered: explanation.registered,
        not_listed: call.providers.saturating_sub(explanation.registered),
        stages: stages.collect(),
        candidates: candidates.collect(),
        loadbalance,
        cluster,
        retries,
        timeout,
        mock: explanation.mock.map(|mock| TextSetting {
            source: source_of(&mock.origin),
            value: mock.value,
            origin: mock.origin,
        }),
        notes: explanation.notes,
        site_reasons: Vec::new(),
        no_provider_reason: explanation.no_provider_reason.or(explanation.unknown_method),
    }
}

impl Traffic {
    /// Returns the provider and rule URLs of a Dubbo interface.
    pub async fn service_urls(self: &Arc<Self>, caller: &Caller, request: GetServiceUrls) -> ApiResult<ServiceUrls> {
        let view = self.kernel.view(caller).await?;
        let wanted = ServiceRef::new(&request.id, &request.namespace, &request.group);
        let service = find_service(&view, caller, wanted)?;
        let book = self.rule_index(&view).await?;
        if !caller.overrides_acls() && book.has_protected_rule_urls(&service) {
            let id = &service.id;
            let reason = format!("a ZooKeeper ACL protects the rules of `{id}`; only administrators see them");
            return Err(AccessDenied::Forbidden(reason).into());
        }
        let sees_secrets = sees_service_secrets(caller, &service);
        self.blocking(move |_| {
            let routed = book.routed(&service, wall_time()).ok_or_else(not_a_dubbo_interface)?;
            let listed = routed.providers.iter().filter(|provider| provider.is_listed);
            Ok(ServiceUrls {
                providers: listed.map(|provider| mask_url(&provider.url, sees_secrets)).collect(),
                rules: routed.rule_urls.iter().map(|url| mask_url(url, sees_secrets)).collect(),
                has_application_providers: !service.mapped_providers.is_empty(),
            })
        })
        .await
    }

    /// Shows the providers that a consumer reaches, and why.
    pub async fn explain_call(self: &Arc<Self>, caller: &Caller, request: ExplainCall) -> ApiResult<CallExplanation> {
        let view = self.kernel.view(caller).await?;
        let service = find_service(
            &view,
            caller,
            ServiceRef::new(&request.id, &request.namespace, &request.group),
        )?;
        let book = self.rule_index(&view).await?;
        let Some(routed) = self.routed_with_subscribers(&book, &service).await else {
            return Err(not_a_dubbo_interface());
        };
        let sites = self.sites.service_sites(caller, &view, &service).await?;
        let consumer = find_consumer(&routed, request.consumer.as_deref());
        let rules = book.texts(&service.id.namespace);
        let registry = routed.registry(&rules);
        let first_method = registry
            .providers
            .first()
            .and_then(|provider| provider.list("methods").next());
        let method = request.method.as_deref().or(first_method).unwrap_or("any");
        let explanation = dry_run::explain(&registry, &consumer, method).await?;
        let call = ExplainedCall {
            consumer: consumer.name,
            method: method.to_owned(),
            providers: routed.providers.len(),
            revision: view.revision,
        };
        let clauses = ServiceClauses::read(&book, &service.id.namespace, &routed);
        let mut described = describe(explanation, call, &clauses);
        described.site_reasons = sites.reasons().cloned().collect();
        let remote = service.providers().filter(|provider| provider.is_remote());
        let remote: HashMap<String, &Instance> = remote.map(|one| (one.address.to_string(), one)).collect();
        for candidate in &mut described.candidates {
            candidate.site = remote.get(&candidate.address).and_then(|provider| provider.site());
        }
        Ok(described)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_application_name_can_contain_an_at_sign() {
        let mut service = RoutedService::example(1, 1);
        let subscriber = service.assumed_consumer("@shop/web@10.0.1.7");
        service.consumers.push(subscriber);

        let found = find_consumer(&service, Some("@shop/web"));
        assert_eq!(found.name, "@shop/web@10.0.1.7");
        assert_eq!(found.url.parameter("application"), Some("@shop/web"));
    }
}
