//! A checked configuration. Computes the effective settings of the application, its registries,
//! protocols, references and services.

use std::collections::HashSet;
use std::fmt;

use orana_core::nearest_name;

use super::check;
use super::endpoint::{self, EndpointConfig};
use super::error::ConfigError;
use super::key::parse_key;
use super::layer::{ConfigEntry, ConfigLayer, KeySuffix};
use super::layers::Layers;
use super::origin::Origin;
use super::protocol::ProtocolConfig;
use super::section_resolver::{SectionQuery, resolve_section};
use super::settings::{Setting, SettingLevel, Settings};
use super::table::{
    APPLICATION_SECTION, CONFIG_CENTER_SECTION, CONSUMER_SECTION, ConfigSection, METADATA_REPORT_SECTION,
    MODULE_SECTION, PROTOCOL_SECTION, PROVIDER_SECTION, REFERENCE_SECTION, REGISTRY_SECTION, REPEATABLE_SECTIONS,
    SERVICE_SECTION,
};
use super::warning::{ConfigWarning, WarningList};

/// A checked configuration. The default is empty.
#[derive(Clone, Default)]
pub(crate) struct LayeredConfig {
    /// Weakest first, with placeholders replaced.
    layers: Vec<ConfigLayer>,
    warnings: Vec<ConfigWarning>,
}

/// Maximum number of identifiers in a section, for instance of registries.
const MAX_IDENTIFIERS: usize = 100;

/// Settings made in code, by the names of URL parameters (`timeout`, `say.timeout`, `reference.filter`).
/// The last value of a key counts.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct CodeSettings<'a> {
    /// For everything in the application.
    pub(crate) application: &'a [(String, String)],
    /// For all references of a consumer, or all services of a provider.
    pub(crate) defaults: &'a [(String, String)],
    /// For a single reference or service.
    pub(crate) interface: &'a [(String, String)],
}

impl LayeredConfig {
    /// Checks all layers.
    ///
    /// # Errors
    /// A value of the wrong type, a circular placeholder, or an address that is not a URL; each with its
    /// origin.
    pub(crate) fn load(layers: Layers) -> Result<LayeredConfig, ConfigError> {
        let mut layers = layers.sorted();
        let mut warnings = WarningList::default();
        check::replace_placeholders(&mut layers, &mut warnings)?;
        check::check(&layers, &mut warnings)?;
        let mut layered_config = LayeredConfig {
            layers,
            warnings: Vec::new(),
        };
        layered_config.check_identifiers(&mut warnings)?;
        layered_config.registries(&[])?;
        layered_config.config_centers()?;
        for report in layered_config.metadata_reports()?.into_iter().skip(1) {
            warnings.add(|| ConfigWarning::NoEffect {
                given: report.url.address(),
                origin: report.origin,
                why: "only the first metadata report is used",
            });
        }
        layered_config.warnings = warnings.finish();
        Ok(layered_config)
    }

    /// Warnings: unknown keys with the nearest known one, keys without effect, placeholders without a
    /// value.
    pub(crate) fn warnings(&self) -> &[ConfigWarning] {
        &self.warnings
    }

    /// The strongest value of a standalone key, which belongs to no section, such as
    /// `dubbo.service.shutdown.wait`.
    pub(crate) fn property(&self, key: &str) -> Option<(&str, &Origin)> {
        let mut entries = self.layers.iter().rev().flat_map(|layer| layer.entries.iter().rev());
        let entry = entries.find(|entry| !entry.value.trim().is_empty() && entry.matches(key))?;
        Some((entry.value.trim(), &entry.origin))
    }

    /// The settings of the application: `name`, `owner`, … `name` is the name set in code.
    pub(crate) fn application(&self, name: Option<&str>) -> Settings {
        let code = name.map(|name| ("name".to_owned(), name.to_owned()));
        let mut settings = Settings::default();
        self.insert_section(APPLICATION_SECTION, code.as_slice(), &mut settings);
        settings
    }

    /// The settings `dubbo.monitor.*`.
    pub(crate) fn monitor(&self) -> Settings {
        let mut settings = Settings::default();
        self.insert_section(super::table::MONITOR_SECTION, &[], &mut settings);
        settings
    }

    /// The settings `dubbo.ssl.*`.
    pub(crate) fn ssl(&self) -> Settings {
        let mut settings = Settings::default();
        self.insert_section(super::table::SSL_SECTION, &[], &mut settings);
        settings
    }

    /// The registries from the configuration and from code. Registries with identifiers replace the one
    /// without.
    ///
    /// If `code` has exactly one registry, a property, an environment variable or a document of the
    /// config center without identifier replaces it. A file without identifier is weaker and only
    /// counts if `code` is empty.
    ///
    /// # Errors
    /// [`ConfigError::Address`] for an address in `code`.
    pub(crate) fn registries(&self, code: &[String]) -> Result<Vec<EndpointConfig>, ConfigError> {
        self.registries_for(&[], code)
    }

