//! Merges the results of several groups into one, by the type of the values or with a function of the
//! program (Dubbo's `MergerFactory`).

use std::collections::{BTreeMap, HashSet};
use std::sync::Arc;

use bytes::Bytes;
use indexmap::IndexMap;
use orana_core::{Invocation, RpcError, RpcErrorCode, RpcReply};
use orana_routing::cluster::{MergerFactory, ResultMerger};
use orana_rpc::{decode_reply, encode_reply};
use orana_wire::hessian::Value;

type MergeFunction = Arc<dyn Fn(Vec<Value>) -> Result<Value, RpcError> + Send + Sync>;

/// The names of Dubbo's built-in mergers. All select [`merge_by_type`], since the values carry
/// their type.
const BUILT_IN: [&str; 12] = [
    "array", "boolean", "byte", "char", "double", "float", "int", "list", "long", "map", "set", "short",
];

/// Dubbo's built-in mergers and the mergers of the program.
#[derive(Clone, Default)]
pub(crate) struct ValueMergers {
    own: BTreeMap<String, MergeFunction>,
}

/// Merges decoded values.
struct ValueMerger(MergeFunction);

impl ValueMergers {
    /// Adds a merger of the program.
    pub(crate) fn with<F>(mut self, name: &str, merge: F) -> ValueMergers
    where
        F: Fn(Vec<Value>) -> Result<Value, RpcError> + Send + Sync + 'static,
    {
        self.own.insert(name.to_owned(), Arc::new(merge));
        self
    }
}

impl MergerFactory for ValueMergers {
    fn get(&self, name: Option<&str>) -> Option<Arc<dyn ResultMerger>> {
        let merge: MergeFunction = match name.map(|name| (name, self.own.get(name))) {
            Some((_, Some(own))) => Arc::clone(own),
            // Dubbo calls a method `.name` on the first result. For decoded values only these two make sense.
            Some((name, None)) if !BUILT_IN.contains(&name) && !matches!(name, ".addAll" | ".putAll") => return None,
            _ => Arc::new(merge_by_type),
        };
        Some(Arc::new(ValueMerger(merge)))
    }

    fn names(&self) -> Vec<String> {
        let own = self.own.keys().cloned();
        own.chain(BUILT_IN.map(str::to_owned)).collect()
    }
}

impl ResultMerger for ValueMerger {
    fn merge(&self, invocation: &Invocation, replies: Vec<RpcReply>) -> Result<RpcReply, RpcError> {
        let values = replies.iter().map(decode_reply::<Value>).collect::<Result<Vec<_>, _>>();
        let values = values.map_err(|error| error.with_invocation(invocation))?;
        let merged = (self.0)(values).map_err(|error| error.with_invocation(invocation))?;
        encode_reply(&merged)
    }
}

/// Merges lists, sets, arrays or maps in order. Sets keep the first of equal items; maps keep the last
/// value of a key.
fn merge_by_type(values: Vec<Value>) -> Result<Value, RpcError> {
    merge_containers(&values).ok_or_else(|| {
        let message = "cannot merge the results of several groups: they are not lists, sets, arrays or maps of one type; \
                       set `merger` to a merger defined in code";
        RpcError::new(RpcErrorCode::Unknown, message)
    })
}

/// `None` if the values have different or other types.
fn merge_containers(values: &[Value]) -> Option<Value> {
    let first = values.first()?;
    if let Some(bytes) = values.iter().map(binary).collect::<Option<Vec<_>>>() {
        return Some(Value::Binary(bytes.concat().into()));
    }
    if let Some(lists) = values.iter().map(Value::as_list).collect::<Option<Vec<_>>>() {
        let kind = first.as_list()?.kind.clone();
        let is_set = kind.as_deref().is_some_and(|kind| kind.ends_with("Set"));
        let mut seen = HashSet::new();
        let all = lists.iter().flat_map(|list| &list.items);
        let items: Vec<Value> = all
            .filter(|item| !is_set || seen.insert(encoded(item)))
            .cloned()
            .collect();
        return Some(match kind {
            Some(kind) => Value::typed_list(kind, items),
            None => Value::list(items),
        });
    }
    let maps = values.iter().map(Value::as_map).collect::<Option<Vec<_>>>()?;
    let mut entries: IndexMap<Bytes, (Value, Value)> = IndexMap::new();
    for (key, value) in maps.iter().flat_map(|map| &map.entries) {
        let entry = entries
            .entry(encoded(key))
            .or_insert_with(|| (key.clone(), Value::Null));
        entry.1 = value.clone();
    }
    Some(Value::map(entries.into_values()))
}

fn binary(value: &Value) -> Option<&[u8]> {
    match value {
        Value::Binary(bytes) => Some(bytes),
        _ => None,
    }
}

/// The encoded form of a value. Equal values have equal bytes.
fn encoded(value: &Value) -> Bytes {
    // A decoded value can always be encoded.
    encode_reply(value)
        .map(|reply| reply.bytes().clone())
        .unwrap_or_default()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn lists_are_concatenated_sets_are_united_and_later_map_entries_win() {
        let list = |items: &[i32]| Value::list(items.iter().map(|item| Value::Int(*item)));
        assert_eq!(merge_containers(&[list(&[1, 2]), list(&[2])]), Some(list(&[1, 2, 2])));
        let set = |items: &[i32]| Value::typed_list("java.util.HashSet", items.iter().map(|item| Value::Int(*item)));
        assert_eq!(merge_containers(&[set(&[1, 2]), set(&[2, 3])]), Some(set(&[1, 2, 3])));
        let map = |entries: &[(&str, i32)]| Value::map(entries.iter().map(|(key, value)| (*key, Value::Int(*value))));
        assert_eq!(
            merge_containers(&[map(&[("a", 1), ("b", 2)]), map(&[("b", 3)])]),
            Some(map(&[("a", 1), ("b", 3)]))
        );
        let bytes = |bytes: &[u8]| Value::Binary(bytes.into());
        assert_eq!(merge_containers(&[bytes(b"ab"), bytes(b"c")]), Some(bytes(b"abc")));
        assert_eq!(merge_containers(&[list(&[1]), map(&[("a", 1)])]), None);
        assert_eq!(merge_containers(&[Value::Int(1), Value::Int(2)]), None);
    }
}
