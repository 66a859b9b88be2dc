//! The delays between attempts: they double up to a limit, and jitter spreads them.
//!
//! Nothing here sleeps or draws a random number, so code that decides can use it as well as a loop that acts.

use std::ops::Range;
use std::time::Duration;

/// Delays that double after each failure, up to a limit.
///
/// A loop counts with [`Backoff::next_delay`] and [`Backoff::reset`]. Code that counts failures itself asks
/// [`Backoff::delay`].
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Backoff {
    first: Duration,
    max: Duration,
    retries: u32,
}

impl Backoff {
    /// Delays from `first` up to `max`.
    pub const fn new(first: Duration, max: Duration) -> Backoff {
        Backoff { first, max, retries: 0 }
    }

    /// The delay that follows `retries` earlier delays.
    pub fn delay(&self, retries: u32) -> Duration {
        self.first.saturating_mul(2_u32.saturating_pow(retries)).min(self.max)
    }

    /// The delay after one more failure.
    pub fn next_delay(&mut self) -> Duration {
        let delay = self.delay(self.retries);
        self.retries = self.retries.saturating_add(1);
        delay
    }

    /// Starts with the first delay again, after a success.
    pub fn reset(&mut self) {
        self.retries = 0;
    }
}

/// Multiplies `delay` by one of `factors`, so that clients do not all return at the same moment. `chance`, a
/// random number in `0.0..1.0`, selects the factor.
pub fn jitter(delay: Duration, factors: Range<f64>, chance: f64) -> Duration {
    let factor = factors.start + (factors.end - factors.start) * chance.clamp(0.0, 1.0);
    Duration::try_from_secs_f64(delay.as_secs_f64() * factor).unwrap_or(delay)
}

#[cfg(test)]
mod tests {
    use super::*;

    const BACKOFF: Backoff = Backoff::new(Duration::from_millis(100), Duration::from_secs(2));

    #[test]
    fn delays_double_up_to_the_limit_and_start_again_after_a_success() {
        let mut backoff = BACKOFF;
        let delays: Vec<_> = (0..7).map(|_| backoff.next_delay().as_millis()).collect();
        assert_eq!(delays, [100, 200, 400, 800, 1600, 2000, 2000]);
        backoff.reset();
        assert_eq!(backoff.next_delay(), Duration::from_millis(100));
    }

    #[test]
    fn no_number_of_failures_exceeds_the_limit() {
        assert_eq!(BACKOFF.delay(u32::MAX), Duration::from_secs(2));
        let short = Backoff::new(Duration::from_secs(1), Duration::from_millis(10));
        assert_eq!(short.delay(0), Duration::from_millis(10));
    }

    #[test]
    fn the_chance_selects_a_factor_of_the_range() {
        for (chance, seconds) in [(0.0, 3), (0.5, 4), (1.0, 5), (7.0, 5), (f64::NAN, 4)] {
            let delay = jitter(Duration::from_secs(4), 0.75..1.25, chance);
            assert_eq!(delay, Duration::from_secs(seconds), "{chance}");
        }
        assert_eq!(jitter(Duration::MAX, 1.0..1.5, 1.0), Duration::MAX);
    }
}
