//! The client of a request, with its permissions.

use std::net::IpAddr;
use std::sync::Arc;

use orana_core::audit::AuditEvent;
use orana_member::wall_time;
use orana_state::audit::{USER_SCHEME, describe_client};
use orana_state::registration::PUBLIC_NAMESPACE;
use orana_state::{ClientIdentities, ClientIdentity, Command, CommandAction};
use serde::{Deserialize, Serialize};

use crate::account::{Account, AccountKind, AccountStatus, SERVICE_NAME_PREFIX};
use crate::binding::{Role, RoleBinding};
use crate::control::{AccessControl, audit_command, shorten};
use crate::fair_queue::JobPermit;
use crate::resources::{self, DirectoryEntry};

const MIRROR_NAME: &str = ".migration";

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
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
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
    /// This address has tried too many wrong passwords.
    #[error("too many failed logins from this address; try again in a minute")]
    TooManyAttempts,
    /// The member cannot complete the login now.
    #[error("cannot log in now: {0}")]
    Unavailable(String),
    /// The account lacks a role or a pattern.
    #[error("{0}")]
    Forbidden(String),
}

/// A client with its permissions. Cloning is cheap.
///
/// An account can have different roles in different scopes. A request therefore first [assumes](Caller::assume) the role
/// that it needs, and all later checks use only the bindings that include that role. An operator in `test` who is a
/// viewer in `prod` then cannot reach `prod` from a request that changes something or returns secrets.
#[derive(Clone)]
pub struct Caller {
    state: Arc<CallerState>,
    assumed: Role,
}

struct CallerState {
    control: Arc<AccessControl>,
    origin: ClientOrigin,
    /// Empty if the client may do nothing but log in.
    bindings: Vec<RoleBinding>,
    account: Option<Account>,
    identities: ClientIdentities,
    is_guest: bool,
    is_confined_to_registry: bool,
    is_system: bool,
}

impl Caller {
    pub(crate) fn anonymous(control: Arc<AccessControl>, origin: ClientOrigin) -> Caller {
        let bindings = Vec::from_iter(control.anonymous_role(origin).map(RoleBinding::everywhere));
        Caller::new(control, origin, bindings, None)
    }

    pub(crate) fn unrestricted_viewer(control: Arc<AccessControl>) -> Caller {
        let origin = ClientOrigin {
            protocol: ProtocolKind::Http,
            address: std::net::Ipv4Addr::LOCALHOST.into(),
            is_loopback_port: true,
            is_encrypted: false,
            is_proxied: false,
        };
        Caller {
            state: Arc::new(CallerState {
                control,
                origin,
                bindings: vec![RoleBinding::everywhere(Role::Viewer)],
                account: None,
                identities: ClientIdentities::default(),
                is_guest: false,
                is_confined_to_registry: false,
                is_system: true,
            }),
            assumed: Role::Viewer,
        }
    }

    pub(crate) fn of_account(control: Arc<AccessControl>, origin: ClientOrigin, account: Account) -> Caller {
        Caller::new(control, origin, account.bindings.clone(), Some(account))
    }

    /// The account without its roles above `limit`. Another site only reads, for example, whichever roles its token has.
    pub(crate) fn limited_to(
        control: Arc<AccessControl>,
        origin: ClientOrigin,
        account: Account,
        limit: Role,
    ) -> Caller {
        let mut bindings = account.bindings.clone();
        for binding in &mut bindings {
            binding.role = binding.role.min(limit);
        }
        Caller::new(control, origin, bindings, Some(account))
    }

    /// Writes what a migration copies from Nacos. Its name is not valid for a stored account.
    pub(crate) fn mirror(control: Arc<AccessControl>) -> Caller {
        let origin = ClientOrigin {
            protocol: ProtocolKind::Http,
            address: std::net::Ipv4Addr::UNSPECIFIED.into(),
            is_loopback_port: false,
            is_encrypted: true,
            is_proxied: false,
        };
        let account = Account::new(AccountKind::User, MIRROR_NAME);
        Caller::new(
            control,
            origin,
            vec![RoleBinding::everywhere(Role::Operator)],
            Some(account),
        )
        .acting_as(Role::Operator)
    }

