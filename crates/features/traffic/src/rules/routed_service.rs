//! A Dubbo service as the code of a consumer sees it: URLs of providers, consumers and rules. Rule templates and dry
//! runs are functions of this value and of the rule documents.

use std::collections::BTreeSet;
use std::sync::Arc;

use orana::explain::RegistrySnapshot;
use orana_access::ProtocolKind;
use orana_api::rules::ConsumerName;
use orana_catalog::{Service, Subscriber};
use orana_core::{ServiceKey, ServiceSelector, ServiceUrl, join_host_port};
use orana_state::Address;

use super::value::RuleValue;

/// Returns the text of the rule with this key, in the namespace of the service.
pub(crate) type RuleSource<'a> = dyn Fn(&str) -> Option<Arc<str>> + Sync + 'a;

/// A Dubbo service as a consumer's routing code sees it.
pub struct RoutedService {
    pub(crate) key: ServiceKey,
    /// All providers, including those that are not listed.
    pub providers: Vec<RoutedProvider>,
    /// The consumers whose calls a dry run tries.
    pub consumers: Vec<RoutedConsumer>,
    /// Its `override://` and `route://` entries.
    pub(crate) rule_urls: Vec<ServiceUrl>,
}

/// One provider of a [`RoutedService`].
pub struct RoutedProvider {
    pub(crate) address: Address<'static>,
    /// Its URL as consumers get it.
    pub url: ServiceUrl,
    /// Whether consumers have it in their lists.
    pub is_listed: bool,
    pub(crate) is_warming_up: bool,
}

/// One consumer of a [`RoutedService`].
#[derive(Clone)]
pub struct RoutedConsumer {
    /// `APPLICATION@HOST`.
    pub(crate) name: String,
    pub(crate) url: ServiceUrl,
    /// Dubbo 2.6 has no config center, and reads only the rules that are URLs.
    pub(crate) reads_only_urls: bool,
}

/// `INTERFACE:VERSION:GROUP`, the beginning of the keys of the rules of a service.
pub fn rule_subject(key: &ServiceKey) -> String {
    [
        key.interface(),
        key.version().unwrap_or_default(),
        key.group().unwrap_or_default(),
    ]
    .join(":")
}

/// The URL with the interface, group and version of a service.
fn url_of_service(url: &ServiceUrl, key: &ServiceKey) -> ServiceUrl {
    let parts = [
        ("interface", Some(key.interface())),
        ("group", key.group()),
        ("version", key.version()),
    ];
    let present = parts.into_iter().filter_map(|(name, value)| Some((name, value?)));
    url.edit().path(key.interface()).extend(present).build()
}

pub(crate) fn is_before_dubbo_27(release: &str) -> bool {
    ("2.0".."2.7").contains(&release)
}

/// The consumers of an interface that only subscribe, as `APPLICATION@HOST`; the application can be empty. With
/// Nacos, Dubbo registers no consumer by default, and only Nacos has further namespaces.
pub fn unresponsive_consumers(service: &Service, subscribers: &[Arc<Subscriber>]) -> BTreeSet<String> {
    let mut names = BTreeSet::new();
    for consumer in service.consumers(subscribers) {
        if let (None, Some(subscriber)) = (consumer.registered, consumer.subscriber)
            && subscriber.protocol == ProtocolKind::Nacos
        {
            names.insert(subscriber_name(subscriber));
        }
    }
    names
}

/// The name under which a dry run knows a subscriber that has not registered as a consumer.
pub fn subscriber_name(subscriber: &Subscriber) -> String {
    let application = subscriber.label.application.as_deref().unwrap_or_default();
    format!("{application}@{}", subscriber.address.ip().to_canonical())
}

/// Converts the key of an evaluated consumer, `APPLICATION@HOST` or `APPLICATION`, for a response.
pub fn describe_consumer_name(name: &str) -> ConsumerName {
    let (application, host) = name.rsplit_once('@').unwrap_or((name, ""));
    ConsumerName {
        application: application.to_owned(),
        host: host.to_owned(),
    }
}

impl RoutedConsumer {
    /// The subject of the service rules that a wildcard consumer listens to, such as `a.B:*:`. Returns `None` for a
    /// consumer of a single service.
    pub(super) fn wildcard_subject(&self) -> Option<String> {
        let selector = ServiceSelector::new(self.url.service_key()?);
        (!selector.is_exact()).then(|| rule_subject(selector.as_key()))
    }

    pub(super) fn application(&self) -> &str {
        self.url.parameter("application").unwrap_or_default()
    }
}

