//! Starts a rollout: reviews the change as a direct publish would, finds the instances, and writes the first stage.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use orana_access::Caller;
use orana_api::configs::PutConfig;
use orana_api::rollouts::{CheckResult, Rollout, RolloutPolicy, RolloutResult, StartRollout, WatchedInstance};
use orana_api::{Message, ProblemCode, message};
use orana_catalog::{
    Access, Audience, Config, ConfigId, ConfigPlan, ConfigWrite, Exception, Records, StageAudience, View, is_config_of,
};
use orana_core::audit::{AuditEvent, RolloutStep};
use orana_core::{NamespaceId, Revision};
use orana_kernel::health_endpoint::{ProbeKind, health_probe};
use orana_kernel::lookup::may_read_details;
use orana_kernel::masking::sees_config_secrets;
use orana_member::wall_time;
use orana_state::audit::AuditNote;
use orana_state::{RecordWrite, ServiceDirectory};
use orana_transport::{ApiError, ApiResult, shorten};

use super::checks::{SCRAPE_INTERVAL, evidence_of};
use super::decision::has_signal;
use super::error_ratio::has_past_errors;
use super::listeners::{Participant, StageableListeners};
use super::neighbors::{Neighbors, claim_choice, waiting_cause};
use super::policy::namespace_policy;
use super::record::{OpenRollout, RolloutRecord};
use super::request_counts::metrics_sources;
use super::stages::{next_stage, plan_stages};
use super::transition::describe_step;
use crate::Configs;
use crate::canary::open_release;
use crate::editing::{named_attributes, plan_put};
use crate::planned_change::{ChangeOptions, PlannedWrite};

const MAX_ACTIVE_PER_ACCOUNT: usize = 100;
const MAX_SERVICES: usize = 200;
const MAX_ADDED_KEYS: usize = 20;

fn as_direct_publish(request: &StartRollout) -> PutConfig {
    PutConfig {
        config: request.config.clone(),
        content: request.content.clone().into(),
        format: request.format.clone(),
        description: request.description.clone(),
        tags: request.tags.clone(),
        application: request.application.clone(),
        if_match: request.if_match.clone(),
        if_none_match: request.if_none_match.clone(),
        force: request.force,
        dry_run: request.dry_run,
        revert_after: None,
        reason: request.reason.clone(),
    }
}

fn check_no_automatic_rollout(config: &Config) -> ApiResult<()> {
    if config.staged().is_none() {
        return Ok(());
    }
    Err(ApiError::conflict(message!(
        RolloutInProgress,
        "a rollout of `{data_id}` is in progress; abort or promote it first, or publish directly",
        data_id = config.id.display_data_id()
    )))
}

fn check_can_start(view: &View, caller: &Caller, config: &Config) -> ApiResult<()> {
    if open_release(config).is_some() {
        return Err(ApiError::conflict(message!(
            RolloutCanaryOpen,
            "`{data_id}` has a canary release; abort or promote it first",
            data_id = config.id.display_data_id()
        )));
    }
    let released = view.configs_with_canary_release(Some(&config.id.namespace));
    let is_own = |id: &&ConfigId| {
        let other = OpenRollout::read(view, id).ok().flatten();
        other.is_some_and(|other| other.config.staged().is_some() && other.record.rollout.by == caller.name())
    };
    if released.len() >= MAX_ACTIVE_PER_ACCOUNT && released.iter().filter(is_own).count() >= MAX_ACTIVE_PER_ACCOUNT {
        return Err(ApiError::conflict(message!(
            TooManyRollouts,
            "you already have {count} rollouts in progress in this namespace; wait for one to end",
            count = MAX_ACTIVE_PER_ACCOUNT
        )));
    }
    Ok(())
}

/// How likely it is that a service on a listener's host is that listener, from least to most likely.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum Fit {
    /// Eureka and ZooKeeper clients always register in `public`, wherever their configs are.
    NamedInPublic,
    SameNamespace,
    NamedInSameNamespace,
}

