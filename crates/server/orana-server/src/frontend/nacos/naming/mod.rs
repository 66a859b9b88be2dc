//! The naming service of Nacos clients: registers, lists and watches instances. Clients reach it over HTTP
//! and over gRPC. It does not know either of them.
//!
//! ```text
//!  HTTP ─▶ register, deregister, beat ─┐                     ┌─▶ registration, settings ─▶ member
//!  gRPC ─▶ publish (for its lease) ────┼─▶ NamingService ────┤
//!  both ─▶ query, subscribe, services ─┘                     └─▶ InstanceCatalog ─▶ service_list (JSON)
//! ```

mod beat;
mod error;
mod health_check;
mod publication;
mod registration;
mod service_id;
mod service_list;
mod service_names;
mod settings;

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use bytes::Bytes;
use futures_util::future::join_all;
use orana_access::Caller;
use orana_member::panic_policy::spawn_blocking;
use orana_member::{MemberHandle, PendingWakeups, WatchEvent, WatchHandle, WatchKind, WatchObserver};
use orana_state::registration::Registration;
use orana_state::{ClientProtocol, CommandAction, LeaseId, RefusalReason, RegistrationKey, RegistrationRef, State};
use orana_wire::nacos::Instance;
use tokio::sync::broadcast;

use crate::frontend::gzip;
use crate::instances::{InstanceCatalog, ServiceInstances, ServiceSubscription};

pub(crate) use beat::{BeatSchedule, beat_interval};
pub(crate) use error::NamingError;
pub(crate) use publication::PublishedInstance;
pub(crate) use registration::{DEFAULT_CLUSTER, propose};
pub(crate) use service_id::{ServiceId, check_group, check_namespace};
pub(crate) use service_list::{InstanceFilter, NameStyle, NamedInstance, instance_id};
pub(crate) use service_names::ServicePage;
pub(crate) use settings::{ClusterSettings, InstanceOverride, ServiceMetadata, ServiceSettings, override_key};

use registration::InstanceLifetime;
use service_id::group_or_default;

/// Changes of settings that a slow subscription can miss before it reads its service again in any case.
const MAX_PENDING_CHANGES: usize = 256;

/// A list with fewer instances fits into one packet.
const MIN_COMPRESSED_INSTANCES: usize = 5;

/// The service. One for all clients of this member.
pub(crate) struct NamingService {
    member: MemberHandle,
    instances: Arc<InstanceCatalog>,
    names: Arc<service_names::ServiceNames>,
    settings: Arc<SettingsObserver>,
    _settings_watch: WatchHandle,
}

/// Tells subscriptions that the settings of a service have changed.
struct SettingsObserver {
    changed: broadcast::Sender<Arc<str>>,
    /// False as long as no service has settings. Then a registration does not read the state, which would
    /// block its thread while earlier registrations are applied.
    may_exist: AtomicBool,
}

/// A subscription of one client to one service.
pub(crate) struct NamingSubscription {
    naming: Arc<NamingService>,
    service: ServiceId,
    instances: ServiceSubscription,
    settings: broadcast::Receiver<Arc<str>>,
}

impl WatchObserver for SettingsObserver {
    fn notify(&self, event: &WatchEvent<'_>, _wakeups: &mut PendingWakeups) {
        self.may_exist.store(true, Ordering::Release);
        // Fails without subscriptions.
        let _ = self.changed.send(event.path.into());
    }
}

impl NamingService {
    pub(crate) fn new(member: MemberHandle, instances: Arc<InstanceCatalog>) -> Arc<NamingService> {
        let settings = Arc::new(SettingsObserver {
            changed: broadcast::Sender::new(MAX_PENDING_CHANGES),
            may_exist: AtomicBool::new(false),
        });
        let watch = member.register_observer(settings.clone());
        watch.add(&settings::change_path(), WatchKind::Recursive);
        // Only this kind reports that a snapshot has replaced the state.
        watch.add(&settings::change_path(), WatchKind::Persistent);
        settings
            .may_exist
            .fetch_or(member.read(ServiceSettings::any_exist), Ordering::Release);
        Arc::new(NamingService {
            member,
            instances,
            names: Arc::default(),
            settings,
            _settings_watch: watch,
        })
    }

    /// Registers one instance, or replaces its registration. An ephemeral one lives as long as its client
    /// sends beats. For instances without a connection: those of HTTP clients, and persistent ones.
    pub(crate) async fn register(&self, service: &ServiceId, instance: Instance) -> Result<(), NamingError> {
        let lifetime = match instance.ephemeral {
            true => InstanceLifetime::Beats,
            false => InstanceLifetime::Persistent,
        };
        // The node of a Dubbo provider contains its metadata, which may have changed.
        let previous = service.provider().and_then(|_| self.find(service, &instance));
        let registration = registration::registration(service, instance, lifetime)?;
        let previous = previous.filter(|previous| *previous != registration.key);
        propose(&self.member, self.register_action(service, registration)).await?;
        if let Some(key) = previous {
            let removal = CommandAction::Deregister { key, ends_lease: true };
            registration::remove(&self.member, orana_access::Caller::current_command(removal)).await?;
        }
        Ok(())
    }

