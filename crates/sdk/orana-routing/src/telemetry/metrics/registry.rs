//! Metrics about registries and config centers, with the names of Dubbo: registrations,
//! subscriptions, notifications, and the number of usable providers.
//!
//! These events are rare, so one lock is enough. The provider counts are only read for a scrape.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;
use std::hash::{BuildHasher, RandomState};

use orana_core::ServiceKey;
use prometheus_client::encoding::DescriptorEncoder;

use super::encoder::MetricValue::{self, Counter, Gauge};
use super::encoder::{Labels, encode_metric, service_labels};
use super::{MAX_SERVICES, Metrics};
use crate::bounded_map::OTHERS;

/// Maximum number of documents whose changes are counted. Further documents are ignored.
const MAX_DOCUMENTS: usize = 2_048;

/// Removed references are only searched for when there are at least this many, or by a scrape.
const MIN_CLEANUP_SIZE: usize = 64;

/// Providers in the directory of one reference, by state.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) struct DirectoryCounts {
    /// Providers that the registry lists.
    pub(crate) all: usize,
    /// Providers that can be called.
    pub(crate) valid: usize,
    /// Providers without a connection, which the directory keeps trying to reach.
    pub(crate) to_reconnect: usize,
    /// Providers that are disabled by overrides or cannot be used.
    pub(crate) disabled: usize,
}

/// All events so far.
#[derive(Default)]
pub(super) struct RegistryMetrics {
    events: MetricTable,
    /// The services with their own labels.
    services: BTreeSet<ServiceKey>,
    references: Vec<WatchedReference>,
    /// Removed references are searched for when there are this many.
    cleanup_size: usize,
    /// The hash of the last text of each document by group and key; `None` if there was no document. Several
    /// subscribers may report the same change.
    documents: BTreeMap<(Box<str>, Box<str>), Option<u64>>,
    hasher: RandomState,
}

/// Metrics by name.
#[derive(Default)]
struct MetricTable(BTreeMap<String, MetricRows>);

/// The values of a metric by labels.
struct MetricRows {
    help: String,
    kind: fn(u64) -> MetricValue<'static>,
    values: BTreeMap<Labels, u64>,
}

/// The directory of a reference for one registry.
struct WatchedReference {
    service: ServiceKey,
    origin: Box<str>,
    /// `None` once the reference is gone.
    read_counts: Box<dyn Fn() -> Option<DirectoryCounts> + Send + Sync>,
}

impl Metrics {
    /// Counts the registration of a service, and whether the first attempt succeeded.
    pub fn record_registration(&self, service: &ServiceKey, succeeded: bool) {
        let metrics = &mut *self.0.registry.lock();
        let labels = metrics.labels_of(service);
        metrics
            .events
            .count_attempt("registry_register_service", "Registrations", labels, succeeded);
    }

    /// Counts the subscription to a service, and whether the first attempt succeeded.
    pub fn record_subscription(&self, service: &ServiceKey, succeeded: bool) {
        let metrics = &mut *self.0.registry.lock();
        let labels = metrics.labels_of(service);
        let (name, all) = ("registry_subscribe_service_num", "registry_subscribe_num");
        metrics.events.count_attempt(name, "Subscriptions", labels, succeeded);
        metrics
            .events
            .count_attempt(all, "Subscriptions to all services", Labels::new(), succeeded);
    }

    /// Counts a provider list from a registry, and records the number of providers.
    pub fn record_notification(&self, service: &ServiceKey, providers: usize) {
        let metrics = &mut *self.0.registry.lock();
        let labels = metrics.labels_of(service);
        let (name, help) = ("registry_notify_requests", "Provider lists received");
        *metrics.events.value(Counter, name, help, labels.clone()) += 1;
        let (name, help) = ("registry_notify_num_last", "Providers in the last list");
        *metrics.events.value(Gauge, name, help, labels) = providers as u64;
    }

    /// Records how many entries of the last provider list cannot be used.
    pub fn record_skipped(&self, service: &ServiceKey, entries: usize) {
        let metrics = &mut *self.0.registry.lock();
        let labels = metrics.labels_of(service);
        let help = "Instances that wait for their revision, and broken entries, in the last list";
        *metrics.events.value(Gauge, "registry_skipped_num_last", help, labels) = entries as u64;
    }

