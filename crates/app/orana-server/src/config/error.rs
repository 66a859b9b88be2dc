//! Errors of the configuration. Each message names the setting, the origin of the value and a solution.

use super::source::SettingOrigin;

/// The configuration is invalid.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[non_exhaustive]
pub enum ServerConfigError {
    /// An unknown key. Both names are in the notation of their origin.
    #[error("unknown {}; did you mean `{nearest}`?", describe_key(given, origin))]
    UnknownKey {
        /// The unknown name.
        given: String,
        /// Its origin.
        origin: SettingOrigin,
        /// The most similar known name.
        nearest: String,
    },
    /// A value that the setting does not accept.
    #[error("invalid value `{given}` for `{key}` ({origin}); expected {expected}")]
    InvalidValue {
        /// The key.
        key: &'static str,
        /// Origin of the value.
        origin: SettingOrigin,
        /// The value.
        given: String,
        /// The accepted values.
        expected: String,
    },
    /// The file is not valid TOML.
    #[error("`{file}` line {line}: {message}")]
    Syntax {
        /// The file.
        file: String,
        /// The line, from 1.
        line: usize,
        /// The message of the parser.
        message: String,
    },
    /// Values that exclude each other.
    #[error("{0}")]
    Contradiction(String),
}

/// Describes an unknown key and its origin without repeating the name.
fn describe_key(given: &str, origin: &SettingOrigin) -> String {
    match origin {
        SettingOrigin::Variable(_) => format!("variable `{given}`"),
        SettingOrigin::Flag(_) => format!("flag `{given}`"),
        origin => format!("key `{given}` ({origin})"),
    }
}
