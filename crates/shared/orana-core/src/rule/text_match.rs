//! Text comparisons of Dubbo 3.x rule documents (`StringMatch`, `ParamMatch`).

use std::sync::Arc;

/// How a text is compared.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum TextMatch {
    /// Equals the text.
    Exact(Arc<str>),
    /// Starts with the text.
    Prefix(Arc<str>),
    /// The regular expression matches the whole text.
    Regex(Arc<str>),
    /// `*` matches every present text, other values must be equal.
    Wildcard(Arc<str>),
    /// The text is absent or empty.
    Empty,
    /// The text is present and not empty.
    NotEmpty,
}

/// A comparison of a parameter.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ParameterMatch {
    /// The name of the parameter.
    pub key: Arc<str>,
    /// The comparison of its value.
    pub value: TextMatch,
}
