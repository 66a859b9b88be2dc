//! Imports the users of Nacos with their password hashes, and turns their permissions into role bindings. A permission that
//! no scope expresses exactly is reported and left out.

use std::collections::BTreeSet;

use orana_access::{AccessScopes, Account, AccountKind, Role, RoleBinding};
use orana_core::audit::{AuditEvent, AuditedAccount};
use orana_kernel::record_change;
use orana_member::wall_time;
use orana_state::audit::{AuditNote, AuditedChange};
use orana_state::{Area, CommandAction, Record, State};
use serde::{Deserialize, Serialize};

use crate::error::MirrorError;
use crate::leader::{Leader, Subject};
use crate::link::Link;
use crate::nacos_api::{NacosPermission, NacosUser};

const DIRECTORY: &str = "users";
const MAX_NAME_BYTES: usize = 64;

/// What Nacos said about a user when it was last imported. An administrator's later changes stay until that changes.
#[derive(PartialEq, Serialize, Deserialize)]
pub(crate) struct ImportedUser {
    password_hash: String,
    bindings: Vec<RoleBinding>,
}

impl Record for ImportedUser {
    const AREA: Area = Area::Migration;
    const VERSION: u8 = 1;
}

impl ImportedUser {
    /// The writes that forget where the users came from.
    pub(crate) fn removals(state: &State) -> impl Iterator<Item = orana_state::RecordWrite> {
        let names = state.record_names(Area::Migration, &[DIRECTORY]);
        names.map(|name| ImportedUser::delete(&[DIRECTORY, name]))
    }
}

/// The scopes that allow exactly what a resource of Nacos does. Nacos matches it as a regular expression.
fn scopes_of(resource: &str, names_public: bool) -> Option<Vec<String>> {
    let is_plain = |text: &str| {
        text.chars()
            .all(|letter| letter.is_ascii_alphanumeric() || "_-.*".contains(letter))
    };
    let (namespace, rest) = resource.split_once(':')?;
    let (group, name) = rest.split_once(':')?;
    let namespace = match namespace {
        "" if !names_public => "public",
        // These match nothing in this release.
        "" => return None,
        "public" if !names_public => return None,
        namespace => namespace,
    };
    let scope = match (group, name.strip_prefix("config/")) {
        _ if !is_plain(namespace) || !is_plain(group) || group.is_empty() => return None,
        ("*", None) if name == "*" => None,
        // In Orana, the default group includes Dubbo's rules, and these names are directories of it.
        ("DEFAULT_GROUP" | "dubbo" | "services", None) => return None,
        (group, None) if name == "*" && !group.contains('*') => Some(format!("group:{group}")),
        (group, Some(data_id)) if is_plain(data_id) && !data_id.is_empty() => {
            Some(format!("path:/dubbo/config/{group}/{data_id}"))
        }
        _ => return None,
    };
    Some([format!("namespace:{namespace}")].into_iter().chain(scope).collect())
}

/// The role bindings of a user, and the permissions that they leave out. Nobody gets more than the role `client`, because
/// the length of an imported password is unknown.
pub(crate) fn bindings_of(user: &NacosUser, names_public: bool) -> (Vec<RoleBinding>, Vec<&NacosPermission>) {
    if user.is_administrator {
        return (vec![RoleBinding::everywhere(Role::Client)], Vec::new());
    }
    let mut wanted = BTreeSet::new();
    let mut omitted = Vec::new();
    for permission in &user.permissions {
        let may_read = |other: &NacosPermission| other.resource == permission.resource && other.action.contains('r');
        let role = match &*permission.action {
            "r" => Some(Role::Reader),
            // The role `client` also reads.
            _ if permission.action.contains('w') && user.permissions.iter().any(may_read) => Some(Role::Client),
            _ => None,
        };
        match role.zip(scopes_of(&permission.resource, names_public)) {
            Some(binding) => drop(wanted.insert(binding)),
            None => omitted.push(permission),
        }
    }
    // An account has few bindings, so all whole namespaces of a role share one.
    let (whole, parts): (Vec<_>, Vec<_>) = wanted.into_iter().partition(|(_, scopes)| scopes.len() == 1);
    let merged = whole.chunk_by(|one, other| one.0 == other.0).map(|same_role| {
        let scopes = same_role.iter().flat_map(|(_, scopes)| scopes.clone());
        (same_role[0].0, Vec::from_iter(scopes))
    });
    let to_binding = |(role, scopes): (Role, Vec<String>)| {
        AccessScopes::parse(&scopes)
            .ok()
            .map(|scopes| RoleBinding { role, scopes })
    };
    let bindings: Option<Vec<_>> = merged.chain(parts).map(to_binding).collect();
    match bindings.filter(|bindings| RoleBinding::validate(bindings).is_ok()) {
        Some(bindings) => (bindings, omitted),
        None => (Vec::new(), user.permissions.iter().collect()),
    }
}

/// The account for a user of Nacos, or why its clients could not log in. `existing` has the same name.
pub(crate) fn to_account(
    user: &NacosUser,
    bindings: Vec<RoleBinding>,
    existing: Option<Account>,
) -> Result<Account, String> {
    let name = &user.username;
    let is_plain = |byte: u8| byte.is_ascii_alphanumeric() || b"._-@".contains(&byte);
    if name.is_empty() || name.len() > MAX_NAME_BYTES || name.starts_with('.') || !name.bytes().all(is_plain) {
        return Err("Orana allows only letters, digits and `._-@` in a username".to_owned());
    }
    if bindings.is_empty() {
        return Err("Orana can express none of its permissions; grant it whole namespaces in Nacos".to_owned());
    }
    if existing.as_ref().is_some_and(|account| !account.is_imported()) {
        return Err("Orana has another user with this name, which would reject its tokens; delete that one".to_owned());
    }
    let mut account = existing.unwrap_or_else(|| Account::new(AccountKind::User, name));
    account
        .import_password(&user.password_hash, wall_time())
        .map_err(|error| error.to_string())?;
    account.bindings = bindings;
    Ok(account)
}

