//! Limits of ACLs and identities. A protocol adapter checks them before it proposes a command, because every
//! member applies the command, and applies it again after each restart.
//!
//! The state itself knows no limits: members with different limits must apply the same log in the same way.

use crate::command::{CommandAction, WriteOp};
use crate::outcome::RejectionReason;
use crate::tree::acl::{AclEntry, ClientIdentity};

/// Maximum number of identities that one connection can prove.
pub const MAX_IDENTITIES: usize = 32;
/// Maximum size of the id of an identity or an entry, in bytes.
pub const MAX_ID_BYTES: usize = 256;
/// Maximum number of entries of one list. An entry `auth` counts once for each identity.
pub const MAX_ENTRIES: usize = 256;
/// Maximum number of entries in all lists of one `multi`. A request of 1 MB cannot spell out more.
pub const MAX_ENTRIES_OF_COMMAND: usize = 65_536;

/// A limit that a client has exceeded.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum AclLimit {
    /// [`MAX_IDENTITIES`]
    #[error("a connection can have at most {MAX_IDENTITIES} identities")]
    Identities,
    /// [`MAX_ID_BYTES`]
    #[error("an identity can have at most {MAX_ID_BYTES} bytes")]
    IdBytes,
    /// [`MAX_ENTRIES`]
    #[error("an ACL can have at most {MAX_ENTRIES} entries; `auth` counts once for each identity")]
    Entries,
    /// [`MAX_ENTRIES_OF_COMMAND`]
    #[error("the ACLs of one request can have at most {MAX_ENTRIES_OF_COMMAND} entries; split the request")]
    EntriesOfCommand,
}

/// Checks the identities that a connection would have after a login.
///
/// # Errors
/// The limit that they exceed.
pub fn check_identities(identities: &[ClientIdentity]) -> Result<(), AclLimit> {
    if count_proved(identities) > MAX_IDENTITIES {
        return Err(AclLimit::Identities);
    }
    if identities.iter().any(|identity| identity.id.len() > MAX_ID_BYTES) {
        return Err(AclLimit::IdBytes);
    }
    Ok(())
}

/// Replaces each write whose ACL exceeds a limit by the rejection "invalid ACL". Returns the first
/// exceeded limit.
pub fn reject_oversized_lists(action: &mut CommandAction, identities: &[ClientIdentity]) -> Option<AclLimit> {
    let writes = match action {
        CommandAction::Write(write) => std::slice::from_mut(write),
        CommandAction::Multi(writes) => writes.as_mut_slice(),
        _ => return None,
    };
    let proved = count_proved(identities);
    let mut entries_of_command = 0;
    let mut first_exceeded = None;
    for write in writes {
        let (WriteOp::Create { acl, .. } | WriteOp::CreateWithParents { acl, .. } | WriteOp::SetAcl { acl, .. }) =
            write
        else {
            continue;
        };
        let entries = count_entries(acl, proved);
        entries_of_command += entries;
        let exceeded = if entries > MAX_ENTRIES {
            AclLimit::Entries
        } else if entries_of_command > MAX_ENTRIES_OF_COMMAND {
            AclLimit::EntriesOfCommand
        } else if acl.iter().any(|entry| entry.id.len() > MAX_ID_BYTES) {
            AclLimit::IdBytes
        } else {
            continue;
        };
        *write = WriteOp::Reject(RejectionReason::InvalidAcl);
        first_exceeded.get_or_insert(exceeded);
    }
    first_exceeded
}

fn count_proved(identities: &[ClientIdentity]) -> usize {
    identities.iter().filter(|identity| identity.is_proved()).count()
}

/// The number of entries after `auth` is replaced by the `proved` identities.
fn count_entries(acl: &[AclEntry], proved: usize) -> usize {
    let count = |entry: &AclEntry| if &*entry.scheme == "auth" { proved.max(1) } else { 1 };
    acl.iter().map(count).sum()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn identities(count: usize, id_bytes: usize) -> Vec<ClientIdentity> {
        let identity = ClientIdentity {
            scheme: "digest".into(),
            id: "u".repeat(id_bytes).into(),
        };
        vec![identity; count]
    }

    fn set_acl(entries: usize, scheme: &str, id_bytes: usize) -> WriteOp {
        let entry = AclEntry {
            permissions: 1,
            scheme: scheme.into(),
            id: "u".repeat(id_bytes).into(),
        };
        WriteOp::SetAcl {
            path: "/a".into(),
            acl: vec![entry; entries],
            version: -1,
        }
    }

    #[test]
    fn the_number_and_the_size_of_identities_are_limited() {
        for (count, id_bytes, expected) in [
            (32, 256, Ok(())),
            (33, 1, Err(AclLimit::Identities)),
            (1, 257, Err(AclLimit::IdBytes)),
        ] {
            assert_eq!(check_identities(&identities(count, id_bytes)), expected);
        }
    }

    #[test]
    fn a_list_is_measured_with_the_identities_that_replace_auth() {
        for (write, proved, expected) in [
            (set_acl(256, "digest", 256), 32, None),
            (set_acl(257, "digest", 1), 0, Some(AclLimit::Entries)),
            (set_acl(1, "digest", 257), 0, Some(AclLimit::IdBytes)),
            (set_acl(8, "auth", 0), 32, None),
            (set_acl(9, "auth", 0), 32, Some(AclLimit::Entries)),
            (set_acl(257, "auth", 0), 0, Some(AclLimit::Entries)),
        ] {
            let mut action = CommandAction::Write(write.clone());
            assert_eq!(reject_oversized_lists(&mut action, &identities(proved, 1)), expected);
            let proposed = expected.map_or(write, |_| WriteOp::Reject(RejectionReason::InvalidAcl));
            assert_eq!(action, CommandAction::Write(proposed));
        }
    }

    #[test]
    fn the_lists_of_a_multi_are_added_up() {
        for (writes, expected) in [(256, None), (257, Some(AclLimit::EntriesOfCommand))] {
            let mut action = CommandAction::Multi(vec![set_acl(8, "auth", 0); writes]);
            assert_eq!(reject_oversized_lists(&mut action, &identities(32, 1)), expected);
        }
    }
}
