//! Reads the audit log.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::{Duration, Instant};

use orana_access::Caller;
use orana_api::changes::{self as api, AuditLog, AuditResult, ChangeList, ListAudit, ListChanges};
use orana_catalog::{ConfigId, configs_of};
use orana_core::Timestamp;
use orana_core::audit::{AuditEvent, RoutingChange, RoutingChangeKind};
use orana_kernel::search_words::SearchWords;
use orana_member::wall_time;
use orana_state::audit::AuditEntry;
use orana_state::{Permission, State, Zxid, path};
use orana_transport::ApiResult;

use crate::Operations;
use crate::configs::ChangedLines;
use crate::limits::wait_for_turn;

/// After this time, a search no longer looks at the changed lines.
const CONTENT_SEARCH_TIME: Duration = Duration::from_secs(3);

/// A row of a list names at most this many of the configurations of its change.
const MAX_ROW_CONFIGS: usize = 50;

/// The number of entries that a reader of the stream gets at once.
const STREAM_PAGE_SIZE: usize = 1000;

/// A part of the audit log for a reader that follows it.
pub struct AuditStreamPage {
    /// The entries that the reader may see, the oldest one first.
    pub entries: Vec<api::AuditEntry>,
    /// The revision after which the next page starts.
    pub through: i64,
}

/// Selects the newest entries.
#[derive(Default)]
pub(crate) struct AuditQuery {
    /// Hyphens are ignored, so that a hyphenated spelling also finds `timeout`.
    pub(crate) words: String,
    /// Whether the words are searched only in the changed lines of rules.
    pub(crate) skips_lines: bool,
    pub(crate) namespace: Option<String>,
    /// Leaves out the mappings and metadata that Dubbo applications write by themselves.
    pub(crate) hides_routine: bool,
    pub(crate) from: Option<Timestamp>,
    pub(crate) to: Option<Timestamp>,
    /// Only entries with a lower revision.
    pub(crate) before: Option<i64>,
    pub(crate) limit: usize,
}

pub(crate) fn unless_empty(text: &str) -> Option<String> {
    (!text.is_empty()).then(|| text.to_owned())
}

/// Whether Dubbo applications write this by themselves. The write of an operator is never routine.
pub(crate) fn is_routine(entry: &AuditEntry) -> bool {
    let routing = entry.note.event.routing_changes();
    entry.protocol != "http"
        && !(entry.configs.is_empty() && routing.is_empty())
        && configs_of(entry).all(|id| id.is_generated())
        && routing
            .iter()
            .all(|change| change.kind == RoutingChangeKind::MappingAdded)
}

pub(crate) fn namespaces_of(entry: &AuditEntry) -> BTreeSet<&str> {
    let mut namespaces = BTreeSet::from_iter(entry.note.event.namespace());
    for path in &entry.configs {
        namespaces.insert(ConfigId::namespace_of_path(path));
    }
    namespaces
}

/// An entry with its old and new values. It must be visible to the caller.
pub(crate) fn describe(state: &State, entry: &AuditEntry, caller: &Caller) -> api::AuditEntry {
    describe_up_to(state, entry, caller, usize::MAX)
}

/// Like [`describe`], with only the first configurations of a large import.
pub(crate) fn describe_row(state: &State, entry: &AuditEntry, caller: &Caller) -> api::AuditEntry {
    describe_up_to(state, entry, caller, MAX_ROW_CONFIGS)
}

fn describe_up_to(state: &State, entry: &AuditEntry, caller: &Caller, max_configs: usize) -> api::AuditEntry {
    let lines = ChangedLines::read(state, entry, caller);
    let event = visible_event(entry, caller);
    api::AuditEntry {
        id: entry.zxid.0.to_string(),
        revision: entry.zxid.0,
        at: entry.at,
        user: unless_empty(&entry.user),
        protocol: unless_empty(&entry.protocol),
        client: unless_empty(&entry.address),
        session: entry.session.map(|session| session.to_string()),
        action: event.action().to_owned(),
        subject: event.subject(),
        event: Some(event),
        namespaces: namespaces_of(entry).into_iter().map(str::to_owned).collect(),
        reason: unless_empty(&entry.note.reason),
        result: if entry.note.event.is_rejection() {
            AuditResult::Rejected
        } else {
            AuditResult::Done
        },
        configs: configs_of(entry).take(max_configs).map(|id| id.to_name()).collect(),
        config_count: entry.configs.len(),
        clauses: lines.as_ref().ok().and_then(|lines| lines.clauses.clone()),
        created: lines.as_ref().is_ok_and(|lines| lines.creates),
        changed_values: lines.as_ref().map(ChangedLines::values).unwrap_or_default(),
        change: match lines {
            Ok(lines) => lines.summary(),
            Err(corrupt) => Some(corrupt.to_string()),
        },
    }
}

/// The name of a node in a protected directory can be the address of an instance.
fn names_hidden_node(state: &State, entry: &AuditEntry) -> bool {
    let AuditEvent::AclSet { path: node_path } = &entry.note.event else {
        return false;
    };
    let directory = state.node(path::parent(node_path));
    directory.is_some_and(|directory| !directory.permits(Permission::Read, &[]))
}

