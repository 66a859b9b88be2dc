//! The only place that decides what a client gets in a list of instances. The state decides the same for
//! ZooKeeper clients, with the same functions for kinds and for the serving status.

use orana_core::Timestamp;
use orana_core::spring_metadata::{COPIED_WEIGHT_KEY, WEIGHT_KEY, parse_weight};
use orana_state::registration::KindSet;
use orana_state::setting::OverrideStatus;
use orana_state::status::{Liveness, ServingStatus, SuspectReason, is_listed_as_callable};
use orana_state::{ClientProtocol, InstanceKind, InstanceRecord};

use super::{DEFAULT_WEIGHT, Health, Instance, Registration, UnhealthyCause, health};
use crate::ServiceKind;

/// The metadata keys that Spring Cloud uses for an instance's zone and for a TLS port.
const ZONE_KEY: &str = "zone";
const SECURE_KEY: &str = "secure";
/// Caps the total size of an operator setting's metadata, which is repeated in every entry of the instance.
const MAX_REPEATED_SETTING_BYTES: usize = 1 << 20;

/// A client that reads lists.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ListReader {
    /// A Nacos client.
    Nacos,
    /// A Eureka client.
    Eureka,
    /// A client of the HTTP API.
    Http,
    /// A Dubbo consumer that looks for an application through the HTTP API.
    DubboApplications,
}

/// The consumers of a service that get the same instances. Safety checks must leave each audience an instance.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct ListAudience {
    /// What they call. [`InstanceKind::DubboProvider`] includes the applications that provide the interface.
    pub kind: InstanceKind,
    /// `None` for clients that do not prefer the registrations of their own protocol, such as ZooKeeper clients.
    reader: Option<ListReader>,
}

impl ListAudience {
    /// All possible audiences of a service, whether or not such consumers are connected.
    pub fn all_of(service: ServiceKind) -> impl Iterator<Item = ListAudience> {
        let kinds: &'static [InstanceKind] = if service == ServiceKind::Interface {
            &[InstanceKind::DubboProvider]
        } else {
            &[InstanceKind::Plain, InstanceKind::DubboApplication]
        };
        let readers = [
            None,
            Some(ListReader::Nacos),
            Some(ListReader::Eureka),
            Some(ListReader::Http),
        ];
        kinds
            .iter()
            .flat_map(move |&kind| readers.map(|reader| ListAudience { kind, reader }))
    }

    /// Whether the instance is known to serve these consumers, so that it can replace another one.
    pub fn is_served_by(self, instance: &Instance) -> bool {
        self.registrations(instance)
            .any(|one| instance.status_of(one).is_serving() && !is_skipped_by_sdk(instance, one))
    }

    /// Whether removing the instance is a loss to these consumers. They also call a suspect instance, and a Dubbo
    /// provider with `weight=0` in its URL if no provider has a higher weight.
    pub fn may_call(self, instance: &Instance) -> bool {
        self.registrations(instance)
            .any(|one| health(instance, one, Timestamp::MAX).is_listed())
    }

    /// As in [`listed`], a registration of the reader's own protocol replaces all others, even if it is not serving,
    /// unless it [`is_superseded`].
    fn registrations(self, instance: &Instance) -> impl Iterator<Item = &Registration> {
        let candidates = instance.registrations.iter().filter(move |one| {
            let has_kind = self.kind == InstanceKind::DubboProvider || one.kind == self.kind;
            has_kind && !matches!(instance.status_of(one), ServingStatus::Unlisted(_))
        });
        let has_own = candidates
            .clone()
            .any(|one| self.owns(one) && !is_superseded(instance, one));
        candidates.filter(move |one| !has_own || self.owns(one))
    }

    fn owns(self, registration: &Registration) -> bool {
        self.reader.is_some_and(|reader| reader.owns(registration))
    }
}

/// Whether a persistent registration has failed its health check, while a local client keeps the same instance alive.
/// That client ends the failover to other sites, so the check must not leave one protocol's consumers without the instance.
fn is_superseded(instance: &Instance, registration: &Registration) -> bool {
    let is_replacement = |other: &Registration| {
        other.lease.is_some()
            && other.kind == registration.kind
            && other.protocol != Some(ClientProtocol::Site)
            && !other.is_protected
            && instance.status_of(other).is_serving()
    };
    registration.lease.is_none()
        && instance.registrations.iter().any(is_replacement)
        && matches!(
            health(instance, registration, Timestamp::MAX),
            Health::Unhealthy(UnhealthyCause::FailedCheck(_))
        )
}

