//! Mirrors services on the leader: reads each one when it may have changed, and carries out what `copies.rs` decides.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use futures_util::StreamExt;
use futures_util::future::join_all;
use orana_catalog::{
    Author, CatalogError, ListReader, ListedEntry, Listing, NACOS_WEIGHT_UNIT, NewRegistration, Registration,
    ServiceId, ServiceSettings, SettingChange, cluster_of_zone, listed,
};
use orana_core::Address;
use orana_core::spring_metadata::{COPIED_WEIGHT_KEY, WEIGHT_KEY};
use orana_member::wall_time;
use orana_state::{ClientProtocol, InstanceRecord, LeaseId, RegistrationKey};
use orana_wire::nacos::Instance;
use tokio::time::{Instant, sleep, sleep_until};

use crate::copies::{CopyChange, Instances, OwnInstance, Sides, address_of, is_copy};
use crate::error::MirrorError;
use crate::leader::{Leader, Subject};
use crate::link::Link;
use crate::nacos_api::{CONCURRENCY, NacosService, ServiceCounts};
use crate::overrides::MirroredOverrides;
use crate::recent_writes::{LIST_DELAY, RecentWrites};
use crate::record::{self, Holds, MigrationRecord, PersistentInstances};

/// How often the list of services is read. It shows new ones, and most changes of the others.
const SCAN_INTERVAL: Duration = Duration::from_secs(2);
/// How often a service is read without a sign of a change, with and without a subscription.
const READ_INTERVALS: (Duration, Duration) = (Duration::from_secs(30), Duration::from_secs(3));
/// Services that are only due, and have not changed, wait for the next round beyond this number.
const MAX_ROUTINE_READS: usize = 40;
/// How often a service is examined again while something about it depends on the time.
const REVIEW_INTERVAL: Duration = Duration::from_secs(1);
/// r-nacos ignores the timeouts in the metadata of a copy.
const HEARTBEAT_INTERVAL: Duration = Duration::from_secs(5);
/// At most 300 heartbeats per second reach Nacos. That keeps 30,000 copies.
const HEARTBEAT_BATCH: (usize, Duration) = (15, Duration::from_millis(50));
/// A cluster that no client uses.
const RETIRED_CLUSTER: &str = "orana-retired";

/// What the leader remembers of one service.
#[derive(Default)]
struct MirroredService {
    /// The latest successful read, with its start.
    nacos: Option<(NacosService, Instant)>,
    counts: Option<ServiceCounts>,
    has_changed: bool,
    /// Of Orana's listing, when it was last examined.
    serial: Option<u64>,
    review_at: Option<Instant>,
    /// The copies in Orana as they were registered.
    copied: BTreeMap<RegistrationKey, InstanceRecord>,
    overrides: MirroredOverrides,
    written: RecentWrites,
}

/// What the rest of the leader needs to know about a service.
#[derive(Default)]
pub(crate) struct ServiceReport {
    /// The ephemeral instances that clients have registered in Nacos.
    pub(crate) on_nacos: BTreeSet<Address<'static>>,
    /// The ephemeral instances that Nacos clients have registered in Orana.
    pub(crate) on_orana: BTreeSet<Address<'static>>,
    /// The addresses at which Nacos lists the mark although there is no copy.
    pub(crate) has_mark_of_operator: BTreeSet<Address<'static>>,
    /// The copies in Nacos, which need heartbeats.
    pub(crate) marked: Instances,
}

/// The state of the loop.
#[derive(Default)]
pub(crate) struct ServiceMirror {
    services: BTreeMap<ServiceId, MirroredService>,
    scanned_at: Option<Instant>,
    holds: BTreeMap<ServiceId, Instances>,
    /// When one of them changes, every service is examined again.
    inputs: Option<(bool, bool, LeaseId)>,
    holds_version: Option<orana_core::Revision>,
    holds_until: orana_core::Timestamp,
    generation: Option<u64>,
}

