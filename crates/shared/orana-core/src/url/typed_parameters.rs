//! Typed access to parameters: numbers, flags, durations and lists. An empty value counts as absent, as in
//! `URL.getParameter(key, default)`.

use std::str::FromStr;
use std::time::Duration;

use super::{ServiceUrl, non_empty};

/// A parameter value of the wrong type.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("invalid value `{value}` of parameter `{key}`: expected {expected}")]
pub struct ParameterError {
    /// The key of the parameter.
    pub key: String,
    /// The value.
    pub value: String,
    /// A description of valid values.
    pub expected: &'static str,
}

impl ServiceUrl {
    /// Call timeout if the URL has no parameter `timeout`.
    pub const DEFAULT_TIMEOUT: Duration = Duration::from_secs(1);

    /// The parameter as a number, or `None` if it is absent or invalid.
    pub fn number<T: FromStr>(&self, key: &str) -> Option<T> {
        self.try_number(key).ok().flatten()
    }

    /// The parameter as a number, or `default` if it is absent or invalid.
    pub fn number_or<T: FromStr>(&self, key: &str, default: T) -> T {
        self.number(key).unwrap_or(default)
    }

    /// The parameter as a number, or `None` if it is absent. Fails if it is invalid.
    pub fn try_number<T: FromStr>(&self, key: &str) -> Result<Option<T>, ParameterError> {
        number(key, self.parameter(key))
    }

    /// The parameter as a flag, or `default` if it is absent. Only `true`, in any letter case, is true.
    pub fn flag_or(&self, key: &str, default: bool) -> bool {
        flag(self.parameter(key)).unwrap_or(default)
    }

    /// The parameter as a duration in milliseconds, or `default` if it is absent or invalid.
    pub fn millis_or(&self, key: &str, default: Duration) -> Duration {
        self.try_millis(key).ok().flatten().unwrap_or(default)
    }

    /// The parameter as a duration in milliseconds, or `None` if it is absent. Fails if it is invalid.
    pub fn try_millis(&self, key: &str) -> Result<Option<Duration>, ParameterError> {
        millis(key, self.parameter(key))
    }

    /// The items of a comma-separated parameter, trimmed and without empty items.
    pub fn list(&self, key: &str) -> impl Iterator<Item = &str> {
        self.parameter(key)
            .unwrap_or_default()
            .split(',')
            .map(str::trim)
            .filter(|item| !item.is_empty())
    }

    /// [`ServiceUrl::number_or`] for a [`ServiceUrl::method_parameter`].
    pub fn method_number_or<T: FromStr>(&self, method: &str, key: &str, default: T) -> T {
        self.try_method_number(method, key).ok().flatten().unwrap_or(default)
    }

    /// [`ServiceUrl::try_number`] for a [`ServiceUrl::method_parameter`].
    pub fn try_method_number<T: FromStr>(&self, method: &str, key: &str) -> Result<Option<T>, ParameterError> {
        number(key, self.method_parameter(method, key))
    }

    /// [`ServiceUrl::flag_or`] for a [`ServiceUrl::method_parameter`].
    pub fn method_flag_or(&self, method: &str, key: &str, default: bool) -> bool {
        flag(self.method_parameter(method, key)).unwrap_or(default)
    }

    /// [`ServiceUrl::millis_or`] for a [`ServiceUrl::method_parameter`].
    pub fn method_millis_or(&self, method: &str, key: &str, default: Duration) -> Duration {
        self.try_method_millis(method, key).ok().flatten().unwrap_or(default)
    }

    /// The call timeout of a method: the parameter `timeout` of the method or of the service, or
    /// [`ServiceUrl::DEFAULT_TIMEOUT`]. As in Dubbo, 0 counts as absent.
    pub fn method_timeout(&self, method: &str) -> Duration {
        match self.method_millis_or(method, "timeout", Duration::ZERO) {
            Duration::ZERO => ServiceUrl::DEFAULT_TIMEOUT,
            timeout => timeout,
        }
    }

    /// [`ServiceUrl::try_millis`] for a [`ServiceUrl::method_parameter`].
    pub fn try_method_millis(&self, method: &str, key: &str) -> Result<Option<Duration>, ParameterError> {
        millis(key, self.method_parameter(method, key))
    }
}

fn number<T: FromStr>(key: &str, value: Option<&str>) -> Result<Option<T>, ParameterError> {
    read(key, value, "a number in the valid range", |value| value.parse().ok())
}

