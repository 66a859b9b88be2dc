//! Access control lists with ZooKeeper's schemes `world`, `auth`, `digest`, `sasl`, `ip` and `super`.
//! Authentication of connections is not part of this module.

use std::cell::LazyCell;
use std::collections::HashSet;
use std::net::IpAddr;
use std::sync::Arc;

use ahash::RandomState;
use serde::{Deserialize, Serialize};

use crate::outcome::RejectionReason;
use crate::shared_text;

mod decisions;
pub mod limits;
mod table;

pub use decisions::AclDecisions;
pub(crate) use table::{AclId, AclTable, InternedAcl, entry_bytes};

/// Grants permissions to one identity.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct AclEntry {
    /// Bits of [`Permission`].
    pub permissions: i32,
    /// `world`, `digest`, `sasl` or `ip`; before normalization also `auth`.
    #[serde(deserialize_with = "shared_text::deserialize")]
    pub scheme: Arc<str>,
    /// The identity, in the format of the scheme.
    #[serde(deserialize_with = "shared_text::deserialize")]
    pub id: Arc<str>,
}

/// A normalized access control list.
pub type SharedAcl = Arc<[AclEntry]>;

/// An authenticated identity of a client connection.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ClientIdentity {
    /// `ip`, `digest`, `super`, …
    #[serde(deserialize_with = "shared_text::deserialize")]
    pub scheme: Arc<str>,
    /// The identity, in the format of the scheme.
    #[serde(deserialize_with = "shared_text::deserialize")]
    pub id: Arc<str>,
}

/// All identities of a client connection.
pub type ClientIdentities = Arc<[ClientIdentity]>;

/// Bits of [`AclEntry::permissions`].
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[repr(i32)]
pub enum Permission {
    /// Read data and children, receive events.
    Read = 1,
    /// Set data.
    Write = 2,
    /// Create children.
    Create = 4,
    /// Delete children.
    Delete = 8,
    /// Set the access control list.
    Admin = 16,
}

const ALL: i32 = 31;

impl AclEntry {
    /// `world:anyone` with all permissions, the default of most clients, including Dubbo and Curator.
    pub fn open() -> AclEntry {
        AclEntry {
            permissions: ALL,
            scheme: "world".into(),
            id: "anyone".into(),
        }
    }

    fn is_anyone(&self) -> bool {
        &*self.scheme == "world" && &*self.id == "anyone"
    }
}

impl ClientIdentity {
    /// Whether the scheme `auth` stands for this identity. `ip` and `super` are not proved by credentials.
    fn is_proved(&self) -> bool {
        !matches!(&*self.scheme, "ip" | "super" | crate::records::audit::USER_SCHEME)
    }
}

/// Returns true if the list grants the permission to one of the identities. An empty list grants
/// everything. The time is linear in the number of entries and identities.
pub fn permits(acl: &[AclEntry], wanted: Permission, identities: &[ClientIdentity]) -> bool {
    if acl.is_empty() || identities.iter().any(|identity| &*identity.scheme == "super") {
        return true;
    }
    let addresses = LazyCell::new(|| addresses(identities));
    let names = LazyCell::new(|| names(identities));
    let mut granting = acl.iter().filter(|entry| entry.permissions & wanted as i32 != 0);
    granting.any(|entry| match &*entry.scheme {
        "world" => entry.is_anyone(),
        "ip" => addresses.iter().any(|address| is_in_network(*address, &entry.id)),
        scheme => names.contains(&(scheme, &*entry.id)),
    })
}

/// The addresses among the identities. A connection has one.
fn addresses(identities: &[ClientIdentity]) -> Vec<IpAddr> {
    let addresses = identities.iter().filter(|identity| &*identity.scheme == "ip");
    addresses.filter_map(|identity| identity.id.parse().ok()).collect()
}

/// Scheme and id of each identity.
fn names(identities: &[ClientIdentity]) -> HashSet<(&str, &str), RandomState> {
    let names = identities.iter().map(|identity| (&*identity.scheme, &*identity.id));
    names.collect()
}

/// Converts a requested list into the stored form, like ZooKeeper's `fixupACL`: removes duplicates and
/// replaces `auth` by the authenticated identities of the caller. The time is linear in the size of the
/// result, which [`limits`] bounds before a command is proposed.
///
/// # Errors
/// [`RejectionReason::InvalidAcl`] if the list is empty, or contains an unknown scheme or an invalid id.
pub fn normalize(requested: &[AclEntry], identities: &[ClientIdentity]) -> Result<Vec<AclEntry>, RejectionReason> {
    let proved: Vec<_> = identities.iter().filter(|identity| identity.is_proved()).collect();
    let mut list = Vec::with_capacity(requested.len());
    for entry in requested {
        match &*entry.scheme {
            "world" if entry.is_anyone() => list.push(entry.clone()),
            "digest" if is_digest(&entry.id) => list.push(entry.clone()),
            "sasl" if is_principal(&entry.id) => list.push(entry.clone()),
            "ip" if parse_network(&entry.id).is_some() => list.push(entry.clone()),
            "auth" if !proved.is_empty() => list.extend(proved.iter().map(|identity| AclEntry {
                permissions: entry.permissions,
                scheme: identity.scheme.clone(),
                id: identity.id.clone(),
            })),
            _ => return Err(RejectionReason::InvalidAcl),
        }
    }
    if list.is_empty() {
        return Err(RejectionReason::InvalidAcl);
    }
    // The set is never iterated, so its random seed has no effect on the state.
    let mut seen = HashSet::with_capacity_and_hasher(list.len(), RandomState::new());
    Ok(list.iter().filter(|entry| seen.insert(*entry)).cloned().collect())
}

