//! The ZooKeeper protocol adapter. It serves unmodified ZooKeeper clients.
//!
//! ```text
//!  listener ─▶ connection task ─▶ request ─┬▶ command ─▶ member ─▶ outcome ─┐
//!                                          └▶ read ────▶ state ─────────────┼▶ response queue ─▶ socket
//!                                            watches ─▶ event ──────────────┘
//! ```
//!
//! Order on one connection: replies are sent in the order of their requests. A read that follows a
//! pending write runs directly after this write was applied and before the next write. A watch event is
//! queued before any reply that reflects its cause. The response queue (`response_queue.rs`) guarantees
//! this order. The connection task and the thread that applies commands share it. The socket writer
//! (`socket_writer.rs`) has one user at a time: the connection task, or a fan-out thread that writes the
//! same event to many clients.

// All input of this crate comes from the network, so it must not panic.
#![cfg_attr(not(test), deny(clippy::unwrap_used, clippy::expect_used, clippy::indexing_slicing))]

mod access;
mod acls;
mod adapter;
mod auth;
mod client_connection;
mod command;
mod connection_task;
mod dump;
mod ensemble;
mod error;
mod four_letter;
mod listener;
mod login_progress;
mod missing_directory;
mod output_budget;
mod read;
mod reconfig;
mod request;
mod request_permissions;
mod response_cache;
mod response_queue;
mod session;
mod settings;
mod socket_writer;
mod stats;
mod subscribers;
mod watch;

pub use adapter::ZooKeeperAdapter;
pub use listener::serve;
pub use output_budget::OutputBudget;
pub use settings::{FOUR_LETTER_WORDS, FourLetterWords, ZooKeeperSettings};
pub use stats::{LatencyStats, ZooKeeperCounters};
