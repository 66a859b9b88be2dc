//! `tag`: a call with a tag goes to providers with that tag, a call without one to untagged providers
//! (`TagStateRouter`).

use std::sync::Arc;

use orana_core::rule::{RuleError, Tag, TagRule, TagSource};

use super::{RouteReport, Router, RouterOutput};
use crate::address_match::AddressPattern;
use crate::call::RoutingCall;
use crate::candidates::Candidates;
use crate::endpoint::Endpoint;
use crate::route_key::RouteKey;
use crate::text_match::TextPattern;
use crate::work_budget::spend;

/// The tag of a call (attachment, else consumer parameter) and of a provider (parameter).
const TAG: &str = "dubbo.tag";

/// If `true`, a call whose tag no provider has fails instead of going to untagged providers.
const FORCE: &str = "dubbo.force.tag";

/// Separates the levels of a tag. If the rule does not list `beta|team1`, the router looks for `beta`.
const LEVEL_SEPARATOR: char = '|';

/// Routes calls by tag. Providers get tags from the rule of their application and from their own URLs.
pub struct TagRouter {
    rule: Option<CompiledTagRule>,
}

/// A compiled tag rule.
struct CompiledTagRule {
    key: Arc<str>,
    force: bool,
    tags: Vec<TagMembers>,
}

/// The providers that have a tag.
struct TagMembers {
    tag: Tag,
    members: MemberMatch,
}

enum MemberMatch {
    Addresses(Vec<AddressPattern>),
    /// Parameters with their required values.
    Parameters(Vec<(Arc<str>, TextPattern)>),
}

impl TagRouter {
    /// Uses `rule` if it is enabled and has tags, and always the tags in provider URLs.
    pub fn new(rule: Option<&TagRule>) -> TagRouter {
        let rule = rule.filter(|rule| rule.enabled && !rule.tags.is_empty());
        TagRouter {
            rule: rule.map(|rule| CompiledTagRule {
                key: Arc::clone(&rule.location.key),
                force: rule.force,
                tags: rule.tags.iter().map(TagMembers::new).collect(),
            }),
        }
    }

    /// Returns the first tag of `rule` with an invalid pattern, and the reason. Such a tag would match
    /// no provider, so the rule must be rejected.
    pub fn problem(rule: &TagRule) -> Option<RuleError> {
        let check = |tag: &Tag| {
            let members = TagMembers::new(tag);
            let MemberMatch::Parameters(parameters) = &members.members else {
                return None;
            };
            let reason = parameters.iter().find_map(|(_, pattern)| pattern.problem())?;
            Some(RuleError::new(tag.location.clone(), reason))
        };
        rule.tags.iter().find_map(check)
    }

    /// Returns the first address of each tag that matches no provider here. The rest of the rule applies.
    pub fn unmatched_addresses(rule: &TagRule) -> Vec<RuleError> {
        let check = |tag: &Tag| {
            let TagSource::Addresses(addresses) = &tag.source else {
                return None;
            };
            let reason = addresses.iter().find_map(|text| AddressPattern::problem(text))?;
            Some(RuleError::new(tag.location.clone(), reason))
        };
        rule.tags.iter().filter_map(check).collect()
    }

