//! `orana version`: the versions of this binary and of the server.

use clap::Args;
use orana_api::Endpoint;
use orana_api::status::GetStatus;
use serde::{Deserialize, Serialize};

use crate::args::operator_args::OperatorArgs;
use crate::failure::CommandError;
use crate::terminal::print;

#[derive(Args)]
pub(crate) struct VersionCommand {
    /// Show only the client version, without contacting a server
    #[arg(long = "client")]
    client_only: bool,
    #[command(flatten)]
    client: OperatorArgs,
}

#[derive(Serialize)]
struct Versions {
    client: &'static str,
    server: Option<String>,
}

/// The only status field that is read, so that the command works with servers of any version.
#[derive(Deserialize)]
struct ServerVersion {
    version: String,
}

impl VersionCommand {
    pub(crate) fn run(self) -> Result<(), CommandError> {
        let mut versions = Versions {
            client: env!("CARGO_PKG_VERSION"),
            server: None,
        };
        let mut text = format!("client: {}", versions.client);
        if !self.client_only {
            match self.server_version() {
                Ok(ServerVersion { version }) => {
                    text.push_str(&format!("\nserver: {version}"));
                    versions.server = Some(version);
                }
                Err(error) if self.client.as_ref().is_given() => {
                    self.client.report(&versions, &text)?;
                    return Err(error);
                }
                // People run this right after installing, before they have a server.
                Err(error) => print::note(format_args!("warning: unknown server version: {}", error.message())),
            }
        }
        self.client.report(&versions, &text)
    }

    fn server_version(&self) -> Result<ServerVersion, CommandError> {
        let api = self.client.api()?;
        self.client.wait(async { Ok(api.get(&GetStatus {}.path()).await?) })
    }
}