/// Spring Cloud calls an instance with the metadata `weight=0`, but Orana's SDK does not, unless its weight field is set.
fn is_skipped_by_sdk(instance: &Instance, registration: &Registration) -> bool {
    if registration.kind != InstanceKind::Plain {
        return false;
    }
    let record = instance.record_with_setting(registration);
    let metadata_weight = record.metadata.get(WEIGHT_KEY).and_then(|text| parse_weight(text));
    record.weight == DEFAULT_WEIGHT && metadata_weight == Some(0.0)
}

/// An instance in a list, as one of its registrations describes it.
#[derive(Clone, Copy, Debug)]
pub struct ListedEntry<'i> {
    /// The instance.
    pub instance: &'i Instance,
    /// One of its registrations.
    pub registration: &'i Registration,
    reader: ListReader,
    /// See [`needs_weight_metadata`].
    has_weight_metadata: bool,
}

/// The entries that a reader gets, also those that are not serving: each protocol has a field that says so.
///
/// A reader gets all instances that were registered through its own protocol, and those of other protocols if they are
/// of a kind that the reader can call. An instance appears once. Only where a protocol identifies instances by ids does
/// each id of that protocol appear.
pub fn listed<'i>(instances: impl Iterator<Item = &'i Instance> + Clone, reader: ListReader) -> Vec<ListedEntry<'i>> {
    let readable = |instance: &'i Instance| {
        instance
            .registrations
            .iter()
            .filter(move |one| !one.is_protected && !matches!(instance.status_of(one), ServingStatus::Unlisted(_)))
    };
    let kinds = |are_own: bool| -> KindSet {
        let registrations = instances.clone().flat_map(readable);
        let wanted = registrations.filter(|registration| reader.owns(registration) == are_own);
        wanted.map(|registration| registration.kind).collect()
    };
    let visible = KindSet::visible(kinds(true), kinds(false), InstanceKind::Plain);
    let has_weight_metadata = needs_weight_metadata(instances.clone());
    let mut own = Vec::new();
    let mut foreign = Vec::new();
    for instance in instances.clone() {
        let entry = |registration| ListedEntry {
            instance,
            registration,
            reader,
            has_weight_metadata,
        };
        let own_before = own.len();
        let of_reader = readable(instance).filter(|one| reader.owns(one) && !is_superseded(instance, one));
        let max_entries = max_entries(instance);
        for registration in of_reader.clone() {
            if own.len() - own_before >= max_entries {
                break;
            }
            let rivals = of_reader
                .clone()
                .filter(|other| reader.has_one_entry_for(registration, other));
            let best = instance.best_of(rivals);
            if best.is_some_and(|best| std::ptr::eq(best, registration)) {
                own.push(entry(registration));
            }
        }
        if own.len() == own_before {
            let usable = readable(instance).filter(|registration| reader.can_call(registration.kind, visible));
            foreign.extend(instance.best_of(usable).map(entry));
        }
    }
    own.append(&mut foreign);
    own
}

/// Whether the lists repeat each weight in the metadata, which is the only place where Spring Cloud's `weighted` load
/// balancer looks. That balancer counts a missing value as 1, so either all instances get one or none does. Applications
/// that register this metadata themselves have their own scale, and are left alone.
fn needs_weight_metadata<'i>(mut instances: impl Iterator<Item = &'i Instance> + Clone) -> bool {
    let has_operator_weight = |instance: &Instance| instance.setting.as_ref().is_some_and(|one| one.weight.is_some());
    // An admin tool that edits an instance writes our copy back with the rest of the metadata.
    let has_own_scale = |instance: &Instance| {
        let metadata = instance.record().metadata;
        metadata.contains_key(WEIGHT_KEY) && !metadata.contains_key(COPIED_WEIGHT_KEY)
    };
    instances.clone().any(has_operator_weight) && !instances.any(has_own_scale)
}

/// A client can register one address under any number of ids, and each entry has the metadata of the setting.
fn max_entries(instance: &Instance) -> usize {
    let metadata = instance.setting.iter().flat_map(|setting| &setting.metadata);
    let bytes: usize = metadata.map(|(key, value)| key.len() + value.len()).sum();
    MAX_REPEATED_SETTING_BYTES
        .checked_div(bytes)
        .unwrap_or(usize::MAX)
        .max(1)
}

