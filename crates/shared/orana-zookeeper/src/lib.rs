//! The ZooKeeper client of the SDK and of the command line, on the codec of `orana-wire`.
//!
//! A [`ZooKeeperClient`] is one connection. It sends requests without waiting for earlier replies, pings, and
//! passes events to watches. It never reconnects: its requests and watches end with the connection, and
//! [`ZooKeeperClient::closed`] tells why. The owner chooses the next server, continues the session there with a
//! [`ResumableSession`], and sets its watches again.
//!
//! The files in the order of a connection: `handshake.rs` opens it, `client.rs` has the requests,
//! `connection_state.rs` matches them with replies, `watches.rs` matches events with watches, and
//! `connection_task.rs` reads and writes the socket.
#![deny(clippy::unwrap_used, clippy::expect_used, clippy::indexing_slicing)]
#![cfg_attr(test, allow(clippy::unwrap_used, clippy::expect_used, clippy::indexing_slicing))]

mod client;
mod connection_state;
mod connection_task;
mod error;
mod handshake;
#[cfg(test)]
mod tests;
mod watches;

pub use client::{NodeAccess, NodeOptions, ZooKeeperClient};
pub use connection_state::RawReply;
pub use error::{ConnectionError, ReplyError};
pub use handshake::{ConnectionOptions, ResumableSession, SESSION_RETRY_DELAYS};
pub use watches::{EventWatch, OneShotWatch, WatchEvent};
