//! Service instances: what is registered, and what clients get to see.
//!
//! `classify.rs` reads an entry once, when it is written. Drains, settings, pods, suspicions and sites each keep
//! their own facts, `status.rs` turns the facts into a status, and `events.rs` tells ZooKeeper clients what has changed.

pub(crate) mod classify;
pub(crate) mod client_instance;
pub mod drain;
mod events;
pub mod gate;
pub(crate) mod instance;
pub(crate) mod instance_change;
pub(crate) mod instance_record;
pub mod pod;
pub mod process;
pub mod registration;
pub mod setting;
pub mod site;
pub mod status;
mod status_inputs;
pub(crate) mod suspect;
