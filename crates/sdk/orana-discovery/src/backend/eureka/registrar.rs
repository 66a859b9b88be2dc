//! The instances of this process: which ones should exist, how they were last registered, and what
//! follows from a change or from the state on the server. It makes decisions only and sends nothing.

use std::collections::{BTreeMap, HashMap};
use std::sync::Arc;

use orana_core::ServiceUrl;
use orana_wire::eureka::{AppInstanceKey, InstanceInfo, InstanceStatus};

use super::layout::{InstanceKey, InstanceServices, ServiceEntry, service_entry};
use super::settings::EurekaSettings;
use crate::error::{RegistryError, RegistryErrorKind};

/// The instances of this process.
pub(super) struct InstanceRegistrar {
    settings: Arc<EurekaSettings>,
    /// Identifies this process.
    owner: Arc<str>,
    instances: BTreeMap<InstanceKey, OwnInstance>,
    /// The instances by their current id.
    keys_by_id: HashMap<AppInstanceKey, InstanceKey>,
}

/// One instance.
struct OwnInstance {
    id: AppInstanceKey,
    urls: Vec<ServiceUrl>,
    /// The URLs before the changes that are not acknowledged yet; `None` without such changes.
    previous_urls: Option<Vec<ServiceUrl>>,
    /// The instance as it was last acknowledged.
    registered: Option<Arc<InstanceInfo>>,
    /// Whether the state on the server is unknown, because a request was not acknowledged.
    uncertain: bool,
    /// The latest state that the server reported.
    reported: ReportedStatus,
}

/// What the server reports about one of our instances.
#[derive(Clone, Copy)]
struct ReportedStatus {
    status: InstanceStatus,
    /// The status override of an operator. A server that has lost its data gets it from us.
    overridden: InstanceStatus,
}

/// Registration or unregistration of a URL.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum EurekaChange {
    Register,
    Unregister,
}

/// A request about one instance.
#[derive(Clone, Debug)]
pub(super) enum LeaseRequest {
    /// Register the instance. `check_existing`: read the current instance with this id first, because
    /// its state is unknown.
    Register {
        instance: Box<InstanceInfo>,
        check_existing: bool,
        /// Sent to a server that does not know the instance.
        overridden: InstanceStatus,
    },
    /// Renew the lease. Register the instance again if the server does not know it.
    Renew {
        instance: Arc<InstanceInfo>,
        overridden: InstanceStatus,
    },
    /// Cancel the instance if it still belongs to `owner`.
    Cancel { id: AppInstanceKey, owner: Arc<str> },
}

/// The result of a request.
#[derive(Clone, Debug)]
pub(super) enum LeaseResult {
    Registered(Arc<InstanceInfo>),
    Renewed,
    /// The instance with this id is gone, or belongs to another process.
    Cancelled(AppInstanceKey),
}

impl InstanceRegistrar {
    pub(super) fn new(settings: Arc<EurekaSettings>, owner: Arc<str>) -> InstanceRegistrar {
        InstanceRegistrar {
            settings,
            owner,
            instances: BTreeMap::new(),
            keys_by_id: HashMap::new(),
        }
    }

    /// Applies a change. Returns the instance that has to be registered again or canceled, if any.
    ///
    /// # Errors
    /// The URL is invalid, or Eureka does not support it.
    pub(super) fn apply_change(
        &mut self,
        change: EurekaChange,
        url: &ServiceUrl,
    ) -> Result<Option<InstanceKey>, RegistryError> {
        let key = match (self.settings.instance_key(url), change) {
            (Ok(key), _) => key,
            // A URL that cannot be registered need not be removed.
            (Err(error), EurekaChange::Unregister) if error.kind() == RegistryErrorKind::Unsupported => {
                return Ok(None);
            }
            (Err(error), _) => return Err(error),
        };
        if change == EurekaChange::Register && !self.instances.contains_key(&key) {
            let id = key.instance_id(&self.owner, false);
            self.keys_by_id.insert(id.clone(), key.clone());
            self.instances.insert(key.clone(), OwnInstance::new(id));
        }
        let Some(instance) = self.instances.get_mut(&key) else {
            return Ok(None);
        };
        let is_acknowledged = !instance.uncertain && instance.previous_urls.is_none();
        let position = instance.urls.iter().position(|known| known == url);
        let is_done = match change {
            EurekaChange::Register => position.is_some() && instance.registered.is_some(),
            EurekaChange::Unregister => position.is_none(),
        };
        if is_acknowledged && is_done {
            return Ok(None);
        }
        instance.previous_urls.get_or_insert_with(|| instance.urls.clone());
        match (change, position) {
            (EurekaChange::Register, None) => instance.urls.push(url.clone()),
            (EurekaChange::Unregister, Some(position)) => drop(instance.urls.remove(position)),
            _ => {}
        }
        Ok(Some(key))
    }

