//! The files of the event log.
//!
//! Each member writes the changes that it applies into numbered files, and deletes the oldest file at the
//! limit. A share of each account's entries then moves to the reserve file. The files are not flushed,
//! because the other members have the same entries.

use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};
use std::fs::{self, File, OpenOptions};
use std::io::{self, Write};
use std::ops::{ControlFlow, Range};
use std::os::unix::fs::FileExt;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::{Duration, Instant};

use orana_access::AccessScopes;
use orana_api::timeline::MemberEventKind;
use orana_catalog::ServiceId;
use orana_core::registry::tree;
use orana_core::{LogThrottle, NamespaceId, Revision, ServiceKey, Timestamp, percent};
use orana_member::panic_policy::Mutex;
use orana_state::audit::describe_client;
use orana_state::{
    AccountId, Address, ChangeOrigin, InstanceChange, InstanceEvent, InstanceObserver, ServiceDirectory, ServiceVariant,
};
use serde::{Deserialize, Serialize};

use super::blocks::{EventBlock, Subject, subject_hash};
use super::record::{DeliveryRecord, LogRecord, decode_records};
use super::retention::compact;
use crate::fair_share::{Charge, QueueShares, truncate_fairly};
use crate::search_words::SearchWords;

const FILES: usize = 32;
/// The number of the file with what remains of the deleted ones. A search reads it last.
const RESERVE: u64 = 0;
/// The reserve is as large as this many files.
const RESERVE_FILES: usize = 2;
const FLUSH_BYTES: usize = 256 << 10;
const FLUSH_INTERVAL: Duration = Duration::from_millis(250);
/// Further entries of an account are dropped while the disk hangs. All accounts together get twice as much.
const MAX_PENDING_BYTES: usize = 16 << 20;
const MAX_DRAINED_INSTANCES: usize = 2_000;

/// Stands for the revision of a provisional change, which belongs to no log.
const NO_REVISION: Revision = Revision::ZERO;

/// One entry. Stored by position. `T` is `&str` in files and `String` between members.
#[derive(Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct StoredEvent<T> {
    /// The command that caused the event; 0 for a provisional change.
    pub revision: Revision,
    /// When it happened.
    pub at: Timestamp,
    /// What happened.
    pub event: InstanceEvent,
    /// The namespace of the instance's directory.
    pub namespace: T,
    /// The path of that directory.
    pub directory: T,
    /// The Dubbo version, as in [`ServiceVariant`].
    pub version: T,
    /// The Dubbo group, likewise.
    pub group: T,
    /// The host of the instance.
    pub host: T,
    /// Its port.
    pub port: u16,
    /// User, protocol adapter and address.
    pub client: [T; 3],
    /// Whether the change came from the log, a member without quorum, or another site.
    pub origin: ChangeOrigin,
    /// Who pays for the entry.
    pub account: Option<AccountId>,
    /// The name, the workload and the node of the instance's Kubernetes pod.
    pub pod: Option<[T; 3]>,
}

/// Selects the newest entries.
#[derive(Default, Serialize, Deserialize)]
pub struct EventQuery {
    /// Addresses, hosts, or names of services. Empty for all.
    pub subjects: Vec<String>,
    /// Words that must all occur in the address, the ID of the service, the user, or the pod.
    pub words: String,
    /// `None` for all.
    pub namespace: Option<NamespaceId>,
    /// Empty for all.
    pub events: Vec<InstanceEvent>,
    /// The earliest time.
    pub from: Option<Timestamp>,
    /// The latest time.
    pub to: Option<Timestamp>,
    /// The maximum number of entries.
    pub limit: usize,
    /// For one account in one namespace, so that it cannot displace the entries of others. They then also share `limit`.
    pub limit_of_a_share: Option<usize>,
    /// Limits the search to the newest files.
    pub max_files: Option<usize>,
    /// One of these must permit reading an entry, so that other teams' entries do not use up the limit. Empty for all.
    pub scopes: Vec<AccessScopes>,
}

