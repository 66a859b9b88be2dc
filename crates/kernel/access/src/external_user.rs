//! Decides what the state keeps about a person who logs in through an identity provider.
//!
//! The person has one [`Account`], whose name starts with `oidc:` or `ldap:` and so differs from all local ones. Each login
//! adds a credential that expires, with the public half of a random [`SessionKey`]. The private half signs one session
//! token and is dropped, so nothing in a backup logs the person in.

use std::io;

use orana_core::Timestamp;
use orana_sso::Identity;
use orana_state::{Area, RecordWrite, State, Zxid};
use serde::{Deserialize, Serialize};

use crate::account::{Account, AccountKind, hex, random_text, sha256_bytes};
use crate::credential::Credential;
use crate::group::Group;
use crate::session_token::SessionKey;

/// The directory in [`Area::Accounts`] that has the user name for each [`ExternalProfile::subject`].
const SUBJECTS: &str = "external-subjects";
/// The directory in [`Area::Accounts`] that has the subject for each name without a suffix. These records outlive their
/// users, because drafts, drains and audit entries refer to a user by name.
const NAME_OWNERS: &str = "external-names";
/// After this many names, all new users get a suffix, which needs no record.
const MAX_OWNED_NAMES: usize = 20_000;
/// Starts the [`Credential::hash`] of a personal token.
const PERSONAL_TOKEN_MARK: &str = "personal.";
/// Another login ends the oldest session. Personal tokens have the same limit, and are counted separately.
const MAX_SESSIONS: usize = 10;
/// The account is decoded for each request.
const MAX_GROUPS_BYTES: usize = 16 << 10;
const MAX_NAME_CHARS: usize = 64;
/// How much of the subject tells two people with the same name apart.
const SUFFIX_CHARS: usize = 12;
const SUFFIX_SEPARATOR: char = '~';

/// What the identity provider said about a person at their latest login.
#[derive(Clone, Serialize, Deserialize)]
pub struct ExternalProfile {
    /// A hash of the provider and the person's permanent ID there.
    subject: String,
    /// Their groups, including those without role bindings.
    pub groups: Vec<String>,
}

impl ExternalProfile {
    /// The write that frees the subject when its account is removed.
    pub(crate) fn forget_subject(&self) -> RecordWrite {
        RecordWrite::new(Area::Accounts, &[SUBJECTS, &self.subject], None)
    }
}

impl Account {
    /// The account of this person, with the groups of `identity` and their role bindings. It is new if the person has none.
    pub fn of_identity(state: &State, identity: &Identity) -> Account {
        let prefix = identity.provider.prefix();
        let subject = hex(&sha256_bytes(&format!("{prefix}{}", identity.subject)));
        let stored = state
            .record(Area::Accounts, &[SUBJECTS, &subject])
            .and_then(|name| Account::read(state, AccountKind::External, str::from_utf8(name.data).ok()?));
        let mut account = stored.unwrap_or_else(|| {
            let name = format!("{prefix}{}", plain_name(&identity.name));
            Account::new(AccountKind::External, &unique_name(state, name, &subject))
        });
        let groups = select_groups(state, &identity.groups);
        account.bindings = Group::combined_bindings(state, &groups);
        account.external = Some(ExternalProfile { subject, groups });
        account
    }

    /// Adds a session that ends at `expires_at`, and returns its session token. The caller stores the account.
    pub(crate) fn add_session(&mut self, now: Timestamp, expires_at: Timestamp) -> io::Result<String> {
        let key = self.add_credential(random_text()?, now, expires_at)?;
        Ok(key.issue(self, now))
    }

    /// Like [`Account::add_session`], for a personal token, which has no idle timeout.
    pub(crate) fn add_personal_token(&mut self, now: Timestamp, expires_at: Timestamp) -> io::Result<String> {
        let key = self.add_credential(format!("{PERSONAL_TOKEN_MARK}{}", random_text()?), now, expires_at)?;
        Ok(key.issue_until(self, now, expires_at))
    }

    fn add_credential(&mut self, hash: String, now: Timestamp, expires_at: Timestamp) -> io::Result<SessionKey> {
        let key = SessionKey::of_token(&random_text()?)?;
        let credential = Credential {
            hash,
            session_key: Some(key.public_half()),
            created_at: now,
            expires_at: Some(expires_at),
        };
        self.credentials.retain(|older| !older.has_expired(now));
        let is_same_kind = |older: &Credential| is_personal_token(older) == is_personal_token(&credential);
        if self.credentials.iter().filter(|older| is_same_kind(older)).count() >= MAX_SESSIONS
            && let Some(oldest) = self.credentials.iter().rposition(is_same_kind)
        {
            self.credentials.remove(oldest);
        }
        // The newest one comes first, because a session token is issued for the first credential.
        self.credentials.insert(0, credential);
        Ok(key)
    }

