//! Command-line arguments that select a server and the account, and the client of its API for them.

use std::fmt::Display;
use std::path::PathBuf;
use std::sync::OnceLock;
use std::time::Duration;

use bytes::Bytes;
use clap::Args;
use clap::builder::BoolishValueParser;
use http::{HeaderValue, Method, header};
use orana_api::client::{
    ApiClient, ClientFailure, ConnectionMode, EncodedResponse, HttpError, HttpSettings, basic_authorization,
};
use orana_api::status::GetStatus;
use orana_api::{EncodedRequest, Endpoint};
use orana_core::{NamespaceId, Secret, ServiceUrl, mask_credentials};
use orana_tls::{TlsClient, TlsClientFiles};
use tokio::time::{sleep, timeout};

use crate::args::tls_args::{TlsArgs, client_of_url, load_client};
use crate::connection::contexts::{SavedContext, SavedContexts};
use crate::connection::local_member::LocalPort;
use crate::connection::server_target::{Credentials, ServerAddress, ServerTarget};
use crate::discovery::registry::block_on;
use crate::failure::{CommandError, FailureKind};
use crate::terminal::password;

/// After this time without a sign of life, each command gives up on a server or a registry.
pub(crate) const IDLE_TIMEOUT: Duration = Duration::from_secs(5);

/// The part of [`IDLE_TIMEOUT`] after which a waiting command asks whether the server lives.
const PROBE_DELAY: Duration = Duration::from_secs(1);

/// Timeout for the answer of a server that lives. It is longer than the server lets a request wait.
pub(crate) const RESPONSE_TIMEOUT: Duration = Duration::from_secs(150);

/// Timeout for a change that is repeated. The server reports earlier that no quorum has confirmed it.
pub(crate) const CHANGE_TIMEOUT: Duration = Duration::from_secs(30);

/// Timeout for each part of a download.
const DOWNLOAD_TIMEOUT: Duration = Duration::from_secs(30);

/// Maximum size of a response.
const MAX_RESPONSE_BYTES: usize = 64 << 20;

const HEADING: &str = "Server";

/// Arguments that select the server.
#[derive(Args)]
pub(crate) struct ServerArgs {
    /// Server address: HOST[:PORT] or https://HOST:PORT [default: ORANA_SERVER, the current context, or 127.0.0.1:7710]
    #[arg(long, global = true, help_heading = HEADING, value_name = "ADDRESS")]
    server: Option<String>,
    /// Context saved by `orana login` [default: ORANA_CONTEXT, or the current context]
    #[arg(long, global = true, help_heading = HEADING, value_name = "NAME", conflicts_with = "server")]
    context: Option<String>,
    /// API token to authenticate with
    #[arg(long, global = true, help_heading = HEADING, env = "ORANA_TOKEN", hide_env_values = true)]
    token: Option<Secret>,
    /// User to authenticate as. The password is read from ORANA_PASSWORD or prompted for
    #[arg(long, global = true, help_heading = HEADING, value_name = "NAME", env = "ORANA_USER")]
    user: Option<String>,
    /// Allow sending credentials without TLS. The server's `plain-logins` setting must include `http`
    #[arg(long, global = true, help_heading = HEADING)]
    #[arg(env = "ORANA_ALLOW_PLAIN", value_parser = BoolishValueParser::new())]
    allow_plain: bool,
    #[command(flatten)]
    tls: TlsArgs,
    /// Decided once, so that the user is asked for the password once.
    #[arg(skip)]
    target: OnceLock<Box<ServerTarget>>,
    #[arg(skip)]
    client: OnceLock<Box<ApiClient>>,
}

impl AsRef<ServerArgs> for ServerArgs {
    fn as_ref(&self) -> &ServerArgs {
        self
    }
}

impl ServerArgs {
    /// A saved server with its own account. The token and the user of the command line and of the environment belong
    /// to another server, so this one never gets them.
    pub(crate) fn of_context(name: &str) -> ServerArgs {
        ServerArgs {
            server: None,
            context: Some(name.to_owned()),
            token: None,
            user: None,
            allow_plain: false,
            tls: TlsArgs::default(),
            target: OnceLock::new(),
            client: OnceLock::new(),
        }
    }

    /// The arguments for TLS, for other ports of the same server.
    pub(crate) fn tls(&self) -> &TlsArgs {
        &self.tls
    }