/// The event log of this member.
pub struct EventLog {
    directory: PathBuf,
    max_bytes: usize,
    pending: Mutex<PendingEntries>,
    writer: Mutex<EventWriter>,
    /// By the number of the file. A search adds the blocks that it finds missing.
    blocks: Mutex<BTreeMap<u64, Vec<Arc<EventBlock>>>>,
}

/// The entries that are not written yet.
#[derive(Default)]
struct PendingEntries {
    encoded: Vec<u8>,
    shares: QueueShares,
    /// The time of the first one.
    since: Timestamp,
}

#[derive(Default)]
struct EventWriter {
    /// The file and its size. Each start and each failure begins a new one, so nothing follows a torn entry.
    file: Option<(PathBuf, usize)>,
    warnings: LogThrottle,
}

impl InstanceObserver for EventLog {
    fn instance_changed(&self, change: &InstanceChange<'_>) {
        if change.is_superseded {
            return;
        }
        let (revision, client) = match change.origin {
            ChangeOrigin::Log => (change.zxid, describe_client(change.identities)),
            ChangeOrigin::Provisional => (NO_REVISION, describe_client(change.identities)),
            ChangeOrigin::OtherSite => (change.zxid, [""; 3]),
        };
        let entry = StoredEvent {
            revision,
            at: change.at,
            event: change.event,
            namespace: change.namespace,
            directory: change.directory,
            version: change.variant.version,
            group: change.variant.group,
            host: &*change.address.host,
            port: change.address.port,
            client,
            origin: change.origin,
            account: change.account,
            pod: change.pod.map(|pod| [&*pod.name, &pod.workload, &pod.node]),
        };
        self.append(&LogRecord::Instance(entry));
    }
}

impl EventLog {
    /// A log in `directory` that stays below `max_bytes`.
    pub(crate) fn new(directory: PathBuf, max_bytes: usize) -> EventLog {
        EventLog {
            directory,
            max_bytes,
            pending: Mutex::default(),
            writer: Mutex::default(),
            blocks: Mutex::default(),
        }
    }

    /// Queues a record for the next write.
    pub(super) fn append(&self, record: &LogRecord<&str>) {
        let account = record.charge().account;
        let mut pending = self.pending.lock();
        if pending.encoded.is_empty() {
            pending.since = record.at();
        }
        // The next start tells a crash from a shutdown by the member's own events, so those are never dropped.
        let is_own = matches!(record, LogRecord::Member { .. });
        if is_own
            || pending
                .shares
                .has_room(account, 2 * MAX_PENDING_BYTES.min(self.max_bytes))
        {
            let start = pending.encoded.len();
            // Writing to memory cannot fail.
            let _ = postcard::to_extend(record, &mut pending.encoded);
            let size = pending.encoded.len() - start;
            pending.shares.add(account, size);
        }
    }

    /// Whether enough entries have waited long enough for a write.
    pub(crate) fn is_due(&self, now: Timestamp) -> bool {
        let pending = self.pending.lock();
        let is_old = now.abs_diff(pending.since) > FLUSH_INTERVAL;
        pending.encoded.len() > FLUSH_BYTES || (!pending.encoded.is_empty() && is_old)
    }

    /// Writes the pending entries. Blocks.
    pub(crate) fn flush(&self) {
        let mut writer = self.writer.lock();
        let bytes = std::mem::take(&mut *self.pending.lock()).encoded;
        if !bytes.is_empty()
            && let Err(error) = self.write(&mut writer, &bytes)
            && writer.warnings.admit((), Instant::now()).is_some()
        {
            tracing::warn!(
                %error,
                directory = %self.directory.display(),
                "cannot write the event log; its latest entries are lost"
            );
        }
    }

    fn write(&self, writer: &mut EventWriter, bytes: &[u8]) -> io::Result<()> {
        let (path, size) = match writer.file.take().filter(|(_, size)| *size < self.max_bytes / FILES) {
            Some(file) => file,
            None => (self.next_file()?, 0),
        };
        OpenOptions::new()
            .append(true)
            .create(true)
            .open(&path)?
            .write_all(bytes)?;
        writer.file = Some((path, size + bytes.len()));
        Ok(())
    }

