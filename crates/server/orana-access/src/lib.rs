//! Users, roles and tokens of the server, and the rights of its clients. All protocol adapters ask the same
//! [`AccessControl`].
//!
//! ```text
//!  ClientOrigin + Credentials ─▶ AccessControl::authenticate ─▶ Caller ─▶ require(role), check_path(path)
//! ```

#![cfg_attr(not(test), deny(clippy::unwrap_used, clippy::expect_used, clippy::indexing_slicing))]

mod account;
mod caller;
mod control;
mod digest_md5;
mod hash_queue;
mod login;
mod login_limiter;
mod policy;
pub mod resources;
mod scopes;
mod session_token;
mod setup_secret;
mod site_key;

pub use account::{Account, AccountKind, Role, random_text};
pub use caller::{AccessDenied, Caller, ClientOrigin, ProtocolKind};
pub use control::AccessControl;
pub use digest_md5::DigestChallenge;
pub use login::Credentials;
pub use policy::{AccessPolicy, AnonymousPolicy};
pub use scopes::{AccessScopes, matches_wildcards, subject_of_key};
pub use session_token::{SessionKey, SessionToken};
pub use setup_secret::SetupSecret;
pub use site_key::{SITE_KEY_PREFIX, site_key_of_token};
