//! The gate's part of each command: records departures, holds new processes, and releases instances that are needed.

use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use orana_core::Timestamp;
use orana_core::registry::tree;

use super::{Departure, Hold, HoldReason, RECONNECT_WINDOW, can_hold, is_same_process};
use crate::command::{Command, CommandAction};
use crate::id::LeaseId;
use crate::path;
use crate::records::area::Area;
use crate::records::record::Record;
use crate::records::system::SYSTEM_PREFIX;
use crate::registry::drain;
use crate::registry::instance::{Address, InstanceRef};
use crate::registry::instance_change::{encoded_parameter, is_deregistration, locate};
use crate::registry::instance_record::InstanceRecord;
use crate::registry::registration::{ClientProtocol, InstanceKind, RegistrationName};
use crate::registry::setting::InstanceKey;
use crate::registry::site::group_of;
use crate::registry::status::ServingStatus;
use crate::registry::suspect::ServiceDirectory;
use crate::state::State;
use crate::tree::change::{ChangeKind, TreeChange};

/// Caps the departures of one namespace. The oldest one is forgotten first.
const MAX_DEPARTURES: u32 = 100_000;
/// A registration that reaches the log later than this was provisional, so consumers already have the instance.
const MAX_LOG_DELAY: Duration = Duration::from_secs(3);

/// An ephemeral provider of this site that a command has added or removed.
struct Movement {
    directory: ServiceDirectory,
    instance: InstanceKey,
    /// Of a Dubbo URL, still encoded; otherwise empty.
    application: String,
    peer_group: String,
    started_at: Option<Timestamp>,
    /// Whether an existing registration has come from another address.
    has_moved: bool,
}

