//! A value of any type, for code without type information: generic calls, tools and attachments.
//!
//! Lists, maps and objects are reference-counted nodes. If the stream refers to an earlier container,
//! the same node occurs twice, so sharing and identity are preserved, as in Java. A reference to a
//! container that is still being read creates a cycle. It becomes a [`BackReference`], which is weak,
//! so that cycles do not leak. A back reference is valid as long as the value with which it was read.
//! All other references point to nodes that were complete before, so strong references cannot form a
//! cycle. (An arena would not need this distinction, but every value would have to carry its arena.)

use std::sync::Arc;

use super::node::{BackReference, NodeContent, ValueNode};

/// Any Java value: the Rust type of `Object`, and of the arguments and results of calls without a trait.
///
/// Make one with `into()`, [`list`](Self::list), [`map`](Self::map) or [`object`](Self::object). Read one with
/// [`get`](Self::get) and the methods `as_…`. Cloning is cheap.
#[derive(Debug, Clone, Default)]
pub enum Value {
    /// Java's `null`.
    #[default]
    Null,
    /// `boolean`.
    Bool(bool),
    /// `byte`, `short` or `int`.
    Int(i32),
    /// `long`.
    Long(i64),
    /// `float` or `double`.
    Double(f64),
    /// `java.util.Date` in milliseconds since 1970.
    Date(i64),
    /// `String`, `char` or `char[]`.
    Text(Arc<str>),
    /// `byte[]`.
    Binary(Arc<[u8]>),
    /// A list, a map or an object.
    Node(ValueNode),
    /// A reference to an enclosing list, map or object.
    Back(BackReference),
}

/// A list, an array or a set.
#[derive(Debug, Clone, Default)]
pub struct List {
    /// The Java type, for instance `java.util.HashSet` or `[int`. `None` for an `ArrayList`.
    pub kind: Option<Arc<str>>,
    /// The items in order.
    pub items: Vec<Value>,
}

/// A map with keys of any type.
#[derive(Debug, Clone, Default)]
pub struct Map {
    /// The Java type, for instance `java.util.TreeMap`. `None` for a `HashMap`.
    pub kind: Option<Arc<str>>,
    /// The entries in wire order.
    pub entries: Vec<(Value, Value)>,
}

/// A class with its name and the names of its fields, as defined by the sender.
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub struct Class {
    /// The class name, for instance `org.example.Order$Item`.
    pub name: Arc<str>,
    /// The field names, in the order of an object's values.
    pub fields: Vec<Arc<str>>,
}

/// An instance of a class.
#[derive(Debug, Clone)]
pub struct Object {
    /// The class.
    pub class: Arc<Class>,
    /// One value for each field of the class.
    pub values: Vec<Value>,
}

// ------------------------------------------------------------------------------------------------

impl Value {
    /// An untyped list.
    pub fn list(items: impl IntoIterator<Item = Value>) -> Value {
        let items = items.into_iter().collect();
        List { kind: None, items }.into()
    }

    /// A list with a Java type, for instance `java.util.LinkedList` or `[string`.
    pub fn typed_list(kind: impl Into<Arc<str>>, items: impl IntoIterator<Item = Value>) -> Value {
        let (kind, items) = (Some(kind.into()), items.into_iter().collect());
        List { kind, items }.into()
    }

    /// An untyped map.
    pub fn map<K: Into<Value>, V: Into<Value>>(entries: impl IntoIterator<Item = (K, V)>) -> Value {
        let entries = entries.into_iter().map(|(key, value)| (key.into(), value.into()));
        let entries = entries.collect();
        Map { kind: None, entries }.into()
    }

