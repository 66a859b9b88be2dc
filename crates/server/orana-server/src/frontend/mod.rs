//! The protocols of the server. Each front-end translates requests of its protocol to commands and
//! queries of a member ([`orana_member`]).

pub(crate) mod api;
pub mod dubbo;
pub(crate) mod eureka;
mod gzip;
pub(crate) mod nacos;
mod reports;
pub mod zookeeper;

use orana_member::ClientDescription;
use orana_state::{ClientProtocol, RegistrationRef};

pub(crate) use reports::ConnectedFrontends;

use crate::instances::InstanceRecord;

/// The client of a registration, for the detection of a mass expiry.
pub(crate) fn describe_client(registration: &RegistrationRef<'_>) -> Option<ClientDescription> {
    let record = InstanceRecord::decode(registration.record)?;
    Some(ClientDescription {
        address: record.address(),
        renewal_interval: match registration.protocol {
            ClientProtocol::Nacos => nacos::naming::beat_interval(&record),
            ClientProtocol::Eureka => eureka::renewal_interval(&record),
            ClientProtocol::Http | ClientProtocol::Import => None,
        },
    })
}