/// `is_named` says whether the service is named like the config or its listener. A service in an unrelated namespace never
/// fits, because another team can register any name at any address there, and would then control the rollout.
fn fit_of(service: &NamespaceId, config: &NamespaceId, is_named: bool) -> Option<Fit> {
    match (service == config, is_named) {
        (true, true) => Some(Fit::NamedInSameNamespace),
        (true, false) => Some(Fit::SameNamespace),
        (false, _) => (is_named && service.is_public()).then_some(Fit::NamedInPublic),
    }
}

/// The services to probe: of those that each participant has registered, the ones that fit best and have an endpoint.
fn find_services(view: &View, caller: &Caller, id: &ConfigId, listeners: &StageableListeners) -> Vec<ServiceDirectory> {
    let participants = listeners.participants();
    let mut by_participant: BTreeMap<_, Vec<_>> = BTreeMap::new();
    for service in view.services().filter(|service| may_read_details(service, caller)) {
        for instance in service.instances.iter() {
            for participant in Participant::running(&participants, view, service.id.directory(), instance) {
                let name = &**instance.application();
                let is_named =
                    is_config_of(&id.data_id, name) || listeners.reports[participant].applications.contains(name);
                if let Some(fit) = fit_of(&service.id.namespace, &id.namespace, is_named) {
                    let probe = health_probe(view.records(), service, instance, ProbeKind::Health);
                    let has_endpoint = !metrics_sources(service, instance, probe.as_ref()).is_empty();
                    let probed = has_endpoint.then(|| service.id.directory());
                    by_participant.entry(participant).or_default().push((fit, probed));
                }
            }
        }
    }
    let mut directories = BTreeSet::new();
    for candidates in by_participant.values() {
        let best = candidates.iter().map(|(fit, _)| *fit).max();
        directories.extend(
            candidates
                .iter()
                .filter(|(fit, _)| Some(*fit) == best)
                .filter_map(|(_, probed)| *probed),
        );
    }
    directories.into_iter().take(MAX_SERVICES).cloned().collect()
}

/// Why an instance cannot be checked; `None` if it can.
fn check_failure(instance: &WatchedInstance) -> Option<String> {
    let host = &instance.host;
    Some(match (instance.latest()?, &instance.probe) {
        (result, _) if has_signal(result) => return None,
        (CheckResult::NotAllowed, _) => format!("{host} is outside health-check-networks"),
        (_, Some(probe)) => probe.to_string(),
        (_, None) => format!("{host} has registered no HTTP port with the account that reads the config"),
    })
}

/// What the rollout will not protect, according to its first checks.
///
/// # Errors
/// If nothing could tell a good change from a bad one, and the operator has not accepted that.
fn limitations(rollout: &Rollout, listeners: &StageableListeners) -> ApiResult<Vec<Message>> {
    let mut warnings = Vec::new();
    if listeners.unstageable > 0 {
        warnings.push(message!(
            RolloutNotStaged,
            "listeners that cannot be staged, such as ZooKeeper clients or other teams, get the change last and unchecked: {count}",
            count = listeners.unstageable
        ));
    }
    let unchecked = Vec::from_iter(rollout.instances.iter().filter_map(check_failure));
    let is_blind = unchecked.len() == rollout.instances.len() && rollout.policy.query.is_none();
    match unchecked.first() {
        Some(example) if is_blind && rollout.policy.time_only != Some(true) => {
            return Err(ApiError::conflict(message!(
                RolloutBlind,
                "no instance can be checked ({example}), so nothing was published; correct the probe with `orana probe set`, or roll out with `--time-only`",
                example = example
            )));
        }
        Some(example) => warnings.push(message!(
            RolloutUnchecked,
            "{count} of {total} instances cannot be checked ({example})",
            count = unchecked.len(),
            total = rollout.instances.len(),
            example = example
        )),
        None => {}
    }
    let failing = Vec::from_iter(
        rollout
            .instances
            .iter()
            .filter(|one| one.latest().is_some_and(CheckResult::is_failure)),
    );
    if let Some(first) = failing.first() {
        warnings.push(message!(
            RolloutAlreadyFailing,
            "instances that fail already, such as {host}, say nothing about the change and may need a restart: {count}",
            host = first.host,
            count = failing.len()
        ));
    }
    if !is_blind && rollout.policy.query.is_none() && rollout.instances.iter().all(|one| one.requests.is_none()) {
        warnings.push(message!(
            RolloutHealthOnly,
            "no instance exposes request counts, so the rollout misses requests that fail while the health check passes"
        ));
    }
    Ok(warnings)
}

