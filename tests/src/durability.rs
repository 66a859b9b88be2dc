//! Tests that acknowledged writes survive `kill -9`. Several sessions write concurrently, the server is
//! killed and restarted, and then every field that a client can read is compared with a model.
//!
//! ```text
//! worker: operation ─▶ server ─▶ reply ─▶ the same operation on the model ─▶ compare
//! kill -9: the worker keeps its unacknowledged operations in order
//! check:  tree = model + the first n of these operations, for some n ─▶ the model continues from there
//! ```
//!
//! Each worker writes below a directory of its own, so its model is exact. A queue and a counter are
//! shared by all workers. They are checked with invariants that hold for every order ([`shared_nodes`]).
//! Transaction ids are compared across all nodes ([`zxid_history`]).

pub mod check;
pub mod crash_test;
pub mod model;
pub mod operation;
pub mod shared_nodes;
pub mod worker;
pub mod zxid_history;

pub use crash_test::{CrashReport, CrashTest};
