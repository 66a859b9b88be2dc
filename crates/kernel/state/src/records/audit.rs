//! The audit log: which client has changed rules, configurations, drains and users, and which requests were
//! rejected. The command that makes a change also writes its entry, so no change can lack one.

mod areas;
mod eviction;
mod routing;

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use orana_core::Timestamp;
use orana_core::audit::{AuditCategory, AuditEvent};
use serde::{Deserialize, Serialize};

use self::areas::{AREAS, CHANGES, CLIENT_WRITES, area_of};
use crate::command::{Command, CommandAction, WriteOp};
use crate::growth::namespace_of_config;
use crate::id::{LeaseId, Zxid};
use crate::outcome::{CommandEffect, RejectionReason};
use crate::records::area::Area;
use crate::records::config_attributes::AttributeWrite;
use crate::records::history::is_canary;
use crate::records::system::{RecordRef, RecordWrite};
use crate::registry::drain;
use crate::state::State;
use crate::tree::acl::ClientIdentity;
use crate::tree::change::TreeChange;

/// The scheme of the identity that names an authenticated user or token.
pub const USER_SCHEME: &str = "user";

/// The record with the time of the latest scheduled backup. Entries for these backups would displace those about
/// users and members.
const SCHEDULED_BACKUP: [&str; 1] = ["latest"];

/// An import has thousands of commands and can run for days, so it gets only one entry per interval.
const IMPORT_ENTRY_INTERVAL: Duration = Duration::from_hours(1);
/// The number of recent entries among which the entry of an import is searched.
const MAX_SEARCHED_ENTRIES: usize = 100;

const MAX_REASON_BYTES: usize = 2048;

/// Writes that are applied completely or not at all. A part of the log format.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct AuditedChange {
    /// The description for the audit log, which is attached when a planned change is committed. Without one, as in
    /// a dry run on a copy of the state, only configuration writes get an entry.
    pub note: Option<AuditNote>,
    /// The change is rejected unless these nodes were last changed by these commands; 0 for a missing node.
    pub expected: Vec<(Arc<str>, Zxid)>,
    /// Writes to the tree.
    pub writes: Vec<WriteOp>,
    /// Writes to different records of the system part.
    pub records: Vec<RecordWrite>,
    /// The attributes and data keys of the configs whose content is in `writes` or `records`.
    pub attributes: Vec<AttributeWrite>,
    /// Where the instances are, if one of the records starts or ends a drain.
    pub drain_scope: drain::DrainScope,
}

/// Describes a change or a rejected request. A part of the log format. Create it with [`AuditNote::new`], which
/// bounds its size.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[non_exhaustive]
pub struct AuditNote {
    /// What happened.
    pub event: AuditEvent,
    /// The reason that the operator has given, or the reason of the rejection.
    pub reason: String,
}

/// An entry of the audit log. Stored by position.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct AuditEntry {
    /// The command.
    pub zxid: Zxid,
    /// The time of the command.
    pub at: Timestamp,
    /// The authenticated user or token; empty for an anonymous client.
    pub user: String,
    /// The namespace whose share of the log the entry uses; empty if it concerns none.
    pub namespace: String,
    /// The protocol adapter of the client; empty for the server itself.
    pub protocol: String,
    /// The IP address of the client.
    pub address: String,
    /// The session of a ZooKeeper client.
    pub session: Option<LeaseId>,
    /// The description.
    pub note: AuditNote,
    /// The paths of the configs for which the command wrote a new version.
    pub configs: Vec<Arc<str>>,
    /// Likewise for canary releases. Their history expires with this entry, but an undo leaves them alone.
    pub canaries: Vec<Arc<str>>,
}

/// Who made a change, and why: the leading fields of an [`AuditEntry`], in the same order. Decoding stops after them,
/// so the cost does not depend on how many configs the change wrote.
#[derive(Clone, Debug, PartialEq, Deserialize)]
pub struct AuditHeader {
    /// The command.
    pub zxid: Zxid,
    /// The time of the command.
    pub at: Timestamp,
    /// The authenticated user or token; empty for an anonymous client.
    pub user: String,
    /// The namespace whose share of the log the entry uses; empty if it concerns none.
    pub namespace: String,
    /// The protocol adapter of the client; empty for the server itself.
    pub protocol: String,
    /// The IP address of the client.
    pub address: String,
    /// The session of a ZooKeeper client.
    pub session: Option<LeaseId>,
    /// The description.
    pub note: AuditNote,
}

