//! Checks passwords, API tokens and session tokens, starts sessions, and sets passwords.

use std::io;
use std::net::IpAddr;
use std::sync::Arc;
use std::time::{Duration, Instant};

use orana_core::Secret;
use orana_core::audit::{AuditEvent, LoginMethod};
use orana_member::wall_time;
use orana_sso::ProviderKind;
use orana_state::{Command, CommandAction};

use crate::account::{Account, AccountKind, TOKEN_PREFIX, is_same_secret, sha256};
use crate::binding::Role;
use crate::caller::{AccessDenied, Caller, ClientOrigin, ProtocolKind};
use crate::control::AccessControl;
use crate::digest_md5::{DigestChallenge, DigestResponse};
use crate::login_limiter::{Admission, LoginAttempt};
use crate::nacos_token::NacosTokenKey;
use crate::session_token::{SESSION_TOKEN_PREFIX, SessionKey, SessionToken};

/// The least time of a failed check. An invented name costs no slow hash, and this hides the difference.
pub(crate) const FAILURE_DELAY: Duration = Duration::from_millis(100);
const MAX_VERIFIED_SESSION_TOKENS: usize = 50_000;

/// The proof that a client has sent.
#[derive(Debug)]
pub enum Credentials {
    /// Name and password. The password can be a token, with any name.
    Password(String, Secret),
    /// A token, or a session token.
    Bearer(Secret),
}

/// The slow hashes that wait behind each other. Guesses at one account therefore delay no other account.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub(crate) enum HashLane {
    /// The logins of one user that exists.
    Login(String),
    /// All changes of passwords.
    NewPassword,
}

/// What a member remembers of a password that has matched, so that many clients can reconnect at once.
pub(crate) struct ConfirmedPassword {
    slow_hash: String,
    fast_hash: String,
    session_key: SessionKey,
}

pub(crate) fn unavailable(error: impl ToString) -> AccessDenied {
    AccessDenied::Unavailable(error.to_string())
}

impl AccessControl {
    /// Whether the credentials are meant for another product and have no effect. Clients keep the names and
    /// tokens of the registry that Orana has replaced, and ZooKeeper's ACLs have their own users.
    pub fn ignores(&self, origin: ClientOrigin, credentials: &Credentials) -> bool {
        if self.is_development() {
            return true;
        }
        origin.protocol != ProtocolKind::Http
            && self.anonymous_role(origin).is_some()
            && match credentials {
                Credentials::Password(name, password) => {
                    !password.expose().starts_with(TOKEN_PREFIX) && self.user(name).is_none()
                }
                Credentials::Bearer(text) => {
                    !text.expose().starts_with(TOKEN_PREFIX) && !text.expose().starts_with(SESSION_TOKEN_PREFIX)
                }
            }
    }

    /// Checks credentials. The login or its rejection is audited.
    ///
    /// # Errors
    /// If they are wrong, have come without TLS, or there were too many failures.
    pub async fn authenticate(
        self: &Arc<Self>,
        origin: ClientOrigin,
        credentials: Credentials,
    ) -> Result<Caller, AccessDenied> {
        self.check_credentials(origin, credentials, false).await
    }

    /// Like [`AccessControl::authenticate`], and starts a session. There is no session token if the credentials are
    /// [ignored](AccessControl::ignores).
    ///
    /// # Errors
    /// If the credentials are rejected, or the session key cannot be derived.
    pub async fn log_in(
        self: &Arc<Self>,
        origin: ClientOrigin,
        name: &str,
        password: &str,
    ) -> Result<(Caller, Option<String>), AccessDenied> {
        let credentials = Credentials::Password(name.to_owned(), password.into());
        let is_person = origin.protocol == ProtocolKind::Http;
        let caller = self.check_credentials(origin, credentials, is_person).await?;
        let Some(account) = caller.account() else {
            return Ok((caller, None));
        };
        let nacos_key = self.nacos_token_key(origin);
        if let Some(token) = nacos_key.and_then(|key| key.issue(account, wall_time())) {
            return Ok((caller, Some(token)));
        }
        let key = match account.kind {
            AccountKind::Service => SessionKey::of_token(password).map_err(unavailable)?,
            AccountKind::External => return Err(AccessDenied::WrongCredentials),
            AccountKind::User => {
                let key = self.with_confirmed(account, |known| known.session_key.clone());
                // The password has changed since it was checked.
                key.ok_or(AccessDenied::WrongCredentials)?
            }
        };
        self.store_session_key(account, &key).await?;
        let session_token = key.issue(account, wall_time());
        Ok((caller, Some(session_token)))
    }

