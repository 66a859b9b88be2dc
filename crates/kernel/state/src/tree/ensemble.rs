//! The cluster's members as clients see them: the node `/zookeeper/config`, in the format that ZooKeeper clients parse.
//! Curator replaces its server list with the client addresses in this node, so the node is empty until every voter has
//! a client address.
//!
//! The text is part of the state, so that watches on it work like all others. Therefore all versions must
//! write the same text for the same members.

use std::fmt::Write;

use crate::state::State;
use crate::tree::change::{ChangeKind, TreeChange};
use crate::tree::node::ArcBytes;

/// The node with the text.
pub const CONFIG_PATH: &str = "/zookeeper/config";

/// The version of the node. ZooKeeper never counts its changes.
const CONFIG_VERSION: i32 = -1;

/// A member as published to ZooKeeper clients.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct EnsembleMember {
    /// The id of the member.
    pub id: u64,
    /// `HOST:PORT` for the other members. Empty if the member has never had others.
    pub peer_address: String,
    /// `HOST:PORT` for clients.
    pub client_address: Option<String>,
    /// Whether the member counts toward quorum.
    pub is_voter: bool,
}

/// Converts a member ID to the positive signed 64-bit number that ZooKeeper clients expect.
pub fn server_id(member: u64) -> i64 {
    (member & i64::MAX as u64) as i64
}

/// One line for each member, sorted by id. A learner is listed without its client address, because it lacks
/// changes that clients may have seen.
pub fn ensemble_lines(members: &[EnsembleMember]) -> String {
    let listed = members.iter().filter(|member| !member.peer_address.is_empty());
    let mut listed: Vec<_> = listed.collect();
    listed.sort_by_key(|member| server_id(member.id));
    let mut lines = String::new();
    for member in listed {
        let (host, port) = split_address(&member.peer_address);
        // Clients reject the whole text if the ports for followers and for elections are the same.
        let second_port = if port == u16::MAX { port - 1 } else { port + 1 };
        let id = server_id(member.id);
        let _ = write!(lines, "server.{id}={host}:{port}:{second_port}:");
        let _ = match &member.client_address {
            Some(client) if member.is_voter => {
                let (host, port) = split_address(client);
                writeln!(lines, "participant;{host}:{port}")
            }
            None if member.is_voter => writeln!(lines, "participant"),
            _ => writeln!(lines, "observer"),
        };
    }
    lines
}

/// Splits `HOST:PORT`. IPv6 addresses get brackets.
fn split_address(address: &str) -> (String, u16) {
    let (host, port) = address.rsplit_once(':').unwrap_or((address, ""));
    let host = if host.contains(':') && !host.starts_with('[') {
        format!("[{host}]")
    } else {
        host.to_owned()
    };
    (host, port.parse().unwrap_or_default())
}

impl State {
    /// Publishes the member list if it has changed. `index` is the log index of the membership entry.
    pub fn publish_members(&mut self, index: u64, members: &[EnsembleMember], changes: &mut Vec<TreeChange>) {
        let mut text = public_lines(members);
        let Some(slot) = self.tree.find(CONFIG_PATH).filter(|_| self.published_lines() != text) else {
            return;
        };
        self.start_entry(index, self.at);
        self.zxid = self.zxid.next();
        if !text.is_empty() {
            let _ = write!(text, "version={:x}", self.zxid.0);
        }
        let (zxid, at) = (self.zxid, self.at);
        let node = self.tree.node_mut(slot);
        let previous = node.data.replace(ArcBytes::from(text.as_bytes()));
        (node.mzxid, node.mtime, node.version) = (zxid, at, CONFIG_VERSION);
        let (acl, parent) = (node.acl, node.parent);
        self.bytes = self.bytes + text.len() as u64 - previous.map_or(0, |data| data.len() as u64);
        changes.push(self.change(ChangeKind::DataSet, CONFIG_PATH.into(), acl, parent));
    }

