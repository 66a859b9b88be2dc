//! The path that every config change by an operator takes: syntax check, permission check, dry run, and one audited
//! command.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Instant;

use orana_access::{Caller, random_text};
use orana_api::changes::{ChangeEffect, ChangeResult, ConfigWrite as DescribedWrite};
use orana_api::{Message, ProblemCode, TimeSpan, message};
use orana_catalog::{
    Access, Audience, CatalogError, Config, ConfigId, ConfigPlan, ConfigWrite, MAX_CONFIG_BYTES, Service, Version,
    View, text_of,
};
use orana_core::Revision;
use orana_core::audit::AuditEvent;
use orana_kernel::Blocking;
use orana_kernel::lookup::services_in;
use orana_kernel::masking::{check_masks, sees_config_secrets, sees_service_secrets};
use orana_kernel::namespaces::check_not_stray;
use orana_member::wall_time;
use orana_state::audit::AuditNote;
use orana_state::{Record, RecordWrite};
use orana_traffic::{
    DRY_RUN_TIME, RuleComparison, RuleIndex, clauses, governs, hidden_application_caution, legacy_rules, masked_rules,
    warn_of_unknown_methods,
};
use orana_transport::{ApiError, ApiResult};

use crate::expiry::RevertTimer;
use crate::key_changes::{KeyChanges, compare_keys};
use crate::versions::{content_size, etag, unified_diff};
use crate::{Configs, validation};

/// The change of one configuration. `None` stands for one that does not exist.
#[derive(Clone, Debug, PartialEq)]
pub(crate) struct PlannedWrite {
    pub(crate) id: ConfigId,
    pub(crate) before: Option<Version>,
    pub(crate) after: Option<Version>,
    /// The command that has written `before`.
    pub(crate) changed: Revision,
    /// Whether the config had content or a canary release.
    pub(crate) existed: bool,
}

/// Writes that are applied together, with their entry in the audit log.
pub(crate) struct PlannedChange {
    pub(crate) event: AuditEvent,
    pub(crate) writes: Vec<PlannedWrite>,
    pub(crate) canary_writes: Vec<ConfigWrite>,
    /// The release that the change publishes to all clients. Ending it loses nothing, so it gets no warning.
    pub(crate) promoted: Option<Audience>,
    /// Timers that start or end with the change.
    pub(crate) records: Vec<RecordWrite>,
    pub(crate) warnings: Vec<Message>,
    /// Whether an invalid rule is only a warning: the operator has forced it, or it is restored or imported.
    pub(crate) allows_invalid_rules: bool,
}

#[derive(Clone, Default)]
pub(crate) struct ChangeOptions {
    pub(crate) dry_run: bool,
    pub(crate) revert_after: Option<TimeSpan>,
    pub(crate) reason: Option<String>,
    /// The only method that the dry run tries.
    pub(crate) method: Option<String>,
    pub(crate) sets_weights: bool,
}

impl ChangeOptions {
    pub(crate) fn new(dry_run: bool, revert_after: Option<TimeSpan>, reason: Option<String>) -> ChangeOptions {
        ChangeOptions {
            dry_run,
            revert_after,
            reason,
            ..ChangeOptions::default()
        }
    }
}

impl PlannedWrite {
    pub(crate) fn new(present: &Config, after: Option<Version>) -> PlannedWrite {
        PlannedWrite {
            id: present.id.clone(),
            before: present.version().cloned(),
            after,
            changed: present.changed,
            existed: present.exists(),
        }
    }

    fn changes_anything(&self) -> bool {
        match (&self.before, &self.after) {
            (Some(before), Some(after)) => !before.has_same_content(after),
            (_, after) => self.existed || after.is_some(),
        }
    }

    fn check_masks(&self) -> ApiResult<Option<Message>> {
        check_masks(
            &self.id.display_data_id(),
            &text_of(self.before.as_ref()),
            &text_of(self.after.as_ref()),
        )
    }

