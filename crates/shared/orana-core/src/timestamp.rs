//! Wall-clock time as a value. Nothing here reads a clock, so the replicated state machine can use it.
//!
//! Timestamps come from clients, from other members, and from clocks that can be set back, so all arithmetic
//! saturates instead of panicking. To measure elapsed time within one process, use [`std::time::Instant`].

use std::fmt;
use std::num::ParseIntError;
use std::ops::{Add, AddAssign, Sub, SubAssign};
use std::str::FromStr;
use std::time::Duration;

/// A wall-clock time, in milliseconds since the Unix epoch.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash)]
#[cfg_attr(feature = "serde", derive(serde::Serialize, serde::Deserialize), serde(transparent))]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
pub struct Timestamp(i64);

impl Timestamp {
    /// 1970-01-01 00:00:00 UTC, which is also the default value.
    pub const UNIX_EPOCH: Timestamp = Timestamp(0);
    /// Earlier than every other timestamp.
    pub const MIN: Timestamp = Timestamp(i64::MIN);
    /// Later than every other timestamp.
    pub const MAX: Timestamp = Timestamp(i64::MAX);

    /// Creates a timestamp from milliseconds since the Unix epoch.
    pub const fn from_millis(millis: i64) -> Timestamp {
        Timestamp(millis)
    }

    /// Creates a timestamp from seconds since the Unix epoch, saturating on overflow.
    pub const fn from_secs(seconds: i64) -> Timestamp {
        Timestamp(seconds.saturating_mul(1_000))
    }

    /// Returns the milliseconds since the Unix epoch.
    pub const fn as_millis(self) -> i64 {
        self.0
    }

    /// Returns the seconds since the Unix epoch, rounded down.
    pub const fn as_secs(self) -> i64 {
        self.0.div_euclid(1_000)
    }

    /// Returns the time elapsed since `earlier`, or `None` if `earlier` is later than `self`.
    pub fn checked_duration_since(self, earlier: Timestamp) -> Option<Duration> {
        (earlier <= self).then_some(self.abs_diff(earlier))
    }

    /// Returns the time between two timestamps, whichever comes first.
    pub const fn abs_diff(self, other: Timestamp) -> Duration {
        Duration::from_millis(self.0.abs_diff(other.0))
    }
}

fn whole_millis(duration: Duration) -> u64 {
    u64::try_from(duration.as_millis()).unwrap_or(u64::MAX)
}

/// Saturates at [`Timestamp::MAX`] and ignores fractions of a millisecond.
impl Add<Duration> for Timestamp {
    type Output = Timestamp;

    fn add(self, duration: Duration) -> Timestamp {
        Timestamp(self.0.saturating_add_unsigned(whole_millis(duration)))
    }
}

impl AddAssign<Duration> for Timestamp {
    fn add_assign(&mut self, duration: Duration) {
        *self = *self + duration;
    }
}

/// Saturates at [`Timestamp::MIN`] and ignores fractions of a millisecond.
impl Sub<Duration> for Timestamp {
    type Output = Timestamp;

    fn sub(self, duration: Duration) -> Timestamp {
        Timestamp(self.0.saturating_sub_unsigned(whole_millis(duration)))
    }
}

impl SubAssign<Duration> for Timestamp {
    fn sub_assign(&mut self, duration: Duration) {
        *self = *self - duration;
    }
}

/// The elapsed time. As with [`std::time::Instant`], it is zero if the right operand is later.
impl Sub<Timestamp> for Timestamp {
    type Output = Duration;

    fn sub(self, earlier: Timestamp) -> Duration {
        self.checked_duration_since(earlier).unwrap_or_default()
    }
}

/// Writes the milliseconds as a decimal number. Stored records, signed tokens and URLs depend on this format.
impl fmt::Display for Timestamp {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        fmt::Display::fmt(&self.0, formatter)
    }
}

/// Parses a decimal number of milliseconds.
impl FromStr for Timestamp {
    type Err = ParseIntError;

    fn from_str(text: &str) -> Result<Timestamp, ParseIntError> {
        text.parse().map(Timestamp)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const SECOND: Duration = Duration::from_secs(1);

    #[test]
    fn arithmetic_with_durations_saturates() {
        for (start, duration, sum, difference) in [
            (500, SECOND, 1_500, -500),
            (500, Duration::from_micros(1_999), 501, 499),
            (500, Duration::MAX, i64::MAX, i64::MIN),
            (i64::MAX, SECOND, i64::MAX, i64::MAX - 1_000),
            (i64::MIN, SECOND, i64::MIN + 1_000, i64::MIN),
        ] {
            assert_eq!(Timestamp(start) + duration, Timestamp(sum));
            assert_eq!(Timestamp(start) - duration, Timestamp(difference));
        }
    }

    #[test]
    fn no_time_has_elapsed_since_a_later_timestamp() {
        let earlier = Timestamp(500);
        let later = Timestamp(1_500);
        assert_eq!(later - earlier, SECOND);
        assert_eq!(earlier - later, Duration::ZERO);
        assert_eq!(earlier.checked_duration_since(later), None);
        assert_eq!(earlier.checked_duration_since(earlier), Some(Duration::ZERO));
        assert_eq!(earlier.abs_diff(later), SECOND);
        assert_eq!(Timestamp::MAX - Timestamp::MIN, Duration::from_millis(u64::MAX));
    }

    #[test]
    fn seconds_round_down_and_saturate() {
        assert_eq!(Timestamp(1_999).as_secs(), 1);
        assert_eq!(Timestamp(-1).as_secs(), -1);
        assert_eq!(Timestamp::from_secs(2), Timestamp(2_000));
        assert_eq!(Timestamp::from_secs(i64::MAX), Timestamp::MAX);
    }

    #[test]
    fn the_text_format_is_the_number_of_milliseconds() {
        assert_eq!(Timestamp(1_500).to_string(), "1500");
        assert_eq!("1500".parse::<Timestamp>(), Ok(Timestamp(1_500)));
        assert!("1.5s".parse::<Timestamp>().is_err());
    }
}
