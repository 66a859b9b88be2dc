//! Server-side handle to a callback argument. Its calls use the connection on which the argument arrived.

use std::fmt;
use std::sync::{Arc, Weak};

use orana_core::{BoxFuture, Invocation, Invoker, RpcError, RpcReply, ServiceUrl};
use tokio::time::timeout_at;

use super::caller_connection::CallerConnection;
use super::exchange::{NO_DEADLINE, RequestSender, TimeBudget, decode_outcome};
use super::pending_requests::ResponseFailure;
use super::prepared_method::PreparedMethod;
use super::provider_connection::network_error;
use crate::method_cache::MethodCache;

/// The attachment with the id of the called callback.
pub(super) const CALLBACK_ID_ATTACHMENT: &str = "callback.service.instid";

/// A callback argument as seen by the service: an [`Invoker`] that calls the caller
/// (`org.apache.dubbo.rpc.protocol.dubbo.ChannelWrappedInvoker`). See
/// [`Context::callback`](crate::Context::callback).
///
/// Clones refer to the same callback. It works until the connection ends; later calls fail with
/// [`Network`](orana_core::RpcErrorCode::Network). The URL parameter `callbacks` (default 1, as in Java)
/// limits the callbacks of one interface and connection. A callback counts against the limit until all clones
/// are dropped.
///
/// The timeout comes from the options of the call, or else from the parameter `timeout` of the service URL
/// (default 1 s). Requests are sent in the order in which the calls start, and a Rust caller handles them one
/// at a time in that order.
#[derive(Clone)]
pub struct Callback(Arc<CallbackInner>);

pub(super) struct CallbackInner {
    connection: CallerConnection,
    interface: Box<str>,
    id: i32,
    /// `id` as text, as it is sent.
    id_text: Arc<str>,
    methods: MethodCache<PreparedMethod>,
}

impl Callback {
    pub(super) fn new(connection: CallerConnection, url: ServiceUrl, interface: &str, id: i32) -> Callback {
        Callback(Arc::new(CallbackInner {
            connection,
            interface: interface.into(),
            id,
            id_text: id.to_string().into(),
            methods: MethodCache::new(&url),
        }))
    }

    /// The id set by the caller. It is unique for one interface and connection.
    pub fn id(&self) -> i32 {
        self.0.id
    }

    /// The Java interface.
    pub fn interface(&self) -> &str {
        &self.0.interface
    }

    /// The connection of the caller.
    pub fn connection(&self) -> &CallerConnection {
        &self.0.connection
    }

    pub(super) fn downgrade(&self) -> Weak<CallbackInner> {
        Arc::downgrade(&self.0)
    }

    pub(super) fn upgrade(weak: &Weak<CallbackInner>) -> Option<Callback> {
        weak.upgrade().map(Callback)
    }

    async fn call(&self, invocation: &Invocation) -> Result<RpcReply, RpcError> {
        let methods = &self.0.methods;
        let prepared = methods.get_or_prepare(invocation.method(), invocation.method_name());
        let budget = TimeBudget::new(&invocation.options, prepared.timeout)?;
        let mut invocation = invocation.clone();
        invocation
            .attachments
            .set(CALLBACK_ID_ATTACHMENT, Arc::clone(&self.0.id_text));
        let handle = self.0.connection.handle();
        let handle = handle.ok_or_else(|| network_error("the connection of the caller is closed"))?;
        // The connection of a server does not check the deadlines of its requests.
        let unchecked = TimeBudget {
            deadline: budget.started + NO_DEADLINE,
            ..budget
        };
        let max_payload = handle.max_payload;
        let sender = RequestSender {
            writer: &handle.writer,
            pending: &handle.pending_callbacks,
            max_payload,
        };
        let Some(pending) = sender.send(&prepared, &invocation, unchecked)? else {
            return Ok(RpcReply::null());
        };
        // Waiting for the response must not keep the connection open.
        drop(handle);
        let outcome = timeout_at(budget.deadline, pending).await;
        decode_outcome(outcome.unwrap_or(Err(ResponseFailure::TimedOut)), budget, max_payload)
    }
}

impl Invoker for Callback {
    fn url(&self) -> &ServiceUrl {
        self.0.methods.url()
    }

    fn invoke<'a>(&'a self, invocation: &'a Invocation) -> BoxFuture<'a, Result<RpcReply, RpcError>> {
        Box::pin(async move {
            let result = self.call(invocation).await;
            let address = self.0.connection.address().to_string();
            result.map_err(|error| error.with_invocation(invocation).with_address(&address))
        })
    }

    fn is_available(&self) -> bool {
        self.0.connection.is_open()
    }
}

impl PartialEq for Callback {
    fn eq(&self, other: &Callback) -> bool {
        Arc::ptr_eq(&self.0, &other.0)
    }
}

impl Eq for Callback {}

impl fmt::Debug for Callback {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(
            f,
            "Callback({} {} of {:?})",
            self.0.interface, self.0.id, self.0.connection
        )
    }
}
