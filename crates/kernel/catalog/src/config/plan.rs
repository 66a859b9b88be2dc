//! The only path that writes configs. It checks permissions, ACLs and the size limit, and builds one command together
//! with its audit log entry. It does not check the syntax of the content.

use std::sync::Arc;

use orana_access::{AccessDenied, Caller, Role};
use orana_core::Revision;
use orana_core::audit::{AuditEvent, RolloutStep};
use orana_state::audit::{AuditNote, AuditedChange};
use orana_state::config_attributes::{AttributeRecord, AttributeWrite};
use orana_state::{
    AclEntry, Area, CommandAction, CommandEffect, NodeLifetime, Permission, Record, RecordWrite, RejectionReason,
    State, WriteOp, path,
};
use orana_wire::nacos::content_md5;

use super::dubbo::is_metadata_document;
use super::id::ConfigLocation;
use super::stored::{VersionRecord, holds_document};
use super::{AttributePatch, Audience, Config, ConfigId, ConfigPatch, MAX_CONFIG_BYTES, Version};
use crate::catalog::MAX_ATTEMPTS;
use crate::{Author, Catalog, CatalogError, ForwardedWrite, Service, Upstream};

/// In commands, the version that matches every node.
const ANY_VERSION: i32 = -1;
/// Maximum size of all attributes of a version, in bytes.
const MAX_ATTRIBUTE_BYTES: usize = 64 << 10;

/// What a client wants to do with a configuration.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Access {
    /// Read it or its history.
    Read,
    /// Change it or one of its canary releases.
    Write,
}

/// One write of one configuration.
#[derive(Clone, Debug, PartialEq)]
pub struct ConfigWrite {
    /// The configuration.
    pub id: ConfigId,
    /// The clients of a canary release; `None` for all clients.
    pub audience: Option<Audience>,
    /// `None` deletes the configuration or ends the canary release.
    pub version: Option<Version>,
    /// The attributes that the writer named. The others keep the values they have when the command is applied, even
    /// if `version` was computed from an older state. `None` writes all attributes of `version`.
    pub named: Option<AttributePatch>,
    /// The write is rejected unless the config or the canary release was last changed by this command.
    pub expected: Option<Revision>,
}

/// A write by a client of a protocol.
#[derive(Clone, Debug, PartialEq)]
pub struct Publication {
    /// As in [`ConfigWrite::audience`].
    pub audience: Option<Audience>,
    /// `None` deletes the config or stops the canary release.
    pub patch: Option<ConfigPatch>,
    /// The checksum that the current content must have. Not checked if it is `None` or there is no content yet.
    pub replaced_md5: Option<String>,
}

/// Writes that are applied completely or not at all.
#[derive(Clone, Debug, Default)]
pub struct ConfigPlan {
    /// The command. The planner can add other writes to it.
    pub change: AuditedChange,
    /// False if the plan only writes tree nodes that Dubbo generates.
    needs_audit: bool,
    /// Replaces `change` if a client only writes a metadata revision outside the tree.
    revision_record: Option<RecordWrite>,
    /// What the writer of these configs must accept first.
    pub(crate) forwarded: Vec<ForwardedWrite>,
}

/// Checks a caller's scopes, and the ACLs of the configuration and its history. An account that may read or change one
/// of `services` may do the same with the rules of that service.
///
/// # Errors
/// [`CatalogError::Denied`]. The rejection is audited.
pub fn check_permissions(
    state: &State,
    services: &[Arc<Service>],
    caller: &Caller,
    id: &ConfigId,
    access: Access,
) -> Result<(), CatalogError> {
    if !is_rule_of_granted_service(services, caller, id, access) {
        match access {
            Access::Read => caller.check_reading(&id.namespace, &id.path())?,
            Access::Write => caller.check_path(&id.namespace, &id.path())?,
        }
    }
    if !caller.overrides_acls() && !is_permitted_by_acls(state, id, access) {
        let denial = AccessDenied::Forbidden(CatalogError::Protected(id.display_data_id()).to_string());
        return Err(caller.reject("access", &id.data_id, denial).into());
    }
    Ok(())
}

