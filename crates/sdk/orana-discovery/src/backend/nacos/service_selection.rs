//! Selects the Nacos services for a query: by name, or all that match a pattern.

use orana_core::{ServiceKey, ServiceSelector};
use orana_wire::nacos::ServiceName;

use crate::query::ServiceQuery;

const ANY: &str = ServiceSelector::ANY;

/// The services of a query.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum ServiceSelection {
    /// Exactly these.
    Named(Vec<ServiceName>),
    /// All existing services that match ([`matches_query`]): interface, group or version is `*`.
    Matching,
}

/// The services for `query`.
pub(super) fn select_services(query: &ServiceQuery) -> ServiceSelection {
    if query.any_interface() || query.group() == Some(ANY) || query.version() == Some(ANY) {
        return ServiceSelection::Matching;
    }
    let mut names = Vec::new();
    for category in query.categories() {
        for group in groups(query) {
            let name = ServiceName::new(*category, query.interface(), query.version(), Some(group));
            if !names.contains(&name) {
                names.push(name);
            }
        }
    }
    ServiceSelection::Named(names)
}

/// Whether a service matches `query`.
pub(super) fn matches_query(query: &ServiceQuery, name: &ServiceName) -> bool {
    let selector = ServiceSelector::new(ServiceKey::new(query.interface(), query.group(), query.version()));
    let service = ServiceKey::new(&name.interface, Some(&name.group), Some(&name.version));
    query.categories().contains(&name.category) && selector.matches(&service)
}

/// The groups in the list of the query: the empty group if there is none, and also the complete text,
/// because a group name can contain a comma.
fn groups(query: &ServiceQuery) -> impl Iterator<Item = &str> {
    let list = query.group().unwrap_or_default();
    let several = list.contains(',').then_some(list);
    list.split(',').map(str::trim).chain(several)
}

#[cfg(test)]
mod tests {
    use orana_core::ServiceUrl;

    use super::*;

    fn query(text: &str) -> ServiceQuery {
        ServiceQuery::from_url(&ServiceUrl::parse(text).unwrap()).unwrap()
    }

    fn names(text: &str) -> Vec<String> {
        match select_services(&query(text)) {
            ServiceSelection::Named(names) => names.iter().map(ServiceName::to_string).collect(),
            ServiceSelection::Matching => vec!["*".into()],
        }
    }

    #[test]
    fn a_query_without_wildcards_selects_services_by_name() {
        assert_eq!(names("consumer://h/com.a.B"), ["providers:com.a.B::"]);
        assert_eq!(
            names("consumer://h/com.a.B?category=providers,routers&group=g&version=1.0"),
            ["providers:com.a.B:1.0:g", "routers:com.a.B:1.0:g"]
        );
        assert_eq!(
            names("consumer://h/com.a.B?group=a,b"),
            ["providers:com.a.B::a", "providers:com.a.B::b", "providers:com.a.B::a,b"]
        );
        for any in ["h/*", "h/com.a.B?group=*", "h/com.a.B?version=*"] {
            assert_eq!(names(&format!("consumer://{any}")), ["*"], "{any}");
        }
    }

    #[test]
    fn all_parts_of_a_name_must_match() {
        let matches = |text: &str, name: &str| matches_query(&query(text), &ServiceName::parse(name).unwrap());
        assert!(matches("consumer://h/*", "providers:com.a.B::"));
        assert!(!matches("consumer://h/*", "providers:com.a.B::g"));
        assert!(!matches("consumer://h/*", "consumers:com.a.B::"));
        assert!(matches(
            "consumer://h/*?group=*&version=*&category=*",
            "consumers:com.a.B:1:g"
        ));
        assert!(matches("consumer://h/com.a.B?version=*", "providers:com.a.B:1:"));
        assert!(!matches("consumer://h/com.a.B?version=*", "providers:com.a.B:1:g"));
        assert!(!matches("consumer://h/com.a.C?version=*", "providers:com.a.B:1:"));
        assert!(matches(
            "consumer://h/com.a.B?version=*&group=f,g",
            "providers:com.a.B:1:g"
        ));
    }
}
