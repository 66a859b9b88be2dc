//! Reads, publishes and removes configurations. Each write depends on the current state. If another client
//! changes the configuration at the same time, the next write is decided again.

use std::collections::BTreeMap;
use std::sync::Arc;

use orana_member::{MemberError, MemberHandle};
use orana_state::{AclEntry, CommandAction, CommandEffect, NodeLifetime, RecordWrite, RefusalReason, WriteOp, Zxid};
use orana_wire::nacos::ConfigPublication;

use super::error::ConfigError;
use super::history::ConfigHistory;
use super::listeners::ConfigListeners;
use super::place::{ConfigId, ConfigNodes};
use super::record::{self, CONFIGS, ConfigAttributes, ConfigRecord, HistoryRecord, RELEASES, ReleaseRecord};
use super::releases::{ConfigReleases, ReleaseScope};
use super::stored_config::{ConfigText, StoredConfig};

/// Nacos' limit.
pub(crate) const MAX_CONTENT_BYTES: usize = 10 << 20;

/// Maximum number of attempts if other clients change the same configuration.
const MAX_ATTEMPTS: usize = 8;

/// The configuration service. One for all clients of this member.
pub(crate) struct ConfigService {
    pub(super) member: MemberHandle,
    pub(crate) listeners: Arc<ConfigListeners>,
    pub(crate) history: ConfigHistory,
}

/// What a client publishes.
#[derive(Clone, Debug, PartialEq)]
pub(crate) struct ConfigChange {
    pub(crate) content: String,
    /// The checksum of the text that it replaces; `None` for any. A missing text is replaced in any case.
    pub(crate) replaced_md5: Option<String>,
    pub(crate) scope: ReleaseScope,
    pub(crate) attributes: ConfigAttributes,
    pub(crate) author: ConfigAuthor,
}

/// The client that changes a configuration, for the history.
#[derive(Clone, Debug, Default, PartialEq)]
pub(crate) struct ConfigAuthor {
    pub(crate) user: String,
    pub(crate) address: String,
}

impl ConfigChange {
    /// Reads the attributes of a publication. They have the names of the HTTP parameters.
    pub(crate) fn new(publication: ConfigPublication, address: &str) -> ConfigChange {
        let ConfigPublication {
            content,
            replaced_md5,
            attributes,
            ..
        } = publication;
        let text =
            |attributes: &BTreeMap<String, String>, name: &str| attributes.get(name).cloned().unwrap_or_default();
        let (tag, addresses) = (text(&attributes, "tag"), text(&attributes, "betaIps"));
        let addresses = addresses
            .split(',')
            .map(str::trim)
            .filter(|address| !address.is_empty());
        let addresses: Vec<String> = addresses.map(str::to_owned).collect();
        ConfigChange {
            content,
            replaced_md5,
            scope: match (addresses.is_empty(), tag.trim()) {
                (false, _) => ReleaseScope::Beta(addresses),
                (true, "") => ReleaseScope::All,
                (true, tag) => ReleaseScope::Tag(tag.to_owned()),
            },
            author: ConfigAuthor {
                user: text(&attributes, "src_user"),
                address: address.to_owned(),
            },
            attributes: ConfigAttributes::from_parameters(&attributes),
        }
    }
}

impl ConfigService {
    /// The caller must run [`ConfigService::run`].
    pub(crate) fn new(member: MemberHandle) -> Arc<ConfigService> {
        Arc::new(ConfigService {
            listeners: ConfigListeners::new(member.clone()),
            history: ConfigHistory::new(member.clone()),
            member,
        })
    }

    /// Tells listeners of changes, and removes old history. Runs until the server stops.
    pub(crate) async fn run(self: Arc<Self>, mut stopping: tokio::sync::watch::Receiver<bool>) {
        tokio::select! {
            () = self.listeners.run() => {}
            () = self.history.clean_regularly() => {}
            _ = stopping.wait_for(|stopping| *stopping) => {}
        }
    }

    /// All texts of a configuration.
    pub(crate) fn read(&self, id: &ConfigId) -> ConfigReleases<ConfigText> {
        let stored = self.member.read(|state| StoredConfig::read(state, id));
        stored.releases(id)
    }

