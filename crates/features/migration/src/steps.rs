//! Carries out the step that an operator has asked for. Each one looks at both sides first, so a new leader starts it again.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use futures_util::{StreamExt, TryStreamExt};
use orana_access::NacosTokenKey;
use orana_api::migration::{AdvanceMigration, MigrationComparison, MigrationStage, MigrationStep};
use orana_catalog::{CatalogError, ListReader, MirroredConfig, ServiceId, listed};
use orana_core::Address;
use orana_member::wall_time;
use orana_state::{ClientProtocol, CommandAction, LeaseId, RegistrationOwner};
use tokio::time::{Instant, sleep, sleep_until};

use crate::check::{find_betas, read_services};
use crate::copies::{Sides, address_of, is_called};
use crate::error::MirrorError;
use crate::leader::{Leader, ROUND_INTERVAL};
use crate::link::Link;
use crate::nacos_api::{CONCURRENCY, NacosApi, NacosConnection};
use crate::recent_writes::LIST_DELAY;
use crate::record::{self, Holds, MigrationRecord, PersistentInstances, ServiceInstance};
use crate::services::{is_adjusted, is_own, to_nacos};
use crate::users::ImportedUser;
use crate::{ConnectionsQuery, ReconnectQuery};

/// The time for a batch of clients to arrive, and for the sides to agree.
const BATCH_TIMEOUT: Duration = Duration::from_secs(30);
/// Outlasts a batch, also with an election in it.
const HOLD_TIME: Duration = Duration::from_secs(120);
/// Orana keeps the instances of a client for 40 seconds after it has reset its connection.
const DEPARTURE_TIMEOUT: Duration = Duration::from_secs(60);
/// A new leader reads all of Nacos first.
const FIRST_READ_TIMEOUT: Duration = Duration::from_secs(300);
const POLL_INTERVAL: Duration = Duration::from_millis(500);
/// Consumers must have received a copy before its original goes.
const PUSH_TIME: Duration = Duration::from_secs(1);
/// A client that obeys a reset usually leaves within this time.
const RESET_TIME: Duration = Duration::from_secs(3);
const MAX_BATCH: usize = 500;
const MAX_WRITES_PER_COMMAND: usize = 500;

/// Connections to Nacos, each with its node.
type Batch<'a> = [(&'a NacosApi, NacosConnection)];

/// The side to which clients move.
#[derive(Clone, Copy)]
enum Destination {
    Orana,
    Nacos,
}

/// How many of `total` connections move next, if `moved` are on the new side: 1 % at first, and then 10 % at a time.
fn batch_size(total: usize, moved: usize, percent: u8, is_first: bool) -> usize {
    let missing = (total * usize::from(percent)).div_ceil(100).saturating_sub(moved);
    missing
        .min(total.div_ceil(if is_first { 100 } else { 10 }))
        .min(MAX_BATCH)
}

/// Applications start and stop meanwhile, so a batch need not arrive in full.
fn required_arrivals(batch: usize) -> usize {
    (batch * 9).div_ceil(10)
}

/// Repeats `attempt` until it succeeds, and returns its last error after `limit`.
async fn wait_until<T, F>(limit: Duration, mut attempt: impl FnMut() -> F) -> Result<T, MirrorError>
where
    F: Future<Output = Result<T, MirrorError>>,
{
    let deadline = Instant::now() + limit;
    loop {
        match attempt().await {
            Err(_) if Instant::now() < deadline => sleep(POLL_INTERVAL).await,
            outcome => return outcome,
        }
    }
}

fn require(is_met: bool, otherwise: impl Into<String>) -> Result<(), MirrorError> {
    if is_met {
        Ok(())
    } else {
        Err(MirrorError::new(otherwise))
    }
}

async fn reset(link: &Link, batch: &Batch<'_>, redirect: Option<&str>) -> Result<(), MirrorError> {
    let resets = Vec::from_iter(batch.iter().map(|(node, connection)| async move {
        link.pace().await;
        node.reset(connection, redirect).await
    }));
    let resets = futures_util::stream::iter(resets).buffer_unordered(CONCURRENCY);
    Ok(resets.try_collect().await?)
}