/// The `timestamp` that Dubbo puts into a provider's URL, and into the metadata of an application's instance.
fn reported_start(kind: InstanceKind, name: &str, data: &[u8], is_record: bool) -> Option<Timestamp> {
    match kind {
        InstanceKind::Plain => None,
        InstanceKind::DubboProvider => encoded_parameter(name, "timestamp%3D").parse().ok(),
        InstanceKind::DubboApplication if is_record => {
            InstanceRecord::decode(data)?.metadata.get("timestamp")?.parse().ok()
        }
        InstanceKind::DubboApplication => {
            let (_, rest) = std::str::from_utf8(data).ok()?.split_once(r#""timestamp":""#)?;
            rest.split('"').next()?.parse().ok()
        }
    }
}

/// Computes [`Hold::peer_group`]. A Nacos client can subscribe to a single cluster, whose list must not become empty.
fn peer_group(kind: InstanceKind, name: &str, protocol: Option<ClientProtocol>, data: &[u8]) -> String {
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

impl Movement {
    fn of_change(change: &TreeChange) -> Option<Movement> {
        let (namespace, directory, address) = locate(change)?;
        if !change.is_ephemeral || !drain::applies_to(directory) {
            return None;
        }
        let (_, node) = path::split(&change.path)?;
        let is_record = change.path.starts_with(SYSTEM_PREFIX);
        let (name, protocol) = if is_record {
            let parsed = RegistrationName::parse(node.into())?;
            // The other site or registry has its own idea of readiness.
            let is_arriving_copy = parsed.protocol.is_copy() && change.kind == ChangeKind::Created;
            if is_arriving_copy || parsed.protocol == ClientProtocol::Site {
                return None;
            }
            (parsed.name, Some(parsed.protocol))
        } else {
            (node.into(), None)
        };
        let kind = change.entry.kind()?;
        let is_url = tree::category_of_directory(directory).is_some();
        let application = if is_url {
            encoded_parameter(&name, "application%3D")
        } else {
            ""
        };
        Some(Movement {
            directory: ServiceDirectory::from_stored(namespace, directory),
            instance: InstanceKey::of_entry(directory, &name, &address),
            application: application.to_owned(),
            peer_group: peer_group(kind, &name, protocol, change.data()),
            started_at: reported_start(kind, &name, change.data(), is_record),
            has_moved: false,
        })
    }

    /// The arrival of a registration that keeps its name but changes its address. A recreated StatefulSet pod does that
    /// with its Eureka instance ID.
    fn of_new_address(command: &Command, change: &TreeChange) -> Option<Movement> {
        let CommandAction::Register(registration) = &command.action else {
            return None;
        };
        if change.entry.is_touch || !change.path.starts_with(SYSTEM_PREFIX) || registration.key.protocol.is_copy() {
            return None;
        }
        let before = Movement::of_change(change)?;
        let after = Movement::of_change(&change.clone().with_data(&Some(registration.record[..].into())))?;
        (before.instance != after.instance).then_some(Movement {
            has_moved: true,
            ..after
        })
    }

    fn departure_name(&self) -> String {
        format!("{} {}", self.directory.path, self.instance)
    }
}

impl State {
    /// Applies the gate to the instances that `changes[start..]` add, remove and touch.
    pub(crate) fn follow_gates(&mut self, command: &Command, changes: &mut Vec<TreeChange>, start: usize) {
        if !self.has_gates() || self.is_fork() {
            return;
        }
        let mut directories = BTreeSet::new();
        let mut departures = Vec::new();
        let mut arrivals = Vec::new();
        for change in &changes[start..] {
            let Some((namespace, directory, _)) = locate(change) else {
                continue;
            };
            directories.insert(ServiceDirectory::from_stored(namespace, directory));
            match change.kind {
                ChangeKind::Created => arrivals.extend(Movement::of_change(change)),
                ChangeKind::Deleted => departures.extend(Movement::of_change(change)),
                ChangeKind::DataSet => arrivals.extend(Movement::of_new_address(command, change)),
            }
        }
        // A lost connection makes suspects of instances without changing their nodes.
        if let Some(lease) = suspected_lease(command) {
            directories.extend(self.registered_services(lease));
        }
        for departure in departures {
            self.record_departure(&departure, is_deregistration(command));
        }
        let was_provisional = command.received_at.is_some_and(|at| self.at - at > MAX_LOG_DELAY);
        for arrival in arrivals.iter().filter(|_| !was_provisional) {
            self.hold_if_new(arrival, changes);
        }
        for directory in &directories {
            self.release_needed(directory, changes);
        }
    }

    /// Releases every instance. A member without quorum cannot tell when a hold would end.
    pub(crate) fn release_all(&mut self, changes: &mut Vec<TreeChange>) {
        for (directory, instance, _) in self.holds() {
            self.set_hold(&directory, &instance, None, changes);
        }
    }

    fn record_departure(&mut self, movement: &Movement, is_deliberate: bool) {
        if self.gate_policy(&movement.directory, &movement.application).is_none() {
            return;
        }
        let departure = Departure {
            is_deliberate,
            started_at: movement.started_at,
        };
        let key = [&*movement.directory.namespace, &movement.departure_name()];
        // Deleting first keeps the records in the order of their times. There may be none, which is a rejection.
        let _ = self.write_record(&Departure::delete(&key), &mut Vec::new());
        let _ = self.write_record(&departure.put(&key), &mut Vec::new());
        self.forget_old_departures(&movement.directory.namespace);
    }

    fn forget_old_departures(&mut self, namespace: &str) {
        let Some(parent) = self.system_node(&[Area::Departures.name(), namespace]) else {
            return;
        };
        loop {
            let is_full = self.tree.node(parent).children > MAX_DEPARTURES;
            let oldest = self.tree.children(parent).next();
            match oldest.filter(|slot| is_full || self.at - self.tree.node(*slot).ctime > RECONNECT_WINDOW) {
                Some(slot) => self.forget_system_node(slot),
                None => return,
            }
        }
    }

    fn hold_if_new(&mut self, arrival: &Movement, changes: &mut Vec<TreeChange>) {
        let Some((key, policy)) = self.gate_policy(&arrival.directory, &arrival.application) else {
            return;
        };
        let is_long_running = arrival.started_at.is_some_and(|at| self.at - at > policy.max_wait);
        let is_failover = !arrival.has_moved && self.is_already_registered(arrival);
        if is_long_running || is_failover || self.has_recently_left(arrival) {
            return;
        }
        let hold = Hold {
            since: self.at,
            policy: key,
            peer_group: arrival.peer_group.clone(),
            reason: match policy.probe {
                Some(_) => HoldReason::FirstProbe,
                None => HoldReason::Delay,
            },
        };
        self.set_hold(&arrival.directory, &arrival.instance, Some(hold), changes);
    }

    fn has_recently_left(&self, arrival: &Movement) -> bool {
        let stored = Departure::load(self, &[&arrival.directory.namespace, &arrival.departure_name()]);
        let stored = stored.ok().flatten();
        stored.is_some_and(|stored| is_same_process(stored.value, self.at - stored.created_at, arrival.started_at))
    }

    /// A client that fails over registers again while its previous registration still exists.
    fn is_already_registered(&self, arrival: &Movement) -> bool {
        let is_of_same_process = |entry: InstanceRef<'_>| {
            let kind = entry.class().map_or(InstanceKind::Plain, |class| class.kind);
            let started_at = reported_start(kind, &entry.name, entry.data, entry.protocol.is_some());
            let is_earlier = self.tree.node(entry.version.slot).czxid != self.zxid;
            is_earlier
                && started_at
                    .zip(arrival.started_at)
                    .is_none_or(|(one, other)| one == other)
        };
        let entries = self.entries_of(&arrival.directory, &arrival.instance);
        entries
            .filter(|entry| entry.protocol != Some(ClientProtocol::Site))
            .any(is_of_same_process)
    }

    /// Releases the instances that have waited longest, until enough are serving. An orchestrator does not know about
    /// the gate, and may stop all old instances meanwhile.
    fn release_needed(&mut self, directory: &ServiceDirectory, changes: &mut Vec<TreeChange>) {
        let mut by_group: BTreeMap<String, Vec<(InstanceKey, Hold)>> = BTreeMap::new();
        for (instance, hold) in self.holds_in(directory) {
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

    /// Whether `held` instances like that of `hold` can stay out of the lists. Usually the first few entries decide.
    fn has_enough_serving(&self, directory: &ServiceDirectory, hold: &Hold, held: usize) -> bool {
        let Some(policy) = hold.policy(self) else {
            return false;
        };
        let is_serving_peer = |entry: &InstanceRef<'_>| {
            entry.protocol != Some(ClientProtocol::Site)
                && entry.status(directory).is_some_and(ServingStatus::is_serving)
                && entry.class().is_some_and(|class| {
                    peer_group(class.kind, &entry.name, entry.protocol, entry.data) == hold.peer_group
                })
        };
        let mut serving = BTreeSet::new();
        self.instances(directory).filter(is_serving_peer).any(|entry| {
            serving.extend(entry.address(&directory.path).map(Address::into_owned));
            can_hold(serving.len(), held, policy.min_serving_percent)
        })
    }

    fn set_hold(
        &mut self,
        directory: &ServiceDirectory,
        instance: &InstanceKey,
        hold: Option<Hold>,
        changes: &mut Vec<TreeChange>,
    ) {
        let stored = self.setting(directory, instance).and_then(|stored| stored.setting);
        let mut setting = stored.unwrap_or_default();
        setting.hold = hold;
        self.replace_setting(directory, instance, &setting, changes);
    }
}
