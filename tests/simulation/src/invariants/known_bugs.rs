//! The pairs of fault and invariant that are known to fail. A fix removes its entries, and a release has none.
//!
//! An entry does not stop the fault from being injected or the invariant from being checked. It excuses a violation only
//! if that fault can be the cause, and each run prints how often it did.

use super::{Invariant, Violation};
use crate::model::Time;
use crate::model::disturbances::{Disturbances, Fault};

pub(crate) struct KnownBug {
    pub(crate) summary: &'static str,
    /// The issue that fixes it.
    pub(crate) issue: u32,
    faults: &'static [Fault],
    invariants: &'static [Invariant],
    /// Whether the damage remains after the cluster has recovered from the fault.
    is_lasting: bool,
}

const KNOWN_BUGS: &[KnownBug] = &[];

/// The known bug that explains a violation, if any.
pub(crate) fn find(violation: &Violation, disturbances: &Disturbances) -> Option<&'static KnownBug> {
    KNOWN_BUGS
        .iter()
        .filter(|bug| bug.invariants.contains(&violation.invariant))
        .find(|bug| {
            let from = if bug.is_lasting {
                Time::ZERO
            } else {
                disturbances.read_window(violation.since).horizon
            };
            bug.faults
                .iter()
                .any(|fault| disturbances.overlaps(*fault, from..violation.at))
        })
}
