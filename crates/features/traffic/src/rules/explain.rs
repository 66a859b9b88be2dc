//! Explains where the call of one consumer goes.

use std::collections::HashMap;
use std::sync::Arc;

use orana::explain::{Explanation, SampleCall};
use orana::json;
use orana_access::{AccessDenied, Caller};
use orana_api::explain::{
    CallCandidate, CallExplanation, ExplainCall, GetServiceUrls, NumberSetting, RoutingStage, RoutingStageKind,
    ServiceUrls, SettingSource, TextSetting,
};
use orana_api::message;
use orana_catalog::{Access, ConfigId, Instance, Service, View};
use orana_core::registry::empty_parameter_note;
use orana_core::{Address, NamespaceId, Revision, ServiceUrl};
use orana_kernel::Blocking;
use orana_kernel::lookup::{ServiceRef, find_service};
use orana_kernel::masking::{mask_text, mask_url, sees_config_secrets, sees_service_secrets};
use orana_member::wall_time;
use orana_routing::work_budget::WorkBudget;
use orana_transport::{ApiError, ApiResult};
use orana_wire::hessian::Value;

use super::clause_origins::ServiceClauses;
use super::dry_run::{self, VERDICT_WORK, too_expensive};
use super::index::RuleIndex;
use super::masked_input::masked_rules;
use super::routed_service::{RoutedConsumer, RoutedService, describe_consumer_name};
use crate::Traffic;

/// The config from which Dubbo applications read their settings: in the group `dubbo` for all, and in its own group for
/// each application.
const PROPERTIES_DATA_ID: &str = "dubbo.properties";

/// The registered consumer that `wanted` names, as `APPLICATION`, `APPLICATION@HOST` or `@HOST`. On another host, an
/// application has the settings of its registered consumers. Otherwise a consumer stands in.
fn find_consumer(service: &RoutedService, wanted: &str) -> RoutedConsumer {
    // The name of an application can contain `@`.
    let is_application = service.consumers.iter().any(|one| one.application() == wanted);
    let (application, host) = wanted
        .rsplit_once('@')
        .filter(|_| !is_application)
        .unwrap_or((wanted, ""));
    // A Dubbo provider subscribes to its own service on Nacos, without the name of an application.
    let is_wanted = |one: &&RoutedConsumer| match application {
        "" => !host.is_empty() || !one.application().is_empty(),
        name => one.application() == name,
    };
    let mut of_application = service.consumers.iter().filter(is_wanted);
    let on_host = of_application
        .clone()
        .find(|one| host.is_empty() || describe_consumer_name(&one.name).host == host);
    match (on_host, of_application.next()) {
        (Some(registered), _) => registered.clone(),
        (None, Some(elsewhere)) if !application.is_empty() => RoutedConsumer {
            name: wanted.to_owned(),
            url: elsewhere.url.edit().host(host).remove("register.ip").build(),
            ..elsewhere.clone()
        },
        _ if application.is_empty() => service.assumed_consumer(&format!("any{wanted}")),
        _ => service.assumed_consumer(wanted),
    }
}

/// Parses a field that holds a query string.
fn parse_pairs(field: &str, text: Option<&str>) -> ApiResult<Vec<(String, String)>> {
    serde_urlencoded::from_str(text.unwrap_or_default()).map_err(|_| ApiError::field(field, "expected `NAME=VALUE&…`"))
}

fn parse_arguments(text: Option<&str>) -> ApiResult<Vec<Value>> {
    let parsed = json::to_value(text.unwrap_or("[]"), "java.lang.Object");
    let parsed = parsed.map_err(|error| ApiError::field("arguments", error.to_string()))?;
    Ok(parsed
        .as_list()
        .map_or_else(|| vec![parsed.clone()], |list| list.items.clone()))
}

/// The `dubbo.properties` in a group, if it exists and the caller may read it.
fn read_properties(view: &View, caller: &Caller, namespace: &NamespaceId, group: &str) -> Option<String> {
    let id = ConfigId::new(namespace, group, PROPERTIES_DATA_ID).ok()?;
    view.check_config(caller, &id, Access::Read).ok()?;
    let config = view.config(&id).ok()?;
    let content = String::from_utf8_lossy(config.version()?.content.as_bytes());
    Some(mask_text(&content, sees_config_secrets(caller, &id)).into_owned())
}

