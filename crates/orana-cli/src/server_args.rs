//! Command-line arguments that select a server and the account, and the client of its API for them.

use std::fmt::Display;
use std::net::IpAddr;
use std::sync::OnceLock;
use std::time::Duration;

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use bytes::Bytes;
use clap::Args;
use http::{HeaderValue, Method, Uri, header};
use orana_api::Endpoint;
use orana_api::client::{ApiClient, ConnectionMode, HttpError, HttpSettings};
use tokio::time::timeout;

use crate::failure::{CommandError, FailureKind};
use crate::password;
use crate::registry::block_on;
use crate::tls_args::TlsArgs;

/// Time-out for a question.
pub(crate) const QUESTION_TIMEOUT: Duration = Duration::from_secs(10);

/// Time-out for a change. The server reports earlier that no majority has confirmed it.
pub(crate) const CHANGE_TIMEOUT: Duration = Duration::from_secs(30);

/// Time-out for each part of a download. The server waits up to ten seconds for a majority before the first
/// one.
const DOWNLOAD_TIMEOUT: Duration = Duration::from_secs(30);

/// Maximum size of a response.
const MAX_RESPONSE_BYTES: usize = 64 << 20;

/// Arguments that select the server.
#[derive(Args)]
pub(crate) struct ServerArgs {
    /// HTTP address of the server, or https://HOST:PORT [default: ORANA_HTTP, or 127.0.0.1:7710]
    #[arg(long, global = true, value_name = "HOST:PORT")]
    http: Option<String>,
    /// Token for a server that requires users
    #[arg(long, global = true, env = "ORANA_TOKEN", hide_env_values = true)]
    token: Option<String>,
    /// User for a server that requires users. The password comes from ORANA_PASSWORD or from the terminal
    #[arg(long, global = true, value_name = "NAME", env = "ORANA_USER")]
    user: Option<String>,
    /// Send the password or token without TLS, to a server with `http` in its setting `plain-logins`
    #[arg(long, global = true, env = "ORANA_ALLOW_PLAIN", value_parser = clap::builder::BoolishValueParser::new())]
    allow_plain: bool,
    #[command(flatten)]
    tls: TlsArgs,
    /// Created once, so that the user is asked for the password once.
    #[arg(skip)]
    client: OnceLock<Box<ApiClient>>,
}

impl ServerArgs {
    /// The arguments for TLS, for other ports of the same server.
    pub(crate) fn tls(&self) -> &TlsArgs {
        &self.tls
    }

    /// Whether the command line names the server.
    pub(crate) fn is_given(&self) -> bool {
        self.http.is_some()
    }

    /// A client with this time-out for each request.
    pub(crate) fn api(&self, timeout: Duration) -> Result<ApiClient, CommandError> {
        let client = match self.client.get() {
            Some(client) => client,
            None => {
                let client = Box::new(self.create_client()?);
                self.client.get_or_init(|| client)
            }
        };
        Ok(ApiClient::clone(client).with_timeout(timeout))
    }

    /// Sends one request and waits for its answer.
    pub(crate) fn send<E: Endpoint>(&self, request: &E, timeout: Duration) -> Result<E::Response, CommandError> {
        let api = self.api(timeout)?;
        block_on(async { Ok(api.send(request).await?) })
    }

    /// Gets the bytes at `path` and passes them on in parts, so that they need little memory.
    pub(crate) fn download(
        &self,
        path: &str,
        mut receive: impl FnMut(&[u8]) -> Result<(), CommandError>,
    ) -> Result<(), CommandError> {
        let api = self.api(DOWNLOAD_TIMEOUT)?;
        block_on(async {
            let mut body = api.stream(Method::GET, path, Bytes::new()).await?;
            loop {
                let part = timeout(DOWNLOAD_TIMEOUT, body.next_part()).await;
                let part = part.map_err(|_| api.error(path, HttpError::TimedOut(DOWNLOAD_TIMEOUT)))?;
                let part = part.map_err(|error| CommandError::new(FailureKind::Failed, api.error(path, error)))?;
                match part {
                    Some(part) => receive(&part)?,
                    None => return Ok(()),
                }
            }
        })
    }

