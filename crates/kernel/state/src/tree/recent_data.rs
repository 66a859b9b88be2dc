//! Finds equal data among recent nodes, so that they share one copy. A Dubbo process writes its address into
//! each of its nodes. Snapshots refer to positions in this table, so its rules are part of their format.

use xxhash_rust::xxh3::xxh3_64;

use crate::tree::node::ArcBytes;

/// Limits the memory that the table keeps after its nodes have gone.
const MAX_DATA_BYTES: usize = 4096;

/// The latest data for each value of a hash of one byte.
#[derive(Default)]
pub(crate) struct RecentData(Vec<Option<ArcBytes>>);

/// A copy of the tree starts with an empty table, because most copies are only read.
impl Clone for RecentData {
    fn clone(&self) -> RecentData {
        RecentData::default()
    }
}

impl RecentData {
    /// Makes `data` share an equal recent copy and returns its position, or else remembers it.
    pub(crate) fn share(&mut self, data: &mut Option<ArcBytes>) -> Option<u8> {
        let data = data.as_mut().filter(|data| data.len() <= MAX_DATA_BYTES)?;
        let position = xxh3_64(data) as u8;
        self.0.resize(1 << u8::BITS, None);
        match &mut self.0[usize::from(position)] {
            Some(known) if **known == **data => {
                *data = known.clone();
                Some(position)
            }
            other => {
                *other = Some(data.clone());
                None
            }
        }
    }

    pub(crate) fn get(&self, position: u8) -> Option<ArcBytes> {
        self.0.get(usize::from(position))?.clone()
    }
}
