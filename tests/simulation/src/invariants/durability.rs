//! An acknowledged write survives, a rejected one never takes effect, and a timed-out one is not resent later.
//!
//! This file checks config content. Drains and overrides use the same registers, so the list invariants cover them.

use super::{Invariant, Violation};
use crate::model::history::History;
use crate::model::register::Outcome;

pub(super) fn check(history: &History, violations: &mut Vec<Violation>) {
    for listener in &history.listeners {
        let config = &history.configs[&listener.config];
        for (contact, view) in &listener.views {
            let window = history.disturbances.read_window(contact.at);
            let mut possible = config.content.possible(&window);
            if listener.is_in_canary {
                if config
                    .canary
                    .certain(&window)
                    .flatten()
                    .is_some_and(|canary| possible.iter().all(|other| *other < canary))
                {
                    possible.clear();
                }
                possible.extend(config.canary.possible(&window).into_iter().flatten());
            }
            if view.content.is_some_and(|version| possible.contains(&version)) {
                continue;
            }
            let write = config
                .content
                .writes
                .iter()
                .rfind(|write| Some(write.value) == view.content && write.sent <= contact.at);
            let invariant = match write.map(|write| write.outcome) {
                Some(Outcome::Rejected) => Invariant::RejectedWriteHasNoEffect,
                _ => Invariant::AcknowledgedWriteSurvives,
            };
            let problem = format!("has version {:?} instead of one of {possible:?}", view.content);
            violations.push(invariant.violated_by_config(listener, contact.at, problem));
        }
    }
}
