//! Small values that several topics use: durations, times, protocols and lists of texts.

use std::fmt;
use std::str::FromStr;
use std::time::Duration;

use orana_core::{Revision, Timestamp};
use serde::de::DeserializeOwned;
use serde::de::value::{Error as TermError, StrDeserializer};
use serde::{Deserialize, Serialize};

/// Shows the variants of an enum with their names in JSON.
macro_rules! display_as_name {
    ($name:ident) => {
        impl std::fmt::Display for $name {
            fn fmt(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
                serde::Serialize::serialize(self, formatter)
            }
        }
    };
}

const DAY_MS: u64 = 86_400_000;
/// The largest unit first.
const UNITS: [(&str, u64); 5] = [("d", DAY_MS), ("h", 3_600_000), ("m", 60_000), ("s", 1_000), ("ms", 1)];
const MAX_SPAN_MS: u64 = 3_650 * DAY_MS;
/// More than 2,000 years, and far from an overflow.
const MAX_TIME_MS: i64 = 1 << 46;

/// A text is not a duration or time.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
#[error("expected a duration such as `90s`, `30m`, `12h` or `7d`")]
pub struct InvalidTime;

/// A duration such as `500ms`, `90s`, `30m`, `12h` or `7d`, of at most ten years.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema), schema(value_type = String, pattern = "^[0-9]+(ms|s|m|h|d)$"))]
#[serde(try_from = "String", into = "String")]
pub struct TimeSpan(pub Duration);

/// Milliseconds since the Unix epoch, or a duration such as `30m` for the time that long ago.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(try_from = "String", into = "String")]
pub enum PointInTime {
    /// An absolute time.
    At(Timestamp),
    /// This long before the request.
    Ago(TimeSpan),
}

/// An array of strings, or one comma-separated string.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(from = "TextListForm")]
pub struct TextList(pub Vec<String>);

/// An array of strings, or one comma-separated string.
#[derive(Deserialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
#[serde(untagged, expecting = "expected an array of strings, or a comma-separated string")]
enum TextListForm {
    Items(Vec<String>),
    Joined(String),
}

/// The protocol of a client.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
#[serde(rename_all = "snake_case")]
pub enum Protocol {
    /// ZooKeeper.
    #[serde(rename = "zookeeper")]
    ZooKeeper,
    /// Nacos, over gRPC or HTTP.
    Nacos,
    /// Eureka.
    Eureka,
    /// Dubbo's own registry protocol.
    Dubbo,
    /// This API.
    Http,
    /// A copy that `orana import` keeps of a registration in another registry.
    Import,
    /// A copy of an instance that is registered at another site.
    Site,
}
display_as_name!(Protocol);

/// The side of a call.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
#[serde(rename_all = "snake_case")]
pub enum Side {
    /// Receives calls.
    Provider,
    /// Makes calls.
    Consumer,
}
display_as_name!(Side);

/// The response to a write that has nothing else to report.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
pub struct Written {
    /// The number of the command.
    pub revision: Revision,
}

impl TimeSpan {
    /// The length in milliseconds.
    pub fn millis(self) -> i64 {
        i64::try_from(self.0.as_millis()).unwrap_or(i64::MAX)
    }
}

impl FromStr for TimeSpan {
    type Err = InvalidTime;

    fn from_str(text: &str) -> Result<TimeSpan, InvalidTime> {
        let digits = text.find(|letter: char| !letter.is_ascii_digit()).ok_or(InvalidTime)?;
        let (number, unit) = text.split_at(digits);
        let (_, factor) = UNITS.iter().find(|(name, _)| *name == unit).ok_or(InvalidTime)?;
        let number: u64 = number.parse().map_err(|_| InvalidTime)?;
        match number.checked_mul(*factor) {
            Some(millis) if millis <= MAX_SPAN_MS => Ok(TimeSpan(Duration::from_millis(millis))),
            _ => Err(InvalidTime),
        }
    }
}

impl fmt::Display for TimeSpan {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        let millis = self.millis().unsigned_abs();
        let exact = UNITS.into_iter().find(|(_, factor)| millis.is_multiple_of(*factor));
        let (unit, factor) = exact.unwrap_or(("ms", 1));
        write!(formatter, "{}{unit}", millis / factor)
    }
}

impl TryFrom<String> for TimeSpan {
    type Error = InvalidTime;

    fn try_from(text: String) -> Result<TimeSpan, InvalidTime> {
        text.parse()
    }
}

impl From<TimeSpan> for String {
    fn from(span: TimeSpan) -> String {
        span.to_string()
    }
}

impl PointInTime {
    /// The absolute time, for a request received at `now`.
    pub fn resolve(self, now: Timestamp) -> Timestamp {
        match self {
            PointInTime::At(time) => time,
            PointInTime::Ago(span) => now - span.0,
        }
    }
}

