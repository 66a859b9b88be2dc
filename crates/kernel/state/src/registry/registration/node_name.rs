//! The name of the node of a registration. It is a part of the snapshot format.
//!
//! ```text
//!  one letter for the protocol · one for the kind · name of the instance · [ U+0001 · client in hexadecimal ]
//! ```

use std::borrow::Cow;
use std::sync::Arc;

use orana_core::NamespaceId;
use serde::{Deserialize, Serialize};

use super::{ClientProtocol, InstanceKind, RegistrationKey};
use crate::id::LeaseId;

/// No valid name of a node contains it.
const CLIENT_SEPARATOR: char = '\u{1}';
const SYMBOL_BYTES: usize = 2;

const PROTOCOLS: [(ClientProtocol, u8); 5] = [
    (ClientProtocol::Http, b'h'),
    (ClientProtocol::Nacos, b'n'),
    (ClientProtocol::Eureka, b'e'),
    (ClientProtocol::Import, b'i'),
    (ClientProtocol::Site, b'@'),
];
const KINDS: [(InstanceKind, u8); 3] = [
    (InstanceKind::Plain, b'p'),
    (InstanceKind::DubboApplication, b'd'),
    (InstanceKind::DubboProvider, b'i'),
];

/// The parts of the name.
pub(crate) struct RegistrationName<'n> {
    pub(crate) protocol: ClientProtocol,
    pub(crate) kind: InstanceKind,
    pub(crate) name: Cow<'n, str>,
    pub(crate) client: Option<LeaseId>,
}

/// A [`RegistrationKey`] in the log, where the client is a part of the name.
#[derive(Serialize, Deserialize)]
pub(super) struct LoggedKey {
    namespace: NamespaceId,
    directory: Arc<str>,
    name: String,
    protocol: ClientProtocol,
}

impl<'n> RegistrationName<'n> {
    pub(crate) fn encode(key: &RegistrationKey, kind: InstanceKind) -> String {
        let mut node = String::with_capacity(SYMBOL_BYTES + key.name.len());
        node.push(PROTOCOLS[key.protocol as usize].1.into());
        node.push(KINDS[kind as usize].1.into());
        push_name(&mut node, key);
        node
    }

    pub(crate) fn parse(node: Cow<'n, str>) -> Option<RegistrationName<'n>> {
        let (protocol, kind) = symbols(node.as_bytes())?;
        let (name, client) = split_client(node.get(SYMBOL_BYTES..)?);
        let end = SYMBOL_BYTES + name.len();
        let name = match node {
            Cow::Borrowed(node) => Cow::Borrowed(node.get(SYMBOL_BYTES..end)?),
            Cow::Owned(mut node) => {
                node.truncate(end);
                node.drain(..SYMBOL_BYTES);
                Cow::Owned(node)
            }
        };
        Some(RegistrationName {
            protocol,
            kind,
            name,
            client,
        })
    }
}

/// The name of the instance if `node` looks like the name of a registration; otherwise all of it.
pub(crate) fn instance_name(node: &[u8]) -> &[u8] {
    if symbols(node).is_none() {
        return node;
    }
    let end = memchr::memchr(CLIENT_SEPARATOR as u8, node).unwrap_or(node.len());
    &node[SYMBOL_BYTES..end]
}

/// The client if `node` looks like the name of a registration that has one.
pub(crate) fn client_of_name(node: &[u8]) -> Option<LeaseId> {
    symbols(node)?;
    let suffix = &node[memchr::memrchr(CLIENT_SEPARATOR as u8, node)?..];
    split_client(str::from_utf8(suffix).ok()?).1
}

fn symbols(node: &[u8]) -> Option<(ClientProtocol, InstanceKind)> {
    let [protocol, kind] = node.first_chunk()?;
    let (protocol, _) = PROTOCOLS.iter().find(|(_, symbol)| symbol == protocol)?;
    let (kind, _) = KINDS.iter().find(|(_, symbol)| symbol == kind)?;
    Some((*protocol, *kind))
}

fn push_name(text: &mut String, key: &RegistrationKey) {
    text.push_str(&key.name);
    if let Some(LeaseId(client)) = key.client {
        text.push_str(&format!("{CLIENT_SEPARATOR}{client:x}"));
    }
}

fn split_client(text: &str) -> (&str, Option<LeaseId>) {
    let Some((name, client)) = text.split_once(CLIENT_SEPARATOR) else {
        return (text, None);
    };
    match u64::from_str_radix(client, 16) {
        Ok(client) => (name, Some(LeaseId(client.cast_signed()))),
        Err(_) => (text, None),
    }
}

impl From<RegistrationKey> for LoggedKey {
    fn from(key: RegistrationKey) -> LoggedKey {
        let mut name = String::new();
        push_name(&mut name, &key);
        LoggedKey {
            namespace: key.namespace,
            directory: key.directory,
            name,
            protocol: key.protocol,
        }
    }
}

impl From<LoggedKey> for RegistrationKey {
    fn from(logged: LoggedKey) -> RegistrationKey {
        let (name, client) = split_client(&logged.name);
        RegistrationKey {
            namespace: logged.namespace,
            directory: logged.directory,
            name: name.into(),
            protocol: logged.protocol,
            client,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_name_of_the_node_and_the_log_keep_the_client() {
        for client in [None, Some(LeaseId(7)), Some(LeaseId(-7))] {
            let key = RegistrationKey {
                namespace: NamespaceId::public(),
                directory: "/services/shop".into(),
                name: "h:1".into(),
                protocol: ClientProtocol::Nacos,
                client,
            };
            let node = RegistrationName::encode(&key, InstanceKind::Plain);
            assert_eq!(instance_name(node.as_bytes()), b"h:1");
            assert_eq!(client_of_name(node.as_bytes()), client);
            for node in [Cow::Borrowed(&*node), Cow::Owned(node.clone())] {
                let parsed = RegistrationName::parse(node).expect("a name");
                assert_eq!((&*parsed.name, parsed.client), ("h:1", client));
            }
            assert_eq!(RegistrationKey::from(LoggedKey::from(key.clone())), key);
        }
    }
}