    /// Rules have checks of their own, and a deletion needs no list of keys.
    pub(crate) fn compare_keys(&self) -> KeyChanges {
        let Some(after) = self.after.as_ref().filter(|_| !self.id.is_rule()) else {
            return KeyChanges::default();
        };
        let data_id = self.id.display_data_id();
        let syntax = validation::syntax_of(&data_id, &after.attributes.format);
        compare_keys(syntax, &text_of(self.before.as_ref()), &after.content.display())
    }

    /// Whether a provider no longer gets a weight from this rule.
    fn removes_weights(&self) -> bool {
        let weighted = |version: &Option<Version>| {
            clauses::weighted_addresses(&clauses::of_document(&self.id.dubbo_key(), &text_of(version.as_ref())))
        };
        !weighted(&self.before).is_subset(&weighted(&self.after))
    }

    /// Blocks.
    pub(crate) fn describe(&self, caller: &Caller) -> DescribedWrite {
        DescribedWrite {
            name: self.id.to_name(),
            etag: etag(self.changed),
            deleted: self.after.is_none(),
            diff: unified_diff(
                &text_of(self.before.as_ref()),
                &text_of(self.after.as_ref()),
                sees_config_secrets(caller, &self.id),
            ),
        }
    }
}

impl PlannedChange {
    pub(crate) fn new(event: AuditEvent, writes: Vec<PlannedWrite>) -> PlannedChange {
        PlannedChange {
            event,
            writes,
            canary_writes: Vec::new(),
            promoted: None,
            records: Vec::new(),
            warnings: Vec::new(),
            allows_invalid_rules: false,
        }
    }

    /// Adds the writes, their copies for Dubbo 2.6 and the timers. The plan is rejected if another client
    /// writes one of the configurations in the meantime.
    pub(crate) fn add_to(&self, plan: &mut ConfigPlan, view: &View) -> ApiResult<()> {
        for write in &self.writes {
            let config_write = ConfigWrite {
                id: write.id.clone(),
                audience: None,
                version: write.after.clone(),
                named: None,
                expected: Some(write.changed),
            };
            view.plan_write(plan, &config_write)?;
            plan.change.writes.extend(legacy_rules::update_copies(
                view,
                &write.id,
                &text_of(write.after.as_ref()),
            ));
        }
        for write in &self.canary_writes {
            view.plan_write(plan, write)?;
        }
        plan.change.records.extend(self.records.iter().cloned());
        Ok(())
    }

    /// Checks permissions and content, and drops the writes that change nothing. Blocks.
    fn check(&mut self, view: &View, caller: &Caller) -> ApiResult<()> {
        // A viewer could otherwise guess a masked value by trying content until the diff is empty.
        if self.writes.iter().all(|write| sees_config_secrets(caller, &write.id)) {
            self.writes.retain(PlannedWrite::changes_anything);
            for write in &self.writes {
                self.warnings.extend(write.check_masks()?);
            }
            // The warnings do not name their config, and an import has a review of its own.
            if let [only] = &self.writes[..] {
                self.warnings.extend(only.compare_keys().warnings);
            }
        }
        for write in &self.writes {
            view.check_config(caller, &write.id, Access::Write)?;
        }
        let created = self
            .writes
            .iter()
            .filter(|write| write.before.is_none() && write.after.is_some());
        for namespace in BTreeSet::from_iter(created.map(|write| &write.id.namespace)) {
            check_not_stray(view, caller, namespace)?;
        }
        self.validate()
    }

