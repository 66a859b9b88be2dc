//! Tests of the state machine through its public API.

mod audited_changes;
mod derived_events;
mod golden;
mod imported_stats;
mod locks;
mod model;
mod shared_names;
mod site_copies;
