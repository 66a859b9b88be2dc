//! Rebuilds a tree from the slab entries of a snapshot and checks its structure: every traversal ends,
//! every node is reachable from the root, and every name is in the index. Owners, access control lists
//! and counters are checked in `snapshot/audit.rs`.

use std::borrow::Cow;

use hashbrown::HashTable;
use triomphe::Arc;

use crate::path;
use crate::registry::registration::instance_name;
use crate::tree::node::{NodeSlot, TreeNode};
use crate::tree::{CHUNK_NODES, INDEX_SHARDS, NameTemplates, NodeTree, SlabChunk, SlabEntry};

/// A description of the problem, and the slot where it was found.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Inconsistency(pub(crate) &'static str, pub(crate) NodeSlot);

/// Collects slab entries in order. They are moved directly into chunks, so no node is in memory twice.
#[derive(Default)]
pub(crate) struct TreeBuilder {
    chunks: Vec<Arc<SlabChunk>>,
    chunk: Vec<SlabEntry>,
    /// They come before the nodes.
    pub(crate) templates: NameTemplates,
    nodes: usize,
}

impl TreeBuilder {
    pub(crate) fn push(&mut self, place: SlabEntry) {
        if let SlabEntry::Node(node) = &place {
            self.nodes += 1;
            self.templates.acquire(&node.name);
        }
        if self.chunk.capacity() == 0 {
            self.chunk.reserve_exact(CHUNK_NODES);
        }
        self.chunk.push(place);
        if let Ok(chunk) = <&mut SlabChunk>::try_from(self.chunk.as_mut_slice()) {
            let taken = std::array::from_fn(|at| std::mem::replace(&mut chunk[at], SlabEntry::Vacant(NodeSlot::NONE)));
            self.chunks.push(Arc::new(taken));
            self.chunk.clear();
        }
    }

    pub(crate) fn len(&self) -> u32 {
        (self.chunks.len() * CHUNK_NODES + self.chunk.len()) as u32
    }

    /// Builds the tree and checks it. `system_root` is the root of the system part, or `NONE`.
    pub(crate) fn build(self, vacant: NodeSlot, system_root: NodeSlot) -> Result<NodeTree, Inconsistency> {
        let end = NodeSlot((self.chunks.len() * CHUNK_NODES) as u32);
        if !self.chunk.is_empty() {
            return Err(Inconsistency("the last chunk is not full", end));
        }
        let mut tree = NodeTree {
            chunks: self.chunks,
            free_head: vacant,
            nodes: self.nodes,
            templates: self.templates,
            ..NodeTree::empty()
        };
        let roots = [Some(NodeSlot::ROOT), system_root.some()];
        for root in roots.into_iter().flatten() {
            tree.check_root(root)?;
        }
        tree.check_links(system_root)?;
        tree.check_reachable(system_root)?;
        tree.check_free_list()?;
        tree.build_index()?;
        Ok(tree)
    }
}

impl NodeTree {
    fn slots(&self) -> impl Iterator<Item = NodeSlot> + use<> {
        (0..(self.chunks.len() * CHUNK_NODES) as u32).map(NodeSlot)
    }

    fn occupied(&self, slot: NodeSlot) -> Option<&TreeNode> {
        match self.slab_entry(slot) {
            Some(SlabEntry::Node(node)) => Some(node),
            _ => None,
        }
    }

    fn check_root(&self, root: NodeSlot) -> Result<(), Inconsistency> {
        let alone =
            |node: &TreeNode| [node.parent, node.previous, node.next] == [NodeSlot::NONE; 3] && node.name.is_empty();
        match self.occupied(root) {
            Some(node) if alone(node) => Ok(()),
            _ => Err(Inconsistency("invalid root node", root)),
        }
    }

