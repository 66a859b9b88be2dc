//! The counters that every protocol adapter has: requests, errors and pushes.

use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering::Relaxed};
use std::time::Duration;

use axum::http::StatusCode;
use orana_access::ProtocolKind;
use orana_member::DurationHistogram;

/// Totals of one protocol adapter since the start of the server.
#[derive(Debug, Default)]
pub struct TrafficCounters {
    /// All requests.
    pub requests: AtomicU64,
    /// The requests that failed.
    pub errors: AtomicU64,
    /// One duration for each push: from the change until the push leaves.
    pub pushes: DurationHistogram,
    /// Pushed instance lists that need an acknowledgment. Only Nacos over gRPC counts these.
    pub sent_lists: AtomicU64,
    /// The size of the `sent_lists` on the wire.
    pub sent_list_bytes: AtomicU64,
    /// How many of the `sent_lists` clients have acknowledged.
    pub acknowledged_lists: AtomicU64,
}

/// The counters of the protocol adapters that share the HTTP ports.
#[derive(Clone)]
pub struct HttpTraffic {
    /// Nacos, including gRPC.
    pub nacos: Arc<TrafficCounters>,
    /// Eureka.
    pub eureka: Arc<TrafficCounters>,
    /// The HTTP API and the console.
    pub api: Arc<TrafficCounters>,
}

impl TrafficCounters {
    /// Counts a request.
    pub fn record_request(&self, is_error: bool) {
        self.requests.fetch_add(1, Relaxed);
        if is_error {
            self.errors.fetch_add(1, Relaxed);
        }
    }

    /// Counts a push that left `delay` after its change.
    pub fn record_push(&self, delay: Duration) {
        self.pushes.record(delay);
    }
}

impl HttpTraffic {
    /// The counters of one protocol.
    pub fn of(&self, protocol: ProtocolKind) -> &TrafficCounters {
        match protocol {
            ProtocolKind::Nacos => &self.nacos,
            ProtocolKind::Eureka => &self.eureka,
            _ => &self.api,
        }
    }

    pub(crate) fn record(&self, protocol: ProtocolKind, status: StatusCode) {
        // Clients ask for things that do not exist, and write on a condition, in their normal work.
        let is_response = matches!(
            status,
            StatusCode::NOT_FOUND | StatusCode::CONFLICT | StatusCode::PRECONDITION_FAILED
        );
        let is_failure = status.is_client_error() || status.is_server_error();
        self.of(protocol).record_request(is_failure && !is_response);
    }
}
