//! A small YAML tree in which each node has its position. Scalars have the same meaning as in
//! SnakeYAML, which Dubbo uses.
//!
//! ```text
//!   text ─▶ check characters ─▶ parser events ─▶ tree (read.rs) ─▶ meaning of plain scalars (scalar.rs)
//! ```
//!
//! The tree is limited in bytes, depth and number of nodes, where aliased nodes count each time. An
//! alias bomb is rejected before it is expanded, and a cycle is rejected as well.

mod read;
mod scalar;
#[cfg(test)]
mod tests;

use std::fmt;
use std::sync::Arc;

pub use read::parse;
pub use scalar::YamlScalar;

/// Maximum size of a text, and of its scalars including those that aliases repeat.
pub const MAX_BYTES: usize = 1 << 20;
/// Maximum depth of nested lists and mappings.
pub const MAX_DEPTH: usize = 32;
/// Maximum number of scalars, lists and mappings, including those that aliases repeat.
pub const MAX_NODES: usize = 100_000;
/// Maximum number of aliases. SnakeYAML has the same limit for lists and mappings.
pub const MAX_ALIASES: usize = 50;
/// Maximum number of duplicate keys that are reported.
const MAX_DUPLICATE_KEYS: usize = 16;

/// A parsed text.
#[derive(Clone, Debug, PartialEq)]
pub struct YamlDocument {
    /// The outermost node.
    pub root: YamlNode,
    /// Duplicate keys. The last value is used, as in SnakeYAML.
    pub duplicate_keys: Vec<DuplicateKey>,
}

/// A node of the tree.
#[derive(Clone, Debug, PartialEq)]
pub struct YamlNode {
    /// The position of its first character.
    pub at: TextPosition,
    /// The value.
    pub value: YamlValue,
}

/// The value of a node.
#[derive(Clone, Debug, PartialEq)]
pub enum YamlValue {
    /// A scalar.
    Scalar(YamlScalar),
    /// A list.
    Sequence(Vec<YamlNode>),
    /// Keys and values with unique keys.
    Mapping(Vec<YamlEntry>),
}

/// A key and its value.
#[derive(Clone, Debug, PartialEq)]
pub struct YamlEntry {
    /// The position of the key.
    pub at: TextPosition,
    /// The key. It is usually a text, but `on: 1` has the key *true*.
    pub key: YamlScalar,
    /// The value.
    pub value: YamlNode,
}

/// A key that occurs more than once in its mapping.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct DuplicateKey {
    /// The position of the later occurrence.
    pub at: TextPosition,
    /// The key.
    pub key: Arc<str>,
}

/// A position in the text.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct TextPosition {
    /// The line, from 1, at most the last line of the text.
    pub line: u32,
    /// The column in characters, from 1.
    pub column: u32,
}

/// Why a text is not valid, and where.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct YamlError {
    /// The position.
    pub at: TextPosition,
    /// The reason.
    pub reason: String,
}

impl TextPosition {
    /// The start of a text.
    pub const START: TextPosition = TextPosition { line: 1, column: 1 };
}

impl YamlNode {
    /// The value of a key. `None` if there is no such key or the node is not a mapping.
    pub fn get(&self, key: &str) -> Option<&YamlNode> {
        let YamlValue::Mapping(entries) = &self.value else {
            return None;
        };
        entries
            .iter()
            .find(|entry| matches!(&entry.key, YamlScalar::Text(text) if &**text == key))
            .map(|entry| &entry.value)
    }

    /// Whether the node is null: `~`, `null` or empty.
    pub fn is_null(&self) -> bool {
        matches!(self.value, YamlValue::Scalar(YamlScalar::Null))
    }

    /// The type of the node for messages.
    pub fn kind(&self) -> &'static str {
        match &self.value {
            YamlValue::Scalar(scalar) => scalar.kind(),
            YamlValue::Sequence(_) => "a list",
            YamlValue::Mapping(_) => "a mapping",
        }
    }
}

/// Format: `line 3, column 7: reason`.
impl fmt::Display for YamlError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "line {}, column {}: {}", self.at.line, self.at.column, self.reason)
    }
}

impl std::error::Error for YamlError {}