/// An account with scopes sees its own entries, and those about configurations, rules and mappings that it may read. A
/// guest sees none.
pub(crate) fn is_visible(state: &State, entry: &AuditEntry, caller: &Caller) -> bool {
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
        AuditEvent::RolloutPolicyChanged { namespace, .. } | AuditEvent::GateChanged { namespace, .. } => {
            caller.sees_all_below(namespace, "/")
        }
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

impl AuditQuery {
    /// The entries that the caller may see, the newest one first. Blocks.
    pub(crate) fn search(
        &self,
        state: &State,
        caller: &Caller,
        is_wanted: impl Fn(&AuditEntry) -> bool,
    ) -> Vec<AuditEntry> {
        let words = SearchWords::new(Some(&self.words.replace('-', "")));
        let deadline = Instant::now() + CONTENT_SEARCH_TIME;
        let has_words = |entry: &AuditEntry| {
            if words.is_empty() {
                return true;
            }
            let event = visible_event(entry, caller);
            let parts = [
                &*entry.user,
                &entry.address,
                event.action(),
                &event.subject(),
                &entry.note.reason,
                &entry.configs.join(" "),
            ];
            let text = parts.join(" ");
            if words.occur_in(&text.replace('-', "")) {
                return true;
            }
            let is_skipped = self.skips_lines && !configs_of(entry).take(MAX_ROW_CONFIGS).any(|id| id.is_rule());
            if is_skipped || entry.configs.is_empty() || Instant::now() > deadline {
                return false;
            }
            let lines = ChangedLines::read(state, entry, caller);
            lines.is_ok_and(|lines| words.occur_in(&format!("{text} {}", lines.search_text()).replace('-', "")))
        };
        // A drain without a namespace holds in all.
        let is_in_namespace = |entry: &AuditEntry| {
            self.namespace.as_ref().is_none_or(|name| {
                let drain = entry.note.event.drain();
                drain.is_some_and(|drain| drain.namespace.is_none()) || namespaces_of(entry).contains(name.as_str())
            })
        };
        let matches = |entry: &AuditEntry| {
            self.before.is_none_or(|before| entry.zxid.0 < before)
                && self.to.is_none_or(|to| entry.at <= to)
                && is_wanted(entry)
                && !(self.hides_routine && is_routine(entry))
                && is_in_namespace(entry)
                && is_visible(state, entry, caller)
                && has_words(entry)
        };
        let recent = state.audit_log().take_while(|entry| self.from <= Some(entry.at));
        recent.filter(matches).take(self.limit).collect()
    }
}

impl Operations {
    /// Lists changes and rejections.
    pub async fn list_audit(self: &Arc<Self>, caller: &Caller, request: ListAudit) -> ApiResult<AuditLog> {
        self.audit_page(caller, request, |_| true).await
    }

    /// The entries that follow the revision `after`.
    #[expect(clippy::disallowed_methods, reason = "`is_visible` filters by caller")]
    pub async fn audit_after(self: &Arc<Self>, caller: &Caller, after: i64) -> ApiResult<AuditStreamPage> {
        let permit = wait_for_turn(&self.limits.audit_reads, caller).await?;
        let caller = caller.clone();
        self.blocking(move |operations| {
            let _permit = permit;
            let state = operations.member.clone_state();
            let entries = state.audit_log_after(Zxid(after), STREAM_PAGE_SIZE);
            let last = entries.get(STREAM_PAGE_SIZE - 1).map_or(state.zxid(), |last| last.zxid);
            let visible = entries.iter().filter(|entry| is_visible(&state, entry, &caller));
            Ok(AuditStreamPage {
                entries: visible.map(|entry| describe(&state, entry, &caller)).collect(),
                through: last.0.max(after),
            })
        })
        .await
    }

    /// Lists the changes of rules and configurations.
    pub async fn list_changes(self: &Arc<Self>, caller: &Caller, request: ListChanges) -> ApiResult<ChangeList> {
        let ListChanges {
            q,
            lines,
            namespace,
            routine,
            from,
            to,
            before,
            size,
            format,
        } = request;
        let request = ListAudit {
            q,
            lines,
            namespace,
            routine,
            from,
            to,
            before,
            size,
            format,
        };
        let log = self
            .audit_page(caller, request, |entry| !entry.configs.is_empty())
            .await?;
        Ok(ChangeList {
            revision: log.revision,
            next: log.next,
            changes: log.entries,
        })
    }

    /// The log is never counted, so a page only names the start of the next one.
    #[expect(clippy::disallowed_methods, reason = "`AuditQuery::search` filters by caller")]
    async fn audit_page(
        self: &Arc<Self>,
        caller: &Caller,
        request: ListAudit,
        is_wanted: fn(&AuditEntry) -> bool,
    ) -> ApiResult<AuditLog> {
        let size = self.pages(&request).size()?;
        let now = wall_time();
        let query = AuditQuery {
            words: request.q.unwrap_or_default(),
            skips_lines: request.lines == Some(false),
            namespace: request.namespace,
            hides_routine: request.routine == Some(false),
            from: request.from.map(|time| time.resolve(now)),
            to: request.to.map(|time| time.resolve(now)),
            before: request.before,
            limit: if request.format.is_some() { usize::MAX } else { size },
        };
        // An export is complete.
        let describe = if request.format.is_some() {
            describe
        } else {
            describe_row
        };
        let permit = wait_for_turn(&self.limits.audit_reads, caller).await?;
        let caller = caller.clone();
        self.blocking(move |operations| {
            let _permit = permit;
            let state = operations.member.clone_state();
            let entries = query.search(&state, &caller, is_wanted);
            Ok(AuditLog {
                revision: state.zxid().0,
                next: entries.get(size - 1).map(|last| last.zxid.0),
                entries: entries.iter().map(|entry| describe(&state, entry, &caller)).collect(),
            })
        })
        .await
    }
}