    fn nacos_token_key(&self, origin: ClientOrigin) -> Option<NacosTokenKey> {
        (origin.protocol == ProtocolKind::Nacos).then(|| self.member.read(NacosTokenKey::read))?
    }

    /// The key of an imported user follows from its password, which Orana first sees at a login.
    async fn store_session_key(&self, account: &Account, key: &SessionKey) -> Result<(), AccessDenied> {
        let lacks_key = |user: &Account| user.credential().is_some_and(|one| one.session_key.is_none());
        if !lacks_key(account) {
            return Ok(());
        }
        let mut user = account.clone();
        for credential in &mut user.credentials {
            credential.session_key = Some(key.public_half());
        }
        let save = Command::of_server(CommandAction::WriteRecord(user.save()));
        // A rejection usually means that another login has stored the same key.
        self.member.propose(save).await.map_err(unavailable)?;
        match self.user(&account.name) {
            Some(stored) if !lacks_key(&stored) => Ok(()),
            _ => Err(unavailable("the account has just changed")),
        }
    }

    /// Checks the response to a SASL challenge, and returns the last message for the client. It needs no TLS,
    /// because the password is not sent.
    ///
    /// # Errors
    /// If the response is wrong, the user has no secret for this mechanism, or there were too many failures.
    pub fn authenticate_digest(
        self: &Arc<Self>,
        origin: ClientOrigin,
        challenge: &DigestChallenge,
        response: &str,
    ) -> Result<(Caller, String), AccessDenied> {
        let response = DigestResponse::parse(response);
        let name = response.field("username");
        // The response differs for each challenge, so a repeated wrong password cannot be recognized.
        let attempt = LoginAttempt::new(origin.address, name, None);
        let checked = self.admit(&attempt).and_then(|()| {
            let proved = self.user(name).and_then(|user| {
                let proof = challenge.verify(&response, user.digest_md5.as_ref()?)?;
                Some((user, proof))
            });
            proved.ok_or_else(|| self.record_failure(&attempt))
        });
        let (user, proof) = checked.map_err(|denial| self.reject_login(origin, name, denial))?;
        Ok((self.accept(origin, user, LoginMethod::DigestMd5, false), proof))
    }

    /// Returns the session token with its account, if the text is a valid session token.
    pub fn verify_session_token(&self, text: &str) -> Option<(SessionToken, Account)> {
        let (session_token, account) = self.member.read(|state| SessionToken::open(text, state, wall_time()))?;
        if ProviderKind::split(&account.name).is_some_and(|(provider, _)| !self.policy.sso.is_enabled(provider)) {
            return None;
        }
        let fingerprint = session_token.fingerprint(&account);
        if self.verified_session_tokens.lock().contains(&fingerprint) {
            return Some((session_token, account));
        }
        if !session_token.is_signed_by(&account) {
            return None;
        }
        let mut verified = self.verified_session_tokens.lock();
        if verified.len() >= MAX_VERIFIED_SESSION_TOKENS {
            verified.clear();
        }
        verified.insert(fingerprint);
        Some((session_token, account))
    }

    /// Returns the user with a new password, and the key for its session tokens. The caller stores the user.
    ///
    /// # Errors
    /// If the system provides no random numbers or no memory.
    pub async fn set_password(
        &self,
        mut user: Account,
        password: Secret,
        with_digest_md5: bool,
    ) -> io::Result<(Account, SessionKey)> {
        let place = self.hashes.enter(HashLane::NewPassword).await?;
        let job = move || {
            let key = user.set_password(password.expose(), with_digest_md5, wall_time())?;
            Ok((user, key))
        };
        place.run(job).await?
    }

