//! The hash ring of a provider list, with incremental updates.
//!
//! ```text
//!   point ──▶ bucket (by its highest bits) ──▶ entries, ascending: point | slot
//!   slot  ──▶ index in the list
//! ```
//!
//! Versions of the ring share unchanged buckets. If one of 10,000 providers is removed, only the few
//! hundred buckets with its points are rebuilt, and no other points are calculated again.

use std::sync::Arc;

use ahash::{HashMap, HashMapExt};

use super::points;
use crate::endpoint::Endpoint;

/// Approximate number of entries in a bucket.
const BUCKET_ENTRIES: usize = 256;

/// Marks a slot without a provider.
const FREE_SLOT: u32 = u32::MAX;

/// The hash ring of one version of a list.
pub(super) struct HashRing {
    nodes: u32,
    /// Indexed by the highest bits of a point. The length is a power of two.
    buckets: Arc<[Arc<[u64]>]>,
    /// The address whose points refer to a slot.
    addresses: Vec<Option<Arc<str>>>,
    /// The slot of each provider in the list. Providers with the same address have different slots.
    slots: Vec<u32>,
    /// The index in the list for each slot.
    indices: Vec<u32>,
}

/// Combines a point (high bits) with its slot or index (low bits), so that entries sort by point.
pub(super) fn entry(point: u32, owner: u32) -> u64 {
    u64::from(point) << 32 | u64::from(owner)
}

fn point(entry: u64) -> u32 {
    (entry >> 32) as u32
}

/// The slot or index.
fn owner(entry: u64) -> u32 {
    entry as u32
}

impl HashRing {
    /// Creates a ring without providers.
    pub(super) fn empty(nodes: u32) -> HashRing {
        HashRing {
            nodes,
            buckets: Arc::new([Arc::new([])]),
            addresses: Vec::new(),
            slots: Vec::new(),
            indices: Vec::new(),
        }
    }

    /// Number of points per provider.
    pub(super) fn nodes(&self) -> u32 {
        self.nodes
    }

    /// Whether the ring belongs to exactly this list, in this order.
    pub(super) fn matches(&self, list: &[Arc<Endpoint>]) -> bool {
        self.slots.len() == list.len() && self.common_start(list) == list.len()
    }

    /// Creates the ring of `list`. Only the differences are calculated.
    pub(super) fn update(&self, list: &[Arc<Endpoint>]) -> HashRing {
        let start = self.common_start(list);
        let end = self.common_end(list, start);
        let mut addresses = self.addresses.clone();
        let middle = self.slots.get(start..self.slots.len() - end).unwrap_or_default();
        let mut known_slots: HashMap<Arc<str>, u32> = HashMap::with_capacity(middle.len());
        for slot in middle {
            if let Some(Some(address)) = addresses.get(*slot as usize) {
                known_slots.insert(Arc::clone(address), *slot);
            }
        }
        let mut free = (0..)
            .zip(&self.addresses)
            .filter(|(_, address)| address.is_none())
            .map(|(slot, _)| slot);
        let mut added = Vec::new();
        let mut slots = Vec::with_capacity(list.len());
        slots.extend(self.slots.iter().take(start));
        for endpoint in list.iter().take(list.len() - end).skip(start) {
            let address = endpoint.address();
            let slot = known_slots.remove(address).unwrap_or_else(|| {
                let slot = free.next().unwrap_or(addresses.len() as u32);
                match addresses.get_mut(slot as usize) {
                    Some(free_address) => *free_address = Some(Arc::clone(address)),
                    None => addresses.push(Some(Arc::clone(address))),
                }
                added.push(slot);
                slot
            });
            slots.push(slot);
        }
        slots.extend(self.slots.iter().skip(self.slots.len() - end));

        let mut indices = vec![FREE_SLOT; addresses.len()];
        for (index, slot) in (0..).zip(&slots) {
            if let Some(of_slot) = indices.get_mut(*slot as usize) {
                *of_slot = index;
            }
        }
        let (change, removed) = self.diff(&added, &indices, &addresses);
        for slot in removed {
            if let Some(address) = addresses.get_mut(slot) {
                *address = None;
            }
        }
        let points = (slots.len() * self.nodes as usize).max(1);
        HashRing {
            nodes: self.nodes,
            buckets: self.update_buckets(change, &indices, points),
            addresses,
            slots,
            indices,
        }
    }

    /// Index of the first provider clockwise from `key` for which `is_candidate` returns `true`.
    ///
    /// If several providers have the same point, the last one in the list wins, since each overwrites
    /// the previous one in Dubbo.
    pub(super) fn first_from(&self, key: u32, is_candidate: impl Fn(usize) -> bool) -> Option<usize> {
        let index = |entry: u64| {
            let index = *self.indices.get(owner(entry) as usize)?;
            (index != FREE_SLOT && is_candidate(index as usize)).then_some(index)
        };
        let home = bucket_of(key, self.buckets.len());
        let (before, from) = self.buckets.split_at_checked(home)?;
        let (own, after) = from.split_first()?;
        let (behind, ahead) = own.split_at_checked(own.partition_point(|entry| point(*entry) < key))?;
        let mut parts = std::iter::once(ahead)
            .chain(after.iter().map(|bucket| &**bucket))
            .chain(before.iter().map(|bucket| &**bucket))
            .chain(std::iter::once(behind));
        parts.find_map(|part| first_index(part, index))
    }

    fn common_start(&self, list: &[Arc<Endpoint>]) -> usize {
        let mut pairs = self.slots.iter().zip(list);
        pairs
            .position(|(slot, endpoint)| !self.has_address(*slot, endpoint))
            .unwrap_or(self.slots.len().min(list.len()))
    }

