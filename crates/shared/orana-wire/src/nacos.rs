//! The protocol of Nacos 2.x over gRPC: the payload of every message, the JSON of the connection,
//! naming and configuration services, and the conversion between service URLs and Nacos instances.
//!
//! Every decoded field has a default, because clients and servers omit different fields. A value of an
//! unexpected type counts as absent.

#[cfg(feature = "archive")]
pub mod archive;
mod client_request;
pub mod config;
mod form;
mod fuzzy_watch;
mod instance;
mod login;
pub mod long_poll;
mod name;
pub mod naming;
mod payload;
mod push;
mod response;
pub mod server_response;
mod service_info;
pub mod setup;

pub use client_request::{
    ClientMessage, ClientRequest, ClientRequestError, ConfigPublication, ConnectionSetup, RequestClass, RequestWork,
};
pub use config::content_md5;
pub use form::{FormError, FormFields};
pub use fuzzy_watch::{FuzzyNotice, FuzzyPattern, FuzzyTarget, FuzzyWatchRequest, MAX_FUZZY_MATCHES};
pub use instance::{Instance, InstanceUrlError, ORIGINAL_URL_KEY};
pub use login::{LoginToken, server_version};
pub use name::{ServiceName, config_name};
pub use payload::{Any, Metadata, Payload};
pub use push::{PushRequest, ServerPush, acknowledge};
pub use response::{NacosRequest, NacosResponse, ResponseError, ResultStatus, decode_response, encode_request};
pub use service_info::{ListedInstance, ServiceInfoMessage};

/// Maximum size of a message, the limit of Nacos' own clients and servers.
pub const MAX_MESSAGE_BYTES: usize = 10 * 1024 * 1024;

/// Maximum number of decoded instances of a service. A message of [`MAX_MESSAGE_BYTES`] holds about
/// 20,000 real ones.
pub const MAX_INSTANCES: usize = 50_000;

/// Maximum number of decoded names in a page of services, and of keys in a response of the
/// configuration service.
pub const MAX_NAMES: usize = 50_000;