    /// Checks size and syntax, and collects the warnings.
    fn validate(&mut self) -> ApiResult<()> {
        let bytes: usize = self.writes.iter().map(|write| content_size(write.after.as_ref())).sum();
        if self.writes.len() > 1 && bytes > MAX_CONFIG_BYTES {
            return Err(ApiError::new(
                ProblemCode::PayloadTooLarge,
                message!(
                    ChangeTooLarge,
                    "the change includes too many configurations; split it into smaller changes"
                ),
            ));
        }
        for write in &self.writes {
            let Some(version) = &write.after else { continue };
            self.warnings.extend(validation::check_encoding(
                &write.id,
                write.before.as_ref(),
                Some(version),
            ));
            match validation::check_version(&write.id, version) {
                Ok(warnings) => self.warnings.extend(warnings),
                Err(error) if self.allows_invalid_rules => self.warnings.push(error.into_message()),
                Err(error) => return Err(error),
            }
            if write.id.is_rule() && legacy_rules::has_too_many_copies(&version.content.display()) {
                self.warnings.push(message!(
                    RuleNotForDubbo26,
                    "Dubbo 2.6 does not get this rule, because it lists too many addresses"
                ));
            }
        }
        Ok(())
    }
}

impl Configs {
    /// Checks that configs still have these revisions. A change without writes has no command that would check it.
    async fn confirm_unchanged(&self, caller: &Caller, bases: &[(ConfigId, Revision)]) -> ApiResult<()> {
        self.kernel.catch_up().await?;
        let view = self.kernel.view(caller).await?;
        for (id, changed) in bases {
            if view.config(id)?.changed != *changed {
                return Err(CatalogError::Replaced(id.display_data_id()).into());
            }
        }
        Ok(())
    }

    /// Checks a change and finds its effect. Then writes it, unless it is a dry run.
    pub(crate) async fn publish(
        self: &Arc<Self>,
        view: View,
        caller: &Caller,
        mut change: PlannedChange,
        options: &ChangeOptions,
    ) -> ApiResult<ChangeResult> {
        let bases = Vec::from_iter(change.writes.iter().map(|write| (write.id.clone(), write.changed)));
        let checked_view = view.clone();
        let checking = self.run_job(caller, move |_, caller| {
            change.check(&checked_view, caller)?;
            Ok(change)
        });
        let mut change = checking.await?;
        change
            .warnings
            .extend(self.warn_of_used_revisions(&change.writes).await?);
        change.report_canary_releases(&view)?;
        // This asks all members, which a write must not wait for.
        if let [only] = &change.writes[..]
            && options.dry_run
            && only.after.is_some()
            && !only.id.is_rule()
        {
            let conflicts = Box::pin(self.new_key_conflicts(&view, caller, only.clone())).await?;
            change.warnings.extend(conflicts);
        }
        let mut plan = ConfigPlan::default();
        change.add_to(&mut plan, &view)?;
        let revision = view.records().revision();
        let rules = self.planned_rules(view, &change).await?;
        let described_options = options.clone();
        // Everything that can be refused comes before the write.
        let describing = self.run_job(caller, move |_, caller| {
            let effect = rules.map(|rules| rules.find_effect(caller, &mut change, &described_options));
            let writes = Vec::from_iter(change.writes.iter().map(|write| write.describe(caller)));
            Ok((change, effect.transpose()?, writes))
        });
        let (mut change, effect, mut writes) = describing.await?;

        let revert_at = options.revert_after.map(|duration| wall_time() + duration.0);
        let mut written = None;
        if !options.dry_run && plan.is_empty() {
            self.confirm_unchanged(caller, &bases).await?;
        } else if !options.dry_run {
            if let Some(due_at) = revert_at {
                let name = random_text().map_err(ApiError::internal)?;
                plan.change
                    .records
                    .push(RevertTimer { due_at }.put(&[&name]).expecting(Revision(0)));
            }
            let note = AuditNote::new(change.event, options.reason.as_deref());
            let committed = self.kernel.commit_configs(caller, note, plan).await?;
            writes.iter_mut().for_each(|write| write.etag = etag(committed));
            written = Some(committed);
        }
        change.warnings.sort_by(|one, other| one.text.cmp(&other.text));
        change.warnings.dedup();
        Ok(ChangeResult {
            id: written.map(|zxid| zxid.to_string()),
            revision: written.unwrap_or(revision),
            dry_run: options.dry_run,
            revert_at,
            writes,
            effect,
            warnings: change.warnings.iter().map(Message::to_string).collect(),
            validation_warnings: change.warnings,
        })
    }

