//! Exports services at a port and keeps them registered.
//!
//! Start: reserve the port, read the rules, export all services, open the port, then register them. A
//! registered address therefore always answers. While the provider runs, rules can change the filters
//! and the registered URL of a service. Stop, in the reverse order: notify consumers over their
//! connections, unregister, finish running calls, close the port.

mod dynamic_export;
mod exported_service;
mod provider_rules;
mod registration;
mod server_options;
mod service_set;

use std::fmt;
use std::io;
use std::net::SocketAddr;
use std::time::Duration;

use futures_util::future::join_all;
use orana_core::ServiceUrl;
use orana_rpc::SSL_ENABLED;
use orana_rpc::dubbo::RpcServer;
pub use orana_rpc::dubbo::{ServerOptions, ShutdownReport};
pub use orana_rpc::{MethodDefinition, Service, ServiceDefinition};

use crate::advertise;
use crate::application::Application;
use crate::config::ProtocolConfig;
use crate::export::Export;
use crate::name_use::NameUse;
use crate::setup_error::{SetupError, SetupErrorKind, SetupResult};
use crate::shutdown::shutdown_signal;
use crate::tls::ServerTls;
use crate::typed_settings::{Protocol, TAG, java_int};

use self::dynamic_export::DynamicExport;
use self::service_set::{AdvertisedPort, ServiceSet};

/// The default address: Dubbo's port, reachable from this host only.
const DEFAULT_HOST: &str = "127.0.0.1";

/// The default time limit of [`Provider::stop`].
const DEFAULT_STOP_LIMIT: Duration = Duration::from_secs(10);

/// Configures a provider. Created by [`Application::provider`].
#[must_use = "no service is provided until `start` is called"]
pub struct ProviderBuilder {
    application: Application,
    listen: Option<String>,
    protocol: Option<Protocol>,
    advertise: Option<String>,
    options: Option<ServerOptions>,
    tls: Option<ServerTls>,
    exports: Vec<Export>,
    parameters: Vec<(String, String)>,
    stop_limit: Option<Duration>,
}

/// Running services. [`Provider::stop`] shuts them down gracefully; dropping the provider ends
/// everything at once, running calls included.
#[must_use = "the services end when this is dropped; call `run`, or keep it in a variable"]
pub struct Provider {
    server: RpcServer,
    address: SocketAddr,
    advertised: AdvertisedPort,
    services: ServiceSet,
    stop_limit: Duration,
}

impl ProviderBuilder {
    pub(crate) fn new(application: Application) -> ProviderBuilder {
        ProviderBuilder {
            application,
            listen: None,
            protocol: None,
            advertise: None,
            options: None,
            tls: None,
            exports: Vec::new(),
            parameters: Vec::new(),
            stop_limit: None,
        }
    }

    /// Listens at `address` (`host:port`). Port 0 selects any free port, the host `0.0.0.0` all
    /// addresses of the host. The default is `DUBBO_IP_TO_BIND` and `DUBBO_PORT_TO_BIND`, then
    /// `dubbo.protocol.host` and `.port`, and otherwise `127.0.0.1:20880`, which only programs on this host can reach.
    ///
    /// A scheme sets the [protocol](ProviderBuilder::protocol), too: `tri://HOST:PORT`.
    pub fn listen(mut self, address: impl Into<String>) -> ProviderBuilder {
        self.listen = Some(address.into());
        self
    }

    /// Sets the protocol with which the services are registered, and so the default port: 20880 or 50051. The
    /// port itself accepts both protocols, and JSON over HTTP. The default is `dubbo.protocol.name`, or
    /// [`Protocol::Dubbo`].
    pub fn protocol(mut self, protocol: Protocol) -> ProviderBuilder {
        self.protocol = Some(protocol);
        self
    }

    /// Reserves the provider for the calls with this tag.
    pub fn tag(self, tag: &str) -> ProviderBuilder {
        self.parameter(TAG, tag)
    }

    /// Sets the share of calls, compared with the weights of the other providers. The default is 100.
    pub fn weight(self, weight: u32) -> ProviderBuilder {
        self.parameter("weight", java_int(weight))
    }

    /// The host, optionally with a port, that consumers should use. Needed if the detected address is
    /// wrong, for example behind NAT or in a container. The default is `DUBBO_IP_TO_REGISTRY` and
    /// `DUBBO_PORT_TO_REGISTRY`.
    pub fn advertise(mut self, host: impl Into<String>) -> ProviderBuilder {
        self.advertise = Some(host.into());
        self
    }

    /// Sets the server options.
    pub fn options(mut self, options: ServerOptions) -> ProviderBuilder {
        self.options = Some(options);
        self
    }

