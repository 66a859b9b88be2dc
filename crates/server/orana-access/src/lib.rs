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
mod patterns;
pub mod places;
mod policy;
mod setup_secret;
mod site_key;
mod ticket;

pub use account::{Account, AccountKind, Role, random_text};
pub use caller::{AccessDenied, Caller, ClientOrigin, ProtocolKind};
pub use control::AccessControl;
pub use digest_md5::DigestChallenge;
pub use login::Credentials;
pub use patterns::{AccessPatterns, matches_wildcards, subject_of_key};
pub use policy::{AccessPolicy, AnonymousPolicy};
pub use setup_secret::SetupSecret;
pub use site_key::{SITE_KEY_PREFIX, site_key_of_token};
pub use ticket::{ENDED_SESSIONS, SessionTicket, TicketKey};