    /// The registration of an instance in another registry, as a copy that its own one replaces.
    pub(crate) fn copy(service: &ServiceId, instance: &Instance, lease: LeaseId) -> Result<Registration, NamingError> {
        let mut copy = registration::registration(service, instance.clone(), InstanceLifetime::Connection(lease))?;
        copy.key.protocol = ClientProtocol::Import;
        Ok(copy)
    }

    /// Removes an instance that was registered with [`NamingService::register`]. An unknown one is no error.
    pub(crate) async fn deregister(&self, service: &ServiceId, instance: &Instance) -> Result<(), NamingError> {
        match self.find(service, instance) {
            Some(key) => self.remove(key, true).await,
            None => Ok(()),
        }
    }

    fn find(&self, service: &ServiceId, instance: &Instance) -> Option<RegistrationKey> {
        self.member.read(|state| {
            let registration = registration::find(state, service, &instance.ip, instance.port)?;
            Some(service.path().key(ClientProtocol::Nacos, registration.name))
        })
    }

    /// Replaces the instances that a connection has registered for a service; an empty list removes them. The
    /// caller grants one lease per connection, renews it while the connection lives, and revokes it when the
    /// connection closes.
    ///
    /// A single registration of a gRPC client is a list with one instance, because Nacos keeps one
    /// registration per connection and service.
    pub(crate) async fn publish(
        &self,
        service: &ServiceId,
        instances: &[Instance],
        lease: LeaseId,
    ) -> Result<(), NamingError> {
        let registration =
            |instance| registration::registration(service, instance, InstanceLifetime::Connection(lease));
        let registrations: Result<Vec<Registration>, _> = instances.iter().cloned().map(registration).collect();
        let registrations = registrations?;
        let mut previous = self.member.read(|state| published(state, service, lease));
        previous.retain(|key| registrations.iter().all(|registration| registration.key != *key));
        let register = |registration| propose(&self.member, self.register_action(service, registration));
        for result in join_all(registrations.into_iter().map(register)).await {
            result?;
        }
        for result in join_all(previous.into_iter().map(|key| self.remove(key, false))).await {
            result?;
        }
        Ok(())
    }

    /// The command for a registration, with the weight and state that an operator has set.
    fn register_action(&self, service: &ServiceId, mut registration: Registration) -> CommandAction {
        if self.settings.may_exist.load(Ordering::Acquire)
            && let Some(record) = registration::overridden(&registration.record, &self.settings(service))
        {
            registration.record = record;
        }
        CommandAction::Register(registration)
    }

    async fn remove(&self, key: RegistrationKey, ends_lease: bool) -> Result<(), NamingError> {
        let removal = Caller::current_command(CommandAction::Deregister { key, ends_lease });
        registration::remove(&self.member, removal).await
    }

    /// The instances of a service, as the JSON object `ServiceInfo`. An unknown service has no instances.
    pub(crate) fn query(&self, service: &ServiceId, filter: &InstanceFilter, style: NameStyle) -> Bytes {
        self.encode(service, &self.instances.instances(service.path()), filter, style)
    }

    /// The same in the format gzip, compressed once for all clients. `None` for a short list, and if clients
    /// use too many filters: each of their requests would pay for the compression.
    pub(crate) fn query_compressed(
        &self,
        service: &ServiceId,
        filter: &InstanceFilter,
        style: NameStyle,
    ) -> Option<Bytes> {
        let list = self.instances.instances(service.path());
        if list.instances.len() < MIN_COMPRESSED_INSTANCES {
            return None;
        }
        let version = self.member.read(|state| ServiceSettings::version(state, service));
        let key = filter.cache_key(service, style, version.0, "gzip");
        list.encoded_if_shared(&key, |list| {
            gzip::compress(&service_list::encode(
                service,
                list,
                &self.settings(service),
                filter,
                style,
            ))
            .into()
        })
    }

    fn encode(&self, service: &ServiceId, list: &ServiceInstances, filter: &InstanceFilter, style: NameStyle) -> Bytes {
        let version = self.member.read(|state| ServiceSettings::version(state, service));
        list.encoded(&filter.cache_key(service, style, version.0, "json"), |list| {
            service_list::encode(service, list, &self.settings(service), filter, style)
        })
    }

