//! RPC between programs: services ([`Service`]), encoding of arguments and results, and client and server of
//! the protocols `dubbo://` ([`dubbo`]) and `tri://` ([`triple`]), which share their ports.
//!
//! ```text
//!   caller ─▶ Invoker (dubbo::DubboConnector) ─▶ socket
//!          ─▶ dubbo::RpcServer ─▶ filters ─▶ LocalInvoker ─▶ Service
//! ```
//!
//! This crate calls one provider at a given address. It does not use registries or select providers.
#![deny(clippy::unwrap_used, clippy::expect_used, clippy::indexing_slicing)]
#![cfg_attr(test, allow(clippy::unwrap_used, clippy::expect_used, clippy::indexing_slicing))]

mod argument_text;
mod arguments;
mod connection_slot;
mod context;
pub mod dubbo;
mod encode_buffer;
mod exception;
mod exporter;
mod generic;
mod generic_values;
mod json;
mod local;
pub mod messages;
mod method_cache;
mod overload;
mod protocol_connector;
mod provider_tls;
mod reply;
mod request_task;
mod reserved_attachments;
mod service;
pub mod supervision;
pub mod triple;

pub use arguments::{
    ArgumentDecoder, ArgumentEncoder, ArgumentError, decode_arguments, encode_arguments, encode_values,
};
pub use context::Context;
pub use exporter::{ExportGuard, Exporter};
pub use generic::{ECHO, generic_invocation};
pub use json::{JsonTooLong, to_pretty_text as pretty_json_text, to_text as json_text, to_value as json_value};
pub use local::LocalInvoker;
pub use protocol_connector::ProtocolConnector;
pub use provider_tls::{ProviderTls, SSL_ENABLED};
pub use reply::{decode_reply, encode_reply, reply_attachments};
pub use service::{CallPlacement, MethodDefinition, Service, ServiceDefinition};
