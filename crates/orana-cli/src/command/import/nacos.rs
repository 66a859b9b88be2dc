//! Reads namespaces, configurations and instances of a Nacos server through its HTTP API, and writes them
//! through the same API of this server. Live instances are copied by `live_copies.rs`.

mod answers;
mod api;
mod document;

use std::collections::{BTreeMap, BTreeSet};

use futures_util::future::join_all;
use orana_api::client::ApiClient;
use orana_api::imports::RegistrationCopy;
use orana_core::ServiceUrl;

use super::polling::{LiveInstance, LiveInstances, PolledImport, PolledRegistry};
use super::report::ImportAction;
use crate::failure::CommandError;
use crate::print;
use crate::server_args::foreign_client;
use answers::InstanceRow;
use api::NacosApi;
use document::{DocumentChange, DocumentId, NacosDocument};

const DEFAULT_PORT: u16 = 8848;
/// Rows of a page.
const PAGE_SIZE: usize = 100;
/// Documents that are compared and written at the same time.
const CONCURRENCY: usize = 16;

pub(super) struct NacosRegistry {
    name: String,
    client: ApiClient,
    url: ServiceUrl,
    /// The result of the last round, so that `--follow` does not repeat its notes.
    unlisted: UnlistedInstances,
}

/// By the path of a service, the number of instances that its list leaves out.
type UnlistedInstances = BTreeMap<String, usize>;

impl NacosRegistry {
    pub(super) fn new(url: &ServiceUrl) -> NacosRegistry {
        let address = format!(
            "{}:{}",
            url.host().unwrap_or_default(),
            url.port().unwrap_or(DEFAULT_PORT)
        );
        NacosRegistry {
            name: format!("nacos://{address}"),
            client: foreign_client(&address),
            url: url.clone(),
            unlisted: UnlistedInstances::new(),
        }
    }
}

impl PolledRegistry for NacosRegistry {
    fn name(&self) -> &str {
        &self.name
    }

    async fn copy(&mut self, import: &mut PolledImport<'_>) -> Result<LiveInstances, CommandError> {
        let source = NacosApi::log_in(&self.client, &self.url).await?;
        let mut live = LiveInstances::new();
        let mut seen = BTreeSet::new();
        let mut unlisted = UnlistedInstances::new();
        for namespace in source.namespaces().await? {
            if let Some(document) = NacosDocument::namespace(&namespace) {
                import.copy_documents(&source, vec![document], &mut seen).await?;
            }
            let id = namespace.id.as_str();
            let namespace = if id == "public" { "" } else { id };
            copy_configurations(&source, namespace, import, &mut seen).await?;
            let persistent = read_instances(&source, namespace, &mut live, &mut unlisted).await?;
            import.copy_documents(&source, persistent, &mut seen).await?;
        }
        for (path, count) in &unlisted {
            if import.includes(path) && self.unlisted.get(path) != Some(count) {
                print::note(format_args!(
                    "note: `{path}` has {count} disabled instances that are not copied; \
                     register the persistent ones here if you need them"
                ));
            }
        }
        self.unlisted = unlisted;
        let vanished = import
            .journal
            .documents
            .keys()
            .filter_map(|name| DocumentId::parse(name));
        let vanished: Vec<DocumentId> = vanished
            .filter(|id| !seen.contains(id) && import.includes(&id.path()))
            .collect();
        import.remove_documents(vanished).await?;
        Ok(live)
    }

    async fn undo(&mut self, import: &mut PolledImport<'_>) -> Result<usize, CommandError> {
        let imported = import
            .journal
            .documents
            .keys()
            .filter_map(|name| DocumentId::parse(name));
        let mut imported: Vec<DocumentId> = imported.filter(|id| import.includes(&id.path())).collect();
        // Namespaces come first in this order, and must be empty when they are removed.
        imported.reverse();
        import.remove_documents(imported).await
    }
}

async fn copy_configurations(
    source: &NacosApi,
    namespace: &str,
    import: &mut PolledImport<'_>,
    seen: &mut BTreeSet<DocumentId>,
) -> Result<(), CommandError> {
    let mut page = 1;
    loop {
        let found = source.search(namespace, page, PAGE_SIZE).await?;
        let items = found.page_items.unwrap_or_default();
        if items.is_empty() {
            return Ok(());
        }
        let documents = items
            .iter()
            .filter_map(|item| NacosDocument::configuration(namespace, item));
        let documents = documents
            .filter(|document| import.includes(&document.id.path()))
            .collect();
        import.copy_documents(source, documents, seen).await?;
        if found.pages_available.unwrap_or(1) <= page {
            return Ok(());
        }
        page += 1;
    }
}

