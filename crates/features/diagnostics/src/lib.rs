//! Shows operators what is registered, what has happened, and what needs their attention.
//!
//! ```text
//!  inventory/   namespaces, services, applications, addresses, their health, and the open problems
//!  clients/     the processes that are connected, and what they ask for
//!  events/      the timeline, and how each change reached the clients
//!  webhooks/    notifications about problems and changes
//! ```
//!
//! It reports on the other features, so it depends on them, and none of them depends on it.

#![cfg_attr(not(test), deny(clippy::unwrap_used, clippy::expect_used))]

mod clients;
mod diagnostics;
mod events;
mod inventory;
mod last_changes;
mod members;
mod metric_history;
mod routes;
mod sample_ring;
mod self_check;
mod server_problems;
mod service_metrics;
mod topic_stream;
mod tree;
mod webhooks;

pub use diagnostics::{ClientPort, Diagnostics, DiagnosticsSettings, Features, ProtocolLoad};
pub use inventory::{ServiceGauges, ServiceMetrics};
pub use last_changes::ChangeFilter;
pub use metric_history::{ProtocolReport, ProtocolTraffic};
pub use topic_stream::is_operator_topic;
