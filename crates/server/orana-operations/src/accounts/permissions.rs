//! Explains a permission decision, for `orana auth can-i`.

use std::sync::Arc;

use orana_access::{AccountKind, Caller, Role, RoleBinding};
use orana_api::accounts::{BindingDecision, BindingEffect, CheckPermission, Permission, PermissionDecision};
use orana_api::services::DEFAULT_NAMESPACE;
use orana_catalog::{ConfigId, DEFAULT_GROUP, ServiceId};
use orana_core::NamespaceId;

use super::bindings::{describe_binding, describe_role};
use crate::inventory::parse_namespace;
use crate::{OperationError, OperationResult, Operations};

fn needed_role(permission: Permission) -> Role {
    match permission {
        Permission::Read => Role::Viewer,
        Permission::ReadSecrets => Role::Reader,
        Permission::Write => Role::Client,
        Permission::Drain | Permission::Operate => Role::Operator,
        Permission::Administer => Role::Admin,
    }
}

/// The path by which scopes know the resource of a request.
fn resource_path(request: &CheckPermission, namespace: &NamespaceId) -> OperationResult<String> {
    let group = request.group.as_deref().unwrap_or(DEFAULT_GROUP);
    let Some(resource) = &request.resource else {
        return Ok("/".to_owned());
    };
    match resource.split_once(':') {
        Some(("service", name)) => Ok(ServiceId::new(namespace, group, name).directory().path.to_string()),
        Some(("config", data_id)) => Ok(ConfigId::new(namespace, group, data_id)?.path()),
        Some(("path", path)) if path.starts_with('/') => Ok(path.to_owned()),
        _ => Err(OperationError::field(
            "resource",
            "expected `service:NAME`, `config:DATA_ID` or `path:/PATH`",
        )),
    }
}

/// Asks the checks that real requests use, as if `subject` had only this binding.
fn effect_of(
    subject: &Caller,
    binding: &RoleBinding,
    permission: Permission,
    namespace: &str,
    path: &str,
) -> BindingEffect {
    let role = match (permission, binding.role) {
        (Permission::Drain, Role::Drainer) => Role::Drainer,
        _ => needed_role(permission),
    };
    if binding.role < role {
        return BindingEffect::RoleTooLow;
    }
    let caller = subject.with_only(binding).acting_as(role);
    let only_reads = matches!(permission, Permission::Read | Permission::ReadSecrets);
    match (
        caller.sees(namespace, path),
        only_reads || caller.may_write(namespace, path),
    ) {
        (true, true) => BindingEffect::Allows,
        (true, false) => BindingEffect::ReadOnly,
        (false, _) => BindingEffect::OutOfScope,
    }
}

impl Operations {
    /// Explains whether the caller, or another account, has a permission for a resource.
    pub async fn check_permission(
        self: &Arc<Self>,
        caller: &Caller,
        request: CheckPermission,
    ) -> OperationResult<PermissionDecision> {
        let other = match (&request.user, &request.service_account) {
            (None, None) => None,
            (Some(name), None) => Some((AccountKind::User, name)),
            (None, Some(name)) => Some((AccountKind::Service, name)),
            (Some(_), Some(_)) => return Err(OperationError::field("user", "use either this or `service_account`")),
        };
        let subject = match other {
            Some((kind, name)) => {
                let administrator = caller.assume(Role::Admin, "check permissions", name)?;
                administrator.impersonate(self.stored_account(kind, name)?)?
            }
            None => caller.clone(),
        };
        let namespace = parse_namespace("in", request.namespace.as_deref().unwrap_or(DEFAULT_NAMESPACE))?;
        let path = resource_path(&request, &namespace)?;
        let decide = |binding| BindingDecision {
            binding: describe_binding(binding),
            effect: effect_of(&subject, binding, request.permission, &namespace, &path),
        };
        let bindings: Vec<BindingDecision> = subject.bindings().iter().map(decide).collect();
        Ok(PermissionDecision {
            allowed: bindings.iter().any(|decision| decision.effect == BindingEffect::Allows),
            needed_role: describe_role(needed_role(request.permission)),
            bindings,
        })
    }
}
