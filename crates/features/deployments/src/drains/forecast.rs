//! Predicts which instances a drain would leave its services with. Copies from other sites are unlisted until they are
//! needed, and only the state knows when that is. So the drain is tried on a clone of the state.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use orana_catalog::{Instance, ListAudience, Service, ServiceId, ServiceKind, View, application_directory};
use orana_core::Category;
use orana_state::{Area, RecordWrite, ServiceDirectory, path};

use super::target::DrainTarget;

pub(super) struct DrainForecast {
    targets: Vec<DrainTarget>,
    /// The services that lose an instance, as they are now. Sorted by id.
    pub(super) services: Vec<Arc<Service>>,
    /// The same with the drain, and without the copies of the sites that do not answer. Empty if this site follows
    /// no other one.
    drained: BTreeMap<ServiceId, Arc<Service>>,
}

/// A mapping outlives the providers of an interface, so it is no proof of one.
pub fn proven_providers(service: &Service) -> impl Iterator<Item = &Instance> {
    let confirmed = service.mapped_providers.iter().filter(|mapped| mapped.is_confirmed);
    service.instances.iter().chain(confirmed.map(|one| one.instance()))
}

/// The providers that are known to serve the calls of this audience.
pub(super) fn serving_providers(service: &Service, audience: ListAudience) -> impl Iterator<Item = &Instance> {
    proven_providers(service).filter(move |provider| audience.is_served_by(provider))
}

/// The directories of the applications that an interface is mapped to.
fn mapped_directories(service: &Service) -> impl Iterator<Item = ServiceDirectory> {
    let namespace = &service.id.directory().namespace;
    let names = service.mapped_applications.iter();
    names.map(move |name| ServiceDirectory::new(namespace, &application_directory(name).path))
}

impl DrainForecast {
    /// `answering` has the names of the sites whose links answer now. Blocks.
    pub(super) fn new(view: &View, targets: Vec<DrainTarget>, answering: &BTreeSet<String>) -> DrainForecast {
        let mut forecast = DrainForecast {
            targets,
            services: Vec::new(),
            drained: BTreeMap::new(),
        };
        for service in view.services() {
            if service.instances.iter().any(|one| forecast.covers(service, one)) {
                forecast.services.push(Arc::clone(service));
            }
        }
        let has_links = view.has_site_copies();
        if has_links {
            let interfaces = forecast.interfaces_of_emptied_applications(view);
            forecast.services.extend(interfaces);
        }
        forecast.services.sort_by(|one, other| one.id.cmp(&other.id));
        forecast.services.dedup_by(|one, other| one.id == other.id);
        if has_links {
            forecast.drained = forecast.try_drain(view, answering);
        }
        forecast
    }

    /// The same application can provide other interfaces, versions and groups at another site.
    fn interfaces_of_emptied_applications(&self, view: &View) -> Vec<Arc<Service>> {
        let emptied = self.services.iter().filter(|one| self.needs_other_site(one));
        let emptied: BTreeSet<&ServiceDirectory> = emptied.map(|service| service.id.directory()).collect();
        let mut interfaces = Vec::new();
        for service in view.services() {
            if mapped_directories(service).any(|one| emptied.contains(&one)) && self.needs_other_site(service) {
                interfaces.push(Arc::clone(service));
            }
        }
        interfaces
    }

    fn try_drain(&self, view: &View, answering: &BTreeSet<String>) -> BTreeMap<ServiceId, Arc<Service>> {
        let start = |target: &DrainTarget| {
            let record = RecordWrite::new(Area::Drains, &[&target.id()], Some(Vec::new()));
            target.change(view, vec![record])
        };
        let changes = self.targets.iter().map(start).collect();
        let mut directories = BTreeSet::new();
        for service in &self.services {
            let own = service.id.directory();
            directories.insert(own.clone());
            directories.extend(mapped_directories(service));
            if service.kind == ServiceKind::Interface {
                let consumers = format!("{}/{}", path::parent(&own.path), Category::Consumers.name());
                directories.insert(ServiceDirectory::new(&own.namespace, &consumers));
            }
        }
        let drained = view.forecast(changes, answering, &directories);
        drained.into_iter().map(|one| (one.id.clone(), one)).collect()
    }

    /// Whether the drain hides this provider of the service.
    pub(super) fn covers(&self, service: &Service, provider: &Instance) -> bool {
        let mut targets = self.targets.iter();
        targets.any(|target| target.includes(service) && target.covers(provider))
    }

    /// The service with the copies that the drain would bring into its list. Without links, it is the present one,
    /// in which the covered providers are still serving.
    pub(super) fn with_copies<'s>(&'s self, service: &'s Service) -> &'s Service {
        match self.drained.get(&service.id) {
            Some(drained) => drained,
            None => service,
        }
    }

    /// The audiences that lose a provider they may call, and keep no local one that is known to serve them.
    fn stranded_audiences(&self, service: &Service) -> Vec<ListAudience> {
        let stranded = ListAudience::all_of(service.kind).filter(|&audience| {
            let loses_one = proven_providers(service).any(|one| self.covers(service, one) && audience.may_call(one));
            let mut serving = serving_providers(service, audience);
            loses_one && serving.all(|one| self.covers(service, one) || one.is_remote())
        });
        stranded.collect()
    }

    fn needs_other_site(&self, service: &Service) -> bool {
        !self.stranded_audiences(service).is_empty()
    }

    /// The sites that would get the calls of a service; empty if it keeps a local provider, or if none can. Sorted.
    pub(super) fn taken_over_by(&self, service: &Service) -> Vec<String> {
        let Some(drained) = self.drained.get(&service.id) else {
            return Vec::new();
        };
        let mut sites = BTreeSet::new();
        for audience in self.stranded_audiences(service) {
            let copies = serving_providers(drained, audience);
            let of_audience: Vec<String> = copies.filter_map(|copy| copy.site()).collect();
            if of_audience.is_empty() {
                return Vec::new();
            }
            sites.extend(of_audience);
        }
        Vec::from_iter(sites)
    }

    /// Whether the consumers of the service would have no provider that is known to serve calls.
    pub(super) fn empties(&self, service: &Service) -> bool {
        self.needs_other_site(service) && self.taken_over_by(service).is_empty()
    }
}

#[cfg(test)]
mod tests;