fn is_rule_of_granted_service(services: &[Arc<Service>], caller: &Caller, id: &ConfigId, access: Access) -> bool {
    if caller.is_guest() || !id.is_rule() {
        return false;
    }
    let data_id = id.dubbo_key();
    let (subject, _) = data_id.rsplit_once('.').unwrap_or_default();
    let is_governed = |service: &Service| {
        service.id.namespace == id.namespace
            && *service.id.group == *crate::DEFAULT_GROUP
            && service.id.short_name() == subject
    };
    let is_granted = |service: &Service| match access {
        Access::Read => service.is_visible(caller),
        Access::Write => service.is_writable(caller),
    };
    services
        .iter()
        .any(|service| is_governed(service) && is_granted(service))
}

/// Clients of other protocols have the permissions of an unauthenticated ZooKeeper client. The ACLs are those of the
/// node that readers see, wherever a write goes.
pub(super) fn is_permitted_by_acls(state: &State, id: &ConfigId, access: Access) -> bool {
    if id.location() == ConfigLocation::Record {
        return true;
    }
    let path = id.history_path(state);
    match (state.node(&path), access) {
        (Some(node), _) if !node.permits(Permission::Read, &[]) => false,
        (_, Access::Read) => !state.has_protected_versions(&path),
        (Some(node), Access::Write) => node.permits(Permission::Write, &[]),
        (None, Access::Write) => {
            let mut above = std::iter::successors(Some(path::parent(&path)), |one| {
                (*one != "/").then(|| path::parent(one))
            });
            let nearest = above.find_map(|directory| state.node(directory));
            nearest.is_none_or(|directory| directory.permits(Permission::Create, &[]))
        }
    }
}

impl ConfigId {
    /// Whether a caller's scopes include the configuration. Nothing is audited. `services` is as in
    /// [`check_permissions`].
    pub fn is_visible(&self, services: &[Arc<Service>], caller: &Caller) -> bool {
        caller.sees(&self.namespace, &self.path()) || is_rule_of_granted_service(services, caller, self, Access::Read)
    }

    /// Like [`ConfigId::is_visible`], for a change.
    pub fn is_writable(&self, services: &[Arc<Service>], caller: &Caller) -> bool {
        caller.may_write(&self.namespace, &self.path())
            || is_rule_of_granted_service(services, caller, self, Access::Write)
    }

    /// Whether the config with this content is a mapping, a service definition or a metadata revision.
    pub fn is_generated_content(&self, content: &orana_api::ContentBytes) -> bool {
        self.is_generated() || content.as_utf8().is_some_and(|text| is_metadata_document(self, text))
    }

    /// Whether an ACL hides the configuration or one of its versions.
    pub fn is_protected(&self, state: &State) -> bool {
        !is_permitted_by_acls(state, self, Access::Read)
    }
}

impl ConfigWrite {
    /// Empty content deletes the config.
    pub(crate) fn written_version(&self) -> Option<&Version> {
        self.version.as_ref().filter(|version| !version.content.is_empty())
    }
}

impl ConfigPlan {
    /// Checks a write and adds it. `services` is as in [`check_permissions`]. The route checks the role, because a
    /// viewer may plan a write for a dry run.
    ///
    /// # Errors
    /// If the author may not write the configuration, or the version is too large.
    pub fn add(
        &mut self,
        state: &State,
        services: &[Arc<Service>],
        author: Author<'_>,
        write: &ConfigWrite,
    ) -> Result<(), CatalogError> {
        if let Author::Client(caller) = author {
            check_permissions(state, services, caller, &write.id, Access::Write)?;
        }
        let Some(forwarded) = Upstream::route(state, write)? else {
            return self.add_locally(state, write);
        };
        let conditional = ConfigWrite {
            expected: Some(forwarded.changed),
            ..write.clone()
        };
        self.forwarded.push(forwarded);
        self.add_locally(state, &conditional)
    }

    pub(crate) fn add_locally(&mut self, state: &State, write: &ConfigWrite) -> Result<(), CatalogError> {
        let version = write.written_version();
        version.map_or(Ok(()), check_size)?;
        let id = &write.id;
        if let Some(audience) = &write.audience {
            let names: [&str; 4] = [&id.namespace, &id.group, &id.data_id, &audience.record_name()];
            let data = version.map(|version| VersionRecord::encode(version, Some(audience)));
            self.write_record(state, Area::CanaryReleases, &names, data, write.expected);
            self.write_attributes(&id.release_path(&audience.record_name()), write);
            return Ok(());
        }
        if version.is_none() {
            self.end_releases(state, id);
        }
        match id.location() {
            ConfigLocation::Record => {
                let data = version.map(|version| VersionRecord::encode(version, None));
                self.write_record(state, Area::Configs, &id.record_names(), data, write.expected);
                self.write_attributes(&id.history_path(state), write);
            }
            ConfigLocation::Generated(path) => self.write_node(state, path, version, write.expected),
            ConfigLocation::Node => self.write_in_tree(state, write),
        }
        Ok(())
    }

