//! Finds the processes that a command adds and removes, and tells pods, overrides and the readiness gate about newcomers.
//!
//! Only an instance with a gate or a setting leaves a record when it departs, so all others cost one lookup per command.
//!
//! ```text
//!  system part: departures / NAMESPACE / "/services/shop 10.0.0.1:8080"          Departure
//! ```

use std::borrow::Cow;
use std::net::IpAddr;
use std::sync::{Arc, LazyLock};
use std::time::Duration;

use memchr::memmem::Finder;
use orana_core::Timestamp;
use orana_core::registry::tree;
use serde::{Deserialize, Serialize};
use xxhash_rust::xxh3::xxh3_64;

use super::{Continuity, Ending, Evidence, RECONNECT_WINDOW, Vacancy, continuity};
use crate::command::{Command, CommandAction};
use crate::id::LeaseId;
use crate::leases::lease::LeaseOrigin;
use crate::path;
use crate::records::area::Area;
use crate::records::record::Record;
use crate::records::system::{RecordWrite, SYSTEM_PREFIX};
use crate::registry::drain;
use crate::registry::gate::peer_group;
use crate::registry::instance::InstanceRef;
use crate::registry::instance_change::{InstanceObserver, encoded_parameter, event_of, locate};
use crate::registry::instance_record::InstanceRecord;
use crate::registry::pod::{Candidate, PodIdentity, WATCH_FAILURE};
use crate::registry::registration::{
    ClientProtocol, InstanceKind, Registration, RegistrationKey, RegistrationName, RegistrationRef,
};
use crate::registry::setting::InstanceKey;
use crate::registry::suspect::ServiceDirectory;
use crate::state::State;
use crate::tree::change::{ChangeKind, TreeChange};

/// Caps the departures of one namespace. The oldest one is forgotten first.
const MAX_DEPARTURES: u32 = 100_000;
/// A registration that reaches the log later than this was provisional, so consumers already have the instance.
const MAX_LOG_DELAY: Duration = Duration::from_secs(3);

static TIMESTAMP: LazyLock<Finder<'static>> = LazyLock::new(|| Finder::new("timestamp%3D"));
static APPLICATION: LazyLock<Finder<'static>> = LazyLock::new(|| Finder::new("application%3D"));

/// An ephemeral provider of this site that a command has added or removed.
pub(crate) struct Movement {
    pub(crate) directory: ServiceDirectory,
    pub(crate) instance: InstanceKey,
    /// Of a Dubbo URL, still encoded; otherwise empty.
    pub(crate) application: String,
    pub(crate) peer_group: String,
    pub(crate) evidence: Evidence,
    /// Whether an existing registration has come from another address.
    has_moved: bool,
}

/// The latest registration that has ended at an address.
#[derive(Serialize, Deserialize)]
struct Departure {
    ending: Ending,
    evidence: Evidence,
}

/// The parts of an entry that can reveal its process.
pub struct EntryParts<'e> {
    /// The clients that can call it.
    pub kind: InstanceKind,
    /// `None` for a znode.
    pub protocol: Option<ClientProtocol>,
    /// As in [`InstanceRef::name`].
    pub name: Cow<'e, str>,
    /// As in [`InstanceRef::data`].
    pub data: &'e [u8],
    /// The session of a znode, or else [`RegistrationKey::client`].
    pub connection: Option<LeaseId>,
}

impl Record for Departure {
    const AREA: Area = Area::Departures;
    const VERSION: u8 = 2;
}