    /// Records the current text of a document in the config center, and counts a change if it
    /// differs from the last one. Several subscribers may report the same document.
    pub fn record_document(&self, group: &str, key: &str, text: Option<&str>) {
        let metrics = &mut *self.0.registry.lock();
        let now = text.map(|text| metrics.hasher.hash_one(text));
        let full = metrics.documents.len() >= MAX_DOCUMENTS;
        let Some(last) = metrics.documents.get_mut(&(group.into(), key.into())) else {
            // The first text does not count as a change.
            if !full {
                metrics.documents.insert((group.into(), key.into()), now);
            }
            return;
        };
        let change = match (std::mem::replace(last, now), now) {
            (before, after) if before == after => return,
            (None, _) => "ADDED",
            (_, None) => "DELETED",
            _ => "MODIFIED",
        };
        let labels = [("group", group), ("key", key), ("change_type", change)];
        let labels = labels.map(|(name, value)| (name, value.to_owned())).to_vec();
        *metrics
            .events
            .value(Counter, "configcenter", "Changes of rule documents", labels) += 1;
    }

    /// Adds a directory whose provider counts are read at each scrape, until `read_counts` returns
    /// `None`.
    pub(crate) fn watch_directory(
        &self,
        service: ServiceKey,
        origin: &str,
        read_counts: impl Fn() -> Option<DirectoryCounts> + Send + Sync + 'static,
    ) {
        let metrics = &mut *self.0.registry.lock();
        if metrics.references.len() >= metrics.cleanup_size.max(MIN_CLEANUP_SIZE) {
            metrics.references.retain(|known| (known.read_counts)().is_some());
            metrics.cleanup_size = 2 * metrics.references.len();
        }
        metrics.references.push(WatchedReference {
            service,
            origin: origin.into(),
            read_counts: Box::new(read_counts),
        });
    }
}

impl RegistryMetrics {
    /// The labels of a service. If there are too many services, the further ones share their labels.
    fn labels_of(&mut self, service: &ServiceKey) -> Labels {
        if self.services.len() >= MAX_SERVICES && !self.services.contains(service) {
            return service_labels(&ServiceKey::new(OTHERS, None, None));
        }
        self.services.insert(service.clone());
        service_labels(service)
    }

    pub(super) fn encode(&self, encoder: &mut DescriptorEncoder<'_>) -> fmt::Result {
        self.events.encode(encoder)?;
        self.current_state().encode(encoder)
    }

    /// Metrics that are read for a scrape: threads and provider counts.
    fn current_state(&self) -> MetricTable {
        let mut table = MetricTable::default();
        *table.value(Gauge, "application_info_total", "The application", Labels::new()) = 1;
        if let Ok(runtime) = tokio::runtime::Handle::try_current() {
            let (runtime, labels) = (runtime.metrics(), vec![("thread_pool_name", "tokio".to_owned())]);
            for (name, help, count) in [
                ("core_size", "Worker threads", runtime.num_workers()),
                ("max_size", "Worker threads", runtime.num_workers()),
                (
                    "queue_size",
                    "Tasks that wait for a thread",
                    runtime.global_queue_depth(),
                ),
            ] {
                *table.value(Gauge, &format!("thread_pool_{name}"), help, labels.clone()) = count as u64;
            }
        }
        // References with the same registry see the same providers, so only the newest one counts.
        let counts = self.references.iter();
        let counts = counts.filter_map(|known| Some(((&known.service, &known.origin), (known.read_counts)()?)));
        for ((service, _), counts) in counts.collect::<BTreeMap<_, _>>() {
            for (name, help, count) in [
                ("all", "Registered providers", counts.all),
                ("valid_total", "Providers that can be called", counts.valid),
                (
                    "to_reconnect_total",
                    "Providers that are being reconnected",
                    counts.to_reconnect,
                ),
                (
                    "disable_total",
                    "Providers that are disabled by overrides or unusable",
                    counts.disabled,
                ),
            ] {
                let name = format!("registry_directory_num_{name}");
                *table.value(Gauge, &name, help, service_labels(service)) += count as u64;
            }
        }
        table
    }
}

impl MetricTable {
    /// The value of a metric with these labels. It starts at 0.
    fn value(&mut self, kind: fn(u64) -> MetricValue<'static>, name: &str, help: &str, labels: Labels) -> &mut u64 {
        let metric = self.0.entry(name.to_owned()).or_insert_with(|| MetricRows {
            help: help.to_owned(),
            kind,
            values: BTreeMap::new(),
        });
        metric.values.entry(labels).or_default()
    }

    /// Counts an attempt, and its result in two further metrics.
    fn count_attempt(&mut self, name: &str, what: &str, labels: Labels, succeeded: bool) {
        for (end, which, count) in [
            ("", "", 1),
            ("_succeed", " that succeeded at the first attempt", u64::from(succeeded)),
            ("_failed", " that failed at the first attempt", u64::from(!succeeded)),
        ] {
            let (name, help) = (format!("{name}{end}"), format!("{what}{which}"));
            *self.value(Counter, &name, &help, labels.clone()) += count;
        }
    }

