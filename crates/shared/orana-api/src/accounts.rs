//! Users, service accounts, their role bindings, the first administrator, and sessions. Types with a secret do not implement `Debug`.

use std::fmt;
use std::str::FromStr;

use orana_core::{NamespaceId, Secret, Timestamp};
use serde::{Deserialize, Serialize};

use crate::{Page, TextList, TimeSpan, parse_term};

/// The permissions of an account. From `viewer` on, each role includes the previous ones.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
#[serde(rename_all = "snake_case")]
pub enum Role {
    /// For a deployment: starts, watches and ends the drains of its own instances, and reads nothing else.
    Drainer,
    /// Reads in the console and the operator API, with secrets masked, and makes dry runs.
    #[default]
    Viewer,
    /// Also reads secrets, and can therefore read through the client protocols.
    Reader,
    /// For applications: also registers, and writes through the protocols of the clients.
    Client,
    /// Also drains, changes rules and configurations through the API, and makes test calls.
    Operator,
    /// Also manages accounts and the members of the cluster.
    Admin,
}
display_as_name!(Role);

/// A role together with the scopes in which it applies. As text, it is `ROLE` or `ROLE=SCOPE,SCOPE`.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
#[serde(deny_unknown_fields)]
pub struct RoleBinding {
    /// The role.
    pub role: Role,
    /// Scopes such as `namespace:test`, `service:shop*` or `read:service:bank`; empty for everywhere.
    #[serde(default)]
    pub scopes: Vec<String>,
}

/// Joins bindings with spaces, as in `operator=namespace:test viewer=namespace:prod`.
pub fn join_bindings(bindings: &[RoleBinding]) -> String {
    Vec::from_iter(bindings.iter().map(ToString::to_string)).join(" ")
}

impl fmt::Display for RoleBinding {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match &self.scopes[..] {
            [] => write!(f, "{}", self.role),
            scopes => write!(f, "{}={}", self.role, scopes.join(",")),
        }
    }
}

impl FromStr for RoleBinding {
    type Err = &'static str;

    fn from_str(text: &str) -> Result<RoleBinding, &'static str> {
        const EXPECTED: &str = "expected ROLE or ROLE=SCOPE,SCOPE, such as operator=namespace:test";
        let (role, scopes) = match text.split_once('=') {
            Some((role, scopes)) => (
                role,
                Some(Vec::from_iter(scopes.split(',').map(|scope| scope.trim().to_owned()))),
            ),
            None => (text, None),
        };
        // `operator=$UNSET` in a script must not grant the role everywhere.
        if scopes.iter().flatten().any(String::is_empty) {
            return Err(EXPECTED);
        }
        Ok(RoleBinding {
            role: parse_term(role).map_err(|_| EXPECTED)?,
            scopes: scopes.unwrap_or_default(),
        })
    }
}

/// A local account with a password, or a person who has logged in with single sign-on.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
pub struct User {
    /// Unique among the users. With single sign-on, it starts with `oidc:` or `ldap:`.
    pub name: String,
    /// Its permissions.
    pub bindings: Vec<RoleBinding>,
    /// Whether its password has fewer than 8 characters. Only an application may keep such a password.
    pub short_password: bool,
    /// Whether ZooKeeper clients can log in with SASL DIGEST-MD5.
    pub digest_md5: bool,
    /// Whether a client certificate with this common name logs in as this user.
    #[serde(default)]
    pub by_certificate: bool,
    /// With single sign-on: the groups at the latest login, from which `bindings` follow. `null` for a local user.
    pub groups: Option<Vec<String>>,
    /// What is probably wrong with its scopes. Only the response to a creation or an update has these.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub warnings: Vec<String>,
}

/// An account for an application or a script. It logs in with a generated token.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
pub struct ServiceAccount {
    /// Unique among the service accounts.
    pub name: String,
    /// Its permissions.
    pub bindings: Vec<RoleBinding>,
    /// One token, or two during a rotation, the older one first.
    pub tokens: Vec<Token>,
    /// What is probably wrong with its scopes. Only the response to a creation or an update has these.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub warnings: Vec<String>,
}

/// A token of a service account, without its secret.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
pub struct Token {
    /// Identifies the token for a revocation.
    pub id: String,
    /// When it was generated, in milliseconds since the Unix epoch.
    pub created_at: Timestamp,
    /// When it expires, in milliseconds since the Unix epoch.
    pub expires_at: Option<Timestamp>,
    /// When a client last logged in or was connected with it, to within ten minutes, in milliseconds since the Unix epoch.
    pub used_at: Option<Timestamp>,
}

list_request! {
    /// Lists the users.
    pub struct ListUsers {}
}
endpoint!(ListUsers => UserList, GET "/v1/users", Query);

