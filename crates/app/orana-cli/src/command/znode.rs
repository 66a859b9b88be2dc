//! `orana znode`: the children, the data and the metadata of a node, on the server or in another ZooKeeper.

mod source;
mod stat;
mod zookeeper;

use std::io::{self, IsTerminal};

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use clap::{Args, Subcommand};
use orana_api::clients::Client;
use orana_api::tree::{Node, NodeAclEntry, NodeWatchers};
use orana_core::escape_control;
use serde::Serialize;

use self::source::TreeSource;
use self::stat::StatDocument;
use crate::args::operator_args::OperatorArgs;
use crate::args::output_args::OutputArgs;
use crate::failure::{CommandError, FailureKind};
use crate::terminal::print;
use crate::terminal::table_cell::row;

/// The arguments of `orana znode`.
#[derive(Args)]
pub(crate) struct ZnodeCommand {
    #[command(subcommand)]
    action: TreeAction,
    /// Read another ZooKeeper instead of the server, such as zookeeper://10.0.0.1:2181 [default: ORANA_REGISTRY]
    #[arg(long, global = true, value_name = "URL", conflicts_with_all = ["server", "context"])]
    registry: Option<String>,
    #[command(flatten)]
    client: OperatorArgs,
}

#[derive(Subcommand)]
enum TreeAction {
    /// List the children of a znode (the default)
    List {
        /// Znode path, such as /dubbo
        #[arg(default_value = "/")]
        path: String,
    },
    /// Print a znode's data. Binary data is written unchanged, or as Base64 in JSON and YAML
    Get {
        /// Znode path
        path: String,
    },
    /// Show a znode's timestamps, versions and size, and on Orana also its ACL, owner and watchers
    Stat {
        /// Znode path
        path: String,
    },
}

#[derive(Serialize)]
struct ChildrenDocument<'a> {
    path: &'a str,
    children: Vec<String>,
}

/// A node without data has neither `data` nor `base64`.
#[derive(Serialize)]
struct DataDocument<'a> {
    path: &'a str,
    #[serde(skip_serializing_if = "Option::is_none")]
    data: Option<&'a str>,
    #[serde(skip_serializing_if = "Option::is_none")]
    base64: Option<String>,
    stat: StatDocument,
}

#[derive(Serialize)]
struct NodeDocument<'a> {
    path: &'a str,
    stat: StatDocument,
    #[serde(flatten)]
    users: Option<NodeUsers<'a>>,
}

/// What only the server knows of a node.
#[derive(Serialize)]
struct NodeUsers<'a> {
    acl: &'a [NodeAclEntry],
    owner: Option<&'a Client>,
    watchers: &'a NodeWatchers,
    parent_watchers: &'a NodeWatchers,
}

impl ZnodeCommand {
    pub(crate) fn run(self) -> Result<(), CommandError> {
        let action = self.action;
        let (TreeAction::List { path } | TreeAction::Get { path } | TreeAction::Stat { path }) = &action;
        if !path.starts_with('/') {
            let message = format!("invalid path `{path}`: it must start with `/`");
            return Err(CommandError::new(FailureKind::Usage, message));
        }
        let source = TreeSource::choose(self.registry, &self.client)?;
        let output = self.client.output();
        match &action {
            TreeAction::List { .. } => list(&source, path, output),
            TreeAction::Get { .. } => get(&source, path, output),
            TreeAction::Stat { .. } => describe(&source, path, output),
        }
    }
}

fn list(source: &TreeSource<'_>, path: &str, output: OutputArgs) -> Result<(), CommandError> {
    let mut children = source.children(path)?;
    children.sort();
    if output.is_structured() {
        return output.print(&ChildrenDocument { path, children });
    }
    let names: Vec<_> = children.iter().map(|name| escape_control(name)).collect();
    print::text(&names.join("\n"))
}

fn get(source: &TreeSource<'_>, path: &str, output: OutputArgs) -> Result<(), CommandError> {
    let (data, stat) = source.data(path)?;
    let bytes = data.as_deref();
    let text = bytes.and_then(|bytes| std::str::from_utf8(bytes).ok());
    if output.is_structured() {
        return output.print(&DataDocument {
            path,
            data: text,
            base64: bytes.filter(|_| text.is_none()).map(|bytes| STANDARD.encode(bytes)),
            stat,
        });
    }
    match text {
        // Programs get the data unchanged. A terminal would interpret control characters.
        Some(text) if io::stdout().is_terminal() => print::text(text),
        Some(text) if !text.is_empty() && !text.ends_with('\n') => print::bytes(format!("{text}\n").as_bytes()),
        _ => print::bytes(bytes.unwrap_or_default()),
    }
}

fn describe(source: &TreeSource<'_>, path: &str, output: OutputArgs) -> Result<(), CommandError> {
    let (stat, node) = source.stat(path)?;
    let users = node.as_ref().map(NodeUsers::of);
    if output.is_structured() {
        return output.print(&NodeDocument { path, stat, users });
    }
    let mut rows = stat.rows().to_vec();
    rows.extend(users.iter().flat_map(NodeUsers::rows));
    print::rows(&rows)
}

impl NodeUsers<'_> {
    fn of(node: &Node) -> NodeUsers<'_> {
        NodeUsers {
            acl: &node.acl,
            owner: node.owner.as_ref(),
            watchers: &node.watchers,
            parent_watchers: &node.parent_watchers,
        }
    }

    /// `orana clients` accepts the ids.
    fn rows(&self) -> [[String; 2]; 4] {
        let entry = |entry: &NodeAclEntry| format!("{}:{}:{}", entry.scheme, entry.id, entry.permissions);
        let acl: Vec<String> = self.acl.iter().map(entry).collect();
        let ids = |watchers: &NodeWatchers| {
            let mut ids: Vec<String> = watchers.clients.iter().map(|client| client.id.clone()).collect();
            if watchers.total > ids.len() {
                ids.push(format!("{} more", watchers.total - ids.len()));
            }
            ids
        };
        [
            row([&"ACL".to_owned(), &acl]),
            row([&"owner".to_owned(), &self.owner.map(|owner| owner.id.clone())]),
            row([&"watchers".to_owned(), &ids(self.watchers)]),
            row([&"parent watchers".to_owned(), &ids(self.parent_watchers)]),
        ]
    }
}
