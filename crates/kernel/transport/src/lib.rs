//! What all client ports share. It knows no registry protocol and no feature.
//!
//! ```text
//!  socket ─▶ admission/ ─▶ scheduler/ ─┬─▶ protocol adapter
//!                                      └─▶ http/ ─▶ routing/ ─▶ handler of an adapter or a feature
//! ```

// All input of this crate comes from the network, so it must not panic.
#![cfg_attr(not(test), deny(clippy::unwrap_used, clippy::expect_used))]

pub mod admission;
mod error;
pub mod gzip;
pub mod http;
pub mod member_addresses;
pub mod peer_transport;
pub mod routing;
pub mod scheduler;
pub mod traffic;
pub mod units;

pub use error::{ApiError, ApiResult, PROBLEM_TYPE, parse_namespace, shorten};
