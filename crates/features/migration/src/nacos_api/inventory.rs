//! Lists what a Nacos server has: namespaces, configurations, and services with their instances.

#![allow(
    clippy::missing_errors_doc,
    reason = "each request fails with the cases of `NacosError`"
)]

use orana_wire::nacos::{Instance, content_md5};

use super::document::{CONFIGS_V1, CONFIGS_V3, DocumentId, NacosDocument, namespace_parameter};
use super::responses::{
    ConfigDetails, ConfigPage, ConfigRow, Envelope, InstanceRow, InstanceRows, NamespaceList, NamespaceRow,
    ServedConfig, ServiceDetailPage, ServiceDetails, ServicePage, ServiceRow,
};
use super::{ApiVersion, NAMESPACE_LIST_V3, NAMESPACES_V1, NacosApi, NacosError, decode, fields, unexpected};

/// Configurations in one answer.
const CONFIG_PAGE_SIZE: &str = "100";
/// Services in one answer. In version 3, they come with their instances.
const SERVICE_PAGE_SIZE: &str = "200";

/// Reads the configurations of one namespace page by page.
pub struct ConfigPages<'a> {
    api: &'a NacosApi,
    namespace: &'a str,
    /// Counted from 1; `None` after the last one.
    next: Option<usize>,
}

/// A configuration in a list.
pub struct ListedConfig {
    /// Which one it is.
    pub id: DocumentId,
    /// The checksum of its text, if the list has that or the text.
    pub md5: Option<String>,
    row: ConfigRow,
}

/// A service with its instances.
pub struct ListedService {
    /// `GROUP@@NAME`
    pub name: String,
    /// Healthy or not, enabled or not.
    pub instances: Vec<Instance>,
    /// The number of further instances. r-nacos counts the disabled ones, but lists them nowhere.
    pub unlisted: usize,
}

pub(super) fn valid(rows: Vec<InstanceRow>) -> Vec<Instance> {
    let instances = rows.into_iter().filter_map(|row| match row {
        InstanceRow::Valid(instance) => Some(instance),
        InstanceRow::Invalid(_) => None,
    });
    instances.collect()
}

impl<'a> ConfigPages<'a> {
    /// `namespace` is empty for the public one.
    pub fn new(api: &'a NacosApi, namespace: &'a str) -> ConfigPages<'a> {
        ConfigPages {
            api,
            namespace,
            next: Some(1),
        }
    }

    /// `None` after the last page.
    pub async fn next_page(&mut self) -> Result<Option<Vec<ListedConfig>>, NacosError> {
        let Some(page) = self.next else {
            return Ok(None);
        };
        let found = self.api.search(self.namespace, page).await?;
        let rows = found.page_items.unwrap_or_default();
        let is_last = rows.is_empty() || found.pages_available.unwrap_or(1) <= page;
        self.next = (!is_last).then_some(page + 1);
        let listed = rows.into_iter().map(|row| ListedConfig {
            id: DocumentId::Config {
                namespace: self.namespace.to_owned(),
                group: row.group.clone(),
                key: row.data_id.clone(),
            },
            md5: row.content.as_deref().map(content_md5).or_else(|| row.md5.clone()),
            row,
        });
        Ok(Some(listed.collect()))
    }
}

impl NacosApi {
    /// The namespaces that were created. The public one exists everywhere, and is not among them.
    pub async fn namespaces(&self) -> Result<Vec<NacosDocument>, NacosError> {
        let rows: Vec<NamespaceRow> = match self.version {
            ApiVersion::V1 => self.get::<NamespaceList>(NAMESPACES_V1, &Vec::new()).await?.data,
            ApiVersion::V3 => self.get_data(NAMESPACE_LIST_V3, &Vec::new()).await?,
        };
        let documents = rows
            .iter()
            .filter_map(|row| NacosDocument::namespace(&row.id, &row.name, &row.description));
        Ok(documents.collect())
    }

    async fn search(&self, namespace: &str, page: usize) -> Result<ConfigPage, NacosError> {
        let mut query = fields([
            ("search", "accurate"),
            ("pageNo", &page.to_string()),
            ("pageSize", CONFIG_PAGE_SIZE),
        ]);
        if self.version == ApiVersion::V3 {
            query.push(("namespaceId", namespace_parameter(namespace, self.version)));
            return self.get_data("/nacos/v3/admin/cs/config/list", &query).await;
        }
        query.push(("tenant", namespace.to_owned()));
        // r-nacos looks for names that are empty, and Nacos requires them.
        if self.may_be_rnacos
            && let Ok(found) = self.get::<ConfigPage>(CONFIGS_V1, &query).await
            && found.page_items.is_some()
        {
            return Ok(found);
        }
        query.extend(fields([("dataId", ""), ("group", "")]));
        self.get(CONFIGS_V1, &query).await
    }

    /// Reads what the list leaves out. `None` if the configuration was deleted since, or has no text.
    pub async fn config(&self, listed: &ListedConfig) -> Result<Option<NacosDocument>, NacosError> {
        let details = match self.version {
            ApiVersion::V1 => Some(self.details_v1(listed).await?),
            ApiVersion::V3 => self.details_v3(&listed.id).await?,
        };
        Ok(details.and_then(|details| NacosDocument::config(listed.id.clone(), details)))
    }

