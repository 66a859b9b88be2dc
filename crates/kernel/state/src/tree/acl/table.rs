//! Stores each access control list once, because most nodes share a few of them. In the worst case every
//! node has its own list. Therefore the table is copy-on-write in chunks, like the tree: a write while a
//! snapshot exists copies only the chunks that it changes.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use serde::{Deserialize, Serialize};

use crate::tree::acl::{AclEntry, SharedAcl};

const CHUNK_LISTS: usize = 64;
const CONTENT_SHARDS: usize = 1024;

/// The id of a stored list.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub(crate) struct AclId(pub(crate) u32);

#[derive(Clone, Debug)]
pub(crate) struct AclTable {
    rows: Vec<Arc<[Option<InternedAcl>; CHUNK_LISTS]>>,
    /// Chunks of `rows` with free rows. The lowest free id is used first, so that ids depend only on the
    /// history of commands.
    chunks_with_space: BTreeSet<u32>,
    by_content: Vec<Arc<BTreeMap<SharedAcl, AclId>>>,
    // Selects the map of `by_content`. The seed is random, but has no visible effect, because the maps
    // are never iterated.
    hasher: ahash::RandomState,
    /// An estimate of the memory of all lists.
    bytes: u64,
}

/// A list with the number of nodes that use it. Snapshots contain the fields by position.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub(crate) struct InternedAcl {
    pub(crate) uses: u64,
    pub(crate) acl: SharedAcl,
}

/// The memory of one entry of a stored list. Each of its texts has an allocation of its own.
pub(crate) fn entry_bytes(scheme: &str, id: &str) -> usize {
    2 * size_of::<AclEntry>() + scheme.len() + id.len()
}

fn list_bytes(list: &[AclEntry]) -> u64 {
    list.iter()
        .map(|entry| entry_bytes(&entry.scheme, &entry.id))
        .sum::<usize>() as u64
}

impl AclTable {
    /// The list with all permissions for everyone. Nearly every node uses it, so its uses are not
    /// counted.
    pub(crate) const OPEN: AclId = AclId(0);

    pub(crate) fn new() -> AclTable {
        let mut table = AclTable {
            rows: Vec::new(),
            chunks_with_space: BTreeSet::new(),
            by_content: vec![Arc::default(); CONTENT_SHARDS],
            hasher: ahash::RandomState::new(),
            bytes: 0,
        };
        table.place(
            Self::OPEN,
            InternedAcl {
                acl: Arc::from([AclEntry::open()]),
                uses: 1,
            },
        );
        table
    }

    pub(crate) fn bytes(&self) -> u64 {
        self.bytes
    }

    fn interned(&self, id: AclId) -> Option<&InternedAcl> {
        let at = id.0 as usize;
        self.rows.get(at / CHUNK_LISTS)?.get(at % CHUNK_LISTS)?.as_ref()
    }

    fn row(&mut self, id: AclId) -> Option<&mut Option<InternedAcl>> {
        let at = id.0 as usize;
        Arc::make_mut(self.rows.get_mut(at / CHUNK_LISTS)?).get_mut(at % CHUNK_LISTS)
    }

    pub(crate) fn get(&self, id: AclId) -> &[AclEntry] {
        self.interned(id).map_or(&[], |interned| &interned.acl)
    }

    /// Returns the list, or `None` for [`AclTable::OPEN`], which needs no check.
    pub(crate) fn shared(&self, id: AclId) -> Option<SharedAcl> {
        if id == Self::OPEN {
            return None;
        }
        self.interned(id).map(|interned| interned.acl.clone())
    }

    /// Returns the id of this list and adds one use.
    pub(crate) fn acquire(&mut self, list: Vec<AclEntry>) -> AclId {
        let shard = self.shard(&list);
        if let Some(id) = self.by_content[shard].get(&*list).copied() {
            self.retain(id);
            return id;
        }
        let id = self.lowest_free();
        let acl = list.into();
        self.place(id, InternedAcl { acl, uses: 1 });
        id
    }

    fn retain(&mut self, id: AclId) {
        if id != Self::OPEN
            && let Some(Some(interned)) = self.row(id)
        {
            interned.uses += 1;
        }
    }

    /// Removes one use. A list without uses is deleted.
    pub(crate) fn release(&mut self, id: AclId) {
        if id == Self::OPEN {
            return;
        }
        let Some(row) = self.row(id) else { return };
        let forgotten = match row {
            Some(interned) if interned.uses > 1 => {
                interned.uses -= 1;
                return;
            }
            _ => row.take(),
        };
        if let Some(InternedAcl { acl, .. }) = forgotten {
            self.bytes -= list_bytes(&acl);
            let shard = self.shard(&acl);
            Arc::make_mut(&mut self.by_content[shard]).remove(&acl);
            self.chunks_with_space.insert(id.0 / CHUNK_LISTS as u32);
        }
    }

    fn shard(&self, list: &[AclEntry]) -> usize {
        self.hasher.hash_one(list) as usize % CONTENT_SHARDS
    }

    fn lowest_free(&self) -> AclId {
        let chunk = self
            .chunks_with_space
            .first()
            .map_or(self.rows.len(), |chunk| *chunk as usize);
        let row = self
            .rows
            .get(chunk)
            .and_then(|rows| rows.iter().position(Option::is_none));
        AclId((chunk * CHUNK_LISTS + row.unwrap_or(0)) as u32)
    }

