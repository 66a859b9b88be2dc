//! The modes in which a consumer combines several registries. No I/O.

use std::fmt;

use orana_core::ServiceUrl;

/// How calls use several registries.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) enum RegistryMode {
    /// Each call uses one registry: the preferred one, else one in the zone of the call, else one by
    /// weight.
    #[default]
    ZoneAware,
    /// The first registry is used. The next one is used only while the first is down or lists no
    /// available provider.
    Prefer,
    /// All provider lists are merged. A provider that several registries list appears once.
    Merge,
}

/// The consumer parameter that selects the mode.
pub(crate) const PARAMETER: &str = "registry.cluster";

/// The modes by name: first ours, then the names that Dubbo and other implementations use.
const NAMES: &[(&str, RegistryMode)] = &[
    ("zone-aware", RegistryMode::ZoneAware),
    ("zoneAware", RegistryMode::ZoneAware),
    ("prefer", RegistryMode::Prefer),
    ("available", RegistryMode::Prefer),
    ("merge", RegistryMode::Merge),
    ("multiple", RegistryMode::Merge),
];

impl RegistryMode {
    /// The mode with this name.
    pub(crate) fn from_name(name: &str) -> Option<RegistryMode> {
        let (_, mode) = NAMES.iter().find(|(known, _)| *known == name)?;
        Some(*mode)
    }

    /// Whether a value of `cluster` selects among registries, not among providers.
    pub(crate) fn is_zone_aware(cluster: &str) -> bool {
        RegistryMode::from_name(cluster) == Some(RegistryMode::ZoneAware)
    }

    /// The mode for `consumer`: its `registry.cluster`, else its `cluster` if that is `zone-aware`, else
    /// the `cluster` of the last registry, as in Dubbo. Also returns an optional warning.
    ///
    /// # Errors
    /// The consumer's `registry.cluster` is unknown.
    pub(crate) fn resolve<'a>(
        consumer: &ServiceUrl,
        registries: impl DoubleEndedIterator<Item = &'a ServiceUrl>,
    ) -> Result<(RegistryMode, Option<String>), String> {
        let named_mode = |url: &'a ServiceUrl| {
            let name = url.parameter("cluster").filter(|name| !name.is_empty())?;
            // Redis uses the same parameter for its own server cluster.
            (url.protocol() != Some("redis") || RegistryMode::from_name(name).is_some()).then_some(name)
        };
        if let Some(name) = consumer.parameter(PARAMETER).filter(|name| !name.is_empty()) {
            return match RegistryMode::from_name(name) {
                Some(mode) => Ok((mode, None)),
                None => Err(format!(
                    "unknown `{PARAMETER}` `{name}`; supported: `zone-aware`, `prefer`, `merge`"
                )),
            };
        }
        if consumer.parameter("cluster").is_some_and(RegistryMode::is_zone_aware) {
            return Ok((RegistryMode::ZoneAware, None));
        }
        let Some((url, name)) = registries.rev().find_map(|url| Some((url, named_mode(url)?))) else {
            return Ok((RegistryMode::default(), None));
        };
        Ok(match RegistryMode::from_name(name) {
            Some(mode) => (mode, None),
            None => {
                let note = format!(
                    "registry {} has unknown `cluster={name}`; supported: `zone-aware`, `prefer`, `merge`; using `{}`",
                    url.address(),
                    RegistryMode::default()
                );
                (RegistryMode::default(), Some(note))
            }
        })
    }
}

impl fmt::Display for RegistryMode {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let own = NAMES.iter().find(|(_, mode)| mode == self);
        f.write_str(own.map_or("zone-aware", |(name, _)| name))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn of(consumer: &str, registries: &[&str]) -> Result<RegistryMode, String> {
        let parse = |text: &str| ServiceUrl::parse(text).unwrap();
        let registries: Vec<_> = registries.iter().map(|text| parse(text)).collect();
        RegistryMode::resolve(&parse(consumer), registries.iter()).map(|(mode, _)| mode)
    }

    #[test]
    fn the_consumer_selects_the_mode_and_otherwise_the_last_registry_with_a_known_mode() {
        let two = ["zookeeper://a?cluster=prefer", "nacos://b?cluster=merge"];
        assert_eq!(of("consumer://h/i", &two), Ok(RegistryMode::Merge));
        assert_eq!(
            of("consumer://h/i", &["zookeeper://a?cluster=available", "nacos://b"]),
            Ok(RegistryMode::Prefer)
        );
        assert_eq!(
            of("consumer://h/i?registry.cluster=zone-aware", &two),
            Ok(RegistryMode::ZoneAware)
        );
        assert_eq!(
            of("consumer://h/i?cluster=zoneAware", &two),
            Ok(RegistryMode::ZoneAware)
        );
        assert_eq!(of("consumer://h/i?cluster=failfast", &two), Ok(RegistryMode::Merge));
        assert_eq!(
            of(
                "consumer://h/i",
                &["nacos://b?cluster=prefer", "redis://a?cluster=replicate"]
            ),
            Ok(RegistryMode::Prefer)
        );
        assert_eq!(
            of("consumer://h/i", &["zookeeper://a", "nacos://b"]),
            Ok(RegistryMode::ZoneAware)
        );
    }

    #[test]
    fn an_unknown_mode_is_reported() {
        let error = of("consumer://h/i?registry.cluster=nonsense", &[]).unwrap_err();
        assert!(error.contains("nonsense") && error.contains("prefer"), "{error}");
        let registry = ServiceUrl::parse("zookeeper://a:1?cluster=failover").unwrap();
        let (mode, note) =
            RegistryMode::resolve(&ServiceUrl::parse("consumer://h/i").unwrap(), [&registry].into_iter()).unwrap();
        assert_eq!(mode, RegistryMode::ZoneAware);
        assert!(note.unwrap().contains("failover"));
    }
}
