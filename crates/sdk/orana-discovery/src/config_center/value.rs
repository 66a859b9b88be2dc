//! The value of a key as subscribers see it, and how updates change it. No I/O; time is an argument.

use std::sync::Arc;

use tokio::time::Instant;

use super::{ConfigContent, ConfigUpdate};
use crate::notification::Freshness;

/// The known value of a key.
#[derive(Clone, Debug, PartialEq)]
pub struct ConfigValue {
    /// The complete text. `None` if there is none, or nothing is known yet; see
    /// [`ConfigValue::freshness`].
    pub text: ConfigContent,
    /// How current the text is. While the center is unreachable, the text stays and is stale.
    pub freshness: Freshness,
    /// Why the newest text in the center cannot be used. `text` is the previous one then.
    pub problem: Option<Arc<str>>,
    /// Whether the value comes from a member without quorum, which may be lagging.
    pub is_provisional: bool,
}

impl ConfigValue {
    /// A value before the first update.
    pub(super) fn not_ready() -> ConfigValue {
        ConfigValue {
            text: None,
            freshness: Freshness::NotReady,
            problem: None,
            is_provisional: false,
        }
    }

    /// Applies an update. A text longer than `limit` bytes, or an unreadable one, is reported as
    /// `problem`, and the previous text stays. Returns `true` if subscribers must be notified; a change
    /// of freshness alone is no reason.
    pub(super) fn apply(&mut self, update: ConfigUpdate, limit: usize) -> bool {
        let first = self.freshness == Freshness::NotReady;
        self.freshness = Freshness::Fresh;
        let (text, problem) = match update {
            Ok(Some(text)) if text.len() > limit => {
                let message = format!(
                    "content too long: {} bytes, maximum {limit}; the previous content stays in effect",
                    text.len()
                );
                (self.text.clone(), Some(message.into()))
            }
            Ok(text) => (text.filter(|text| !text.is_empty()), None),
            Err(error) => (self.text.clone(), Some(error.to_string().into())),
        };
        let changed = self.text != text || self.problem != problem;
        self.text = text;
        self.problem = problem;
        let was_provisional = std::mem::take(&mut self.is_provisional);
        first || changed || was_provisional
    }

    /// Applies an update from a member without quorum. It is better than nothing, but may be older than a known value.
    pub(super) fn apply_provisional(&mut self, update: ConfigUpdate, limit: usize) -> bool {
        if self.is_known() {
            return false;
        }
        self.apply(update, limit);
        self.is_provisional = true;
        true
    }

    /// The center is unreachable since `since`.
    pub(super) fn mark_stale(&mut self, since: Instant) {
        if self.freshness == Freshness::Fresh {
            self.freshness = Freshness::Stale { since };
        }
    }

    /// The center is reachable again and watches this key.
    pub(super) fn mark_fresh(&mut self) {
        if self.freshness != Freshness::NotReady {
            self.freshness = Freshness::Fresh;
        }
    }

    /// Whether any update has arrived.
    pub fn is_known(&self) -> bool {
        self.freshness != Freshness::NotReady
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::error::{RegistryError, RegistryErrorKind};

    fn content(text: &str) -> Result<ConfigContent, RegistryError> {
        Ok(Some(text.into()))
    }

    #[test]
    fn an_empty_text_is_absent_and_absent_differs_from_unknown() {
        let mut value = ConfigValue::not_ready();
        assert!(!value.is_known());
        assert!(value.apply(Ok(None), 10));
        assert!(value.is_known() && value.text.is_none());
        assert!(!value.apply(content(""), 10));
        assert!(value.apply(content("a"), 10));
        assert!(!value.apply(content("a"), 10));
        assert!(value.apply(Ok(None), 10));
    }

    #[test]
    fn a_text_that_is_too_long_or_unreadable_does_not_replace_the_previous_one() {
        let mut value = ConfigValue::not_ready();
        value.apply(content("good"), 10);
        assert!(value.apply(content("far too long"), 10));
        assert_eq!(value.text.as_deref(), Some("good"));
        assert!(value.problem.as_deref().unwrap().contains("12 bytes, maximum 10"));
        let unreadable = RegistryError::new(RegistryErrorKind::Failed, "h:1", "no utf-8");
        assert!(value.apply(Err(unreadable.clone()), 10));
        assert!(!value.apply(Err(unreadable), 10));
        assert_eq!(value.text.as_deref(), Some("good"));
        // The same text counts as a change, because the problem is solved.
        assert!(value.apply(content("good"), 10));
        assert_eq!(value.problem, None);
    }

    #[test]
    fn a_provisional_update_counts_only_as_the_first_one() {
        let mut value = ConfigValue::not_ready();
        assert!(value.apply_provisional(content("a"), 10) && value.is_provisional);
        assert!(value.apply(content("a"), 10) && !value.is_provisional);
        assert!(!value.apply_provisional(content("older"), 10) && !value.apply_provisional(Ok(None), 10));
        assert_eq!(value.text.as_deref(), Some("a"));
    }

    #[test]
    fn an_unusable_first_text_counts_as_a_known_absence() {
        let mut value = ConfigValue::not_ready();
        assert!(value.apply(content("far too long"), 10));
        assert!(value.is_known() && value.text.is_none() && value.problem.is_some());
    }

    #[test]
    fn a_known_value_is_stale_since_the_first_disconnect() {
        let (first, second) = (Instant::now(), Instant::now() + std::time::Duration::from_secs(1));
        let mut value = ConfigValue::not_ready();
        value.mark_stale(first);
        value.mark_fresh();
        assert!(!value.is_known());
        value.apply(content("a"), 10);
        value.mark_stale(first);
        value.mark_stale(second);
        assert_eq!(value.freshness, Freshness::Stale { since: first });
        assert_eq!(value.text.as_deref(), Some("a"));
        assert!(!value.apply(content("a"), 10));
        assert_eq!(value.freshness, Freshness::Fresh);
    }
}
