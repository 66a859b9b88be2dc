//! `orana whoami`.

use orana_api::accounts::{GetSession, Role, RoleBinding, join_bindings};
use orana_core::NamespaceId;
use serde::Serialize;

use crate::args::operator_args::OperatorArgs;
use crate::connection::server_target::Credentials;
use crate::failure::{CommandError, FailureKind};
use crate::terminal::table_cell::row;

/// The output of `whoami`. The server's response is not printed, because it contains the session token.
#[derive(Serialize)]
struct Identity {
    /// `None` for anonymous access.
    name: Option<String>,
    /// The highest role in `bindings`.
    role: Role,
    bindings: Vec<RoleBinding>,
    server: String,
    context: Option<String>,
    namespace: NamespaceId,
}

pub(super) fn whoami(client: OperatorArgs) -> Result<(), CommandError> {
    let server = client.as_ref();
    let target = server.target()?;
    let session = client.send(&GetSession { session_token: None })?;
    let is_accepted = session.name.is_some() || matches!(target.credentials, Credentials::Anonymous);
    let Some(role) = session.role.filter(|_| is_accepted) else {
        let message = format!("not logged in to {}; run `orana login`", target.origin());
        return Err(CommandError::new(FailureKind::Forbidden, message));
    };
    let identity = Identity {
        name: session.name,
        role,
        bindings: session.bindings,
        server: target.origin(),
        context: server.saved_context()?.map(|context| context.name),
        namespace: server.default_namespace()?,
    };
    let cells = row([
        &identity.name.clone().unwrap_or_else(|| "(anonymous)".to_owned()),
        &join_bindings(&identity.bindings),
        &identity.server,
        &identity.context,
        &identity.namespace,
    ]);
    let headings = ["NAME", "BINDINGS", "SERVER", "CONTEXT", "NAMESPACE"];
    client.print_rows(&identity, headings, std::iter::once(cells), None)
}
