//! `orana clients`: the clients of all members, or what one of them registers and follows.

use clap::{Args, Subcommand};
use orana_api::clients::{Client, ClientUse, GetClient, ListClients};
use orana_api::{MAX_PAGE_SIZE, Protocol, parse_term};

use crate::args::namespace_args::{AllNamespacesArgs, NamespaceArgs, note_if_empty};
use crate::args::operator_args::OperatorArgs;
use crate::failure::CommandError;
use crate::terminal::print;
use crate::terminal::table_cell::row;

const PROTOCOLS: [&str; 5] = ["zookeeper", "nacos", "eureka", "dubbo", "http"];

/// The arguments of `orana clients`.
#[derive(Args)]
pub(crate) struct ClientsCommand {
    #[command(subcommand)]
    action: ClientAction,
    #[command(flatten)]
    client: OperatorArgs,
}

#[derive(Subcommand)]
enum ClientAction {
    /// List the sessions, connections and polling clients of all members (the default)
    List(ListArgs),
    /// Show what a client registers, subscribes to and listens to
    Get {
        /// Client ID, as shown by `orana client list`
        id: String,
    },
}

#[derive(Args)]
struct ListArgs {
    /// Filter by words in the ID, address, application or SDK
    words: Vec<String>,
    /// Filter by protocol
    #[arg(long, value_parser = PROTOCOLS)]
    protocol: Option<String>,
    #[command(flatten)]
    namespace: NamespaceArgs,
    #[command(flatten)]
    all: AllNamespacesArgs,
}

impl ClientsCommand {
    pub(crate) fn run(self) -> Result<(), CommandError> {
        match &self.action {
            ClientAction::List(arguments) => self.list(arguments),
            ClientAction::Get { id } => self.show(id),
        }
    }

    fn list(&self, arguments: &ListArgs) -> Result<(), CommandError> {
        let namespace = arguments.all.or(|| arguments.namespace.or_default(&self.client))?;
        let list = self.client.send(&ListClients {
            namespace: namespace.clone(),
            protocol: arguments
                .protocol
                .as_deref()
                .and_then(|name| parse_term::<Protocol>(name).ok()),
            q: Some(arguments.words.join(" ")).filter(|words| !words.is_empty()),
            size: Some(MAX_PAGE_SIZE),
            ..ListClients::default()
        })?;
        note_if_empty(list.page.total, namespace.as_deref());
        for member in &list.unresponsive_members {
            print::note(format_args!("{member} is not responding, so its clients are missing"));
        }
        let headings = [
            "ID",
            "KIND",
            "APPLICATION",
            "SDK",
            "MEMBER",
            "NAMESPACES",
            "REGISTRATIONS",
            "SUBSCRIPTIONS",
            "CONFIGS",
            "OUTDATED",
        ];
        let rows = list.clients.iter().map(client_row);
        self.client.print_rows(&list, headings, rows, Some(list.page.total))
    }

    fn show(&self, id: &str) -> Result<(), CommandError> {
        let details = self.client.send(&GetClient {
            id: id.to_owned(),
            size: Some(MAX_PAGE_SIZE),
            ..GetClient::default()
        })?;
        let headings = ["RELATION", "NAME", "GROUP", "NAMESPACE", "ADDRESS", "STATE", "SINCE"];
        let rows = details.uses.iter().map(use_row);
        self.client
            .print_rows(&details, headings, rows, Some(details.page.total))
    }
}

fn client_row(client: &Client) -> [String; 10] {
    row([
        &client.id,
        &client.kind.to_string(),
        &client.application,
        &client.sdk,
        &client.member,
        &client.namespaces,
        &client.registrations,
        &client.subscriptions,
        &client.configs,
        &client.behind,
    ])
}

/// The id of a service is what the other commands accept.
fn use_row(used: &ClientUse) -> [String; 7] {
    row([
        &used.kind.to_string(),
        used.service.as_ref().unwrap_or(&used.name),
        &used.group,
        &used.namespace,
        &used.address,
        &used.state.map(|state| state.to_string()),
        &used.since,
    ])
}
