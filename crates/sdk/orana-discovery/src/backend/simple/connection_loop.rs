//! The protocol of a session with the registry service: connects to one of its servers and finds out which
//! Java package its interfaces use.
//!
//! It knows nothing about the requests that the session sends.

use std::convert::Infallible;
use std::error::Error;
use std::sync::Arc;
use std::time::Duration;

use orana_core::{RpcError, ServiceUrl};
use orana_rpc::ProviderTls;
use orana_rpc::dubbo::{ClientOptions, DubboConnector};
use orana_tls::TlsClient;
use orana_wire::dubbo::JavaPackage;
use tokio::sync::mpsc;
use tokio::time::Instant;

use super::failure::is_unknown_service;
use super::session::SimpleSession;
use super::settings::SimpleSettings;
use crate::backend::data_history::DataHistory;
use crate::backend::reconnect_loop::{CloseSignal, SessionError, SessionProtocol, SessionPublisher, connect_first};
use crate::backend::server_address::ServerAddress;
use crate::error::{RegistryError, RegistryErrorKind};
use crate::query::ServiceQuery;

/// The interface in the `lookup` that checks a new connection. No provider registers it.
const PROBE_INTERFACE: &str = "org.orana.Probe";

/// Connects to the registry. Each connection is a session.
pub(super) struct SimpleProtocol {
    settings: SimpleSettings,
    /// The query that checks a new connection.
    probe: ServiceQuery,
    connector: DubboConnector,
    epoch: u64,
    history: DataHistory,
    /// The index of the server to try first: the one that was connected last.
    server_index: usize,
}

impl SimpleProtocol {
    pub(super) fn new(settings: SimpleSettings) -> Result<SimpleProtocol, RegistryError> {
        let probe = ServiceUrl::builder("consumer", "0.0.0.0").path(PROBE_INTERFACE).build();
        let mut connector = DubboConnector::new(ClientOptions::default());
        if let Some(files) = &settings.tls {
            let client = TlsClient::load(files).map_err(|error| {
                RegistryError::new(
                    RegistryErrorKind::Invalid,
                    Arc::clone(&settings.address),
                    error.to_string(),
                )
            })?;
            connector = connector.with_tls(ProviderTls {
                client,
                server_name: None,
            });
        }
        Ok(SimpleProtocol {
            settings,
            probe: ServiceQuery::from_url(&probe)?,
            connector,
            epoch: 0,
            history: DataHistory::default(),
            server_index: 0,
        })
    }

    async fn connect_to(&self, server: &ServerAddress) -> Result<SimpleSession, SessionError> {
        let mut reason = String::new();
        for package in JavaPackage::ALL {
            if self.settings.java_package.is_some_and(|wanted| wanted != package) {
                continue;
            }
            let connection = self.connector.open(&self.settings.service_url(server, package)).await;
            let connection = connection.map_err(|error| SessionError::Unreachable(error.to_string()))?;
            let session = SimpleSession::new(connection, package);
            let error = match session.probe(&self.probe).await {
                Ok(cluster) => {
                    self.history.record_connection(cluster, Instant::now());
                    tracing::info!(%server, package = package.name(), "connected to registry service");
                    return Ok(session);
                }
                Err(error) => error,
            };
            let cause = error.source().and_then(|source| source.downcast_ref::<RpcError>());
            reason = cause.map_or_else(|| error.to_string(), RpcError::to_string);
            if cause.is_some_and(is_unknown_service) {
                tracing::info!(%server, package = package.name(), "the server does not export `RegistryService` of this package");
            } else if error.kind() == RegistryErrorKind::Rejected {
                break;
            } else {
                return Err(SessionError::Unreachable(reason));
            }
        }
        let reason = format!("the server is not a usable registry: {reason}");
        Err(SessionError::Rejected(reason))
    }
}

impl SessionProtocol for SimpleProtocol {
    type Connection = SimpleSession;
    type Client = Arc<SimpleSession>;
    type Request = Infallible;

    fn max_retry_delay(&self) -> Duration {
        self.settings.max_retry_delay
    }

    fn data_history(&self) -> DataHistory {
        self.history.clone()
    }

    async fn connect(&mut self) -> Result<SimpleSession, SessionError> {
        let servers = &self.settings.servers;
        let from_last = servers.iter().enumerate().cycle().skip(self.server_index);
        let (index, session) = connect_first(from_last.take(servers.len()), |server| self.connect_to(server)).await?;
        self.server_index = index;
        Ok(session)
    }

    async fn serve(
        &mut self,
        session: SimpleSession,
        _requests: mpsc::Receiver<Infallible>,
        publisher: &SessionPublisher<Arc<SimpleSession>, Infallible>,
        closing: &mut CloseSignal,
    ) -> SessionError {
        self.epoch += 1;
        let session = Arc::new(session);
        publisher.set_connected(Arc::clone(&session), self.epoch);
        let reason = tokio::select! {
            error = session.closed() => error.to_string(),
            () = closing.wait() => "the session is closed".to_owned(),
        };
        publisher.set_disconnected(&*reason);
        session.close().await;
        SessionError::Unreachable(reason)
    }
}