    async fn check_credentials(
        self: &Arc<Self>,
        origin: ClientOrigin,
        credentials: Credentials,
        is_person: bool,
    ) -> Result<Caller, AccessDenied> {
        if self.ignores(origin, &credentials) {
            return Ok(self.anonymous(origin));
        }
        let (name, secret) = match &credentials {
            Credentials::Password(name, password) => (Some(&**name), password.expose()),
            Credentials::Bearer(text) => (None, text.expose()),
        };
        let reject = |denial| {
            let token = secret
                .starts_with(TOKEN_PREFIX)
                .then(|| crate::Credential::id_of_hash(&sha256(secret)));
            self.reject_credentials(origin, name.unwrap_or_default(), token, denial)
        };
        if !self.policy.accepts_secrets(origin) {
            return Err(reject(AccessDenied::PlainText(origin.protocol)));
        }
        if let Some(token) = self.check_token(secret) {
            return Ok(self.accept(origin, token, LoginMethod::Token, is_person));
        }
        let Some(name) = name else {
            if !secret.starts_with(SESSION_TOKEN_PREFIX)
                && let Some(key) = self.nacos_token_key(origin)
                && let Some(user) = self.member.read(|state| key.user_of(secret, state, wall_time()))
            {
                return Ok(Caller::limited_to(self.clone(), origin, user, Role::Client));
            }
            // The login was audited when it got this session token.
            let mut session = self.verify_session_token(secret);
            // A load balancer can send the next request to a member that has not yet applied the login.
            if session.is_none()
                && self.admit_catch_up(origin.address, secret)
                && Box::pin(self.member.catch_up()).await.is_ok()
            {
                session = self.verify_session_token(secret);
            }
            let (_, account) = session.ok_or_else(|| reject(AccessDenied::WrongCredentials))?;
            self.note_token_use(&account);
            let caller = Caller::of_account(self.clone(), origin, account);
            if origin.protocol == ProtocolKind::Nacos
                && let Some(name) = caller.account_name()
            {
                caller.record(crate::Activity::NacosRequest(name));
            }
            return Ok(caller);
        };
        let started = tokio::time::Instant::now();
        match self.check_password(origin.address, name, secret).await {
            Ok(user) => Ok(self.accept(origin, user, LoginMethod::Password, is_person)),
            Err(denial) => {
                let denial = reject(denial);
                tokio::time::sleep_until(started + FAILURE_DELAY).await;
                Err(denial)
            }
        }
    }

    pub(crate) fn reject_login(
        self: &Arc<Self>,
        origin: ClientOrigin,
        name: &str,
        denial: AccessDenied,
    ) -> AccessDenied {
        self.reject_credentials(origin, name, None, denial)
    }

    /// `token` is the ID of the token that the client has sent.
    fn reject_credentials(
        self: &Arc<Self>,
        origin: ClientOrigin,
        name: &str,
        token: Option<String>,
        denial: AccessDenied,
    ) -> AccessDenied {
        *self.failed_logins.lock().entry(origin.protocol).or_default() += 1;
        // An unknown name may be a password in the wrong field.
        let event = || AuditEvent::LoginFailed {
            account: self.user(name).map(|_| name.to_owned()),
            token,
        };
        let denial = self.anonymous(origin).reject_with(denial, event);
        // Clients take wrong credentials as final: they stop trying, and discard their config snapshots.
        if denial == AccessDenied::WrongCredentials && self.member.has_other_members() && !self.member.has_quorum() {
            let reason =
                "the credentials are invalid, expired, or newer than the data of this member, which has no quorum";
            return AccessDenied::Unavailable(reason.to_owned());
        }
        denial
    }

    pub(crate) fn admit(&self, attempt: &LoginAttempt) -> Result<(), AccessDenied> {
        match self.limiter.lock().admit(attempt, Instant::now()) {
            Admission::Check => Ok(()),
            Admission::KnownToFail => Err(AccessDenied::WrongCredentials),
            Admission::Delay => Err(AccessDenied::TooManyAttempts),
        }
    }

    pub(crate) fn record_failure(&self, attempt: &LoginAttempt) -> AccessDenied {
        self.limiter.lock().record_failure(attempt, Instant::now());
        AccessDenied::WrongCredentials
    }

    /// A token is too long to be guessed, so no limit applies here.
    pub(crate) fn check_token(&self, text: &str) -> Option<Account> {
        let (name, _) = text.strip_prefix(TOKEN_PREFIX)?.rsplit_once('_')?;
        let hash = sha256(text);
        let stored = self.service_account(name)?;
        let account = stored.logged_in_with(wall_time(), |token| is_same_secret(&token.hash, &hash))?;
        self.note_token_use(&account);
        Some(account)
    }

