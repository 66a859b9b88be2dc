//! The type of each URL parameter that the SDK reads as a flag or a number.
//!
//! The readers of a URL fall back to a default, because most URLs come from other programs. The program's own
//! values are checked here first, whether they come from code, a variable, a file or an address.

use orana_core::ServiceUrl;

use super::attribute::AttributeType;
use super::error::ConfigError;
use super::secret::redacted;
use super::settings::Settings;

/// The keys of each type.
const TYPES: &[(AttributeType, &[&str])] = &[
    (
        AttributeType::Flag,
        &[
            "accesslog.fixed.path",
            "adaptive-service",
            "check",
            "circuitbreaker",
            "clean",
            "dubbo.force.tag",
            "dynamic",
            "enable-empty-protection",
            "enable-timeout-countdown",
            "export",
            "file-cache",
            "lazy",
            "migration.force",
            "need-reexport",
            "outlier",
            "preferred",
            "reconnect",
            "register",
            "register-consumer-url",
            "registry_zone_force",
            "return",
            "save.file",
            "ssl-enabled",
            "sticky",
            "subscribe",
            "unicast",
            "use-as-config-center",
            "zookeeper.ensemble.tracker",
        ],
    ),
    (
        // In Dubbo, a negative value means the default or no limit.
        AttributeType::Integer,
        &[
            "accepts",
            "actives",
            "delay",
            "executes",
            "failbacktasks",
            "forks",
            "payload",
            "retries",
            "tps",
            "warmup",
            "weight",
        ],
    ),
    (
        AttributeType::Count,
        &[
            "adaptive-service.initial",
            "adaptive-service.least",
            "adaptive-service.most",
            "callbacks",
            "circuitbreaker.calls",
            "circuitbreaker.minimum",
            "circuitbreaker.open",
            "circuitbreaker.probes",
            "circuitbreaker.slow.time",
            "circuitbreaker.window",
            "connect.timeout",
            "connections",
            "hash.nodes",
            "heartbeat",
            "heartbeat.timeout",
            "outlier.calls",
            "outlier.consecutive",
            "outlier.ejection",
            "outlier.hosts",
            "outlier.interval",
            "outlier.longest",
            "retry.budget",
            "shareconnections",
            "timeout",
            "total.timeout",
            "tps.interval",
        ],
    ),
    (
        AttributeType::Percent,
        &[
            "broadcast.fail.percent",
            "circuitbreaker.faulty",
            "circuitbreaker.slow",
            "migration.promotion",
            "outlier.percent",
        ],
    ),
    (AttributeType::Indices, &["hash.arguments"]),
    (AttributeType::Ratio, &["migration.threshold"]),
    (AttributeType::MigrationStep, &["migration.step"]),
];

/// Keys that mean something else for a registry. There, `accepts` lists protocols, such as `dubbo,tri`.
const TEXTS_OF_ADDRESSES: &[&str] = &["accepts"];

/// The type of a key, which may begin with `default.` or with one of `methods`. Other keys belong to the program.
fn type_of(key: &str, methods: &[&str]) -> AttributeType {
    let find = |key: &str| TYPES.iter().find(|(_, keys)| keys.contains(&key));
    let without_method = key
        .split_once('.')
        .filter(|(method, _)| *method == "default" || methods.contains(method));
    let found = find(key).or_else(|| find(without_method?.1));
    found.map_or(AttributeType::Text, |(kind, _)| *kind)
}

impl Settings {
    /// Rejects a value that the SDK could not read. `methods` can have settings of their own.
    pub(crate) fn check(&self, methods: &[&str]) -> Result<(), ConfigError> {
        self.check_except(&[], methods)
    }

    /// The same for the settings of a registry, a config center or a metadata report.
    pub(super) fn check_of_address(&self) -> Result<(), ConfigError> {
        self.check_except(TEXTS_OF_ADDRESSES, &[])
    }

