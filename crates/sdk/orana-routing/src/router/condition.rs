//! `condition`: if a call matches the left side, only providers that match the right side are left
//! (`ConditionStateRouter`, `MultiDestConditionRouter`).

use std::borrow::Cow;
use std::sync::Arc;

use arc_swap::ArcSwapOption;
use orana_core::ServiceUrl;
use orana_core::rule::{Condition, ConditionRule, MatchClause, MatchKey, ProviderSelection, ValuePattern};

use super::pattern::{self, ConditionSide};
use super::{RouteReport, Router, RouterOutput};
use crate::call::RoutingCall;
use crate::candidates::Candidates;
use crate::endpoint::Endpoint;
use crate::route_key::RouteKey;
use crate::work_budget::spend;

/// The work of looking up the value that a clause compares.
const CLAUSE_WORK: usize = 8;

/// The value of a missing argument, and of an attachment whose name Java does not support. Only
/// mismatches hold for it.
const NOT_FOUND: &str = "dubbo_internal_not_found_argument_condition_value";

/// One condition of a rule.
pub struct ConditionRouter {
    condition: Condition,
    /// The clauses of the left side about the call. The others are about its consumer.
    call_clauses: Vec<MatchClause>,
    force: bool,
    /// The last consumer URL, and whether the clauses about it hold. Usually all calls have the same one.
    last_consumer: ArcSwapOption<(ServiceUrl, bool)>,
}

impl ConditionRouter {
    /// Creates one router for each condition of `rule`, in order; none if the rule is disabled.
    pub fn of(rule: &ConditionRule) -> Vec<Arc<dyn Router>> {
        if !rule.enabled {
            return Vec::new();
        }
        let router = |condition: &Condition| {
            Arc::new(ConditionRouter {
                condition: condition.clone(),
                call_clauses: condition
                    .when
                    .iter()
                    .filter(|clause| is_about_call(&clause.key))
                    .cloned()
                    .collect(),
                force: rule.force,
                last_consumer: ArcSwapOption::empty(),
            }) as Arc<dyn Router>
        };
        rule.conditions.iter().map(router).collect()
    }

    /// Returns true if the left side matches the call.
    fn applies_to(&self, call: &RoutingCall<'_>) -> bool {
        self.matches_consumer(call.consumer)
            && self.call_clauses.iter().all(|clause| {
                let value = value_in_call(&clause.key, call);
                self.clause_holds(clause, value, ConditionSide::When, call.consumer)
            })
    }

    fn matches_consumer(&self, consumer: &ServiceUrl) -> bool {
        if let Some(seen) = &*self.last_consumer.load()
            && seen.0 == *consumer
        {
            return seen.1;
        }
        let mut clauses = self.condition.when.iter().filter(|clause| !is_about_call(&clause.key));
        let matches = clauses.all(|clause| {
            let value = value_in_url(&clause.key, consumer);
            self.clause_holds(clause, value, ConditionSide::When, consumer)
        });
        self.last_consumer.store(Some(Arc::new((consumer.clone(), matches))));
        matches
    }

    /// Returns true if a provider matches all `clauses`.
    fn provider_matches(&self, clauses: &[MatchClause], endpoint: &Endpoint, consumer: &ServiceUrl) -> bool {
        let holds = |clause: &MatchClause| match clause.key {
            // Providers have no method, arguments or attachments.
            MatchKey::Argument(_) | MatchKey::Attachment(_) | MatchKey::Method => false,
            _ => {
                let value = value_in_url(&clause.key, endpoint.original());
                self.clause_holds(clause, value, ConditionSide::Then, consumer)
            }
        };
        clauses.iter().all(holds)
    }

    fn clause_holds(
        &self,
        clause: &MatchClause,
        value: Option<Cow<'_, str>>,
        side: ConditionSide,
        consumer: &ServiceUrl,
    ) -> bool {
        if !spend(CLAUSE_WORK) {
            return false;
        }
        // In condition URLs of Dubbo 2.6 and 2.7, a missing argument fails every clause.
        let of_url = self.condition.missing_passes_mismatch;
        if of_url && matches!(clause.key, MatchKey::Argument(_)) && value.as_deref() == Some(NOT_FOUND) {
            return false;
        }
        let Some(value) = value else {
            return self.condition.missing_passes_mismatch
                && clause.matches.is_empty()
                && !clause.mismatches.is_empty();
        };
        let patterns = clause.matches.len() + clause.mismatches.len();
        if !spend(patterns * (1 + value.len() / 16)) {
            return false;
        }
        let hit = |pattern: &ValuePattern| pattern::matches(pattern, &value, side, consumer);
        if clause.mismatches.iter().any(hit) {
            return false;
        }
        match clause.matches.is_empty() {
            true => !clause.mismatches.is_empty(),
            false => clause.matches.iter().any(hit),
        }
    }

