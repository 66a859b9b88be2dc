//! Reads both servers of an export. This server is read through its API for Nacos clients, so each rule and mapping
//! has the group and the key under which Dubbo looks for it in Nacos.

use std::collections::BTreeSet;

use futures_util::future::try_join_all;
use orana_api::MAX_PAGE_SIZE;
use orana_api::configs::{ConfigSummary, ListConfigs};
use orana_api::services::Namespace;
use orana_core::{NamespaceId, PUBLIC_NAMESPACE};
use orana_migration::nacos_api::{ApiVersion, CONCURRENCY, ConfigPages, DocumentId, NacosApi, NacosDocument};

use super::plan::Inventory;
use crate::args::server_args::{RESPONSE_TIMEOUT, ServerArgs};
use crate::failure::CommandError;
use crate::migration::nacos::api_of_server;

/// What the servers have in the exported namespaces.
#[derive(Default)]
pub(super) struct ExportSurvey {
    pub(super) own: Inventory,
    pub(super) nacos: Inventory,
    /// The configurations of this server that Nacos clients cannot read.
    pub(super) skipped: BTreeSet<DocumentId>,
    /// The configurations of this server that have a canary release.
    pub(super) canary: BTreeSet<DocumentId>,
    /// For each service of Nacos that does not list all its instances, its name.
    pub(super) incomplete_services: Vec<String>,
}

/// The id as documents have it.
fn document_namespace(id: &str) -> &str {
    if id == PUBLIC_NAMESPACE { "" } else { id }
}

fn insert(inventory: &mut Inventory, documents: impl IntoIterator<Item = NacosDocument>) {
    inventory.extend(documents.into_iter().map(|document| (document.id.clone(), document)));
}

/// Adds the configurations and persistent instances of a namespace. Returns the services with further instances.
async fn read_namespace(
    server: &NacosApi,
    namespace: &str,
    inventory: &mut Inventory,
) -> Result<Vec<String>, CommandError> {
    let mut pages = ConfigPages::new(server, namespace);
    while let Some(listed) = pages.next_page().await? {
        for batch in listed.chunks(CONCURRENCY) {
            let documents = try_join_all(batch.iter().map(|listed| server.config(listed))).await?;
            insert(inventory, documents.into_iter().flatten());
        }
    }
    let mut incomplete = Vec::new();
    for service in server.services(namespace).await? {
        let persistent = service.instances.iter().filter(|instance| !instance.ephemeral);
        let documents = persistent.map(|instance| NacosDocument::instance(namespace, &service.name, instance));
        insert(inventory, documents);
        if service.unlisted > 0 {
            incomplete.push(service.name);
        }
    }
    Ok(incomplete)
}

/// The configurations that operators see in a namespace of this server.
async fn list_configs(server: &ServerArgs, namespace: &str) -> Result<Vec<ConfigSummary>, CommandError> {
    let api = server.api(RESPONSE_TIMEOUT)?;
    let mut configs = Vec::new();
    for page in 1_u32.. {
        let request = ListConfigs {
            namespace: Some(NamespaceId::from_stored(namespace)),
            page: Some(page),
            size: Some(MAX_PAGE_SIZE),
            ..ListConfigs::default()
        };
        let list = api.send(&request).await?;
        let is_empty = list.configs.is_empty();
        configs.extend(list.configs);
        if is_empty || configs.len() >= list.page.total {
            break;
        }
    }
    Ok(configs)
}

impl ExportSurvey {
    pub(super) async fn read(
        server: &ServerArgs,
        nacos: &NacosApi,
        namespaces: &[Namespace],
    ) -> Result<ExportSurvey, CommandError> {
        let own = api_of_server(server, ApiVersion::V3)?;
        let mut survey = ExportSurvey::default();
        insert(&mut survey.nacos, nacos.namespaces().await?);
        let is_exported = |id: &DocumentId| namespaces.iter().any(|namespace| namespace.id == id.namespace());
        survey.nacos.retain(|id, _| is_exported(id));
        for namespace in namespaces {
            // A namespace that applications use without having created it has no name.
            let name = Some(&namespace.name).filter(|name| !name.is_empty());
            let label = NacosDocument::namespace(
                &namespace.id,
                name.map_or(namespace.id.as_str(), String::as_str),
                &namespace.description,
            );
            insert(&mut survey.own, label);
            let id = document_namespace(&namespace.id);
            read_namespace(&own, id, &mut survey.own).await?;
            let incomplete = read_namespace(nacos, id, &mut survey.nacos).await?;
            survey.incomplete_services.extend(incomplete);
            for config in list_configs(server, &namespace.id).await? {
                survey.check(&config);
            }
        }
        Ok(survey)
    }

    /// Notes what Nacos will lack of a configuration.
    fn check(&mut self, config: &ConfigSummary) {
        let id = DocumentId::Config {
            namespace: document_namespace(&config.name.namespace).to_owned(),
            group: config.name.group.clone(),
            // Dubbo's spelling in Nacos.
            key: config.name.data_id.replace('$', "___"),
        };
        if !self.own.contains_key(&id) {
            self.skipped.insert(id);
        } else if config.canary_since.is_some() {
            self.canary.insert(id);
        }
    }
}
