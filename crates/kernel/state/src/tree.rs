//! Stores the nodes: a slab of copy-on-write chunks, linked lists of siblings, and a sharded index from
//! (parent, name) to slot. This module handles structure only. The rules for writes are in `write.rs`.
//!
//! ```text
//!  chunks: [Arc<chunk of 64>] ── clone of the tree = clone of these pointers (a snapshot)
//!  index:  [Arc<table>; 256]  ── (parent slot, name) ─▶ slot; the name is stored in the node only
//! ```
//!
//! A write while a clone exists copies only the chunks and index shards that it changes.

pub mod acl;
pub mod change;
pub mod ensemble;
pub(crate) mod node;
pub(crate) mod owner_list;
pub mod query;
pub(crate) mod reap;
pub(crate) mod stat;
pub mod stat_import;
pub(crate) mod stored_tree;
pub(crate) mod write;

use std::hash::{BuildHasher, Hasher};

use hashbrown::HashTable;
use triomphe::Arc;

use crate::id::LeaseId;
use crate::registry::registration::{client_of_name, instance_name};
use crate::tree::node::{NodeSlot, TreeNode};

mod client_index;
mod name_delta;
mod path;
mod recent_data;
mod restore;
mod templates;

use client_index::ClientIndex;
pub(crate) use path::PathBuilder;
pub(crate) use recent_data::RecentData;
pub(crate) use restore::{Inconsistency, TreeBuilder};
use templates::NameTemplates;
pub(crate) use templates::StoredName;

const CHUNK_NODES: usize = 64;
const INDEX_SHARDS: usize = 256;
/// The upper levels of a path have few and short names, and comparing them is faster than hashing one.
const MAX_SCANNED_CHILDREN: u32 = 3;
const MAX_SCANNED_NAME_BYTES: usize = 16;

// Most entries are occupied. Boxing the node would cost an allocation each.
#[allow(clippy::large_enum_variant)]
#[derive(Clone, Debug)]
pub(crate) enum SlabEntry {
    Node(TreeNode),
    /// A free entry, with the next free one.
    Vacant(NodeSlot),
}

// Each provider takes one entry, so a new field of a node has to fit into the existing ones.
const _: () = assert!(size_of::<SlabEntry>() <= 120);

type SlabChunk = [SlabEntry; CHUNK_NODES];

#[derive(Clone)]
pub(crate) struct NodeTree {
    chunks: Vec<Arc<SlabChunk>>,
    free_head: NodeSlot,
    nodes: usize,
    index: Vec<Arc<HashTable<IndexEntry>>>,
    pub(crate) clients: ClientIndex,
    pub(crate) recent_data: RecentData,
    pub(crate) templates: NameTemplates,
    // Randomly seeded against crafted hash collisions. This has no visible effect, because the index is
    // never iterated.
    hasher: ahash::RandomState,
}

/// With a part of the hash, a table grows and rejects other names without reading their nodes.
#[derive(Clone, Copy)]
struct IndexEntry {
    slot: NodeSlot,
    hash: u32,
}

/// Parent and hash of a name. Computed once for a lookup and a following insertion.
#[derive(Clone, Copy)]
pub(crate) struct IndexKey {
    parent: NodeSlot,
    shard: usize,
    hash: u32,
    /// The connection in the name of a registration.
    client: Option<LeaseId>,
}

impl NodeTree {
    pub(crate) fn with_root(root: TreeNode) -> NodeTree {
        let mut tree = NodeTree::empty();
        let slot = tree.allocate(root);
        debug_assert_eq!(slot, NodeSlot::ROOT);
        tree
    }

    fn empty() -> NodeTree {
        NodeTree {
            chunks: Vec::new(),
            free_head: NodeSlot::NONE,
            nodes: 0,
            index: (0..INDEX_SHARDS).map(|_| Arc::new(HashTable::new())).collect(),
            clients: ClientIndex::default(),
            templates: NameTemplates::default(),
            recent_data: RecentData::default(),
            hasher: ahash::RandomState::new(),
        }
    }

    pub(crate) fn len(&self) -> usize {
        self.nodes
    }

    /// Returns the node in an occupied slot.
    pub(crate) fn node(&self, slot: NodeSlot) -> &TreeNode {
        node(&self.chunks, slot)
    }

    pub(crate) fn node_mut(&mut self, slot: NodeSlot) -> &mut TreeNode {
        let at = slot.0 as usize;
        match &mut Arc::make_mut(&mut self.chunks[at / CHUNK_NODES])[at % CHUNK_NODES] {
            SlabEntry::Node(node) => node,
            SlabEntry::Vacant(_) => unreachable!("links point to occupied slots only; {slot:?} is vacant"),
        }
    }

    /// Changes all nodes. `change` must leave names and links as they are.
    pub(crate) fn change_all(&mut self, mut change: impl FnMut(&mut TreeNode)) {
        for chunk in &mut self.chunks {
            for entry in Arc::make_mut(chunk) {
                if let SlabEntry::Node(node) = entry {
                    change(node);
                }
            }
        }
    }

    pub(crate) fn slab_entry(&self, slot: NodeSlot) -> Option<&SlabEntry> {
        slab_entry(&self.chunks, slot)
    }

