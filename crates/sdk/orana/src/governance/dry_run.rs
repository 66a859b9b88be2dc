//! Explains a call from given registrations and rule documents, without a registry. The server uses this to
//! show the effect of a rule before it is published.

use std::sync::Arc;

use orana_core::{Category, Invocation, ServiceKey, ServiceMethod, ServiceUrl};
use orana_discovery::Freshness;
use orana_discovery::config_center::ConfigValue;
use orana_routing::cluster::{self, FailfastCluster};
use orana_routing::configurator::{OverrideContext, ServiceSide};
use orana_routing::explain::{ExplainRequest, Explanation, SourcedValue};
use orana_routing::load_balance::LoadBalancers;
use orana_routing::work_budget::{spend_on_document, spend_on_url};
use orana_routing::{ClusterInvoker, Configurator, Directory, EpochMillis};
use orana_rpc::{ProtocolConnector, encode_values};
use orana_wire::hessian::Value;

use super::{ActiveOverrides, CodeRules, ConsumerRules, RuleChange, RuleDocumentKind};
use crate::Result;
use crate::config::{CodeSettings, ConfigError, ExternalScope, LayeredConfig, Layers, Settings};
use crate::explain::OfflineConnector;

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

/// A call that [`RegistrySnapshot::explain`] traces.
#[derive(Clone, Copy, Default)]
pub struct SampleCall<'a> {
    /// The name of the method.
    pub method: &'a str,
    /// Its arguments, for rules that depend on them.
    pub arguments: &'a [Value],
    /// Its attachments, as names and values.
    pub attachments: &'a [(String, String)],
    /// The `dubbo.properties` for all applications. It supplies the parameters that the consumer's URL lacks.
    pub global_properties: Option<&'a str>,
    /// The `dubbo.properties` for the consumer's application, which take precedence over the global ones.
    pub application_properties: Option<&'a str>,
}

impl SampleCall<'_> {
    /// The settings that the properties give to a reference.
    fn settings(&self, service: &ServiceKey) -> Result<Settings, ConfigError> {
        if self.global_properties.is_none() && self.application_properties.is_none() {
            return Ok(Settings::default());
        }
        let mut layers = Layers::new();
        for (scope, text) in [
            (ExternalScope::Global, self.global_properties),
            (ExternalScope::Application, self.application_properties),
        ] {
            let text = text.filter(|text| spend_on_document(text)).unwrap_or_default();
            layers = layers.external(scope, "dubbo.properties", text)?;
        }
        Ok(LayeredConfig::load(layers)?.reference(service.interface(), &[], &CodeSettings::default()))
    }
}

impl RegistrySnapshot<'_> {
    fn read(&self, kind: RuleDocumentKind, url: &ServiceUrl) -> RuleChange {
        let key = kind.key(url.parameter("application").unwrap_or_default(), &self.service);
        let value = ConfigValue {
            text: (self.document)(&key).filter(|text| spend_on_document(text)),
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
            if !spend_on_url(url) {
                return url.clone();
            }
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

    /// Explains a call by the consumer with this URL, as
    /// [`Reference::explain`](crate::Reference::explain) would in its process.
    ///
    /// # Errors
    /// If the call cannot be encoded.
    pub fn explain(&self, consumer: &ServiceUrl, call: SampleCall<'_>) -> Result<Explanation> {
        // The error is left out, because it can quote a secret.
        let (settings, note) = match call.settings(&self.service) {
            Ok(settings) => (settings, None),
            Err(_) => (
                Settings::default(),
                Some("`dubbo.properties` is ignored, because it is invalid".to_owned()),
            ),
        };
        let is_supplied = |key: &str| consumer.parameter(key).is_none() && !matches!(key, "group" | "version");
        let setting_origin = |key: &str| Some(settings.get(key).filter(|_| is_supplied(key))?.origin.to_string());
        let supplied = settings.parameters().filter(|(key, _)| is_supplied(key));
        let consumer = &consumer.edit().extend(supplied).build();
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
                .filter(|url| url.is_router() == (category == Category::Routers))
                .filter(|url| spend_on_document(&url.full_text()));
            rules.update_urls(category, &urls.cloned().collect());
        }
        let connector = Arc::new(OfflineConnector(Arc::new(ProtocolConnector::default())));
        // The filters of the consumer exist in its own process only.
        let url = consumer.edit().remove("reference.filter").build();
        // Each provider's URL is merged with the consumer's.
        let affordable = |provider: &&ServiceUrl| spend_on_url(provider) && spend_on_url(&url);
        let providers = self.providers.iter().take_while(affordable).cloned().collect();
        let directory = Arc::new(Directory::frozen(
            url,
            "snapshot",
            connector,
            providers,
            rules.governance(),
        ));
        let mut invocation = Invocation::new(
            Arc::new(ServiceMethod::new(self.service.clone(), call.method, "")),
            encode_values(call.arguments)?,
        );
        for (name, value) in call.attachments {
            invocation.attachments.set(name.as_str(), value.as_str());
        }
        let strategy = consumer.parameter("cluster").map(|name| {
            let origin = setting_origin("cluster").unwrap_or_else(|| "consumer".to_owned());
            SourcedValue::new(name.to_owned(), origin)
        });
        let invoker = ClusterInvoker::new(directory, LoadBalancers::new(), Box::new(FailfastCluster));
        let mut explanation = invoker.explain(&ExplainRequest {
            invocation: &invocation,
            now: EpochMillis::now(),
            cluster: strategy.unwrap_or_else(|| SourcedValue::with_default(cluster::DEFAULT.to_owned())),
            setting_origin: &setting_origin,
            opens_connections: false,
        });
        explanation.notes.extend(note);
        Ok(explanation)
    }
}
