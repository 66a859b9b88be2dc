//! Users, tokens, the first administrator, and sessions. Types with a secret do not implement `Debug`.

use orana_core::Timestamp;
use serde::{Deserialize, Serialize};

use crate::{Page, TextList, TimeSpan};

/// The permissions of an account. From `viewer` on, each role includes the previous ones.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
#[serde(rename_all = "snake_case")]
pub enum Role {
    /// For the token of a deployment: starts, watches and ends the drains of its own instances, and reads nothing else.
    Drainer,
    /// Reads, and makes dry runs.
    #[default]
    Viewer,
    /// For applications: also registers, and writes through the protocols of the clients.
    Client,
    /// Also drains, changes rules and configurations through the API, and makes test calls.
    Operator,
    /// Also changes users, tokens and the members of the cluster.
    Admin,
}
display_as_name!(Role);

/// An account with a password.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
pub struct User {
    /// Unique among the users.
    pub name: String,
    /// Its role.
    pub role: Role,
    /// The scopes in which the role applies; empty for all.
    pub scopes: Vec<String>,
    /// Whether ZooKeeper clients can log in with SASL DIGEST-MD5.
    pub digest_md5: bool,
    /// Whether a client certificate with this common name logs in as this user.
    #[serde(default)]
    pub by_certificate: bool,
}

/// An account for a script or an application.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
pub struct Token {
    /// Unique among the tokens.
    pub name: String,
    /// Its role.
    pub role: Role,
    /// The scopes in which the role applies; empty for all.
    pub scopes: Vec<String>,
    /// When it expires, in milliseconds since the Unix epoch.
    pub expires_at: Option<Timestamp>,
    /// Its last use, to within an hour, in milliseconds since the Unix epoch.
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
    /// 8 to 1,024 bytes. A user with `by_certificate` needs none.
    #[serde(default)]
    pub password: String,
    /// `viewer` if absent.
    pub role: Option<Role>,
    /// The scopes in which the role applies, such as `service:shop*`, or `read:service:bank` for reading only.
    pub scopes: Option<TextList>,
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
    /// 8 to 1,024 bytes. A new one closes all sessions of the user.
    pub password: Option<String>,
    /// Its role.
    pub role: Option<Role>,
    /// The scopes in which the role applies; empty for all.
    pub scopes: Option<TextList>,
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
    /// Lists the tokens.
    pub struct ListTokens {}
}
endpoint!(ListTokens => TokenList, GET "/v1/tokens", Query);

/// A page of tokens.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
pub struct TokenList {
    /// The position in the list.
    #[serde(flatten)]
    pub page: Page,
    /// The rows.
    pub tokens: Vec<Token>,
}

/// Creates a token and shows it once.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
#[serde(deny_unknown_fields)]
pub struct AddToken {
    /// At most 64 letters, digits and `._-@`.
    pub name: String,
    /// `viewer` if absent.
    pub role: Option<Role>,
    /// The scopes in which the role applies, such as `service:shop*`, or `read:service:bank` for reading only.
    pub scopes: Option<TextList>,
    /// Its lifetime; endless if absent.
    #[serde(rename = "for")]
    pub duration: Option<TimeSpan>,
    /// For the audit log.
    pub reason: Option<String>,
}
endpoint!(AddToken => NewToken, POST "/v1/tokens", Json);

/// A token with its secret.
#[derive(Clone, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
pub struct NewToken {
    /// Name and permissions.
    #[serde(flatten)]
    pub account: Token,
    /// The value for `Authorization: Bearer`. The server keeps only its hash.
    pub token: String,
}

/// Revokes a token.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
#[serde(deny_unknown_fields)]
pub struct RemoveToken {
    /// The token.
    #[serde(skip)]
    pub name: String,
    /// For the audit log.
    pub reason: Option<String>,
}
endpoint!(RemoveToken => Token, DELETE "/v1/tokens/{name}", Query, path(name));

/// Creates an administrator with the setup secret, and logs in.
#[derive(Clone, Default, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
#[serde(deny_unknown_fields)]
pub struct SetUp {
    /// From the file `setup-secret` in the data directory, or from `orana user reset`.
    pub secret: String,
    /// A new or an existing user.
    pub name: String,
    /// 8 to 1,024 bytes.
    pub password: String,
}
endpoint!(SetUp => Login, POST "/v1/setup", Json);

/// Logs in.
#[derive(Clone, Default, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
#[serde(deny_unknown_fields)]
pub struct LogIn {
    /// The user.
    pub name: String,
    /// Its password.
    pub password: String,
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
    pub session_token: String,
    /// After the setup: what needs a user or a token from now on.
    pub notice: Option<String>,
}

/// Changes the password of the user who sends the request. All of the user's sessions are closed, and a new one starts.
#[derive(Clone, Default, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
#[serde(deny_unknown_fields)]
pub struct ChangePassword {
    /// The current password.
    pub current: String,
    /// The new one, 8 to 1,024 bytes.
    pub password: String,
}
endpoint!(ChangePassword => Login, PUT "/v1/session/password", Json);

/// Shows the user and the role of this client, and extends its session.
#[derive(Clone, Default, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
#[serde(deny_unknown_fields)]
pub struct GetSession {
    /// The session token; if absent, the one in `Authorization` or in the cookie.
    pub session_token: Option<String>,
}
endpoint!(GetSession => Session, GET "/v1/session", Query);

/// The client of a request. The response also sets the session token as a cookie.
#[derive(Clone, Default, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
pub struct Session {
    /// `null` for an anonymous client.
    pub name: Option<String>,
    /// `null` if the client may do nothing but log in.
    pub role: Option<Role>,
    /// The scopes in which the role applies; empty for all.
    pub scopes: Vec<String>,
    /// Whether the first administrator has yet to be created.
    pub needs_setup: bool,
    /// Whether the server runs in development mode, without accounts or authentication.
    #[serde(default)]
    pub development_mode: bool,
    /// Why this member rejects writes.
    pub read_only: Option<String>,
    /// The extended session token.
    pub session_token: Option<String>,
}

/// Logs out.
#[derive(Clone, Default, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
#[serde(deny_unknown_fields)]
pub struct LogOut {
    /// The session token; if absent, the one in `Authorization` or in the cookie.
    pub session_token: Option<String>,
}
endpoint!(LogOut => ClosedSession, DELETE "/v1/session", Query);

/// The result of a logout. The response also removes the cookie.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
pub struct ClosedSession {
    /// Always empty.
    pub session_token: String,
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
