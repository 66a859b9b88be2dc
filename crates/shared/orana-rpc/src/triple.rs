//! The protocol `tri://`, compatible with gRPC: [`TripleConnector`] is the client. The server shares port,
//! services and limits with `dubbo://`, see [`RpcServer`](crate::dubbo::RpcServer).
//!
//! ```text
//!   client   invoker {channel, outgoing_messages} ─▶ HTTP/2 ─▶ response_reader {incoming_messages}
//!   server   detection ─▶ server_connection ─▶ request_handler {request, incoming_messages}
//!            ─▶ request_task (shared with `dubbo://`) ─▶ response {outgoing_messages}
//!            detection ─▶ http1_connection ─▶ plain_http (JSON, also over HTTP/2) ─▶ request_task
//!   direct   direct_connection ─▶ direct_call ─▶ the program, without a service or a task
//! ```
//!
//! # Methods
//!
//! A [`MethodDefinition`](crate::MethodDefinition) says how the messages of a method look. Protobuf methods
//! send the messages of their `.proto` file, as gRPC does, and answer errors with a status. All other methods
//! have Java types, whose values travel in wrapper messages, and answer errors with an exception object.
//!
//! # Streams
//!
//! A method with streams is one call for filters, load balancers and metrics. The request messages are a part
//! of the arguments ([`EncodedArguments::stream`](orana_core::EncodedArguments::stream)), the response
//! messages a part of the reply ([`RpcReply::stream`](orana_core::RpcReply::stream));
//! [`messages`](crate::messages) has functions for typed messages.
//!
//! - A side that does not read stops the other one: HTTP/2 has a window for each stream, and a message
//!   is only taken from its source when there is room for it.
//! - The caller cancels a call by dropping the future or the response messages, the service by returning
//!   an error. The other side then drops its streams.
//! - A call whose first request message was taken is not repeated at another provider.

mod arguments;
mod batched_socket;
mod builtin;
mod channel;
mod client;
mod compression;
mod detection;
mod direct_call;
mod direct_connection;
mod http1_connection;
mod http2_connection;
mod incoming_messages;
mod invoker;
mod message_format;
mod outgoing_messages;
mod own_wakeups;
mod plain_http;
#[cfg(feature = "protobuf-json")]
mod protobuf_json;
mod request;
mod request_handler;
mod response;
mod response_reader;
mod send_budget;
mod served_messages;
mod server_connection;
mod write_timeout;

pub(crate) use builtin::BuiltinServices;
pub use client::TripleConnector;
pub(crate) use detection::{ConnectionProtocol, detect_protocol};
pub use direct_call::DirectCall;
pub use direct_connection::{DirectLimits, in_own_task, serve_direct};
pub(crate) use http1_connection::serve_http1;
pub(crate) use server_connection::{HttpConnectionControl, serve_connection};
