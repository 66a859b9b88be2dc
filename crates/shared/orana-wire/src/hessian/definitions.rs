//! The types and classes that a decoder has found in its stream.
//!
//! Names are borrowed from the stream. Names that are not valid UTF-8 there or that belong to a
//! [`Value`](super::Value) are allocated and shared.

use std::borrow::Cow;
use std::ops::Range;
use std::sync::Arc;

use smallvec::SmallVec;

use super::decode::Decoder;
use super::error::DecodeError;
use super::kind::HessianKind;
use super::value::Class;

/// The types and classes of one stream, by their number.
#[derive(Debug, Default)]
pub(super) struct DefinitionTable<'a> {
    pub(super) types: SmallVec<StreamName<'a>, 2>,
    pub(super) classes: SmallVec<ReadClass<'a>, 3>,
    /// The fields of all classes, class by class.
    fields: SmallVec<StreamName<'a>, 24>,
}

/// A name in the stream.
#[derive(Debug, Clone)]
pub(super) enum StreamName<'a> {
    /// Borrowed from the stream.
    Borrowed(&'a str),
    /// Allocated and shared.
    Shared(Arc<str>),
}

#[derive(Debug)]
pub(super) struct ReadClass<'a> {
    pub(super) name: StreamName<'a>,
    fields: Range<usize>,
    /// The class in the form that a `Value` holds.
    shared: Option<Arc<Class>>,
}

impl StreamName<'_> {
    pub(super) fn as_str(&self) -> &str {
        match self {
            StreamName::Borrowed(name) => name,
            StreamName::Shared(name) => name,
        }
    }

    fn share(&mut self) -> Arc<str> {
        match self {
            StreamName::Shared(name) => Arc::clone(name),
            StreamName::Borrowed(name) => {
                let kept = Arc::from(*name);
                *self = StreamName::Shared(Arc::clone(&kept));
                kept
            }
        }
    }
}

impl<'a> From<Cow<'a, str>> for StreamName<'a> {
    fn from(text: Cow<'a, str>) -> Self {
        match text {
            Cow::Borrowed(name) => StreamName::Borrowed(name),
            Cow::Owned(name) => StreamName::Shared(name.into()),
        }
    }
}

impl<'a> From<StreamName<'a>> for Cow<'a, str> {
    fn from(name: StreamName<'a>) -> Self {
        match name {
            StreamName::Borrowed(name) => Cow::Borrowed(name),
            StreamName::Shared(name) => Cow::Owned(name.as_ref().to_owned()),
        }
    }
}

impl<'a> DefinitionTable<'a> {
    /// The name of a type as a shared string.
    pub(super) fn share_type(&mut self, number: usize) -> Option<Arc<str>> {
        self.types.get_mut(number).map(StreamName::share)
    }

    /// Prepares a new class with `fields` fields.
    pub(super) fn start_class(&mut self, fields: usize) {
        // Removes the fields of a definition that could not be read.
        let first = self.classes.last().map_or(0, |class| class.fields.end);
        self.fields.truncate(first);
        self.fields.reserve(fields);
    }

    /// Completes the new class, which gets the next number.
    pub(super) fn add_class(&mut self, name: StreamName<'a>) {
        let first = self.classes.last().map_or(0, |class| class.fields.end);
        if first == self.fields.len() {
            let unannounced = Class::undeclared_field(name.as_str());
            self.fields.extend(unannounced.map(StreamName::Borrowed));
        }
        self.classes.push(ReadClass {
            name,
            fields: first..self.fields.len(),
            shared: None,
        });
    }

    /// The numbers of the fields of a class.
    pub(super) fn fields(&self, class: usize) -> Range<usize> {
        self.classes.get(class).map_or(0..0, |class| class.fields.clone())
    }

    /// The name of a field.
    #[inline]
    pub(super) fn field(&self, number: usize) -> Option<StreamName<'a>> {
        self.fields.get(number).cloned()
    }

    /// The class in the form that a `Value` holds.
    pub(super) fn share_class(&mut self, number: usize) -> Option<Arc<Class>> {
        let class = self.classes.get_mut(number)?;
        if let Some(kept) = &class.shared {
            return Some(Arc::clone(kept));
        }
        let fields = self.fields.get_mut(class.fields.clone())?;
        let kept = Arc::new(Class {
            name: class.name.share(),
            fields: fields.iter_mut().map(StreamName::share).collect(),
        });
        class.shared = Some(Arc::clone(&kept));
        Some(kept)
    }
}

// ------------------------------------------------------------------------------------------------

impl<'a> Decoder<'a> {
    /// Reads a type: by name at its first occurrence, by number afterwards. An empty name means no
    /// type.
    pub(super) fn type_number(&mut self) -> Result<Option<usize>, DecodeError> {
        let number = if self.peek()? == HessianKind::Text {
            let name = self.name()?;
            // When a part is read again, its types are already in the table.
            if self.at.types == self.definitions.types.len() {
                self.definitions.types.push(name);
            }
            self.at.types += 1;
            self.at.types - 1
        } else {
            let index = self.index()?;
            let known = usize::try_from(index).ok().filter(|at| *at < self.at.types);
            known.ok_or(DecodeError::Type(index))?
        };
        let name = self.definitions.types.get(number).map_or("", StreamName::as_str);
        Ok((!name.is_empty()).then_some(number))
    }

    #[inline]
    fn name(&mut self) -> Result<StreamName<'a>, DecodeError> {
        match self.ascii_text() {
            Some(name) => Ok(StreamName::Borrowed(name)),
            None => Ok(self.any_text()?.into()),
        }
    }

    /// Reads a class definition. Its first byte is already consumed.
    pub(super) fn class_definition(&mut self) -> Result<(), DecodeError> {
        let name = self.name()?;
        let count = self.length()?;
        // When a part is read again, its classes are already in the table.
        let fresh = self.at.classes == self.definitions.classes.len();
        if fresh {
            // Never allocate more than the remaining bytes can fill.
            let room = count.min(self.rest().len() / size_of::<StreamName<'_>>());
            self.definitions.start_class(room);
        }
        for _ in 0..count {
            let field = self.name()?;
            if fresh {
                self.definitions.fields.push(field);
            }
        }
        if fresh {
            self.definitions.add_class(name);
        }
        self.at.classes += 1;
        Ok(())
    }

    /// The index of a class, if it is defined.
    pub(super) fn class(&self, index: i32) -> Result<usize, DecodeError> {
        match usize::try_from(index) {
            Ok(known) if known < self.at.classes => Ok(known),
            _ => Err(DecodeError::Class(index)),
        }
    }
}
