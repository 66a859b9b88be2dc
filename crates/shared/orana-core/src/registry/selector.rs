//! Selects Dubbo services by interface, group and version, as `UrlUtils.isMatch` does.
//!
//! This is the only definition of that matching. `subscription.rs` adds the conditions that apply only to URLs.

use super::category::ANY;
use crate::ServiceKey;

/// The services that a consumer or an operator asks for.
///
/// The interface, the group and the version can each be `*`, and the group can be a list such as `a,b`. A selector
/// without a group matches only services without a group, and the same holds for the version.
#[derive(Clone, Debug, PartialEq, Eq, Hash, PartialOrd, Ord)]
pub struct ServiceSelector(ServiceKey);

impl ServiceSelector {
    /// The interface, group or version that matches every value.
    pub const ANY: &'static str = ANY;

    /// The selector of a consumer whose URL has this key.
    pub fn new(key: ServiceKey) -> ServiceSelector {
        ServiceSelector(key)
    }

    /// The selector for a name that an operator typed, where an omitted group or version matches all.
    pub fn from_partial_key(key: &ServiceKey) -> ServiceSelector {
        let group = key.group().unwrap_or(ANY);
        let version = key.version().unwrap_or(ANY);
        ServiceSelector(ServiceKey::new(key.interface(), Some(group), Some(version)))
    }

    /// The interface, group and version as they were written, including wildcards.
    pub fn as_key(&self) -> &ServiceKey {
        &self.0
    }

    /// Whether the selector names a single service, without wildcards or lists.
    pub fn is_exact(&self) -> bool {
        self.0.interface() != ANY
            && self.0.version() != Some(ANY)
            && !self.0.group().is_some_and(selects_several_groups)
    }

    /// Whether the selector includes `service`.
    pub fn matches(&self, service: &ServiceKey) -> bool {
        value_matches(Some(self.0.interface()), Some(service.interface()))
            && group_matches(self.0.group(), service.group())
            && value_matches(self.0.version(), service.version())
    }

    /// Whether a service could match both selectors.
    pub fn overlaps(&self, other: &ServiceSelector) -> bool {
        let (one, other) = (&self.0, &other.0);
        let values_overlap = |one: Option<&str>, other: Option<&str>| value_matches(one, other) || other == Some(ANY);
        let groups_overlap = values_overlap(one.group(), other.group())
            || listed_groups(one.group()).any(|group| group_matches(other.group(), Some(group)));
        groups_overlap
            && values_overlap(Some(one.interface()), Some(other.interface()))
            && values_overlap(one.version(), other.version())
    }
}

/// Whether a consumer's `group` is `*` or a list. Dubbo uses the cluster strategy `mergeable` for such a consumer.
pub fn selects_several_groups(group: &str) -> bool {
    group == ANY || group.contains(',')
}

/// Matches an interface or a version. Neither can be a list.
pub(super) fn value_matches(wanted: Option<&str>, actual: Option<&str>) -> bool {
    wanted == actual || wanted == Some(ANY)
}

/// A list also matches as a whole, because a provider's group can contain a comma.
pub(super) fn group_matches(wanted: Option<&str>, actual: Option<&str>) -> bool {
    value_matches(wanted, actual) || listed_groups(wanted).any(|group| Some(group) == actual)
}

fn listed_groups(list: Option<&str>) -> impl Iterator<Item = &str> {
    let groups = list.unwrap_or_default().split(',').map(str::trim);
    groups.filter(|group| !group.is_empty())
}

#[cfg(test)]
mod tests {
    use super::*;

    fn selector(text: &str) -> ServiceSelector {
        ServiceSelector::new(ServiceKey::parse(text))
    }

    #[test]
    fn a_selector_matches_as_in_dubbo() {
        for (wanted, service, expected) in [
            ("a.B", "a.B", true),
            ("a.B", "g/a.B", false),
            ("*/a.B", "a.B", true),
            ("*/a.B", "g/a.B", true),
            ("*/a.B", "g/a.B:1", false),
            ("*/a.B", "g/a.C", false),
            ("f, g/a.B", "g/a.B", true),
            ("f,g/a.B", "f,g/a.B", true),
            ("f,gg/a.B", "g/a.B", false),
            ("f,/a.B", "a.B", false),
            ("a.B:*", "a.B", true),
            ("a.B:*", "a.B:1", true),
            ("a.B:1,2", "a.B:1", false),
            ("*", "a.B", true),
            ("*", "a.B:1", false),
        ] {
            assert_eq!(
                selector(wanted).matches(&ServiceKey::parse(service)),
                expected,
                "{wanted} and {service}"
            );
        }
    }

    #[test]
    fn selectors_overlap_if_a_service_could_match_both() {
        for (one, other, expected) in [
            ("*/a.B:1", "g/a.B:*", true),
            ("f,g/a.B", "g,h/a.B", true),
            ("f,g/a.B", "g/a.B", true),
            ("f,g/a.B", "a.B", false),
            ("*/a.B:1", "g/a.B:2", false),
        ] {
            assert_eq!(selector(one).overlaps(&selector(other)), expected, "{one} and {other}");
            assert_eq!(selector(other).overlaps(&selector(one)), expected, "{other} and {one}");
        }
    }
}
