//! Builds references to remote services. Begin with [`Application::consumer`].

mod lazy;
mod registry_invokers;
mod rules;

use std::borrow::Cow;
use std::future::IntoFuture;
use std::marker::PhantomData;
use std::sync::{Arc, OnceLock};
use std::time::Duration;

use futures_util::future::{OptionFuture, select_all};
use orana_core::registry::selects_several_groups;
use orana_core::{BoxFuture, Connector, Invoker, ServiceKey, ServiceUrl, build_filter_chain};
use orana_routing::configurator::ServiceSide;
use orana_routing::filter::{self, CustomFilter};
use orana_routing::{
    ClusterInvoker, Directory, DirectoryOptions, DirectoryState, EpochMillis, LoadBalance, cluster, load_balance,
};
use orana_rpc::{MethodDefinition, ProtocolConnector, ServiceDefinition};
use orana_wire::hessian::Value;

use crate::advertise;
use crate::application::Application;
use crate::client::Client;
use crate::config::{CodeSettings, Settings};
use crate::explain::OfflineConnector;
use crate::extension::{Filter, custom_filter};
use crate::governance::CodeRules;
use crate::merger::ValueMergers;
use crate::mock::ValueMocks;
use crate::provider_url::{self, RELEASE, method_names};
use crate::reference::{Reference, ReferenceState};
use crate::registry_invoker::{RegistryInvoker, combine};
use crate::registry_mode::RegistryMode;
use crate::setup_error::{SetupError, SetupErrorKind, SetupResult};
use crate::tls::ClientTls;
use crate::typed_settings::{ClusterStrategy, LoadBalancer, Protocol, TAG, java_int, timeout_millis};

pub use self::lazy::LazyReference;

/// How long `check` waits for the first available provider.
const DEFAULT_CHECK_TIMEOUT: Duration = Duration::from_secs(3);

/// Parameters that every consumer of Dubbo 3.3 has. Rules can compare them.
const JAVA_DEFAULTS: [(&str, &str); 5] = [
    ("background", "false"),
    ("executor-management-mode", "isolation"),
    ("file-cache", "true"),
    ("sticky", "false"),
    ("unloadClusterRelated", "false"),
];

/// Creates references to remote services. All references of a consumer share their connections.
#[derive(Clone)]
pub struct Consumer {
    application: Application,
    connector: Arc<dyn Connector>,
    /// The connector with TLS. It also reads metadata, for which even a consumer that only explains must connect.
    tls_connector: Option<Arc<dyn Connector>>,
    /// The connector with the TLS of `dubbo.ssl.*`, which the first reference creates for all.
    configured_connector: Arc<OnceLock<Arc<dyn Connector>>>,
    /// Whether the connector opens real connections.
    connects: bool,
    host: Option<String>,
    parameters: Vec<(String, String)>,
}

/// Configures a reference. Awaiting the builder creates the reference.
#[derive(Clone)]
#[must_use = "the reference is created only when the builder is awaited"]
pub struct ReferenceBuilder<C> {
    consumer: Consumer,
    service: RequestedService,
    direct: Vec<String>,
    protocol: Option<Protocol>,
    parameters: Vec<(String, String)>,
    filters: Vec<CustomFilter>,
    code_rules: CodeRules,
    load_balancers: Vec<(String, Arc<dyn LoadBalance>)>,
    mergers: ValueMergers,
    mocks: ValueMocks,
    check: Option<bool>,
    check_wait: Duration,
    kind: PhantomData<fn() -> C>,
}

/// The requested service.
#[derive(Clone)]
struct RequestedService {
    definition: ServiceDefinition,
    group: Option<String>,
    version: Option<String>,
}

impl RequestedService {
    fn needs_triple(&self) -> bool {
        self.definition.methods.iter().any(MethodDefinition::needs_triple)
    }
}

impl Consumer {
    pub(crate) fn new(application: Application) -> Consumer {
        Consumer {
            application,
            connector: Arc::new(ProtocolConnector::default()),
            tls_connector: None,
            configured_connector: Arc::default(),
            connects: true,
            host: None,
            parameters: Vec::new(),
        }
    }

    /// Sets the default of [`ReferenceBuilder::timeout`].
    #[must_use]
    pub fn timeout(self, timeout: Duration) -> Consumer {
        self.parameter("timeout", timeout_millis(timeout))
    }

