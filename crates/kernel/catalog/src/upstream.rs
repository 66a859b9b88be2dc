//! Lets another registry stay the writer of some namespaces, as Nacos does during a migration.
//!
//! A write to a mirrored config is refused or forwarded. Each local copy is written on the condition that the config has not
//! changed since before the other registry was asked, so whichever member copies a version, no config goes back.

use std::sync::{Arc, Weak};

use orana_access::Caller;
use orana_core::audit::AuditEvent;
use orana_core::{BoxFuture, NamespaceId, Revision};
use orana_state::audit::{AuditNote, AuditedChange};
use orana_state::{Area, CommandAction, Record, RecordWrite, RejectionReason, State};
use orana_wire::nacos::content_md5;
use serde::{Deserialize, Serialize};

use crate::{
    Author, Catalog, CatalogError, Config, ConfigId, ConfigPlan, ConfigWrite, Instance, ServiceId, SettingChange,
    Version,
};

const RECORD_KEY: [&str; 1] = ["upstream"];

/// What the other registry is the writer of.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Upstream {
    /// The mirrored namespaces.
    pub namespaces: Vec<NamespaceId>,
    /// Whether writes are forwarded. If not, those to a [`MirroredConfig`] are refused.
    pub accepts_writes: bool,
}

/// Marks a config as a copy.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct MirroredConfig {
    /// Of a Dubbo mapping: its content in the other registry. Applications here may have added themselves since.
    pub mapping: String,
}

/// A config write that the other registry must accept first.
#[derive(Clone, Debug)]
pub struct ForwardedWrite {
    /// The config.
    pub id: ConfigId,
    /// `None` deletes it.
    pub version: Option<Version>,
    /// The checksum that its content must have there, for a compare-and-set.
    pub replaced_md5: Option<String>,
    /// Whether a Dubbo application needs this write to start.
    pub is_generated: bool,
    /// The local revision of the config before the write.
    pub(crate) changed: Revision,
}

/// The connection to the other registry.
pub trait UpstreamLink: Send + Sync {
    /// Makes the local config at least as new as the other registry's is now. Succeeds if that cannot be reached.
    fn refresh<'a>(&'a self, id: &'a ConfigId) -> BoxFuture<'a, Result<(), CatalogError>>;

    /// Fails with [`CatalogError::Replaced`] if the checksum does not match.
    fn write<'a>(&'a self, write: &'a ForwardedWrite) -> BoxFuture<'a, Result<(), CatalogError>>;

    /// Changes the weight of an instance that is registered there, or switches it on or off.
    fn change_instance<'a>(
        &'a self,
        service: &'a ServiceId,
        instance: &'a Instance,
        change: &'a SettingChange,
    ) -> BoxFuture<'a, Result<(), CatalogError>>;
}

impl ForwardedWrite {
    /// Forwards what a Dubbo application has already written here.
    pub fn of_generated(id: &ConfigId, version: Version, replaced_md5: String) -> ForwardedWrite {
        ForwardedWrite {
            id: id.clone(),
            version: Some(version),
            replaced_md5: Some(replaced_md5),
            is_generated: true,
            changed: Revision::ZERO,
        }
    }
}

impl Record for Upstream {
    const AREA: Area = Area::Migration;
    const VERSION: u8 = 1;
}

impl Record for MirroredConfig {
    const AREA: Area = Area::MirroredConfigs;
    const VERSION: u8 = 1;
}

impl MirroredConfig {
    /// `None` if the config is no copy.
    pub fn read(state: &State, id: &ConfigId) -> Option<MirroredConfig> {
        Some(MirroredConfig::load(state, &id.record_names()).ok()??.value)
    }