/// The instance as a Nacos client of Orana gets it, without the copy of its weight that Orana adds for Spring.
pub(crate) fn to_nacos(entry: &ListedEntry<'_>) -> Instance {
    let mut record = entry.record();
    if record.metadata.remove(COPIED_WEIGHT_KEY).is_some() {
        record.metadata.remove(WEIGHT_KEY);
    }
    Instance {
        ip: record.host,
        port: record.port,
        weight: record.weight / NACOS_WEIGHT_UNIT,
        healthy: entry.is_healthy(),
        enabled: entry.is_enabled(),
        ephemeral: entry.registration.lease.is_some(),
        cluster_name: cluster_of_zone(record.zone),
        metadata: record.metadata,
    }
}

/// Whether a client has made the registration at this site.
pub(crate) fn is_own(registration: &Registration) -> bool {
    !registration.protocol.is_some_and(ClientProtocol::is_copy)
}

/// Dubbo's consumers are listed only for people, and Orana cannot tell their entries apart by address.
pub(crate) fn is_mirrored(service: &ServiceId) -> bool {
    service.is_reachable_by_name() && !service.name.starts_with("consumers:")
}

impl MirroredService {
    fn needs_read(&self) -> bool {
        self.nacos.is_none() || self.has_changed
    }

    fn next_read(&self) -> Option<Instant> {
        self.written.next_read(self.nacos.as_ref()?.1)
    }

    /// What Nacos has, with the writes that its list may not show yet.
    fn sides(&mut self, cluster: &str) -> Option<Sides> {
        let (nacos, read_at) = self.nacos.as_ref()?;
        let mut sides = Sides::of_nacos(&nacos.instances, cluster);
        self.written.correct(&mut sides, *read_at);
        Some(sides)
    }
}

impl Leader {
    /// One round over the services that may need work.
    pub(crate) async fn mirror_services(
        &self,
        mirror: &mut ServiceMirror,
        link: &Link,
        record: &MigrationRecord,
    ) -> Result<(), MirrorError> {
        let lease = self.lease(record).await?;
        if mirror.scanned_at.is_none_or(|at| at.elapsed() >= SCAN_INTERVAL) {
            self.scan_services(mirror, link, record).await?;
            self.system
                .member()
                .renew_lease(lease, std::time::Instant::now())
                .map_err(CatalogError::from)?;
        }
        self.note_changes(mirror, record, (self.may_write(), link.is_settled(), lease))
            .await?;

        let interval = if self.observed.lock().is_subscribed {
            READ_INTERVALS.0
        } else {
            READ_INTERVALS.1
        };
        let is_stale =
            |service: &&mut MirroredService| service.nacos.as_ref().is_some_and(|(_, at)| at.elapsed() >= interval);
        let mut stale = Vec::from_iter(mirror.services.values_mut().filter(is_stale));
        stale.sort_by_key(|service| service.nacos.as_ref().map(|(_, at)| *at));
        stale
            .into_iter()
            .take(MAX_ROUTINE_READS)
            .for_each(|service| service.has_changed = true);

        let now = Instant::now();
        let mut work = Vec::new();
        for (id, service) in &mut mirror.services {
            let is_due = service
                .review_at
                .map_or(service.needs_read(), |at| at <= now || service.has_changed);
            if is_due || service.serial.is_none() {
                work.push(self.mirror_service(link, lease, id, service, mirror.holds.get(id)));
            }
        }
        futures_util::stream::iter(work)
            .buffer_unordered(CONCURRENCY / 2)
            .count()
            .await;
        self.observed.lock().has_read_services = true;
        Ok(())
    }

    async fn scan_services(
        &self,
        mirror: &mut ServiceMirror,
        link: &Link,
        record: &MigrationRecord,
    ) -> Result<(), MirrorError> {
        let mut listed = BTreeMap::new();
        for namespace in &record.namespaces {
            listed.extend(
                link.api
                    .service_counts(namespace)
                    .await?
                    .into_iter()
                    .filter(|(id, _)| is_mirrored(id)),
            );
        }
        for id in listed.keys() {
            mirror.services.entry(id.clone()).or_default();
        }
        for (id, service) in &mut mirror.services {
            let counts = listed.get(id).copied();
            service.has_changed |= std::mem::replace(&mut service.counts, counts) != counts;
        }
        let is_unused = |id: &ServiceId, service: &mut MirroredService| {
            let is_empty = service
                .nacos
                .as_ref()
                .is_some_and(|(nacos, _)| nacos.instances.is_empty());
            is_empty
                && service.counts.is_none()
                && !service.has_changed
                && service.written.is_empty()
                && self
                    .listing(id)
                    .is_ok_and(|listing| listing.instances_of(id.key()).is_empty())
        };
        for (id, _) in mirror.services.extract_if(.., is_unused) {
            self.observed.lock().services.remove(&id);
            self.set_difference(Subject::Service(id.to_string()), None);
        }
        mirror.scanned_at = Some(Instant::now());
        Ok(())
    }