    fn next_file(&self) -> io::Result<PathBuf> {
        if !self.directory.exists() {
            fs::create_dir(&self.directory)?;
        }
        let files = numbered_files(&self.directory);
        let mut total = self.max_bytes / FILES * (1 + RESERVE_FILES);
        let mut dropped = Vec::new();
        for (_, path) in files.iter().filter(|(number, _)| *number != RESERVE) {
            total += fs::metadata(path)?.len() as usize;
            if total > self.max_bytes {
                dropped.push(path);
            }
        }
        for path in dropped.into_iter().rev() {
            // A full disk must not keep the file from being deleted.
            let reserved = self.add_to_reserve(path);
            fs::remove_file(path)?;
            reserved?;
        }
        Ok(self
            .directory
            .join(files.first().map_or(1, |(newest, _)| newest + 1).to_string()))
    }

    fn add_to_reserve(&self, dropped: &Path) -> io::Result<()> {
        let reserve = self.directory.join(RESERVE.to_string());
        let files = [fs::read(&reserve).unwrap_or_default(), fs::read(dropped)?];
        let replacement = reserve.with_extension("new");
        fs::write(&replacement, compact(&files, self.max_bytes / FILES * RESERVE_FILES))?;
        self.blocks.lock().remove(&RESERVE);
        fs::rename(replacement, reserve)
    }

    /// The newest matching entries of this member. Blocks.
    pub(crate) fn search(&self, query: &EventQuery) -> Vec<StoredEvent<String>> {
        let subjects: Vec<_> = query
            .subjects
            .iter()
            .map(|text| (Address::parse(text), [text.into(), percent::encode(text)]))
            .collect();
        let words = SearchWords::new(Some(&query.words));
        let matches = |entry: &StoredEvent<&str>| {
            let has_subject = || {
                let address = entry.address();
                let name = entry.service_name();
                subjects
                    .iter()
                    .any(|(wanted, names)| wanted.covers(&address) || names.iter().any(|wanted| wanted == name))
            };
            let permits = |scopes: &AccessScopes| scopes.permit_reading(entry.namespace, entry.directory);
            query.from <= Some(entry.at)
                && query.to.is_none_or(|to| entry.at <= to)
                && query
                    .namespace
                    .as_ref()
                    .is_none_or(|namespace| *namespace == entry.client_namespace())
                && (query.events.is_empty() || query.events.contains(&entry.event))
                && (subjects.is_empty() || has_subject())
                && (query.scopes.is_empty() || query.scopes.iter().any(permits))
                && (words.is_empty() || words.occur_in(&entry.search_text()))
        };
        let mut hashes = Vec::new();
        for (address, names) in &subjects {
            hashes.push(subject_hash(Subject::Name(&address.host)));
            hashes.extend(names.iter().map(|name| subject_hash(Subject::Name(name))));
        }

        let mut found = Vec::new();
        let mut counts: BTreeMap<_, usize> = BTreeMap::new();
        let mut has_room = |entry: &&StoredEvent<&str>| {
            query.limit_of_a_share.is_none_or(|limit| {
                let count = counts
                    .entry((entry.account, entry.client_namespace().to_owned()))
                    .or_default();
                *count += 1;
                *count <= limit
            })
        };
        let is_candidate = |block: &EventBlock| block.may_have(&query.events, &hashes);
        self.scan(query.max_files, query.from, is_candidate, |records| {
            let entries = records.into_iter().filter_map(|record| match record {
                LogRecord::Instance(entry) => Some(entry),
                _ => None,
            });
            let matching: Vec<_> = entries.filter(matches).collect();
            let newest = matching.iter().filter(&mut has_room).take(query.limit);
            found.extend(newest.map(StoredEvent::to_owned));
            if query.limit_of_a_share.is_none() && found.len() >= query.limit {
                found.truncate(query.limit);
                return ControlFlow::Break(());
            }
            if found.len() / 2 > query.limit {
                truncate_fairly(&mut found, query.limit, StoredEvent::charge);
            }
            ControlFlow::Continue(())
        });
        truncate_fairly(&mut found, query.limit, StoredEvent::charge);
        found
    }

