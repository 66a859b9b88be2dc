//! The client of a request, with its rights.

use std::net::IpAddr;
use std::sync::Arc;

use orana_core::audit::AuditEvent;
use orana_member::wall_time;
use orana_state::audit::{USER_SCHEME, describe_client};
use orana_state::{ClientIdentities, ClientIdentity, Command, CommandAction};
use serde::{Deserialize, Serialize};

use crate::account::{Account, AccountKind, AccountStatus, Role};
use crate::control::{AccessControl, audit_command, shorten};
use crate::resources::{self, DirectoryEntry};
use crate::scopes::AccessScopes;

/// A client protocol of the server.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
#[allow(missing_docs, reason = "each variant has the name of its protocol")]
pub enum ProtocolKind {
    ZooKeeper,
    Nacos,
    Eureka,
    Dubbo,
    Http,
}

impl ProtocolKind {
    /// All protocol adapters.
    pub const ALL: [ProtocolKind; 5] = [
        ProtocolKind::ZooKeeper,
        ProtocolKind::Nacos,
        ProtocolKind::Eureka,
        ProtocolKind::Dubbo,
        ProtocolKind::Http,
    ];

    /// The name in settings and in the API.
    pub fn name(self) -> &'static str {
        match self {
            ProtocolKind::ZooKeeper => "zookeeper",
            ProtocolKind::Nacos => "nacos",
            ProtocolKind::Eureka => "eureka",
            ProtocolKind::Dubbo => "dubbo",
            ProtocolKind::Http => "http",
        }
    }
}

/// The way on which a client has come.
#[derive(Clone, Copy, Debug)]
pub struct ClientOrigin {
    /// Its protocol.
    pub protocol: ProtocolKind,
    /// Its address.
    pub address: IpAddr,
    /// Whether the port listens on loopback only, and no proxy says that it has forwarded the client. The address of
    /// the client proves nothing, because a proxy on this host has a loopback address, too.
    pub is_loopback_port: bool,
    /// Whether the connection uses TLS.
    pub is_encrypted: bool,
    /// Whether the connection comes from an address in `trusted-proxies`. Its end says nothing about the client.
    pub is_proxied: bool,
}

/// Why a request is rejected.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum AccessDenied {
    /// The client is anonymous, and that is not enough.
    #[error("this request needs a user or a token with the role `{}`", .0.name())]
    Anonymous(Role),
    /// The credentials match no account.
    #[error("invalid username, password or token, or the token has expired")]
    WrongCredentials,
    /// The credentials came over a network without encryption.
    #[error(
        "passwords and tokens are accepted over TLS or on a loopback port only; enable TLS for this port, or add `{}` \
         to the setting `plain-logins`",
        .0.name()
    )]
    PlainText(ProtocolKind),
    /// There were too many failures from this address or for this account.
    #[error("too many failed logins from this address or for this user; try again in a minute")]
    TooManyAttempts,
    /// The member cannot complete the login now.
    #[error("cannot log in now: {0}")]
    Unavailable(String),
    /// The account lacks a role or a pattern.
    #[error("{0}")]
    Forbidden(String),
}

/// A client with its rights. Cloning is cheap.
#[derive(Clone)]
pub struct Caller(Arc<CallerState>);

struct CallerState {
    control: Arc<AccessControl>,
    origin: ClientOrigin,
    role: Option<Role>,
    account: Option<Account>,
    identities: ClientIdentities,
    is_guest: bool,
}

impl Caller {
    pub(crate) fn new(
        control: Arc<AccessControl>,
        origin: ClientOrigin,
        role: Option<Role>,
        account: Option<Account>,
    ) -> Caller {
        let address = (origin.protocol.name(), origin.address.to_canonical().to_string());
        let user = account.as_ref().map(|account| match account.kind {
            AccountKind::User => (USER_SCHEME, account.name.clone()),
            AccountKind::Token => (USER_SCHEME, format!("token:{}", account.name)),
        });
        let identities = [address]
            .into_iter()
            .chain(user)
            .map(|(scheme, id)| ClientIdentity {
                scheme: scheme.into(),
                id: id.into(),
            })
            .collect();
        let policy = &control.policy;
        let is_guest = account.is_none() && !policy.is_local(origin) && policy.anonymous.protects_configs();
        Caller(Arc::new(CallerState {
            is_guest,
            control,
            origin,
            role,
            account,
            identities,
        }))
    }