/// A rollout before its first stage.
fn new_record(
    view: &View,
    caller: &Caller,
    request: StartRollout,
    config: &Config,
    write: &PlannedWrite,
    owner: Option<String>,
    listeners: &StageableListeners,
) -> ApiResult<RolloutRecord> {
    let id = &write.id;
    let policy = request
        .policy
        .or(namespace_policy(view.records(), &id.namespace)?.unwrap_or_default());
    let mut added_keys = write.compare_keys().added;
    added_keys.truncate(if sees_config_secrets(caller, id) {
        MAX_ADDED_KEYS
    } else {
        0
    });
    let mut record = RolloutRecord::new(view, config, request.content.as_bytes());
    record.account = caller.account().map(|_| caller.name().to_owned()).unwrap_or_default();
    record.owner = owner;
    record.services = find_services(view, caller, id, listeners);
    record.rollout = Rollout {
        by: caller.name().to_owned(),
        reason: request.reason.as_ref().filter(|reason| !reason.is_empty()).map(shorten),
        stages: plan_stages(listeners.hosts.len(), &policy),
        policy,
        added_keys,
        ..record.rollout
    };
    Ok(record)
}

/// Returns the first audience, which stays `empty` while the rollout has to wait for another one.
fn enter_first_stage(
    rollout: &mut Rollout,
    empty: StageAudience,
    listeners: &StageableListeners,
    records: &Records,
) -> StageAudience {
    rollout.since = wall_time();
    let neighbors = Neighbors::read(records, rollout, rollout.since);
    let (started, audience) = next_stage(rollout, &empty, &listeners.hosts, &neighbors, rollout.since);
    if neighbors.block(&empty, &audience) {
        rollout.cause = Some(waiting_cause());
        return empty;
    }
    *rollout = started;
    rollout.judged_by = evidence_of(rollout);
    audience
}

impl Configs {
    /// Starts a staged rollout, or publishes the content at once if no listener can be staged.
    pub async fn start_rollout(self: &Arc<Self>, caller: &Caller, request: StartRollout) -> ApiResult<RolloutResult> {
        self.retry_on_conflict(|| Box::pin(self.try_start_rollout(caller, request.clone())))
            .await
    }

    async fn try_start_rollout(self: &Arc<Self>, caller: &Caller, request: StartRollout) -> ApiResult<RolloutResult> {
        let (view, id) = self.open_config(caller, &request.config, Access::Write).await?;
        self.check_policy(caller, &request.policy)?;
        let config = view.config(&id)?;
        check_no_automatic_rollout(&config)?;
        let direct = as_direct_publish(&request);
        if let Some(audience) = &request.audience {
            if request.policy != RolloutPolicy::default() {
                return Err(ApiError::field(
                    "policy",
                    "a manual stage is never checked, so it has no policy",
                ));
            }
            return Box::pin(self.start_manual_stage(view, caller, config, audience, direct)).await;
        }
        check_can_start(&view, caller, &config)?;
        let planned = plan_put(&config, direct.clone(), caller)?;
        let write = planned.writes[0].clone();
        let dry_run = ChangeOptions::new(true, None, None);
        let mut change = self.publish(view.clone(), caller, planned, &dry_run).await?;
        let mut found = self.kernel.listeners(&[&config]).await;
        // The listeners of a late member would count as absent, and without any the content is published to everyone.
        found.none_late?;
        let all = found.by_config.remove(0);
        let readers = StageableListeners::new(&view, &config, None, &all);
        // The author may be allowed to change the config without seeing its application.
        let owner = readers.find_owner(&*self.kernel.unrestricted_view(Exception::RolloutOwner).await?, &id);
        let listeners = StageableListeners::new(&view, &config, owner.as_deref(), &all);
        if change.writes.is_empty() || listeners.hosts.is_empty() {
            return self.publish_unstaged(caller, direct, &listeners).await;
        }

        let is_dry_run = request.dry_run;
        let mut record = new_record(&view, caller, request, &config, &write, owner, &listeners)?;
        let audience = StageAudience {
            base: record.base,
            addresses: Some(BTreeSet::new()),
        };
        // Only the failure of a canary that was healthy before says anything about the change.
        self.run_checks(&view, &mut record, Some(&audience), &listeners).await;
        if !is_dry_run && record.rollout.instances.iter().any(has_past_errors) {
            // A second reading shows how the instances do now.
            tokio::time::sleep(SCRAPE_INTERVAL).await;
            self.run_checks(&view, &mut record, Some(&audience), &listeners).await;
        }
        change.dry_run = is_dry_run;
        for warning in limitations(&record.rollout, &listeners)? {
            change.warnings.push(warning.to_string());
            change.validation_warnings.push(warning);
        }
        // The probes have taken a while, so this view has the rollouts that have started meanwhile.
        let everything = self.kernel.unrestricted_view(Exception::RolloutOwner).await?;
        let audience = enter_first_stage(&mut record.rollout, audience, &listeners, everything.records());
        let choice = claim_choice(everything.records(), &id.namespace);
        let open = OpenRollout::replacing(&view, config, record);
        if !is_dry_run {
            let release = ConfigWrite {
                id: id.clone(),
                audience: Some(Audience::Stage(audience)),
                version: write.after,
                named: Some(named_attributes(&direct)),
                expected: Some(
                    open.config
                        .overtaken
                        .as_ref()
                        .map_or(Revision(0), |release| release.changed),
                ),
            };
            change.revision = self.write_first_stage(&view, caller, &open, &release, choice).await?;
            if let Err(error) = self.discard_draft(caller, &id).await {
                tracing::debug!(%error, "a rollout has started, but its draft could not be deleted");
            }
        }
        let rollout = Some(Rollout {
            revision: change.revision,
            ..open.record.rollout
        });
        Ok(RolloutResult {
            change,
            rollout,
            receivers: Vec::new(),
        })
    }