    /// Up to `limit` events of this member itself, the newest one first. Blocks.
    pub(super) fn member_events(&self, limit: usize) -> Vec<(Timestamp, MemberEventKind)> {
        let hashes = [subject_hash(Subject::Member)];
        let mut found = Vec::new();
        self.scan(
            None,
            None,
            |block| block.may_have(&[], &hashes),
            |records| {
                found.extend(records.into_iter().filter_map(|record| match record {
                    LogRecord::Member { at, kind } => Some((at, kind)),
                    _ => None,
                }));
                if found.len() < limit {
                    ControlFlow::Continue(())
                } else {
                    ControlFlow::Break(())
                }
            },
        );
        found.truncate(limit);
        found
    }

    /// The deliveries of the changes with these revisions, none of which is older than `from`. Blocks.
    pub(super) fn deliveries(&self, revisions: &BTreeSet<Revision>, from: Timestamp) -> Vec<DeliveryRecord> {
        let hashes = Vec::from_iter(
            revisions
                .iter()
                .map(|revision| subject_hash(Subject::Delivery(*revision))),
        );
        let is_candidate = |block: &EventBlock| !hashes.is_empty() && block.may_have(&[], &hashes);
        let mut found = Vec::new();
        self.scan(None, Some(from), is_candidate, |records| {
            found.extend(records.into_iter().filter_map(|record| match record {
                LogRecord::Delivery(record) if revisions.contains(&record.revision) => Some(record),
                _ => None,
            }));
            ControlFlow::Continue(())
        });
        found
    }

    /// Passes the records of each candidate block to `visit`, all in the order from newest to oldest. It stops after
    /// `max_files` files, or after the file that reaches back to `from`.
    fn scan(
        &self,
        max_files: Option<usize>,
        from: Option<Timestamp>,
        is_candidate: impl Fn(&EventBlock) -> bool,
        mut visit: impl FnMut(Vec<LogRecord<&str>>) -> ControlFlow<()>,
    ) {
        self.flush();
        let files = numbered_files(&self.directory);
        let exists = |number: &u64| files.iter().any(|(other, _)| other == number);
        self.blocks.lock().retain(|number, _| exists(number));
        for (number, path) in files.iter().take(max_files.unwrap_or(files.len())) {
            // The reserve must not be replaced until its blocks are known.
            let writer = (*number == RESERVE).then(|| self.writer.lock());
            // The writer may have deleted the file in the meantime.
            let Ok(file) = File::open(path) else {
                continue;
            };
            let blocks = self.blocks_of(*number, &file);
            drop(writer);
            for block in blocks.iter().rev().filter(|block| is_candidate(block)) {
                let bytes = read_range(&file, &block.bytes);
                let mut records = Vec::from_iter(decode_records(&bytes).map(|(record, _)| record));
                records.reverse();
                if visit(records).is_break() {
                    return;
                }
            }
            if blocks.first().is_some_and(|first| Some(first.starts_at) < from) {
                return;
            }
        }
    }

    /// The namespaces in which the latest drain of an address up to `revision` took out instances.
    pub(crate) fn drained_namespaces(&self, address: &str, revision: Revision) -> BTreeSet<NamespaceId> {
        let mut drained = self.search(&EventQuery {
            subjects: vec![address.to_owned()],
            events: vec![InstanceEvent::Drained],
            limit: MAX_DRAINED_INSTANCES,
            ..EventQuery::default()
        });
        drained.retain(|entry| entry.revision <= revision);
        let latest = drained.iter().map(|entry| entry.revision).max();
        let of_latest = drained.iter().filter(|entry| Some(entry.revision) == latest);
        of_latest
            .map(|entry| NamespaceId::from_stored(entry.client_namespace()))
            .collect()
    }

