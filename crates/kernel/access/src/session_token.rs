//! The proof of a login: the cookie of the console, and the access token of Nacos clients.
//!
//! A login is signed with a key that is derived from the password. The state has only the public half of that
//! key, so nothing in a backup makes a session token. Every member can verify it, a login needs no write and works
//! without quorum, and a new password ends all sessions.
//!
//! The end of the idle time moves while the user works, and the server has no password then. So a second, cheap
//! signature with the stored hash covers the whole session token. It is worthless without the first one.

use std::collections::BTreeSet;
use std::io;
use std::sync::Arc;
use std::time::Duration;

use base64::Engine;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use orana_core::Timestamp;
use orana_sso::ProviderKind;
use orana_state::{Area, CorruptRecord, Record, RecordWrite, State, Zxid};
use ring::signature::{ED25519, Ed25519KeyPair, KeyPair, UnparsedPublicKey};
use ring::{digest, hmac};
use serde::{Deserialize, Serialize};

use crate::account::{Account, AccountKind, sha256};
use crate::credential::Credential;

pub(crate) const SESSION_TOKEN_PREFIX: &str = "session.";
const IDLE_TIMEOUT: Duration = Duration::from_hours(12);
const LIFETIME: Duration = Duration::from_hours(7 * 24);
/// How far a member may lag behind the one that has stored a single sign-on session.
const REPLICATION_WINDOW: Duration = Duration::from_secs(30);
/// With more logouts than this, the oldest of them also closes the sessions that the account started before it.
const MAX_CLOSED_SESSIONS: usize = 100;

/// The content of a session token.
#[derive(Serialize, Deserialize)]
pub struct SessionToken {
    kind: AccountKind,
    name: String,
    started_at: Timestamp,
    expires_at: Timestamp,
    /// Signs kind, name and start with the [`SessionKey`].
    proof: String,
}

/// The sessions that one account has closed, by the times at which they started. Its size is bounded, so a loop of
/// logins and logouts cannot fill the state.
#[derive(Default, Serialize, Deserialize)]
struct ClosedSessions {
    /// All sessions up to this time are closed.
    through: Option<Timestamp>,
    later: BTreeSet<Timestamp>,
}

/// The key with which an account signs its logins. It exists only in the memory of a member that has seen the
/// password or the token.
#[derive(Clone)]
pub struct SessionKey(Arc<Ed25519KeyPair>);

impl SessionKey {
    pub(crate) fn of_seed(seed: &[u8]) -> io::Result<SessionKey> {
        let pair = Ed25519KeyPair::from_seed_unchecked(seed);
        let pair = pair.map_err(|error| io::Error::other(format!("cannot create the session token key: {error}")))?;
        Ok(SessionKey(Arc::new(pair)))
    }

    /// A token is random, so a fast hash is enough. The prefix separates it from the stored hash.
    pub(crate) fn of_token(token: &str) -> io::Result<SessionKey> {
        SessionKey::of_seed(digest::digest(&digest::SHA256, format!("ticket key {token}").as_bytes()).as_ref())
    }

    pub(crate) fn public_half(&self) -> String {
        URL_SAFE_NO_PAD.encode(self.0.public_key())
    }

    pub(crate) fn sign(&self, text: &str) -> String {
        URL_SAFE_NO_PAD.encode(self.0.sign(text.as_bytes()))
    }

    /// Starts a session of the account at the time `now`, and returns its session token.
    pub fn issue(&self, account: &Account, now: Timestamp) -> String {
        self.issue_until(account, now, now)
    }

    /// Like [`SessionKey::issue`], but no idle time ends the session before `expires_at`.
    pub(crate) fn issue_until(&self, account: &Account, now: Timestamp, expires_at: Timestamp) -> String {
        let mut session_token = SessionToken {
            kind: account.kind,
            name: account.name.clone(),
            started_at: now,
            expires_at,
            proof: String::new(),
        };
        session_token.proof = self.sign(&session_token.login());
        session_token.extend(account, now)
    }
}

/// Whether the [`SessionKey`] of the credential has signed the text.
pub(crate) fn is_signature(credential: &Credential, text: &str, signature: &str) -> bool {
    let key = credential.session_key.as_ref();
    let key = key.and_then(|key| URL_SAFE_NO_PAD.decode(key).ok());
    let (Some(key), Ok(signature)) = (key, URL_SAFE_NO_PAD.decode(signature)) else {
        return false;
    };
    UnparsedPublicKey::new(&ED25519, key)
        .verify(text.as_bytes(), &signature)
        .is_ok()
}