impl EntryParts<'_> {
    /// What they reveal.
    pub fn evidence(&self) -> Evidence {
        let mut evidence = Evidence {
            connection: self.connection,
            ..Evidence::default()
        };
        let hash = |text: &str| (!text.is_empty()).then_some(xxh3_64(text.as_bytes()));
        if self.kind == InstanceKind::DubboProvider {
            evidence.started_at = encoded_parameter(&self.name, &TIMESTAMP).parse().ok();
            evidence.application = hash(self.application());
        } else if self.protocol.is_none() {
            evidence.started_at = curator_timestamp(self.data).filter(|_| self.kind == InstanceKind::DubboApplication);
        } else if let Some(record) = InstanceRecord::decode(self.data) {
            let timestamp = record.metadata.get("timestamp").and_then(|text| text.parse().ok());
            evidence.started_at = timestamp.filter(|_| self.kind == InstanceKind::DubboApplication);
            evidence.may_refresh = record.is_from_spring();
            if self.protocol == Some(ClientProtocol::Eureka) {
                evidence.host_name = spring_host_name(&self.name, record.port).and_then(hash);
            }
        }
        evidence
    }

    fn application(&self) -> &str {
        match self.kind {
            InstanceKind::DubboProvider => encoded_parameter(&self.name, &APPLICATION),
            InstanceKind::Plain | InstanceKind::DubboApplication => "",
        }
    }
}

/// The application of an entry with this name: that in a Dubbo URL, still encoded, or else the one of its directory.
pub(crate) fn application_of<'e>(directory: &'e str, name: &'e str) -> &'e str {
    match tree::category_of_directory(directory) {
        Some(_) => encoded_parameter(name, &APPLICATION),
        None => directory.rsplit('/').next().unwrap_or_default(),
    }
}

fn uid_hash(pod: &PodIdentity) -> u64 {
    xxh3_64(pod.uid.as_bytes())
}

fn curator_timestamp(data: &[u8]) -> Option<Timestamp> {
    let (_, rest) = std::str::from_utf8(data).ok()?.split_once(r#""timestamp":""#)?;
    rest.split('"').next()?.parse().ok()
}

/// The host name in an ID of the form `HOST:APPLICATION:PORT`, which is Spring's default.
fn spring_host_name(id: &str, port: u16) -> Option<&str> {
    let [host, application, named_port] = Vec::from_iter(id.split(':'))[..] else {
        return None;
    };
    let is_name = |text: &str| text.parse::<IpAddr>().is_err();
    (is_name(host) && is_name(application) && named_port.parse() == Ok(port)).then_some(host)
}

impl InstanceRef<'_> {
    fn evidence(&self) -> Evidence {
        let parts = EntryParts {
            kind: self.class().map_or(InstanceKind::Plain, |class| class.kind),
            protocol: self.protocol,
            name: Cow::Borrowed(&self.name),
            data: self.data,
            connection: self.protocol.map_or(self.lease, |_| self.client),
        };
        parts.evidence()
    }
}

