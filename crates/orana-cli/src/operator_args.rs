//! The arguments of the commands for operators. They send a request, and print its answer as text or as JSON.

use clap::Args;
use orana_api::Endpoint;
use orana_api::client::ApiClient;
use serde::Serialize;

use crate::failure::CommandError;
use crate::print;
use crate::server_args::{ANSWER_TIMEOUT, ServerArgs};

/// The server, the account and `--json`. Subcommands inherit them.
#[derive(Args)]
pub(crate) struct OperatorArgs {
    #[command(flatten)]
    server: ServerArgs,
    /// Print the answer of the server as JSON
    #[arg(long, global = true)]
    json: bool,
}

impl AsRef<ServerArgs> for OperatorArgs {
    fn as_ref(&self) -> &ServerArgs {
        &self.server
    }
}

impl OperatorArgs {
    /// For a command without `--json`.
    pub(crate) fn of_server(server: ServerArgs) -> OperatorArgs {
        OperatorArgs { server, json: false }
    }

    /// For the second server of a command, which `orana login` has saved.
    pub(crate) fn of_context(&self, name: &str) -> OperatorArgs {
        OperatorArgs {
            server: ServerArgs::of_context(name),
            json: self.json,
        }
    }

    /// Whether the user wants JSON.
    pub(crate) fn is_json(&self) -> bool {
        self.json
    }

    /// For a command that gives some of these arguments another meaning, before its first request.
    pub(crate) fn server_mut(&mut self) -> &mut ServerArgs {
        &mut self.server
    }

    /// A client for requests that are no [`Endpoint`]. Use it within [`OperatorArgs::wait`].
    pub(crate) fn api(&self) -> Result<ApiClient, CommandError> {
        self.server.api(ANSWER_TIMEOUT)
    }

    /// Runs requests to their end, unless the server falls silent.
    pub(crate) fn wait<T>(&self, requests: impl Future<Output = Result<T, CommandError>>) -> Result<T, CommandError> {
        self.server.wait(requests)
    }

    /// Sends one request and waits for its answer.
    pub(crate) fn send<E: Endpoint>(&self, request: &E) -> Result<E::Response, CommandError> {
        self.server.send(request)
    }

    /// Passes on the parts of an answer that can be endless.
    pub(crate) fn download(
        &self,
        path: &str,
        receive: impl FnMut(&[u8]) -> Result<(), CommandError>,
    ) -> Result<(), CommandError> {
        self.server.download(path, receive)
    }

    /// Prints the answer, or a message about it.
    pub(crate) fn report(&self, answer: &impl Serialize, message: &str) -> Result<(), CommandError> {
        if self.is_json() {
            print::json(answer)
        } else {
            print::text(message)
        }
    }

    /// Prints the answer, or its rows. `total` is the number of rows on all pages, if the list has pages.
    pub(crate) fn print_rows<const N: usize>(
        &self,
        answer: &impl Serialize,
        headings: [&str; N],
        rows: impl Iterator<Item = [String; N]>,
        total: Option<usize>,
    ) -> Result<(), CommandError> {
        if self.json {
            return print::json(answer);
        }
        let rows: Vec<_> = rows.collect();
        print::table(&headings, &rows)?;
        if let Some(total) = total
            && total > rows.len()
        {
            print::note(format_args!("{} of {total} rows are shown", rows.len()));
        }
        Ok(())
    }
}
