//! Counters of the Dubbo protocol adapter for the metrics.

use std::sync::atomic::AtomicU64;

use orana_member::DurationHistogram;

/// Totals since the start of the server, and the current registrations and subscriptions.
#[derive(Debug, Default)]
pub struct DubboCounters {
    /// Calls of the registry service.
    pub requests: AtomicU64,
    /// Calls that were rejected.
    pub rejected: AtomicU64,
    /// Lists that subscribers have accepted.
    pub pushes: AtomicU64,
    /// From a new list until its subscriber has accepted it.
    pub push_delays: DurationHistogram,
    /// Attempts to deliver a list that have failed.
    pub pushes_failed: AtomicU64,
    /// URLs that are registered now.
    pub registrations: AtomicU64,
    /// Subscriptions that are open now.
    pub subscriptions: AtomicU64,
}
