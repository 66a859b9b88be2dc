//! `orana config import` and `clone`. Each shows its plan, and then writes it as one change.

use std::io::{self, IsTerminal};
use std::path::{Path, PathBuf};

use base64::Engine;
use base64::prelude::BASE64_STANDARD;
use clap::{Args, ValueEnum};
use orana_api::transfers::{
    CloneConfigs, ConflictPolicy, ExportConfigs, ImportConfigs, PlannedConfig, SkipReason, SkippedFile, TransferPlan,
    TransferStatus,
};
use orana_api::{Endpoint, MessageCode};
use orana_core::{NamespaceId, Revision};
use orana_server::{read_config_directory, read_flat_directory, read_import_file};
use orana_wire::nacos::archive;

use super::other_site::{check_complete, in_group};
use crate::args::namespace_args::{exact_id, namespace_id};
use crate::args::operator_args::OperatorArgs;
use crate::failure::{CommandError, FailureKind};
use crate::terminal::change_report::changed_namespaces;
use crate::terminal::confirmation::{ConfirmationArgs, ForceArgs};
use crate::terminal::table_cell::row;
use crate::terminal::{print, progress};

#[derive(Args)]
pub(crate) struct ImportArgs {
    /// A SQL dump of Nacos (all its namespaces, unless -n or the context selects one), a ZIP file of Nacos or Orana,
    /// or a directory with files GROUP/DATA_ID
    #[arg(value_name = "FILE.sql|FILE.zip|DIR")]
    source: PathBuf,
    /// Import a flat directory into this group. Each file name becomes a data ID
    #[arg(long, short = 'g')]
    group: Option<String>,
    /// Import all namespaces of a SQL dump; overrides -n and the context's namespace
    #[arg(short = 'A', long)]
    all_namespaces: bool,
    /// Name of the source, such as its Git repository. The configs get the tag import:NAME
    #[arg(long)]
    name: Option<String>,
    /// Also delete the configs that an earlier import of this name wrote and that are now absent
    #[arg(long, requires = "name", conflicts_with = "all_namespaces")]
    prune: bool,
    #[command(flatten)]
    plan: PlanArgs,
}

#[derive(Args)]
pub(super) struct CloneArgs {
    #[command(flatten)]
    selection: SelectionArgs,
    /// Destination namespace, by ID or name [default: the source namespace]
    #[arg(long, value_name = "NAMESPACE", required_unless_present_any = ["to_group", "to_context"])]
    to: Option<String>,
    /// Destination group [default: each config keeps its group]
    #[arg(long, value_name = "GROUP")]
    to_group: Option<String>,
    /// Context of the destination server [default: the source server]
    #[arg(long, value_name = "NAME")]
    to_context: Option<String>,
    #[command(flatten)]
    plan: PlanArgs,
}

/// Selects configurations of a namespace. Without any of them, all are selected.
#[derive(Args)]
pub(super) struct SelectionArgs {
    /// Configs to include, as GROUP/DATA_ID, or as DATA_ID with --group [default: all configs and rules]
    #[arg(value_name = "CONFIG")]
    configs: Vec<String>,
    /// Filter by group
    #[arg(long, short = 'g')]
    group: Option<String>,
}

#[derive(Args)]
struct PlanArgs {
    /// What to do when a config already exists with different content
    #[arg(long, value_enum, ignore_case = true, default_value_t = PolicyArg::Abort)]
    policy: PolicyArg,
    /// Show the plan without changing anything
    #[arg(long)]
    dry_run: bool,
    /// Also print content diffs
    #[arg(long)]
    diff: bool,
    /// Reason for the audit log
    #[arg(long, value_name = "TEXT")]
    reason: Option<String>,
    #[command(flatten)]
    confirmation: ConfirmationArgs,
    #[command(flatten)]
    syntax: ForceArgs,
}

#[derive(Clone, Copy, PartialEq, ValueEnum)]
pub(crate) enum PolicyArg {
    /// Fail without writing anything
    Abort,
    /// Keep the existing content and create only what is missing
    Skip,
    /// Replace the existing content
    Overwrite,
}