    async fn check_password(
        self: &Arc<Self>,
        address: IpAddr,
        name: &str,
        password: &str,
    ) -> Result<Account, AccessDenied> {
        let user = self.user(name);
        // The stored hash is a salt. It also lets a password be tried again after the account has changed.
        let fast_hash = sha256(&format!("{} {password}", user.as_ref().map_or("", Account::hash)));
        let attempt = LoginAttempt::new(address, name, Some(fast_hash.clone()));
        self.admit(&attempt)?;
        let user = user.ok_or_else(|| self.record_failure(&attempt))?;
        if self.compare_with_confirmed(&attempt, &user, &fast_hash)? {
            return Ok(user);
        }
        let place = self.hashes.enter(HashLane::Login(user.name.clone())).await;
        let place = place.map_err(unavailable)?;
        // The jobs before this one may have confirmed the password, or used up the guesses.
        self.admit(&attempt)?;
        if self.compare_with_confirmed(&attempt, &user, &fast_hash)? {
            return Ok(user);
        }
        let control = self.clone();
        let password = Secret::from(password);
        // The job records its result, because its client may not wait for it.
        let job = move || {
            let Some(session_key) = user.unlock(password.expose()).map_err(unavailable)? else {
                return Err(control.record_failure(&attempt));
            };
            let confirmed = ConfirmedPassword {
                slow_hash: user.hash().to_owned(),
                fast_hash,
                session_key,
            };
            control.confirmed.lock().insert(user.name.clone(), confirmed);
            Ok(user)
        };
        place.run(job).await.map_err(unavailable)?
    }

    /// False until the slow hash has confirmed the present password once. After that, a wrong one is an error.
    fn compare_with_confirmed(
        &self,
        attempt: &LoginAttempt,
        user: &Account,
        fast_hash: &str,
    ) -> Result<bool, AccessDenied> {
        match self.with_confirmed(user, |known| is_same_secret(&known.fast_hash, fast_hash)) {
            None => Ok(false),
            Some(true) => Ok(true),
            Some(false) => Err(self.record_failure(attempt)),
        }
    }

    fn with_confirmed<T>(&self, user: &Account, action: impl FnOnce(&ConfirmedPassword) -> T) -> Option<T> {
        let confirmed = self.confirmed.lock();
        let known = confirmed.get(&user.name);
        known.filter(|known| known.slow_hash == user.hash()).map(action)
    }
}

#[cfg(test)]
mod tests {
    use orana_member::{MemberConfig, MemberHandle};

    use super::*;

    /// Eureka clients and some Nacos clients send their password with every request.
    #[tokio::test(flavor = "multi_thread")]
    async fn concurrent_and_later_logins_of_an_account_share_one_slow_hash() {
        let dir = tempfile::tempdir().unwrap();
        let member = MemberHandle::start(MemberConfig::new(dir.path()), Default::default())
            .await
            .unwrap();
        let control = AccessControl::new(member.clone(), Default::default());
        let mut user = Account::new(AccountKind::User, "ann");
        user.set_password("correct-horse", false, wall_time()).unwrap();
        let save = Command::of_server(CommandAction::WriteRecord(user.save()));
        member.propose(save).await.unwrap();
        let address = IpAddr::from([127, 0, 0, 1]);
        let origin = ClientOrigin {
            protocol: ProtocolKind::Nacos,
            address,
            is_loopback_port: false,
            is_encrypted: true,
            is_proxied: false,
        };
        let mut logins = tokio::task::JoinSet::new();
        for _ in 0..20 {
            let control = control.clone();
            logins.spawn(async move { control.log_in(origin, "ann", "correct-horse").await.unwrap().1.unwrap() });
        }
        for session_token in logins.join_all().await {
            assert!(control.verify_session_token(&session_token).is_some());
        }

        assert_eq!(control.hashes.started(), 1);
        for (password, is_accepted) in [("correct-horse", true), ("guess", false)] {
            let checked = control.check_password(address, "ann", password).await;
            assert_eq!(checked.is_ok(), is_accepted);
        }
        assert_eq!(control.hashes.started(), 1);
        member.stop(Duration::from_secs(20)).await;
    }
}
