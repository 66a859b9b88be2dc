//! The configuration service of Nacos clients. Clients reach it over HTTP and over gRPC.
//!
//! ```text
//!  HTTP, gRPC ─▶ ConfigService ─▶ place ─▶ nodes of the tree, or records of the system part
//!  change of a node or record ─▶ ConfigListeners ─▶ long polls, gRPC connections
//! ```
//!
//! ZooKeeper clients read and write the configurations of the namespace `public` as nodes; `place.rs` has the
//! mapping.

mod error;
mod history;
mod http;
mod http_request;
mod listeners;
mod place;
mod record;
mod releases;
mod search;
mod service;
mod stored_config;
#[cfg(test)]
mod tests;

pub(crate) use error::ConfigError;
pub(crate) use http::routes;
pub(crate) use listeners::ConfigSubscription;
pub(crate) use place::ConfigId;
pub(crate) use releases::{ConfigClient, ReleaseScope};
pub(crate) use service::{ConfigAuthor, ConfigChange, ConfigService, beta_write};
