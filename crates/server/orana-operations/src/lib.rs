//! The API for operators below `/v1`. The console, the command line and scripts all use it.
//!
//! ```text
//!  HTTP request, page of the console ─▶ ApiRequest ─▶ routes.rs: role, fields ─▶ handler ─▶ JSON
//! ```
//!
//! Drains, texts, accounts and the audit log are in the replicated state. Each member has its own index,
//! journal, subscribers and statistics, and `members.rs` joins them.

#![cfg_attr(not(test), deny(clippy::unwrap_used, clippy::expect_used))]

mod accounts;
mod api;
mod audit;
mod drains;
mod error;
mod events;
mod expiry;
mod export;
mod governance;
mod http;
mod inventory;
mod journal;
mod masking;
mod members;
mod monitor;
mod openapi;
mod paging;
mod request;
mod routes;
mod self_check;
mod subscribers;

pub use api::{AdminApi, AdminConfig, ClientPort, FrontendReports};
pub use error::{ApiError, shorten};
pub use http::{session_cookie, set_session_cookie};
pub use monitor::serve_monitor;
pub use request::{ApiRequest, parse_form};
pub use subscribers::{ConfigListener, ListReads, ServiceSubscriber};

/// The answer of a handler.
pub type ApiResult = Result<serde_json::Value, ApiError>;
