//! Users and tokens, as the system part of the state stores them.

use std::io;

use argon2::{Algorithm, Argon2, Params, Version};
use base64::Engine;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use orana_core::Timestamp;
use orana_state::system::RecordRef;
use orana_state::{Area, Record, RecordWrite, State, Zxid};
use ring::{digest, hmac};
use serde::{Deserialize, Serialize};
use subtle::ConstantTimeEq;

use crate::digest_md5;
use crate::scopes::AccessScopes;
use crate::session_token::SessionKey;

pub(crate) const TOKEN_PREFIX: &str = "orana_";
/// Memory in KiB and number of passes of Argon2id, as OWASP recommends.
const HASH_COST: (u32, u32) = (19 << 10, 2);

/// The rights of an account. From `viewer` on, each role includes the previous ones.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum Role {
    /// For the token of a deployment: starts, follows and ends the drains of its own instances, and reads nothing else.
    Drainer,
    /// Reads, and makes dry runs.
    Viewer,
    /// For applications: also registers, and writes through the protocols of the clients.
    Client,
    /// Also drains, changes rules and configurations through the API, and makes test calls.
    Operator,
    /// Also changes users, tokens and the members of the cluster.
    Admin,
}

impl Role {
    /// The name in the API.
    pub fn name(self) -> &'static str {
        match self {
            Role::Drainer => "drainer",
            Role::Viewer => "viewer",
            Role::Client => "client",
            Role::Operator => "operator",
            Role::Admin => "admin",
        }
    }
}

/// How an account proves itself.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum AccountKind {
    /// With name and password.
    User,
    /// With a random text that starts with `orana_`.
    Token,
}

impl AccountKind {
    /// The first part of the key of an account.
    fn directory(self) -> &'static str {
        match self {
            AccountKind::User => "users",
            AccountKind::Token => "tokens",
        }
    }
}

/// A user or a token.
#[derive(Clone, Serialize, Deserialize)]
pub struct Account {
    /// User or token.
    pub kind: AccountKind,
    /// Unique among the accounts of its kind.
    pub name: String,
    /// The rights.
    pub role: Role,
    /// The places where the rights apply.
    pub scopes: AccessScopes,
    /// When a token expires.
    pub expires_at: Option<Timestamp>,
    /// The last use of a token, to within an hour.
    pub used_at: Option<Timestamp>,
    /// Whether a client certificate with the name of this user logs in as this user.
    pub by_certificate: bool,
    salt: String,
    cost: (u32, u32),
    /// Derived from the password with Argon2id, or SHA-256 of the token.
    pub(crate) hash: String,
    /// The secret of SASL DIGEST-MD5, which is as good as the password.
    pub(crate) digest_md5: Option<[u8; 16]>,
    /// The public half of the [`SessionKey`]. `None` until the account has a password or a token.
    pub(crate) session_key: Option<String>,
    /// The command that has last changed the record; 0 for a new account.
    #[serde(skip)]
    changed: Zxid,
}

/// What has become of an account since a client has logged in.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum AccountStatus {
    Current,
    /// The same login gives another role or other patterns.
    OtherPermissions,
    /// The account is gone or expired, or the login is no longer valid.
    Ended,
}

/// 192 random bits as text that needs no escapes.
///
/// # Errors
/// If the system provides no random numbers.
pub fn random_text() -> io::Result<String> {
    let mut bytes = [0; 24];
    getrandom::fill(&mut bytes)
        .map_err(|error| io::Error::other(format!("the system provides no random numbers: {error}")))?;
    Ok(hex(&bytes))
}

pub(crate) fn hex(bytes: &[u8]) -> String {
    bytes.iter().map(|byte| format!("{byte:02x}")).collect()
}

pub(crate) fn sha256(text: &str) -> String {
    URL_SAFE_NO_PAD.encode(digest::digest(&digest::SHA256, text.as_bytes()))
}

/// Compares in a time that does not depend on the position of the first difference.
pub(crate) fn is_same_secret(one: &str, other: &str) -> bool {
    one.as_bytes().ct_eq(other.as_bytes()).into()
}

impl Record for Account {
    const AREA: Area = Area::Accounts;
    const VERSION: u8 = 2;
}

impl Account {
    /// A viewer that no password and no token matches yet.
    pub fn new(kind: AccountKind, name: &str) -> Account {
        Account {
            kind,
            name: name.to_owned(),
            role: Role::Viewer,
            scopes: AccessScopes::default(),
            expires_at: None,
            used_at: None,
            by_certificate: false,
            salt: "-".repeat(16),
            cost: HASH_COST,
            hash: String::new(),
            digest_md5: None,
            session_key: None,
            changed: Zxid(0),
        }
    }

    /// Reads one account.
    pub fn read(state: &State, kind: AccountKind, name: &str) -> Option<Account> {
        Account::decode(state.record(Area::Accounts, &[kind.directory(), name])?)
    }

    /// Reads all accounts of a kind, skipping records that cannot be decoded.
    pub fn all(state: &State, kind: AccountKind) -> Vec<Account> {
        state
            .records(Area::Accounts, &[kind.directory()])
            .filter_map(Account::decode)
            .collect()
    }

    /// Whether any user or token is stored, including one that cannot be decoded.
    pub fn any_exists(state: &State) -> bool {
        [AccountKind::User, AccountKind::Token]
            .into_iter()
            .any(|kind| state.records(Area::Accounts, &[kind.directory()]).next().is_some())
    }

