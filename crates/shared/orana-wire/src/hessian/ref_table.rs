//! Maps written objects to their numbers in the stream. Small tables are searched, large tables are
//! hashed.

use std::borrow::Borrow;
use std::collections::HashMap;
use std::hash::Hash;

use ahash::RandomState;
use smallvec::SmallVec;

/// Maximum number of entries that are searched one by one.
const MAX_LINEAR_SEARCH: usize = 8;

/// The numbers of types or nodes in a stream.
#[derive(Debug)]
pub(super) enum RefTable<K> {
    /// Most streams have few entries.
    Few(SmallVec<(K, i32), MAX_LINEAR_SEARCH>),
    /// All entries of a larger table.
    Many(HashMap<K, i32, RandomState>),
}

impl<K> Default for RefTable<K> {
    fn default() -> Self {
        RefTable::Few(SmallVec::new())
    }
}

impl<K: Hash + Eq> RefTable<K> {
    /// The number of a key.
    #[inline]
    pub(super) fn get<Q: Hash + Eq + ?Sized>(&self, key: &Q) -> Option<i32>
    where
        K: Borrow<Q>,
    {
        match self {
            RefTable::Few(few) => few
                .iter()
                .rfind(|(known, _)| known.borrow() == key)
                .map(|(_, number)| *number),
            RefTable::Many(many) => many.get(key).copied(),
        }
    }

    /// Adds a key that is not in the table.
    #[inline]
    pub(super) fn insert(&mut self, key: K, number: i32) {
        match self {
            RefTable::Few(few) if few.len() < MAX_LINEAR_SEARCH => few.push((key, number)),
            RefTable::Few(few) => {
                let few = few.drain(..);
                *self = RefTable::Many(few.chain([(key, number)]).collect());
            }
            RefTable::Many(many) => {
                many.insert(key, number);
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn small_and_large_tables_return_the_same_numbers() {
        let mut numbers = RefTable::<Box<str>>::default();
        for number in 0..100 {
            assert_eq!(numbers.get(number.to_string().as_str()), None);
            numbers.insert(number.to_string().into(), number);
            assert!((0..=number).all(|known| numbers.get(known.to_string().as_str()) == Some(known)));
        }
    }
}
