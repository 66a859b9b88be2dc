//! The services of one provider. Each one passes three steps: its settings are resolved, it is exported on
//! the port, and it is registered. The port opens between the last two.

use std::collections::HashSet;
use std::sync::Arc;

use futures_util::future::join_all;
use orana_core::{RpcError, ServiceUrl};
use orana_discovery::Registry;
use orana_discovery::config_center::ConfigCenter;
use orana_discovery::discovery::{self, MetadataService};
use orana_routing::EpochMillis;
use orana_routing::configurator::ServiceSide;
use orana_routing::filter::FilterContext;
use orana_rpc::{ExportGuard, Exporter, LocalInvoker, Service, ServiceDefinition};

use super::dynamic_export::{DynamicExport, OriginalUrl, RuleSources};
use super::exported_service::{ExportedService, InvokerBuilder, ServedCall};
use super::registration;
use crate::application::Application;
use crate::config::{CodeSettings, ProtocolConfig, Settings};
use crate::export::Export;
use crate::provider_url::{self, ProviderDetails};
use crate::register_mode;
use crate::setup_error::{SetupError, SetupErrorKind, SetupResult};

/// The services, and the connections that they need.
pub(super) struct ServiceSet {
    application: Application,
    /// The defaults for all services.
    parameters: Vec<(String, String)>,
    protocol: Option<ProtocolConfig>,
    started: EpochMillis,
    pub(super) exported: Vec<DynamicExport>,
    metadata_services: Vec<ExportGuard>,
    config_center: Option<ConfigCenter>,
    /// The registries of all services. Consumers can come from any of them.
    pub(super) registries: Vec<(ServiceUrl, Registry)>,
}

/// How consumers reach the provider.
pub(super) struct AdvertisedPort {
    pub(super) protocol: &'static str,
    pub(super) host: String,
    pub(super) port: u16,
    /// Whether the provider listens on all addresses.
    pub(super) any_host: bool,
}

/// A service with its settings and its own registries.
pub(super) struct PreparedService<'e> {
    export: &'e Export,
    pub(super) settings: Settings,
    registries: Vec<(ServiceUrl, Registry)>,
}

impl ServiceSet {
    pub(super) fn new(
        application: Application,
        parameters: Vec<(String, String)>,
        protocol: Option<ProtocolConfig>,
    ) -> SetupResult<ServiceSet> {
        Ok(ServiceSet {
            registries: application.registries(ServiceSide::Provider)?,
            application,
            parameters,
            protocol,
            started: EpochMillis::now(),
            exported: Vec::new(),
            metadata_services: Vec::new(),
            config_center: None,
        })
    }

