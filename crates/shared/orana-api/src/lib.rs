//! The requests and responses of the server's HTTP API below `/v1`, one module for each topic. Server,
//! console, command line and SDK share them, so the compiler checks that they agree.
//!
//! Each request of an operator is one struct that implements [`Endpoint`]. Requests reject unknown fields,
//! because a misspelled `dry_run` must not cause a write. Responses accept them, because new versions add fields.
//! A [`Timestamp`] is a number in JSON: milliseconds since the Unix epoch. This crate knows nothing of the server's
//! state.

#![cfg_attr(not(test), deny(clippy::unwrap_used, clippy::expect_used))]

#[macro_use]
mod endpoint;
#[macro_use]
mod values;
#[macro_use]
mod list;

pub mod accounts;
pub mod applications;
pub mod change_subject;
pub mod changes;
#[cfg(feature = "client")]
pub mod client;
pub mod clients;
pub mod cluster;
pub mod configs;
mod content;
pub mod diagnosis;
pub mod drains;
pub mod events;
pub mod explain;
pub mod findings;
pub mod gates;
pub mod imports;
pub mod instance_details;
pub mod instances;
mod mask;
mod message;
mod message_code;
pub mod migration;
pub mod monitor;
pub mod namespaces;
pub mod overview;
pub mod probes;
mod problem;
pub mod problems;
pub mod processes;
pub mod rollouts;
pub mod rules;
pub mod service_id;
pub mod services;
pub mod site_drains;
pub mod site_offer;
pub mod site_policies;
pub mod sites;
pub mod sso;
pub mod status;
pub mod suspects;
pub mod test_calls;
pub mod timeline;
pub mod traffic;
pub mod transfers;
pub mod tree;
pub mod webhooks;

pub use content::ContentBytes;
pub use endpoint::{EncodeError, EncodedRequest, Endpoint, PathField, PathValues, RequestInput, encode_segment};
pub use list::{ExportFormat, ListOptions, ListRequest, MAX_PAGE_SIZE, Page};
pub use mask::{MASK, masked_lines};
pub use message::Message;
pub use message_code::MessageCode;
pub use orana_core::Timestamp;
pub use problem::{ContentError, CurrentContent, ExplainProblem, Problem, ProblemCode, ProblemHint};
pub use values::{InvalidTime, PointInTime, Protocol, Side, TextList, TimeSpan, Written, parse_term};