    /// Requires TLS on the port, for all its protocols, and registers the services with `ssl-enabled=true`. The
    /// default comes from the settings `dubbo.ssl.server-…`.
    pub fn tls(mut self, tls: ServerTls) -> ProviderBuilder {
        self.tls = Some(tls);
        self
    }

    /// Adds a parameter to the URL of every service.
    pub fn parameter(mut self, key: &str, value: impl ToString) -> ProviderBuilder {
        self.parameters.push((key.to_owned(), value.to_string()));
        self
    }

    /// The time limit for stopping, running calls included. The default is
    /// `dubbo.service.shutdown.wait`, or 10 s.
    pub fn stop_limit(mut self, limit: Duration) -> ProviderBuilder {
        self.stop_limit = Some(limit);
        self
    }

    /// Adds a service.
    pub fn export(mut self, service: impl Into<Export>) -> ProviderBuilder {
        self.exports.push(service.into());
        self
    }

    /// Opens the port, exports the services and registers them. If a registry is unreachable, its
    /// `check` parameter decides whether this is an error or whether registration continues in the
    /// background. With several registries, one successful registration is enough.
    ///
    /// # Errors
    /// A setting is invalid, the port is taken, or no registry accepts a service.
    pub async fn start(self) -> Result<Provider, SetupError> {
        let layered_config = self.application.layered_config();
        let (protocol, listen, protocol_config) = self.listen_address(layered_config.protocols())?;
        let tls = match self.tls.clone() {
            Some(tls) => Some(tls),
            None => ServerTls::configured(&layered_config.ssl())?,
        };
        let tls = tls.map(ServerTls::into_policy).transpose()?;
        let mut parameters = self.parameters.clone();
        // Consumers without TLS stay away from a provider with this parameter.
        if tls.as_ref().is_some_and(|tls| !tls.accepts_plain_text) {
            parameters.push((SSL_ENABLED.to_owned(), true.to_string()));
        }
        let mut services = ServiceSet::new(self.application.clone(), parameters, protocol_config)?;
        let enabled = services.prepare(&self.exports)?;
        if tls.is_none()
            && enabled
                .iter()
                .any(|service| service.settings.flag_or(SSL_ENABLED, false))
        {
            return Err(SetupError::invalid(
                "`ssl-enabled` is `true`, but the provider has no certificate; set \
                 `dubbo.ssl.server-key-cert-chain-path` and `dubbo.ssl.server-private-key-path`, or call `tls`",
            ));
        }
        let listen_error = |error: io::Error| {
            SetupError::new(SetupErrorKind::Listen, format!("cannot listen: {error}"))
                .with_address(&listen)
                .with_source(error)
        };
        let mut options =
            server_options::from_settings(self.options.as_ref(), enabled.iter().map(|service| &service.settings));
        options.http |= self.options.is_none() || protocol == "tri";
        // Consumers that know the address reconnect immediately, so connections are rejected until all
        // services are exported.
        let reserved_port = RpcServer::reserve(&listen, options).await.map_err(listen_error)?;
        let address = reserved_port.local_addr();
        let registries: Vec<_> = services.registries.iter().map(|(url, _)| url.clone()).collect();
        let (host, port) =
            advertise::advertised_address(self.advertise.as_deref(), Some(protocol), address, &registries).await?;
        let advertised = AdvertisedPort {
            protocol,
            host: host.clone(),
            port,
            any_host: address.ip().is_unspecified(),
        };
        let mut exported = services.export(reserved_port.exporter(), &advertised, &enabled).await?;
        let server = reserved_port.with_tls(tls).open().map_err(listen_error)?;
        let registered = services.register(&mut exported, &enabled).await;
        services.exported = exported;
        let provider = Provider {
            server,
            address,
            advertised,
            services,
            stop_limit: self
                .stop_limit
                .or_else(|| server_options::shutdown_timeout(&layered_config))
                .unwrap_or(DEFAULT_STOP_LIMIT),
        };
        if let Err(error) = registered {
            // Consumers that learned of the provider from another registry may already be calling.
            provider.stop().await;
            return Err(error);
        }
        if registries.iter().any(crate::register_mode::is_application_registry) {
            self.application.note_name_use(NameUse::DubboPort);
        }
        tracing::info!(%address, advertised = %format!("{host}:{port}"), services = enabled.len(), "provider started");
        Ok(provider)
    }

