//! What one node says about itself and its cluster, and its gRPC connections (Nacos' `ServerLoaderController`).

use std::collections::BTreeMap;

use http::{Method, StatusCode};
use orana_catalog::ServiceId;
use orana_core::registry::CLUSTER_ID_HEADER;
use orana_core::{Address, NamespaceId};
use serde::Deserialize;
use serde_json::Value;

use super::responses::or_default;
use super::{ApiVersion, Fields, NacosApi, NacosError, decode, fields};

const STATE_V1: &str = "/nacos/v1/console/server/state";

/// The release and the settings of a node.
#[derive(Clone, Debug, Default)]
pub(crate) struct ServerState {
    /// Empty if the server does not tell, like r-nacos.
    pub(crate) version: String,
    /// Whether clients need a login; `None` if the server does not tell.
    pub(crate) has_auth: Option<bool>,
    /// The plugin that checks logins; empty if the server does not tell.
    pub(crate) auth_system: String,
    /// The ID of its cluster, if the server is Orana.
    pub(crate) orana_cluster: Option<String>,
}

/// The gRPC connection of a client.
#[derive(Clone, Debug, Default, Deserialize)]
#[serde(default, rename_all = "camelCase")]
pub(crate) struct NacosConnection {
    pub(crate) connection_id: String,
    /// The address that the client reports.
    #[serde(deserialize_with = "or_default")]
    pub(crate) client_ip: String,
    #[serde(deserialize_with = "or_default")]
    pub(crate) app_name: String,
    labels: BTreeMap<String, Value>,
}

#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
struct ConnectionRow {
    meta_info: NacosConnection,
}

#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
struct PublishedRow {
    #[serde(alias = "namespace")]
    namespace_id: String,
    #[serde(alias = "group")]
    group_name: String,
    service_name: String,
    #[serde(alias = "registeredInstance")]
    publisher_info: PublishedAddress,
}

#[derive(Deserialize)]
struct PublishedAddress {
    ip: String,
    port: u16,
}

impl NacosConnection {
    /// A client has separate connections for services and for configs.
    pub(crate) fn is_for_services(&self) -> bool {
        self.labels.get("module").is_some_and(|module| module == "naming")
    }
}

impl NacosApi {
    pub(crate) async fn server_state(&self) -> Result<ServerState, NacosError> {
        // Orana has the path of version 1, also where it has taken the place of a Nacos 3.
        let (state, orana_cluster) = match self.client.exchange(Method::GET, STATE_V1, bytes::Bytes::new()).await {
            Ok(response) => {
                let cluster = response.headers().get(CLUSTER_ID_HEADER);
                let cluster = cluster.and_then(|id| id.to_str().ok()).map(str::to_owned);
                (decode(STATE_V1, response.body())?, cluster)
            }
            Err(error) if error.status().is_some() && self.version == ApiVersion::V3 => {
                (self.get_data("/nacos/v3/admin/core/state", &Fields::new()).await?, None)
            }
            Err(error) if error.status().is_some_and(|status| status.is_client_error()) => (Value::Null, None),
            Err(error) => return Err((self.to_error)(error)),
        };
        let text = |key: &str| state.get(key).and_then(Value::as_str).unwrap_or_default().to_owned();
        Ok(ServerState {
            version: text("version"),
            has_auth: text("auth_enabled").parse().ok(),
            auth_system: text("auth_system_type"),
            orana_cluster,
        })
    }

    /// The addresses under which the nodes know each other; none if the server does not tell.
    pub(crate) async fn cluster_nodes(&self) -> Result<Vec<String>, NacosError> {
        let path = self.path("/nacos/v1/core/cluster/nodes", "/nacos/v3/admin/core/cluster/node/list");
        let body = self.find_supported(path, &Fields::new()).await?.unwrap_or_default();
        let list: Value = serde_json::from_slice(&body).unwrap_or_default();
        let nodes = list.get("data").and_then(Value::as_array).into_iter().flatten();
        Ok(nodes
            .filter_map(|node| Some(node.get("address")?.as_str()?.to_owned()))
            .collect())
    }

