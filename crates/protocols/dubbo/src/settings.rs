//! The settings of the `dubbo://` registry port.

use std::time::Duration;

use orana_transport::admission::TransportSettings;

/// Each field is the server setting of that name, with the prefix `dubbo-`.
#[derive(Clone, Debug)]
pub struct DubboSettings {
    /// The limits of all client ports, including the session timeout.
    pub transport: TransportSettings,
    /// How long registrations remain after their connection has closed.
    pub grace: Duration,
    /// The most registrations of one connection, and the most subscriptions.
    pub max_urls: usize,
}