    /// All copies.
    pub fn ids(state: &State) -> Vec<ConfigId> {
        let mut ids = Vec::new();
        for namespace in state.record_names(Self::AREA, &[]) {
            for group in state.record_names(Self::AREA, &[namespace]) {
                let records = state.records(Self::AREA, &[namespace, group]);
                ids.extend(records.map(|record| ConfigId::from_stored(namespace, group, record.name)));
            }
        }
        ids
    }

    /// The write that turns a copy into a config like any other.
    pub fn removal(id: &ConfigId) -> RecordWrite {
        MirroredConfig::delete(&id.record_names())
    }
}

fn refusal(subject: impl std::fmt::Display) -> CatalogError {
    CatalogError::Conflict(format!(
        "`{subject}` is mirrored from Nacos; change it there, or let Orana forward changes with `orana migration two-way`"
    ))
}

impl Upstream {
    /// The write that stores `upstream`, or makes Orana the writer of everything again.
    pub fn set(upstream: Option<&Upstream>) -> RecordWrite {
        RecordWrite::new(Area::Migration, &RECORD_KEY, upstream.map(Record::to_bytes))
    }

    fn of_namespace(state: &State, namespace: &NamespaceId) -> Result<Option<Upstream>, CatalogError> {
        let stored = Upstream::load(state, &RECORD_KEY)?.map(|stored| stored.value);
        Ok(stored.filter(|upstream| upstream.namespaces.contains(namespace)))
    }

    /// `None` if the write is only local.
    pub(crate) fn route(state: &State, write: &ConfigWrite) -> Result<Option<ForwardedWrite>, CatalogError> {
        let id = &write.id;
        let Some(upstream) = Upstream::of_namespace(state, &id.namespace)? else {
            return Ok(None);
        };
        let version = write.written_version();
        let is_generated = version.is_some_and(|version| id.is_generated_content(&version.content));
        if !upstream.accepts_writes {
            let is_refused = !is_generated && MirroredConfig::read(state, id).is_some();
            return if is_refused { Err(refusal(id)) } else { Ok(None) };
        }
        if write.audience.is_some() {
            return Err(CatalogError::Conflict(format!(
                "Nacos is the writer of `{id}`, and would not get a canary release; publish to all clients, or finish the \
                 migration first"
            )));
        }
        let config = Config::read(state, id)?;
        if write.expected.is_some_and(|expected| expected != config.changed) {
            return Err(CatalogError::Replaced(id.to_string()));
        }
        let present = config.version().map(|present| &present.content);
        // Nacos compares nothing with a config that does not exist.
        let replaced_md5 = write
            .expected
            .map(|_| present.map_or_else(|| content_md5(""), content_md5));
        Ok(Some(ForwardedWrite {
            id: id.clone(),
            version: version.cloned(),
            replaced_md5,
            is_generated,
            changed: config.changed,
        }))
    }
}

impl Catalog {
    /// Sets the link for as long as its owner keeps it.
    pub fn set_upstream_link(&self, link: Weak<dyn UpstreamLink>) {
        *self.upstream_link.lock() = Some(link);
    }

    fn upstream_link(&self) -> Result<Arc<dyn UpstreamLink>, CatalogError> {
        let link = self.upstream_link.lock().as_ref().and_then(Weak::upgrade);
        link.ok_or_else(|| orana_access::JobError::Aborted.into())
    }

    /// Must precede a client's read of a config, because the client may have just seen a newer version in the other registry.
    ///
    /// # Errors
    /// If there may be a newer version, and this member cannot get or store it in time.
    pub async fn refresh_config(&self, caller: &Caller, id: &ConfigId) -> Result<(), CatalogError> {
        let upstream = self.member.read(|state| Upstream::of_namespace(state, &id.namespace))?;
        if upstream.is_some_and(|upstream| upstream.accepts_writes) && caller.sees(&id.namespace, &id.path()) {
            self.upstream_link()?.refresh(id).await?;
        }
        Ok(())
    }