    fn route_tagged<'l>(
        &self,
        tag: &str,
        forced: bool,
        set: Candidates<'l>,
        report: &mut RouteReport,
    ) -> Candidates<'l> {
        let listed = self
            .rule
            .as_ref()
            .and_then(|rule| Some((rule, rule.find(tag, forced)?)));
        let remaining = match listed {
            Some((rule, members)) => {
                let remaining = set.filtered(|endpoint| members.contains(endpoint));
                if !remaining.is_empty() || rule.force {
                    let location = &members.tag.location;
                    report.add_stage(|| format!("tag `{tag}` (rule {location})"), &set, &remaining);
                    return remaining;
                }
                remaining
            }
            None => set.filtered(|endpoint| own_tag(endpoint) == Some(tag)),
        };
        let source = || self.describe_source();
        if !remaining.is_empty() || forced {
            report.add_stage(|| format!("tag `{tag}`{}", source()), &set, &remaining);
            return remaining;
        }
        let untagged = self.untagged(&set);
        let note = || {
            format!(
                "no provider has tag `{tag}`, so untagged providers are used{}",
                source()
            )
        };
        report.add_stage(note, &set, &untagged);
        untagged
    }

    fn route_untagged<'l>(&self, set: Candidates<'l>, report: &mut RouteReport) -> Candidates<'l> {
        let remaining = self.untagged(&set);
        if remaining.len() != set.len() {
            let note = || format!("untagged calls go to untagged providers{}", self.describe_source());
            report.add_stage(note, &set, &remaining);
        }
        remaining
    }

    /// The providers without any tag.
    fn untagged<'l>(&self, set: &Candidates<'l>) -> Candidates<'l> {
        set.filtered(|endpoint| own_tag(endpoint).is_none() && !self.is_listed(endpoint))
    }

    /// Returns true if the rule gives the provider any tag.
    fn is_listed(&self, endpoint: &Endpoint) -> bool {
        let mut tags = self.rule.iter().flat_map(|rule| &rule.tags);
        tags.any(|members| members.contains(endpoint))
    }

    fn describe_source(&self) -> String {
        match &self.rule {
            Some(rule) => format!(" (rule {} and provider urls)", rule.key),
            None => " (provider urls)".to_owned(),
        }
    }
}

impl CompiledTagRule {
    /// Returns the providers of `tag`. Unless the tag is forced, the next higher level that the rule
    /// lists is used instead.
    fn find(&self, tag: &str, forced: bool) -> Option<&TagMembers> {
        let mut level = tag;
        loop {
            if let Some(members) = self.tags.iter().find(|members| *members.tag.name == *level) {
                return Some(members);
            }
            if forced {
                return None;
            }
            level = level.rsplit_once(LEVEL_SEPARATOR)?.0;
        }
    }
}

impl TagMembers {
    fn new(tag: &Tag) -> TagMembers {
        let members = match &tag.source {
            TagSource::Addresses(addresses) => {
                MemberMatch::Addresses(addresses.iter().map(|text| AddressPattern::new(text)).collect())
            }
            TagSource::Match(parameters) => MemberMatch::Parameters(
                parameters
                    .iter()
                    .map(|parameter| (Arc::clone(&parameter.key), TextPattern::new(&parameter.value)))
                    .collect(),
            ),
        };
        TagMembers {
            tag: tag.clone(),
            members,
        }
    }

    fn contains(&self, endpoint: &Endpoint) -> bool {
        match &self.members {
            MemberMatch::Addresses(patterns) => {
                let address = endpoint.parsed_address();
                spend(1 + patterns.len()) && patterns.iter().any(|pattern| pattern.matches(address))
            }
            MemberMatch::Parameters(parameters) => {
                let original = endpoint.original();
                parameters
                    .iter()
                    .all(|(key, value)| value.matches(original.parameter(key)))
            }
        }
    }
}

/// The tag in the provider's URL.
fn own_tag(endpoint: &Endpoint) -> Option<&str> {
    endpoint.url().parameter(TAG).filter(|tag| !tag.is_empty())
}

fn is_forced(call: &RoutingCall<'_>) -> bool {
    call.setting(FORCE)
        .is_some_and(|text| text.eq_ignore_ascii_case("true"))
}

impl Router for TagRouter {
    fn name(&self) -> &str {
        "tag"
    }

    fn route_key(&self, call: &RoutingCall<'_>, key: &mut RouteKey) {
        let tag = call.setting(TAG);
        key.push_text(tag);
        if tag.is_some() {
            key.push_flag(is_forced(call));
        }
    }

    fn route<'l>(
        &self,
        call: &RoutingCall<'_>,
        set: Candidates<'l>,
        report: &mut RouteReport,
    ) -> Result<RouterOutput<'l>, String> {
        let remaining = match call.setting(TAG) {
            Some(tag) => self.route_tagged(tag, is_forced(call), set, report),
            None => self.route_untagged(set, report),
        };
        Ok(RouterOutput::Set(remaining))
    }
}

#[cfg(test)]
mod tests;
