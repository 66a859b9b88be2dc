//! The permissions for a service that depend on what the tree contains.

use std::collections::BTreeMap;

use orana_access::{AccessDenied, Caller, Role, resources};
use orana_state::registration::PUBLIC_NAMESPACE;
use orana_state::{
    ClientIdentity, NodeRef, Permission, ServiceDirectory, State, is_instance_node, is_service_directory,
};

use crate::{Catalog, CatalogError};

/// A setting can add an instance to the lists or take it out, as the creation and the removal of its node do.
const NEEDED: [Permission; 3] = [Permission::Read, Permission::Create, Permission::Delete];

/// Whether registering in `directory` leaves the other data of ZooKeeper clients alone. That holds if its root, which is
/// a Nacos group, is new, empty or has services, and the directory itself has nothing but instances.
fn belongs_to_registry(state: &State, directory: &str) -> bool {
    let is_instance = |path: &str, node: NodeRef<'_>| {
        let is_ephemeral = node.stat().ephemeral_owner != 0;
        is_instance_node(path, &node.name(), node.data().unwrap_or_default(), is_ephemeral)
    };
    let is_service = |path: &str| {
        state.registrations_changed(PUBLIC_NAMESPACE, path).is_some()
            || (is_service_directory(path) && state.node(path).is_some())
            || state
                .node(path)
                .is_some_and(|node| node.children().any(|child| is_instance(path, child)))
    };
    if is_service(directory) {
        return true;
    }
    let root = format!("/{}", directory.split('/').nth(1).unwrap_or_default());
    let mut siblings = state
        .node(&root)
        .into_iter()
        .flat_map(|root| root.children())
        .peekable();
    let is_group = siblings.peek().is_none()
        || siblings.any(|sibling| {
            let path = format!("{root}/{}", sibling.name());
            is_service(&path) || is_service(&format!("{path}/providers")) || is_service(&format!("{path}/consumers"))
        });
    is_group
        && state
            .node(directory)
            .is_none_or(|node| node.children().next().is_none())
}

/// The first of the `existing` directories that is another spelling than one of the `wanted` ones, and in which a client with
/// these identities may not register.
fn first_protected(
    state: &State,
    wanted: &[&str],
    existing: &[ServiceDirectory],
    identities: &[ClientIdentity],
) -> Option<String> {
    let mut others = existing
        .iter()
        .map(|directory| &*directory.path)
        .filter(|other| wanted.iter().any(|path| path != other));
    let is_protected = |other: &&str| {
        state
            .node(other)
            .is_some_and(|node| !node.permits(Permission::Create, identities))
    };
    others.find(is_protected).map(str::to_owned)
}

impl Catalog {
    /// The directory of an application whose name differs from that of one of `directories` only in case, and whose ACL keeps a
    /// client with these identities from registering. Eureka clients get `BANK` and `bank` as one application, so a new
    /// spelling would bypass that ACL.
    pub fn protected_spelling(&self, directories: &[&str], identities: &[ClientIdentity]) -> Option<String> {
        // Each application is looked up once, however many spellings a transaction has.
        let mut applications: BTreeMap<String, Vec<&str>> = BTreeMap::new();
        for directory in directories {
            if let Some(name) = directory.strip_prefix("/services/") {
                applications.entry(name.to_uppercase()).or_default().push(directory);
            }
        }
        applications.iter().find_map(|(name, wanted)| {
            let existing = self.applications_named(name);
            self.member
                .read(|state| first_protected(state, wanted, &existing, identities))
        })
    }

    /// Keeps a client that is [confined to the registry](Caller::is_confined_to_registry) from using a Nacos group to
    /// write into the locks and other nodes of ZooKeeper clients.
    pub(crate) fn check_registry_directory(
        &self,
        caller: &Caller,
        namespace: &str,
        directory: &str,
    ) -> Result<(), AccessDenied> {
        let is_free = !caller.is_confined_to_registry()
            || namespace != PUBLIC_NAMESPACE
            || resources::is_in_default_roots(directory);
        if is_free
            || self
                .member
                .read_instances(|state| belongs_to_registry(state, directory))
        {
            return Ok(());
        }
        Err(caller.reject_resource(namespace, directory))
    }

    /// Checks the permission to change the settings of a service or its instances. They are not nodes, so the state checks
    /// no ACL for them. A rejection is audited with `action`.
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
        self.check_registry_directory(caller, &directory.namespace, &directory.path)?;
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

#[cfg(test)]
mod tests {
    use orana_state::{AclEntry, CommandAction, NodeLifetime, WriteOp};

    use super::*;
    use crate::fixture::Fixture;

    #[test]
    fn a_nacos_group_does_not_reach_the_other_data_of_zookeeper_clients() {
        let mut fixture = Fixture::default();
        for path in [
            "/empty",
            "/locks/orders/lock-1",
            "/pay/a.B/providers",
            "/pay/jobs/job-1",
        ] {
            fixture.create(path, "");
        }
        for (case, directory, expected) in [
            ("a new root", "/new/shop", true),
            ("an empty root", "/empty/shop", true),
            ("a root with services", "/pay/shop", true),
            ("an existing service", "/pay/a.B/providers", true),
            ("other data beside services", "/pay/jobs", false),
            ("a lock", "/locks/orders", false),
            ("a new directory beside locks", "/locks/shop", false),
        ] {
            assert_eq!(belongs_to_registry(&fixture.state, directory), expected, "{case}");
        }
    }

    #[test]
    fn another_spelling_of_an_application_does_not_bypass_its_acl() {
        let mut fixture = Fixture::default();
        fixture.create("/services/shop", "");
        fixture.apply(CommandAction::Write(WriteOp::CreateWithParents {
            path: "/services/bank".into(),
            data: None,
            acl: vec![AclEntry {
                scheme: "digest".into(),
                id: "bank:hash".into(),
                ..AclEntry::open()
            }],
            lifetime: NodeLifetime::Persistent,
            siblings: Vec::new(),
        }));
        for (case, directory, digest, expected) in [
            ("capitals", "/services/BANK", "eve:hash", Some("/services/bank")),
            ("mixed case", "/services/Bank", "eve:hash", Some("/services/bank")),
            ("the ACL admits the client", "/services/BANK", "bank:hash", None),
            ("the same spelling meets the ACL", "/services/bank", "eve:hash", None),
            ("an open application", "/services/SHOP", "eve:hash", None),
        ] {
            let identity = ClientIdentity {
                scheme: "digest".into(),
                id: digest.into(),
            };
            let existing = [ServiceDirectory::public(&directory.to_lowercase())];
            let protected = first_protected(&fixture.state, &[directory], &existing, &[identity]);
            assert_eq!(protected.as_deref(), expected, "{case}");
        }
    }
}