    /// The request that brings the server's state in line with ours. `None` if there is no such
    /// instance.
    ///
    /// # Errors
    /// The instance would be too large.
    pub(super) fn request_for(&self, key: &InstanceKey) -> Result<Option<LeaseRequest>, RegistryError> {
        let Some(own) = self.instances.get(key) else {
            return Ok(None);
        };
        if own.urls.is_empty() {
            return Ok(Some(self.cancel_request(own)));
        }
        let mut instance = self.settings.build_instance(key, &own.id, &self.owner, &own.urls)?;
        if let Some(registered) = &own.registered {
            instance.last_dirty = registered.last_dirty + 1;
        }
        Ok(Some(LeaseRequest::Register {
            instance: Box::new(instance),
            check_existing: own.uncertain,
            overridden: own.reported.overridden,
        }))
    }

    /// The keys of all instances.
    pub(super) fn instance_keys(&self) -> impl Iterator<Item = &InstanceKey> {
        self.instances.keys()
    }

    /// The request that renews an instance. An instance whose registration failed is registered now.
    pub(super) fn renewal_for(&self, key: &InstanceKey) -> Option<LeaseRequest> {
        let instance = self.instances.get(key)?;
        match &instance.registered {
            Some(registered) if !instance.uncertain && !instance.urls.is_empty() => Some(LeaseRequest::Renew {
                instance: Arc::clone(registered),
                overridden: instance.reported.overridden,
            }),
            _ => self.request_for(key).ok().flatten(),
        }
    }

    /// The requests that cancel all instances.
    pub(super) fn cancel_all(&self) -> Vec<(InstanceKey, LeaseRequest)> {
        let instances = self.instances.iter();
        instances
            .map(|(key, instance)| (key.clone(), self.cancel_request(instance)))
            .collect()
    }

    /// Applies the result of a request.
    pub(super) fn apply_result(&mut self, key: &InstanceKey, result: LeaseResult) {
        match result {
            LeaseResult::Registered(instance) => {
                // Ignore the result if the instance has moved to another id meanwhile. It is registered
                // there.
                let own = self.instances.get_mut(key);
                if let Some(own) = own.filter(|own| *own.id.id == *instance.instance_id) {
                    (own.uncertain, own.previous_urls) = (false, None);
                    own.registered = Some(instance);
                }
            }
            LeaseResult::Renewed => {}
            LeaseResult::Cancelled(_) => self.remove(key),
        }
    }

    /// Takes the changes back after a request failed. The server may have processed it.
    pub(super) fn mark_uncertain(&mut self, key: &InstanceKey) {
        if let Some(instance) = self.instances.get_mut(key) {
            instance.restore_urls();
            instance.uncertain = true;
        }
    }

    /// Takes changes back that were never sent.
    pub(super) fn roll_back(&mut self, key: &InstanceKey) {
        if let Some(instance) = self.instances.get_mut(key) {
            instance.restore_urls();
            if instance.urls.is_empty() && instance.registered.is_none() && !instance.uncertain {
                self.remove(key);
            }
        }
    }

    /// The key of our instance with this id.
    pub(super) fn key_at(&self, id: &AppInstanceKey) -> Option<&InstanceKey> {
        self.keys_by_id.get(id)
    }

    /// The id of an instance and the URLs that consumers see: none while an operator has taken it out of
    /// service.
    pub(super) fn visible_urls(&self, key: &InstanceKey) -> Option<(&AppInstanceKey, Arc<[ServiceEntry]>)> {
        let instance = self.instances.get(key)?;
        let urls = match instance.reported.status {
            InstanceStatus::Up => instance
                .urls
                .iter()
                .filter_map(|url| service_entry(url.clone()).ok())
                .collect(),
            _ => Arc::default(),
        };
        Some((&instance.id, urls))
    }