impl From<PolicyArg> for ConflictPolicy {
    fn from(policy: PolicyArg) -> ConflictPolicy {
        match policy {
            PolicyArg::Abort => ConflictPolicy::Abort,
            PolicyArg::Skip => ConflictPolicy::Skip,
            PolicyArg::Overwrite => ConflictPolicy::Overwrite,
        }
    }
}

impl SelectionArgs {
    /// The field `group` of a request.
    pub(super) fn whole_group(&self) -> Option<String> {
        self.group.clone().filter(|_| self.configs.is_empty())
    }

    /// The field `configs` of a request.
    pub(super) fn names(&self) -> Vec<String> {
        let group = self.group.as_deref().unwrap_or("DEFAULT_GROUP");
        let full_name = |name: &String| {
            if name.contains('/') {
                name.clone()
            } else {
                format!("{group}/{name}")
            }
        };
        self.configs.iter().map(full_name).collect()
    }
}

pub(super) fn failure(error: impl std::fmt::Display) -> CommandError {
    CommandError::new(FailureKind::Failed, error)
}

pub(super) fn file_error(path: &Path, error: impl std::fmt::Display) -> CommandError {
    failure(format_args!("`{}`: {error}", path.display()))
}

impl ImportArgs {
    /// For `orana import`.
    pub(crate) fn new(source: PathBuf, policy: PolicyArg, dry_run: bool, confirmation: ConfirmationArgs) -> ImportArgs {
        let plan = PlanArgs {
            policy,
            dry_run,
            diff: false,
            reason: None,
            confirmation,
            // A migration copies what clients already get.
            syntax: ForceArgs { force: true },
        };
        ImportArgs {
            source,
            group: None,
            all_namespaces: false,
            name: None,
            prune: false,
            plan,
        }
    }

    /// The file to upload. A directory is sent as a ZIP file.
    fn read_source(&self) -> Result<Vec<u8>, CommandError> {
        let source = &self.source;
        let usage = |message| Err(CommandError::new(FailureKind::Usage, message));
        if !source.is_dir() {
            let file = read_import_file(source).map_err(failure)?;
            return match self.group {
                Some(_) => usage("`--group` is for a directory; a SQL dump or ZIP file names its own groups"),
                None => Ok(file),
            };
        }
        let _reading = progress::count("reading the files", None);
        let files = match &self.group {
            Some(group) => read_flat_directory(source, group),
            None => read_config_directory(source),
        };
        let files = files.map_err(failure)?;
        if !files.is_empty() && !files.iter().any(|file| file.path.contains('/')) {
            return usage("the directory has no folders for groups; specify a group, such as `--group DEFAULT_GROUP`");
        }
        archive::zip(&files).map_err(failure)
    }

    /// Without a `namespace`, a SQL dump keeps its namespaces, and other sources go to `public`. Returns the files that
    /// are left out.
    pub(crate) fn run(
        self,
        client: &OperatorArgs,
        namespace: Option<NamespaceId>,
    ) -> Result<Vec<SkippedFile>, CommandError> {
        let bytes = self.read_source()?;
        let is_zip = bytes.starts_with(b"PK");
        if is_zip && self.all_namespaces {
            let message = "`-A` is for a SQL dump; a ZIP file or directory goes to one namespace, which `-n` selects";
            return Err(CommandError::new(FailureKind::Usage, message));
        }
        let namespace = namespace.filter(|_| !self.all_namespaces);
        if !is_zip && let Some(namespace) = &namespace {
            print::note(format_args!(
                "the configs will be written to namespace `{namespace}`; use -A to import the whole dump and keep its namespaces"
            ));
        }
        let import = ImportConfigs {
            all_namespaces: namespace.is_none() && !self.prune,
            name: self.name.clone(),
            prune: self.prune,
            namespace: namespace.unwrap_or(NamespaceId::public()),
            archive: Some(BASE64_STANDARD.encode(bytes)),
            policy: self.plan.policy.into(),
            reason: self.plan.reason.clone(),
            ..ImportConfigs::default()
        };
        self.plan.carry_out(client, |planned_at| ImportConfigs {
            planned_at: planned_at.map(Revision),
            dry_run: planned_at.is_none(),
            ..import.clone()
        })
    }
}

