//! Checks the credentials of clients, and audits refusals.

use std::collections::HashMap;
use std::net::IpAddr;
use std::sync::Arc;
use std::time::{Duration, Instant};

use orana_core::LogThrottle;
use orana_member::panic_policy::Mutex;
use orana_member::{MemberHandle, unix_ms};
use orana_state::audit::{AuditNote, AuditedChange};
use orana_state::{Command, CommandAction};
use tokio::sync::Semaphore;

use crate::account::{Account, AccountKind, Role, TOKEN_PREFIX, is_same_secret, sha256};
use crate::caller::{AccessDenied, Caller, ClientOrigin, Frontend};
use crate::digest_md5::{DigestChallenge, DigestResponse};
use crate::login_limiter::LoginLimiter;
use crate::ticket::{SessionTicket, TICKET_PREFIX};

/// Each refusal costs a write, so that a flood of them is only counted.
const AUDITED_REFUSALS_PER_MINUTE: u32 = 120;
const MAX_NOTE_BYTES: usize = 300;
const TOKEN_USE_PRECISION_MS: i64 = 3_600_000;

/// The front-ends that serve clients without an account.
#[derive(Clone, Debug, Default)]
pub struct AnonymousPolicy {
    /// On loopback ports, where such a client is an operator.
    pub on_loopback: Vec<Frontend>,
    /// On other ports, where it has the role `client`.
    pub elsewhere: Vec<Frontend>,
}

impl AnonymousPolicy {
    /// The role of a client without an account.
    pub fn role(&self, frontend: Frontend, is_loopback_port: bool) -> Option<Role> {
        if is_loopback_port {
            self.on_loopback.contains(&frontend).then_some(Role::Operator)
        } else {
            self.elsewhere.contains(&frontend).then_some(Role::Client)
        }
    }
}

/// The proof that a client has sent.
pub enum Credentials {
    /// Name and password. The password can be a token, with any name.
    Password(String, String),
    /// A token, or the ticket of a session.
    Bearer(String),
}

/// Authenticates the clients of one member.
pub struct AccessControl {
    pub(crate) member: MemberHandle,
    policy: AnonymousPolicy,
    /// For each user, the slow hash, and a fast hash of the password that has matched it.
    confirmed: Mutex<HashMap<String, (String, String)>>,
    /// One slow hash at a time, because each takes 19 MiB and a processor.
    hashing: Arc<Semaphore>,
    limiter: Mutex<LoginLimiter>,
    refusals: Mutex<LogThrottle<IpAddr>>,
}

impl AccessControl {
    /// Reads the accounts from the state of `member`.
    pub fn new(member: MemberHandle, policy: AnonymousPolicy) -> Arc<AccessControl> {
        Arc::new(AccessControl {
            member,
            policy,
            confirmed: Mutex::default(),
            hashing: Arc::new(Semaphore::new(1)),
            limiter: Mutex::default(),
            refusals: Mutex::new(LogThrottle::with_burst(
                AUDITED_REFUSALS_PER_MINUTE,
                Duration::from_secs(60),
            )),
        })
    }

    /// A client without credentials.
    pub fn anonymous(self: &Arc<Self>, origin: ClientOrigin) -> Caller {
        Caller::new(
            self.clone(),
            origin,
            self.policy.role(origin.frontend, origin.is_loopback_port),
            None,
        )
    }

    /// All users.
    pub fn users(&self) -> Vec<Account> {
        self.member.read(|state| Account::all(state, AccountKind::User))
    }

    /// Whether the credentials are meant for another product and have no effect. Clients keep the names and
    /// tokens of the registry that Orana has replaced, and ZooKeeper's access lists have their own users.
    pub fn ignores(&self, origin: ClientOrigin, credentials: &Credentials) -> bool {
        let is_anonymous =
            origin.frontend != Frontend::Http && self.policy.role(origin.frontend, origin.is_loopback_port).is_some();
        is_anonymous
            && match credentials {
                Credentials::Password(name, password) => {
                    !password.starts_with(TOKEN_PREFIX) && self.user(name).is_none()
                }
                Credentials::Bearer(text) => !text.starts_with(TOKEN_PREFIX) && !text.starts_with(TICKET_PREFIX),
            }
    }

    /// Checks credentials. A refusal is audited.
    ///
    /// # Errors
    /// If they are wrong, have come without TLS, or the client has failed too often.
    pub async fn authenticate(
        self: &Arc<Self>,
        origin: ClientOrigin,
        credentials: Credentials,
    ) -> Result<Caller, AccessDenied> {
        if self.ignores(origin, &credentials) {
            return Ok(self.anonymous(origin));
        }
        let (name, account) = match &credentials {
            _ if !origin.is_loopback_port && !origin.is_encrypted => ("", Err(AccessDenied::PlainText)),
            Credentials::Bearer(text) => ("", self.check_bearer(text).ok_or(AccessDenied::WrongCredentials)),
            Credentials::Password(name, password) => match self.check_token(password) {
                Some(token) => ("", Ok(token)),
                None => (&**name, self.check_password(origin.address, name, password).await),
            },
        };
        self.conclude(origin, name, account)
    }

