//! Reads namespaces, configurations and instances of a Nacos server through its HTTP API, and writes them
//! through the same API of this server. Live instances are copied by `live_copies.rs`.

use std::collections::{BTreeMap, BTreeSet};

use futures_util::future::join_all;
use orana_api::imports::{ConfigTimes, ImportStats, RegistrationCopy};
use orana_core::{PUBLIC_NAMESPACE, ServiceUrl, Timestamp};
use orana_migration::nacos_api::{
    ApiVersion, CONCURRENCY, ConfigPages, DocumentId, DocumentTimes, ListedConfig, NacosApi, NacosDocument,
};
use orana_wire::nacos::content_md5;

use super::polling::{LiveInstance, LiveInstances, PolledImport, PolledRegistry};
use super::report::ImportAction;
use super::stat_copier::send_stats;
use crate::failure::{CommandError, FailureKind};
use crate::migration::nacos::{api_of_server, connect, server_address};

pub(super) struct NacosRegistry {
    name: String,
    url: ServiceUrl,
    /// Whether the operator knows that the source tells no times.
    has_noted_times: bool,
}

/// By the path of a service, the number of instances that its list leaves out.
type UnlistedInstances = BTreeMap<String, usize>;

/// What has become of a document.
enum DocumentChange {
    Unchanged,
    /// The destination has other content that was not imported.
    Keep,
    Rejected(String),
    Written(ImportAction),
}

enum DocumentRemoval {
    AlreadyGone,
    /// It was changed in the destination after its import.
    Kept,
    Removed,
}

impl NacosRegistry {
    pub(super) fn new(url: &ServiceUrl) -> NacosRegistry {
        NacosRegistry {
            name: format!("nacos://{}", server_address(url)),
            url: url.clone(),
            has_noted_times: false,
        }
    }

    /// Copies some configurations of a list, with their times.
    async fn copy_configs(
        &mut self,
        source: &NacosApi,
        batch: &[ListedConfig],
        import: &mut PolledImport<'_>,
    ) -> Result<(), CommandError> {
        let mut documents = Vec::new();
        let responses = join_all(batch.iter().map(|listed| source.config(listed))).await;
        for (listed, response) in batch.iter().zip(responses) {
            match unless_unreachable(response.map_err(CommandError::from))? {
                Ok(document) => documents.extend(document),
                Err(reason) => import.report.fail(&listed.id.path(), &reason),
            }
        }
        let changes = import.copy_documents(&documents).await?;
        let mut request = ImportStats {
            source: self.name.clone(),
            ..ImportStats::default()
        };
        for (document, change) in documents.iter().zip(changes) {
            let md5 = content_md5(document.text().unwrap_or_default());
            match (change, document.times) {
                (DocumentChange::Rejected(_) | DocumentChange::Keep, _) => {}
                (_, Some(times)) => request.configs.extend(config_times(&document.id, &md5, times)),
                (_, None) if self.has_noted_times => {}
                (_, None) => {
                    self.has_noted_times = true;
                    import.report.note(
                        "note: the other registry does not tell when its configurations were created and changed, \
                         so the copies have the time of the import",
                    );
                }
            }
        }
        import.copy_times(&request).await
    }
}

fn note_unlisted(unlisted: &UnlistedInstances, import: &PolledImport<'_>) {
    for (path, count) in unlisted.iter().filter(|(path, _)| import.includes(path)) {
        import.report.note(&format!(
            "note: `{path}` has {count} disabled instances that are not copied; \
             register the persistent ones here if you need them"
        ));
    }
}

impl PolledRegistry for NacosRegistry {
    fn name(&self) -> &str {
        &self.name
    }