    /// Sets the default of [`ReferenceBuilder::retries`].
    #[must_use]
    pub fn retries(self, retries: u32) -> Consumer {
        self.parameter("retries", java_int(retries))
    }

    /// Adds a parameter to the URL of every reference: `timeout`, `retries`, `say.timeout`, …
    #[must_use]
    pub fn parameter(mut self, key: &str, value: impl ToString) -> Consumer {
        self.parameters.push((key.to_owned(), value.to_string()));
        self
    }

    /// Sets the consumer's own host, which is registered and compared with rules. By default it is
    /// detected.
    #[must_use]
    pub fn host(mut self, host: &str) -> Consumer {
        self.host = Some(host.to_owned());
        self
    }

    /// Encrypts all connections to providers, over `dubbo://` and `tri://`, also those that read their metadata. A
    /// provider without TLS is not called. The default comes from the settings `dubbo.ssl.client-…`.
    #[must_use]
    pub fn tls(mut self, tls: ClientTls) -> Consumer {
        self.encrypt_with(tls.into_connector());
        self
    }

    fn encrypt_with(&mut self, connector: Arc<dyn Connector>) {
        self.tls_connector = Some(Arc::clone(&connector));
        self.connector = if self.connects {
            connector
        } else {
            Arc::new(OfflineConnector(connector))
        };
    }

    /// Applies the settings `dubbo.ssl.client-…`, unless the program has set TLS.
    fn apply_configured_tls(&mut self) -> SetupResult<()> {
        if self.tls_connector.is_some() {
            return Ok(());
        }
        if let Some(tls) = ClientTls::configured(&self.application.layered_config().ssl())? {
            let connector = Arc::clone(self.configured_connector.get_or_init(|| tls.into_connector()));
            self.encrypt_with(connector);
        }
        Ok(())
    }

    /// Opens no connections: every listed provider counts as reachable, and calls fail. Use it for
    /// [`Reference::explain`] in tools that must not call a provider.
    #[must_use]
    pub fn explain_only(mut self) -> Consumer {
        self.connector = Arc::new(OfflineConnector(self.connector));
        self.connects = false;
        self
    }

    /// Configures a reference to the service of a typed client.
    pub fn refer<C: Client>(&self) -> ReferenceBuilder<C> {
        self.builder(C::definition().clone())
    }

    /// Configures a reference to any interface. Its methods are called by name.
    pub fn refer_to(&self, interface: &str) -> ReferenceBuilder<Reference> {
        self.builder(ServiceDefinition::new(interface.to_owned(), Vec::new()))
    }

    pub(crate) fn builder<C>(&self, definition: ServiceDefinition) -> ReferenceBuilder<C> {
        ReferenceBuilder {
            consumer: self.clone(),
            service: RequestedService {
                group: definition.group.clone().map(Cow::into_owned),
                version: definition.version.clone().map(Cow::into_owned),
                definition,
            },
            direct: Vec::new(),
            protocol: None,
            parameters: Vec::new(),
            filters: Vec::new(),
            code_rules: CodeRules::default(),
            load_balancers: Vec::new(),
            mergers: ValueMergers::default(),
            mocks: ValueMocks::default(),
            check: None,
            check_wait: DEFAULT_CHECK_TIMEOUT,
            kind: PhantomData,
        }
    }
}

impl<C> ReferenceBuilder<C> {
    /// Sets the group: `*` for any, `a,b` for one of several, empty for none.
    pub fn group(mut self, group: &str) -> ReferenceBuilder<C> {
        self.service.group = Some(group.to_owned()).filter(|group| !group.is_empty());
        self
    }

    /// Sets the version: `*` for any, empty for none.
    pub fn version(mut self, version: &str) -> ReferenceBuilder<C> {
        self.service.version = Some(version.to_owned()).filter(|version| !version.is_empty());
        self
    }

    /// Calls the provider at `url` (`dubbo://host:port`) without a registry. Can be repeated for several
    /// providers.
    pub fn direct(mut self, url: &str) -> ReferenceBuilder<C> {
        self.direct.push(url.to_owned());
        self
    }

    /// Calls only providers with this protocol. By default, both are called.
    pub fn protocol(mut self, protocol: Protocol) -> ReferenceBuilder<C> {
        self.protocol = Some(protocol);
        self.parameter("protocol", protocol.accepted_schemes())
    }

    /// Sets what a call does when a provider fails. The default is [`ClusterStrategy::Failover`].
    pub fn cluster(self, strategy: ClusterStrategy) -> ReferenceBuilder<C> {
        self.parameter("cluster", strategy)
    }

