//! The address and connection type of a client that listens to a config.

use orana_api::Protocol;
use orana_api::configs::ConfigListener;

use crate::request::PageRequest;
use crate::words::Sentence;

/// The address by which a canary release selects the client, or else that of its connection.
pub(crate) fn address_of(listener: &ConfigListener) -> String {
    let reported = listener.reported_address.clone();
    reported.unwrap_or_else(|| connection_host(listener))
}

pub(crate) fn connection_host(listener: &ConfigListener) -> String {
    listener.address.ip().to_canonical().to_string()
}

pub(crate) fn connection_of(request: &PageRequest, listener: &ConfigListener) -> Sentence {
    match listener.protocol {
        // A client that polls uses many connections, so it has no port.
        Protocol::Nacos if listener.address.port() == 0 => request.say("configs-long-poll"),
        Protocol::Nacos => request.say("configs-grpc"),
        protocol => request.label("protocol", protocol),
    }
}
