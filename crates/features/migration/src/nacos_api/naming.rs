//! Reads single services for the mirror, and registers its copies. They use HTTP with heartbeats, which every release has, and
//! which outlasts a change of Orana's leader. Nacos would remove the instances of a gRPC connection at once.

use std::collections::BTreeMap;

use http::Method;
use orana_catalog::{ClusterSettings, HealthChecker, ServiceId};
use orana_core::NamespaceId;
use orana_wire::nacos::Instance;
use serde::Deserialize;
use serde_json::Value;

use super::inventory::valid;
use super::responses::{InstanceRow, InstanceRows, or_default};
use super::{ApiVersion, Fields, NacosApi, NacosError, fields, unexpected};

const INSTANCE_V1: &str = "/nacos/v1/ns/instance";
const CLIENT_INSTANCE_V3: &str = "/nacos/v3/client/ns/instance";
const MAX_PAGE_SIZE: &str = "50000";

/// What the list of services says about one of them.
#[derive(Clone, Copy, Debug, Default, PartialEq)]
pub(crate) struct ServiceCounts {
    /// With the disabled instances.
    pub(crate) total: usize,
    healthy: usize,
}

/// One service in Nacos.
#[derive(Clone, Debug, Default)]
pub(crate) struct NacosService {
    /// With Orana's copies. r-nacos lists no disabled ones.
    pub(crate) instances: Vec<Instance>,
    pub(crate) protect_threshold: f64,
    pub(crate) has_selector: bool,
    pub(crate) clusters: BTreeMap<String, ClusterSettings>,
}

/// Version 1 has the settings in `service`, and version 3 beside the clusters.
#[derive(Default, Deserialize)]
#[serde(default, rename_all = "camelCase")]
struct Details {
    service: Option<Box<Details>>,
    protect_threshold: f64,
    selector: Value,
    #[serde(deserialize_with = "or_default")]
    clusters: Vec<Cluster>,
    #[serde(deserialize_with = "or_default")]
    cluster_map: BTreeMap<String, Cluster>,
}

#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
struct Cluster {
    #[serde(alias = "clusterName")]
    name: String,
    health_checker: Option<HealthChecker>,
    #[serde(alias = "healthyCheckPort")]
    default_check_port: Option<u16>,
    #[serde(rename = "useIPPort4Check", alias = "useInstancePortForCheck")]
    uses_instance_port: Option<bool>,
}

impl Cluster {
    fn into_settings(self) -> (String, ClusterSettings) {
        let usual = ClusterSettings::default();
        let settings = ClusterSettings {
            health_checker: self.health_checker.unwrap_or(usual.health_checker),
            check_port: self.default_check_port.unwrap_or(usual.check_port),
            use_instance_port: self.uses_instance_port.unwrap_or(usual.use_instance_port),
            metadata: usual.metadata,
        };
        (self.name, settings)
    }
}

impl NacosApi {
    fn service_fields(&self, service: &ServiceId) -> Fields {
        let name = match self.version {
            ApiVersion::V1 => service.grouped_name(),
            ApiVersion::V3 => service.name.to_string(),
        };
        fields([
            ("namespaceId", &service.namespace),
            ("groupName", &service.group),
            ("serviceName", &name),
        ])
    }

    fn instance_fields(&self, service: &ServiceId, instance: &Instance) -> Fields {
        let identity = fields([
            ("ip", &instance.ip),
            ("port", &instance.port.to_string()),
            ("clusterName", &instance.cluster_name),
            ("ephemeral", &instance.ephemeral.to_string()),
        ]);
        [self.service_fields(service), identity].concat()
    }

    /// A service can be missing if the pages shift meanwhile, so its absence proves nothing.
    pub(crate) async fn service_counts(
        &self,
        namespace: &NamespaceId,
    ) -> Result<Vec<(ServiceId, ServiceCounts)>, NacosError> {
        let rows = self.service_rows(namespace).await?.into_iter().map(|row| {
            let counts = ServiceCounts {
                total: row.ip_count,
                healthy: row.healthy_instance_count,
            };
            (ServiceId::new(namespace, &row.group_name, &row.name), counts)
        });
        Ok(rows.collect())
    }

    /// `expected` is the number of instances that the service had lately. Any that clients do not get are looked up.
    pub(crate) async fn service(&self, id: &ServiceId, expected: usize) -> Result<NacosService, NacosError> {
        let query = self.service_fields(id);
        let mut instances = valid(self.served_instances(id).await?);
        let path = self.path("/nacos/v1/ns/catalog/service", "/nacos/v3/admin/ns/service");
        let mut details: Details = match self.get_either(path, &query).await {
            // The service is unknown, or the server is r-nacos, which has no such path.
            Err(error) if error.is_not_found() => Details::default(),
            details => details?,
        };
        let clusters = details
            .clusters
            .drain(..)
            .chain(std::mem::take(&mut details.cluster_map).into_values());
        let clusters = BTreeMap::from_iter(clusters.map(Cluster::into_settings));
        if instances.len() < expected {
            for cluster in clusters.keys() {
                let all = valid(self.cluster_instances(id, cluster).await?);
                instances.extend(all.into_iter().filter(|instance| !instance.enabled));
            }
        }
        let settings = details.service.as_deref().unwrap_or(&details);
        Ok(NacosService {
            instances,
            protect_threshold: settings.protect_threshold,
            has_selector: settings.selector.get("type").is_some_and(|kind| kind != "none"),
            clusters,
        })
    }