/// A user without permissions has no clients.
pub(crate) fn is_in_use(user: &NacosUser) -> bool {
    user.is_administrator || !user.permissions.is_empty()
}

impl Leader {
    pub(crate) async fn mirror_users(&self, link: &Link) -> Result<(), MirrorError> {
        if !self
            .system
            .member()
            .read(|state| orana_access::NacosTokenKey::read(state).is_some())
        {
            return Ok(());
        }
        let Some(mut users) = link.api.users().await? else {
            return Ok(());
        };
        users.retain(is_in_use);
        let state = self.system.member().clone_state();
        let mut differences = Vec::new();
        let mut imported = BTreeSet::new();
        for user in &users {
            let name = &*user.username;
            let (bindings, _) = bindings_of(user, link.api.names_public_namespace());
            let existing = Account::read(&state, AccountKind::User, name);
            let is_known = existing.is_some();
            let account = match to_account(user, bindings.clone(), existing) {
                Ok(account) => account,
                Err(reason) => {
                    differences.push((Subject::User(name.to_owned()), reason));
                    continue;
                }
            };
            imported.insert(name);
            let origin = ImportedUser {
                password_hash: user.password_hash.clone(),
                bindings,
            };
            let before = ImportedUser::load(&state, &[DIRECTORY, name])?.map(|stored| stored.value);
            if !is_known || before.as_ref() != Some(&origin) {
                let event = if is_known {
                    AuditEvent::UserUpdated
                } else {
                    AuditEvent::UserAdded
                };
                self.write_user(event, &account, vec![account.save(), origin.put(&[DIRECTORY, name])])
                    .await?;
            }
        }
        for name in state
            .record_names(Area::Migration, &[DIRECTORY])
            .filter(|name| !imported.contains(name))
        {
            let forget = vec![ImportedUser::delete(&[DIRECTORY, name])];
            match Account::read(&state, AccountKind::User, name).filter(Account::is_imported) {
                Some(account) => {
                    let writes = [account.remove(&state), forget].concat();
                    self.write_user(AuditEvent::UserRemoved, &account, writes).await?;
                }
                None => crate::record::write(&self.system, forget).await?,
            }
        }
        // An earlier migration has imported these, maybe from another Nacos, so only an administrator may delete them.
        let is_left_over = |account: &Account| {
            let name = &*account.name;
            let is_followed = state.record(Area::Migration, &[DIRECTORY, name]).is_some();
            account.is_imported() && !is_followed && !users.iter().any(|user| user.username == name)
        };
        for account in Account::all(&state, AccountKind::User).into_iter().filter(is_left_over) {
            let detail = "only Orana has it, from an earlier migration; delete it, or give it a new password";
            differences.push((Subject::User(account.name), detail.to_owned()));
        }
        self.replace_differences(|subject| matches!(subject, Subject::User(_)), differences);
        Ok(())
    }

    async fn write_user(
        &self,
        event: fn(AuditedAccount) -> AuditEvent,
        account: &Account,
        writes: Vec<orana_state::RecordWrite>,
    ) -> Result<(), MirrorError> {
        let subject = AuditedAccount {
            name: account.name.clone(),
            role: account.role().map_or("", Role::name).to_owned(),
            revoked_tokens: Vec::new(),
        };
        let change = AuditedChange {
            note: Some(AuditNote::new(event(subject), Some("mirrored from Nacos"))),
            ..record_change(writes)
        };
        self.system
            .propose(CommandAction::Audited(Box::new(change)))
            .await?
            .result?;
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_permission_becomes_an_equal_binding_or_none() {
        for (permissions, names_public, expected, omitted) in [
            ("rw dev:*:*,rw :*:*", false, "client=namespace:dev+namespace:public", 0),
            ("rw public:*:*", true, "client=namespace:public", 0),
            ("rw public:*:*", false, "", 1),
            ("rw :*:*", true, "", 1),
            ("r dev:SHOP:*", false, "reader=namespace:dev+group:SHOP", 0),
            ("r dev:DEFAULT_GROUP:*", false, "", 1),
            (
                "r dev:SHOP:config/a.*",
                false,
                "reader=namespace:dev+path:/dubbo/config/SHOP/a.*",
                0,
            ),
            ("rw dev:SHOP:naming/cart,r dev:*:*", false, "reader=namespace:dev", 1),
            ("rw dev|test:*:*", false, "", 1),
            ("w dev:*:*", false, "", 1),
            (
                "w dev:*:*,r dev:*:*",
                false,
                "reader=namespace:dev client=namespace:dev",
                0,
            ),
        ] {
            let parse = |text: &str| {
                let (action, resource) = text.split_once(' ').unwrap();
                NacosPermission {
                    action: action.to_owned(),
                    resource: resource.to_owned(),
                    ..NacosPermission::default()
                }
            };
            let user = NacosUser {
                permissions: permissions.split(',').map(parse).collect(),
                ..NacosUser::default()
            };
            let (bindings, left_out) = bindings_of(&user, names_public);
            let describe = |one: &RoleBinding| format!("{}={}", one.role.name(), one.scopes.texts().join("+"));
            let found = Vec::from_iter(bindings.iter().map(describe)).join(" ");
            assert_eq!((&*found, left_out.len()), (expected, omitted), "{permissions}");
        }
    }
}
