//! Dubbo's metadata revisions: the document that a Dubbo 3 application publishes for each set of services that it has
//! ever provided. Nacos clients see a config with the application as data ID and the revision as group.
//!
//! In every namespace, operators do not count them among the configs, and an application's writes leave neither a
//! version nor an audit entry. Java never deletes one, so this file also decides which are no longer needed.

use std::collections::{BTreeMap, BTreeSet};

use orana_core::{NamespaceId, Timestamp};
use orana_state::{Area, Record, RecordWrite, State, StoredRecord};

use super::dubbo::is_metadata_document;
use super::id::ConfigLocation;
use super::stored::VersionRecord;
use super::{Config, ConfigId, ConfigWrite, REVISION_KEY, Version, history};
use crate::CorruptRecord;
use crate::view::UnrestrictedView;

impl Config {
    /// Whether it is a metadata revision.
    pub fn is_revision(&self) -> bool {
        self.is_generated && !self.id.is_generated() && self.current.is_some()
    }
}

impl ConfigId {
    /// Whether the config's record, which must exist, holds a revision. Every other record has a history, so lists
    /// rarely have to parse a document.
    pub(crate) fn is_revision_record(&self, state: &State) -> bool {
        let is_document = |stored: StoredRecord<VersionRecord>| {
            stored
                .value
                .content
                .as_utf8()
                .is_some_and(|content| is_metadata_document(self, content))
        };
        self.may_be_metadata_document()
            && (!self.has_history(state)
                || VersionRecord::load(state, &self.record_names()).is_ok_and(|stored| stored.is_some_and(is_document)))
    }

    /// Whether a deleted config was a revision.
    pub(super) fn was_revision(&self, state: &State) -> bool {
        let last = || history(state, self).ok()?.into_iter().find_map(|entry| entry.version);
        self.may_be_metadata_document() && last().is_some_and(|version| self.is_revision_with(&version))
    }

    fn is_revision_with(&self, version: &Version) -> bool {
        version
            .content
            .as_utf8()
            .is_some_and(|content| is_metadata_document(self, content))
    }

    fn has_history(&self, state: &State) -> bool {
        state.versions(&self.history_path(state)).next().is_some()
    }
}

impl ConfigWrite {
    /// The plain record write for a client that publishes or deletes a revision outside the tree; `None` for any other
    /// write. A config that has a history keeps it, so a client cannot replace a config unnoticed.
    pub(super) fn to_revision_record(&self, state: &State, present: &Config) -> Option<RecordWrite> {
        let id = &self.id;
        let is_revision = self
            .version
            .as_ref()
            .map_or(present.is_revision(), |version| id.is_revision_with(version));
        let is_plain = self.audience.is_none() && present.canary.is_empty() && id.location() == ConfigLocation::Record;
        (is_revision && is_plain && !id.has_history(state)).then(|| {
            let data = self
                .version
                .as_ref()
                .map(|version| VersionRecord::encode(version, None));
            RecordWrite::new(Area::Configs, &id.record_names(), data).expecting(present.changed)
        })
    }
}

impl UnrestrictedView {
    /// The revisions in a namespace that an instance names, whether or not it is serving. Instances of all namespaces
    /// count, because Dubbo's metadata report can have another namespace than its registry.
    pub fn revisions_in_use(&self, namespace: &NamespaceId) -> BTreeSet<ConfigId> {
        let mut in_use = BTreeSet::new();
        for service in self.services() {
            // A Spring application can name a revision at its web port, so the kind of the instance does not count.
            for instance in service.instances.iter().filter(|_| service.id.key().is_none()) {
                for registration in &instance.registrations {
                    let revision = registration.record(&instance.address).metadata.remove(REVISION_KEY);
                    in_use.extend(revision.map(|revision| ConfigId::of_names(namespace, &revision, &service.id.name)));
                }
            }
        }
        in_use
    }

    /// The revisions in a namespace that can be pruned.
    ///
    /// A provider publishes its revision before it registers, so only those published before `cutoff` qualify. It does
    /// not publish again when it reconnects, so each application keeps its newest one.
    ///
    /// # Errors
    /// If a record cannot be read.
    pub fn unused_revisions(&self, namespace: &NamespaceId, cutoff: Timestamp) -> Result<Vec<ConfigId>, CorruptRecord> {
        let mut by_application: BTreeMap<_, Vec<_>> = BTreeMap::new();
        for id in ConfigId::generated(self.state(), Some(namespace)) {
            let config = Config::read(self.state(), &id)?;
            if let Some(stored) = config.current.as_ref().filter(|_| config.is_revision()) {
                let revisions = by_application.entry(id.data_id.clone()).or_default();
                revisions.push((stored.modified_at, config.changed, id));
            }
        }
        let in_use = self.revisions_in_use(namespace);
        let mut unused = Vec::new();
        for mut revisions in by_application.into_values() {
            revisions.sort();
            revisions.pop();
            revisions.retain(|(published_at, _, id)| *published_at <= cutoff && !in_use.contains(id));
            unused.extend(revisions.into_iter().map(|(_, _, id)| id));
        }
        Ok(unused)
    }
}