    /// The blocks of a file, including what was appended since the previous search.
    fn blocks_of(&self, number: u64, file: &File) -> Vec<Arc<EventBlock>> {
        let length = file.metadata().map_or(0, |metadata| metadata.len() as usize);
        let mut blocks = self.blocks.lock().get(&number).cloned().unwrap_or_default();
        if blocks.last().is_some_and(|last| last.bytes.end == length) {
            return blocks;
        }
        // The last block may have room for the new entries.
        let start = blocks.pop().map_or(0, |last| last.bytes.start);
        let added = EventBlock::split(&read_range(file, &(start..length)), start);
        blocks.extend(added.into_iter().map(Arc::new));
        self.blocks.lock().insert(number, blocks.clone());
        blocks
    }
}

/// Empty if the file cannot be read.
fn read_range(file: &File, range: &Range<usize>) -> Vec<u8> {
    let mut bytes = vec![0; range.len()];
    match file.read_exact_at(&mut bytes, range.start as u64) {
        Ok(()) => bytes,
        Err(_) => Vec::new(),
    }
}

/// The files whose names are numbers, the highest one first.
pub fn numbered_files(directory: &Path) -> Vec<(u64, PathBuf)> {
    let entries = fs::read_dir(directory).into_iter().flatten().flatten();
    let mut files: Vec<_> = entries
        .filter_map(|entry| Some((entry.file_name().to_str()?.parse().ok()?, entry.path())))
        .collect();
    files.sort_unstable_by_key(|(number, _)| Reverse(*number));
    files
}

/// The service of an instance in this directory.
pub fn service_id(namespace: &str, directory: &str, variant: ServiceVariant<'_>) -> ServiceId {
    let key = tree::category_of_directory(directory).map(|_| {
        let interface = directory.rsplit('/').nth(1).unwrap_or_default();
        let [interface, group, version] =
            [interface, variant.group, variant.version].map(|part| percent::decode(part).unwrap_or(part.into()));
        ServiceKey::new(&interface, Some(&group), Some(&version))
    });
    ServiceId::of_directory(&ServiceDirectory::from_stored(namespace, directory), key.as_ref())
}

impl<T: AsRef<str>> StoredEvent<T> {
    /// The address of the instance.
    pub fn address(&self) -> Address<'_> {
        let host: &str = self.host.as_ref();
        Address::new(host, self.port)
    }

    fn to_owned(&self) -> StoredEvent<String> {
        let own = |text: &T| text.as_ref().to_owned();
        let StoredEvent {
            revision,
            at,
            event,
            port,
            ..
        } = *self;
        StoredEvent {
            revision,
            at,
            event,
            port,
            namespace: own(&self.namespace),
            directory: own(&self.directory),
            version: own(&self.version),
            group: own(&self.group),
            host: own(&self.host),
            client: self.client.each_ref().map(own),
            origin: self.origin,
            account: self.account,
            pod: self.pod.as_ref().map(|names| names.each_ref().map(own)),
        }
    }

    /// The entry's cost in a limit that accounts share.
    pub fn charge(&self) -> Charge<'_> {
        Charge::one(self.account, self.client_namespace())
    }

    /// The namespace in the words of clients.
    pub fn client_namespace(&self) -> &str {
        NamespaceId::owner_of(self.namespace.as_ref())
    }

    /// The encoded interface, or the application.
    pub fn service_name(&self) -> &str {
        let directory = self.directory.as_ref();
        let has_category = tree::category_of_directory(directory).is_some();
        directory.rsplit('/').nth(usize::from(has_category)).unwrap_or_default()
    }

    /// The service of the instance.
    pub fn service_id(&self) -> ServiceId {
        let variant = ServiceVariant {
            version: self.version.as_ref(),
            group: self.group.as_ref(),
        };
        service_id(self.namespace.as_ref(), self.directory.as_ref(), variant)
    }

    /// The author of a drain may be hidden from the caller, who must not be able to guess it.
    fn search_text(&self) -> String {
        let is_drain = matches!(self.event, InstanceEvent::Drained | InstanceEvent::Restored);
        let user = if is_drain { "" } else { self.client[0].as_ref() };
        let [pod, workload, node] = self
            .pod
            .as_ref()
            .map_or([""; 3], |names| names.each_ref().map(T::as_ref));
        format!(
            "{} {} {user} {pod} {workload} {node}",
            self.address(),
            self.service_id()
        )
    }

    /// Whether the instance is a registered consumer.
    pub fn is_consumer(&self) -> bool {
        !orana_state::drain::applies_to(self.directory.as_ref())
    }

    /// A copy from another site enters and leaves the lists although its process neither starts nor ends.
    pub fn is_local_provider(&self) -> bool {
        !self.is_consumer() && self.origin != ChangeOrigin::OtherSite
    }
}