    async fn copy(&mut self, import: &mut PolledImport<'_>) -> Result<LiveInstances, CommandError> {
        let source = connect(&self.url).await?;
        let mut created = source.namespaces().await?;
        let mut namespaces = BTreeSet::from([String::new()]);
        namespaces.extend(created.iter().map(|document| document.id.namespace().to_owned()));
        // Applications can use a namespace that was never created. Nacos does not list it.
        let named: BTreeSet<String> = import.named_roots().map(str::to_owned).collect();
        namespaces.extend(named.iter().filter(|name| *name != PUBLIC_NAMESPACE).cloned());
        if !named.is_empty() {
            created.retain(|document| named.contains(document.id.namespace()));
        }
        import.copy_documents(&created).await?;

        let mut seen: BTreeSet<DocumentId> = created.into_iter().map(|document| document.id).collect();
        let mut live = LiveInstances::new();
        let mut unlisted = UnlistedInstances::new();
        for namespace in &namespaces {
            let mut pages = ConfigPages::new(&source, namespace);
            while let Some(mut listed) = pages.next_page().await? {
                seen.extend(listed.iter().map(|listed| listed.id.clone()));
                listed.retain(|listed| import.includes(&listed.id.path()));
                for batch in listed.chunks(CONCURRENCY) {
                    self.copy_configs(&source, batch, import).await?;
                }
            }
            let mut persistent = read_instances(&source, namespace, &mut live, &mut unlisted).await?;
            persistent.retain(|document| import.includes(&document.id.path()));
            import.copy_documents(&persistent).await?;
            seen.extend(persistent.into_iter().map(|document| document.id));
        }
        note_unlisted(&unlisted, import);
        let mut vanished = import.imported_documents();
        vanished.retain(|id| !seen.contains(id));
        import.remove_documents(vanished).await?;
        Ok(live)
    }

    async fn undo(&mut self, import: &mut PolledImport<'_>) -> Result<usize, CommandError> {
        let imported = import.imported_documents();
        import.remove_documents(imported).await
    }
}

/// A rejection concerns one document. A lost connection ends the round.
fn unless_unreachable<T>(result: Result<T, CommandError>) -> Result<Result<T, String>, CommandError> {
    match result {
        Ok(value) => Ok(Ok(value)),
        Err(error @ CommandError::Message(FailureKind::Unreachable, _)) => Err(error),
        Err(error) => Ok(Err(error.message().to_owned())),
    }
}

fn config_times(id: &DocumentId, md5: &str, times: DocumentTimes) -> Option<ConfigTimes> {
    let DocumentId::Config { namespace, group, key } = id else {
        return None;
    };
    Some(ConfigTimes {
        namespace: if namespace.is_empty() {
            PUBLIC_NAMESPACE
        } else {
            namespace
        }
        .to_owned(),
        group: group.clone(),
        data_id: key.clone(),
        md5: md5.to_owned(),
        created_at: Timestamp::from_millis(times.created_at),
        modified_at: Timestamp::from_millis(times.modified_at),
    })
}

/// Adds the ephemeral instances of a namespace to `live` and returns the persistent ones.
async fn read_instances(
    source: &NacosApi,
    namespace: &str,
    live: &mut LiveInstances,
    unlisted: &mut UnlistedInstances,
) -> Result<Vec<NacosDocument>, CommandError> {
    let mut persistent = Vec::new();
    for service in source.services(namespace).await? {
        if service.unlisted > 0 {
            let namespace = DocumentId::Namespace(namespace.to_owned()).path();
            let path = format!("{namespace}/{}", service.name.replacen("@@", "/", 1));
            unlisted.insert(path, service.unlisted);
        }
        for instance in &service.instances {
            if !instance.ephemeral {
                persistent.push(NacosDocument::instance(namespace, &service.name, instance));
                continue;
            }
            let id = DocumentId::instance(namespace, &service.name, instance);
            let copy = RegistrationCopy::Nacos {
                namespace: namespace.to_owned(),
                service: service.name.clone(),
                instance: serde_json::to_value(instance).unwrap_or_default(),
            };
            let instance = LiveInstance {
                service: service.name.clone(),
                client: format!("{}:{}", instance.ip, instance.port),
                copy,
            };
            live.insert(id.path(), instance);
        }
    }
    Ok(persistent)
}