    /// The way on which the client has come.
    pub fn origin(&self) -> ClientOrigin {
        self.0.origin
    }

    /// `None` if the client may do nothing but log in.
    pub fn role(&self) -> Option<Role> {
        self.0.role
    }

    /// `None` for an anonymous client.
    pub fn account(&self) -> Option<&Account> {
        self.0.account.as_ref()
    }

    /// Address and user, for the audit log.
    pub fn identities(&self) -> &ClientIdentities {
        &self.0.identities
    }

    /// `None` if the rights apply everywhere.
    pub fn scopes(&self) -> Option<&AccessScopes> {
        self.account()
            .map(|account| &account.scopes)
            .filter(|scopes| !scopes.is_empty())
    }

    /// Whether the client runs on the server host.
    pub fn is_local(&self) -> bool {
        self.0.control.policy.is_local(self.origin())
    }

    /// A guest is an anonymous client of another host while Nacos needs a login. Of the configurations, it reads
    /// and writes only Dubbo's.
    pub fn is_guest(&self) -> bool {
        self.0.is_guest
    }

    /// Whether the server has no administrator yet, so that its own user on its host takes that part.
    pub fn precedes_setup(&self) -> bool {
        self.0.control.needs_setup()
    }

    /// Whether the rights are unchanged. Otherwise connections and streams must end.
    pub fn is_current(&self) -> bool {
        if self.account().is_none() {
            // Only the API tells an anonymous operator from an application.
            let origin = self.origin();
            return origin.protocol != ProtocolKind::Http || self.role() == self.0.control.anonymous_role(origin);
        }
        self.account_status() == Some(AccountStatus::Current)
    }

    /// Whether the account was removed, has expired, or has a new password. Its sessions must end.
    pub fn has_lost_account(&self) -> bool {
        self.account_status() == Some(AccountStatus::Ended)
    }

    fn account_status(&self) -> Option<AccountStatus> {
        let account = self.account()?;
        Some(
            self.0
                .control
                .member
                .read(|state| account.account_status(state, wall_time())),
        )
    }

    /// Checks the role. A rejection is audited with `action` and `subject`.
    ///
    /// # Errors
    /// If the client has a lower role.
    pub fn require(&self, role: Role, action: &str, subject: &str) -> Result<(), AccessDenied> {
        let denial = match self.account() {
            _ if self.role() >= Some(role) => return Ok(()),
            None => AccessDenied::Anonymous(role),
            Some(account) => AccessDenied::Forbidden(format!(
                "`{}` has the role `{}`, but this request needs `{}`",
                account.name,
                account.role.name(),
                role.name()
            )),
        };
        Err(self.reject(action, subject, denial))
    }

    /// Whether the client may read at this place, if its role allows that.
    pub fn sees(&self, namespace: &str, path: &str) -> bool {
        match self.scopes() {
            Some(scopes) => {
                scopes.permit_reading(namespace, path)
                    || (resources::is_read_at_start(path) && scopes.include_namespace(namespace))
            }
            None => !self.is_guest() || resources::is_open_to_guests(namespace, path),
        }
    }

    /// Whether the client also sees everything below this place.
    pub fn sees_all_below(&self, namespace: &str, path: &str) -> bool {
        match self.scopes() {
            Some(scopes) => scopes.permit_reading(namespace, path),
            None => self.sees(namespace, path) && !(self.is_guest() && resources::is_above_configs(path)),
        }
    }

    /// Whether the client may write at this place, if its role allows that.
    pub fn may_write(&self, namespace: &str, path: &str) -> bool {
        match self.scopes() {
            Some(scopes) => scopes.permit_writing(namespace, path),
            None => self.sees(namespace, path),
        }
    }

    /// Whether the client may create this empty directory of a service, because it may follow its list.
    pub fn may_prepare_directory(&self, namespace: &str, path: &str) -> bool {
        resources::is_consumer_directory(path) && self.sees(namespace, path)
    }

    /// Checks the place of a write. A rejection is audited.
    ///
    /// # Errors
    /// If the client may not write there.
    pub fn check_path(&self, namespace: &str, path: &str) -> Result<(), AccessDenied> {
        if self.may_write(namespace, path) {
            Ok(())
        } else {
            Err(self.reject_resource(namespace, path))
        }
    }

