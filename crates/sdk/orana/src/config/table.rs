//! The table of known keys: the sections of Dubbo's configuration and their attributes
//! (`org.apache.dubbo.config.*Config` of 3.3).

mod attributes;
mod orana_attributes;

use self::attributes::*;
use super::attribute::{Attribute, AttributeType, flag};
use super::settings::SettingLevel;

/// A section: `dubbo.NAME.…`.
#[derive(Debug)]
pub(super) struct ConfigSection {
    /// The singular name.
    pub(super) name: &'static str,
    /// The plural name, used with identifiers: `dubbo.registries.ID.…`.
    pub(super) plural: &'static str,
    pub(super) shape: KeyShape,
    /// How specific the settings of the section are.
    pub(super) level: SettingLevel,
    pub(super) attributes: &'static [&'static [Attribute]],
    /// Known groups of keys below the section that have no effect.
    pub(super) nested: &'static [&'static str],
}

/// What can stand between the name of a section and an attribute.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum KeyShape {
    /// Nothing, or an identifier after the plural name.
    Plain,
    /// An interface, and optionally one of its methods.
    PerInterface,
    /// Anything: the whole section is ignored, for this reason.
    Ignored(&'static str),
}

impl ConfigSection {
    pub(super) fn attributes(&self) -> impl Iterator<Item = &'static Attribute> {
        self.attributes.iter().flat_map(|part| part.iter())
    }

    pub(super) fn attribute(&self, kebab: &str) -> Option<&'static Attribute> {
        self.attributes().find(|attribute| attribute.name == kebab)
    }
}

/// The attribute of a method with this name in kebab-case.
pub(super) fn method_attribute(kebab: &str) -> Option<&'static Attribute> {
    METHOD
        .iter()
        .chain(METHOD_ALONE)
        .chain(orana_attributes::CALLS)
        .chain(orana_attributes::SERVED_CALLS)
        .find(|attribute| attribute.name == kebab)
}

/// The only attribute of a method argument.
pub(super) const ARGUMENT: Attribute = flag("callback");

/// The older spelling of `retries`: `retry=false` means no retries.
pub(super) const RETRY: &str = "retry";

/// Why a section or attribute of Dubbo has no effect.
pub(super) const NOT_SUPPORTED: &str = "this SDK does not support this setting of Dubbo Java";

/// A section with a plural name and without nested groups.
const fn section(
    name: &'static str,
    plural: &'static str,
    shape: KeyShape,
    attributes: &'static [&'static [Attribute]],
) -> ConfigSection {
    ConfigSection {
        name,
        plural,
        shape,
        level: match shape {
            KeyShape::PerInterface => SettingLevel::Interface,
            KeyShape::Plain | KeyShape::Ignored(_) => SettingLevel::Defaults,
        },
        attributes,
        nested: &[],
    }
}

pub(super) const APPLICATION_SECTION: &ConfigSection = &ConfigSection {
    level: SettingLevel::Application,
    ..section("application", "applications", KeyShape::Plain, &[COMMON, APPLICATION])
};
pub(super) const MODULE_SECTION: &ConfigSection = &ConfigSection {
    level: SettingLevel::Module,
    ..section("module", "modules", KeyShape::Plain, &[COMMON, MODULE])
};
pub(super) const REGISTRY_SECTION: &ConfigSection =
    &section("registry", "registries", KeyShape::Plain, &[COMMON, ADDRESS, REGISTRY]);
pub(super) const CONFIG_CENTER_SECTION: &ConfigSection = &section(
    "config-center",
    "config-centers",
    KeyShape::Plain,
    &[COMMON, ADDRESS, CONFIG_CENTER],
);
pub(super) const METADATA_REPORT_SECTION: &ConfigSection = &section(
    "metadata-report",
    "metadata-reports",
    KeyShape::Plain,
    &[COMMON, ADDRESS, METADATA_REPORT],
);
pub(super) const MONITOR_SECTION: &ConfigSection =
    &section("monitor", "monitors", KeyShape::Plain, &[COMMON, ADDRESS, MONITOR]);
