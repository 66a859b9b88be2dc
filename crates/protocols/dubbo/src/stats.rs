//! Counters of the Dubbo protocol adapter for the metrics.

use std::sync::atomic::AtomicU64;

use orana_member::DurationHistogram;

/// Totals since the start of the server, and the current registrations and subscriptions.
#[derive(Debug, Default)]
pub struct DubboCounters {
    pub requests: AtomicU64,
    pub rejected: AtomicU64,
    pub pushes: AtomicU64,
    /// From a new list until its subscriber has accepted it.
    pub push_delays: DurationHistogram,
    pub pushes_failed: AtomicU64,
    pub registrations: AtomicU64,
    pub subscriptions: AtomicU64,
}