    /// Marks the services that Nacos has pushed, that have changed in Orana, or whose holds have changed.
    async fn note_changes(
        &self,
        mirror: &mut ServiceMirror,
        record: &MigrationRecord,
        inputs: (bool, bool, LeaseId),
    ) -> Result<(), MirrorError> {
        let generation = self.system.catalog().generation();
        if mirror.generation.replace(generation) != Some(generation) {
            for service in self.system.view().await?.services() {
                let id = &service.id;
                if !service.instances.is_empty() && record.namespaces.contains(&id.namespace) && is_mirrored(id) {
                    mirror.services.entry(id.clone()).or_default();
                }
            }
        }
        let version = self.system.member().read(Holds::version);
        let mut touched = BTreeSet::new();
        if mirror.holds_version != version || (!mirror.holds.is_empty() && mirror.holds_until <= wall_time()) {
            let holds = self.holds()?;
            touched.extend(std::mem::take(&mut mirror.holds).into_keys());
            for held in holds.instances {
                touched.insert(held.service());
                mirror.services.entry(held.service()).or_default();
                mirror
                    .holds
                    .entry(held.service())
                    .or_default()
                    .insert(address_of(&held.instance), held.instance);
            }
            (mirror.holds_version, mirror.holds_until) = (version, holds.until);
        }
        let has_new_inputs = mirror.inputs.replace(inputs) != Some(inputs);
        let pushed = std::mem::take(&mut self.observed.lock().pushed_services);
        for (id, service) in &mut mirror.services {
            service.has_changed |= !pushed.is_empty() && pushed.contains(&id.grouped_name());
            let serial = self.system.catalog().listing_serial(id.directory());
            if has_new_inputs || touched.contains(id) || service.serial != Some(serial) {
                service.serial = None;
            }
        }
        Ok(())
    }

    pub(crate) fn listing(&self, id: &ServiceId) -> Result<std::sync::Arc<Listing>, CatalogError> {
        self.system.catalog().listing(&self.caller, id.directory())
    }

    /// A failure is a difference of this service, and holds up no other one.
    async fn mirror_service(
        &self,
        link: &Link,
        lease: LeaseId,
        id: &ServiceId,
        service: &mut MirroredService,
        held: Option<&Instances>,
    ) {
        service.serial = Some(self.system.catalog().listing_serial(id.directory()));
        service.review_at = None;
        let difference = match self.update_copies(link, lease, id, service, held).await {
            Ok(difference) => difference,
            Err(error) => {
                service.review_at = Some(Instant::now() + LIST_DELAY);
                Some(error.to_string())
            }
        };
        self.set_difference(Subject::Service(id.to_string()), difference);
    }

