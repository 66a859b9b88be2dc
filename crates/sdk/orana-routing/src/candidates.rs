//! The endpoints of one list that a call may still go to.

use std::any::Any;
use std::borrow::Cow;
use std::sync::{Arc, OnceLock};

use orana_core::Invocation;

use crate::clock::EpochMillis;
use crate::endpoint::Endpoint;
use crate::endpoint_list::EndpointList;

/// The providers that a call may still go to. Routers remove some, and the load balancer selects one of the rest.
#[derive(Clone, Debug)]
pub struct Candidates<'l> {
    list: &'l EndpointList,
    /// Ascending indices into the list; `None` for the whole list.
    indices: Option<Cow<'l, [u32]>>,
    /// The routing subset that the candidates are equal to, if any.
    subset: Option<&'l WeightedSubset>,
    /// The routing subset that the candidates were taken from, if any.
    routed_subset: Option<&'l WeightedSubset>,
}

/// A set of endpoints that receives a share of the calls. Most results have one subset.
pub(crate) struct WeightedSubset {
    /// The sum of the shares up to and including this subset.
    pub(crate) cumulative_share: f64,
    share: f64,
    /// Ascending indices into the list; `None` for the whole list.
    indices: Option<Box<[u32]>>,
    /// The time at which all endpoints are warm. The weights below are valid from then on.
    warm_at: EpochMillis,
    /// True if all weights are equal.
    uniform: bool,
    cumulative_weights: Box<[u64]>,
    balancer_cache: OnceLock<Box<dyn Any + Send + Sync>>,
}

impl<'l> Candidates<'l> {
    /// All endpoints of a list.
    #[doc(hidden)]
    pub fn all(list: &'l EndpointList) -> Candidates<'l> {
        Candidates {
            list,
            indices: None,
            subset: None,
            routed_subset: None,
        }
    }

    /// The endpoints that serve `invocation` (`RegistryDirectory.doList` of Dubbo 2.6): those that list
    /// `method.firstArgument`, else those that list the method, else all.
    pub(crate) fn serving(list: &'l EndpointList, invocation: &Invocation) -> Candidates<'l> {
        Candidates {
            indices: list.indices_serving(invocation).map(Cow::Borrowed),
            ..Candidates::all(list)
        }
    }

    /// An empty subset of these candidates.
    pub(crate) fn none(&self) -> Candidates<'l> {
        Candidates {
            indices: Some(Cow::Borrowed(&[])),
            subset: None,
            ..*self
        }
    }

    /// The endpoints of a routing result for `list`.
    pub(crate) fn from_subset(list: &'l EndpointList, subset: &'l WeightedSubset) -> Candidates<'l> {
        Candidates {
            list,
            indices: subset.indices.as_deref().map(Cow::Borrowed),
            subset: Some(subset),
            routed_subset: Some(subset),
        }
    }

    /// The number of candidates.
    pub fn len(&self) -> usize {
        match &self.indices {
            Some(indices) => indices.len(),
            None => self.list.endpoints().len(),
        }
    }

    /// Returns true if no candidate is left.
    pub fn is_empty(&self) -> bool {
        self.len() == 0
    }

