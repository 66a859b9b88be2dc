//! Settings of a registry, read from the parameters of its URL. The parameters have the names that Dubbo
//! uses.

use std::path::{Path, PathBuf};
use std::time::Duration;

use orana_core::{ServiceUrl, percent};

use crate::error::{RegistryError, RegistryErrorKind};
use crate::provider_cache::OnEmpty;
use crate::reconciler::RetryPolicy;

/// The policy of one registry.
#[derive(Clone, Debug, PartialEq)]
pub struct RegistrySettings {
    /// Whether registering and subscribing fail if the registry is unreachable. `check`, default `true`.
    pub check: bool,
    /// Timeout of a request. A checked request also waits this long for the connection. `timeout`,
    /// default 10 s.
    pub timeout: Duration,
    /// How failed operations are retried: `retry.period`, default 5 s, and `retry.times`, default
    /// unlimited. The URL of a service can override both.
    pub retry: RetryPolicy,
    /// The first change is reported at once. Further changes within this time are reported together at
    /// its end. `delay-notification`, default 0. Slow readers receive merged changes in any case.
    pub merge_window: Duration,
    /// How an empty list of providers is handled: `on-empty=trust`, `on-empty=keep` or
    /// `on-empty=keep:MILLISECONDS`. `enable-empty-protection=true` is the same as `on-empty=keep`.
    pub on_empty: OnEmpty,
    /// How long missing providers are retained after a reconnect. After a new session this applies to
    /// providers that its first list lacks. After a reconnect in the same session it applies to
    /// providers that disappear within this time. The registry may have lost data or sessions, and live
    /// providers register again. `recovery-grace`, default 15 s, or longer if the backend needs it
    /// ([`recovery_time`](crate::backend::RegistryBackend::recovery_time)).
    pub recovery_grace: Duration,
    /// The cache file for lists; `None` disables it.
    pub cache: Option<CacheSettings>,
}

/// Where and when lists are written to disk.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct CacheSettings {
    /// Path of the file. `file`, default `~/.dubbo/dubbo-registry-APPLICATION-HOST-PORT.cache`, as in
    /// Dubbo.
    pub file: PathBuf,
    /// Whether a list is saved before subscribers are notified. `save.file`, default `false`.
    pub synchronous: bool,
    /// Appended to the key of each entry, so that a list is used only in the namespace and group that it came from. Empty
    /// for the default scope, whose entries are Dubbo's.
    pub scope: String,
}

impl RegistrySettings {
    /// Reads the settings from the URL of a registry. `home` is the user's home directory, for the
    /// default path of the cache file.
    ///
    /// Without the parameter `application` there is no default path. `file-cache=false` disables the
    /// cache.
    ///
    /// # Errors
    /// [`RegistryErrorKind::Invalid`] if a number or `on-empty` is invalid.
    pub fn from_url(url: &ServiceUrl, home: Option<&Path>) -> Result<RegistrySettings, RegistryError> {
        let address = url.address();
        let invalid = |what: String| RegistryError::new(RegistryErrorKind::Invalid, address.as_str(), what);
        let millis = |key, default: u64| match url.try_millis(key) {
            Ok(given) => Ok(given.unwrap_or(Duration::from_millis(default))),
            Err(error) => Err(invalid(error.to_string())),
        };
        let on_empty = match url.parameter("on-empty") {
            None if url.flag_or("enable-empty-protection", false) => OnEmpty::Keep(None),
            None | Some("trust") => OnEmpty::Trust,
            Some("keep") => OnEmpty::Keep(None),
            Some(other) => match other.strip_prefix("keep:").map(str::parse) {
                Some(Ok(period)) => OnEmpty::Keep(Some(Duration::from_millis(period))),
                _ => {
                    return Err(invalid(format!(
                        "invalid `on-empty={other}`: use `trust`, `keep` or `keep:MILLISECONDS`"
                    )));
                }
            },
        };
        Ok(RegistrySettings {
            check: url.flag_or("check", true),
            timeout: millis("timeout", 10_000)?,
            retry: parse_retry(url, RetryPolicy::default()).map_err(|error| invalid(error.to_string()))?,
            merge_window: millis("delay-notification", 0)?,
            on_empty,
            recovery_grace: millis("recovery-grace", 15_000)?,
            cache: cache_settings(url, home),
        })
    }
}

