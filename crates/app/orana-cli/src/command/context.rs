//! `orana context`: lists the servers that `orana login` has saved, chooses one, or forgets one.

use clap::{Args, Subcommand};
use orana_api::accounts::LogOut;
use orana_core::PUBLIC_NAMESPACE;
use orana_tls::TlsClientFiles;
use serde::Serialize;

use super::login::send;
use crate::args::namespace_args::namespace_id;
use crate::args::output_args::OutputArgs;
use crate::args::server_args::ServerArgs;
use crate::connection::contexts::{SavedContext, SavedContexts};
use crate::connection::server_target::{Credentials, ServerAddress, ServerTarget};
use crate::failure::{CommandError, FailureKind};
use crate::terminal::print;

#[derive(Args)]
pub(crate) struct ContextCommand {
    #[command(subcommand)]
    action: ContextAction,
    #[command(flatten)]
    output: OutputArgs,
}

#[derive(Subcommand)]
enum ContextAction {
    /// List the contexts (the default)
    List,
    /// Show a context
    Get {
        /// Context name [default: the current context]
        name: Option<String>,
    },
    /// Change the default namespace of a context
    Update {
        /// Context name [default: the current context]
        name: Option<String>,
        /// ID or name of the namespace that commands use without -n
        #[arg(short, long)]
        namespace: String,
    },
    /// Switch to a context
    Use {
        /// Context name
        name: String,
    },
    /// Clear the current context, so that commands use the local server
    Unset,
    /// Delete a context and revoke its session
    Delete {
        /// Context name
        name: String,
    },
}

/// A context without its token.
#[derive(Serialize)]
struct ContextRow<'a> {
    name: &'a str,
    server: &'a str,
    account: &'a str,
    namespace: &'a str,
    current: bool,
}

impl ContextCommand {
    pub(crate) fn run(self) -> Result<(), CommandError> {
        let mut saved = SavedContexts::load()?;
        let result = match self.action {
            ContextAction::List => return print_table(&to_rows(&saved), self.output),
            ContextAction::Get { name } => {
                let name = named_or_current(&saved, name)?.name;
                let mut rows = to_rows(&saved);
                rows.retain(|row| row.name == name);
                if self.output.is_structured() {
                    return self.output.print(&rows.first());
                }
                return print_table(&rows, self.output);
            }
            ContextAction::Update { name, namespace } => {
                let mut context = named_or_current(&saved, name)?;
                let namespace = namespace_id(&ServerArgs::of_context(&context.name), &namespace)?;
                let result = format!("context `{}` now uses namespace `{namespace}`", context.name);
                context.namespace = Some(namespace);
                saved.contexts.insert(context.name.clone(), context);
                result
            }
            ContextAction::Use { name } => {
                let result = format!("commands now use {}", saved.named(&name)?.server);
                saved.current = Some(name);
                result
            }
            ContextAction::Unset => {
                saved.current = None;
                "commands now use the server on this host".to_owned()
            }
            ContextAction::Delete { name } => {
                discard_session(saved.named(&name)?);
                saved.contexts.remove(&name);
                saved.current.take_if(|current| *current == name);
                format!("deleted the context `{name}`")
            }
        };
        saved.save()?;
        self.output.report(&to_rows(&saved), &result)
    }
}

fn named_or_current(saved: &SavedContexts, name: Option<String>) -> Result<SavedContext, CommandError> {
    let variable = std::env::var("ORANA_CONTEXT").ok().filter(|name| !name.is_empty());
    let Some(name) = name.or(variable).or_else(|| saved.current.clone()) else {
        let message = "there is no current context; run `orana login` to create one";
        return Err(CommandError::new(FailureKind::NotFound, message));
    };
    saved.named(&name).cloned()
}

fn to_rows(saved: &SavedContexts) -> Vec<ContextRow<'_>> {
    let contexts = saved.contexts.iter().map(|(name, context)| ContextRow {
        name,
        server: &context.server,
        account: match (&context.user, &context.token) {
            (Some(user), _) => user,
            (None, Some(_)) => "(token)",
            (None, None) => "(none)",
        },
        namespace: context.namespace.as_deref().unwrap_or(PUBLIC_NAMESPACE),
        current: saved.current.as_ref() == Some(name),
    });
    contexts.collect()
}

fn print_table(contexts: &[ContextRow<'_>], output: OutputArgs) -> Result<(), CommandError> {
    if output.is_structured() {
        return output.print(&contexts);
    }
    if contexts.is_empty() {
        return print::text("there are no contexts; `orana login SERVER` saves one");
    }
    let rows = contexts.iter().map(|context| {
        let mark = if context.current { "*" } else { "" };
        [context.name, context.server, context.account, context.namespace, mark].map(str::to_owned)
    });
    print::table(
        &["NAME", "SERVER", "ACCOUNT", "NAMESPACE", "CURRENT"],
        &rows.collect::<Vec<_>>(),
    )
}

/// Revokes a session whose token is about to be forgotten. A server that is gone must not prevent that.
pub(super) fn discard_session(context: &SavedContext) {
    if let Err(error) = end_session(context) {
        print::note(format_args!(
            "warning: the old session was not revoked: {}",
            error.message()
        ));
    }
}

/// Revokes the session that `orana login` created. An API token stays valid, because others may use it.
pub(super) fn end_session(context: &SavedContext) -> Result<(), CommandError> {
    let (Some(_), Some(session_token)) = (&context.user, &context.token) else {
        return Ok(());
    };
    let server = context.server.parse::<ServerAddress>();
    let server = server.map_err(|error| CommandError::new(FailureKind::Usage, error))?;
    let files = TlsClientFiles {
        ca: context.ca.clone(),
        certificate: context.certificate.clone(),
        key: context.key.clone(),
    };
    let target = ServerTarget {
        tls: (server.is_encrypted == Some(true)).then_some(files),
        server,
        credentials: Credentials::Token(session_token.clone()),
        allows_plain: context.allow_plain,
    };
    send(&target, &LogOut { session_token: None }).map(drop)
}