#[cfg(test)]
mod tests {
    use orana_core::Revision;
    use orana_state::State;

    use super::*;

    #[test]
    fn an_entry_keeps_its_origin_and_the_zxid_of_a_fork_is_no_revision() {
        let directory = tempfile::tempdir().unwrap();
        let open = || EventLog::new(directory.path().join("events"), 32_000);
        let event_log = open();
        let changes = [
            (ChangeOrigin::Log, Revision(7)),
            (ChangeOrigin::Provisional, State::new_fork_zxid(1)),
            (ChangeOrigin::OtherSite, Revision(8)),
        ];
        for (origin, zxid) in changes {
            event_log.instance_changed(&InstanceChange {
                pod: None,
                zxid,
                at: Timestamp::from_millis(1),
                namespace: "public",
                directory: "/services/shop",
                address: Address::parse("h:1"),
                variant: ServiceVariant::default(),
                event: InstanceEvent::Registered,
                origin,
                is_superseded: false,
                identities: &[],
                account: None,
            });
        }
        event_log.flush();
        let query = EventQuery {
            limit: 9,
            ..EventQuery::default()
        };
        let entries = open().search(&query);
        let found = entries
            .iter()
            .map(|entry| (entry.origin, entry.revision.0, entry.is_local_provider()));
        let expected = [
            (ChangeOrigin::OtherSite, 8, false),
            (ChangeOrigin::Provisional, 0, true),
            (ChangeOrigin::Log, 7, true),
        ];
        assert_eq!(Vec::from_iter(found), expected);
    }

    #[test]
    fn a_search_finds_a_rare_subject_in_any_block_of_a_growing_file() {
        let directory = tempfile::tempdir().unwrap();
        let event_log = EventLog::new(directory.path().join("events"), 32 << 20);
        let query = EventQuery {
            subjects: vec!["rare".into()],
            limit: 100,
            ..EventQuery::default()
        };
        let mut expected = Vec::new();
        for port in 1..=3_000 {
            let is_rare = port % 700 == 0;
            event_log.instance_changed(&InstanceChange {
                pod: None,
                zxid: Revision(port.into()),
                at: Timestamp::from_millis(port.into()),
                namespace: "public",
                directory: if is_rare { "/services/rare" } else { "/services/shop" },
                address: Address::new("h", port),
                variant: ServiceVariant::default(),
                event: InstanceEvent::Registered,
                origin: ChangeOrigin::Log,
                is_superseded: false,
                identities: &[],
                account: None,
            });
            if is_rare {
                expected.insert(0, port);
                let found = event_log.search(&query);
                assert_eq!(Vec::from_iter(found.iter().map(|entry| entry.port)), expected);
            }
        }
        assert!(event_log.blocks.lock()[&1].len() > 4);
    }