/// The SDK gives the origin of a setting in words.
fn source_of(origin: &str) -> SettingSource {
    match origin.split(' ').next() {
        Some("override") => SettingSource::Rule,
        Some("provider") => SettingSource::Provider,
        Some("default") => SettingSource::Default,
        _ => SettingSource::Consumer,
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
    revision: Revision,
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
        full_weight: candidate.full_weight,
        probability: candidate.probability,
        note: candidate.note.clone(),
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

/// Explains the call of a request. Blocks.
fn explain_routed(
    view: &View,
    caller: &Caller,
    book: &RuleIndex,
    service: &Service,
    routed: RoutedService,
    request: &ExplainCall,
) -> ApiResult<CallExplanation> {
    let sees_secrets = sees_service_secrets(caller, service);
    let routed = routed.masked(sees_secrets);
    let mut consumer = find_consumer(&routed, request.consumer.as_deref().unwrap_or_default());
    let parameters = parse_pairs("parameters", request.parameters.as_deref())?;
    let parameters = parameters.iter().map(|(name, value)| (name.as_str(), value.as_str()));
    consumer.url = consumer.url.edit().extend(parameters).build();
    let [global_properties, application_properties] =
        ["dubbo", consumer.application()].map(|group| read_properties(view, caller, &service.id.namespace, group));
    let rules = book.texts(&service.id.namespace);
    let rules = masked_rules(&rules, sees_secrets);
    let arguments = parse_arguments(request.arguments.as_deref())?;
    let attachments = parse_pairs("attachments", request.attachments.as_deref())?;
    let explained = WorkBudget::new(VERDICT_WORK).run(|| {
        let mut registry = routed.registry(&rules);
        let note_of = |url: &ServiceUrl| empty_parameter_note(url, &routed.key);
        let notes = Vec::from_iter(registry.providers.iter().filter_map(note_of));
        registry.providers.retain(|url| note_of(url).is_none());
        let first_method = registry
            .providers
            .first()
            .and_then(|provider| provider.list("methods").next());
        let method = request.method.as_deref().or(first_method).unwrap_or("any");
        let call = SampleCall {
            method,
            arguments: &arguments,
            attachments: &attachments,
            global_properties: global_properties.as_deref(),
            application_properties: application_properties.as_deref(),
        };
        let mut explanation = dry_run::explain_call(&registry, &consumer, call)?;
        explanation.notes.extend(notes);
        Ok::<_, orana_core::RpcError>((method.to_owned(), explanation))
    });
    let refusal = || ApiError::conflict(too_expensive(service));
    let (method, mut explanation) = explained.ok_or_else(refusal)?.map_err(ApiError::internal)?;
    if !service.mapped_providers.is_empty() {
        explanation.notes.push(format!(
            "some providers registered only their application, so their interface parameters are unknown; to include \
                 them, run `orana explain` with `--registry 'nacos://HOST:8848?namespace={}'`",
            service.id.namespace
        ));
    }
    let call = ExplainedCall {
        consumer: consumer.name,
        method,
        providers: routed.providers.len(),
        revision: view.revision,
    };
    let clauses = ServiceClauses::read(book, &service.id.namespace, &routed);
    Ok(describe(explanation, call, &clauses))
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
        self.run_job(caller, move |_, _| {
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
        let routed = book.routed(&service, wall_time()).ok_or_else(not_a_dubbo_interface)?;
        let subscribers = self.subscribing_consumers(std::slice::from_ref(&service)).await;
        let routed = subscribers.iter().fold(routed, RoutedService::with_consumers);
        let sites = self.sites.service_sites(caller, &view, &service).await?;
        let explained = service.clone();
        let explaining = self.run_job(caller, move |_, caller| {
            explain_routed(&view, caller, &book, &explained, routed, &request)
        });
        let mut described = explaining.await?;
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

        let found = find_consumer(&service, "@shop/web");
        assert_eq!(found.name, "@shop/web@10.0.1.7");
        assert_eq!(found.url.parameter("application"), Some("@shop/web"));
    }

    #[test]
    fn a_consumer_is_found_by_application_and_host() {
        let mut service = RoutedService::example(1, 2);
        for consumer in &mut service.consumers {
            consumer.url = consumer.url.edit().set("timeout", "300").build();
        }
        let nameless = service.assumed_consumer("@10.0.0.1");
        service.consumers.insert(0, nameless);
        for (wanted, name, timeout) in [
            ("", "web@10.0.1.1", Some("300")),
            ("web", "web@10.0.1.1", Some("300")),
            ("@10.0.1.2", "web@10.0.1.2", Some("300")),
            ("web@10.0.1.9", "web@10.0.1.9", Some("300")),
            ("@10.0.1.9", "any@10.0.1.9", None),
            ("batch", "batch", None),
        ] {
            let found = find_consumer(&service, wanted);
            assert_eq!((&*found.name, found.url.parameter("timeout")), (name, timeout));
        }
    }
}
