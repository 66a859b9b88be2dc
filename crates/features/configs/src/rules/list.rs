//! Lists the rules, each with whether it has an effect.

use std::collections::HashSet;
use std::sync::Arc;

use orana_access::Caller;
use orana_api::configs::{ConfigSummary, ListRules, RuleList, RuleState, RuleSummary, VersionSummary};
use orana_catalog::{ConfigId, Service, View};
use orana_core::{NamespaceId, ServiceSelector};
use orana_kernel::Blocking;
use orana_kernel::lookup::{ServiceRef, find_service};
use orana_kernel::search_words::SearchWords;
use orana_traffic::{RuleIndex, RuleValue, clauses, governs, rule_subject, rule_subject_of};
use orana_transport::ApiResult;

use crate::versions::summarize_config;
use crate::{Configs, validation};

/// A rule with its state, before the cost of its row is spent.
pub struct FoundRule {
    /// The config that holds the rule.
    pub id: ConfigId,
    /// Whether the rule has an effect.
    pub state: RuleState,
}

fn state_of_text(key: &str, text: &str) -> RuleState {
    if validation::is_invalid_rule(key, text) {
        RuleState::Invalid
    } else if RuleValue::parse(text).is_disabled() {
        RuleState::Disabled
    } else {
        RuleState::Active
    }
}

/// `has_services` says whether the rule concerns a registered service.
fn state_of(of_text: RuleState, has_services: bool) -> RuleState {
    match of_text {
        RuleState::Active if !has_services => RuleState::NoMatch,
        state => state,
    }
}

/// The services with processes that a rule concerns.
fn concerned_services<'s>(
    view: &'s View,
    namespace: &'s NamespaceId,
    key: &'s str,
) -> impl Iterator<Item = &'s Arc<Service>> {
    let (subject, kind) = rule_subject_of(key);
    let by_interface = match subject.split_once(':') {
        Some((ServiceSelector::ANY, _)) => view.services().collect(),
        Some((interface, _)) => view.named(interface).collect(),
        None => Vec::new(),
    };
    let is_subject = move |service: &Service| {
        // Consumers read tags only under the name of the providing application.
        if kind == "tag-router" {
            return service.provided_by.contains(subject);
        }
        service.involves(subject)
            || service.id.short_name() == subject
            || service.wildcard_keys().any(|key| rule_subject(key) == subject)
    };
    let mut seen = HashSet::new();
    let candidates = view.involving(subject).chain(view.named(subject)).chain(by_interface);
    candidates.filter(move |service| {
        let has_processes = service.provider_count() > 0 || !service.registered_consumers.is_empty();
        service.id.namespace == *namespace && has_processes && is_subject(service) && seen.insert(service.serial)
    })
}

/// The wanted rules that the caller may see, in one namespace or in all.
pub fn find_rules(
    book: &RuleIndex,
    view: &View,
    namespace: Option<&NamespaceId>,
    is_wanted: impl Fn(&ConfigId) -> bool,
) -> Vec<FoundRule> {
    let is_found =
        |id: &ConfigId| namespace.is_none_or(|name| id.namespace == *name) && is_wanted(id) && view.shows_config(id);
    let mut found = Vec::new();
    for rule in book.all().filter(|rule| is_found(&rule.id)) {
        let key = rule.id.dubbo_key();
        let of_text = *rule.state_of_text.get_or_init(|| state_of_text(&key, &rule.text));
        let mut services = concerned_services(view, &rule.id.namespace, &key);
        found.push(FoundRule {
            id: rule.id.clone(),
            state: state_of(of_text, services.next().is_some()),
        });
    }
    for key in book.misplaced_keys() {
        if let Ok(id) = ConfigId::of_rule(&NamespaceId::public(), &key)
            && id.is_rule()
            && is_found(&id)
        {
            let state = RuleState::Misplaced;
            found.push(FoundRule { id, state });
        }
    }
    found
}

impl FoundRule {
    /// The user who last changed the rule.
    pub fn author(&self, view: &View) -> Option<String> {
        summarize_config(view, &self.id).current.user
    }

    /// Its row, without the clauses.
    pub fn summarize(&self, view: &View) -> RuleSummary {
        let key = self.id.dubbo_key();
        let (subject, kind) = rule_subject_of(&key);
        let mut summary = RuleSummary {
            config: ConfigSummary {
                name: self.id.to_name(),
                current: VersionSummary::default(),
                canary_since: None,
            },
            kind: kind.to_owned(),
            subject: subject.to_owned(),
            state: self.state,
            services: 0,
            clauses: Vec::new(),
        };
        if self.state != RuleState::Misplaced {
            summary.config = summarize_config(view, &self.id);
            summary.services = concerned_services(view, &self.id.namespace, &key).count();
        }
        summary
    }
}

/// Adds the clauses, unless an ACL hides the text from the caller.
fn add_clauses(rule: &mut RuleSummary, book: &RuleIndex, view: &View, caller: &Caller) {
    let name = &rule.config.name;
    let Ok(id) = ConfigId::of_rule(&NamespaceId::from_stored(&name.namespace), &name.data_id) else {
        return;
    };
    let Some(text) = book.texts(&name.namespace)(&name.data_id) else {
        return;
    };
    let is_hidden = caller.is_guest() || view.records().is_protected(&id);
    if is_hidden || rule.state == RuleState::Misplaced {
        return;
    }
    let placed = clauses::of_document(&name.data_id, &text);
    rule.clauses = placed.into_iter().map(|placed| placed.clause).collect();
    book.add_authors(&id, &mut rule.clauses);
}

impl Configs {
    /// Lists the rules.
    pub async fn list_rules(self: &Arc<Self>, caller: &Caller, request: ListRules) -> ApiResult<RuleList> {
        let view = self.kernel.view(caller).await?;
        let scope = match (&request.service, &request.application) {
            (Some(id), _) => Some(vec![find_service(
                &view,
                caller,
                ServiceRef::new(id, &request.namespace, &None),
            )?]),
            (None, Some(name)) => Some(view.involving(name).cloned().collect()),
            (None, None) => None,
        };
        let book = self.traffic.rule_index(&view).await?;
        self.run_job(caller, move |this, caller| {
            let words = SearchWords::new(request.q.as_deref());
            let is_wanted = |id: &ConfigId| {
                let governs_any = |scope: &Vec<Arc<Service>>| scope.iter().any(|service| governs(id, service));
                words.occur_in(&id.display_data_id()) && scope.as_ref().is_none_or(governs_any)
            };
            let rules = find_rules(&book, &view, request.namespace.as_ref(), is_wanted);
            let pages = this.kernel.pages(&request);
            let mut selected = pages.describing(&rules, |rule| rule.summarize(&view))?;
            for rule in &mut selected.rows {
                add_clauses(rule, &book, &view, caller);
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
            let of_text = state_of_text("shop.condition-router", &text);
            assert_eq!(state_of(of_text, services > 0), expected, "{text}");
        }
    }
}
