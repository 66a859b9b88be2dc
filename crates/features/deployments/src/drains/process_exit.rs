//! Decides when a drain that lasts until its process exits is over.
//!
//! A client that reconnects registers again, and looks just like its replacement at the same address unless it reports
//! its start time, as Dubbo does. Only a deregistration in between tells the two apart.

use std::collections::{BTreeSet, HashMap};
use std::time::Duration;

use orana_core::{Revision, Timestamp};
use orana_member::panic_policy::Mutex;
use orana_state::{Address, ChangeOrigin, InstanceChange, InstanceEvent, InstanceObserver, LeaseId};

use super::DrainRecord;

/// After this time, a process without registrations does not reconnect any more.
const RECONNECT_TIMEOUT: Duration = Duration::from_secs(60);
/// How long a drain applies to a registration that may or may not belong to the drained process. It is longer than a
/// deployment needs to wait for the drain and stop the process.
const MAX_AMBIGUOUS_TIME: Duration = Duration::from_mins(3);
/// Caps the deregistrations between two rounds of pruning. One that does not fit only prolongs a drain.
const MAX_DEREGISTRATIONS: usize = 100_000;

/// The command with which a client has last deregistered each address.
#[derive(Default)]
pub(crate) struct Deregistrations(Mutex<HashMap<Address<'static>, Revision>>);

/// A registration at the drained address.
#[derive(Clone, Copy)]
pub(super) struct RunningProcess {
    pub(super) started_at: Timestamp,
    pub(super) reports_start: bool,
    pub(super) lease: Option<LeaseId>,
}

/// One look at the drained address.
pub(super) struct AddressObservation {
    pub(super) running: Vec<RunningProcess>,
    /// The last command that `running` reflects.
    pub(super) revision: Revision,
    pub(super) last_deregistration: Option<Revision>,
}

/// What the leader has seen of the process of one drain.
#[derive(Default)]
pub(super) struct ProcessWatch {
    /// The last time at which the address had registrations, with their revision and leases.
    seen_at: Option<Timestamp>,
    seen_revision: Revision,
    seen_leases: BTreeSet<LeaseId>,
    ambiguous_since: Option<Timestamp>,
}

impl InstanceObserver for Deregistrations {
    fn instance_changed(&self, change: &InstanceChange<'_>) {
        let is_removal = matches!(change.event, InstanceEvent::Removed | InstanceEvent::Closed);
        if is_removal && change.origin == ChangeOrigin::Log && change.is_from_client() {
            let mut latest = self.0.lock();
            if latest.len() < MAX_DEREGISTRATIONS {
                latest.insert(change.address.clone().into_owned(), change.zxid);
            }
        }
    }
}

impl Deregistrations {
    pub(super) fn last_at(&self, drained: &Address<'_>) -> Option<Revision> {
        let latest = self.0.lock();
        let covered = latest.iter().filter(|(address, _)| drained.covers(address));
        covered.map(|(_, zxid)| *zxid).max()
    }

    /// Forgets the addresses that were not drained as of the command `revision`.
    pub(crate) fn prune(&self, drains: &[DrainRecord], revision: Revision) {
        let drained = Vec::from_iter(drains.iter().map(|drain| Address::parse(&drain.address)));
        self.0
            .lock()
            .retain(|address, zxid| *zxid > revision || drained.iter().any(|drained| drained.covers(address)));
    }
}

impl ProcessWatch {
    /// The reason why the drain is over, for the audit log.
    pub(super) fn observe(
        &mut self,
        drain: &DrainRecord,
        address: &AddressObservation,
        now: Timestamp,
    ) -> Option<&'static str> {
        const EXITED: &str = "the process has exited";
        let running = &address.running;
        if running.is_empty() {
            let absent_for = now - *self.seen_at.get_or_insert(now);
            return (absent_for > RECONNECT_TIMEOUT).then_some(EXITED);
        }
        // While the drained process is registered, any other registration has yet to be judged.
        let is_drained = |process: &RunningProcess| drain.processes.contains(&process.started_at);
        let is_still_registered = running.iter().any(is_drained);
        let judged = running
            .iter()
            .filter(|process| !is_still_registered || is_drained(process));
        let leases = BTreeSet::from_iter(judged.filter_map(|process| process.lease));
        let is_new_connection = leases.is_disjoint(&self.seen_leases);
        let has_deregistered = address.last_deregistration > Some(self.seen_revision.max(drain.revision));
        self.seen_at = Some(now);
        self.seen_revision = address.revision;
        self.seen_leases = leases;

        if is_still_registered {
            self.ambiguous_since = None;
            return None;
        }
        if running.iter().all(|process| process.reports_start) || (has_deregistered && is_new_connection) {
            return Some(EXITED);
        }
        if is_new_connection {
            self.ambiguous_since.get_or_insert(now);
        }
        let is_overdue = self
            .ambiguous_since
            .is_some_and(|since| now - since > MAX_AMBIGUOUS_TIME);
        is_overdue.then_some("the address has registered again, and may belong to a new process")
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const DRAINED: RunningProcess = RunningProcess {
        started_at: Timestamp::from_millis(7),
        reports_start: false,
        lease: Some(LeaseId(1)),
    };
    const RECONNECTED: RunningProcess = RunningProcess {
        started_at: Timestamp::from_millis(8),
        lease: Some(LeaseId(2)),
        ..DRAINED
    };
    const SAME_CONNECTION: RunningProcess = RunningProcess {
        lease: DRAINED.lease,
        ..RECONNECTED
    };
    const NEW_DUBBO: RunningProcess = RunningProcess {
        reports_start: true,
        ..RECONNECTED
    };

    /// The second at which the drain ends. The revision of each look is its second.
    fn end(looks: &[(i64, &[RunningProcess])], deregistered_at: Option<i64>) -> Option<i64> {
        let drain = DrainRecord {
            processes: [DRAINED.started_at].into(),
            ..DrainRecord::default()
        };
        let mut watch = ProcessWatch::default();
        let last = looks.iter().find(|(second, running)| {
            let address = AddressObservation {
                running: running.to_vec(),
                revision: Revision(*second),
                last_deregistration: deregistered_at.filter(|at| at <= second).map(Revision),
            };
            watch.observe(&drain, &address, Timestamp::from_secs(*second)).is_some()
        });
        last.map(|(second, _)| *second)
    }

    #[test]
    fn a_reconnect_keeps_the_drain_for_three_minutes() {
        let looks: [(i64, &[_]); 5] = [
            (1, &[DRAINED]),
            (2, &[DRAINED, RECONNECTED]),
            (3, &[RECONNECTED]),
            (183, &[RECONNECTED]),
            (184, &[RECONNECTED]),
        ];
        assert_eq!(end(&looks, None), Some(184));
    }

    #[test]
    fn a_deregistration_followed_by_a_new_connection_is_a_new_process() {
        assert_eq!(end(&[(1, &[DRAINED]), (3, &[RECONNECTED])], Some(2)), Some(3));
        let same: [(i64, &[_]); 3] = [(1, &[DRAINED]), (3, &[SAME_CONNECTION]), (900, &[SAME_CONNECTION])];
        assert_eq!(end(&same, Some(2)), None);
        let partial: [(i64, &[_]); 3] = [(1, &[DRAINED]), (3, &[DRAINED]), (4, &[RECONNECTED])];
        assert_eq!(end(&partial, Some(2)), None, "only one of its services has left");
    }

    #[test]
    fn another_start_time_or_a_long_absence_ends_the_drain() {
        assert_eq!(end(&[(1, &[DRAINED]), (2, &[NEW_DUBBO])], None), Some(2));
        assert_eq!(end(&[(1, &[DRAINED]), (61, &[]), (62, &[])], None), Some(62));
    }
}