    fn encode(&self, encoder: &mut DescriptorEncoder<'_>) -> fmt::Result {
        self.0.iter().try_for_each(|(name, metric)| {
            let rows = metric
                .values
                .iter()
                .map(|(labels, value)| (labels, (metric.kind)(*value)));
            encode_metric(encoder, name, &metric.help, rows)
        })
    }
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;

    use super::*;

    fn key(interface: &str) -> ServiceKey {
        ServiceKey::new(interface, Some("g"), None)
    }

    fn says(metrics: &Metrics, line: &str) -> bool {
        let text = metrics.text();
        text.lines().any(|found| found == format!("dubbo_{line}"))
    }

    const LABELS: &str = r#"{application_name="shop",interface="i",group="g",version=""}"#;

    #[test]
    fn registry_events_are_counted_by_service() {
        let metrics = Metrics::new("shop");
        assert!(!metrics.text().contains("dubbo_registry"), "nothing happened yet");
        metrics.record_registration(&key("i"), true);
        metrics.record_registration(&key("i"), false);
        metrics.record_subscription(&key("i"), true);
        metrics.record_notification(&key("i"), 7);
        metrics.record_notification(&key("i"), 5);
        for (name, value) in [
            ("register_service_total", 2),
            ("register_service_succeed_total", 1),
            ("register_service_failed_total", 1),
            ("subscribe_service_num_failed_total", 0),
            ("notify_requests_total", 2),
            ("notify_num_last", 5),
        ] {
            assert!(
                says(&metrics, &format!("registry_{name}{LABELS} {value}")),
                "{name}: {}",
                metrics.text()
            );
        }
        assert!(says(&metrics, r#"application_info_total{application_name="shop"} 1"#));
    }

    #[test]
    fn subscriptions_are_also_counted_per_application() {
        let metrics = Metrics::new("shop");
        metrics.record_registration(&key("i"), true);
        assert!(
            !metrics.text().contains("subscribe"),
            "a provider subscribes to nothing"
        );
        for (service, succeeded) in [("i", true), ("i", false), ("j", true)] {
            metrics.record_subscription(&key(service), succeeded);
        }
        for (end, value) in [("total", 3), ("succeed_total", 2), ("failed_total", 1)] {
            let line = format!(r#"registry_subscribe_num_{end}{{application_name="shop"}} {value}"#);
            assert!(says(&metrics, &line), "{line}: {}", metrics.text());
        }
    }

    #[test]
    fn providers_of_one_registry_are_counted_once_and_registries_are_added() {
        let metrics = Metrics::new("shop");
        let standing = |all| DirectoryCounts {
            all,
            valid: 1,
            ..DirectoryCounts::default()
        };
        let held = Arc::new(());
        for (origin, all) in [("here", 3), ("here", 4), ("there", 2)] {
            let alive = Arc::downgrade(&held);
            metrics.watch_directory(key("i"), origin, move || alive.upgrade().map(|_| standing(all)));
        }
        assert!(says(&metrics, &format!("registry_directory_num_all{LABELS} 6")));
        assert!(says(&metrics, &format!("registry_directory_num_valid_total{LABELS} 2")));
        drop(held);
        assert!(
            !metrics.text().contains("dubbo_registry_directory"),
            "the reference is gone"
        );
    }

    #[test]
    fn removed_references_are_cleaned_up() {
        let metrics = Metrics::new("shop");
        for _ in 0..10 * MIN_CLEANUP_SIZE {
            metrics.watch_directory(key("i"), "here", || None);
        }
        assert!(metrics.0.registry.lock().references.len() <= MIN_CLEANUP_SIZE);
    }

    #[test]
    fn a_document_change_is_counted_once_for_all_subscribers() {
        let metrics = Metrics::new("shop");
        for text in [None, Some("a"), Some("b"), Some("c"), None] {
            for _listener in 0..3 {
                metrics.record_document("dubbo", "i::.condition-router", text);
            }
        }
        for (change, count) in [("ADDED", 1), ("MODIFIED", 2), ("DELETED", 1)] {
            let labels =
                format!(r#"application_name="shop",group="dubbo",key="i::.condition-router",change_type="{change}""#);
            assert!(
                says(&metrics, &format!("configcenter_total{{{labels}}} {count}")),
                "{}",
                metrics.text()
            );
        }
    }
}
