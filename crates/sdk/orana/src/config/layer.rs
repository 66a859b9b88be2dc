//! One configuration source: its entries as written, and lookup in any spelling.

use super::origin::Origin;
use super::spelling::{kebab, strip_prefix_any_case, variable};

/// The precedence of a layer; later ones win (`Environment.getPrefixedConfiguration`). `Code` has no
/// layer but takes part in the order.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum LayerRank {
    File,
    Code,
    GlobalExternal,
    ApplicationExternal,
    Environment,
    Property,
}

/// One entry of a source.
#[derive(Clone)]
pub(super) struct ConfigEntry {
    /// The key as written.
    pub(super) key: String,
    pub(super) value: String,
    pub(super) origin: Origin,
}

/// The entries of one source, in their order.
#[derive(Clone)]
pub(super) struct ConfigLayer {
    pub(super) rank: LayerRank,
    pub(super) entries: Vec<ConfigEntry>,
}

/// The part of a key after a prefix.
pub(super) enum KeySuffix<'a> {
    /// Of a key with dots, as written.
    Dotted(&'a str),
    /// Of an environment variable. Each `_` can be a dot or a dash.
    Variable(&'a str),
}

impl ConfigEntry {
    /// Whether the entry is an environment variable, whose name can have another spelling.
    pub(super) fn is_variable(&self) -> bool {
        matches!(self.origin, Origin::Variable(_))
    }

    /// The part of the key after `prefix`, which has no dot at its end. `None` for blank values, which
    /// count as absent.
    pub(super) fn suffix(&self, prefix: &str) -> Option<KeySuffix<'_>> {
        if self.value.trim().is_empty() {
            return None;
        }
        let dotted = strip_prefix_any_case(&self.key, prefix).and_then(|rest| rest.strip_prefix('.'));
        if let Some(rest) = dotted.filter(|rest| !rest.is_empty()) {
            return Some(KeySuffix::Dotted(rest));
        }
        if !self.is_variable() {
            return None;
        }
        let rest = strip_prefix_any_case(&self.key, &variable(prefix))?.strip_prefix('_')?;
        (!rest.is_empty()).then_some(KeySuffix::Variable(rest))
    }

    /// Whether the entry sets `key`, as written or as an environment variable.
    pub(super) fn matches(&self, key: &str) -> bool {
        self.key == key || (self.is_variable() && self.key.eq_ignore_ascii_case(&variable(key)))
    }
}

impl KeySuffix<'_> {
    /// The suffix as the name of an attribute.
    pub(super) fn attribute(&self) -> String {
        match self {
            KeySuffix::Dotted(rest) | KeySuffix::Variable(rest) => kebab(rest),
        }
    }
}
