//! The settings that decide what a client may do before it has an account.

use crate::binding::Role;
use crate::caller::{ClientOrigin, ProtocolKind};

/// The settings of the access control.
#[derive(Clone, Debug, Default)]
pub struct AccessPolicy {
    /// The protocol adapters that serve clients without an account.
    pub anonymous: AnonymousPolicy,
    /// The protocol adapters that accept passwords and tokens from other hosts without TLS.
    pub plain_logins: Vec<ProtocolKind>,
    /// For tests, which have only loopback: no client is local.
    pub has_only_remote_clients: bool,
}

/// The protocol adapters that serve clients without an account.
#[derive(Clone, Debug, Default)]
pub struct AnonymousPolicy {
    /// On loopback ports, where such a client is an operator until there is an administrator.
    pub on_loopback: Vec<ProtocolKind>,
    /// On other ports, where it has the role `client`.
    pub elsewhere: Vec<ProtocolKind>,
    /// Development mode: there are no accounts, and every client is an administrator on every port.
    pub is_development: bool,
}

impl AnonymousPolicy {
    /// The role of a client without an account, while there is no administrator.
    pub fn role(&self, protocol: ProtocolKind, is_loopback_port: bool) -> Option<Role> {
        if self.is_development {
            Some(Role::Admin)
        } else if is_loopback_port {
            self.on_loopback.contains(&protocol).then_some(Role::Operator)
        } else {
            self.elsewhere.contains(&protocol).then_some(Role::Client)
        }
    }

    /// Whether Nacos clients of other hosts need a login. The other ports must not give away what it protects.
    pub fn protects_configs(&self) -> bool {
        self.role(ProtocolKind::Nacos, false).is_none()
    }
}

impl AccessPolicy {
    /// Whether the client runs on the server host.
    pub fn is_local(&self, origin: ClientOrigin) -> bool {
        origin.is_loopback_port && !self.has_only_remote_clients
    }

    /// Whether the client may send a password, a token or the setup secret on this connection.
    pub fn accepts_secrets(&self, origin: ClientOrigin) -> bool {
        self.is_local(origin) || origin.is_encrypted || self.plain_logins.contains(&origin.protocol)
    }
}
