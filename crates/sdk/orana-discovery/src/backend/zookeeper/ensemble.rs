//! Follows the members of the ensemble. `/zookeeper/config` lists them with their addresses for clients, if
//! the operators have declared some. After a lost connection, the session continues at one of them.

use orana_zookeeper::ZooKeeperClient;

use crate::backend::server_address::ServerAddress;

const ENSEMBLE_PATH: &str = "/zookeeper/config";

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

/// Updates `members` at each change. Returns when the connection has ended, or if the server does not name them.
pub(super) async fn watch_members(client: &ZooKeeperClient, members: &mut Vec<ServerAddress>) {
    loop {
        let (text, watch) = match client.watch_data(ENSEMBLE_PATH).await {
            Ok(read) => read,
            // The server can be too old, or the client may not read the node.
            Err(error) => {
                tracing::debug!(%error, "cannot track the members of the ensemble");
                return;
            }
        };
        let servers = parse_ensemble(&String::from_utf8_lossy(&text));
        // A text without addresses says nothing about the members.
        if !servers.is_empty() {
            *members = servers;
        }
        watch.changed().await;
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
