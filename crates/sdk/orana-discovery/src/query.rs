//! The query of a subscriber. `orana_core::registry` decides which registered URLs match it.

use std::sync::Arc;

use orana_core::registry::selected_categories;
use orana_core::{Category, ServiceUrl};

use crate::error::{RegistryError, RegistryErrorKind};
use crate::metadata_connector::MetadataConnector;

const ANY: &str = "*";

/// Selects services in a registry. Built from the URL of a subscriber.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct ServiceQuery {
    /// The URL of the subscriber, reduced to what decides about matching.
    url: ServiceUrl,
    interface: Arc<str>,
    categories: Box<[Category]>,
    /// The applications that provide the service, if the subscriber names them.
    provided_by: Box<[Arc<str>]>,
    /// Calls the metadata services of these applications. `None` for the connectors of the backend.
    pub(crate) metadata_connector: Option<MetadataConnector>,
}

impl ServiceQuery {
    /// Builds the query of a `consumer://`, `provider://` or `admin://` URL.
    ///
    /// # Errors
    /// [`RegistryErrorKind::Invalid`] if the URL has no interface, or no known category.
    pub fn from_url(url: &ServiceUrl) -> Result<ServiceQuery, RegistryError> {
        let invalid = |what: String| RegistryError::new(RegistryErrorKind::Invalid, "-", what);
        let interface = url
            .interface()
            .filter(|interface| !interface.is_empty())
            .ok_or_else(|| invalid("the subscriber url has no interface".into()))?;
        let wanted = url.parameter("category").unwrap_or_default();
        let names = selected_categories(wanted).into_iter();
        let categories: Box<[Category]> = names.filter_map(Category::from_name).collect();
        if categories.is_empty() {
            return Err(invalid(format!("unknown category `{wanted}`")).with_path(Arc::<str>::from(interface)));
        }
        Ok(ServiceQuery {
            url: url.to_subscription(),
            interface: interface.into(),
            categories,
            provided_by: url.list("provided-by").map(Arc::from).collect(),
            metadata_connector: None,
        })
    }

    /// The interface, or `*` for all.
    pub fn interface(&self) -> &Arc<str> {
        &self.interface
    }

    /// Whether the query is for all interfaces.
    pub fn any_interface(&self) -> bool {
        &*self.interface == ANY
    }

    /// The categories in the requested order, without duplicates. Never empty.
    pub fn categories(&self) -> &[Category] {
        &self.categories
    }

    /// The applications that the subscriber names as providers (parameter `provided-by`). Empty if it does
    /// not. Only application-level discovery uses them.
    pub fn provided_by(&self) -> &[Arc<str>] {
        &self.provided_by
    }

    /// The group, a comma-separated list of groups, or `*`. `None` matches only URLs without a group.
    pub(crate) fn group(&self) -> Option<&str> {
        self.url.parameter("group")
    }

    /// The version or `*`. `None` matches only URLs without a version.
    pub(crate) fn version(&self) -> Option<&str> {
        self.url.parameter("version")
    }

    /// A URL that gives the same query.
    pub(crate) fn to_url(&self) -> ServiceUrl {
        self.url.clone()
    }

    /// Whether a registered URL matches, including its interface and category.
    pub fn matches(&self, url: &ServiceUrl) -> bool {
        url.category()
            .is_some_and(|category| self.categories.contains(&category))
            && self.url.subscribes_to(url)
    }

