//! Asks an identity provider who a person is, with OpenID Connect or LDAP.
//!
//! A login ends with an [`Identity`] or with the step that failed. This crate stores nothing, and knows neither roles
//! nor sessions. It contacts a provider only during a login, so the server starts while the provider is down.

#![cfg_attr(not(test), deny(clippy::unwrap_used, clippy::expect_used, clippy::indexing_slicing))]

mod failure;
mod files;
mod identity;
mod ldap;
mod oidc;

pub use failure::{FailureCause, LoginFailure};
pub use identity::{Identity, ProviderKind, normalize_group};
pub use ldap::LdapSettings;
pub use oidc::{OidcAttempt, OidcClient, OidcSettings};
pub use orana_api::sso::LoginStep;