async fn resettable_connections(link: &Link) -> Result<Vec<(&NacosApi, NacosConnection)>, MirrorError> {
    let reason = "this release of Nacos cannot reset connections; HTTP clients follow the address by themselves, and others when they reconnect";
    link.connections().await?.ok_or_else(|| MirrorError::new(reason))
}

async fn still_on_nacos<'a>(
    link: &'a Link,
    batch: &Batch<'_>,
) -> Result<Vec<(&'a NacosApi, NacosConnection)>, MirrorError> {
    let ids = BTreeSet::from_iter(batch.iter().map(|(_, connection)| &connection.connection_id));
    let mut connections = resettable_connections(link).await?;
    connections.retain(|(_, connection)| ids.contains(&connection.connection_id));
    Ok(connections)
}

impl Leader {
    /// Runs until it is dropped.
    pub(crate) async fn run_steps(&self) {
        let running = || MigrationRecord::current(&self.system).and_then(|record| record.running);
        loop {
            sleep(ROUND_INTERVAL).await;
            self.migration.forget_expired_key(&self.system);
            let Some(request) = running() else { continue };
            let replaced = async {
                while running().as_ref() == Some(&request) {
                    sleep(ROUND_INTERVAL).await;
                }
            };
            let outcome = tokio::select! {
                outcome = Box::pin(self.run_step(&request)) => outcome,
                () = replaced => continue,
            };
            if let Ok(link) = self.migration.link() {
                self.count_connections(&link).await;
            }
            let end = |record: &mut MigrationRecord| {
                if record.running.take_if(|running| *running == request).is_some() {
                    record.stopped = outcome.as_ref().err().map(ToString::to_string);
                }
                Vec::new()
            };
            // If this fails, the step runs again.
            let _ = MigrationRecord::update(&self.system, end).await;
        }
    }

    async fn run_step(&self, request: &AdvanceMigration) -> Result<(), MirrorError> {
        match request.step {
            MigrationStep::TwoWay => {
                self.comparison().await?;
                self.set_stage(MigrationStage::TwoWay).await
            }
            MigrationStep::Move => self.move_clients(request).await,
            MigrationStep::Rollback => self.roll_back(request.force).await,
            MigrationStep::Finish => self.finish(request.force).await,
            MigrationStep::Cleanup => self.clean_up(request.force).await,
        }
    }

    fn record(&self) -> Result<MigrationRecord, MirrorError> {
        MigrationRecord::current(&self.system).ok_or_else(|| MirrorError::new("the migration has ended"))
    }

    async fn set_stage(&self, stage: MigrationStage) -> Result<(), MirrorError> {
        let change = |record: &mut MigrationRecord| {
            record.stage = stage;
            let key = self
                .system
                .member()
                .read(NacosTokenKey::read)
                .filter(|_| !record.is_mirroring());
            Vec::from_iter(key.map(|key| key.retired(wall_time()).save()))
        };
        MigrationRecord::update(&self.system, change).await
    }

    async fn comparison(&self) -> Result<MigrationComparison, MirrorError> {
        let read = || async {
            self.migration
                .link()
                .and_then(|_| self.observed.lock().comparison(wall_time()))
        };
        let deadline = Instant::now() + FIRST_READ_TIMEOUT;
        loop {
            if let Some(comparison) = wait_until(BATCH_TIMEOUT, read).await? {
                return Ok(comparison);
            }
            require(Instant::now() < deadline, "the mirror has not read all of Nacos yet")?;
            sleep(POLL_INTERVAL).await;
        }
    }

    /// Waits until everything that differs now has been equal once. Something else always differs briefly in a busy registry.
    async fn wait_for_agreement(&self, force: bool) -> Result<(), MirrorError> {
        self.comparison().await?;
        let mut differing = self.observed.lock().differing();
        let deadline = Instant::now() + BATCH_TIMEOUT;
        while let Some(subject) = differing.first().filter(|_| !force) {
            let reason = format!("{subject} differs between Nacos and Orana; `orana migration` shows all differences");
            require(Instant::now() < deadline, reason)?;
            sleep(POLL_INTERVAL).await;
            differing = &differing & &self.observed.lock().differing();
        }
        Ok(())
    }

