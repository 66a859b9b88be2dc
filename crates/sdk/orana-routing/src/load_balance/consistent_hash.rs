//! `consistenthash`: sends calls with equal arguments to the same provider, from every consumer
//! (`ConsistentHashLoadBalance`).
//!
//! Consumers in Java and Rust must agree. Therefore the points and keys are calculated exactly as in
//! Dubbo, and weights have no effect. Only the data structure is different: Dubbo rebuilds the ring for
//! each method and each change of the list.

mod hash_ring;
mod points;

use std::borrow::Cow;
use std::sync::Arc;
use std::time::Instant;

use md5::{Digest, Md5};
use orana_core::LogThrottle;
use parking_lot::Mutex;

use self::hash_ring::{HashRing, entry, first_among};
use super::LoadBalance;
use crate::call::RoutingCall;
use crate::candidates::Candidates;
use crate::endpoint::Endpoint;

/// Default of `hash.nodes`.
const DEFAULT_NODES: u32 = 160;

/// Maximum number of points per provider, since an override can contain any value.
const MAX_NODES: u32 = 1 << 14;

/// Maximum number of points in a ring.
const MAX_RING_POINTS: usize = 1 << 24;

/// Candidates with at most this many points get a sorted list of their own. Otherwise they use the ring
/// of the whole list.
const MAX_OWN_POINTS: usize = 4_096;

/// Maximum number of rings, one per value of `hash.nodes`. Methods with further values use an existing
/// ring.
const MAX_RINGS: usize = 4;

/// Maximum number of arguments in a key.
const MAX_KEY_ARGUMENTS: usize = 64;

/// Selects the provider whose point follows the hash of the call on the ring.
///
/// `hash.nodes` (default 160) sets the number of points per provider, and `hash.arguments` (default
/// `0`) the indices of the arguments that form the key. Both are read from the URL of the first
/// candidate, for the called method. If a provider is unavailable or was already tried, its calls go to
/// the next provider on the ring, as if it were not listed.
///
/// The ring is created on first use and updated incrementally when the list changes. It contains the
/// whole list and serves all methods and all routing results.
///
/// Generic calls use the arguments of the target method, so they reach the same provider as typed
/// calls. One difference from Dubbo: an object is hashed by its fields, while Dubbo hashes the result of
/// `toString`, which can differ between equal objects.
#[derive(Default)]
pub struct ConsistentHashLoadBalance {
    rings: Mutex<Vec<Arc<HashRing>>>,
    /// Limits warnings about `hash.nodes`.
    warnings: Mutex<LogThrottle<&'static str>>,
}

/// Prepared selection for one routing result, which is cached with it.
struct HashSelector {
    arguments: Box<[usize]>,
    ring: CandidateRing,
}

enum CandidateRing {
    /// Sorted points with indices in the list.
    Points(Box<[u64]>),
    /// The ring of the whole list.
    Shared(Arc<HashRing>),
}

impl HashSelector {
    fn find<'l>(&self, call: &RoutingCall<'_>, candidates: &Candidates<'l>) -> Option<&'l Arc<Endpoint>> {
        let key = key(call, &self.arguments);
        let is_candidate = |position: usize| candidates.at_list_index(position).is_some();
        let position = match &self.ring {
            CandidateRing::Points(entries) => first_among(entries, key, is_candidate),
            CandidateRing::Shared(ring) => ring.first_from(key, is_candidate),
        };
        candidates.at_list_index(position?)
    }
}

impl ConsistentHashLoadBalance {
    /// Prepares the selection for `whole`, a complete routing result or another set of candidates.
    fn prepare(&self, call: &RoutingCall<'_>, whole: &Candidates<'_>) -> HashSelector {
        let first = whole.get(0).map(|endpoint| endpoint.url());
        let setting = |name| first.and_then(|url| url.method_parameter(&call.method, name));
        let nodes = setting("hash.nodes")
            .and_then(|text| text.trim().parse().ok())
            .unwrap_or(DEFAULT_NODES);
        let list = whole.list().endpoints();
        let nodes = self.bounded_nodes(nodes, list.len());
        let ring = match whole.len() * nodes as usize {
            ..=MAX_OWN_POINTS => CandidateRing::Points(entries(whole, nodes)),
            _ => CandidateRing::Shared(self.shared_ring(nodes, list)),
        };
        HashSelector {
            arguments: arguments(setting("hash.arguments").unwrap_or("0")),
            ring,
        }
    }

