//! Whether an application is connected to its registries and config centers, and registered in them.

use orana_discovery::config_center::ConfigCenter;
use orana_discovery::{ConnectionReport, Registry};

use super::Application;

/// The connections of an application at one moment, from [`Application::status`].
///
/// It is meant for status pages and metrics. Do not make readiness depend on it: the program keeps working during an outage
/// of the registry, and all instances would otherwise leave their load balancer at once.
#[derive(Clone, Debug, PartialEq)]
#[non_exhaustive]
pub struct ApplicationStatus {
    /// One for each connection. An address can have several, such as one for a registered instance and one for watches.
    pub registries: Vec<ConnectionReport>,
    /// One for each connection.
    pub config_centers: Vec<ConnectionReport>,
}

impl Application {
    /// The state of the connections that are in use. It does not wait, and opens none.
    pub fn status(&self) -> ApplicationStatus {
        ApplicationStatus {
            registries: self.registries_in_use().iter().map(Registry::report).collect(),
            config_centers: self.config_centers.in_use().iter().map(ConfigCenter::report).collect(),
        }
    }
}

impl ApplicationStatus {
    /// Whether there is a connection in use, and all are up.
    pub fn is_connected(&self) -> bool {
        let mut all = self.registries.iter().chain(&self.config_centers).peekable();
        all.peek().is_some() && all.all(|report| report.status.is_connected())
    }

    /// Whether the application has registered something, and the registries have confirmed all of it.
    pub fn is_registered(&self) -> bool {
        let mut registries = self.registries.iter();
        registries.clone().any(|report| report.registered > 0) && registries.all(|report| report.pending == 0)
    }
}
