//! The first stages of an explanation: which entries of the registry's list are usable, and what each
//! override changes.

use std::sync::Arc;

use ahash::{HashSet, HashSetExt, RandomState};
use indexmap::IndexMap;
use orana_core::{Connector, ServiceUrl};

use super::ExplainStage;
use super::value_sources::describe_override;
use crate::configurator::{OverrideEffect, ParameterChange};
use crate::governance::GovernanceRules;
use crate::provider_url::{is_disabled, merge_for_consumer, merge_urls, unusable_reason};

/// Maximum number of overrides that are listed although they do not apply.
const MAX_IDLE_OVERRIDES: usize = 50;

/// Maximum number of notes about invalid overrides.
const MAX_NOTES: usize = 50;

/// Maximum number of different changes that are listed for one override.
const MAX_CHANGES: usize = 20;

/// The result of the first stages.
pub(super) struct CandidateStages {
    pub(super) registered: usize,
    pub(super) stages: Vec<ExplainStage>,
    /// The merged URLs of the usable providers, without duplicates.
    pub(super) listed: HashSet<ServiceUrl>,
}

/// What one override did to all providers.
struct OverrideSummary {
    name: String,
    changes: IndexMap<ParameterChange, usize, RandomState>,
    forbidden: Vec<Arc<str>>,
    applied: usize,
    mismatch: Option<String>,
    removed: Vec<Arc<str>>,
}

/// Applies the first stages to the registry's list from the view of `consumer`.
pub(super) fn candidate_stages(
    entries: &[ServiceUrl],
    consumer: &ServiceUrl,
    governance: &GovernanceRules,
    connector: &dyn Connector,
) -> CandidateStages {
    let providers: Vec<&ServiceUrl> = entries.iter().filter(|url| !url.is_empty_marker()).collect();
    let mut skipped: IndexMap<&'static str, Vec<Arc<str>>, RandomState> = IndexMap::default();
    let mut summaries: Vec<OverrideSummary> = Vec::new();
    let mut disabled_by_program: Vec<Arc<str>> = Vec::new();
    let mut duplicates: Vec<Arc<str>> = Vec::new();
    let mut listed = HashSet::with_capacity(providers.len());
    for provider in &providers {
        let address: Arc<str> = provider.address().into();
        if let Some(reason) = unusable_reason(provider, consumer, connector) {
            skipped.entry(reason).or_default().push(address);
            continue;
        }
        let effects = governance.effects(&merge_urls(provider, consumer));
        let switch = effects.iter().rposition(|effect| effect.changes.iter().any(is_switch));
        if summaries.is_empty() {
            summaries = effects.iter().map(OverrideSummary::new).collect();
        }
        for (summary, effect) in summaries.iter_mut().zip(effects) {
            summary.add(effect);
        }
        let url = merge_for_consumer(provider, consumer, governance);
        if is_disabled(&url) {
            match switch.and_then(|switch| summaries.get_mut(switch)) {
                Some(summary) => summary.removed.push(address),
                None if is_disabled(&merge_urls(provider, consumer)) => {
                    skipped.entry("it is registered as disabled").or_default().push(address);
                }
                None => disabled_by_program.push(address),
            }
        } else if !listed.insert(url) {
            duplicates.push(address);
        }
    }
    let mut remaining = providers.len();
    let mut stages = Vec::new();
    let mut stage = |name: &str, rule: String, removed: Vec<Arc<str>>| {
        let before = remaining;
        remaining -= removed.len();
        stages.push(ExplainStage {
            name: name.to_owned(),
            rule,
            before,
            after: remaining,
            removed,
        });
    };
    for (reason, removed) in skipped {
        stage("usable", format!("not usable: {reason}"), removed);
    }
    if !duplicates.is_empty() {
        stage("usable", "listed more than once".to_owned(), duplicates);
    }
    let mut inactive = 0;
    for summary in summaries {
        if summary.applied == 0 {
            inactive += 1;
            if inactive > MAX_IDLE_OVERRIDES {
                continue;
            }
        }
        stage("configurator", summary.describe(providers.len()), summary.removed);
    }
    if inactive > MAX_IDLE_OVERRIDES {
        let more = inactive - MAX_IDLE_OVERRIDES;
        stage(
            "configurator",
            format!("{more} more overrides do not apply"),
            Vec::new(),
        );
    }
    for note in governance.notes.iter().take(MAX_NOTES) {
        stage("configurator", note.clone(), Vec::new());
    }
    if governance.notes.len() > MAX_NOTES {
        let more = governance.notes.len() - MAX_NOTES;
        stage("configurator", format!("{more} more overrides are invalid"), Vec::new());
    }
    if !disabled_by_program.is_empty() {
        stage(
            "configurator",
            "disabled by a configurator defined in code".to_owned(),
            disabled_by_program,
        );
    }
    CandidateStages {
        registered: providers.len(),
        stages,
        listed,
    }
}

/// Returns true if the change enables or disables a provider.
fn is_switch(change: &ParameterChange) -> bool {
    matches!(&*change.key, "disabled" | "enabled")
}

impl OverrideSummary {
    fn new(effect: &OverrideEffect) -> OverrideSummary {
        OverrideSummary {
            name: describe_override(effect),
            changes: IndexMap::default(),
            forbidden: effect.forbidden.clone(),
            applied: 0,
            mismatch: None,
            removed: Vec::new(),
        }
    }

    fn add(&mut self, effect: OverrideEffect) {
        match effect.mismatch {
            Some(reason) => {
                self.mismatch.get_or_insert(reason);
            }
            None => self.applied += 1,
        }
        for change in effect.changes {
            let count_before = self.changes.len();
            match self.changes.get_mut(&change) {
                Some(count) => *count += 1,
                None if count_before < MAX_CHANGES => {
                    self.changes.insert(change, 1);
                }
                None => {}
            }
        }
    }

    /// Describes the changes, with the number of changed providers out of `all`.
    fn describe(&self, all: usize) -> String {
        let mut parts: Vec<String> = Vec::new();
        if self.applied == 0 {
            let reason = self.mismatch.as_deref().unwrap_or("there is no provider");
            parts.push(format!("does not apply: {reason}"));
        }
        for (change, count) in &self.changes {
            let before = change.before.as_deref().unwrap_or("none");
            let (key, after) = (&change.key, &change.after);
            parts.push(format!("{key} {before} → {after} for {count} of {all}"));
        }
        if self.applied > 0 && self.changes.is_empty() {
            parts.push("no change".to_owned());
        }
        for key in &self.forbidden {
            parts.push(format!("not allowed to set {key}"));
        }
        format!("{}: {}", self.name, parts.join(", "))
    }
}
