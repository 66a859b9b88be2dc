//! Roles, the permissions that they include, and the bindings that give an account a role in a scope.

use serde::{Deserialize, Serialize};

use crate::scopes::AccessScopes;

/// Every permission check visits all bindings of its account.
const MAX_BINDINGS: usize = 32;

/// A set of permissions. From `viewer` on, each role includes the previous ones.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum Role {
    /// For a deployment: starts, watches and ends the drains of its own instances, and reads nothing else.
    Drainer,
    /// Reads in the console and the operator API, with secrets masked, and makes dry runs.
    Viewer,
    /// Also reads secrets, and can therefore read through the client protocols, which return exact bytes.
    Reader,
    /// For applications: also registers, and writes through the client protocols.
    Client,
    /// Also drains, changes rules and configurations through the API, and makes test calls.
    Operator,
    /// Also manages accounts and the members of the cluster.
    Admin,
}

/// A role together with the scopes in which it applies.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct RoleBinding {
    /// The role.
    pub role: Role,
    /// Empty if the role applies everywhere.
    pub scopes: AccessScopes,
}

/// Why an account cannot have a list of bindings.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum InvalidBindings {
    /// The list is empty or has more than 32 bindings.
    Count,
    /// Administrators can change their own bindings, so a limit would have no effect.
    LimitedAdministrator,
    /// A drainer has no scopes.
    UnlimitedDrainer,
    /// `admin` or `drainer` is one of several bindings.
    Combined,
}

impl Role {
    /// The name in the API.
    pub fn name(self) -> &'static str {
        match self {
            Role::Drainer => "drainer",
            Role::Viewer => "viewer",
            Role::Reader => "reader",
            Role::Client => "client",
            Role::Operator => "operator",
            Role::Admin => "admin",
        }
    }
}

impl RoleBinding {
    /// A binding without scopes.
    pub fn everywhere(role: Role) -> RoleBinding {
        RoleBinding {
            role,
            scopes: AccessScopes::default(),
        }
    }

    /// Checks the bindings of one account.
    ///
    /// # Errors
    /// The first rule that they break.
    pub fn validate(bindings: &[RoleBinding]) -> Result<(), InvalidBindings> {
        if !(1..=MAX_BINDINGS).contains(&bindings.len()) {
            return Err(InvalidBindings::Count);
        }
        bindings.iter().try_for_each(|binding| match binding.role {
            Role::Admin | Role::Drainer if bindings.len() > 1 => Err(InvalidBindings::Combined),
            Role::Admin if !binding.scopes.is_empty() => Err(InvalidBindings::LimitedAdministrator),
            Role::Drainer if binding.scopes.is_empty() => Err(InvalidBindings::UnlimitedDrainer),
            _ => Ok(()),
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn binding(role: Role, scopes: &str) -> RoleBinding {
        let scopes: Vec<String> = scopes.split_whitespace().map(str::to_owned).collect();
        RoleBinding {
            role,
            scopes: AccessScopes::parse(&scopes).unwrap(),
        }
    }

    #[test]
    fn administrators_and_drainers_have_one_binding() {
        let viewer = || binding(Role::Viewer, "");
        for (bindings, expected) in [
            (vec![viewer(), binding(Role::Operator, "namespace:test")], Ok(())),
            (vec![], Err(InvalidBindings::Count)),
            (vec![viewer(); MAX_BINDINGS + 1], Err(InvalidBindings::Count)),
            (
                vec![binding(Role::Admin, "shop")],
                Err(InvalidBindings::LimitedAdministrator),
            ),
            (vec![binding(Role::Drainer, "")], Err(InvalidBindings::UnlimitedDrainer)),
            (
                vec![viewer(), binding(Role::Drainer, "shop")],
                Err(InvalidBindings::Combined),
            ),
        ] {
            assert_eq!(RoleBinding::validate(&bindings), expected, "{bindings:?}");
        }
    }
}
