//! What a feature may ask and change about services and instances. The catalog checks the caller's permissions.

use std::time::{Duration, Instant};

use orana_access::Caller;
use orana_api::{ProblemCode, Written};
use orana_catalog::{Author, CatalogError, Instance, NewRegistration, Service, ServiceId, SettingChange};
use orana_core::registry::tree;
use orana_state::setting::{HealthCheck, InstanceKey};
use orana_state::{LeaseId, RegistrationKey, ServiceDirectory, State, Suspicion};
use orana_transport::{ApiError, ApiResult};

use crate::kernel::Kernel;

/// The leases of instances as this member lists them, including provisional ones.
pub struct Leases(State);

impl Leases {
    /// The period of a lease; `None` if it has ended.
    pub fn period(&self, lease: LeaseId) -> Option<Duration> {
        self.0.lease(lease).map(|lease| lease.period())
    }

    /// Why the client of a lease may have exited; `None` if it is not suspected.
    pub fn suspicion(&self, lease: LeaseId) -> Option<Suspicion> {
        self.0.suspicion(lease)
    }
}

impl Kernel {
    /// The leases behind the registrations of a view.
    pub fn leases(&self) -> Leases {
        Leases(self.catalog.member().read_instances(State::clone))
    }

    /// The time until a lease expires, if this member knows its deadline.
    pub fn lease_remaining(&self, lease: LeaseId) -> Option<Duration> {
        self.catalog.member().lease_remaining(lease, Instant::now())
    }

    /// Whether a Dubbo interface has a provider in the default namespace.
    pub fn has_dubbo_provider(&self, interface: &str) -> bool {
        let providers = tree::category_path(tree::DEFAULT_ROOT, interface, "providers");
        let has_children = |state: &State| state.node(&providers).is_some_and(|node| node.child_count() > 0);
        self.catalog.member().read(has_children)
    }

    /// The health check of a persistent instance.
    pub fn health_check(&self, service: &ServiceId, instance: &Instance) -> Option<HealthCheck> {
        self.catalog.health_check(service, instance)
    }

    /// The unhealthy instances that the protect threshold makes Nacos clients call anyway.
    pub fn listed_as_healthy<'s>(&self, service: &'s Service) -> Vec<&'s Instance> {
        self.catalog.listed_as_healthy(service)
    }

    /// Checks that the caller may change the settings of a service. `action` names the attempt in the audit log.
    ///
    /// # Errors
    /// If it may not.
    pub fn check_right_to_settings(
        &self,
        caller: &Caller,
        directory: &ServiceDirectory,
        action: &str,
    ) -> ApiResult<()> {
        Ok(self.catalog.check_right_to_settings(caller, directory, action)?)
    }

    /// Registers a persistent instance.
    ///
    /// # Errors
    /// As for [`Catalog::register`](orana_catalog::Catalog::register).
    pub async fn register(&self, caller: &Caller, registration: NewRegistration) -> ApiResult<()> {
        self.catalog.register(caller, registration).await?;
        Ok(())
    }

    /// Removes a registration.
    ///
    /// # Errors
    /// As for [`Catalog::deregister`](orana_catalog::Catalog::deregister).
    pub async fn deregister(&self, caller: &Caller, key: RegistrationKey) -> ApiResult<()> {
        self.catalog.deregister(Author::Client(caller), key, false).await?;
        Ok(())
    }

    /// Changes an operator's overrides of an instance.
    ///
    /// # Errors
    /// As for [`Catalog::change_setting`](orana_catalog::Catalog::change_setting).
    pub async fn change_setting(
        &self,
        caller: &Caller,
        service: &ServiceId,
        instance: &InstanceKey,
        change: &SettingChange,
    ) -> ApiResult<()> {
        self.catalog.change_setting(caller, service, instance, change).await?;
        Ok(())
    }

    /// Removes a service that has no instances or subscribers.
    ///
    /// # Errors
    /// With the code `service-in-use` if it has any.
    pub async fn remove_service(&self, caller: &Caller, service: &ServiceId, reason: &str) -> ApiResult<Written> {
        match self.catalog.remove_service(caller, service, reason).await {
            Ok(revision) => Ok(Written { revision }),
            Err(CatalogError::Conflict(detail)) => Err(ApiError::new(ProblemCode::ServiceInUse, detail)),
            Err(error) => Err(error.into()),
        }
    }
}