    /// Leaves out the services with `export=false`.
    pub(super) fn prepare<'e>(&mut self, exports: &'e [Export]) -> SetupResult<Vec<PreparedService<'e>>> {
        let mut enabled = Vec::new();
        for export in exports {
            let settings = self.effective_settings(export)?;
            if !settings.flag_or("export", true) {
                continue;
            }
            let registries = self.application.registries_of(&settings, ServiceSide::Provider)?;
            for (url, registry) in &registries {
                if self.registries.iter().all(|(known, _)| known != url) {
                    self.registries.push((url.clone(), registry.clone()));
                }
            }
            enabled.push(PreparedService {
                export,
                settings,
                registries,
            });
        }
        Ok(enabled)
    }

    /// Reads the rules of the services, and adds the services to the port.
    pub(super) async fn export(
        &mut self,
        exporter: &Exporter,
        port: &AdvertisedPort,
        enabled: &[PreparedService<'_>],
    ) -> SetupResult<Vec<DynamicExport>> {
        let origins: Vec<_> = enabled
            .iter()
            .map(|service| self.original_url(port, service))
            .collect::<SetupResult<_>>()?;
        self.config_center = self.application.config_center_for(&self.registries)?;
        let (name, config_center) = (self.application.name(), self.config_center.as_ref());
        let rule_sources = origins.iter().zip(enabled).map(|(origin, service)| {
            let (own, observer) = (
                registries_with_rules(&service.registries),
                self.application.rule_observer.clone(),
            );
            async move { RuleSources::subscribe(origin, name, config_center, &own, observer).await }
        });
        let rule_sources = join_all(rule_sources).await;
        let mut services = Vec::new();
        for ((service, origin), sources) in enabled.iter().zip(origins).zip(rule_sources) {
            let exported = self.export_service(exporter, service.export, &origin, &sources)?;
            discovery::describe_interface(service.export.service.definition());
            services.push(DynamicExport::new(origin, Arc::new(exported), sources));
        }
        let registers_application = self
            .registries
            .iter()
            .any(|(url, _)| register_mode::is_application_registry(url));
        if registers_application && self.metadata_services.is_empty() {
            for service in [MetadataService::new(name), MetadataService::version_2(name)] {
                let definition = service.definition().clone();
                let url = ServiceUrl::builder(port.protocol, &port.host)
                    .path(&definition.interface)
                    .build();
                let invoker = Arc::new(LocalInvoker::new(url, Arc::new(service)));
                let exported = exporter.export(definition, invoker).map_err(export_error)?;
                self.metadata_services.push(exported);
            }
        }
        Ok(services)
    }

    /// Registers all services, and returns the first failure.
    pub(super) async fn register(
        &self,
        services: &mut [DynamicExport],
        enabled: &[PreparedService<'_>],
    ) -> SetupResult<()> {
        let mut at_once = Vec::new();
        for (
            service,
            PreparedService {
                settings, registries, ..
            },
        ) in services.iter_mut().zip(enabled)
        {
            if !settings.flag_or("register", true) {
                continue;
            }
            let own = registries.iter().filter(|(url, _)| register_mode::has_providers(url));
            let own: Vec<_> = own.map(|(_, registry)| registry.clone()).collect();
            match settings.millis("delay").filter(|delay| !delay.is_zero()) {
                Some(delay) => own
                    .into_iter()
                    .for_each(|registry| service.register_after(delay, registry)),
                None => at_once.push(async move {
                    let outcome = registration::register(&service.url(), &own).await;
                    (service, outcome)
                }),
            }
        }
        let mut failed = None;
        for (service, outcome) in join_all(at_once).await {
            if let Some(metrics) = self.application.rule_observer.metrics() {
                registration::record_metrics(&service.url(), &outcome, metrics);
            }
            match outcome {
                Ok(registrations) => registrations
                    .into_iter()
                    .for_each(|(registry, registration)| service.keep_registered(registry, registration)),
                Err(error) => drop(failed.get_or_insert(error)),
            }
        }
        failed.map_or(Ok(()), Err)
    }

    fn original_url(&self, port: &AdvertisedPort, service: &PreparedService<'_>) -> SetupResult<OriginalUrl> {
        let (definition, settings) = (service.export.service.definition(), &service.settings);
        check_overloads(definition)?;
        if let Some(method) = definition
            .methods
            .iter()
            .find(|method| method.needs_triple() && port.protocol != "tri")
        {
            let message = format!(
                "`{}` has streams or protobuf messages; set the protocol `Protocol::Triple`, or listen on `tri://HOST:PORT`",
                method.name
            );
            return Err(SetupError::invalid(message).with_subject(&definition.interface));
        }
        let details = ProviderDetails {
            protocol: port.protocol,
            application: self.application.name(),
            host: &port.host,
            port: port.port,
            definition,
            group: settings.text("group"),
            version: settings.text("version"),
            any_host: port.any_host,
            pid: std::process::id(),
            started_millis: self.started.0,
        };
        Ok(OriginalUrl {
            url: provider_url::build(&details, settings.parameters()),
            token: provider_url::generate_token()?,
        })
    }

    /// The effective settings of one service, from code and configuration.
    fn effective_settings(&self, export: &Export) -> SetupResult<Settings> {
        let own = [
            ("group", export.group.clone()),
            ("version", export.version.clone()),
            ("register", (!export.register).then(|| "false".to_owned())),
        ];
        let own = own
            .into_iter()
            .filter_map(|(key, value)| Some((key.to_owned(), value?)));
        let code_settings: Vec<_> = own.chain(export.parameters.iter().cloned()).collect();
        let definition = export.service.definition();
        let methods = self.application.method_names(definition);
        let code = CodeSettings {
            application: &self.application.parameters,
            defaults: &self.parameters,
            interface: &code_settings,
        };
        let layered_config = self.application.layered_config();
        let settings = layered_config.service(&definition.interface, &methods, self.protocol.as_ref(), &code);
        settings.check(&methods)?;
        Ok(settings)
    }

    /// Exports a service with its rules applied.
    fn export_service(
        &self,
        exporter: &Exporter,
        export: &Export,
        origin: &OriginalUrl,
        sources: &RuleSources,
    ) -> SetupResult<ExportedService> {
        let own = self.application.provider_filters.iter().chain(&export.filters);
        let offer = InvokerBuilder {
            service: Arc::clone(&export.service),
            filters: own.cloned().collect(),
            context: FilterContext {
                call_context: Arc::new(ServedCall),
                ..self.application.filters()
            },
            state: Default::default(),
        };
        let definition = export.service.definition();
        let mut url = origin.with_rules(sources.rules());
        let invoker = match offer.build(&url) {
            Ok(invoker) => invoker,
            Err(error) => {
                // Invalid rules must not prevent a start; invalid settings of the program must.
                url = origin.without_rules();
                let invoker = offer
                    .build(&url)
                    .map_err(|error| SetupError::invalid(error.to_string()).with_subject(&definition.interface))?;
                tracing::warn!(
                    service = &*definition.interface,
                    %error,
                    "rules cannot be applied; the service starts without them"
                );
                invoker
            }
        };
        let exported = exporter.export(definition.clone(), invoker).map_err(export_error)?;
        Ok(ExportedService::new(offer, exported, url))
    }
}

/// The port has a service with the same key.
fn export_error(error: RpcError) -> SetupError {
    SetupError::from_rpc_error(SetupErrorKind::Invalid, error)
}

/// The registries that can list rules.
fn registries_with_rules(registries: &[(ServiceUrl, Registry)]) -> Vec<Registry> {
    let has_rules = |url: &ServiceUrl| url.flag_or("subscribe", true) && !register_mode::is_application_registry(url);
    let selected = registries.iter().filter(|(url, _)| has_rules(url));
    selected.map(|(_, registry)| registry.clone()).collect()
}

/// Fails if two methods have the same name and parameter types in Java.
fn check_overloads(definition: &ServiceDefinition) -> SetupResult<()> {
    let mut signatures = HashSet::new();
    for method in &definition.methods {
        if !signatures.insert((&method.name, &method.descriptor)) {
            let message = format!(
                "two methods have the Java signature `{}({})`; rename one of them",
                method.name,
                method.parameters.join(", ")
            );
            return Err(SetupError::invalid(message).with_subject(&definition.interface));
        }
    }
    Ok(())
}
