//! Tests of the state machine through its public API.

mod audited_changes;
mod golden;
mod model;
mod shared_names;