    async fn publish_unstaged(
        self: &Arc<Self>,
        caller: &Caller,
        request: PutConfig,
        listeners: &StageableListeners,
    ) -> ApiResult<RolloutResult> {
        if listeners.hosts.is_empty() && self.kernel.may_lack_clients().await {
            let cause = message!(
                RolloutListenersUnknown,
                "no listener is known, but a member is not responding or its clients are reconnecting; try again, or publish directly"
            );
            return Err(ApiError::new(ProblemCode::Unavailable, cause));
        }
        let mut change = self.put_config(caller, request).await?.change;
        if listeners.unstageable > 0 && !change.writes.is_empty() {
            let warning = message!(
                RolloutNothingToStage,
                "only Nacos and HTTP clients can be staged and none is listening, so all listeners get this change at once"
            );
            change.warnings.push(warning.to_string());
            change.validation_warnings.push(warning);
        }
        Ok(RolloutResult {
            change,
            rollout: None,
            receivers: Vec::new(),
        })
    }

    async fn write_first_stage(
        &self,
        view: &View,
        caller: &Caller,
        open: &OpenRollout,
        release: &ConfigWrite,
        choice: RecordWrite,
    ) -> ApiResult<Revision> {
        let rollout = &open.record.rollout;
        let event = AuditEvent::RolloutChanged {
            config: rollout.config.clone(),
            step: RolloutStep::Started,
        };
        let reason = rollout.reason.clone().unwrap_or_else(|| describe_step(rollout));
        let mut plan = ConfigPlan::default();
        view.plan_write(&mut plan, release)?;
        plan.change.records.extend([open.write(), choice]);
        self.kernel
            .commit_configs(caller, AuditNote::new(event, Some(&reason)), plan)
            .await
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_service_in_an_unrelated_namespace_is_never_probed() {
        for (service, config, is_named, expected) in [
            ("prod", "prod", true, Some(Fit::NamedInSameNamespace)),
            ("prod", "prod", false, Some(Fit::SameNamespace)),
            ("public", "prod", true, Some(Fit::NamedInPublic)),
            ("public", "prod", false, None),
            ("dev", "prod", true, None),
            ("dev", "public", true, None),
        ] {
            let [service, config] = [service, config].map(NamespaceId::from_stored);
            assert_eq!(fit_of(&service, &config, is_named), expected, "{service} for {config}");
        }
    }
}