    async fn update_copies(
        &self,
        link: &Link,
        lease: LeaseId,
        id: &ServiceId,
        service: &mut MirroredService,
        held: Option<&Instances>,
    ) -> Result<Option<String>, MirrorError> {
        let is_write_due = service.next_read().is_some_and(|at| at <= Instant::now());
        if service.needs_read() || is_write_due {
            service.has_changed = false;
            let (started, expected) = (Instant::now(), service.counts.unwrap_or_default().total);
            let nacos = link.api.service(id, expected).await?;
            let threshold_before = service
                .nacos
                .as_ref()
                .map_or(0.0, |(before, _)| before.protect_threshold);
            if nacos.protect_threshold != threshold_before {
                self.copy_threshold(id, nacos.protect_threshold).await?;
            }
            let before = service.nacos.as_ref().map(|(before, _)| before);
            self.remember_persistent(link, id, &nacos, before).await?;
            service.nacos = Some((nacos, started));
        }
        let Some(mut sides) = service.sides(&link.cluster) else {
            return Ok(None);
        };
        sides.held = held.cloned().unwrap_or_default();
        let listing = self.listing(id)?;
        let (in_orana, mut report) = self.read_own(id, &listing, &mut sides);
        if service.next_read().is_some()
            || report
                .on_orana
                .iter()
                .any(|address| self.sends_heartbeats(id, &listing, address))
        {
            service.review_at = Some(Instant::now() + REVIEW_INTERVAL);
        }
        let listed = service.nacos.iter().flat_map(|(nacos, _)| &nacos.instances);
        let with_mark = listed.filter(|one| is_copy(one, &link.cluster)).map(address_of);
        report.has_mark_of_operator = with_mark
            .filter(|address| !sides.marked.contains_key(address))
            .collect();
        let difference = sides.difference(&in_orana);
        let adjusted = listing.instances_of(id.key()).iter().filter(|one| is_adjusted(one));
        let adjusted = BTreeSet::from_iter(adjusted.map(|instance| instance.address.clone()));
        if self.may_write() {
            for instance in service.overrides.changes_for_nacos(&sides, &adjusted) {
                link.pace().await;
                link.api.update_instance(id, instance, None).await?;
            }
        }
        let to_orana = async {
            // Consumers must never see the copy of a disabled instance without its override.
            self.copy_overrides(id, &mut service.overrides, &sides, &adjusted)
                .await?;
            self.copy_to_orana(link, lease, id, service, &sides, &listing).await
        };
        let to_orana = to_orana.await;
        let mut to_nacos = Ok(());
        if self.may_write() {
            let mut changes = sides.changes_for_nacos(&link.cluster);
            changes.retain(|change| {
                let is_over_http = self.sends_heartbeats(id, &listing, &change.address());
                service.written.allows(change, &sides, is_over_http, Instant::now())
            });
            let outcomes = join_all(changes.into_iter().map(|change| change_copy(link, id, change, &sides))).await;
            for outcome in outcomes {
                match outcome {
                    Ok((address, copy)) => service.written.note(address, copy, Instant::now()),
                    Err(error) => to_nacos = Err(error),
                }
                service.review_at = Some(Instant::now() + REVIEW_INTERVAL);
            }
            report.marked = service.sides(&link.cluster).unwrap_or_default().marked;
        }
        self.observed.lock().services.insert(id.clone(), report);
        to_orana.and(to_nacos).map(|()| difference)
    }

    fn sends_heartbeats(&self, id: &ServiceId, listing: &Listing, address: &Address<'_>) -> bool {
        let at_address = listing
            .instances_of(id.key())
            .iter()
            .filter(|instance| instance.address == *address);
        at_address
            .flat_map(|instance| &instance.registrations)
            .any(is_over_http)
    }

    /// Adds Orana's own instances to `sides`, and returns what its consumers get.
    fn read_own(&self, id: &ServiceId, listing: &Listing, sides: &mut Sides) -> (Instances, ServiceReport) {
        let mut report = ServiceReport {
            on_nacos: sides
                .remote
                .values()
                .filter(|one| one.ephemeral)
                .map(address_of)
                .collect(),
            ..ServiceReport::default()
        };
        let instances = listing.instances_of(id.key());
        let entries = listed(instances.iter(), ListReader::Nacos);
        let in_orana = Instances::from_iter(entries.iter().map(to_nacos).map(|one| (address_of(&one), one)));

        let mut without_copies = instances.to_vec();
        without_copies
            .iter_mut()
            .for_each(|instance| instance.registrations.retain(is_own));
        without_copies.retain(|instance| !instance.registrations.is_empty());
        let now = std::time::Instant::now();
        for entry in listed(without_copies.iter(), ListReader::Nacos) {
            let registration = entry.registration;
            let deadline = registration
                .lease
                .and_then(|lease| self.system.member().find_lease(lease));
            let own = OwnInstance {
                instance: to_nacos(&entry),
                is_overdue: is_over_http(registration) && deadline.is_some_and(|deadline| deadline.is_overdue(now)),
            };
            if registration.protocol == Some(ClientProtocol::Nacos) && own.instance.ephemeral {
                report.on_orana.insert(address_of(&own.instance));
            }
            sides.own.insert(address_of(&own.instance), own);
        }
        (in_orana, report)
    }