    /// Publishes a text. The same text again changes nothing.
    pub(crate) async fn publish(&self, id: &ConfigId, change: &ConfigChange) -> Result<(), ConfigError> {
        id.check_writable()?;
        if change.content.trim().is_empty() {
            return Err(ConfigError::Invalid("content is blank".to_owned()));
        }
        if change.content.len() > MAX_CONTENT_BYTES {
            let message = format!("content is too long; the limit is {MAX_CONTENT_BYTES} bytes");
            return Err(ConfigError::Invalid(message));
        }
        if let Some(name) = change.scope.record_name() {
            return self.publish_release(id, change, &name).await;
        }
        for _ in 0..MAX_ATTEMPTS {
            let stored = self.member.read(|state| StoredConfig::read(state, id));
            let previous = stored.formal(id);
            if let (Some(md5), Some(previous)) = (&change.replaced_md5, &previous)
                && previous.md5() != *md5
            {
                return Err(ConfigError::Replaced);
            }
            let is_same_text = previous.as_ref().is_some_and(|text| text.content == change.content);
            if is_same_text && stored.attributes() == change.attributes {
                return Ok(());
            }
            match self.propose(decide_write(id, &stored, change)?).await? {
                Ok(written) => {
                    self.write_attributes(id, &stored, &change.attributes).await?;
                    if !id.is_generated(&change.content) {
                        let operation = if previous.is_some() { "U" } else { "I" };
                        let content = previous.map_or_else(|| change.content.clone(), |text| text.content);
                        self.record_history(
                            id,
                            written,
                            content,
                            operation,
                            &change.author,
                            change.attributes.clone(),
                        )
                        .await;
                    }
                    return Ok(());
                }
                // Another client has changed the configuration. Read it again.
                Err(RefusalReason::NodeExists | RefusalReason::NoNode | RefusalReason::BadVersion) => {}
                Err(refusal) => return Err(refusal.into()),
            }
        }
        Err(ConfigError::Contested)
    }

    /// Removes the text for all clients. An unknown configuration is no error.
    pub(crate) async fn remove(&self, id: &ConfigId, author: &ConfigAuthor) -> Result<(), ConfigError> {
        id.check_writable()?;
        for _ in 0..MAX_ATTEMPTS {
            let stored = self.member.read(|state| StoredConfig::read(state, id));
            let Some(previous) = stored.formal(id) else {
                return Ok(());
            };
            let Some(action) = decide_removal(id, &stored) else {
                return Ok(());
            };
            match self.propose(action).await? {
                Ok(written) => {
                    self.write_attributes(id, &stored, &ConfigAttributes::default()).await?;
                    if !id.is_generated(&previous.content) {
                        self.record_history(id, written, previous.content, "D", author, previous.attributes)
                            .await;
                    }
                    return Ok(());
                }
                Err(RefusalReason::NoNode | RefusalReason::BadVersion | RefusalReason::NotEmpty) => {}
                Err(refusal) => return Err(refusal.into()),
            }
        }
        Err(ConfigError::Contested)
    }

    /// Removes the text for some clients.
    pub(crate) async fn remove_release(&self, id: &ConfigId, scope: &ReleaseScope) -> Result<(), ConfigError> {
        id.check_writable()?;
        let Some(name) = scope.record_name() else {
            return Ok(());
        };
        let mut names = record::names(RELEASES, id);
        names.push(name.into());
        match self.propose(write_record(names, None, None)).await? {
            Ok(_) | Err(RefusalReason::NoNode) => Ok(()),
            Err(refusal) => Err(refusal.into()),
        }
    }

    async fn publish_release(&self, id: &ConfigId, change: &ConfigChange, name: &str) -> Result<(), ConfigError> {
        let (release, changed) = {
            let names = [RELEASES, &*id.namespace, &*id.group, &*id.data_id, name];
            let current = self.member.read(|state| {
                let record = state.record(&names)?;
                Some((record.data.to_vec(), record.changed))
            });
            match current {
                Some((data, changed)) => (record::decode::<ReleaseRecord>(&data), changed),
                None => (None, Zxid(0)),
            }
        };
        if let (Some(md5), Some(release)) = (&change.replaced_md5, &release)
            && orana_wire::nacos::content_md5(&release.content) != *md5
        {
            return Err(ConfigError::Replaced);
        }
        let record = ReleaseRecord {
            content: change.content.clone(),
            addresses: match &change.scope {
                ReleaseScope::Beta(addresses) => addresses.clone(),
                _ => Vec::new(),
            },
            encrypted_data_key: change.attributes.encrypted_data_key.clone(),
        };
        let mut names = record::names(RELEASES, id);
        names.push(name.into());
        let expected = change.replaced_md5.is_some().then_some(changed);
        match self
            .propose(write_record(names, Some(record::encode(&record)), expected))
            .await?
        {
            Ok(_) => Ok(()),
            Err(RefusalReason::BadVersion) => Err(ConfigError::Replaced),
            Err(refusal) => Err(refusal.into()),
        }
    }

    /// Writes the attributes of a configuration whose text is a node of the tree.
    async fn write_attributes(
        &self,
        id: &ConfigId,
        stored: &StoredConfig,
        attributes: &ConfigAttributes,
    ) -> Result<(), ConfigError> {
        if id.nodes() == ConfigNodes::None || stored.attributes() == *attributes {
            return Ok(());
        }
        let record = (*attributes != ConfigAttributes::default()).then(|| {
            record::encode(&ConfigRecord {
                content: None,
                attributes: attributes.clone(),
            })
        });
        match self
            .propose(write_record(record::names(CONFIGS, id), record, None))
            .await?
        {
            Ok(_) | Err(RefusalReason::NoNode) => Ok(()),
            Err(refusal) => Err(refusal.into()),
        }
    }

