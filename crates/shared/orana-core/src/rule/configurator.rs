//! Configurators: rules that override parameters of consumers and providers (`Configurator`,
//! `ConfiguratorConfig`).

use std::sync::Arc;

use super::{ParameterMatch, RuleLocation, RuleScope, TextMatch};

/// A configurator document, or one `override://` or `absent://` URL, expanded into single overrides.
#[derive(Clone, Debug, PartialEq)]
pub struct OverrideRule {
    /// The location of the rule.
    pub location: RuleLocation,
    /// Whether the rule applies to a service or an application.
    pub scope: RuleScope,
    /// The overrides in document order, not sorted by priority.
    pub overrides: Vec<Override>,
}

/// Whether an override replaces existing values.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum OverrideMode {
    /// `override`: replaces existing values.
    Override,
    /// `absent`: only adds missing values.
    Absent,
}

/// How an address is compared (`AddressMatch`).
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum AddressMatch {
    /// `cird` (sic): the same text, a CIDR, or an address pattern (`10.0.0.0/8`, `10.0.*.1-20`).
    Cidr(Arc<str>),
    /// `wildcard`: `*` and `0.0.0.0` match every address, other texts are `prefix*suffix`.
    Wildcard(Arc<str>),
    /// `exact`: the same text.
    Exact(Arc<str>),
}

/// Parameters with the filters that select where they apply. A document item is expanded into one override
/// for each combination of address, application and service.
#[derive(Clone, Debug, PartialEq)]
pub struct Override {
    /// The location of the override.
    pub location: RuleLocation,
    /// The original text, or the equivalent URL, for explanations.
    pub text: Arc<str>,
    /// Whether existing values are replaced.
    pub mode: OverrideMode,
    /// Whether the override is active.
    pub enabled: bool,
    /// Order among overrides for the same host. Higher priorities are applied later and win.
    pub priority: i32,
    /// The host to which the override applies. `0.0.0.0` matches every host.
    pub host: Arc<str>,
    /// The port of the provider. `None` matches every port.
    pub port: Option<u16>,
    /// Whether the text has a `configVersion`, which changes how host, port and side are matched. Documents
    /// without one count as versioned.
    pub versioned: bool,
    /// `consumer` or `provider`. A versioned override without a side has no effect.
    pub side: Option<Arc<str>>,
    /// The application. `None` and `*` match every application.
    pub application: Option<Arc<str>>,
    /// The service key `group/interface:version`. `*` matches every service.
    pub service: Arc<str>,
    /// The provider addresses: `ip:port`, `ip`, `0.0.0.0`, `0.0.0.0:*` or `0.0.0.0:port`. `None` matches
    /// every provider.
    pub provider_addresses: Option<Vec<Arc<str>>>,
    /// Required parameter values. Names are stored without `~`; the value `*` matches everything.
    pub conditions: Vec<(Arc<str>, Arc<str>)>,
    /// Additional conditions of v3.0 documents.
    pub matching: Option<OverrideMatch>,
    /// The parameters to set, without the keys that describe the rule itself. Can be empty.
    pub parameters: Vec<(Arc<str>, Arc<str>)>,
}

/// The block `match` of a v3.0 document. All given parts must match.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct OverrideMatch {
    /// Compared with the local host on a consumer and with the provider host on a provider.
    pub address: Option<AddressMatch>,
    /// Compared with the `ip:port` of the URL that is changed.
    pub provider_address: Option<AddressMatch>,
    /// Compared with the service key. One must match; an empty list matches everything.
    pub services: Vec<TextMatch>,
    /// Compared with the application. One must match; an empty list matches everything.
    pub applications: Vec<TextMatch>,
    /// Required parameters. All must match.
    pub parameters: Vec<ParameterMatch>,
}