/// A page of users.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
pub struct UserList {
    /// The position in the list.
    #[serde(flatten)]
    pub page: Page,
    /// The rows.
    pub users: Vec<User>,
}

/// Creates a user.
#[derive(Clone, Default, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
#[serde(deny_unknown_fields)]
pub struct AddUser {
    /// At most 64 letters, digits and `._-@`.
    pub name: String,
    /// At least 8 characters and at most 1,024 bytes; the roles `reader` and `client` may keep a shorter one. A user
    /// with `by_certificate` needs none.
    #[serde(default, serialize_with = "Secret::serialize_exposed")]
    #[cfg_attr(feature = "schema", schema(value_type = String))]
    pub password: Secret,
    /// `viewer` if absent.
    pub role: Option<Role>,
    /// The scopes in which the role applies, such as `service:shop*`, or `read:service:bank` for reading only.
    #[serde(default, deserialize_with = "TextList::keeping_empty_items")]
    pub scopes: Option<TextList>,
    /// Several roles, each with its own scopes, instead of `role` and `scopes`.
    pub bindings: Option<Vec<RoleBinding>>,
    /// Whether ZooKeeper clients can log in with SASL DIGEST-MD5.
    pub digest_md5: Option<bool>,
    /// Whether a client certificate with this common name logs in as this user.
    pub by_certificate: Option<bool>,
    /// For the audit log.
    pub reason: Option<String>,
}
endpoint!(AddUser => User, POST "/v1/users", Json);

/// Changes a user. Absent fields stay as they are.
#[derive(Clone, Default, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
#[serde(deny_unknown_fields)]
pub struct ChangeUser {
    /// The user.
    #[serde(skip)]
    pub name: String,
    /// At least 8 characters and at most 1,024 bytes. A new one closes all sessions of the user.
    #[serde(serialize_with = "Secret::serialize_exposed_option")]
    #[cfg_attr(feature = "schema", schema(value_type = Option<String>))]
    pub password: Option<Secret>,
    /// Its role.
    pub role: Option<Role>,
    /// The scopes in which the role applies; an empty array for all.
    #[serde(default, deserialize_with = "TextList::keeping_empty_items")]
    pub scopes: Option<TextList>,
    /// Several roles, each with its own scopes, instead of `role` and `scopes`.
    pub bindings: Option<Vec<RoleBinding>>,
    /// Whether ZooKeeper clients can log in with SASL DIGEST-MD5. A change needs `password`.
    pub digest_md5: Option<bool>,
    /// Whether a client certificate with this common name logs in as this user.
    pub by_certificate: Option<bool>,
    /// For the audit log.
    pub reason: Option<String>,
}
endpoint!(ChangeUser => User, PUT "/v1/users/{name}", Json, path(name));

/// Removes a user.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
#[serde(deny_unknown_fields)]
pub struct RemoveUser {
    /// The user.
    #[serde(skip)]
    pub name: String,
    /// For the audit log.
    pub reason: Option<String>,
}
endpoint!(RemoveUser => User, DELETE "/v1/users/{name}", Query, path(name));

list_request! {
    /// Lists the service accounts.
    pub struct ListServiceAccounts {}
}
endpoint!(ListServiceAccounts => ServiceAccountList, GET "/v1/service-accounts", Query);

/// A page of service accounts.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
pub struct ServiceAccountList {
    /// The position in the list.
    #[serde(flatten)]
    pub page: Page,
    /// The rows.
    pub service_accounts: Vec<ServiceAccount>,
}

/// Creates a service account, and shows its token once.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
#[serde(deny_unknown_fields)]
pub struct AddServiceAccount {
    /// At most 64 letters, digits and `._-@`.
    pub name: String,
    /// `viewer` if absent.
    pub role: Option<Role>,
    /// The scopes in which the role applies, such as `service:shop*`, or `read:service:bank` for reading only.
    #[serde(default, deserialize_with = "TextList::keeping_empty_items")]
    pub scopes: Option<TextList>,
    /// Several roles, each with its own scopes, instead of `role` and `scopes`.
    pub bindings: Option<Vec<RoleBinding>>,
    /// The lifetime of the token; endless if absent.
    #[serde(rename = "for")]
    pub duration: Option<TimeSpan>,
    /// For the audit log.
    pub reason: Option<String>,
}
endpoint!(AddServiceAccount => NewToken, POST "/v1/service-accounts", Json);

/// A service account with the secret of its newest token.
#[derive(Clone, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
pub struct NewToken {
    /// The service account.
    #[serde(flatten)]
    pub account: ServiceAccount,
    /// The password of an application, or the value for `Authorization: Bearer`. The server keeps only its hash.
    #[serde(serialize_with = "Secret::serialize_exposed")]
    #[cfg_attr(feature = "schema", schema(value_type = String))]
    pub token: Secret,
}

