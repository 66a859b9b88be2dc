//! Keeps a lock from having two holders.
//!
//! A ZooKeeper client believes that it holds its locks as long as a member responds to it. The leader expires the
//! session one period after the last renewal that it received. So a member may serve such a client only while it knows
//! that the leader receives the renewals:
//!
//! ```text
//!  the claim is committed, or a leader with quorum acknowledges a report ─▶ confirmed for a third of the period
//!  confirmation expires, or the session has ended ─▶ the connection closes ─▶ only a committed claim resumes it
//! ```
//!
//! A client renews once in every third of the period, so it is disconnected a third of a period before another client
//! can get its lock. A session that owns only registrations, or nothing, needs no confirmation and can keep reading.

use std::time::Instant;

use orana_state::LeaseId;

use crate::leases::LeaseDeadline;
use crate::raft::RaftEngine;
use crate::replica::Replica;

/// Whether a lease may hold a lock that other members could give to another client.
pub(crate) fn needs_confirmation(raft: &RaftEngine, replica: &Replica, lease: LeaseId) -> bool {
    if crate::simulation::has_bug(crate::simulation::Bug::UnfencedLock) {
        return false;
    }
    raft.has_other_members() && replica.state.read().may_hold_lock(lease)
}

/// Whether this member may answer the client of a lease now.
pub(crate) fn may_serve(
    raft: &RaftEngine,
    replica: &Replica,
    lease: LeaseId,
    deadline: &LeaseDeadline,
    now: Instant,
) -> bool {
    if deadline.is_confirmed(now) {
        return true;
    }
    if needs_confirmation(raft, replica, lease) {
        return false;
    }
    // The client gets a lock only by a later write, and the leader counts that write as a renewal.
    deadline.confirm(now);
    true
}

/// Closes the connections that [`may_serve`] refuses, without waiting for their next request.
pub(crate) fn disconnect_unconfirmed(raft: &RaftEngine, replica: &Replica, now: Instant) {
    let mut clients = 0;
    for held in replica.lease_deadlines.unconfirmed(now) {
        if held.holder.vouches_for_locks() && !may_serve(raft, replica, held.id, &held.deadline, now) {
            held.holder.isolated();
            clients += 1;
        }
    }
    if clients > 0 {
        tracing::warn!(
            clients,
            "no leader with quorum confirms the sessions of this member: clients that may hold a lock are \
             disconnected, and can continue at a member with quorum"
        );
    }
}
