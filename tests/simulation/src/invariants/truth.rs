//! The console reports as serving what clients are sent, and no response claims something that did not happen.

use super::{Invariant, Violation};
use crate::model::history::History;
use crate::model::names::Protocol;

pub(super) fn check(history: &History, violations: &mut Vec<Violation>) {
    let faults = &history.disturbances;
    let false_reports = history.false_reports.iter().filter(|report| faults.is_calm(report.at));
    violations.extend(false_reports.map(|report| Invariant::ResponsesAreTrue.violated_by(report)));

    for (consumer, view) in history
        .list_views()
        .filter(|(consumer, _)| consumer.protocol == Protocol::Console)
    {
        let window = faults.read_window(view.contact.at);
        for instance in history.instances_of(consumer.service) {
            let is_expected =
                instance.site == consumer.site && faults.is_calm(window.at) && history.must_serve(instance, &window);
            let problem = match view.contains(instance) {
                true if !history.may_serve(instance, &window) => format!("shows {instance} as serving"),
                false if is_expected => format!("does not show {instance} as serving"),
                _ => continue,
            };
            violations.push(Invariant::ConsoleMatchesClients.violated_by_list(consumer, view, problem));
        }
    }
}
