//! Service accounts, and the rotation of their tokens.

use std::sync::Arc;

use orana_access::{Account, AccountDirectory, AccountKind, Caller, Credential};
use orana_api::accounts::{
    AddServiceAccount, ChangeServiceAccount, ListServiceAccounts, NewToken, RemoveServiceAccount, RevokeToken,
    RotateToken, ServiceAccount, ServiceAccountList, Token,
};
use orana_api::{TimeSpan, message};
use orana_core::audit::{AuditEvent, AuditedAccount};
use orana_member::wall_time;
use orana_transport::{ApiError, ApiResult, shorten};

use crate::bindings::{BindingChange, describe_bindings};
use crate::{Accounts, find_accounts, new_account, stored_account};

/// The old and the new token of a rotation.
const MAX_TOKENS: usize = 2;

impl Accounts {
    /// Lists the service accounts.
    pub async fn list_service_accounts(
        self: &Arc<Self>,
        caller: &Caller,
        request: ListServiceAccounts,
    ) -> ApiResult<ServiceAccountList> {
        let directory = self.access.directory(caller)?;
        let accounts = find_accounts(&directory, AccountKind::Service, request.q.as_deref());
        let pages = self.kernel.pages(&request);
        let selected = pages.describing(&accounts, |account| describe_service_account(&directory, account))?;
        Ok(ServiceAccountList {
            page: selected.page,
            service_accounts: selected.rows,
        })
    }

    /// Creates a service account. Only this response has its token.
    pub async fn add_service_account(
        self: &Arc<Self>,
        caller: &Caller,
        request: AddServiceAccount,
    ) -> ApiResult<NewToken> {
        let mut account = new_account(AccountKind::Service, &request.name)?;
        BindingChange::new(request.role, request.scopes, request.bindings)?.apply(&mut account)?;
        let warnings = self.scope_warnings(caller, &account.bindings).await?;
        let event = AuditEvent::ServiceAccountAdded;
        let mut created = self
            .add_token(caller, event, request.reason, account, request.duration)
            .await?;
        created.account.warnings = warnings;
        Ok(created)
    }

    /// Changes the permissions of a service account.
    pub async fn change_service_account(
        self: &Arc<Self>,
        caller: &Caller,
        request: ChangeServiceAccount,
    ) -> ApiResult<ServiceAccount> {
        let mut account = stored_account(&self.access.directory(caller)?, AccountKind::Service, &request.name)?;
        BindingChange::new(request.role, request.scopes, request.bindings)?.apply(&mut account)?;
        let warnings = self.scope_warnings(caller, &account.bindings).await?;
        let event = AuditEvent::ServiceAccountUpdated;
        self.store_account(caller, event, request.reason, &account, vec![account.save()])
            .await?;
        Ok(ServiceAccount {
            warnings,
            ..describe_service_account(&self.access.directory(caller)?, &account)
        })
    }

    /// Generates a second token. Only this response has it.
    pub async fn rotate_token(self: &Arc<Self>, caller: &Caller, request: RotateToken) -> ApiResult<NewToken> {
        let account = stored_account(&self.access.directory(caller)?, AccountKind::Service, &request.name)?;
        if account.credentials.len() >= MAX_TOKENS {
            return Err(ApiError::conflict(message!(
                TwoTokens,
                "`{name}` already has two tokens; revoke the one that is no longer used first",
                name = account.name
            )));
        }
        self.add_token(
            caller,
            AuditEvent::TokenAdded,
            request.reason,
            account,
            request.duration,
        )
        .await
    }

    /// Revokes one of two tokens.
    pub async fn revoke_token(self: &Arc<Self>, caller: &Caller, request: RevokeToken) -> ApiResult<ServiceAccount> {
        let mut account = stored_account(&self.access.directory(caller)?, AccountKind::Service, &request.name)?;
        let Some(position) = account.credentials.iter().position(|token| token.id() == request.id) else {
            let reason = format!("`{}` has no token `{}`", account.name, shorten(&request.id));
            return Err(ApiError::not_found(reason));
        };
        let revoked = account.credentials.remove(position);
        if account.credentials.is_empty() {
            return Err(ApiError::conflict(message!(
                LastToken,
                "this is the only token of `{name}`; rotate it first, or delete the service account",
                name = account.name
            )));
        }
        let mut writes = vec![account.save()];
        writes.extend(self.access.directory(caller)?.forget_use(&revoked));
        self.store_account(caller, AuditEvent::TokenRemoved, request.reason, &account, writes)
            .await?;
        Ok(describe_service_account(&self.access.directory(caller)?, &account))
    }

    /// Deletes a service account with its tokens.
    pub async fn remove_service_account(
        self: &Arc<Self>,
        caller: &Caller,
        request: RemoveServiceAccount,
    ) -> ApiResult<ServiceAccount> {
        let account = stored_account(&self.access.directory(caller)?, AccountKind::Service, &request.name)?;
        let described = describe_service_account(&self.access.directory(caller)?, &account);
        let removals = self.access.directory(caller)?.removal(&account);
        self.store_account(
            caller,
            AuditEvent::ServiceAccountRemoved,
            request.reason,
            &account,
            removals,
        )
        .await?;
        Ok(described)
    }

    async fn add_token(
        &self,
        caller: &Caller,
        event: fn(AuditedAccount) -> AuditEvent,
        reason: Option<String>,
        mut account: Account,
        lifetime: Option<TimeSpan>,
    ) -> ApiResult<NewToken> {
        let token = account.add_token(lifetime.map(|TimeSpan(lifetime)| lifetime), wall_time());
        let token = token.map_err(ApiError::internal)?;
        self.store_account(caller, event, reason, &account, vec![account.save()])
            .await?;
        Ok(NewToken {
            account: describe_service_account(&self.access.directory(caller)?, &account),
            token: token.into(),
        })
    }
}

fn describe_service_account(directory: &AccountDirectory, account: &Account) -> ServiceAccount {
    let describe = |token: &Credential| Token {
        id: token.id(),
        created_at: token.created_at,
        expires_at: token.expires_at,
        used_at: directory.used_at(token),
    };
    ServiceAccount {
        name: account.name.clone(),
        bindings: describe_bindings(&account.bindings),
        tokens: account.credentials.iter().map(describe).collect(),
        warnings: Vec::new(),
    }
}