    /// Whether the plan changes nothing.
    pub fn is_empty(&self) -> bool {
        self.change.writes.is_empty() && self.change.records.is_empty()
    }

    /// The state ends the releases of a config whose content is deleted. But a config can consist of releases alone.
    fn end_releases(&mut self, state: &State, id: &ConfigId) {
        for release in state.record_names(Area::CanaryReleases, &id.record_names()) {
            let names: [&str; 4] = [&id.namespace, &id.group, &id.data_id, release];
            self.write_record(state, Area::CanaryReleases, &names, None, None);
        }
    }

    fn write_record(
        &mut self,
        state: &State,
        area: Area,
        names: &[&str],
        data: Option<Vec<u8>>,
        expected: Option<Revision>,
    ) {
        self.needs_audit = true;
        if data.is_some() || state.record(area, names).is_some() {
            self.change.records.push(RecordWrite {
                expected,
                ..RecordWrite::new(area, names, data)
            });
        }
    }

    fn write_attributes(&mut self, path: &str, write: &ConfigWrite) {
        // The state removes the attributes together with the content.
        let Some(version) = write.written_version() else {
            return;
        };
        let names_data_key = write.named.is_none() || !version.data_key.is_empty();
        let all = || AttributePatch::replacing(version.attributes.clone());
        self.change.attributes.push(AttributeWrite {
            path: path.into(),
            data_key: names_data_key.then(|| version.data_key.clone()),
            patch: write.named.clone().unwrap_or_else(all),
        });
    }

    fn write_in_tree(&mut self, state: &State, write: &ConfigWrite) {
        let (id, version, expected) = (&write.id, write.written_version(), write.expected);
        let path = id.node_path(state);
        let node = state.node(&path);
        let has_text = node.is_some_and(|node| node.data().is_some_and(|data| !data.is_empty()));
        if let Some(document) = id.document_path().filter(|_| !has_text) {
            let is_shown = state.node(&document).is_some_and(|node| holds_document(id, &node));
            let is_document = |version: &Version| {
                version
                    .content
                    .as_utf8()
                    .is_some_and(|content| is_metadata_document(id, content))
            };
            if version.map_or(is_shown, is_document) {
                return self.write_node(state, document, version, expected.filter(|_| is_shown));
            }
            if is_shown {
                // The new configuration hides the document from Nacos clients. `expected` belongs to the document.
                self.change
                    .expected
                    .extend(expected.map(|expected| (document.into(), expected)));
                return self.write_config_node(state, path, write, None);
            }
        }
        self.write_config_node(state, path, write, expected);
    }

    fn write_config_node(&mut self, state: &State, path: String, write: &ConfigWrite, expected: Option<Revision>) {
        self.needs_audit = true;
        self.write_attributes(&path, write);
        self.write_node(state, path, write.written_version(), expected);
    }

    fn write_node(&mut self, state: &State, path: String, version: Option<&Version>, expected: Option<Revision>) {
        let node = state.node(&path);
        let path = Arc::<str>::from(path);
        self.change
            .expected
            .extend(expected.map(|expected| (path.clone(), expected)));
        let data = version.map(|version| version.content.clone().into_bytes());
        let write = match node {
            None if data.is_none() => return,
            None => WriteOp::CreateWithParents {
                path,
                data,
                acl: vec![AclEntry::open()],
                lifetime: NodeLifetime::Persistent,
                siblings: Vec::new(),
            },
            // ZooKeeper clients use a node with children as a directory.
            Some(node) if data.is_some() || node.child_count() > 0 => WriteOp::SetData {
                path,
                data,
                version: ANY_VERSION,
            },
            Some(_) => WriteOp::Delete {
                path,
                version: ANY_VERSION,
            },
        };
        self.change.writes.push(write);
    }
}