    /// Calls `use_list` with all instances of a service, also disabled ones.
    pub(crate) fn with_instances<R>(
        &self,
        service: &ServiceId,
        use_list: impl FnOnce(Vec<NamedInstance<'_>>, &ServiceSettings) -> R,
    ) -> R {
        let (list, settings) = (self.instances.instances(service.path()), self.settings(service));
        use_list(service_list::instances(service, &list, &settings), &settings)
    }

    /// The settings of a service that belong to no instance.
    pub(crate) fn settings(&self, service: &ServiceId) -> ServiceSettings {
        self.member.read(|state| ServiceSettings::read(state, service)).0
    }

    /// Changes the settings of a service. `change` can be called several times.
    pub(crate) async fn change_settings(
        &self,
        service: &ServiceId,
        change: impl FnMut(&mut ServiceSettings) -> Result<(), NamingError>,
    ) -> Result<(), NamingError> {
        ServiceSettings::change(&self.member, service, change).await?;
        let updates = self.member.read(|state| {
            let (settings, _) = ServiceSettings::read(state, service);
            let registrations = state.registrations(&service.path().namespace, &service.path().directory);
            let update = |found: RegistrationRef<'_>| {
                let record = registration::overridden(found.record, &settings)?;
                let is_own = found.protocol == ClientProtocol::Nacos
                    && service
                        .provider()
                        .is_none_or(|filter| registration::is_provider_of(filter, found.name));
                let key = service.path().key(found.protocol, found.name);
                is_own.then_some(CommandAction::UpdateRegistration {
                    key,
                    record,
                    expected: found.changed,
                })
            };
            Vec::from_iter(registrations.filter_map(update))
        });
        for update in updates {
            match propose(&self.member, update).await {
                Ok(_) | Err(NamingError::Refused(RefusalReason::NoNode)) => {}
                Err(NamingError::Refused(RefusalReason::BadVersion)) => {
                    return Err(NamingError::Contested(service.to_string()));
                }
                Err(error) => return Err(error),
            }
        }
        Ok(())
    }

    /// Follows a service.
    pub(crate) fn subscribe(self: &Arc<Self>, service: &ServiceId) -> Result<NamingSubscription, NamingError> {
        let settings = self.settings.changed.subscribe();
        let instances = self
            .instances
            .subscribe(service.path())
            .ok_or(NamingError::TooManyServices)?;
        Ok(NamingSubscription {
            naming: self.clone(),
            service: service.clone(),
            instances,
            settings,
        })
    }

    /// One page of the names of the services in a group, without the group. `page` counts from 1; page 0 is
    /// the first one, too. A page after the last one is empty.
    pub(crate) async fn services(&self, namespace: &str, group: &str, page: u64, size: u64) -> ServicePage {
        let services = self.all_services(namespace, Some(group_or_default(group))).await;
        ServicePage::select(services.iter().map(|service| service.name.to_string()), page, size)
    }

    /// The services of a group, or of all groups, in their order.
    pub(crate) async fn all_services(&self, namespace: &str, group: Option<&str>) -> Vec<ServiceId> {
        let Ok(namespace) = check_namespace(namespace) else {
            return Vec::new();
        };
        let (names, state) = (self.names.clone(), self.member.clone_state());
        let (namespace, group) = (namespace.to_owned(), group.map(str::to_owned));
        // A large tree takes time to read.
        let listing = spawn_blocking(move || names.list(&state, &namespace, group.as_deref()));
        let mut services = listing.await.unwrap_or_else(|error| {
            tracing::error!(%error, "cannot list the services of a Nacos client");
            Vec::new()
        });
        if let Some(caller) = Caller::current() {
            services.retain(|service| caller.sees(&service.path().namespace, &service.path().directory));
        }
        services
    }
}

/// The registrations of a connection for a service.
fn published(state: &State, service: &ServiceId, lease: LeaseId) -> Vec<RegistrationKey> {
    let registrations = state.registrations(&service.path().namespace, &service.path().directory);
    let own = registrations.filter(|registration| {
        registration.lease == Some(lease)
            && service
                .provider()
                .is_none_or(|provider| registration::is_provider_of(provider, registration.name))
    });
    own.map(|registration| service.path().key(ClientProtocol::Nacos, registration.name))
        .collect()
}

impl NamingSubscription {
    /// Waits for a change of the service since the last [`NamingSubscription::current`]. Cancel safe.
    pub(crate) async fn changed(&mut self) {
        let name = self.service.grouped_name();
        let own = (&*self.service.namespace, &*name);
        loop {
            tokio::select! {
                () = self.instances.changed() => return,
                changed = self.settings.recv() => match changed {
                    Ok(path) if settings::changed_service(&path) != Some(own) => {}
                    // It may have missed the change.
                    _ => return,
                },
            }
        }
    }

    /// As [`NamingService::query`].
    pub(crate) fn current(&mut self, filter: &InstanceFilter, style: NameStyle) -> Bytes {
        let instances = self.instances.instances();
        self.naming.encode(&self.service, &instances, filter, style)
    }
}