    /// Checks the response to a SASL challenge, and returns the last message for the client. It needs no TLS,
    /// because the password is not sent.
    ///
    /// # Errors
    /// If the response is wrong, the user has no secret for this mechanism, or the client has failed too
    /// often.
    pub fn authenticate_digest(
        self: &Arc<Self>,
        origin: ClientOrigin,
        challenge: &DigestChallenge,
        response: &str,
    ) -> Result<(Caller, String), AccessDenied> {
        let response = DigestResponse::parse(response);
        let (name, mut proof) = (response.field("username"), None);
        let account = self.admit(origin.address, name).and_then(|()| {
            let account = self.user(name);
            proof = account
                .as_ref()
                .and_then(|account| challenge.verify(&response, account.digest_md5.as_ref()?));
            account
                .filter(|_| proof.is_some())
                .ok_or_else(|| self.record_failure(origin.address, name))
        });
        Ok((self.conclude(origin, name, account)?, proof.unwrap_or_default()))
    }

    fn conclude(
        self: &Arc<Self>,
        origin: ClientOrigin,
        name: &str,
        account: Result<Account, AccessDenied>,
    ) -> Result<Caller, AccessDenied> {
        match account {
            Ok(account) => Ok(Caller::new(self.clone(), origin, Some(account.role), Some(account))),
            // An unknown name may be a password in the wrong field.
            Err(denial) => Err(self
                .anonymous(origin)
                .refuse("log in", self.user(name).map_or("", |_| name), denial)),
        }
    }

    fn user(&self, name: &str) -> Option<Account> {
        self.member.read(|state| Account::read(state, AccountKind::User, name))
    }

    fn admit(&self, address: IpAddr, name: &str) -> Result<(), AccessDenied> {
        self.limiter
            .lock()
            .admits(address, name, Instant::now())
            .then_some(())
            .ok_or(AccessDenied::TooManyAttempts)
    }

    fn record_failure(&self, address: IpAddr, name: &str) -> AccessDenied {
        self.limiter.lock().record_failure(address, name, Instant::now());
        AccessDenied::WrongCredentials
    }

    fn check_bearer(&self, text: &str) -> Option<Account> {
        let session = self.member.read(|state| SessionTicket::verify(text, state, unix_ms()));
        session.map(|(_, account)| account).or_else(|| self.check_token(text))
    }

    fn check_token(&self, text: &str) -> Option<Account> {
        let ((name, _), now) = (text.strip_prefix(TOKEN_PREFIX)?.rsplit_once('_')?, unix_ms());
        let token = self
            .member
            .read(|state| Account::read(state, AccountKind::Token, name).filter(|token| token.is_current(state, now)));
        let mut token = token.filter(|token| is_same_secret(&token.hash, &sha256(text)))?;
        if token.used_at.is_none_or(|used| now - used > TOKEN_USE_PRECISION_MS) {
            token.used_at = Some(now);
            self.write_if_possible(Command::of_server(CommandAction::WriteRecord(token.save())));
        }
        Some(token)
    }

    async fn check_password(
        self: &Arc<Self>,
        address: IpAddr,
        name: &str,
        password: &str,
    ) -> Result<Account, AccessDenied> {
        let account = self.user(name).unwrap_or_else(|| Account::new(AccountKind::User, name));
        let fast_hash = sha256(&format!("{} {password}", account.hash));
        // `None` until the slow hash has confirmed the present password once.
        let compare = || {
            self.admit(address, name)?;
            let confirmed = self.confirmed.lock();
            let known = confirmed.get(name).filter(|(slow_hash, _)| *slow_hash == account.hash);
            Ok(known.map(|(_, known)| is_same_secret(known, &fast_hash)))
        };
        let mut permit = None;
        let is_right = match compare()? {
            None => {
                permit = Some(self.hashing.clone().acquire_owned().await);
                compare()?
            }
            known => known,
        };
        if let Some(is_right) = is_right {
            return if is_right {
                Ok(account)
            } else {
                Err(self.record_failure(address, name))
            };
        }
        let (control, password) = (self.clone(), password.to_owned());
        let checked = tokio::task::spawn_blocking(move || {
            let _permit = permit;
            if !account.has_password(&password) {
                return Err(control.record_failure(address, &account.name));
            }
            control
                .confirmed
                .lock()
                .insert(account.name.clone(), (account.hash.clone(), fast_hash));
            Ok(account)
        });
        checked.await.unwrap_or(Err(AccessDenied::WrongCredentials))
    }

    pub(crate) fn audit_refusal(&self, caller: &Caller, action: &str, subject: &str, denial: &AccessDenied) {
        let Some(withheld) = self.refusals.lock().admit(caller.origin().address, Instant::now()) else {
            return;
        };
        let reason = match withheld {
            0 => denial.to_string(),
            _ => format!("{denial} (after {withheld} refusals that were not recorded)"),
        };
        let [action, subject, reason] =
            [action, subject, &reason].map(|text| text.split_at(text.floor_char_boundary(MAX_NOTE_BYTES)).0.to_owned());
        let note = AuditNote {
            action,
            subject,
            reason,
            is_refusal: true,
        };
        tracing::debug!(client = %caller.origin().address, ?note, "request refused");
        self.write_if_possible(caller.command(CommandAction::Audited(Box::new(AuditedChange {
            note,
            ..AuditedChange::default()
        }))));
    }

    fn write_if_possible(&self, command: Command) {
        if self.member.has_capacity() && self.member.has_majority() {
            self.member.submit_and_forget(command);
        }
    }
}