impl Default for RetryPolicy {
    fn default() -> RetryPolicy {
        RetryPolicy {
            period: Duration::from_secs(5),
            times: None,
        }
    }
}

/// Reads the retry policy from the URL of a registry or a service.
pub(crate) fn parse_retry(url: &ServiceUrl, default: RetryPolicy) -> Result<RetryPolicy, orana_core::ParameterError> {
    let period = url.try_millis("retry.period")?;
    Ok(RetryPolicy {
        // A period of zero would retry without a delay.
        period: period.filter(|period| !period.is_zero()).unwrap_or(default.period),
        times: match url.try_number::<i64>("retry.times")? {
            None => default.times,
            // Dubbo uses -1 for unlimited retries, and treats 0 the same way.
            Some(times) => u32::try_from(times).ok().filter(|times| *times > 0),
        },
    })
}

/// User and password for a registry or config center. Empty texts stand for missing ones.
///
/// In `user:password@host` both are percent-encoded, so that they can contain every character. The parameters
/// `username` and `password` are not.
pub(crate) fn credentials(url: &ServiceUrl) -> (String, String) {
    // Here a `+` is not a space. Java does not decode, so a `%` that starts no escape is kept.
    let decode = |text: &str| match percent::decode(&text.replace('+', "%2B")) {
        Ok(decoded) => decoded.into_owned(),
        Err(_) => text.to_owned(),
    };
    let parameter = |key| url.parameter(key).unwrap_or_default().to_owned();
    (
        url.user().map_or_else(|| parameter("username"), decode),
        url.password().map_or_else(|| parameter("password"), decode),
    )
}

fn cache_settings(url: &ServiceUrl, home: Option<&Path>) -> Option<CacheSettings> {
    if !url.flag_or("file-cache", true) {
        return None;
    }
    let file = match url.parameter("file").filter(|file| !file.is_empty()) {
        Some(file) => PathBuf::from(file),
        None => {
            let application = url.parameter("application").filter(|name| !name.is_empty())?;
            let address = url.address().replace(':', "-");
            // A `/` in the application name must not change the directory.
            // A program can use both kinds of discovery at one address.
            let kind = match url.protocol() {
                Some("service-discovery-registry") => "instances",
                _ => "registry",
            };
            let name = format!("dubbo-{kind}-{application}-{address}.cache").replace('/', "-");
            home?.join(".dubbo").join(name)
        }
    };
    Some(CacheSettings {
        file,
        synchronous: url.flag_or("save.file", false),
        scope: cache_scope(url),
    })
}