    /// Applies what the server reports for the id of an instance. Returns `true` if another process has
    /// taken over this id. Then the instance moves to an id that no other process can have, and has to
    /// be registered there.
    pub(super) fn apply_reported(
        &mut self,
        key: &InstanceKey,
        status: InstanceStatus,
        services: &InstanceServices,
    ) -> bool {
        let Some(instance) = self.instances.get_mut(key) else {
            return false;
        };
        if services.owner.as_ref() == Some(&self.owner) {
            instance.reported = ReportedStatus {
                status,
                overridden: services.overridden,
            };
            return false;
        }
        // An older registration belongs to the previous owner and comes from a cache of the server.
        let Some(registered) = &instance.registered else {
            return false;
        };
        if services.last_dirty < registered.last_dirty {
            return false;
        }
        self.keys_by_id.remove(&instance.id);
        instance.id = key.instance_id(&self.owner, true);
        (instance.registered, instance.reported) = (None, ReportedStatus::default());
        self.keys_by_id.insert(instance.id.clone(), key.clone());
        true
    }

    fn cancel_request(&self, instance: &OwnInstance) -> LeaseRequest {
        LeaseRequest::Cancel {
            id: instance.id.clone(),
            owner: Arc::clone(&self.owner),
        }
    }

    fn remove(&mut self, key: &InstanceKey) {
        if let Some(instance) = self.instances.remove(key) {
            self.keys_by_id.remove(&instance.id);
        }
    }
}

impl OwnInstance {
    fn new(id: AppInstanceKey) -> OwnInstance {
        OwnInstance {
            id,
            urls: Vec::new(),
            previous_urls: None,
            registered: None,
            uncertain: false,
            reported: ReportedStatus::default(),
        }
    }

    fn restore_urls(&mut self) {
        if let Some(urls) = self.previous_urls.take() {
            self.urls = urls;
        }
    }
}

