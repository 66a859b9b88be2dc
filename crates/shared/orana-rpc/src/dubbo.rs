//! The protocol `dubbo://`: [`DubboConnector`] is the client, [`RpcServer`] the server.
//!
//! Each connection has one task. It reads all available data, dispatches the frames, and writes all queued
//! frames with one system call. Outgoing data is copied once, incoming data is not copied.
//!
//! ```text
//!   client   prepared_method ─▶ reconnect {provider_socket} ─▶ exchange
//!            ─▶ provider_connection {pending_requests, frame_writer, frame_reader} ─▶ response_decoder
//!   server   server ─▶ server_connection {frame_reader, connection_handle {frame_writer}} ─▶ request_decoder
//!            ─▶ request_task (shared with Triple) ─▶ exporter
//! ```
//!
//! The service can call back a callback argument on the same connection. It gets a [`Callback`] from the
//! context of the call; the caller passes a [`CallbackListener`](orana_core::CallbackListener).
//!
//! ```text
//!   server   callback ─▶ caller_connection ─▶ connection_handle {pending_requests, frame_writer}
//!   client   provider_connection ─▶ callback_queue
//! ```

mod callback;
mod callback_queue;
mod caller_connection;
mod client;
mod connection_handle;
mod connection_server;
mod dubbo_connection;
mod exchange;
mod frame_reader;
mod frame_writer;
mod idle_check;
mod pending_requests;
mod prepared_method;
mod provider_connection;
mod provider_socket;
mod reconnect;
mod request_decoder;
mod response_decoder;
mod response_encoder;
pub(crate) mod server;
mod server_connection;
mod task_waker;

pub use callback::Callback;
pub use caller_connection::CallerConnection;
pub(crate) use caller_connection::next_connection_id;
pub use client::{ClientOptions, DubboConnector};
pub use connection_server::ConnectionServer;
pub use dubbo_connection::DubboConnection;
pub(crate) use exchange::TimeBudget;
pub use response_decoder::ErrorResponse;
pub use server::{ReservedPort, RpcServer, ServerOptions, ShutdownReport};
