//! All rules at one revision, and the services that they concern.

use std::collections::{BTreeMap, BTreeSet, HashSet};
use std::sync::{Arc, OnceLock};

use ahash::RandomState;
use orana_api::configs::RuleState;
use orana_api::rules::RuleClause;
use orana_catalog::{
    Config, ConfigId, CorruptRecord, Exception, Health, Listing, Service, ServiceKind, StartPhase, View, text_of,
};
use orana_core::{NamespaceId, Revision, ServiceUrl, Timestamp};
use orana_kernel::Blocking;
use orana_member::panic_policy::Mutex;
use orana_state::{ServiceDirectory, State, path};
use orana_transport::{ApiError, ApiResult};

use super::clause_origins::add_authors;
use super::routed_service::{
    RoutedConsumer, RoutedProvider, RoutedService, is_before_dubbo_27, rule_subject, unresponsive_consumers,
};
use super::value::RuleValue;
use crate::Traffic;

/// The ends of the keys of the rules that change what a consumer reaches.
pub const ROUTING_KINDS: [&str; 3] = ["configurators", "condition-router", "tag-router"];
/// The directories of an interface with rules that are URLs.
const RULE_CATEGORIES: [&str; 2] = ["configurators", "routers"];
/// Overrides of these parameters change how a provider is called, but never whether it can be.
pub(super) const TUNING_PARAMETERS: [&str; 4] = ["timeout", "retries", "weight", "loadbalance"];

/// All rules at one revision. It contains the rules of all accounts, so filter it before you list it.
pub struct RuleIndex {
    pub(super) state: State,
    documents: Arc<RuleDocuments>,
}

/// The rules that are configurations. All requests share them until a configuration changes.
#[derive(Default)]
struct RuleDocuments {
    /// By namespace, and by key as Dubbo spells it.
    rules: BTreeMap<NamespaceId, BTreeMap<String, Arc<StoredRule>>>,
    /// The subjects of all keys. Most services and applications have no rule.
    subjects: HashSet<String, RandomState>,
    /// The rules that cannot be read.
    corrupt: Vec<CorruptRecord>,
}

/// The documents of the latest request, with their [`View::config_changes`].
#[derive(Default)]
pub(crate) struct RuleCache(Mutex<Option<(u64, Arc<RuleDocuments>)>>);

/// One rule document.
pub struct StoredRule {
    /// The config that holds it.
    pub id: ConfigId,
    /// Its content.
    pub text: Arc<str>,
    /// What the text alone says about the state of the rule, once a request has parsed it.
    pub state_of_text: OnceLock<RuleState>,
    /// Likewise, the result of [`only_tunes_calls`].
    only_tunes_calls: OnceLock<bool>,
    changed: Revision,
}

/// The last changes of the rules of a service. They differ after any change, creation or deletion.
#[derive(PartialEq, Eq)]
pub struct RuleRevisions(Vec<Revision>);

/// The application or the service in the key of a rule, and the kind of the rule.
pub fn rule_subject_of(key: &str) -> (&str, &str) {
    key.rsplit_once('.').unwrap_or_default()
}

/// Whether the providers or consumers of a service read this rule.
pub fn governs(rule: &ConfigId, service: &Service) -> bool {
    if service.kind != ServiceKind::Interface || service.id.namespace != rule.namespace {
        return false;
    }
    let key = rule.dubbo_key();
    let (subject, _) = rule_subject_of(&key);
    service.involves(subject)
        || service.id.short_name() == subject
        || service.wildcard_keys().any(|key| rule_subject(key) == subject)
}

/// Whether a rule certainly takes no provider from any consumer. When in doubt, it may.
fn only_tunes_calls(key: &str, text: &str) -> bool {
    let is_tuning = |(name, _): (&str, &RuleValue)| {
        // The parameter of a method is `METHOD.NAME`.
        let name = name.rsplit('.').next().unwrap_or(name);
        TUNING_PARAMETERS.contains(&name)
    };
    let only_tunes = |config: &RuleValue| !config.is_disabled() && config.get("parameters").entries().all(is_tuning);
    let document = RuleValue::parse(text);
    let configs = document.get("configs").items();
    rule_subject_of(key).1 == "configurators" && !configs.is_empty() && configs.iter().all(only_tunes)
}

