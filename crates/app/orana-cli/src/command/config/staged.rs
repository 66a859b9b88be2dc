//! Publishes a config through a staged rollout, if the command line or the namespace asks for one.

use clap::Args;
use orana_api::configs::{ConfigName, PutConfig};
use orana_api::rollouts::{ListRolloutPolicies, RolloutPolicy, StartRollout};

use super::name::{ConfigScope, is_rule_key};
use super::write::ChangeArgs;
use crate::command::rollout::{PolicyArgs, describe_plan, wait};
use crate::failure::{CommandError, FailureKind};
use crate::terminal::change_report::report;
use crate::terminal::print;

/// The options of `put` and `edit` that choose between a rollout and a direct publish.
#[derive(Args)]
pub(super) struct StagingArgs {
    /// Give the change to one instance, then a percentage, then all, and roll it back if they fail
    #[arg(long)]
    rollout: bool,
    /// Publish to all clients at once, even if the namespace uses rollouts by default
    #[arg(long, conflicts_with_all = ["rollout", "wait", "no_wait", "PolicyArgs"])]
    now: bool,
    /// Show the rollout's progress, and fail unless it completes [default: if the namespace uses rollouts by default]
    #[arg(long)]
    wait: bool,
    /// Return as soon as the rollout has started
    #[arg(long, conflicts_with = "wait")]
    no_wait: bool,
    #[command(flatten)]
    policy: PolicyArgs,
}

fn usage(message: &str) -> CommandError {
    CommandError::new(FailureKind::Usage, message)
}

/// A policy does not apply to rules, which have dry runs and timers instead.
fn has_default_policy(scope: &ConfigScope<'_>, config: &ConfigName) -> Result<bool, CommandError> {
    if is_rule_key(&config.data_id) {
        return Ok(false);
    }
    let policies = scope.client.send(&ListRolloutPolicies {})?.policies;
    Ok(policies.iter().any(|policy| policy.namespace == config.namespace))
}

impl StagingArgs {
    pub(super) fn publish(
        &self,
        scope: &ConfigScope<'_>,
        change: &ChangeArgs,
        write: &PutConfig,
    ) -> Result<(), CommandError> {
        let is_default = !self.now && has_default_policy(scope, &write.config)?;
        let policy = self.policy.to_policy();
        if !self.rollout && !is_default {
            if policy != RolloutPolicy::default() {
                return Err(usage("the options of a rollout policy need `--rollout`"));
            }
            return change.publish(scope, write);
        }
        if write.revert_after.is_some() {
            return Err(usage(
                "a rollout cannot be temporary; use `--revert-after` with `--now`",
            ));
        }
        let Some(content) = write.content.as_utf8() else {
            return Err(usage(
                "only UTF-8 content can be staged; convert it, or publish it with `--now`",
            ));
        };
        let request = |dry_run| StartRollout {
            config: write.config.clone(),
            content: content.to_owned(),
            format: write.format.clone(),
            description: write.description.clone(),
            tags: write.tags.clone(),
            application: write.application.clone(),
            if_match: write.if_match.clone(),
            if_none_match: write.if_none_match.clone(),
            policy: policy.clone(),
            force: change.allows_invalid_rules(),
            dry_run,
            reason: change.reason.clone(),
        };
        let client = scope.client;
        if !change.dry_run {
            change
                .confirmation
                .ask_if_risky(|| Ok(client.send(&request(true))?.change))?;
        }
        let started = client.send(&request(change.dry_run))?;
        let Some(rollout) = &started.rollout else {
            return report(
                client,
                &started.change,
                "published at once, because no listener can be staged,",
            );
        };

        let waits = (self.wait || is_default) && !self.no_wait && !change.dry_run;
        for warning in &started.change.warnings {
            print::note(format_args!("warning: {warning}"));
        }
        if !client.is_structured() {
            for write in &started.change.writes {
                print::diff(&format!("--- {}\n{}", write.name.data_id, write.diff))?;
            }
        }
        let (plan, name) = (describe_plan(rollout), &rollout.config);
        if waits {
            print::note(format_args!(
                "started a rollout to {plan}; it continues if you interrupt this command"
            ));
            return wait(client, rollout.clone());
        }
        let message = if change.dry_run {
            format!("this would reach {plan}; nothing was written")
        } else {
            format!(
                "started a rollout to {plan}; follow it with `orana rollout get {}/{}/{} --wait`",
                name.namespace, name.group, name.data_id
            )
        };
        client.report(&started, &message)
    }
}
