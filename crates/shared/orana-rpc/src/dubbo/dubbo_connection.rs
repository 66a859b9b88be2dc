//! A provider on a single connection that does not reconnect.
//!
//! For protocols in which the connection has a meaning: a registry, for example, removes the registrations of
//! a connection when it ends.

use std::fmt;
use std::sync::Arc;

use orana_core::{BoxFuture, Invocation, Invoker, RpcError, RpcReply, ServiceUrl};
use parking_lot::Mutex;
use tokio::sync::{oneshot, watch};
use tokio::time::{Instant, timeout};

use super::exchange::{TimeBudget, call_provider};
use super::prepared_method::PreparedMethod;
use super::provider_connection::{ProbeState, ProviderConnection, network_error};
use super::provider_socket::ProviderSocket;
use super::reconnect::{ConnectionOptions, FLUSH_TIMEOUT};
use crate::method_cache::MethodCache;
use crate::provider_tls::ProviderTls;

/// One service at one provider on one connection. Dropping it closes the connection after all queued data is
/// sent.
///
/// Create it with [`DubboConnector::open`](super::DubboConnector::open).
pub struct DubboConnection {
    address: Arc<str>,
    connection: Arc<ProviderConnection>,
    methods: MethodCache<PreparedMethod>,
    /// Maximum number of callbacks of one interface that the provider may hold.
    max_callbacks: usize,
    closed: watch::Receiver<Option<RpcError>>,
    /// Dropping the sender ends the connection task.
    close_signal: Mutex<Option<oneshot::Sender<()>>>,
}

impl DubboConnection {
    pub(super) async fn open(
        url: &ServiceUrl,
        options: ConnectionOptions,
        tls: Option<&ProviderTls>,
    ) -> Result<DubboConnection, RpcError> {
        let socket = ProviderSocket::connect(&options, tls).await?;
        let (connection, mut task) = ProviderConnection::open(socket, &options, Instant::now(), ProbeState::Trusted);
        let (close_signal, dropped) = oneshot::channel::<()>();
        let (end, ended) = watch::channel(None);
        tokio::spawn(async move {
            let reason = tokio::select! {
                reason = &mut task => reason,
                _ = dropped => {
                    let _ = timeout(FLUSH_TIMEOUT, task.flush()).await;
                    network_error("the connection was closed")
                }
            };
            end.send_replace(Some(reason));
        });
        Ok(DubboConnection {
            address: options.address,
            connection,
            methods: MethodCache::new(url),
            max_callbacks: url.number_or("callbacks", 1),
            closed: ended,
            close_signal: Mutex::new(Some(close_signal)),
        })
    }

    /// The address of the provider, `host:port`.
    pub fn address(&self) -> &str {
        &self.address
    }

    /// Waits until the connection ends and returns the reason.
    pub async fn closed(&self) -> RpcError {
        let mut ended = self.closed.clone();
        let reason = match ended.wait_for(Option::is_some).await {
            Ok(reason) => reason.clone(),
            Err(_) => None,
        };
        reason.unwrap_or_else(|| network_error("the connection was dropped"))
    }

    /// Closes the connection after all queued data is sent. [`DubboConnection::closed`] returns when it is
    /// closed.
    pub fn close(&self) {
        drop(self.close_signal.lock().take());
    }

    async fn call(&self, invocation: &Invocation) -> Result<RpcReply, RpcError> {
        let prepared = self
            .methods
            .get_or_prepare(invocation.method(), &invocation.effective_method_name());
        let budget = TimeBudget::new(&invocation.options, prepared.timeout)?;
        call_provider(&self.connection, &prepared, invocation, budget, self.max_callbacks).await
    }
}

impl Invoker for DubboConnection {
    fn url(&self) -> &ServiceUrl {
        self.methods.url()
    }

    fn invoke<'a>(&'a self, invocation: &'a Invocation) -> BoxFuture<'a, Result<RpcReply, RpcError>> {
        Box::pin(async move {
            let result = self.call(invocation).await;
            result.map_err(|error| error.with_invocation(invocation).with_address(&self.address))
        })
    }

    fn is_available(&self) -> bool {
        self.closed.borrow().is_none() && self.connection.is_available()
    }
}

impl fmt::Debug for DubboConnection {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("DubboConnection")
            .field("address", &self.address)
            .finish_non_exhaustive()
    }
}
