//! An override, compiled for comparison with many URLs.

use std::sync::Arc;

use ahash::AHashSet;
use orana_core::ServiceKey;
use orana_core::rule::{Override, OverrideMode, RuleError, RuleLocation};

use super::SettingCheck;
use super::match_block::MatchBlock;
use crate::work_budget::spend;

/// Keys that select URLs or describe the rule. They are never set as parameters
/// (`AbstractConfigurator.genConditionKeys`).
const RULE_KEYS: [&str; 11] = [
    "application",
    "category",
    "check",
    "compatible_config",
    "configVersion",
    "dynamic",
    "enabled",
    "group",
    "interfaces",
    "side",
    "version",
];

/// Keys that could run code or write files for anyone with write access to the registry
/// (`AbstractConfiguratorListener.initSecurityKey`). Dubbo removes them from documents only; here no
/// rule can set them.
const FORBIDDEN_KEYS: [&str; 5] = ["accesslog.fixed.path", "router", "rule", "runtime", "type"];

/// A list of addresses.
pub(super) type AddressTexts = AHashSet<Arc<str>>;

/// A compiled override.
#[derive(Clone, Debug)]
pub(super) struct CompiledOverride {
    pub(super) location: RuleLocation,
    pub(super) text: Arc<str>,
    pub(super) mode: OverrideMode,
    pub(super) enabled: bool,
    pub(super) versioned: bool,
    pub(super) side: Option<Arc<str>>,
    pub(super) host: Arc<str>,
    pub(super) port: Option<u16>,
    /// `None` for every application.
    pub(super) application: Option<Arc<str>>,
    /// `None` for every service.
    pub(super) service: Option<ServiceKey>,
    /// The list `providerAddresses`; `None` for every provider. Addresses are compared as text; networks and
    /// ranges are not supported, as in Dubbo.
    pub(super) providers: Option<Arc<AddressTexts>>,
    pub(super) conditions: Vec<(Arc<str>, Arc<str>)>,
    pub(super) match_block: Option<MatchBlock>,
    /// The parameters that the override sets.
    pub(super) parameters: Vec<(Arc<str>, Arc<str>)>,
    /// Keys that the rule tries to set but is not allowed to.
    pub(super) forbidden: Vec<Arc<str>>,
}

impl CompiledOverride {
    /// The work of checking and applying it for one URL, apart from its `match` block.
    pub(super) fn work(&self) -> usize {
        16 * (1 + self.conditions.len() + self.parameters.len())
    }

    pub(super) fn new(rule: &Override, providers: Option<Arc<AddressTexts>>) -> CompiledOverride {
        // A short document can expand to thousands of overrides.
        spend(size_of::<CompiledOverride>() + 4 * rule.text.len());
        let (forbidden, parameters): (Vec<_>, Vec<_>) = settable_parameters(&rule.parameters)
            .into_iter()
            .partition(|(key, _)| FORBIDDEN_KEYS.contains(&&**key));
        CompiledOverride {
            location: rule.location.clone(),
            text: Arc::clone(&rule.text),
            mode: rule.mode,
            enabled: rule.enabled,
            versioned: rule.versioned,
            side: rule.side.clone(),
            host: Arc::clone(&rule.host),
            port: rule.port.filter(|port| *port != 0),
            application: rule.application.clone().filter(|application| &**application != "*"),
            service: (&*rule.service != "*").then(|| ServiceKey::parse(&rule.service)),
            providers,
            conditions: rule
                .conditions
                .iter()
                .filter(|(_, value)| &**value != "*")
                .cloned()
                .collect(),
            match_block: rule.matching.as_ref().map(MatchBlock::new),
            parameters,
            forbidden: forbidden.into_iter().map(|(key, _)| key).collect(),
        }
    }

    /// Problems to log: an invalid `match` block, and values that `check` rejects.
    pub(super) fn problems(&self, check: SettingCheck) -> impl Iterator<Item = RuleError> {
        let invalid_match = self.match_block.as_ref().and_then(MatchBlock::problem);
        let without_effect = self.parameters.iter().filter_map(move |(key, value)| check(key, value));
        let invalid_address = self.match_block.as_ref().and_then(MatchBlock::address_problem);
        let reasons = invalid_match
            .map(Into::into)
            .into_iter()
            .chain(invalid_address)
            .chain(without_effect);
        reasons.map(|reason: String| RuleError::new(self.location.clone(), reason))
    }
}

/// Returns the parameters that are values to set. If a key occurs several times, the last value wins.
fn settable_parameters(parameters: &[(Arc<str>, Arc<str>)]) -> Vec<(Arc<str>, Arc<str>)> {
    let is_rule_key = |key: &str| key.is_empty() || key.starts_with('~') || RULE_KEYS.contains(&key);
    let mut settable: Vec<_> = parameters
        .iter()
        .filter(|(key, _)| !is_rule_key(key))
        .cloned()
        .collect();
    // The sort is stable, so after reversing, the last value of each key comes first and survives
    // `dedup`.
    settable.sort_by(|(one, _), (two, _)| one.cmp(two));
    settable.reverse();
    settable.dedup_by(|(one, _), (two, _)| one == two);
    settable.reverse();
    settable
}
