//! `orana config canary`: gives a text to some Nacos clients first, and then to all or to none.

use std::path::PathBuf;

use clap::{ArgGroup, Args, Subcommand};
use orana_api::configs::{
    CanaryRelease, Config, ConfigListener, ConfigName, EndCanaryRelease, GetConfig, PromoteCanaryRelease,
    StartCanaryRelease,
};

use super::name::{ConfigScope, NameArgs};
use super::read::listener_host;
use super::write::{ChangeArgs, read_text};
use crate::failure::{CommandError, FailureKind};
use crate::terminal::confirmation::warning_risks;
use crate::terminal::print;
use crate::terminal::table_cell::TableCell;

#[derive(Subcommand)]
pub(in crate::command) enum CanaryAction {
    /// Release new content to Nacos clients selected by address or label, replacing any active canary
    Start(StartArgs),
    /// Show which clients receive the canary and how it differs from the stable content
    Get(NameArgs),
    /// Publish the canary content to all clients
    Promote(PromoteArgs),
    /// Stop the canary and return its clients to the stable content
    Stop(StopArgs),
}

#[derive(Args)]
#[command(group = ArgGroup::new("audience").required(true).args(["address", "label"]))]
pub(in crate::command) struct StartArgs {
    #[command(flatten)]
    name: NameArgs,
    /// File with the content, or - for standard input
    #[arg(short, long)]
    file: PathBuf,
    /// Select clients by IP address, as shown by `orana config listeners`
    #[arg(long, value_name = "IP,…", value_delimiter = ',')]
    address: Vec<String>,
    /// Select clients by label
    #[arg(long, value_name = "KEY=VALUE")]
    label: Option<String>,
    #[command(flatten)]
    change: ChangeArgs,
}

#[derive(Args)]
pub(in crate::command) struct PromoteArgs {
    #[command(flatten)]
    name: NameArgs,
    #[command(flatten)]
    change: ChangeArgs,
}

#[derive(Args)]
pub(in crate::command) struct StopArgs {
    #[command(flatten)]
    name: NameArgs,
    /// Reason for the audit log
    #[arg(long)]
    reason: Option<String>,
}

/// A configuration that has a canary release.
struct OpenRelease {
    path: ConfigName,
    stored: Config,
    release: CanaryRelease,
    content: String,
}

impl CanaryAction {
    pub(super) fn run(self, scope: &ConfigScope<'_>) -> Result<(), CommandError> {
        match self {
            CanaryAction::Start(arguments) => arguments.run(scope),
            CanaryAction::Get(name) => show(scope, &name),
            CanaryAction::Promote(arguments) => arguments.run(scope),
            CanaryAction::Stop(arguments) => arguments.run(scope),
        }
    }
}

impl OpenRelease {
    fn read(scope: &ConfigScope<'_>, name: &NameArgs) -> Result<OpenRelease, CommandError> {
        let path = scope.find(name)?;
        let stored = scope.client.send(&GetConfig { config: path.clone() })?;
        let (Some(release), Some(content)) = (stored.canary.clone(), stored.canary_content.clone()) else {
            let message = format!("`{}` has no canary release", name.key());
            return Err(CommandError::new(FailureKind::NotFound, message));
        };
        Ok(OpenRelease {
            path,
            stored,
            release,
            content,
        })
    }

    /// Whether the text for all clients was written after the start of the release.
    fn is_overtaken(&self) -> bool {
        self.release.base_etag != self.stored.etag
    }
}

/// Such as `2 clients (10.0.0.5, 10.0.0.6)`.
fn describe_clients<'a>(listeners: impl IntoIterator<Item = &'a ConfigListener>) -> String {
    let mut hosts: Vec<String> = listeners.into_iter().map(listener_host).collect();
    hosts.sort();
    match hosts.as_slice() {
        [] => "no client".to_owned(),
        [only] => format!("1 client ({only})"),
        _ => format!("{} clients ({})", hosts.len(), hosts.join(", ")),
    }
}

fn print_difference(live: &str, canary: &str) -> Result<(), CommandError> {
    print::diff(&orana_diff::patch(live, canary, Some(["live", "canary"])))
}

