//! Converts between Java objects and the plain values of generic calls: maps with the class under `class`,
//! and names of enum constants.

use std::collections::HashMap;
use std::sync::Arc;

use orana_wire::hessian::{Class, List, Map, NodeContent, Object, Value, ValueNode};

/// The map key of the class name.
const CLASS_KEY: &str = "class";

/// Converts maps with a class name into objects. The result is still untyped data; no class is instantiated.
pub(crate) fn maps_to_objects(values: &[Value]) -> Vec<Value> {
    let mut converted = HashMap::new();
    values
        .iter()
        .map(|value| map_to_object(value, &mut converted))
        .collect()
}

/// `converted` maps the addresses of converted nodes to the results, so that shared and cyclic references are
/// preserved.
fn map_to_object(value: &Value, converted: &mut HashMap<usize, ValueNode>) -> Value {
    let Some(node) = value.node() else {
        return value.clone();
    };
    if let Some(known) = converted.get(&node.address()) {
        return match value {
            Value::Back(_) => known.back().into(),
            _ => known.clone().into(),
        };
    }
    let new = ValueNode::unfilled();
    converted.insert(node.address(), new.clone());
    let content = match node.content() {
        Some(NodeContent::List(list)) => NodeContent::List(List {
            kind: list.kind.clone(),
            items: list.items.iter().map(|item| map_to_object(item, converted)).collect(),
        }),
        Some(NodeContent::Map(map)) => {
            let entries = map
                .entries
                .iter()
                .map(|(key, value)| (key, map_to_object(value, converted)));
            match class_of(map) {
                Some(name) => {
                    let fields = entries.filter_map(|(key, value)| Some((Arc::from(key.as_text()?), value)));
                    let (fields, values) = fields.filter(|(name, _): &(Arc<str>, _)| **name != *CLASS_KEY).unzip();
                    let class = Arc::new(Class { name, fields });
                    NodeContent::Object(Object { class, values })
                }
                None => NodeContent::Map(Map {
                    kind: map.kind.clone(),
                    entries: entries.map(|(key, value)| (key.clone(), value)).collect(),
                }),
            }
        }
        Some(NodeContent::Object(object)) => NodeContent::Object(Object {
            class: Arc::clone(&object.class),
            values: object
                .values
                .iter()
                .map(|value| map_to_object(value, converted))
                .collect(),
        }),
        None => return Value::Null,
    };
    new.fill(content);
    new.into()
}

/// The class of the object that a map represents. Java's own map classes stay maps.
fn class_of(map: &Map) -> Option<Arc<str>> {
    let class = map.get(CLASS_KEY)?.as_text()?;
    (!class.starts_with("java.")).then(|| Arc::from(class))
}

/// The type of a list in the result of a generic call. As in Java, arrays of standard types keep their type,
/// other arrays become arrays of objects, sets become `HashSet`, and other lists have no type.
fn generic_list_type(kind: &Option<Arc<str>>) -> Option<Arc<str>> {
    let kind = kind.as_ref()?;
    if !kind.starts_with('[') {
        return kind.ends_with("Set").then(|| Arc::from("java.util.HashSet"));
    }
    let item = kind.trim_start_matches('[');
    match !item.contains('.') || item.starts_with("java.") {
        true => Some(Arc::clone(kind)),
        false => Some(Arc::from("[object")),
    }
}

/// Converts objects into maps. Cyclic references become null.
pub(crate) fn objects_to_maps(value: &Value) -> Value {
    object_to_map(value, &mut HashMap::new())
}

/// Does the same. `converted` maps the addresses of converted nodes to the results.
fn object_to_map(value: &Value, converted: &mut HashMap<usize, Value>) -> Value {
    let node = match value {
        Value::Node(node) => node,
        Value::Back(_) => return Value::Null,
        plain => return plain.clone(),
    };
    if let Some(known) = converted.get(&node.address()) {
        return known.clone();
    }
    let new = match node.content() {
        Some(NodeContent::List(list)) => Value::from(List {
            kind: generic_list_type(&list.kind),
            items: list.items.iter().map(|item| object_to_map(item, converted)).collect(),
        }),
        Some(NodeContent::Map(map)) => {
            let entries = map.entries.iter();
            let entries = entries.map(|(key, value)| (object_to_map(key, converted), object_to_map(value, converted)));
            Value::from(Map {
                kind: map.kind.clone(),
                entries: entries.collect(),
            })
        }
        // Java's numbers and dates stay objects.
        Some(NodeContent::Object(object)) if object.class.name.starts_with("java.") => value.clone(),
        Some(NodeContent::Object(object)) => match enum_constant_name(object) {
            Some(name) => Value::Text(name),
            None => {
                let class = (Value::from(CLASS_KEY), Value::Text(Arc::clone(&object.class.name)));
                let fields = object.class.fields.iter().zip(&object.values);
                let fields =
                    fields.map(|(name, value)| (Value::Text(Arc::clone(name)), object_to_map(value, converted)));
                Value::map(fields.chain([class]))
            }
        },
        None => Value::Null,
    };
    converted.insert(node.address(), new.clone());
    new
}

/// The name of an enum constant. On the wire it is an object with the single field `name`. Other classes can
/// look the same, so the name must also consist of capitals.
pub(crate) fn enum_constant_name(object: &Object) -> Option<Arc<str>> {
    let [field] = &object.class.fields[..] else {
        return None;
    };
    let Some(Value::Text(name)) = object.values.first() else {
        return None;
    };
    let capital = |character: char| character.is_ascii_uppercase() || character.is_ascii_digit() || character == '_';
    let is =
        &**field == "name" && name.starts_with(|first: char| first.is_ascii_uppercase()) && name.chars().all(capital);
    is.then(|| Arc::clone(name))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn arrays_of_standard_types_keep_their_type() {
        for (kind, expected) in [
            ("[int", Some("[int")),
            ("[[int", Some("[[int")),
            ("[string", Some("[string")),
            ("[org.example.Order", Some("[object")),
            ("java.util.LinkedHashSet", Some("java.util.HashSet")),
            ("java.util.LinkedList", None),
        ] {
            let list = objects_to_maps(&Value::typed_list(kind, []));
            assert_eq!(list.as_list().unwrap().kind.as_deref(), expected, "{kind}");
        }
    }
}
