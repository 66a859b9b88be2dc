//! `orana rollout`: follows and steers rollouts, which `orana config put` starts with `--rollout` or `--canary`.

mod progress;

use clap::{Args, Subcommand};
use orana_api::TimeSpan;
use orana_api::rollouts::{
    ChangeRollout, DeleteRolloutPolicy, GetRollout, ListRolloutPolicies, ListRollouts, Rollout, RolloutAction,
    RolloutPolicy, RolloutResult, SetRolloutPolicy,
};
use orana_core::NamespaceId;

pub(super) use self::progress::{describe_plan, wait};
use super::config::{ChangeArgs, ConfigScope, NameArgs, describe_clients};
use crate::args::namespace_args::{AllNamespacesArgs, NamespaceArgs, note_if_empty};
use crate::args::operator_args::OperatorArgs;
use crate::failure::{CommandError, FailureKind};
use crate::terminal::table_cell::row;

/// The arguments of `orana rollout`.
#[derive(Args)]
#[command(after_help = "\
Examples:
  orana config put order.yaml -f order.yaml --rollout --wait
  orana rollout get order.yaml
  orana config put order.yaml -f order.yaml --canary zone=canary
  orana rollout promote order.yaml
  orana rollout policy set -n prod --bake 10m")]
pub(crate) struct RolloutCommand {
    #[command(subcommand)]
    action: RolloutVerb,
    #[command(flatten)]
    namespace: NamespaceArgs,
    #[command(flatten)]
    client: OperatorArgs,
}

#[derive(Subcommand)]
enum RolloutVerb {
    /// List the rollouts that are in progress or have ended in the past week (the default)
    List(AllNamespacesArgs),
    /// Show the latest rollout of a config, with its canaries
    Get {
        #[command(flatten)]
        name: NameArgs,
        #[command(flatten)]
        wait: WaitArgs,
    },
    /// Stop advancing; failing canaries are still rolled back
    Pause(StepArgs),
    /// Continue a paused rollout, starting the bake time of its stage again
    Resume {
        #[command(flatten)]
        step: StepArgs,
        /// Advance without a health signal from now on
        #[arg(long)]
        time_only: bool,
        #[command(flatten)]
        wait: WaitArgs,
    },
    /// Publish the content to all clients now
    Promote {
        #[command(flatten)]
        name: NameArgs,
        #[command(flatten)]
        change: ChangeArgs,
        /// Only skip to the next stage
        #[arg(long)]
        next: bool,
    },
    /// Return the canaries to the previous content
    Abort(StepArgs),
    /// Make rollouts the default for the console and `orana config` in a namespace
    #[command(subcommand, visible_alias = "policies")]
    Policy(PolicyVerb),
}

#[derive(Subcommand)]
enum PolicyVerb {
    /// List the namespaces that use rollouts by default
    List(AllNamespacesArgs),
    /// Set the policy of a namespace, replacing the previous one
    Set(PolicyArgs),
    /// Make a direct publish the default again
    Delete,
}

#[derive(Args)]
struct StepArgs {
    #[command(flatten)]
    name: NameArgs,
    /// Reason for the audit log
    #[arg(long)]
    reason: Option<String>,
}

#[derive(Args)]
struct WaitArgs {
    /// Show the progress until the rollout stops, and fail unless it completes
    #[arg(long)]
    wait: bool,
}

/// The options that make up a [`RolloutPolicy`].
#[derive(Args, Default)]
#[command(next_help_heading = "Rollout policy")]
pub(super) struct PolicyArgs {
    /// Percentage of the instances in the second stage [default: 25]
    #[arg(long)]
    percent: Option<u8>,
    /// How long each stage is watched [default: 5m]
    #[arg(long, value_name = "TIME")]
    bake: Option<TimeSpan>,
    /// Advance without a health signal instead of pausing
    #[arg(long)]
    time_only: bool,
    /// Roll back instead of pausing if canaries fail while there is no baseline
    #[arg(long)]
    rollback_without_baseline: bool,
    /// PromQL query as a second signal; $hosts matches the IP addresses of the canaries or the baseline
    #[arg(long, value_name = "PROMQL")]
    query: Option<String>,
    /// Largest value of the query that passes [default: 0]
    #[arg(long, value_name = "NUMBER", value_parser = super::instance::parse_finite)]
    query_max: Option<f64>,
}

impl PolicyArgs {
    pub(super) fn to_policy(&self) -> RolloutPolicy {
        RolloutPolicy {
            percent: self.percent,
            bake: self.bake,
            time_only: self.time_only.then_some(true),
            rollback_without_baseline: self.rollback_without_baseline.then_some(true),
            query: self.query.clone(),
            query_max: self.query_max,
        }
    }
}

impl StepArgs {
    fn to_request(&self, scope: &ConfigScope<'_>, action: RolloutAction) -> Result<ChangeRollout, CommandError> {
        Ok(ChangeRollout {
            config: scope.find(&self.name)?,
            action,
            reason: self.reason.clone(),
            ..ChangeRollout::default()
        })
    }
}