    async fn details_v1(&self, listed: &ListedConfig) -> Result<ConfigDetails, NacosError> {
        let mut query = listed.id.fields(self.version);
        query.push(("show", "all".to_owned()));
        let body = self.find(CONFIGS_V1, &query).await?.unwrap_or_default();
        // r-nacos does not know the parameter, and sends the text.
        let details = serde_json::from_slice::<ConfigDetails>(&body).ok();
        let details = details.filter(|details| details.data_id == listed.row.data_id && details.md5.is_some());
        // The details have the decrypted text, and the list has the one that clients get.
        let row = listed.row.clone();
        let details = details.unwrap_or_default();
        Ok(ConfigDetails {
            desc: details.desc.or(row.desc),
            content: row.content,
            format: row.format,
            app_name: row.app_name,
            encrypted_data_key: row.encrypted_data_key,
            ..details
        })
    }

    pub(super) async fn details_v3(&self, id: &DocumentId) -> Result<Option<ConfigDetails>, NacosError> {
        let query = id.fields(self.version);
        let Some(body) = self.find(CONFIGS_V3, &query).await? else {
            return Ok(None);
        };
        let envelope: Envelope<ConfigDetails> = decode(CONFIGS_V3, &body)?;
        let mut details = envelope.into_data().map_err(|reason| unexpected(CONFIGS_V3, reason))?;
        if details.is_decrypted() {
            // Clients decrypt the text themselves, so the copy must be the one that they get.
            let served: ServedConfig = self.get_data("/nacos/v3/client/cs/config", &query).await?;
            details.content = Some(served.content);
            details.encrypted_data_key = served.encrypted_data_key;
        }
        Ok(Some(details))
    }

    /// The services of a namespace.
    pub async fn services(&self, namespace: &str) -> Result<Vec<ListedService>, NacosError> {
        if self.version == ApiVersion::V3 {
            return self.services_v3(namespace).await;
        }
        let mut services = Vec::new();
        for row in self.service_rows(namespace).await? {
            let name = format!("{}@@{}", row.group_name, row.name);
            let mut rows = self.instances(namespace, &name).await?;
            if row.ip_count > rows.len() {
                rows.extend(self.disabled_instances(namespace, &name, row.ip_count).await?);
            }
            services.push(ListedService {
                name,
                unlisted: row.ip_count.saturating_sub(rows.len()),
                instances: valid(rows),
            });
        }
        Ok(services)
    }

    /// The request for the instances of one service has only those of one cluster, so this one is better.
    async fn services_v3(&self, namespace: &str) -> Result<Vec<ListedService>, NacosError> {
        let mut services = Vec::new();
        for page in 1_usize.. {
            let query = fields([
                ("namespaceId", &namespace_parameter(namespace, self.version)),
                ("withInstances", "true"),
                ("pageNo", &page.to_string()),
                ("pageSize", SERVICE_PAGE_SIZE),
            ]);
            let found: ServiceDetailPage = self.get_data("/nacos/v3/admin/ns/service/list", &query).await?;
            let is_last = found.page_items.is_empty() || found.pages_available <= page;
            for service in found.page_items {
                let clusters = service.cluster_map.into_values();
                services.push(ListedService {
                    name: format!("{}@@{}", service.group_name, service.service_name),
                    instances: valid(clusters.flat_map(|cluster| cluster.hosts).collect()),
                    unlisted: 0,
                });
            }
            if is_last {
                break;
            }
        }
        Ok(services)
    }

    pub(super) async fn service_rows(&self, namespace: &str) -> Result<Vec<ServiceRow>, NacosError> {
        let mut services = Vec::new();
        for page in 1_usize.. {
            let query = fields([
                ("pageNo", &page.to_string()),
                ("pageSize", SERVICE_PAGE_SIZE),
                ("namespaceId", namespace),
            ]);
            let path = self.path("/nacos/v1/ns/catalog/services", "/nacos/v3/admin/ns/service/list");
            let found: ServicePage = self.get_either(path, &query).await?;
            let is_empty = found.service_list.is_empty();
            services.extend(found.service_list);
            if is_empty || services.len() >= found.count.unwrap_or_default() {
                break;
            }
        }
        Ok(services)
    }

    /// The names of the clusters of a service. Empty if the server does not report them, like r-nacos.
    pub(super) async fn clusters(&self, namespace: &str, service: &str) -> Result<Vec<String>, NacosError> {
        let query = fields([("namespaceId", namespace), ("serviceName", service)]);
        match self.get::<ServiceDetails>("/nacos/v1/ns/catalog/service", &query).await {
            Ok(found) => Ok(found.clusters.into_iter().map(|cluster| cluster.name).collect()),
            Err(error) if error.is_not_found() => Ok(Vec::new()),
            Err(error) => Err(error),
        }
    }

    /// The instances of `GROUP@@NAME` that clients get, healthy or not.
    async fn instances(&self, namespace: &str, service: &str) -> Result<Vec<InstanceRow>, NacosError> {
        let query = fields([
            ("serviceName", service),
            ("namespaceId", namespace),
            ("healthyOnly", "false"),
        ]);
        let found: InstanceRows = self.get("/nacos/v1/ns/instance/list", &query).await?;
        Ok(found.hosts)
    }

    /// The instances that the list of a service leaves out. `count` is the number of all its instances.
    async fn disabled_instances(
        &self,
        namespace: &str,
        service: &str,
        count: usize,
    ) -> Result<Vec<InstanceRow>, NacosError> {
        let mut disabled = Vec::new();
        for cluster in self.clusters(namespace, service).await? {
            let query = fields([
                ("namespaceId", namespace),
                ("serviceName", service),
                ("clusterName", &cluster),
                ("pageNo", "1"),
                ("pageSize", &count.to_string()),
            ]);
            let found: InstanceRows = self.get("/nacos/v1/ns/catalog/instances", &query).await?;
            let is_disabled = |row: &InstanceRow| matches!(row, InstanceRow::Valid(instance) if !instance.enabled);
            disabled.extend(found.hosts.into_iter().filter(is_disabled));
        }
        Ok(disabled)
    }
}