    async fn check_betas(&self, link: &Link, force: bool) -> Result<(), MirrorError> {
        let ids = Vec::from_iter(self.observed.lock().configs.iter().flat_map(BTreeMap::keys).cloned());
        match find_betas(link, ids).await?.first().filter(|_| !force) {
            Some(id) => Err(MirrorError::new(format!(
                "`{id}` has a beta release, which its clients would lose; end it in Nacos"
            ))),
            None => Ok(()),
        }
    }

    /// A member that is down has lost its clients, but a late one has not, so this waits for its answer.
    async fn connections_on_orana(&self) -> Result<usize, MirrorError> {
        wait_until(BATCH_TIMEOUT, || async {
            let answers = self.migration.kernel.members().ask(&ConnectionsQuery).await;
            answers.check_none_late().map_err(CatalogError::from)?;
            Ok(answers.partial().flatten().count())
        })
        .await
    }

    async fn move_clients(&self, request: &AdvanceMigration) -> Result<(), MirrorError> {
        self.comparison().await?;
        // A client never gives up on an address that a reset has named, so a wrong one would strand it.
        let redirect = match &request.address {
            Some(address) => Some(self.migration.link()?.check_own_address(address).await?),
            None => None,
        };
        self.check_betas(&*self.migration.link()?, request.force).await?;
        // Until then, Nacos may still list a copy that the previous leader has removed.
        sleep_until(self.started_at + LIST_DELAY).await;
        // The batch of a previous leader may not have been reset at all.
        if !self.holds()?.instances.is_empty() {
            let have_arrived = || async { self.check_arrivals(&self.holds()?.instances, Destination::Orana) };
            let _ = wait_until(BATCH_TIMEOUT / 3, have_arrived).await;
            self.hold(Vec::new()).await?;
        }
        for batch_number in 0.. {
            self.wait_for_agreement(request.force).await?;
            let link = self.migration.link()?;
            let mut batch = resettable_connections(&link).await?;
            let before = self.connections_on_orana().await?;
            let size = batch_size(batch.len() + before, before, request.percent, batch_number == 0);
            if size == 0 {
                break;
            }
            // The IDs start with the time of the connection, so a client that has come back to Nacos goes last.
            batch.sort_by(|(_, one), (_, other)| one.connection_id.cmp(&other.connection_id));
            batch.truncate(size);
            let moved = self.move_batch(&link, &batch, before, redirect).await;
            self.hold(Vec::new()).await?;
            moved?;
        }
        Ok(())
    }

    async fn move_batch(
        &self,
        link: &Link,
        batch: &Batch<'_>,
        before: usize,
        redirect: Option<&str>,
    ) -> Result<(), MirrorError> {
        self.hold(self.instances_of(link, batch).await?).await?;
        let holds = &self.holds()?;
        wait_until(BATCH_TIMEOUT, || async {
            let observed = self.observed.lock();
            let has_copy = |held: &&ServiceInstance| {
                let report = observed.services.get(&held.service());
                !is_called(&held.instance)
                    || report.is_some_and(|report| report.marked.contains_key(&address_of(&held.instance)))
            };
            let missing = holds.instances.iter().find(|held| !has_copy(held));
            missing.map_or(Ok(()), |held| {
                Err(MirrorError::new(format!(
                    "Nacos has not taken the copy of {} in {}",
                    held.instance.address(),
                    held.service()
                )))
            })
        })
        .await?;
        sleep(PUSH_TIME).await;

        reset(link, batch, None).await?;
        let have_left = || async {
            let staying = still_on_nacos(link, batch).await?;
            let reason = format!(
                "{} connections have ignored the reset, as those of Go clients do; name the address that they use with `--address`",
                staying.len()
            );
            require(staying.is_empty(), reason)
        };
        if redirect.is_some() && wait_until(RESET_TIME, have_left).await.is_err() {
            reset(link, &still_on_nacos(link, batch).await?, redirect).await?;
        }
        wait_until(BATCH_TIMEOUT, || async {
            have_left().await?;
            let arrived = self.connections_on_orana().await?.saturating_sub(before);
            let reason = format!(
                "only {arrived} of {} clients have arrived; point the address that they use at Orana, on both ports",
                batch.len()
            );
            require(arrived >= required_arrivals(batch.len()), reason)?;
            self.check_arrivals(&holds.instances, Destination::Orana)
        })
        .await
    }