    async fn copy_to_orana(
        &self,
        link: &Link,
        lease: LeaseId,
        id: &ServiceId,
        service: &mut MirroredService,
        sides: &Sides,
        listing: &Listing,
    ) -> Result<(), MirrorError> {
        let catalog = self.system.catalog();
        let registrations = listing
            .instances_of(id.key())
            .iter()
            .flat_map(|instance| &instance.registrations);
        let stored = BTreeSet::from_iter(
            registrations
                .filter(|one| one.is_mirrored())
                .filter_map(|one| one.key(id.directory())),
        );
        let mut failure = Ok(());
        let mut copies = BTreeMap::new();
        for instance in sides.copies_for_orana().into_values() {
            let neutral = Instance {
                weight: 1.0,
                enabled: true,
                ..instance
            };
            match self.translate(id, neutral, lease) {
                Ok(copy) => drop(copies.insert(copy.key.clone(), copy)),
                Err(error) => failure = Err(error),
            }
        }
        let is_missing = |copy: &&NewRegistration| {
            !stored.contains(&copy.key) || service.copied.get(&copy.key) != Some(&copy.record)
        };
        let missing = Vec::from_iter(copies.values().filter(is_missing));
        let outcomes = join_all(
            missing
                .iter()
                .map(|copy| catalog.register(&self.caller, (*copy).clone())),
        )
        .await;
        for (copy, outcome) in missing.into_iter().zip(outcomes) {
            match outcome {
                Ok(_) => drop(service.copied.insert(copy.key.clone(), copy.record.clone())),
                Err(error) => failure = Err(error.into()),
            }
        }
        service.copied.retain(|key, _| copies.contains_key(key));
        let obsolete = stored
            .into_iter()
            .filter(|key| link.is_settled() && !copies.contains_key(key));
        for outcome in join_all(obsolete.map(|key| catalog.deregister(Author::Server, key, false))).await {
            outcome?;
        }
        failure
    }

    /// The registration of a copy. Its `client` tells the state that it is a mirror's.
    pub(crate) fn translate(
        &self,
        id: &ServiceId,
        instance: Instance,
        lease: LeaseId,
    ) -> Result<NewRegistration, MirrorError> {
        let mut copy = self
            .migration
            .port
            .translate(id, instance, lease)
            .map_err(MirrorError::new)?;
        copy.key.client = Some(lease);
        Ok(copy)
    }

    async fn copy_overrides(
        &self,
        id: &ServiceId,
        overrides: &mut MirroredOverrides,
        sides: &Sides,
        adjusted: &BTreeSet<Address<'static>>,
    ) -> Result<(), MirrorError> {
        for one in overrides.changes_for_orana(sides, adjusted) {
            let change = SettingChange {
                weight: Some(one.weight * NACOS_WEIGHT_UNIT),
                enabled: one.enabled,
                reason: "mirrored from Nacos".to_owned(),
                ..SettingChange::default()
            };
            let catalog = self.system.catalog();
            catalog
                .change_setting(&self.caller, id, &id.instance_key(&one.address), &change)
                .await?;
        }
        overrides.note_applied(sides);
        Ok(())
    }

