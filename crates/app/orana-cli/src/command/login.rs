//! `orana login`: checks a server and an account, and saves both as the current context.

use std::io::{self, IsTerminal};
use std::path::PathBuf;

use clap::Args;
use dialoguer::Input;
use orana_api::Endpoint;
use orana_api::accounts::{GetSession, LogIn};
use orana_api::services::ListNamespaces;
use orana_api::sso::PERSONAL_TOKEN_PATH;
use orana_core::NamespaceId;

use super::context::{discard_session, end_session};
use crate::args::namespace_args::find_namespace;
use crate::args::server_args::{ServerArgs, connect, require_privacy, unless_silent};
use crate::connection::contexts::{SavedContext, SavedContexts};
use crate::connection::server_target::{Credentials, ServerTarget};
use crate::discovery::registry::block_on;
use crate::failure::{CommandError, FailureKind};
use crate::terminal::{password, print};

#[derive(Args)]
#[command(after_help = "\
The password is never saved. The context stores your API token, or a session token that is valid for up to 12 hours.
With LDAP, pass your directory name as --user.

Examples:
  orana login registry.example.com --ca ca.pem --user ada --name production
  orana login https://registry.example.com --sso
  ORANA_TOKEN=… orana login https://test.example.com:7710")]
pub(crate) struct LoginCommand {
    /// Server address, as for --server [default: the current context's server]
    #[arg(conflicts_with_all = ["server", "context"])]
    address: Option<String>,
    /// Context name [default: HOST:PORT]
    #[arg(long)]
    name: Option<String>,
    /// ID or name of the namespace that later commands use without -n [default: unchanged, or public]
    #[arg(short, long)]
    namespace: Option<String>,
    /// Log in with single sign-on in a browser, and paste the personal token that the console shows
    #[arg(long)]
    sso: bool,
    #[command(flatten)]
    server: ServerArgs,
}

impl LoginCommand {
    pub(crate) fn run(mut self) -> Result<(), CommandError> {
        if let Some(address) = self.address {
            self.server.set_server(address);
        }
        let mut target = self.server.target()?.clone();
        let mut saved = SavedContexts::load()?;
        // Several contexts can share a server, each with its own namespace.
        let earlier = match self.server.saved_context()? {
            Some(selected) if selected.server == target.origin() => Some((selected.name.clone(), selected)),
            _ => earlier_context(&saved, &target),
        };
        let mut user = None;
        let mut uses_browser = self.sso;
        if !uses_browser
            && let Some((_, context)) = &earlier
            && matches!(&target.credentials, Credentials::Token(token) if Some(token) == context.token.as_ref())
            && let Some(name) = &context.user
        {
            // The user of the saved session gets a new one.
            uses_browser = name.starts_with("oidc:");
            if !uses_browser {
                target.credentials = ask_password(name.clone())?;
            }
        }
        if uses_browser {
            prepare_prompt(&mut target)?;
            target.credentials = ask_personal_token(&target)?;
        }
        if matches!(target.credentials, Credentials::Anonymous) {
            let session = send(&target, &GetSession { session_token: None })?;
            if session.role.is_none() {
                if session.offers_oidc {
                    print::note("this server also offers single sign-on: `orana login --sso`");
                }
                prepare_prompt(&mut target)?;
                target.credentials = ask_password(ask_user()?)?;
            }
        }
        if let Credentials::Password { user: name, password } = target.credentials.clone() {
            target.credentials = Credentials::Anonymous;
            user = Some(name.clone());
            target.credentials = Credentials::Token(send(&target, &LogIn { name, password })?.session_token);
        }
        let session = send(&target, &GetSession { session_token: None })?;
        if uses_browser && session.sso_expires_at.is_some() {
            user.clone_from(&session.name);
        }
        let has_token = matches!(target.credentials, Credentials::Token(_));
        let account = match (session.name, session.role) {
            (Some(name), Some(role)) => format!("as {name} ({role})"),
            (None, Some(role)) if !has_token => format!("without a user ({role})"),
            _ => {
                return Err(CommandError::new(
                    FailureKind::Forbidden,
                    "the server does not know the token",
                ));
            }
        };

        let name = self.name.or(earlier.map(|(name, _)| name));
        let name = name.unwrap_or_else(|| target.server.address.to_string());
        let mut context = to_context(&target, user);
        let replaced = saved.contexts.remove(&name);
        context.namespace = match &self.namespace {
            Some(namespace) => Some(resolve_namespace(&target, namespace).inspect_err(|_| discard_session(&context))?),
            None => {
                let of_same_server = replaced.as_ref().filter(|replaced| replaced.server == context.server);
                of_same_server.and_then(|replaced| replaced.namespace.clone())
            }
        };
        saved.contexts.insert(name.clone(), context);
        saved.current = Some(name.clone());
        saved.save()?;
        replaced.iter().for_each(discard_session);
        let server = target.origin();
        print::text(&format!("commands now use {server} {account}; the context is `{name}`"))
    }
}

