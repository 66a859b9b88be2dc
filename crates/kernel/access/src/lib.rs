//! Users, service accounts and their role bindings. All protocol adapters ask the same [`AccessControl`].
//!
//! ```text
//!  ClientOrigin + Credentials ─▶ AccessControl::authenticate ─▶ Caller ─▶ assume(role) ─▶ check_path(path)
//! ```

#![cfg_attr(not(test), deny(clippy::unwrap_used, clippy::expect_used, clippy::indexing_slicing))]

mod account;
mod binding;
mod caller;
mod control;
mod credential;
mod digest_md5;
mod directory;
mod executor;
mod external_user;
mod fair_queue;
mod group;
mod last_token;
mod login;
mod login_limiter;
mod nacos_token;
mod policy;
pub mod resources;
mod scopes;
mod session_token;
mod setup_secret;
mod sightings;
mod single_sign_on;
mod site_key;
mod stream_limit;

pub use account::{Account, AccountKind, SERVICE_NAME_PREFIX, random_text};
pub use binding::{InvalidBindings, Role, RoleBinding};
pub use caller::{AccessDenied, Caller, ClientOrigin, ProtocolKind};
pub use control::AccessControl;
pub use credential::Credential;
pub use digest_md5::DigestChallenge;
pub use directory::AccountDirectory;
pub use executor::JobError;
pub use external_user::ExternalProfile;
pub use fair_queue::{FairQueue, JobPermit};
pub use group::Group;
pub use last_token::LastToken;
pub use login::Credentials;
pub use nacos_token::NacosTokenKey;
pub use orana_sso::{FailureCause, Identity, LoginFailure, OidcAttempt, ProviderKind, normalize_group};
pub use policy::{AccessPolicy, AnonymousPolicy};
pub use scopes::{AccessScopes, matches_wildcards, subject_of_key};
pub use session_token::{SessionKey, SessionToken};
pub use setup_secret::SetupSecret;
pub use sightings::{Activity, Sighting, Sightings};
pub use single_sign_on::{SsoError, SsoSettings};
pub use site_key::{SITE_KEY_PREFIX, site_key_of_token};
pub use stream_limit::{StreamLimit, StreamPermit};

/// How often a long-lived connection checks that its account still exists and has its permissions.
pub const ACCOUNT_CHECK_INTERVAL: std::time::Duration = std::time::Duration::from_secs(1);