    /// Only an explicit empty list means that there are none.
    async fn served_instances(&self, id: &ServiceId) -> Result<Vec<InstanceRow>, NacosError> {
        #[derive(Deserialize)]
        struct ServiceInfo {
            hosts: Vec<InstanceRow>,
        }
        let query = [self.service_fields(id), fields([("healthyOnly", "false")])].concat();
        if self.version == ApiVersion::V3 {
            return self.get_data("/nacos/v3/client/ns/instance/list", &query).await;
        }
        Ok(self
            .get::<ServiceInfo>("/nacos/v1/ns/instance/list", &query)
            .await?
            .hosts)
    }

    async fn cluster_instances(&self, id: &ServiceId, cluster: &str) -> Result<Vec<InstanceRow>, NacosError> {
        let page = fields([("clusterName", cluster), ("pageNo", "1"), ("pageSize", MAX_PAGE_SIZE)]);
        let query = [self.service_fields(id), page].concat();
        let rows = match self.version {
            ApiVersion::V1 => {
                let rows = self.get::<InstanceRows>("/nacos/v1/ns/catalog/instances", &query).await;
                rows.map(|rows| rows.hosts)
            }
            ApiVersion::V3 => self.get_data("/nacos/v3/admin/ns/instance/list", &query).await,
        };
        match rows {
            // The last instance of the cluster has just left.
            Err(error) if error.is_not_found() => Ok(Vec::new()),
            rows => rows,
        }
    }

    pub(crate) async fn register(&self, service: &ServiceId, instance: &Instance) -> Result<(), NacosError> {
        let values = fields([
            ("weight", &instance.weight.to_string()),
            ("enabled", &instance.enabled.to_string()),
            (
                "metadata",
                &serde_json::to_string(&instance.metadata).unwrap_or_default(),
            ),
        ]);
        let form = [self.instance_fields(service, instance), values].concat();
        self.send(Method::POST, self.path(INSTANCE_V1, CLIENT_INSTANCE_V3), &form)
            .await
    }

    pub(crate) async fn deregister(&self, service: &ServiceId, instance: &Instance) -> Result<(), NacosError> {
        let query = self.instance_fields(service, instance);
        self.send(Method::DELETE, self.path(INSTANCE_V1, CLIENT_INSTANCE_V3), &query)
            .await
    }

    /// The next read of the service shows whether Nacos still had the instance.
    pub(crate) async fn send_heartbeat(&self, service: &ServiceId, instance: &Instance) -> Result<(), NacosError> {
        let form = [self.instance_fields(service, instance), fields([("heartBeat", "true")])].concat();
        let sent = match self.version {
            ApiVersion::V1 => self.exchange(Method::PUT, "/nacos/v1/ns/instance/beat", &form).await,
            ApiVersion::V3 => self.exchange(Method::POST, CLIENT_INSTANCE_V3, &form).await,
        };
        sent.map(drop).map_err(self.to_error)
    }

    /// Sets the weight and the enabled flag, as an operator does in the console of Nacos. `metadata` is laid over the
    /// instance's own; with `None`, the instance must be registered and keeps what was laid over it before.
    pub(crate) async fn update_instance(
        &self,
        service: &ServiceId,
        instance: &Instance,
        metadata: Option<&BTreeMap<String, String>>,
    ) -> Result<(), NacosError> {
        let values = fields([
            ("weight", &instance.weight.to_string()),
            ("enabled", &instance.enabled.to_string()),
        ]);
        let mut form = [self.instance_fields(service, instance), values].concat();
        form.extend(metadata.map(|metadata| ("metadata", serde_json::to_string(metadata).unwrap_or_default())));
        let (method, path) = match (self.version, metadata) {
            (ApiVersion::V1, None) => (Method::PATCH, INSTANCE_V1),
            (ApiVersion::V1, Some(_)) => (Method::PUT, INSTANCE_V1),
            (ApiVersion::V3, None) => (Method::PUT, "/nacos/v3/admin/ns/instance/partial"),
            (ApiVersion::V3, Some(_)) => (Method::PUT, "/nacos/v3/admin/ns/instance"),
        };
        self.send(method, path, &form).await
    }

    /// The application of each subscriber, at all nodes.
    pub(crate) async fn subscribers(&self, service: &ServiceId) -> Result<Vec<String>, NacosError> {
        let query = [
            self.service_fields(service),
            fields([("pageNo", "1"), ("pageSize", "100")]),
        ]
        .concat();
        let path = self.path(
            "/nacos/v1/ns/service/subscribers",
            "/nacos/v3/admin/ns/service/subscribers",
        );
        let page: Value = self.get_either(path, &query).await?;
        let rows = page
            .get("subscribers")
            .or(page.get("pageItems"))
            .and_then(Value::as_array);
        let application = |row: &Value| Some(row.get("app").or(row.get("appName"))?.as_str()?.to_owned());
        let rows = rows.ok_or_else(|| unexpected(path, "it has no subscribers"))?;
        Ok(rows.iter().map(|row| application(row).unwrap_or_default()).collect())
    }
}
