//! Tag rules, which assign tags to providers (`TagRouterRule`).

use std::sync::Arc;

use super::{ParameterMatch, RuleLocation};

/// A tag rule document.
#[derive(Clone, Debug, PartialEq)]
pub struct TagRule {
    /// The location of the rule.
    pub location: RuleLocation,
    /// Whether the rule is active. If not, only the tags in the provider URLs apply.
    pub enabled: bool,
    /// If no provider has the requested tag: `true` rejects the call, `false` falls back to providers without
    /// a tag.
    pub force: bool,
    /// The tags. Names are unique.
    pub tags: Vec<Tag>,
}

/// A tag and its providers.
#[derive(Clone, Debug, PartialEq)]
pub struct Tag {
    /// The location of the tag.
    pub location: RuleLocation,
    /// The name of the tag.
    pub name: Arc<str>,
    /// The providers with this tag.
    pub source: TagSource,
}

/// How the providers of a tag are selected.
#[derive(Clone, Debug, PartialEq)]
pub enum TagSource {
    /// By address: `ip:port`, `ip`, a CIDR, or a pattern with `*` and `10-20` in a segment and an optional
    /// port. As written.
    Addresses(Vec<Arc<str>>),
    /// By parameters, which must all match (v3.0).
    Match(Vec<ParameterMatch>),
}