    /// A server counts a connection before its client has registered anything, and also one that the client then gives up.
    fn check_arrivals(&self, moving: &[ServiceInstance], destination: Destination) -> Result<(), MirrorError> {
        let observed = self.observed.lock();
        for one in moving {
            let (service, address) = (one.service(), address_of(&one.instance));
            let report = observed.services.get(&service);
            let (registered, advice) = match destination {
                Destination::Orana => (
                    report.map(|report| &report.on_orana),
                    "in Orana; `orana problems` shows rejected clients",
                ),
                Destination::Nacos => (
                    report.map(|report| &report.on_nacos),
                    "in Nacos; check the log of that client",
                ),
            };
            require(
                registered.is_some_and(|registered| registered.contains(&address)),
                format!("{address} has not registered {service} {advice}"),
            )?;
        }
        Ok(())
    }

    pub(crate) fn holds(&self) -> Result<Holds, MirrorError> {
        Ok(self.system.member().read(|state| Holds::read(state, wall_time()))?)
    }

    async fn hold(&self, instances: Vec<ServiceInstance>) -> Result<(), MirrorError> {
        let until = wall_time() + HOLD_TIME;
        record::write(&self.system, vec![Holds { until, instances }.save()]).await
    }

    /// The instances that these connections have registered.
    async fn instances_of(&self, link: &Link, batch: &Batch<'_>) -> Result<Vec<ServiceInstance>, MirrorError> {
        let mut wanted = BTreeMap::<ServiceId, BTreeSet<Address<'static>>>::new();
        for (node, connection) in batch.iter().filter(|(_, connection)| connection.is_for_services()) {
            let registrations = node.registrations_of(connection).await?.unwrap_or_else(|| {
                // Older releases do not tell, but most clients register the address that they report.
                let observed = self.observed.lock();
                let all = observed
                    .services
                    .iter()
                    .flat_map(|(id, report)| report.on_nacos.iter().map(move |address| (id, address)));
                let at_host = all.filter(|(_, address)| address.host == connection.client_ip);
                at_host.map(|(id, address)| (id.clone(), address.clone())).collect()
            });
            for (id, address) in registrations
                .into_iter()
                .filter(|(id, _)| crate::services::is_mirrored(id))
            {
                wanted.entry(id).or_default().insert(address);
            }
        }
        let namespaces = self.record()?.namespaces;
        let mut instances = Vec::new();
        for (id, addresses) in wanted {
            let reason = format!(
                "a client uses the namespace `{}`, which Nacos does not list; add it with `orana migration start --namespace`",
                id.namespace
            );
            require(namespaces.contains(&id.namespace), reason)?;
            let mut remote = Sides::of_nacos(&link.api.service(&id, usize::MAX).await?.instances, &link.cluster).remote;
            let found = addresses.iter().filter_map(|address| remote.remove(address));
            instances.extend(
                found
                    .filter(|instance| instance.ephemeral)
                    .map(|instance| ServiceInstance::new(&id, instance)),
            );
        }
        Ok(instances)
    }

    /// Orana keeps the instances of a client whose connection it resets, so this direction needs no holds.
    async fn roll_back(&self, force: bool) -> Result<(), MirrorError> {
        let returned = self.return_clients().await;
        if !force {
            returned?;
        }
        self.set_stage(MigrationStage::OneWay).await?;
        // The round that is running may still register a copy.
        sleep(PUSH_TIME).await;
        self.remove_copies()
            .await
            .or_else(|error| if force { Ok(()) } else { Err(error) })
    }

