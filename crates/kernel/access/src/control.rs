//! The state of the access control of one member: clients without a password, and entries for the audit log.
//! `login.rs` checks credentials.

use std::collections::{HashMap, HashSet};
use std::net::IpAddr;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering::Relaxed};
use std::time::{Duration, Instant};

use orana_core::audit::{AuditEvent, LoginMethod};
use orana_core::{ClientThrottle, LogThrottle};
use orana_member::panic_policy::Mutex;
use orana_member::{MemberHandle, wall_time};
use orana_state::audit::{AuditNote, AuditedChange};
use orana_state::{Command, CommandAction};

use crate::account::{Account, AccountKind};
use crate::binding::Role;
use crate::caller::{AccessDenied, Caller, ClientOrigin, ProtocolKind};
use crate::executor::Executor;
use crate::fair_queue::FairQueue;
use crate::login::{ConfirmedPassword, HashLane};
use crate::login_limiter::LoginLimiter;
use crate::policy::AccessPolicy;
use crate::sightings::Sightings;
use crate::single_sign_on::ProviderClients;

/// For the rejections of one account or anonymous address, and for the logins of one address. Each entry costs a write,
/// so a flood is only counted.
const AUDITED_PER_MINUTE: u32 = 120;
/// For the rejections of all clients without a login.
const ANONYMOUS_AUDITED_PER_MINUTE: u32 = 600;
const MINUTE: Duration = Duration::from_secs(60);
const MAX_NOTE_BYTES: usize = 300;
/// Each slow hash takes 19 MiB and a core. This does not follow the number of cores: after a restart, the hashes compete
/// with the threads that serve clients, and a client that gets no login in time cannot start.
const MAX_RUNNING_HASHES: usize = 4;
/// The requests with a large body that are in memory at the same time. Each can have tens of megabytes.
const MAX_LARGE_BODIES: usize = 16;

/// Authenticates the clients of one member.
pub struct AccessControl {
    /// From where clients without a connection have sent requests.
    pub sightings: Sightings,
    pub(crate) member: MemberHandle,
    pub(crate) policy: AccessPolicy,
    /// By the name of the user.
    pub(crate) confirmed: Mutex<HashMap<String, ConfirmedPassword>>,
    /// The fingerprints of session tokens with a valid signature. Nacos clients send theirs with each request.
    pub(crate) verified_session_tokens: Mutex<HashSet<String>>,
    pub(crate) hashes: FairQueue<HashLane>,
    pub(crate) executor: Executor,
    pub(crate) large_bodies: FairQueue,
    pub(crate) providers: ProviderClients,
    pub(crate) limiter: Mutex<LoginLimiter>,
    pub(crate) failed_logins: Mutex<HashMap<ProtocolKind, u64>>,
    /// By account, so that anonymous clients cannot keep these rejections out of the audit log.
    rejections: Mutex<LogThrottle<String>>,
    anonymous_rejections: Mutex<ClientThrottle>,
    /// Separate, so that applications without credentials cannot hide someone who guesses passwords.
    login_rejections: Mutex<ClientThrottle>,
    logins: Mutex<LogThrottle<IpAddr>>,
    /// By the hash of the token. Keeps a burst of logins from writing the same use many times.
    token_uses: Mutex<LogThrottle<String>>,
    /// Never cleared, because the last administrator cannot be removed.
    has_seen_administrator: AtomicBool,
}

impl AccessControl {
    /// Reads the accounts from the state of `member`.
    pub fn new(member: MemberHandle, policy: AccessPolicy) -> Arc<AccessControl> {
        let anonymous_throttle = || {
            Mutex::new(ClientThrottle::new(
                AUDITED_PER_MINUTE,
                ANONYMOUS_AUDITED_PER_MINUTE,
                MINUTE,
            ))
        };
        Arc::new(AccessControl {
            providers: ProviderClients::new(&policy),
            sightings: Sightings::default(),
            member,
            policy,
            confirmed: Mutex::default(),
            verified_session_tokens: Mutex::default(),
            hashes: FairQueue::new(MAX_RUNNING_HASHES),
            executor: Executor::default(),
            large_bodies: FairQueue::with_share(MAX_LARGE_BODIES, MAX_LARGE_BODIES / 4),
            limiter: Mutex::default(),
            failed_logins: Mutex::default(),
            rejections: Mutex::new(LogThrottle::with_burst(AUDITED_PER_MINUTE, MINUTE)),
            anonymous_rejections: anonymous_throttle(),
            login_rejections: anonymous_throttle(),
            logins: Mutex::new(LogThrottle::with_burst(AUDITED_PER_MINUTE, MINUTE)),
            token_uses: Mutex::default(),
            has_seen_administrator: AtomicBool::new(false),
        })
    }

