//! Worlds that stress Raft, the store and leases. Clients call `MemberHandle` directly, at rates and with lease periods
//! that no client protocol allows, so a few simulated seconds hold dozens of faults and membership changes.
//!
//! ```text
//! world.rs ─┬─▶ members    crash, pause, restart, join, leave and move
//!           └─▶ clients    write, read, watch, and hold leases and locks ─▶ history.rs ─▶ linearizability.rs
//! ```

mod clients;
mod history;
mod linearizability;
mod locks;
mod sessions;
mod watches;
mod world;

pub(crate) use world::run;

use crate::model::names::Topic;
use crate::timeline::note;

fn log(text: std::fmt::Arguments<'_>) {
    note(Topic::Cluster, text.to_string());
}