fn check_size(version: &Version) -> Result<(), CatalogError> {
    if version.content.len() > MAX_CONFIG_BYTES {
        return Err(CatalogError::TooLarge(version.content.len()));
    }
    let record = AttributeRecord {
        data_key: version.data_key.clone(),
        attributes: version.attributes.clone(),
    };
    if record.to_bytes().len() > MAX_ATTRIBUTE_BYTES {
        let reason = format!("description, tags and the other attributes may have {MAX_ATTRIBUTE_BYTES} bytes in all");
        return Err(CatalogError::Invalid(reason));
    }
    Ok(())
}

impl Publication {
    /// The write that this publication means for `config`; `None` if it changes nothing.
    pub(super) fn to_write(&self, config: &Config) -> Result<Option<ConfigWrite>, CatalogError> {
        let (present, changed) = match &self.audience {
            Some(audience) => {
                let canary = config.canary_like(audience);
                (
                    canary.map(|canary| &canary.stored.version),
                    canary.map_or(Revision(0), |canary| canary.changed),
                )
            }
            None => (config.version(), config.changed),
        };
        if let (Some(md5), Some(present)) = (&self.replaced_md5, present)
            && content_md5(&present.content) != *md5
        {
            return Err(CatalogError::Replaced(config.id.data_id.to_string()));
        }
        let keeps_content = self.patch.as_ref().is_some_and(|patch| patch.content.is_none());
        if keeps_content && present.is_none() {
            return Err(CatalogError::NotFound(format!("`{}` does not exist", config.id)));
        }
        let version = self
            .patch
            .clone()
            .map(|patch| patch.apply(present.or(config.version())));
        let has_audience = |audience: &Audience| config.canary.iter().any(|canary| canary.audience == *audience);
        let is_same = match (present, &version) {
            // Publishing the stable content again is how a client rolls back a rollout.
            (Some(_), Some(_)) if self.audience.is_none() && config.staged().is_some() => false,
            (None, None) => self.audience.is_some() || config.canary.is_empty(),
            (Some(present), Some(wanted)) if config.is_generated && self.audience.is_none() => {
                present.content == wanted.content
            }
            (Some(present), Some(wanted)) => {
                present.has_same_content(wanted) && self.audience.as_ref().is_none_or(has_audience)
            }
            _ => false,
        };
        Ok((!is_same).then(|| ConfigWrite {
            id: config.id.clone(),
            audience: self.audience.clone(),
            version,
            named: self.patch.as_ref().map(|patch| patch.attributes.clone()),
            // Content that is only written back must not overwrite a concurrent write.
            expected: (self.replaced_md5.is_some() || keeps_content).then_some(changed),
        }))
    }

    /// Whether this is a mapping or metadata, which every Dubbo provider publishes again when it starts.
    fn is_generated(&self, id: &ConfigId) -> bool {
        let content = self.patch.as_ref().and_then(|patch| patch.content.as_ref());
        content.map_or_else(|| id.is_generated(), |content| id.is_generated_content(&content.bytes))
    }

    fn audit_event(&self, id: &ConfigId) -> AuditEvent {
        let config = id.to_name();
        match (&self.audience, &self.patch) {
            (None, Some(_)) => AuditEvent::ConfigPublished(config),
            (None, None) => AuditEvent::ConfigsDeleted(vec![config]),
            (Some(_), Some(_)) => AuditEvent::RolloutChanged {
                config,
                step: RolloutStep::Started,
            },
            (Some(_), None) => AuditEvent::RolloutChanged {
                config,
                step: RolloutStep::Aborted,
            },
        }
    }
}

impl Catalog {
    /// Publishes or deletes a config for a protocol client. Publishing an identical version changes nothing.
    ///
    /// # Errors
    /// If the caller may not write the config, the version is too large, the current content does not match the
    /// expected checksum, or this member cannot write.
    pub async fn publish(&self, caller: &Caller, id: &ConfigId, publication: &Publication) -> Result<(), CatalogError> {
        let operation = if publication.patch.is_some() { "write" } else { "delete" };
        caller.require(Role::Client, operation, &id.data_id)?;
        // Dubbo providers do not wait for the leader, so that they can restart while quorum is lost.
        let may_lag = || self.member.has_other_members() && !publication.is_generated(id);
        for _ in 0..MAX_ATTEMPTS {
            self.refresh_config(caller, id).await?;
            let mut planned = self.plan_publication(caller, id, publication);
            // A lagging follower can mistake a write for a repetition, or reject a correct checksum.
            if matches!(planned, Ok(None) | Err(CatalogError::Replaced(_))) && may_lag() {
                self.catch_up().await?;
                planned = self.plan_publication(caller, id, publication);
            }
            let Some(plan) = planned? else {
                return Ok(());
            };
            let note = AuditNote::new(publication.audit_event(id), None);
            match self.commit(Author::Client(caller), note, plan).await {
                Err(CatalogError::Replaced(_)) => self.member.catch_up().await?,
                committed => return committed.map(drop),
            }
        }
        Err(CatalogError::Contested(id.data_id.to_string()))
    }

