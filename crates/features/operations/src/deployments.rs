//! Drains, the readiness gate, and the overrides of operators.

mod drains;
mod gates;
mod persistent_instances;
mod suspects;

pub(crate) use drains::{Deregistrations, DrainObservations, DrainRecord, drain_id, end_of_drain, proven_providers};