impl RuleDocuments {
    /// `previous` saves parsing the rules that have not changed.
    fn read(state: &State, previous: &RuleDocuments) -> RuleDocuments {
        let mut documents = RuleDocuments::default();
        for id in ConfigId::rules(state) {
            let config = match Config::read(state, &id) {
                Ok(config) => config,
                Err(corrupt) => {
                    documents.corrupt.push(corrupt);
                    continue;
                }
            };
            let key = id.dubbo_key();
            let text = text_of(config.version());
            let known = previous.rules.get(&id.namespace).and_then(|rules| rules.get(&key));
            let rule = match known {
                Some(known) if known.changed == config.changed && *known.text == *text => known.clone(),
                _ => Arc::new(StoredRule {
                    id: id.clone(),
                    text: text.into(),
                    state_of_text: OnceLock::new(),
                    only_tunes_calls: OnceLock::new(),
                    changed: config.changed,
                }),
            };
            documents.subjects.insert(rule_subject_of(&key).0.to_owned());
            documents.rules.entry(id.namespace).or_default().insert(key, rule);
        }
        documents
    }
}

impl RuleCache {
    /// Blocks.
    fn index(&self, state: State, config_changes: u64) -> RuleIndex {
        let cached = self.0.lock().clone();
        let documents = match cached {
            Some((count, documents)) if count == config_changes => documents,
            outdated => {
                let (_, previous) = outdated.unwrap_or_default();
                let documents = Arc::new(RuleDocuments::read(&state, &previous));
                *self.0.lock() = Some((config_changes, documents.clone()));
                documents
            }
        };
        RuleIndex { state, documents }
    }
}

impl RuleIndex {
    /// The index of a state, without the cache that [`Traffic::rule_index`] shares among requests.
    pub fn read(state: State) -> RuleIndex {
        RuleCache::default().index(state, 0)
    }

    /// The rules of all namespaces.
    pub fn all(&self) -> impl Iterator<Item = &StoredRule> {
        self.documents
            .rules
            .values()
            .flat_map(BTreeMap::values)
            .map(Arc::as_ref)
    }

    /// The rules that cannot be read.
    pub fn corrupt(&self) -> &[CorruptRecord] {
        &self.documents.corrupt
    }

    /// The config that holds a rule, which need not exist. A change to it is checked when it is planned.
    ///
    /// # Errors
    /// If `key` is not that of a rule, or its record cannot be read.
    pub fn config(&self, namespace: &NamespaceId, key: &str) -> ApiResult<Config> {
        let rule = ConfigId::of_rule(namespace, key)?;
        if !rule.is_rule() {
            return Err(ApiError::internal(format!("`{key}` is not the key of a rule")));
        }
        Ok(Config::read(&self.state, &rule)?)
    }

    /// The keys of rules that were written outside the group `dubbo`, where Dubbo does not read them.
    pub fn misplaced_keys(&self) -> Vec<String> {
        ConfigId::misplaced_keys(&self.state)
    }

    /// Adds to each clause of a rule the change that wrote it.
    pub fn add_authors(&self, rule: &ConfigId, clauses: &mut [RuleClause]) {
        add_authors(&self.state, rule, clauses);
    }

    /// Returns the text of each rule in a namespace.
    pub fn texts(&self, namespace: &NamespaceId) -> impl Fn(&str) -> Option<Arc<str>> + Sync {
        let rules = self.documents.rules.get(namespace);
        move |key| {
            let text = &rules?.get(key)?.text;
            (!text.trim().is_empty()).then(|| text.clone())
        }
    }

