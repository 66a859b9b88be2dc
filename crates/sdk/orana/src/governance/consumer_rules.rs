//! All active rules of one consumer, and the governance that results from them. This is pure state: it receives changes
//! and does no I/O.

use std::collections::BTreeMap;
use std::convert::Infallible;
use std::sync::Arc;

use orana_core::rule::{ConditionRule, MigrationRule, RuleError, TagRule};
use orana_core::{Category, ServiceUrl};
use orana_routing::configurator::{OverrideContext, ServiceSide};
use orana_routing::router::{ConditionRouter, InactiveRule, MockSelector, RouterChain, TagRouter};
use orana_routing::{Configurator, GovernanceRules, Router};
use orana_wire::rule::{self, ParsedRule, RuleWarning};

use super::active_overrides::ActiveOverrides;
use super::active_rule::{ActiveRule, ActiveRules};
use super::code_rules::CodeRules;
use super::document_kind::RuleDocumentKind;
use super::document_watch::RuleChange;
use super::url_rules::{UrlRules, new_notes};

/// The rules in force for one consumer.
#[derive(Default)]
pub(crate) struct ConsumerRules {
    /// The host under which the consumer registers. Rules for single consumers are compared with it.
    local_host: Box<str>,
    program: CodeRules,
    /// The overrides and the routers that the registry lists as URLs, the format of Dubbo 2.6.
    override_urls: UrlRules,
    router_urls: UrlRules,
    /// The lists from which they were parsed, by category.
    registry_lists: BTreeMap<Category, Arc<[ServiceUrl]>>,
    overrides: ActiveOverrides,
    conditions: ActiveRules<ConditionRule>,
    tags: ActiveRule<TagRule>,
    migration: ActiveRule<MigrationRule>,
    /// Rule kinds that are recognized but never run.
    unsupported: ActiveRules<Infallible>,
    /// The overrides as they apply to this consumer. Replaced only on a change, because a new
    /// configurator makes the directory merge all provider URLs again.
    configurator: Option<Arc<dyn Configurator>>,
}

impl ConsumerRules {
    /// Starts with the rules of the program.
    pub(crate) fn new(local_host: &str, own: CodeRules) -> ConsumerRules {
        let mut rules = ConsumerRules {
            local_host: local_host.into(),
            program: own,
            ..ConsumerRules::default()
        };
        for note in rules.rebuild_configurator() {
            tracing::warn!("{note}");
        }
        rules
    }

    /// Applies the current content of a document. Returns new warnings.
    pub(crate) fn update(&mut self, change: &RuleChange) -> Vec<String> {
        let kind = change.kind;
        match kind {
            RuleDocumentKind::ApplicationOverrides | RuleDocumentKind::ServiceOverrides => {
                let mut notes = self.overrides.update(change);
                notes.extend(self.rebuild_configurator());
                notes
            }
            RuleDocumentKind::ServiceConditions
            | RuleDocumentKind::ProviderConditions
            | RuleDocumentKind::ApplicationConditions => {
                let document = self.conditions.entry(kind).or_default();
                document.update(change, rule::parse_condition_rule)
            }
            RuleDocumentKind::ProviderTags => self.tags.update(change, |key, text| {
                rule::parse_tag_rule(key, text).and_then(check_tag_patterns)
            }),
            RuleDocumentKind::Migration => self.migration.update(change, rule::parse_migration_rule),
            RuleDocumentKind::ServiceAffinity
            | RuleDocumentKind::ProviderAffinity
            | RuleDocumentKind::ProviderScript
            | RuleDocumentKind::ProviderMesh => {
                let document = self.unsupported.entry(kind).or_default();
                document.update(change, |key, text| match kind {
                    RuleDocumentKind::ProviderScript => rule::parse_script_rule(key, text),
                    RuleDocumentKind::ProviderMesh => Ok(rule::parse_mesh_rule(key, text)),
                    _ => rule::parse_affinity_rule(key, text),
                })
            }
        }
    }

    /// Removes the rules of the providing application. They must not outlast it if those of the next one cannot be read.
    pub(crate) fn forget_provider_rules(&mut self) {
        self.tags = ActiveRule::default();
        for kind in RuleDocumentKind::PROVIDER_KINDS {
            self.conditions.remove(&kind);
            self.unsupported.remove(&kind);
        }
    }

    /// The rule that selects registrations.
    pub(crate) fn migration(&self) -> Option<&MigrationRule> {
        self.migration.rule()
    }