    /// Collects what a dry run needs; `None` if the change has no rule.
    async fn planned_rules(self: &Arc<Self>, view: View, change: &PlannedChange) -> ApiResult<Option<PlannedRules>> {
        let rules = Vec::from_iter(change.writes.iter().filter(|write| write.id.is_rule()));
        if rules.is_empty() {
            return Ok(None);
        }
        let book = self.traffic.rule_index(&view).await?;
        let mut services = services_in(&view, None);
        services.retain(|service| rules.iter().any(|rule| governs(&rule.id, service)));
        let subscribers = self.traffic.subscribing_consumers(&services).await;
        Ok(Some(PlannedRules {
            view,
            book,
            services,
            subscribers,
        }))
    }
}

/// The registry that the rules of a change are tried on.
struct PlannedRules {
    view: View,
    book: Arc<RuleIndex>,
    /// The services that the rules govern.
    services: Vec<Arc<Service>>,
    /// For each of `services`, the consumers that only subscribe.
    subscribers: Vec<BTreeSet<String>>,
}

impl PlannedRules {
    /// The effect on the registered consumers. Adds warnings to the change. Blocks.
    fn find_effect(
        &self,
        caller: &Caller,
        change: &mut PlannedChange,
        options: &ChangeOptions,
    ) -> ApiResult<ChangeEffect> {
        let PlannedRules {
            view, book, services, ..
        } = self;
        let rules = Vec::from_iter(change.writes.iter().filter(|write| write.id.is_rule()));
        let mut comparison = RuleComparison::new(options.method.as_deref(), Instant::now() + DRY_RUN_TIME);
        for rule in &rules {
            if rule.removes_weights() {
                change.warnings.push(message!(
                    RuleWeightsReturn,
                    "providers return to their own weights, which the registry does not know while a rule sets others"
                ));
            }
            let (before, after) = (text_of(rule.before.as_ref()), text_of(rule.after.as_ref()));
            change
                .warnings
                .extend(warn_of_unknown_methods(view, services, &rule.id, &before, &after));
        }
        for (service, subscribers) in services.iter().zip(&self.subscribers) {
            change.warnings.extend(hidden_application_caution(service));
            if comparison.is_over() {
                comparison.skip(service.registered_consumers.len());
                continue;
            }
            let present = book.texts(&service.id.namespace);
            let planned = |data_id: &str| {
                let is_written =
                    |rule: &&&PlannedWrite| rule.id.namespace == service.id.namespace && rule.id.dubbo_key() == data_id;
                match rules.iter().find(is_written) {
                    Some(rule) => rule.after.as_ref().map(|version| version.content.display().into()),
                    None => present(data_id),
                }
            };
            if let Some(routed) = book.routed(service, wall_time()) {
                let sees_secrets = sees_service_secrets(caller, service);
                comparison.add(
                    &routed.with_consumers(subscribers).masked(sees_secrets),
                    &masked_rules(&present, sees_secrets),
                    &masked_rules(&planned, sees_secrets),
                )?;
            }
        }
        let only_removes = rules
            .iter()
            .all(|rule| content_size(rule.after.as_ref()) < content_size(rule.before.as_ref()));
        if !comparison.has_effect && comparison.is_complete() && !only_removes {
            change.warnings.push(message!(
                ChangeWithoutEffect,
                "the providers, weights, timeouts and retries of all registered consumers stay the same"
            ));
        }
        if comparison.ignores_weights && options.sets_weights {
            change.warnings.push(message!(
                ChangeWeightsIgnored,
                "some consumers use `consistenthash`, which ignores weights"
            ));
        }
        Ok(comparison.into_effect())
    }
}