impl CloneArgs {
    pub(super) fn run(self, client: &OperatorArgs, namespace: NamespaceId) -> Result<(), CommandError> {
        if let Some(context) = &self.to_context {
            return self.copy_to_site(client, namespace, &client.of_context(context));
        }
        let clone = CloneConfigs {
            to: match &self.to {
                Some(name) => namespace_id(client, name)?,
                None => namespace.clone(),
            },
            namespace,
            group: self.selection.whole_group(),
            configs: self.selection.names(),
            to_group: self.to_group,
            policy: self.plan.policy.into(),
            reason: self.plan.reason.clone(),
            ..CloneConfigs::default()
        };
        let request = |planned_at: Option<i64>| CloneConfigs {
            planned_at: planned_at.map(Revision),
            dry_run: planned_at.is_none(),
            ..clone.clone()
        };
        self.plan.carry_out(client, request).map(drop)
    }

    /// Exports at one server and imports at the other, so that no file with secrets is written.
    fn copy_to_site(
        &self,
        source: &OperatorArgs,
        namespace: NamespaceId,
        target: &OperatorArgs,
    ) -> Result<(), CommandError> {
        let to = namespace_id(target, self.to.as_deref().unwrap_or(&exact_id(&namespace)))?;
        let origin = source.as_ref().target()?.origin();
        let default_reason = format!("cloned from `{namespace}` at {origin}");
        let mut exported = source.send(&ExportConfigs {
            namespace,
            group: self.selection.whole_group(),
            configs: self.selection.names(),
            ..ExportConfigs::default()
        })?;
        print_skipped(&exported.skipped);
        if exported.configs.is_empty() {
            return check_complete(&exported.skipped);
        }
        let import = ImportConfigs {
            namespace: to,
            files: match &self.to_group {
                Some(group) => in_group(exported.files, group)?,
                None => exported.files,
            },
            policy: self.plan.policy.into(),
            reason: self.plan.reason.clone().or(Some(default_reason)),
            ..ImportConfigs::default()
        };
        let request = |planned_at: Option<i64>| ImportConfigs {
            planned_at: planned_at.map(Revision),
            dry_run: planned_at.is_none(),
            ..import.clone()
        };
        exported.skipped.extend(self.plan.carry_out(target, request)?);
        check_complete(&exported.skipped)
    }
}

impl PlanArgs {
    /// `request` makes the dry run for `None`, and the change for the revision of its plan. Returns the files
    /// that are left out.
    fn carry_out<E: Endpoint<Response = TransferPlan>>(
        &self,
        client: &OperatorArgs,
        request: impl Fn(Option<i64>) -> E,
    ) -> Result<Vec<SkippedFile>, CommandError> {
        let plan = {
            let _planning = progress::count("planning", None);
            client.send(&request(None))?
        };
        if !client.is_structured() {
            self.print_plan(&plan)?;
        }
        let count = plan.configs.iter().filter(|config| config.written).count();
        let conflicts = plan.count(TransferStatus::Changed);
        if self.policy == PolicyArg::Abort && conflicts > 0 && !self.dry_run {
            return Err(abort_error(conflicts));
        }
        let change = self.syntax.check(plan.change.clone())?;
        if self.dry_run || (count == 0 && plan.new_namespaces.is_empty()) {
            client.report(&plan, "nothing was written")?;
            return Ok(plan.skipped);
        }
        self.confirmation.ask_if_risky(|| Ok(change))?;
        let is_followed =
            |config: &&PlannedConfig| config.status == TransferStatus::Absent && config.listeners != Some(0);
        if let Some(config) = plan.configs.iter().find(is_followed) {
            let risk = format!(
                "this deletes configs that clients may listen to, such as `{}`",
                config.name.data_id
            );
            self.confirmation.ask(&risk)?;
        }
        // A script has chosen its policy; a person has only now seen the plan.
        if io::stdin().is_terminal() && io::stderr().is_terminal() {
            let question = format!("this writes {count} of {} configurations", plan.configs.len());
            self.confirmation.ask(&question)?;
        }
        let done = {
            let writing = progress::count("writing", Some(count as u64));
            let done = client.send(&request(Some(plan.change.revision.0)))?;
            writing.inc(count as u64);
            done
        };
        let written = done.change.writes.len();
        match &done.change.id {
            Some(_) if written == 0 => client.report(&done, "created the namespaces; no config was written")?,
            Some(id) => {
                let context = client.as_ref().context().map(|name| format!(" --context {name}"));
                let undo = format!("orana undo {id}{}", context.unwrap_or_default());
                let namespaces = changed_namespaces(&done.change);
                client.report(
                    &done,
                    &format!("wrote {written} in {namespaces}; undo it with `{undo}`"),
                )?;
            }
            None => client.report(&done, "nothing was written")?,
        }
        Ok(done.skipped)
    }

