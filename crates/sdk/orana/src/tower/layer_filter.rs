//! A tower layer as a filter.
//!
//! A service of tower borrows nothing, and may run in another task. A filter borrows the rest of its chain, which
//! needs the task-local values of its call. So the innermost service does not call that chain: it sends each attempt
//! back to the filter, and the filter runs it while it waits for the layers.

use std::future::poll_fn;
use std::pin::pin;
use std::task::{Context, Poll};

use futures_util::stream::{FuturesUnordered, StreamExt};
use orana_core::{BoxFuture, Invocation, Invoker, RpcReply};
use tokio::sync::{mpsc, oneshot};
use tower::{BoxError, Layer, Service};
use tracing::{Instrument, Span};

use super::to_error;
use crate::consumer::ReferenceBuilder;
use crate::extension::Filter;
use crate::{Application, Error, ErrorCode, Export, Result};

/// The request of a layer that serves as a filter. A layer that repeats a call clones it.
#[derive(Clone, Debug)]
pub struct FilterCall {
    /// The call. A layer may change it, for example to add an attachment.
    pub invocation: Invocation,
    attempts: mpsc::Sender<Attempt>,
}

/// The service that a layer wraps when it serves as a filter: the later filters, and then the call itself. It is
/// always ready. Dropping the future of a request cancels that call.
#[derive(Clone, Debug)]
#[non_exhaustive]
pub struct NextService;

/// What a layer must make of a [`NextService`] to serve as a filter. Each such service implements this trait.
pub trait FilterService:
    Service<FilterCall, Response = RpcReply, Error: Into<BoxError>, Future: Send> + Clone + Send + Sync + 'static
{
}

impl<S> FilterService for S where
    S: Service<FilterCall, Response = RpcReply, Error: Into<BoxError>, Future: Send> + Clone + Send + Sync + 'static
{
}

/// A request that has passed the layers.
#[derive(Debug)]
struct Attempt {
    invocation: Invocation,
    /// The span within the layers, which may have opened one.
    span: Span,
    reply: oneshot::Sender<Result<RpcReply>>,
}

/// Has the service with the state of the layers.
struct LayerFilter<S>(S);

impl Application {
    /// Adds a tower layer around every outgoing call, like [`consumer_filter`](Self::consumer_filter). All references
    /// share its state. See [layers as filters](crate::tower#layers-as-filters).
    #[must_use]
    pub fn consumer_layer(self, layer: impl Layer<NextService, Service: FilterService>) -> Application {
        self.consumer_filter(LayerFilter(layer.layer(NextService)))
    }

    /// Adds a tower layer around every incoming call, like [`provider_filter`](Self::provider_filter). All services
    /// share its state. See [layers as filters](crate::tower#layers-as-filters).
    #[must_use]
    pub fn provider_layer(self, layer: impl Layer<NextService, Service: FilterService>) -> Application {
        self.provider_filter(LayerFilter(layer.layer(NextService)))
    }
}

impl<C> ReferenceBuilder<C> {
    /// Adds a tower layer around calls, like [`filter`](Self::filter). It sees a call once, with all its retries.
    /// See [layers as filters](crate::tower#layers-as-filters).
    pub fn layer(self, layer: impl Layer<NextService, Service: FilterService>) -> ReferenceBuilder<C> {
        self.filter(LayerFilter(layer.layer(NextService)))
    }
}

impl Export {
    /// Adds a tower layer around calls of this service, like [`filter`](Self::filter). See
    /// [layers as filters](crate::tower#layers-as-filters).
    #[must_use]
    pub fn layer(self, layer: impl Layer<NextService, Service: FilterService>) -> Export {
        self.filter(LayerFilter(layer.layer(NextService)))
    }
}

impl<S: FilterService> Filter for LayerFilter<S> {
    async fn invoke(&self, next: &dyn Invoker, invocation: &Invocation) -> Result<RpcReply> {
        let (attempts, mut requested) = mpsc::channel(1);
        let mut response = pin!(call_layers(self.0.clone(), invocation, attempts));
        // Layers that hedge have several attempts at a time.
        let mut running = FuturesUnordered::new();
        loop {
            tokio::select! {
                biased;
                result = &mut response => return result,
                Some(attempt) = requested.recv() => running.push(attempt.run(next)),
                Some(()) = running.next() => {}
            }
        }
    }
}

async fn call_layers<S: FilterService>(
    mut service: S,
    invocation: &Invocation,
    attempts: mpsc::Sender<Attempt>,
) -> Result<RpcReply> {
    let readiness = poll_fn(|context| service.poll_ready(context).map_err(|error| failure(error, invocation)));
    readiness.await?;
    let call = FilterCall {
        invocation: invocation.clone(),
        attempts,
    };
    let response = service.call(call);
    response.await.map_err(|error| failure(error, invocation))
}

/// The error of a layer gets the name of the call. The error of the call itself stays as it is.
fn failure(error: impl Into<BoxError>, invocation: &Invocation) -> Error {
    match error.into().downcast::<Error>() {
        Ok(own) => *own,
        Err(other) => to_error(other).with_invocation(invocation),
    }
}

impl Attempt {
    async fn run(mut self, next: &dyn Invoker) {
        let call = self.span.in_scope(|| next.invoke(&self.invocation));
        let result = tokio::select! {
            biased;
            () = self.reply.closed() => return,
            result = call.instrument(self.span) => result,
        };
        // The layers may have stopped waiting just now.
        let _ = self.reply.send(result);
    }
}

impl Service<FilterCall> for NextService {
    type Response = RpcReply;
    type Error = Error;
    type Future = BoxFuture<'static, Result<RpcReply>>;

    fn poll_ready(&mut self, _: &mut Context<'_>) -> Poll<Result<()>> {
        Poll::Ready(Ok(()))
    }

    fn call(&mut self, call: FilterCall) -> Self::Future {
        Box::pin(async move {
            let (reply, replied) = oneshot::channel();
            let attempt = Attempt {
                invocation: call.invocation,
                span: Span::current(),
                reply,
            };
            call.attempts.send(attempt).await.map_err(|_| call_has_ended())?;
            replied.await.map_err(|_| call_has_ended())?
        })
    }
}

fn call_has_ended() -> Error {
    let message = "a tower layer has kept a request beyond the end of its call; the layer must await it";
    Error::new(ErrorCode::Unknown, message)
}