impl PolledImport<'_> {
    /// The documents in the checkpoint that `--only` includes. Namespaces come last, so that they can be removed.
    fn imported_documents(&self) -> Vec<DocumentId> {
        let imported = self
            .checkpoint
            .documents
            .keys()
            .filter_map(|name| DocumentId::parse(name));
        let mut imported: Vec<DocumentId> = imported.filter(|id| self.includes(&id.path())).collect();
        imported.sort_unstable_by(|one, other| other.cmp(one));
        imported
    }

    /// Writes a document if it is missing here, or if it was imported and has changed in the source.
    async fn copy_document(
        &self,
        document: &NacosDocument,
        destination: &NacosApi,
    ) -> Result<DocumentChange, CommandError> {
        let imported = self.checkpoint.documents.get(&document.id.to_string()).copied();
        let action = match document.id.read(destination).await? {
            None => ImportAction::Create,
            Some(existing) if existing == document.content => return Ok(DocumentChange::Unchanged),
            Some(existing) if imported == Some(existing) => ImportAction::Update,
            Some(_) => return Ok(DocumentChange::Keep),
        };
        if !self.is_dry_run {
            document.write(destination, action == ImportAction::Create).await?;
        }
        Ok(DocumentChange::Written(action))
    }

    /// Copies documents, and returns what has become of each.
    async fn copy_documents(&mut self, documents: &[NacosDocument]) -> Result<Vec<DocumentChange>, CommandError> {
        let destination = api_of_server(self.server, ApiVersion::V1)?;
        let mut changes = Vec::with_capacity(documents.len());
        for batch in documents.chunks(CONCURRENCY) {
            let outcomes = join_all(batch.iter().map(|document| self.copy_document(document, &destination))).await;
            for (document, outcome) in batch.iter().zip(outcomes) {
                let path = document.id.path();
                let change = unless_unreachable(outcome)?.unwrap_or_else(DocumentChange::Rejected);
                match &change {
                    DocumentChange::Unchanged => self.report.count_unchanged(),
                    DocumentChange::Keep => self.report.keep(&path),
                    DocumentChange::Rejected(reason) => self.report.fail(&path, reason),
                    DocumentChange::Written(action) => {
                        self.report.count(*action, &path)?;
                        self.checkpoint
                            .insert_document(document.id.to_string(), document.content);
                    }
                }
                changes.push(change);
            }
            if !self.is_dry_run {
                self.checkpoint.save_if_due(self.server).await?;
            }
            self.report.print_progress();
        }
        Ok(changes)
    }

    /// Clients do not depend on the times, so the import goes on without them.
    async fn copy_times(&mut self, request: &ImportStats) -> Result<(), CommandError> {
        if self.is_dry_run || request.configs.is_empty() {
            return Ok(());
        }
        match unless_unreachable(send_stats(self.server, request).await)? {
            Ok(response) => {
                for rejected in response.rejected {
                    self.report
                        .fail(&rejected.name, &format!("its times: {}", rejected.reason));
                }
            }
            Err(reason) => {
                for config in &request.configs {
                    let path = format!("/{}/{}/{}", config.namespace, config.group, config.data_id);
                    self.report
                        .fail(&path, &format!("only its content was copied; {reason}"));
                }
            }
        }
        Ok(())
    }

    async fn remove_document(&self, id: &DocumentId, destination: &NacosApi) -> Result<DocumentRemoval, CommandError> {
        let Some(content) = id.read(destination).await? else {
            return Ok(DocumentRemoval::AlreadyGone);
        };
        if self.checkpoint.documents.get(&id.to_string()) != Some(&content) {
            return Ok(DocumentRemoval::Kept);
        }
        if !self.is_dry_run {
            id.remove(destination).await?;
        }
        Ok(DocumentRemoval::Removed)
    }

    /// Removes documents that were not changed since their import. Returns the number of the others.
    async fn remove_documents(&mut self, documents: Vec<DocumentId>) -> Result<usize, CommandError> {
        let destination = api_of_server(self.server, ApiVersion::V1)?;
        let mut kept = 0;
        for id in documents {
            match unless_unreachable(self.remove_document(&id, &destination).await)? {
                Ok(DocumentRemoval::AlreadyGone) => {}
                Ok(DocumentRemoval::Kept) => kept += 1,
                Ok(DocumentRemoval::Removed) => self.report.count(ImportAction::Remove, &id.path())?,
                Err(reason) => {
                    // It stays in the checkpoint, so the next run tries again.
                    self.report.fail(&id.path(), &format!("its removal: {reason}"));
                    continue;
                }
            }
            if !self.is_dry_run {
                self.checkpoint.remove_document(&id.to_string());
            }
        }
        Ok(kept)
    }
}