impl ListReader {
    fn owns(self, registration: &Registration) -> bool {
        match (self, registration.kind) {
            (ListReader::Nacos, _) => registration.origin == Some(ClientProtocol::Nacos),
            (ListReader::Eureka, _) => registration.origin == Some(ClientProtocol::Eureka),
            // A consumer reads the URLs of an interface as it does through ZooKeeper.
            (ListReader::Http, InstanceKind::DubboProvider) => true,
            (ListReader::Http, InstanceKind::Plain) => registration.origin == Some(ClientProtocol::Http),
            // The SDK registers Dubbo applications over HTTP, but they are foreign to scripts.
            (ListReader::Http, InstanceKind::DubboApplication) | (ListReader::DubboApplications, _) => false,
        }
    }

    fn has_one_entry_for(self, one: &Registration, other: &Registration) -> bool {
        self == ListReader::Nacos || std::ptr::eq(one, other) || one.id() == other.id()
    }

    fn can_call(self, kind: InstanceKind, visible: KindSet) -> bool {
        match self {
            ListReader::Nacos | ListReader::Http => visible.contains(kind),
            // A Eureka client would send HTTP requests to the Dubbo port.
            ListReader::Eureka => kind == InstanceKind::Plain && visible.contains(kind),
            ListReader::DubboApplications => kind == InstanceKind::DubboApplication,
        }
    }
}

/// Entries of two listings of one directory are equal if their reader sees no difference. Nothing is decoded.
impl PartialEq for ListedEntry<'_> {
    fn eq(&self, other: &ListedEntry<'_>) -> bool {
        self.registration.version == other.registration.version
            && self.instance.setting == other.instance.setting
            && self.has_weight_metadata == other.has_weight_metadata
            && self.is_healthy() == other.is_healthy()
            && self.is_suspect() == other.is_suspect()
    }
}

impl ListedEntry<'_> {
    /// Whether the list may present the instance as one to call. Dubbo consumers also evaluate its URL.
    pub fn is_callable(&self) -> bool {
        let overrides = self.instance.overrides_of(self.registration);
        is_listed_as_callable(self.registration.reported, self.registration.liveness, overrides)
    }

    /// False if its client or an operator has set the weight to 0, other than in a Dubbo URL.
    pub fn has_weight(&self) -> bool {
        self.instance.effective_facts(self.registration).has_weight
    }

    /// False if its client or an operator has disabled the instance, other than in a Dubbo URL.
    pub fn is_enabled(&self) -> bool {
        self.instance.effective_facts(self.registration).is_enabled
    }

    /// Nacos clients, and Spring Cloud through them, skip an instance with weight 0 themselves. Dubbo calls every instance
    /// of a pushed list, so its lists omit those too.
    pub fn is_sent_to_nacos_consumers(&self) -> bool {
        self.is_enabled() && (self.registration.kind == InstanceKind::Plain || self.has_weight())
    }

    /// Whether the instance is reported as healthy to this reader.
    pub fn is_healthy(&self) -> bool {
        let has_missed_heartbeats = matches!(
            self.registration.liveness,
            Liveness::Suspect(SuspectReason::MissedHeartbeats | SuspectReason::SelfPreservation)
        );
        if has_missed_heartbeats && self.reader == ListReader::Nacos {
            return false;
        }
        self.instance.effective_facts(self.registration).is_healthy
    }

    /// Whether an instance that is not healthy is starting.
    pub fn is_starting(&self) -> bool {
        self.registration.is_starting
    }

    /// Whether self-preservation keeps its lease from expiring.
    pub fn is_suspect(&self) -> bool {
        matches!(
            self.registration.liveness,
            Liveness::Suspect(SuspectReason::SelfPreservation | SuspectReason::Partitioned)
        )
    }

    /// The status that an operator has set.
    pub fn set_status(&self) -> Option<OverrideStatus> {
        health::status_override(self.instance, self.registration).map(|status_override| status_override.status)
    }

    /// The instance's record with the operator setting applied, in the form that the reader expects.
    pub fn record(&self) -> InstanceRecord {
        let mut record = self.record_with_original_host();
        // Dubbo's rules compare hosts as text, and `orana import` compares its copies with their source.
        let keeps_spelling = self.reader.owns(self.registration)
            || self.registration.kind != InstanceKind::Plain
            || self.registration.protocol == Some(ClientProtocol::Import);
        if !keeps_spelling {
            record.normalize_host();
        }
        if self.has_weight_metadata && self.registration.kind == InstanceKind::Plain {
            // Spring parses this as an integer.
            let weight = record.weight.ceil() as u32;
            record.metadata.insert(WEIGHT_KEY.to_owned(), weight.to_string());
            record.metadata.insert(COPIED_WEIGHT_KEY.to_owned(), "true".to_owned());
        }
        record
    }

    fn record_with_original_host(&self) -> InstanceRecord {
        if self.reader != ListReader::Nacos {
            let mut record = self.instance.record_of(self.registration);
            zone_to_metadata(&mut record);
            return record;
        }
        // Nacos clients read back what they have set, also for a Dubbo interface.
        let mut record = self.instance.record_with_setting(self.registration);
        if !self.reader.owns(self.registration) {
            record.zone = record.zone.or_else(|| record.metadata.get(ZONE_KEY).cloned());
            if record.tls_port == Some(record.port) {
                record.metadata.insert(SECURE_KEY.to_owned(), "true".to_owned());
            }
        }
        record
    }
}

