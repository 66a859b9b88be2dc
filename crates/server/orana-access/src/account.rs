//! Users and tokens, as the system part of the state stores them.

use std::io;

use argon2::{Algorithm, Argon2, Params, Version};
use base64::Engine;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use orana_state::system::RecordRef;
use orana_state::{RecordWrite, State, Zxid};
use ring::digest;
use serde::{Deserialize, Serialize};
use subtle::ConstantTimeEq;

use crate::digest_md5;
use crate::patterns::AccessPatterns;

pub(crate) const TOKEN_PREFIX: &str = "orana_";
/// Memory in KiB and number of passes of Argon2id, as OWASP recommends.
const HASH_COST: (u32, u32) = (19 << 10, 2);

/// The rights of an account. Each role includes the previous ones.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum Role {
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
    fn area(self) -> &'static str {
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
    pub patterns: AccessPatterns,
    /// Milliseconds since 1970.
    pub expires_at: Option<i64>,
    /// The last use of a token, to within an hour, in milliseconds since 1970.
    pub used_at: Option<i64>,
    salt: String,
    cost: (u32, u32),
    /// Argon2id of the password, or SHA-256 of the token.
    pub(crate) hash: String,
    /// The secret of SASL DIGEST-MD5, which is as good as the password.
    pub(crate) digest_md5: Option<[u8; 16]>,
    /// The command that has last changed the record; 0 for a new account.
    #[serde(skip)]
    changed: Zxid,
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

impl Account {
    /// A viewer that no password and no token matches yet.
    pub fn new(kind: AccountKind, name: &str) -> Account {
        Account {
            kind,
            name: name.to_owned(),
            role: Role::Viewer,
            patterns: AccessPatterns::default(),
            expires_at: None,
            used_at: None,
            salt: "-".repeat(16),
            cost: HASH_COST,
            hash: String::new(),
            digest_md5: None,
            changed: Zxid(0),
        }
    }

    /// Reads one account.
    pub fn read(state: &State, kind: AccountKind, name: &str) -> Option<Account> {
        Account::decode(state.record(&[kind.area(), name])?)
    }

    /// Reads all accounts of a kind.
    pub fn all(state: &State, kind: AccountKind) -> Vec<Account> {
        state.records(&[kind.area()]).filter_map(Account::decode).collect()
    }

    fn decode(record: RecordRef<'_>) -> Option<Account> {
        Some(Account {
            changed: record.changed,
            ..serde_json::from_slice(record.data).ok()?
        })
    }

    /// The write that stores this account, unless it was changed since it was read.
    pub fn save(&self) -> RecordWrite {
        RecordWrite::new(
            &[self.kind.area(), &self.name],
            Some(serde_json::to_vec(self).unwrap_or_default()),
        )
        .expecting(self.changed)
    }

    /// The write that removes this account.
    pub fn remove(&self) -> RecordWrite {
        RecordWrite {
            data: None,
            ..self.save()
        }
    }

    /// Whether the user can authenticate with SASL DIGEST-MD5.
    pub fn has_digest_md5(&self) -> bool {
        self.digest_md5.is_some()
    }

    /// Sets the password, which ends all sessions of the user. Blocks for tens of milliseconds.
    ///
    /// # Errors
    /// If the system provides no random numbers or no memory.
    pub fn set_password(&mut self, password: &str, with_digest_md5: bool) -> io::Result<()> {
        (self.salt, self.cost) = (random_text()?, HASH_COST);
        self.hash = self
            .hash_password(password)
            .map_err(|error| io::Error::other(error.to_string()))?;
        self.digest_md5 = with_digest_md5.then(|| digest_md5::secret(&self.name, password));
        Ok(())
    }

    /// Makes the text of this token: `orana_NAME_RANDOM`. Only its hash is stored.
    ///
    /// # Errors
    /// If the system provides no random numbers.
    pub fn draw_token(&mut self) -> io::Result<String> {
        let token = format!("{TOKEN_PREFIX}{}_{}", self.name, random_text()?);
        self.hash = sha256(&token);
        Ok(token)
    }

    pub(crate) fn has_password(&self, password: &str) -> bool {
        self.hash_password(password)
            .is_ok_and(|hash| is_same_secret(&hash, &self.hash))
    }

    fn hash_password(&self, password: &str) -> Result<String, argon2::Error> {
        let hasher = Argon2::new(
            Algorithm::Argon2id,
            Version::V0x13,
            Params::new(self.cost.0, self.cost.1, 1, None)?,
        );
        let mut hash = [0; 32];
        hasher.hash_password_into(password.as_bytes(), self.salt.as_bytes(), &mut hash)?;
        Ok(URL_SAFE_NO_PAD.encode(hash))
    }

    /// Whether the stored account still has this secret and these rights at the time `now`.
    pub(crate) fn is_current(&self, state: &State, now: i64) -> bool {
        let is_equal =
            |stored: Account| (&stored.hash, stored.role, &stored.patterns) == (&self.hash, self.role, &self.patterns);
        let record = state.record(&[self.kind.area(), &self.name]);
        self.expires_at.is_none_or(|end| now < end)
            && record
                .is_some_and(|record| record.changed == self.changed || Account::decode(record).is_some_and(is_equal))
    }
}
