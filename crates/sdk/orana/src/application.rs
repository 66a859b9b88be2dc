//! An application: its name, its registries, and the settings that its references and services share.

mod address_check;
mod parameter_check;
mod status;

use std::fmt;
use std::sync::Arc;

use arc_swap::ArcSwap;
use orana_core::ServiceUrl;
use orana_discovery::backend::RegistryBackend;
use orana_discovery::config_center::{ConfigCenter, ConfigCenterFactory};
use orana_discovery::discovery::PlainServices;
use orana_discovery::{Registry, RegistryError, RegistryErrorKind, RegistryFactory, multiple};
use orana_routing::configurator::ServiceSide;
use orana_routing::filter::{CustomFilter, FilterContext};
use orana_rpc::ServiceDefinition;

pub use self::status::ApplicationStatus;
use crate::config::{EndpointConfig, LayeredConfig, Layers, Settings};
use crate::consumer::Consumer;
use crate::extension::{Filter, custom_filter};
use crate::governance::RuleObserver;
use crate::instance::{InstanceRegistration, InstanceWatch, ServiceInstance, ServiceLocation};
use crate::monitor::{self, MonitorLink};
use crate::name_use::{NameUse, NameUses};
use crate::provider::ProviderBuilder;
use crate::register_mode::{self, RegisterMode, is_application_registry};
use crate::remote_config::RemoteConfig;
use crate::setup_error::{SetupError, SetupErrorKind, SetupResult};

/// A program that provides services, consumes services, or both. Cheap to clone.
#[derive(Clone)]
pub struct Application {
    name: Arc<str>,
    registry_urls: Vec<String>,
    registries: Arc<RegistryFactory>,
    plain_services: Arc<PlainServices>,
    name_uses: Arc<NameUses>,
    /// The parameters that code sets for the whole application.
    pub(crate) parameters: Vec<(String, String)>,
    pub(crate) consumer_filters: Vec<CustomFilter>,
    pub(crate) provider_filters: Vec<CustomFilter>,
    config_center_url: Option<ServiceUrl>,
    metadata_report_url: Option<String>,
    config_centers: Arc<ConfigCenterFactory>,
    pub(crate) filter_context: FilterContext,
    #[cfg(feature = "opentelemetry")]
    pub(crate) trace_exporter: Option<Arc<crate::telemetry::TraceExporter>>,
    monitor: Option<Arc<MonitorLink>>,
    /// Observes the rule documents that references and services read.
    pub(crate) rule_observer: RuleObserver,
    layered_config: Arc<ArcSwap<LayeredConfig>>,
    remote_config: Option<Arc<RemoteConfig>>,
}

impl Application {
    /// Creates an application with this name and without a registry.
    pub fn new(name: &str) -> Application {
        Application {
            name: name.into(),
            registry_urls: Vec::new(),
            registries: Arc::new(RegistryFactory::default()),
            plain_services: Arc::default(),
            name_uses: Arc::default(),
            parameters: Vec::new(),
            consumer_filters: Vec::new(),
            provider_filters: Vec::new(),
            config_center_url: None,
            metadata_report_url: None,
            config_centers: Arc::new(ConfigCenterFactory::default()),
            filter_context: FilterContext::default(),
            #[cfg(feature = "opentelemetry")]
            trace_exporter: None,
            monitor: None,
            rule_observer: RuleObserver::default(),
            layered_config: Arc::default(),
            remote_config: None,
        }
    }

    /// Loads the configuration from files, environment variables and properties, see
    /// [`Layers::of_process`]. The module [`config`](crate::config) documents which source wins over
    /// settings in code.
    ///
    /// # Errors
    /// An invalid value, with its file and line or variable: a value of the wrong type, an address that
    /// is not a URL.
    pub fn configure(mut self, layers: Layers) -> Result<Application, SetupError> {
        let layered_config = LayeredConfig::load(layers)?;
        for warning in layered_config.warnings() {
            tracing::warn!(application = &*self.name, "{warning}");
        }
        let settings = layered_config.monitor();
        if let Some(address) = settings
            .text("protocol")
            .filter(|name| *name == monitor::REGISTRY)
            .or(settings.text("address"))
        {
            let interval = settings
                .text("interval")
                .and_then(|millis| millis.parse().ok())
                .map(std::time::Duration::from_millis);
            self = self.monitor(address);
            self.monitor = Some(Arc::new(MonitorLink::new(
                address,
                interval.unwrap_or(monitor::DEFAULT_INTERVAL),
            )));
        }
        self.layered_config = Arc::new(ArcSwap::from_pointee(layered_config));
        self.apply_configured_name();
        self.check_configured_addresses()?;
        Ok(self)
    }

