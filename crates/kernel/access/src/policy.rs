//! The settings that decide what a client may do before it has an account.

use crate::binding::Role;
use crate::caller::{ClientOrigin, ProtocolKind};
use crate::single_sign_on::SsoSettings;

/// The settings of the access control.
#[derive(Clone, Debug, Default)]
pub struct AccessPolicy {
    /// The protocol adapters that serve clients without an account.
    pub anonymous: AnonymousPolicy,
    /// The protocol adapters that accept passwords and tokens from other hosts without TLS.
    pub plain_logins: Vec<ProtocolKind>,
    /// The identity providers.
    pub sso: SsoSettings,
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
    /// The default of a server: clients of a loopback port need no account.
    pub fn open_on_loopback() -> AccessPolicy {
        AccessPolicy {
            anonymous: AnonymousPolicy {
                on_loopback: ProtocolKind::ALL.into(),
                ..AnonymousPolicy::default()
            },
            ..AccessPolicy::default()
        }
    }

    /// Whether the client runs on the server host.
    pub fn is_local(&self, origin: ClientOrigin) -> bool {
        origin.is_loopback_port && !self.has_only_remote_clients
    }

    /// Whether the client may send a password, a token or the setup secret on this connection.
    pub fn accepts_secrets(&self, origin: ClientOrigin) -> bool {
        self.is_local(origin) || origin.is_encrypted || self.plain_logins.contains(&origin.protocol)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_role_of_an_anonymous_client_depends_on_its_protocol_and_port() {
        use ProtocolKind::{Http, Nacos, ZooKeeper};
        let mixed = AnonymousPolicy {
            on_loopback: vec![ZooKeeper, Nacos],
            elsewhere: vec![ZooKeeper],
            is_development: false,
        };
        let closed = AnonymousPolicy::default();
        let development = AnonymousPolicy {
            is_development: true,
            ..AnonymousPolicy::default()
        };
        for (case, policy, protocol, on_loopback, elsewhere) in [
            ("open", &mixed, ZooKeeper, Some(Role::Operator), Some(Role::Client)),
            ("open only on loopback", &mixed, Nacos, Some(Role::Operator), None),
            ("not listed", &mixed, Http, None, None),
            ("nothing is listed", &closed, ZooKeeper, None, None),
            ("development", &development, Http, Some(Role::Admin), Some(Role::Admin)),
        ] {
            assert_eq!(policy.role(protocol, true), on_loopback, "{case}");
            assert_eq!(policy.role(protocol, false), elsewhere, "{case}");
        }
    }

    #[test]
    fn a_password_needs_tls_or_a_loopback_port_unless_its_protocol_allows_plain_logins() {
        use ProtocolKind::{Http, Nacos};
        let policy = AccessPolicy {
            plain_logins: vec![Nacos],
            ..AccessPolicy::default()
        };
        for (case, protocol, is_loopback_port, is_encrypted, expected) in [
            ("TLS", Http, false, true, true),
            ("a loopback port", Http, true, false, true),
            ("listed in `plain-logins`", Nacos, false, false, true),
            ("only a loopback address, as a proxy has", Http, false, false, false),
        ] {
            let origin = ClientOrigin {
                protocol,
                address: std::net::Ipv4Addr::LOCALHOST.into(),
                is_loopback_port,
                is_encrypted,
                is_proxied: false,
            };
            assert_eq!(policy.accepts_secrets(origin), expected, "{case}");
        }
    }
}
