//! Arranges the flat keys of a `.properties` file as the tables and lists that a serde type expects, and converts
//! each string to the type of its field as Spring does. The `config` crate would take `off` for the number 0.

use std::collections::{BTreeMap, HashMap};

use orana_discovery::cache::properties::{PropertiesError, PropertiesReader};
use serde::de::value::{Error, MapAccessDeserializer, MapDeserializer, SeqDeserializer};
use serde::de::{Deserializer, Error as _, IntoDeserializer, Unexpected, Visitor};

use super::format::ContentError;

/// Bounds the recursion.
const MAX_DEPTH: usize = 32;

pub(super) struct Properties {
    pub(super) root: Node,
    lines: HashMap<String, usize>,
}

/// A key can have both a value and keys below it. Those win.
#[derive(Clone, Default)]
pub(super) struct Node {
    text: Option<String>,
    fields: BTreeMap<String, Node>,
    /// Only the order of the indices counts, so a large index costs no memory.
    items: BTreeMap<usize, Node>,
}

impl Properties {
    /// The last value of a duplicate key counts, as in Java.
    pub(super) fn parse(text: &str) -> Result<Properties, ContentError> {
        let mut properties = Properties {
            root: Node::default(),
            lines: HashMap::new(),
        };
        let mut entries = PropertiesReader::of_text(text);
        while let Some(entry) = entries.next() {
            let line = entries.line();
            let (key, value) = entry.map_err(|error| match error {
                PropertiesError::Corrupt { line, .. } => ContentError::new("invalid properties", Some(line)),
                _ => ContentError::new("invalid properties", Some(line)),
            })?;
            if key.split(['.', '[']).count() > MAX_DEPTH {
                return Err(ContentError::new(
                    format!("a key has more than {MAX_DEPTH} parts"),
                    Some(line),
                ));
            }
            properties.root.find(&key).text = Some(value);
            properties.lines.insert(key, line);
        }
        Ok(properties)
    }

    pub(super) fn line_of(&self, key: &str) -> Option<usize> {
        let of_list = || self.lines.get(key.rsplit_once('[')?.0);
        self.lines.get(key).or_else(of_list).copied()
    }
}

impl Node {
    fn find(&mut self, key: &str) -> &mut Node {
        let mut node = self;
        for part in key.split(['.', '[']).filter(|part| !part.is_empty()) {
            node = match part.strip_suffix(']').map(|inner| (inner, inner.parse())) {
                Some((_, Ok(index))) => node.items.entry(index).or_default(),
                Some((name, Err(_))) => node.fields.entry(name.to_owned()).or_default(),
                None => node.fields.entry(part.to_owned()).or_default(),
            };
        }
        node
    }

    fn of_text(text: &str) -> Node {
        Node {
            text: Some(text.to_owned()),
            ..Node::default()
        }
    }

    fn scalar(&self) -> Option<&str> {
        self.text
            .as_deref()
            .filter(|_| self.fields.is_empty() && self.items.is_empty())
    }

    /// Drops trailing spaces, which Java keeps and nobody sees.
    fn convert<T>(&self, expected: &str, parse: impl FnOnce(&str) -> Option<T>) -> Result<T, Error> {
        let value = self.scalar().map(str::trim).and_then(parse);
        value.ok_or_else(|| Error::invalid_value(Unexpected::Other("property"), &expected))
    }

    fn into_map<'de>(self) -> MapDeserializer<'de, impl Iterator<Item = (Node, Node)>, Error> {
        MapDeserializer::new(self.fields.into_iter().map(|(name, node)| (Node::of_text(&name), node)))
    }
}

macro_rules! deserialize_numbers {
    ($expected:literal, $visit:ident: $($method:ident)*) => {$(
        fn $method<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, Error> {
            visitor.$visit(self.convert($expected, |text| text.parse().ok())?)
        }
    )*};
}

impl<'de> Deserializer<'de> for Node {
    type Error = Error;

    fn deserialize_any<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, Error> {
        match self.scalar() {
            Some(text) => visitor.visit_str(text),
            None if self.items.is_empty() => visitor.visit_map(self.into_map()),
            None => SeqDeserializer::new(self.items.into_values()).deserialize_any(visitor),
        }
    }

    fn deserialize_bool<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, Error> {
        visitor.visit_bool(self.convert("a boolean", |text| match &*text.to_ascii_lowercase() {
            "true" | "on" | "yes" | "1" => Some(true),
            "false" | "off" | "no" | "0" => Some(false),
            _ => None,
        })?)
    }

    fn deserialize_seq<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, Error> {
        let Some(text) = self.scalar() else {
            return self.deserialize_any(visitor);
        };
        let items = text.trim().split_terminator(',').map(str::trim);
        SeqDeserializer::new(items.map(Node::of_text)).deserialize_any(visitor)
    }

    fn deserialize_option<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, Error> {
        visitor.visit_some(self)
    }

    fn deserialize_newtype_struct<V: Visitor<'de>>(self, _: &str, visitor: V) -> Result<V::Value, Error> {
        visitor.visit_newtype_struct(self)
    }

    fn deserialize_enum<V: Visitor<'de>>(self, _: &str, _: &[&str], visitor: V) -> Result<V::Value, Error> {
        match self.scalar() {
            Some(text) => visitor.visit_enum(text.trim().into_deserializer()),
            None => visitor.visit_enum(MapAccessDeserializer::new(self.into_map())),
        }
    }

    deserialize_numbers!("an integer", visit_i64: deserialize_i8 deserialize_i16 deserialize_i32 deserialize_i64);
    deserialize_numbers!("an integer", visit_i64: deserialize_u8 deserialize_u16 deserialize_u32);
    deserialize_numbers!("an integer that is not negative", visit_u64: deserialize_u64);
    deserialize_numbers!("a number", visit_f64: deserialize_f32 deserialize_f64);
    serde::forward_to_deserialize_any! {
        char str string bytes byte_buf unit unit_struct tuple tuple_struct map struct identifier ignored_any
    }
}

impl IntoDeserializer<'_> for Node {
    type Deserializer = Node;

    fn into_deserializer(self) -> Node {
        self
    }
}
