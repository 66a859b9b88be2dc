//! The lists, maps and objects of a [`Value`]. They are reference-counted, so that a container can
//! occur several times and can contain itself.
//!
//! None of the functions is recursive, because a graph from the network can be nested very deeply:
//! comparing and dropping use an explicit stack, and debug output stops at a maximum depth.

use std::cell::RefCell;
use std::collections::HashSet;
use std::fmt;
use std::hash::{Hash, Hasher};
use std::sync::{Arc, OnceLock, Weak};

use super::value::{List, Map, Object, Value};

/// Maximum depth of debug output.
const MAX_PRINTED_DEPTH: usize = 32;

/// The content of a node.
#[derive(Debug, Clone)]
pub enum NodeContent {
    /// A list, an array or a set.
    List(List),
    /// A map.
    Map(Map),
    /// An instance of a class.
    Object(Object),
}

/// A list, map or object with an identity. Clones refer to the same node.
#[derive(Clone)]
pub struct ValueNode(Arc<NodeCell>);

/// A weak reference from within a node to the node itself or to an enclosing node.
#[derive(Clone)]
pub struct BackReference(Weak<NodeCell>);

/// Set once, so that a node can be referred to before its content is known.
struct NodeCell(OnceLock<NodeContent>);

// ------------------------------------------------------------------------------------------------

impl NodeContent {
    /// The value at position `at` in wire order. Keys and values of a map alternate.
    pub fn child(&self, at: usize) -> Option<&Value> {
        match self {
            NodeContent::List(list) => list.items.get(at),
            NodeContent::Object(object) => object.values.get(at),
            NodeContent::Map(map) => {
                let (key, value) = map.entries.get(at / 2)?;
                Some(if at.is_multiple_of(2) { key } else { value })
            }
        }
    }

    /// Number of values, where each entry of a map counts twice.
    pub fn children(&self) -> usize {
        match self {
            NodeContent::List(list) => list.items.len(),
            NodeContent::Object(object) => object.values.len(),
            NodeContent::Map(map) => map.entries.len().saturating_mul(2),
        }
    }

    /// Whether both are equal except for the values within.
    fn matches_shallowly(&self, other: &NodeContent) -> bool {
        self.children() == other.children()
            && match (self, other) {
                (NodeContent::List(one), NodeContent::List(other)) => one.kind == other.kind,
                (NodeContent::Map(one), NodeContent::Map(other)) => one.kind == other.kind,
                (NodeContent::Object(one), NodeContent::Object(other)) => one.class == other.class,
                _ => false,
            }
    }

    fn move_nodes_into(self, taken: &mut Vec<ValueNode>) {
        let mut take = |value| {
            if let Value::Node(node) = value {
                taken.push(node);
            }
        };
        match self {
            NodeContent::List(list) => list.items.into_iter().for_each(take),
            NodeContent::Object(object) => object.values.into_iter().for_each(take),
            NodeContent::Map(map) => map.entries.into_iter().for_each(|(key, value)| {
                take(key);
                take(value);
            }),
        }
    }
}

impl ValueNode {
    /// Creates a node without content, so that the content can refer back to it.
    pub fn unfilled() -> ValueNode {
        ValueNode(Arc::new(NodeCell(OnceLock::new())))
    }

    /// Sets the content. Returns `false` and drops `content` if the node already has one.
    pub fn fill(&self, content: NodeContent) -> bool {
        self.0.0.set(content).is_ok()
    }

    /// The content. `None` if the node is not filled yet.
    pub fn content(&self) -> Option<&NodeContent> {
        self.0.0.get()
    }

    /// A weak reference for use within this node.
    pub fn back(&self) -> BackReference {
        BackReference(Arc::downgrade(&self.0))
    }

    /// The list, if the node is one.
    pub fn as_list(&self) -> Option<&List> {
        match self.content()? {
            NodeContent::List(list) => Some(list),
            _ => None,
        }
    }

    /// The map, if the node is one.
    pub fn as_map(&self) -> Option<&Map> {
        match self.content()? {
            NodeContent::Map(map) => Some(map),
            _ => None,
        }
    }

    /// The object, if the node is one.
    pub fn as_object(&self) -> Option<&Object> {
        match self.content()? {
            NodeContent::Object(object) => Some(object),
            _ => None,
        }
    }

    /// Whether both are the same node, not just equal.
    pub fn is_same(&self, other: &ValueNode) -> bool {
        Arc::ptr_eq(&self.0, &other.0)
    }

    /// The memory address, which is unique as long as the node exists.
    pub fn address(&self) -> usize {
        Arc::as_ptr(&self.0).addr()
    }
}

impl BackReference {
    /// The node. `None` if it was dropped.
    pub fn node(&self) -> Option<ValueNode> {
        self.0.upgrade().map(ValueNode)
    }
}

impl From<NodeContent> for ValueNode {
    fn from(content: NodeContent) -> Self {
        ValueNode(Arc::new(NodeCell(content.into())))
    }
}

