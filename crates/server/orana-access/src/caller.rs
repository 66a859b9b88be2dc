//! The client of a request, with its rights.

use std::net::IpAddr;
use std::sync::Arc;

use orana_member::unix_ms;
use orana_state::audit::{USER_SCHEME, describe_client};
use orana_state::{ClientIdentities, ClientIdentity, Command, CommandAction};
use serde::{Deserialize, Serialize};

use crate::account::{Account, AccountKind, Role};
use crate::control::AccessControl;
use crate::patterns::AccessPatterns;

/// Every Dubbo application reads this text at its start, and fails if it may not.
const GLOBAL_PROPERTIES: &str = "/dubbo/config/dubbo/dubbo.properties";

/// A client protocol of the server.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
#[allow(missing_docs, reason = "each variant has the name of its protocol")]
pub enum Frontend {
    ZooKeeper,
    Nacos,
    Eureka,
    Dubbo,
    Http,
}

impl Frontend {
    /// All front-ends.
    pub const ALL: [Frontend; 5] = [
        Frontend::ZooKeeper,
        Frontend::Nacos,
        Frontend::Eureka,
        Frontend::Dubbo,
        Frontend::Http,
    ];

    /// The name in settings and in the API.
    pub fn name(self) -> &'static str {
        match self {
            Frontend::ZooKeeper => "zookeeper",
            Frontend::Nacos => "nacos",
            Frontend::Eureka => "eureka",
            Frontend::Dubbo => "dubbo",
            Frontend::Http => "http",
        }
    }
}

/// The way on which a client has come.
#[derive(Clone, Copy, Debug)]
pub struct ClientOrigin {
    /// Its protocol.
    pub frontend: Frontend,
    /// Its address.
    pub address: IpAddr,
    /// Whether the port listens on loopback only, and no proxy says that it has forwarded the client. The address of
    /// the client proves nothing, because a proxy on this machine has a loopback address, too.
    pub is_loopback_port: bool,
    /// Whether the connection uses TLS.
    pub is_encrypted: bool,
    /// Whether the connection comes from an address in `trusted-proxies`. Its end says nothing about the client.
    pub is_proxied: bool,
}

/// Why a request is refused.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum AccessDenied {
    /// The client is anonymous, and that is not enough.
    #[error("this request needs a user or a token with the role `{}`", .0.name())]
    Anonymous(Role),
    /// The credentials match no account.
    #[error("wrong user, password or token, or the token has expired")]
    WrongCredentials,
    /// The credentials came over a network without encryption.
    #[error("passwords and tokens are accepted over TLS or on a loopback port only; enable TLS for this port")]
    PlainText,
    /// The client has failed too often.
    #[error("too many failed logins from this address; try again in a minute")]
    TooManyAttempts,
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
}

impl Caller {
    pub(crate) fn new(
        control: Arc<AccessControl>,
        origin: ClientOrigin,
        role: Option<Role>,
        account: Option<Account>,
    ) -> Caller {
        let address = (origin.frontend.name(), origin.address.to_canonical().to_string());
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
        Caller(Arc::new(CallerState {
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
    pub fn patterns(&self) -> Option<&AccessPatterns> {
        self.account()
            .map(|account| &account.patterns)
            .filter(|patterns| !patterns.is_empty())
    }

    /// Whether the account is unchanged. Connections and streams of a changed account must end.
    pub fn is_current(&self) -> bool {
        self.account()
            .is_none_or(|account| self.0.control.member.read(|state| account.is_current(state, unix_ms())))
    }

    /// Checks the role. A refusal is audited with `action` and `subject`.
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
        Err(self.refuse(action, subject, denial))
    }

    /// Whether the patterns allow reading at this place.
    pub fn sees(&self, namespace: &str, path: &str) -> bool {
        self.patterns().is_none_or(|patterns| {
            patterns.permit(namespace, path) || (namespace, path) == ("public", GLOBAL_PROPERTIES)
        })
    }

    /// Checks the patterns. A refusal is audited.
    ///
    /// # Errors
    /// If the place is outside the patterns of the account.
    pub fn check_path(&self, namespace: &str, path: &str) -> Result<(), AccessDenied> {
        match self.account() {
            Some(account) if !account.patterns.permit(namespace, path) => {
                let reason = format!(
                    "`{path}` in the namespace `{namespace}` is outside the patterns of `{}`",
                    account.name
                );
                Err(self.refuse("access", path, AccessDenied::Forbidden(reason)))
            }
            _ => Ok(()),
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
            self.check_path(namespace, path)
        }
    }

    /// Refuses a request that leads to a place outside the patterns, without naming that place. `subject` is what
    /// the request has named.
    pub fn refuse_foreign(&self, subject: &str) -> AccessDenied {
        let reason = format!("`{subject}` is outside the patterns of `{}`", self.name());
        self.refuse("access", subject, AccessDenied::Forbidden(reason))
    }

    /// Whether the patterns allow any place in a namespace.
    pub fn may_use_namespace(&self, namespace: &str) -> bool {
        self.patterns()
            .is_none_or(|patterns| patterns.include_namespace(namespace))
    }

    /// Writes a refusal to the audit log, and returns it.
    pub fn refuse(&self, action: &str, subject: &str, denial: AccessDenied) -> AccessDenied {
        self.0.control.audit_refusal(self, action, subject, &denial);
        denial
    }

    /// Whether the access lists of ZooKeeper clients are void for this client: an administrator who uses the API.
    pub fn overrides_access_lists(&self) -> bool {
        self.role() == Some(Role::Admin) && self.origin().frontend == Frontend::Http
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
        if self.overrides_access_lists() {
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