    /// Finds a node by path. The empty path is the root. Returns `None` for invalid paths.
    pub(crate) fn find(&self, path: &str) -> Option<NodeSlot> {
        if path.is_empty() || path == "/" {
            return Some(NodeSlot::ROOT);
        }
        let (mut slot, mut rest) = (NodeSlot::ROOT, path.as_bytes().strip_prefix(b"/")?);
        while let Some(end) = memchr::memchr(b'/', rest) {
            (slot, rest) = (self.child(slot, &rest[..end])?, &rest[end + 1..]);
        }
        self.child(slot, rest)
    }

    pub(crate) fn child(&self, parent: NodeSlot, name: &[u8]) -> Option<NodeSlot> {
        // A lookup in the index often misses the CPU cache.
        match self.node(parent).children {
            0 => None,
            ..=MAX_SCANNED_CHILDREN if name.len() <= MAX_SCANNED_NAME_BYTES => {
                self.children(parent).find(|slot| self.has_name(self.node(*slot), name))
            }
            _ => self.find_in_index(self.index_key(parent, name), name),
        }
    }

    #[inline]
    fn has_name(&self, node: &TreeNode, name: &[u8]) -> bool {
        *node.name == *name || (templates::split(&node.name).is_some() && self.templates.expand(&node.name) == name)
    }

    /// The registrations of one instance have one key, whichever client and kind they have.
    pub(crate) fn index_key(&self, parent: NodeSlot, name: &[u8]) -> IndexKey {
        IndexKey {
            client: client_of_name(name),
            ..self.key_of_stem(parent, instance_name(name))
        }
    }

    fn key_of_stem(&self, parent: NodeSlot, stem: &[u8]) -> IndexKey {
        let mut hasher = self.hasher.build_hasher();
        hasher.write_u32(parent.0);
        hasher.write(stem);
        let hash = hasher.finish();
        IndexKey {
            parent,
            shard: (hash >> 32) as usize % INDEX_SHARDS,
            hash: hash as u32,
            client: None,
        }
    }

    /// The node of an entry, if it is a child with this hash.
    fn candidate(&self, key: IndexKey, entry: &IndexEntry) -> Option<&TreeNode> {
        let node = (entry.hash == key.hash).then(|| self.node(entry.slot));
        node.filter(|node| node.parent == key.parent)
    }

    /// Finds a child by name. `key` must be the index key of the same name.
    pub(crate) fn find_in_index(&self, key: IndexKey, name: &[u8]) -> Option<NodeSlot> {
        let has_name = |node: &TreeNode| self.has_name(node, name);
        let is_wanted = |entry: &IndexEntry| self.candidate(key, entry).is_some_and(has_name);
        Some(self.index[key.shard].find(spread(key.hash), is_wanted)?.slot)
    }

    /// The registrations of an instance in a directory of the system part, in an order that differs between
    /// members.
    pub(crate) fn registrations_named(&self, directory: NodeSlot, name: &str) -> impl Iterator<Item = NodeSlot> {
        let key = self.key_of_stem(directory, name.as_bytes());
        let has_name = |node: &TreeNode| instance_name(&self.templates.expand(&node.name)) == name.as_bytes();
        let entries = self.index[key.shard].iter_hash(spread(key.hash));
        let entries = entries.filter(move |entry| self.candidate(key, entry).is_some_and(has_name));
        entries.map(|entry| entry.slot)
    }

