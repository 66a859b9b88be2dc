//! Tells a reconnect to the same data from one to a cluster that may lack live instances. Does no I/O.

use std::time::Duration;

use tokio::time::Instant;

/// What the connections of a client have learned about the data of the cluster.
#[derive(Default)]
pub(super) struct DataHistory {
    has_connected: bool,
    cluster: Option<String>,
    maybe_lost_at: Option<Instant>,
}

impl DataHistory {
    /// `cluster` is the ID that the member has reported. A member without quorum reports none.
    pub(super) fn record_connection(&mut self, cluster: Option<String>, now: Instant) {
        if self.has_connected && (cluster.is_none() || cluster != self.cluster) {
            self.maybe_lost_at = Some(now);
        }
        self.has_connected = true;
        self.cluster = cluster;
    }

    pub(super) fn has_kept_data(&self, period: Duration, now: Instant) -> bool {
        self.maybe_lost_at.is_none_or(|at| now.duration_since(at) >= period)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_the_same_cluster_with_quorum_has_kept_its_data() {
        let (now, period) = (Instant::now(), Duration::from_secs(15));
        for (clusters, expected) in [
            ([Some("a"), Some("a"), Some("a")], true),
            ([Some("a"), Some("b"), Some("b")], false),
            ([Some("a"), None, Some("a")], false),
            ([None, None, None], false),
        ] {
            let mut history = DataHistory::default();
            for cluster in clusters {
                history.record_connection(cluster.map(str::to_owned), now);
            }
            assert_eq!(history.has_kept_data(period, now), expected, "{clusters:?}");
            assert!(history.has_kept_data(period, now + period));
        }
    }
}