impl Drop for NodeCell {
    fn drop(&mut self) {
        let mut rest = Vec::new();
        if let Some(content) = self.0.take() {
            content.move_nodes_into(&mut rest);
        }
        while let Some(node) = rest.pop() {
            if let Some(content) = Arc::into_inner(node.0).and_then(|mut cell| cell.0.take()) {
                content.move_nodes_into(&mut rest);
            }
        }
    }
}

// ------------------------------------------------------------------------------------------------

/// A node as a key that is compared by identity, not by content.
#[derive(Debug, Clone)]
pub(super) struct NodeIdentity(pub(super) ValueNode);

impl PartialEq for NodeIdentity {
    fn eq(&self, other: &Self) -> bool {
        self.0.is_same(&other.0)
    }
}

impl Eq for NodeIdentity {}

impl Hash for NodeIdentity {
    fn hash<H: Hasher>(&self, state: &mut H) {
        self.0.address().hash(state);
    }
}

/// Two values are equal if every path leads to equal values in both. Doubles are compared by their
/// bits.
impl PartialEq for Value {
    fn eq(&self, other: &Self) -> bool {
        let mut assumed = HashSet::new();
        let mut open = Vec::new();
        if !equal_shallowly(self, other, &mut open) {
            return false;
        }
        while let Some((one, other)) = open.pop() {
            if one.is_same(&other) || !assumed.insert((one.address(), other.address())) {
                continue;
            }
            let (Some(one), Some(other)) = (one.content(), other.content()) else {
                return false;
            };
            if !one.matches_shallowly(other) {
                return false;
            }
            for at in 0..one.children() {
                match (one.child(at), other.child(at)) {
                    (Some(one), Some(other)) if equal_shallowly(one, other, &mut open) => {}
                    _ => return false,
                }
            }
        }
        true
    }
}

/// Compares two values without the content of nodes. Pairs of nodes are pushed to `open` for a later
/// comparison.
fn equal_shallowly(one: &Value, other: &Value, open: &mut Vec<(ValueNode, ValueNode)>) -> bool {
    match (one, other) {
        (Value::Null, Value::Null) => true,
        (Value::Bool(one), Value::Bool(other)) => one == other,
        (Value::Int(one), Value::Int(other)) => one == other,
        (Value::Long(one), Value::Long(other)) | (Value::Date(one), Value::Date(other)) => one == other,
        (Value::Double(one), Value::Double(other)) => one.to_bits() == other.to_bits(),
        (Value::Text(one), Value::Text(other)) => one == other,
        (Value::Binary(one), Value::Binary(other)) => one == other,
        (Value::Node(_) | Value::Back(_), Value::Node(_) | Value::Back(_)) => match (one.node(), other.node()) {
            (Some(one), Some(other)) => {
                open.push((one, other));
                true
            }
            _ => false,
        },
        _ => false,
    }
}

thread_local! {
    /// The nodes that the current debug output has shown, and its depth.
    static PRINTED: RefCell<(HashSet<usize>, usize)> = RefCell::default();
}

impl fmt::Debug for ValueNode {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let address = self.address();
        let shown = PRINTED.with_borrow_mut(|(printed, depth)| {
            let fresh = *depth < MAX_PRINTED_DEPTH && printed.insert(address);
            *depth += usize::from(fresh);
            fresh
        });
        if !shown {
            return write!(f, "#{address:x}");
        }
        let result = match self.content() {
            Some(content) => write!(f, "#{address:x} ").and_then(|()| content.fmt(f)),
            None => write!(f, "#{address:x} unfilled"),
        };
        PRINTED.with_borrow_mut(|(printed, depth)| {
            *depth -= 1;
            if *depth == 0 {
                printed.clear();
            }
        });
        result
    }
}

impl fmt::Debug for BackReference {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "#{:x}", self.0.as_ptr().addr())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn ring(length: usize) -> Value {
        let first = ValueNode::unfilled();
        let mut value = Value::from(first.back());
        for _ in 1..length {
            value = Value::list([value]);
        }
        first.fill(NodeContent::List(List {
            kind: None,
            items: vec![value],
        }));
        first.into()
    }

    #[test]
    fn cycles_with_the_same_expansion_are_equal() {
        assert_eq!(ring(2), ring(2));
        assert_eq!(ring(2), ring(3));
        assert_ne!(ring(2), Value::list([Value::list([])]));
    }

    #[test]
    fn a_hundred_thousand_nested_lists_are_compared_and_dropped() {
        let deep = || (0..100_000).fold(Value::Null, |inner, _| Value::list([inner]));
        assert_eq!(deep(), deep());
        assert_ne!(deep(), Value::list([deep()]));
    }

    #[test]
    fn printing_a_graph_shows_each_node_once() {
        let mut value = Value::list([]);
        for _ in 0..30 {
            value = Value::list([value.clone(), value]);
        }
        assert!(format!("{value:?}").len() < 10_000);
        assert!(format!("{:?}", ring(100)).len() < 10_000);
    }

    #[test]
    fn a_back_reference_does_not_keep_its_node_alive() {
        let node = ValueNode::unfilled();
        let back = node.back();
        node.fill(NodeContent::List(List {
            kind: None,
            items: vec![back.clone().into()],
        }));
        assert!(back.node().is_some_and(|same| same.is_same(&node)));
        drop(node);
        assert!(back.node().is_none());
    }
}
