//! Services, applications and addresses. Lists come from an index, details from the state.

pub(crate) mod addresses;
pub(crate) mod applications;
mod index;
mod mapping;
pub(crate) mod overview;
mod registration;
pub(crate) mod services;
mod summary;

pub(crate) use index::ServiceIndex;
pub(crate) use registration::{RegisteredProcess, ServiceKind, name_of_directory, read_consumers, sibling};
pub(crate) use services::{find_service, visible_services};
pub(crate) use summary::ServiceSummary;