    /// Whether the published list shows this member as a voter, or is empty.
    pub fn has_published_vote(&self, member: u64) -> bool {
        let (text, start) = (self.published_lines(), format!("server.{}=", server_id(member)));
        text.is_empty()
            || text
                .lines()
                .any(|line| line.starts_with(&start) && !line.ends_with("observer"))
    }

    /// The text without its version.
    fn published_lines(&self) -> &str {
        let slot = self.tree.find(CONFIG_PATH);
        let data = slot.and_then(|slot| self.tree.node(slot).data()).unwrap_or_default();
        let text = std::str::from_utf8(data).unwrap_or_default();
        text.rfind("version=").and_then(|end| text.get(..end)).unwrap_or(text)
    }
}

/// The lines, or nothing if clients could not reach one of the voters.
fn public_lines(members: &[EnsembleMember]) -> String {
    let mut voters = members.iter().filter(|member| member.is_voter);
    if voters.all(|voter| voter.client_address.is_some()) {
        ensemble_lines(members)
    } else {
        String::new()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn member(id: u64, client: Option<&str>, is_voter: bool) -> EnsembleMember {
        EnsembleMember {
            id,
            peer_address: format!("host-{id}:7711"),
            client_address: client.map(str::to_owned),
            is_voter,
        }
    }

    fn publish(state: &mut State, index: u64, members: &[EnsembleMember]) -> (Vec<TreeChange>, String) {
        let mut changes = Vec::new();
        state.publish_members(index, members, &mut changes);
        let data = state.node(CONFIG_PATH).expect("the node").data().expect("data");
        (changes, String::from_utf8(data.to_vec()).expect("text"))
    }

    #[test]
    fn clients_learn_the_members_once_all_voters_have_an_address() {
        let mut state = State::new();
        let before = state.zxid();
        let members = [member(2, Some("b:2181"), true), member(1, None, true)];
        assert!(publish(&mut state, 1, &members).0.is_empty());
        assert_eq!(state.zxid(), before, "nothing has changed");

        let members = [member(2, Some("b:2181"), true), member(1, Some("a:2182"), true)];
        let (changes, text) = publish(&mut state, 2, &members);
        let version = state.zxid();
        let expected = format!(
            "server.1=host-1:7711:7712:participant;a:2182\nserver.2=host-2:7711:7712:participant;b:2181\nversion={:x}",
            version.0
        );
        assert_eq!(text, expected);
        assert_eq!((changes.len(), changes[0].kind), (1, ChangeKind::DataSet));
        let stat = state.node(CONFIG_PATH).expect("the node").stat();
        assert_eq!((stat.version, stat.mzxid), (-1, version));
        assert!(publish(&mut state, 3, &members).0.is_empty(), "the same members");
        let restored = State::decode(state.encode()).expect("a snapshot");
        assert_eq!(restored.digest(), state.digest());

        let members = [&members[..], &[member(3, None, true)]].concat();
        let (changes, text) = publish(&mut state, 4, &members);
        assert_eq!((changes.len(), text.as_str()), (1, ""));
        assert!(State::decode(state.encode()).is_ok());
    }

    #[test]
    fn a_learner_is_no_server_for_clients() {
        let lines = ensemble_lines(&[member(1, Some("a:2181"), true), member(2, Some("b:2181"), false)]);
        assert!(lines.ends_with("\nserver.2=host-2:7711:7712:observer\n"), "{lines}");
    }

    #[test]
    fn addresses_and_ids_have_the_form_that_clients_parse() {
        let mut one = member(u64::MAX, Some("::1:2181"), true);
        one.peer_address = "[fd00::4]:65535".to_owned();
        assert_eq!(
            ensemble_lines(&[one.clone()]),
            format!("server.{}=[fd00::4]:65535:65534:participant;[::1]:2181\n", i64::MAX)
        );
        one.peer_address.clear();
        assert_eq!(ensemble_lines(&[one]), "", "a server that never had other members");
    }
}