    /// The candidate at position `index` among the candidates.
    pub fn get(&self, index: usize) -> Option<&'l Arc<Endpoint>> {
        let index = match &self.indices {
            Some(indices) => *indices.get(index)? as usize,
            None => index,
        };
        self.list.endpoints().get(index)
    }

    /// Iterates over the candidates in list order.
    pub fn iter(&self) -> impl Iterator<Item = &'l Arc<Endpoint>> + '_ {
        (0..self.len()).filter_map(|index| self.get(index))
    }

    /// Keeps only the candidates for which `keep` returns true. If that is all of them, cached values
    /// stay usable.
    pub fn retain(&mut self, mut keep: impl FnMut(&Arc<Endpoint>) -> bool) {
        let endpoints = self.list.endpoints();
        let before = self.len();
        match &mut self.indices {
            // Most filters keep everything, so the indices are copied only if an endpoint is removed.
            Some(indices) => {
                let is_kept = |index: &u32| endpoints.get(*index as usize).is_some_and(&mut keep);
                let kept: Vec<u32> = indices.iter().copied().filter(is_kept).collect();
                if kept.len() == before {
                    return;
                }
                *indices = Cow::Owned(kept);
            }
            None => {
                let kept = (0..).zip(endpoints).filter(|(_, endpoint)| keep(endpoint));
                let kept: Vec<u32> = kept.map(|(index, _)| index).collect();
                if kept.len() == before {
                    return;
                }
                self.indices = Some(Cow::Owned(kept));
            }
        }
        self.subset = None;
    }

    /// The candidates for which `keep` returns true.
    pub fn filtered(&self, keep: impl FnMut(&Arc<Endpoint>) -> bool) -> Candidates<'l> {
        let mut remaining = self.clone();
        remaining.retain(keep);
        remaining
    }

    /// The addresses of candidates that are missing in `after`, a subset of these candidates.
    #[doc(hidden)]
    pub fn removed_in(&self, after: &Candidates<'_>) -> Vec<Arc<str>> {
        let mut remaining = after.iter().peekable();
        let mut removed = Vec::new();
        for endpoint in self.iter() {
            match remaining.peek() {
                Some(kept) if Arc::ptr_eq(kept, endpoint) => {
                    remaining.next();
                }
                _ => removed.push(Arc::clone(endpoint.address())),
            }
        }
        removed
    }

    /// Returns a value that a load balancer computes once for exactly these candidates and this method.
    /// `make` runs at first use. Returns `None` if the candidates are only a part of a routing result,
    /// which has no cache.
    pub fn cached<T: Any + Send + Sync>(&self, make: impl FnOnce() -> T) -> Option<&'l T> {
        self.subset?
            .balancer_cache
            .get_or_init(|| Box::new(make()))
            .downcast_ref()
    }

    /// The cumulative weights and whether all weights are equal. `None` while a provider is warming up,
    /// or if the candidates are only a part of a routing result.
    pub(crate) fn warm_weights(&self, now: EpochMillis) -> Option<(&'l [u64], bool)> {
        let subset = self.subset.filter(|subset| subset.warm_at <= now)?;
        Some((&subset.cumulative_weights, subset.uniform))
    }

    /// The complete routing result that the candidates were taken from, or `None` if they do not come
    /// from one.
    pub(crate) fn all_routed(&self) -> Option<Candidates<'l>> {
        Some(Candidates::from_subset(self.list, self.routed_subset?))
    }

    /// The list that the indices refer to.
    pub(crate) fn list(&self) -> &'l EndpointList {
        self.list
    }

    /// The endpoint at `index` of the list, if it is a candidate.
    pub(crate) fn at_list_index(&self, index: usize) -> Option<&'l Arc<Endpoint>> {
        if let Some(indices) = &self.indices {
            indices.binary_search(&u32::try_from(index).ok()?).ok()?;
        }
        self.list.endpoints().get(index)
    }

    /// The ascending indices of the candidates; `None` for the whole list.
    pub(crate) fn indices(&self) -> Option<&[u32]> {
        self.indices.as_deref()
    }
}

impl WeightedSubset {
    /// The endpoints of `set`, for calls of `method`. `cumulative_share` includes this subset.
    pub(crate) fn new(method: &str, set: &Candidates<'_>, share: f64, cumulative_share: f64) -> WeightedSubset {
        let weight = |endpoint: &Arc<Endpoint>| endpoint.configured_weight(method);
        let first = set.get(0).map(weight);
        let (mut sum, mut uniform, mut warm_at) = (0, true, EpochMillis(0));
        let cumulative_weight = |endpoint| {
            let own = weight(endpoint);
            uniform &= Some(own) == first;
            warm_at = warm_at.max(endpoint.warm_at());
            sum += u64::from(own);
            sum
        };
        let cumulative_weights = set.iter().map(cumulative_weight).collect();
        WeightedSubset {
            cumulative_share,
            share,
            indices: set.indices().map(Box::from),
            warm_at,
            uniform,
            cumulative_weights,
            balancer_cache: OnceLock::new(),
        }
    }

    /// The share of the calls, from 0 to 1.
    pub(crate) fn share(&self) -> f64 {
        self.share
    }

    /// The approximate size in list indices of 4 bytes.
    pub(crate) fn entry_count(&self) -> usize {
        self.cumulative_weights.len() * 2 + self.indices.as_ref().map_or(0, |indices| indices.len())
    }
}

impl std::fmt::Debug for WeightedSubset {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("WeightedSubset")
            .field("share", &self.share)
            .field("indices", &self.indices)
            .finish_non_exhaustive()
    }
}
