//! `orana api`: sends any request of the HTTP API, and prints its answer.

use std::path::PathBuf;

use clap::{Args, Subcommand};
use http::Method;

use crate::args::operator_args::OperatorArgs;
use crate::failure::{CommandError, FailureKind};
use crate::terminal::print;

/// The verbs of `orana api`.
#[derive(Subcommand)]
pub(crate) enum ApiCommand {
    /// Send a request and print the response
    Request(RequestArgs),
}

impl ApiCommand {
    pub(crate) fn run(self) -> Result<(), CommandError> {
        match self {
            ApiCommand::Request(arguments) => arguments.run(),
        }
    }
}

#[derive(Args)]
pub(crate) struct RequestArgs {
    /// GET, POST, PUT or DELETE
    method: Method,
    /// Request path, such as /v1/services?state=no_provider; /v1/openapi.json describes all endpoints
    path: String,
    /// Request body
    body: Option<String>,
    /// Read the body from this file
    #[arg(long, conflicts_with = "body")]
    file: Option<PathBuf>,
    #[command(flatten)]
    client: OperatorArgs,
}

impl RequestArgs {
    /// Prints JSON indented, and other formats as they are.
    pub(crate) fn run(self) -> Result<(), CommandError> {
        let body = match &self.file {
            Some(file) => std::fs::read(file).map_err(|error| {
                CommandError::new(FailureKind::Usage, format!("cannot read `{}`: {error}", file.display()))
            })?,
            None => self.body.unwrap_or_default().into(),
        };
        let target = format!("/{}", self.path.trim_start_matches('/'));
        let api = self.client.api()?;
        let exchange = async { Ok(api.exchange(self.method, &target, body.into()).await?) };
        let response = self.client.wait(exchange)?.into_body();
        // A list in JSON lines is one valid document if it has one row.
        let is_export = target.contains("format=jsonl") || target.contains("format=csv");
        let document: &[u8] = if response.is_empty() { b"null" } else { &response };
        match serde_json::from_slice::<serde_json::Value>(document) {
            Ok(document) if !is_export => self.client.print(&document),
            _ => print::bytes(&response),
        }
    }
}
