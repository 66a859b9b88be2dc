//! Shows where Dubbo calls go, and what a rule would change.
//!
//! ```text
//!  rules/          parses rules, fills in templates, and tries them with the SDK's routing code
//!  statistics/     the calls that applications report, or that Prometheus has recorded
//!  test_calls.rs   calls a provider for an operator
//! ```
//!
//! It writes no rule: `orana-configs` stores them.

#![cfg_attr(not(test), deny(clippy::unwrap_used, clippy::expect_used))]

mod cautions;
mod example_arguments;
mod prometheus_targets;
mod routes;
pub(crate) mod rules;
pub(crate) mod statistics;
pub(crate) mod test_calls;

use std::path::PathBuf;
use std::sync::Arc;

use orana_core::Secret;
use orana_kernel::intervals::CLEANUP_INTERVAL;
use orana_kernel::{Blocking, Kernel, SystemCaller};
use orana_member::supervisor::Supervisor;
use orana_sites::Sites;

use self::rules::RuleCache;
use self::statistics::prometheus::largest_value;

pub use cautions::{cautions, hidden_application_caution};
pub use rules::{
    DRY_RUN_TIME, EditRejection, PlacedClause, ROUTING_KINDS, RoutedConsumer, RoutedProvider, RoutedService,
    RoutedShare, RuleComparison, RuleEvaluation, RuleIndex, RuleRevisions, RuleTemplatePlan, RuleValue, ServiceClauses,
    StoredRule, clauses, describe_consumer_name, dry_run, governs, legacy_rules, masked_rules, plan_rule_template,
    revert_items, routed_shares, rule_subject, rule_subject_of, set_field, subscriber_name, unresponsive_consumers,
    warn_of_unknown_methods,
};
pub use statistics::{CallRates, CallTotals, ErrorJump, GroupBy, is_monitor_interface, serve_monitor};
pub(crate) use statistics::{RateCache, SeriesQuery, SeriesStore};
pub use test_calls::methods_of;

/// The settings of this feature.
pub struct TrafficSettings {
    /// The directory for call statistics.
    pub directory: PathBuf,
    /// The base URL of a Prometheus server with the metrics of Dubbo 3. It can contain a password.
    pub prometheus: Option<Secret>,
}

/// The rules of all namespaces, and the call statistics that this member has received.
pub struct Traffic {
    kernel: Arc<Kernel>,
    sites: Arc<Sites>,
    prometheus: Option<Secret>,
    rules: RuleCache,
    statistics: SeriesStore,
    rates: RateCache,
}

impl Traffic {
    /// Creates the feature, and lets it answer the other members.
    pub fn new(kernel: Arc<Kernel>, sites: Arc<Sites>, settings: TrafficSettings) -> Arc<Traffic> {
        let traffic = Arc::new(Traffic {
            kernel,
            sites,
            prometheus: settings.prometheus,
            rules: RuleCache::default(),
            statistics: SeriesStore::open(settings.directory),
            rates: RateCache::default(),
        });
        let members = traffic.kernel.members();
        members.answer(&traffic, |traffic, query: SeriesQuery| {
            Ok(traffic.statistics.query(&query))
        });
        traffic
    }

    /// Spawns the tasks that save the call statistics.
    pub fn spawn_tasks(self: &Arc<Self>, system: &SystemCaller, tasks: &Supervisor) {
        system.spawn(tasks, "call-statistics", self, |traffic, system| async move {
            loop {
                tokio::time::sleep(CLEANUP_INTERVAL).await;
                let now = system.member().expiry_time();
                traffic
                    .write_statistics(move |statistics| statistics.maintain(now))
                    .await;
            }
        });
        let traffic = self.clone();
        tasks.spawn_graceful("call-statistics-flush", async move {
            traffic.kernel.stopped().await;
            traffic.write_statistics(SeriesStore::save).await;
        });
    }

    async fn write_statistics(self: &Arc<Self>, write: impl FnOnce(&SeriesStore) + Send + 'static) {
        let written = self.blocking(move |traffic| {
            write(&traffic.statistics);
            Ok(())
        });
        if let Err(error) = written.await {
            tracing::warn!(%error, "cannot write the call statistics; the latest ones may be lost");
        }
    }

    /// Whether a Prometheus server is configured.
    pub fn has_prometheus(&self) -> bool {
        self.prometheus.is_some()
    }

    /// Runs an instant query on the Prometheus server, and returns its largest value. `None` if the result is empty, or
    /// no server is configured.
    ///
    /// # Errors
    /// The reason, if the server does not respond or rejects the query.
    pub async fn query_prometheus(&self, query: &str) -> Result<Option<f64>, String> {
        match &self.prometheus {
            Some(server) => largest_value(server.expose(), query).await,
            None => Ok(None),
        }
    }
}