    fn check_except(&self, texts: &[&str], methods: &[&str]) -> Result<(), ConfigError> {
        for setting in self.iter() {
            if setting.value.trim().is_empty() || texts.contains(&setting.key.as_str()) {
                continue;
            }
            let kind = match (&*setting.key, setting.in_url) {
                ("port", false) => AttributeType::Port,
                ("default", false) => AttributeType::Flag,
                (key, _) => type_of(key, methods),
            };
            kind.check(setting.value.trim())
                .map_err(|expected| ConfigError::Value {
                    key: setting.key.clone(),
                    origin: setting.origin.clone(),
                    given: setting.redacted(),
                    expected,
                })?;
        }
        Ok(())
    }
}

/// Rejects a parameter of an address that the SDK could not read. The error is a sentence.
pub(crate) fn check_parameters(address: &ServiceUrl) -> Result<(), String> {
    for (key, value) in address.parameters() {
        if value.trim().is_empty() || TEXTS_OF_ADDRESSES.contains(&key) {
            continue;
        }
        if let Err(expected) = type_of(key, &[]).check(value.trim()) {
            let value = redacted(key, value);
            return Err(format!(
                "invalid value `{value}` of parameter `{key}`: expected {expected}"
            ));
        }
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::config::{CodeSettings, LayeredConfig, Layers};

    fn reference(layers: Layers, code: &[(String, String)]) -> Result<(), ConfigError> {
        let code = CodeSettings {
            application: &[],
            defaults: &[],
            interface: code,
        };
        LayeredConfig::load(layers)?
            .reference("a.B", &["say"], &code)
            .check(&["say"])
    }

    #[test]
    fn every_typed_key_rejects_a_word_from_every_source() {
        for key in TYPES.iter().flat_map(|(_, keys)| keys.iter()) {
            for key in [(*key).to_owned(), format!("say.{key}")] {
                let error = reference(Layers::new(), &[(key.clone(), "soon".to_owned())]).unwrap_err();
                assert!(
                    error.to_string().starts_with(&format!("`{key}` (code) is `soon`")),
                    "{error}"
                );
            }
            let line = format!("dubbo.consumer.parameters.{key}=soon");
            let error = reference(Layers::new().file("dubbo.properties", &line).unwrap(), &[]).unwrap_err();
            assert!(error.to_string().contains("dubbo.properties:1"), "{error}");
            let address = ServiceUrl::parse(&format!("zookeeper://h?{key}=soon")).unwrap();
            if !TEXTS_OF_ADDRESSES.contains(key) {
                assert!(check_parameters(&address).unwrap_err().contains(key));
            }
        }
    }

    #[test]
    fn a_registry_can_name_the_protocols_that_it_accepts() {
        for lines in [
            "dubbo.registry.address=zookeeper://h?accepts=dubbo,tri",
            "dubbo.registry.address=zookeeper://h\ndubbo.registry.accepts=-rest",
        ] {
            let layers = Layers::new().file("dubbo.properties", lines).unwrap();
            let registries = LayeredConfig::load(layers).unwrap().registries(&[]).unwrap();
            assert_eq!(check_parameters(&registries[0].url), Ok(()), "{lines}");
        }
    }

    #[test]
    fn every_variable_with_a_wrong_value_is_named() {
        for (name, value) in [
            ("DUBBO_REFERENCE_A_B_TIMEOUT", "3s"),
            ("DUBBO_CONSUMER_TIMEOUT", "-1"),
            ("DUBBO_MONITOR_INTERVAL", "1m"),
            ("DUBBO_MONITOR_INTERVAL", "0"),
            ("DUBBO_SERVICE_SHUTDOWN_WAIT", "10s"),
            ("DUBBO_APPLICATION_MIGRATION_STEP", "FORCE"),
            ("DUBBO_APPLICATION_MIGRATION_THRESHOLD", "80%"),
        ] {
            let layers = Layers::new().environment([(name.to_owned(), value.to_owned())]);
            let error = reference(layers, &[]).unwrap_err();
            assert!(error.to_string().contains(name), "{error}");
        }
    }

    #[test]
    fn values_of_dubbo_and_keys_of_the_program_are_accepted() {
        let code = [
            ("retries", "-1"),
            ("sticky", "TRUE"),
            ("timeout", ""),
            ("hash.arguments", "0, 1"),
            ("database.timeout", "5s"),
            ("port", "http"),
        ];
        let code = code.map(|(key, value)| (key.to_owned(), value.to_owned()));
        assert_eq!(reference(Layers::new(), &code), Ok(()));
    }
}