    /// Applies the rules that the registry lists as URLs. Categories that are missing from a
    /// notification stay unchanged. Returns new warnings, or `None` if the list has not changed.
    pub(crate) fn update_urls(&mut self, category: Category, urls: &Arc<[ServiceUrl]>) -> Option<Vec<String>> {
        let known = self.registry_lists.insert(category, Arc::clone(urls));
        if known.is_some_and(|known| known == *urls) {
            return None;
        }
        let rules = match category {
            Category::Routers => &mut self.router_urls,
            _ => &mut self.override_urls,
        };
        let before = std::mem::replace(rules, UrlRules::parse(urls));
        rules.conditions.sort_by_key(|condition| condition.priority);
        let mut notes = new_notes(&rules.notes, &before.notes);
        if rules.overrides != before.overrides {
            notes.extend(self.rebuild_configurator());
        }
        Some(notes)
    }

    /// The governance for the directory.
    pub(crate) fn governance(&self) -> GovernanceRules {
        let notes = self.override_urls.notes.iter().chain(self.overrides.notes());
        GovernanceRules {
            configurator: self.configurator.clone(),
            notes: notes.cloned().collect(),
            routers: Arc::new(RouterChain::new(self.routers())),
        }
    }

    /// The routers in Dubbo's order: mocks, registry URLs (2.6), tags, conditions of the service, of the
    /// providing application, of the consuming application. The rules of the program come last.
    fn routers(&self) -> Vec<Arc<dyn Router>> {
        let mut routers: Vec<Arc<dyn Router>> = vec![Arc::new(MockSelector)];
        routers.extend(self.router_urls.conditions.iter().flat_map(ConditionRouter::of));
        push_inactive_rules(&mut routers, "condition", &self.router_urls.notes);
        routers.push(Arc::new(TagRouter::new(
            self.tags.rule().or(self.program.tags.as_ref()),
        )));
        push_inactive_rules(&mut routers, "tag", self.tags.notes());
        for document in self.conditions.values() {
            routers.extend(document.rule().into_iter().flat_map(ConditionRouter::of));
            push_inactive_rules(&mut routers, "condition", document.notes());
        }
        for (kind, document) in &self.unsupported {
            let name = match kind {
                RuleDocumentKind::ProviderScript => "script",
                RuleDocumentKind::ProviderMesh => "mesh",
                _ => "affinity",
            };
            push_inactive_rules(&mut routers, name, document.notes());
        }
        routers.extend(self.program.conditions.iter().flat_map(ConditionRouter::of));
        routers.extend(self.program.routers.iter().cloned());
        routers
    }

    /// Rebuilds the configurator. Returns overrides that have become invalid since the last call.
    fn rebuild_configurator(&mut self) -> Vec<String> {
        let notes = self.overrides.rebuild(|configurators| {
            // Operators' rules override the application's own.
            configurators.add_layer(&self.program.overrides);
            configurators.add_layer(&self.override_urls.overrides);
        });
        let position = OverrideContext {
            side: ServiceSide::Consumer,
            local_host: &self.local_host,
        };
        let configurators = &self.overrides.configurators;
        self.configurator = (!configurators.is_empty()).then(|| Arc::new(configurators.index_for(&position)) as _);
        notes
    }
}

/// Rejects tag rules whose patterns are invalid, which parsing alone does not detect. Adds remarks on addresses
/// that match nothing.
pub(super) fn check_tag_patterns(mut parsed: ParsedRule<TagRule>) -> Result<ParsedRule<TagRule>, RuleError> {
    if let Some(problem) = parsed.rule().and_then(TagRouter::problem) {
        return Err(problem);
    }
    let unmatched = parsed.rule().map(TagRouter::unmatched_addresses).unwrap_or_default();
    let warnings = unmatched
        .into_iter()
        .take(rule::limits::WARNINGS)
        .map(|problem| RuleWarning {
            text: problem.reason,
            location: problem.location,
        });
    parsed.warnings.extend(warnings);
    Ok(parsed)
}

/// Adds routers without effect, so that explanations list these rules.
fn push_inactive_rules(routers: &mut Vec<Arc<dyn Router>>, name: &str, notes: &[String]) {
    routers.extend(
        notes
            .iter()
            .map(|note| Arc::new(InactiveRule::new(name, note)) as Arc<dyn Router>),
    );
}
