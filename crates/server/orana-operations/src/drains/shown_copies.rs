//! Remembers in which directories the clients of this site have lately had instances of other sites. The state
//! forgets a copy when it goes, but a consumer with an old list still calls it.

use std::collections::{BTreeSet, HashMap};
use std::time::Duration;

use orana_core::Timestamp;
use orana_member::panic_policy::Mutex;
use orana_member::wall_time;
use orana_state::{ChangeOrigin, InstanceChange, InstanceObserver, ServiceDirectory};

/// A consumer that has not read its list for this time is no subscriber any more.
const RECENT_PERIOD: Duration = Duration::from_mins(10);

pub(crate) struct ShownCopies(Mutex<CopyChanges>);

struct CopyChanges {
    /// This member has seen all changes since this time.
    since: Timestamp,
    /// When a copy has last entered or left the list of each directory.
    changed_at: HashMap<ServiceDirectory, Timestamp>,
}

impl ShownCopies {
    pub(crate) fn new(now: Timestamp) -> ShownCopies {
        ShownCopies(Mutex::new(CopyChanges {
            since: now,
            changed_at: HashMap::new(),
        }))
    }

    /// The directories whose copies have lately changed. `None` if this member has not seen enough to tell.
    /// `linked_at` is the time before which there were no copies.
    pub(super) fn recent(&self, linked_at: Timestamp, now: Timestamp) -> Option<BTreeSet<ServiceDirectory>> {
        let changes = self.0.lock();
        if changes.since > linked_at.max(now - RECENT_PERIOD) {
            return None;
        }
        Some(changes.changed_at.keys().cloned().collect())
    }

    pub(crate) fn prune(&self, now: Timestamp) {
        self.0.lock().changed_at.retain(|_, at| now - *at < RECENT_PERIOD);
    }
}

impl InstanceObserver for ShownCopies {
    fn instance_changed(&self, change: &InstanceChange<'_>) {
        if change.origin == ChangeOrigin::OtherSite {
            let directory = ServiceDirectory::from_stored(change.namespace, change.directory);
            self.0.lock().changed_at.insert(directory, change.at);
        }
    }

    fn state_replaced(&self, _: orana_state::Zxid) {
        self.0.lock().since = wall_time();
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_member_that_has_just_started_rules_no_directory_out() {
        let shown = ShownCopies::new(Timestamp::from_millis(1_000));
        for (linked_at, now, can_tell) in [(1_000, 2_000, true), (999, 600_999, false), (999, 601_000, true)] {
            let recent = shown.recent(Timestamp::from_millis(linked_at), Timestamp::from_millis(now));
            assert_eq!(recent.is_some(), can_tell, "{linked_at} {now}");
        }
    }
}
