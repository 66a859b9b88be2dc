//! Builds the tree from the events of a YAML parser, and resolves anchors and aliases. `scalar.rs`
//! determines the meaning of plain scalars.

use std::borrow::Cow;
use std::collections::HashMap;
use std::sync::Arc;

use saphyr_parser::{Event, Marker, Parser, ScalarStyle, Span, StrInput, Tag};

use super::{
    DuplicateKey, MAX_ALIASES, MAX_BYTES, MAX_DEPTH, MAX_DUPLICATE_KEYS, MAX_NODES, TextPosition, YamlDocument,
    YamlEntry, YamlError, YamlNode, YamlScalar, YamlValue,
};

/// Parses a text with a single YAML document.
///
/// # Errors
/// The text is not valid YAML, has several documents, custom tags or merge keys (`<<`), or exceeds a
/// limit.
pub fn parse(text: &str) -> Result<YamlDocument, YamlError> {
    let text = text.strip_prefix('\u{feff}').unwrap_or(text);
    // For a missing token, the parser reports a position after the last line. Errors use the last line
    // instead.
    let last_line = to_u32(text.lines().count().max(1));
    if text.len() > MAX_BYTES {
        return Err(error(
            TextPosition::START,
            format!("the text has {} bytes, the limit is {MAX_BYTES}", text.len()),
        ));
    }
    reject_unprintable(text)?;
    let mut reader = YamlTreeBuilder {
        last_line,
        ..YamlTreeBuilder::default()
    };
    let mut parser = Parser::new_from_str(text);
    reader.build(&mut parser)
}

/// A list or mapping that is not complete.
struct OpenCollection {
    at: TextPosition,
    anchor: usize,
    nodes_before: usize,
    bytes_before: usize,
    what: PartialCollection,
}

enum PartialCollection {
    Sequence(Vec<YamlNode>),
    Mapping {
        entries: Vec<YamlEntry>,
        /// The index of each key in `entries`, for fast lookups.
        known: HashMap<YamlScalar, usize>,
        key: Option<(TextPosition, YamlScalar)>,
    },
}

/// The node of an anchor.
enum AnchorTarget {
    Unfinished,
    Node { node: YamlNode, nodes: usize, bytes: usize },
}

#[derive(Default)]
struct YamlTreeBuilder {
    last_line: u32,
    open: Vec<OpenCollection>,
    root: Option<YamlNode>,
    anchors: HashMap<usize, AnchorTarget>,
    nodes: usize,
    /// The size of all scalars, including those that aliases repeat.
    bytes: usize,
    /// Number of nodes that were copied for anchors.
    anchored_nodes: usize,
    aliases: usize,
    repeated: Vec<DuplicateKey>,
}

impl YamlTreeBuilder {
    fn build(&mut self, parser: &mut Parser<'_, StrInput<'_>>) -> Result<YamlDocument, YamlError> {
        while let Some(event) = parser.next_event() {
            let (event, span) =
                event.map_err(|bad| error(self.position(bad.marker()), format!("invalid YAML: {}", bad.info())))?;
            self.apply_event(event, span)?;
        }
        let root = self
            .root
            .take()
            .ok_or_else(|| error(TextPosition::START, "the text is empty".into()))?;
        Ok(YamlDocument {
            root,
            duplicate_keys: std::mem::take(&mut self.repeated),
        })
    }

    fn apply_event(&mut self, event: Event<'_>, span: Span) -> Result<(), YamlError> {
        let at = self.position(&span.start);
        match event {
            Event::Nothing | Event::StreamStart | Event::StreamEnd | Event::DocumentEnd => Ok(()),
            Event::DocumentStart(_) if self.root.is_some() => {
                Err(error(at, "the text must contain only one document".into()))
            }
            Event::DocumentStart(_) => Ok(()),
            Event::Scalar(text, style, anchor, tag) => {
                self.count_nodes(at, 1)?;
                self.bytes += text.len();
                let scalar = scalar(&text, style, tag.as_deref()).map_err(|reason| error(at, reason))?;
                let node = YamlNode {
                    at,
                    value: YamlValue::Scalar(scalar),
                };
                self.store_anchor(anchor, &node, 1, text.len())?;
                self.attach(node)
            }
            Event::SequenceStart(anchor, tag) => {
                only_tag(tag, "seq").map_err(|reason| error(at, reason))?;
                self.start_collection(at, anchor, PartialCollection::Sequence(Vec::new()))
            }
            Event::MappingStart(anchor, tag) => {
                only_tag(tag, "map").map_err(|reason| error(at, reason))?;
                self.start_collection(
                    at,
                    anchor,
                    PartialCollection::Mapping {
                        entries: Vec::new(),
                        known: HashMap::new(),
                        key: None,
                    },
                )
            }
            Event::SequenceEnd | Event::MappingEnd => self.end_collection(at),
            Event::Alias(anchor) => self.insert_alias(at, anchor),
        }
    }

