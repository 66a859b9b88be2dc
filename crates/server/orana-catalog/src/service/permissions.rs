//! The right to lay settings over a service or its instances. They are no nodes, so the state checks no ACL
//! for them.

use orana_access::{AccessDenied, Caller, Role};
use orana_state::{Permission, ServiceDirectory};

use crate::{Catalog, CatalogError};

/// A setting can add an instance to the lists or take it out, as the creation and the removal of its node do.
const NEEDED: [Permission; 3] = [Permission::Read, Permission::Create, Permission::Delete];

impl Catalog {
    /// Checks the role, the grants, and the ACL of the directory. A rejection is audited with `action`.
    ///
    /// # Errors
    /// [`CatalogError::Denied`].
    pub fn check_right_to_settings(
        &self,
        caller: &Caller,
        directory: &ServiceDirectory,
        action: &str,
    ) -> Result<(), CatalogError> {
        caller.require(Role::Client, action, &directory.path)?;
        caller.check_path(&directory.namespace, &directory.path)?;
        if !directory.namespace.is_public() || caller.overrides_acls() {
            return Ok(());
        }
        let is_open = self.member.read(|state| {
            let node = state.node(&directory.path);
            node.is_none_or(|node| NEEDED.into_iter().all(|permission| node.permits(permission, &[])))
        });
        if is_open {
            return Ok(());
        }
        let denial = AccessDenied::Forbidden(CatalogError::Protected(directory.path.to_string()).to_string());
        Err(caller.reject(action, &directory.path, denial).into())
    }
}
