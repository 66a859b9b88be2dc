//! Says what a clause of a rule does.

use std::fmt::Display;

use orana_api::rules::{RuleAction, RuleChange, RuleMatch, RuleOverride, RuleSetting, WeightGroup};
use orana_api::traffic::ServiceTraffic;
use orana_core::Address;

use crate::html::Html;
use crate::request::PageRequest;
use crate::ui;

/// The items of a longer list are counted.
const MAX_NAMED: usize = 4;

/// The first items as code, and the number of the others.
pub(crate) fn code_list(request: &PageRequest, items: &[impl Display]) -> Html {
    let named = Html::join(items.iter().take(MAX_NAMED).map(ui::code), ", ");
    match items.len().saturating_sub(MAX_NAMED) {
        0 => named,
        more => request.say("rules-and-more").markup("items", named).count(more).html(),
    }
}

/// The side of a route as it is written.
pub(super) fn condition_text(matches: &[RuleMatch]) -> String {
    Vec::from_iter(matches.iter().map(RuleMatch::to_string)).join(" & ")
}

/// The kind of calls that a route selects. It is the end of the id of its sentence.
fn selection(when: &[RuleMatch]) -> &'static str {
    match when {
        [] => "all",
        [only] => match (only.key.as_str(), only.negated) {
            ("application" | "host", false) => "from",
            ("application" | "host", true) => "others",
            ("method", false) => "method",
            _ => "matching",
        },
        _ => "matching",
    }
}

fn route(request: &PageRequest, when: &[RuleMatch], then: &[RuleMatch], force: bool) -> Html {
    let selection = selection(when);
    let calls = match (selection, when) {
        ("method", [only]) => code_list(request, &only.values),
        ("from" | "others", [only]) => Html::text(only.values.join(", ")),
        _ => ui::code(condition_text(when)),
    };
    let kind = match (then.is_empty(), force) {
        (true, _) => "rules-reject",
        (false, true) => "rules-force",
        (false, false) => "rules-prefer",
    };
    let sentence = request.label(kind, selection).markup("calls", calls);
    sentence.markup("target", ui::code(condition_text(then))).html()
}

fn setting(request: &PageRequest, setting: &RuleSetting, set: &RuleOverride) -> Html {
    let number = setting.value.parse::<u64>().ok();
    let scope = if setting.method.is_some() { "method" } else { "all" };
    let sentence = match (setting.name.as_str(), number) {
        ("timeout", Some(millis)) => request.label("rules-timeout", scope).with("value", ui::millis(millis)),
        ("retries", Some(0)) => request.label("rules-no-retries", scope),
        ("retries", Some(count)) => request.label("rules-retries", scope).count(count),
        ("loadbalance", _) => request.label("rules-balance", scope).with("value", &setting.value),
        ("disabled", _) if setting.value == "true" && !set.providers.is_empty() => {
            let instances = code_list(request, &set.providers);
            return request.say("rules-disabled").markup("instances", instances).html();
        }
        _ => {
            let parameter = format!("{} = {}", setting.name, setting.value);
            request.label("rules-parameter", scope).with("value", parameter)
        }
    };
    let sentence = sentence.with("method", setting.method.as_deref().unwrap_or_default());
    if set.providers.is_empty() {
        return sentence.html();
    }
    let limited = request.say("rules-only-at").markup("rule", sentence);
    limited.markup("instances", code_list(request, &set.providers)).html()
}

fn overrides(request: &PageRequest, set: &RuleOverride) -> Html {
    let mut sentence = Html::join(set.settings.iter().map(|one| setting(request, one, set)), " · ");
    if !set.limited_to.is_empty() {
        let limited = request.say("rules-only-for").markup("rule", sentence);
        sentence = limited.markup("callers", code_list(request, &set.limited_to)).html();
    }
    if set.has_conditions {
        sentence = request.say("rules-only-if").markup("rule", sentence).html();
    }
    sentence
}

fn weights(request: &PageRequest, groups: &[WeightGroup]) -> Html {
    let sentence = |group: &WeightGroup| {
        let sentence = request.say("rules-weight").number("weight", group.weight);
        sentence.markup("instances", code_list(request, &group.addresses))
    };
    Html::join(groups.iter().take(MAX_NAMED).map(sentence), " · ")
}

/// Some instances with their part of the calls.
#[derive(Debug, PartialEq)]
pub(super) struct SharedCalls<'a> {
    pub(super) addresses: &'a [String],
    /// `NAME=VALUE` of a parameter that exactly these instances have.
    pub(super) condition: Option<String>,
    /// From 0 to 1.
    pub(super) share: f64,
}

/// A rule spells an address as its provider does, while the API reports the normalized form.
fn is_same_address(one: &str, other: &str) -> bool {
    Address::parse(one) == Address::parse(other)
}