    /// An object of a class with these fields.
    pub fn object<'f>(class: impl Into<Arc<str>>, fields: impl IntoIterator<Item = (&'f str, Value)>) -> Value {
        let (fields, values) = fields.into_iter().map(|(field, value)| (field.into(), value)).unzip();
        let class = Arc::new(Class {
            name: class.into(),
            fields,
        });
        Object { class, values }.into()
    }

    /// A constant of a Java enum, which is an object with the name of the constant.
    pub fn enumerated(class: impl Into<Arc<str>>, constant: impl Into<Arc<str>>) -> Value {
        Value::object(class, [("name", Value::Text(constant.into()))])
    }

    /// The node of a container or back reference. `None` for other values and if the node was dropped.
    pub fn node(&self) -> Option<ValueNode> {
        match self {
            Value::Node(node) => Some(node.clone()),
            Value::Back(back) => back.node(),
            _ => None,
        }
    }

    /// The list, if the value is one.
    pub fn as_list(&self) -> Option<&List> {
        self.as_node()?.as_list()
    }

    /// The map, if the value is one.
    pub fn as_map(&self) -> Option<&Map> {
        self.as_node()?.as_map()
    }

    /// The object, if the value is one.
    pub fn as_object(&self) -> Option<&Object> {
        self.as_node()?.as_object()
    }

    fn as_node(&self) -> Option<&ValueNode> {
        match self {
            Value::Node(node) => Some(node),
            _ => None,
        }
    }

    /// The text, if the value is one.
    pub fn as_text(&self) -> Option<&str> {
        match self {
            Value::Text(text) => Some(text),
            _ => None,
        }
    }

    /// The number, if the value is an `int` or a `long`.
    pub fn as_integer(&self) -> Option<i64> {
        match self {
            Value::Int(number) => Some(i64::from(*number)),
            Value::Long(number) => Some(*number),
            _ => None,
        }
    }

    /// The value of a field of an object, or of an entry of a map with this key.
    pub fn get(&self, name: &str) -> Option<&Value> {
        match self.as_object() {
            Some(object) => object.get(name),
            None => self.as_map()?.get(name),
        }
    }
}

impl Class {
    /// In Java's compact format, two classes declare no fields but then contain one.
    pub(super) fn undeclared_field(class: &str) -> Option<&'static str> {
        match class {
            "java.time.LocalDate" => Some("epochDay"),
            "java.time.LocalTime" => Some("nanoOfDay"),
            _ => None,
        }
    }
}

impl Map {
    /// The value of the last entry with this key.
    pub fn get(&self, key: &str) -> Option<&Value> {
        let entry = self.entries.iter().rfind(|(known, _)| known.as_text() == Some(key));
        entry.map(|(_, value)| value)
    }
}

impl Object {
    /// The value of a field.
    pub fn get(&self, field: &str) -> Option<&Value> {
        let at = self.class.fields.iter().position(|known| **known == *field)?;
        self.values.get(at)
    }
}

// ------------------------------------------------------------------------------------------------

/// Unambiguous conversions.
macro_rules! from {
    ($($source:ty => |$value:ident| $made:expr;)*) => {
        $(impl From<$source> for Value {
            fn from($value: $source) -> Self {
                $made
            }
        })*
    };
}

from! {
    bool => |value| Value::Bool(value);
    i8 => |value| Value::Int(value.into());
    i16 => |value| Value::Int(value.into());
    i32 => |value| Value::Int(value);
    i64 => |value| Value::Long(value);
    f64 => |value| Value::Double(value);
    &str => |value| Value::Text(value.into());
    String => |value| Value::Text(value.into());
    Arc<str> => |value| Value::Text(value);
    &[u8] => |value| Value::Binary(value.into());
    Vec<u8> => |value| Value::Binary(value.into());
    ValueNode => |value| Value::Node(value);
    BackReference => |value| Value::Back(value);
    List => |value| Value::Node(NodeContent::List(value).into());
    Map => |value| Value::Node(NodeContent::Map(value).into());
    Object => |value| Value::Node(NodeContent::Object(value).into());
}

impl<T: Into<Value>> From<Option<T>> for Value {
    fn from(value: Option<T>) -> Self {
        value.map_or(Value::Null, Into::into)
    }
}
