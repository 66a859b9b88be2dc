//! Keeps the reports that this member has received, within 64 MiB: minutes for two hours and ten minutes for
//! two days in memory, and hours for 30 days on disk. Statistics never enter the log.

use std::collections::BTreeMap;
use std::fs;
use std::path::{Path, PathBuf};
use std::time::Duration;

use orana_core::{ServiceUrl, Timestamp};
use orana_kernel::events::numbered_files;
use orana_member::panic_policy::Mutex;
use orana_member::wall_time;
use orana_state::Address;
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};

use super::query::{CallTotals, GroupBy, SeriesPoint, SeriesQuery, minute_of};

/// Minutes per cell, and number of cells.
const TIERS: [(u32, u32); 2] = [(1, 125), (10, 288)];
/// A full series takes 16.5 KB and its key.
const MAX_SERIES: usize = 3_800;
/// Above this number, new series count as `others` of their service.
const MAX_NAMED_SERIES: usize = 3_400;
const OTHERS: &str = "others";
const MAX_NAME_BYTES: usize = 200;
const RETAINED_HOURS: u32 = 30 * 24;
const RECENT_FILE: &str = "recent";
/// Begins each file. A file in another format is ignored.
const FORMAT: &[u8] = b"orana-series-2";

/// The minutes per cell of data with this age in minutes.
pub(super) fn resolution(age: u32) -> u32 {
    TIERS
        .iter()
        .find(|(step, cells)| age < step * cells)
        .map_or(60, |(step, _)| *step)
}

/// Each report is counted twice: by service and method, and by the address of the provider.
#[derive(Clone, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
struct SeriesKey {
    is_consumer: bool,
    application: String,
    service: String,
    method: String,
    host: String,
    /// Empty if it is not known.
    namespace: String,
}

/// For each tier, the first minute and the totals of the cells with calls, sorted.
#[derive(Default, Serialize, Deserialize)]
struct SeriesCells([Vec<(u32, CallTotals)>; 2]);

pub(crate) struct SeriesStore {
    directory: PathBuf,
    series: Mutex<BTreeMap<SeriesKey, SeriesCells>>,
}

/// The series in a file; none if it is missing or corrupted.
fn read_file<T: DeserializeOwned>(path: &Path) -> Vec<(SeriesKey, T)> {
    let bytes = fs::read(path).unwrap_or_default();
    let rows = bytes.strip_prefix(FORMAT);
    rows.and_then(|rows| postcard::from_bytes(rows).ok())
        .unwrap_or_default()
}

impl SeriesKey {
    /// The key itself, or a coarser one if there is no room for it.
    fn with_room(self, series: &BTreeMap<SeriesKey, SeriesCells>, max_named: usize) -> SeriesKey {
        let hide = |name: &str| if name.is_empty() { "" } else { OTHERS }.to_owned();
        if series.len() < max_named || series.contains_key(&self) {
            return self;
        }
        let of_service = SeriesKey {
            application: OTHERS.into(),
            method: hide(&self.method),
            host: hide(&self.host),
            ..self
        };
        if series.len() < MAX_SERIES || series.contains_key(&of_service) {
            of_service
        } else {
            SeriesKey {
                service: hide(&of_service.service),
                namespace: String::new(),
                ..of_service
            }
        }
    }

    fn matches(&self, query: &SeriesQuery) -> bool {
        let filters = [
            (&query.service, &self.service),
            (&query.method, &self.method),
            (&query.application, &self.application),
        ];
        query.is_consumer == Some(self.is_consumer)
            && (query.by == GroupBy::Host || query.host.is_some()) == self.service.is_empty()
            && query.namespace.as_ref().is_none_or(|wanted| *wanted == self.namespace)
            && filters
                .iter()
                .all(|(wanted, own)| wanted.as_ref().is_none_or(|wanted| wanted == *own))
            && query
                .host
                .as_ref()
                .is_none_or(|host| Address::parse(host).covers(&Address::parse(&self.host)))
    }
}

impl SeriesCells {
    fn add(&mut self, tier: usize, minute: u32, totals: &CallTotals) {
        let (cells, start) = (&mut self.0[tier], minute - minute % TIERS[tier].0);
        match cells.binary_search_by_key(&start, |(start, _)| *start) {
            Ok(found) => cells[found].1.add(totals),
            Err(position) => {
                cells.reserve_exact(1);
                cells.insert(position, (start, *totals));
            }
        }
    }

    fn sum(&self, minutes: std::ops::Range<u32>) -> CallTotals {
        let mut sum = CallTotals::default();
        self.0[1]
            .iter()
            .filter(|(start, _)| minutes.contains(start))
            .for_each(|(_, totals)| sum.add(totals));
        sum
    }
}

