//! Numbers, sizes, times and durations for people.

use askama::Template;
use chrono::DateTime;
use orana_core::Timestamp;

use crate::html::Html;
use crate::number::{Quantity, number};
use crate::request::PageRequest;
use crate::words::Sentence;

/// The message and the seconds of each unit, the largest first.
const DURATION_UNITS: [(&str, f64); 3] = [("days", 86_400.0), ("hours", 3_600.0), ("minutes", 60.0)];

/// The script shows it in the zone of the browser.
#[derive(Template)]
#[template(
    source = r#"<time datetime="{{ exact }}"{% if has_seconds %} data-seconds{% endif %}>{{ shown }}</time>"#,
    ext = "html"
)]
struct TimeTemplate {
    exact: String,
    shown: String,
    has_seconds: bool,
}

/// A timestamp behind any number of references, which is how templates pass their arguments.
pub(crate) trait TimeArgument {
    fn timestamp(&self) -> Timestamp;
}

impl TimeArgument for Timestamp {
    fn timestamp(&self) -> Timestamp {
        *self
    }
}

impl<T: TimeArgument> TimeArgument for &T {
    fn timestamp(&self) -> Timestamp {
        (**self).timestamp()
    }
}

/// `share` is from 0 to 1.
pub(crate) fn percent(share: impl Quantity) -> String {
    let percent = share.value() * 100.0;
    let precision = if percent >= 10.0 { 1.0 } else { 10.0 };
    format!("{} %", number((percent * precision).round() / precision))
}

pub(crate) fn bytes(bytes: impl Quantity) -> String {
    let mut size = bytes.value();
    let mut unit = "B";
    for larger in ["KB", "MB", "GB", "TB"] {
        if size >= 1_024.0 {
            size /= 1_024.0;
            unit = larger;
        }
    }
    format!("{} {unit}", number((size * 10.0).round() / 10.0))
}

/// The time of a call or a flush.
pub(crate) fn millis(millis: impl Quantity) -> String {
    let millis = millis.value();
    if millis >= 1_000.0 {
        format!("{} s", number(millis / 1_000.0))
    } else {
        format!("{} ms", number(millis))
    }
}

pub(crate) fn time(at: impl TimeArgument) -> Html {
    time_element(at.timestamp(), false)
}

/// With seconds, for events whose order matters.
pub(crate) fn exact_time(at: impl TimeArgument) -> Html {
    time_element(at.timestamp(), true)
}

fn time_element(at: Timestamp, has_seconds: bool) -> Html {
    let at = DateTime::from_timestamp_millis(at.as_millis()).unwrap_or_default();
    let format = if has_seconds {
        "%m-%d %H:%M:%S UTC"
    } else {
        "%m-%d %H:%M UTC"
    };
    Html::of(&TimeTemplate {
        exact: at.format("%Y-%m-%dT%H:%M:%SZ").to_string(),
        shown: at.format(format).to_string(),
        has_seconds,
    })
}

impl PageRequest {
    /// Such as "12 min" or "3 days".
    pub(crate) fn duration(&self, millis: impl Quantity) -> Sentence {
        let seconds = millis.value().max(0.0) / 1_000.0;
        let fitting = DURATION_UNITS.into_iter().find(|(_, length)| seconds >= 2.0 * length);
        let (unit, length) = fitting.unwrap_or(("seconds", 1.0));
        self.label("duration", unit).count((seconds / length).floor())
    }

    /// The duration from `at` until now.
    pub(crate) fn age(&self, at: impl TimeArgument) -> Sentence {
        self.duration((self.now - at.timestamp()).as_millis())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn numbers_have_the_digits_that_matter() {
        let numbers = [0.0, 2.5, 0.125, 17.26, 100.0, 38_410.4, -1_234_567.0].map(number);
        assert_eq!(numbers, ["0", "2.5", "0.12", "17.3", "100", "38,410", "-1,234,567"]);
        assert_eq!([0.018, 0.214, 1.0].map(percent), ["1.8 %", "21 %", "100 %"]);
        assert_eq!([512, 1_536, 3 << 20].map(bytes), ["512 B", "1.5 KB", "3 MB"]);
        assert_eq!([17, 2_500].map(millis), ["17 ms", "2.5 s"]);
    }
}
