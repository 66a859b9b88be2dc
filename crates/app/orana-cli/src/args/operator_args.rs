//! The arguments of the commands for operators. They send a request, and print its answer as text or as JSON.

use std::time::{Duration, Instant};

use clap::Args;
use http::StatusCode;
use orana_api::Endpoint;
use orana_api::client::ApiClient;
use serde::Serialize;

use crate::args::output_args::OutputArgs;
use crate::args::server_args::{RESPONSE_TIMEOUT, ServerArgs};
use crate::failure::manual_section::ManualSection;
use crate::failure::{CommandError, FailureKind};
use crate::terminal::print;

const RETRY_DELAY: Duration = Duration::from_millis(500);

/// The server, the account and `-o`. Subcommands inherit them.
#[derive(Args)]
pub(crate) struct OperatorArgs {
    #[command(flatten)]
    server: ServerArgs,
    #[command(flatten)]
    output: OutputArgs,
}

impl AsRef<ServerArgs> for OperatorArgs {
    fn as_ref(&self) -> &ServerArgs {
        &self.server
    }
}

impl OperatorArgs {
    pub(crate) fn new(server: ServerArgs, output: OutputArgs) -> OperatorArgs {
        OperatorArgs { server, output }
    }

    /// For a command without `-o`.
    pub(crate) fn of_server(server: ServerArgs) -> OperatorArgs {
        OperatorArgs {
            server,
            output: OutputArgs::default(),
        }
    }

    /// For the second server of a command, which `orana login` has saved.
    pub(crate) fn of_context(&self, name: &str) -> OperatorArgs {
        OperatorArgs {
            server: ServerArgs::of_context(name),
            output: self.output,
        }
    }

    /// Whether the user asked for JSON or YAML.
    pub(crate) fn is_structured(&self) -> bool {
        self.output.is_structured()
    }

    /// Prints a document in the requested format.
    pub(crate) fn print(&self, document: &impl Serialize) -> Result<(), CommandError> {
        self.output.print(document)
    }

    pub(crate) fn output(&self) -> OutputArgs {
        self.output
    }

    /// For a command that gives some of these arguments another meaning, before its first request.
    pub(crate) fn server_mut(&mut self) -> &mut ServerArgs {
        &mut self.server
    }

    /// A client for requests that are no [`Endpoint`]. Use it within [`OperatorArgs::wait`].
    pub(crate) fn api(&self) -> Result<ApiClient, CommandError> {
        self.server.api(RESPONSE_TIMEOUT)
    }

    /// Runs requests to their end, unless the server falls silent.
    pub(crate) fn wait<T>(&self, requests: impl Future<Output = Result<T, CommandError>>) -> Result<T, CommandError> {
        self.server.wait(requests)
    }

    /// Sends one request and waits for its answer.
    pub(crate) fn send<E: Endpoint>(&self, request: &E) -> Result<E::Response, CommandError> {
        self.server.send(request)
    }

    /// Like [`OperatorArgs::send`], but retries until `deadline` while members restart. Sending the request twice must be
    /// harmless.
    pub(crate) fn send_until<E: Endpoint>(&self, deadline: Instant, request: &E) -> Result<E::Response, CommandError> {
        let mut has_warned = false;
        loop {
            match self.send_to_ready_member(request) {
                Err(CommandError::Message(FailureKind::Unreachable, reason))
                    if Instant::now() + RETRY_DELAY < deadline =>
                {
                    if !std::mem::replace(&mut has_warned, true) {
                        print::note(format_args!("{reason}; retrying until the timeout"));
                    }
                    std::thread::sleep(RETRY_DELAY);
                }
                response => return response,
            }
        }
    }

    /// A member that is starting or has no quorum, and a load balancer without members, count as unreachable here.
    fn send_to_ready_member<E: Endpoint>(&self, request: &E) -> Result<E::Response, CommandError> {
        let api = self.api()?;
        self.wait(async {
            api.send(request).await.map_err(|error| match error.status() {
                Some(StatusCode::BAD_GATEWAY | StatusCode::SERVICE_UNAVAILABLE | StatusCode::GATEWAY_TIMEOUT) => {
                    CommandError::new(FailureKind::Unreachable, &error).with_section(ManualSection::of(&error.failure))
                }
                _ => error.into(),
            })
        })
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
    pub(crate) fn report(&self, response: &impl Serialize, message: &str) -> Result<(), CommandError> {
        self.output.report(response, message)
    }

    /// Prints the answer, or its rows. `total` is the number of rows on all pages, if the list has pages.
    pub(crate) fn print_rows<const N: usize>(
        &self,
        response: &impl Serialize,
        headings: [&str; N],
        rows: impl Iterator<Item = [String; N]>,
        total: Option<usize>,
    ) -> Result<(), CommandError> {
        if self.output.is_structured() {
            return self.output.print(response);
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
