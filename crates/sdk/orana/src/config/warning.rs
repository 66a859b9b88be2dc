//! Warnings about a configuration that is still usable.

use std::fmt;

use super::origin::Origin;

/// A configuration entry without the expected effect.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum ConfigWarning {
    /// The key is unknown.
    UnknownKey {
        /// The key as given.
        given: String,
        /// Where the key was set.
        origin: Origin,
        /// The most similar known key.
        nearest: String,
    },
    /// Dubbo knows the key, but it has no effect here.
    NoEffect {
        /// The key as given.
        given: String,
        /// Where the key was set.
        origin: Origin,
        /// The reason.
        why: &'static str,
    },
    /// A placeholder has no value and no default. It stays as written.
    Unresolved {
        /// The key whose value has the placeholder.
        key: String,
        /// Where the value was set.
        origin: Origin,
        /// The name in the placeholder.
        name: String,
    },
    /// The setting is for a method that the interface does not have.
    UnknownMethod {
        /// The key as given.
        given: String,
        /// Where the key was set.
        origin: Origin,
        /// The most similar method.
        nearest: String,
    },
    /// More warnings were found but not stored.
    More {
        /// The number of omitted warnings.
        count: usize,
    },
}

/// Collects warnings up to a limit.
#[derive(Debug, Default)]
pub(super) struct WarningList {
    reported: Vec<ConfigWarning>,
    more: usize,
}

impl WarningList {
    /// Maximum number of stored warnings.
    const MAX_WARNINGS: usize = 100;

    /// Adds a warning. `warning` is only called below the limit.
    pub(super) fn add(&mut self, warning: impl FnOnce() -> ConfigWarning) {
        match self.reported.len() < WarningList::MAX_WARNINGS {
            true => self.reported.push(warning()),
            false => self.more += 1,
        }
    }

    /// The warnings, followed by the number of omitted ones.
    pub(super) fn finish(mut self) -> Vec<ConfigWarning> {
        if self.more > 0 {
            self.reported.push(ConfigWarning::More { count: self.more });
        }
        self.reported
    }
}

impl fmt::Display for ConfigWarning {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            ConfigWarning::UnknownKey { given, origin, nearest } => {
                write!(f, "unknown key `{given}` ({origin}); did you mean `{nearest}`?")
            }
            ConfigWarning::NoEffect { given, origin, why } => write!(f, "`{given}` ({origin}) has no effect: {why}"),
            ConfigWarning::Unresolved { key, origin, name } => {
                write!(
                    f,
                    "`{key}` ({origin}) refers to `{name}`, which has no value and no default"
                )
            }
            ConfigWarning::UnknownMethod { given, origin, nearest } => {
                write!(
                    f,
                    "`{given}` ({origin}) is for an unknown method of the interface; did you mean `{nearest}`?"
                )
            }
            ConfigWarning::More { count } => write!(f, "and {count} more"),
        }
    }
}
