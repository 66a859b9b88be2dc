//! What is registered, what has happened, and what needs attention.

pub(crate) mod addresses;
pub(crate) mod applications;
pub(crate) mod clients;
mod events;
pub(crate) mod instances;
pub(crate) mod namespaces;
pub(crate) mod overview;
pub(crate) mod search;
pub(crate) mod services;
pub(crate) mod timeline;
pub(crate) mod tree;
pub(crate) mod webhooks;