impl Default for ReportedStatus {
    fn default() -> ReportedStatus {
        ReportedStatus {
            status: InstanceStatus::Up,
            overridden: InstanceStatus::Unknown,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn url(text: &str) -> ServiceUrl {
        ServiceUrl::parse(text).unwrap()
    }

    fn registrar() -> InstanceRegistrar {
        let settings = EurekaSettings::from_url(&url("eureka://e?application=shop")).unwrap();
        InstanceRegistrar::new(Arc::new(settings), "me".into())
    }

    /// Applies a change and its acknowledgment.
    fn settle(registrar: &mut InstanceRegistrar, change: EurekaChange, text: &str) -> Option<InstanceKey> {
        let key = registrar.apply_change(change, &url(text)).unwrap()?;
        let result = match registrar.request_for(&key).unwrap().unwrap() {
            LeaseRequest::Register { mut instance, .. } => {
                instance.last_dirty = instance.last_dirty.max(1000);
                LeaseResult::Registered(Arc::new(*instance))
            }
            LeaseRequest::Renew { .. } => LeaseResult::Renewed,
            LeaseRequest::Cancel { id, .. } => LeaseResult::Cancelled(id),
        };
        registrar.apply_result(&key, result);
        Some(key)
    }

    fn of_another(last_dirty: u64) -> InstanceServices {
        InstanceServices {
            owner: Some("other".into()),
            last_dirty,
            ..InstanceServices::default()
        }
    }

    #[test]
    fn services_of_one_address_share_an_instance_that_is_cancelled_with_the_last_one() {
        let mut registrar = registrar();
        let key = settle(&mut registrar, EurekaChange::Register, "dubbo://h:1/a").unwrap();
        assert_eq!(
            settle(&mut registrar, EurekaChange::Register, "dubbo://h:1/b"),
            Some(key.clone())
        );
        assert_eq!(settle(&mut registrar, EurekaChange::Register, "dubbo://h:1/b"), None);
        assert_eq!(registrar.visible_urls(&key).unwrap().1.len(), 2);
        settle(&mut registrar, EurekaChange::Register, "dubbo://h:2/a");
        assert_eq!(registrar.instance_keys().count(), 2);
        settle(&mut registrar, EurekaChange::Unregister, "dubbo://h:1/a");
        settle(&mut registrar, EurekaChange::Unregister, "dubbo://h:1/b");
        assert_eq!(registrar.instance_keys().count(), 1);
        assert_eq!(settle(&mut registrar, EurekaChange::Unregister, "dubbo://h:1/b"), None);
        assert!(registrar.key_at(&key.instance_id("me", false)).is_none());
    }

    #[test]
    fn every_registration_has_a_later_timestamp() {
        let mut registrar = registrar();
        let key = settle(&mut registrar, EurekaChange::Register, "dubbo://h:1/a").unwrap();
        registrar
            .apply_change(EurekaChange::Register, &url("dubbo://h:1/b"))
            .unwrap();
        let Some(LeaseRequest::Register {
            instance,
            check_existing: ask_first,
            ..
        }) = registrar.request_for(&key).unwrap()
        else {
            panic!()
        };
        assert_eq!((instance.last_dirty, ask_first), (1001, false));
    }

    #[test]
    fn an_unacknowledged_registration_is_repeated_or_cancelled() {
        let mut registrar = registrar();
        let a = url("dubbo://h:1/a");
        let key = registrar.apply_change(EurekaChange::Register, &a).unwrap().unwrap();
        assert_eq!(
            registrar.apply_change(EurekaChange::Register, &a).unwrap(),
            Some(key.clone()),
            "the second caller has to wait as well"
        );
        registrar.mark_uncertain(&key);
        assert!(registrar.apply_change(EurekaChange::Unregister, &a).unwrap().is_some());
        assert!(matches!(
            registrar.request_for(&key),
            Ok(Some(LeaseRequest::Cancel { .. }))
        ));
        registrar.apply_result(&key, LeaseResult::Cancelled(key.instance_id("me", false)));
        // A change that was never sent leaves nothing behind.
        registrar.apply_change(EurekaChange::Register, &a).unwrap();
        registrar.roll_back(&key);
        assert_eq!(registrar.instance_keys().count(), 0);
    }

    #[test]
    fn the_status_override_of_an_operator_is_applied_and_kept() {
        let mut registrar = registrar();
        let key = settle(&mut registrar, EurekaChange::Register, "dubbo://h:1/a").unwrap();
        assert_eq!(registrar.visible_urls(&key).unwrap().1.len(), 1);
        let services = InstanceServices {
            owner: Some("me".into()),
            overridden: InstanceStatus::OutOfService,
            ..InstanceServices::default()
        };
        assert!(!registrar.apply_reported(&key, InstanceStatus::OutOfService, &services));
        assert_eq!(registrar.visible_urls(&key).unwrap().1.len(), 0);
        let Some(LeaseRequest::Renew { overridden, .. }) = registrar.renewal_for(&key) else {
            panic!()
        };
        assert_eq!(overridden, InstanceStatus::OutOfService);
    }

    #[test]
    fn an_instance_moves_if_another_process_takes_its_id() {
        let mut registrar = registrar();
        let key = settle(&mut registrar, EurekaChange::Register, "dubbo://h:1/a").unwrap();
        assert!(
            !registrar.apply_reported(&key, InstanceStatus::Up, &of_another(999)),
            "the previous owner of the id"
        );
        assert!(registrar.apply_reported(&key, InstanceStatus::Up, &of_another(1000)));
        assert_eq!(&*registrar.visible_urls(&key).unwrap().0.id, "h:shop:1:me");
        assert!(registrar.key_at(&key.instance_id("me", false)).is_none());
        assert!(matches!(
            registrar.renewal_for(&key),
            Some(LeaseRequest::Register {
                check_existing: false,
                ..
            })
        ));
    }

    #[test]
    fn removing_an_unsupported_url_succeeds() {
        let mut registrar = registrar();
        let persistent = url("dubbo://h:1/a?dynamic=false");
        let error = registrar.apply_change(EurekaChange::Register, &persistent).unwrap_err();
        assert_eq!(error.kind(), RegistryErrorKind::Unsupported);
        assert_eq!(
            registrar.apply_change(EurekaChange::Unregister, &persistent).unwrap(),
            None
        );
        assert!(
            registrar
                .apply_change(EurekaChange::Unregister, &url("dubbo://h:1"))
                .is_err()
        );
    }
}