    fn print_plan(&self, plan: &TransferPlan) -> Result<(), CommandError> {
        let rows = plan.configs.iter().map(|config| {
            let status = config.status.to_string();
            let action = action_of(config.status, config.written, self.policy).to_owned();
            row([
                &config.name.namespace,
                &config.name.group,
                &config.name.data_id,
                &status,
                &action,
                &config.listeners,
            ])
        });
        let rows: Vec<_> = rows.collect();
        print::table(
            &["NAMESPACE", "GROUP", "DATA_ID", "STATUS", "ACTION", "LISTENERS"],
            &rows,
        )?;
        for config in &plan.configs {
            print_warnings(config);
            if self.diff && !config.diff.is_empty() {
                print::diff(&format!(
                    "--- {}/{}/{}\n{}",
                    config.name.namespace, config.name.group, config.name.data_id, config.diff
                ))?;
            }
        }
        for warning in plan.change.validation_warnings.iter().filter(|warning| {
            matches!(
                warning.code,
                MessageCode::NotUtf8 | MessageCode::EndsRollout | MessageCode::ImportTakesOver
            )
        }) {
            print::note(format_args!("warning: {warning}"));
        }
        print_skipped(&plan.skipped);
        if !plan.new_namespaces.is_empty() {
            print::text(&format!("new namespaces: {}", plan.new_namespaces.join(", ")))?;
        }
        let absent = Some(plan.count(TransferStatus::Absent)).filter(|count| *count > 0);
        let absent = absent.map(|count| format!(", {count} absent")).unwrap_or_default();
        print::text(&format!(
            "{} new, {} changed, {} the same{absent}",
            plan.count(TransferStatus::New),
            plan.count(TransferStatus::Changed),
            plan.count(TransferStatus::Same)
        ))
    }
}

pub(crate) fn abort_error(conflicts: usize) -> CommandError {
    failure(format_args!(
        "nothing was written, because some exist with different content ({conflicts}); add `--policy skip` or \
         `--policy overwrite`"
    ))
}

pub(super) fn action_of(status: TransferStatus, is_written: bool, policy: PolicyArg) -> &'static str {
    match status {
        TransferStatus::New if is_written => "create",
        TransferStatus::Changed if is_written => "overwrite",
        TransferStatus::Changed if policy == PolicyArg::Abort => "abort",
        TransferStatus::Changed => "skip",
        TransferStatus::Absent if is_written => "delete",
        TransferStatus::New | TransferStatus::Absent | TransferStatus::Same => "",
    }
}

fn print_warnings(config: &PlannedConfig) {
    let data_id = &config.name.data_id;
    if let Some(line) = config.error_line {
        print::note(format_args!("warning: `{data_id}` has a syntax error in line {line}"));
    }
    if config.has_canary_release && config.written {
        print::note(format_args!(
            "warning: the clients of the canary release of `{data_id}` keep its content"
        ));
    }
}

pub(super) fn print_skipped(files: &[SkippedFile]) {
    for SkippedFile { path, reason } in files {
        let reason = match reason {
            SkipReason::Name => "its name is not a GROUP/DATA_ID that a file can have",
            SkipReason::Binary => "it is a hidden binary file",
            SkipReason::Empty => "it is empty",
            SkipReason::Missing => "it is listed in the metadata, but the file is missing",
            SkipReason::Protected => "a ZooKeeper ACL protects it",
            SkipReason::Generated => "Dubbo applications write it automatically",
            SkipReason::Superseded => "its row with an empty tenant differs from its row in `public`, which is used",
        };
        print::note(format_args!("warning: `{path}` is skipped: {reason}"));
    }
}
