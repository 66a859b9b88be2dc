//! All rules at one revision, and the services that they concern.

use std::collections::BTreeMap;
use std::sync::Arc;

use orana_catalog::{Config, ConfigId, CorruptRecord, Health, Listing, Service, ServiceKind, Snapshot, StartPhase};
use orana_core::{NamespaceId, ServiceUrl, Timestamp};
use orana_member::wall_time;
use orana_state::{ServiceDirectory, State, path};

use super::routed_service::{
    RoutedConsumer, RoutedProvider, RoutedService, is_before_dubbo_27, rule_subject, unresponsive_consumers,
};
use crate::{OperationResult, Operations};

/// The ends of the keys of the rules that change what a consumer reaches.
pub(super) const ROUTING_KINDS: [&str; 3] = ["configurators", "condition-router", "tag-router"];
/// The directories of an interface with rules that are URLs.
const RULE_CATEGORIES: [&str; 2] = ["configurators", "routers"];

pub(crate) struct RuleIndex {
    pub(super) state: State,
    /// By namespace, and by key as Dubbo spells it.
    rules: BTreeMap<NamespaceId, BTreeMap<String, StoredRule>>,
    /// The rules that cannot be read.
    pub(crate) corrupt: Vec<CorruptRecord>,
}

pub(super) struct StoredRule {
    pub(super) id: ConfigId,
    pub(super) text: Arc<str>,
    changed: i64,
}

/// The last changes of the rules of a service. They differ after any change, creation or deletion.
#[derive(PartialEq, Eq)]
pub(crate) struct RuleRevisions(Vec<i64>);

/// The application or the service in the key of a rule, and the kind of the rule.
pub(crate) fn rule_subject_of(key: &str) -> (&str, &str) {
    key.rsplit_once('.').unwrap_or_default()
}

/// Whether the providers or consumers of a service read this rule.
pub(crate) fn governs(rule: &ConfigId, service: &Service) -> bool {
    if service.kind != ServiceKind::Interface || service.id.namespace != rule.namespace {
        return false;
    }
    let key = rule.dubbo_key();
    let (subject, _) = rule_subject_of(&key);
    service.involves(subject)
        || service.id.short_name() == subject
        || service.wildcard_keys().any(|key| rule_subject(key) == subject)
}

impl RuleIndex {
    pub(crate) fn read(state: State) -> RuleIndex {
        let mut book = RuleIndex {
            rules: BTreeMap::new(),
            corrupt: Vec::new(),
            state,
        };
        for id in ConfigId::all(&book.state, None).into_iter().filter(ConfigId::is_rule) {
            match Config::read(&book.state, &id) {
                Ok(config) => {
                    let text = super::versions::text_of(config.version()).into();
                    let of_namespace = book.rules.entry(id.namespace.clone()).or_default();
                    of_namespace.insert(
                        id.dubbo_key(),
                        StoredRule {
                            id,
                            text,
                            changed: config.changed.0,
                        },
                    );
                }
                Err(corrupt) => book.corrupt.push(corrupt),
            }
        }
        book
    }

    pub(super) fn all(&self) -> impl Iterator<Item = &StoredRule> {
        self.rules.values().flat_map(BTreeMap::values)
    }

    /// Returns the text of each rule in a namespace.
    pub(crate) fn texts(&self, namespace: &str) -> impl Fn(&str) -> Option<Arc<str>> + Sync {
        let rules = self.rules.get(namespace);
        move |key| {
            let text = &rules?.get(key)?.text;
            (!text.trim().is_empty()).then(|| text.clone())
        }
    }