/// Expects two parts separated by a colon. Like Java's `split`, ignores empty parts at the end.
fn is_digest(id: &str) -> bool {
    id.trim_end_matches(':').split(':').count() == 2
}

/// A name, `NAME@REALM` or `NAME/HOST@REALM`, as ZooKeeper's `KerberosName` accepts them.
fn is_principal(id: &str) -> bool {
    match id.split_once('@') {
        Some((name, realm)) => name.matches('/').count() <= 1 && !realm.contains(['/', '@']),
        None => !id.is_empty(),
    }
}

fn parse_network(id: &str) -> Option<(IpAddr, u32)> {
    let (address, bits) = match id.split_once('/') {
        Some((address, bits)) => (address, Some(bits)),
        None => (id, None),
    };
    let address: IpAddr = address.parse().ok()?;
    let width = if address.is_ipv4() { 32 } else { 128 };
    let bits = match bits {
        Some(bits) => bits.parse::<u32>().ok().filter(|bits| *bits <= width)?,
        None => width,
    };
    Some((address, bits))
}

fn is_in_network(address: IpAddr, network: &str) -> bool {
    let Some((network, bits)) = parse_network(network) else {
        return false;
    };
    match (address, network) {
        (IpAddr::V4(a), IpAddr::V4(b)) => (a.to_bits() ^ b.to_bits()).checked_shr(32 - bits).unwrap_or(0) == 0,
        (IpAddr::V6(a), IpAddr::V6(b)) => (a.to_bits() ^ b.to_bits()).checked_shr(128 - bits).unwrap_or(0) == 0,
        _ => false,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn entry(permissions: i32, scheme: &str, id: &str) -> AclEntry {
        AclEntry {
            permissions,
            scheme: scheme.into(),
            id: id.into(),
        }
    }

    fn identity(scheme: &str, id: &str) -> ClientIdentity {
        ClientIdentity {
            scheme: scheme.into(),
            id: id.into(),
        }
    }

    #[test]
    fn an_address_range_matches_only_addresses_of_its_own_family() {
        let list = [entry(1, "ip", "10.1.0.0/16")];
        assert!(permits(&list, Permission::Read, &[identity("ip", "10.1.2.3")]));
        assert!(!permits(&list, Permission::Read, &[identity("ip", "10.2.2.3")]));
        assert!(!permits(&list, Permission::Write, &[identity("ip", "10.1.2.3")]));
        assert!(!permits(&list, Permission::Read, &[identity("ip", "::1")]));
        assert!(permits(
            &[entry(1, "ip", "0.0.0.0/0")],
            Permission::Read,
            &[identity("ip", "10.1.2.3")]
        ));
        assert!(permits(
            &[entry(1, "ip", "::1")],
            Permission::Read,
            &[identity("ip", "::1")]
        ));
    }

    #[test]
    fn auth_is_replaced_by_the_authenticated_identities() {
        let identities = [identity("ip", "127.0.0.1"), identity("digest", "bob:x=")];
        assert_eq!(
            normalize(&[entry(31, "auth", "ignored")], &identities),
            Ok(vec![entry(31, "digest", "bob:x=")])
        );
        assert_eq!(
            normalize(&[entry(31, "auth", "")], &identities[..1]),
            Err(RejectionReason::InvalidAcl)
        );
    }

    #[test]
    fn lists_are_deduplicated_and_validated() {
        assert_eq!(normalize(&[], &[]), Err(RejectionReason::InvalidAcl));
        assert_eq!(
            normalize(&[AclEntry::open(), AclEntry::open()], &[]),
            Ok(vec![AclEntry::open()])
        );
        for bad in [
            ("world", "somewhere"),
            ("unknown", "x"),
            ("digest", "a"),
            ("digest", "a:b:c"),
            ("ip", "1.2.3"),
            ("ip", "1.2.3.4/33"),
        ] {
            assert_eq!(
                normalize(&[entry(31, bad.0, bad.1)], &[]),
                Err(RejectionReason::InvalidAcl),
                "{bad:?}"
            );
        }
    }

    #[test]
    fn super_has_all_permissions() {
        assert!(permits(
            &[entry(1, "digest", "a:b")],
            Permission::Admin,
            &[identity("super", "")]
        ));
    }

    /// The state itself does not limit the size of a list. With quadratic work, this test takes hours.
    #[test]
    fn a_huge_list_is_normalized_and_keeps_its_order() {
        let identities: Vec<_> = (0..50).map(|user| identity("digest", &format!("u{user}:x"))).collect();
        let requested: Vec<_> = (0..10_000).chain(0..10).map(|bits| entry(bits, "auth", "")).collect();
        let list = normalize(&requested, &identities).expect("a valid list");
        assert_eq!(list.len(), 500_000);
        assert_eq!(list[51], entry(1, "digest", "u1:x"));
    }
}
