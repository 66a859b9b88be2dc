//! `orana namespace`: lists, creates, updates, deletes and compares namespaces.

use clap::{Args, Subcommand};
use orana_api::namespaces::{ChangeNamespace, CreateNamespace, DeleteNamespace};
use orana_api::services::ListNamespaces;
use orana_api::transfers::{CompareNamespaces, ComparisonState};
use orana_core::NamespaceId;

use crate::args::namespace_args::namespace_id;
use crate::args::operator_args::OperatorArgs;
use crate::failure::CommandError;
use crate::terminal::print;
use crate::terminal::table_cell::row;

#[derive(Args)]
pub(crate) struct NamespaceCommand {
    #[command(subcommand)]
    action: NamespaceAction,
    #[command(flatten)]
    client: OperatorArgs,
}

#[derive(Subcommand)]
enum NamespaceAction {
    /// List namespaces with their service, instance and config counts (the default)
    List,
    /// Create a namespace
    Create {
        /// The ID that clients are configured with: letters, digits, `-` and `_`
        id: String,
        /// Display name [default: the ID]
        #[arg(long)]
        name: Option<String>,
        /// Description to show in lists and in the console
        #[arg(long, value_name = "TEXT")]
        description: Option<String>,
    },
    /// Show a namespace
    Get {
        /// Namespace ID or name
        namespace: String,
    },
    /// Change the display name or description. The ID stays the same, so clients are not affected
    Update {
        /// Namespace ID or current name
        namespace: String,
        /// New display name
        #[arg(long, required_unless_present = "description")]
        name: Option<String>,
        /// New description
        #[arg(long, value_name = "TEXT")]
        description: Option<String>,
    },
    /// Delete a namespace that has no services or configs
    Delete {
        /// Namespace ID or name
        namespace: String,
    },
    /// Compare the configs and rules of two namespaces
    Compare(CompareArgs),
}

#[derive(Args)]
struct CompareArgs {
    /// ID or name of the first namespace
    first: String,
    /// ID or name of the second namespace
    second: String,
    /// Filter by group
    #[arg(long)]
    group: Option<String>,
    /// Also print content diffs
    #[arg(long)]
    diff: bool,
}

impl NamespaceCommand {
    pub(crate) fn run(self) -> Result<(), CommandError> {
        let client = &self.client;
        match self.action {
            NamespaceAction::List => list(client, None),
            NamespaceAction::Create { id, name, description } => {
                let created = client.send(&CreateNamespace {
                    id,
                    name: name.unwrap_or_default(),
                    description: description.unwrap_or_default(),
                })?;
                client.report(&created, &format!("created the namespace `{}`", created.id))
            }
            NamespaceAction::Get { namespace } => list(client, Some(namespace_id(client, &namespace)?)),
            NamespaceAction::Update {
                namespace,
                name,
                description,
            } => {
                let updated = client.send(&ChangeNamespace {
                    id: namespace_id(client, &namespace)?,
                    name,
                    description,
                })?;
                client.report(&updated, &format!("updated the namespace `{}`", updated.id))
            }
            NamespaceAction::Delete { namespace } => {
                let deleted = client.send(&DeleteNamespace {
                    id: namespace_id(client, &namespace)?,
                    dry_run: false,
                })?;
                client.report(&deleted, &format!("deleted the namespace `{}`", deleted.id))
            }
            NamespaceAction::Compare(arguments) => compare(client, &arguments),
        }
    }
}

fn list(client: &OperatorArgs, only: Option<NamespaceId>) -> Result<(), CommandError> {
    let mut list = client.send(&ListNamespaces::default())?;
    list.namespaces
        .retain(|one| only.as_ref().is_none_or(|id| one.id == *id));
    if only.is_some() && client.is_structured() {
        return client.print(&list.namespaces.first());
    }
    let rows = list.namespaces.iter().map(|one| {
        row([
            &one.id,
            &one.name,
            &one.services,
            &one.instances,
            &one.configs,
            &one.description,
        ])
    });
    let headings = ["ID", "NAME", "SERVICES", "INSTANCES", "CONFIGS", "DESCRIPTION"];
    client.print_rows(&list, headings, rows, None)
}

fn compare(client: &OperatorArgs, arguments: &CompareArgs) -> Result<(), CommandError> {
    let CompareArgs { first, second, .. } = arguments;
    let request = CompareNamespaces {
        namespace: namespace_id(client, first)?,
        with: namespace_id(client, second)?,
        group: arguments.group.clone(),
        config: None,
    };
    let comparison = client.send(&request)?;
    let rows = comparison.configs.iter().map(|config| {
        let state = match config.state {
            ComparisonState::OnlyFirst => format!("only in {first}"),
            ComparisonState::OnlySecond => format!("only in {second}"),
            state => state.to_string(),
        };
        row([&config.group, &config.data_id, &state])
    });
    client.print_rows(&comparison, ["GROUP", "DATA_ID", "STATE"], rows, None)?;
    if !arguments.diff || client.is_structured() {
        return Ok(());
    }
    for config in comparison.configs {
        if config.state != ComparisonState::Different {
            continue;
        }
        let name = format!("{}/{}", config.group, config.data_id);
        let mut diff = config.diff;
        if diff.is_none() {
            let single = client.send(&CompareNamespaces {
                config: Some(name.clone()),
                ..request.clone()
            })?;
            diff = single.configs.into_iter().find_map(|config| config.diff);
        }
        let diff = diff.unwrap_or_default();
        print::diff(&format!("--- {first}/{name}\n+++ {second}/{name}\n{diff}"))?;
    }
    Ok(())
}
