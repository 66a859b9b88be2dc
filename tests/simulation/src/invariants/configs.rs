//! A listener is not moved back to an older version, except by an undo, a stopped canary, a restore, or its own read at
//! a member without quorum. No write changes attributes that it did not name, and a data key counts as content.

use super::{Invariant, Violation};
use crate::model::Time;
use crate::model::disturbances::Fault;
use crate::model::history::{Config, ConfigView, History, Listener, Version};
use crate::model::names::Protocol;
use crate::model::register::{Outcome, ReadWindow};

pub(super) fn check(history: &History, violations: &mut Vec<Violation>) {
    for listener in &history.listeners {
        let config = &history.configs[&listener.config];
        let mut previous = None;
        for (contact, view) in &listener.views {
            let window = history.disturbances.read_window(contact.at);
            if let Some(problem) = check_attributes(config, listener, view, &window) {
                violations
                    .push(Invariant::WriteChangesOnlyWhatItNames.violated_by_config(listener, contact.at, problem));
            }
            // The console does not listen: each of its reads stands alone.
            if let Some((from, to)) = previous.zip(view.content)
                && to < from
                && listener.protocol != Protocol::Console
                && !listener.reads_without_quorum.contains(&contact.at)
                && !history.disturbances.overlaps(Fault::Restore, window.horizon..window.at)
                && !may_go_back(config, from, to, contact.at)
            {
                let problem = format!("went from version {from} back to {to} at member {}", contact.member);
                violations.push(Invariant::ListenerNeverGoesBack.violated_by_config(listener, contact.at, problem));
            }
            previous = view.content;
        }
    }
}

fn check_attributes(config: &Config, listener: &Listener, view: &ConfigView, window: &ReadWindow) -> Option<String> {
    let content = view.content?;
    match listener.protocol {
        Protocol::NacosGrpc | Protocol::NacosHttp => {
            let expected = config.encrypted.get(&content).copied();
            (view.data_key != expected)
                .then(|| format!("has version {content} with the data key of {:?}", view.data_key))
        }
        Protocol::Console => {
            let possible = config.description.possible(window);
            let is_right = view
                .description
                .is_some_and(|description| possible.contains(&description));
            (!is_right).then(|| format!("has description {:?} instead of one of {possible:?}", view.description))
        }
        _ => None,
    }
}

fn may_go_back(config: &Config, from: Version, to: Version, at: Time) -> bool {
    let writes_of = |version| {
        let contents = config.content.writes.iter().filter(move |write| write.value == version);
        let canaries = config
            .canary
            .writes
            .iter()
            .filter(move |write| write.value == Some(version));
        canaries
            .map(|write| (write.sent, write.outcome))
            .chain(contents.map(|write| (write.sent, write.outcome)))
    };
    let Some((published, _)) = writes_of(from).next() else {
        return false;
    };
    let is_reverted = config.reverts.iter().any(|sent| (published..=at).contains(sent));
    let was_in_flight =
        writes_of(to).any(|(_, outcome)| matches!(outcome, Outcome::Unknown { until } if until >= published));
    is_reverted || was_in_flight
}
