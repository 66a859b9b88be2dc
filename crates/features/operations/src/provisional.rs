//! What a member without quorum keeps in its memory, in the words of the API.

use orana_api::status::ProvisionalChanges;
use orana_member::{MemberHandle, wall_time};

use crate::Operations;

/// `None` while the member serves the replicated state.
pub fn describe_provisional(member: &MemberHandle) -> Option<ProvisionalChanges> {
    let status = member.provisional_status()?;
    Some(ProvisionalChanges {
        duration_ms: (wall_time() - status.since).as_millis() as u64,
        registrations: status.registrations,
        deregistrations: status.deregistrations,
        others_may_lead: status.others_may_lead,
        merging: status.is_merging,
    })
}

impl Operations {
    /// Grows with each provisional change, which leaves [`Operations::revision`] as it is. `None` while the member
    /// serves the replicated state.
    pub fn provisional_generation(&self) -> Option<u64> {
        self.member.is_provisional().then(|| self.catalog.generation())
    }
}
