//! Reads configs through a caller's view, and plans writes with that caller's permissions.

use std::sync::Arc;

use orana_access::{Account, Caller};
use orana_core::Revision;
use orana_state::State;
use orana_state::audit::AuditEntry;

use super::View;
use super::audit::configs_of;
use crate::catalog::Author;
use crate::config::{
    Access, CanaryChange, CanaryRelease, Config, ConfigId, ConfigPlan, ConfigWrite, HistoryEntry, check_permissions,
};
use crate::error::CatalogError;
use crate::namespace::Namespace;
use crate::service::Service;

impl View {
    /// The services that the key of a rule can name. They are enough for [`ConfigId::is_visible`].
    pub fn named_by_rule(&self, rule: &ConfigId) -> Vec<Arc<Service>> {
        let mut services = self.table.named_by_rule(rule);
        services.retain(|service| self.shows(service));
        services
    }

    /// Whether the caller's scopes include the config, or the service whose rule it is. Nothing is audited.
    pub fn shows_config(&self, id: &ConfigId) -> bool {
        self.records.shows_config(id)
    }

    /// The configs of one namespace, as in [`ConfigId::all`].
    pub fn config_ids(&self, namespace: &str) -> Vec<ConfigId> {
        let mut ids = ConfigId::all(self.state(), Some(namespace));
        ids.retain(|id| self.shows_config(id));
        ids
    }

    /// Checks the scopes and ACLs of a config, as [`check_permissions`] does.
    ///
    /// # Errors
    /// [`CatalogError::Denied`]. The rejection is audited.
    pub fn check_config(&self, caller: &Caller, id: &ConfigId, access: Access) -> Result<(), CatalogError> {
        check_permissions(self.state(), &self.named_by_rule(id), caller, id, access)
    }

    /// Reads a config, which need not exist.
    ///
    /// # Errors
    /// [`CatalogError::Denied`] if it is outside the caller's scopes, or the error of [`Config::read`].
    pub fn config(&self, id: &ConfigId) -> Result<Config, CatalogError> {
        Ok(Config::read(self.state_for(id)?, id)?)
    }

    /// The versions of a config, as in [`crate::history`].
    ///
    /// # Errors
    /// As for [`View::config`].
    pub fn history(&self, id: &ConfigId) -> Result<Vec<HistoryEntry>, CatalogError> {
        Ok(crate::history(self.state_for(id)?, id)?)
    }

    /// The changes to a config's canary releases, as in [`crate::canary_history`].
    ///
    /// # Errors
    /// As for [`View::config`].
    pub fn canary_history(&self, id: &ConfigId) -> Result<Vec<CanaryChange>, CatalogError> {
        Ok(crate::canary_history(self.state_for(id)?, id)?)
    }

    /// Whether both the scopes and the config's ACL let the caller read its content. Nothing is audited.
    pub fn shows_content(&self, caller: &Caller, id: &ConfigId) -> bool {
        self.shows_config(id) && (caller.overrides_acls() || !id.is_protected(self.state()))
    }

    fn state_for(&self, id: &ConfigId) -> Result<&State, CatalogError> {
        match self.records.viewer() {
            Some(caller) if !self.shows_config(id) => Err(caller.reject_resource(&id.namespace, &id.path()).into()),
            _ => Ok(self.state()),
        }
    }

    /// The configs of all namespaces, as in [`ConfigId::all`].
    pub fn all_config_ids(&self) -> Vec<ConfigId> {
        self.shown(ConfigId::all(self.state(), None))
    }

    /// The configs of one namespace, as in [`ConfigId::all_in_use`].
    pub fn configs_in_use(&self, namespace: &str) -> Vec<ConfigId> {
        self.shown(ConfigId::all_in_use(self.state(), Some(namespace)))
    }

    /// The configs that have a canary release, in one namespace or in all.
    pub fn configs_with_canary_release(&self, namespace: Option<&str>) -> Vec<ConfigId> {
        self.shown(ConfigId::with_canary_release(self.state(), namespace))
    }

    fn shown(&self, ids: impl IntoIterator<Item = ConfigId>) -> Vec<ConfigId> {
        ids.into_iter().filter(|id| self.shows_config(id)).collect()
    }

    /// The newest entry of a config's history, as in [`crate::latest_change`].
    ///
    /// # Errors
    /// As for [`View::config`].
    pub fn latest_change(&self, id: &ConfigId) -> Result<Option<HistoryEntry>, CatalogError> {
        Ok(crate::latest_change(self.state_for(id)?, id)?)
    }

    /// The number of a config's newest version; `None` if it has no history that the caller may see.
    pub fn latest_version(&self, id: &ConfigId) -> Option<u64> {
        let state = self.state_for(id).ok()?;
        state
            .versions(&id.history_path(state))
            .next()
            .map(|newest| newest.number)
    }

    /// The audit log entry of the command that last changed a canary release of this view.
    pub fn entry_of_release(&self, release: &CanaryRelease) -> Option<AuditEntry> {
        self.state().audit_entry(release.changed)
    }

    /// The audit log entry with this revision, if the caller may read all configs that its change wrote.
    ///
    /// # Errors
    /// [`CatalogError::Denied`]. The caller has named only a number, so the error names no config outside its scopes.
    pub fn change(&self, revision: Revision) -> Result<Option<AuditEntry>, CatalogError> {
        let entry = self.state().audit_entry(revision);
        let (Some(entry), Some(caller)) = (&entry, &self.records.reader) else {
            return Ok(entry);
        };
        if entry.configs.is_empty() && !self.records.shows_entry(entry) {
            return Ok(None);
        }
        for config in configs_of(entry) {
            if !self.shows_config(&config) {
                return Err(caller.reject_foreign(&format!("change {revision}")).into());
            }
            self.check_config(caller, &config, Access::Read)?;
        }
        Ok(Some(entry.clone()))
    }

    /// Adds a write to `plan`, if the caller of this view may make it.
    ///
    /// # Errors
    /// As for [`ConfigPlan::add`].
    pub fn plan_write(&self, plan: &mut ConfigPlan, write: &ConfigWrite) -> Result<(), CatalogError> {
        let author = self.records.reader.as_ref().map_or(Author::Server, Author::Client);
        plan.add(self.state(), &self.named_by_rule(&write.id), author, write)
    }

    /// Whether the namespace was created, or is the default one. Other namespaces exist only while clients use them.
    pub fn is_permanent_namespace(&self, id: &str) -> bool {
        Namespace::is_permanent(self.state(), id)
    }

    /// Whether the named account may write at this place. An anonymous client (`None`) may, because its port is open.
    pub fn account_may_write(&self, account: Option<&str>, namespace: &str, path: &str) -> bool {
        let may_write = |account: Account| account.may_write(namespace, path);
        account.is_none_or(|name| Account::named(self.state(), name).is_some_and(may_write))
    }

    /// Whether the scopes of the named account name this application.
    pub fn account_is_assigned(&self, account: &str, namespace: &str, application: &str) -> bool {
        Account::named(self.state(), account).is_some_and(|account| account.is_assigned(namespace, application))
    }
}
