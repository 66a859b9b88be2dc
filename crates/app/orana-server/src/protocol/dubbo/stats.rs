//! Counters of the Dubbo protocol adapter for the metrics.

use std::sync::atomic::AtomicU64;

use orana_member::DurationHistogram;

/// Totals since the start of the server, and the current registrations and subscriptions.
#[derive(Debug, Default)]
pub(crate) struct DubboCounters {
    pub(crate) requests: AtomicU64,
    pub(crate) rejected: AtomicU64,
    pub(crate) pushes: AtomicU64,
    /// From a new list until its subscriber has accepted it.
    pub(crate) push_delays: DurationHistogram,
    pub(crate) pushes_failed: AtomicU64,
    pub(crate) registrations: AtomicU64,
    pub(crate) subscriptions: AtomicU64,
}
