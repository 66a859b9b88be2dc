//! Reads the list of a service for a response or a push. A small or cached list is made on the spot. A large one is read,
//! encoded and compressed in [`shared_builds`](super::shared_builds).

use std::sync::Arc;

use orana_access::Caller;
use orana_catalog::{CatalogError, Listing, ListingSubscription, ServiceId};
use orana_core::Timestamp;
use orana_member::{ClientShare, wall_time};
use orana_state::AccountId;

use super::service_list::{self, ServiceList};
use super::shared_builds::BuildLane;
use super::{EncodedList, InstanceFilter, NameStyle, NamingError, NamingService};

/// Limits the retries for a list that keeps changing. Its next push corrects the order anyway.
const MAX_READS: usize = 3;
/// Encoding and compressing this many instances takes about half a millisecond.
const MAX_SMALL_INSTANCES: usize = 100;

/// A subscription to one service.
pub(crate) struct NamingSubscription {
    naming: Arc<NamingService>,
    /// The first subscriber. It only proves that the service may be read; the list is the same for all callers.
    caller: Caller,
    service: ServiceId,
    listings: ListingSubscription,
}

/// One list that a caller wants.
#[derive(Clone, Copy)]
struct ListQuery<'q> {
    naming: &'q NamingService,
    caller: &'q Caller,
    service: &'q ServiceId,
    filter: &'q InstanceFilter,
    style: NameStyle,
}

enum NoListing {
    NotReady,
    Failed(CatalogError),
}

impl NamingService {
    /// The instances of a service. An unknown service has no instances.
    pub(crate) async fn query(
        self: &Arc<Self>,
        caller: &Caller,
        service: &ServiceId,
        filter: &InstanceFilter,
        style: NameStyle,
    ) -> Result<EncodedList, NamingError> {
        let query = ListQuery {
            naming: self,
            caller,
            service,
            filter,
            style,
        };
        if let Some(list) = query.ready_list()? {
            return Ok(list);
        }
        let naming = self.clone();
        let (own_caller, own_service, own_filter) = (caller.clone(), service.clone(), filter.clone());
        let build = move || {
            let query = ListQuery {
                naming: &naming,
                caller: &own_caller,
                service: &own_service,
                filter: &own_filter,
                style,
            };
            query.build()
        };
        let lane = BuildLane {
            directory: service.directory().clone(),
            filtering_account: (!filter.clusters.is_empty()).then(|| AccountId::new(caller.name())),
        };
        // Boxed, so that the future of the usual case stays small.
        let built = Box::pin(self.large_lists.get(lane, query.format(), build)).await;
        built.map_err(CatalogError::from)?
    }

    /// Follows a service.
    pub(crate) fn subscribe(
        self: &Arc<Self>,
        caller: &Caller,
        share: &ClientShare,
        service: &ServiceId,
    ) -> Result<NamingSubscription, NamingError> {
        Ok(NamingSubscription {
            naming: self.clone(),
            caller: caller.clone(),
            service: service.clone(),
            listings: self.catalog.subscribe(caller, share, service.directory())?,
        })
    }
}

impl ListQuery<'_> {
    fn format(&self) -> String {
        self.filter.format_name(self.service, self.style, "json")
    }

    /// Only gRPC clients accept a compressed list.
    fn may_be_compressed(&self) -> bool {
        self.style == NameStyle::Plain
    }

    /// `None` if making the list would take long. Checks the caller's scopes in either case.
    fn ready_list(&self) -> Result<Option<EncodedList>, CatalogError> {
        let catalog = &self.naming.catalog;
        let read = || match catalog.ready_listing(self.caller, self.service.directory()) {
            Ok(listing) => listing.ok_or(NoListing::NotReady),
            Err(error) => Err(NoListing::Failed(error)),
        };
        let (listing, time) = match read_with_time(read) {
            Ok(read) => read,
            Err(NoListing::NotReady) => return Ok(None),
            Err(NoListing::Failed(error)) => return Err(error),
        };
        if listing.instances_of(self.service.key()).len() <= MAX_SMALL_INSTANCES {
            return Ok(Some(self.encode(&listing, time)));
        }
        let format = self.format();
        let Some(cached) = catalog.cached(&listing, &format) else {
            return Ok(None);
        };
        let mut list = EncodedList::new(catalog.clone(), &listing, &format, &cached, time);
        let is_ready = !self.may_be_compressed() || list.find_compressed();
        Ok(is_ready.then_some(list))
    }

    /// Blocks.
    fn build(&self) -> Result<EncodedList, NamingError> {
        let (listing, time) = read_with_time(|| self.naming.catalog.listing(self.caller, self.service.directory()))?;
        let mut list = self.encode(&listing, time);
        if self.may_be_compressed() {
            list.compress();
        }
        Ok(list)
    }

    fn encode(&self, listing: &Listing, time: Timestamp) -> EncodedList {
        let catalog = &self.naming.catalog;
        let format = self.format();
        let cached = catalog.encoded(listing, &format, || {
            let list = ServiceList {
                service: self.service,
                instances: service_list::instances(self.service, listing),
                protect_threshold: catalog.protect_threshold(self.service),
            };
            EncodedList::cache_entry(list.encode(self.filter, self.style))
        });
        EncodedList::new(catalog.clone(), listing, &format, &cached, time)
    }
}

/// Returns a listing and a time at which it was current, so that a newer list never has an earlier time.
fn read_with_time<E>(read: impl Fn() -> Result<Arc<Listing>, E>) -> Result<(Arc<Listing>, Timestamp), E> {
    let mut listing = read()?;
    for _ in 1..MAX_READS {
        let time = wall_time();
        let again = read()?;
        if again.revision == listing.revision {
            return Ok((again, time));
        }
        listing = again;
    }
    Ok((listing, wall_time()))
}

impl NamingSubscription {
    /// Waits for a change of the service since the last [`NamingSubscription::mark_unchanged`]. Cancel safe.
    pub(crate) async fn changed(&mut self) {
        self.listings.changed().await;
    }

    /// The subscriber has the present list.
    pub(crate) fn mark_unchanged(&mut self) {
        self.listings.mark_unchanged();
    }

    /// As [`NamingService::query`], and marks the service as unchanged. Fails only while the server stops.
    pub(crate) async fn current(
        &mut self,
        filter: &InstanceFilter,
        style: NameStyle,
    ) -> Result<EncodedList, NamingError> {
        self.mark_unchanged();
        self.naming.query(&self.caller, &self.service, filter, style).await
    }
}