    /// When the single sign-on session with which this client has logged in expires. `None` for a local account.
    pub fn sso_expiry(&self) -> Option<Timestamp> {
        self.external.as_ref().and(self.credential())?.expires_at
    }

    /// The writes that store an external user. They are rejected if another login has come first.
    pub(crate) fn save_external(&self) -> Vec<RecordWrite> {
        let mut writes = vec![self.save()];
        if let Some(profile) = self.external.as_ref().filter(|_| self.is_new()) {
            let name = Some(self.name.clone().into_bytes());
            writes.push(RecordWrite::new(Area::Accounts, &[SUBJECTS, &profile.subject], name).expecting(Zxid(0)));
            if !self.name.contains(SUFFIX_SEPARATOR) {
                let owner = Some(profile.subject.clone().into_bytes());
                writes.push(RecordWrite::new(Area::Accounts, &[NAME_OWNERS, &self.name], owner));
            }
        }
        writes
    }
}

fn is_personal_token(credential: &Credential) -> bool {
    credential.hash.starts_with(PERSONAL_TOKEN_MARK)
}

/// The name for a new user. A person who takes over a name at the provider must not inherit its drafts and history.
fn unique_name(state: &State, mut name: String, subject: &str) -> String {
    let is_available = match state.record(Area::Accounts, &[NAME_OWNERS, &name]) {
        Some(owner) => owner.data == subject.as_bytes(),
        None => state.records(Area::Accounts, &[NAME_OWNERS]).count() < MAX_OWNED_NAMES,
    };
    if !is_available {
        name.push(SUFFIX_SEPARATOR);
        name.extend(subject.chars().take(SUFFIX_CHARS));
    }
    name
}

/// The name with the characters that local accounts may have, so that it cannot imitate another one in the audit log.
/// Chinese characters stay too: unlike Cyrillic or Greek letters, they do not pass for Latin ones.
fn plain_name(name: &str) -> String {
    let plain = |character: char| match character {
        'a'..='z' | 'A'..='Z' | '0'..='9' | '.' | '-' | '@' | '\u{4E00}'..='\u{9FFF}' => character,
        _ => '_',
    };
    name.chars().take(MAX_NAME_CHARS).map(plain).collect()
}

