//! The gate's part of each command: holds new processes, and releases instances that are needed.

use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};

use super::{Hold, HoldReason, can_hold};
use crate::command::{Command, CommandAction};
use crate::id::LeaseId;
use crate::registry::instance::{Address, InstanceRef};
use crate::registry::instance_change::locate;
use crate::registry::instance_record::InstanceRecord;
use crate::registry::process::{Continuity, Movement};
use crate::registry::registration::{ClientProtocol, InstanceKind};
use crate::registry::setting::InstanceKey;
use crate::registry::site::group_of;
use crate::registry::status::ServingStatus;
use crate::registry::suspect::ServiceDirectory;
use crate::state::State;
use crate::tree::change::TreeChange;

/// Computes [`Hold::peer_group`]. A Nacos client can subscribe to a single cluster, whose list must not become empty.
pub(crate) fn peer_group(kind: InstanceKind, name: &str, protocol: Option<ClientProtocol>, data: &[u8]) -> String {
    let group = group_of(kind, name);
    let cluster = match protocol {
        Some(ClientProtocol::Nacos) => InstanceRecord::decode(data).and_then(|record| record.zone),
        _ => None,
    };
    match cluster {
        None => group.into(),
        Some(cluster) => format!("{group} {cluster}"),
    }
}

/// The lease whose instances a command may turn into suspects.
fn suspected_lease(command: &Command) -> Option<LeaseId> {
    match command.action {
        CommandAction::ReportDisconnection => command.issuer,
        CommandAction::ReportHeartbeatStatus { lease, .. } | CommandAction::Preserve { lease, .. } => Some(lease),
        _ => None,
    }
}

impl State {
    /// Lists the instances that their services need after `changes[start..]`: first those that the gate holds, and then
    /// those whose pods are out of service.
    pub(crate) fn follow_minimums(&mut self, command: &Command, changes: &mut Vec<TreeChange>, start: usize) {
        let (has_gates, has_pods) = (self.has_gates() && !self.is_fork(), self.has_pods());
        if !has_gates && !has_pods {
            return;
        }
        let changed = changes[start..].iter().filter_map(locate);
        let mut directories =
            BTreeSet::from_iter(changed.map(|(namespace, path, _)| ServiceDirectory::from_stored(namespace, path)));
        // A lost connection makes suspects of instances without changing their nodes.
        if let Some(lease) = suspected_lease(command) {
            directories.extend(self.registered_services(lease));
        }
        for directory in &directories {
            if has_gates {
                self.release_needed(directory, changes);
            }
            if has_pods {
                self.list_needed_pods(directory, changes);
            }
        }
    }

    /// Releases every instance. A member without quorum cannot tell when a hold would end.
    pub(crate) fn release_all(&mut self, changes: &mut Vec<TreeChange>) {
        for (directory, instance, _) in self.holds() {
            self.set_hold(&directory, &instance, None, changes);
        }
    }

    pub(crate) fn hold_if_new(&mut self, arrival: &Movement, continuity: Continuity, changes: &mut Vec<TreeChange>) {
        let Some((key, policy)) = self.gate_policy(&arrival.directory, &arrival.application) else {
            return;
        };
        let is_long_running = arrival
            .evidence
            .started_at
            .is_some_and(|at| self.at - at > policy.max_wait);
        if is_long_running || continuity < Continuity::New {
            return;
        }
        let hold = Hold {
            since: self.at,
            policy: key,
            peer_group: arrival.peer_group.clone(),
            reason: if policy.has_probe {
                HoldReason::FirstProbe
            } else {
                HoldReason::Delay
            },
        };
        self.set_hold(&arrival.directory, &arrival.instance, Some(hold), changes);
    }

    /// Releases the instances that have waited longest, until enough are serving. An orchestrator does not know about
    /// the gate, and may stop all old instances meanwhile.
    fn release_needed(&mut self, directory: &ServiceDirectory, changes: &mut Vec<TreeChange>) {
        let mut by_group: BTreeMap<String, Vec<(InstanceKey, Hold)>> = BTreeMap::new();
        let holds = self.holds_in(directory).into_iter();
        for (instance, hold) in holds.filter(|(_, hold)| hold.is_in_effect()) {
            by_group
                .entry(hold.peer_group.clone())
                .or_default()
                .push((instance, hold));
        }
        for mut holds in by_group.into_values() {
            holds.sort_by_key(|(_, hold)| Reverse(hold.since));
            while let Some((instance, hold)) = holds.last()
                && !self.has_enough_serving(directory, hold, holds.len())
            {
                self.set_hold(directory, instance, None, changes);
                holds.pop();
            }
        }
    }

    /// Whether `held` instances like that of `hold` can stay out of the lists.
    fn has_enough_serving(&self, directory: &ServiceDirectory, hold: &Hold, held: usize) -> bool {
        let Some(policy) = hold.policy(self) else {
            return false;
        };
        let is_enough = |serving| can_hold(serving, held, policy.min_serving_percent);
        is_enough(self.count_serving_peers(directory, &hold.peer_group, is_enough))
    }

    /// Counts the serving instances of a peer group until their number `is_enough`. Usually the first few entries decide.
    pub(crate) fn count_serving_peers(
        &self,
        directory: &ServiceDirectory,
        group: &str,
        is_enough: impl Fn(usize) -> bool,
    ) -> usize {
        let is_serving_peer = |entry: &InstanceRef<'_>| {
            entry.protocol != Some(ClientProtocol::Site)
                && entry.status(directory).is_some_and(ServingStatus::is_serving)
                && entry
                    .class()
                    .is_some_and(|class| peer_group(class.kind, &entry.name, entry.protocol, entry.data) == group)
        };
        let mut serving = BTreeSet::new();
        for entry in self.instances(directory).filter(is_serving_peer) {
            serving.extend(entry.address(&directory.path).map(Address::into_owned));
            if is_enough(serving.len()) {
                break;
            }
        }
        serving.len()
    }

    fn set_hold(
        &mut self,
        directory: &ServiceDirectory,
        instance: &InstanceKey,
        hold: Option<Hold>,
        changes: &mut Vec<TreeChange>,
    ) {
        let mut setting = self.setting_or_default(directory, instance);
        setting.hold = hold;
        self.replace_setting(directory, instance, &setting, changes);
    }
}