/// Only Nacos has a field for the zone. Clients of other protocols look for it in the metadata.
pub(super) fn zone_to_metadata(record: &mut InstanceRecord) {
    if let Some(zone) = &record.zone {
        record
            .metadata
            .entry(ZONE_KEY.to_owned())
            .or_insert_with(|| zone.clone());
    }
}

/// Protocols without a TLS field mark a TLS port in the metadata.
pub(super) fn tls_from_metadata(record: &mut InstanceRecord) {
    if record.metadata.get(SECURE_KEY).is_some_and(|secure| secure == "true") {
        record.tls_port.get_or_insert(record.port);
    }
}

#[cfg(test)]
mod tests {
    use orana_core::Revision;
    use orana_state::ClientProtocol::{Eureka, Http, Nacos};
    use orana_state::setting::{InstanceKey, InstanceSetting, SettingWrite};
    use orana_state::{Address, CommandAction, ServiceDirectory};

    use super::*;
    use crate::fixture::Fixture;
    use crate::site_copy::DirectoryOffer;

    fn ids(fixture: &Fixture, reader: ListReader) -> Vec<String> {
        let listing = fixture.listing("/services/shop");
        let entries = listing.listed(reader);
        entries.iter().map(|entry| entry.registration.id().into()).collect()
    }

    fn as_dubbo(record: &mut InstanceRecord) {
        record.metadata.insert("dubbo.endpoints".into(), "[]".into());
    }

    #[test]
    fn kinds_do_not_mix() {
        let mut fixture = Fixture::default();
        fixture.register(Http, "dubbo", 20880, as_dubbo);
        assert_eq!(ids(&fixture, ListReader::Http), ["dubbo"]);
        assert!(ids(&fixture, ListReader::Eureka).is_empty());
        fixture.register(Eureka, "plain", 8080, |_| {});
        assert_eq!(ids(&fixture, ListReader::Eureka), ["plain"]);
        assert_eq!(ids(&fixture, ListReader::Http), ["plain"]);
        assert_eq!(ids(&fixture, ListReader::DubboApplications), ["dubbo"]);
        fixture.register(Nacos, "own", 20881, as_dubbo);
        assert_eq!(ids(&fixture, ListReader::Nacos), ["own", "dubbo"]);
    }

    #[test]
    fn an_address_appears_once_unless_the_reader_has_given_it_several_ids() {
        let mut fixture = Fixture::default();
        fixture.register(Nacos, "n", 1, |_| {});
        fixture.register(Eureka, "e1", 1, |_| {});
        fixture.register(Eureka, "e2", 1, |record| record.healthy = false);
        assert_eq!(ids(&fixture, ListReader::Nacos), ["n"]);
        assert_eq!(ids(&fixture, ListReader::Eureka), ["e1", "e2"]);
        assert_eq!(ids(&fixture, ListReader::Http), ["e1"], "the newest healthy one");
    }

    #[test]
    fn an_instance_with_weight_zero_stays_enabled_but_is_not_callable() {
        let mut fixture = Fixture::default();
        fixture.register(Nacos, "n", 1, |record| record.weight = 0.0);
        let listing = fixture.listing("/services/shop");
        for reader in [ListReader::Nacos, ListReader::Eureka, ListReader::Http] {
            let entry = listing.listed(reader)[0];
            assert!(entry.is_enabled() && entry.is_healthy());
            assert!(!entry.is_callable() && !entry.instance.is_serving());
        }
    }