fn millis(key: &str, value: Option<&str>) -> Result<Option<Duration>, ParameterError> {
    read(key, value, "a number of milliseconds", |value| {
        value.parse().ok().map(Duration::from_millis)
    })
}

fn flag(value: Option<&str>) -> Option<bool> {
    let value = non_empty(value?.trim())?;
    Some(value.eq_ignore_ascii_case("true"))
}

fn read<T>(
    key: &str,
    value: Option<&str>,
    wanted: &'static str,
    read: impl FnOnce(&str) -> Option<T>,
) -> Result<Option<T>, ParameterError> {
    let Some(value) = value.map(str::trim).and_then(non_empty) else {
        return Ok(None);
    };
    match read(value) {
        Some(read) => Ok(Some(read)),
        None => Err(ParameterError {
            key: key.to_owned(),
            value: value.to_owned(),
            expected: wanted,
        }),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn url() -> ServiceUrl {
        ServiceUrl::parse(
            "dubbo://h:1/i?timeout=3000&weight=many&retries=-1&ratio=0.5&empty=&on=True&off=yes&say.timeout=500\
             &say.empty=&say.on=false&default.connections=7&methods=a, b ,,c&blank= 12 &far=1h",
        )
        .unwrap()
    }

    const SECOND: Duration = Duration::from_secs(1);

    #[test]
    fn a_parameter_is_converted_to_the_requested_type() {
        let url = url();
        assert_eq!(url.number_or("retries", 2i32), -1);
        assert_eq!(url.number::<f64>("ratio"), Some(0.5));
        assert_eq!(url.number_or("blank", 0u8), 12);
        assert_eq!(url.number_or("connections", 0u8), 7);
        assert_eq!(url.millis_or("timeout", SECOND), 3 * SECOND);
        assert!(url.flag_or("on", false) && !url.flag_or("off", true));
        assert_eq!(url.list("methods").collect::<Vec<_>>(), ["a", "b", "c"]);
    }

    #[test]
    fn an_absent_or_empty_value_gives_the_default() {
        let url = url();
        for key in ["absent", "empty"] {
            assert_eq!(url.number_or(key, 2u8), 2);
            assert_eq!(url.try_number::<u8>(key), Ok(None));
            assert_eq!(url.millis_or(key, SECOND), SECOND);
            assert!(url.flag_or(key, true) && !url.flag_or(key, false));
            assert_eq!(url.list(key).count(), 0);
        }
    }

    #[test]
    fn an_invalid_value_gives_the_default_or_an_error() {
        let url = url();
        assert_eq!(url.number_or("weight", 100u32), 100);
        assert_eq!(url.number_or("retries", 2u32), 2, "out of range");
        assert_eq!(
            url.try_number::<u32>("weight").unwrap_err().to_string(),
            "invalid value `many` of parameter `weight`: expected a number in the valid range"
        );
        assert_eq!(url.millis_or("far", SECOND), SECOND);
        assert_eq!(
            url.try_millis("far").unwrap_err().to_string(),
            "invalid value `1h` of parameter `far`: expected a number of milliseconds"
        );
        assert!(url.try_millis("retries").is_err(), "a duration cannot be negative");
    }

    #[test]
    fn a_method_parameter_falls_back_to_the_service_parameter() {
        let url = url();
        assert_eq!(url.method_parameter("say", "timeout"), Some("500"));
        assert_eq!(url.method_parameter("hear", "timeout"), Some("3000"));
        assert_eq!(url.method_parameter("say", "connections"), Some("7"));
        assert_eq!(url.method_parameter("say", "absent"), None);
        assert_eq!(
            url.method_parameter("say", "empty"),
            Some(""),
            "the service has an empty value too"
        );
        assert_eq!(url.method_millis_or("say", "timeout", SECOND), SECOND / 2);
        assert_eq!(url.method_number_or("hear", "retries", 2), -1);
        assert_eq!(url.method_number_or("say", "weight", 1u8), 1);
        assert!(url.try_method_number::<u8>("say", "weight").is_err());
        assert!(url.method_flag_or("hear", "on", false) && !url.method_flag_or("say", "on", true));
    }

    #[test]
    fn a_timeout_of_zero_counts_as_absent() {
        let url = ServiceUrl::parse("dubbo://h:1/a?timeout=0&say.timeout=7&hear.timeout=soon").unwrap();
        assert_eq!(url.method_timeout("say"), Duration::from_millis(7));
        for method in ["hear", "see"] {
            assert_eq!(url.method_timeout(method), ServiceUrl::DEFAULT_TIMEOUT, "{method}");
        }
    }
}
