//! Publishes a config through a rollout, if the command line or the namespace asks for one.

use clap::Args;
use orana_api::TextList;
use orana_api::configs::{ConfigListener, ConfigName, PutConfig};
use orana_api::rollouts::{CanaryAudience, ListRolloutPolicies, RolloutPolicy, StartRollout};

use super::name::{ConfigScope, is_rule_key};
use super::read::listener_host;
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
    /// Give the change only to the clients with these IP addresses or this KEY=VALUE label, until you promote or abort it
    #[arg(long, value_name = "IP,…|KEY=VALUE", conflicts_with_all = ["now", "wait", "no_wait", "PolicyArgs"])]
    pub(super) canary: Option<String>,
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

fn parse_audience(text: &str) -> CanaryAudience {
    let is_label = text.contains('=');
    CanaryAudience {
        addresses: if is_label { Vec::new() } else { TextList::split(text).0 },
        label: is_label.then(|| text.to_owned()),
    }
}

/// Such as `2 clients (10.0.0.5, 10.0.0.6)`.
pub(in crate::command) fn describe_clients<'a>(listeners: impl IntoIterator<Item = &'a ConfigListener>) -> String {
    let mut hosts: Vec<String> = listeners.into_iter().map(listener_host).collect();
    hosts.sort();
    match hosts.as_slice() {
        [] => "no client".to_owned(),
        [only] => format!("1 client ({only})"),
        _ => format!("{} clients ({})", hosts.len(), hosts.join(", ")),
    }
}

impl StagingArgs {
    pub(super) fn publish(
        &self,
        scope: &ConfigScope<'_>,
        change: &ChangeArgs,
        write: &PutConfig,
    ) -> Result<(), CommandError> {
        let is_default = !self.now && self.canary.is_none() && has_default_policy(scope, &write.config)?;
        let policy = self.policy.to_policy();
        if !self.rollout && !is_default && self.canary.is_none() {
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
                "the content is not valid UTF-8, so it cannot be staged; convert it, or publish it with `--now`",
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
            audience: self.canary.as_deref().map(parse_audience),
            policy: policy.clone(),
            force: change.allows_invalid_rules(),
            dry_run,
            reason: change.reason.clone(),
        };
        let client = scope.client;
        let plan = client.send(&request(true))?;
        change.review(&plan.change)?;
        if self.canary.is_some() && plan.receivers.is_empty() && !change.dry_run {
            change.confirmation.ask("this release reaches no listening client")?;
        }
        let started = if change.dry_run {
            plan
        } else {
            client.send(&request(false))?
        };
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
        let name = &rollout.config;
        let plan = match rollout.audience {
            Some(_) => describe_clients(&started.receivers),
            None => describe_plan(rollout),
        };
        if waits {
            print::note(format_args!(
                "started a rollout to {plan}; it continues if you interrupt this command"
            ));
            return wait(client, rollout.clone());
        }
        let message = if change.dry_run {
            format!("this would reach {plan}; nothing was written")
        } else if rollout.audience.is_some() {
            format!(
                "released to {plan} in namespace `{}`; end it with `orana rollout promote` or `abort`",
                name.namespace
            )
        } else {
            format!(
                "started a rollout to {plan}; follow it with `orana rollout get {}/{}/{} --wait`",
                name.namespace, name.group, name.data_id
            )
        };
        client.report(&started, &message)
    }
}