/// Changes the permissions of a service account. Its tokens stay valid.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
#[serde(deny_unknown_fields)]
pub struct ChangeServiceAccount {
    /// The service account.
    #[serde(skip)]
    pub name: String,
    /// Its role.
    pub role: Option<Role>,
    /// The scopes in which the role applies; an empty array for all.
    #[serde(default, deserialize_with = "TextList::keeping_empty_items")]
    pub scopes: Option<TextList>,
    /// Several roles, each with its own scopes, instead of `role` and `scopes`.
    pub bindings: Option<Vec<RoleBinding>>,
    /// For the audit log.
    pub reason: Option<String>,
}
endpoint!(ChangeServiceAccount => ServiceAccount, PUT "/v1/service-accounts/{name}", Json, path(name));

/// Generates a second token for a service account, and shows it once. The first one stays valid until it is revoked.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
#[serde(deny_unknown_fields)]
pub struct RotateToken {
    /// The service account.
    #[serde(skip)]
    pub name: String,
    /// The lifetime of the new token; endless if absent.
    #[serde(rename = "for")]
    pub duration: Option<TimeSpan>,
    /// For the audit log.
    pub reason: Option<String>,
}
endpoint!(RotateToken => NewToken, POST "/v1/service-accounts/{name}/tokens", Json, path(name));

/// Revokes one of the two tokens of a service account, and disconnects the clients that use it.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
#[serde(deny_unknown_fields)]
pub struct RevokeToken {
    /// The service account.
    #[serde(skip)]
    pub name: String,
    /// The ID of the token.
    #[serde(skip)]
    pub id: String,
    /// For the audit log.
    pub reason: Option<String>,
}
endpoint!(RevokeToken => ServiceAccount, DELETE "/v1/service-accounts/{name}/tokens/{id}", Query, path(name, id));

/// Deletes a service account with its tokens.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
#[serde(deny_unknown_fields)]
pub struct RemoveServiceAccount {
    /// The service account.
    #[serde(skip)]
    pub name: String,
    /// For the audit log.
    pub reason: Option<String>,
}
endpoint!(RemoveServiceAccount => ServiceAccount, DELETE "/v1/service-accounts/{name}", Query, path(name));

/// Something that a role allows.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
#[serde(rename_all = "kebab-case")]
pub enum Permission {
    /// Read in the console and the operator API, with secrets masked.
    #[default]
    Read,
    /// Read exact content, including through the client protocols.
    ReadSecrets,
    /// Register instances, and write through the client protocols.
    Write,
    /// Drain instances.
    Drain,
    /// Change rules, configurations and instances through the console and the operator API.
    Operate,
    /// Manage accounts and members.
    Administer,
}
display_as_name!(Permission);

/// Explains whether the role bindings of an account include a permission. ZooKeeper ACLs apply in addition.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
#[serde(deny_unknown_fields)]
pub struct CheckPermission {
    /// The permission.
    pub permission: Permission,
    /// `service:NAME`, `config:DATA_ID` or `path:/PATH`; the whole namespace if absent.
    pub resource: Option<String>,
    /// The ID of the resource's namespace; `public` if absent. It need not exist.
    #[serde(rename = "in")]
    pub namespace: Option<NamespaceId>,
    /// The group of the service or configuration; `DEFAULT_GROUP` if absent.
    pub group: Option<String>,
    /// Checks this user instead of the caller. Needs an administrator.
    pub user: Option<String>,
    /// Checks this service account instead of the caller. Needs an administrator.
    pub service_account: Option<String>,
}
endpoint!(CheckPermission => PermissionDecision, GET "/v1/session/permissions", Query);

/// The result of a permission check.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
pub struct PermissionDecision {
    /// Whether the account has the permission.
    pub allowed: bool,
    /// The lowest role that includes the permission.
    pub needed_role: Role,
    /// Each binding of the account, with what it contributes.
    pub bindings: Vec<BindingDecision>,
}

/// What one binding contributes to a permission check.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
pub struct BindingDecision {
    /// The binding.
    pub binding: RoleBinding,
    /// Whether it allows the request, or why not.
    pub effect: BindingEffect,
}

/// Whether a binding allows a request, or why not.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
#[serde(rename_all = "snake_case")]
pub enum BindingEffect {
    /// It allows the request.
    Allows,
    /// Its role does not include the permission.
    RoleTooLow,
    /// The resource is only in its `read:` scopes.
    ReadOnly,
    /// The resource is outside its scopes.
    OutOfScope,
}