fn resolve_namespace(target: &ServerTarget, name: &str) -> Result<NamespaceId, CommandError> {
    let list = send(target, &ListNamespaces { brief: true })?;
    find_namespace(&list.namespaces, name).cloned()
}

/// The context of this server from an earlier login, with its name.
fn earlier_context(saved: &SavedContexts, target: &ServerTarget) -> Option<(String, SavedContext)> {
    let of_server = || {
        saved
            .contexts
            .iter()
            .filter(|(_, context)| context.server == target.origin())
    };
    let token = match &target.credentials {
        Credentials::Token(token) => Some(token),
        _ => None,
    };
    let in_use = of_server().find(|(_, context)| context.token.as_ref() == token);
    let (name, context) = in_use.or_else(|| of_server().next())?;
    Some((name.clone(), context.clone()))
}

/// Sends a request with other credentials than those of the command line.
pub(super) fn send<E: Endpoint>(target: &ServerTarget, request: &E) -> Result<E::Response, CommandError> {
    let api = connect(target)?;
    block_on(unless_silent(&api, async { Ok(api.send(request).await?) }))
}

fn ask_user() -> Result<String, CommandError> {
    if !io::stdin().is_terminal() {
        let message = "the server needs an account; use `--user NAME` or ORANA_TOKEN";
        return Err(CommandError::new(FailureKind::Forbidden, message));
    }
    let name = Input::<String>::new().with_prompt("User").interact_text();
    name.map_err(|error| CommandError::new(FailureKind::Failed, format!("cannot read the user: {error}")))
}

/// Switches to TLS if necessary, and checks the server's certificate before the user types anything.
fn prepare_prompt(target: &mut ServerTarget) -> Result<(), CommandError> {
    require_privacy(target)?;
    target.credentials = Credentials::Anonymous;
    send(target, &GetSession { session_token: None }).map(drop)
}

fn ask_password(user: String) -> Result<Credentials, CommandError> {
    let password = password::of_user(&user)?;
    Ok(Credentials::Password { user, password })
}

/// The token travels from the console to the terminal, and not a code the other way, so that a link from a stranger
/// cannot log the stranger in.
fn ask_personal_token(target: &ServerTarget) -> Result<Credentials, CommandError> {
    print::note("open this page in a browser, log in, and generate a personal token:");
    print::note(format_args!("{}{PERSONAL_TOKEN_PATH}", target.origin()));
    Ok(Credentials::Token(
        password::ask("Personal token")?.expose().trim().into(),
    ))
}

fn to_context(target: &ServerTarget, user: Option<String>) -> SavedContext {
    // Later commands run in other directories.
    let absolute = |file: PathBuf| std::path::absolute(&file).unwrap_or(file);
    let files = target.tls.clone().unwrap_or_default();
    SavedContext {
        server: target.origin(),
        ca: files.ca.map(absolute),
        certificate: files.certificate.map(absolute),
        key: files.key.map(absolute),
        token: match &target.credentials {
            Credentials::Token(token) => Some(token.clone()),
            Credentials::Anonymous | Credentials::Password { .. } => None,
        },
        user,
        allow_plain: target.allows_plain,
        ..SavedContext::default()
    }
}

/// Keeps the rest of the context, so that later commands cannot silently go to a different server.
pub(super) fn logout(server: ServerArgs) -> Result<(), CommandError> {
    let Some(mut context) = server.saved_context()?.filter(|context| context.token.is_some()) else {
        let message = "not logged in; `orana contexts` lists the saved logins";
        return Err(CommandError::new(FailureKind::NotFound, message));
    };
    end_session(&context).inspect_err(|_| {
        print::note("the session was not revoked; try again, or discard it with `orana context delete`");
    })?;
    if context.user.take().is_none() {
        print::note("the API token itself stays valid; revoke it with `orana service-account delete`");
    }
    context.token = None;
    let result = format!("logged out of {}", context.server);
    let mut saved = SavedContexts::load()?;
    saved.contexts.insert(context.name.clone(), context);
    saved.save()?;
    print::text(&result)
}