    /// Whether some user is an administrator. A user that cannot be decoded counts as one, because a server without
    /// an administrator reopens its setup and gives anonymous callers more permissions.
    pub(crate) fn administrator_exists(state: &State) -> bool {
        state
            .records(Area::Accounts, &[AccountKind::User.directory()])
            .any(|record| Account::decode(record).is_none_or(|user| user.role == Role::Admin))
    }

    fn decode(record: RecordRef<'_>) -> Option<Account> {
        Some(Account {
            changed: record.changed,
            ..Account::from_bytes(&[record.name], record.data).ok()?
        })
    }

    /// The write that stores this account, unless it was changed since it was read.
    pub fn save(&self) -> RecordWrite {
        self.put(&[self.kind.directory(), &self.name]).expecting(self.changed)
    }

    /// The write that removes this account.
    pub fn remove(&self) -> RecordWrite {
        Account::delete(&[self.kind.directory(), &self.name]).expecting(self.changed)
    }

    /// Whether the user can authenticate with SASL DIGEST-MD5.
    pub fn has_digest_md5(&self) -> bool {
        self.digest_md5.is_some()
    }

    /// Sets the password, which ends all sessions of the user. Computes one slow hash.
    pub(crate) fn set_password(&mut self, password: &str, with_digest_md5: bool) -> io::Result<SessionKey> {
        self.salt = random_text()?;
        self.cost = HASH_COST;
        let (hash, key) = self.derive_secrets(password)?;
        self.hash = hash;
        self.digest_md5 = with_digest_md5.then(|| digest_md5::secret(&self.name, password));
        self.session_key = Some(key.public_half());
        Ok(key)
    }

    /// Sets a hash that no password matches, for a user that has only its certificate.
    ///
    /// # Errors
    /// If the system provides no random numbers.
    pub fn lock_password(&mut self) -> io::Result<()> {
        self.hash = random_text()?;
        Ok(())
    }

    /// Makes the text of this token: `orana_NAME_RANDOM`. Only its hash is stored.
    ///
    /// # Errors
    /// If the system provides no random numbers.
    pub fn draw_token(&mut self) -> io::Result<String> {
        let token = format!("{TOKEN_PREFIX}{}_{}", self.name, random_text()?);
        self.hash = sha256(&token);
        self.session_key = Some(SessionKey::of_token(&token)?.public_half());
        Ok(token)
    }

    /// Returns the key for the user's session tokens, or `None` if the password is wrong. Computes one slow hash.
    pub(crate) fn unlock(&self, password: &str) -> io::Result<Option<SessionKey>> {
        let (hash, key) = self.derive_secrets(password)?;
        Ok(is_same_secret(&hash, &self.hash).then_some(key))
    }

    /// Derives the stored hash and the session key from one slow hash, as SCRAM does (RFC 5802, section 3). Neither
    /// leads to the other, and a guess at either costs the slow hash.
    fn derive_secrets(&self, password: &str) -> io::Result<(String, SessionKey)> {
        let failed = |error: argon2::Error| io::Error::other(format!("cannot hash the password: {error}"));
        let cost = Params::new(self.cost.0, self.cost.1, 1, None).map_err(failed)?;
        let mut salted = [0; 32];
        Argon2::new(Algorithm::Argon2id, Version::V0x13, cost)
            .hash_password_into(password.as_bytes(), self.salt.as_bytes(), &mut salted)
            .map_err(failed)?;
        let salted = hmac::Key::new(hmac::HMAC_SHA256, &salted);
        let hash = URL_SAFE_NO_PAD.encode(hmac::sign(&salted, b"stored hash"));
        let key = SessionKey::of_seed(hmac::sign(&salted, b"session key").as_ref())?;
        Ok((hash, key))
    }

    /// Compares this copy with the stored account at the time `now`.
    pub(crate) fn account_status(&self, state: &State, now: Timestamp) -> AccountStatus {
        let record = state.record(Area::Accounts, &[self.kind.directory(), &self.name]);
        let Some(record) = record.filter(|_| self.expires_at.is_none_or(|end| now < end)) else {
            return AccountStatus::Ended;
        };
        if record.changed == self.changed {
            return AccountStatus::Current;
        }
        match Account::decode(record) {
            Some(stored) if stored.hash == self.hash && (stored.by_certificate || !self.by_certificate) => {
                if stored.role == self.role && stored.scopes == self.scopes {
                    AccountStatus::Current
                } else {
                    AccountStatus::OtherPermissions
                }
            }
            _ => AccountStatus::Ended,
        }
    }

    /// Whether the stored account still has this secret and these rights at the time `now`.
    pub(crate) fn is_current(&self, state: &State, now: Timestamp) -> bool {
        self.account_status(state, now) == AccountStatus::Current
    }
}

#[cfg(test)]
mod tests {
    use orana_state::{Command, CommandAction};

    use super::*;

    #[test]
    fn an_unreadable_user_keeps_the_server_protected() {
        let viewer = Account::new(AccountKind::User, "ada");
        let mut administrator = Account::new(AccountKind::User, "ada");
        administrator.role = Role::Admin;
        let unreadable = RecordWrite {
            data: Some(vec![Account::VERSION + 1]),
            ..viewer.save()
        };
        for (case, write, has_administrator) in [
            ("viewer", viewer.save(), false),
            ("administrator", administrator.save(), true),
            ("written by a newer version", unreadable, true),
        ] {
            let mut state = State::new();
            assert!(!Account::any_exists(&state));

            state.apply_command(&Command::of_server(CommandAction::WriteRecord(write)), &mut Vec::new());

            assert!(Account::any_exists(&state), "{case}");
            assert_eq!(Account::administrator_exists(&state), has_administrator, "{case}");
        }
    }
}
