//! The time of day, for timestamps.
//!
//! It reads the system clock once and then follows the monotonic clock, so a jump of the system clock changes no wait, no
//! lease and no timestamp. `health/clocks.rs` decides when to adopt a new system time.

use std::sync::atomic::{AtomicI64, Ordering};
use std::sync::{Arc, OnceLock};
use std::time::{Duration, Instant, SystemTime, UNIX_EPOCH};

use orana_core::Timestamp;

use super::simulation::simulator;

/// The clock of one process. Only a simulator needs more than one.
#[derive(Default)]
pub struct SteadyClock {
    /// The first reading of both clocks.
    anchor: OnceLock<(Instant, Duration)>,
    correction_ms: AtomicI64,
}

impl SteadyClock {
    fn now(&self) -> Timestamp {
        let (anchored_at, since_epoch) = *self.anchor.get_or_init(|| (Instant::now(), since_epoch()));
        let uncorrected = Timestamp::UNIX_EPOCH + (since_epoch + anchored_at.elapsed());
        Timestamp::from_millis(uncorrected.as_millis() + self.correction_ms.load(Ordering::Relaxed))
    }
}

fn with_clock<R>(read: impl FnOnce(&SteadyClock) -> R) -> R {
    static CLOCK: SteadyClock = SteadyClock {
        anchor: OnceLock::new(),
        correction_ms: AtomicI64::new(0),
    };
    let simulated: Option<Arc<SteadyClock>> = simulator().and_then(|simulator| simulator.clock());
    read(simulated.as_deref().unwrap_or(&CLOCK))
}

/// A time before the Unix epoch is reported as the epoch.
fn since_epoch() -> Duration {
    SystemTime::now().duration_since(UNIX_EPOCH).unwrap_or_default()
}

/// The time of day. It advances steadily, except when a member adopts a lasting change of the system clocks.
pub fn wall_time() -> Timestamp {
    with_clock(SteadyClock::now)
}

/// Reads the system clock, which can jump in either direction.
pub(crate) fn system_time() -> Timestamp {
    Timestamp::UNIX_EPOCH + since_epoch()
}

/// Moves [`wall_time`] forward, or back if `step_ms` is negative.
pub(crate) fn step_wall_time(step_ms: i64) {
    with_clock(|clock| clock.correction_ms.fetch_add(step_ms, Ordering::Relaxed));
}
