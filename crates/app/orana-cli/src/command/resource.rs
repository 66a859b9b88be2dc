//! `orana resource`: searches everything by name.

use clap::{Args, Subcommand};
use orana_api::overview::Search;

use crate::args::list_args::ScopeArgs;
use crate::args::namespace_args::note_if_empty;
use crate::failure::CommandError;
use crate::terminal::table_cell::row;

/// The verbs of `orana resource`.
#[derive(Subcommand)]
pub(crate) enum ResourceCommand {
    /// List the resources of any kind that match a query
    List(SearchArgs),
}

#[derive(Args)]
pub(crate) struct SearchArgs {
    /// Name, address or words to search for
    query: String,
    #[command(flatten)]
    scope: ScopeArgs,
}

impl ResourceCommand {
    pub(crate) fn run(self) -> Result<(), CommandError> {
        match self {
            ResourceCommand::List(arguments) => search(arguments),
        }
    }
}

fn search(SearchArgs { query, scope }: SearchArgs) -> Result<(), CommandError> {
    let namespace = scope.namespace(Some(&query))?;
    let found = scope.client.send(&Search {
        q: query,
        namespace: namespace.clone(),
    })?;
    note_if_empty(found.hits.len(), namespace.as_ref());
    let rows = found.hits.iter().map(|hit| {
        let state = hit.state.map(|state| state.to_string());
        row([
            &hit.kind.to_string(),
            &hit.id,
            &state,
            &hit.count,
            &hit.namespace,
            &hit.detail,
        ])
    });
    scope.client.print_rows(
        &found,
        ["KIND", "ID", "STATE", "COUNT", "NAMESPACE", "DETAIL"],
        rows,
        None,
    )
}