    /// Returns the ring of `list`, derived from the previous version.
    fn shared_ring(&self, nodes: u32, list: &[Arc<Endpoint>]) -> Arc<HashRing> {
        let mut rings = self.rings.lock();
        if rings.len() >= MAX_RINGS && !rings.iter().any(|ring| ring.nodes() == nodes) {
            self.warn(
                "too many different values of `hash.nodes`, some methods use the value of another method (limit: 4 values)",
            );
        }
        let known = rings.iter().position(|ring| ring.nodes() == nodes);
        let position = match known {
            Some(position) => position,
            None if rings.len() >= MAX_RINGS => 0,
            None => {
                rings.push(Arc::new(HashRing::empty(nodes)));
                rings.len() - 1
            }
        };
        let Some(ring) = rings.get_mut(position) else {
            return Arc::new(HashRing::empty(nodes).update(list));
        };
        if !ring.matches(list) {
            *ring = Arc::new(ring.update(list));
        }
        Arc::clone(ring)
    }

    /// Limits `nodes` so that the ring of all providers fits into memory.
    fn bounded_nodes(&self, nodes: u32, providers: usize) -> u32 {
        // A power of two, so that the limit does not change with every change of the list.
        let room = u32::try_from(MAX_RING_POINTS / providers.max(1))
            .unwrap_or(u32::MAX)
            .max(4);
        let maximum = (1 << room.ilog2()).min(MAX_NODES);
        if nodes > maximum {
            self.warn("`hash.nodes` is too large and was reduced, so other clients may select other providers");
        }
        // Each digest yields four points, so fewer than four nodes would yield none.
        nodes.clamp(4, maximum)
    }

    fn warn(&self, message: &'static str) {
        if self.warnings.lock().admit(message, Instant::now()).is_some() {
            tracing::warn!("{message}");
        }
    }

    fn select_by_hash<'l>(&self, call: &RoutingCall<'_>, candidates: &Candidates<'l>) -> Option<&'l Arc<Endpoint>> {
        let whole = candidates.all_routed().unwrap_or_else(|| candidates.clone());
        match whole.cached(|| self.prepare(call, &whole)) {
            Some(selector) => selector.find(call, candidates),
            None => self.prepare(call, &whole).find(call, candidates),
        }
    }
}

impl LoadBalance for ConsistentHashLoadBalance {
    fn select<'l>(&self, call: &RoutingCall<'_>, candidates: &Candidates<'l>) -> Option<&'l Arc<Endpoint>> {
        if candidates.len() <= 1 {
            return candidates.get(0);
        }
        self.select_by_hash(call, candidates)
    }

    fn shares(&self, call: &RoutingCall<'_>, candidates: &Candidates<'_>) -> Option<Vec<f64>> {
        let chosen = self.select(call, candidates)?;
        let share = |endpoint: &Arc<Endpoint>| f64::from(u8::from(Arc::ptr_eq(endpoint, chosen)));
        Some(candidates.iter().map(share).collect())
    }
}

/// The points of the candidates with their indices in the list, ascending.
fn entries(candidates: &Candidates<'_>, nodes: u32) -> Box<[u64]> {
    let mut entries = Vec::with_capacity(candidates.len() * nodes as usize);
    for (index, endpoint) in candidates.iter().enumerate() {
        let position = match candidates.indices() {
            Some(indices) => indices.get(index).copied().unwrap_or(0),
            None => index as u32,
        };
        entries.extend(points::of_provider(endpoint.address(), nodes).map(|point| entry(point, position)));
    }
    entries.sort_unstable();
    entries.into()
}

/// Parses `hash.arguments`. Invalid indices are ignored, while Dubbo fails every call.
fn arguments(text: &str) -> Box<[usize]> {
    let indices = text.split(',').filter_map(|index| index.trim().parse().ok());
    indices.take(MAX_KEY_ARGUMENTS).collect()
}

/// Hashes the texts of the selected arguments, concatenated in order. Other arguments have no effect.
fn key(call: &RoutingCall<'_>, arguments: &[usize]) -> u32 {
    let mut digest = Md5::new();
    let target_texts = call.invocation.effective_argument_texts();
    for index in arguments.iter().copied() {
        let text = match &target_texts {
            Some(texts) => texts.get(index).and_then(|text| text.as_deref().map(Cow::Borrowed)),
            None => call.invocation.argument_text(index),
        };
        digest.update(text.as_deref().unwrap_or_default());
    }
    points::of_call(digest)
}

#[cfg(test)]
mod tests;
