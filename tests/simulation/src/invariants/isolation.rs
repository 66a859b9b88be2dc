//! An account cannot read or change data outside its scope, and no list contains an address of another service.

use super::{Invariant, Violation};
use crate::model::history::History;

pub(super) fn check(history: &History, violations: &mut Vec<Violation>) {
    violations.extend(
        history
            .intrusions
            .iter()
            .map(|intrusion| Invariant::AccountStaysInScope.violated_by(intrusion)),
    );
    for (consumer, view) in history.list_views() {
        let own: Vec<_> = history
            .instances_of(consumer.service)
            .map(|instance| instance.to_string())
            .collect();
        if let Some(address) = view.addresses.iter().find(|address| !own.contains(address)) {
            let problem = format!("calls `{address}`, which is not an address of this service");
            violations.push(Invariant::ListHasOnlyOwnInstances.violated_by_list(consumer, view, problem));
        }
    }
}