    fn describe(&self, note: &str) -> String {
        let condition = &self.condition;
        match note.is_empty() {
            true => format!("condition `{}` (rule {})", condition.text, condition.location),
            false => format!("condition `{}` (rule {}): {note}", condition.text, condition.location),
        }
    }
}

impl Router for ConditionRouter {
    fn name(&self) -> &str {
        "condition"
    }

    fn route_key(&self, call: &RoutingCall<'_>, key: &mut RouteKey) {
        if !self.call_clauses.is_empty() {
            key.push_flag(self.applies_to(call));
        }
    }

    fn route<'l>(
        &self,
        call: &RoutingCall<'_>,
        set: Candidates<'l>,
        report: &mut RouteReport,
    ) -> Result<RouterOutput<'l>, String> {
        if !self.applies_to(call) {
            report.add_stage(|| self.describe("does not match this call"), &set, &set);
            return Ok(RouterOutput::Set(set));
        }
        let remaining =
            |clauses: &[MatchClause]| set.filtered(|endpoint| self.provider_matches(clauses, endpoint, call.consumer));
        let after = match &self.condition.then {
            ProviderSelection::Empty => {
                let none = set.none();
                report.add_stage(|| self.describe(""), &set, &none);
                return Ok(RouterOutput::Set(none));
            }
            ProviderSelection::Matching(clauses) => remaining(clauses),
            ProviderSelection::Weighted(destinations) => {
                let shares = destinations
                    .iter()
                    .map(|destination| (destination, remaining(&destination.clauses)));
                let mut non_empty: Vec<_> = shares.filter(|(_, remaining)| !remaining.is_empty()).collect();
                if non_empty.len() > 1 {
                    for (destination, remaining) in &non_empty {
                        report.add_stage(
                            || self.describe(&format!("share {} to `{}`", destination.weight, destination.text)),
                            &set,
                            remaining,
                        );
                    }
                    let non_empty = non_empty
                        .into_iter()
                        .map(|(destination, remaining)| (destination.weight, remaining));
                    return Ok(RouterOutput::Shares(non_empty.collect()));
                }
                match non_empty.pop() {
                    Some((_, only)) => only,
                    None => set.none(),
                }
            }
        };
        if after.is_empty() && !self.force {
            report.add_stage(
                || self.describe("ignored, because no provider would be left and `force` is off"),
                &set,
                &set,
            );
            return Ok(RouterOutput::Set(set));
        }
        report.add_stage(|| self.describe(""), &set, &after);
        Ok(RouterOutput::Set(after))
    }
}

/// Returns true if a clause is about the call, not about its consumer.
fn is_about_call(subject: &MatchKey) -> bool {
    matches!(
        subject,
        MatchKey::Method | MatchKey::Argument(_) | MatchKey::Attachment(_)
    )
}

fn value_in_call<'a>(subject: &MatchKey, call: &'a RoutingCall<'_>) -> Option<Cow<'a, str>> {
    match subject {
        MatchKey::Method => Some(Cow::Borrowed(&call.method)),
        MatchKey::Argument(index) => {
            let argument = index.and_then(|index| call.invocation.argument_text(index));
            Some(argument.unwrap_or(Cow::Borrowed(NOT_FOUND)))
        }
        MatchKey::Attachment(None) => Some(Cow::Borrowed(NOT_FOUND)),
        MatchKey::Attachment(Some(name)) => call.invocation.attachments.get(name).map(Cow::Borrowed),
        _ => None,
    }
}

fn value_in_url<'a>(subject: &MatchKey, url: &'a ServiceUrl) -> Option<Cow<'a, str>> {
    match subject {
        MatchKey::Host => url.host().map(Cow::Borrowed),
        MatchKey::Address => Some(Cow::Owned(url.address())),
        MatchKey::Port => Some(Cow::Owned(url.port().unwrap_or(0).to_string())),
        MatchKey::Protocol => url.protocol().map(Cow::Borrowed),
        MatchKey::Path => url.path().map(Cow::Borrowed),
        MatchKey::User => url.user().map(Cow::Borrowed),
        MatchKey::Password => url.password().map(Cow::Borrowed),
        MatchKey::Parameter(name) => url.parameter(name).map(Cow::Borrowed),
        MatchKey::Method | MatchKey::Argument(_) | MatchKey::Attachment(_) => None,
    }
}

#[cfg(test)]
mod tests;