    /// The rules of a service itself and of these applications.
    fn rules_for<'a>(&self, service: &Service, applications: impl Iterator<Item = &'a Arc<str>>) -> Vec<&StoredRule> {
        let Some(rules) = self.rules.get(&service.id.namespace) else {
            return Vec::new();
        };
        let name = service.id.short_name();
        let mut found = Vec::new();
        let mut add = |subject: &str| {
            found.extend(
                ROUTING_KINDS
                    .iter()
                    .filter_map(|kind| rules.get(&format!("{subject}.{kind}"))),
            )
        };
        if service.kind == ServiceKind::Interface {
            add(&name);
            for key in service.wildcard_keys() {
                add(&rule_subject(key));
            }
        }
        applications.for_each(|application| add(application));
        found
    }

    /// The keys of the rules of a service and of the applications that provide it.
    pub(crate) fn keys_for(&self, service: &Service) -> Vec<String> {
        if service.kind == ServiceKind::Plain {
            return Vec::new();
        }
        let rules = self.rules_for(service, service.provided_by.iter());
        rules.iter().map(|rule| rule.id.dubbo_key()).collect()
    }

    /// `None` if no rule can change what the consumers of the service reach.
    pub(crate) fn revisions_for(&self, service: &Service) -> Option<RuleRevisions> {
        if service.kind != ServiceKind::Interface {
            return None;
        }
        let documents = self.rules_for(service, service.provided_by.union(&service.called_by));
        let of_urls = self.rule_listings(service).map(|listing| listing.revision);
        let revisions: Vec<i64> = documents.iter().map(|rule| rule.changed).chain(of_urls).collect();
        (!revisions.is_empty()).then_some(RuleRevisions(revisions))
    }

    /// Whether a ZooKeeper ACL hides some of the service's `override://` or `route://` entries.
    pub(super) fn has_protected_rule_urls(&self, service: &Service) -> bool {
        self.rule_listings(service).any(|listing| listing.is_protected)
    }

    fn rule_listings(&self, service: &Service) -> impl Iterator<Item = Listing> {
        let providers = service.id.directory();
        let interface = path::parent(&providers.path);
        let directories = RULE_CATEGORIES
            .map(|category| ServiceDirectory::new(&providers.namespace, &format!("{interface}/{category}")));
        let used = directories
            .into_iter()
            .filter(|directory| self.state.entry_count(directory) > 0);
        used.map(|directory| Listing::read(&self.state, &directory, None))
    }

    /// The service as the code of its consumers sees it; `None` unless it is a Dubbo interface.
    pub(crate) fn routed(&self, service: &Service, now: Timestamp) -> Option<RoutedService> {
        let key = service.id.key()?;
        let providers = service.providers().map(|provider| {
            let health = provider.health(now);
            RoutedProvider {
                address: provider.address.clone(),
                url: service.url_of(provider),
                is_listed: health.is_listed(),
                is_warming_up: health == Health::Starting(StartPhase::WarmingUp),
            }
        });
        let consumers = service.registered_consumers.iter().map(|consumer| RoutedConsumer {
            name: format!("{}@{}", consumer.application(), consumer.address.host),
            url: consumer.url(),
            reads_only_urls: is_before_dubbo_27(consumer.release()),
        });
        let mut rule_urls: Vec<ServiceUrl> = Vec::new();
        for listing in self.rule_listings(service) {
            let own = listing.groups.iter().filter(|group| group.key.as_ref() == Some(key));
            let entries = own
                .flat_map(|group| group.instances.iter())
                .flat_map(|rule| &rule.registrations);
            rule_urls.extend(entries.filter_map(|entry| entry.url()));
        }
        Some(RoutedService {
            key: key.clone(),
            providers: providers.collect(),
            consumers: consumers.collect(),
            rule_urls,
        })
    }
}

impl Operations {
    pub(crate) async fn rule_index(self: &Arc<Self>, snapshot: &Snapshot) -> OperationResult<Arc<RuleIndex>> {
        let state = snapshot.state.clone();
        self.blocking(move |_| Ok(Arc::new(RuleIndex::read(state)))).await
    }

    /// As [`RuleIndex::routed`], with the consumers that only subscribe. It asks all members for them.
    pub(crate) async fn routed_with_subscribers(&self, book: &RuleIndex, service: &Service) -> Option<RoutedService> {
        let routed = book.routed(service, wall_time())?;
        let directories = std::slice::from_ref(service.id.directory());
        let report = self.catalog.subscribers(directories, 0).await;
        let subscribers = report.by_directory.first().map_or(&[][..], Vec::as_slice);
        Some(routed.with_consumers(&unresponsive_consumers(service, subscribers)))
    }
}
