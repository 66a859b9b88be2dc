//! The classes that an encoder has defined in its stream. The names are not copied: the table refers to
//! the bytes of each definition, and two definitions are equal if their bytes are.
//!
//! A class is looked up by its origin first. The bytes are compared only if the origin is unknown.

use std::collections::HashMap;
use std::ops::Range;

use ahash::RandomState;
use bytes::BytesMut;
use smallvec::SmallVec;

/// Up to this many definitions are searched one by one; a larger table has an index.
const MAX_LINEAR_SEARCH: usize = 8;

/// Identifies the source of a class by address. The object at this address must live as long as the
/// stream is written and always describe the same class.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub(super) struct ClassOrigin(usize);

/// The classes of one stream. The index of a class is its number on the wire.
#[derive(Debug, Default)]
pub(super) struct ClassTable {
    definitions: SmallVec<WrittenClass, 4>,
    /// Index of all definitions, once there are more than `MAX_LINEAR_SEARCH`.
    index: Option<Box<ClassIndex>>,
}

#[derive(Debug, Clone)]
struct WrittenClass {
    origin: Option<ClassOrigin>,
    /// The position of the definition in the stream.
    bytes: Range<usize>,
}

#[derive(Debug, Default)]
struct ClassIndex {
    origins: HashMap<ClassOrigin, usize, RandomState>,
    /// By the hash of the bytes. If two definitions have the same hash, the index holds the later one,
    /// and the earlier one may be defined a second time.
    contents: HashMap<u64, usize, RandomState>,
    hashes: RandomState,
}

impl ClassOrigin {
    /// Identifies `one`, which must outlive the table.
    pub(super) fn of<T>(one: &T) -> Self {
        ClassOrigin(std::ptr::from_ref(one).addr())
    }
}

impl ClassTable {
    /// The number of the class with this origin.
    #[inline]
    pub(super) fn find(&self, origin: ClassOrigin) -> Option<usize> {
        match &self.index {
            None => self.definitions.iter().rposition(|known| known.origin == Some(origin)),
            Some(index) => index.origins.get(&origin).copied(),
        }
    }

    /// Returns the number of the class whose definition was just appended to `out` at `start`. If the
    /// stream already contains the same definition, the new one is removed from `out`.
    pub(super) fn insert_written(&mut self, origin: Option<ClassOrigin>, out: &mut BytesMut, start: usize) -> usize {
        let written = out.get(start..).unwrap_or(&[]);
        let same = |known: &WrittenClass| out.get(known.bytes.clone()) == Some(written);
        let hash = self.index.as_ref().map(|index| index.hashes.hash_one(written));
        let known = match (&self.index, hash) {
            (Some(index), Some(hash)) => {
                let known = index.contents.get(&hash).copied();
                known.filter(|number| self.definitions.get(*number).is_some_and(same))
            }
            _ => self.definitions.iter().rposition(same),
        };
        let number = match known {
            Some(number) => {
                out.truncate(start);
                number
            }
            None => {
                let bytes = start..out.len();
                self.definitions.push(WrittenClass { origin, bytes });
                self.definitions.len() - 1
            }
        };
        match (&mut self.index, origin) {
            (Some(index), origin) => {
                index.contents.extend(hash.map(|hash| (hash, number)));
                index.origins.extend(origin.map(|origin| (origin, number)));
            }
            // The next object of this class probably has the same origin.
            (None, Some(_)) => {
                if let Some(definition) = self.definitions.get_mut(number) {
                    definition.origin = origin;
                }
                self.build_index_if_large(out);
            }
            (None, None) => self.build_index_if_large(out),
        }
        number
    }

    fn build_index_if_large(&mut self, out: &[u8]) {
        if self.definitions.len() <= MAX_LINEAR_SEARCH {
            return;
        }
        let mut index = ClassIndex::default();
        for (number, definition) in self.definitions.iter().enumerate() {
            let bytes = out.get(definition.bytes.clone()).unwrap_or(&[]);
            index.contents.insert(index.hashes.hash_one(bytes), number);
            index.origins.extend(definition.origin.map(|origin| (origin, number)));
        }
        self.index = Some(Box::new(index));
    }
}

// ------------------------------------------------------------------------------------------------

#[cfg(test)]
mod tests {
    use super::*;

    fn settle(classes: &mut ClassTable, out: &mut BytesMut, origin: Option<ClassOrigin>, bytes: &[u8]) -> usize {
        let start = out.len();
        out.extend_from_slice(bytes);
        classes.insert_written(origin, out, start)
    }

    #[test]
    fn a_definition_keeps_its_number_when_others_follow() {
        let (mut classes, mut out) = (ClassTable::default(), BytesMut::new());
        let origins = [0u8; 100];
        for round in 0..3 {
            for (number, origin) in origins.iter().enumerate() {
                let bytes = format!("class {number}");
                // With the first origin, without an origin, and with another origin.
                let origin = [Some(ClassOrigin::of(origin)), None, Some(ClassOrigin::of(&round))][round];
                assert_eq!(settle(&mut classes, &mut out, origin, bytes.as_bytes()), number);
            }
        }
        assert_eq!(out.len(), 10 * 7 + 90 * 8, "each definition is written once");
        assert_eq!(classes.find(ClassOrigin::of(&origins[3])), Some(3));
        assert_eq!(classes.find(ClassOrigin::of(&origins[73])), Some(73));
        assert_eq!(classes.find(ClassOrigin::of(&classes)), None);
    }
}