    /// Warns if callers of the HTTP port can get the Dubbo port in their list.
    pub(crate) fn note_name_use(&self, port: NameUse) {
        if self.name_uses.add(port) {
            tracing::warn!(
                application = &*self.name,
                "the HTTP port and the Dubbo port are registered under one name, so Spring Cloud may send requests to \
                 the Dubbo port; give the provider an `Application` with another name"
            );
        }
    }

    /// Checks the addresses that the application uses unless a service names others.
    fn check_configured_addresses(&self) -> SetupResult<()> {
        for endpoint in self.endpoints()?.iter().filter(|endpoint| endpoint.default) {
            address_check::check_registry(&endpoint.url, self.registries.backends())?;
        }
        if let Some(url) = self.explicit_config_center()? {
            address_check::check_config_center(&url)?;
        }
        match self.layered_config().metadata_reports()?.first() {
            Some(report) if self.metadata_report_url.is_none() => address_check::check_metadata_report(&report.url),
            _ => Ok(()),
        }
    }

    /// Like [`Application::configure`], and also loads the documents `dubbo.properties` of the
    /// config center, for all applications and for this one. They win over code and files. The
    /// center is the configured one, else the first registry that also is a config center. Later
    /// changes apply to references and services that are created afterwards.
    ///
    /// # Errors
    /// The errors of [`Application::configure`], or the center is unreachable and its `check` is on.
    pub async fn configure_from_center(self, layers: Layers) -> Result<Application, SetupError> {
        let mut application = self.configure(layers.clone())?;
        let of_registry = || {
            let urls = application.registries_with("use-as-config-center")?;
            Ok::<_, SetupError>(urls.iter().find_map(ConfigCenter::url_from_registry))
        };
        let url = match application.explicit_config_center()? {
            Some(url) => Some(url),
            None => of_registry()?,
        };
        let Some(url) = url else {
            return Ok(application);
        };
        // Not shared with the client for rules, which has `check=false`. The first user of a shared
        // client would decide.
        let config_center = ConfigCenter::builder(&url)
            .build()
            .map_err(|error| registry_error(format!("config center {}", url.address()), error))?;
        let layered_config = Arc::clone(&application.layered_config);
        let remote_config =
            RemoteConfig::start(config_center, Arc::clone(&application.name), layers, layered_config).await?;
        application.remote_config = Some(Arc::new(remote_config));
        application.apply_configured_name();
        Ok(application)
    }

    /// Replaces the name if a source that is stronger than code sets another one.
    fn apply_configured_name(&mut self) {
        let layered_config = self.layered_config.load();
        let name: Option<Arc<str>> = layered_config
            .application(Some(&*self.name))
            .text("name")
            .map(Arc::from);
        if let Some(name) = name {
            self.name = name;
        }
    }

    /// Adds the registry at `url`, for instance `zookeeper://127.0.0.1:2181?backup=127.0.0.1:2182`. With
    /// several registries, services are registered in all of them and looked up in all of them, except
    /// in registries with `register=false` or `subscribe=false`. The `cluster` parameter of the last
    /// registry, or `registry.cluster` of a consumer, sets how calls use several registries:
    /// `zone-aware`, `prefer` or `merge`.
    ///
    /// The first provider or reference opens the connection.
    ///
    /// # Errors
    /// The address or one of its parameters is invalid, or the cargo feature of its scheme is off.
    pub fn registry(mut self, url: &str) -> Result<Application, SetupError> {
        address_check::check_registry_text(url, self.registries.backends())?;
        self.registry_urls.push(url.to_owned());
        Ok(self)
    }

