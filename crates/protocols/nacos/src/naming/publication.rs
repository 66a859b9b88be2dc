//! Lists the instances that Nacos clients have registered, with the connection of each, for the API about clients.

use orana_catalog::{DEFAULT_CLUSTER, Instance, ServiceId};
use orana_state::{ClientProtocol, LeaseId};

/// One instance that a Nacos client has registered.
pub(crate) struct PublishedInstance {
    pub(crate) service: ServiceId,
    pub(crate) ip: String,
    pub(crate) port: u16,
    pub(crate) cluster: String,
    pub(crate) is_ephemeral: bool,
    /// The lease of its connection; `None` if it is persistent or lives by beats.
    pub(crate) connection: Option<LeaseId>,
}

impl PublishedInstance {
    /// One for each registration of a Nacos client among the instances of a service.
    pub(crate) fn of_service(service: &ServiceId, instances: &[Instance]) -> Vec<PublishedInstance> {
        let mut published = Vec::new();
        for instance in instances {
            let registrations = instance.registrations.iter();
            for registration in registrations.filter(|one| one.protocol == Some(ClientProtocol::Nacos)) {
                let record = registration.record(&instance.address);
                published.push(PublishedInstance {
                    service: service.clone(),
                    ip: record.host,
                    port: record.port,
                    cluster: record.zone.unwrap_or_else(|| DEFAULT_CLUSTER.to_owned()),
                    is_ephemeral: registration.lease.is_some(),
                    connection: registration.client,
                });
            }
        }
        published
    }
}