    /// Selects the load balancer. The default is that of the providers, or [`LoadBalancer::Random`].
    pub fn load_balance(self, balancer: LoadBalancer) -> ReferenceBuilder<C> {
        self.parameter("loadbalance", balancer)
    }

    /// Prefers the providers with this tag. If there is none, calls go to the providers without a tag.
    pub fn tag(self, tag: &str) -> ReferenceBuilder<C> {
        self.parameter(TAG, tag)
    }

    /// Sets the timeout for each attempt of a call. The default is that of the provider, or 1 s.
    pub fn timeout(self, timeout: Duration) -> ReferenceBuilder<C> {
        self.parameter("timeout", timeout_millis(timeout))
    }

    /// Sets how many other providers are tried after a failure that allows a retry. The default is that of
    /// the providers, or 2.
    pub fn retries(self, retries: u32) -> ReferenceBuilder<C> {
        self.parameter("retries", java_int(retries))
    }

    /// Names the applications that provide the service, separated by commas. By default the registry knows
    /// them.
    pub fn provided_by(self, applications: &str) -> ReferenceBuilder<C> {
        self.parameter("provided-by", applications)
    }

    /// Sets any other parameter by its name in Dubbo, such as `actives`, or `find.timeout` for one method. It
    /// overrides the value of the provider.
    pub fn parameter(mut self, key: &str, value: impl ToString) -> ReferenceBuilder<C> {
        self.parameters.push((key.to_owned(), value.to_string()));
        self
    }

    /// Adds a filter around calls. It runs after the filters of the application.
    pub fn filter(mut self, filter: impl Filter) -> ReferenceBuilder<C> {
        self.filters.push(custom_filter(filter));
        self
    }

    /// Selects a load balancer of the program. Explanations and rules know it by `name`.
    pub fn custom_load_balance(mut self, name: &str, balance: impl LoadBalance) -> ReferenceBuilder<C> {
        self.load_balancers.push((name.to_owned(), Arc::new(balance)));
        self.parameter("loadbalance", name)
    }

    /// Adds a function that merges the results of several groups. The parameter `merger` selects it by
    /// name.
    pub fn merger<F>(mut self, name: &str, merge: F) -> ReferenceBuilder<C>
    where
        F: Fn(Vec<Value>) -> crate::Result<Value> + Send + Sync + 'static,
    {
        self.mergers = self.mergers.with(name, merge);
        self
    }

    /// Adds a local implementation, which the parameter `mock` can select by name. `mock=true` selects
    /// the name of the interface followed by `Mock`.
    pub fn mock(mut self, name: &str, service: impl orana_rpc::Service) -> ReferenceBuilder<C> {
        self.mocks = self.mocks.with(name, Arc::new(service));
        self
    }

    /// Whether creating the reference fails if no registry can be reached or no provider is available.
    /// If `false`, calls fail until a provider is available.
    pub fn check(mut self, check: bool) -> ReferenceBuilder<C> {
        self.check = Some(check);
        self
    }

    /// How long `check` waits for an available provider.
    pub fn check_wait(mut self, wait: Duration) -> ReferenceBuilder<C> {
        self.check_wait = wait;
        self
    }

