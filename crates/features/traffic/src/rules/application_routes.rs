//! Compares the rules of the applications that provide one service. A Dubbo consumer reads only those of the first provider in
//! its list (`TagStateRouter.notify`), and registries order that list as they like.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use orana::explain::{RegistrySnapshot, SampleCall};
use orana_routing::work_budget::{WorkBudget, spend_on_document};
use orana_transport::{ApiError, ApiResult};

use super::dry_run::explain_call;
use super::routed_service::RoutedConsumer;
use super::value::RuleValue;

/// The addresses that each of the sample calls reaches.
type Routes = Vec<BTreeSet<Arc<str>>>;

/// See [`RuleEvaluation::conflicting_applications`](super::dry_run::RuleEvaluation::conflicting_applications). Applications
/// that the budget does not reach are left out.
pub(super) fn conflicting_applications(
    budget: &mut WorkBudget,
    mut registry: RegistrySnapshot<'_>,
    consumers: &[RoutedConsumer],
    methods: &[String],
) -> ApiResult<Vec<Vec<String>>> {
    let mut first_providers = BTreeMap::new();
    for (position, url) in registry.providers.iter().enumerate() {
        if let Some(application) = url.parameter("application").filter(|name| !name.is_empty()) {
            first_providers.entry(application.to_owned()).or_insert(position);
        }
    }
    let documents = |kind: &str| {
        let document = |application: &String| (registry.document)(&format!("{application}.{kind}"));
        Vec::from_iter(first_providers.keys().filter_map(document))
    };
    let tag_rules = documents("tag-router");
    if first_providers.len() < 2 || (tag_rules.is_empty() && documents("condition-router").is_empty()) {
        return Ok(Vec::new());
    }
    let Some(tags) = budget.run(|| tag_names(&tag_rules)) else {
        return Ok(Vec::new());
    };
    let mut groups: BTreeMap<Routes, Vec<String>> = BTreeMap::new();
    for (application, position) in first_providers {
        registry.providers.swap(0, position);
        let Some(routes) = routes(budget, &registry, consumers, methods, &tags)? else {
            break;
        };
        registry.providers.swap(0, position);
        groups.entry(routes).or_default().push(application);
    }
    let mut groups = Vec::from_iter(groups.into_values());
    groups.sort();
    Ok(if groups.len() > 1 { groups } else { Vec::new() })
}

/// The tags of these rules, and the empty one for a call without a tag.
fn tag_names(rules: &[Arc<str>]) -> BTreeSet<String> {
    let mut names = BTreeSet::from([String::new()]);
    for text in rules.iter().take_while(|text| spend_on_document(text)) {
        let rule = RuleValue::parse(text);
        let tags = rule.get("tags").items().iter();
        names.extend(tags.filter_map(|tag| tag.get("name").text()).map(str::to_owned));
    }
    names
}

/// `None` if the budget is used up.
fn routes(
    budget: &mut WorkBudget,
    registry: &RegistrySnapshot<'_>,
    consumers: &[RoutedConsumer],
    methods: &[String],
    tags: &BTreeSet<String>,
) -> ApiResult<Option<Routes>> {
    let by_application = BTreeMap::from_iter(consumers.iter().map(|consumer| (consumer.application(), consumer)));
    let mut routes = Routes::new();
    for consumer in by_application.into_values() {
        for (method, tag) in methods
            .iter()
            .flat_map(|method| tags.iter().map(move |tag| (method, tag)))
        {
            let call = SampleCall {
                method,
                attachments: &[("dubbo.tag".to_owned(), tag.clone())],
                ..SampleCall::default()
            };
            let Some(explanation) = budget.run(|| explain_call(registry, consumer, call)) else {
                return Ok(None);
            };
            let candidates = explanation.map_err(ApiError::internal)?.candidates;
            routes.push(candidates.into_iter().map(|candidate| candidate.address).collect());
        }
    }
    Ok(Some(routes))
}