/// User, protocol adapter and IP address of a client; empty if unknown. The first identity has the address.
pub fn describe_client(identities: &[ClientIdentity]) -> [&str; 3] {
    let user = identities.iter().rfind(|identity| *identity.scheme == *USER_SCHEME);
    let first = identities.first();
    let (protocol, address) = first.map_or(("", ""), |first| (&first.scheme, &first.id));
    [
        user.map_or("", |user| &user.id),
        if protocol == "ip" { "zookeeper" } else { protocol },
        address,
    ]
}

/// The write that tells [`State::last_backup_at`] of a scheduled backup.
pub fn scheduled_backup_record(at: Timestamp) -> RecordWrite {
    RecordWrite::new(
        Area::Backups,
        &SCHEDULED_BACKUP,
        Some(at.as_millis().to_le_bytes().to_vec()),
    )
}

impl AuditNote {
    /// Creates a note, truncating oversized fields of the event and a reason of more than 2,048 bytes.
    pub fn new(mut event: AuditEvent, reason: Option<&str>) -> AuditNote {
        event.truncate();
        AuditNote {
            event,
            reason: shorten(reason.unwrap_or_default(), MAX_REASON_BYTES),
        }
    }
}

impl AuditedChange {
    pub(crate) fn data_len(&self) -> usize {
        let records = self.records.iter().flat_map(|write| &write.data).map(Vec::len);
        let attributes = self.attributes.iter().map(AttributeWrite::data_len);
        self.writes
            .iter()
            .map(WriteOp::data_len)
            .chain(records)
            .chain(attributes)
            .sum()
    }
}

fn decode(record: RecordRef<'_>) -> Option<AuditEntry> {
    postcard::from_bytes(record.data).ok()
}

fn shorten(text: &str, max_bytes: usize) -> String {
    if text.len() <= max_bytes {
        return text.to_owned();
    }
    format!("{}…", text.split_at(text.floor_char_boundary(max_bytes)).0)
}