impl RolloutCommand {
    pub(crate) fn run(self) -> Result<(), CommandError> {
        let client = &self.client;
        let scope = ConfigScope {
            client,
            namespace: self.namespace.resolve(client)?,
            is_rule: false,
        };
        let request = match self.action {
            RolloutVerb::List(all) => return list(client, all.or(|| scope.namespace_or_default())?),
            RolloutVerb::Policy(verb) => return verb.run(&scope),
            RolloutVerb::Get { name, wait: options } => {
                let question = GetRollout {
                    config: scope.find(&name)?,
                    content: !options.wait && !client.is_structured(),
                };
                let details = client.send(&question)?;
                return if options.wait {
                    wait(client, details.rollout)
                } else {
                    progress::show(client, &details)
                };
            }
            RolloutVerb::Resume {
                step,
                time_only,
                wait: options,
            } => {
                let request = ChangeRollout {
                    time_only,
                    ..step.to_request(&scope, RolloutAction::Resume)?
                };
                if options.wait {
                    return wait(client, changed_rollout(client.send(&request)?)?);
                }
                request
            }
            RolloutVerb::Pause(step) => step.to_request(&scope, RolloutAction::Pause)?,
            RolloutVerb::Promote { name, change, next } => return promote(&scope, &name, &change, next),
            RolloutVerb::Abort(step) => step.to_request(&scope, RolloutAction::Abort)?,
        };
        let result = client.send(&request)?;
        let clients = describe_clients(&result.receivers);
        let rollout = changed_rollout(result)?;
        let summary = progress::summary(&rollout);
        match rollout.audience {
            Some(_) => client.report(&rollout, &format!("{summary}; it had reached {clients}")),
            None => client.report(&rollout, &summary),
        }
    }
}

fn changed_rollout(result: RolloutResult) -> Result<Rollout, CommandError> {
    result
        .rollout
        .ok_or_else(|| CommandError::new(FailureKind::Failed, "the server's response has no rollout"))
}

fn promote(scope: &ConfigScope<'_>, name: &NameArgs, change: &ChangeArgs, is_next: bool) -> Result<(), CommandError> {
    let (client, config) = (scope.client, scope.find(name)?);
    let reviewed = client
        .send(&GetRollout {
            config: config.clone(),
            content: false,
        })?
        .rollout;
    let is_last = reviewed.stage + 1 == reviewed.stages.len() && reviewed.stage_started_at().is_some();
    let request = |action, dry_run| ChangeRollout {
        config: config.clone(),
        action,
        id: Some(reviewed.id),
        force: change.allows_invalid_rules(),
        dry_run,
        reason: change.reason.clone(),
        ..ChangeRollout::default()
    };
    if is_next && !is_last {
        let rollout = changed_rollout(client.send(&request(RolloutAction::Advance, change.dry_run))?)?;
        let prefix = if change.dry_run {
            "nothing was written; afterward, "
        } else {
            ""
        };
        return client.report(&rollout, &format!("{prefix}{}", progress::summary(&rollout)));
    }
    change.apply(scope, "published to all clients", |dry_run| {
        Ok(client.send(&request(RolloutAction::Promote, dry_run))?.change)
    })
}

fn list(client: &OperatorArgs, namespace: Option<NamespaceId>) -> Result<(), CommandError> {
    let list = client.send(&ListRollouts {
        namespace: namespace.clone(),
    })?;
    note_if_empty(list.rollouts.len(), namespace.as_ref());
    let rows = list.rollouts.iter().map(|rollout| {
        row([
            &rollout.config.namespace,
            &rollout.config.group,
            &rollout.config.data_id,
            &rollout.state.to_string(),
            &match rollout.audience {
                Some(_) => "manual".to_owned(),
                None => format!("{}/{}", rollout.stage + 1, rollout.stages.len()),
            },
            &rollout.since,
            &rollout.by,
            &rollout.cause.as_ref().map(ToString::to_string),
        ])
    });
    let headings = [
        "NAMESPACE",
        "GROUP",
        "DATA_ID",
        "STATE",
        "STAGE",
        "SINCE",
        "BY",
        "CAUSE",
    ];
    client.print_rows(&list, headings, rows, None)
}

impl PolicyVerb {
    fn run(self, scope: &ConfigScope<'_>) -> Result<(), CommandError> {
        let client = scope.client;
        let namespace = scope.namespace_or_default()?;
        match self {
            PolicyVerb::List(all) => {
                let selected = all.or(|| Ok(namespace))?;
                let mut list = client.send(&ListRolloutPolicies {})?;
                list.policies
                    .retain(|one| selected.as_ref().is_none_or(|selected| one.namespace == *selected));
                let rows = list
                    .policies
                    .iter()
                    .map(|one| row([&one.namespace, &progress::describe_policy(&one.policy)]));
                client.print_rows(&list, ["NAMESPACE", "POLICY"], rows, None)
            }
            PolicyVerb::Set(arguments) => {
                let message = format!("the console and `orana config` now use rollouts in namespace `{namespace}`");
                let policy = arguments.to_policy();
                client.report(&client.send(&SetRolloutPolicy { namespace, policy })?, &message)
            }
            PolicyVerb::Delete => {
                let message = format!("deleted the rollout policy of namespace `{namespace}`");
                client.report(&client.send(&DeleteRolloutPolicy { namespace })?, &message)
            }
        }
    }
}
