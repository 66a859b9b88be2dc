//! The effect of single overrides on a URL, for explanations.

use std::sync::Arc;

use orana_core::rule::{OverrideMode, RuleLocation};

use super::OverrideContext;
use super::compiled_override::CompiledOverride;
use super::url_overlay::UrlOverlay;

/// What one override changed in a URL, or why it does not apply.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct OverrideEffect {
    /// The location of the rule.
    pub location: RuleLocation,
    /// The text of the rule.
    pub text: Arc<str>,
    /// The first reason why the override does not apply; `None` if it applies.
    pub mismatch: Option<String>,
    /// Changed parameters. Empty if all had the value already.
    pub changes: Vec<ParameterChange>,
    /// Keys that already had the value. The override still decides them, whatever earlier overrides set.
    pub unchanged: Vec<Box<str>>,
    /// Keys that rules are not allowed to set, because they could run code or write files.
    pub forbidden: Vec<Arc<str>>,
}

/// A changed parameter.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct ParameterChange {
    /// The key.
    pub key: Box<str>,
    /// The old value; `None` if there was none.
    pub before: Option<Box<str>>,
    /// The new value.
    pub after: Box<str>,
}

impl OverrideEffect {
    /// Returns true if the value of `key` comes from this override.
    pub fn decides(&self, key: &str) -> bool {
        self.changes.iter().any(|change| *change.key == *key)
            || self.unchanged.iter().any(|unchanged| **unchanged == *key)
    }

    /// Returns true if the override applies to the URL.
    pub fn applied(&self) -> bool {
        self.mismatch.is_none()
    }

    pub(super) fn new(
        rule: &CompiledOverride,
        overlay: &mut UrlOverlay<'_>,
        context: &OverrideContext<'_>,
    ) -> OverrideEffect {
        let (mut changes, mut unchanged) = (Vec::new(), Vec::new());
        let mismatch = rule.check(overlay, context).err();
        if mismatch.is_none() {
            rule.apply(overlay, |key, before, after| match before == Some(after) {
                true => unchanged.push(key.into()),
                false => changes.push(ParameterChange {
                    key: key.into(),
                    before: before.map(Box::from),
                    after: after.into(),
                }),
            });
        }
        OverrideEffect {
            location: rule.location.clone(),
            text: Arc::clone(&rule.text),
            mismatch,
            changes,
            unchanged,
            forbidden: rule.forbidden.clone(),
        }
    }
}

impl CompiledOverride {
    /// Sets the parameters in a URL. Calls `on_set` with the key, the old and the new value of each.
    pub(super) fn apply(&self, overlay: &mut UrlOverlay<'_>, mut on_set: impl FnMut(&str, Option<&str>, &str)) {
        for (key, value) in &self.parameters {
            let before = overlay.value(key);
            if self.mode == OverrideMode::Absent && before.is_some() {
                continue;
            }
            on_set(key, before, value);
            if before != Some(value) {
                overlay.set(key, value);
            }
        }
    }
}