    /// Like [`Caller::check_path`], for a request that only reads.
    ///
    /// # Errors
    /// If the client may not see the place.
    pub fn check_reading(&self, namespace: &str, path: &str) -> Result<(), AccessDenied> {
        if self.sees(namespace, path) {
            Ok(())
        } else {
            Err(self.reject_resource(namespace, path))
        }
    }

    /// Like [`Caller::check_path`], for a registration or its removal. A client that may read a service may also
    /// register as its consumer.
    ///
    /// # Errors
    /// If the client may not make this entry.
    pub fn check_entry(&self, entry: DirectoryEntry<'_>) -> Result<(), AccessDenied> {
        let DirectoryEntry {
            namespace, directory, ..
        } = entry;
        if self.may_write(namespace, directory) || (self.sees(namespace, directory) && entry.is_of_consumer()) {
            Ok(())
        } else {
            Err(self.reject_resource(namespace, directory))
        }
    }

    fn reject_resource(&self, namespace: &str, path: &str) -> AccessDenied {
        // A path can have a megabyte.
        let (shown, _) = path.split_at(path.floor_char_boundary(resources::MAX_DIRECTORY_BYTES));
        let resource = format!("`{shown}` in the namespace `{namespace}`");
        let reason = if self.is_guest() {
            format!("{resource} needs a user, because Nacos needs a login; log in, or add `nacos` to `anonymous`")
        } else if self.sees(namespace, path) {
            format!("`{}` may only read {resource}", self.name())
        } else {
            format!("{resource} is outside the scopes of `{}`", self.name())
        };
        self.reject("access", path, AccessDenied::Forbidden(reason))
    }

    /// Refuses to change something that the client may only read. `subject` is what the request has named.
    pub fn reject_change(&self, subject: &str) -> AccessDenied {
        let reason = format!("`{}` may only read `{subject}`", self.name());
        self.reject("access", subject, AccessDenied::Forbidden(reason))
    }

    /// Rejects a request that leads to a place outside the patterns, without naming that place. `subject` is what
    /// the request has named.
    pub fn reject_foreign(&self, subject: &str) -> AccessDenied {
        let reason = format!("`{subject}` is outside the scopes of `{}`", self.name());
        self.reject("access", subject, AccessDenied::Forbidden(reason))
    }

    /// Whether the patterns allow any place in a namespace.
    pub fn may_use_namespace(&self, namespace: &str) -> bool {
        self.scopes().is_none_or(|scopes| scopes.include_namespace(namespace))
    }

    /// Audits a denied request and returns the denial. `action` and `subject` are only displayed.
    pub fn reject(&self, action: &str, subject: &str, denial: AccessDenied) -> AccessDenied {
        self.reject_with(denial, || AuditEvent::RequestDenied {
            operation: shorten(action).to_owned(),
            resource: shorten(subject).to_owned(),
        })
    }

    /// Audits a rejection that has its own event, and returns the denial. `event` is not called while the client's
    /// rejections are being throttled.
    pub fn reject_with(&self, denial: AccessDenied, event: impl FnOnce() -> AuditEvent) -> AccessDenied {
        self.0.control.audit_rejection(self, &denial, event);
        denial
    }

    /// Writes an action that changes nothing to the audit log. It is also logged, because a member without quorum
    /// cannot write.
    pub fn audit(&self, event: AuditEvent) {
        let (action, subject) = (event.action(), event.subject());
        tracing::info!(by = self.name(), client = %self.origin().address, subject, "{action}");
        let member = &self.0.control.member;
        if member.has_quorum() {
            member.submit_and_forget(audit_command(self, event, None));
        }
    }

    /// Whether the ACLs of ZooKeeper clients are void for this client: an administrator who uses the API.
    pub fn overrides_acls(&self) -> bool {
        self.role() == Some(Role::Admin) && self.origin().protocol == ProtocolKind::Http
    }

    /// The user or token, or else the address of the client.
    pub fn name(&self) -> &str {
        match describe_client(self.identities()) {
            ["", _, address] => address,
            [user, ..] => user,
        }
    }

    /// A command in the name of this client.
    pub fn command(&self, action: CommandAction) -> Command {
        let mut identities = self.identities().clone();
        if self.overrides_acls() {
            let superuser = ClientIdentity {
                scheme: "super".into(),
                id: "".into(),
            };
            identities = identities.iter().cloned().chain([superuser]).collect();
        }
        Command {
            issuer: None,
            identities,
            action,
        }
    }
}
