//! The one way in which all commands read a duration, and the one in which they read an address.

use std::time::Duration;

use chrono::DateTime;
use clap::builder::{PossibleValuesParser, TypedValueParser};
use orana_api::changes::CallTimeout;
use orana_api::{InvalidTime, PointInTime, TimeSpan, parse_term};
use orana_core::{Address, Timestamp};

/// In the year 2001.
const EARLIEST_TIME: Timestamp = Timestamp::from_millis(1_000_000_000_000);

const TIME_FORMS: &str = "expected a duration such as `30m` or `7d`, or a time such as `2026-01-31T08:00:00Z`";
const ADDRESS_FORMS: &str = "expected HOST or HOST:PORT, such as 10.0.0.9, shop-1:20880 or [::1]:20880";

/// Reads a number with its unit, as the API does: `500ms`, `90s`, `30m`, `12h` or `7d`.
pub(crate) fn parse_duration(text: &str) -> Result<Duration, InvalidTime> {
    text.parse().map(|TimeSpan(duration)| duration)
}

/// Reads the timeout of a call. Dubbo writes it in milliseconds, so only here the unit may be missing.
pub(crate) fn parse_call_timeout(text: &str) -> Result<Duration, InvalidTime> {
    Ok(match text.parse()? {
        CallTimeout::Millis(millis) => Duration::from_millis(millis.into()),
        CallTimeout::Span(TimeSpan(duration)) => duration,
    })
}

/// Reads a duration for the time that long ago, or a time as tables and JSON show it.
pub(crate) fn parse_time(text: &str) -> Result<PointInTime, &'static str> {
    if let Ok(time) = DateTime::parse_from_rfc3339(&text.replace(" UTC", "Z")) {
        return Ok(PointInTime::At(Timestamp::from_millis(time.timestamp_millis())));
    }
    match text.parse() {
        // A small number is a duration without its unit.
        Ok(PointInTime::At(time)) if time < EARLIEST_TIME => Err(TIME_FORMS),
        Ok(time) => Ok(time),
        Err(_) => Err(TIME_FORMS),
    }
}

/// Reads `HOST` or `HOST:PORT`. An IPv6 address needs brackets only before a port.
pub(crate) fn read_address(text: &str) -> Result<Address<'static>, &'static str> {
    text.parse().map_err(|_| ADDRESS_FORMS)
}

/// Checks an address, and writes it as the server does.
pub(crate) fn parse_address(text: &str) -> Result<String, &'static str> {
    read_address(text).map(|address| address.to_string())
}

/// Reads a term of the API. `--help` lists the `names`.
pub(crate) fn one_of<T>(names: &'static [&'static str]) -> impl TypedValueParser<Value = T>
where
    T: serde::de::DeserializeOwned + Clone + Send + Sync + 'static,
{
    PossibleValuesParser::new(names).try_map(|name| parse_term(&name))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_time_is_a_duration_or_one_that_a_command_has_printed() {
        let at = Some(PointInTime::At(Timestamp::from_millis(1_700_000_000_000)));
        assert_eq!(parse_time("2023-11-14T22:13:20Z").ok(), at);
        assert_eq!(parse_time("1700000000000").ok(), at);
        assert_eq!(parse_time("2023-11-14 22:13:20.000 UTC").ok(), at);
        assert_eq!(parse_time("30m").ok(), "30m".parse().ok());
        assert!(parse_time("30").is_err());
    }

    #[test]
    fn an_address_is_a_host_with_or_without_a_port() {
        for (text, expected) in [
            ("10.0.0.9", Some("10.0.0.9")),
            ("shop-1:20880", Some("shop-1:20880")),
            ("::1", Some("::1")),
            ("[::1]", Some("::1")),
            ("[::1]:80", Some("[::1]:80")),
            ("[0:0::A%eth0]:80", Some("[::a]:80")),
            ("[shop]:80", None),
            ("shop:", None),
            (":80", None),
            ("shop:70000", None),
            ("user@shop:80", None),
            ("dubbo://shop:80", None),
        ] {
            let address = parse_address(text).ok();
            assert_eq!(address.as_deref(), expected, "{text}");
        }
    }
}