impl Movement {
    fn of_change(command: &Command, change: &TreeChange) -> Option<Movement> {
        let (namespace, directory, address) = locate(change)?;
        if !change.is_ephemeral || !drain::applies_to(directory) {
            return None;
        }
        let (_, node) = path::split(&change.path)?;
        let mut parts = EntryParts {
            kind: change.entry.kind()?,
            protocol: None,
            name: node.into(),
            data: change.data(),
            connection: command.issuer,
        };
        if change.path.starts_with(SYSTEM_PREFIX) {
            let parsed = RegistrationName::parse(node.into())?;
            // The other site or registry knows its processes itself.
            let is_arriving_copy = parsed.protocol.is_copy() && change.kind == ChangeKind::Created;
            if is_arriving_copy || parsed.protocol == ClientProtocol::Site {
                return None;
            }
            parts.protocol = Some(parsed.protocol);
            parts.name = parsed.name;
            parts.connection = parsed.client;
        }
        Some(Movement {
            directory: ServiceDirectory::from_stored(namespace, directory),
            instance: InstanceKey::of_entry(directory, &parts.name, &address),
            application: parts.application().to_owned(),
            peer_group: peer_group(parts.kind, &parts.name, parts.protocol, parts.data),
            evidence: parts.evidence(),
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
        let before = Movement::of_change(command, change)?;
        let updated = change.clone().with_data(&Some(registration.record[..].into()));
        let after = Movement::of_change(command, &updated)?;
        (before.instance != after.instance).then_some(Movement {
            has_moved: true,
            ..after
        })
    }

    fn candidate(&self, origin: LeaseOrigin, has_reconnected: bool) -> Candidate {
        let application = match &*self.application {
            "" => application_of(&self.directory.path, ""),
            of_url => of_url,
        };
        Candidate {
            instance: self.instance.clone(),
            origin,
            application: application.to_owned(),
            peer_group: self.peer_group.clone(),
            has_reconnected,
        }
    }

    fn departure_name(&self) -> String {
        format!("{} {}", self.directory.path, self.instance)
    }
}

impl State {
    /// Follows the processes that `changes[start..]` add and remove. `origin` is that of their lease.
    pub(crate) fn follow_processes(
        &mut self,
        command: &Command,
        origin: Option<LeaseOrigin>,
        changes: &mut Vec<TreeChange>,
        start: usize,
        observers: &[Arc<dyn InstanceObserver>],
    ) {
        let has_pods = self.has_pods();
        let follows_all = has_pods || self.has_gates();
        if !(follows_all || self.has_settings()) || (self.is_fork() && !has_pods) {
            return;
        }
        let is_followed = |change: &&TreeChange| {
            locate(change)
                .is_some_and(|(namespace, path, _)| follows_all || self.settings_directory(namespace, path).is_some())
        };
        let mut departures = Vec::new();
        let mut arrivals = Vec::new();
        for change in changes[start..].iter().filter(is_followed) {
            match change.kind {
                ChangeKind::Created => arrivals.extend(Movement::of_change(command, change)),
                ChangeKind::Deleted => departures.extend(Movement::of_change(command, change)),
                ChangeKind::DataSet => arrivals.extend(Movement::of_new_address(command, change)),
            }
        }
        let ending = Ending::of(event_of(command, ChangeKind::Deleted), !command.identities.is_empty());
        for departure in departures {
            self.record_departure(departure, ending);
        }
        let was_provisional = command.received_at.is_some_and(|at| self.at - at > MAX_LOG_DELAY);
        for mut arrival in arrivals {
            let origin = origin.filter(|_| has_pods);
            let candidate = origin.map(|origin| arrival.candidate(origin, self.is_reconnect(command)));
            if !was_provisional && self.is_watched(&arrival) {
                let pod = candidate.as_ref().and_then(|one| self.pod_of_candidate(one));
                arrival.evidence.pod = pod.map(|(pod, _)| uid_hash(&pod.identity));
                let continuity = self.continuity_of(&arrival);
                self.pass_on_setting(&arrival.directory, &arrival.instance, continuity, changes);
                self.hold_if_new(&arrival, continuity, changes);
            }
            if let Some(candidate) = candidate {
                self.bind_pod(&arrival.directory, &candidate, changes, observers);
            }
        }
    }

    /// When the process behind a new registration of a connection first registered the instance. A Nacos client that moves
    /// to another member registers again while the lease of its previous connection still exists.
    pub(crate) fn first_registered_at(&self, key: &RegistrationKey) -> Option<Timestamp> {
        self.registrations_of_client(key).map(|own| own.registered_at).min()
    }

    /// The registrations of the same instance on all connections that have the fingerprint of the one in `key`.
    fn registrations_of_client(&self, key: &RegistrationKey) -> impl Iterator<Item = RegistrationRef<'_>> {
        let fingerprint = |lease: Option<LeaseId>| self.lease(lease?)?.client;
        let client = fingerprint(key.client);
        let alike = client.map(|_| self.registrations_like(key)).unwrap_or_default();
        alike
            .into_iter()
            .filter(move |other| fingerprint(other.client) == client)
    }

    /// Whether a command repeats a registration whose connection was never reported lost, as after the server has asked
    /// the client to move. Without a watch, no record of a new pod would correct a wrong answer.
    fn is_reconnect(&self, command: &Command) -> bool {
        let CommandAction::Register(Registration { key, .. }) = &command.action else {
            return false;
        };
        let mut connections = self.registrations_of_client(key).filter_map(|own| own.client);
        connections.any(|lease| Some(lease) != key.client && self.suspicion(lease).is_none())
            && self.pod_api_failure(WATCH_FAILURE).is_none()
    }

    /// The writes that delete up to `limit` expired departures of each namespace. The state machine deletes them only
    /// at the namespace's next departure, which may never come.
    pub fn expired_departures(&self, now: Timestamp, limit: usize) -> Vec<RecordWrite> {
        let mut removals = Vec::new();
        for namespace in self.record_names(Area::Departures, &[]) {
            let oldest = self.records(Area::Departures, &[namespace]).take(limit);
            for record in oldest.take_while(|record| now - record.changed_at > RECONNECT_WINDOW) {
                removals.push(Departure::delete(&[namespace, record.name]).expecting(record.changed));
            }
        }
        removals
    }

    fn is_watched(&self, movement: &Movement) -> bool {
        let has_setting = self.setting(&movement.directory, &movement.instance).is_some();
        !self.is_fork() && (has_setting || self.gate_policy(&movement.directory, &movement.application).is_some())
    }

    /// The [`Evidence::pod`] of the process that has had the instance so far.
    fn previous_pod(&self, movement: &Movement) -> Option<u64> {
        let binding = self.setting_or_default(&movement.directory, &movement.instance).pod;
        binding.map(|binding| uid_hash(&binding.pod))
    }

    /// The closest relation to the other registrations of the instance, or else to the one that left last.
    fn continuity_of(&self, arrival: &Movement) -> Continuity {
        let is_earlier = |entry: &InstanceRef<'_>| {
            !arrival.has_moved
                && entry.protocol != Some(ClientProtocol::Site)
                && self.tree.node(entry.version.slot).czxid != self.zxid
        };
        let earlier = self
            .entries_of(&arrival.directory, &arrival.instance)
            .filter(is_earlier);
        let pod = self.previous_pod(arrival);
        let overlapping = earlier.map(|entry| {
            continuity(
                &Evidence {
                    pod,
                    ..entry.evidence()
                },
                None,
                &arrival.evidence,
            )
        });
        if let Some(closest) = overlapping.min() {
            return closest;
        }
        let Ok(Some(departure)) = Departure::load(self, &[&arrival.directory.namespace, &arrival.departure_name()])
        else {
            return Continuity::New;
        };
        // One command can replace a registration, and then the address was never vacant.
        let vacancy = (departure.created != self.zxid).then(|| Vacancy {
            ending: departure.value.ending,
            duration: self.at - departure.created_at,
        });
        let previous = Evidence {
            pod: pod.or(departure.value.evidence.pod),
            ..departure.value.evidence
        };
        continuity(&previous, vacancy, &arrival.evidence)
    }

    fn record_departure(&mut self, movement: Movement, ending: Ending) {
        if !self.is_watched(&movement) {
            return;
        }
        let key = [&*movement.directory.namespace, &movement.departure_name()];
        let at_address = || Some(uid_hash(&self.pod_at(&movement.instance.address().host)?.identity));
        let evidence = Evidence {
            pod: self.previous_pod(&movement).or_else(at_address),
            ..movement.evidence
        };
        let departure = Departure { ending, evidence };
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
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_the_default_id_of_spring_names_a_host() {
        for (id, expected) in [
            ("shop-7d9f-x2x:shop:8080", Some("shop-7d9f-x2x")),
            ("10.0.0.1:shop:8080", None),
            ("shop:10.0.0.1:8080", None),
            ("vm1:shop:1f2e3d", None),
            ("vm1:8080", None),
        ] {
            assert_eq!(spring_host_name(id, 8080), expected, "{id}");
        }
    }
}
