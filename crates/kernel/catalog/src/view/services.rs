//! Facts about the services of a view that are stored beside their instances. Each method takes a service, which the caller
//! can only have from a view.

use std::collections::BTreeSet;
use std::sync::Arc;

use orana_access::Caller;
use orana_core::percent;
use orana_state::audit::AuditedChange;
use orana_state::gate::GatePolicy;
use orana_state::site::SitePolicy;
use orana_state::{Command, CommandAction, CorruptRecord, InstanceRecord, ServiceDirectory};

use super::View;
use crate::config::{Config, ConfigId, Version};
use crate::instance::Instance;
use crate::service::{Service, ServiceId};
use crate::site_link::LinkRecord;

impl View {
    /// The services in which a readiness gate holds an instance.
    pub fn services_with_holds(&self) -> Vec<&Arc<Service>> {
        let directories = BTreeSet::from_iter(self.state().holds().into_iter().map(|(directory, ..)| directory));
        let is_held = |service: &&Arc<Service>| directories.contains(service.id.directory());
        self.services().filter(is_held).collect()
    }

    /// The readiness gate that applies to a new instance. `application` is that of a provider of a Dubbo interface.
    pub fn gate_policy(&self, service: &Service, application: &str) -> Option<GatePolicy> {
        let (_, policy) = self.state().gate_policy(service.id.directory(), application)?;
        Some(policy)
    }

    /// When the clients of a service get the instances of other sites. `None` if the caller may not see its directory.
    pub fn site_policy(&self, service: &ServiceId) -> Option<SitePolicy> {
        let directory = service.directory();
        let is_visible = |caller: &Caller| {
            let mut services = self.in_directory(directory);
            caller.sees(&directory.namespace, &directory.path) || services.any(|one| one.id == *service)
        };
        let policy = self.state().site_policy(directory, service.key());
        self.records.viewer().is_none_or(is_visible).then_some(policy)
    }

    /// The addresses of a service's instances that were copied from another site, whether they are listed or not.
    pub fn site_copies(&self, service: &Service, site: &str) -> BTreeSet<String> {
        let lease = LinkRecord::lease(self.state(), site);
        let copies = self
            .state()
            .site_copies_of_service(service.id.directory(), service.id.key());
        let of_site = copies.into_iter().filter(|copy| copy.registration.lease == lease);
        let records = of_site.filter_map(|copy| InstanceRecord::decode(copy.registration.record));
        records.map(|record| record.normalized_address().to_string()).collect()
    }

    /// Whether this site has copies of the instances of any other site.
    pub fn has_site_copies(&self) -> bool {
        !LinkRecord::names_with_lease(self.state()).is_empty()
    }

    /// The `FullServiceDefinition` that an application has published for a Dubbo service. Clients write it, so it can be
    /// any text.
    ///
    /// # Errors
    /// If its record cannot be read.
    pub fn service_definition(&self, service: &Service, application: &str) -> Result<Option<Version>, CorruptRecord> {
        let Some(key) = service.id.key() else {
            return Ok(None);
        };
        let version = key.version().unwrap_or_default();
        let group = key.group().unwrap_or_default();
        // Dubbo encodes the interface for ZooKeeper, but not for Nacos.
        for interface in BTreeSet::from([key.interface().into(), percent::encode(key.interface())]) {
            let name = format!("{interface}:{version}:{group}:provider:{application}");
            if let Ok(id) = ConfigId::new(&service.id.namespace, "dubbo", &name)
                && let Some(published) = Config::read(self.state(), &id)?.version()
            {
                return Ok(Some(published.clone()));
            }
        }
        Ok(None)
    }

    /// The instance with its current setting, also if it has been deregistered since it was read.
    pub fn with_current_setting(&self, service: &ServiceId, instance: &Instance) -> Instance {
        let stored = self.state().setting(service.directory(), &instance.key());
        Instance {
            setting: stored.and_then(|stored| stored.setting).map(Arc::new),
            ..instance.clone()
        }
    }

    /// What the services in `directories` would be after `changes`, if only the sites in `answering` kept their copies.
    /// Nothing is written. The result has the services that the caller sees now, even if the changes would hide them.
    pub fn forecast(
        &self,
        changes: Vec<AuditedChange>,
        answering: &BTreeSet<String>,
        directories: &BTreeSet<ServiceDirectory>,
    ) -> Vec<Arc<Service>> {
        let mut state = self.state().clone();
        let mut silent = LinkRecord::names_with_lease(&state);
        silent.retain(|site| !answering.contains(site));
        let leases = Vec::from_iter(silent.iter().filter_map(|site| LinkRecord::lease(&state, site)));
        let changes = changes.into_iter().map(|change| CommandAction::Audited(change.into()));
        for action in leases.into_iter().map(CommandAction::Revoke).chain(changes) {
            // The only command that can be rejected here is revoking a lease that has already ended.
            state.apply_command(&Command::of_server(action), &mut Vec::new());
        }
        let is_visible_now = |later: &&Arc<Service>| self.named(later.id.interface()).any(|now| now.id == later.id);
        let changed = View::of_directories(state, directories);
        changed.services().filter(is_visible_now).cloned().collect()
    }
}
