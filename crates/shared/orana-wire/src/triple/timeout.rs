//! The header `grpc-timeout`: up to eight digits and a unit.

use std::time::Duration;

/// Parses the header. `None` if it is invalid.
pub fn parse_timeout(text: &str) -> Option<Duration> {
    let (digits, unit) = text.split_at_checked(text.len().checked_sub(1)?)?;
    if digits.is_empty() || digits.len() > 8 || !digits.bytes().all(|digit| digit.is_ascii_digit()) {
        return None;
    }
    let number: u64 = digits.parse().ok()?;
    Some(match unit {
        "n" => Duration::from_nanos(number),
        "u" => Duration::from_micros(number),
        "m" => Duration::from_millis(number),
        "S" => Duration::from_secs(number),
        "M" => Duration::from_secs(number * 60),
        "H" => Duration::from_secs(number * 3600),
        _ => return None,
    })
}

/// Formats the header in milliseconds, rounded up, as Java does. Very long times are in seconds.
pub fn format_timeout(timeout: Duration) -> String {
    let millis = timeout.as_nanos().div_ceil(1_000_000);
    match millis {
        ..=99_999_999 => format!("{millis}m"),
        _ => format!("{}S", timeout.as_secs().min(99_999_999)),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn times_survive_the_header() {
        for millis in [0, 1, 1500, 99_999_999] {
            let time = Duration::from_millis(millis);
            assert_eq!(parse_timeout(&format_timeout(time)), Some(time));
        }
        assert_eq!(format_timeout(Duration::from_micros(1)), "1m");
        assert_eq!(format_timeout(Duration::from_secs(1_000_000)), "1000000S");
        assert_eq!(format_timeout(Duration::MAX), "99999999S");
    }

    #[test]
    fn all_units_are_read_and_invalid_texts_are_not() {
        let seconds = ["2000000000n", "2000000u", "2000m", "2S"].map(parse_timeout);
        assert_eq!(
            seconds,
            [None, Some(2), Some(2), Some(2)].map(|time| time.map(Duration::from_secs))
        );
        assert_eq!(parse_timeout("1M"), Some(Duration::from_secs(60)));
        assert_eq!(parse_timeout("1H"), Some(Duration::from_secs(3600)));
        for invalid in ["", "m", "1", "-1m", "1.5S", "123456789m", "1ü", "ü"] {
            assert_eq!(parse_timeout(invalid), None, "{invalid}");
        }
    }
}