    /// The settings.
    pub fn policy(&self) -> &AccessPolicy {
        &self.policy
    }

    /// Whether the server runs in development mode, without accounts or authentication.
    pub fn is_development(&self) -> bool {
        self.policy.anonymous.is_development
    }

    /// Whether the first administrator has yet to be created. Development mode never has one.
    pub fn needs_setup(&self) -> bool {
        !self.is_development() && !self.has_administrator()
    }

    /// A client without credentials.
    pub fn anonymous(self: &Arc<Self>, origin: ClientOrigin) -> Caller {
        Caller::anonymous(self.clone(), origin)
    }

    /// A viewer of all namespaces, for the server's own tasks. It sees no secrets, and nothing that an ACL protects. The
    /// member handle shows that the calling code can read the whole state anyway.
    pub fn system_viewer(self: &Arc<Self>, _: &MemberHandle) -> Caller {
        Caller::unrestricted_viewer(self.clone())
    }

    /// An operator of all namespaces, for the task that copies from Nacos. The member handle shows that the calling code can
    /// write the whole state anyway.
    pub fn mirror_caller(self: &Arc<Self>, _: &MemberHandle) -> Caller {
        Caller::mirror(self.clone())
    }

    /// A client without a password or token. `certificate` is the common name in its verified certificate. If
    /// that names a user who logs in by certificate, the client is this user. Otherwise it is anonymous.
    pub fn identify(self: &Arc<Self>, origin: ClientOrigin, certificate: Option<&str>) -> Caller {
        let user = certificate.and_then(|name| self.user(name));
        match user.filter(|user| user.by_certificate) {
            Some(user) => self.accept(origin, user, LoginMethod::Certificate, false),
            None => self.anonymous(origin),
        }
    }

    /// The number of passwords, API tokens and session tokens that a protocol adapter has rejected since the start.
    pub fn failed_logins(&self, protocol: ProtocolKind) -> u64 {
        self.failed_logins.lock().get(&protocol).copied().unwrap_or_default()
    }

    /// All users.
    pub fn users(&self) -> Vec<Account> {
        self.member.read(|state| Account::all(state, AccountKind::User))
    }

    /// Whether the setup is done.
    pub fn has_administrator(&self) -> bool {
        if !self.has_seen_administrator.load(Relaxed) && self.member.read(Account::administrator_exists) {
            self.has_seen_administrator.store(true, Relaxed);
        }
        self.has_seen_administrator.load(Relaxed)
    }

    /// The anonymous operator ends with the setup. Applications on the same host keep working.
    pub(crate) fn anonymous_role(&self, origin: ClientOrigin) -> Option<Role> {
        let role = self
            .policy
            .anonymous
            .role(origin.protocol, self.policy.is_local(origin))?;
        if role > Role::Client && self.has_administrator() {
            return Some(Role::Client);
        }
        Some(role)
    }

    /// The local user with this name.
    pub fn user(&self, name: &str) -> Option<Account> {
        self.member.read(|state| Account::read(state, AccountKind::User, name))
    }

    pub(crate) fn service_account(&self, name: &str) -> Option<Account> {
        self.member
            .read(|state| Account::read(state, AccountKind::Service, name))
    }

    /// Records that a client uses its token, so that an administrator can see when the token is safe to revoke.
    pub(crate) fn note_token_use(&self, account: &Account) {
        let Some(token) = account.credential().filter(|_| account.kind == AccountKind::Service) else {
            return;
        };
        let Some(write) = self.member.read(|state| token.record_use(state, wall_time())) else {
            return;
        };
        let is_first = self
            .token_uses
            .lock()
            .admit(token.hash.clone(), Instant::now())
            .is_some();
        if is_first {
            self.write_if_possible(Command::of_server(CommandAction::WriteRecord(write)));
        }
    }