fn key(stored_hash: &str) -> hmac::Key {
    hmac::Key::new(hmac::HMAC_SHA256, stored_hash.as_bytes())
}

/// The content and the signature of a session token.
fn split(text: &str) -> Option<(Vec<u8>, Vec<u8>)> {
    let (content, signature) = text.strip_prefix(SESSION_TOKEN_PREFIX)?.split_once('.')?;
    Some((
        URL_SAFE_NO_PAD.decode(content).ok()?,
        URL_SAFE_NO_PAD.decode(signature).ok()?,
    ))
}

impl SessionToken {
    /// What the text says, without any check.
    pub(crate) fn claimed_by(text: &str) -> Option<SessionToken> {
        serde_json::from_slice(&split(text)?.0).ok()
    }

    /// The provider, if the text claims to be of a single sign-on so recent that this member may not know its key yet.
    pub(crate) fn provider_if_in_flight(text: &str, now: Timestamp) -> Option<ProviderKind> {
        let claimed = SessionToken::claimed_by(text)?;
        let (provider, _) = ProviderKind::split(&claimed.name)?;
        let is_recent = now.abs_diff(claimed.started_at) < REPLICATION_WINDOW;
        (claimed.kind == AccountKind::External && is_recent).then_some(provider)
    }

    /// The text for the client: valid for at least 12 hours, but not beyond 7 days after the login.
    pub fn extend(mut self, account: &Account, now: Timestamp) -> String {
        self.expires_at = self.expires_at.max(now + IDLE_TIMEOUT).min(self.started_at + LIFETIME);
        let content = serde_json::to_vec(&self).unwrap_or_default();
        let signature = hmac::sign(&key(account.hash()), &content);
        format!(
            "{SESSION_TOKEN_PREFIX}{}.{}",
            URL_SAFE_NO_PAD.encode(content),
            URL_SAFE_NO_PAD.encode(signature)
        )
    }

    /// Returns the session token with its account, if it has not ended at the time `now`. The caller must also check
    /// [`SessionToken::is_signed_by`], which takes too long for the lock of the state.
    pub(crate) fn open(text: &str, state: &State, now: Timestamp) -> Option<(SessionToken, Account)> {
        let (content, signature) = split(text)?;
        let session_token: SessionToken = serde_json::from_slice(&content).ok()?;
        let is_signer = |credential: &Credential| hmac::verify(&key(&credential.hash), &content, &signature).is_ok();
        let account = Account::read_proved(state, session_token.kind, &session_token.name, is_signer)?;
        let account = account.logged_in_with(now, |_| true)?;
        session_token
            .is_open(&account, state, now)
            .then_some((session_token, account))
    }

    /// Whether the session has neither expired nor been closed.
    pub(crate) fn is_open(&self, account: &Account, state: &State, now: Timestamp) -> bool {
        let closed = ClosedSessions::load(state, &account.key());
        now < self.expires_at
            && closed.is_ok_and(|closed| closed.is_none_or(|closed| !closed.value.contains(self.started_at)))
    }

    pub(crate) fn is_signed_by(&self, account: &Account) -> bool {
        let credential = account.credential();
        credential.is_some_and(|credential| is_signature(credential, &self.login(), &self.proof))
    }

    /// Stands for everything that [`SessionToken::is_signed_by`] looks at.
    pub(crate) fn fingerprint(&self, account: &Account) -> String {
        let key = account
            .credential()
            .and_then(|credential| credential.session_key.as_deref());
        sha256(&format!("{} {} {}", key.unwrap_or_default(), self.login(), self.proof))
    }

    fn login(&self) -> String {
        format!("{:?} {} {}", self.kind, self.name, self.started_at)
    }

    /// The write that ends the session on all members. It is rejected if the account has closed another one since `state`.
    ///
    /// # Errors
    /// If the record of the account's closed sessions cannot be read.
    pub fn end(&self, account: &Account, state: &State) -> Result<RecordWrite, CorruptRecord> {
        let stored = ClosedSessions::load(state, &account.key())?;
        let changed = stored.as_ref().map_or(Zxid(0), |stored| stored.changed);
        let mut closed = stored.map(|stored| stored.value).unwrap_or_default();
        closed.insert(self.started_at);
        Ok(closed.put(&account.key()).expecting(changed))
    }
}

