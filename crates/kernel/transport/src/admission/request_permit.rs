//! Bounds the open requests, such as long polls and streams, where one connection can carry many of them: HTTP/2,
//! `dubbo://`, and the connections of a proxy.

use std::collections::HashMap;
use std::sync::Arc;
use std::sync::atomic::AtomicBool;
use std::sync::atomic::Ordering::Relaxed;

use super::limits::LimitReached;
use super::{AddressGroup, AdmittedClient, ByteClaim, ClientRoute};

/// The limit of connections covers so many requests of each: a stream and one call.
const UNCOUNTED_REQUESTS: usize = 2;
/// What each further request takes from the small budget for connections without a login. They do not count as
/// requests, so strangers cannot use up that limit.
const REQUEST_BYTES_BEFORE_LOGIN: usize = 16 << 10;

/// The open requests that count.
#[derive(Default)]
pub(super) struct RequestCounts {
    total: usize,
    by_address: HashMap<AddressGroup, usize>,
}

/// One open request. Dropping it ends the request.
pub struct RequestPermit {
    /// The connection that carries the request.
    pub client: Arc<AdmittedClient>,
    /// Where the request comes from, which a trusted proxy can state for each request.
    pub route: ClientRoute,
    charge: RequestCharge,
    waives_deadline: AtomicBool,
}

enum RequestCharge {
    Free,
    Bytes { _claim: ByteClaim },
    Counted(AddressGroup),
}

impl AdmittedClient {
    /// Admits a request that has come on `route`.
    pub(crate) fn admit_request(self: &Arc<Self>, route: ClientRoute) -> Result<RequestPermit, LimitReached> {
        self.note_request();
        let earlier = self.open_requests.fetch_add(1, Relaxed);
        let mut permit = RequestPermit {
            client: self.clone(),
            route,
            charge: RequestCharge::Free,
            waives_deadline: false.into(),
        };
        let group = AddressGroup::of(route.client.ip());
        if group != self.group() || (earlier >= UNCOUNTED_REQUESTS && self.is_logged_in()) {
            self.count_request(group).inspect_err(|limit| {
                let admission = &self.admission;
                admission.counters(self.port).rejected_requests.fetch_add(1, Relaxed);
                admission.warn(self.port, route.client, format_args!("request rejected: {limit}"));
            })?;
            permit.charge = RequestCharge::Counted(group);
        } else if earlier >= UNCOUNTED_REQUESTS {
            let mut claim = self.claim_received();
            claim.set(REQUEST_BYTES_BEFORE_LOGIN);
            permit.charge = RequestCharge::Bytes { _claim: claim };
        }
        Ok(permit)
    }

    /// The calls and streams of this connection.
    pub fn open_requests(&self) -> usize {
        self.open_requests.load(Relaxed)
    }

    fn count_request(&self, group: AddressGroup) -> Result<(), LimitReached> {
        let mut counts = self.admission.requests.lock();
        let of_address = counts.by_address.get(&group).copied().unwrap_or(0);
        self.admission.limits.check_request(counts.total, of_address)?;
        counts.total += 1;
        counts.by_address.insert(group, of_address + 1);
        Ok(())
    }
}

impl RequestPermit {
    /// Applies `read` to the permit of the running call over `dubbo://`, if there is one.
    pub fn of_current_call<T>(read: impl FnOnce(&RequestPermit) -> T) -> Option<T> {
        orana_rpc::Context::current()?.permit().map(read)
    }

    /// Lets the connection stay without a login as long as this request is open. It still gives way to others.
    pub fn waive_login_deadline(&self) {
        if !self.waives_deadline.swap(true, Relaxed) {
            self.client.deadline_waivers.fetch_add(1, Relaxed);
        }
    }
}

impl Drop for RequestPermit {
    fn drop(&mut self) {
        self.client.open_requests.fetch_sub(1, Relaxed);
        if *self.waives_deadline.get_mut() {
            self.client.deadline_waivers.fetch_sub(1, Relaxed);
        }
        if let RequestCharge::Counted(group) = self.charge {
            let mut counts = self.client.admission.requests.lock();
            counts.total -= 1;
            group.count_down(&mut counts.by_address);
        }
    }
}