    /// The children in the order of creation.
    pub(crate) fn children(&self, parent: NodeSlot) -> impl Iterator<Item = NodeSlot> + '_ {
        std::iter::successors(self.node(parent).first_child.some(), |slot| {
            self.node(*slot).next.some()
        })
    }

    /// Inserts a node as the last child of `key.parent`. `key` must belong to the name of the node, and
    /// the name must be free.
    pub(crate) fn insert(&mut self, key: IndexKey, mut node: TreeNode) -> NodeSlot {
        node.parent = key.parent;
        node.previous = self.node(key.parent).last_child;
        node.next = NodeSlot::NONE;
        let slot = self.allocate(node);
        self.link_node(slot, key);
        slot
    }

    /// Inserts the root of another tree, which cannot be reached from [`NodeSlot::ROOT`].
    pub(crate) fn insert_root(&mut self, root: TreeNode) -> NodeSlot {
        self.allocate(root)
    }

    /// Removes a node without children. The node keeps its links for [`NodeTree::reinstate`].
    pub(crate) fn remove(&mut self, slot: NodeSlot) -> TreeNode {
        let mut node = self.free(slot);
        self.templates.release(&mut node.name);
        debug_assert_eq!(node.children, 0, "only leaves are removed");
        let key = self.index_key(node.parent, &node.name);
        if let Ok(entry) =
            Arc::make_mut(&mut self.index[key.shard]).find_entry(spread(key.hash), |other| other.slot == slot)
        {
            entry.remove();
        }
        if let Some(client) = key.client {
            self.clients.remove(client, key.parent, slot);
        }
        if let Some(previous) = node.previous.some() {
            self.node_mut(previous).next = node.next;
        }
        if let Some(next) = node.next.some() {
            self.node_mut(next).previous = node.previous;
        }
        let up = self.node_mut(node.parent);
        if node.previous == NodeSlot::NONE {
            up.first_child = node.next;
        }
        if node.next == NodeSlot::NONE {
            up.last_child = node.previous;
        }
        up.children -= 1;
        node
    }

    /// Undoes the latest [`NodeTree::remove`] that has not been undone: the node gets the same slot and
    /// the same position among its siblings.
    pub(crate) fn reinstate(&mut self, mut node: TreeNode) -> NodeSlot {
        let key = self.index_key(node.parent, &node.name);
        node.name = (*self.share_name(node.parent, &node.name)).into();
        let slot = self.allocate(node);
        self.link_node(slot, key);
        slot
    }

    /// Links a node whose own links are already set: updates its siblings, its parent and the index.
    fn link_node(&mut self, slot: NodeSlot, key: IndexKey) {
        let node = self.node(slot);
        let (parent, previous, next) = (node.parent, node.previous, node.next);
        if let Some(previous) = previous.some() {
            self.node_mut(previous).next = slot;
        }
        if let Some(next) = next.some() {
            self.node_mut(next).previous = slot;
        }
        let up = self.node_mut(parent);
        if previous == NodeSlot::NONE {
            up.first_child = slot;
        }
        if next == NodeSlot::NONE {
            up.last_child = slot;
        }
        up.children += 1;
        self.add_to_index(slot, key);
    }

    fn add_to_index(&mut self, slot: NodeSlot, key: IndexKey) {
        let entry = IndexEntry { slot, hash: key.hash };
        Arc::make_mut(&mut self.index[key.shard]).insert_unique(spread(key.hash), entry, |entry| spread(entry.hash));
        if let Some(client) = key.client {
            self.clients.insert(client, key.parent, slot);
        }
    }

    fn allocate(&mut self, node: TreeNode) -> NodeSlot {
        if self.free_head == NodeSlot::NONE {
            let base = (self.chunks.len() * CHUNK_NODES) as u32;
            let last = base + CHUNK_NODES as u32 - 1;
            self.chunks.push(Arc::new(std::array::from_fn(|at| {
                let at = base + at as u32;
                SlabEntry::Vacant(if at == last { NodeSlot::NONE } else { NodeSlot(at + 1) })
            })));
            self.free_head = NodeSlot(base);
        }
        let slot = self.free_head;
        let at = slot.0 as usize;
        let place = &mut Arc::make_mut(&mut self.chunks[at / CHUNK_NODES])[at % CHUNK_NODES];
        match std::mem::replace(place, SlabEntry::Node(node)) {
            SlabEntry::Vacant(next) => self.free_head = next,
            SlabEntry::Node(_) => unreachable!("the free list contains free slots only; {slot:?} is occupied"),
        }
        self.nodes += 1;
        slot
    }

    fn free(&mut self, slot: NodeSlot) -> TreeNode {
        let at = slot.0 as usize;
        let place = &mut Arc::make_mut(&mut self.chunks[at / CHUNK_NODES])[at % CHUNK_NODES];
        match std::mem::replace(place, SlabEntry::Vacant(self.free_head)) {
            SlabEntry::Node(node) => {
                self.free_head = slot;
                self.nodes -= 1;
                node
            }
            SlabEntry::Vacant(_) => unreachable!("links point to occupied slots only; {slot:?} is vacant"),
        }
    }

    /// All descendants of a node, parents before children, siblings in the order of creation.
    pub(crate) fn descendants(&self, top: NodeSlot) -> impl Iterator<Item = NodeSlot> + '_ {
        let mut at = top;
        // Go to the first child, or else to the next sibling of the nearest ancestor that has one.
        std::iter::from_fn(move || {
            if let Some(child) = self.node(at).first_child.some() {
                at = child;
                return Some(at);
            }
            while at != top {
                let node = self.node(at);
                if let Some(next) = node.next.some() {
                    at = next;
                    return Some(at);
                }
                at = node.parent;
            }
            None
        })
        .fuse()
    }

    pub(crate) fn first_free(&self) -> NodeSlot {
        self.free_head
    }

    /// All slab entries in order, for a snapshot.
    pub(crate) fn slab_entries(&self) -> impl Iterator<Item = &SlabEntry> {
        self.chunks.iter().flat_map(|chunk| chunk.iter())
    }
}

fn slab_entry(chunks: &[Arc<SlabChunk>], slot: NodeSlot) -> Option<&SlabEntry> {
    let at = slot.0 as usize;
    chunks.get(at / CHUNK_NODES)?.get(at % CHUNK_NODES)
}

fn node(chunks: &[Arc<SlabChunk>], slot: NodeSlot) -> &TreeNode {
    match slab_entry(chunks, slot) {
        Some(SlabEntry::Node(node)) => node,
        _ => unreachable!("links point to occupied slots only; {slot:?} is vacant"),
    }
}

/// A hash table uses the lowest and the highest bits.
fn spread(hash: u32) -> u64 {
    u64::from(hash) << 32 | u64::from(hash)
}