    /// `None` if the publication changes nothing in this member's state.
    fn plan_publication(
        &self,
        caller: &Caller,
        id: &ConfigId,
        publication: &Publication,
    ) -> Result<Option<ConfigPlan>, CatalogError> {
        let state = self.member.clone_state();
        // This precedes the comparison, which would reveal something about content that the caller may not read.
        check_permissions(&state, &[], caller, id, Access::Write)?;
        let present = Config::read(&state, id)?;
        let Some(write) = publication.to_write(&present)? else {
            return Ok(None);
        };
        let mut plan = ConfigPlan::default();
        plan.add(&state, &[], Author::Client(caller), &write)?;
        plan.revision_record = write.to_revision_record(&state, &present);
        Ok(Some(plan))
    }

    /// Applies a plan as one command with one entry in the audit log, and returns the command. What Dubbo
    /// applications write by themselves gets an entry only if it changes a mapping, which the state decides.
    ///
    /// # Errors
    /// [`CatalogError::Replaced`] if another client has changed one of the configurations since the plan was
    /// made. Also if an ACL rejects a write, or this member cannot write.
    pub async fn commit(
        &self,
        author: Author<'_>,
        note: AuditNote,
        plan: ConfigPlan,
    ) -> Result<Revision, CatalogError> {
        if plan.forwarded.is_empty() {
            self.commit_locally(author, note, plan).await
        } else {
            Box::pin(self.commit_forwarded(author, note, plan)).await
        }
    }

    pub(crate) async fn commit_locally(
        &self,
        author: Author<'_>,
        note: AuditNote,
        plan: ConfigPlan,
    ) -> Result<Revision, CatalogError> {
        let subject = note.event.subject();
        let is_routine =
            matches!(author, Author::Client(caller) if caller.origin().protocol != orana_access::ProtocolKind::Http);
        let action = if let Some(record) = plan.revision_record {
            CommandAction::WriteRecord(record)
        } else if plan.needs_audit || !is_routine {
            CommandAction::Audited(Box::new(AuditedChange {
                note: Some(note),
                ..plan.change
            }))
        } else {
            self.unaudited(plan.change)
                .ok_or_else(|| CatalogError::Replaced(subject.clone()))?
        };
        let applied = self
            .execute(author, &subject, action)
            .await
            .and_then(|applied| match applied.effect {
                CommandEffect::Multi(results) => {
                    let mut rejections = results.into_iter().filter_map(Result::err);
                    let cause = rejections.find(|rejection| *rejection != RejectionReason::RolledBack);
                    cause.map_or(Ok(applied.zxid), |cause| Err(CatalogError::Rejected(cause)))
                }
                _ => Ok(applied.zxid),
            });
        match applied {
            Err(CatalogError::Rejected(
                RejectionReason::BadVersion
                | RejectionReason::NodeExists
                | RejectionReason::NoNode
                | RejectionReason::NotEmpty,
            )) => Err(CatalogError::Replaced(subject)),
            Err(CatalogError::Rejected(RejectionReason::NoAuth)) => Err(CatalogError::Protected(subject)),
            applied => applied,
        }
    }

    /// The writes of a change with its conditions, as a ZooKeeper client would send them. `None` if a condition
    /// has failed already.
    fn unaudited(&self, change: AuditedChange) -> Option<CommandAction> {
        let mut writes = Vec::new();
        for (path, expected) in change.expected {
            let stat = self.member.read(|state| state.node(&path).map(|node| node.stat()));
            if stat.map_or(Revision(0), |stat| stat.mzxid) != expected {
                return None;
            }
            writes.extend(stat.map(|stat| WriteOp::Check {
                path,
                version: stat.version,
            }));
        }
        writes.extend(change.writes);
        Some(CommandAction::Multi(writes))
    }
}