pub(super) const SSL_SECTION: &ConfigSection = &section("ssl", "ssls", KeyShape::Plain, &[SSL, orana_attributes::SSL]);
pub(super) const PROTOCOL_SECTION: &ConfigSection = &ConfigSection {
    nested: &["triple"],
    ..section("protocol", "protocols", KeyShape::Plain, &[COMMON, SERVER, PROTOCOL])
};
pub(super) const CONSUMER_SECTION: &ConfigSection = &section(
    "consumer",
    "consumers",
    KeyShape::Plain,
    &[
        COMMON,
        METHOD,
        INTERFACE,
        REFERENCE,
        CONSUMER_ALONE,
        orana_attributes::CALLS,
        orana_attributes::REFERENCE,
    ],
);
pub(super) const PROVIDER_SECTION: &ConfigSection = &section(
    "provider",
    "providers",
    KeyShape::Plain,
    &[
        COMMON,
        METHOD,
        INTERFACE,
        SERVICE,
        SERVER,
        PROVIDER_ALONE,
        orana_attributes::SERVED_CALLS,
        orana_attributes::SERVICE,
    ],
);
pub(super) const REFERENCE_SECTION: &ConfigSection = &section(
    "reference",
    "references",
    KeyShape::PerInterface,
    &[
        COMMON,
        METHOD,
        INTERFACE,
        REFERENCE,
        REFERENCE_ALONE,
        orana_attributes::CALLS,
        orana_attributes::REFERENCE,
    ],
);
pub(super) const SERVICE_SECTION: &ConfigSection = &section(
    "service",
    "services",
    KeyShape::PerInterface,
    &[
        COMMON,
        METHOD,
        INTERFACE,
        SERVICE,
        SERVICE_ALONE,
        orana_attributes::SERVED_CALLS,
        orana_attributes::SERVICE,
    ],
);

/// All sections.
pub(super) const SECTIONS: &[&ConfigSection] = &[
    APPLICATION_SECTION,
    MODULE_SECTION,
    REGISTRY_SECTION,
    CONFIG_CENTER_SECTION,
    METADATA_REPORT_SECTION,
    MONITOR_SECTION,
    PROTOCOL_SECTION,
    CONSUMER_SECTION,
    PROVIDER_SECTION,
    REFERENCE_SECTION,
    SERVICE_SECTION,
    &section("metrics", "metricses", KeyShape::Ignored(NOT_SUPPORTED), &[]),
    &section("tracing", "tracings", KeyShape::Ignored(NOT_SUPPORTED), &[]),
    SSL_SECTION,
    &section("scan", "scans", KeyShape::Ignored(NOT_SUPPORTED), &[]),
    &section("security", "securities", KeyShape::Ignored(NOT_SUPPORTED), &[]),
];

/// Sections that can have several instances, each with an identifier.
pub(super) const REPEATABLE_SECTIONS: &[&ConfigSection] = &[
    REGISTRY_SECTION,
    CONFIG_CENTER_SECTION,
    METADATA_REPORT_SECTION,
    PROTOCOL_SECTION,
];

/// Keys that belong to no section: Dubbo looks them up by their full name.
/// [`LayeredConfig::property`](super::Configuration::property) returns them.
pub(super) const STANDALONE_KEYS: &[(&str, AttributeType)] = &[
    ("dubbo.application.migration.step", AttributeType::MigrationStep),
    ("dubbo.application.migration.threshold", AttributeType::Ratio),
    (
        "dubbo.application.service-discovery.migration",
        AttributeType::MigrationStep,
    ),
    ("dubbo.properties.file", AttributeType::Text),
    ("dubbo.service.shutdown.wait", AttributeType::Count),
];

/// Standalone keys that Dubbo Java reads and this SDK does not.
pub(super) const IGNORED_STANDALONE_KEYS: &[&str] = &[
    "dubbo.application.manual-register",
    "dubbo.application.migration.delay",
    "dubbo.application.publish-instance",
    "dubbo.application.publish-interface",
    "dubbo.config-center.base-path",
    "dubbo.config-center.root-path",
    "dubbo.config.ignore-duplicated-interface",
    "dubbo.config.ignore-invalid-method-config",
    "dubbo.config.mode",
    "dubbo.connectivity.validation",
    "dubbo.env.keys",
    "dubbo.labels",
    "dubbo.mapping.cache.filePath",
    "dubbo.meta.cache.filePath",
    "dubbo.metadata-report.cas-retry-times",
    "dubbo.metadata-report.cas-retry-wait-time",
    "dubbo.migration-file.enable",
    "dubbo.migration.file",
    "dubbo.network.interface.ignored",
    "dubbo.network.interface.preferred",
    "dubbo.protocol.default-close-timeout",
    "dubbo.protocol.default-heartbeat",
    "dubbo.reconnect.reconnectTaskPeriod",
    "dubbo.reconnect.reconnectTaskTryCount",
    "dubbo.reselect.count",
    "dubbo.resolve.file",
    "dubbo.router.should-fail-fast",
    "dubbo.service.shutdown.wait.seconds",
    "dubbo.shutdown.hook",
    "dubbo.shutdownHook.listenIgnore",
    "dubbo.tag",
];
