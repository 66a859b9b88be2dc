//! Lists the rules, each with whether it has an effect.

use std::collections::{BTreeSet, HashMap};
use std::sync::Arc;

use orana_access::Caller;
use orana_api::configs::{ConfigSummary, ListRules, RuleList, RuleState, RuleSummary, VersionSummary};
use orana_catalog::{ConfigId, Service};
use orana_core::NamespaceId;

use super::clause_origins::add_authors;
use super::routed_service::rule_subject;
use super::rule_value::RuleValue;
use super::versions::summarize_config;
use super::{RuleIndex, clauses, governs, rule_subject_of, validation};
use crate::inventory::{ServiceRef, find_service, visible_services};
use crate::search_words::SearchWords;
use crate::{OperationResult, Operations};

/// `services` is the number of registered services that the rule concerns.
fn state_of(key: &str, text: &str, services: usize) -> RuleState {
    if validation::is_invalid_rule(key, text) {
        RuleState::Invalid
    } else if RuleValue::parse(text).is_disabled() {
        RuleState::Disabled
    } else if services == 0 {
        RuleState::NoMatch
    } else {
        RuleState::Active
    }
}

/// The services with processes that an application or the name of a service stands for.
#[derive(Default)]
struct SubjectCounts {
    all: usize,
    provided: usize,
}

impl SubjectCounts {
    /// Consumers read tags only under the name of the providing application.
    fn of_kind(&self, kind: &str) -> usize {
        if kind == "tag-router" { self.provided } else { self.all }
    }
}

/// The number of services with processes, by namespace and by the subjects whose rules concern them.
fn count_by_subject(services: &[Arc<Service>]) -> HashMap<(&str, String), SubjectCounts> {
    let mut counts: HashMap<_, SubjectCounts> = HashMap::new();
    for service in services {
        if service.provider_count() == 0 && service.registered_consumers.is_empty() {
            continue;
        }
        let mut subjects: BTreeSet<String> = service
            .provided_by
            .union(&service.called_by)
            .map(ToString::to_string)
            .collect();
        subjects.insert(service.id.short_name().into_owned());
        subjects.extend(service.wildcard_keys().map(rule_subject));
        for subject in subjects {
            let is_provider = service.provided_by.contains(subject.as_str());
            let of_subject = counts.entry((&*service.id.namespace, subject)).or_default();
            of_subject.all += 1;
            of_subject.provided += usize::from(is_provider);
        }
    }
    counts
}

/// All rules that the caller may see, in one namespace or in all. `services` are those that it sees.
pub(crate) fn summarize_rules(
    book: &RuleIndex,
    services: &[Arc<Service>],
    caller: &Caller,
    namespace: Option<&str>,
) -> Vec<RuleSummary> {
    let is_wanted =
        |id: &ConfigId| namespace.is_none_or(|name| *id.namespace == *name) && id.is_visible(services, caller);
    let mut counts = None;
    let mut rows = Vec::new();
    for rule in book.all().filter(|rule| is_wanted(&rule.id)) {
        let key = rule.id.dubbo_key();
        let (subject, kind) = rule_subject_of(&key);
        let counts = counts.get_or_insert_with(|| count_by_subject(services));
        let of_subject = counts.get(&(&*rule.id.namespace, subject.to_owned()));
        let concerned = of_subject.map_or(0, |counts| counts.of_kind(kind));
        rows.push(RuleSummary {
            config: summarize_config(&book.state, &rule.id, caller),
            kind: kind.to_owned(),
            subject: subject.to_owned(),
            state: state_of(&key, &rule.text, concerned),
            services: concerned,
            clauses: Vec::new(),
        });
    }
    for key in ConfigId::misplaced_keys(&book.state) {
        if let Ok(id) = ConfigId::of_rule(&NamespaceId::public(), &key)
            && id.is_rule()
            && is_wanted(&id)
        {
            let (subject, kind) = rule_subject_of(&key);
            rows.push(RuleSummary {
                config: ConfigSummary {
                    name: id.to_name(),
                    current: VersionSummary::default(),
                    canary_since: None,
                },
                kind: kind.to_owned(),
                subject: subject.to_owned(),
                state: RuleState::Misplaced,
                services: 0,
                clauses: Vec::new(),
            });
        }
    }
    rows
}

/// Adds the clauses, unless an ACL hides the text from the caller.
fn add_clauses(rule: &mut RuleSummary, book: &RuleIndex, caller: &Caller) {
    let name = &rule.config.name;
    let Ok(id) = ConfigId::of_rule(&NamespaceId::from_stored(&name.namespace), &name.data_id) else {
        return;
    };
    let Some(text) = book.texts(&name.namespace)(&name.data_id) else {
        return;
    };
    let is_hidden = caller.is_guest() || (id.is_protected(&book.state) && !caller.overrides_acls());
    if is_hidden || rule.state == RuleState::Misplaced {
        return;
    }
    let placed = clauses::of_document(&name.data_id, &text);
    rule.clauses = placed.into_iter().map(|placed| placed.clause).collect();
    add_authors(&book.state, &id, &mut rule.clauses);
}

impl Operations {
    /// Lists the rules.
    pub async fn list_rules(self: &Arc<Self>, caller: &Caller, request: ListRules) -> OperationResult<RuleList> {
        let snapshot = self.catalog.snapshot().await?;
        let services = visible_services(&snapshot, caller, request.namespace.as_deref());
        let scope = match (&request.service, &request.application) {
            (Some(id), _) => Some(vec![find_service(
                &snapshot,
                caller,
                ServiceRef::new(id, &request.namespace, &None),
            )?]),
            (None, Some(name)) => Some(
                services
                    .iter()
                    .filter(|service| service.involves(name))
                    .cloned()
                    .collect(),
            ),
            (None, None) => None,
        };
        let caller = caller.clone();
        self.blocking(move |operations| {
            let book = RuleIndex::read(snapshot.state);
            let words = SearchWords::new(request.q.as_deref());
            let is_in_scope = |rule: &RuleSummary, scope: &[Arc<Service>]| {
                let namespace = NamespaceId::from_stored(&rule.config.name.namespace);
                let id = ConfigId::of_rule(&namespace, &rule.config.name.data_id);
                id.is_ok_and(|id| scope.iter().any(|service| governs(&id, service)))
            };
            let mut rules = summarize_rules(&book, &services, &caller, request.namespace.as_deref());
            rules.retain(|rule| {
                words.occur_in(&rule.config.name.data_id) && scope.as_ref().is_none_or(|scope| is_in_scope(rule, scope))
            });
            let mut selected = operations.pages(&request).of(&rules)?;
            for rule in &mut selected.rows {
                add_clauses(rule, &book, &caller);
            }
            Ok(RuleList {
                page: selected.page,
                rules: selected.rows,
            })
        })
        .await
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_rule_is_active_if_it_is_valid_enabled_and_concerns_a_service() {
        let rule = |enabled| format!("scope: application\nkey: shop\nenabled: {enabled}\nconditions:\n- => region=a\n");
        for (text, services, expected) in [
            (rule(true), 1, RuleState::Active),
            (rule(true), 0, RuleState::NoMatch),
            (rule(false), 0, RuleState::Disabled),
            ("conditions: [".to_owned(), 1, RuleState::Invalid),
        ] {
            assert_eq!(state_of("shop.condition-router", &text, services), expected, "{text}");
        }
    }
}