    async fn return_clients(&self) -> Result<(), MirrorError> {
        self.comparison().await?;
        self.hold(Vec::new()).await?;
        let total = self.connections_on_orana().await?;
        for batch_number in 0.. {
            let before = self.connections_on_orana().await?;
            if before == 0 {
                break;
            }
            let link = self.migration.link()?;
            self.return_overrides(&link).await?;
            let on_nacos = || async { Ok::<_, MirrorError>(link.connections().await?.map(|all| all.len())) };
            let on_nacos_before = on_nacos().await?;
            let size = batch_size(total.max(before), total.saturating_sub(before), 100, batch_number == 0);
            let query = ReconnectQuery {
                count: size,
                of: before,
            };
            let leases = Vec::from_iter(self.migration.kernel.members().ask(&query).await.partial().flatten());
            let asked = leases.len();
            let returning = &self.instances_on(&leases.into_iter().flatten().collect())?;
            // A client that returns to Orana has two connections for a moment, or none.
            sleep(PUSH_TIME).await;
            wait_until(BATCH_TIMEOUT, || async {
                // This asks nobody else, and closes the connections that have ignored the reset.
                let reminder = ReconnectQuery { count: 0, of: before };
                self.migration.kernel.members().ask(&reminder).await;
                let left = before.saturating_sub(self.connections_on_orana().await?);
                let reason = format!(
                    "only {left} of {asked} clients have left; point the address that they use at Nacos, on both ports"
                );
                require(left >= required_arrivals(asked).max(1), reason)?;
                // Orana keeps their instances only for a while, so the next batch must not slow down this one.
                let arrived = on_nacos().await?.zip(on_nacos_before);
                let arrived = arrived.map_or(asked, |(now, before)| now.saturating_sub(before));
                let reason = format!("only {arrived} of {asked} clients have arrived at Nacos");
                require(arrived >= required_arrivals(asked), reason)?;
                self.check_arrivals(returning, Destination::Nacos)
            })
            .await?;
        }
        wait_until(DEPARTURE_TIMEOUT, || async {
            let count = self.comparison().await?.instances_on_orana;
            require(
                count == 0,
                format!("{count} instances are still registered in Orana, and Nacos would lose them"),
            )
        })
        .await
    }

    /// The instances on these leases that consumers call.
    fn instances_on(&self, leases: &BTreeSet<LeaseId>) -> Result<Vec<ServiceInstance>, MirrorError> {
        let ids = Vec::from_iter(self.observed.lock().services.keys().cloned());
        let mut instances = Vec::new();
        for id in ids {
            let listing = self.listing(&id)?;
            let mut entries = listed(listing.instances_of(id.key()).iter(), ListReader::Nacos);
            entries.retain(|entry| entry.registration.lease.is_some_and(|lease| leases.contains(&lease)));
            let called = entries.iter().map(to_nacos).filter(is_called);
            instances.extend(called.map(|instance| ServiceInstance::new(&id, instance)));
        }
        Ok(instances)
    }

    /// Nacos forgets what operators have set for an instance a minute after its client has left.
    async fn return_overrides(&self, link: &Link) -> Result<(), MirrorError> {
        let ids = Vec::from_iter(self.observed.lock().services.keys().cloned());
        for id in ids {
            let listing = self.listing(&id)?;
            let entries = listed(listing.instances_of(id.key()).iter(), ListReader::Nacos);
            let adjusted = entries
                .iter()
                .filter(|entry| is_own(entry.registration))
                .filter_map(|entry| {
                    let setting = entry.instance.setting.as_ref()?;
                    is_adjusted(entry.instance).then(|| (to_nacos(entry), setting.metadata.clone()))
                });
            for (instance, metadata) in Vec::from_iter(adjusted) {
                link.pace().await;
                link.api.update_instance(&id, &instance, Some(&metadata)).await?;
            }
        }
        Ok(())
    }

    async fn finish(&self, force: bool) -> Result<(), MirrorError> {
        let record = self.record()?;
        if !record.is_mirroring() {
            return Ok(());
        }
        let prepared = self.prepare_finish(&record, force).await;
        if !force {
            prepared?;
        }
        self.keep_persistent_copies(&record).await?;
        self.set_stage(MigrationStage::Finished).await
    }