    /// Whether this is the [mirror](AccessControl::mirror_caller) of a migration.
    pub fn is_mirror(&self) -> bool {
        self.account().is_some_and(|account| account.name == MIRROR_NAME)
    }

    fn new(
        control: Arc<AccessControl>,
        origin: ClientOrigin,
        bindings: Vec<RoleBinding>,
        account: Option<Account>,
    ) -> Caller {
        let address = (origin.protocol.name(), origin.address.to_canonical().to_string());
        let user = account.as_ref().map(|account| match account.kind {
            AccountKind::User | AccountKind::External => (USER_SCHEME, account.name.clone()),
            AccountKind::Service => (USER_SCHEME, format!("{SERVICE_NAME_PREFIX}{}", account.name)),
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
        let is_confined_to_registry = account.is_none()
            && bindings.iter().all(|binding| binding.role <= Role::Client)
            && policy
                .anonymous
                .role(ProtocolKind::ZooKeeper, policy.is_local(origin))
                .is_none();
        Caller {
            state: Arc::new(CallerState {
                is_guest,
                is_confined_to_registry,
                is_system: false,
                control,
                origin,
                bindings,
                account,
                identities,
            }),
            // The client protocols need this role, because they return exact bytes and accept writes.
            assumed: Role::Client,
        }
    }

    /// Checks that some binding has the role, and returns the caller for a request that needs it. A rejection is audited
    /// with `action` and `subject`.
    ///
    /// # Errors
    /// If all bindings have a lower role.
    pub fn assume(&self, role: Role, action: &str, subject: &str) -> Result<Caller, AccessDenied> {
        let caller = self.acting_as(role);
        caller.require(role, action, subject)?;
        Ok(caller)
    }

    /// Like [`Caller::assume`], without a check. The result may have no permissions at all.
    #[must_use]
    pub fn acting_as(&self, role: Role) -> Caller {
        Caller {
            state: self.state.clone(),
            assumed: role,
        }
    }

    /// The caller without its other bindings, to find out what this one contributes.
    #[must_use]
    pub fn with_only(&self, binding: &RoleBinding) -> Caller {
        let own = self.bindings().iter().filter(|own| *own == binding).cloned();
        Caller::new(
            self.state.control.clone(),
            self.origin(),
            own.collect(),
            self.account().cloned(),
        )
    }

    /// The caller that a client of another account would be, to explain its permissions.
    ///
    /// # Errors
    /// If this caller has not assumed the role `admin`.
    pub fn impersonate(&self, account: Account) -> Result<Caller, AccessDenied> {
        self.require(Role::Admin, "impersonate", &account.name)?;
        Ok(Caller::of_account(self.state.control.clone(), self.origin(), account))
    }

    /// The bindings that let this request read. From `reader` on, a request may return or copy secrets.
    pub fn reading_bindings(&self) -> impl Iterator<Item = &RoleBinding> {
        self.bindings_from(self.assumed.min(Role::Reader))
    }

    /// Before the setup, an anonymous operator takes the part of the administrator.
    fn writing_bindings(&self) -> impl Iterator<Item = &RoleBinding> {
        self.bindings_from(self.assumed.min(Role::Operator))
    }

    fn bindings_from(&self, role: Role) -> impl Iterator<Item = &RoleBinding> {
        self.bindings().iter().filter(move |binding| binding.role >= role)
    }

    /// All of its bindings, whichever role the request has assumed.
    pub fn bindings(&self) -> &[RoleBinding] {
        &self.state.bindings
    }

    /// The way on which the client has come.
    pub fn origin(&self) -> ClientOrigin {
        self.state.origin
    }

    /// The highest role in any scope. `None` if the client may do nothing but log in.
    pub fn role(&self) -> Option<Role> {
        self.bindings().iter().map(|binding| binding.role).max()
    }

    /// `None` for an anonymous client.
    pub fn account(&self) -> Option<&Account> {
        self.state.account.as_ref()
    }

    /// The user, or `token:NAME` for a service account; `None` for an anonymous client. Does not allocate.
    pub fn account_name(&self) -> Option<Arc<str>> {
        let user = self.identities().iter().find(|one| *one.scheme == *USER_SCHEME)?;
        Some(user.id.clone())
    }

    /// Address and user, for the audit log.
    pub fn identities(&self) -> &ClientIdentities {
        &self.state.identities
    }

    /// Whether no scope limits what this request reads. A [guest](Caller::is_guest) has other limits.
    pub fn reads_everywhere(&self) -> bool {
        self.reading_bindings().any(|binding| binding.scopes.is_empty())
    }

    /// Whether nothing at all limits what this request reads, except for ACLs.
    pub fn sees_everything(&self) -> bool {
        self.reads_everywhere() && !self.is_guest() && !self.is_confined_to_registry()
    }

    /// Whether both may read exactly the same services, configs and nodes, so that they can share a result.
    pub fn sees_same_as(&self, other: &Caller) -> bool {
        self.reading_bindings().eq(other.reading_bindings())
            && self.is_guest() == other.is_guest()
            && self.is_confined_to_registry() == other.is_confined_to_registry()
            && self.overrides_acls() == other.overrides_acls()
            && self.origin().protocol == other.origin().protocol
    }

    /// Whether no scope limits what this request writes. A [guest](Caller::is_guest) has other limits.
    pub fn writes_everywhere(&self) -> bool {
        self.writing_bindings().any(|binding| binding.scopes.is_empty())
    }

    /// Whether the console and the operator API show this client secrets. `is_visible` says whether a caller may read the
    /// resource that has them.
    pub fn sees_secrets(&self, is_visible: impl FnOnce(&Caller) -> bool) -> bool {
        if self.account().is_none() {
            return self.role() >= Some(Role::Operator);
        }
        // If no binding is masked, then whatever the request has reached is not masked either.
        let is_never_masked =
            self.role() >= Some(Role::Reader) && self.reading_bindings().all(|binding| binding.role >= Role::Reader);
        is_never_masked || is_visible(&self.acting_as(Role::Reader))
    }

    /// Notes what this client has just done, as evidence for findings.
    pub fn record(&self, activity: crate::Activity) {
        self.control()
            .sightings
            .record(self.origin().address, activity, orana_member::wall_time());
    }

    /// Waits until this caller may keep one more large request body in memory.
    ///
    /// # Errors
    /// As [`FairQueue::acquire`](crate::FairQueue::acquire).
    pub async fn admit_large_body(&self) -> std::io::Result<JobPermit> {
        self.control().large_bodies.acquire(self.name().to_owned()).await
    }

    /// Whether this is a background task of the server.
    pub(crate) fn is_system(&self) -> bool {
        self.state.is_system
    }

    pub(crate) fn control(&self) -> &AccessControl {
        &self.state.control
    }

    /// Whether the server runs in development mode, in which every client is an administrator.
    pub fn is_in_development_mode(&self) -> bool {
        self.control().is_development()
    }

    /// Whether the client runs on the server host.
    pub fn is_local(&self) -> bool {
        self.state.control.policy.is_local(self.origin())
    }

    /// A guest is an anonymous client of another host while Nacos needs a login. Of the configurations, it reads
    /// and writes only Dubbo's.
    pub fn is_guest(&self) -> bool {
        self.state.is_guest
    }

    /// Whether this is an anonymous client while ZooKeeper clients need a login. It must not reach their locks and other
    /// nodes through its own protocol.
    pub fn is_confined_to_registry(&self) -> bool {
        self.state.is_confined_to_registry
    }

    /// Whether the server has no administrator yet, so that its own user on its host takes that part.
    pub fn precedes_setup(&self) -> bool {
        self.state.control.needs_setup()
    }

    /// Whether the permissions are unchanged. Otherwise connections and streams must end.
    pub fn is_current(&self) -> bool {
        let Some(account) = self.account() else {
            // Only the API distinguishes an anonymous operator from an application.
            let origin = self.origin();
            return origin.protocol != ProtocolKind::Http || self.role() == self.state.control.anonymous_role(origin);
        };
        let is_current = self.account_status() == Some(AccountStatus::Current);
        // Every open connection asks this regularly, and it still depends on the token with which it logged in.
        if is_current {
            self.state.control.note_token_use(account);
        }
        is_current
    }

    /// Whether the account was removed, has expired, or has a new password. Its sessions must end.
    pub fn has_lost_account(&self) -> bool {
        self.account_status() == Some(AccountStatus::Ended)
    }

    fn account_status(&self) -> Option<AccountStatus> {
        let account = self.account()?;
        Some(
            self.state
                .control
                .member
                .read(|state| account.account_status(state, wall_time())),
        )
    }

    /// Checks that some binding has the role. A rejection is audited with `action` and `subject`.
    ///
    /// # Errors
    /// If all bindings have a lower role, or if the request has assumed a lower one. Its scope checks would then use
    /// bindings that lack the role.
    pub fn require(&self, role: Role, action: &str, subject: &str) -> Result<(), AccessDenied> {
        let denial = match (self.account(), self.role()) {
            (_, Some(own)) if own.min(self.assumed) >= role => return Ok(()),
            (Some(account), Some(own)) => AccessDenied::Forbidden(format!(
                "`{}` has the role `{}`, but this request needs `{}`",
                account.name,
                own.min(self.assumed).name(),
                role.name()
            )),
            _ => AccessDenied::Anonymous(role),
        };
        Err(self.reject(action, subject, denial))
    }

    /// Whether this request may read the resource.
    pub fn sees(&self, namespace: &str, path: &str) -> bool {
        self.reading_bindings()
            .any(|binding| self.reads_with(binding, namespace, path))
    }

    /// Whether this request may also read everything below the resource.
    pub fn sees_all_below(&self, namespace: &str, path: &str) -> bool {
        let mut bindings = self.reading_bindings();
        bindings.any(|binding| binding.scopes.permit_reading(namespace, path))
            && self.is_open_if_anonymous(namespace, path)
            && !(self.is_guest() && resources::is_above_configs(path))
    }

    /// Whether this request may write the resource.
    pub fn may_write(&self, namespace: &str, path: &str) -> bool {
        let mut bindings = self.writing_bindings();
        bindings.any(|binding| binding.scopes.permit_writing(namespace, path))
            && self.is_open_if_anonymous(namespace, path)
    }

    /// Whether this request may write some resource of the namespace.
    pub fn may_write_in(&self, namespace: &str) -> bool {
        let mut bindings = self.writing_bindings();
        bindings.any(|binding| binding.scopes.permit_writing_in(namespace))
    }

    fn is_open_if_anonymous(&self, namespace: &str, path: &str) -> bool {
        // A Nacos group is a root of the tree. That protocol reads only instances there, and the catalog checks its writes.
        let stays_in_registry = || {
            namespace != PUBLIC_NAMESPACE
                || self.origin().protocol == ProtocolKind::Nacos
                || resources::is_in_default_roots(path)
        };
        (!self.is_guest() || resources::is_open_to_guests(namespace, path))
            && (!self.is_confined_to_registry() || stays_in_registry())
    }

    /// Whether `path` is a directory of the tree above the client's scopes, which it must be able to find and create.
    pub fn passes_through(&self, path: &str) -> bool {
        self.reading_bindings().any(|binding| binding.scopes.lead_through(path))
    }

    /// A consumer leaves small entries in a service, so a binding that only allows reading is not enough.
    fn may_consume(&self, namespace: &str, path: &str) -> bool {
        self.writing_bindings()
            .any(|binding| self.reads_with(binding, namespace, path))
    }

    fn reads_with(&self, binding: &RoleBinding, namespace: &str, path: &str) -> bool {
        let scopes = &binding.scopes;
        let is_in_scope = scopes.permit_reading(namespace, path)
            || (resources::is_read_at_start(path) && scopes.include_namespace(namespace));
        is_in_scope && self.is_open_if_anonymous(namespace, path)
    }

    /// Whether the client may create this empty directory of a service, because it may follow its list.
    pub fn may_prepare_directory(&self, namespace: &str, path: &str) -> bool {
        resources::is_consumer_directory(path) && self.may_consume(namespace, path)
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
        if self.may_write(namespace, directory) || (self.may_consume(namespace, directory) && entry.is_of_consumer()) {
            Ok(())
        } else {
            Err(self.reject_resource(namespace, directory))
        }
    }

    /// Checks that a Dubbo provider with the URL `name` claims only an application that the client may write. Drains and
    /// rules follow that name, so a forged one would block another team's deployments.
    ///
    /// # Errors
    /// If the application is outside the client's scopes.
    pub fn check_provider_application(&self, namespace: &str, directory: &str, name: &str) -> Result<(), AccessDenied> {
        if self.account().is_none() || self.may_write(namespace, "/") {
            return Ok(());
        }
        match resources::application_of_provider(directory, name) {
            Some(application) => self.check_path(namespace, &resources::application_path(directory, &application)),
            None => Ok(()),
        }
    }

    /// Audits and explains the rejection of a request for this resource.
    pub fn reject_resource(&self, namespace: &str, path: &str) -> AccessDenied {
        // A path can be a megabyte long.
        let (shown, _) = path.split_at(path.floor_char_boundary(resources::MAX_DIRECTORY_BYTES));
        let resource = format!("`{shown}` in the namespace `{namespace}`");
        let reason = if self.is_confined_to_registry()
            && namespace == PUBLIC_NAMESPACE
            && !resources::is_in_default_roots(path)
        {
            format!(
                "{resource} needs a user, because ZooKeeper needs a login; log in, or add `zookeeper` to `anonymous`"
            )
        } else if self.is_guest() {
            format!("{resource} needs a user, because Nacos needs a login; log in, or add `nacos` to `anonymous`")
        } else if self.sees(namespace, path) {
            format!("`{}` may only read {resource}", self.name())
        } else if self.acting_as(Role::Viewer).sees(namespace, path) {
            format!("`{}` is only a viewer of {resource}", self.name())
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

    /// Rejects a request that leads to a resource outside the caller's scopes, without naming that resource. `subject`
    /// is what the request has named.
    pub fn reject_foreign(&self, subject: &str) -> AccessDenied {
        let reason = format!("`{subject}` is outside the scopes of `{}`", self.name());
        self.reject("access", subject, AccessDenied::Forbidden(reason))
    }

    /// Whether this request may read some resource of the namespace.
    pub fn may_use_namespace(&self, namespace: &str) -> bool {
        let mut bindings = self.reading_bindings();
        bindings.any(|binding| binding.scopes.include_namespace(namespace))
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
        self.state.control.audit_rejection(self, &denial, event);
        denial
    }

    /// Writes an action that changes nothing to the audit log. It is also logged, because a member without quorum
    /// cannot write.
    pub fn audit(&self, event: AuditEvent) {
        let (action, subject) = (event.action(), event.subject());
        tracing::info!(by = self.name(), client = %self.origin().address, subject, "{action}");
        let member = &self.state.control.member;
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
            received_at: None,
            payer: None,
            action,
        }
    }
}
