//! Leases, the members that they are attached to, and their heartbeat status.

pub mod heartbeat_status;
pub mod lease;
pub(crate) mod lease_table;
pub(crate) mod members;