    /// Sets which records providers have in the registries. The parameter `register-mode` of a registry is
    /// stronger.
    #[must_use]
    pub fn register_mode(self, mode: RegisterMode) -> Application {
        self.parameter(register_mode::PARAMETER, mode)
    }

    /// Adds the backend of a registry product for addresses with this `scheme`, or replaces the built-in one.
    /// Call it before [`Application::registry`]. `connect` gets the address, and returns without waiting for
    /// the connection. Retries, caches and the protection against empty lists come on top of the backend.
    #[must_use]
    pub fn registry_backend<B, C>(mut self, scheme: &str, connect: C) -> Application
    where
        B: RegistryBackend,
        C: Fn(&ServiceUrl) -> Result<B, RegistryError> + Send + Sync + 'static,
    {
        let backends = self.registries.backends().clone();
        let backends = backends.with(scheme, move |url| Ok(Arc::new(connect(url)?) as _));
        self.registries = Arc::new(RegistryFactory::new(backends));
        self
    }

    /// Reads rules and the program's own configs from the config center at `url`. By default, a registry that also is a
    /// config center is used.
    ///
    /// # Errors
    /// The address or one of its parameters is invalid.
    pub fn config_center(mut self, url: &str) -> Result<Application, SetupError> {
        let url = address_check::parse_address(url, "config center")?;
        address_check::check_config_center(&url)?;
        self.config_center_url = Some(url);
        Ok(self)
    }

    /// Stores the metadata of application-level registration at `url`: `nacos://…`, `redis://…` or
    /// `zookeeper://…`. The default is `dubbo.metadata-report.address`, and otherwise the registry.
    ///
    /// # Errors
    /// The address or one of its parameters is invalid.
    pub fn metadata_report(mut self, url: &str) -> Result<Application, SetupError> {
        address_check::check_metadata_report(&address_check::parse_address(url, "metadata report")?)?;
        self.metadata_report_url = Some(url.to_owned());
        Ok(self)
    }

    /// Reports the numbers and times of calls once a minute to the monitor at `HOST:PORT`. With `registry`,
    /// the registries name the monitor, as with Dubbo's `dubbo.monitor.protocol=registry`.
    #[must_use]
    pub fn monitor(mut self, address: &str) -> Application {
        self.monitor = Some(Arc::new(MonitorLink::new(address, monitor::DEFAULT_INTERVAL)));
        self.parameter("monitor", address)
    }

    /// The context for the filters of a new service or reference. Needs a runtime.
    pub(crate) fn filters(&self) -> FilterContext {
        let mut context = self.filter_context.clone();
        if let Some(link) = &self.monitor {
            context.monitor = Some(link.counters(|| Application {
                monitor: None,
                ..self.clone()
            }));
        }
        context
    }

    /// Adds a parameter to every URL that this application registers or subscribes with.
    #[must_use]
    pub fn parameter(mut self, key: &str, value: impl ToString) -> Application {
        self.parameters.push((key.to_owned(), value.to_string()));
        self
    }

    /// Adds a filter around every outgoing call. The filter that was added first runs first.
    #[must_use]
    pub fn consumer_filter(mut self, filter: impl Filter) -> Application {
        self.consumer_filters.push(custom_filter(filter));
        self
    }

    /// Adds a filter around every incoming call. The filter that was added first runs first.
    #[must_use]
    pub fn provider_filter(mut self, filter: impl Filter) -> Application {
        self.provider_filters.push(custom_filter(filter));
        self
    }

    /// The name of the application.
    pub fn name(&self) -> &str {
        &self.name
    }

    /// Starts to configure a provider.
    pub fn provider(&self) -> ProviderBuilder {
        ProviderBuilder::new(self.clone())
    }

    /// Creates a consumer.
    pub fn consumer(&self) -> Consumer {
        Consumer::new(self.clone())
    }