    /// The address of the server for ZooKeeper clients, with the client for TLS if that port has TLS.
    pub(crate) fn zookeeper_port(&self) -> Result<(String, Option<TlsClient>), CommandError> {
        let status = self.send(&GetStatus {})?;
        let missing = || CommandError::new(FailureKind::Failed, "the server has no port for ZooKeeper clients");
        let port = status.zookeeper.ok_or_else(missing)?;
        let target = self.target()?;
        let address = target.server.address.with_port(port.port).to_string();
        let tls = match &target.tls {
            _ if !port.tls => None,
            Some(files) => Some(load_client(files)?),
            None => self.tls.client_for(&address)?,
        };
        Ok((address, tls))
    }

    /// The data directory of the server, if it has TLS and runs on this host. Asks for no password.
    pub(crate) fn local_data(&self) -> Result<Option<PathBuf>, CommandError> {
        let (server, _) = self.find_server(&SavedContexts::load()?)?;
        Ok(LocalPort::find(&server.address.to_string()).map(|port| port.data))
    }

    /// Whether the command line names the server.
    pub(crate) fn is_given(&self) -> bool {
        self.server.is_some() || self.context.is_some()
    }

    /// The context that the command line names.
    pub(crate) fn context(&self) -> Option<&str> {
        self.context.as_deref()
    }

    /// The saved context that this command uses, if there is one.
    pub(crate) fn saved_context(&self) -> Result<Option<SavedContext>, CommandError> {
        let (_, context) = self.find_server(&SavedContexts::load()?)?;
        Ok(Some(context).filter(|context| !context.server.is_empty()))
    }

    /// The ID of the namespace that commands use without `-n`.
    pub(crate) fn default_namespace(&self) -> Result<NamespaceId, CommandError> {
        let saved = self.saved_context()?.and_then(|context| context.namespace);
        Ok(saved.unwrap_or(NamespaceId::public()))
    }

    /// Names the server, as `--server` does.
    pub(crate) fn set_server(&mut self, server: String) {
        self.server = Some(server);
    }

    /// Takes the `--token` of the command line, which belongs to another server. This one keeps `ORANA_TOKEN`.
    pub(crate) fn take_given_token(&mut self) -> Option<Secret> {
        let own = std::env::var("ORANA_TOKEN").ok().map(Secret::from);
        let given = std::mem::replace(&mut self.token, own.clone());
        given.filter(|given| Some(given) != own.as_ref())
    }

    /// Takes the `--ca` of the command line, which belongs to another server.
    pub(crate) fn take_ca(&mut self) -> Option<PathBuf> {
        self.tls.take_ca()
    }

    /// The server with its TLS and its account. May ask for a password.
    pub(crate) fn target(&self) -> Result<&ServerTarget, CommandError> {
        if let Some(target) = self.target.get() {
            return Ok(target);
        }
        let target = Box::new(self.find_target(&SavedContexts::load()?)?);
        Ok(self.target.get_or_init(|| target))
    }

    /// A client with this timeout for each request. Use it within [`ServerArgs::wait`].
    pub(crate) fn api(&self, timeout: Duration) -> Result<ApiClient, CommandError> {
        let client = match self.client.get() {
            Some(client) => client,
            None => {
                let client = Box::new(connect(self.target()?)?);
                self.client.get_or_init(|| client)
            }
        };
        Ok(ApiClient::clone(client).with_timeout(timeout))
    }

    /// Sends one request and waits for its answer.
    pub(crate) fn send<E: Endpoint>(&self, request: &E) -> Result<E::Response, CommandError> {
        let api = self.api(RESPONSE_TIMEOUT)?;
        Ok(send_encoded(&api, api.encode(request)?)?.decode()?)
    }

    /// Runs requests to their end, unless the server is silent for [`IDLE_TIMEOUT`].
    pub(crate) fn wait<T>(&self, requests: impl Future<Output = Result<T, CommandError>>) -> Result<T, CommandError> {
        let api = self.api(RESPONSE_TIMEOUT)?;
        block_on(unless_silent(&api, requests))
    }

