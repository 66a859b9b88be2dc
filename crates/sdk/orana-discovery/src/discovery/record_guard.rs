//! Notices that a published record of an application has left the registry. `publisher.rs` writes it again.

use std::fmt;
use std::sync::Arc;
use std::time::Duration;

use futures_util::stream::{FuturesUnordered, StreamExt};
use orana_core::{Backoff, BoxFuture};
use orana_wire::discovery::{ServiceInstance, StorageType};
use tokio::time::sleep;

use super::instance_store::InstanceStore;
use super::metadata_report::MetadataReport;
use crate::backend::reconnect_loop::with_jitter;

/// The time from a publication to its watches. Another publication often follows, which would replace them.
const WATCH_DELAY: Duration = Duration::from_millis(500);

/// The delays before a mapping is watched again.
const WATCH_BACKOFF: Backoff = Backoff::new(Duration::from_millis(500), Duration::from_secs(10));

/// The records that the registry must have for one application.
pub(super) struct GuardedRecords {
    pub(super) instance: ServiceInstance,
    /// The session that has written the instance.
    pub(super) epoch: Option<u64>,
    pub(super) interfaces: Vec<Arc<str>>,
    pub(super) revision: String,
}

/// A record that the registry lacks.
#[derive(Debug, PartialEq, Eq)]
pub(super) enum MissingRecord {
    Instance,
    /// The mapping of this interface does not name the application.
    Mapping(Arc<str>),
    Document,
}

impl GuardedRecords {
    /// Returns the first record that is missing.
    pub(super) async fn wait_missing(
        &self,
        instances: &dyn InstanceStore,
        report: &dyn MetadataReport,
    ) -> MissingRecord {
        sleep(WATCH_DELAY).await;
        let application = &*self.instance.application;
        let mut watches: FuturesUnordered<BoxFuture<'_, MissingRecord>> = FuturesUnordered::new();
        watches.push(Box::pin(async {
            instances.wait_removed(&self.instance).await;
            let epoch = instances.connection_status().borrow().epoch();
            if epoch
                .zip(self.epoch)
                .is_some_and(|(current, written)| current != written)
            {
                // The instance has ended with its session, and the new session publishes everything.
                std::future::pending::<()>().await;
            }
            MissingRecord::Instance
        }));
        for interface in &self.interfaces {
            watches.push(Box::pin(async move {
                wait_unmapped(report, interface, application).await;
                MissingRecord::Mapping(Arc::clone(interface))
            }));
        }
        if self.instance.storage_type() == StorageType::Remote {
            watches.push(Box::pin(async move {
                report.wait_document_removed(application, &self.revision).await;
                MissingRecord::Document
            }));
        }
        watches.select_next_some().await
    }
}

/// Returns when the mapping of `interface` lacks the application. The report can have sessions of its own, so the
/// watch is started again whenever it ends.
async fn wait_unmapped(report: &dyn MetadataReport, interface: &str, application: &str) {
    let mut backoff = WATCH_BACKOFF;
    loop {
        if let Ok(mut mappings) = report.watch_mapping(interface).await {
            while let Some(names) = mappings.next().await {
                if !names.contains(application) {
                    return;
                }
                backoff.reset();
            }
        }
        sleep(with_jitter(backoff.next_delay())).await;
    }
}

impl fmt::Display for MissingRecord {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            MissingRecord::Instance => f.write_str("the instance"),
            MissingRecord::Mapping(interface) => write!(f, "the mapping of `{interface}`"),
            MissingRecord::Document => f.write_str("the metadata document"),
        }
    }
}