impl RoutedProvider {
    /// The address to write into a rule. Dubbo compares it as text with the provider's URL, so it is not normalized.
    pub(crate) fn address_in_rules(&self) -> String {
        join_host_port(self.url.host().unwrap_or(&self.address.host), self.address.port)
    }

    pub(crate) fn application(&self) -> &str {
        self.url.parameter("application").unwrap_or_default()
    }
}

impl RoutedService {
    /// What the registry tells a consumer, after the providers have applied their overrides.
    pub(super) fn registry<'a>(&self, rules: &'a RuleSource<'a>) -> RegistrySnapshot<'a> {
        let listed = self.providers.iter().filter(|provider| provider.is_listed);
        let mut registry = RegistrySnapshot {
            service: self.key.clone(),
            providers: listed.map(|provider| provider.url.clone()).collect(),
            rule_urls: self.rule_urls.clone(),
            document: rules,
        };
        registry.apply_provider_overrides();
        registry
    }

    /// The service itself and the applications on both sides: the subjects whose rules can apply.
    pub(super) fn rule_subjects(&self) -> BTreeSet<String> {
        let providers = self.providers.iter().map(|provider| &provider.url);
        let urls = providers.chain(self.consumers.iter().map(|consumer| &consumer.url));
        let applications: BTreeSet<&str> = urls.filter_map(|url| url.parameter("application")).collect();
        applications
            .into_iter()
            .map(str::to_owned)
            .chain([rule_subject(&self.key)])
            .chain(self.consumers.iter().filter_map(RoutedConsumer::wildcard_subject))
            .collect()
    }

    /// Adds the result of [`unresponsive_consumers`].
    pub fn with_consumers(mut self, names: &BTreeSet<String>) -> RoutedService {
        let added: Vec<_> = names.iter().map(|name| self.assumed_consumer(name)).collect();
        self.consumers.extend(added);
        self
    }

    /// Whether a route of the service asks for the application. Then a consumer without one cannot be judged.
    pub(super) fn routes_by_application(&self, rules: &RuleSource<'_>) -> bool {
        let text = rules(&format!("{}.condition-router", rule_subject(&self.key)));
        let document = RuleValue::parse(&text.unwrap_or_default());
        let mut conditions = document.get("conditions").items().iter().map(RuleValue::condition);
        conditions.any(|condition| condition.is_none_or(|known| known.when.contains("application")))
    }

    /// A consumer that is not registered. `name` is `APPLICATION` or `APPLICATION@HOST`.
    pub(super) fn assumed_consumer(&self, name: &str) -> RoutedConsumer {
        let (application, host) = name.rsplit_once('@').unwrap_or((name, "127.0.0.1"));
        let url = ServiceUrl::builder("consumer", host)
            .set("application", application)
            .build();
        RoutedConsumer {
            name: name.to_owned(),
            url: url_of_service(&url, &self.key),
            reads_only_urls: false,
        }
    }
}

#[cfg(test)]
impl RoutedService {
    /// `a.B` of the application `shop` at `10.0.0.N:20880` in the regions `rN`, called by `web` at `10.0.1.N`.
    pub(crate) fn example(providers: u8, consumers: u8) -> RoutedService {
        let url = |text: String| ServiceUrl::parse(&text).unwrap();
        let provider = |number| RoutedProvider {
            address: Address::parse(&format!("10.0.0.{number}:20880")).into_owned(),
            url: url(format!(
                "dubbo://10.0.0.{number}:20880/a.B?application=shop&interface=a.B&methods=find,reserve&region=r{number}&side=provider"
            )),
            is_listed: true,
            is_warming_up: false,
        };
        let consumer = |number| RoutedConsumer {
            name: format!("web@10.0.1.{number}"),
            url: url(format!("consumer://10.0.1.{number}/a.B?application=web&interface=a.B")),
            reads_only_urls: false,
        };
        RoutedService {
            key: ServiceKey::new("a.B", None, None),
            providers: (1..=providers).map(provider).collect(),
            consumers: (1..=consumers).map(consumer).collect(),
            rule_urls: Vec::new(),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_consumer_is_labeled_by_its_application_or_else_its_host() {
        for (name, label) in [
            ("web@10.0.0.1", "web"),
            ("@shop/web@::1", "@shop/web"),
            ("@10.0.0.1", "10.0.0.1"),
            ("any", "any"),
        ] {
            assert_eq!(describe_consumer_name(name).label(), label);
        }
    }
}