    fn create_client(&self) -> Result<ApiClient, CommandError> {
        let origin = self.origin();
        let uri: Uri = origin.parse().map_err(|error| self.usage_error(error))?;
        let tls = match uri.scheme_str() {
            Some("https") => Some(self.tls.client()?),
            _ if self.tls.is_on() => return Err(self.usage_error("the arguments for TLS need `https://`")),
            Some("http") => None,
            _ => return Err(self.usage_error("expected `HOST:PORT` or `https://HOST:PORT`")),
        };
        let client = ApiClient::new(origin, HttpSettings { tls, ..http_settings() });
        Ok(match self.authorization(&uri)? {
            Some(credentials) => client.with_header(header::AUTHORIZATION, credentials),
            None => client,
        })
    }

    /// clap would treat the variable like an option, which conflicts with others.
    fn address(&self) -> String {
        let given = self.http.clone().or_else(|| std::env::var("ORANA_HTTP").ok());
        given.unwrap_or_else(|| "127.0.0.1:7710".to_owned())
    }

    fn origin(&self) -> String {
        let address = self.address();
        let scheme = if address.contains("://") {
            ""
        } else if self.tls.is_on() {
            "https://"
        } else {
            "http://"
        };
        format!("{scheme}{}", address.trim_end_matches('/'))
    }

    fn authorization(&self, server: &Uri) -> Result<Option<HeaderValue>, CommandError> {
        let credentials = match (&self.user, &self.token) {
            (None, None) => return Ok(None),
            _ if !is_private(server) && !self.allow_plain => {
                return Err(self.usage_error(
                    "passwords and tokens are sent over `https://` only; `--allow-plain` sends them without TLS",
                ));
            }
            (Some(user), _) => {
                let password =
                    std::env::var("ORANA_PASSWORD").or_else(|_| password::ask(&format!("Password of {user}")))?;
                basic_credentials(user, &password)
            }
            (None, Some(token)) => format!("Bearer {token}"),
        };
        let mut value = HeaderValue::try_from(credentials).map_err(|error| self.usage_error(error))?;
        value.set_sensitive(true);
        Ok(Some(value))
    }

    fn usage_error(&self, reason: impl Display) -> CommandError {
        let message = format!("cannot reach the admin API at `{}`: {reason}", self.address());
        CommandError::new(FailureKind::Usage, message)
    }
}

/// A client for the HTTP port of another product at `HOST:PORT`.
pub(crate) fn foreign_client(address: &str) -> ApiClient {
    ApiClient::new(format!("http://{address}"), http_settings())
}

/// The value of the header `Authorization`.
pub(crate) fn basic_credentials(user: &str, password: &str) -> String {
    format!("Basic {}", STANDARD.encode(format!("{user}:{password}")))
}

/// Commands send changes that must not be repeated, so they keep no connection that could be closed meanwhile.
fn http_settings() -> HttpSettings {
    HttpSettings {
        timeout: CHANGE_TIMEOUT,
        connect_timeout: CHANGE_TIMEOUT,
        max_response_bytes: MAX_RESPONSE_BYTES,
        tls: None,
        connections: ConnectionMode::OnePerRequest,
    }
}

/// Whether no other machine can read what is sent to the server.
fn is_private(server: &Uri) -> bool {
    let host = server.host().unwrap_or_default().trim_matches(['[', ']']);
    server.scheme_str() == Some("https") || host == "localhost" || host.parse().is_ok_and(|ip: IpAddr| ip.is_loopback())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_token_travels_without_tls_only_on_request() {
        #[derive(clap::Parser)]
        struct Line {
            #[command(flatten)]
            server: ServerArgs,
        }
        for (more, is_sent) in [(None, false), (Some("--allow-plain"), true)] {
            let line: Line = clap::Parser::parse_from(["orana", "--token", "t"].into_iter().chain(more));
            let header = line.server.authorization(&Uri::from_static("http://registry:7710"));
            assert_eq!(header.is_ok(), is_sent);
        }
    }

    #[test]
    fn credentials_need_tls_or_loopback() {
        for (server, expected) in [
            ("https://registry.example:7710", true),
            ("http://localhost:7710", true),
            ("http://127.0.0.1:7710", true),
            ("http://[::1]:7710", true),
            ("http://10.0.0.1:7710", false),
            ("http://localhost.example:7710", false),
        ] {
            assert_eq!(is_private(&Uri::from_static(server)), expected, "{server}");
        }
    }
}