    async fn record_history(
        &self,
        id: &ConfigId,
        number: Zxid,
        content: String,
        operation: &str,
        author: &ConfigAuthor,
        attributes: ConfigAttributes,
    ) {
        let record = HistoryRecord {
            content,
            operation: operation.to_owned(),
            user: author.user.clone(),
            address: author.address.clone(),
            created_at: 0,
            attributes,
        };
        // The configuration itself is written, so the client gets no error.
        if let Err(error) = self.history.add(id, number, record).await {
            tracing::warn!(?id, %error, "the history of a configuration lacks its latest change");
        }
    }

    async fn propose(&self, action: CommandAction) -> Result<Result<Zxid, RefusalReason>, MemberError> {
        propose(&self.member, action).await
    }
}

/// Submits a command and returns its id, or the reason why the state refused it.
pub(super) async fn propose(
    member: &MemberHandle,
    action: CommandAction,
) -> Result<Result<Zxid, RefusalReason>, MemberError> {
    member.wait_for_capacity().await;
    let command = orana_access::Caller::current_command(action);
    let outcome = member.propose(command).await?;
    Ok(match outcome.result {
        Ok(CommandEffect::Multi(parts)) => {
            let refusals = parts.into_iter().filter_map(Result::err);
            let mut own =
                refusals.filter(|refusal| !matches!(refusal, RefusalReason::RolledBack | RefusalReason::NotAttempted));
            own.next().map_or(Ok(outcome.zxid), Err)
        }
        Ok(_) => Ok(outcome.zxid),
        Err(refusal) => Err(refusal),
    })
}

pub(super) fn write_record(names: Vec<Arc<str>>, data: Option<Vec<u8>>, expected: Option<Zxid>) -> CommandAction {
    CommandAction::WriteRecord(RecordWrite { names, data, expected })
}

/// Decides the command that writes the text for all clients.
fn decide_write(id: &ConfigId, stored: &StoredConfig, change: &ConfigChange) -> Result<CommandAction, ConfigError> {
    let is_conditional = change.replaced_md5.is_some();
    let (path, node, replaced) = match id.nodes() {
        ConfigNodes::None => {
            let record = ConfigRecord {
                content: Some(change.content.clone()),
                attributes: change.attributes.clone(),
            };
            let changed = stored.record.as_ref().map_or(Zxid(0), |record| record.changed);
            let expected = is_conditional.then_some(changed);
            let names = record::names(CONFIGS, id);
            return Ok(write_record(names, Some(record::encode(&record)), expected));
        }
        ConfigNodes::Fixed(path) => (path, &stored.node, None),
        ConfigNodes::ByContent { document, .. } if id.is_metadata_document(&change.content) => {
            (document, &stored.document, None)
        }
        // Otherwise clients would continue to see the document.
        ConfigNodes::ByContent { document, other } => (other, &stored.node, stored.document(id).map(|_| document)),
    };
    let data = Some(change.content.clone().into_bytes());
    let write = match node {
        Some(node) if node.is_protected => return Err(ConfigError::Protected),
        Some(node) => WriteOp::SetData {
            path: path.into(),
            data,
            version: if is_conditional { node.version } else { -1 },
        },
        None => WriteOp::CreateWithParents {
            path: path.into(),
            data,
            acl: vec![AclEntry::open()],
            lifetime: NodeLifetime::Persistent,
            siblings: Vec::new(),
        },
    };
    Ok(match replaced {
        Some(document) => CommandAction::Multi(vec![delete(document), write]),
        None => CommandAction::Write(write),
    })
}

/// Decides the command that removes the text for all clients. `None` if there is nothing to remove.
fn decide_removal(id: &ConfigId, stored: &StoredConfig) -> Option<CommandAction> {
    let (document, other) = match id.nodes() {
        ConfigNodes::None => return Some(write_record(record::names(CONFIGS, id), None, None)),
        ConfigNodes::Fixed(path) => (None, path),
        ConfigNodes::ByContent { document, other } => (stored.document(id).map(|_| document), other),
    };
    let mut writes: Vec<WriteOp> = document.map(delete).into_iter().collect();
    writes.extend(stored.node.as_ref().map(|node| match node.has_children {
        // ZooKeeper clients use it as a directory.
        true => WriteOp::SetData {
            path: other.into(),
            data: None,
            version: -1,
        },
        false => delete(other),
    }));
    (!writes.is_empty()).then_some(CommandAction::Multi(writes))
}

fn delete(path: String) -> WriteOp {
    WriteOp::Delete {
        path: path.into(),
        version: -1,
    }
}

/// The write that shows a text to the clients at some addresses, or that ends this.
pub(crate) fn beta_write(id: &ConfigId, release: Option<(&str, Vec<String>)>) -> RecordWrite {
    let name = ReleaseScope::Beta(Vec::new()).record_name().unwrap_or_default();
    let encode = |(content, addresses): (&str, _)| {
        record::encode(&ReleaseRecord {
            content: content.to_owned(),
            addresses,
            ..ReleaseRecord::default()
        })
    };
    RecordWrite::new(
        &[RELEASES, &id.namespace, &id.group, &id.data_id, &name],
        release.map(encode),
    )
}