/// As many groups as fit, starting with those that have role bindings. The others are kept in case they get some.
fn select_groups(state: &State, groups: &[String]) -> Vec<String> {
    let (bound, others): (Vec<_>, Vec<_>) = groups.iter().partition(|name| Group::exists(state, name));
    let mut bytes = 0;
    let fitting = bound.into_iter().chain(others).take_while(|name| {
        bytes += name.len();
        bytes <= MAX_GROUPS_BYTES
    });
    fitting.cloned().collect()
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use base64::Engine;
    use base64::engine::general_purpose::URL_SAFE_NO_PAD;
    use orana_sso::ProviderKind;
    use orana_state::{Command, CommandAction};

    use super::*;
    use crate::account::AccountStatus;
    use crate::binding::{Role, RoleBinding};
    use crate::session_token::SessionToken;

    const NOW: Timestamp = Timestamp::from_secs(1_000_000);
    const LIFETIME: Duration = Duration::from_hours(8);

    fn apply(state: &mut State, writes: impl IntoIterator<Item = RecordWrite>) {
        for write in writes {
            let command = Command::of_server(CommandAction::WriteRecord(write));
            assert!(state.apply_command(&command, &mut Vec::new()).result.is_ok());
        }
    }

    fn bind(state: &mut State, name: &str, role: Role) {
        let mut group = Group::read(state, name).unwrap().unwrap_or(Group::new(name.to_owned()));
        group.bindings = vec![RoleBinding::everywhere(role)];
        apply(state, [group.save()]);
    }

    fn state_with_viewers() -> State {
        let mut state = State::new();
        bind(&mut state, "oidc:staff", Role::Viewer);
        state
    }

    fn person(subject: &str, name: &str) -> Identity {
        Identity {
            provider: ProviderKind::Oidc,
            subject: subject.to_owned(),
            name: name.to_owned(),
            groups: vec!["oidc:ops".to_owned(), "oidc:staff".to_owned()],
        }
    }

    fn log_in(state: &mut State, identity: &Identity) -> String {
        let mut account = Account::of_identity(state, identity);
        let session_token = account.add_session(NOW, NOW + LIFETIME).unwrap();
        apply(state, account.save_external());
        session_token
    }

    fn open(state: &State, text: &str, now: Timestamp) -> Option<Account> {
        let (session_token, account) = SessionToken::open(text, state, now)?;
        session_token.is_signed_by(&account).then_some(account)
    }

    #[test]
    fn a_name_belongs_to_the_first_subject_that_had_it() {
        let mut state = state_with_viewers();
        for (subject, name, expected) in [
            ("1", "ada", "oidc:ada"),
            ("1", "renamed", "oidc:ada"),
            ("2", "ada", "oidc:ada~"),
            ("3", "ada~1 (root)\n", "oidc:ada_1__root__"),
            ("4", "张三", "oidc:张三"),
            ("5", "\u{430}da\u{202E}", "oidc:_da_"),
        ] {
            let session_token = log_in(&mut state, &person(subject, name));
            let name = open(&state, &session_token, NOW).unwrap().name;
            assert_eq!(name.split_inclusive('~').next(), Some(expected));
        }
        assert!(Account::all(&state, AccountKind::User).is_empty());
    }

    #[test]
    fn the_name_of_a_deleted_user_stays_with_its_subject() {
        let mut state = state_with_viewers();
        log_in(&mut state, &person("1", "ada"));
        let removals = Account::of_identity(&state, &person("1", "ada")).remove(&state);
        apply(&mut state, removals);
        for (subject, expected) in [("2", "oidc:ada~"), ("1", "oidc:ada")] {
            let session_token = log_in(&mut state, &person(subject, "ada"));
            let name = open(&state, &session_token, NOW).unwrap().name;
            assert_eq!(name.split_inclusive('~').next(), Some(expected));
        }
    }

    #[test]
    fn personal_tokens_have_no_idle_timeout_and_end_no_session() {
        let mut state = state_with_viewers();
        let session_token = log_in(&mut state, &person("1", "ada"));
        let expires_at = NOW + Duration::from_hours(48);
        let mut account = Account::of_identity(&state, &person("1", "ada"));
        let mut tokens: Vec<String> = (0..2 * MAX_SESSIONS)
            .map(|_| account.add_personal_token(NOW, expires_at).unwrap())
            .collect();
        apply(&mut state, account.save_external());

        assert!(open(&state, &session_token, NOW).is_some());
        tokens.retain(|text| open(&state, text, expires_at - Duration::from_secs(1)).is_some());
        assert_eq!(tokens.len(), MAX_SESSIONS);
        assert!(open(&state, &tokens[0], expires_at).is_none());
    }

    #[test]
    fn a_session_follows_the_bindings_of_its_groups() {
        let mut state = state_with_viewers();
        let session_token = log_in(&mut state, &person("1", "ada"));
        let viewer = open(&state, &session_token, NOW).unwrap();
        assert_eq!(viewer.account_status(&state, NOW), AccountStatus::Current);

        bind(&mut state, "oidc:ops", Role::Admin);
        let bindings = open(&state, &session_token, NOW).unwrap().bindings;
        assert_eq!(bindings, [RoleBinding::everywhere(Role::Admin)]);
        assert_eq!(viewer.account_status(&state, NOW), AccountStatus::OtherPermissions);
        assert!(!Account::administrator_exists(&state));

        let removals: Vec<_> = Group::all(&state).iter().map(Group::remove).collect();
        apply(&mut state, removals);
        assert!(open(&state, &session_token, NOW).is_none());
        assert_eq!(viewer.account_status(&state, NOW), AccountStatus::Ended);
    }

    #[test]
    fn activity_does_not_extend_a_session() {
        let mut state = state_with_viewers();
        let text = log_in(&mut state, &person("1", "ada"));
        let last_moment = NOW + LIFETIME - Duration::from_secs(1);
        let (session_token, account) = SessionToken::open(&text, &state, last_moment).unwrap();
        let extended = session_token.extend(&account, last_moment);
        assert!(open(&state, &extended, last_moment).is_some());
        assert!(open(&state, &extended, NOW + LIFETIME).is_none());
    }

    #[test]
    fn any_number_of_logins_and_groups_takes_bounded_space() {
        let mut state = state_with_viewers();
        let mut identity = person("1", "ada");
        identity
            .groups
            .splice(..0, (0..5_000).map(|number| format!("oidc:{number}")));
        let mut sessions = Vec::new();
        let mut sizes = Vec::new();
        for _ in 0..3 * MAX_SESSIONS {
            sessions.push(log_in(&mut state, &identity));
            sizes.push(state.memory_bytes());
        }
        assert_eq!(sizes.last(), sizes.get(MAX_SESSIONS));
        sessions.retain(|text| open(&state, text, NOW).is_some());
        assert_eq!(sessions.len(), MAX_SESSIONS);
        let groups = open(&state, &sessions[0], NOW).unwrap().external.unwrap().groups;
        assert!(groups.concat().len() <= MAX_GROUPS_BYTES);
    }

    #[test]
    fn the_stored_account_makes_no_session_token() {
        let mut state = state_with_viewers();
        log_in(&mut state, &person("1", "ada"));
        let stored = Account::read(&state, AccountKind::External, "oidc:ada").unwrap();
        let public_key = URL_SAFE_NO_PAD.decode(stored.credentials[0].session_key.as_ref().unwrap());
        for guess in [
            SessionKey::of_token(stored.hash()),
            SessionKey::of_seed(&public_key.unwrap()),
        ] {
            assert!(open(&state, &guess.unwrap().issue(&stored, NOW), NOW).is_none());
        }
    }
}
