//! Reads lists, maps and objects, follows references to them, and builds [`Value`]s.
//!
//! Every recursive function calls `enter_container` first, which enforces `DecodeLimits::depth`.

use std::borrow::Cow;

use super::decode::{Decoder, StreamPosition};
use super::error::DecodeError;
use super::kind::HessianKind;
use super::node::{NodeContent, ValueNode};
use super::value::{List, Map, Object, Value};

/// The header of a container. Types and classes are indexes into the decoder's tables.
#[derive(Debug, Clone, Copy)]
pub(super) enum ContainerHeader {
    /// `length` values, or values up to the end mark.
    List { kind: Option<usize>, length: Option<usize> },
    /// Pairs up to the end mark.
    Map { kind: Option<usize> },
    /// One value for each field.
    Object { class: usize },
}

impl ContainerHeader {
    fn kind(&self) -> HessianKind {
        match self {
            ContainerHeader::List { .. } => HessianKind::List,
            ContainerHeader::Map { .. } => HessianKind::Map,
            ContainerHeader::Object { .. } => HessianKind::Object,
        }
    }
}

impl<'a> Decoder<'a> {
    /// Reads a list of any form. `item` must read exactly one value.
    pub fn list<T>(&mut self, item: impl FnMut(&mut Self) -> Result<T, DecodeError>) -> Result<Vec<T>, DecodeError> {
        self.read_container(|decoder, shape| match shape {
            ContainerHeader::List { length, .. } => decoder.read_items(length, item),
            other => Err(DecodeError::unexpected("a list", other.kind())),
        })
    }

    /// Reads a map. `entry` is called for each pair and must read the key and the value.
    pub fn map(&mut self, mut entry: impl FnMut(&mut Self) -> Result<(), DecodeError>) -> Result<(), DecodeError> {
        self.read_container(|decoder, shape| match shape {
            ContainerHeader::Map { .. } => {
                while !decoder.read_end_mark()? {
                    entry(decoder)?;
                }
                Ok(())
            }
            other => Err(DecodeError::unexpected("a map", other.kind())),
        })
    }

    /// Reads an object by the names of its fields. A map with these keys is accepted as well.
    ///
    /// `field` is called with the name of each field. It either reads the value and returns `true`, or
    /// returns `false` without reading, and the value is skipped. The sender determines the order of
    /// the fields.
    pub fn fields(
        &mut self,
        mut field: impl FnMut(&mut Self, &str) -> Result<bool, DecodeError>,
    ) -> Result<(), DecodeError> {
        self.read_container(|decoder, shape| match shape {
            ContainerHeader::Object { class } => {
                for number in decoder.definitions.fields(class) {
                    let known = match decoder.definitions.field(number) {
                        Some(name) => field(decoder, name.as_str())?,
                        None => false,
                    };
                    if !known {
                        decoder.skip()?;
                    }
                }
                Ok(())
            }
            ContainerHeader::Map { .. } => {
                while !decoder.read_end_mark()? {
                    let known = match decoder.peek()? {
                        HessianKind::Text => {
                            let name = decoder.text()?;
                            field(decoder, &name)?
                        }
                        _ => {
                            decoder.skip()?;
                            false
                        }
                    };
                    if !known {
                        decoder.skip()?;
                    }
                }
                Ok(())
            }
            other => Err(DecodeError::unexpected("an object", other.kind())),
        })
    }