/// Creates an administrator with the setup secret, and logs in.
#[derive(Clone, Default, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
#[serde(deny_unknown_fields)]
pub struct SetUp {
    /// From the file `setup-secret` in the data directory, or from `orana user reset`.
    #[serde(serialize_with = "Secret::serialize_exposed")]
    #[cfg_attr(feature = "schema", schema(value_type = String))]
    pub secret: Secret,
    /// A new or an existing user.
    pub name: String,
    /// At least 8 characters and at most 1,024 bytes.
    #[serde(serialize_with = "Secret::serialize_exposed")]
    #[cfg_attr(feature = "schema", schema(value_type = String))]
    pub password: Secret,
}
endpoint!(SetUp => Login, POST "/v1/setup", Json);

/// Logs in as a local user, or else with the LDAP directory.
#[derive(Clone, Default, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
#[serde(deny_unknown_fields)]
pub struct LogIn {
    /// The user.
    pub name: String,
    /// Its password.
    #[serde(serialize_with = "Secret::serialize_exposed")]
    #[cfg_attr(feature = "schema", schema(value_type = String))]
    pub password: Secret,
}
endpoint!(LogIn => Login, POST "/v1/session", Json);

/// A new session. The response also sets the session token as a cookie.
#[derive(Clone, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
pub struct Login {
    /// The user.
    #[serde(flatten)]
    pub user: User,
    /// The value for the cookie or for `Authorization: Bearer`.
    #[serde(serialize_with = "Secret::serialize_exposed")]
    #[cfg_attr(feature = "schema", schema(value_type = String))]
    pub session_token: Secret,
    /// After the setup: what needs a user or a token from now on.
    pub notice: Option<String>,
}

/// Changes the password of the user who sends the request. All of the user's sessions are closed, and a new one starts.
#[derive(Clone, Default, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
#[serde(deny_unknown_fields)]
pub struct ChangePassword {
    /// The current password.
    #[serde(serialize_with = "Secret::serialize_exposed")]
    #[cfg_attr(feature = "schema", schema(value_type = String))]
    pub current: Secret,
    /// The new one, of at least 8 characters and at most 1,024 bytes.
    #[serde(serialize_with = "Secret::serialize_exposed")]
    #[cfg_attr(feature = "schema", schema(value_type = String))]
    pub password: Secret,
}
endpoint!(ChangePassword => Login, PUT "/v1/session/password", Json);

/// Shows the user and the role of this client, and extends its session.
#[derive(Clone, Default, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
#[serde(deny_unknown_fields)]
pub struct GetSession {
    /// The session token; if absent, the one in `Authorization` or in the cookie.
    #[serde(serialize_with = "Secret::serialize_exposed_option")]
    #[cfg_attr(feature = "schema", schema(value_type = Option<String>))]
    pub session_token: Option<Secret>,
}
endpoint!(GetSession => Session, GET "/v1/session", Query);

/// The client of a request. The response also sets the session token as a cookie.
#[derive(Clone, Default, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
pub struct Session {
    /// `null` for an anonymous client.
    pub name: Option<String>,
    /// The highest role in `bindings`; `null` if the client may do nothing but log in.
    pub role: Option<Role>,
    /// Its permissions.
    pub bindings: Vec<RoleBinding>,
    /// Whether the first administrator has yet to be created.
    pub needs_setup: bool,
    /// Whether the server runs in development mode, without accounts or authentication.
    #[serde(default)]
    pub development_mode: bool,
    /// Whether people can log in with OpenID Connect.
    #[serde(default)]
    pub offers_oidc: bool,
    /// With single sign-on: when the person must log in again, in milliseconds since the Unix epoch.
    pub sso_expires_at: Option<Timestamp>,
    /// Why this member rejects writes.
    pub read_only: Option<String>,
    /// The extended session token.
    #[serde(serialize_with = "Secret::serialize_exposed_option")]
    #[cfg_attr(feature = "schema", schema(value_type = Option<String>))]
    pub session_token: Option<Secret>,
}

/// Logs out.
#[derive(Clone, Default, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
#[serde(deny_unknown_fields)]
pub struct LogOut {
    /// The session token; if absent, the one in `Authorization` or in the cookie.
    #[serde(serialize_with = "Secret::serialize_exposed_option")]
    #[cfg_attr(feature = "schema", schema(value_type = Option<String>))]
    pub session_token: Option<Secret>,
}
endpoint!(LogOut => ClosedSession, DELETE "/v1/session", Query);

/// The result of a logout. The response also removes the cookie.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
pub struct ClosedSession {
    /// Always empty.
    #[serde(serialize_with = "Secret::serialize_exposed")]
    #[cfg_attr(feature = "schema", schema(value_type = String))]
    pub session_token: Secret,
}

/// The name of the cookie with the session token. With the prefix `__Host-`, a browser accepts it only from this host
/// and over TLS.
pub fn session_cookie_name(is_encrypted: bool) -> &'static str {
    if is_encrypted {
        "__Host-orana-session"
    } else {
        "orana-session"
    }
}