    fn common_end(&self, list: &[Arc<Endpoint>], start: usize) -> usize {
        let maximum = self.slots.len().min(list.len()) - start;
        let mut pairs = self.slots.iter().rev().zip(list.iter().rev()).take(maximum);
        pairs
            .position(|(slot, endpoint)| !self.has_address(*slot, endpoint))
            .unwrap_or(maximum)
    }

    fn has_address(&self, slot: u32, endpoint: &Endpoint) -> bool {
        let address = self.addresses.get(slot as usize).and_then(Option::as_ref);
        address.is_some_and(|address| Arc::ptr_eq(address, endpoint.address()) || address == endpoint.address())
    }

    /// Returns the entries to add and to remove in ascending order, each with `true` if it is added,
    /// and the slots that become free.
    fn diff(&self, added: &[u32], indices: &[u32], addresses: &[Option<Arc<str>>]) -> (Vec<(u64, bool)>, Vec<usize>) {
        let mut removed: Vec<usize> = Vec::new();
        let mut change = Vec::with_capacity(added.len() * self.nodes as usize);
        let mut with_points = |slot: u32, adds: bool| {
            if let Some(Some(address)) = addresses.get(slot as usize) {
                change.extend(points::of_provider(address, self.nodes).map(|point| (entry(point, slot), adds)));
            }
        };
        for slot in added {
            with_points(*slot, true);
        }
        for (slot, index) in (0..self.addresses.len() as u32).zip(indices) {
            let was_listed = self.addresses.get(slot as usize).is_some_and(Option::is_some);
            if *index == FREE_SLOT && was_listed {
                with_points(slot, false);
                removed.push(slot as usize);
            }
        }
        change.sort_unstable();
        (change, removed)
    }

    /// Applies `change` to the buckets. The number of buckets is adapted to the number of `points`.
    fn update_buckets(&self, change: Vec<(u64, bool)>, indices: &[u32], points: usize) -> Arc<[Arc<[u64]>]> {
        if change.is_empty() {
            return Arc::clone(&self.buckets);
        }
        let stays = |entry: &u64| {
            indices
                .get(owner(*entry) as usize)
                .is_some_and(|index| *index != FREE_SLOT)
        };
        let suitable = points.div_ceil(BUCKET_ENTRIES).next_power_of_two();
        let now = self.buckets.len();
        if suitable > now * 2 || suitable * 4 < now {
            let old = self
                .buckets
                .iter()
                .flat_map(|bucket| bucket.iter().copied())
                .filter(stays);
            let new = change.into_iter().filter(|(_, adds)| *adds).map(|(entry, _)| entry);
            let mut all: Vec<u64> = old.chain(new).collect();
            all.sort_unstable();
            let cut = all.chunk_by(|one, other| bucket_of(point(*one), suitable) == bucket_of(point(*other), suitable));
            let nothing: Arc<[u64]> = Arc::new([]);
            let mut buckets: Vec<Arc<[u64]>> = std::iter::repeat_n(nothing, suitable).collect();
            for entries in cut {
                let home = entries.first().map_or(0, |first| bucket_of(point(*first), suitable));
                if let Some(bucket) = buckets.get_mut(home) {
                    *bucket = entries.into();
                }
            }
            return buckets.into();
        }
        let mut buckets = self.buckets.to_vec();
        let cut = change.chunk_by(|(one, _), (other, _)| bucket_of(point(*one), now) == bucket_of(point(*other), now));
        for changes in cut {
            let home = changes.first().map_or(0, |(first, _)| bucket_of(point(*first), now));
            if let Some(bucket) = buckets.get_mut(home) {
                let new = changes.iter().filter(|(_, adds)| *adds).map(|(entry, _)| *entry);
                let mut entries: Vec<u64> = bucket.iter().copied().filter(stays).chain(new).collect();
                entries.sort_unstable();
                *bucket = entries.into();
            }
        }
        buckets.into()
    }
}

/// Like [`HashRing::first_from`], for a sorted list of entries that contain indices.
pub(super) fn first_among(entries: &[u64], key: u32, is_candidate: impl Fn(usize) -> bool) -> Option<usize> {
    let index = |entry: u64| is_candidate(owner(entry) as usize).then(|| owner(entry));
    let (behind, ahead) = entries.split_at_checked(entries.partition_point(|entry| point(*entry) < key))?;
    first_index(ahead, index).or_else(|| first_index(behind, index))
}

/// The highest index at the first point that has one.
fn first_index(entries: &[u64], index: impl Fn(u64) -> Option<u32>) -> Option<usize> {
    let mut rest = entries.iter();
    let (first, mut greatest) = rest.find_map(|entry| Some((point(*entry), index(*entry)?)))?;
    for entry in rest.take_while(|entry| point(**entry) == first) {
        greatest = greatest.max(index(*entry).unwrap_or(0));
    }
    Some(greatest as usize)
}

/// The bucket of a point, by its highest bits. `buckets` is a power of two.
fn bucket_of(point: u32, buckets: usize) -> usize {
    ((u64::from(point) * buckets as u64) >> 32) as usize
}

#[cfg(test)]
impl HashRing {
    /// Number of buckets that both rings share.
    pub(super) fn shared_with(&self, other: &HashRing) -> usize {
        let pairs = self.buckets.iter().zip(other.buckets.iter());
        pairs.filter(|(one, other)| Arc::ptr_eq(one, other)).count()
    }
}
