//! Converts role bindings between the API and the stored account.

use orana_access::{AccessScopes, Account, AccountKind, Caller, InvalidBindings, Role, RoleBinding};
use orana_api::{TextList, accounts as api, message};
use orana_catalog::Namespace;
use orana_transport::{ApiError, ApiResult};

use crate::Accounts;

/// What a request says about the bindings of an account.
pub(crate) enum BindingChange {
    Replace(Vec<RoleBinding>),
    /// The short form for an account with one binding. Absent values stay as they are.
    Single {
        role: Option<Role>,
        scopes: Option<AccessScopes>,
    },
}

fn role_of(role: api::Role) -> Role {
    match role {
        api::Role::Drainer => Role::Drainer,
        api::Role::Viewer => Role::Viewer,
        api::Role::Reader => Role::Reader,
        api::Role::Client => Role::Client,
        api::Role::Operator => Role::Operator,
        api::Role::Admin => Role::Admin,
    }
}

pub(crate) fn describe_role(role: Role) -> api::Role {
    match role {
        Role::Drainer => api::Role::Drainer,
        Role::Viewer => api::Role::Viewer,
        Role::Reader => api::Role::Reader,
        Role::Client => api::Role::Client,
        Role::Operator => api::Role::Operator,
        Role::Admin => api::Role::Admin,
    }
}

pub(crate) fn describe_binding(binding: &RoleBinding) -> api::RoleBinding {
    api::RoleBinding {
        role: describe_role(binding.role),
        scopes: binding.scopes.texts().to_vec(),
    }
}

pub(crate) fn describe_bindings(bindings: &[RoleBinding]) -> Vec<api::RoleBinding> {
    bindings.iter().map(describe_binding).collect()
}

fn parse_scopes(texts: &[String]) -> ApiResult<AccessScopes> {
    AccessScopes::parse(texts).map_err(|error| ApiError::field("scopes", error))
}

fn explain(error: InvalidBindings) -> ApiError {
    match error {
        InvalidBindings::LimitedAdministrator => ApiError::invalid(
            "scopes",
            message!(
                AdministratorWithScopes,
                "an administrator can change its own scopes; use the role `operator`"
            ),
        ),
        InvalidBindings::UnlimitedDrainer => ApiError::invalid(
            "scopes",
            message!(
                DrainerWithoutScopes,
                "the role `drainer` needs the name of its application as a scope, or `*` for all"
            ),
        ),
        InvalidBindings::Count | InvalidBindings::Combined => ApiError::invalid(
            "bindings",
            message!(
                InvalidBindings,
                "expected 1 to 32 role bindings; `admin` and `drainer` cannot be combined with others"
            ),
        ),
    }
}

impl Accounts {
    /// Warns of scopes that name no namespace. They are stored, because a client can create a namespace by writing to it.
    pub(crate) async fn scope_warnings(&self, caller: &Caller, bindings: &[RoleBinding]) -> ApiResult<Vec<String>> {
        let namespaces = Namespace::all(&self.kernel.view(caller).await?)?;
        let existing = Vec::from_iter(namespaces.into_iter().map(|namespace| namespace.id));
        let unmatched = bindings
            .iter()
            .flat_map(|binding| binding.scopes.unmatched_namespaces(&existing));
        let warning = |name| format!("no namespace has the ID `{name}`; `orana namespace list` shows the IDs");
        Ok(unmatched.map(warning).collect())
    }
}

impl BindingChange {
    /// Parses the fields `role`, `scopes` and `bindings` of a request.
    pub(crate) fn new(
        role: Option<api::Role>,
        scopes: Option<TextList>,
        bindings: Option<Vec<api::RoleBinding>>,
    ) -> ApiResult<BindingChange> {
        let Some(bindings) = bindings else {
            return Ok(BindingChange::Single {
                role: role.map(role_of),
                scopes: scopes.map(|TextList(scopes)| parse_scopes(&scopes)).transpose()?,
            });
        };
        if role.is_some() || scopes.is_some() {
            return Err(ApiError::field("bindings", "use either this or `role` and `scopes`"));
        }
        let mut parsed = Vec::new();
        for binding in bindings {
            parsed.push(RoleBinding {
                role: role_of(binding.role),
                scopes: parse_scopes(&binding.scopes)?,
            });
        }
        Ok(BindingChange::Replace(parsed))
    }

    pub(crate) fn apply(self, account: &mut Account) -> ApiResult<()> {
        self.apply_to(&mut account.bindings, account.kind)
    }

    /// Changes bindings that accounts of this kind get.
    pub(crate) fn apply_to(self, bindings: &mut Vec<RoleBinding>, kind: AccountKind) -> ApiResult<()> {
        match (self, &mut bindings[..]) {
            (BindingChange::Replace(replacement), _) => *bindings = replacement,
            (
                BindingChange::Single {
                    role: None,
                    scopes: None,
                },
                _,
            ) => {}
            (BindingChange::Single { role, scopes }, [only]) => {
                only.role = role.unwrap_or(only.role);
                if let Some(scopes) = scopes {
                    only.scopes = scopes;
                }
            }
            (BindingChange::Single { .. }, _) => {
                let reason = "there are several role bindings; give all of them, with `--binding` in the CLI";
                return Err(ApiError::field("bindings", reason));
            }
        }
        if kind != AccountKind::Service && bindings.iter().map(|binding| binding.role).max() == Some(Role::Drainer) {
            let reason = message!(DrainerIsToken, "only a service account can have the role `drainer`");
            return Err(ApiError::invalid("role", reason));
        }
        RoleBinding::validate(bindings).map_err(explain)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Parses bindings of the form `ROLE` or `ROLE=SCOPE`, separated by spaces.
    fn bindings(text: &str) -> Vec<RoleBinding> {
        let parse = |word: &str| {
            let parts: Vec<String> = word.split('=').map(str::to_owned).collect();
            RoleBinding {
                role: serde_json::from_value(parts[0].as_str().into()).unwrap(),
                scopes: parse_scopes(&parts[1..]).unwrap(),
            }
        };
        text.split_whitespace().map(parse).collect()
    }

    #[test]
    fn changing_a_role_keeps_the_scopes_or_names_the_conflicting_field() {
        use AccountKind::{Service, User};
        use api::Role::{Admin, Drainer, Operator};
        for (kind, before, role, expected) in [
            (User, "viewer=shop", Some(Operator), Ok("operator=shop")),
            (User, "viewer", Some(Admin), Ok("admin")),
            (User, "viewer=shop", Some(Admin), Err("scopes")),
            (User, "viewer client=shop", None, Ok("viewer client=shop")),
            (User, "viewer client=shop", Some(Operator), Err("bindings")),
            (User, "client=shop", Some(Drainer), Err("role")),
            (Service, "client=shop", Some(Drainer), Ok("drainer=shop")),
            (Service, "client", Some(Drainer), Err("scopes")),
        ] {
            let mut stored = bindings(before);
            let change = BindingChange::new(role, None, None).unwrap();
            let actual = match change.apply_to(&mut stored, kind) {
                Ok(()) => Ok(stored),
                Err(error) => Err(error.into_problem().field.unwrap()),
            };
            let expected = expected.map(bindings).map_err(str::to_owned);
            assert_eq!(actual, expected, "{kind:?}: {before} to {role:?}");
        }
    }
}
