//! The audit log, as one caller may read it.

use std::sync::Arc;

use orana_access::Caller;
use orana_core::audit::{AuditEvent, RoutingChange};
use orana_core::{Revision, Timestamp};
use orana_state::audit::AuditEntry;
use orana_state::{CorruptRecord, Permission, State, path};

use super::records::Records;
use crate::config::{ConfigId, RecordedWrite, recorded_writes_at};

impl Records {
    /// The entries that the caller may see, the newest one first, back to the time `from`.
    pub fn audit_log(&self, from: Option<Timestamp>) -> impl Iterator<Item = AuditEntry> {
        let recent = self.state.audit_log().take_while(move |entry| from <= Some(entry.at));
        recent.filter(|entry| self.shows_entry(entry))
    }

    /// Scans up to `limit` entries after a revision. Returns those that the caller may see, the oldest one first, and the
    /// revision at which the scan ended.
    pub fn audit_log_after(&self, after: Revision, limit: usize) -> (Vec<AuditEntry>, Revision) {
        let mut entries = self.state.audit_log_after(after, limit);
        let last = entries.last().filter(|_| entries.len() == limit);
        let through = last.map_or(self.revision(), |last| last.zxid);
        entries.retain(|entry| self.shows_entry(entry));
        (entries, through.max(after))
    }

    /// The revision of the newest entry of any account.
    pub fn last_audited(&self) -> Option<Revision> {
        self.state.last_audited()
    }

    /// The event of an entry, without the rules and mappings that the caller may not read.
    pub fn event_of(&self, entry: &AuditEntry) -> AuditEvent {
        match &self.reader {
            Some(caller) => visible_event(entry, caller),
            None => entry.note.event.clone(),
        }
    }

    /// What the change of a visible entry did to its first `limit` configs. Leaves out the configs that an ACL protects
    /// from the caller, and those whose versions are no longer kept.
    ///
    /// # Errors
    /// If a version cannot be read.
    pub fn recorded_writes(&self, entry: &AuditEntry, limit: usize) -> Result<Vec<RecordedWrite>, CorruptRecord> {
        let paths = entry.configs.get(..limit).unwrap_or(&entry.configs);
        let mut writes = recorded_writes_at(&self.state, entry.zxid, paths)?;
        writes.retain(|write| !self.is_protected(&write.id));
        Ok(writes)
    }

    pub(super) fn shows_entry(&self, entry: &AuditEntry) -> bool {
        self.reader
            .as_ref()
            .is_none_or(|caller| is_visible(&self.state, entry, caller))
    }
}

/// The configs that a change has written.
pub fn configs_of(entry: &AuditEntry) -> impl Iterator<Item = ConfigId> {
    entry.configs.iter().filter_map(|path| ConfigId::of_path(path))
}

/// An account with scopes sees its own entries, and those about configurations, rules and mappings that it may read. A
/// guest sees none.
fn is_visible(state: &State, entry: &AuditEntry, caller: &Caller) -> bool {
    let sees = |path: &Arc<str>| ConfigId::of_path(path).is_some_and(|id| id.is_visible(&[], caller));
    if caller.is_guest() || (names_hidden_node(state, entry) && !caller.overrides_acls()) {
        return false;
    }
    let routing = entry.note.event.routing_changes();
    if entry.configs.is_empty() && !routing.is_empty() {
        return routing.iter().any(|change| sees_routing_change(caller, change));
    }
    caller.reads_everywhere()
        || (entry.user == caller.name() && is_still_in_scope(entry, caller))
        || sees_rollout_or_gate(&entry.note.event, caller)
        || (!entry.configs.is_empty() && entry.configs.iter().all(sees))
}

/// The name of a node in a protected directory can be the address of an instance.
fn names_hidden_node(state: &State, entry: &AuditEntry) -> bool {
    let AuditEvent::AclSet { path: node_path } = &entry.note.event else {
        return false;
    };
    let directory = state.node(path::parent(node_path));
    directory.is_some_and(|directory| !directory.permits(Permission::Read, &[]))
}

/// An account can lose a scope, and a new account can reuse a name. The owner of a rule follows from its service's
/// current providers, so only the namespace of a rule is checked.
fn is_still_in_scope(entry: &AuditEntry, caller: &Caller) -> bool {
    let mut configs = entry.configs.iter().filter_map(|path| ConfigId::of_path(path));
    let namespace = entry.note.event.namespace();
    namespace.is_none_or(|namespace| caller.may_use_namespace(namespace))
        && configs.all(|id| id.is_visible(&[], caller) || (id.is_rule() && caller.may_use_namespace(&id.namespace)))
}

/// The server takes most steps of a rollout itself, and the team that owns the config has to see them.
fn sees_rollout_or_gate(event: &AuditEvent, caller: &Caller) -> bool {
    match event {
        AuditEvent::RolloutChanged { config, .. } => {
            ConfigId::from_name(config).is_ok_and(|id| id.is_visible(&[], caller))
        }
        AuditEvent::RolloutPolicyChanged { namespace, .. }
        | AuditEvent::GateChanged { namespace, .. }
        | AuditEvent::ProbePolicyChanged { namespace, .. } => caller.sees_all_below(namespace, "/"),
        _ => false,
    }
}

fn sees_routing_change(caller: &Caller, change: &RoutingChange) -> bool {
    caller.sees(&change.namespace, &change.path) && (!change.protected || caller.overrides_acls())
}

/// The event without the rules and mappings that the caller may not read. Hiding the whole entry instead would let a
/// client hide its other changes by writing a protected node in the same transaction.
fn visible_event(entry: &AuditEntry, caller: &Caller) -> AuditEvent {
    let mut event = entry.note.event.clone();
    if let AuditEvent::RoutingChanged { changes, count } = &mut event {
        let listed = changes.len();
        changes.retain(|change| sees_routing_change(caller, change));
        *count -= (listed - changes.len()) as u64;
        if let ([], [config, ..]) = (&changes[..], &entry.configs[..]) {
            return AuditEvent::ConfigNodeWritten {
                path: config.to_string(),
            };
        }
    }
    event
}
