//! The watched services of a session, in a [`WatchList`]. Makes the decisions for `session.rs`. Does no
//! I/O.

use std::sync::Arc;

use orana_core::{ServiceUrl, UrlPool};
use orana_wire::nacos::ServiceName;
use orana_wire::nacos::naming::ServiceInfo;

use super::instance_list::InstanceList;
use super::list_order::{ListDelivery, ListOrder};
use super::service_selection::{ServiceSelection, matches_query, select_services};
use crate::backend::watch_list::{SourceList, SourceLocation, WatchDelta, WatchList};
use crate::backend::{ReadySender, SnapshotSender};
use crate::error::RegistryError;
use crate::query::ServiceQuery;
use crate::snapshot::SkippedEntries;

/// The subscriptions to start and to stop.
pub(super) type NacosWatchDelta = WatchDelta<Arc<str>>;

/// All watches of one session.
pub(super) struct NacosWatchList {
    pool: Arc<UrlPool>,
    services: WatchList<Arc<str>, ServiceInstances>,
}

/// The last list of a service.
#[derive(Default)]
struct ServiceInstances {
    list: Option<InstanceList>,
    order: ListOrder,
}

impl SourceList<Arc<str>> for ServiceInstances {
    fn exists(&self) -> bool {
        true
    }

    fn urls(&mut self) -> Arc<[ServiceUrl]> {
        self.list
            .as_ref()
            .map(|list| Arc::clone(&list.urls))
            .unwrap_or_default()
    }

    fn add_skipped(&self, _: &Arc<str>, skipped: &mut SkippedEntries) {
        if let Some(list) = &self.list {
            list.add_skipped(skipped);
        }
    }
}

impl NacosWatchList {
    /// A list without subscribers.
    pub(super) fn new(pool: Arc<UrlPool>) -> NacosWatchList {
        NacosWatchList {
            pool,
            services: WatchList::default(),
        }
    }

    /// Adds a subscriber. If it needs names, `listing` is the number of the first listing that counts for
    /// it.
    pub(super) fn add_subscriber(
        &mut self,
        query: ServiceQuery,
        sender: SnapshotSender,
        ready: ReadySender,
        listing: u64,
    ) -> NacosWatchDelta {
        let mut delta = NacosWatchDelta::default();
        match select_services(&query) {
            ServiceSelection::Matching => {
                self.services.add_subscriber(query, sender, ready, Some(listing));
            }
            ServiceSelection::Named(names) => {
                let id = self.services.add_subscriber(query, sender, ready, None);
                for name in &names {
                    let location = location(name);
                    self.services.watch(id, location, ServiceInstances::default, &mut delta);
                }
            }
        }
        delta
    }

    /// Whether a subscriber needs the names of services.
    pub(super) fn needs_names(&self) -> bool {
        self.services.needs_names()
    }

    /// Applies the names of all services. `number` is the number of the listing.
    pub(super) fn apply_names(&mut self, names: &[ServiceName], number: u64) -> NacosWatchDelta {
        let select = |query: &ServiceQuery| {
            let matching = names.iter().filter(|name| matches_query(query, name));
            matching.map(location).collect()
        };
        self.services.apply_listing(number, select, ServiceInstances::default)
    }

    /// Fails the subscribers that still wait for names.
    pub(super) fn names_failed(&mut self, error: &RegistryError) -> NacosWatchDelta {
        self.services.listing_failed(error, false)
    }

    /// Whether a service has subscribers.
    pub(super) fn is_watched(&self, service: &str) -> bool {
        self.services.is_watched(&Arc::from(service))
    }

    /// Applies the list of a service from a response or a push. Ignores a list that is older than the
    /// last one or has no instances field.
    pub(super) fn apply_list(&mut self, delivery: ListDelivery, service: &str, info: &ServiceInfo) {
        let key = Arc::from(service);
        let Some(known) = self.services.list_mut(&key) else {
            return;
        };
        if info.hosts.is_none() {
            return;
        }
        let list = InstanceList::from_service(info, &self.pool, service);
        let differs = known.list.as_ref() != Some(&list);
        if known.order.accept(delivery, info.last_ref_time, differs) && differs {
            known.list = Some(list);
            self.services.list_read(&key, false);
        }
    }

    /// Whether a list of the service has arrived.
    pub(super) fn has_list(&self, service: &Arc<str>) -> bool {
        self.services.known_list(service).is_some()
    }

    /// See [`ListOrder::read_failed`].
    pub(super) fn read_failed(&mut self, service: &Arc<str>) {
        if let Some(known) = self.services.list_mut(service) {
            known.order.read_failed();
        }
    }

    /// See [`ListOrder::take_reread`].
    pub(super) fn take_reread(&mut self, service: &Arc<str>) -> bool {
        let known = self.services.list_mut(service);
        known.is_some_and(|known| known.order.take_reread())
    }

    /// The client may not read a service. Subscribers of exactly this service fail with `error`.
    /// Subscribers of a pattern continue without it.
    pub(super) fn service_rejected(&mut self, service: &str, error: &RegistryError) -> NacosWatchDelta {
        self.services.source_rejected(&Arc::from(service), error)
    }

    /// Notifies subscribers of all changes since the last call.
    pub(super) fn notify(&mut self) {
        self.services.notify();
    }

    /// Removes subscribers that have dropped their receiver.
    pub(super) fn remove_closed(&mut self) -> NacosWatchDelta {
        self.services.remove_closed()
    }
}

fn location(name: &ServiceName) -> SourceLocation<Arc<str>> {
    (name.to_string().into(), Arc::from(&*name.interface), name.category)
}

#[cfg(test)]
mod tests;