    /// Whether a registered URL matches, without a check of interface and category. Use this if both are
    /// known from the location of the URL in the registry; that location has priority over the
    /// parameters of the URL.
    pub fn accepts(&self, url: &ServiceUrl) -> bool {
        self.url.accepts_parameters_of(url)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn query(text: &str) -> ServiceQuery {
        ServiceQuery::from_url(&ServiceUrl::parse(text).unwrap()).unwrap()
    }

    fn matches(query_text: &str, url: &str) -> bool {
        query(query_text).matches(&ServiceUrl::parse(url).unwrap())
    }

    #[test]
    fn the_category_list_selects_categories() {
        let of = |names: &str| {
            query(&format!("consumer://h/com.a.B?category={names}"))
                .categories
                .into_vec()
        };
        use Category::{Configurators, Consumers, Providers, Routers};
        assert_eq!(of(""), [Providers]);
        assert_eq!(
            of("providers,configurators,routers"),
            [Providers, Configurators, Routers]
        );
        assert_eq!(of("routers,routers, providers"), [Routers, Providers]);
        assert_eq!(of("*"), [Providers, Consumers, Routers, Configurators]);
        assert_eq!(of("-consumers"), [Providers, Routers, Configurators]);
        assert_eq!(of("mine,providers"), [Providers]);
        // As in Dubbo, and as the server answers.
        assert_eq!(of("providers,-routers"), [Providers, Consumers, Configurators]);
        assert_eq!(of("-routers,providers"), [Providers, Consumers, Configurators]);
        let error = ServiceQuery::from_url(&ServiceUrl::parse("consumer://h/i?category=mine").unwrap()).unwrap_err();
        assert_eq!(error.kind(), RegistryErrorKind::Invalid);
    }

    #[test]
    fn a_question_as_a_url_is_the_same_question() {
        for text in [
            "consumer://h/com.a.B",
            "consumer://h/com.a.B?category=providers,routers&group=a,b&version=1.0&classifier=x",
            "admin://h/*?category=*&group=*&version=*&classifier=*&enabled=*",
        ] {
            assert_eq!(
                ServiceQuery::from_url(&query(text).to_url()).unwrap(),
                query(text),
                "{text}"
            );
        }
    }

    #[test]
    fn a_subscription_without_an_interface_is_invalid() {
        let error = ServiceQuery::from_url(&ServiceUrl::parse("consumer://h").unwrap()).unwrap_err();
        assert_eq!(error.kind(), RegistryErrorKind::Invalid);
    }

    #[test]
    fn interface_and_category_must_be_those_asked_for() {
        assert!(matches("consumer://h/com.a.B", "dubbo://h:1/com.a.B"));
        assert!(!matches("consumer://h/com.a.B", "dubbo://h:1/com.a.C"));
        assert!(matches("consumer://h/*", "dubbo://h:1/com.a.C"));
        assert!(!matches(
            "consumer://h/com.a.B",
            "override://h/com.a.B?category=configurators"
        ));
        assert!(matches(
            "consumer://h/com.a.B?category=providers,configurators",
            "override://h/com.a.B?category=configurators"
        ));
    }

    #[test]
    fn absent_is_not_empty_for_group_and_version() {
        assert!(matches("consumer://h/i", "dubbo://h/i"));
        assert!(!matches("consumer://h/i", "dubbo://h/i?group=a"));
        assert!(!matches("consumer://h/i?group=a", "dubbo://h/i"));
        assert!(!matches("consumer://h/i?group=", "dubbo://h/i"));
        assert!(!matches("consumer://h/i?version=0.0.0", "dubbo://h/i"));
    }

    #[test]
    fn groups_may_be_a_list_and_versions_may_not() {
        assert!(matches("consumer://h/i?group=a,b", "dubbo://h/i?group=b"));
        assert!(matches("consumer://h/i?group=*", "dubbo://h/i?group=b"));
        assert!(matches("consumer://h/i?group=*", "dubbo://h/i"));
        assert!(!matches("consumer://h/i?version=1,2", "dubbo://h/i?version=2"));
        assert!(matches("consumer://h/i?version=*", "dubbo://h/i?version=2"));
    }

    #[test]
    fn disabled_urls_match_only_with_enabled_star() {
        assert!(!matches("consumer://h/i", "dubbo://h/i?enabled=false"));
        assert!(matches("admin://h/i?enabled=*", "dubbo://h/i?enabled=false"));
    }

    #[test]
    fn a_classifier_matters_only_if_the_query_has_one() {
        assert!(matches("consumer://h/i", "dubbo://h/i?classifier=x"));
        assert!(matches("consumer://h/i?classifier=*", "dubbo://h/i?classifier=x"));
        assert!(matches("consumer://h/i?classifier=x", "dubbo://h/i?classifier=x"));
        assert!(!matches("consumer://h/i?classifier=y", "dubbo://h/i?classifier=x"));
        assert!(!matches("consumer://h/i?classifier=y", "dubbo://h/i"));
    }
}
