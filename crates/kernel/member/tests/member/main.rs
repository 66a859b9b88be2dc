//! Tests of members through the public API, with real disks, sockets and clocks.

mod cluster;
mod peer;
mod single;
mod startup;

use std::time::Duration;

/// The limit for anything that a test waits for. Only a fault reaches it, even on a busy host.
const WAIT_LIMIT: Duration = Duration::from_secs(60);
