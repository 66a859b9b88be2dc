//! Decides what a client's deregistration removes. It is the only such decision for Nacos, Eureka and `/v1`.

use orana_core::Address;
use orana_state::{ClientFingerprint, ClientProtocol, LeaseId, RegistrationKey};

use super::history::Withdrawn;

/// The sender of a deregistration, as far as its protocol identifies it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Requester {
    /// A Nacos HTTP request. These clients have no identity apart from the address of their instance.
    NacosHttp,
    /// A Nacos gRPC request for an ephemeral instance, which is the default of every SDK.
    NacosConnection {
        /// Recognizes the client across connections.
        client: ClientFingerprint,
        /// The leases of its current connection and of the connections that it has abandoned.
        leases: Vec<LeaseId>,
    },
    /// A Nacos gRPC request for a persistent instance.
    NacosPersistent,
    /// A Eureka client, which the instance ID identifies.
    Eureka,
    /// A client of `/v1`.
    Api {
        /// Its shared lease. Without one, the instance ID identifies the client.
        lease: Option<LeaseId>,
    },
    /// An operator who forces the removal of all `/v1` registrations with an ID. The adapter checks the role.
    ApiOperator,
}

/// An existing registration that a deregistration is aimed at.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Holder {
    /// `None` for ZooKeeper and `dubbo://`.
    pub(super) key: Option<RegistrationKey>,
    /// `None` if the registration is persistent.
    pub(super) lease: Option<LeaseId>,
    pub(super) address: Address<'static>,
    pub(super) is_consumer: bool,
}

/// Why a deregistration leaves the instance in place.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum NotOwner {
    /// Removing a lease would not last, or its client would never notice.
    #[error(
        "`{address}` belongs to another client ({protocol}); to take it out of service, run `orana drain {address}`"
    )]
    Leased {
        /// The instance.
        address: Address<'static>,
        /// The protocol that registered it.
        protocol: &'static str,
    },
    /// A site link or an import maintains the instance and would bring it back.
    #[error("`{address}` is a copy from another site or registry; deregister it there, or run `orana drain {address}`")]
    Copied {
        /// The instance.
        address: Address<'static>,
    },
    /// The instance is persistent and belongs to another protocol.
    #[error(
        "`{address}` is a persistent instance of another protocol ({protocol}); remove it there, or run `orana drain {address}`"
    )]
    Persistent {
        /// The instance.
        address: Address<'static>,
        /// The protocol that registered it.
        protocol: &'static str,
    },
}

impl Requester {
    pub(super) fn protocol(&self) -> ClientProtocol {
        match self {
            Requester::NacosHttp | Requester::NacosConnection { .. } | Requester::NacosPersistent => {
                ClientProtocol::Nacos
            }
            Requester::Eureka => ClientProtocol::Eureka,
            Requester::Api { .. } | Requester::ApiOperator => ClientProtocol::Http,
        }
    }

    pub(super) fn fingerprint(&self) -> Option<ClientFingerprint> {
        match self {
            Requester::NacosConnection { client, .. } => Some(*client),
            _ => None,
        }
    }

    pub(super) fn owns(&self, holder: &Holder) -> bool {
        if holder.protocol() != Some(self.protocol()) {
            return false;
        }
        match self {
            Requester::NacosHttp => holder.nacos_connection().is_none(),
            Requester::NacosConnection { leases, .. } => holder.lease.is_some_and(|lease| leases.contains(&lease)),
            Requester::NacosPersistent => holder.lease.is_none(),
            Requester::Api { lease: Some(lease) } => holder.lease == Some(*lease),
            Requester::Api { lease: None } => holder.key.as_ref().is_some_and(|key| key.client.is_none()),
            Requester::ApiOperator | Requester::Eureka => true,
        }
    }
}

impl Holder {
    /// The lease of the gRPC connection that registered it, or `None` for any other registration.
    pub fn nacos_connection(&self) -> Option<LeaseId> {
        self.key
            .as_ref()
            .filter(|key| key.protocol == ClientProtocol::Nacos)?
            .client
    }

    fn protocol(&self) -> Option<ClientProtocol> {
        self.key.as_ref().map(|key| key.protocol)
    }

    fn rejection(&self) -> NotOwner {
        let address = self.address.clone();
        if self.protocol().is_some_and(ClientProtocol::is_copy) {
            return NotOwner::Copied { address };
        }
        let protocol = self.protocol().map_or("zookeeper", ClientProtocol::name);
        match self.lease {
            Some(_) => NotOwner::Leased { address, protocol },
            None => NotOwner::Persistent { address, protocol },
        }
    }
}

