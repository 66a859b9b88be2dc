//! `orana config`: lists configurations, and reads and changes one. `orana rule` has the same actions for a rule.

mod export;
mod gray;
mod name;
mod other_site;
mod read;
mod transfer;
mod write;

use clap::{Args, Subcommand};
use orana_api::MAX_PAGE_SIZE;
use orana_api::configs::{ConfigSummary, ListConfigs};

pub(super) use self::name::TextScope;
pub(super) use self::transfer::{ImportArgs, PolicyArg, abort_error};
use crate::failure::CommandError;
use crate::namespace_args::{AllNamespacesArgs, NamespaceArgs, note_if_empty};
use crate::operator_args::OperatorArgs;
use crate::print;
use crate::table_cell::{Time, row};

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
    /// List the configurations, or find some by name or content (the default)
    List(ListArgs),
    #[command(flatten)]
    Text(Box<TextAction>),
    /// Give a text to some clients first, and then to all or to none
    #[command(subcommand, visible_alias = "canaries")]
    Canary(Box<gray::GrayAction>),
    /// Write the configurations of a Nacos MySQL dump, a ZIP file or a directory as one change
    Import(transfer::ImportArgs),
    /// Save configurations in a ZIP file, or in a directory for Git
    Export(export::ExportArgs),
    /// Copy configurations to another namespace, group or site as one change
    Clone(transfer::CloneArgs),
}

/// What can be done with one configuration or rule.
#[derive(Subcommand)]
pub(super) enum TextAction {
    /// Print a text exactly as it is stored
    Get(read::GetArgs),
    /// Publish the text of a file
    Put(write::PutArgs),
    /// Change a text in the editor of $VISUAL or $EDITOR, and publish it
    Edit(write::EditArgs),
    /// Show what a version has changed, or how a file or another site differs from the present text
    Diff(read::DiffArgs),
    /// List the versions of a text
    History(name::NameArgs),
    /// List the clients that follow a text, and whether they have it
    Listeners(name::NameArgs),
    /// Publish an earlier version again, also of a deleted text
    Rollback(write::RollbackArgs),
    /// Delete a text
    Delete(write::DeleteArgs),
}

#[derive(Args)]
struct ListArgs {
    /// Only those with these words in their name or text
    words: Option<String>,
    /// Only this group
    #[arg(short, long)]
    group: Option<String>,
    /// Only this type, such as yaml
    #[arg(long = "type", value_name = "TYPE")]
    config_type: Option<String>,
    /// Only those of this application
    #[arg(long)]
    application: Option<String>,
    /// Only those with this tag
    #[arg(long)]
    tag: Option<String>,
    /// List the deleted ones, which `rollback` restores
    #[arg(long)]
    deleted: bool,
    #[command(flatten)]
    all: AllNamespacesArgs,
}

impl ConfigCommand {
    pub(crate) fn run(self) -> Result<(), CommandError> {
        let client = &self.client;
        let namespace = self.namespace.resolve(client)?;
        let or_default = |namespace: Option<String>| namespace.map_or_else(|| client.as_ref().default_namespace(), Ok);
        let scope = |namespace| TextScope {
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
                let of_context = Some(or_default(None)?).filter(|id| id != crate::namespace_args::PUBLIC);
                arguments.run(client, namespace.or(of_context)).map(drop)
            }
            ConfigAction::Export(arguments) => arguments.run(client, or_default(namespace)?),
            ConfigAction::Clone(arguments) => arguments.run(client, or_default(namespace)?),
            ConfigAction::Text(action) => action.run(&scope(namespace)),
            ConfigAction::Canary(action) => action.run(&scope(namespace)),
        }
    }
}

impl TextAction {
    pub(super) fn run(self, scope: &TextScope<'_>) -> Result<(), CommandError> {
        match self {
            TextAction::Get(arguments) => arguments.run(scope),
            TextAction::Put(arguments) => arguments.run(scope),
            TextAction::Edit(arguments) => arguments.run(scope),
            TextAction::Diff(arguments) => arguments.run(scope),
            TextAction::History(name) => read::history(scope, &name),
            TextAction::Listeners(name) => read::listeners(scope, &name),
            TextAction::Rollback(arguments) => arguments.run(scope),
            TextAction::Delete(arguments) => arguments.run(scope),
        }
    }
}

impl ListArgs {
    fn run(self, client: &OperatorArgs, namespace: Option<String>) -> Result<(), CommandError> {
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
        note_if_empty(list.page.total, namespace.as_deref());
        if !list.complete {
            print::note("warning: the search had no time for all texts; name a namespace or a group");
        }
        let rows = list.configs.iter().map(|config| {
            let ConfigSummary { name, current, .. } = config;
            row([
                &name.namespace,
                &name.group,
                &name.key,
                &current.attributes.format,
                &current.version,
                &current.at.map(Time),
                &current.user,
                &current.client,
                &config.gray_since.map(Time),
            ])
        });
        let headings = [
            "NAMESPACE",
            "GROUP",
            "DATA_ID",
            "TYPE",
            "VERSION",
            "AT",
            "USER",
            "CLIENT",
            "CANARY_SINCE",
        ];
        client.print_rows(&list, headings, rows, Some(list.page.total))
    }
}
