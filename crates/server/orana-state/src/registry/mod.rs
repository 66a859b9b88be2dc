//! Service instances: what is registered, and what clients get to see.

pub(crate) mod classify;
pub mod drain;
pub(crate) mod instance;
pub(crate) mod instance_change;
pub(crate) mod instance_record;
pub mod registration;
pub mod setting;
pub mod site;
pub(crate) mod suspect;