/// The parts of an address that select one of several sets of services at the same server.
fn cache_scope(url: &ServiceUrl) -> String {
    const PARAMETERS: [&str; 7] = [
        "context-path",
        "contextPath",
        "database",
        "db.index",
        "group",
        "master.name",
        "namespace",
    ];
    let is_default = |key, value| matches!((key, value), (_, "") | ("namespace", "public"));
    let given = url
        .parameters()
        .filter(|(key, value)| PARAMETERS.contains(key) && !is_default(key, value));
    // Java writes the name of its registry interface as the path.
    let path = url.path().filter(|path| !path.contains("RegistryService"));
    let parts = given.chain(path.map(|path| ("path", path)));
    parts
        .map(|(key, value)| format!("@{key}={}", percent::encode(value)))
        .collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn settings(text: &str) -> Result<RegistrySettings, RegistryError> {
        RegistrySettings::from_url(&ServiceUrl::parse(text).unwrap(), Some(Path::new("home")))
    }

    #[test]
    fn a_url_without_parameters_gives_the_defaults_and_no_cache_file() {
        let settings = settings("zookeeper://h:2181").unwrap();
        assert!(settings.check);
        assert_eq!(
            (settings.retry, settings.on_empty),
            (RetryPolicy::default(), OnEmpty::Trust)
        );
        assert_eq!(settings.cache, None);
    }

    #[test]
    fn parameters_have_the_names_of_dubbo() {
        let settings = settings(
            "zookeeper://h:2181?check=false&timeout=100&retry.period=200&retry.times=3&delay-notification=5&save.file=true&file=/a/b",
        )
        .unwrap();
        assert!(!settings.check);
        assert_eq!(settings.timeout, Duration::from_millis(100));
        assert_eq!(
            (settings.retry.period, settings.retry.times),
            (Duration::from_millis(200), Some(3))
        );
        assert_eq!(settings.merge_window, Duration::from_millis(5));
        let cache = settings.cache.unwrap();
        assert_eq!((cache.file, cache.synchronous), (PathBuf::from("/a/b"), true));
    }

    #[test]
    fn the_cache_file_has_the_path_that_dubbo_uses() {
        let file = |text| settings(text).unwrap().cache.map(|cache| cache.file);
        assert_eq!(
            file("zookeeper://10.0.0.1:2181?application=shop"),
            Some(PathBuf::from("home/.dubbo/dubbo-registry-shop-10.0.0.1-2181.cache"))
        );
        assert_eq!(
            file("zookeeper://h:1?application=../../etc"),
            Some(PathBuf::from("home/.dubbo/dubbo-registry-..-..-etc-h-1.cache"))
        );
        assert_eq!(
            file("service-discovery-registry://h:1?application=shop&registry=zookeeper"),
            Some(PathBuf::from("home/.dubbo/dubbo-instances-shop-h-1.cache"))
        );
        assert_eq!(file("zookeeper://h:1?application=shop&file-cache=false"), None);
    }

    #[test]
    fn each_scope_has_its_own_entries_in_the_cache_file() {
        for (address, expected) in [
            ("nacos://h?file=f&namespace=public&group=&timeout=5", ""),
            ("nacos://h?file=f&namespace=prod&group=A", "@group=A@namespace=prod"),
            ("zookeeper://h/team?file=f", "@path=team"),
            ("zookeeper://h/org.apache.dubbo.registry.RegistryService?file=f", ""),
        ] {
            assert_eq!(settings(address).unwrap().cache.unwrap().scope, expected, "{address}");
        }
    }

    #[test]
    fn on_empty_accepts_trust_and_keep() {
        let on_empty = |text| settings(text).map(|settings| settings.on_empty);
        assert_eq!(on_empty("zookeeper://h?on-empty=trust").unwrap(), OnEmpty::Trust);
        assert_eq!(
            on_empty("zookeeper://h?enable-empty-protection=true").unwrap(),
            OnEmpty::Keep(None)
        );
        let minute = Some(Duration::from_secs(60));
        assert_eq!(
            on_empty("zookeeper://h?on-empty=keep:60000").unwrap(),
            OnEmpty::Keep(minute)
        );
        let error = on_empty("zookeeper://h?on-empty=perhaps").unwrap_err();
        assert_eq!(error.kind(), RegistryErrorKind::Invalid);
        assert!(error.to_string().contains("perhaps"));
    }

    #[test]
    fn an_invalid_number_is_reported_with_its_parameter() {
        let error = settings("zookeeper://h?timeout=soon").unwrap_err();
        assert!(error.to_string().contains("timeout"), "{error}");
    }

    #[test]
    fn user_and_password_before_the_host_are_percent_decoded() {
        let credentials = |text: &str| credentials(&ServiceUrl::parse(text).unwrap());
        let pair = |user: &str, password: &str| (user.to_owned(), password.to_owned());
        assert_eq!(credentials("zookeeper://alice:p%23w0rd@h"), pair("alice", "p#w0rd"));
        assert_eq!(credentials("nacos://a%40b:%2F%3A+%25@h"), pair("a@b", "/:+%"));
        assert_eq!(credentials("redis://me:100%@h"), pair("me", "100%"));
        assert_eq!(credentials("eureka://h?username=a&password=b%23"), pair("a", "b%23"));
        assert_eq!(credentials("zookeeper://h"), pair("", ""));
    }
}