impl State {
    /// Changes and rejections, the newest one first.
    pub fn audit_log(&self) -> impl Iterator<Item = AuditEntry> + '_ {
        let mut areas = AREAS.map(|area| self.newest_records(&[area.id.name()]).peekable());
        let newest = std::iter::from_fn(move || {
            let heads = areas.iter_mut().filter_map(|area| Some((area.peek()?.created, area)));
            heads.max_by_key(|(created, _)| *created)?.1.next()
        });
        newest.filter_map(decode)
    }

    /// The first `limit` entries after the command `after`, the oldest one first.
    pub fn audit_log_after(&self, after: Zxid, limit: usize) -> Vec<AuditEntry> {
        let later = AREAS.iter().flat_map(|area| {
            let records = self.newest_records(&[area.id.name()]);
            records.take_while(|record| record.created > after)
        });
        let mut later: Vec<_> = later.collect();
        later.sort_by_key(|record| record.created);
        later.into_iter().filter_map(decode).take(limit).collect()
    }

    /// When a member last began to send a backup or wrote a scheduled one.
    pub fn last_backup_at(&self) -> Option<Timestamp> {
        let mut entries = self
            .newest_records(&[areas::ADMINISTRATION.id.name()])
            .filter_map(decode);
        let sent = entries
            .find(|entry| matches!(entry.note.event, AuditEvent::BackupStarted { .. }))
            .map(|entry| entry.at);
        let record = self.record(Area::Backups, &SCHEDULED_BACKUP);
        let scheduled = record.and_then(|record| record.data.try_into().ok());
        sent.max(scheduled.map(i64::from_le_bytes).map(Timestamp::from_millis))
    }

    /// The entry of a change.
    pub fn audit_entry(&self, zxid: Zxid) -> Option<AuditEntry> {
        decode(self.change_record(zxid)?)
    }

    /// The author and the description of a change.
    pub fn audit_header(&self, zxid: Zxid) -> Option<AuditHeader> {
        postcard::from_bytes(self.change_record(zxid)?.data).ok()
    }

    /// The command that wrote the newest entry of the audit log.
    pub fn last_audited(&self) -> Option<Zxid> {
        let newest = AREAS
            .iter()
            .filter_map(|area| self.newest_records(&[area.id.name()]).next());
        newest.map(|record| record.created).max()
    }

    fn change_record(&self, zxid: Zxid) -> Option<RecordRef<'_>> {
        [CHANGES, CLIENT_WRITES]
            .iter()
            .find_map(|area| self.record(area.id, &[&zxid.0.to_string()]))
    }

    pub(crate) fn apply_audited(
        &mut self,
        by: &Command,
        change: &AuditedChange,
        changes: &mut Vec<TreeChange>,
    ) -> Result<CommandEffect, RejectionReason> {
        let changed = |path| self.tree.find(path).map_or(Zxid(0), |slot| self.tree.node(slot).mzxid);
        if change
            .expected
            .iter()
            .any(|(path, expected)| changed(path) != *expected)
        {
            return Err(RejectionReason::BadVersion);
        }
        change
            .records
            .iter()
            .try_for_each(|write| self.check_record(write).map(drop))?;
        // A ZooKeeper client expects the new stat in its reply.
        if let ([write @ WriteOp::SetAcl { .. }], []) = (&change.writes[..], &change.records[..]) {
            return self.write(by, write, changes);
        }
        let mut rejections = self
            .multi(by, &change.writes, changes)
            .into_iter()
            .filter_map(Result::err);
        if let Some(rejection) = rejections.find(|rejection| *rejection != RejectionReason::RolledBack) {
            return Err(rejection);
        }
        for write in &change.records {
            self.write_record_or_drain(write, &change.drain_scope, changes)?;
        }
        for write in &change.attributes {
            self.write_attributes(write, changes);
        }
        Ok(CommandEffect::RecordWritten)
    }

    /// Whether a recent entry already records this import by the client of `command`.
    fn has_import_entry(&self, command: &Command, import: &AuditEvent) -> bool {
        let [user, _, address] = describe_client(&command.identities);
        let records = self.newest_records(&[areas::ADMINISTRATION.id.name()]);
        let entries = records.take(MAX_SEARCHED_ENTRIES).filter_map(decode);
        let mut recent = entries.take_while(|entry| self.at - entry.at < IMPORT_ENTRY_INTERVAL);
        recent.any(|entry| {
            let is_same_client = entry.user == user && entry.address == address;
            is_same_client && entry.note.event == *import
        })
    }

    /// Describes a command that wrote new versions of `configs`, or returns `None` if it needs no entry.
    fn note_for(&self, command: &Command, configs: &[Arc<str>], changes: &[TreeChange]) -> Option<AuditNote> {
        match &command.action {
            CommandAction::Audited(change) if change.note.is_some() => change.note.clone(),
            CommandAction::SetInstance(write) => write.note.clone(),
            CommandAction::ImportStats(import) => {
                let source = import.source.clone();
                let note = AuditNote::new(AuditEvent::StatsImported { source }, None);
                (!self.has_import_entry(command, &note.event)).then_some(note)
            }
            _ => {
                // This comes first, because the entry lists the configurations in any case.
                if let Some(event) = self.routing_event(changes) {
                    return Some(AuditNote::new(event, None));
                }
                let path = configs.first()?.to_string();
                let event = if self.stored_text(&path).is_empty() {
                    AuditEvent::ConfigNodeDeleted { path }
                } else {
                    AuditEvent::ConfigNodeWritten { path }
                };
                Some(AuditNote::new(event, None))
            }
        }
    }

    /// Writes the entry of a command that has succeeded, if it needs one.
    pub(crate) fn audit_command(&mut self, command: &Command, changes: &[TreeChange]) {
        // A multi can write the same large node many times. Only its last content becomes a version.
        let mut paths = BTreeSet::new();
        // Configs are written by audited changes. What Dubbo generates is written as a plain record, and needs no history.
        let is_versioned = !matches!(command.action, CommandAction::WriteRecord(_));
        let (canaries, texts): (Vec<_>, Vec<_>) = changes
            .iter()
            .filter(|_| is_versioned)
            .filter(|change| changes.len() == 1 || paths.insert(&change.path))
            .filter_map(|change| self.record_version(change))
            .partition(|path| is_canary(path));
        let Some(note) = self.note_for(command, &texts, changes) else {
            return;
        };
        let [user, protocol, address] = describe_client(&command.identities).map(str::to_owned);
        let is_from_operator = matches!(&*protocol, "" | "http")
            && matches!(
                command.action,
                CommandAction::Audited(_) | CommandAction::SetInstance(_)
            );
        let category = match note.event.category() {
            // A config version looks up its author among the entries of the `Change` category.
            AuditCategory::Mapping if !texts.is_empty() => AuditCategory::Change,
            category => category,
        };
        let area = area_of(category, is_from_operator);
        let of_config = texts.first().or(canaries.first()).map(|path| namespace_of_config(path));
        let namespace = of_config.or(note.event.namespace()).unwrap_or_default().to_owned();
        let entry = AuditEntry {
            zxid: self.zxid,
            at: self.at,
            user,
            namespace,
            protocol,
            address,
            session: command.issuer,
            note,
            configs: texts,
            canaries,
        };
        // Writing to memory cannot fail.
        self.append_audit_entry(area, &postcard::to_vec(&entry).unwrap_or_default());
    }
}
