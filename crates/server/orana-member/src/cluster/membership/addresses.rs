//! The addresses under which a member is reached. They are part of the membership in the log, so all members
//! know them.

use serde::{Deserialize, Serialize};

/// The addresses of one member, as it reports them.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(from = "String", into = "String")]
pub struct MemberAddresses {
    /// Address for the other members. Empty if the member has never had others.
    pub peer: String,
    /// Address for ZooKeeper clients, if the operator has declared one.
    pub client: Option<String>,
}

/// Separates the addresses in their text, as in ZooKeeper's lists of servers. A log without client addresses
/// contains the same bytes as in versions that did not know them.
const SEPARATOR: char = ';';

impl From<String> for MemberAddresses {
    fn from(text: String) -> MemberAddresses {
        match text.split_once(SEPARATOR) {
            Some((peer, client)) => MemberAddresses {
                peer: peer.to_owned(),
                client: Some(client.to_owned()),
            },
            None => MemberAddresses {
                peer: text,
                client: None,
            },
        }
    }
}

impl From<MemberAddresses> for String {
    fn from(addresses: MemberAddresses) -> String {
        match addresses.client {
            Some(client) => format!("{}{SEPARATOR}{client}", addresses.peer),
            None => addresses.peer,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn addresses_of_earlier_versions_are_readable() {
        let earlier = postcard::to_allocvec("a:7711").unwrap();
        let addresses: MemberAddresses = postcard::from_bytes(&earlier).unwrap();
        assert_eq!((addresses.peer.as_str(), &addresses.client), ("a:7711", &None));
        assert_eq!(postcard::to_allocvec(&addresses).unwrap(), earlier);
        let addresses = MemberAddresses {
            client: Some("[::1]:2181".to_owned()),
            ..addresses
        };
        let bytes = postcard::to_allocvec(&addresses).unwrap();
        assert_eq!(postcard::from_bytes::<MemberAddresses>(&bytes).unwrap(), addresses);
    }
}
