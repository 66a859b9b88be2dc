//! The stored accounts and groups, as an administrator may read them.

use orana_core::Timestamp;
use orana_state::{CorruptRecord, RecordWrite, State};

use crate::{
    AccessControl, AccessDenied, Account, AccountKind, Caller, Credential, Group, Identity, Role, RoleBinding,
    SessionToken,
};

/// All accounts and groups at one moment. It keeps a copy of the state, so drop it after the request.
pub struct AccountDirectory(State);

impl AccessControl {
    /// Opens the accounts of all users.
    ///
    /// # Errors
    /// If the caller is not an administrator.
    pub fn directory(&self, caller: &Caller) -> Result<AccountDirectory, AccessDenied> {
        caller.require(Role::Admin, "read", "accounts")?;
        Ok(AccountDirectory(self.member.clone_state()))
    }

    /// The write that ends a session of this account.
    ///
    /// # Errors
    /// If the account's closed sessions cannot be read.
    pub fn end_session(&self, token: &SessionToken, account: &Account) -> Result<RecordWrite, CorruptRecord> {
        self.member.read(|state| token.end(account, state))
    }
}

impl AccountDirectory {
    /// All accounts of one kind, sorted by name.
    pub fn accounts(&self, kind: AccountKind) -> Vec<Account> {
        Account::all(&self.0, kind)
    }

    /// One account.
    pub fn account(&self, kind: AccountKind, name: &str) -> Option<Account> {
        Account::read(&self.0, kind, name)
    }

    /// The account that a login with this identity would get.
    pub fn account_of_identity(&self, identity: &Identity) -> Account {
        Account::of_identity(&self.0, identity)
    }

    /// The writes that delete an account.
    pub fn removal(&self, account: &Account) -> Vec<RecordWrite> {
        account.remove(&self.0)
    }

    /// When a token was last used.
    pub fn used_at(&self, token: &Credential) -> Option<Timestamp> {
        token.used_at(&self.0)
    }

    /// The write that deletes the record of a token's last use, if there is one.
    pub fn forget_use(&self, token: &Credential) -> Option<RecordWrite> {
        token.forget_use(&self.0)
    }

    /// All groups.
    pub fn groups(&self) -> Vec<Group> {
        Group::all(&self.0)
    }

    /// One group.
    ///
    /// # Errors
    /// If its record cannot be read.
    pub fn group(&self, name: &str) -> Result<Option<Group>, CorruptRecord> {
        Group::read(&self.0, name)
    }

    /// The role bindings that a user gets from these groups.
    pub fn combined_bindings(&self, groups: &[String]) -> Vec<RoleBinding> {
        Group::combined_bindings(&self.0, groups)
    }
}
