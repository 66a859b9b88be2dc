//! A gRPC client of Nacos that behaves like nacos-client 3.0 for Java, and is cheap enough to run 18,000 times.
//!
//! [`rpc_client`] decides when to retry and when to reconnect. It uses one [`connection`] at a time, and a token from
//! [`login`]. Messages of the server pass through [`framing`] and [`decoder`], which shares the result of
//! [`list_scan`] among all clients. The clients of a [`context`] add to the same [`counters`].

mod connection;
mod context;
mod counters;
mod decoder;
mod framing;
mod list_scan;
mod login;
mod rpc_client;
mod standalone;

pub(super) use self::connection::{CallError, ConnectionId, ConnectionInfo};
pub(super) use self::context::{ClientContext, ClientIdentity, Credentials, Patience, REQUEST_TIMEOUT};
pub(super) use self::counters::Incident;
pub(super) use self::decoder::{ListMessage, ServerMessage};
pub(super) use self::list_scan::{InstanceSet, instance_digest};
pub(super) use self::rpc_client::{ClientListener, RpcClient};
pub(super) use self::standalone::StandaloneClient;