    /// Stores a new list in a free row. The row is in an existing chunk or in the one after the last.
    fn place(&mut self, id: AclId, interned: InternedAcl) {
        let at = id.0 as usize;
        let chunk = at / CHUNK_LISTS;
        if self.rows.len() == chunk {
            self.rows.push(Arc::new([const { None }; CHUNK_LISTS]));
            self.chunks_with_space.insert(chunk as u32);
        }
        self.bytes += list_bytes(&interned.acl);
        let shard = self.shard(&interned.acl);
        Arc::make_mut(&mut self.by_content[shard]).insert(interned.acl.clone(), id);
        let rows = Arc::make_mut(&mut self.rows[chunk]);
        rows[at % CHUNK_LISTS] = Some(interned);
        if rows.iter().all(Option::is_some) {
            self.chunks_with_space.remove(&(chunk as u32));
        }
    }

    /// All lists, sorted by id.
    pub(crate) fn iter(&self) -> impl Iterator<Item = (AclId, &InternedAcl)> {
        let rows = self.rows.iter().flat_map(|rows| rows.iter()).enumerate();
        rows.filter_map(|(at, row)| row.as_ref().map(|interned| (AclId(at as u32), interned)))
    }

    /// Rebuilds a table from the rows of [`AclTable::iter`]. Returns the first invalid id as an error.
    /// Valid rows start with the open list, have ascending ids, and contain no list twice. `most` is the
    /// highest valid id; it limits the memory that gaps between ids can take.
    pub(crate) fn restore(lists: Vec<(AclId, InternedAcl)>, max_id: u32) -> Result<AclTable, AclId> {
        let mut table = AclTable::new();
        let mut previous = None;
        for (id, interned) in lists {
            if id.0 > max_id || previous.is_some_and(|previous| id <= previous) {
                return Err(id);
            }
            if previous.is_none() && (id != Self::OPEN || *interned.acl != [AclEntry::open()] || interned.uses != 1) {
                return Err(id);
            }
            previous = Some(id);
            if id == Self::OPEN {
                continue;
            }
            if interned.acl.is_empty() || table.by_content[table.shard(&interned.acl)].contains_key(&interned.acl) {
                return Err(id);
            }
            while table.rows.len() < id.0 as usize / CHUNK_LISTS {
                table.chunks_with_space.insert(table.rows.len() as u32);
                table.rows.push(Arc::new([const { None }; CHUNK_LISTS]));
            }
            table.place(id, interned);
        }
        match previous {
            Some(_) => Ok(table),
            None => Err(Self::OPEN),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn list(at: usize) -> Vec<AclEntry> {
        vec![AclEntry {
            permissions: 1,
            scheme: "digest".into(),
            id: format!("user-{at}:x").into(),
        }]
    }

    #[test]
    fn a_list_is_stored_once_and_deleted_after_its_last_use() {
        let mut table = AclTable::new();
        let first = table.acquire(list(1));
        assert_eq!(table.acquire(list(1)), first);
        table.release(first);
        assert_eq!(table.get(first), &list(1)[..]);
        table.release(first);
        assert_eq!(table.iter().count(), 1);
        assert_eq!(table.acquire(vec![AclEntry::open()]), AclTable::OPEN);
    }

    #[test]
    fn the_lowest_free_id_is_used_first() {
        let mut table = AclTable::new();
        let numbers: Vec<_> = (0..200).map(|at| table.acquire(list(at)).0).collect();
        assert_eq!(numbers, (1..=200).collect::<Vec<_>>());
        for id in [150, 70, 3] {
            table.release(AclId(id));
        }
        let again: Vec<_> = (500..504).map(|at| table.acquire(list(at)).0).collect();
        assert_eq!(again, [3, 70, 150, 201]);
    }

    #[test]
    fn a_restored_table_assigns_the_same_ids() {
        let mut table = AclTable::new();
        for at in 0..200 {
            table.acquire(list(at));
        }
        for id in 60..199 {
            table.release(AclId(id));
        }
        let rows = |table: &AclTable| table.iter().map(|(id, interned)| (id, interned.clone())).collect();
        let mut restored = AclTable::restore(rows(&table), 200).expect("restore");
        for at in 1000..1300 {
            assert_eq!(restored.acquire(list(at)), table.acquire(list(at)));
        }
    }

    #[test]
    fn a_table_with_invalid_rows_is_not_restored() {
        let open = (
            AclTable::OPEN,
            InternedAcl {
                acl: Arc::from([AclEntry::open()]),
                uses: 1,
            },
        );
        let row = |id, at| {
            let acl = list(at).into();
            (AclId(id), InternedAcl { acl, uses: 1 })
        };
        for rows in [
            vec![],
            vec![row(0, 1)],
            vec![row(1, 1)],
            vec![open.clone(), row(2, 1), row(1, 2)],
            vec![open.clone(), row(1, 1), row(2, 1)],
            vec![open.clone(), open.clone()],
            vec![open.clone(), row(u32::MAX, 1)],
        ] {
            assert!(AclTable::restore(rows, 10).is_err());
        }
    }
}
