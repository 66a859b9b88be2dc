//! `orana config`: lists configurations, and reads and changes one. `orana rule` has the same actions for a rule.

mod export;
mod name;
mod other_site;
mod prune;
mod read;
mod staged;
mod transfer;
mod write;

use clap::{Args, Subcommand};
use orana_api::MAX_PAGE_SIZE;
use orana_api::configs::{ConfigSummary, ListConfigs};
use orana_core::NamespaceId;

pub(super) use self::name::{ConfigScope, NameArgs};
pub(super) use self::staged::describe_clients;
pub(super) use self::transfer::{ImportArgs, PolicyArg, abort_error};
pub(super) use self::write::ChangeArgs;
use crate::args::namespace_args::{AllNamespacesArgs, NamespaceArgs, note_if_empty};
use crate::args::operator_args::OperatorArgs;
use crate::failure::CommandError;
use crate::terminal::print;
use crate::terminal::table_cell::row;

#[derive(Args)]
pub(crate) struct ConfigCommand {
    #[command(subcommand)]
    action: ConfigAction,
    #[command(flatten)]
    namespace: NamespaceArgs,
    #[command(flatten)]
    client: OperatorArgs,
}

#[derive(Subcommand)]
enum ConfigAction {
    /// List configs, or search them by name or content (the default)
    List(ListArgs),
    #[command(flatten)]
    Text(Box<ContentAction>),
    /// Import a Nacos SQL dump, a ZIP file or a directory as a single change that can be undone
    Import(transfer::ImportArgs),
    /// Export configs to a ZIP file or a directory
    Export(export::ExportArgs),
    /// Copy configs to another namespace, group or site as a single change
    Clone(transfer::CloneArgs),
    /// Delete the Dubbo metadata revisions that no instance uses, except the newest one of each application
    Prune(prune::PruneArgs),
}

/// What can be done with one configuration or rule.
#[derive(Subcommand)]
pub(super) enum ContentAction {
    /// Print the content exactly as it is stored
    Get(read::GetArgs),
    /// Publish the content of a file, creating or updating the data ID
    Put(write::PutArgs),
    /// Edit the content in $VISUAL or $EDITOR and publish it
    Edit(write::EditArgs),
    /// Compare versions, or compare the current content with a file or another site
    Diff(read::DiffArgs),
    /// Show the version history
    History(name::NameArgs),
    /// List the listening clients and whether they are up to date
    Listeners(name::NameArgs),
    /// Republish an earlier version, even after a deletion
    Rollback(write::RollbackArgs),
    /// Delete a data ID; `rollback` can restore it
    Delete(write::DeleteArgs),
}

#[derive(Args)]
struct ListArgs {
    /// Filter by words in the data ID or content
    words: Option<String>,
    /// Filter by group
    #[arg(short, long)]
    group: Option<String>,
    /// Filter by type, such as yaml
    #[arg(long = "type", value_name = "TYPE")]
    config_type: Option<String>,
    /// Filter by application
    #[arg(long)]
    application: Option<String>,
    /// Filter by tag
    #[arg(long)]
    tag: Option<String>,
    /// List deleted configs, which `rollback` can restore
    #[arg(long)]
    deleted: bool,
    #[command(flatten)]
    all: AllNamespacesArgs,
}

impl ConfigCommand {
    pub(crate) fn run(self) -> Result<(), CommandError> {
        let client = &self.client;
        let namespace = self.namespace.resolve(client)?;
        let or_default =
            |namespace: Option<NamespaceId>| namespace.map_or_else(|| client.as_ref().default_namespace(), Ok);
        let scope = |namespace| ConfigScope {
            client,
            namespace,
            is_rule: false,
        };
        match self.action {
            ConfigAction::List(arguments) => {
                let namespace = arguments.all.or(|| or_default(namespace))?;
                arguments.run(client, namespace)
            }
            ConfigAction::Import(arguments) => {
                // The namespace of a context limits a SQL dump just as `-n` does.
                let of_context = Some(or_default(None)?).filter(|id| !id.is_public());
                arguments.run(client, namespace.or(of_context)).map(drop)
            }
            ConfigAction::Export(arguments) => arguments.run(client, or_default(namespace)?),
            ConfigAction::Clone(arguments) => arguments.run(client, or_default(namespace)?),
            ConfigAction::Prune(arguments) => arguments.run(client, &or_default(namespace)?),
            ConfigAction::Text(action) => action.run(&scope(namespace)),
        }
    }
}

impl ContentAction {
    pub(super) fn run(self, scope: &ConfigScope<'_>) -> Result<(), CommandError> {
        match self {
            ContentAction::Get(arguments) => arguments.run(scope),
            ContentAction::Put(arguments) => arguments.run(scope),
            ContentAction::Edit(arguments) => arguments.run(scope),
            ContentAction::Diff(arguments) => arguments.run(scope),
            ContentAction::History(name) => read::history(scope, &name),
            ContentAction::Listeners(name) => read::listeners(scope, &name),
            ContentAction::Rollback(arguments) => arguments.run(scope),
            ContentAction::Delete(arguments) => arguments.run(scope),
        }
    }
}

impl ListArgs {
    fn run(self, client: &OperatorArgs, namespace: Option<NamespaceId>) -> Result<(), CommandError> {
        let list = client.send(&ListConfigs {
            namespace: namespace.clone(),
            group: self.group,
            config_type: self.config_type,
            application: self.application,
            tag: self.tag,
            deleted: self.deleted.then_some(true),
            q: self.words,
            size: Some(MAX_PAGE_SIZE),
            ..ListConfigs::default()
        })?;
        note_if_empty(list.page.total, namespace.as_ref());
        if !list.complete {
            print::note(
                "warning: the search timed out before it covered all configurations; specify a namespace or a group",
            );
        }
        let rows = list.configs.iter().map(|config| {
            let ConfigSummary { name, current, .. } = config;
            row([
                &name.namespace,
                &name.group,
                &name.data_id,
                &current.attributes.format,
                &current.version,
                &current.at,
                &current.user,
                &current.client,
                &config.canary_since,
            ])
        });
        let headings = [
            "NAMESPACE",
            "GROUP",
            "DATA_ID",
            "TYPE",
            "VERSION",
            "UPDATED",
            "USER",
            "CLIENT",
            "CANARY_SINCE",
        ];
        client.print_rows(&list, headings, rows, Some(list.page.total))
    }
}
