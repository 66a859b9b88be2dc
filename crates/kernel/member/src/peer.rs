//! Connections between the members of a cluster: transport, handshake, and calls with responses. This module
//! knows neither the Raft engine nor the content of the calls.
//!
//! ```text
//!  PeerConnection ─▶ frame ─▶ PeerTransport ═══▶ server ─▶ PeerService::call
//!        ▲ response                                  │ in the order of arrival
//!        └───────────────────────────────────────────┘
//! ```

mod call_error;
mod connection;
mod frame;
mod handshake;
mod incarnations;
mod links;
mod pending_handshakes;
mod server;
mod transport;
mod warning_limiter;

pub use call_error::CallError;
pub use connection::{ConnectionEnd, PeerConnection, PeerError};
pub use handshake::{ClusterId, ConnectionPurpose, HandshakeRejection, MemberId, PROTOCOL_VERSION, PeerHello};
pub use links::{LinkState, PeerLinks};
pub use server::{CallResult, PeerService, serve};
pub use transport::{IncomingStream, PeerListener, PeerStream, PeerTransport, TcpTransport};
