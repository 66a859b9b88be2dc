//! Users and service accounts, as the system part of the state stores them.

use std::io;
use std::time::Duration;

use argon2::{Algorithm, Argon2, Params, Version};
use base64::Engine;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use orana_core::Timestamp;
use orana_sso::ProviderKind;
use orana_state::system::RecordRef;
use orana_state::{Area, Record, RecordWrite, State, Zxid};
use ring::{digest, hmac};
use serde::{Deserialize, Serialize};
use subtle::ConstantTimeEq;

use crate::binding::{Role, RoleBinding};
use crate::credential::Credential;
use crate::digest_md5;
use crate::external_user::ExternalProfile;
use crate::group::Group;
use crate::session_token::SessionKey;

pub(crate) const TOKEN_PREFIX: &str = "orana_";
/// Tells a service account from a user of the same name.
pub const SERVICE_NAME_PREFIX: &str = "token:";
/// Memory in KiB and number of passes of Argon2id, as OWASP recommends.
const HASH_COST: (u32, u32) = (19 << 10, 2);

/// Starts a bcrypt hash, and none of Orana's own, which are Base64.
const BCRYPT_PREFIX: &str = "$2";
/// Nacos uses 10. Each step doubles the time of a login.
const MAX_BCRYPT_COST: u32 = 14;

/// How an account proves itself.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum AccountKind {
    /// With name and password.
    User,
    /// With a generated token that starts with `orana_`.
    Service,
    /// Through an identity provider, with OIDC or LDAP.
    External,
}

impl AccountKind {
    /// The kind of the user with this name.
    pub fn of_user(name: &str) -> AccountKind {
        match ProviderKind::split(name) {
            Some(_) => AccountKind::External,
            None => AccountKind::User,
        }
    }

    /// The first part of the key of an account.
    pub(crate) fn directory(self) -> &'static str {
        match self {
            AccountKind::User => "users",
            AccountKind::Service => "service-accounts",
            AccountKind::External => "external-users",
        }
    }
}

/// A user or a service account.
#[derive(Clone, Serialize, Deserialize)]
pub struct Account {
    /// User or service account.
    pub kind: AccountKind,
    /// Unique among the accounts of its kind.
    pub name: String,
    /// Its permissions; see [`RoleBinding::validate`]. An external user gets those of its groups whenever it is read.
    pub bindings: Vec<RoleBinding>,
    /// A user has one, and a service account two while it rotates its token, the older one first. An external user
    /// has one for each session. The account of a [`Caller`](crate::Caller) has only the one with which that client has
    /// logged in.
    pub credentials: Vec<Credential>,
    /// Whether the password is too short for a person, and was kept for an application that already has it.
    pub has_short_password: bool,
    /// Whether a client certificate with the name of this user logs in as this user.
    pub by_certificate: bool,
    /// Present for an external user.
    pub external: Option<ExternalProfile>,
    salt: String,
    cost: (u32, u32),
    /// The secret of SASL DIGEST-MD5, which is as good as the password.
    pub(crate) digest_md5: Option<[u8; 16]>,
    /// The command that has last changed the record; 0 for a new account.
    #[serde(skip)]
    changed: Zxid,
}

/// What has become of an account since a client has logged in.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum AccountStatus {
    Current,
    /// The same login gives other role bindings.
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

pub(crate) fn sha256_bytes(text: &str) -> [u8; digest::SHA256_OUTPUT_LEN] {
    let mut bytes = [0; digest::SHA256_OUTPUT_LEN];
    bytes.copy_from_slice(digest::digest(&digest::SHA256, text.as_bytes()).as_ref());
    bytes
}

pub(crate) fn sha256(text: &str) -> String {
    URL_SAFE_NO_PAD.encode(sha256_bytes(text))
}

/// Compares in a time that does not depend on the position of the first difference.
pub(crate) fn is_same_secret(one: &str, other: &str) -> bool {
    one.as_bytes().ct_eq(other.as_bytes()).into()
}

impl Record for Account {
    const AREA: Area = Area::Accounts;
    const VERSION: u8 = 3;
}

impl Account {
    /// A viewer that no password and no token matches yet.
    pub fn new(kind: AccountKind, name: &str) -> Account {
        Account {
            kind,
            name: name.to_owned(),
            bindings: vec![RoleBinding::everywhere(Role::Viewer)],
            credentials: Vec::new(),
            has_short_password: false,
            by_certificate: false,
            external: None,
            salt: "-".repeat(16),
            cost: HASH_COST,
            digest_md5: None,
            changed: Zxid(0),
        }
    }

    /// Reads one account.
    pub fn read(state: &State, kind: AccountKind, name: &str) -> Option<Account> {
        Account::decode(state, state.record(Area::Accounts, &[kind.directory(), name])?)
    }

