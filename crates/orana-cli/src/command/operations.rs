//! The commands that show one answer of the API for operators, and `orana api` for all other requests.

use std::path::PathBuf;

use clap::{Args, Subcommand};
use hyper::Method;
use serde_json::json;

use crate::api_client::{ApiClient, field, items};
use crate::failure::{CommandError, FailureKind};

#[derive(Subcommand)]
pub(crate) enum OperationsCommand {
    /// List the problems that need an operator
    Now(ApiClient),
    /// Find services, applications, addresses, rules and configurations
    Search(SearchArgs),
    /// List the applications with their Dubbo versions
    Applications(SearchArgs),
    /// List everything that is registered at HOST or HOST:PORT
    Address(SearchArgs),
    /// List the rules
    Rules(SearchArgs),
    /// Find configurations by name or content
    Configs(SearchArgs),
    /// Show when and why the instances of an address or service came, changed and went
    Journal(HistoryArgs),
    /// Show which user or client has made changes, and the refused requests
    Audit(HistoryArgs),
    /// Show calls, errors and times, of all services or of one
    Monitor {
        /// The rows
        #[arg(long, default_value = "service", value_parser = ["service", "method", "application", "host"])]
        by: String,
        /// The side that has reported the calls. With consumer, the applications are the callers
        #[arg(long, value_parser = ["provider", "consumer"])]
        side: Option<String>,
        #[command(flatten)]
        selection: HistoryArgs,
    },
    /// Show open ports, defaults in use, and clients that bypass the API; fails if strangers can write rules
    SelfCheck(ApiClient),
    /// Send any request of the HTTP API, and print its answer
    Api {
        /// GET, POST, PUT or DELETE
        method: Method,
        /// For example /v1/services?state=no_provider; /v1/openapi.json lists all
        path: String,
        /// The body
        body: Option<String>,
        /// Read the body from this file
        #[arg(long, conflicts_with = "body")]
        file: Option<PathBuf>,
        #[command(flatten)]
        client: ApiClient,
    },
}

#[derive(Args)]
pub(crate) struct SearchArgs {
    /// The name, address or words to look for
    subject: Option<String>,
    #[command(flatten)]
    client: ApiClient,
}

#[derive(Args)]
pub(crate) struct HistoryArgs {
    #[command(flatten)]
    search: SearchArgs,
    /// Only the recent time, such as 30m or 2d
    #[arg(long, value_name = "TIME")]
    since: Option<String>,
    /// Maximum number of rows, up to 1000
    #[arg(long, value_name = "N", default_value_t = 50)]
    limit: u32,
}

impl OperationsCommand {
    pub(crate) fn run(self) -> Result<(), CommandError> {
        let list = |search: &SearchArgs, name: &str| json!({name: search.subject, "size": 1000});
        let history =
            |args: &HistoryArgs, name: &str| json!({name: args.search.subject, "from": args.since, "size": args.limit});
        let (client, path, fields, rows, columns) = match &self {
            Self::Now(client) => (client, "now", json!({}), "/problems", "kind subject count at by reason"),
            Self::Search(args) => (
                &args.client,
                "search",
                json!({"q": args.subject}),
                "/hits",
                "kind id state count",
            ),
            Self::Applications(args) => (
                &args.client,
                "applications",
                list(args, "q"),
                "/applications",
                "name instances services_provided services_called releases",
            ),
            Self::Address(args) => (
                &args.client,
                "addresses",
                list(args, "host"),
                "/registrations",
                "service side address application state",
            ),
            Self::Rules(args) => (
                &args.client,
                "rules",
                list(args, "q"),
                "/rules",
                "key state services version at user client",
            ),
            Self::Configs(args) => (
                &args.client,
                "configs",
                list(args, "q"),
                "/configs",
                "namespace group key version at user client",
            ),
            Self::Journal(args) => (
                &args.search.client,
                "journal",
                history(args, "subject"),
                "/entries",
                "at event address service side user frontend client",
            ),
            Self::Audit(args) => (
                &args.search.client,
                "audit",
                history(args, "q"),
                "/entries",
                "id at user frontend client action subject change result reason",
            ),
            Self::Monitor { by, side, selection } => {
                let fields = json!({
                    "by": by,
                    "side": side,
                    "service": selection.search.subject,
                    "from": selection.since,
                    "size": selection.limit,
                });
                (
                    &selection.search.client,
                    "monitor/top",
                    fields,
                    "/rows",
                    "name calls errors average_ms slowest_ms",
                )
            }
            Self::SelfCheck(client) => (
                client,
                "self-check",
                json!({}),
                "/findings",
                "level subject finding advice",
            ),
            Self::Api {
                method,
                path,
                body,
                file,
                client,
            } => {
                let body = match file {
                    Some(file) => std::fs::read(file).map_err(|error| {
                        CommandError::new(
                            FailureKind::Usage,
                            format_args!("cannot read `{}`: {error}", file.display()),
                        )
                    })?,
                    None => body.clone().unwrap_or_default().into(),
                };
                return client.print_response(method.clone(), &format!("/{}", path.trim_start_matches('/')), body);
            }
        };
        let answer = client.get(&format!("/v1/{path}"), &fields)?;
        client.print_rows(&answer, rows, columns)?;
        match items(&answer, "/findings")
            .iter()
            .any(|finding| field(finding, "/level") == "danger")
        {
            true => Err(CommandError::new(
                FailureKind::Failed,
                "clients of other machines can write rules without a user",
            )),
            false => Ok(()),
        }
    }
}
