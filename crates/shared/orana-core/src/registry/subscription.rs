//! Matches registered URLs against a subscription (`UrlUtils.isMatch`) and classifies URLs.
//!
//! These rules apply to interface-level registries, not to application-level discovery.

use super::category::{ANY, Category, category_matches};
use super::protocol::{CONSUMER_PROTOCOL, EMPTY_PROTOCOL, RuleProtocol};
use super::selector::{group_matches, value_matches};
use crate::url::{ServiceUrl, non_empty};

impl ServiceUrl {
    /// Whether a subscription with this URL includes `registered`.
    #[doc(hidden)]
    pub fn subscribes_to(&self, registered: &ServiceUrl) -> bool {
        let (interface, offered) = (self.interface(), registered.interface());
        (value_matches(interface, offered) || offered == Some(ANY))
            && category_matches(self.category_name(), registered.category_name())
            && self.accepts_parameters_of(registered)
    }

    /// Like [`ServiceUrl::subscribes_to`], but without a check of interface and category. For URLs whose
    /// interface and category are known from their location in the registry, which has priority over the
    /// parameters of the URL.
    #[doc(hidden)]
    pub fn accepts_parameters_of(&self, registered: &ServiceUrl) -> bool {
        if !registered.flag_or("enabled", true) && !self.is_any_value("enabled") {
            return false;
        }
        // No group is different from every group, and the same holds for versions.
        if !group_matches(self.parameter("group"), registered.parameter("group"))
            || !value_matches(self.parameter("version"), registered.parameter("version"))
        {
            return false;
        }
        let classifier = |url| {
            ServiceUrl::parameter(url, "classifier")
                .and_then(non_empty)
                .unwrap_or(ANY)
        };
        let wanted = classifier(self);
        wanted == ANY || wanted == classifier(registered)
    }

    /// This URL of a subscriber, reduced to what decides about matching. Equal subscriptions of several
    /// subscribers are equal URLs.
    #[doc(hidden)]
    pub fn to_subscription(&self) -> ServiceUrl {
        let interface = self.interface().unwrap_or_default();
        let mut url = ServiceUrl::builder(CONSUMER_PROTOCOL, "0.0.0.0")
            .path(interface)
            .set("interface", interface);
        for key in ["category", "group", "version", "classifier", "enabled"] {
            if let Some(value) = self.parameter(key) {
                url = url.set(key, value);
            }
        }
        url.build()
    }

    /// Whether the value of the parameter is `*`.
    #[doc(hidden)]
    pub fn is_any_value(&self, key: &str) -> bool {
        self.parameter(key) == Some(ANY)
    }

    /// Whether this is the `empty://` marker that a registry sends in place of an empty list.
    #[doc(hidden)]
    pub fn is_empty_marker(&self) -> bool {
        self.protocol() == Some(EMPTY_PROTOCOL)
    }

    /// The protocol, if it is that of a rule.
    #[doc(hidden)]
    pub fn rule_protocol(&self) -> Option<RuleProtocol> {
        self.protocol().and_then(RuleProtocol::from_name)
    }

    /// Whether the protocol is one of a rule, whatever the category says.
    #[doc(hidden)]
    pub fn has_rule_protocol(&self) -> bool {
        self.rule_protocol().is_some()
    }

    /// Whether the URL is a configurator, which overrides parameters of other URLs.
    #[doc(hidden)]
    pub fn is_configurator(&self) -> bool {
        self.is_rule_of(Category::Configurators)
    }

    /// Whether the URL is a routing rule.
    #[doc(hidden)]
    pub fn is_router(&self) -> bool {
        self.is_rule_of(Category::Routers)
    }

    /// As in Dubbo, the protocol or the category is enough (`UrlUtils.isConfigurator`, `isRoute`).
    fn is_rule_of(&self, category: Category) -> bool {
        self.rule_protocol().map(RuleProtocol::category) == Some(category) || self.category() == Some(category)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_subscription_includes_a_url_only_if_every_part_matches() {
        let url = |protocol: &str, parameters: &str| {
            ServiceUrl::parse(&format!("{protocol}://h/com.foo.Bar?{parameters}")).unwrap()
        };
        for (consumer, provider, expected) in [
            ("", "", true),
            ("interface=*", "", true),
            ("", "interface=*", true),
            ("interface=com.foo.Baz", "", false),
            ("", "category=routers", false),
            ("category=providers,routers", "category=routers", true),
            ("category=*", "category=mine", true),
            ("", "enabled=false", false),
            ("enabled=*", "enabled=false", true),
            ("", "group=g", false),
            ("group=g", "", false),
            ("group=g", "group=g", true),
            ("group=*", "", true),
            ("group=*", "group=g", true),
            ("group=f, g", "group=g", true),
            ("group=f,gg", "group=g", false),
            ("group=f,g", "", false),
            ("group=", "", false),
            ("", "default.group=g", false),
            ("version=1", "version=1", true),
            ("version=*", "version=1", true),
            ("version=1,2", "version=1", false),
            ("version=0.0.0", "", false),
            ("classifier=a", "", false),
            ("classifier=a", "classifier=a", true),
            ("classifier=*", "classifier=a", true),
            ("", "classifier=a", true),
        ] {
            let (subscriber, registered) = (url("consumer", consumer), url("dubbo", provider));
            assert_eq!(
                subscriber.subscribes_to(&registered),
                expected,
                "{consumer:?} of {provider:?}"
            );
            assert_eq!(subscriber.to_subscription().subscribes_to(&registered), expected);
        }
    }

    #[test]
    fn the_subscription_of_the_admin_console_includes_everything() {
        let admin = ServiceUrl::parse(
            "admin://h?interface=*&group=*&version=*&classifier=*&enabled=*&check=false\
             &category=providers,consumers,routers,configurators",
        )
        .unwrap();
        for text in [
            "dubbo://h:1/i?group=g&version=1&enabled=false",
            "consumer://h/i?category=consumers",
            "override://0.0.0.0/i?category=configurators&classifier=x",
        ] {
            assert!(admin.subscribes_to(&ServiceUrl::parse(text).unwrap()), "{text}");
        }
    }

    #[test]
    fn a_rule_is_recognized_by_protocol_or_category() {
        let kinds = |text| {
            let url = ServiceUrl::parse(text).unwrap();
            (url.is_configurator(), url.is_router())
        };
        assert_eq!(kinds("dubbo://h/i"), (false, false));
        assert_eq!(kinds("override://h/i"), (true, false));
        assert_eq!(kinds("absent://h/i?category=configurators"), (true, false));
        assert_eq!(kinds("absent://h/i"), (true, false));
        for protocol in ["route://h/i", "condition://h/i", "script://h/i"] {
            assert_eq!(kinds(protocol), (false, true), "{protocol}");
        }
        assert_eq!(kinds("empty://h/i"), (false, false));
        assert_eq!(kinds("condition://h/i?category=routers"), (false, true));
        assert_eq!(kinds("consumer://h/i?category=consumers"), (false, false));
    }
}
