//! Opens connections: authenticates, selects the database and checks that the server accepts
//! registrations.

use orana_wire::redis::{RedisCommand, RedisReply};
use tokio::time::Instant;

use super::clock::ServerClock;
use super::connection::RedisConnection;
use super::failure::{RedisConnectionError, error_code, is_access_error};
use super::settings::{RedisCredentials, RedisSettings};
use crate::backend::reconnect_loop::{SessionError, connect_first};
use crate::backend::server_address::ServerAddress;

/// Both connections to a server, ready for use.
pub(super) struct ServerConnections {
    /// Index of the server in the settings.
    pub(super) server_index: usize,
    /// For commands.
    pub(super) commands: RedisConnection,
    /// For Pub/Sub. A subscribed connection accepts no other commands.
    pub(super) pubsub: RedisConnection,
    pub(super) clock: ServerClock,
}

impl From<RedisConnectionError> for SessionError {
    fn from(RedisConnectionError(reason): RedisConnectionError) -> SessionError {
        SessionError::Unreachable(reason.to_string())
    }
}

/// Connects to the first available server of the first `count` ones.
pub(super) async fn connect(settings: &RedisSettings, count: usize) -> Result<ServerConnections, SessionError> {
    let open = async |server| {
        let (commands, clock) = open_connection(settings, server).await?;
        let (pubsub, _) = open_connection(settings, server).await?;
        Ok((commands, pubsub, clock))
    };
    let servers = settings.servers.iter().enumerate().take(count);
    let (server_index, (commands, pubsub, clock)) = connect_first(servers, open).await?;
    Ok(ServerConnections {
        server_index,
        commands,
        pubsub,
        clock,
    })
}

/// Opens one connection to one server.
pub(crate) async fn open_connection(
    settings: &RedisSettings,
    server: &ServerAddress,
) -> Result<(RedisConnection, ServerClock), SessionError> {
    let mut connection = RedisConnection::open(server).await?;
    if let Some(credentials) = &settings.credentials {
        authenticate(settings, &mut connection, credentials).await?;
    }
    let mut commands = vec![RedisCommand::new("TIME"), RedisCommand::new("ROLE")];
    if settings.database != 0 {
        commands.push(RedisCommand::new("SELECT").with(settings.database.to_string()));
    }
    let sent_at = Instant::now();
    let replies = connection.execute(&commands, settings.request_timeout).await?;
    let mut replies = replies.into_iter();
    let clock = match replies.next() {
        Some(RedisReply::Error(text)) => return Err(connect_error(settings, &text)),
        Some(reply) => ServerClock::from_reply(&reply, sent_at),
        None => None,
    };
    let clock = clock
        .ok_or_else(|| SessionError::Unreachable("the server does not reply to `TIME`, so it is not Redis".into()))?;
    // A user without access to `ROLE` gets an error here. Then the first registration shows whether the
    // server is a replica.
    if let Some(RedisReply::Array(role)) = replies.next()
        && matches!(role.first(), Some(RedisReply::Text(role)) if &**role == b"slave")
    {
        return Err(SessionError::Unreachable(
            "the server is a replica and accepts no registrations; set the address of its master".into(),
        ));
    }
    if let Some(RedisReply::Error(text)) = replies.next() {
        let what = format!("cannot select database {}: {text}", settings.database);
        return Err(SessionError::Refused(what));
    }
    Ok((connection, clock))
}

/// Authenticates. Dubbo knows no users and sends only the password, even if its URL has a user name. If
/// the server rejects user and password but accepts the password alone, the client does the same.
async fn authenticate(
    settings: &RedisSettings,
    connection: &mut RedisConnection,
    credentials: &RedisCredentials,
) -> Result<(), SessionError> {
    let with_user = credentials.user.as_ref().map(|user| {
        RedisCommand::new("AUTH")
            .with(user.as_bytes())
            .with(credentials.password.as_bytes())
    });
    let password_only = RedisCommand::new("AUTH").with(credentials.password.as_bytes());
    let mut first_error = None;
    for command in with_user.into_iter().chain([password_only]) {
        let replies = connection.execute(&[command], settings.request_timeout).await?;
        match replies.into_iter().next() {
            Some(RedisReply::Error(text)) => first_error = first_error.or(Some(text)),
            Some(_) if first_error.is_some() => {
                tracing::info!(
                    registry = &*settings.address,
                    user = credentials.user.as_deref(),
                    "the server rejects user and password, but accepts the password alone"
                );
                return Ok(());
            }
            _ => return Ok(()),
        }
    }
    let text = first_error.unwrap_or_default();
    let user = credentials.user.as_deref().unwrap_or("default");
    Err(match error_code(&text) {
        "LOADING" => SessionError::Unreachable(text.to_owned()),
        _ => SessionError::Refused(format!("the server rejects the credentials of `{user}`: {text}")),
    })
}

fn connect_error(settings: &RedisSettings, text: &str) -> SessionError {
    if !is_access_error(text) {
        return SessionError::Unreachable(text.to_owned());
    }
    let hint = match settings.credentials {
        None => "; set a user and password in the registry's URL",
        Some(_) => "",
    };
    SessionError::Refused(format!("{text}{hint}"))
}