    /// The protocol, the address to listen on, and the configuration of the protocol.
    fn listen_address(
        &self,
        configured: Vec<ProtocolConfig>,
    ) -> SetupResult<(&'static str, String, Option<ProtocolConfig>)> {
        let with_scheme = self.listen.as_deref().and_then(|listen| listen.split_once("://"));
        let protocol = select_protocol(with_scheme.map(|(scheme, _)| scheme), self.protocol, &configured)?;
        let config = configured.into_iter().find(|config| config.name == protocol.scheme());
        let variables = advertise::listen_variables(protocol.scheme())?;
        let configured_host = config.as_ref().and_then(ProtocolConfig::host);
        let host = variables.host.as_deref().or(configured_host).unwrap_or(DEFAULT_HOST);
        let port = variables
            .port
            .or(config.as_ref().and_then(ProtocolConfig::port))
            .unwrap_or(protocol.default_port());
        let address = match with_scheme.map(|(_, address)| address).or(self.listen.as_deref()) {
            Some(address) => address.to_owned(),
            None if host.contains(':') && !host.starts_with('[') => format!("[{host}]:{port}"),
            None => format!("{host}:{port}"),
        };
        Ok((protocol.scheme(), address, config))
    }
}

impl Provider {
    /// The address of the open port.
    pub fn address(&self) -> SocketAddr {
        self.address
    }

    /// The current URLs of the services as they are registered. Rules can change them.
    pub fn urls(&self) -> Vec<ServiceUrl> {
        self.services.exported.iter().map(DynamicExport::url).collect()
    }

    /// Exports and registers one more service on the running port.
    ///
    /// # Errors
    /// The service is exported already, its settings are invalid, or no registry accepts it. The other
    /// services are not affected.
    pub async fn export(&mut self, service: impl Into<Export>) -> Result<(), SetupError> {
        let exports = [service.into()];
        let enabled = self.services.prepare(&exports)?;
        let mut exported = self
            .services
            .export(self.server.exporter(), &self.advertised, &enabled)
            .await?;
        self.services.register(&mut exported, &enabled).await?;
        self.services.exported.append(&mut exported);
        Ok(())
    }

    /// Serves until the program gets SIGTERM or Ctrl-C, and then [stops](Provider::stop). See
    /// [`shutdown_signal`].
    pub async fn run(self) -> ShutdownReport {
        shutdown_signal().await;
        self.stop().await
    }

    /// Stops gracefully within the stop limit: notifies consumers over their connections, unregisters,
    /// serves running and late calls, then closes the port. Returns the number of calls that were not
    /// finished.
    pub async fn stop(mut self) -> ShutdownReport {
        self.server.announce(true);
        // An unreachable registry must not use up the time for running calls.
        let farewell = self.stop_limit / 3;
        let began = tokio::time::Instant::now();
        let services = self.services.exported.drain(..).map(DynamicExport::into_parts);
        let (exposed, registrars): (Vec<_>, Vec<_>) = services.unzip();
        let leaving = registrars.into_iter().flatten().map(|registrar| {
            tokio::time::timeout(farewell, async {
                match registrar.await {
                    Ok(Some(registration)) => registration.unregister().await,
                    // It was never registered, or its task ended with the runtime and dropped the
                    // registration.
                    Ok(None) | Err(_) => Ok(()),
                }
            })
        });
        for left in join_all(leaving).await {
            match left {
                Ok(Ok(())) => {}
                Ok(Err(error)) => {
                    tracing::warn!(%error, "cannot unregister a service; the registration ends with the registry session");
                }
                Err(_) => tracing::warn!("registry is not responding; registrations end with the registry session"),
            }
        }
        let stopped = self.server.stop(self.stop_limit.saturating_sub(began.elapsed())).await;
        drop(exposed);
        drop(self.services);
        stopped
    }
}

/// The protocol of a provider: from the scheme of its address, from the program, or from the configuration.
fn select_protocol(
    scheme: Option<&str>,
    selected: Option<Protocol>,
    configured: &[ProtocolConfig],
) -> SetupResult<Protocol> {
    let Some(scheme) = scheme else {
        let is_configured = |protocol: &Protocol| configured.iter().any(|config| config.name == protocol.scheme());
        let of_config = Protocol::ALL.into_iter().find(is_configured);
        return Ok(selected.or(of_config).unwrap_or_default());
    };
    let Some(of_scheme) = Protocol::ALL.into_iter().find(|protocol| protocol.scheme() == scheme) else {
        let message = format!("cannot listen with `{scheme}://`; use `dubbo://` or `tri://`");
        return Err(SetupError::invalid(message));
    };
    match selected {
        Some(protocol) if protocol != of_scheme => Err(SetupError::invalid(format!(
            "the protocol is `{protocol}`, but the address begins with `{scheme}://`; remove one of them"
        ))),
        _ => Ok(of_scheme),
    }
}

impl fmt::Debug for Provider {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Provider")
            .field("address", &self.address)
            .field("services", &self.services.exported.len())
            .finish_non_exhaustive()
    }
}
