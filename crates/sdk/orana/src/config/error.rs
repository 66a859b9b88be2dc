//! Errors in a configuration. Each message has the place, the key and the reason, and never a secret.

use super::origin::Origin;

/// An invalid configuration.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[non_exhaustive]
pub enum ConfigError {
    /// The text has a syntax error.
    #[error("`{name}` line {line}: {why}")]
    Syntax {
        /// The file or text.
        name: String,
        /// The line, from 1.
        line: usize,
        /// The reason.
        why: String,
    },
    /// The file name has an unknown extension.
    #[error("`{name}` has an unknown extension; supported: `.properties`, `.yaml`, `.yml`, `.toml`")]
    UnknownFormat {
        /// The file.
        name: String,
    },
    /// The file cannot be read.
    #[error("cannot read `{name}`: {why}")]
    Read {
        /// The file.
        name: String,
        /// The error of the operating system.
        why: String,
    },
    /// The text is too large.
    #[error("`{name}` has {bytes} bytes; the limit is {limit}")]
    TooLarge {
        /// The file or text.
        name: String,
        /// The size, or the part of it that was read.
        bytes: usize,
        /// The maximum size.
        limit: usize,
    },
    /// The value has the wrong type.
    #[error("`{key}` ({origin}) is `{given}`; expected {expected}")]
    Value {
        /// The key in Dubbo's spelling.
        key: String,
        /// Where the value was set.
        origin: Origin,
        /// The value, unless it is secret.
        given: String,
        /// A description of valid values.
        expected: &'static str,
    },
    /// A placeholder cannot be replaced.
    #[error("`{key}` ({origin}): {why}")]
    Placeholder {
        /// The key whose value has the placeholder.
        key: String,
        /// Where the value was set.
        origin: Origin,
        /// The reason.
        why: String,
    },
    /// An address is not a URL.
    #[error("invalid address `{given}` ({origin}): {why}")]
    Address {
        /// The address without credentials.
        given: String,
        /// Where the address was set.
        origin: Origin,
        /// The reason.
        why: String,
    },
    /// A section has too many identifiers.
    #[error("`dubbo.{section}` has {count} identifiers; the limit is {limit}")]
    Identifiers {
        /// The section.
        section: &'static str,
        /// The number of identifiers.
        count: usize,
        /// The maximum number.
        limit: usize,
    },
}