/// Adds the ephemeral instances of a namespace to `live` and returns the persistent ones. r-nacos counts
/// disabled instances but lists them nowhere; they go to `unlisted`.
async fn read_instances(
    source: &NacosApi,
    namespace: &str,
    live: &mut LiveInstances,
    unlisted: &mut UnlistedInstances,
) -> Result<Vec<NacosDocument>, CommandError> {
    let mut persistent = Vec::new();
    for row in source.services(namespace).await? {
        let service = format!("{}@@{}", row.group_name, row.name);
        let count = row.ip_count;
        let mut hosts = source.instances(namespace, &service).await?;
        if count > hosts.len() {
            hosts.extend(source.disabled_instances(namespace, &service, count).await?);
        }
        if count > hosts.len() {
            let namespace = DocumentId::Namespace(namespace.to_owned()).path();
            let path = format!("{namespace}/{}", service.replacen("@@", "/", 1));
            unlisted.insert(path, count - hosts.len());
        }
        for host in hosts {
            let InstanceRow::Valid(instance) = host else {
                continue;
            };
            if !instance.ephemeral {
                persistent.push(NacosDocument::instance(namespace, &service, &instance));
                continue;
            }
            let address = format!("{}:{}", instance.ip, instance.port);
            let id = DocumentId::instance(namespace, &service, &instance);
            let copy = RegistrationCopy::Nacos {
                namespace: namespace.to_owned(),
                service: service.clone(),
                instance: serde_json::to_value(&instance).unwrap_or_default(),
            };
            let instance = LiveInstance {
                service: service.clone(),
                client: address,
                copy,
            };
            live.insert(id.path(), instance);
        }
    }
    Ok(persistent)
}

impl PolledImport<'_> {
    /// Writes the documents that are missing here, or that were imported and have changed in the source.
    async fn copy_documents(
        &mut self,
        source: &NacosApi,
        documents: Vec<NacosDocument>,
        seen: &mut BTreeSet<DocumentId>,
    ) -> Result<(), CommandError> {
        let destination = NacosApi::of_server(self.server)?;
        for batch in documents.chunks(CONCURRENCY) {
            let changes = batch.iter().map(async |document| {
                let imported = self.journal.documents.get(&document.id.to_string()).copied();
                document.copy(source, &destination, imported, self.is_dry_run).await
            });
            for (document, change) in batch.iter().zip(join_all(changes).await) {
                let path = document.id.path();
                seen.insert(document.id.clone());
                match change? {
                    DocumentChange::Unchanged => self.report.count_unchanged(),
                    DocumentChange::Keep => self.report.keep(&path),
                    DocumentChange::Refused(reason) => self.report.fail(&path, &reason),
                    DocumentChange::Written { is_new } => {
                        let action = if is_new {
                            ImportAction::Create
                        } else {
                            ImportAction::Update
                        };
                        self.report.count(action, &path)?;
                        self.journal.insert_document(document.id.to_string(), document.content);
                    }
                }
            }
            if !self.is_dry_run {
                self.journal.save_if_due(self.server).await?;
            }
            self.report.print_progress();
        }
        Ok(())
    }

    /// Removes documents that were not changed since their import. Returns the number of the others.
    async fn remove_documents(&mut self, documents: Vec<DocumentId>) -> Result<usize, CommandError> {
        let destination = NacosApi::of_server(self.server)?;
        let mut kept = 0;
        for id in documents {
            let name = id.to_string();
            let imported = self.journal.documents.get(&name).copied();
            match id.read(&destination).await? {
                None => {}
                Some(content) if Some(content) != imported => kept += 1,
                Some(_) => {
                    if !self.is_dry_run {
                        id.remove(&destination).await?;
                    }
                    self.report.count(ImportAction::Remove, &id.path())?;
                }
            }
            if !self.is_dry_run {
                self.journal.remove_document(&name);
            }
        }
        Ok(kept)
    }
}
