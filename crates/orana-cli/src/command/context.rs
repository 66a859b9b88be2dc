//! `orana context`: lists the servers that `orana login` has saved, chooses one, or forgets one.

use clap::{Args, Subcommand};
use orana_api::accounts::LogOut;
use orana_tls::TlsClientFiles;
use serde::Serialize;

use super::login::send;
use crate::contexts::{SavedContext, SavedContexts};
use crate::failure::{CommandError, FailureKind};
use crate::print;
use crate::server_target::{Credentials, ServerAddress, ServerTarget};

#[derive(Args)]
pub(crate) struct ContextCommand {
    #[command(subcommand)]
    action: Option<ContextAction>,
    /// Print the list as JSON
    #[arg(long, global = true)]
    json: bool,
}

#[derive(Subcommand)]
enum ContextAction {
    /// List the contexts (the default)
    List,
    /// Send the next commands to the server of this context
    Use {
        /// The context
        name: String,
    },
    /// Send the next commands to the server on this machine again
    Unset,
    /// Forget a context, and end its session
    Delete {
        /// The context
        name: String,
    },
}

/// A context without its token.
#[derive(Serialize)]
struct ContextRow<'a> {
    name: &'a str,
    server: &'a str,
    account: &'a str,
    current: bool,
}

impl ContextCommand {
    pub(crate) fn run(self) -> Result<(), CommandError> {
        let mut saved = SavedContexts::load()?;
        let result = match self.action.unwrap_or(ContextAction::List) {
            ContextAction::List => return list(&saved, self.json),
            ContextAction::Use { name } => {
                let result = format!("commands now use {}", saved.named(&name)?.server);
                saved.current = Some(name);
                result
            }
            ContextAction::Unset => {
                saved.current = None;
                "commands now use the server on this machine".to_owned()
            }
            ContextAction::Delete { name } => {
                if let Err(error) = end_session(saved.named(&name)?) {
                    print::note(format_args!("warning: the session was not ended: {}", error.message()));
                }
                saved.contexts.remove(&name);
                saved.current.take_if(|current| *current == name);
                format!("removed the context `{name}`")
            }
        };
        saved.save()?;
        print::text(&result)
    }
}

fn list(saved: &SavedContexts, is_json: bool) -> Result<(), CommandError> {
    let contexts = saved.contexts.iter().map(|(name, context)| ContextRow {
        name,
        server: &context.server,
        account: match (&context.user, &context.token) {
            (Some(user), _) => user,
            (None, Some(_)) => "(token)",
            (None, None) => "(none)",
        },
        current: saved.current.as_ref() == Some(name),
    });
    let contexts: Vec<_> = contexts.collect();
    if is_json {
        return print::json(&contexts);
    }
    if contexts.is_empty() {
        return print::text("there are no contexts; `orana login SERVER` saves one");
    }
    let rows = contexts.iter().map(|context| {
        let mark = if context.current { "*" } else { "" };
        [context.name, context.server, context.account, mark].map(str::to_owned)
    });
    print::table(&["NAME", "SERVER", "ACCOUNT", "CURRENT"], &rows.collect::<Vec<_>>())
}

/// A token stays valid, because others may use it.
fn end_session(context: &SavedContext) -> Result<(), CommandError> {
    let (Some(_), Some(ticket)) = (&context.user, &context.token) else {
        return Ok(());
    };
    let server = context.server.parse::<ServerAddress>();
    let server = server.map_err(|error| CommandError::new(FailureKind::Usage, error))?;
    let files = TlsClientFiles {
        authority: context.ca.clone(),
        certificate: context.certificate.clone(),
        key: context.key.clone(),
    };
    let target = ServerTarget {
        tls: (server.is_encrypted == Some(true)).then_some(files),
        server,
        credentials: Credentials::Token(ticket.clone()),
        allows_plain: context.allow_plain,
    };
    send(&target, &LogOut { ticket: None }).map(drop)
}
