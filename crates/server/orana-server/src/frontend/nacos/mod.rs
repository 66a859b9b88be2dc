//! Serves Nacos clients over HTTP and gRPC.
//!
//! ```text
//!  http, grpc ─▶ naming ─▶ instances of all clients
//!            ╰─▶ config ─▶ nodes of the tree
//! ```

pub(crate) mod config;
pub(crate) mod grpc;
mod http;
pub(crate) mod naming;

use axum::Router;

pub(crate) use http::{UdpPushes, is_public, server_down};

use crate::http::HttpState;

/// The paths below `/nacos`, on the port for Nacos clients and on the port of the HTTP API.
pub(crate) fn routes() -> Router<HttpState> {
    http::routes().merge(config::routes())
}
