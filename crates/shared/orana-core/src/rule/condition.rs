//! Condition rules: if a call matches *when*, the providers are selected by *then* (`ConditionRouterRule`).

use std::sync::Arc;

use super::{RuleLocation, RuleScope};

/// A condition rule document, or one `route://` URL.
#[derive(Clone, Debug, PartialEq)]
pub struct ConditionRule {
    /// The location of the rule.
    pub location: RuleLocation,
    /// The declared scope, for information only. The key of the document determines the actual scope.
    pub scope: Option<RuleScope>,
    /// Whether the rule is active.
    pub enabled: bool,
    /// If no provider matches: `true` rejects the call, `false` ignores the rule.
    pub force: bool,
    /// Orders the rules of Dubbo 2.6. Later versions ignore it.
    pub priority: i32,
    /// The conditions in document order.
    pub conditions: Vec<Condition>,
}

/// One condition, `when => then`.
#[derive(Clone, Debug, PartialEq)]
pub struct Condition {
    /// The location of the condition.
    pub location: RuleLocation,
    /// The original text, for explanations.
    pub text: Arc<str>,
    /// Clauses that the call must match. All must hold; an empty list matches every call.
    pub when: Vec<MatchClause>,
    /// The selected providers.
    pub then: ProviderSelection,
    /// The result for a missing key if the clause has only mismatches: `false` as in Dubbo 3.x, `true` as for
    /// the URLs of Dubbo 2.6.
    pub missing_passes_mismatch: bool,
}

/// The providers that a condition selects.
#[derive(Clone, Debug, PartialEq)]
pub enum ProviderSelection {
    /// No provider, regardless of `force`.
    Empty,
    /// The providers that match all clauses.
    Matching(Vec<MatchClause>),
    /// Several weighted subsets that share the calls. Empty subsets are skipped (rule version v3.1).
    Weighted(Vec<WeightedDestination>),
}

/// A subset of the providers and its share of the calls.
#[derive(Clone, Debug, PartialEq)]
pub struct WeightedDestination {
    /// The original text.
    pub text: Arc<str>,
    /// Clauses that the providers must match. An empty list matches every provider.
    pub clauses: Vec<MatchClause>,
    /// The relative share of calls, at least 1.
    pub weight: u32,
}

/// Compares one key: no mismatch may apply, and at least one match must apply if there are any. A clause
/// without values (`host =`) never holds.
#[derive(Clone, Debug, PartialEq)]
pub struct MatchClause {
    /// The compared key.
    pub key: MatchKey,
    /// Values after `=`.
    pub matches: Vec<ValuePattern>,
    /// Values after `!=`.
    pub mismatches: Vec<ValuePattern>,
}

/// The key of a clause.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub enum MatchKey {
    /// `method` or `methods` in *when*: the called method. In *then* they are provider parameters.
    Method,
    /// `host`
    Host,
    /// `address`: `host:port`
    Address,
    /// `port`
    Port,
    /// `protocol`
    Protocol,
    /// `path`
    Path,
    /// `username`
    User,
    /// `password`
    Password,
    /// `arguments[n]`. `None` if the index is not a number; the clause then never finds an argument.
    Argument(Option<usize>),
    /// `attachments[name]`. `None` for a name with a dot, which Java never finds: matches then fail and
    /// mismatches hold, as for a missing argument. An attachment missing in the call counts as a missing
    /// value.
    Attachment(Option<Arc<str>>),
    /// Any other name: a URL parameter.
    Parameter(Arc<str>),
}

/// A value of a clause.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum ValuePattern {
    /// `prefix*suffix`, `*`, or a plain text without `*`. Only the last `*` is a wildcard.
    Glob(Arc<str>),
    /// `$name` in *then*: the URL part or parameter `name` of the consumer, compared like a
    /// [`ValuePattern::Glob`].
    ConsumerValue(Arc<str>),
    /// `low~high`, both inclusive. `~high` has no lower bound. As in Java, a text with other characters than
    /// digits counts as 0, in the rule and in the value.
    Range {
        /// The lower bound.
        low: Option<i64>,
        /// The upper bound.
        high: i64,
    },
    /// An invalid range (`5~`, or a number outside Java's `int`). As in Java, it never matches a call and
    /// always matches a provider.
    InvalidRange(Arc<str>),
}
