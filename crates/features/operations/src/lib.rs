//! What operators ask and do: lists, drains, rules, configurations, the event log, the monitor and accounts. The
//! console, the command line and scripts all reach it through the router of `orana-server`.
//!
//! ```text
//!  (&Caller, request of orana-api) ─▶ Diagnostics ─▶ decision over a View ─▶ command ─▶ response of orana-api
//! ```
//!
//! This crate knows no HTTP. The route has checked the role of the caller; an operation checks its scopes. Services and
//! configurations come from `orana-catalog`, to which this crate adds the effect of rules. Drains, drafts, accounts and
//! the audit log are in the replicated state. Each member has its own event log and statistics, and `members.rs` joins
//! them.

#![cfg_attr(not(test), deny(clippy::unwrap_used, clippy::expect_used))]

mod clients;
mod diagnostics;
mod events;
mod inventory;
mod last_changes;
mod members;
mod metric_history;
mod routes;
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
