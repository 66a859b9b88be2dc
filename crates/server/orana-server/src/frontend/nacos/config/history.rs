//! Earlier texts of configurations. Nacos keeps them for 30 days; this server also limits their number and
//! size, because they are a part of its memory.

use std::time::{Duration, SystemTime, UNIX_EPOCH};

use orana_member::MemberHandle;
use orana_state::{RefusalReason, Zxid};

use super::error::ConfigError;
use super::place::ConfigId;
use super::record::{self, HISTORY, HistoryRecord};
use super::service::{propose, write_record};

/// Time after which an entry is removed.
const RETENTION: Duration = Duration::from_secs(30 * 24 * 3600);
/// Maximum number of entries of one configuration.
const MAX_ENTRIES: usize = 100;
/// Maximum size of all entries of one configuration. The latest one stays in any case.
const MAX_BYTES: usize = 16 << 20;
/// Interval at which old entries are looked for.
const CLEAN_INTERVAL: Duration = Duration::from_secs(3600);

/// The history of all configurations.
pub(crate) struct ConfigHistory {
    member: MemberHandle,
}

/// One entry with its number.
#[derive(Clone, Debug, PartialEq)]
pub(crate) struct HistoryEntry {
    pub(crate) number: i64,
    pub(crate) record: HistoryRecord,
}

/// An entry, as far as it matters for its removal.
struct EntrySize {
    name: String,
    bytes: usize,
    written_at: i64,
}

impl ConfigHistory {
    pub(super) fn new(member: MemberHandle) -> ConfigHistory {
        ConfigHistory { member }
    }

    /// Adds an entry. `number` is the command that has changed the configuration.
    pub(super) async fn add(&self, id: &ConfigId, number: Zxid, record: HistoryRecord) -> Result<(), ConfigError> {
        let mut names = record::names(HISTORY, id);
        names.push(entry_name(number).into());
        let record = HistoryRecord {
            created_at: now(),
            ..record
        };
        propose(&self.member, write_record(names, Some(record::encode(&record)), None)).await??;
        self.clean(id).await
    }

    /// The entries of a configuration, the latest first.
    pub(crate) fn entries(&self, id: &ConfigId) -> Vec<HistoryEntry> {
        let names = [HISTORY, &*id.namespace, &*id.group, &*id.data_id];
        let entries: Vec<(String, Vec<u8>)> = self.member.read(|state| {
            let records = state.records(&names);
            records
                .map(|record| (record.name.to_owned(), record.data.to_vec()))
                .collect()
        });
        let entries = entries.into_iter().filter_map(|(name, data)| {
            Some(HistoryEntry {
                number: name.parse().ok()?,
                record: record::decode(&data)?,
            })
        });
        let oldest = now().saturating_sub(millis(RETENTION));
        let mut entries: Vec<HistoryEntry> = entries.filter(|entry| entry.record.created_at >= oldest).collect();
        entries.sort_by_key(|entry| std::cmp::Reverse(entry.number));
        entries
    }

    /// Removes the entries of a configuration that are too old or too many.
    async fn clean(&self, id: &ConfigId) -> Result<(), ConfigError> {
        let names = [HISTORY, &*id.namespace, &*id.group, &*id.data_id];
        let entries = self.member.read(|state| {
            let records = state.records(&names);
            let sizes = records.map(|record| EntrySize {
                name: record.name.to_owned(),
                bytes: record.data.len(),
                written_at: record.changed_at,
            });
            sizes.collect::<Vec<_>>()
        });
        for name in superfluous(entries, now()) {
            let mut names = record::names(HISTORY, id);
            names.push(name.into());
            match propose(&self.member, write_record(names, None, None)).await? {
                // Another member has removed it.
                Ok(_) | Err(RefusalReason::NoNode) => {}
                Err(refusal) => return Err(refusal.into()),
            }
        }
        Ok(())
    }

    /// The configurations with a history.
    fn all_ids(&self) -> Vec<ConfigId> {
        let state = self.member.clone_state();
        let mut ids = Vec::new();
        for namespace in state.record_names(&[HISTORY]) {
            for group in state.record_names(&[HISTORY, namespace]) {
                for data_id in state.record_names(&[HISTORY, namespace, group]) {
                    ids.extend(ConfigId::new(namespace, group, data_id));
                }
            }
        }
        ids
    }

    /// Removes old entries of configurations that do not change any more.
    pub(super) async fn clean_regularly(&self) {
        loop {
            tokio::time::sleep(CLEAN_INTERVAL).await;
            if self.member.status().leading_for.is_none() {
                continue;
            }
            for id in self.all_ids() {
                if let Err(error) = self.clean(&id).await {
                    tracing::warn!(%error, "cannot remove the old history of configurations; trying again later");
                    break;
                }
            }
        }
    }
}

/// Has the same length for all numbers, so that names are in the order of the changes.
fn entry_name(number: Zxid) -> String {
    format!("{:019}", number.0)
}

fn now() -> i64 {
    SystemTime::now().duration_since(UNIX_EPOCH).map_or(0, millis)
}

fn millis(time: Duration) -> i64 {
    i64::try_from(time.as_millis()).unwrap_or(i64::MAX)
}

/// The names of the entries to remove.
fn superfluous(mut entries: Vec<EntrySize>, now: i64) -> Vec<String> {
    entries.sort_by(|one, other| other.name.cmp(&one.name));
    let oldest = now.saturating_sub(millis(RETENTION));
    let mut bytes = 0;
    let numbered = entries.into_iter().enumerate();
    let removed = numbered.filter(|(position, entry)| {
        bytes += entry.bytes;
        let is_excess = *position >= MAX_ENTRIES || bytes > MAX_BYTES;
        entry.written_at < oldest || (*position > 0 && is_excess)
    });
    removed.map(|(_, entry)| entry.name).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn entry(number: i64, bytes: usize, written_at: i64) -> EntrySize {
        EntrySize {
            name: entry_name(Zxid(number)),
            bytes,
            written_at,
        }
    }

    #[test]
    fn old_and_superfluous_entries_are_removed() {
        let now = 10 * millis(RETENTION);
        let names =
            |numbers: &[i64]| -> Vec<String> { numbers.iter().map(|number| entry_name(Zxid(*number))).collect() };
        let old = vec![entry(9, 1, now), entry(10, 1, now), entry(1, 1, 0)];
        assert_eq!(superfluous(old, now), names(&[1]));
        let large = vec![entry(1, MAX_BYTES, now), entry(2, MAX_BYTES + 1, now)];
        assert_eq!(superfluous(large, now), names(&[1]), "the latest one stays");
        let many = (0..=100).map(|number| entry(number, 1, now)).collect();
        assert_eq!(superfluous(many, now), names(&[0]));
    }
}
