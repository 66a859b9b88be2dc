//! The common vocabulary of Orana: service URLs and keys, governance rules, calls and their results.
//!
//! The types are plain immutable values without I/O, clocks or protocols. The only text forms defined here
//! are those that all protocols use unchanged: service URLs, service keys and ZooKeeper node names. The `audit`
//! feature adds the audit events that the server shares with its API clients.

mod address;
mod attachments;
#[cfg(feature = "audit")]
pub mod audit;
mod backoff;
mod callback;
mod client_throttle;
mod error;
mod escape;
mod grpc_status;
mod invocation;
mod invoker;
mod key;
mod log_throttle;
mod message_stream;
mod namespace;
mod nearest_name;
pub mod percent;
pub mod registry;
mod reply;
mod revision;
pub mod rule;
mod secret;
mod secret_name;
pub mod spring_metadata;
mod timestamp;
mod url;

pub use address::{Address, InvalidAddress, join_host_port, split_host_port};
pub use attachments::Attachments;
pub use backoff::{Backoff, jitter};
pub use callback::{CallbackArgument, CallbackListener, WeakCallbackListener};
pub use client_throttle::{ClientThrottle, client_network};
pub use error::{Exception, RpcError, RpcErrorCode};
pub use escape::{escape_control, escape_control_in_json};
pub use grpc_status::GrpcStatus;
pub use invocation::{ArgumentTexts, CallOptions, EncodedArguments, Invocation, MethodKind, ServiceMethod};
pub use invoker::{BoxFuture, ConnectionState, Connector, Filter, Invoker, ReplyFuture, build_filter_chain};
pub use key::ServiceKey;
pub use log_throttle::LogThrottle;
pub use message_stream::{MessageStream, StreamAttachments, ValueEncoding};
pub use namespace::{InvalidNamespaceId, NamespaceId, PUBLIC_NAMESPACE};
pub use nearest_name::nearest_name;
pub use registry::{Category, ProviderId, ServiceSelector};
pub use reply::{ReplyLayout, RpcReply};
pub use revision::Revision;
pub use secret::Secret;
pub use secret_name::{is_secret_name, mentions_secret};
pub use timestamp::Timestamp;
pub use url::{ParameterError, ServiceUrl, UrlBuilder, UrlError, UrlParts, UrlPool, mask_credentials};
