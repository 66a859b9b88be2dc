//! The commands that change a text. Each makes a dry run first, and asks if that finds a risk.

use std::io::{self, Read};
use std::path::{Path, PathBuf};
use std::process::Command;

use clap::Args;
use orana_api::changes::ChangeResult;
use orana_api::configs::{DeleteConfig, GetConfig, PutConfig, RestoreVersion};
use orana_api::{ContentBytes, MessageCode, TimeSpan};

use super::name::{ConfigScope, NameArgs};
use super::staged::StagingArgs;
use crate::failure::{CommandError, FailureKind};
use crate::terminal::change_report::report;
use crate::terminal::confirmation::{ConfirmationArgs, ForceArgs};
use crate::terminal::print;

/// The options of each change.
#[derive(Args)]
pub(in crate::command) struct ChangeArgs {
    /// Show the diff and any warnings without changing anything
    #[arg(long)]
    pub(in crate::command) dry_run: bool,
    /// Reason for the audit log
    #[arg(long)]
    pub(in crate::command) reason: Option<String>,
    #[command(flatten)]
    pub(in crate::command) confirmation: ConfirmationArgs,
    #[command(flatten)]
    syntax: ForceArgs,
}

#[derive(Args)]
#[command(mut_arg("group", |group| group
    .help("Config group. Required if the data ID exists only outside DEFAULT_GROUP \
           [default: DEFAULT_GROUP; for a rule, Dubbo's group]")))]
pub(in crate::command) struct PutArgs {
    #[command(flatten)]
    name: NameArgs,
    /// File with the content, or - for standard input
    #[arg(short, long)]
    file: PathBuf,
    /// Content type, such as yaml, json or properties [default: unchanged, or from the data ID's extension]
    #[arg(long = "type", value_name = "TYPE")]
    config_type: Option<String>,
    /// Description to show in lists and in the console
    #[arg(long)]
    description: Option<String>,
    /// Comma-separated tags
    #[arg(long)]
    tags: Option<String>,
    /// Application that owns the config
    #[arg(long)]
    application: Option<String>,
    /// Undo the change automatically after this time, such as 30m
    #[arg(long, value_name = "TIME")]
    revert_after: Option<TimeSpan>,
    #[command(flatten)]
    change: ChangeArgs,
    #[command(flatten)]
    staging: StagingArgs,
}

#[derive(Args)]
pub(in crate::command) struct EditArgs {
    #[command(flatten)]
    name: NameArgs,
    #[command(flatten)]
    change: ChangeArgs,
    #[command(flatten)]
    staging: StagingArgs,
}

#[derive(Args)]
pub(in crate::command) struct RollbackArgs {
    #[command(flatten)]
    name: NameArgs,
    /// Version number, as shown by `history`
    #[arg(id = "number", value_name = "VERSION")]
    version: u64,
    #[command(flatten)]
    change: ChangeArgs,
}

#[derive(Args)]
#[command(mut_arg("force", |force| force.hide(true)))]
pub(in crate::command) struct DeleteArgs {
    #[command(flatten)]
    name: NameArgs,
    #[command(flatten)]
    change: ChangeArgs,
}

pub(super) fn read_text(file: &Path) -> Result<ContentBytes, CommandError> {
    let content = if file == Path::new("-") {
        let mut bytes = Vec::new();
        io::stdin().read_to_end(&mut bytes).map(|_| bytes)
    } else {
        std::fs::read(file)
    };
    content.map(ContentBytes::from).map_err(|error| {
        CommandError::new(
            FailureKind::Failed,
            format!("cannot read `{}`: {error}", file.display()),
        )
    })
}

impl ChangeArgs {
    /// A real change fails in [`ChangeArgs::review`] instead, which names the flag.
    pub(in crate::command) fn allows_invalid_rules(&self) -> bool {
        !self.dry_run || self.syntax.force
    }

    /// Decides from a dry run whether the change may go on. A `--dry-run` fails too, so that scripts can lint content.
    pub(super) fn review(&self, plan: &ChangeResult) -> Result<(), CommandError> {
        let plan = self.syntax.check(plan.clone())?;
        if self.dry_run {
            return Ok(());
        }
        // The server looks for these only in a dry run.
        for conflict in plan
            .validation_warnings
            .iter()
            .filter(|warning| warning.code == MessageCode::KeyConflict)
        {
            print::note(format_args!("warning: {conflict}"));
        }
        self.confirmation.ask_if_risky(|| Ok(plan))
    }

    /// `send` makes the change, or a dry run if its argument is true.
    pub(in crate::command) fn apply(
        &self,
        scope: &ConfigScope<'_>,
        outcome: &str,
        send: impl Fn(bool) -> Result<ChangeResult, CommandError>,
    ) -> Result<(), CommandError> {
        let plan = send(true)?;
        self.review(&plan)?;
        report(scope.client, &if self.dry_run { plan } else { send(false)? }, outcome)
    }

    pub(super) fn publish(&self, scope: &ConfigScope<'_>, write: &PutConfig) -> Result<(), CommandError> {
        self.apply(scope, "published", |dry_run| {
            let request = PutConfig {
                dry_run,
                reason: self.reason.clone(),
                force: self.allows_invalid_rules(),
                ..write.clone()
            };
            Ok(scope.client.send(&request)?.change)
        })
    }
}