    fn start_collection(&mut self, at: TextPosition, anchor: usize, what: PartialCollection) -> Result<(), YamlError> {
        if self.open.len() == MAX_DEPTH {
            return Err(error(
                at,
                format!("lists and mappings are nested more than {MAX_DEPTH} levels deep"),
            ));
        }
        self.count_nodes(at, 1)?;
        if anchor > 0 {
            self.anchors.insert(anchor, AnchorTarget::Unfinished);
        }
        self.open.push(OpenCollection {
            at,
            anchor,
            nodes_before: self.nodes - 1,
            bytes_before: self.bytes,
            what,
        });
        Ok(())
    }

    fn end_collection(&mut self, at: TextPosition) -> Result<(), YamlError> {
        let Some(open) = self.open.pop() else {
            return Err(error(at, "unexpected end of a list or mapping".into()));
        };
        let node = YamlNode {
            at: open.at,
            value: match open.what {
                PartialCollection::Sequence(items) => YamlValue::Sequence(items),
                PartialCollection::Mapping { entries, .. } => YamlValue::Mapping(entries),
            },
        };
        let (nodes, bytes) = (self.nodes - open.nodes_before, self.bytes - open.bytes_before);
        self.store_anchor(open.anchor, &node, nodes, bytes)?;
        self.attach(node)
    }

    /// Inserts a copy of the node that an alias refers to.
    fn insert_alias(&mut self, at: TextPosition, anchor: usize) -> Result<(), YamlError> {
        self.aliases += 1;
        if self.aliases > MAX_ALIASES {
            return Err(error(at, format!("too many aliases, the limit is {MAX_ALIASES}")));
        }
        let (node, nodes, bytes) = match self.anchors.get(&anchor) {
            Some(AnchorTarget::Node { node, nodes, bytes }) => (node, *nodes, *bytes),
            Some(AnchorTarget::Unfinished) => {
                return Err(error(at, "the alias refers to a node that contains it".into()));
            }
            None => return Err(error(at, "the alias refers to an unknown anchor".into())),
        };
        // Counted before the node is copied, so that an alias bomb is never expanded.
        if self.nodes + nodes > MAX_NODES {
            return Err(too_many(at));
        }
        if self.bytes + bytes > MAX_BYTES {
            let reason = format!("the aliases repeat too much text, the limit is {MAX_BYTES} bytes");
            return Err(error(at, reason));
        }
        let node = node.clone();
        self.bytes += bytes;
        self.nodes += nodes;
        self.attach(node)
    }

    fn store_anchor(&mut self, anchor: usize, node: &YamlNode, nodes: usize, bytes: usize) -> Result<(), YamlError> {
        if anchor > 0 {
            self.anchored_nodes += nodes;
            if self.anchored_nodes > MAX_NODES {
                return Err(too_many(node.at));
            }
            let node = node.clone();
            self.anchors.insert(anchor, AnchorTarget::Node { node, nodes, bytes });
        }
        Ok(())
    }

