//! The URL protocols that have a special meaning in a Dubbo registry. Any other protocol belongs to a provider.

use super::category::Category;

/// The protocol of the marker that a registry sends in place of an empty list. It is never registered.
pub const EMPTY_PROTOCOL: &str = "empty";
/// The protocol of a consumer's URL.
pub const CONSUMER_PROTOCOL: &str = "consumer";

/// The protocol of a rule that is stored in the registry as a URL, as in Dubbo 2.6.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum RuleProtocol {
    /// `override://` replaces parameters.
    Override,
    /// `absent://` sets parameters that have no value yet.
    Absent,
    /// `route://` is a router whose type is in the parameter `router`.
    Route,
    /// `condition://` is a condition router.
    Condition,
    /// `script://` is a script router, which Orana never runs.
    Script,
}

impl RuleProtocol {
    const ALL: [RuleProtocol; 5] = [
        RuleProtocol::Override,
        RuleProtocol::Absent,
        RuleProtocol::Route,
        RuleProtocol::Condition,
        RuleProtocol::Script,
    ];

    /// The protocol as it appears in a URL, without `://`.
    pub fn name(self) -> &'static str {
        match self {
            RuleProtocol::Override => "override",
            RuleProtocol::Absent => "absent",
            RuleProtocol::Route => "route",
            RuleProtocol::Condition => "condition",
            RuleProtocol::Script => "script",
        }
    }

    /// The rule protocol with exactly this name, or `None` for any other protocol.
    pub fn from_name(name: &str) -> Option<RuleProtocol> {
        RuleProtocol::ALL.into_iter().find(|protocol| protocol.name() == name)
    }

    /// The category that rules with this protocol belong to.
    pub fn category(self) -> Category {
        match self {
            RuleProtocol::Override | RuleProtocol::Absent => Category::Configurators,
            RuleProtocol::Route | RuleProtocol::Condition | RuleProtocol::Script => Category::Routers,
        }
    }
}

/// Whether `protocol` marks a rule, a consumer or an empty list, so that no provider can have it. This check is for
/// untrusted input, so it ignores case and surrounding spaces.
pub fn is_reserved_protocol(protocol: &str) -> bool {
    let protocol = protocol.trim().to_ascii_lowercase();
    RuleProtocol::from_name(&protocol).is_some() || matches!(protocol.as_str(), CONSUMER_PROTOCOL | EMPTY_PROTOCOL)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn protocols_are_classified() {
        for (name, category, is_reserved) in [
            ("override", Some(Category::Configurators), true),
            ("absent", Some(Category::Configurators), true),
            ("route", Some(Category::Routers), true),
            ("condition", Some(Category::Routers), true),
            ("script", Some(Category::Routers), true),
            (" Override", None, true),
            ("empty", None, true),
            ("consumer", None, true),
            ("dubbo", None, false),
        ] {
            assert_eq!(
                RuleProtocol::from_name(name).map(RuleProtocol::category),
                category,
                "{name}"
            );
            assert_eq!(is_reserved_protocol(name), is_reserved, "{name}");
        }
    }
}
