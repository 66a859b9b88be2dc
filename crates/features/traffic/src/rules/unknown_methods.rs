//! Finds the methods that a change newly names, and that no provider has. Dubbo ignores such a rule in silence.

use std::collections::BTreeSet;
use std::sync::Arc;

use orana_api::{Message, message};
use orana_catalog::{ConfigId, Service, View};
use orana_kernel::paging::MAX_LISTED;

use super::clauses;
use super::index::governs;
use crate::test_calls::methods_of;

fn named_methods(key: &str, text: &str) -> BTreeSet<String> {
    let clauses = clauses::of_document(key, text);
    let named = clauses
        .iter()
        .flat_map(|placed| clauses::named_methods(&placed.clause.action));
    named.collect()
}

/// The methods of the services that a rule concerns; `None` if those of one service are not known.
fn known_methods<'a>(view: &View, services: impl Iterator<Item = &'a Service>) -> Option<BTreeSet<String>> {
    let mut known = BTreeSet::new();
    for service in services {
        let defined = methods_of(view, service).ok()?;
        let mut names: BTreeSet<String> = defined.into_iter().map(|method| method.name).collect();
        // A new release can have more methods than the stored definition.
        for provider in service.instances.iter() {
            names.extend(provider.url().list("methods").map(str::to_owned));
        }
        if names.is_empty() || names.contains("*") {
            return None;
        }
        known.extend(names);
    }
    (!known.is_empty()).then_some(known)
}

/// One warning for each such method. `services` are those that the caller sees.
pub fn warn_of_unknown_methods(
    view: &View,
    services: &[Arc<Service>],
    rule: &ConfigId,
    before: &str,
    after: &str,
) -> Vec<Message> {
    let key = rule.dubbo_key();
    let added = &named_methods(&key, after) - &named_methods(&key, before);
    if added.is_empty() {
        return Vec::new();
    }
    let concerned = services.iter().map(|service| &**service);
    let Some(known) = known_methods(view, concerned.filter(|service| governs(rule, service))) else {
        return Vec::new();
    };
    let available = Vec::from_iter(known.iter().take(MAX_LISTED).map(String::as_str)).join(", ");
    let warning = |method: &String| {
        message!(
            UnknownMethod,
            "no provider has a method `{method}`; available: {available}",
            method = method,
            available = available
        )
    };
    added.difference(&known).take(MAX_LISTED).map(warning).collect()
}
