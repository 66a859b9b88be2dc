//! What picking an endpoint needs: the directory, the load balancers, the sticky endpoint and outlier
//! ejection.

use std::sync::Arc;
use std::time::Instant;

use arc_swap::ArcSwapOption;
use orana_core::ServiceUrl;
use tokio::sync::Semaphore;

use crate::call::RoutingCall;
use crate::call_outcome::CallOutcome;
use crate::candidates::Candidates;
use crate::directory::Directory;
use crate::endpoint::{Endpoint, OutlierDetector, OutlierRecord};
use crate::load_balance::{self, LoadBalance, LoadBalancers};

/// State for picking endpoints, one for each reference.
pub(crate) struct PickContext {
    pub(crate) directory: Arc<Directory>,
    pub(crate) balancers: LoadBalancers,
    pub(crate) sticky: StickyEndpoint,
    /// `None` unless the consumer URL enables outlier ejection (`outlier=true`).
    pub(crate) outliers: Option<OutlierDetector>,
    /// One permit for each call that may wait for a provider.
    pub(crate) waiting_calls: Semaphore,
}

/// The endpoint that calls with `sticky=true` go to while it is available. All methods of a reference
/// share it (`AbstractClusterInvoker`).
#[derive(Default)]
pub(crate) struct StickyEndpoint(ArcSwapOption<Endpoint>);

impl PickContext {
    /// Returns the load balancer for `call`. `first` is the URL of the first candidate, which names it.
    pub(crate) fn balancer_for(&self, call: &RoutingCall<'_>, first: &ServiceUrl) -> Arc<dyn LoadBalance> {
        let name = first.method_parameter(&call.method, "loadbalance");
        self.balancers.get(name.unwrap_or(load_balance::DEFAULT_LOAD_BALANCE))
    }

    /// Records the result of a call for outlier ejection. The other endpoints are only looked at if one
    /// may be ejected.
    pub(crate) fn record_outcome(&self, endpoint: &Arc<Endpoint>, outcome: CallOutcome, now: Instant) {
        let Some(detector) = &self.outliers else { return };
        let mut list = None;
        let ejected = detector.record(outlier_record(endpoint), outcome, now, || {
            list = self.directory.list().ok();
            list.iter().flat_map(|list| list.endpoints()).map(outlier_record)
        });
        if ejected {
            tracing::warn!(provider = %endpoint.address(), "provider ejected temporarily after too many consecutive failures");
        }
        if detector.sweep_due(now)
            && let Ok(list) = self.directory.list()
        {
            let all: Vec<&OutlierRecord> = list.endpoints().iter().map(outlier_record).collect();
            let ejected = detector.sweep(&all, now);
            if ejected > 0 {
                tracing::warn!(
                    ejected,
                    of = all.len(),
                    "providers ejected temporarily because their success rate is far below the average"
                );
            }
        }
    }
}

fn outlier_record(endpoint: &Arc<Endpoint>) -> &OutlierRecord {
    endpoint.statistics().outlier_record()
}

impl StickyEndpoint {
    /// Returns the sticky endpoint if it is among `candidates`.
    pub(crate) fn find_in(&self, candidates: &Candidates<'_>) -> Option<Arc<Endpoint>> {
        let current = self.0.load_full()?;
        candidates
            .iter()
            .any(|endpoint| Arc::ptr_eq(endpoint, &current))
            .then_some(current)
    }

    /// Makes `endpoint` the sticky endpoint.
    pub(crate) fn set(&self, endpoint: &Arc<Endpoint>) {
        if self
            .0
            .load()
            .as_ref()
            .is_none_or(|current| !Arc::ptr_eq(current, endpoint))
        {
            self.0.store(Some(Arc::clone(endpoint)));
        }
    }
}
