//! The role bindings of the groups of identity providers.

use std::sync::Arc;

use orana_access::{AccountDirectory, AccountKind, Caller, Group, normalize_group};
use orana_api::message;
use orana_api::sso::{AddGroup, ChangeGroup, ListGroups, RemoveGroup, UserGroup, UserGroupList};
use orana_core::audit::{AuditEvent, AuditedAccount};
use orana_kernel::search_words::SearchWords;
use orana_state::RecordWrite;
use orana_state::audit::AuditNote;
use orana_transport::{ApiError, ApiResult};

use crate::bindings::{BindingChange, describe_bindings};
use crate::{Accounts, audited};

fn describe_group(group: &Group) -> UserGroup {
    UserGroup {
        name: group.name.clone(),
        bindings: describe_bindings(&group.bindings),
        warnings: Vec::new(),
    }
}

fn parse_group_name(name: &str) -> ApiResult<String> {
    normalize_group(name).ok_or_else(|| {
        let reason = message!(
            InvalidGroupName,
            "expected `oidc:NAME` or `ldap:DN`, in at most 512 bytes"
        );
        ApiError::invalid("name", reason)
    })
}

impl Accounts {
    /// Lists the groups that have role bindings.
    pub async fn list_groups(self: &Arc<Self>, caller: &Caller, request: ListGroups) -> ApiResult<UserGroupList> {
        let words = SearchWords::new(request.q.as_deref());
        let mut groups = self.access.directory(caller)?.groups();
        groups.retain(|group| words.occur_in(&group.name));
        let selected = self.kernel.pages(&request).describing(&groups, describe_group)?;
        Ok(UserGroupList {
            page: selected.page,
            groups: selected.rows,
        })
    }

    /// Gives role bindings to a group.
    pub async fn add_group(self: &Arc<Self>, caller: &Caller, request: AddGroup) -> ApiResult<UserGroup> {
        let mut group = Group::new(parse_group_name(&request.name)?);
        BindingChange::new(request.role, request.scopes, request.bindings)?
            .apply_to(&mut group.bindings, AccountKind::External)?;
        let warnings = self.scope_warnings(caller, &group.bindings).await?;
        let stored = self
            .store_group(caller, AuditEvent::GroupAdded, request.reason, &group, group.save())
            .await?;
        Ok(UserGroup { warnings, ..stored })
    }

    /// Changes the role bindings of a group.
    pub async fn change_group(self: &Arc<Self>, caller: &Caller, request: ChangeGroup) -> ApiResult<UserGroup> {
        let mut group = stored_group(&self.access.directory(caller)?, &request.name)?;
        BindingChange::new(request.role, request.scopes, request.bindings)?
            .apply_to(&mut group.bindings, AccountKind::External)?;
        let warnings = self.scope_warnings(caller, &group.bindings).await?;
        let stored = self
            .store_group(caller, AuditEvent::GroupUpdated, request.reason, &group, group.save())
            .await?;
        Ok(UserGroup { warnings, ..stored })
    }

    /// Removes the role bindings of a group.
    pub async fn remove_group(self: &Arc<Self>, caller: &Caller, request: RemoveGroup) -> ApiResult<UserGroup> {
        let group = stored_group(&self.access.directory(caller)?, &request.name)?;
        self.store_group(caller, AuditEvent::GroupRemoved, request.reason, &group, group.remove())
            .await
    }

    async fn store_group(
        &self,
        caller: &Caller,
        event: fn(AuditedAccount) -> AuditEvent,
        reason: Option<String>,
        group: &Group,
        write: RecordWrite,
    ) -> ApiResult<UserGroup> {
        self.check_accounts_enabled()?;
        let note = AuditNote::new(event(audited(&group.name, &group.bindings)), reason.as_deref());
        self.commit_account_change(caller, note, &group.name, vec![write])
            .await?;
        Ok(describe_group(group))
    }
}

fn stored_group(directory: &AccountDirectory, name: &str) -> ApiResult<Group> {
    let name = parse_group_name(name)?;
    let group = directory.group(&name)?;
    group.ok_or_else(|| ApiError::not_found(message!(UnknownGroup, "there is no group `{name}`", name = name)))
}