/// The type that Nacos clients should be told for a new configuration.
fn type_of_data_id(data_id: &str) -> Option<String> {
    match data_id.rsplit_once('.')?.1 {
        "yml" => Some("yaml".to_owned()),
        ending @ ("yaml" | "json" | "xml" | "html" | "toml" | "properties") => Some(ending.to_owned()),
        _ => None,
    }
}

impl PutArgs {
    pub(super) fn run(self, scope: &ConfigScope<'_>) -> Result<(), CommandError> {
        let content = read_text(&self.file)?;
        // A canary release is meant for a config that clients already read.
        let config = match self.staging.canary {
            Some(_) => scope.find(&self.name)?,
            None => scope.find_or_new(&self.name)?,
        };
        let etag = match scope.client.send(&GetConfig { config: config.clone() }) {
            Ok(stored) => Some(stored.etag),
            Err(CommandError::Message(FailureKind::NotFound, _)) => None,
            Err(error) => return Err(error),
        };
        let is_new = etag.is_none();
        let write = PutConfig {
            config,
            content,
            format: self.config_type.or(type_of_data_id(self.name.key()).filter(|_| is_new)),
            description: self.description,
            tags: self.tags,
            application: self.application,
            if_match: etag,
            if_none_match: is_new.then(|| "*".to_owned()),
            revert_after: self.revert_after,
            ..PutConfig::default()
        };
        self.staging.publish(scope, &self.change, &write)
    }
}

/// Keeps a text that was not published in a file that only this user can read.
fn rescue(content: &ContentBytes) -> io::Result<PathBuf> {
    let file = tempfile::Builder::new().prefix("orana-edit-").tempfile()?;
    std::fs::write(file.path(), content)?;
    Ok(file.into_temp_path().keep()?)
}

/// Opens the exact bytes in the user's editor, and returns the exact bytes that it saves.
fn run_editor(content: &ContentBytes, syntax: &str) -> io::Result<ContentBytes> {
    // The name of the file must not come from the server unchecked.
    let extension: String = syntax.chars().filter(char::is_ascii_alphanumeric).collect();
    let file = tempfile::Builder::new()
        .prefix("orana-edit-")
        .suffix(&format!(".{extension}"))
        .tempfile()?;
    std::fs::write(file.path(), content)?;

    let configured = |name| std::env::var(name).ok().filter(|editor| !editor.trim().is_empty());
    let editor = configured("VISUAL").or_else(|| configured("EDITOR"));
    let editor = editor.as_deref().unwrap_or("vi");
    // As in Git, the variable is a shell command, so it can have arguments: `code --wait`.
    let script = format!("{editor} \"$1\"");
    let status = Command::new("/bin/sh")
        .args(["-c", &script, "sh"])
        .arg(file.path())
        .status()?;
    let edited = ContentBytes::from(std::fs::read(file.path())?);
    if status.success() {
        return Ok(edited);
    }
    let mut reason = format!("`{editor}` ended with {status}");
    if edited != *content {
        reason = format!("{reason}; your edit is in {}", rescue(&edited)?.display());
    }
    Err(io::Error::other(reason))
}

impl EditArgs {
    pub(super) fn run(self, scope: &ConfigScope<'_>) -> Result<(), CommandError> {
        let config = scope.find(&self.name)?;
        let stored = scope.client.send(&GetConfig { config: config.clone() })?;
        let content = run_editor(&stored.content, &stored.syntax).map_err(|error| {
            CommandError::new(
                FailureKind::Failed,
                format!("the editor failed: {error}; nothing was changed"),
            )
        })?;
        if content == stored.content {
            print::note("the content is identical; nothing was changed");
            return Ok(());
        }
        let write = PutConfig {
            config,
            content,
            if_match: Some(stored.etag),
            ..PutConfig::default()
        };
        let published = self.staging.publish(scope, &self.change, &write);
        if matches!(published, Err(CommandError::Message(..))) {
            match rescue(&write.content) {
                Ok(file) => print::note(format_args!("your edits are saved in {}", file.display())),
                Err(error) => print::note(format_args!("warning: cannot keep your content: {error}")),
            }
        }
        published
    }
}

impl RollbackArgs {
    pub(super) fn run(self, scope: &ConfigScope<'_>) -> Result<(), CommandError> {
        let config = scope.find(&self.name)?;
        self.change.apply(scope, "published", |dry_run| {
            scope.client.send(&RestoreVersion {
                config: config.clone(),
                number: self.version,
                if_match: None,
                dry_run,
                reason: self.change.reason.clone(),
            })
        })
    }
}

impl DeleteArgs {
    pub(super) fn run(self, scope: &ConfigScope<'_>) -> Result<(), CommandError> {
        let config = scope.find(&self.name)?;
        let stored = scope.client.send(&GetConfig { config: config.clone() })?;
        if !self.change.dry_run && !stored.listeners.is_empty() {
            let risk = match stored.listeners.len() {
                1 => format!("1 client listens to `{}`", self.name.key()),
                count => format!("{count} clients listen to `{}`", self.name.key()),
            };
            self.change.confirmation.ask(&risk)?;
        }
        self.change.apply(scope, "deleted", |dry_run| {
            scope.client.send(&DeleteConfig {
                config: config.clone(),
                if_match: Some(stored.etag.clone()),
                dry_run,
                revert_after: None,
                reason: self.change.reason.clone(),
            })
        })
    }
}
