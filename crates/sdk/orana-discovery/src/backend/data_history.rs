//! Tells a reconnect to the same data from one to a cluster that may lack live instances. Does no I/O.

use std::sync::Arc;
use std::time::Duration;

use orana_core::registry::NO_QUORUM_SUFFIX;
use parking_lot::Mutex;
use tokio::time::Instant;

/// What the connections of a client have learned about the data of the cluster. Clones share their state.
#[derive(Clone, Default)]
pub(crate) struct DataHistory(Arc<Mutex<State>>);

#[derive(Default)]
struct State {
    has_connected: bool,
    /// The latest ID that any server has reported.
    cluster: Option<String>,
    /// Whether the current server has reported it, and had quorum.
    is_confirmed: bool,
    maybe_lost_at: Option<Instant>,
}

impl DataHistory {
    /// `reported` is the server's cluster ID; other products have none. Must be called before a list of that server is
    /// passed on.
    pub(super) fn record_connection(&self, reported: Option<String>, now: Instant) {
        let has_quorum = reported.as_ref().is_some_and(|id| !id.ends_with(NO_QUORUM_SUFFIX));
        let cluster = reported.map(|id| id.trim_end_matches(NO_QUORUM_SUFFIX).to_owned());
        let mut state = self.0.lock();
        if state.has_connected && (!has_quorum || cluster != state.cluster) {
            state.maybe_lost_at = Some(now);
        }
        state.has_connected = true;
        state.is_confirmed = has_quorum;
        state.cluster = cluster.or(state.cluster.take());
    }

    pub(super) fn has_kept_data(&self, period: Duration, now: Instant) -> bool {
        let state = self.0.lock();
        state.is_confirmed && state.maybe_lost_at.is_none_or(|at| now.duration_since(at) >= period)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_old_quorum_loss_does_not_affect_a_later_reconnect() {
        let (start, period) = (Instant::now(), Duration::from_secs(15));
        let history = DataHistory::default();
        history.record_connection(Some("a".to_owned()), start);
        history.record_connection(Some("a;no-quorum".to_owned()), start);
        history.record_connection(Some("a".to_owned()), start + period);
        assert!(history.has_kept_data(period, start + period));
    }

    #[test]
    fn only_the_same_cluster_with_quorum_has_kept_its_data() {
        let (now, period) = (Instant::now(), Duration::from_secs(15));
        for (clusters, expected) in [
            ([Some("a"), Some("a"), Some("a")], true),
            ([Some("a"), Some("b"), Some("b")], false),
            ([Some("a"), None, Some("a")], false),
            ([Some("a"), Some("a;no-quorum"), Some("a")], false),
            ([Some("a;no-quorum"), Some("a"), Some("a")], true),
            ([Some("a;no-quorum"), Some("b"), Some("b")], false),
            ([None, None, None], false),
        ] {
            let history = DataHistory::default();
            for cluster in clusters {
                history.record_connection(cluster.map(str::to_owned), now);
            }
            assert_eq!(history.has_kept_data(period, now), expected, "{clusters:?}");
            assert_eq!(history.has_kept_data(period, now + period), clusters[2].is_some());
        }
    }
}
