//! What a member without quorum keeps in its memory, in the words of the API.

use crate::Operations;

impl Operations {
    /// Grows with each provisional change, which leaves [`Operations::revision`] as it is. `None` while the member
    /// serves the replicated state.
    pub fn provisional_generation(&self) -> Option<u64> {
        self.member.is_provisional().then(|| self.catalog.generation())
    }
}
