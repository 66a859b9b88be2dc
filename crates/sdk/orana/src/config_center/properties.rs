//! Arranges the flat keys of a `.properties` file as the tables and lists that a serde type expects. The `config` crate
//! then converts each string to the type of its field.

use std::collections::{BTreeMap, HashMap};

use orana_discovery::cache::properties::{PropertiesError, PropertiesReader};

use super::format::ContentError;

/// Bounds the recursion.
const MAX_DEPTH: usize = 32;

pub(super) struct Properties {
    root: Node,
    lines: HashMap<String, usize>,
}

/// A key can have both a value and keys below it. Those win.
#[derive(Default)]
struct Node {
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
            // Java keeps trailing spaces, which nobody sees, and Spring drops them from numbers.
            let trimmed = value.trim_end();
            let is_scalar = trimmed.parse::<f64>().is_ok() || trimmed.parse::<bool>().is_ok();
            properties.root.find(&key).text = Some(if is_scalar { trimmed.to_owned() } else { value });
            properties.lines.insert(key, line);
        }
        Ok(properties)
    }

    pub(super) fn to_value(&self) -> ::config::Value {
        self.root.to_value()
    }

    pub(super) fn line_of(&self, key: &str) -> Option<usize> {
        self.lines.get(key).copied()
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

    fn to_value(&self) -> ::config::Value {
        if !self.items.is_empty() {
            return Vec::from_iter(self.items.values().map(Node::to_value)).into();
        }
        if let Some(text) = self.text.as_deref().filter(|_| self.fields.is_empty()) {
            return text.into();
        }
        let fields = self.fields.iter().map(|(name, node)| (name.clone(), node.to_value()));
        ::config::Map::from_iter(fields).into()
    }
}