    /// Follows the instances of a plain service, such as an HTTP server, in all registries without
    /// `subscribe=false`: `orana://`, `zookeeper://`, `nacos://` or `eureka://`.
    ///
    /// ```
    /// # #[tokio::main(flavor = "current_thread")]
    /// # async fn main() -> orana::Result<()> {
    /// let app = orana::Application::new("web").registry("memory://instances")?;
    /// let instance = orana::instance::ServiceInstance::new("shop", "10.0.0.5", 8080);
    /// let registration = app.register_instance(&instance).await?;
    ///
    /// let mut shop = app.instances("shop").await?;
    /// assert_eq!(shop.current()[0].address(), "10.0.0.5:8080");
    /// registration.unregister().await;
    /// assert!(shop.changed().await.is_empty());
    /// # Ok(())
    /// # }
    /// ```
    ///
    /// # Errors
    /// There is no such registry. Or all are unreachable, no cache file has a list, and an address lacks `check=false`.
    pub async fn instances(&self, service: &str) -> Result<InstanceWatch, SetupError> {
        let mut registries = self.registries_with("subscribe")?;
        if registries.is_empty() {
            return Err(no_registry(service));
        }
        // The name selects the cache file.
        for url in &mut registries {
            *url = url.edit().set_if_absent("application", &self.name).build();
        }
        let lists = self.plain_services.watch(&registries, service).await;
        let lists = lists.map_err(|error| registry_error(service, error))?;
        Ok(InstanceWatch::new(ServiceLocation::new(service, &registries), lists))
    }

    /// Registers an instance of a plain service in all registries without `register=false`, until the result
    /// is dropped. [`Application::instances`] has an example.
    ///
    /// # Errors
    /// There is no such registry, or the instance is invalid. Or each registry is unreachable or rejects the instance, and an
    /// address lacks `check=false`. With that parameter, the registration is tried until it succeeds.
    pub async fn register_instance(&self, instance: &ServiceInstance) -> Result<InstanceRegistration, SetupError> {
        self.register_instance_in(self.registries_for_instance(instance.service())?, instance)
            .await
    }

    pub(crate) async fn register_instance_in(
        &self,
        mut registries: Vec<ServiceUrl>,
        instance: &ServiceInstance,
    ) -> SetupResult<InstanceRegistration> {
        for url in &mut registries {
            *url = url.edit().set_if_absent("application", &self.name).build();
        }
        let registered = self.plain_services.register(&registries, instance).await;
        registered.map_err(|error| registry_error(instance.service(), error))
    }

    /// The registries in which an instance of a plain service registers: at least one.
    pub(crate) fn registries_for_instance(&self, service: &str) -> SetupResult<Vec<ServiceUrl>> {
        let registries = self.registries_with("register")?;
        if registries.is_empty() {
            return Err(no_registry(service));
        }
        Ok(registries)
    }

    /// The addresses of the default registries in which `flag` is not disabled.
    fn registries_with(&self, flag: &str) -> SetupResult<Vec<ServiceUrl>> {
        let mut urls = Vec::new();
        for endpoint in self.endpoints()?.iter().filter(|endpoint| endpoint.default) {
            urls.extend(multiple::expand(&endpoint.url).map_err(|error| registry_error("registry", error))?);
        }
        urls.retain(|url| url.flag_or(flag, true));
        Ok(urls)
    }

    /// Disconnects from all registries of the application, so that its registrations are removed at once
    /// instead of when the session expires. References keep their last provider list. All clones of the
    /// application are disconnected.
    ///
    /// After `export_traces`, this also sends the spans that have ended.
    pub async fn close(&self) {
        for registry in self.registries_in_use() {
            registry.close().await;
        }
        self.registries.wait_unused_closed().await;
        self.plain_services.registries().wait_unused_closed().await;
        #[cfg(feature = "opentelemetry")]
        if let Some(exporter) = &self.trace_exporter {
            exporter.flush().await;
        }
    }

    fn registries_in_use(&self) -> Vec<Registry> {
        [self.registries.in_use(), self.plain_services.registries().in_use()].concat()
    }

    /// The current configuration, without settings from code.
    pub(crate) fn layered_config(&self) -> Arc<LayeredConfig> {
        self.layered_config.load_full()
    }

