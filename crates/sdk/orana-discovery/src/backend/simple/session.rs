//! One connection to the registry and the requests sent over it.
//!
//! It does not know which address it is connected to and does not reconnect.

use std::sync::Arc;

use orana_core::registry::CLUSTER_ID_HEADER;
use orana_core::{CallbackArgument, Invoker, RpcError, RpcReply, ServiceUrl};
use orana_rpc::decode_reply;
use orana_rpc::dubbo::DubboConnection;
use orana_wire::dubbo::JavaPackage;
use orana_wire::hessian::FromHessian;
use parking_lot::Mutex;
use tokio::sync::Semaphore;
use tokio::task::JoinSet;

use super::failure::call_error;
use super::registry_service::{DecodedUrls, invocation};
use crate::error::RegistryError;
use crate::query::ServiceQuery;

/// Maximum number of requests in flight. A registry on Dubbo has 200 threads for all its clients and
/// rejects further requests.
const MAX_CONCURRENT_REQUESTS: usize = 8;

/// A connection and the subscriptions that use it.
pub(super) struct SimpleSession {
    connection: DubboConnection,
    /// The Java package of the registry's interfaces.
    pub(super) package: JavaPackage,
    /// The registry's address for errors.
    pub(super) address: Arc<str>,
    /// The tasks of the subscriptions. `None` once the session is closed.
    watch_tasks: Mutex<Option<JoinSet<()>>>,
    /// Limits the number of requests in flight.
    request_permits: Semaphore,
}

impl SimpleSession {
    pub(super) fn new(connection: DubboConnection, package: JavaPackage) -> SimpleSession {
        SimpleSession {
            address: connection.address().into(),
            connection,
            package,
            watch_tasks: Mutex::new(Some(JoinSet::new())),
            request_permits: Semaphore::new(MAX_CONCURRENT_REQUESTS),
        }
    }

    /// Waits until the connection has closed and returns the reason.
    pub(super) async fn closed(&self) -> RpcError {
        self.connection.closed().await
    }

    /// Runs the task of a subscription until it ends or the session is closed. Returns `false` if the
    /// session is already closed.
    pub(super) fn spawn_watch(&self, watch: impl Future<Output = ()> + Send + 'static) -> bool {
        let mut tasks = self.watch_tasks.lock();
        match &mut *tasks {
            Some(tasks) => {
                while tasks.try_join_next().is_some() {}
                tasks.spawn(watch);
                true
            }
            None => false,
        }
    }

    /// Stops all subscriptions and closes the connection.
    pub(super) async fn close(&self) {
        let tasks = self.watch_tasks.lock().take();
        if let Some(mut tasks) = tasks {
            tasks.shutdown().await;
        }
        self.connection.close();
        self.connection.closed().await;
    }

    /// Returns all URLs that match the query.
    pub(super) async fn lookup(&self, query: &ServiceQuery) -> Result<DecodedUrls, RegistryError> {
        self.call("lookup", &query.to_url(), None).await
    }

    /// Checks the connection with a lookup. Returns the cluster ID, if the response has one.
    pub(super) async fn probe(&self, query: &ServiceQuery) -> Result<Option<String>, RegistryError> {
        let read = |reply: &RpcReply| {
            let _: DecodedUrls = decode_reply(reply)?;
            Ok(reply.attachments().get(CLUSTER_ID_HEADER).map(str::to_owned))
        };
        self.call_with("lookup", &query.to_url(), None, read).await
    }

    /// Calls a method of the registry; `listener` is the second argument of some.
    pub(super) async fn call<T: FromHessian>(
        &self,
        method: &str,
        url: &ServiceUrl,
        listener: Option<CallbackArgument>,
    ) -> Result<T, RegistryError> {
        self.call_with(method, url, listener, decode_reply).await
    }

    async fn call_with<T>(
        &self,
        method: &str,
        url: &ServiceUrl,
        listener: Option<CallbackArgument>,
        read: fn(&RpcReply) -> Result<T, RpcError>,
    ) -> Result<T, RegistryError> {
        let response = async {
            let call = invocation(self.package, method, url, listener)?;
            // The semaphore is never closed.
            let _permit = self.request_permits.acquire().await;
            read(&self.connection.invoke(&call).await?)
        };
        response.await.map_err(|error| {
            let failed = call_error(&self.address, method, error);
            failed.with_path(url.interface().unwrap_or_default())
        })
    }
}