    /// Stores the persistent instances and their health checks, so that a migration can be finished without Nacos.
    async fn remember_persistent(
        &self,
        link: &Link,
        id: &ServiceId,
        nacos: &NacosService,
        before: Option<&NacosService>,
    ) -> Result<(), MirrorError> {
        let is_persistent = |one: &&Instance| !one.ephemeral && !is_copy(one, &link.cluster);
        let mut instances = Vec::from_iter(nacos.instances.iter().filter(is_persistent).cloned());
        instances.sort_by_key(address_of);
        if !instances.is_empty()
            && before.is_none_or(|before| {
                before.clusters != nacos.clusters || !before.instances.iter().any(|one| is_persistent(&one))
            })
        {
            let set_clusters = |settings: &mut ServiceSettings| {
                settings.clusters.extend(nacos.clusters.clone());
                Ok::<_, CatalogError>(())
            };
            let catalog = self.system.catalog();
            catalog.change_service_settings(&self.caller, id, set_clusters).await?;
        }
        let stored = self.system.member().read(|state| PersistentInstances::of(state, id))?;
        if instances != stored && (link.is_settled() || instances.len() >= stored.len()) {
            record::write(&self.system, vec![PersistentInstances::set(id, instances)]).await?;
        }
        Ok(())
    }

    async fn copy_threshold(&self, id: &ServiceId, threshold: f64) -> Result<(), CatalogError> {
        let change = |settings: &mut ServiceSettings| {
            settings.service.get_or_insert_default().protect_threshold = threshold;
            Ok(())
        };
        self.system
            .catalog()
            .change_service_settings(&self.caller, id, change)
            .await
    }

    /// Runs until it is dropped.
    pub(crate) async fn send_heartbeats(&self) {
        loop {
            let round = Instant::now();
            let copies = {
                let observed = self.observed.lock();
                let marked = observed
                    .services
                    .iter()
                    .flat_map(|(id, report)| report.marked.keys().map(move |address| (id.clone(), address.clone())));
                Vec::from_iter(marked)
            };
            for batch in copies.chunks(HEARTBEAT_BATCH.0) {
                let pause = sleep(HEARTBEAT_BATCH.1);
                join_all(batch.iter().map(|(id, address)| self.send_heartbeat(id, address))).await;
                pause.await;
            }
            sleep_until(round + HEARTBEAT_INTERVAL).await;
        }
    }

    async fn send_heartbeat(&self, id: &ServiceId, address: &Address<'static>) {
        // r-nacos would register a copy again that has been removed since the round began.
        let copy = self
            .observed
            .lock()
            .services
            .get(id)
            .and_then(|report| report.marked.get(address).cloned());
        if let (Ok(link), Some(copy)) = (self.migration.link(), copy.filter(|copy| copy.ephemeral))
            && let Err(error) = link.api.send_heartbeat(id, &copy).await
        {
            tracing::debug!(service = %id, %address, %error, "cannot renew a copy in Nacos");
        }
    }
}

/// Whether a Nacos client keeps the registration with heartbeats.
fn is_over_http(registration: &Registration) -> bool {
    registration.protocol == Some(ClientProtocol::Nacos)
        && registration.client.is_none()
        && registration.lease.is_some()
}

/// Whether an operator has set the weight of the instance, or has switched it on or off.
pub(crate) fn is_adjusted(instance: &orana_catalog::Instance) -> bool {
    let setting = instance.setting.as_ref();
    setting.is_some_and(|setting| setting.weight.is_some() || setting.status_override.is_some())
}

/// Returns the address, and the copy that it has now.
async fn change_copy(
    link: &Link,
    id: &ServiceId,
    change: CopyChange,
    sides: &Sides,
) -> Result<(Address<'static>, Option<Instance>), MirrorError> {
    link.pace().await;
    match change {
        CopyChange::Register(copy) => {
            link.api.register(id, &copy).await?;
            Ok((address_of(&copy), Some(copy)))
        }
        CopyChange::HandBack(instance) => {
            link.api.register(id, &instance).await?;
            Ok((address_of(&instance), None))
        }
        CopyChange::Deregister(mut copy) => {
            let original = sides.remote.get(&address_of(&copy));
            // A minute after a deregistration, Nacos 2 forgets what operators have set for that address and cluster, even
            // if a gRPC client still has it registered. So the copy leaves through another cluster.
            if original.is_some_and(|one| one.weight != 1.0 || !one.enabled) && !link.state.version.starts_with("1.") {
                RETIRED_CLUSTER.clone_into(&mut copy.cluster_name);
                copy.enabled = false;
                link.api.register(id, &copy).await?;
            }
            link.api.deregister(id, &copy).await?;
            Ok((address_of(&copy), None))
        }
    }
}
