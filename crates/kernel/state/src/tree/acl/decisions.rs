//! Remembers what the ACLs have said to one client during one request. A `multi` can name one node tens of
//! thousands of times, and each check of a long list costs as much as a hundred operations.

use std::collections::HashMap;

use ahash::RandomState;

use super::{AclId, AclTable, ClientIdentity, Permission, permits};

/// Valid for one set of identities, and as long as no list is removed from the state.
#[derive(Clone, Debug, Default)]
pub struct AclDecisions(HashMap<(AclId, i32), bool, RandomState>);

impl AclDecisions {
    pub(crate) fn permits(
        &mut self,
        table: &AclTable,
        acl: AclId,
        wanted: Permission,
        identities: &[ClientIdentity],
    ) -> bool {
        let check = || permits(table.get(acl), wanted, identities);
        acl == AclTable::OPEN || *self.0.entry((acl, wanted as i32)).or_insert_with(check)
    }

    pub(crate) fn clear(&mut self) {
        if !self.0.is_empty() {
            *self = AclDecisions::default();
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::AclEntry;

    #[test]
    fn a_list_is_read_once_for_each_permission() {
        let mut table = AclTable::new();
        let read_only = AclEntry {
            permissions: Permission::Read as i32,
            ..AclEntry::open()
        };
        let acl = table.acquire(vec![read_only]);
        let mut decisions = AclDecisions::default();
        assert!(decisions.permits(&table, acl, Permission::Read, &[]));
        assert!(!decisions.permits(&table, acl, Permission::Write, &[]));
        // An unknown list permits everything, so only the remembered verdict can refuse.
        let empty = AclTable::new();
        assert!(!decisions.permits(&empty, acl, Permission::Write, &[]));
        decisions.clear();
        assert!(decisions.permits(&empty, acl, Permission::Write, &[]));
    }
}
