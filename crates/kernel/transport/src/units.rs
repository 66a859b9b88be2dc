//! Durations and sizes with their units, as settings and query parameters spell them. A `parse…` function that rejects
//! the text returns a description of the accepted values.

use std::ops::RangeInclusive;
use std::time::Duration;

/// The units of a duration, in milliseconds.
pub const DURATION_UNITS: &[(&str, u64)] = &[
    ("ms", 1),
    ("s", 1_000),
    ("m", 60_000),
    ("h", 3_600_000),
    ("d", 86_400_000),
];

const SIZE_UNITS: &[(&str, u64)] = &[
    ("GiB", 1 << 30),
    ("MiB", 1 << 20),
    ("KiB", 1 << 10),
    ("B", 1),
    ("GB", 1_000_000_000),
    ("MB", 1_000_000),
    ("KB", 1_000),
    ("kB", 1_000),
];

/// Parses a duration within `limits`.
pub fn parse_duration(text: &str, limits: &RangeInclusive<Duration>) -> Result<Duration, String> {
    let millis = match text {
        "0" | "off" => Some(0),
        _ => parse_with_unit(text, DURATION_UNITS),
    };
    match millis.map(Duration::from_millis) {
        None => Err("a whole number with a unit, such as `500ms`, `2s`, `5m` or `1h`".to_owned()),
        Some(Duration::ZERO) if !limits.contains(&Duration::ZERO) => {
            Err("a duration greater than 0, such as `2s`".to_owned())
        }
        Some(duration) => check_limits(duration, limits, format_duration),
    }
}

/// Formats a duration so that [`parse_duration`] accepts it.
pub fn format_duration(duration: Duration) -> String {
    match duration.as_millis() {
        0 => "0".to_owned(),
        millis if millis > 3_600_000 && millis.is_multiple_of(3_600_000) => format!("{}h", millis / 3_600_000),
        millis if millis.is_multiple_of(1_000) => format!("{}s", millis / 1_000),
        millis => format!("{millis}ms"),
    }
}

/// Parses a size within `limits`.
pub fn parse_size(text: &str, limits: &RangeInclusive<usize>) -> Result<usize, String> {
    let with_unit = || parse_with_unit(text, SIZE_UNITS).and_then(|bytes| usize::try_from(bytes).ok());
    match text.parse().ok().or_else(with_unit) {
        Some(bytes) => check_limits(bytes, limits, |bytes| format!("{bytes} bytes")),
        None => {
            Err("a number of bytes with or without a unit, such as `1048575`, `512KiB`, `64MiB` or `1GiB`".to_owned())
        }
    }
}

/// Formats a size with the largest unit that leaves a whole number.
pub fn format_size(bytes: usize) -> String {
    match bytes.trailing_zeros() {
        _ if bytes == 0 => "0".to_owned(),
        30.. => format!("{}GiB", bytes >> 30),
        20.. => format!("{}MiB", bytes >> 20),
        10.. => format!("{}KiB", bytes >> 10),
        _ => bytes.to_string(),
    }
}

/// Parses a whole number with one of `units` and multiplies it out. Returns `None` on overflow, too.
pub fn parse_with_unit(text: &str, units: &[(&str, u64)]) -> Option<u64> {
    let digits = text.find(|c: char| !c.is_ascii_digit())?;
    let (number, unit) = text.split_at_checked(digits)?;
    let (_, factor) = units.iter().find(|(name, _)| *name == unit.trim_start())?;
    number.parse::<u64>().ok()?.checked_mul(*factor)
}

fn check_limits<T: PartialOrd + Copy>(
    value: T,
    limits: &RangeInclusive<T>,
    format: impl Fn(T) -> String,
) -> Result<T, String> {
    if value < *limits.start() {
        return Err(format!("at least {}", format(*limits.start())));
    }
    if value > *limits.end() {
        return Err(format!("at most {}", format(*limits.end())));
    }
    Ok(value)
}