    #[test]
    fn a_dead_registration_does_not_hide_a_live_one_from_any_audience() {
        let mut fixture = Fixture::default();
        fixture.register(Nacos, "n", 1, |_| {});
        fixture.register(Eureka, "e", 1, |_| {});
        let listing = fixture.listing("/services/shop");
        for liveness in [Liveness::Hidden, Liveness::Suspect(SuspectReason::MissedHeartbeats)] {
            let mut registrations = listing.instances_of(None)[0].registrations.clone();
            registrations[0].liveness = liveness;
            let instance = Instance::new(Address::new("h", 1), registrations);
            for reader in [None, Some(ListReader::Nacos), Some(ListReader::Eureka)] {
                let audience = ListAudience {
                    kind: InstanceKind::Plain,
                    reader,
                };
                assert!(audience.is_served_by(&instance), "{liveness:?} {reader:?}");
            }
        }
    }

    #[test]
    fn a_failed_health_check_does_not_hide_a_live_registration_of_another_protocol() {
        for (is_other_healthy, expected) in [(true, "e"), (false, "n")] {
            let mut fixture = Fixture::default();
            fixture.register(Nacos, "n", 1, |_| {});
            fixture.register(Eureka, "e", 1, |record| record.healthy = is_other_healthy);
            let mut instance = fixture.listing("/services/shop").instances_of(None)[0].clone();
            for registration in &mut instance.registrations {
                registration.lease = (registration.protocol == Some(Eureka)).then_some(orana_state::LeaseId(1));
            }
            let setting = std::sync::Arc::make_mut(instance.setting.get_or_insert_default());
            setting.checked = Some(orana_state::setting::CheckOutcome {
                is_healthy: false,
                check: "TCP".into(),
            });

            let entry = listed([&instance].into_iter(), ListReader::Nacos)[0];
            assert_eq!(
                (&*entry.registration.id(), entry.is_healthy()),
                (expected, is_other_healthy)
            );
        }
    }

    #[test]
    fn zone_and_tls_arrive_in_the_words_of_each_reader() {
        let mut fixture = Fixture::default();
        fixture.register(Nacos, "n", 1, |record| record.zone = Some("west".into()));
        fixture.register(Eureka, "e", 2, |record| {
            record.metadata.insert("zone".into(), "east".into());
            record.tls_port = Some(2);
        });
        let listing = fixture.listing("/services/shop");
        let for_nacos: Vec<_> = listing
            .listed(ListReader::Nacos)
            .iter()
            .map(ListedEntry::record)
            .collect();
        assert!(
            for_nacos[0].metadata.is_empty(),
            "its own clients get what they have registered"
        );
        assert_eq!(for_nacos[1].zone.as_deref(), Some("east"));
        assert_eq!(for_nacos[1].metadata["secure"], "true");
        assert_eq!(listing.listed(ListReader::Eureka)[1].record().metadata["zone"], "west");
    }

    #[test]
    fn an_instance_with_a_metadata_weight_of_zero_serves_but_cannot_replace_another() {
        for (protocol, registered, set) in [
            (Eureka, "0", None),
            (Eureka, "1", Some("0.0")),
            (Nacos, "0", None),
            (Http, "1", Some("0")),
        ] {
            // A large record is stored compressed.
            for details in [None, Some("x".repeat(1000))] {
                let mut fixture = Fixture::default();
                fixture.register(protocol, "a", 1, |record| {
                    record.metadata.insert("weight".into(), registered.into());
                    record.details = details;
                });
                let mut setting = InstanceSetting::default();
                setting
                    .metadata
                    .extend(set.map(|weight| ("weight".to_owned(), weight.to_owned())));
                let write = SettingWrite {
                    directory: ServiceDirectory::public("/services/shop"),
                    instance: InstanceKey::of_address(&Address::new("h", 1)),
                    setting,
                    expected: Revision(0),
                    note: None,
                };
                fixture.apply(CommandAction::SetInstance(write.into()));

                let listing = fixture.listing("/services/shop");
                let entry = listing.listed(ListReader::Eureka)[0];
                assert!(entry.is_callable() && fixture.state.node("/services/shop/a").is_some());
                assert!(entry.instance.is_serving(), "{protocol:?} {registered} {set:?}");
                assert_eq!(DirectoryOffer::of(&listing).entries.len(), 1);
                let audience = ListAudience {
                    kind: InstanceKind::Plain,
                    reader: None,
                };
                assert!(audience.may_call(entry.instance) && !audience.is_served_by(entry.instance));
            }
        }
    }
}
