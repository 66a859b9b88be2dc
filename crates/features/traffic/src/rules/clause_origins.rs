//! Finds the clause behind a stage of an explanation, and the change that has written a clause.

use std::collections::BTreeSet;

use orana_api::rules::{RuleAction, RuleClause};
use orana_api::services::BlockingRule;
use orana_catalog::{ConfigId, history, text_of};
use orana_core::NamespaceId;
use orana_kernel::audit::unless_empty;
use orana_kernel::paging::MAX_LISTED;
use orana_routing::work_budget::{WorkBudget, spend_on_document};
use orana_state::State;

use super::clauses::{self, PlacedClause};
use super::dry_run::VERDICT_WORK;
use super::index::{ROUTING_KINDS, RuleIndex};
use super::routed_service::RoutedService;

/// The part of a history that is searched for the author of a clause.
const MAX_SEARCHED_BYTES: usize = 256 << 10;

/// The clauses of all rules that can apply to one service.
pub struct ServiceClauses<'a> {
    book: &'a RuleIndex,
    namespace: &'a NamespaceId,
    service: &'a RoutedService,
    clauses: Vec<PlacedClause>,
}

/// Gives each clause the oldest change since which the document has had it without a break. If the history cannot
/// be read, the clauses have no author.
pub(crate) fn add_authors(state: &State, id: &ConfigId, clauses: &mut [RuleClause]) {
    let mut open: Vec<&mut RuleClause> = clauses.iter_mut().collect();
    let mut searched_bytes = 0;
    for entry in history(state, id).unwrap_or_default() {
        let text = text_of(entry.version.as_ref());
        searched_bytes += text.len();
        if open.is_empty() || searched_bytes > MAX_SEARCHED_BYTES {
            return;
        }
        let then = clauses::of_document(&id.dubbo_key(), &text);
        open.retain(|clause| {
            let mut same = then.iter().map(|placed| &placed.clause);
            !text.is_empty() && same.any(|old| old.action == clause.action && old.enabled == clause.enabled)
        });
        for clause in &mut open {
            clause.at = Some(entry.at);
            clause.change = entry.audit.as_ref().map(|audit| audit.zxid.to_string());
            clause.by = entry.audit.as_ref().and_then(|audit| unless_empty(&audit.user));
        }
        // The content of such a clause is not known, so it counts as written by the latest change.
        open.retain(|clause| clause.action != RuleAction::Other);
    }
}

impl<'a> ServiceClauses<'a> {
    /// Reads the clauses of the rules that apply to a service, as far as a dry run could afford to. Blocks.
    pub fn read(book: &'a RuleIndex, namespace: &'a NamespaceId, service: &'a RoutedService) -> ServiceClauses<'a> {
        let texts = book.texts(namespace);
        let mut clauses = clauses::of_urls(&service.rule_urls);
        WorkBudget::new(VERDICT_WORK).run(|| {
            for subject in service.rule_subjects() {
                for kind in ROUTING_KINDS {
                    let key = format!("{subject}.{kind}");
                    if let Some(text) = texts(&key).filter(|text| spend_on_document(text)) {
                        clauses.extend(clauses::of_document(&key, &text));
                    }
                }
            }
        });
        ServiceClauses {
            book,
            namespace,
            service,
            clauses,
        }
    }

    /// Those that are registered as URLs.
    pub fn of_urls(&self) -> Vec<RuleClause> {
        let all = self.clauses.iter().map(|placed| &placed.clause);
        all.filter(|clause| clause.key.is_empty()).cloned().collect()
    }

    /// The providers to which a rule gives a weight.
    pub fn weighted_addresses(&self) -> BTreeSet<String> {
        clauses::weighted_addresses(&self.clauses)
    }

    /// The clause that a stage of an explanation names.
    pub(super) fn named_in(&self, stage: &str) -> Option<&RuleClause> {
        let placed = self.clauses.iter().find(|placed| placed.is_named_in(stage))?;
        Some(&placed.clause)
    }

    /// Describes the rule in a verdict, without its consumers.
    pub fn blocking_rule(&self, rule: &str) -> BlockingRule {
        let mut blocking = BlockingRule {
            rule: rule.to_owned(),
            ..BlockingRule::default()
        };
        // Providers apply their own overrides, so no stage names those.
        let mut all = self.clauses.iter().map(|placed| &placed.clause);
        let found = self.named_in(rule).or_else(|| all.find(|clause| disables(clause)));
        let Some(mut clause) = found.cloned() else {
            return blocking;
        };
        if let Ok(id) = ConfigId::of_rule(self.namespace, &clause.key) {
            add_authors(&self.book.state, &id, std::slice::from_mut(&mut clause));
        }
        blocking.key.clone_from(&clause.key);
        blocking.change.clone_from(&clause.change);
        blocking.by.clone_from(&clause.by);
        blocking.at = clause.at;
        blocking.other_values = self.other_values(&clause.action);
        blocking.clause = Some(clause);
        blocking
    }

    /// If a route asks for one parameter, and no listed provider has that value: the values that they have.
    fn other_values(&self, action: &RuleAction) -> Option<Vec<String>> {
        let RuleAction::Route { then, .. } = action else {
            return None;
        };
        let [wanted] = &then[..] else {
            return None;
        };
        let listed = self.service.providers.iter().filter(|provider| provider.is_listed);
        let values: BTreeSet<&str> = match &*wanted.key {
            "host" => listed.filter_map(|provider| provider.url.host()).collect(),
            "address" | "port" | "protocol" => return None,
            key if orana_kernel::masking::is_secret_name(key) => return None,
            key => listed.filter_map(|provider| provider.url.parameter(key)).collect(),
        };
        let may_match = |value: &String| value.contains(['*', '$']) || values.contains(value.as_str());
        if wanted.negated || wanted.values.iter().any(may_match) {
            return None;
        }
        Some(values.into_iter().take(MAX_LISTED).map(str::to_owned).collect())
    }
}

fn disables(clause: &RuleClause) -> bool {
    let RuleAction::Set { set } = &clause.action else {
        return false;
    };
    clause.enabled && set.settings.iter().any(|setting| setting.name == "disabled")
}