    /// Does the same as [`LayeredConfig::registries`] for an application with settings from code.
    ///
    /// # Errors
    /// Those of [`LayeredConfig::registries`].
    pub(crate) fn registries_for(
        &self,
        application: &[(String, String)],
        code: &[String],
    ) -> Result<Vec<EndpointConfig>, ConfigError> {
        let mut of_application = Settings::default();
        self.insert_section(APPLICATION_SECTION, application, &mut of_application);
        let mut found = Vec::new();
        let mut add = |id: Option<&str>, mut settings: Settings| -> Result<(), ConfigError> {
            // An application can set these for all its registries. Settings of the registry itself are
            // stronger.
            for attribute in ["enable-file-cache", "register-mode", "enable-empty-protection"] {
                if let Some(setting) = of_application.get(attribute) {
                    let key = if attribute == "enable-file-cache" {
                        "file-cache"
                    } else {
                        attribute
                    };
                    settings.insert(Setting {
                        key: key.to_owned(),
                        in_url: true,
                        ..setting.clone()
                    });
                }
            }
            found.extend(endpoint::endpoints(id, &settings)?);
            Ok(())
        };
        // Several addresses have no settings in common.
        let nothing = LayeredConfig::default();
        let layered_config = if code.len() == 1 { self } else { &nothing };
        for address in code {
            let code = [(endpoint::ADDRESS.to_owned(), address.clone())];
            let mut settings = Settings::default();
            layered_config.insert_section(REGISTRY_SECTION, &code, &mut settings);
            add(None, settings)?;
        }
        for (id, settings) in self.instances(REGISTRY_SECTION, code.is_empty()) {
            add(id.as_deref(), settings)?;
        }
        Ok(found)
    }

    /// The config centers.
    ///
    /// # Errors
    /// None after a successful [`LayeredConfig::load`].
    pub(crate) fn config_centers(&self) -> Result<Vec<EndpointConfig>, ConfigError> {
        self.endpoints(CONFIG_CENTER_SECTION)
    }

    /// The metadata reports.
    ///
    /// # Errors
    /// None after a successful [`LayeredConfig::load`].
    pub(crate) fn metadata_reports(&self) -> Result<Vec<EndpointConfig>, ConfigError> {
        self.endpoints(METADATA_REPORT_SECTION)
    }

    /// The protocols of a provider. Empty if none is configured.
    pub(crate) fn protocols(&self) -> Vec<ProtocolConfig> {
        let protocol = |(id, settings): (Option<String>, Settings)| ProtocolConfig {
            name: settings.text("name").or(id.as_deref()).unwrap_or("dubbo").to_owned(),
            id,
            settings,
        };
        let instances = self.instances(PROTOCOL_SECTION, true);
        instances.into_iter().map(protocol).collect()
    }

    /// The effective settings of a reference. From weak to strong: application, module, consumer,
    /// `dubbo.reference.…`, the reference itself, its methods. `methods` are the known methods of the
    /// interface: settings of other methods are ignored (see [`LayeredConfig::unknown_methods`]), and
    /// environment variables can name them. If it is empty, all methods are accepted.
    pub(crate) fn reference(&self, interface: &str, methods: &[&str], code: &CodeSettings<'_>) -> Settings {
        let mut settings = self.application_settings(code);
        self.insert_section(CONSUMER_SECTION, code.defaults, &mut settings);
        self.insert_interface(REFERENCE_SECTION, interface, methods, code.interface, &mut settings);
        settings
    }

    /// The effective settings of a service, as for a reference. The settings of `protocol` are stronger
    /// than the settings of the provider and weaker than the settings of the service.
    pub(crate) fn service(
        &self,
        interface: &str,
        methods: &[&str],
        protocol: Option<&ProtocolConfig>,
        code: &CodeSettings<'_>,
    ) -> Settings {
        let mut settings = self.application_settings(code);
        self.insert_section(PROVIDER_SECTION, code.defaults, &mut settings);
        for setting in protocol.iter().flat_map(|protocol| protocol.settings.iter()) {
            settings.insert(Setting {
                level: SettingLevel::Protocol,
                ..setting.clone()
            });
        }
        self.insert_interface(SERVICE_SECTION, interface, methods, code.interface, &mut settings);
        settings
    }

    /// Warnings about settings for methods that the interface does not have.
    pub(crate) fn unknown_methods(&self, interface: &str, methods: &[&str]) -> Vec<ConfigWarning> {
        let mut warnings = Vec::new();
        if methods.is_empty() {
            return warnings;
        }
        for section in [REFERENCE_SECTION, SERVICE_SECTION] {
            let prefix = format!("dubbo.{}.{interface}", section.name);
            for entry in self.entries() {
                let Some(rest @ KeySuffix::Dotted(_)) = entry.suffix(&prefix) else {
                    continue;
                };
                let method = parse_key(section, &rest, &[]).and_then(|(method, _)| method);
                if let Some(method) = method.filter(|method| !methods.contains(method)) {
                    warnings.push(ConfigWarning::UnknownMethod {
                        given: entry.key.clone(),
                        origin: entry.origin.clone(),
                        nearest: nearest_name(method, methods.iter().copied())
                            .unwrap_or_default()
                            .to_owned(),
                    });
                }
            }
        }
        warnings
    }