    /// Creates the reference.
    async fn build(mut self) -> SetupResult<Reference> {
        self.check_rules()?;
        self.consumer.apply_configured_tls()?;
        let settings = self.resolve_settings()?;
        let registries = match self.direct.is_empty() {
            true => self
                .consumer
                .application
                .registries_of(&settings, ServiceSide::Consumer)?,
            false => Vec::new(),
        };
        let check = settings.flag_or("check", true);
        let route = registries.first().map(|(registry, _)| advertise::route_to(registry));
        let route = OptionFuture::from(route).await.flatten();
        let url = self.consumer_url(route, &settings)?;
        let service = Arc::new(ServiceKey::new(
            &self.service.definition.interface,
            self.service.group.as_deref(),
            self.service.version.as_deref(),
        ));
        if self.direct.is_empty() && registries.is_empty() {
            let message = "the application has no registry and the reference has no provider address; call \
             `registry` or `direct`";
            return Err(SetupError::invalid(message).with_subject(service));
        }
        let registry_mode = self.registry_mode(&registries, &url, &service)?;
        let registry_invokers = match self.direct.is_empty() {
            true => {
                self.registry_invokers(registries, registry_mode, &url, &service, check)
                    .await?
            }
            false => vec![self.direct_invoker(&url, &service)?],
        };
        if check {
            // The error of the provider list explains what is missing. One registry with an available
            // provider is enough.
            let settled = registry_invokers
                .iter()
                .map(|registry_invoker| Box::pin(registry_invoker.directory().settled()));
            if !registry_invokers.is_empty() {
                let _ = tokio::time::timeout(self.check_wait, select_all(settled)).await;
            }
            if !wait_until_available(&registry_invokers, self.check_wait).await {
                // The registry with the most information gives the best error.
                let most_informed = registry_invokers.iter().min_by_key(|registry_invoker| {
                    let directory = registry_invoker.directory();
                    (!directory.has_providers(), directory.state() == DirectoryState::Waiting)
                });
                return Err(match most_informed {
                    Some(registry_invoker) => {
                        let error = registry_invoker.invoker.unavailable_error();
                        SetupError::from_rpc_error(SetupErrorKind::NoProvider, error).with_subject(service)
                    }
                    None => SetupError::invalid("`subscribe` is `false` for all registries").with_subject(service),
                });
            }
        }
        let call_filters = self.call_filters(&url).map_err(|error| error.with_subject(&service))?;
        let invoker = build_filter_chain(
            &call_filters,
            combine(
                &url,
                &registry_invokers,
                registry_mode,
                &self.mocks.clone().for_interface(&self.service.definition),
            ),
        );
        let definition = &self.service.definition;
        let state = ReferenceState {
            methods: definition.service_methods(&service).collect(),
            definition: definition.clone(),
            service,
            invoker,
            registry_invokers,
            registry_mode,
            settings,
            connects: self.consumer.connects,
        };
        Ok(Reference::new(state, self.consumer.application.name()))
    }

    fn directory(&self, url: &ServiceUrl, origin: &str) -> Directory {
        let connector = Arc::clone(&self.consumer.connector);
        let options = DirectoryOptions {
            filters: self.consumer.application.filters(),
            ..DirectoryOptions::default()
        };
        Directory::new(url.clone(), origin, connector, options)
    }

    /// Creates the invoker that selects among the endpoints of `directory` as `url` demands.
    fn cluster_invoker(
        &self,
        directory: Arc<Directory>,
        url: &ServiceUrl,
        service: &Arc<ServiceKey>,
    ) -> SetupResult<Arc<ClusterInvoker>> {
        let named = |name: &str, known: Vec<&str>, what: &str| {
            let message = format!("unknown {what} `{name}`; supported: {}", known.join(", "));
            SetupError::invalid(message).with_subject(service)
        };
        let balances = self
            .load_balancers
            .iter()
            .fold(load_balance::LoadBalancers::new(), |balances, (name, balance)| {
                balances.with(name, Arc::clone(balance))
            });
        let balance = url
            .parameter("loadbalance")
            .unwrap_or(load_balance::DEFAULT_LOAD_BALANCE);
        if !balances.is_known(balance) {
            return Err(named(balance, balances.names(), "load balance"));
        }
        let several_groups = service.group().is_some_and(selects_several_groups);
        let default_cluster = if several_groups { "mergeable" } else { cluster::DEFAULT };
        // `zone-aware` selects among registries, not among providers.
        let named_cluster = url
            .parameter("cluster")
            .filter(|name| !RegistryMode::is_zone_aware(name));
        let cluster_name = named_cluster.filter(|_| !several_groups).unwrap_or(default_cluster);
        let parts = cluster::ClusterContext {
            consumer: url,
            mergers: Arc::new(self.mergers.clone()),
        };
        let strategy = cluster::create(cluster_name, &parts).ok_or_else(|| {
            let known = cluster::CLUSTERS.iter().map(|(name, _)| *name);
            let known = known.chain(["zone-aware"]).collect();
            named(cluster_name, known, "cluster")
        })?;
        Ok(Arc::new(ClusterInvoker::new(directory, balances, strategy)))
    }

    /// The filters around each call. Order: filters of the URL, of the application, of the reference.
    fn call_filters(&self, url: &ServiceUrl) -> SetupResult<Vec<Arc<dyn orana_core::Filter>>> {
        let application = &self.consumer.application;
        let own: Vec<_> = application
            .consumer_filters
            .iter()
            .chain(&self.filters)
            .cloned()
            .collect();
        // Limits apply to attempts, not to whole calls, so these filters have no state to share.
        let nothing = filter::RetainedState::default();
        filter::build_chain(
            filter::FilterPosition::ConsumerCall,
            url,
            &application.filters(),
            &nothing,
            &own,
        )
        .map_err(|error| SetupError::invalid(error.to_string()).with_source(error))
    }