impl StartArgs {
    fn run(self, scope: &ConfigScope<'_>) -> Result<(), CommandError> {
        let client = scope.client;
        let name = scope.find(&self.name)?;
        let content = String::from_utf8(read_text(&self.file)?.into_bytes()).map_err(|_| {
            let file = self.file.display();
            let message = format!("`{file}` is not valid UTF-8, so no Nacos client could receive it; convert it first");
            CommandError::new(FailureKind::Failed, message)
        })?;
        let request = StartCanaryRelease {
            content,
            config: name.clone(),
            addresses: self.address.join(","),
            label: self.label,
            force: self.change.allows_invalid_rules(),
            dry_run: self.change.dry_run,
            reason: self.change.reason,
        };
        let config = request.config.clone();
        let live = match client.send(&GetConfig { config }) {
            Ok(stored) => stored.content.display().into_owned(),
            Err(CommandError::Message(FailureKind::NotFound, _)) => String::new(),
            Err(error) => return Err(error),
        };
        if !request.dry_run {
            let plan = client.send(&StartCanaryRelease {
                dry_run: true,
                ..request.clone()
            })?;
            let mut risks: Vec<String> = warning_risks(&plan.validation_warnings).collect();
            if plan.receivers.is_empty() {
                risks.push("this release reaches no listening client".to_owned());
            }
            if !risks.is_empty() {
                self.change.confirmation.ask(&risks.join("; "))?;
            }
        }
        let result = client.send(&request)?;
        for warning in &result.warnings {
            print::note(format_args!("warning: {warning}"));
        }
        if client.is_structured() {
            return client.print(&result);
        }
        print_difference(&live, &request.content)?;
        let receivers = describe_clients(&result.receivers);
        if request.dry_run {
            return print::text(&format!("this would reach {receivers}; nothing was written"));
        }
        print::text(&format!("released to {receivers} in namespace `{}`", name.namespace))
    }
}

fn show(scope: &ConfigScope<'_>, name: &NameArgs) -> Result<(), CommandError> {
    let open = OpenRelease::read(scope, name)?;
    if open.is_overtaken() {
        print::note("warning: the content for all clients was published again after the start of this release");
    }
    if scope.client.is_structured() {
        return scope.client.print(&open.stored);
    }
    let release = &open.release;
    let audience = release.label.clone().unwrap_or_else(|| release.addresses.join(", "));
    let mut heading = format!("for {audience} since {}", release.since.text());
    if let Some(user) = &release.user {
        heading = format!("{heading} by {user}");
    }
    if let Some(reason) = &release.reason {
        heading = format!("{heading}: {reason}");
    }
    let receivers = open.stored.listeners.iter().filter(|listener| listener.canary);
    print::text(&format!("{heading}\nreaches {}", describe_clients(receivers)))?;
    print_difference(&open.stored.content.display(), &open.content)
}

impl PromoteArgs {
    fn run(self, scope: &ConfigScope<'_>) -> Result<(), CommandError> {
        let open = OpenRelease::read(scope, &self.name)?;
        if open.is_overtaken() {
            let message = format!(
                "`{}` was published again after the start of its canary release, and the canary content would undo \
                 that; merge both in the console, or edit the content of `get --canary` and publish it with `put`",
                self.name.key()
            );
            return Err(CommandError::new(FailureKind::Failed, message));
        }
        self.change.apply(scope, "published to all clients", |dry_run| {
            scope.client.send(&PromoteCanaryRelease {
                config: open.path.clone(),
                canary_etag: Some(open.release.etag.clone()),
                force: self.change.allows_invalid_rules(),
                dry_run,
                reason: self.change.reason.clone(),
                ..PromoteCanaryRelease::default()
            })
        })
    }
}

impl StopArgs {
    fn run(self, scope: &ConfigScope<'_>) -> Result<(), CommandError> {
        let name = scope.find(&self.name)?;
        let result = scope.client.send(&EndCanaryRelease {
            config: name.clone(),
            reason: self.reason,
        })?;
        let message = format!(
            "stopped in namespace `{}`; it had reached {}",
            name.namespace,
            describe_clients(&result.receivers)
        );
        scope.client.report(&result, &message)
    }
}