    /// Reads the account with this [`Caller::account_name`](crate::Caller::account_name).
    pub fn named(state: &State, name: &str) -> Option<Account> {
        match name.strip_prefix(SERVICE_NAME_PREFIX) {
            Some(name) => Account::read(state, AccountKind::Service, name),
            None => Account::read(state, AccountKind::of_user(name), name),
        }
    }

    /// Like [`Account::read`], with only the credentials that `is_proved` accepts, and `None` if there are none. A forged
    /// proof therefore causes no lookups of groups.
    pub(crate) fn read_proved(
        state: &State,
        kind: AccountKind,
        name: &str,
        is_proved: impl Fn(&Credential) -> bool,
    ) -> Option<Account> {
        let mut account = Account::decode_record(state.record(Area::Accounts, &[kind.directory(), name])?)?;
        account.credentials.retain(is_proved);
        (!account.credentials.is_empty()).then(|| account.with_group_bindings(state))
    }

    /// Reads all accounts of a kind, skipping records that cannot be decoded.
    pub fn all(state: &State, kind: AccountKind) -> Vec<Account> {
        state
            .records(Area::Accounts, &[kind.directory()])
            .filter_map(|record| Account::decode(state, record))
            .collect()
    }

    /// Whether any account is stored, including one that cannot be decoded.
    pub fn any_exists(state: &State) -> bool {
        [AccountKind::User, AccountKind::Service]
            .into_iter()
            .any(|kind| state.records(Area::Accounts, &[kind.directory()]).next().is_some())
    }

    /// Whether some user is an administrator. A user that cannot be decoded counts as one, because a server without
    /// an administrator reopens its setup and gives anonymous callers more permissions.
    pub(crate) fn administrator_exists(state: &State) -> bool {
        state
            .records(Area::Accounts, &[AccountKind::User.directory()])
            .any(|record| Account::decode(state, record).is_none_or(|user| user.role() == Some(Role::Admin)))
    }

    fn decode(state: &State, record: RecordRef<'_>) -> Option<Account> {
        Some(Account::decode_record(record)?.with_group_bindings(state))
    }

    fn decode_record(record: RecordRef<'_>) -> Option<Account> {
        let mut account = Account::from_bytes(&[record.name], record.data).ok()?;
        account.changed = record.changed;
        Some(account)
    }

    fn with_group_bindings(mut self, state: &State) -> Account {
        if let Some(profile) = &self.external {
            self.bindings = Group::combined_bindings(state, &profile.groups);
        }
        self
    }

    /// Whether the account has yet to be stored.
    pub(crate) fn is_new(&self) -> bool {
        self.changed == Zxid(0)
    }

    /// The key of its records in [`Area::Accounts`] and [`Area::ClosedSessions`].
    pub(crate) fn key(&self) -> [&str; 2] {
        [self.kind.directory(), &self.name]
    }

    /// The write that stores this account, unless it was changed since it was read.
    pub fn save(&self) -> RecordWrite {
        self.put(&self.key()).expecting(self.changed)
    }

    /// The writes that remove this account and the other records about it.
    pub fn remove(&self, state: &State) -> Vec<RecordWrite> {
        let mut writes = vec![Account::delete(&self.key()).expecting(self.changed)];
        writes.extend(
            self.credentials
                .iter()
                .filter_map(|credential| credential.forget_use(state)),
        );
        writes.extend(self.external.as_ref().map(ExternalProfile::forget_subject));
        if state.record(Area::ClosedSessions, &self.key()).is_some() {
            writes.push(RecordWrite::new(Area::ClosedSessions, &self.key(), None));
        }
        writes
    }

    /// Whether the user can authenticate with SASL DIGEST-MD5.
    pub fn has_digest_md5(&self) -> bool {
        self.digest_md5.is_some()
    }

    /// The highest role in its bindings.
    pub fn role(&self) -> Option<Role> {
        self.bindings.iter().map(|binding| binding.role).max()
    }

    /// Whether its applications may write the resource.
    pub fn may_write(&self, namespace: &str, path: &str) -> bool {
        let mut bindings = self.bindings.iter();
        bindings.any(|binding| binding.role >= Role::Client && binding.scopes.permit_writing(namespace, path))
    }

    /// Whether an administrator has given it this application by name, so that it has not chosen the name itself.
    pub fn is_assigned(&self, namespace: &str, application: &str) -> bool {
        self.bindings.iter().any(|binding| {
            binding.role >= Role::Client
                && binding.scopes.permit_writing_in(namespace)
                && binding.scopes.name_service(application)
        })
    }

    /// The password of a user, or the token with which the client of a service account has logged in.
    pub(crate) fn credential(&self) -> Option<&Credential> {
        self.credentials.first()
    }

    /// The stored hash of [`Account::credential`]. Empty, and so unlike any computed hash, if there is none.
    pub(crate) fn hash(&self) -> &str {
        self.credential().map_or("", |credential| &credential.hash)
    }