    fn entries(&self) -> impl Iterator<Item = &ConfigEntry> {
        self.layers.iter().flat_map(|layer| &layer.entries)
    }

    /// The settings of application and module, which apply to everything.
    fn application_settings(&self, code: &CodeSettings<'_>) -> Settings {
        let mut settings = Settings::default();
        self.insert_section(APPLICATION_SECTION, code.application, &mut settings);
        self.insert_section(MODULE_SECTION, &[], &mut settings);
        settings
    }

    fn insert_interface(
        &self,
        section: &'static ConfigSection,
        interface: &str,
        methods: &[&str],
        code: &[(String, String)],
        settings: &mut Settings,
    ) {
        // `dubbo.reference.timeout`, for all references, is weaker than any setting of a single
        // reference (`ReferenceConfigBase.preProcessRefresh`).
        self.insert_section(section, &[], settings);
        let prefix = format!("dubbo.{}.{interface}", section.name);
        self.insert(section, &prefix, Some(methods), code, settings);
        settings.join_appending();
    }

    /// Adds the settings of a section without identifier or interface.
    fn insert_section(&self, section: &'static ConfigSection, code: &[(String, String)], settings: &mut Settings) {
        self.insert(section, &format!("dubbo.{}", section.name), None, code, settings);
    }

    fn insert(
        &self,
        section: &'static ConfigSection,
        prefix: &str,
        methods: Option<&[&str]>,
        code: &[(String, String)],
        settings: &mut Settings,
    ) {
        let query = SectionQuery {
            section,
            prefix,
            methods,
            code,
        };
        resolve_section(&self.layers, &query, settings);
    }

    fn endpoints(&self, section: &'static ConfigSection) -> Result<Vec<EndpointConfig>, ConfigError> {
        let instances = self.instances(section, true).into_iter();
        let endpoints = instances.map(|(id, settings)| endpoint::endpoints(id.as_deref(), &settings));
        Ok(endpoints.collect::<Result<Vec<_>, _>>()?.concat())
    }

    /// The settings of each identifier. Without identifiers and if `single_too` is set, the settings of
    /// the section itself (`AbstractConfigManager.loadConfigsOfTypeFromProps`).
    fn instances(&self, section: &'static ConfigSection, single_too: bool) -> Vec<(Option<String>, Settings)> {
        let settings = |prefix: &str| {
            let mut settings = Settings::default();
            self.insert(section, prefix, None, &[], &mut settings);
            settings
        };
        let identifiers = self.identifiers(section);
        let single = format!("dubbo.{}", section.name);
        if identifiers.is_empty() && single_too && self.entries().any(|entry| entry.suffix(&single).is_some()) {
            return vec![(None, settings(&single))];
        }
        let identified = |id: String| {
            let settings = settings(&format!("dubbo.{}.{id}", section.plural));
            (Some(id), settings)
        };
        identifiers.into_iter().map(identified).collect()
    }

    /// The identifiers below `dubbo.registries` and similar sections, strongest layer first. Environment
    /// variables cannot add identifiers, because their names do not show where an identifier ends.
    fn identifiers(&self, section: &ConfigSection) -> Vec<String> {
        let plural = format!("dubbo.{}", section.plural);
        let mut identifiers: Vec<String> = Vec::new();
        let mut known = HashSet::new();
        for entry in self.layers.iter().rev().flat_map(|layer| &layer.entries) {
            if let Some(KeySuffix::Dotted(rest)) = entry.suffix(&plural)
                && let Some((id, _)) = rest.split_once('.')
                && !id.is_empty()
                && known.insert(id)
            {
                identifiers.push(id.to_owned());
            }
        }
        identifiers
    }

    /// Warns of settings without identifier if others have identifiers, and rejects too many
    /// identifiers.
    fn check_identifiers(&self, warnings: &mut WarningList) -> Result<(), ConfigError> {
        for section in REPEATABLE_SECTIONS {
            let count = self.identifiers(section).len();
            if count > MAX_IDENTIFIERS {
                return Err(ConfigError::Identifiers {
                    section: section.plural,
                    count,
                    limit: MAX_IDENTIFIERS,
                });
            }
            if count == 0 {
                continue;
            }
            let prefix = format!("dubbo.{}", section.name);
            for entry in self.entries() {
                let below = entry.suffix(&prefix);
                if below.is_some_and(|rest| parse_key(section, &rest, &[]).is_some()) {
                    warnings.add(|| ConfigWarning::NoEffect {
                        given: entry.key.clone(),
                        origin: entry.origin.clone(),
                        why: "other entries of this section have identifiers; only those are used",
                    });
                }
            }
        }
        Ok(())
    }
}

/// Prints the number of entries in each layer, without values.
impl fmt::Debug for LayeredConfig {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let counts = self.layers.iter().map(|layer| (layer.rank, layer.entries.len()));
        f.debug_map().entries(counts).finish()
    }
}
