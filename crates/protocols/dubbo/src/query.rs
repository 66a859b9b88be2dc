//! The query of a subscription, independent of the subscriber. Many subscribers with the same query share
//! one result.
//!
//! [`ServiceUrl::subscribes_to`] decides which URLs match. If no URL matches, the result contains a URL
//! `empty://`, as from Dubbo's ZooKeeper registry: consumers of Dubbo 2.6 and 2.7 ignore an empty list
//! and keep their old providers.

use std::sync::Arc;

use orana_core::registry::{EMPTY_PROTOCOL, selected_categories};
use orana_core::{ServiceSelector, ServiceUrl};

use crate::layout;

/// Interfaces of the registry itself. Registry clients look up the members of the registry with them. An
/// `empty://` URL would make these clients drop the registry.
pub(crate) const REGISTRY_SERVICES: [&str; 2] = [
    "org.apache.dubbo.registry.RegistryService",
    "com.alibaba.dubbo.registry.RegistryService",
];

/// A query of the registry.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub(crate) struct SubscriptionQuery {
    /// A subscriber URL reduced to the parameters that affect matching.
    url: ServiceUrl,
    interface: Arc<str>,
    categories: Arc<[Arc<str>]>,
}

/// Why a query is invalid.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub(crate) enum InvalidQuery {
    #[error("the subscriber url has no interface")]
    NoInterface,
    #[error("category `{0}` matches no valid category name")]
    Category(String),
}

impl SubscriptionQuery {
    /// Takes the query from a `consumer://`, `provider://` or `admin://` URL.
    pub(crate) fn from_url(subscriber: &ServiceUrl) -> Result<SubscriptionQuery, InvalidQuery> {
        let interface = subscriber.interface().filter(|interface| !interface.is_empty());
        let interface = interface.ok_or(InvalidQuery::NoInterface)?;
        let wanted = subscriber.parameter("category").unwrap_or_default();
        let names = selected_categories(wanted).into_iter();
        let categories: Arc<[Arc<str>]> = names
            .filter(|name| layout::is_directory_name(name))
            .map(Arc::from)
            .collect();
        if categories.is_empty() {
            return Err(InvalidQuery::Category(wanted.to_owned()));
        }
        Ok(SubscriptionQuery {
            url: subscriber.to_subscription(),
            interface: interface.into(),
            categories,
        })
    }

    /// The same query for one interface.
    pub(crate) fn for_interface(&self, interface: &str) -> SubscriptionQuery {
        SubscriptionQuery {
            url: self.url.edit().path(interface).set("interface", interface).build(),
            interface: interface.into(),
            categories: self.categories.clone(),
        }
    }

    /// Whether the query covers all interfaces.
    pub(crate) fn is_wildcard(&self) -> bool {
        &*self.interface == ServiceSelector::ANY
    }

    /// The services that the query asks for.
    pub(crate) fn selector(&self) -> Option<ServiceSelector> {
        self.url.service_key().map(ServiceSelector::new)
    }

    /// The interface.
    pub(crate) fn interface(&self) -> &Arc<str> {
        &self.interface
    }

    /// The categories of the query, without duplicates.
    pub(crate) fn categories(&self) -> &[Arc<str>] {
        &self.categories
    }

    /// Returns the matching URLs of `registered`.
    pub(crate) fn matching<'a>(
        &self,
        registered: impl Iterator<Item = &'a ServiceUrl>,
    ) -> impl Iterator<Item = &'a ServiceUrl> {
        registered.filter(|url| self.url.subscribes_to(url))
    }

    /// The `empty://` URL for a category without matches. `None` for the interfaces of the registry
    /// itself.
    pub(crate) fn empty_url(&self, category: &str) -> Option<ServiceUrl> {
        let applies = !REGISTRY_SERVICES.contains(&&*self.interface);
        applies.then(|| {
            self.url
                .edit()
                .protocol(EMPTY_PROTOCOL)
                .set("category", category)
                .build()
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn query(text: &str) -> SubscriptionQuery {
        SubscriptionQuery::from_url(&ServiceUrl::parse(text).unwrap()).unwrap()
    }

    #[test]
    fn equal_queries_of_two_subscribers_are_one() {
        let first = query("consumer://10.0.0.1/a.B?category=providers&group=g&pid=1&timestamp=1");
        assert_eq!(
            first,
            query("consumer://10.0.0.2/a.B?category=providers&group=g&pid=2&side=consumer")
        );
        assert_ne!(first, query("consumer://10.0.0.1/a.B?category=providers&group=h"));
        assert!(query("admin://h?interface=*").is_wildcard());
        assert_eq!(
            query("admin://h?interface=*&group=*").for_interface("a.B"),
            query("admin://h/a.B?group=*")
        );
    }

    #[test]
    fn a_list_with_an_exclusion_returns_everything_else() {
        for list in ["providers,-routers", "-routers,providers"] {
            let query = query(&format!("consumer://h/a.B?category={list}"));
            let categories: Vec<&str> = query.categories().iter().map(|name| &**name).collect();
            assert_eq!(categories, ["providers", "consumers", "configurators"]);
            let urls = ["providers", "consumers", "routers"]
                .map(|category| ServiceUrl::parse(&format!("dubbo://h:1/a.B?category={category}")).unwrap());
            assert_eq!(query.matching(urls.iter()).count(), 2, "{list}");
        }
    }

    #[test]
    fn matching_urls_are_selected_and_empty_categories_reported() {
        let query = query("consumer://h/a.B?category=providers,routers&version=1");
        let urls = [
            "dubbo://h:1/a.B?version=1",
            "dubbo://h:2/a.B?version=2",
            "dubbo://h:3/a.C?version=1",
        ]
        .map(|text| ServiceUrl::parse(text).unwrap());
        let selected: Vec<_> = query.matching(urls.iter()).filter_map(ServiceUrl::port).collect();
        assert_eq!(selected, [1]);
        let empty = query.empty_url("routers").unwrap();
        assert_eq!(
            empty.full_text(),
            "empty://0.0.0.0/a.B?category=routers&interface=a.B&version=1"
        );
    }

    #[test]
    fn the_registry_service_itself_is_never_reported_as_empty() {
        for service in REGISTRY_SERVICES {
            assert_eq!(query(&format!("consumer://h/{service}")).empty_url("providers"), None);
        }
    }

    #[test]
    fn a_query_without_interface_or_valid_category_is_rejected() {
        let of = |text: &str| SubscriptionQuery::from_url(&ServiceUrl::parse(text).unwrap()).unwrap_err();
        assert_eq!(of("consumer://h"), InvalidQuery::NoInterface);
        assert_eq!(
            of("consumer://h/a.B?category=a/b"),
            InvalidQuery::Category("a/b".into())
        );
    }
}
