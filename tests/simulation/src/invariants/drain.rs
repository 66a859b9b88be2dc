//! After "safe to stop", no connected or regularly polling subscriber holds the address.

use super::{Invariant, Violation};
use crate::model::history::{History, ListView};
use crate::model::instances::MAX_SILENCE;
use crate::model::names::Protocol;
use crate::model::register::ReadWindow;

pub(super) fn check(history: &History, violations: &mut Vec<Violation>) {
    for drain in &history.drains {
        let Some(safe) = &drain.safe else { continue };
        // A restore, or a delayed request to end an earlier drain, can end this one.
        let window = ReadWindow {
            horizon: safe.start,
            at: safe.start,
            ..history.disturbances.read_window(safe.end)
        };
        if history.overrides[&drain.instance].is_drained.certain(&window) != Some(true) {
            continue;
        }
        // A consumer holds each list until its next response.
        let holds_address = |pair: &&[ListView]| {
            let (from, until) = (pair[0].contact.at, pair[1].contact.at);
            pair[0].contains(drain.instance) && until - from <= MAX_SILENCE && from < safe.end && safe.start < until
        };
        for consumer in history
            .consumers
            .iter()
            .filter(|consumer| consumer.protocol != Protocol::Console)
        {
            if let Some([view, _]) = consumer.views.windows(2).find(holds_address) {
                let problem = format!("holds {}, which was safe to stop at {:.3?}", drain.instance, safe.start);
                violations.push(Violation {
                    at: view.contact.at.max(safe.start),
                    ..Invariant::SafeToStopMeansUnused.violated_by_list(consumer, view, problem)
                });
            }
        }
    }
}