    /// Completes a login. That of a person is always audited, that of an application once an hour for each address
    /// and protocol adapter.
    pub(crate) fn accept(
        self: &Arc<Self>,
        origin: ClientOrigin,
        account: Account,
        method: LoginMethod,
        is_person: bool,
    ) -> Caller {
        let caller = Caller::of_account(self.clone(), origin, account);
        let now = Instant::now();
        let is_news = self.limiter.lock().record_login(origin, caller.name(), now);
        if (is_news || is_person) && self.logins.lock().admit(origin.address, now).is_some() {
            let sends_secret = matches!(method, LoginMethod::Password | LoginMethod::Token | LoginMethod::Ldap);
            let plaintext = sends_secret && !origin.is_encrypted && !self.policy.is_local(origin);
            let reason = if plaintext {
                format!("{method} without TLS")
            } else {
                method.to_string()
            };
            let event = AuditEvent::LoggedIn {
                account: caller.name().to_owned(),
                method,
                plaintext,
            };
            self.write_if_possible(audit_command(&caller, event, Some(&reason)));
        }
        caller
    }

    pub(crate) fn audit_rejection(&self, caller: &Caller, denial: &AccessDenied, event: impl FnOnce() -> AuditEvent) {
        let client = caller.origin().address;
        let admitted = match caller.account() {
            Some(_) => self.rejections.lock().admit(caller.name().to_owned(), Instant::now()),
            None if *denial == AccessDenied::WrongCredentials => {
                self.login_rejections.lock().admit(client, Instant::now())
            }
            None => self.anonymous_rejections.lock().admit(client, Instant::now()),
        };
        let Some(withheld) = admitted else {
            return;
        };
        let reason = match withheld {
            0 => denial.to_string(),
            _ => format!("{denial} (after {withheld} rejections that were not recorded)"),
        };
        let event = event();
        let reason = shorten(&reason);
        tracing::debug!(%client, action = event.action(), subject = event.subject(), reason, "request rejected");
        self.write_if_possible(audit_command(caller, event, Some(reason)));
    }

    pub(crate) fn write_if_possible(&self, command: Command) {
        if self.member.has_capacity() && self.member.has_quorum() {
            self.member.submit_and_forget(command);
        }
    }
}

pub(crate) fn shorten(text: &str) -> &str {
    text.split_at(text.floor_char_boundary(MAX_NOTE_BYTES)).0
}

/// A command that writes nothing but an entry of the audit log.
pub(crate) fn audit_command(caller: &Caller, event: AuditEvent, reason: Option<&str>) -> Command {
    caller.command(CommandAction::Audited(Box::new(AuditedChange {
        note: Some(AuditNote::new(event, reason)),
        ..AuditedChange::default()
    })))
}

#[cfg(test)]
mod tests {
    use orana_member::MemberConfig;

    use super::*;

    #[tokio::test(flavor = "multi_thread")]
    async fn anonymous_clients_at_many_addresses_cause_few_entries_and_hide_none_of_an_account() {
        let dir = tempfile::tempdir().unwrap();
        let member = MemberHandle::start(MemberConfig::new(dir.path()), Default::default());
        let member = member.await.unwrap();
        let control = AccessControl::new(member.clone(), Default::default());
        let origin = |host: u8| ClientOrigin {
            protocol: ProtocolKind::Nacos,
            address: IpAddr::from([10, 0, 0, host]),
            is_loopback_port: false,
            is_encrypted: true,
            is_proxied: false,
        };
        let is_audited = |caller: &Caller| {
            let mut is_audited = false;
            caller.reject_with(AccessDenied::WrongCredentials, || {
                is_audited = true;
                AuditEvent::LoginFailed {
                    account: None,
                    token: None,
                }
            });
            is_audited
        };

        let flood = (0..200).cycle().take(2000).map(|host| control.anonymous(origin(host)));
        assert_eq!(flood.filter(is_audited).count(), 600);
        let ann = Account::new(AccountKind::User, "ann");
        assert!(is_audited(&Caller::of_account(control.clone(), origin(0), ann)));
        member.stop(Duration::from_secs(20)).await;
    }
}