    /// The consumer's URL: the requested service, the consumer itself, and the parameters of its calls.
    fn consumer_url(&self, route: Option<advertise::RegistryRoute>, settings: &Settings) -> SetupResult<ServiceUrl> {
        let host = advertise::consumer_host(self.consumer.host.as_deref())?
            .or_else(|| route.map(|route| route.from.to_string()))
            .unwrap_or_else(|| "127.0.0.1".to_owned());
        let definition = &self.service.definition;
        let identity = provider_url::identity(self.service.group.as_deref(), self.service.version.as_deref());
        let url = ServiceUrl::builder("consumer", &host)
            .path(&definition.interface)
            .set("application", self.consumer.application.name())
            .set("category", "consumers")
            .set("check", "false")
            .set("dubbo", "2.0.2")
            .set("interface", &definition.interface)
            .set("methods", method_names(definition))
            .set("pid", std::process::id())
            .set("register.ip", host.trim_matches(['[', ']']))
            .set("release", RELEASE)
            .set("side", "consumer")
            .set("timestamp", EpochMillis::now().0)
            .extend(JAVA_DEFAULTS)
            .extend(
                self.service
                    .needs_triple()
                    .then_some(("protocol", Protocol::Triple.accepted_schemes())),
            )
            .extend(identity)
            .extend(settings.parameters());
        Ok(url.build())
    }

    /// The effective settings of this reference, from code and configuration. Also stores the effective
    /// group, version and provider addresses in the builder.
    fn resolve_settings(&mut self) -> SetupResult<Settings> {
        let own = [
            ("group", self.service.group.clone()),
            ("version", self.service.version.clone()),
            ("check", self.check.map(|check| check.to_string())),
        ];
        let own = own
            .into_iter()
            .filter_map(|(key, value)| Some((key.to_owned(), value?)));
        let code_settings: Vec<_> = own.chain(self.parameters.iter().cloned()).collect();
        let definition = &self.service.definition;
        let application = &self.consumer.application;
        let code = CodeSettings {
            application: &application.parameters,
            defaults: &self.consumer.parameters,
            interface: &code_settings,
        };
        let methods = application.method_names(definition);
        let settings = application
            .layered_config()
            .reference(&definition.interface, &methods, &code);
        settings.check(&methods)?;
        let text = |key: &str| settings.text(key).filter(|text| !text.is_empty()).map(str::to_owned);
        self.service.group = text("group");
        self.service.version = text("version");
        if self.direct.is_empty()
            && let Some(urls) = text("url")
        {
            let urls = urls.split(';').map(str::trim).filter(|url| !url.is_empty());
            self.direct.extend(urls.map(str::to_owned));
        }
        Ok(settings)
    }
}

impl<C: Client + 'static> IntoFuture for ReferenceBuilder<C> {
    type Output = Result<C, SetupError>;
    type IntoFuture = BoxFuture<'static, Result<C, SetupError>>;

    fn into_future(self) -> Self::IntoFuture {
        Box::pin(async move { self.build().await.map(C::over) })
    }
}

/// A reference is an untyped client for any interface.
impl Client for Reference {
    fn definition() -> &'static ServiceDefinition {
        static ANY: ServiceDefinition = ServiceDefinition {
            interface: Cow::Borrowed("*"),
            group: None,
            version: None,
            methods: Vec::new(),
            file_descriptors: Cow::Borrowed(&[]),
        };
        &ANY
    }

    fn over(reference: Reference) -> Reference {
        reference
    }

    fn reference(&self) -> &Reference {
        self
    }
}

/// Waits until an endpoint is available. Returns `false` if none is after `wait`.
async fn wait_until_available(registry_invokers: &[RegistryInvoker], wait: Duration) -> bool {
    let deadline = tokio::time::Instant::now() + wait;
    loop {
        if registry_invokers
            .iter()
            .any(|registry_invoker| registry_invoker.invoker.is_available())
        {
            return true;
        }
        if tokio::time::Instant::now() >= deadline {
            return false;
        }
        tokio::time::sleep(Duration::from_millis(10)).await;
    }
}