    /// Whether the AI registry of Nacos 3 has an MCP server in the namespace.
    pub(crate) async fn has_mcp_servers(&self, namespace: &NamespaceId) -> Result<bool, NacosError> {
        if self.version == ApiVersion::V1 {
            return Ok(false);
        }
        let query = fields([
            ("namespaceId", namespace),
            ("search", "blur"),
            ("pageNo", "1"),
            ("pageSize", "1"),
        ]);
        let body = self
            .find_supported("/nacos/v3/admin/ai/mcp/list", &query)
            .await?
            .unwrap_or_default();
        let page: Value = serde_json::from_slice(&body).unwrap_or_default();
        Ok(page.pointer("/data/totalCount").and_then(Value::as_u64) > Some(0))
    }

    /// `None` if this release lacks the path.
    pub(super) async fn find_supported(&self, path: &str, query: &Fields) -> Result<Option<bytes::Bytes>, NacosError> {
        match self.find(path, query).await {
            Err(NacosError::Request(error))
                if matches!(error.status(), Some(StatusCode::NOT_IMPLEMENTED | StatusCode::GONE)) =>
            {
                Ok(None)
            }
            found => found,
        }
    }

    /// The clients of this node; `None` if it cannot list and reset them, like Nacos 1.
    pub(crate) async fn connections(&self) -> Result<Option<Vec<NacosConnection>>, NacosError> {
        let path = self.path("/nacos/v2/core/loader/current", "/nacos/v3/admin/core/loader/current");
        let Some(body) = self.find_supported(path, &Fields::new()).await? else {
            return Ok(None);
        };
        let rows: BTreeMap<String, ConnectionRow> = match self.version {
            ApiVersion::V1 => decode(path, &body)?,
            ApiVersion::V3 => decode::<super::Envelope<_>>(path, &body)?
                .into_data()
                .map_err(|reason| super::unexpected(path, reason))?,
        };
        let connections = rows.into_values().map(|row| row.meta_info);
        let is_of_client = |one: &NacosConnection| one.labels.get("source").is_some_and(|source| source == "sdk");
        Ok(Some(connections.filter(is_of_client).collect()))
    }

    /// What a connection has registered; `None` if it is gone, or the release is older than 2.2.
    pub(crate) async fn registrations_of(
        &self,
        connection: &NacosConnection,
    ) -> Result<Option<Vec<(ServiceId, Address<'static>)>>, NacosError> {
        let path = self.path(
            "/nacos/v2/ns/client/publish/list",
            "/nacos/v3/admin/ns/client/publish/list",
        );
        let Some(body) = self
            .find_supported(path, &fields([("clientId", &connection.connection_id)]))
            .await?
        else {
            return Ok(None);
        };
        let rows = decode::<super::Envelope<Vec<PublishedRow>>>(path, &body)?.into_data();
        let rows = rows
            .map_err(|reason| super::unexpected(path, reason))?
            .into_iter()
            .filter_map(|row| {
                let namespace = NamespaceId::parse(&row.namespace_id).ok()?;
                let address = Address::new(row.publisher_info.ip, row.publisher_info.port);
                Some((ServiceId::new(&namespace, &row.group_name, &row.service_name), address))
            });
        Ok(Some(rows.collect()))
    }

    /// Asks a client of this node to connect again, to `redirect` (`HOST:PORT`) or else to an address of its own list.
    pub(crate) async fn reset(&self, connection: &NacosConnection, redirect: Option<&str>) -> Result<(), NacosError> {
        let mut query = fields([("connectionId", &connection.connection_id)]);
        query.extend(redirect.map(|address| ("redirectAddress", address.to_owned())));
        let sent = match self.version {
            ApiVersion::V1 => {
                self.exchange(Method::GET, "/nacos/v2/core/loader/reloadClient", &query)
                    .await
            }
            ApiVersion::V3 => {
                self.exchange(Method::POST, "/nacos/v3/admin/core/loader/reloadClient", &query)
                    .await
            }
        };
        sent.map(drop).map_err(self.to_error)
    }
}
