//! Lists the instances that Nacos clients have registered, with the lease of each, for the API about clients.

use orana_state::{ClientProtocol, LeaseId, State};

use super::ServiceId;
use super::registration::cluster_of_record;
use crate::instances::{InstanceRecord, ServicePath};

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
    /// The instances in one directory.
    pub(crate) fn in_directory(state: &State, path: ServicePath) -> Vec<PublishedInstance> {
        let registrations = state.registrations(&path.namespace, &path.directory);
        let own = registrations.filter(|registration| registration.protocol == ClientProtocol::Nacos);
        let published = own.filter_map(|registration| {
            let record = InstanceRecord::decode(registration.record)?;
            Some(PublishedInstance {
                service: ServiceId::of_registration(&path, registration.name)?,
                cluster: cluster_of_record(&record).into_owned(),
                ip: record.host,
                port: record.port,
                is_ephemeral: registration.lease.is_some(),
                connection: registration.lease.filter(|lease| state.silence(*lease).is_none()),
            })
        });
        published.collect()
    }

    /// The instances of all namespaces. Takes long for a large state.
    pub(crate) fn all(state: &State) -> impl Iterator<Item = PublishedInstance> {
        state.registration_namespaces().flat_map(move |namespace| {
            state.registration_directories(namespace).flat_map(move |directory| {
                let (namespace, directory) = (namespace.into(), directory.into());
                PublishedInstance::in_directory(state, ServicePath { namespace, directory })
            })
        })
    }
}
