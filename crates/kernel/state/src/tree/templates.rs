//! The templates that long names of siblings share. A node stores either its whole name, or a byte that no
//! UTF-8 text contains, the id of a template and its difference. So a name that shares nothing has no extra
//! cost. The choice depends only on the history of commands, so all members have equal snapshots.

use std::borrow::Cow;
use std::collections::BTreeMap;

use triomphe::Arc;
use xxhash_rust::xxh3::xxh3_64;

use super::{NodeTree, name_delta};
use crate::tree::node::{ArcBytes, NodeSlot};

const SHARED: u8 = 0xff;
/// A write while a clone exists copies one of them.
const SHARDS: usize = 256;
/// Shorter names save too little for the time that the comparison takes.
const MIN_SHARED_BYTES: usize = 320;
/// Several groups, versions and releases register in one directory in turns.
const COMPARED_SIBLINGS: usize = 6;

/// Templates with the number of names that use them, by the hash of their text.
#[derive(Clone)]
pub(crate) struct NameTemplates(Vec<Arc<BTreeMap<u64, (ArcBytes, u32)>>>);

impl Default for NameTemplates {
    fn default() -> NameTemplates {
        let empty = Arc::default();
        NameTemplates(vec![empty; SHARDS])
    }
}

/// The template and the difference of a stored name that is shared.
pub(super) fn split(stored: &[u8]) -> Option<(u64, &[u8])> {
    let (id, delta) = stored.strip_prefix(&[SHARED])?.split_first_chunk()?;
    Some((u64::from_le_bytes(*id), delta))
}

fn join(id: u64, template: &[u8], name: &[u8]) -> Option<Vec<u8>> {
    let mut stored = Vec::with_capacity(128);
    stored.push(SHARED);
    stored.extend(id.to_le_bytes());
    name_delta::encode(template, name, stored)
}

impl NameTemplates {
    fn get(&self, id: u64) -> Option<&ArcBytes> {
        self.0[id as usize % SHARDS].get(&id).map(|(text, _)| text)
    }

    fn shard_mut(&mut self, id: u64) -> &mut BTreeMap<u64, (ArcBytes, u32)> {
        Arc::make_mut(&mut self.0[id as usize % SHARDS])
    }

    pub(crate) fn texts(&self) -> impl Iterator<Item = &ArcBytes> {
        self.0.iter().flat_map(|shard| shard.values()).map(|(text, _)| text)
    }

    pub(crate) fn add(&mut self, text: ArcBytes) {
        let id = xxh3_64(&text);
        self.shard_mut(id).entry(id).or_insert((text, 0));
    }

    /// The whole name. It is empty, and so invalid, if a corrupted snapshot has a wrong difference.
    pub(super) fn expand<'n>(&self, stored: &'n [u8]) -> Cow<'n, [u8]> {
        match split(stored) {
            None => stored.into(),
            Some((id, delta)) => self
                .get(id)
                .and_then(|template| name_delta::decode(template, delta))
                .unwrap_or_default()
                .into(),
        }
    }

    /// Counts a further use of the template of a stored name.
    pub(super) fn acquire(&mut self, stored: &[u8]) {
        if let Some((_, uses)) = split(stored).and_then(|(id, _)| self.shard_mut(id).get_mut(&id)) {
            *uses += 1;
        }
    }

    /// Replaces a stored name by the whole one. A template ends with its last use.
    pub(super) fn release(&mut self, stored: &mut ArcBytes) {
        let Some((id, _)) = split(stored) else { return };
        *stored = ArcBytes::from(&*self.expand(stored));
        let shard = self.shard_mut(id);
        match shard.get_mut(&id) {
            Some((_, uses @ 2..)) => *uses -= 1,
            _ => _ = shard.remove(&id),
        }
    }
}

/// The name of a node, which can outlive the node without a copy.
#[derive(Clone, Debug)]
pub(crate) struct StoredName {
    stored: ArcBytes,
    template: Option<ArcBytes>,
}

impl StoredName {
    pub(crate) fn expand(&self) -> Cow<'_, str> {
        let (Some(template), Some((_, delta))) = (&self.template, split(&self.stored)) else {
            return String::from_utf8_lossy(&self.stored);
        };
        let name = name_delta::decode(template, delta).unwrap_or_default();
        String::from_utf8(name).unwrap_or_default().into()
    }
}

impl NodeTree {
    pub(crate) fn stored_name(&self, slot: NodeSlot) -> StoredName {
        let stored = self.node(slot).name.clone();
        let template = split(&stored).and_then(|(id, _)| self.templates.get(id)).cloned();
        StoredName { stored, template }
    }

    /// The form in which a new child of `parent` stores its name. The caller must insert that child. In the
    /// system part, only registrations share names: the readers of other records borrow them.
    pub(crate) fn share_name<'n>(&mut self, parent: NodeSlot, name: &'n [u8]) -> Cow<'n, [u8]> {
        let mut sibling = self.node(parent).last_child;
        for _ in 0..COMPARED_SIBLINGS {
            if name.len() < MIN_SHARED_BYTES || sibling == NodeSlot::NONE {
                break;
            }
            if let Some(stored) = self.share_with(sibling, name) {
                self.templates.acquire(&stored);
                return stored.into();
            }
            sibling = self.node(sibling).previous;
        }
        name.into()
    }

    fn share_with(&mut self, sibling: NodeSlot, name: &[u8]) -> Option<Vec<u8>> {
        let other = &self.node(sibling).name;
        if let Some((id, _)) = split(other) {
            return join(id, self.templates.get(id)?, name);
        }
        // After a collision of hashes, the differences refer to the earlier template.
        let id = xxh3_64(other);
        let template = self.templates.get(id).unwrap_or(other);
        let (stored, of_sibling) = (join(id, template, name)?, join(id, template, other)?);
        let whole = std::mem::replace(&mut self.node_mut(sibling).name, of_sibling[..].into());
        self.templates.add(whole);
        self.templates.acquire(&of_sibling);
        Some(stored)
    }

    pub(crate) fn name_len(&self, slot: NodeSlot) -> usize {
        let stored = &self.node(slot).name;
        split(stored).map_or(stored.len(), |(_, delta)| name_delta::decoded_len(delta))
    }

    /// The name of any node.
    pub(crate) fn name(&self, slot: NodeSlot) -> Cow<'_, str> {
        match self.templates.expand(&self.node(slot).name) {
            Cow::Borrowed(_) => self.node(slot).system_name().into(),
            Cow::Owned(bytes) => String::from_utf8(bytes).unwrap_or_default().into(),
        }
    }
}
