//! All that a program needs to write a filter, a router, a load balancer or the backend of a registry.
//!
//! | to | implement | and pass it to |
//! |---|---|---|
//! | observe, change or reject calls | [`Filter`] | [`Application::consumer_filter`], [`Application::provider_filter`], [`ReferenceBuilder::filter`], [`Export::filter`] |
//! | narrow the providers of a call | [`Router`] | [`ReferenceBuilder::router`] |
//! | select one of the remaining providers | [`LoadBalance`] | [`ReferenceBuilder::custom_load_balance`] |
//! | use another registry product | [`RegistryBackend`] | [`Application::registry_backend`] |
//!
//! ```text
//!  caller ─▶ filters ─▶ routers ─▶ load balancer ─▶ network ─▶ filters ─▶ service
//!                          ▲
//!                  registry back-end
//! ```
//!
//! [`Application::consumer_filter`]: crate::Application::consumer_filter
//! [`Application::provider_filter`]: crate::Application::provider_filter
//! [`Application::registry_backend`]: crate::Application::registry_backend
//! [`Export::filter`]: crate::Export::filter
//! [`ReferenceBuilder::filter`]: crate::consumer::ReferenceBuilder::filter
//! [`ReferenceBuilder::router`]: crate::consumer::ReferenceBuilder::router
//! [`ReferenceBuilder::custom_load_balance`]: crate::consumer::ReferenceBuilder::custom_load_balance

use std::sync::Arc;

pub use orana_core::percent::DecodeError as PercentError;
pub use orana_core::{
    BoxFuture, CallOptions, Category, EncodedArguments, Invocation, Invoker, MessageStream, MethodKind, ParameterError,
    ReplyFuture, RpcReply, ServiceKey, ServiceMethod, ServiceUrl, UrlBuilder, UrlError, ValueEncoding,
};
pub use orana_discovery::backend::{ConnectionStatus, RegistryBackend, SnapshotReceiver, SnapshotSender};
pub use orana_discovery::{RegistryError, RegistryErrorKind, ServiceQuery, ServiceSnapshot};
use orana_routing::filter::CustomFilter;
pub use orana_routing::router::{RouteReport, RouterOutput};
pub use orana_routing::{Candidates, Endpoint, EpochMillis, LoadBalance, RouteKey, Router, RoutingCall};
pub use orana_rpc::{decode_reply, encode_reply};

use crate::Result;

/// Wraps calls (`org.apache.dubbo.rpc.Filter`). A filter can change a call, reject it, or look at its result.
///
/// A consumer's filter runs once for each call of the program, around all retries. A provider's filter runs
/// before the service, and [`Context::current`](crate::Context::current) describes the caller.
///
/// ```
/// use orana::extension::{Filter, Invocation, Invoker, RpcReply};
///
/// struct Timing;
///
/// impl Filter for Timing {
///     async fn invoke(&self, next: &dyn Invoker, invocation: &Invocation) -> orana::Result<RpcReply> {
///         let started = std::time::Instant::now();
///         let reply = next.invoke(invocation).await;
///         println!("{} took {:?}", invocation.method(), started.elapsed());
///         reply
///     }
/// }
///
/// let app = orana::Application::new("shop").consumer_filter(Timing);
/// ```
pub trait Filter: Send + Sync + 'static {
    /// Handles the call, normally by invoking `next`. To change the call, pass on a changed clone.
    fn invoke(&self, next: &dyn Invoker, invocation: &Invocation) -> impl Future<Output = Result<RpcReply>> + Send;
}

/// Boxes the futures of a program's filter, because a chain holds filters of different types.
struct BoxedFilter<F>(F);

impl<F: Filter> orana_core::Filter for BoxedFilter<F> {
    fn invoke<'a>(&'a self, next: &'a dyn Invoker, invocation: &'a Invocation) -> ReplyFuture<'a> {
        Box::pin(self.0.invoke(next, invocation))
    }
}

/// Prepares a program's filter for a chain.
pub(crate) fn custom_filter(filter: impl Filter) -> CustomFilter {
    CustomFilter::new(Arc::new(BoxedFilter(filter)))
}
