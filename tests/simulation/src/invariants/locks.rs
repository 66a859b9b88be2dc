//! A lock moves only after its release or the expiry of its session, and an isolated holder is disconnected first.
//! So no member may answer a holder once another client has acquired the lock.

use super::{Invariant, Violation};
use crate::model::history::History;
use crate::model::names::Topic;

pub(super) fn check(history: &History, violations: &mut Vec<Violation>) {
    // An acquisition that no later response has confirmed may have been delayed beyond the end of its session.
    let confirmed: Vec<_> = history
        .lock_tenures
        .iter()
        .filter(|tenure| !tenure.is_empty())
        .collect();
    for pair in confirmed.windows(2) {
        let (earlier, later) = (pair[0], pair[1]);
        if later.start < earlier.end {
            let description = format!("one client held the lock during {earlier:.3?}, and another during {later:.3?}");
            violations.push(Invariant::OneLockHolder.violated(later.start, Topic::Lock, description));
        }
    }
}