    /// The method names of an interface. Warns of settings for methods that it does not have.
    pub(crate) fn method_names<'d>(&self, definition: &'d ServiceDefinition) -> Vec<&'d str> {
        let methods: Vec<&str> = definition.methods.iter().map(|method| &*method.name).collect();
        let interface = &*definition.interface;
        for warning in self.layered_config().unknown_methods(interface, &methods) {
            tracing::warn!(service = interface, "{warning}");
        }
        methods
    }

    /// The config center from code, else from the configuration.
    fn explicit_config_center(&self) -> SetupResult<Option<ServiceUrl>> {
        if let Some(url) = &self.config_center_url {
            return Ok(Some(url.clone()));
        }
        let config_centers = self.layered_config().config_centers()?;
        Ok(config_centers.into_iter().next().map(|config_center| config_center.url))
    }

    /// The config center for rules about services in these registries: the configured one, else the
    /// first registry that also is a config center.
    pub(crate) fn config_center_for(&self, registries: &[(ServiceUrl, Registry)]) -> SetupResult<Option<ConfigCenter>> {
        let explicit = self.explicit_config_center()?.filter(|_| !registries.is_empty());
        let of_registry = || {
            registries
                .iter()
                .find_map(|(url, _)| ConfigCenter::url_from_registry(url))
        };
        let Some(url) = explicit.or_else(of_registry) else {
            return Ok(None);
        };
        // A missing config center must not prevent the start; rules apply when it becomes
        // reachable.
        let url = url.edit().set_if_absent("application", &self.name).build();
        self.open_config_center(&url).map(Some)
    }

    /// All users share a connection, so none of them may depend on its `check`.
    pub(crate) fn open_config_center(&self, url: &ServiceUrl) -> SetupResult<ConfigCenter> {
        let config_center = self.config_centers.get(&url.edit().set("check", false).build());
        config_center.map_err(|error| registry_error(format!("config center {}", url.address()), error))
    }

    /// The address of the config center that has the program's own configs.
    #[cfg(feature = "config-center")]
    pub(crate) fn own_config_center(&self) -> SetupResult<ServiceUrl> {
        if let Some(url) = self.explicit_config_center()? {
            return Ok(url);
        }
        // For its rules, Dubbo takes the group of a registry for a namespace. Spring does not, and neither would a user.
        let of_registry = |url: &ServiceUrl| ConfigCenter::url_from_registry(&url.edit().remove("group").build());
        let registries = self.registries_with("use-as-config-center")?;
        registries.iter().find_map(of_registry).ok_or_else(|| {
            SetupError::invalid(
                "the application has no config center; pass an `orana://`, `nacos://` or `zookeeper://` address to \
                 `registry` or `config_center`",
            )
        })
    }

    /// All registries, in the order in which they were added.
    fn endpoints(&self) -> SetupResult<Vec<EndpointConfig>> {
        let layered_config = self.layered_config();
        let endpoints = layered_config.registries_for(&self.parameters, &self.registry_urls);
        Ok(endpoints?)
    }

    /// The default registries for one side of the application, each with its URL.
    pub(crate) fn registries(&self, side: ServiceSide) -> SetupResult<Vec<(ServiceUrl, Registry)>> {
        let endpoints = self.endpoints()?;
        self.open_registries(endpoints.iter().filter(|endpoint| endpoint.default), side)
    }

    /// The registries for one service or reference. Its settings `registry-ids` or `registry` select
    /// them; without these settings, the default registries are used.
    pub(crate) fn registries_of(
        &self,
        settings: &Settings,
        side: ServiceSide,
    ) -> SetupResult<Vec<(ServiceUrl, Registry)>> {
        let named = settings.text("registry-ids").or_else(|| settings.text("registry"));
        let named = named.unwrap_or_default().split(',').map(str::trim);
        let named: Vec<&str> = named.filter(|id| !id.is_empty()).collect();
        if named.is_empty() {
            return self.registries(side);
        }
        if named.iter().any(|id| id.eq_ignore_ascii_case("N/A")) {
            return Ok(Vec::new());
        }
        let endpoints = self.endpoints()?;
        let known: Vec<&str> = endpoints.iter().filter_map(|endpoint| endpoint.id.as_deref()).collect();
        if let Some(unknown) = named.iter().find(|id| !known.contains(id)) {
            let message = format!("unknown registry id `{unknown}`; configured: `{}`", known.join("`, `"));
            return Err(SetupError::invalid(message).with_subject("registry"));
        }
        let is_named = |endpoint: &&EndpointConfig| endpoint.id.as_deref().is_some_and(|id| named.contains(&id));
        self.open_registries(endpoints.iter().filter(is_named), side)
    }

    /// Opens the registries at these endpoints. One address can list several registries.
    fn open_registries<'a>(
        &self,
        endpoints: impl Iterator<Item = &'a EndpointConfig>,
        side: ServiceSide,
    ) -> SetupResult<Vec<(ServiceUrl, Registry)>> {
        let configured = self.layered_config().metadata_reports()?;
        let of_config = || Some(configured.first()?.url.full_text());
        let metadata_report = self.metadata_report_url.clone().or_else(of_config);
        let mut opened = Vec::new();
        for endpoint in endpoints {
            let urls = registry_urls(&endpoint.url, side);
            for url in urls.map_err(|error| registry_error("registry", error))? {
                let mut named = url.edit().set_if_absent("application", &self.name);
                if let Some(report) = metadata_report.as_ref().filter(|_| is_application_registry(&url)) {
                    named = named.set_if_absent("metadata-report", report);
                }
                let named = named.build();
                let registry = self.registries.get(&named);
                let registry =
                    registry.map_err(|error| registry_error(format!("registry {}", url.address()), error))?;
                opened.push((url, registry));
            }
        }
        Ok(opened)
    }
}