    /// Commits a plan after the other registry has accepted its writes.
    pub(crate) async fn commit_forwarded(
        &self,
        author: Author<'_>,
        note: AuditNote,
        mut plan: ConfigPlan,
    ) -> Result<Revision, CatalogError> {
        let link = self.upstream_link()?;
        self.member.check_writable()?;
        let writes = std::mem::take(&mut plan.forwarded);
        for (done, write) in writes.iter().enumerate() {
            link.write(write).await.map_err(|error| match done {
                0 => error,
                _ => CatalogError::Conflict(format!(
                    "{error}; Nacos has accepted {done} other configs of this change"
                )),
            })?;
        }
        let committed = match self.commit_locally(author, note.clone(), plan).await {
            // The mirror was faster, and may have copied an even newer version.
            Err(CatalogError::Replaced(_)) => {
                let entry = AuditedChange {
                    note: Some(note),
                    ..AuditedChange::default()
                };
                let applied = self.execute(author, "", CommandAction::Audited(Box::new(entry))).await;
                applied.map(|applied| applied.zxid)
            }
            committed => committed,
        };
        for write in &writes {
            // The write has succeeded, and the mirror's next round repeats this.
            let _ = link.refresh(&write.id).await;
        }
        committed
    }

    /// Refuses or forwards an operator's change of an instance that is registered only in the other registry.
    pub(crate) async fn forward_setting(
        &self,
        service: &ServiceId,
        instance: &Instance,
        change: &SettingChange,
    ) -> Result<(), CatalogError> {
        match self
            .member
            .read(|state| Upstream::of_namespace(state, &service.namespace))?
        {
            Some(upstream) if upstream.accepts_writes => {
                self.upstream_link()?.change_instance(service, instance, change).await
            }
            Some(_) => Err(refusal(&instance.address)),
            None => Ok(()),
        }
    }

    /// Stores a copy, or removes it with `None`. `state` must be from before the other registry was read.
    ///
    /// # Errors
    /// [`CatalogError::Replaced`] if the config has changed since `state`. Also if this member cannot write.
    pub async fn mirror_config(
        &self,
        caller: &Caller,
        state: &State,
        id: &ConfigId,
        copy: Option<(Version, MirroredConfig)>,
    ) -> Result<(), CatalogError> {
        let config = Config::read(state, id)?;
        let (version, mark) = copy.unzip();
        let is_same = match (config.version(), &version) {
            // Generated nodes have no attributes.
            (Some(present), Some(wanted)) if config.is_generated => present.content == wanted.content,
            (Some(present), Some(wanted)) => present.has_same_content(wanted),
            (present, wanted) => present.is_none() && wanted.is_none(),
        };
        let mut plan = ConfigPlan::default();
        if !is_same {
            let event = match &version {
                Some(version) if id.is_generated_content(&version.content) => None,
                Some(_) => Some(AuditEvent::ConfigPublished(id.to_name())),
                None => Some(AuditEvent::ConfigsDeleted(vec![id.to_name()])),
            };
            plan.change.note = event.map(|event| AuditNote::new(event, Some("mirrored from Nacos")));
            let write = ConfigWrite {
                id: id.clone(),
                audience: None,
                version,
                named: None,
                expected: Some(config.changed),
            };
            plan.add_locally(state, &write)?;
        }
        if mark != MirroredConfig::read(state, id) {
            let data = mark.as_ref().map(Record::to_bytes);
            let write = RecordWrite::new(MirroredConfig::AREA, &id.record_names(), data);
            plan.change.records.push(write);
        }
        if plan.is_empty() {
            return Ok(());
        }
        let action = CommandAction::Audited(Box::new(plan.change));
        match self.execute(Author::Client(caller), &id.path(), action).await {
            Err(CatalogError::Rejected(
                RejectionReason::BadVersion | RejectionReason::NodeExists | RejectionReason::NoNode,
            )) => Err(CatalogError::Replaced(id.to_string())),
            applied => applied.map(drop),
        }
    }
}
