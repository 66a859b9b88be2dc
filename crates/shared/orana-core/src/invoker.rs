//! The traits of the call chain: invokers, filters and connectors.
//!
//! ```text
//!   caller ─▶ filter ─▶ filter ─▶ invoker ─▶ (connection, cluster or local service)
//! ```

use std::future::Future;
use std::pin::Pin;
use std::sync::Arc;

use crate::error::RpcError;
use crate::invocation::Invocation;
use crate::reply::RpcReply;
use crate::url::ServiceUrl;

/// A boxed future, which allows trait objects with asynchronous methods.
pub type BoxFuture<'a, T> = Pin<Box<dyn Future<Output = T> + Send + 'a>>;

/// A running call.
pub type ReplyFuture<'a> = BoxFuture<'a, Result<RpcReply, RpcError>>;

/// Anything that can perform a call: a remote provider, a local service, a cluster of providers, or another
/// invoker with filters (`org.apache.dubbo.rpc.Invoker`).
pub trait Invoker: Send + Sync + 'static {
    /// The URL of the service.
    fn url(&self) -> &ServiceUrl;

    /// Performs one call. Dropping the future cancels the call and releases its resources.
    fn invoke<'a>(&'a self, invocation: &'a Invocation) -> ReplyFuture<'a>;

    /// Whether a call is likely to succeed now. Returns `false` if the connection is down or the provider has
    /// announced its shutdown. Calls are still allowed.
    fn is_available(&self) -> bool {
        true
    }

    /// The state of the connection, which tells a call without an available provider whether to wait.
    #[doc(hidden)]
    fn connection_state(&self) -> ConnectionState {
        ConnectionState::Open
    }
}

/// The connection of an [`Invoker`].
pub enum ConnectionState {
    /// A call can be sent, even if the invoker is not available.
    Open,
    /// A first connection is being opened, or the first one after an orderly close. The future completes when that attempt
    /// has ended.
    Connecting(BoxFuture<'static, ()>),
    /// An attempt has failed, and none has succeeded since.
    Down,
}

/// Wraps calls (`org.apache.dubbo.rpc.Filter`). A filter can change the call, reject it, or inspect its
/// result.
pub trait Filter: Send + Sync + 'static {
    /// Handles the call, normally by invoking `next`.
    fn invoke<'a>(&'a self, next: &'a dyn Invoker, invocation: &'a Invocation) -> ReplyFuture<'a>;
}

/// Creates an [`Invoker`] for a provider URL. This trait is the only link between the cluster layer and the
/// protocols.
pub trait Connector: Send + Sync + 'static {
    /// Connects to the provider at `url`. The parameters of the URL configure the connection. With
    /// `lazy=true` the connection is opened by the first call.
    ///
    /// The invoker reconnects by itself after a connection loss and reports its state in
    /// [`Invoker::is_available`]. Dropping its last handle closes the connections that no other invoker uses.
    fn connect<'a>(&'a self, url: &'a ServiceUrl) -> BoxFuture<'a, Result<Arc<dyn Invoker>, RpcError>>;

    /// Returns an invoker without waiting if all required connections are open, for example after a change of
    /// the URL that keeps the address. Otherwise `None`.
    fn connect_if_open(&self, _url: &ServiceUrl) -> Option<Arc<dyn Invoker>> {
        None
    }

    /// Whether the connector supports `protocol`.
    fn supports(&self, protocol: &str) -> bool;
}

/// An invoker behind one filter.
struct FilteredInvoker {
    filter: Arc<dyn Filter>,
    next: Arc<dyn Invoker>,
}

/// Puts `filters` in front of `invoker`. The first filter sees the call first and the result last.
pub fn build_filter_chain(filters: &[Arc<dyn Filter>], invoker: Arc<dyn Invoker>) -> Arc<dyn Invoker> {
    filters.iter().rev().fold(invoker, |next, filter| {
        Arc::new(FilteredInvoker {
            filter: Arc::clone(filter),
            next,
        })
    })
}

impl Invoker for FilteredInvoker {
    fn url(&self) -> &ServiceUrl {
        self.next.url()
    }

    fn invoke<'a>(&'a self, invocation: &'a Invocation) -> ReplyFuture<'a> {
        self.filter.invoke(&*self.next, invocation)
    }

    fn is_available(&self) -> bool {
        self.next.is_available()
    }

    fn connection_state(&self) -> ConnectionState {
        self.next.connection_state()
    }
}