impl Record for ClosedSessions {
    const AREA: Area = Area::ClosedSessions;
    const VERSION: u8 = 1;
}

impl ClosedSessions {
    fn contains(&self, started_at: Timestamp) -> bool {
        Some(started_at) <= self.through || self.later.contains(&started_at)
    }

    fn insert(&mut self, started_at: Timestamp) {
        self.later.insert(started_at);
        if self.later.len() > MAX_CLOSED_SESSIONS {
            self.through = self.through.max(self.later.pop_first());
        }
    }
}

#[cfg(test)]
mod tests {
    use orana_state::{Command, CommandAction};

    use super::*;

    fn store(account: &Account) -> State {
        let mut state = State::new();
        let save = Command::of_server(CommandAction::WriteRecord(account.save()));
        state.apply_command(&save, &mut Vec::new());
        state
    }

    fn is_valid(text: &str, state: &State) -> bool {
        SessionToken::open(text, state, Timestamp::UNIX_EPOCH)
            .is_some_and(|(session_token, account)| session_token.is_signed_by(&account))
    }

    #[test]
    fn a_session_ends_after_twelve_idle_hours_or_seven_days() {
        let mut account = Account::new(AccountKind::Service, "a");
        let key = SessionKey::of_token(&account.add_token(None, Timestamp::UNIX_EPOCH).unwrap()).unwrap();
        let state = store(&account);
        let mut text = key.issue(&account, Timestamp::UNIX_EPOCH);
        let mut now = Timestamp::UNIX_EPOCH;
        assert!(SessionToken::open(&text, &state, Timestamp::UNIX_EPOCH + IDLE_TIMEOUT).is_none());
        while let Some((session_token, _)) = SessionToken::open(&text, &state, now) {
            assert!(session_token.is_signed_by(&account));
            text = session_token.extend(&account, now);
            now += IDLE_TIMEOUT / 2;
        }
        assert_eq!(now, Timestamp::UNIX_EPOCH + LIFETIME);
    }

    #[test]
    fn any_number_of_logouts_takes_bounded_space_and_reopens_no_session() {
        let start = Timestamp::UNIX_EPOCH;
        let mut account = Account::new(AccountKind::Service, "a");
        let key = SessionKey::of_token(&account.add_token(None, start).unwrap()).unwrap();
        let mut state = store(&account);
        let issue = |second| key.issue(&account, start + Duration::from_secs(second));
        let kept = issue(1_250);
        let closed: Vec<String> = (1_000..1_300).filter(|second| *second != 1_250).map(issue).collect();
        let mut sizes = Vec::new();
        for text in &closed {
            let (session_token, account) = SessionToken::open(text, &state, start).unwrap();
            let write = session_token.end(&account, &state).unwrap();
            state.apply_command(&Command::of_server(CommandAction::WriteRecord(write)), &mut Vec::new());
            sizes.push(state.memory_bytes());
        }
        assert_eq!(sizes.last(), sizes.get(MAX_CLOSED_SESSIONS));
        assert!(
            closed
                .iter()
                .all(|text| SessionToken::open(text, &state, start).is_none())
        );
        assert!(is_valid(&kept, &state));
    }

    #[test]
    fn the_stored_account_makes_no_session_token() {
        let mut user = Account::new(AccountKind::User, "ada");
        let user_key = user
            .set_password("correct-horse", false, Timestamp::UNIX_EPOCH)
            .unwrap();
        let mut token = Account::new(AccountKind::Service, "ada");
        let token_key = SessionKey::of_token(&token.add_token(None, Timestamp::UNIX_EPOCH).unwrap()).unwrap();
        for (account, key) in [(user, user_key), (token, token_key)] {
            let state = store(&account);
            let genuine = key.issue(&account, Timestamp::UNIX_EPOCH);
            assert!(is_valid(&genuine, &state));

            for stored in [account.hash(), account.credentials[0].session_key.as_ref().unwrap()] {
                let guess = SessionKey::of_seed(&URL_SAFE_NO_PAD.decode(stored).unwrap()).unwrap();
                assert!(!is_valid(&guess.issue(&account, Timestamp::UNIX_EPOCH), &state));
            }
            // An old session token and the stored hash together start no new session.
            let (mut renewed, _) = SessionToken::open(&genuine, &state, Timestamp::UNIX_EPOCH).unwrap();
            renewed.started_at += Duration::from_millis(1);
            assert!(!is_valid(&renewed.extend(&account, Timestamp::UNIX_EPOCH), &state));
        }
    }
}
