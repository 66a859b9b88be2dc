//! Single sign-on: the role bindings of groups, logins with OpenID Connect, personal tokens, and login tests. An LDAP
//! login is a [`LogIn`](crate::accounts::LogIn).

use orana_core::{Secret, Timestamp};
use serde::{Deserialize, Serialize};

use crate::accounts::{Login, Role, RoleBinding};
use crate::{Page, TextList};

/// The page of the console to which an OIDC provider sends the browser back.
pub const OIDC_CALLBACK_PATH: &str = "/login/oidc/callback";
/// The page of the console that generates a [`PersonalToken`].
pub const PERSONAL_TOKEN_PATH: &str = "/access/personal-token";
/// The start of the parameter `state` in the callback of a [`TestOidcLogin`]. The console leaves its code unused.
pub const TEST_STATE_PREFIX: &str = "test.";

/// A group of an identity provider, with the role bindings that its members get.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
pub struct UserGroup {
    /// `oidc:NAME` or `ldap:DN`.
    pub name: String,
    /// The permissions of its members. Empty in a login test if the group has none.
    pub bindings: Vec<RoleBinding>,
    /// What is probably wrong with its scopes. Only the response to a creation or an update has these.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub warnings: Vec<String>,
}

list_request! {
    /// Lists the groups that have role bindings.
    pub struct ListGroups {}
}
endpoint!(ListGroups => UserGroupList, GET "/v1/groups", Query);

/// A page of groups.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
pub struct UserGroupList {
    /// The position in the list.
    #[serde(flatten)]
    pub page: Page,
    /// The rows.
    pub groups: Vec<UserGroup>,
}

/// Gives role bindings to a group of an identity provider.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
#[serde(deny_unknown_fields)]
pub struct AddGroup {
    /// `oidc:NAME` or `ldap:DN`, at most 512 bytes.
    pub name: String,
    /// `viewer` if absent.
    pub role: Option<Role>,
    /// The scopes in which the role applies, such as `namespace:test`.
    #[serde(default, deserialize_with = "TextList::keeping_empty_items")]
    pub scopes: Option<TextList>,
    /// Several roles, each with its own scopes, instead of `role` and `scopes`.
    pub bindings: Option<Vec<RoleBinding>>,
    /// For the audit log.
    pub reason: Option<String>,
}
endpoint!(AddGroup => UserGroup, POST "/v1/groups", Json);

/// Changes the role bindings of a group. This also affects the sessions that its members already have.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
#[serde(deny_unknown_fields)]
pub struct ChangeGroup {
    /// The group.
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
endpoint!(ChangeGroup => UserGroup, PUT "/v1/groups/{name}", Json, path(name));

/// Removes the role bindings of a group.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
#[serde(deny_unknown_fields)]
pub struct RemoveGroup {
    /// The group.
    #[serde(skip)]
    pub name: String,
    /// For the audit log.
    pub reason: Option<String>,
}
endpoint!(RemoveGroup => UserGroup, DELETE "/v1/groups/{name}", Query, path(name));

/// Starts a login with OpenID Connect. The server stores nothing, so any member can finish it.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
#[serde(deny_unknown_fields)]
pub struct StartOidcLogin {}
endpoint!(StartOidcLogin => StartedOidcLogin, POST "/v1/session/oidc", Json);

/// A login that waits for the person to authenticate at the provider.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
pub struct StartedOidcLogin {
    /// The page of the provider to open in a browser.
    pub authorization_url: String,
    /// The client keeps this to finish the login.
    #[serde(serialize_with = "Secret::serialize_exposed")]
    pub login_secret: Secret,
}

/// Finishes a login with OpenID Connect.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
#[serde(deny_unknown_fields)]
pub struct FinishOidcLogin {
    /// From the start of the login.
    #[serde(serialize_with = "Secret::serialize_exposed")]
    pub login_secret: Secret,
    /// The query string of the URL to which the provider has sent the browser.
    #[serde(serialize_with = "Secret::serialize_exposed")]
    pub callback: Secret,
}
endpoint!(FinishOidcLogin => Login, POST "/v1/session/oidc/callback", Json);

/// Generates a personal token for a person who has logged in with single sign-on, and shows it once.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
#[serde(deny_unknown_fields)]
pub struct AddPersonalToken {}
endpoint!(AddPersonalToken => PersonalToken, POST "/v1/session/tokens", Json);

/// A further session of the same person, for `orana login`.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
pub struct PersonalToken {
    /// The value for `Authorization: Bearer`.
    #[serde(serialize_with = "Secret::serialize_exposed")]
    pub token: Secret,
    /// When the session that has generated it expires, and the token with it, in milliseconds since the Unix epoch.
    pub expires_at: Timestamp,
}

/// Tries an LDAP login without starting a session.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
#[serde(deny_unknown_fields)]
pub struct TestLdapLogin {
    /// The name that the person would type.
    pub name: String,
    /// Their password. A wrong one counts as a failed login.
    #[serde(serialize_with = "Secret::serialize_exposed")]
    pub password: Secret,
}
endpoint!(TestLdapLogin => LoginTest, POST "/v1/login-tests/ldap", Json);

/// Tries an OIDC login without starting a session. Send it twice: without fields, and again after the provider's callback.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
#[serde(deny_unknown_fields)]
pub struct TestOidcLogin {
    /// From the first response.
    #[serde(serialize_with = "Secret::serialize_exposed_option")]
    pub login_secret: Option<Secret>,
    /// The query string of the URL to which the provider has sent the browser.
    #[serde(serialize_with = "Secret::serialize_exposed_option")]
    pub callback: Option<Secret>,
}
endpoint!(TestOidcLogin => LoginTest, POST "/v1/login-tests/oidc", Json);

/// The result of a login test.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
pub struct LoginTest {
    /// In the first response of an OIDC test: how to continue.
    pub started: Option<StartedOidcLogin>,
    /// The person, if the provider has authenticated them.
    pub identity: Option<TestedIdentity>,
    /// Why the login would be refused.
    pub failure: Option<FailedLoginStep>,
}

/// A person as the identity provider describes them, with the permissions that they would get.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
pub struct TestedIdentity {
    /// The user name in Orana, such as `ldap:ada`.
    pub name: String,
    /// The permanent ID at the provider.
    pub subject: String,
    /// All groups that the provider reports.
    pub groups: Vec<UserGroup>,
    /// The role bindings of all those groups together.
    pub bindings: Vec<RoleBinding>,
}

/// The step at which a login test has failed.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
pub struct FailedLoginStep {
    /// The step.
    pub step: LoginStep,
    /// What went wrong.
    pub reason: String,
}

/// A step of a single sign-on.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
#[serde(rename_all = "kebab-case")]
pub enum LoginStep {
    /// Reading the settings, secrets and CA certificates.
    Settings,
    /// Waiting for earlier logins, and connecting to the LDAP directory with TLS.
    Connect,
    /// Binding as the LDAP service account.
    ServiceBind,
    /// Finding the person's LDAP entry.
    UserSearch,
    /// Binding with the person's password.
    Password,
    /// Finding the person's LDAP groups.
    GroupSearch,
    /// Reading the OIDC provider's metadata.
    Discovery,
    /// Matching the provider's callback to the login that was started.
    Callback,
    /// Exchanging the authorization code for tokens.
    CodeExchange,
    /// Fetching the provider's public keys.
    SigningKeys,
    /// Validating the ID token.
    IdToken,
    /// Asking the userinfo endpoint for groups that the ID token lacks.
    Userinfo,
    /// Finding the role bindings of the person's groups.
    RoleMapping,
}
display_as_name!(LoginStep);
