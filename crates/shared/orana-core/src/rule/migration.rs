//! Migration rules, which select the registrations that consumers use (`MigrationRule`).

use std::sync::Arc;

/// A migration rule document of a consuming application.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct MigrationRule {
    /// The settings for all services.
    pub general: MigrationSettings,
    /// The settings for single services, by `INTERFACE[:VERSION]`.
    pub services: Vec<(Arc<str>, MigrationSettings)>,
    /// The settings for all services of an application, by its name.
    pub applications: Vec<(Arc<str>, MigrationSettings)>,
}

/// Settings for some services. Absent ones are those of the next more general level.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct MigrationSettings {
    /// Which registrations are used.
    pub step: Option<MigrationStep>,
    /// The number of application-level registrations for each interface-level one that is needed to prefer
    /// them.
    pub threshold: Option<f64>,
    /// The percentage of the consumers that prefer application-level registrations.
    pub proportion: Option<u32>,
    /// Whether the step applies even if it leaves no provider.
    pub force: Option<bool>,
}

/// Which registrations of providers a consumer uses.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum MigrationStep {
    /// Both. Of a provider with both, the application-level one is used.
    #[default]
    ApplicationFirst,
    /// Interface-level ones only.
    ForceInterface,
    /// Application-level ones only.
    ForceApplication,
}

impl MigrationStep {
    /// The step with this name. `None` if it is unknown.
    pub fn from_name(name: &str) -> Option<MigrationStep> {
        match name.to_ascii_uppercase().as_str() {
            "APPLICATION_FIRST" => Some(MigrationStep::ApplicationFirst),
            "FORCE_INTERFACE" => Some(MigrationStep::ForceInterface),
            "FORCE_APPLICATION" => Some(MigrationStep::ForceApplication),
            _ => None,
        }
    }
}
