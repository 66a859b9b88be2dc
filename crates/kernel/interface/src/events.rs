//! The event log: when and why instances came, changed and went, how changes reached clients, and what happened to the
//! member itself. Each member keeps one log on its disk, and a search joins them. The audit log is separate, and replicated.

mod blocks;
mod order;
mod record;
mod retention;
mod search;
mod store;
mod writer;

use orana_state::InstanceEvent;

pub use order::join_entries;
pub use record::DeliveryRecord;
pub use search::MemberRecords;
pub use store::{EventLog, EventQuery, StoredEvent, numbered_files, service_id};
pub use writer::Standing;
pub(crate) use writer::write_events;

/// The events after which an instance is no longer in any list.
pub const REMOVALS: [InstanceEvent; 4] = [
    InstanceEvent::Removed,
    InstanceEvent::Closed,
    InstanceEvent::Expired,
    InstanceEvent::Hidden,
];