    /// Adds a finished node to its parent.
    fn attach(&mut self, node: YamlNode) -> Result<(), YamlError> {
        let Some(open) = self.open.last_mut() else {
            self.root = Some(node);
            return Ok(());
        };
        match &mut open.what {
            PartialCollection::Sequence(items) => items.push(node),
            PartialCollection::Mapping { entries, known, key } => match key.take() {
                None => match node.value {
                    YamlValue::Scalar(YamlScalar::Text(text)) if &*text == "<<" => {
                        return Err(error(
                            node.at,
                            "`<<` is not supported; write all keys explicitly".into(),
                        ));
                    }
                    YamlValue::Scalar(scalar) => *key = Some((node.at, scalar)),
                    YamlValue::Sequence(_) | YamlValue::Mapping(_) => {
                        return Err(error(
                            node.at,
                            format!("a key is {}; it must be a single value", node.kind()),
                        ));
                    }
                },
                Some((at, key)) => match known.get(&key).and_then(|position| entries.get_mut(*position)) {
                    Some(earlier) => {
                        if self.repeated.len() < MAX_DUPLICATE_KEYS {
                            let key = key.to_text().unwrap_or_else(|| "a date".into());
                            self.repeated.push(DuplicateKey { at, key });
                        }
                        *earlier = YamlEntry { at, key, value: node };
                    }
                    None => {
                        known.insert(key.clone(), entries.len());
                        entries.push(YamlEntry { at, key, value: node });
                    }
                },
            },
        }
        Ok(())
    }

    fn count_nodes(&mut self, at: TextPosition, more: usize) -> Result<(), YamlError> {
        if self.nodes + more > MAX_NODES {
            return Err(too_many(at));
        }
        self.nodes += more;
        Ok(())
    }

    fn position(&self, marker: &Marker) -> TextPosition {
        let line = to_u32(marker.line()).max(1);
        if line > self.last_line {
            return TextPosition {
                line: self.last_line,
                column: 1,
            };
        }
        TextPosition {
            line,
            column: to_u32(marker.col()).saturating_add(1),
        }
    }
}

/// Determines the value of a scalar from its quotes and its tag.
fn scalar(text: &str, style: ScalarStyle, tag: Option<&Tag>) -> Result<YamlScalar, String> {
    let as_text = || YamlScalar::Text(Arc::from(text));
    let Some(tag) = tag.filter(|tag| !is_non_specific(tag)) else {
        return Ok(match style {
            ScalarStyle::Plain => YamlScalar::plain(text),
            _ => as_text(),
        });
    };
    let plain = YamlScalar::plain(text);
    match (core_name(tag), &plain) {
        (Some("str"), _) => Ok(as_text()),
        (Some("null"), YamlScalar::Null)
        | (Some("bool"), YamlScalar::Boolean(_))
        | (Some("int"), YamlScalar::Integer(_))
        | (Some("float"), YamlScalar::Float(_)) => Ok(plain),
        (Some(name), _) => Err(format!("the tag `!!{name}` does not fit here")),
        (None, _) => Err(format!("the tag `{tag}` is not supported")),
    }
}

/// Rejects every tag except `name` on a list or mapping.
fn only_tag(tag: Option<Cow<'_, Tag>>, name: &str) -> Result<(), String> {
    match tag {
        Some(tag) if core_name(&tag) != Some(name) && !is_non_specific(&tag) => {
            Err(format!("the tag `{tag}` is not supported"))
        }
        _ => Ok(()),
    }
}

/// Whether the tag is a single `!`, which SnakeYAML ignores.
fn is_non_specific(tag: &Tag) -> bool {
    tag.handle.is_empty() && tag.suffix == "!"
}

/// `str` for `!!str`.
fn core_name(tag: &Tag) -> Option<&str> {
    if tag.is_yaml_core_schema() {
        return Some(&tag.suffix);
    }
    (tag.handle == "!!").then_some(tag.suffix.as_str())
}

/// Rejects characters that YAML does not allow, as SnakeYAML does before parsing.
fn reject_unprintable(text: &str) -> Result<(), YamlError> {
    let (mut line, mut column) = (1_u32, 0_u32);
    for character in text.chars() {
        column = column.saturating_add(1);
        match character {
            '\n' => (line, column) = (line.saturating_add(1), 0),
            '\t' | '\r' | ' '..='~' | '\u{85}' | '\u{a0}'..='\u{fffd}' | '\u{10000}'.. => {}
            _ => {
                let reason = format!("the character U+{:04X} is not allowed in YAML", character as u32);
                return Err(error(TextPosition { line, column }, reason));
            }
        }
    }
    Ok(())
}

fn too_many(at: TextPosition) -> YamlError {
    error(at, format!("too many values, the limit is {MAX_NODES}"))
}

fn error(at: TextPosition, reason: String) -> YamlError {
    YamlError { at, reason }
}

fn to_u32(number: usize) -> u32 {
    u32::try_from(number).unwrap_or(u32::MAX)
}