/// The registries that one side of the application uses at an address.
fn registry_urls(address: &ServiceUrl, side: ServiceSide) -> Result<Vec<ServiceUrl>, RegistryError> {
    let registries = multiple::expand(address)?;
    let urls = registries.iter().map(|url| register_mode::addresses(url, side));
    Ok(urls.collect::<Result<Vec<_>, _>>()?.concat())
}

/// The namespace that an address selects; `None` if the product has none.
pub(crate) fn namespace_of(address: &ServiceUrl) -> Option<&str> {
    let given = address.parameter("namespace").filter(|namespace| !namespace.is_empty());
    matches!(address.protocol(), Some("nacos" | "orana")).then(|| given.unwrap_or("public"))
}

/// A registry with its namespace and group, as far as the product has them. `default_root` is for ZooKeeper.
pub(crate) fn describe_scope(registry: &ServiceUrl, default_root: &str) -> String {
    let scheme = registry.protocol().unwrap_or_default();
    let group = registry.parameter("group").filter(|group| !group.is_empty());
    let place = match (scheme, namespace_of(registry)) {
        (_, Some(namespace)) => format!(
            "namespace `{namespace}`, group `{}` of ",
            group.unwrap_or("DEFAULT_GROUP")
        ),
        ("zookeeper", _) => format!("`/{}` of ", group.unwrap_or(default_root).trim_matches('/')),
        _ => String::new(),
    };
    format!("{place}{scheme}://{}", registry.address())
}

fn no_registry(service: &str) -> SetupError {
    SetupError::invalid("the application has no registry; add one with `registry`").with_subject(service)
}

/// The error of a registry or config center, or of its address.
pub(crate) fn registry_error(subject: impl fmt::Display, error: RegistryError) -> SetupError {
    let kind = match error.kind() {
        RegistryErrorKind::Invalid | RegistryErrorKind::Unsupported => SetupErrorKind::Invalid,
        _ => SetupErrorKind::Registry,
    };
    SetupError::new(kind, error.to_string())
        .with_subject(subject)
        .with_source(error)
}

impl fmt::Debug for Application {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Application")
            .field("name", &self.name)
            .field("registries", &self.registry_urls.len())
            .finish_non_exhaustive()
    }
}
