//! Follows the members of the ensemble. `/zookeeper/config` lists them with their addresses for clients, if
//! the operators have declared some. The client library keeps the servers that it was created with. So when
//! the connection is lost and the members have changed, the session continues with another client.

use std::pin::pin;
use std::task::{Context, Poll};

use parking_lot::Mutex;
use tokio::sync::watch;
use tokio::task::AbortHandle;
use zookeeper_client::{Client, Error, EventType, SessionState};

use crate::backend::server_address::ServerAddress;

/// The port of a server whose text names none.
const DEFAULT_PORT: u16 = 2181;

/// Reads the servers for clients from the text of `/zookeeper/config`. Members without an address for clients
/// are skipped.
pub(super) fn parse_ensemble(text: &str) -> Vec<ServerAddress> {
    let mut servers = Vec::new();
    for line in text.lines() {
        let member = line
            .trim()
            .strip_prefix("server.")
            .and_then(|line| line.split_once('='));
        let Some((peer, client)) = member.and_then(|(_, addresses)| addresses.split_once(';')) else {
            continue;
        };
        let client = match client.trim().rsplit_once(':') {
            // Only a port, or the address where the server listens: clients use the host of the member.
            None => (peer_host(peer), client.trim()),
            Some(("0.0.0.0" | "[::]" | "::", port)) => (peer_host(peer), port),
            Some(address) => address,
        };
        let server = ServerAddress::parse(&format!("{}:{}", client.0, client.1), DEFAULT_PORT);
        servers.extend(server.filter(|server| !servers.contains(server)));
    }
    servers
}

/// The host in `HOST:PORT:PORT:ROLE`, with the brackets of an IPv6 address.
fn peer_host(peer: &str) -> &str {
    let end = peer.find(']').map(|end| end + 1).or_else(|| peer.find(':'));
    end.and_then(|end| peer.get(..end)).unwrap_or(peer)
}

/// Reads and watches the members. Returns when the connection is lost and `known`, the servers of the client,
/// are no longer the members.
pub(super) async fn follow_members(
    client: &Client,
    known: &[ServerAddress],
    members: &watch::Sender<Vec<ServerAddress>>,
) {
    let mut states = client.state_watcher();
    let is_outdated = || {
        let members = members.borrow();
        !members.is_empty() && (members.len() != known.len() || members.iter().any(|member| !known.contains(member)))
    };
    let lost = async { while states.changed().await != SessionState::Disconnected || !is_outdated() {} };
    tokio::select! {
        () = lost => {}
        () = read_members(client, members) => {}
    }
}

/// Publishes the members at each change. Never returns.
async fn read_members(client: &Client, members: &watch::Sender<Vec<ServerAddress>>) {
    let mut states = client.state_watcher();
    // The client sets the watch again after a reconnect, and the server reports what was missed.
    loop {
        match client.get_and_watch_config().await {
            Ok((text, _, watcher)) => {
                let servers = parse_ensemble(&String::from_utf8_lossy(&text));
                // A text without addresses says nothing about the members.
                if !servers.is_empty() {
                    members.send_replace(servers);
                }
                if watcher.changed().await.event_type == EventType::Session {
                    return std::future::pending().await;
                }
            }
            // The server is too old, or the client may not read the node.
            Err(error @ (Error::NoNode | Error::NoAuth)) => {
                tracing::debug!(%error, "cannot follow the members of the ensemble");
                return std::future::pending().await;
            }
            Err(_) => _ = states.changed().await,
        }
    }
}

/// Runs the task in which a client serves its session. The task ends by itself when the session does. To
/// continue the session with another client, it must end before: it would take the session back, or close it.
#[derive(Default)]
pub(super) struct ClientTask(Mutex<Option<AbortHandle>>);

impl ClientTask {
    /// Runs `connecting`, which starts the task.
    pub(super) async fn start<F: Future>(&self, connecting: F) -> F::Output {
        let mut connecting = pin!(connecting);
        std::future::poll_fn(|context: &mut Context<'_>| -> Poll<F::Output> {
            let _scope = spawns_core::enter(self);
            connecting.as_mut().poll(context)
        })
        .await
    }

    /// Ends the task without closing the session. No watcher of the client may exist any more, because it
    /// would panic.
    pub(super) fn abort(&self) {
        if let Some(task) = self.0.lock().take() {
            task.abort();
        }
    }
}

impl spawns_core::Spawn for ClientTask {
    fn spawn(&self, task: spawns_core::Task) {
        let running = tokio::spawn(Box::into_pin(task.future));
        *self.0.lock() = Some(running.abort_handle());
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::backend::server_address::join_servers;

    #[test]
    fn the_addresses_for_clients_are_read_from_the_text_of_the_ensemble() {
        for (text, servers) in [
            ("", ""),
            (
                "server.1=a:1:2:participant\nserver.2=b:1:2:participant\nversion=1000",
                "",
            ),
            (
                "server.1=a:1:2:participant;c:2182\nserver.2=b:1:2:participant\nserver.3=d:1:2;2183\nversion=1000",
                "c:2182,d:2183",
            ),
            ("server.1=[fd00::1]:1:2:participant;0.0.0.0:2181", "[fd00::1]:2181"),
            (
                "server.1=a:1:2:participant;[::1]:2181\nserver.2=b:1:2;[::1]:2181",
                "[::1]:2181",
            ),
            ("server.1=a:1:2:participant;\nserver.2\n;;=\nserver.3=;:", "a:2181"),
        ] {
            assert_eq!(join_servers(&parse_ensemble(text)), servers, "{text}");
        }
    }
}
