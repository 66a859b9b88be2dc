//! Selects entries of the audit log that a caller may see.

use std::collections::BTreeSet;

use orana_catalog::{ConfigId, Records, configs_of};
use orana_core::audit::RoutingChangeKind;
use orana_core::{NamespaceId, Revision, Timestamp};
use orana_state::audit::AuditEntry;

/// Selects the newest entries.
#[derive(Default)]
pub struct AuditQuery {
    /// `None` for all namespaces.
    pub namespace: Option<NamespaceId>,
    /// Leaves out the mappings and metadata that Dubbo applications write by themselves.
    pub hides_routine: bool,
    /// The earliest time.
    pub from: Option<Timestamp>,
    /// The latest time.
    pub to: Option<Timestamp>,
    /// Only entries with a lower revision.
    pub before: Option<Revision>,
    /// The maximum number of entries.
    pub limit: usize,
}

impl AuditQuery {
    /// The matching entries for which `is_wanted` holds, the newest one first. Blocks.
    pub fn search(&self, records: &Records, is_wanted: impl Fn(&AuditEntry) -> bool) -> Vec<AuditEntry> {
        let matches = |entry: &AuditEntry| {
            self.before.is_none_or(|before| entry.zxid < before)
                && self.to.is_none_or(|to| entry.at <= to)
                && !(self.hides_routine && is_routine(entry))
                && self
                    .namespace
                    .as_ref()
                    .is_none_or(|namespace| concerns(entry, namespace))
                && is_wanted(entry)
        };
        records.audit_log(self.from).filter(matches).take(self.limit).collect()
    }
}

/// A drain without a namespace concerns all of them.
fn concerns(entry: &AuditEntry, namespace: &NamespaceId) -> bool {
    let drain = entry.note.event.drain();
    drain.is_some_and(|drain| drain.namespace.is_none()) || namespaces_of(entry).contains(namespace.as_str())
}

/// Whether Dubbo applications write this by themselves. The write of an operator is never routine.
pub fn is_routine(entry: &AuditEntry) -> bool {
    let routing = entry.note.event.routing_changes();
    entry.protocol != "http"
        && !(entry.configs.is_empty() && routing.is_empty())
        && configs_of(entry).all(|id| id.is_generated())
        && routing
            .iter()
            .all(|change| change.kind == RoutingChangeKind::MappingAdded)
}

/// The namespaces that an entry concerns.
pub fn namespaces_of(entry: &AuditEntry) -> BTreeSet<&str> {
    let mut namespaces = BTreeSet::from_iter(entry.note.event.namespace());
    for path in &entry.configs {
        namespaces.insert(ConfigId::namespace_of_path(path));
    }
    namespaces
}

/// The audit log stores an unknown user, address or reason as an empty text, which the API shows as absent.
pub fn unless_empty(text: &str) -> Option<String> {
    (!text.is_empty()).then(|| text.to_owned())
}