    /// Gets the bytes at `path` and passes them on in parts, so that they need little memory.
    pub(crate) fn download(
        &self,
        path: &str,
        mut receive: impl FnMut(&[u8]) -> Result<(), CommandError>,
    ) -> Result<(), CommandError> {
        let api = self.api(RESPONSE_TIMEOUT)?;
        block_on(async {
            let head = async { Ok(api.stream(Method::GET, path, Bytes::new()).await?) };
            let mut body = unless_silent(&api, head).await?;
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

    /// Fails unless the server serves clients. Keeps no decision about TLS, because a member on this host tells
    /// its certificates only when it is ready.
    pub(crate) fn check_ready(&self) -> Result<(), CommandError> {
        let (server, context) = self.find_server(&SavedContexts::load()?)?;
        let target = ServerTarget {
            tls: self.find_tls(&server, &context)?,
            server,
            credentials: Credentials::Anonymous,
            allows_plain: false,
        };
        let api = connect(&target)?.with_timeout(IDLE_TIMEOUT);
        block_on(async {
            api.stream(Method::GET, "/health/ready", Bytes::new()).await?;
            Ok(())
        })
    }

    fn find_target(&self, saved: &SavedContexts) -> Result<ServerTarget, CommandError> {
        let (server, context) = self.find_server(saved)?;
        let mut target = ServerTarget {
            tls: self.find_tls(&server, &context)?,
            server,
            credentials: Credentials::Anonymous,
            allows_plain: self.allow_plain || context.allow_plain,
        };
        let token = self.token.clone().or(context.token);
        if self.user.is_some() || token.is_some() {
            require_privacy(&mut target)?;
        }
        if let Some(user) = self.user.clone() {
            let password = password::of_user(&user)?;
            target.credentials = Credentials::Password { user, password };
        } else if let Some(token) = token {
            target.credentials = Credentials::Token(token);
        }
        Ok(target)
    }

    /// The server with its context, which is empty if none is saved. clap would treat the variables like options,
    /// which conflict with others.
    fn find_server(&self, saved: &SavedContexts) -> Result<(ServerAddress, SavedContext), CommandError> {
        let variable = |name: &str| std::env::var(name).ok().filter(|value| !value.is_empty());
        let parse = |text: &str| text.parse::<ServerAddress>().map_err(|error| usage_error(text, error));
        let of_context = |context: &SavedContext| Ok((parse(&context.server)?, context.clone()));
        let of_address = |text: &str| {
            let server = parse(text)?;
            let context = server.context_in(saved).cloned().unwrap_or_default();
            Ok((server, context))
        };
        if let Some(server) = &self.server {
            of_address(server)
        } else if let Some(name) = &self.context {
            of_context(saved.named(name)?)
        } else if let Some(server) = variable("ORANA_SERVER") {
            of_address(&server)
        } else if let Some(name) = variable("ORANA_CONTEXT") {
            of_context(saved.named(&name)?)
        } else if let Some(setting) = variable("ORANA_HTTP") {
            // The setting of the member in this container. No certificate is valid for the address of all interfaces.
            match setting.strip_prefix("0.0.0.0:") {
                Some(port) => of_address(&format!("127.0.0.1:{port}")),
                None => of_address(&setting),
            }
        } else if let Some(context) = saved.current() {
            of_context(context)
        } else {
            of_address("127.0.0.1")
        }
    }

    fn find_tls(&self, server: &ServerAddress, context: &SavedContext) -> Result<Option<TlsClientFiles>, CommandError> {
        let address = server.address.to_string();
        if server.is_encrypted == Some(false) && self.tls.is_on() {
            return Err(usage_error(&address, "the arguments for TLS need `https://`"));
        }
        if server.is_encrypted == Some(false) {
            return Ok(None);
        }
        let given = self.tls.files();
        let files = TlsClientFiles {
            ca: given.ca.or_else(|| context.ca.clone()),
            certificate: given.certificate.or_else(|| context.certificate.clone()),
            key: given.key.or_else(|| context.key.clone()),
        };
        if self.tls.is_on() || files != TlsClientFiles::default() {
            return Ok(Some(files));
        }
        let is_wanted = server.is_encrypted == Some(true) || context.server.starts_with("https://");
        Ok(match LocalPort::find(&address) {
            Some(port) if is_wanted || port.wants_tls() => Some(port.files()),
            _ => is_wanted.then_some(files),
        })
    }
}

/// Makes sure that no other host can read credentials, unless the user has allowed that. An address without a scheme
/// gets TLS, and one with `http://` is an error.
pub(crate) fn require_privacy(target: &mut ServerTarget) -> Result<(), CommandError> {
    if target.is_private() || target.allows_plain {
        return Ok(());
    }
    if target.server.is_encrypted.is_none() {
        target.tls = Some(TlsClientFiles::default());
        return Ok(());
    }
    let reason = "passwords and tokens are sent over `https://` only; use that, with `--ca ca.pem` for a private CA";
    Err(usage_error(&target.origin(), reason))
}

/// A client of the API that sends the credentials with each request.
pub(crate) fn connect(target: &ServerTarget) -> Result<ApiClient, CommandError> {
    let tls = target.tls.as_ref().map(load_client).transpose()?;
    let client = ApiClient::new(target.origin(), HttpSettings { tls, ..http_settings() });
    let mut value = match &target.credentials {
        Credentials::Anonymous => return Ok(client),
        Credentials::Password { user, password } => basic_authorization(user, password.expose()),
        Credentials::Token(token) => HeaderValue::try_from(format!("Bearer {}", token.expose()))
            .map_err(|error| usage_error(&target.origin(), error))?,
    };
    value.set_sensitive(true);
    Ok(client.with_header(header::AUTHORIZATION, value))
}

/// The part of [`ServerArgs::send`] that is the same for all request types.
fn send_encoded(api: &ApiClient, request: EncodedRequest) -> Result<EncodedResponse<'_>, CommandError> {
    block_on(unless_silent(api, async { Ok(api.send_encoded(request).await?) }))
}

/// An answer may take long, as that of a drain does. So the timeout applies to a second request, which a server
/// that lives answers at once.
pub(crate) async fn unless_silent<T>(
    api: &ApiClient,
    requests: impl Future<Output = Result<T, CommandError>>,
) -> Result<T, CommandError> {
    tokio::select! {
        biased;
        response = requests => response,
        error = detect_silence(api) => Err(error),
    }
}

/// Probes the server until a probe times out.
async fn detect_silence(api: &ApiClient) -> CommandError {
    let probe = api.clone().with_timeout(IDLE_TIMEOUT - PROBE_DELAY);
    loop {
        sleep(PROBE_DELAY).await;
        if let Err(error) = probe.exchange(Method::GET, "/health/live", Bytes::new()).await
            && matches!(error.failure, ClientFailure::Http(HttpError::TimedOut(_)))
        {
            return api.error("", HttpError::TimedOut(IDLE_TIMEOUT)).into();
        }
    }
}

fn usage_error(server: &str, reason: impl Display) -> CommandError {
    let message = format!("cannot reach the server at `{}`: {reason}", mask_credentials(server));
    CommandError::new(FailureKind::Usage, message)
}

/// A client without TLS and account for the HTTP port at `HOST:PORT`.
pub(crate) fn foreign_client(address: &str) -> ApiClient {
    ApiClient::new(format!("http://{address}"), http_settings())
}

/// A client without account for the registry at `HOST:PORT`, with TLS if its `url` asks for that.
pub(crate) fn registry_client(url: &ServiceUrl, address: &str) -> Result<ApiClient, CommandError> {
    let tls = client_of_url(url)?;
    let scheme = if tls.is_some() { "https" } else { "http" };
    let settings = HttpSettings { tls, ..http_settings() };
    Ok(ApiClient::new(format!("{scheme}://{address}"), settings))
}

/// Commands send changes that must not be repeated, so they keep no connection that could be closed meanwhile.
fn http_settings() -> HttpSettings {
    HttpSettings {
        timeout: CHANGE_TIMEOUT,
        connect_timeout: IDLE_TIMEOUT,
        max_response_bytes: MAX_RESPONSE_BYTES,
        tls: None,
        connections: ConnectionMode::OnePerRequest,
        proxy: None,
    }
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
        for (server, more, expected) in [
            ("http://registry:7710", None, None),
            (
                "http://registry:7710",
                Some("--allow-plain"),
                Some("http://registry:7710"),
            ),
            ("registry", None, Some("https://registry:7710")),
            ("registry", Some("--allow-plain"), Some("http://registry:7710")),
        ] {
            let arguments = ["orana", "--server", server, "--token", "t"];
            let line: Line = clap::Parser::parse_from(arguments.into_iter().chain(more));
            let target = line.server.find_target(&SavedContexts::default()).ok();
            assert_eq!(target.map(|target| target.origin()).as_deref(), expected, "{server}");
        }
    }
}
