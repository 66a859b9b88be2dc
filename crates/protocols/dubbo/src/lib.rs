//! The protocol adapter for Dubbo's "simple" registry: the service `RegistryService`, called over `dubbo://`. It
//! calls subscribers back over their own connections. Applications of Dubbo 2.6 and 2.7 use it as
//! `dubbo://HOST:9090`.
//!
//! ```text
//!  register  ─▶ service ─▶ client session ─▶ registrar ─▶ member
//!  subscribe ─▶ service ─▶ client session ─▶ publisher ─▶ subscription ─▶ notifier ─▶ subscriber
//!  change of the tree ─────────────────────▶ publisher ──┘
//! ```
//!
//! Registrations have the same place in the tree as those of Dubbo's ZooKeeper registry (`layout.rs`), so
//! clients of both protocols see each other. `orana-rpc` handles frames, size limits and callbacks. This
//! protocol has no passwords; a client certificate can be a user (`access.rs`).

// All input of this crate comes from the network, so it must not panic.
#![cfg_attr(not(test), deny(clippy::unwrap_used, clippy::expect_used, clippy::indexing_slicing))]

mod access;
mod adapter;
mod client_session;
mod directory;
mod exception;
mod layout;
mod listener;
mod notifier;
mod notify_list;
mod path_owners;
mod publisher;
mod query;
mod registrar;
mod service;
mod settings;
mod stats;
mod subscription;
#[cfg(test)]
mod tests;

pub use adapter::DubboAdapter;
pub use listener::{DubboListener, rpc_server};
pub use publisher::ListPublisher;
pub use settings::DubboSettings;
pub use stats::DubboCounters;
