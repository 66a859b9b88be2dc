//! Builds full paths from slots.

use std::sync::Arc;

use crate::records::system::SYSTEM_PREFIX;
use crate::tree::NodeTree;
use crate::tree::node::NodeSlot;

/// Builds the paths of many nodes. Caches the path of the last parent, because consecutive nodes of one
/// owner often have the same parent. Do not use a builder after a node above the requested ones has
/// changed.
pub(crate) struct PathBuilder {
    text: Vec<u8>,
    parent: NodeSlot,
    /// Length of the parent's path in `text`; 0 for the root.
    parent_len: usize,
}

impl PathBuilder {
    pub(crate) fn new() -> PathBuilder {
        PathBuilder {
            text: Vec::new(),
            parent: NodeSlot::ROOT,
            parent_len: 0,
        }
    }

    pub(crate) fn of(&mut self, tree: &NodeTree, slot: NodeSlot) -> Arc<str> {
        if slot == NodeSlot::ROOT {
            return "/".into();
        }
        let node = tree.node(slot);
        let name = tree.templates.expand(&node.name);
        if node.parent != self.parent {
            (self.parent, self.parent_len) = (node.parent, tree.path_len(node.parent));
            self.text.clear();
            self.text.reserve(self.parent_len + 1 + name.len());
            self.write_parent(tree);
        }
        self.text.truncate(self.parent_len);
        self.text.push(b'/');
        self.text.extend_from_slice(&name);
        // Always valid: names come from `&str` paths or from snapshots, whose names are checked.
        std::str::from_utf8(&self.text).unwrap_or_default().into()
    }

    /// Writes the names from the last one to the first one, because a node knows only its parent.
    fn write_parent(&mut self, tree: &NodeTree) {
        self.text.resize(self.parent_len, b'/');
        let (mut at, mut end) = (self.parent, self.parent_len);
        while let Some(parent) = tree.node(at).parent.some() {
            let name = tree.templates.expand(&tree.node(at).name);
            self.text[end - name.len()..end].copy_from_slice(&name);
            (at, end) = (parent, end - name.len() - 1);
        }
        if at != NodeSlot::ROOT {
            self.text[0] = SYSTEM_PREFIX as u8;
        }
    }
}

impl NodeTree {
    /// Length of the full path of a node in bytes; 0 for the root of the tree.
    pub(crate) fn path_len(&self, slot: NodeSlot) -> usize {
        let mut length = 0;
        let mut at = slot;
        while let Some(parent) = self.node(at).parent.some() {
            length += 1 + self.name_len(at);
            at = parent;
        }
        length + usize::from(at != NodeSlot::ROOT)
    }
}