    async fn prepare_finish(&self, record: &MigrationRecord, force: bool) -> Result<(), MirrorError> {
        self.wait_for_agreement(force).await?;
        let link = self.migration.link()?;
        self.check_betas(&link, force).await?;
        // Nacos lists a client that has just left for a moment, and one that sends heartbeats for half a minute.
        let connections = wait_until(DEPARTURE_TIMEOUT, || async {
            let connections = link.connections().await?.map(|connections| connections.len());
            if let Some(error) = link.silent_nodes().await.first().filter(|_| !force) {
                return Err(MirrorError::new(format!(
                    "a node may still have clients: {error}; add `--force` if it is down"
                )));
            }
            let (known, instances) = (connections.unwrap_or(0), self.comparison().await?.instances_on_nacos);
            let reason =
                format!("Nacos still has {known} connections and {instances} instances; move them, or add `--force`");
            require(force || known + instances == 0, reason).map(|()| connections)
        })
        .await?;
        self.scan(&link, record).await?;
        // This comes last, so that an operator who has to force the step knows that everything else has passed.
        let reason = "the sides agree and Nacos has no instances, but this release cannot list the clients that only read; \
                      make sure that none is left, and add `--force`";
        require(connections.is_some(), reason)
    }

    /// Registers the persistent instances of Nacos for good.
    async fn keep_persistent_copies(&self, record: &MigrationRecord) -> Result<(), MirrorError> {
        let lease = self.lease(record).await?;
        for one in self.system.member().read(PersistentInstances::all)? {
            let mut registration = self.translate(&one.service(), one.instance, lease)?;
            (registration.key.protocol, registration.key.client) = (ClientProtocol::Nacos, None);
            registration.owner = RegistrationOwner::Persistent;
            self.system.catalog().register(&self.caller, registration).await?;
        }
        Ok(())
    }

    async fn remove_copies(&self) -> Result<(), MirrorError> {
        let record = self.record()?;
        let link = self.migration.open_link(&record.source).await?;
        for (id, service) in read_services(&link, &record.namespaces).await? {
            let mut copies = Sides::of_nacos(&service.instances, &link.cluster).marked;
            // After an operator has edited a copy, its client's own registration has the mark, too.
            if let Some(report) = self.observed.lock().services.get(&id) {
                copies.retain(|address, _| !report.has_mark_of_operator.contains(address));
            }
            for copy in copies.values() {
                link.pace().await;
                link.api.deregister(&id, copy).await?;
            }
        }
        Ok(())
    }

    /// The configs, namespaces and users stay.
    async fn clean_up(&self, force: bool) -> Result<(), MirrorError> {
        let removed = self.remove_copies().await;
        if !force {
            removed.map_err(|error| MirrorError::new(format!("{error}; add `--force` if Nacos is gone")))?;
        }
        self.set_stage(MigrationStage::Finished).await?;
        let state = self.system.member().clone_state();
        let marks = MirroredConfig::ids(&state)
            .into_iter()
            .map(|id| MirroredConfig::removal(&id));
        let removals = Vec::from_iter(
            marks
                .chain(ImportedUser::removals(&state))
                .chain(PersistentInstances::removals(&state)),
        );
        for batch in removals.chunks(MAX_WRITES_PER_COMMAND) {
            record::write(&self.system, batch.to_vec()).await?;
        }
        let record = self.record()?;
        if let Some(lease) = record.lease {
            // A rejection means that it has expired.
            self.system.propose(CommandAction::Revoke(lease)).await?;
        }
        record::write(&self.system, record.removals()).await
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn batches_start_small_and_stop_at_the_target() {
        for (total, moved, percent, is_first, expected) in [
            (1_000, 0, 100, true, 10),
            (1_000, 10, 100, false, 100),
            (1_000, 450, 50, false, 50),
            (1_000, 30, 1, true, 0),
            (3, 0, 1, true, 1),
            (3, 0, 0, true, 0),
            (0, 0, 100, true, 0),
            (100_000, 0, 100, false, MAX_BATCH),
        ] {
            assert_eq!(
                batch_size(total, moved, percent, is_first),
                expected,
                "{moved} of {total} to {percent}"
            );
        }
    }
}
