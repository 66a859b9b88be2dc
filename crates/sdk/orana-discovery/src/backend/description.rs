//! The help texts of `orana registries`. They only document the parameters; each backend parses its
//! own.

use std::fmt;

/// The description of a registry scheme.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct BackendDescription {
    /// The supported products and versions.
    pub product: &'static str,
    /// The default port; `None` if the scheme requires a port or has none.
    pub port: Option<u16>,
    /// The parameters of this scheme in alphabetical order, without [`COMMON_PARAMETERS`].
    pub parameters: &'static [UrlParameter],
}

/// A parameter of a registry URL.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct UrlParameter {
    /// The name in the URL.
    pub name: &'static str,
    /// The default value with its unit; empty if there is none.
    pub default: &'static str,
    /// The effect, in a few words.
    pub meaning: &'static str,
}

/// Creates a [`UrlParameter`].
pub const fn parameter(name: &'static str, default: &'static str, meaning: &'static str) -> UrlParameter {
    UrlParameter { name, default, meaning }
}

/// The parameters of the registry policy, available for every product.
pub const COMMON_PARAMETERS: &[UrlParameter] = &[
    parameter("check", "true", "fail at startup if the registry is unreachable"),
    parameter(
        "cluster",
        "zone-aware",
        "how several registries are combined: zone-aware, prefer or merge; the last setting wins",
    ),
    parameter(
        "delay-notification",
        "0 ms",
        "changes within this time are reported together",
    ),
    parameter(
        "enable-empty-protection",
        "false",
        "never replace a list of providers by an empty one",
    ),
    parameter(
        "file",
        "~/.dubbo/dubbo-registry-APPLICATION-HOST-PORT.cache",
        "path of the cache file",
    ),
    parameter("file-cache", "true", "keep a cache file of the last known lists"),
    parameter(
        "on-empty",
        "trust",
        "handling of an empty list: trust, keep or keep:MILLISECONDS",
    ),
    parameter("preferred", "false", "prefer this registry over the others"),
    parameter(
        "recovery-grace",
        "15000 ms, for eureka 90000 ms",
        "how long providers are kept that are missing after a restart of the registry",
    ),
    parameter("register", "true", "register providers and consumers here"),
    parameter("retry.period", "5000 ms", "delay between retries of a failed operation"),
    parameter("retry.times", "unlimited", "maximum number of retries"),
    parameter(
        "save.file",
        "false",
        "save a list to disk before subscribers are notified",
    ),
    parameter("subscribe", "true", "subscribe to providers here"),
    parameter("timeout", "10000 ms, for zookeeper 30000 ms", "timeout of a request"),
    parameter("weight", "100", "share of calls compared with other registries"),
    parameter("zone", "", "calls of this zone use this registry"),
];

impl fmt::Display for UrlParameter {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let UrlParameter { name, default, meaning } = self;
        match *default {
            "" => write!(f, "{name}: {meaning}"),
            default => write!(f, "{name} ({default}): {meaning}"),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::super::BACKENDS;
    use super::*;

    #[test]
    fn parameters_are_sorted_and_unique() {
        let tables = BACKENDS
            .iter()
            .map(|row| row.description.parameters)
            .chain([COMMON_PARAMETERS]);
        for table in tables {
            let pairs = table.iter().zip(table.iter().skip(1));
            pairs.for_each(|(one, next)| assert!(one.name < next.name, "{} {}", one.name, next.name));
        }
    }

    /// Parameters that exist in [`COMMON_PARAMETERS`] and have a second meaning for one product.
    const REDEFINED: [(&str, &str); 2] = [("redis", "cluster"), ("eureka", "zone")];

    #[test]
    fn common_parameters_are_not_repeated() {
        for row in BACKENDS {
            for own in row.description.parameters {
                assert!(
                    COMMON_PARAMETERS.iter().all(|one| one.name != own.name)
                        || REDEFINED.contains(&(row.scheme, own.name)),
                    "{}: {}",
                    row.scheme,
                    own.name
                );
            }
        }
    }
}
