//! Data that no client protocol can read as nodes: system records, the audit log and config history.

pub(crate) mod area;
pub mod audit;
pub mod config_attributes;
pub mod history;
pub(crate) mod record;
pub mod system;
