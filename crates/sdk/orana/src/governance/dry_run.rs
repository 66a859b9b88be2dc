//! Explains a call from given registrations and rule documents, without a registry. The server uses this to
//! show the effect of a rule before it is published.

use std::sync::Arc;
use std::time::Duration;

use orana_core::{Category, Invocation, ServiceKey, ServiceMethod, ServiceUrl};
use orana_discovery::Freshness;
use orana_discovery::config_center::ConfigValue;
use orana_routing::cluster::{self, FailfastCluster};
use orana_routing::configurator::{OverrideContext, ServiceSide};
use orana_routing::explain::{ExplainRequest, Explanation, SourcedValue};
use orana_routing::load_balance::LoadBalancers;
use orana_routing::{ClusterInvoker, Configurator, Directory, DirectoryOptions, EpochMillis};
use orana_rpc::{ProtocolConnector, encode_values};

use super::{ActiveOverrides, CodeRules, ConsumerRules, RuleChange, RuleDocumentKind};
use crate::Result;
use crate::explain::OfflineConnector;

/// The directory opens no connections, so only a stalled runtime reaches this limit.
const SETTLE_TIMEOUT: Duration = Duration::from_secs(5);

/// The content of a registry and its config center for one service.
pub struct RegistrySnapshot<'a> {
    /// The service.
    pub service: ServiceKey,
    /// Its providers.
    pub providers: Vec<ServiceUrl>,
    /// Its `override://` and `route://` entries.
    pub rule_urls: Vec<ServiceUrl>,
    /// Returns the rule document with this key.
    pub document: &'a (dyn Fn(&str) -> Option<Arc<str>> + Sync),
}

impl RegistrySnapshot<'_> {
    fn read(&self, kind: RuleDocumentKind, url: &ServiceUrl) -> RuleChange {
        let key = kind.key(url.parameter("application").unwrap_or_default(), &self.service);
        let value = ConfigValue {
            text: (self.document)(&key),
            freshness: Freshness::Fresh,
            problem: None,
            is_provisional: false,
        };
        RuleChange {
            kind,
            key: key.into(),
            value,
        }
    }

    /// Changes the providers as they would change their own registrations after reading the documents.
    pub fn apply_provider_overrides(&mut self) {
        let (mut overrides, mut application) = (ActiveOverrides::default(), None);
        let configure = |url: &ServiceUrl| {
            let name = url.parameter("application").map(str::to_owned);
            if application.replace(name.clone()) != Some(name) {
                for kind in [
                    RuleDocumentKind::ApplicationOverrides,
                    RuleDocumentKind::ServiceOverrides,
                ] {
                    overrides.update(&self.read(kind, url));
                }
                overrides.rebuild(|_| {});
            }
            let position = OverrideContext {
                side: ServiceSide::Provider,
                local_host: url.host().unwrap_or_default(),
            };
            overrides.configurators.index_for(&position).configure(url)
        };
        self.providers = self.providers.iter().map(configure).collect();
    }

    /// Explains a call without arguments by the consumer with this URL, as
    /// [`Reference::explain`](crate::Reference::explain) would in its process.
    ///
    /// # Errors
    /// If the call cannot be encoded.
    pub async fn explain(&self, consumer: &ServiceUrl, method: &str) -> Result<Explanation> {
        let mut rules = ConsumerRules::new(consumer.host().unwrap_or_default(), CodeRules::default());
        let of_provider = self
            .providers
            .first()
            .map(|first| (RuleDocumentKind::PROVIDER_KINDS, first));
        for (kinds, url) in [(RuleDocumentKind::CONSUMER_KINDS, consumer)]
            .into_iter()
            .chain(of_provider)
        {
            for kind in kinds {
                rules.update(&self.read(kind, url));
            }
        }
        for category in [Category::Configurators, Category::Routers] {
            let urls = self
                .rule_urls
                .iter()
                .filter(|url| url.is_router() == (category == Category::Routers));
            rules.update_urls(category, &urls.cloned().collect());
        }
        let connector = Arc::new(OfflineConnector(Arc::new(ProtocolConnector::default())));
        // The filters of the consumer exist in its own process only.
        let url = consumer.edit().remove("reference.filter").build();
        let directory = Arc::new(Directory::new(
            url,
            "this registry",
            connector,
            DirectoryOptions::default(),
        ));
        directory.set_governance(rules.governance());
        directory.notify(self.providers.as_slice().into());
        let _ = tokio::time::timeout(SETTLE_TIMEOUT, directory.settled()).await;
        let invocation = Invocation::new(
            Arc::new(ServiceMethod::new(self.service.clone(), method, "")),
            encode_values(&[])?,
        );
        let strategy = consumer
            .parameter("cluster")
            .map(|name| SourcedValue::new(name.to_owned(), "consumer"));
        let invoker = ClusterInvoker::new(directory, LoadBalancers::new(), Box::new(FailfastCluster));
        Ok(invoker.explain(&ExplainRequest {
            invocation: &invocation,
            now: EpochMillis::now(),
            cluster: strategy.unwrap_or_else(|| SourcedValue::with_default(cluster::DEFAULT.to_owned())),
            setting_origin: &|_| None,
            opens_connections: false,
        }))
    }
}