    #[test]
    fn a_flood_of_another_account_or_namespace_does_not_displace_a_crash() {
        for (flooder, namespaces, of_ann) in [
            ("ann", 1, "prod"),
            ("ann", 10, "prod"),
            ("eve", 2_000, "prod"),
            ("eve", 1, "dev0"),
        ] {
            let directory = tempfile::tempdir().unwrap();
            let event_log = EventLog::new(directory.path().join("events"), 32_000);
            let add = |namespace: &str, user: &str, event| {
                let entry = StoredEvent {
                    pod: None,
                    revision: Revision(1),
                    at: Timestamp::UNIX_EPOCH,
                    event,
                    namespace,
                    directory: "/services/shop",
                    version: "",
                    group: "",
                    host: "h",
                    port: 1,
                    client: [""; 3],
                    account: Some(AccountId::new(user)),
                    origin: ChangeOrigin::Log,
                };
                postcard::to_extend(&LogRecord::Instance(entry), &mut event_log.pending.lock().encoded).unwrap();
                event_log.flush();
            };
            let query = EventQuery {
                limit: 2 * (namespaces + 1),
                limit_of_a_share: Some(4),
                ..EventQuery::default()
            };
            add(of_ann, "ann", InstanceEvent::Registered);
            add(of_ann, "ann", InstanceEvent::Expired);
            for number in 1..=2_000 {
                add(&format!("dev{}", number % namespaces), flooder, InstanceEvent::Closed);
                if number % 500 == 0 {
                    let found = event_log.search(&query);
                    let quiet = found.iter().filter(|entry| entry.event != InstanceEvent::Closed);
                    let events = Vec::from_iter(quiet.map(|entry| entry.event));
                    assert_eq!(
                        events,
                        [InstanceEvent::Expired, InstanceEvent::Registered],
                        "{namespaces}"
                    );
                    assert!(found.len() <= query.limit);
                }
            }
        }
    }

    #[test]
    fn a_flood_of_deliveries_displaces_neither_those_of_another_account_nor_the_events_of_the_member() {
        let directory = tempfile::tempdir().unwrap();
        let event_log = EventLog::new(directory.path().join("events"), 32_000);
        let at = Timestamp::UNIX_EPOCH;
        let kind = MemberEventKind::Elected;
        event_log.append(&LogRecord::Member { at, kind });
        for revision in 1..=5_000 {
            event_log.append(&LogRecord::Delivery(DeliveryRecord {
                revision: Revision(revision),
                at,
                namespace: NamespaceId::public(),
                path: "/services/shop".to_owned(),
                service_id: None,
                config: None,
                delivery: Default::default(),
                account: Some(AccountId::new(if revision == 1 { "ann" } else { "eve" })),
            }));
            event_log.flush();
        }
        let found = event_log.deliveries(&BTreeSet::from([1, 2, 5_000].map(Revision)), at);
        assert_eq!(Vec::from_iter(found.iter().map(|record| record.revision.0)), [5_000, 1]);
        assert_eq!(event_log.member_events(9), [(at, kind)]);
    }

    #[test]
    fn the_oldest_entries_give_way_and_the_others_survive_a_restart() {
        let directory = tempfile::tempdir().unwrap();
        let open = || EventLog::new(directory.path().join("events"), 32_000);
        let event_log = open();
        for number in 1..=5_000 {
            let address = Address::new("h", number);
            let (zxid, event) = (Revision(number.into()), InstanceEvent::Expired);
            event_log.instance_changed(&InstanceChange {
                pod: None,
                zxid,
                at: Timestamp::from_millis(number.into()),
                namespace: "public",
                directory: "/services/shop",
                address,
                variant: ServiceVariant::default(),
                event,
                origin: Default::default(),
                is_superseded: false,
                identities: &[],
                account: None,
            });
            event_log.flush();
        }
        let size: u64 = numbered_files(&event_log.directory)
            .iter()
            .map(|(_, path)| path.metadata().unwrap().len())
            .sum();
        assert!((28_000..=32_100).contains(&size), "{size}");
        let ports = |subject: &str| -> Vec<u16> {
            let query = EventQuery {
                subjects: vec![subject.into()],
                limit: 2,
                ..EventQuery::default()
            };
            open().search(&query).iter().map(|entry| entry.port).collect()
        };
        assert_eq!(
            [ports("shop"), ports("h:4500"), ports("h:1")],
            [vec![5_000, 4_999], vec![4_500], vec![]]
        );
    }
}