    /// The account with only the unexpired credential that `is_proved` accepts. An external user whose groups have
    /// lost their roles cannot log in.
    pub(crate) fn logged_in_with(mut self, now: Timestamp, is_proved: impl Fn(&Credential) -> bool) -> Option<Account> {
        self.credentials
            .retain(|credential| !credential.has_expired(now) && is_proved(credential));
        (!self.credentials.is_empty() && !self.bindings.is_empty()).then_some(self)
    }

    /// Sets the password, which ends all sessions of the user. Computes one slow hash.
    pub(crate) fn set_password(
        &mut self,
        password: &str,
        with_digest_md5: bool,
        now: Timestamp,
    ) -> io::Result<SessionKey> {
        self.salt = random_text()?;
        self.cost = HASH_COST;
        let (hash, key) = self.derive_secrets(password)?;
        self.digest_md5 = with_digest_md5.then(|| digest_md5::secret(&self.name, password));
        self.credentials = vec![Credential {
            hash,
            session_key: Some(key.public_half()),
            created_at: now,
            expires_at: None,
        }];
        Ok(key)
    }

    /// Gives the user the password that it has in Nacos, by its bcrypt hash. The same hash again ends no session.
    ///
    /// # Errors
    /// If the text is no such hash, or the system provides no random numbers.
    pub fn import_password(&mut self, hash: &str, now: Timestamp) -> io::Result<()> {
        let cost = hash.strip_prefix(BCRYPT_PREFIX).and_then(|rest| rest.split('$').nth(1));
        if !cost.is_some_and(|cost| cost.parse().is_ok_and(|cost: u32| cost <= MAX_BCRYPT_COST)) {
            return Err(io::Error::other("Nacos does not show a bcrypt hash of its password"));
        }
        if self.hash() != hash {
            self.salt = random_text()?;
            // Its length is unknown, so the user needs a new one before it gets the role of a person.
            self.has_short_password = true;
            self.credentials = vec![Credential {
                hash: hash.to_owned(),
                session_key: None,
                created_at: now,
                expires_at: None,
            }];
        }
        Ok(())
    }

    /// Whether the user still has the password that it had in Nacos.
    pub fn is_imported(&self) -> bool {
        self.hash().starts_with(BCRYPT_PREFIX)
    }

    /// Sets a hash that no password matches, for a user that has only its certificate.
    ///
    /// # Errors
    /// If the system provides no random numbers.
    pub fn lock_password(&mut self, now: Timestamp) -> io::Result<()> {
        self.credentials = vec![Credential {
            hash: random_text()?,
            session_key: None,
            created_at: now,
            expires_at: None,
        }];
        Ok(())
    }

    /// Generates another token for this service account, `orana_NAME_RANDOM`, and returns it. Only its hash is stored.
    ///
    /// # Errors
    /// If the system provides no random numbers.
    pub fn add_token(&mut self, lifetime: Option<Duration>, now: Timestamp) -> io::Result<String> {
        let token = format!("{TOKEN_PREFIX}{}_{}", self.name, random_text()?);
        self.credentials.push(Credential {
            hash: sha256(&token),
            session_key: Some(SessionKey::of_token(&token)?.public_half()),
            created_at: now,
            expires_at: lifetime.map(|lifetime| now + lifetime),
        });
        Ok(token)
    }

    /// Returns the key for the user's session tokens, or `None` if the password is wrong. Computes one slow hash.
    pub(crate) fn unlock(&self, password: &str) -> io::Result<Option<SessionKey>> {
        if self.is_imported() {
            // The bcrypt hash stays, because another one would end the connections of all clients of this user.
            let is_right = bcrypt::verify(password, self.hash()).unwrap_or(false);
            return is_right.then(|| Ok(self.derive_secrets(password)?.1)).transpose();
        }
        let (hash, key) = self.derive_secrets(password)?;
        Ok(is_same_secret(&hash, self.hash()).then_some(key))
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

    /// Compares the account of a client with the stored one at the time `now`.
    pub(crate) fn account_status(&self, state: &State, now: Timestamp) -> AccountStatus {
        let is_valid = self.credential().is_some_and(|credential| !credential.has_expired(now));
        let Some(record) = state.record(Area::Accounts, &self.key()).filter(|_| is_valid) else {
            return AccountStatus::Ended;
        };
        // The bindings of an external user change without a write to its record.
        if record.changed == self.changed && self.external.is_none() {
            return AccountStatus::Current;
        }
        let stored = Account::decode(state, record)
            .and_then(|stored| stored.logged_in_with(now, |credential| credential.hash == self.hash()))
            .filter(|stored| stored.by_certificate || !self.by_certificate);
        match stored {
            Some(stored) if stored.bindings == self.bindings => AccountStatus::Current,
            Some(_) => AccountStatus::OtherPermissions,
            None => AccountStatus::Ended,
        }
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
        administrator.bindings = vec![RoleBinding::everywhere(Role::Admin)];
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