    /// The rules of a service itself and of these applications.
    fn rules_for<'a>(&self, service: &Service, applications: impl Iterator<Item = &'a Arc<str>>) -> Vec<&StoredRule> {
        let Some(rules) = self.documents.rules.get(&service.id.namespace) else {
            return Vec::new();
        };
        let name = service.id.short_name();
        let mut found = Vec::new();
        let mut add = |subject: &str| {
            if self.documents.subjects.contains(subject) {
                let keys = ROUTING_KINDS.iter().map(|kind| format!("{subject}.{kind}"));
                found.extend(keys.filter_map(|key| rules.get(&key)).map(Arc::as_ref));
            }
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
    pub fn keys_for(&self, service: &Service) -> Vec<String> {
        if service.kind == ServiceKind::Plain {
            return Vec::new();
        }
        let rules = self.rules_for(service, service.provided_by.iter());
        rules.iter().map(|rule| rule.id.dubbo_key()).collect()
    }

    /// `None` if no rule can change what the consumers of the service reach.
    pub fn revisions_for(&self, service: &Service) -> Option<RuleRevisions> {
        if service.kind != ServiceKind::Interface {
            return None;
        }
        let documents = self.rules_for(service, service.provided_by.union(&service.called_by));
        let of_urls = self.rule_listings(service).map(|listing| listing.revision);
        let revisions: Vec<Revision> = documents.iter().map(|rule| rule.changed).chain(of_urls).collect();
        (!revisions.is_empty()).then_some(RuleRevisions(revisions))
    }

    /// Whether the rules of a service may block a consumer or disable a provider, which only a dry run can tell.
    pub fn may_exclude_providers(&self, service: &Service) -> bool {
        let only_tunes = |rule: &&StoredRule| {
            let decide = || only_tunes_calls(&rule.id.dubbo_key(), &rule.text);
            *rule.only_tunes_calls.get_or_init(decide)
        };
        let documents = self.rules_for(service, service.provided_by.union(&service.called_by));
        !documents.iter().all(only_tunes) || self.rule_listings(service).next().is_some()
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
    pub fn routed(&self, service: &Service, now: Timestamp) -> Option<RoutedService> {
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

impl Traffic {
    /// The rules at the revision of a view.
    ///
    /// # Errors
    /// If the server stops.
    pub async fn rule_index(self: &Arc<Self>, view: &View) -> ApiResult<Arc<RuleIndex>> {
        let state = view.records().unfiltered_state(Exception::RuleIndex).clone();
        let config_changes = view.config_changes;
        self.blocking(move |traffic| Ok(Arc::new(traffic.rules.index(state, config_changes))))
            .await
    }

    /// The [`unresponsive_consumers`] of each service. It asks all members for them.
    pub async fn subscribing_consumers(&self, services: &[Arc<Service>]) -> Vec<BTreeSet<String>> {
        // The versions and groups of an interface share one directory, which is queried once.
        let by_directory = BTreeMap::from_iter(services.iter().map(|service| (service.id.directory(), &**service)));
        let queried = Vec::from_iter(by_directory.values().copied());
        let report = self.kernel.subscribers(queried, Revision::ZERO).await;
        let subscribers = BTreeMap::from_iter(by_directory.into_keys().zip(&report.by_directory));
        let names = |service: &Arc<Service>| match subscribers.get(service.id.directory()) {
            Some(subscribers) => unresponsive_consumers(service, subscribers),
            None => BTreeSet::new(),
        };
        services.iter().map(names).collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_overrides_of_known_parameters_need_no_dry_run() {
        for (kind, text, expected) in [
            (
                "configurators",
                "configs: [{parameters: {timeout: 1, find.retries: 2}}]",
                true,
            ),
            (
                "configurators",
                "configs: [{parameters: {weight: 1}}, {parameters: {disabled: true}}]",
                false,
            ),
            ("configurators", "configs: [{parameters: {dubbo.tag: blue}}]", false),
            (
                "configurators",
                "configs: [{enabled: false, parameters: {timeout: 1}}]",
                false,
            ),
            ("configurators", "[\"override://0.0.0.0/a.B?disabled=true\"]", false),
            ("condition-router", "configs: [{parameters: {timeout: 1}}]", false),
        ] {
            assert_eq!(only_tunes_calls(&format!("shop.{kind}"), text), expected, "{text}");
        }
    }
}