fn has_address(addresses: &[String], wanted: &str) -> bool {
    addresses.iter().any(|address| is_same_address(address, wanted))
}

/// Two weights for all instances are a share. This is the smaller group.
pub(super) fn shared_calls<'a>(groups: &'a [WeightGroup], traffic: &ServiceTraffic) -> Option<SharedCalls<'a>> {
    let [one, other] = groups else {
        return None;
    };
    let has_weight = |address: &String| has_address(&one.addresses, address) || has_address(&other.addresses, address);
    let is_registered = |address: &String| {
        traffic
            .shares
            .iter()
            .any(|share| is_same_address(&share.address, address))
    };
    if !traffic.shares.iter().all(|share| has_weight(&share.address))
        || !one.addresses.iter().chain(&other.addresses).all(is_registered)
    {
        return None;
    }
    let total = |group: &WeightGroup| f64::from(group.weight) * group.addresses.len() as f64;
    let smaller = if total(one) <= total(other) { one } else { other };
    let addresses = &smaller.addresses;
    let mut conditions = Vec::new();
    for parameter in &traffic.parameters {
        for value in &parameter.values {
            if value.addresses.len() == addresses.len()
                && addresses.iter().all(|one| has_address(&value.addresses, one))
            {
                conditions.push(format!("{}={}", parameter.name, value.value));
            }
        }
    }
    // A share is mostly for a new version.
    conditions.sort_by_key(|condition| !condition.starts_with("revision="));
    Some(SharedCalls {
        addresses,
        condition: conditions.into_iter().next(),
        share: total(smaller) / (total(one) + total(other)),
    })
}

pub(super) fn share_sentence(request: &PageRequest, shared: &SharedCalls<'_>) -> Html {
    let target = match &shared.condition {
        Some(condition) => ui::code(condition.replacen('=', " = ", 1)),
        None => code_list(request, shared.addresses),
    };
    let sentence = request.say("rules-share").with("share", ui::percent(shared.share));
    sentence.markup("target", target).html()
}

pub(crate) fn clause_sentence(request: &PageRequest, action: &RuleAction) -> Html {
    match action {
        RuleAction::Route { when, then, force } => route(request, when, then, *force),
        RuleAction::Set { set } if !set.settings.is_empty() => overrides(request, set),
        RuleAction::Weights { groups } => weights(request, groups),
        RuleAction::Tag { name, addresses } if addresses.is_empty() => {
            request.say("rules-tag-by-parameters").with("tag", name).html()
        }
        RuleAction::Tag { name, addresses } => {
            let sentence = request.say("rules-tag").with("tag", name);
            sentence.markup("instances", code_list(request, addresses)).html()
        }
        RuleAction::Set { .. } | RuleAction::Other => request.say("rules-other").html(),
    }
}

/// The new clauses of a change, and those that they replace.
pub(crate) fn change_sentence(request: &PageRequest, change: &RuleChange) -> Html {
    let join = |actions: &[RuleAction]| Html::join(actions.iter().map(|one| clause_sentence(request, one)), " · ");
    let sentence = match (change.added.is_empty(), change.removed.is_empty()) {
        (true, _) => request.say("rules-change-removed"),
        (false, true) => request.say("rules-change-added"),
        (false, false) => request.say("rules-change-replaced"),
    };
    let sentence = sentence.markup("new", join(&change.added));
    sentence.markup("old", join(&change.removed)).html()
}

#[cfg(test)]
mod tests {
    use orana_api::traffic::{InstanceShare, ParameterValue, ParameterValues};

    use super::*;

    fn group(weight: u32, addresses: &[&str]) -> WeightGroup {
        WeightGroup {
            weight,
            addresses: addresses.iter().map(|address| (*address).to_owned()).collect(),
        }
    }

    #[test]
    fn two_weights_for_all_instances_are_a_share() {
        let share = |address: &str| InstanceShare {
            address: address.to_owned(),
            weight: 0.0,
            share: 0.0,
            cause: None,
        };
        let new_version = ParameterValue {
            value: "2".to_owned(),
            addresses: vec!["c".to_owned()],
        };
        let traffic = ServiceTraffic {
            shares: ["a", "b", "c"].map(share).to_vec(),
            parameters: vec![ParameterValues {
                name: "revision".to_owned(),
                values: vec![new_version],
            }],
            ..ServiceTraffic::default()
        };
        let complete = [group(100, &["c"]), group(450, &["a", "b"])];
        let shared = shared_calls(&complete, &traffic).unwrap();
        assert_eq!(shared.condition.as_deref(), Some("revision=2"));
        assert_eq!(ui::percent(shared.share), "10 %");
        for others in [&["a"][..], &["a", "b", "gone"]] {
            assert_eq!(shared_calls(&[group(100, &["c"]), group(450, others)], &traffic), None);
        }
    }
}
