//! Explains a permission decision, for `orana auth can-i`.

use std::sync::Arc;

use orana_access::{AccountKind, Caller, Role, RoleBinding};
use orana_api::accounts::{BindingDecision, BindingEffect, CheckPermission, Permission, PermissionDecision};
use orana_catalog::{ConfigId, DEFAULT_GROUP, Service, ServiceId, View};
use orana_core::{NamespaceId, PUBLIC_NAMESPACE};
use orana_kernel::lookup::ServiceRef;
use orana_transport::{ApiError, ApiResult, parse_namespace};

use crate::bindings::{describe_binding, describe_role};
use crate::{Accounts, stored_account};

fn needed_role(permission: Permission) -> Role {
    match permission {
        Permission::Read => Role::Viewer,
        Permission::ReadSecrets => Role::Reader,
        Permission::Write => Role::Client,
        Permission::Drain | Permission::Operate => Role::Operator,
        Permission::Administer => Role::Admin,
    }
}

/// What a request asks about.
enum Resource {
    /// Its applications' accounts have permissions, too.
    Service(Arc<Service>),
    /// With the services whose rule it can be.
    Config(ConfigId, Vec<Arc<Service>>),
    Path(NamespaceId, String),
}

impl Resource {
    /// Whether the caller may read it, and whether it may change it.
    fn access(&self, caller: &Caller) -> (bool, bool) {
        match self {
            Resource::Service(service) => (service.is_visible(caller), service.is_writable(caller)),
            Resource::Config(id, services) => (id.is_visible(services, caller), id.is_writable(services, caller)),
            Resource::Path(namespace, path) => (caller.sees(namespace, path), caller.may_write(namespace, path)),
        }
    }
}

fn find_resource(view: &View, request: &CheckPermission) -> ApiResult<Resource> {
    let namespace = parse_namespace("in", request.namespace.as_deref().unwrap_or(PUBLIC_NAMESPACE))?;
    let group = request.group.as_deref().unwrap_or(DEFAULT_GROUP);
    let Some(resource) = &request.resource else {
        return Ok(Resource::Path(namespace, "/".to_owned()));
    };
    match resource.split_once(':') {
        Some(("service", name)) => {
            let found = ServiceRef::new(name, &Some(namespace.clone()), &request.group)
                .find_all(view)
                .pop();
            let path = ServiceId::new(&namespace, group, name).directory().path.to_string();
            Ok(found.map_or(Resource::Path(namespace, path), Resource::Service))
        }
        Some(("config", data_id)) => {
            let id = ConfigId::new(&namespace, group, data_id)?;
            let services = view.named_by_rule(&id);
            Ok(Resource::Config(id, services))
        }
        Some(("path", path)) if path.starts_with('/') => Ok(Resource::Path(namespace, path.to_owned())),
        _ => Err(ApiError::field(
            "resource",
            "expected `service:NAME`, `config:DATA_ID` or `path:/PATH`",
        )),
    }
}

/// Asks the checks that real requests use, as if `subject` had only this binding.
fn effect_of(subject: &Caller, binding: &RoleBinding, permission: Permission, resource: &Resource) -> BindingEffect {
    let role = match (permission, binding.role) {
        (Permission::Drain, Role::Drainer) => Role::Drainer,
        _ => needed_role(permission),
    };
    if binding.role < role {
        return BindingEffect::RoleTooLow;
    }
    let caller = subject.with_only(binding).acting_as(role);
    let only_reads = matches!(permission, Permission::Read | Permission::ReadSecrets);
    let (may_read, may_write) = resource.access(&caller);
    match (may_read, only_reads || may_write) {
        (true, true) => BindingEffect::Allows,
        (true, false) => BindingEffect::ReadOnly,
        (false, _) => BindingEffect::OutOfScope,
    }
}

impl Accounts {
    /// Explains whether the caller, or another account, has a permission for a resource.
    pub async fn check_permission(
        self: &Arc<Self>,
        caller: &Caller,
        request: CheckPermission,
    ) -> ApiResult<PermissionDecision> {
        let other = match (&request.user, &request.service_account) {
            (None, None) => None,
            (Some(name), None) => Some((AccountKind::of_user(name), name)),
            (None, Some(name)) => Some((AccountKind::Service, name)),
            (Some(_), Some(_)) => return Err(ApiError::field("user", "use either this or `service_account`")),
        };
        let subject = match other {
            Some((kind, name)) => {
                let administrator = caller.assume(Role::Admin, "check permissions", name)?;
                administrator.impersonate(stored_account(&self.access.directory(&administrator)?, kind, name)?)?
            }
            None => caller.clone(),
        };
        let resource = find_resource(&self.kernel.view(&subject.acting_as(Role::Drainer)).await?, &request)?;
        let decide = |binding| BindingDecision {
            binding: describe_binding(binding),
            effect: effect_of(&subject, binding, request.permission, &resource),
        };
        let bindings: Vec<BindingDecision> = subject.bindings().iter().map(decide).collect();
        Ok(PermissionDecision {
            allowed: bindings.iter().any(|decision| decision.effect == BindingEffect::Allows),
            needed_role: describe_role(needed_role(request.permission)),
            bindings,
        })
    }
}
