//! Compares values with the patterns of condition rules (`UrlUtils.isMatchGlobPattern`,
//! `ScopeValuePattern`).

use orana_core::ServiceUrl;
use orana_core::rule::ValuePattern;

use crate::text_match::matches_glob;

/// The side of a condition. The sides treat invalid numbers differently.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum ConditionSide {
    When,
    Then,
}

/// Returns true if `value` matches `pattern`. On the `Then` side, `$name` stands for a parameter of
/// `consumer`.
pub(super) fn matches(pattern: &ValuePattern, value: &str, side: ConditionSide, consumer: &ServiceUrl) -> bool {
    match pattern {
        ValuePattern::Glob(pattern) => matches_glob(pattern, value),
        ValuePattern::ConsumerValue(name) => match side {
            // On this side Dubbo compares `$name` literally.
            ConditionSide::When => value.strip_prefix('$').is_some_and(|value| matches_glob(name, value)),
            ConditionSide::Then => matches_glob(raw_parameter(consumer, name), value),
        },
        ValuePattern::Range { low, high } => match parse_int(value) {
            Some(number) => low.is_none_or(|low| low <= number) && number <= *high,
            None => side == ConditionSide::Then,
        },
        ValuePattern::InvalidRange(_) => side == ConditionSide::Then,
    }
}

/// Parses a number as `StringUtils.parseInteger` does: a text that is not all digits is 0. Returns
/// `None` if the number does not fit into a Java `int`.
fn parse_int(text: &str) -> Option<i64> {
    let all_digits = !text.is_empty() && text.bytes().all(|byte| byte.is_ascii_digit());
    match all_digits {
        true => text.parse::<i32>().ok().map(i64::from),
        false => Some(0),
    }
}

/// The value of `$name`: a part of the address or a parameter (`URL.getRawParameter`).
fn raw_parameter<'a>(url: &'a ServiceUrl, name: &str) -> &'a str {
    let value = match name {
        "protocol" => url.protocol(),
        "username" => url.user(),
        "password" => url.password(),
        "host" => url.host(),
        "path" => url.path(),
        _ => url.parameter(name),
    };
    value.unwrap_or_default()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn consumer() -> ServiceUrl {
        ServiceUrl::parse("consumer://10.0.0.1/i?region=east&empty=").unwrap()
    }

    #[test]
    fn a_dollar_name_is_a_consumer_parameter_on_the_provider_side_only() {
        let region = ValuePattern::ConsumerValue("region".into());
        assert!(matches(&region, "east", ConditionSide::Then, &consumer()));
        assert!(!matches(&region, "west", ConditionSide::Then, &consumer()));
        assert!(!matches(&region, "east", ConditionSide::When, &consumer()));
        assert!(matches(&region, "$region", ConditionSide::When, &consumer()));
        let host = ValuePattern::ConsumerValue("host".into());
        assert!(matches(&host, "10.0.0.1", ConditionSide::Then, &consumer()));
        let none = ValuePattern::ConsumerValue("nothing".into());
        assert!(matches(&none, "", ConditionSide::Then, &consumer()));
    }

    #[test]
    fn a_range_includes_both_ends_and_a_text_counts_as_zero() {
        let range = |low, high| ValuePattern::Range { low, high };
        for side in [ConditionSide::When, ConditionSide::Then] {
            for (value, expected) in [
                ("1", true),
                ("100", true),
                ("0", false),
                ("101", false),
                ("many", false),
            ] {
                assert_eq!(
                    matches(&range(Some(1), 100), value, side, &consumer()),
                    expected,
                    "{value}"
                );
            }
            for zero in ["many", "-7", "", " 3", "0"] {
                assert!(matches(&range(Some(0), 2), zero, side, &consumer()), "{zero}");
                assert!(matches(&range(None, 2), zero, side, &consumer()), "{zero}");
            }
        }
    }

    #[test]
    fn a_number_above_the_int_range_and_an_invalid_range_match_on_the_provider_side_only() {
        let range = ValuePattern::Range {
            low: Some(1),
            high: 100,
        };
        for (pattern, value) in [(range, "99999999999"), (ValuePattern::InvalidRange("5~".into()), "7")] {
            assert!(!matches(&pattern, value, ConditionSide::When, &consumer()));
            assert!(matches(&pattern, value, ConditionSide::Then, &consumer()));
        }
    }
}
