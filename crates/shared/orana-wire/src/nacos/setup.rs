//! Messages of the connection itself: server check, setup and health check.

use std::collections::BTreeMap;

use serde::Serialize;

use super::response::{NacosRequest, responses};
use crate::lenient_json::{flag, text};

/// Checks whether there is a server. It works before the connection is set up.
#[derive(Clone, Debug, Default, Serialize)]
#[serde(tag = "module", rename = "internal")]
pub struct ServerCheckRequest {}

/// Describes the client, once, on the stream. There is no response.
#[derive(Clone, Debug, Serialize)]
#[serde(tag = "module", rename = "internal", rename_all = "camelCase")]
pub struct ConnectionSetupRequest {
    headers: BTreeMap<(), ()>,
    /// Name and version of the client. The Java client sends `Nacos-Java-Client:v2.4.0`.
    pub client_version: String,
    /// The namespace.
    pub tenant: String,
    /// Labels such as `source` and `module`.
    pub labels: BTreeMap<String, String>,
    /// The abilities of the client.
    pub ability_table: BTreeMap<&'static str, bool>,
}

/// Checks the connection and keeps it alive.
#[derive(Clone, Debug, Default, Serialize)]
#[serde(tag = "module", rename = "internal")]
pub struct HealthCheckRequest {}

/// The purpose of a connection. Servers accept registrations only on `naming` connections, so each
/// purpose needs its own connection.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ConnectionPurpose {
    /// Registrations and subscriptions.
    Naming,
    /// Configurations.
    Config,
}

impl ConnectionPurpose {
    /// The value of the `module` label.
    pub fn label(self) -> &'static str {
        match self {
            ConnectionPurpose::Naming => "naming",
            ConnectionPurpose::Config => "config",
        }
    }
}

impl ConnectionSetupRequest {
    /// Simple name of the Java class.
    pub const KIND: &'static str = "ConnectionSetupRequest";

    /// Describes this client for a purpose and a namespace.
    pub fn new(purpose: ConnectionPurpose, namespace: &str) -> ConnectionSetupRequest {
        let labels = [
            ("source", "sdk"),
            ("module", purpose.label()),
            ("AppName", "unknown"),
            ("taskId", "0"),
        ];
        ConnectionSetupRequest {
            headers: BTreeMap::new(),
            client_version: concat!("Orana-Rust-Client:v", env!("CARGO_PKG_VERSION")).to_owned(),
            tenant: namespace.to_owned(),
            labels: labels.map(|(label, value)| (label.to_owned(), value.to_owned())).into(),
            ability_table: [("supportPersistentInstanceByGrpc", true)].into(),
        }
    }
}

impl NacosRequest for ServerCheckRequest {
    const KIND: &'static str = "ServerCheckRequest";
    type Response = ServerCheckResponse;
}

impl NacosRequest for HealthCheckRequest {
    const KIND: &'static str = "HealthCheckRequest";
    type Response = HealthCheckResponse;
}

responses! {
    /// The first response of a server.
    ServerCheckResponse {
        /// The server's id for this connection.
        #[serde(deserialize_with = "text")]
        connection_id: String,
        /// Whether the server will send its abilities in a `SetupAckRequest` (2.3 and newer).
        #[serde(deserialize_with = "flag")]
        support_ability_negotiation: bool,
    }

    /// The server is alive and knows the connection.
    HealthCheckResponse {}
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_set_up_contains_the_purpose_of_the_connection() {
        let setup = ConnectionSetupRequest::new(ConnectionPurpose::Config, "");
        let json: serde_json::Value = serde_json::from_slice(&serde_json::to_vec(&setup).unwrap()).unwrap();
        assert_eq!(json["labels"]["module"], "config");
        assert_eq!(json["labels"]["source"], "sdk");
        assert_eq!(json["module"], "internal");
        assert_eq!(json["tenant"], "");
        assert_eq!(json["headers"], serde_json::json!({}));
        assert_eq!(json["abilityTable"]["supportPersistentInstanceByGrpc"], true);
    }
}