impl SeriesStore {
    pub(crate) fn open(directory: PathBuf) -> SeriesStore {
        let saved = read_file(&directory.join(RECENT_FILE));
        SeriesStore {
            directory,
            series: Mutex::new(BTreeMap::from_iter(saved)),
        }
    }

    /// Adds a `count://` URL of `DubboMonitor` that has arrived at the time `now`.
    pub(super) fn collect(&self, report: &ServiceUrl, namespace: &str, now: Timestamp) {
        // Dubbo subtracts after each report, so some numbers can be negative.
        let number = |key| report.number_or::<i64>(key, 0).clamp(0, u32::MAX.into()) as u32;
        let calls = u64::from(number("success")) + u64::from(number("failure"));
        // Pairs without calls send zeros for ever.
        if calls == 0 {
            return;
        }
        let totals = CallTotals {
            calls,
            elapsed_ms: number("elapsed").into(),
            errors: number("failure"),
            slowest_ms: number("max.elapsed"),
            most_concurrent: number("max.concurrent"),
        };
        let sent_at = report
            .number::<Timestamp>("timestamp")
            .filter(|sent_at| sent_at.abs_diff(now) <= Duration::from_secs(30))
            .unwrap_or(now);
        let limited = |name: &str| name.split_at(name.floor_char_boundary(MAX_NAME_BYTES)).0.to_owned();
        let text = |key| limited(report.parameter(key).unwrap_or_default());
        let is_consumer = report.parameter("provider").is_some();
        let service = limited(&["interface", "version", "group"].map(text).join(":"));
        let by_method = SeriesKey {
            is_consumer,
            application: text("application"),
            service,
            method: text("method"),
            host: String::new(),
            namespace: namespace.to_owned(),
        };
        let (application, host) = if is_consumer {
            (String::new(), text("provider"))
        } else {
            (text("application"), limited(&report.address()))
        };
        let mut series = self.series.lock();
        for key in [
            by_method,
            SeriesKey {
                is_consumer,
                application,
                host,
                namespace: namespace.to_owned(),
                ..SeriesKey::default()
            },
        ] {
            let key = key.with_room(&series, MAX_NAMED_SERIES);
            let cells = series.entry(key).or_default();
            // The middle of the reported minute.
            (0..TIERS.len()).for_each(|tier| cells.add(tier, minute_of(sent_at - Duration::from_secs(30)), &totals));
        }
    }

    pub(crate) fn query(&self, query: &SeriesQuery) -> Vec<SeriesPoint> {
        self.query_at(query, minute_of(wall_time()))
    }

    fn query_at(&self, query: &SeriesQuery, now: u32) -> Vec<SeriesPoint> {
        let mut points: BTreeMap<String, BTreeMap<u32, CallTotals>> = BTreeMap::new();
        let mut add = |key: &SeriesKey, cells: &[(u32, CallTotals)], from: u32| {
            let cells = &cells[cells.partition_point(|(start, _)| *start < from)..];
            if !cells.is_empty() && key.matches(query) {
                let mut name = query.by.name([&key.service, &key.method, &key.application, &key.host]);
                if query.is_by_namespace {
                    name = format!("{} {name}", key.namespace);
                }
                let points = points.entry(name).or_default();
                for (start, totals) in cells.iter().take_while(|(start, _)| *start < query.to) {
                    points
                        .entry(start - (start - query.from) % query.step.max(1))
                        .or_default()
                        .add(totals);
                }
            }
        };
        let (step, mut in_memory) = (resolution(now.saturating_sub(query.from)), query.from);
        if step == 60 {
            in_memory = (now / 60 - 24) * 60;
            for hour in query.from / 60..query.to.min(in_memory).div_ceil(60) {
                for (key, totals) in read_file::<CallTotals>(&self.directory.join(hour.to_string())) {
                    add(&key, &[(hour * 60, totals)], query.from);
                }
            }
        }
        self.series
            .lock()
            .iter()
            .for_each(|(key, cells)| add(key, &cells.0[usize::from(step > 1)], in_memory));
        points
            .into_iter()
            .flat_map(|(name, points)| {
                points
                    .into_iter()
                    .map(move |(minute, totals)| (name.clone(), minute, totals))
            })
            .collect()
    }

