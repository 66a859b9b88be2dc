//! The fields of a registered URL that the CLI prints, for tables and JSON.

use std::fmt::Debug;

use orana_core::{ServiceKey, ServiceUrl};
use serde::Serialize;

/// A provider or a consumer.
#[derive(Clone, Debug, PartialEq, Serialize)]
pub(crate) struct ServiceInstance {
    /// `host:port`; for a consumer only the host.
    pub(crate) address: String,
    pub(crate) application: Option<String>,
    /// The ID of the service, including its namespace and registry group, if the entry comes from the server.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) service_id: Option<String>,
    pub(crate) interface: String,
    pub(crate) group: Option<String>,
    pub(crate) version: Option<String>,
    pub(crate) protocol: Option<String>,
    /// For a provider: its load-balancing weight after warm-up.
    pub(crate) weight: i64,
    /// Whether consumers that start now call the provider.
    pub(crate) enabled: bool,
    /// Whether an override disables the provider.
    #[serde(skip)]
    pub(crate) is_overridden: bool,
    /// Whether the record describes this `interface`, or the whole `application`.
    pub(crate) registered: &'static str,
    /// Whether the registry removes the entry when its owner stops. A static entry stays.
    pub(crate) dynamic: bool,
    /// Start time in milliseconds since 1970.
    pub(crate) timestamp: Option<i64>,
    pub(crate) pid: Option<u32>,
    pub(crate) release: Option<String>,
    pub(crate) methods: Vec<String>,
    /// The registered URL without its password.
    pub(crate) url: String,
}

impl ServiceInstance {
    pub(crate) fn from_url(url: &ServiceUrl) -> ServiceInstance {
        let parameter = |key| url.parameter(key).filter(|value| !value.is_empty()).map(str::to_owned);
        ServiceInstance {
            address: url.address(),
            application: parameter("application"),
            service_id: None,
            interface: url.interface().unwrap_or_default().to_owned(),
            group: parameter("group"),
            version: parameter("version"),
            protocol: url.protocol().map(str::to_owned),
            weight: url.number_or("weight", 100),
            enabled: url.flag_or("enabled", true) && !url.flag_or("disabled", false),
            is_overridden: false,
            registered: "interface",
            dynamic: url.flag_or("dynamic", true),
            timestamp: url.number("timestamp"),
            pid: url.number("pid"),
            release: parameter("release"),
            methods: url.list("methods").map(str::to_owned).collect(),
            // `to_string` omits the password. Users paste this output into tickets.
            url: url.to_string(),
        }
    }

    /// The service that consumers request.
    pub(crate) fn service(&self) -> ServiceKey {
        ServiceKey::new(&self.interface, self.group.as_deref(), self.version.as_deref())
    }

    /// Identifies an instance within a list. A restarted provider and its old entry are the same instance,
    /// but a static entry is another one.
    pub(crate) fn identity(&self) -> impl Ord + Debug + '_ {
        let pid = if self.address.contains(':') { None } else { self.pid };
        (
            &self.address,
            self.service(),
            self.protocol.as_deref(),
            !self.dynamic,
            self.registered,
            pid,
        )
    }
}

/// Formats an optional table cell.
pub(crate) fn or_dash<T: ToString>(value: Option<T>) -> String {
    value.map_or_else(|| "-".to_owned(), |value| value.to_string())
}
