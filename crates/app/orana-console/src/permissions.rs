//! Decides which actions a page offers. This only spares the user a rejection; the API checks each request.

use orana_access::AccessScopes;
use orana_api::accounts::{CheckPermission, Permission, Role, RoleBinding};
use orana_api::service_id::ServiceIdParts;
use orana_core::NamespaceId;

use crate::request::PageRequest;

/// Whether a binding allows changes that concern the whole server, such as those of namespaces.
fn operates_everywhere(bindings: &[RoleBinding]) -> bool {
    let mut operators = bindings.iter().filter(|binding| binding.role >= Role::Operator);
    operators.any(|binding| binding.scopes.is_empty())
}

/// Whether a binding allows reading unmasked content in the namespace.
fn reads_secrets_in(bindings: &[RoleBinding], namespace: &str) -> bool {
    let mut readers = bindings.iter().filter(|binding| binding.role >= Role::Reader);
    readers.any(|binding| AccessScopes::parse(&binding.scopes).is_ok_and(|scopes| scopes.include_namespace(namespace)))
}

/// Asks whether the user may change the service, application or configuration that a path shows. `None` for other pages.
fn subject_check(segments: &[&str], namespace: &str) -> Option<CheckPermission> {
    let (resource, group) = match *segments {
        ["instances", "new"] => return None,
        ["services" | "instances", id, ..] => {
            let id = ServiceIdParts::of(id);
            (format!("service:{}", id.name), id.group)
        }
        ["applications", name, ..] => (format!("service:{name}"), None),
        ["configs", _, group, data_id, ..] => (format!("config:{data_id}"), Some(group)),
        _ => return None,
    };
    Some(CheckPermission {
        permission: Permission::Operate,
        resource: Some(resource),
        namespace: Some(NamespaceId::from_stored(namespace)),
        group: group.map(str::to_owned),
        ..CheckPermission::default()
    })
}

impl PageRequest {
    /// Whether the user may change something in the namespace, but not what this page shows.
    pub(crate) async fn check_subject_is_read_only(&self) -> bool {
        if !self.may_operate_in(&self.namespace) || self.may_operate_everywhere() {
            return false;
        }
        let segments = crate::pages::segments(self).unwrap_or_default();
        let segments: Vec<&str> = segments.iter().map(String::as_str).collect();
        let Some(check) = subject_check(&segments, &self.namespace) else {
            return false;
        };
        !self.call_quietly(&check).await.is_ok_and(|decision| decision.allowed)
    }

    /// Whether the user may make changes that concern the whole server.
    pub(crate) fn may_operate_everywhere(&self) -> bool {
        operates_everywhere(&self.session.bindings)
    }

    /// Whether the user may export and clone the configurations of this page's namespace.
    pub(crate) fn may_copy(&self) -> bool {
        self.may_copy_from(&self.namespace)
    }

    /// An export or a clone reveals secrets, so the role `viewer` in its source is not enough.
    pub(crate) fn may_copy_from(&self, namespace: &str) -> bool {
        self.is_operator() && reads_secrets_in(&self.session.bindings, namespace)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_bindings_with_the_needed_role_count() {
        for (text, everywhere, reads_prod) in [
            ("admin", true, true),
            ("operator viewer=namespace:prod", true, true),
            ("viewer operator=namespace:test", false, false),
            ("operator=namespace:test reader=namespace:prod", false, true),
            ("operator=namespace:test,read:namespace:prod", false, true),
        ] {
            let bindings = Vec::from_iter(text.split(' ').map(|binding| binding.parse().unwrap()));
            assert_eq!(operates_everywhere(&bindings), everywhere, "{text}");
            assert_eq!(reads_secrets_in(&bindings, "prod"), reads_prod, "{text}");
        }
    }
}