    /// The Java type of the next value, if the stream contains it: the class of an object, or the type
    /// of a list or map.
    pub fn peek_type(&mut self) -> Result<Option<Cow<'a, str>>, DecodeError> {
        let here = self.mark();
        let name = match self.peek()? {
            HessianKind::List | HessianKind::Map | HessianKind::Object | HessianKind::Reference => self
                .read_container(|decoder, shape| {
                    Ok(match shape {
                        ContainerHeader::List { kind, .. } | ContainerHeader::Map { kind } => {
                            kind.and_then(|kind| decoder.definitions.types.get(kind))
                        }
                        ContainerHeader::Object { class } => {
                            decoder.definitions.classes.get(class).map(|class| &class.name)
                        }
                    }
                    .cloned())
                })?,
            _ => None,
        };
        self.rewind(here)?;
        Ok(name.map(Cow::from))
    }

    /// The number of the next container, or of the container that the next reference points to. It
    /// identifies the container within the stream.
    #[doc(hidden)]
    pub fn peek_container_number(&mut self) -> Result<usize, DecodeError> {
        let here = self.mark();
        let number = match self.peek()? {
            HessianKind::Reference => self.read_reference()?.0,
            _ => self.at.containers,
        };
        self.rewind(here)?;
        Ok(number)
    }

    /// Skips a value.
    pub fn skip(&mut self) -> Result<(), DecodeError> {
        if self.ascii_text().is_some() {
            return Ok(());
        }
        match self.peek()? {
            HessianKind::Null => self.null().map(drop),
            HessianKind::Bool => self.bool().map(drop),
            HessianKind::Int | HessianKind::Long => self.integer().map(drop),
            HessianKind::Double => self.double().map(drop),
            HessianKind::Date => self.date().map(drop),
            HessianKind::Text => self.text().map(drop),
            HessianKind::Binary => self.binary().map(drop),
            HessianKind::Reference => self.read_reference().map(drop),
            HessianKind::List | HessianKind::Map | HessianKind::Object => self.read_container(Decoder::skip_content),
        }
    }

    fn skip_content(&mut self, shape: ContainerHeader) -> Result<(), DecodeError> {
        let count = match shape {
            ContainerHeader::List { length, .. } => length,
            ContainerHeader::Map { .. } => None,
            ContainerHeader::Object { class } => Some(self.definitions.fields(class).len()),
        };
        match count {
            Some(count) => {
                for _ in 0..count {
                    self.skip()?;
                }
            }
            None => {
                while !self.read_end_mark()? {
                    self.skip()?;
                    if matches!(shape, ContainerHeader::Map { .. }) {
                        self.skip()?;
                    }
                }
            }
        }
        Ok(())
    }

    // --------------------------------------------------------------------------------------------

    /// Reads a value of any kind.
    pub fn value(&mut self) -> Result<Value, DecodeError> {
        Ok(match self.peek()? {
            HessianKind::Null => {
                self.null()?;
                Value::Null
            }
            HessianKind::Bool => Value::Bool(self.bool()?),
            HessianKind::Int => Value::Int(self.index()?),
            HessianKind::Long => Value::Long(self.integer()?),
            HessianKind::Double => Value::Double(self.double()?),
            HessianKind::Date => Value::Date(self.date()?),
            HessianKind::Text => Value::Text(self.text()?.into()),
            HessianKind::Binary => Value::Binary(self.binary()?.into()),
            HessianKind::List | HessianKind::Map | HessianKind::Object => Value::Node(self.read_node()?),
            HessianKind::Reference => self.read_referenced()?,
        })
    }

    fn read_referenced(&mut self) -> Result<Value, DecodeError> {
        let (number, position) = self.read_reference()?;
        if let Some(node) = self.nodes.get(number).and_then(Option::as_ref) {
            return Ok(match node.content() {
                Some(_) => Value::Node(node.clone()),
                None => Value::Back(node.back()),
            });
        }
        // The container was read as another type before, so it is decoded again.
        let after = self.at;
        self.at = position;
        let node = self.read_node()?;
        self.return_to(after, position)?;
        Ok(Value::Node(node))
    }

    fn read_node(&mut self) -> Result<ValueNode, DecodeError> {
        self.read_container(|decoder, shape| {
            let node = ValueNode::unfilled();
            let number = decoder.current_container;
            if decoder.nodes.len() <= number {
                decoder.nodes.resize(number + 1, None);
            }
            if let Some(entry) = decoder.nodes.get_mut(number) {
                *entry = Some(node.clone());
            }
            node.fill(decoder.read_content(shape)?);
            Ok(node)
        })
    }

    fn read_content(&mut self, shape: ContainerHeader) -> Result<NodeContent, DecodeError> {
        Ok(match shape {
            ContainerHeader::List { kind, length } => {
                let items = self.read_items(length, Decoder::value)?;
                let kind = kind.and_then(|kind| self.definitions.share_type(kind));
                NodeContent::List(List { kind, items })
            }
            ContainerHeader::Map { kind } => {
                let mut entries = Vec::new();
                while !self.read_end_mark()? {
                    entries.push((self.value()?, self.value()?));
                }
                let kind = kind.and_then(|kind| self.definitions.share_type(kind));
                NodeContent::Map(Map { kind, entries })
            }
            ContainerHeader::Object { class } => {
                let class = self
                    .definitions
                    .share_class(class)
                    .ok_or(DecodeError::Invalid("class"))?;
                let values = self.read_items(Some(class.fields.len()), Decoder::value)?;
                NodeContent::Object(Object { class, values })
            }
        })
    }

    /// Reads `length` values, or values up to the end mark.
    fn read_items<T>(
        &mut self,
        length: Option<usize>,
        mut item: impl FnMut(&mut Self) -> Result<T, DecodeError>,
    ) -> Result<Vec<T>, DecodeError> {
        // Never allocate for more bytes than are left to read.
        let room = self.rest().len() / size_of::<T>().max(1);
        let mut items = Vec::with_capacity(length.unwrap_or(0).min(room));
        while match length {
            Some(length) => items.len() < length,
            None => !self.read_end_mark()?,
        } {
            items.push(item(self)?);
        }
        Ok(items)
    }

    // --------------------------------------------------------------------------------------------

    /// Reads the next container with `read`. If the next value is a reference, the decoder jumps to the
    /// container and returns afterwards.
    pub(super) fn read_container<T>(
        &mut self,
        read: impl FnOnce(&mut Self, ContainerHeader) -> Result<T, DecodeError>,
    ) -> Result<T, DecodeError> {
        let mut back = None;
        if self.peek()? == HessianKind::Reference {
            let (_, position) = self.read_reference()?;
            back = Some((self.at, position));
            self.at = position;
        }
        self.enter_container()?;
        let outer = self.current_container;
        let shape = self.read_header()?;
        let result = read(self, shape)?;
        self.current_container = outer;
        self.depth -= 1;
        if let Some((after, position)) = back {
            self.return_to(after, position)?;
        }
        Ok(result)
    }

    fn return_to(&mut self, after: StreamPosition, position: StreamPosition) -> Result<(), DecodeError> {
        self.charge_replay(position.byte)?;
        self.at = after;
        Ok(())
    }

    fn enter_container(&mut self) -> Result<(), DecodeError> {
        if self.depth >= self.limits.depth {
            return Err(DecodeError::Depth);
        }
        let marker = 0u8;
        let here = std::ptr::from_ref(&marker).addr();
        if self.depth == 0 {
            self.stack_base = here;
        } else if self.stack_base.abs_diff(here) > self.limits.stack {
            return Err(DecodeError::Depth);
        }
        self.depth += 1;
        Ok(())
    }

    /// Reads a reference: the number of the container and its position.
    fn read_reference(&mut self) -> Result<(usize, StreamPosition), DecodeError> {
        self.start_value()?;
        let index = self.index()?;
        let number = usize::try_from(index)
            .ok()
            .filter(|number| *number < self.at.containers);
        let position = number.and_then(|number| Some((number, *self.container_positions.get(number)?)));
        position.ok_or(DecodeError::Reference(index))
    }

    /// Consumes the end mark of a list or map, if it is next.
    fn read_end_mark(&mut self) -> Result<bool, DecodeError> {
        let ended = self.peek_byte()? == 0x5a;
        if ended {
            self.byte()?;
        }
        Ok(ended)
    }

    /// Reads the header of a container, which gets the next number.
    fn read_header(&mut self) -> Result<ContainerHeader, DecodeError> {
        while self.peek_byte()? == 0x43 {
            self.start_value()?;
            self.class_definition()?;
        }
        let position = self.at;
        match self.peek()? {
            HessianKind::List | HessianKind::Map | HessianKind::Object => {}
            found => return Err(DecodeError::unexpected("a list, map or object", found)),
        }
        // When a part is read again, its containers are already in the table.
        if self.at.containers == self.container_positions.len() {
            if self.container_positions.len() >= self.limits.containers {
                return Err(DecodeError::Count);
            }
            self.container_positions.push(position);
        }
        self.current_container = self.at.containers;
        self.at.containers += 1;
        let list = |kind, length| ContainerHeader::List { kind, length };
        let first = self.start_value()?;
        Ok(match first {
            0x48 => ContainerHeader::Map { kind: None },
            0x4d => ContainerHeader::Map {
                kind: self.type_number()?,
            },
            0x55 => list(self.type_number()?, None),
            0x56 => list(self.type_number()?, Some(self.length()?)),
            0x57 => list(None, None),
            0x58 => list(None, Some(self.length()?)),
            0x70..=0x77 => list(self.type_number()?, Some(usize::from(first - 0x70))),
            0x78..=0x7f => list(None, Some(usize::from(first - 0x78))),
            0x60..=0x6f => ContainerHeader::Object {
                class: self.class(i32::from(first - 0x60))?,
            },
            _ => {
                let index = self.index()?;
                ContainerHeader::Object {
                    class: self.class(index)?,
                }
            }
        })
    }
}