/// Returns the registrations to remove, or none if the requester's registration is already gone. `earlier` is what
/// the same requester has recently withdrawn at this address.
pub(super) fn decide<'h>(
    requester: &Requester,
    holders: &'h [Holder],
    earlier: Option<Withdrawn>,
) -> Result<Vec<&'h Holder>, NotOwner> {
    let mut removed: Vec<&Holder> = holders.iter().filter(|holder| requester.owns(holder)).collect();

    // Nacos SDKs send `ephemeral=true` by default, so a client without a lease here is referring to the persistent
    // instance. That is not true of a client that is only repeating the deregistration of its own lease.
    let has_default_flag = matches!(requester, Requester::NacosConnection { .. });
    if removed.is_empty() && has_default_flag && earlier != Some(Withdrawn::Lease) {
        removed.extend(holders.iter().filter(|holder| Requester::NacosPersistent.owns(holder)));
    }

    // Consumers have no port, so unrelated processes share their address.
    match holders.iter().find(|holder| !holder.is_consumer) {
        Some(other) if removed.is_empty() && earlier.is_none() => Err(other.rejection()),
        _ => Ok(removed),
    }
}

#[cfg(test)]
mod tests {
    use orana_core::NamespaceId;

    use super::*;

    fn holder(name: &str) -> Holder {
        let (protocol, lease, has_client) = match name {
            "grpc" => (Some(ClientProtocol::Nacos), Some(1), true),
            "other-grpc" | "consumer" => (Some(ClientProtocol::Nacos), Some(2), true),
            "heartbeat" => (Some(ClientProtocol::Nacos), Some(3), false),
            "persistent" => (Some(ClientProtocol::Nacos), None, false),
            "eureka" => (Some(ClientProtocol::Eureka), Some(4), false),
            "api" => (Some(ClientProtocol::Http), Some(5), true),
            "persistent-api" => (Some(ClientProtocol::Http), None, false),
            "site" => (Some(ClientProtocol::Site), Some(6), false),
            "import" => (Some(ClientProtocol::Import), Some(8), false),
            "zookeeper" => (None, Some(7), false),
            other => panic!("unknown holder {other}"),
        };
        let lease = lease.map(LeaseId);
        Holder {
            key: protocol.map(|protocol| RegistrationKey {
                namespace: NamespaceId::public(),
                directory: "/services/shop".into(),
                name: "h:1".into(),
                protocol,
                client: lease.filter(|_| has_client),
            }),
            lease,
            address: Address::parse("h:1"),
            is_consumer: name == "consumer",
        }
    }

    fn holders(names: &str) -> Vec<Holder> {
        names.split_whitespace().map(holder).collect()
    }

    fn connection(leases: &[i64]) -> Requester {
        Requester::NacosConnection {
            client: ClientFingerprint::new("h", "shop"),
            leases: leases.iter().copied().map(LeaseId).collect(),
        }
    }

    fn api(lease: Option<i64>) -> Requester {
        Requester::Api {
            lease: lease.map(LeaseId),
        }
    }

    #[test]
    fn a_client_removes_only_what_it_owns() {
        let after_lease = Some(Withdrawn::Lease);
        let after_persistent = Some(Withdrawn::Persistent);
        for (requester, present, earlier, removed) in [
            (connection(&[1]), "grpc other-grpc persistent", None, "grpc"),
            (connection(&[1, 2]), "grpc other-grpc", None, "grpc other-grpc"),
            (connection(&[]), "persistent eureka", None, "persistent"),
            (connection(&[]), "persistent", after_persistent, "persistent"),
            (connection(&[]), "eureka", after_persistent, ""),
            (connection(&[1]), "persistent other-grpc", after_lease, ""),
            (connection(&[]), "consumer", None, ""),
            (connection(&[]), "site import", after_lease, ""),
            (connection(&[]), "", None, ""),
            (Requester::NacosHttp, "heartbeat grpc", None, "heartbeat"),
            (Requester::NacosHttp, "persistent", None, "persistent"),
            (Requester::NacosHttp, "eureka", after_lease, ""),
            (Requester::NacosPersistent, "persistent grpc", None, "persistent"),
            (Requester::Eureka, "eureka api", None, "eureka"),
            (api(Some(5)), "api persistent-api", None, "api"),
            (api(None), "api persistent-api eureka", None, "persistent-api"),
            (Requester::ApiOperator, "api eureka", None, "api"),
        ] {
            let (present, removed) = (holders(present), holders(removed));
            let expected: Vec<&Holder> = removed.iter().collect();
            assert_eq!(decide(&requester, &present, earlier), Ok(expected), "{requester:?}");
        }
    }

    #[test]
    fn a_request_aimed_only_at_another_client_is_told_to_drain() {
        for (requester, others) in [
            (connection(&[1]), "other-grpc heartbeat eureka zookeeper persistent-api"),
            (Requester::NacosHttp, "grpc eureka api zookeeper persistent-api"),
            (Requester::NacosPersistent, "grpc heartbeat persistent-api"),
            (Requester::Eureka, "grpc persistent api"),
            (api(Some(9)), "api eureka"),
            (api(None), "api"),
            (Requester::NacosHttp, "site import"),
        ] {
            for other in holders(others) {
                let error = decide(&requester, &[other], None).expect_err("a rejection");
                assert!(error.to_string().contains("`orana drain h:1`"), "{error}");
            }
        }
    }
}