impl FromStr for PointInTime {
    type Err = InvalidTime;

    fn from_str(text: &str) -> Result<PointInTime, InvalidTime> {
        match text.trim().parse() {
            Ok(millis @ 0..=MAX_TIME_MS) => Ok(PointInTime::At(Timestamp::from_millis(millis))),
            _ => text.parse().map(PointInTime::Ago),
        }
    }
}

impl TryFrom<String> for PointInTime {
    type Error = InvalidTime;

    fn try_from(text: String) -> Result<PointInTime, InvalidTime> {
        text.parse()
    }
}

impl From<PointInTime> for String {
    fn from(time: PointInTime) -> String {
        match time {
            PointInTime::At(time) => time.to_string(),
            PointInTime::Ago(span) => span.to_string(),
        }
    }
}

impl TextList {
    /// Splits a text at its commas, and leaves out empty items.
    pub fn split(text: &str) -> TextList {
        TextList::trimmed(text.split(','))
    }

    /// Deserializes a list in which dropping an empty item would change the meaning, so that the server can reject it.
    pub(crate) fn keeping_empty_items<'de, D: serde::Deserializer<'de>>(
        input: D,
    ) -> Result<Option<TextList>, D::Error> {
        let trim = |item: &str| item.trim().to_owned();
        Ok(Option::<TextListForm>::deserialize(input)?.map(|form| match form {
            TextListForm::Items(items) => TextList(items.iter().map(|item| trim(item)).collect()),
            TextListForm::Joined(text) => TextList(text.split(',').map(trim).collect()),
        }))
    }

    fn trimmed<'a>(items: impl Iterator<Item = &'a str>) -> TextList {
        let items = items.map(str::trim).filter(|item| !item.is_empty());
        TextList(items.map(str::to_owned).collect())
    }
}

impl From<TextListForm> for TextList {
    fn from(form: TextListForm) -> TextList {
        match form {
            TextListForm::Items(items) => TextList::trimmed(items.iter().map(String::as_str)),
            TextListForm::Joined(text) => TextList::split(&text),
        }
    }
}

impl From<Vec<String>> for TextList {
    fn from(items: Vec<String>) -> TextList {
        TextList(items)
    }
}

/// Reads a state, a role or another term of the API from its name in JSON, as a form or a shell gives it.
///
/// # Errors
/// For an unknown name. The message lists the known ones.
pub fn parse_term<T: DeserializeOwned>(name: &str) -> Result<T, TermError> {
    T::deserialize(StrDeserializer::new(name))
}

#[cfg(feature = "schema")]
mod schemas {
    use utoipa::openapi::{ObjectBuilder, RefOr, Schema, Type};
    use utoipa::{PartialSchema, ToSchema};

    use super::{PointInTime, TextList, TextListForm};

    impl PartialSchema for PointInTime {
        fn schema() -> RefOr<Schema> {
            ObjectBuilder::new()
                .schema_type(Type::String)
                .pattern(Some("^[0-9]+(ms|s|m|h|d)?$"))
                .description(Some(
                    "Milliseconds since 1970, or a duration such as `30m` for the time that long ago.",
                ))
                .into()
        }
    }

    impl ToSchema for PointInTime {}

    impl PartialSchema for TextList {
        fn schema() -> RefOr<Schema> {
            TextListForm::schema()
        }
    }

    impl ToSchema for TextList {}
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn durations_have_a_unit_and_a_limit() {
        for (text, millis) in [("500ms", 500), ("90s", 90_000), ("30m", 1_800_000), ("7d", 604_800_000)] {
            let span: TimeSpan = text.parse().unwrap();
            assert_eq!((span.millis(), &*span.to_string()), (millis, text));
        }
        for text in ["", "5", "s", "-1s", "1.5s", "1w", "3651d", "99999999999999999999d"] {
            assert_eq!(text.parse::<TimeSpan>(), Err(InvalidTime), "{text}");
        }
    }

    #[test]
    fn a_time_is_absolute_or_relative() {
        let resolve = |text: &str| {
            text.parse::<PointInTime>()
                .map(|time| time.resolve(Timestamp::from_millis(100_000)).as_millis())
        };
        assert_eq!(["7", "1m", "-7"].map(resolve), [Ok(7), Ok(40_000), Err(InvalidTime)]);
    }

    #[test]
    fn a_timestamp_is_a_plain_number_in_json() {
        let time = Timestamp::from_millis(1_500);
        assert_eq!(serde_json::to_string(&time).unwrap(), "1500");
        assert_eq!(serde_json::from_str::<Timestamp>("1500").unwrap(), time);
    }

    #[test]
    fn a_list_is_an_array_or_has_commas() {
        for json in [r#""a, b,""#, r#"["a"," b"]"#] {
            assert_eq!(serde_json::from_str::<TextList>(json).unwrap().0, ["a", "b"]);
        }
    }
}