    /// Every link must have a matching link in the opposite direction.
    fn check_links(&self, system_root: NodeSlot) -> Result<(), Inconsistency> {
        for slot in self.slots() {
            let Some(node) = self.occupied(slot) else { continue };
            let leads = |link: NodeSlot, back: &dyn Fn(&TreeNode) -> bool| {
                link == NodeSlot::NONE || self.occupied(link).is_some_and(back)
            };
            if !leads(node.first_child, &|child| {
                child.parent == slot && child.previous == NodeSlot::NONE
            }) || !leads(node.last_child, &|child| {
                child.parent == slot && child.next == NodeSlot::NONE
            }) {
                return Err(Inconsistency("a link to a child has no matching link back", slot));
            }
            if slot == NodeSlot::ROOT || slot == system_root {
                continue;
            }
            let sibling = |other: &TreeNode| other.parent == node.parent;
            let Some(up) = self.occupied(node.parent) else {
                return Err(Inconsistency("the parent is missing", slot));
            };
            let before = match node.previous.some() {
                Some(_) => leads(node.previous, &|other| other.next == slot && sibling(other)),
                None => up.first_child == slot,
            };
            let after = match node.next.some() {
                Some(_) => leads(node.next, &|other| other.previous == slot && sibling(other)),
                None => up.last_child == slot,
            };
            if !before || !after {
                return Err(Inconsistency("a link to a sibling has no matching link back", slot));
            }
        }
        Ok(())
    }

    /// Every node must be reachable from one of the roots, and every list of children must have the length
    /// stored in the parent. The names below the root of the clients must be valid. The traversal ends,
    /// because the links were checked: each node can be reached from one side only.
    fn check_reachable(&self, system_root: NodeSlot) -> Result<(), Inconsistency> {
        let mut found = vec![0u32; self.chunks.len() * CHUNK_NODES];
        let mut reached = 1 + usize::from(system_root != NodeSlot::NONE);
        for slot in self.descendants(NodeSlot::ROOT) {
            // `build_index` checks the shared names, so that each is expanded once.
            if super::templates::split(&self.node(slot).name).is_none() && !path::is_valid_name(&self.name(slot)) {
                return Err(Inconsistency("the name is invalid", slot));
            }
        }
        let system = system_root.some().into_iter().flat_map(|root| self.descendants(root));
        for slot in self.descendants(NodeSlot::ROOT).chain(system) {
            reached += 1;
            found[self.node(slot).parent.0 as usize] += 1;
        }
        if reached != self.nodes {
            return Err(Inconsistency(
                "there are nodes that are not below the root",
                NodeSlot::ROOT,
            ));
        }
        let wrong = |slot: &NodeSlot| {
            self.occupied(*slot)
                .is_some_and(|node| node.children != found[slot.0 as usize])
        };
        match self.slots().find(wrong) {
            Some(slot) => Err(Inconsistency("the number of children is wrong", slot)),
            None => Ok(()),
        }
    }

    fn check_free_list(&self) -> Result<(), Inconsistency> {
        let mut left = self.chunks.len() * CHUNK_NODES - self.nodes;
        let mut at = self.free_head;
        while at != NodeSlot::NONE {
            match self.slab_entry(at) {
                Some(SlabEntry::Vacant(next)) if left > 0 => {
                    left -= 1;
                    at = *next;
                }
                _ => return Err(Inconsistency("the free list has an invalid link", at)),
            }
        }
        if left > 0 {
            return Err(Inconsistency("a free slab entry is missing in the free list", at));
        }
        Ok(())
    }

    /// Builds the index and checks that names are unique among siblings.
    fn build_index(&mut self) -> Result<(), Inconsistency> {
        // Slightly more than the average, so that tables rarely grow.
        let share = self.nodes / INDEX_SHARDS + self.nodes / INDEX_SHARDS / 8 + 16;
        self.index.fill_with(|| Arc::new(HashTable::with_capacity(share)));
        for slot in self.slots() {
            let Some(found) = self.occupied(slot).filter(|node| node.parent != NodeSlot::NONE) else {
                continue;
            };
            let name = self.templates.expand(&found.name);
            if matches!(name, Cow::Owned(_)) && !str::from_utf8(instance_name(&name)).is_ok_and(path::is_valid_name) {
                return Err(Inconsistency("the name is invalid", slot));
            }
            let key = self.index_key(found.parent, &name);
            if self.find_in_index(key, &name).is_some() {
                return Err(Inconsistency("two siblings have the same name", slot));
            }
            self.add_to_index(slot, key);
        }

        Ok(())
    }
}
