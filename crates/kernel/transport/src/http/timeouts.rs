//! The times that all HTTP routes agree on.

use std::time::Duration;

/// The longest time that a long poll waits for a change.
pub const MAX_POLL_WAIT: Duration = Duration::from_secs(120);
/// The time in which a client must send the body of its request.
pub const BODY_TIMEOUT: Duration = Duration::from_secs(30);
/// A connection that transfers nothing for this long is closed. The longest poll fits into it.
pub(crate) const IDLE_TIMEOUT: Duration = MAX_POLL_WAIT.saturating_add(BODY_TIMEOUT);
/// An event stream sends something at least this often, so that proxies keep it open.
pub const KEEPALIVE_INTERVAL: Duration = Duration::from_secs(15);
/// How often an operator's event stream looks for changes.
pub const STREAM_CHECK_INTERVAL: Duration = Duration::from_millis(250);
/// How long the client of an event stream is told to wait before it reconnects.
pub const RECONNECT_DELAY: Duration = Duration::from_secs(1);
