//! Decides whether a closed connection shows that its client has ended. It does not if this member may be the cause,
//! or if most connections have closed together, as they do when a proxy restarts. This file reads no clock.

use std::collections::BTreeMap;
use std::time::{Duration, Instant};

use orana_state::LeaseId;

use crate::leases::LeaseDeadlines;
use crate::runtime::panic_policy::Mutex;

/// Fewer connections may be all clients of a small installation.
const MIN_MASS_LOSS: usize = 10;
/// After a pause, the member needs this time to notice the connections that were closed during it.
const AFTERMATH: Duration = Duration::from_secs(1);

/// The connections with a lease that clients have closed lately.
#[derive(Default)]
pub(crate) struct LostConnections(Mutex<LossTable>);

#[derive(Default)]
struct LossTable {
    losses: BTreeMap<LeaseId, ConnectionLoss>,
    /// The last time at which this member did not serve its clients well.
    disturbed_at: Option<Instant>,
}

struct ConnectionLoss {
    at: Instant,
    is_evaluated: bool,
}

impl LostConnections {
    pub(crate) fn report(&self, lease: LeaseId, at: Instant) {
        let loss = ConnectionLoss {
            at,
            is_evaluated: false,
        };
        self.0.lock().losses.insert(lease, loss);
    }

    /// This member was paused, or has no quorum. Clients close their connections for such reasons.
    pub(crate) fn note_disturbance(&self, now: Instant) {
        self.0.lock().disturbed_at = Some(now);
    }

    /// Returns the leases whose client has not returned within `grace`, each one once.
    pub(crate) fn take_abandoned(&self, deadlines: &LeaseDeadlines, grace: Duration, now: Instant) -> Vec<LeaseId> {
        let mut table = self.0.lock();
        let disturbed_at = table.disturbed_at;
        // A loss counts for those that follow it within the grace.
        table
            .losses
            .retain(|_, loss| !loss.is_evaluated || now < loss.at + 2 * grace);
        let mut abandoned = Vec::new();
        let mut returned = 0;
        for (lease, loss) in &mut table.losses {
            let is_due = !loss.is_evaluated && now >= loss.at + grace;
            loss.is_evaluated |= is_due;
            let Some(deadline) = deadlines.get(*lease) else {
                continue;
            };
            let is_explained = disturbed_at.is_some_and(|disturbed| loss.at < disturbed + AFTERMATH);
            if deadline.is_connected() {
                returned += 1;
            } else if is_due && !is_explained && !deadline.is_renewed_after(loss.at) {
                abandoned.push(*lease);
            }
        }
        let closed = table.losses.len();
        drop(table);
        if !abandoned.is_empty() && closed >= MIN_MASS_LOSS && closed + returned > deadlines.connected_count() {
            tracing::warn!(
                connections = closed,
                "most connections to this member have closed together: their instances stay listed until their leases \
                 expire; check the network between the clients and this member"
            );
            return Vec::new();
        }
        abandoned
    }
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;

    use super::*;
    use crate::{LeaseHolder, PendingWakeups};

    const GRACE: Duration = Duration::from_secs(3);

    struct Connection;

    impl LeaseHolder for Connection {
        fn revoked(&self, _: &mut PendingWakeups) {}
        fn replaced(&self) {}
    }

    /// The first clients close their connections, and the first of those return.
    fn count_abandoned(clients: i64, closed: i64, returned: i64, is_disturbed: bool) -> usize {
        let start = Instant::now();
        let deadlines = LeaseDeadlines::default();
        let losses = LostConnections::default();
        let connection: Arc<dyn LeaseHolder> = Arc::new(Connection);
        for client in 0..clients {
            let deadline = deadlines.insert(LeaseId(client), 40_000, start);
            if client < closed {
                losses.report(LeaseId(client), start);
            }
            if client < returned || client >= closed {
                deadline.attach(Arc::downgrade(&connection));
            }
        }
        if is_disturbed {
            losses.note_disturbance(start + GRACE / 2);
        }
        assert!(losses.take_abandoned(&deadlines, GRACE, start + GRACE / 2).is_empty());
        let abandoned = losses.take_abandoned(&deadlines, GRACE, start + GRACE);
        assert!(losses.take_abandoned(&deadlines, GRACE, start + GRACE).is_empty());
        abandoned.len()
    }

    #[test]
    fn a_closed_connection_counts_unless_most_have_closed_or_this_member_was_disturbed() {
        for (clients, closed, returned, is_disturbed, abandoned) in [
            (20, 6, 0, false, 6),
            (20, 6, 2, false, 4),
            (20, 6, 0, true, 0),
            (9, 9, 0, false, 9),
            (20, 10, 0, false, 10),
            (20, 11, 0, false, 0),
            (25, 20, 19, false, 0),
        ] {
            let found = count_abandoned(clients, closed, returned, is_disturbed);
            assert_eq!(found, abandoned, "{closed} of {clients}, {returned} return");
        }
    }
}