    /// Called once a minute: writes complete hours, drops old cells, and makes room for new series. Blocks.
    pub(crate) fn maintain(&self, now: Timestamp) {
        let (now, files) = (minute_of(now), numbered_files(&self.directory));
        let complete = (now - 3) / 60;
        for hour in files
            .first()
            .map_or(0, |(newest, _)| *newest as u32 + 1)
            .max(complete - 48)..complete
        {
            let rows: Vec<_> = self
                .series
                .lock()
                .iter()
                .map(|(key, cells)| (key.clone(), cells.sum(hour * 60..hour * 60 + 60)))
                .filter(|(_, totals)| totals.calls > 0)
                .collect();
            if !rows.is_empty() {
                self.write(&hour.to_string(), postcard::to_vec(&rows));
                self.save();
            }
        }
        // The next round tries again.
        files
            .iter()
            .filter(|(hour, _)| *hour < u64::from(complete - RETAINED_HOURS))
            .for_each(|(_, path)| drop(fs::remove_file(path)));
        let mut series = self.series.lock();
        series.retain(|_, cells| {
            cells
                .0
                .iter_mut()
                .zip(TIERS)
                .for_each(|(cells, (step, count))| cells.retain(|(start, _)| start + step * count > now));
            !cells.0[1].is_empty()
        });
        if series.len() >= MAX_NAMED_SERIES && now.is_multiple_of(10) {
            let mut named: Vec<_> = series
                .iter()
                .filter(|(key, _)| key.application != OTHERS)
                .map(|(key, cells)| (cells.sum(now - 10..now).calls, key.clone()))
                .collect();
            named.sort_unstable();
            for (_, key) in named.into_iter().take(series.len() - MAX_NAMED_SERIES * 19 / 20) {
                let (cells, key) = (series.remove(&key).unwrap_or_default(), key.with_room(&series, 0));
                let others = series.entry(key).or_default();
                for (tier, cells) in cells.0.iter().enumerate() {
                    cells
                        .iter()
                        .for_each(|(start, totals)| others.add(tier, *start, totals));
                }
            }
        }
    }

    /// Writes the series in memory, for the next start. Blocks.
    pub(crate) fn save(&self) {
        let encoded = Some(self.series.lock())
            .filter(|series| !series.is_empty())
            .map(|series| postcard::to_vec(&*series));
        encoded.into_iter().for_each(|encoded| self.write(RECENT_FILE, encoded));
    }

    fn write(&self, name: &str, encoded: Result<Vec<u8>, impl std::error::Error + Send + Sync + 'static>) {
        let written = fs::create_dir_all(&self.directory).and_then(|()| {
            let rows = encoded.map_err(std::io::Error::other)?;
            fs::write(self.directory.join(name), [FORMAT, rows.as_slice()].concat())
        });
        if let Err(error) = written {
            tracing::warn!(%error, directory = %self.directory.display(), "cannot write call statistics");
        }
    }
}

#[cfg(test)]
mod tests {

    use orana_core::PUBLIC_NAMESPACE;

    use super::super::query::start_of_minute;
    use super::*;

    const START: u32 = 30_000_000;

    fn report(store: &SeriesStore, minute: u32, parameters: &str) {
        let url = ServiceUrl::parse(&format!(
            "count://h:1/a.B/m?application=shop&success=2&failure=1&{parameters}"
        ))
        .unwrap();
        store.collect(
            &url,
            PUBLIC_NAMESPACE,
            start_of_minute(minute) + Duration::from_secs(40),
        );
    }

    fn calls(store: &SeriesStore, by: GroupBy, now: u32) -> u64 {
        let query = SeriesQuery {
            by,
            is_consumer: Some(false),
            from: START,
            to: now + 1,
            step: 60,
            ..SeriesQuery::default()
        };
        store
            .query_at(&query, now)
            .iter()
            .map(|(.., totals)| totals.calls)
            .sum()
    }

    #[test]
    fn each_call_counts_once_at_every_age_and_after_a_restart() {
        let directory = tempfile::tempdir().unwrap();
        let store = SeriesStore::open(directory.path().into());
        for (count, minute) in (1..).zip((START..START + 4 * 1_440).step_by(30)) {
            report(&store, minute, "consumer=web");
            report(&store, minute, "provider=h:1");
            store.maintain(start_of_minute(minute));
            assert_eq!(
                [GroupBy::Method, GroupBy::Host].map(|by| calls(&store, by, minute)),
                [3 * count; 2]
            );
        }
        store.save();
        assert_eq!(
            calls(
                &SeriesStore::open(directory.path().into()),
                GroupBy::Nothing,
                START + 4 * 1_440
            ),
            3 * 192
        );
    }

    #[test]
    fn too_many_series_become_others_and_keep_their_calls() {
        let directory = tempfile::tempdir().unwrap();
        let store = SeriesStore::open(directory.path().into());
        (0..10_000).for_each(|number| report(&store, START, &format!("interface=S{}&method=m{number}", number / 2)));
        store.maintain(start_of_minute(START + 10));
        assert!(store.series.lock().len() <= MAX_SERIES + 4);
        assert_eq!(calls(&store, GroupBy::Service, START + 10), 30_000);
    }
}
