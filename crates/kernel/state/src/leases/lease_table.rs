//! A sorted map from the ids of leases to values, in chunks that its clones share. Each instance of an HTTP
//! client has a lease, so there can be millions. A write while a clone exists copies one chunk.

use triomphe::Arc;

use crate::id::LeaseId;

const CHUNK_ENTRIES: usize = 128;

#[derive(Clone)]
pub(crate) struct LeaseTable<V> {
    /// At least one.
    chunks: Vec<Arc<Vec<(LeaseId, V)>>>,
    /// The lowest id that belongs into each chunk but the first.
    bounds: Vec<LeaseId>,
    len: usize,
}

impl<V> Default for LeaseTable<V> {
    fn default() -> LeaseTable<V> {
        LeaseTable {
            chunks: vec![Arc::default()],
            bounds: Vec::new(),
            len: 0,
        }
    }
}

impl<V: Clone> LeaseTable<V> {
    /// The chunk of an id, and its position there or the place for it.
    fn locate(&self, id: &LeaseId) -> (usize, Result<usize, usize>) {
        // A new lease has the highest id, and its command looks it up many times.
        let last = self.bounds.len();
        match &self.chunks[last][..] {
            [lower @ .., (highest, _)] if id == highest => return (last, Ok(lower.len())),
            all @ [.., (highest, _)] if id > highest => return (last, Err(all.len())),
            _ => {}
        }
        let chunk = self.bounds.partition_point(|bound| bound <= id);
        (chunk, self.chunks[chunk].binary_search_by_key(id, |(id, _)| *id))
    }

    pub(crate) fn len(&self) -> usize {
        self.len
    }

    pub(crate) fn contains_key(&self, id: &LeaseId) -> bool {
        self.get(id).is_some()
    }

    pub(crate) fn get(&self, id: &LeaseId) -> Option<&V> {
        let (chunk, at) = self.locate(id);
        at.ok().map(|at| &self.chunks[chunk][at].1)
    }

    pub(crate) fn get_mut(&mut self, id: &LeaseId) -> Option<&mut V> {
        let (chunk, at) = self.locate(id);
        at.ok().map(|at| &mut Arc::make_mut(&mut self.chunks[chunk])[at].1)
    }

    /// Sorted by id.
    pub(crate) fn iter(&self) -> impl Iterator<Item = (&LeaseId, &V)> {
        self.chunks
            .iter()
            .flat_map(|chunk| chunk.iter())
            .map(|(id, value)| (id, value))
    }

    pub(crate) fn insert(&mut self, id: LeaseId, value: V) {
        let (chunk, at) = self.locate(&id);
        let entries = Arc::make_mut(&mut self.chunks[chunk]);
        match at {
            Ok(at) => entries[at].1 = value,
            Err(at) if entries.len() < CHUNK_ENTRIES => {
                entries.insert(at, (id, value));
                self.len += 1;
            }
            Err(at) => {
                // Most ids ascend, and leave full chunks behind.
                let is_highest = at == CHUNK_ENTRIES && chunk == self.bounds.len();
                let upper = entries.split_off(if is_highest { at } else { CHUNK_ENTRIES / 2 });
                self.bounds.insert(chunk, upper.first().map_or(id, |(first, _)| *first));
                self.chunks.insert(chunk + 1, Arc::new(upper));
                self.insert(id, value);
            }
        }
    }

    pub(crate) fn remove(&mut self, id: &LeaseId) {
        let (chunk, Ok(at)) = self.locate(id) else { return };
        Arc::make_mut(&mut self.chunks[chunk]).remove(at);
        self.len -= 1;
        self.join_if_small(chunk);
        self.join_if_small(chunk.saturating_sub(1));
    }

    /// Joins a chunk and the next one, so that a few old leases do not keep many chunks.
    fn join_if_small(&mut self, chunk: usize) {
        if let [lower, upper, ..] = &mut self.chunks[chunk..]
            && lower.len() + upper.len() <= CHUNK_ENTRIES / 2
        {
            Arc::make_mut(lower).extend_from_slice(upper);
            self.chunks.remove(chunk + 1);
            self.bounds.remove(chunk);
        }
    }
}

impl<V: Clone> FromIterator<(LeaseId, V)> for LeaseTable<V> {
    fn from_iter<I: IntoIterator<Item = (LeaseId, V)>>(entries: I) -> LeaseTable<V> {
        let mut table = LeaseTable::default();
        entries.into_iter().for_each(|(id, value)| table.insert(id, value));
        table
    }
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeMap;

    use proptest::prelude::*;

    use super::*;

    proptest! {
        #![proptest_config(ProptestConfig::with_cases(32))]

        #[test]
        fn it_behaves_like_a_map_and_leaves_its_clones_alone(
            steps in prop::collection::vec((0..900i64, 0..600i64, 1..4usize, any::<bool>()), 30)
        ) {
            let (mut table, mut model) = (LeaseTable::default(), BTreeMap::new());
            for (start, count, step, inserts) in steps {
                let clones = (table.clone(), model.clone());
                for id in (start..start + count).step_by(step).map(LeaseId) {
                    prop_assert_eq!(table.get(&id), model.get(&id));
                    if inserts {
                        table.insert(id, count);
                        model.insert(id, count);
                    } else {
                        table.remove(&id);
                        model.remove(&id);
                    }
                }
                prop_assert!(table.iter().eq(&model) && table.len() == model.len() && clones.0.iter().eq(&clones.1));
                prop_assert!(table.chunks.len() <= 2 + 4 * model.len() / CHUNK_ENTRIES);
            }
        }
    }
}
