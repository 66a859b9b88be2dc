//! The context of a call in the provider: the caller, the deadline, and the attachments of request and
//! response (the provider part of `org.apache.dubbo.rpc.RpcContext`).
//!
//! All code that runs within the call can access it, even if it only receives the arguments.

use std::net::SocketAddr;
use std::sync::{Arc, OnceLock};
use std::time::Instant;

use orana_core::{Attachments, Invocation, RpcError, RpcErrorCode, ServiceUrl};
use orana_wire::dubbo::ParameterDescriptor;
use parking_lot::Mutex;

use crate::dubbo::{Callback, CallerConnection};
use crate::exporter::ExportEntry;
use crate::reserved_attachments;
use crate::supervision::CallPermit;

/// Prefix of the attachment with the id of a callback argument. The index of the argument follows.
pub(crate) const CALLBACK_ARGUMENT: &str = "sys_callback_arg-";

tokio::task_local! {
    static CURRENT: Context;
}

/// The call that a provider serves: its caller, its deadline, and the attachments of its request and response. It is
/// the provider's side of Java's `RpcContext`.
///
/// A method of a service or a filter gets it from [`Context::current`]. Cloning is cheap.
#[derive(Clone, Debug)]
pub struct Context(Arc<ContextInner>);

#[derive(Debug)]
struct ContextInner {
    invocation: Invocation,
    caller: Option<SocketAddr>,
    certificate_name: OnceLock<Arc<str>>,
    /// The connection and the called service.
    via: Option<(CallerConnection, Arc<ExportEntry>)>,
    permit: Option<CallPermit>,
    /// The attachments without those of the protocol, computed on first use.
    attachments: OnceLock<Attachments>,
    response_attachments: Mutex<Attachments>,
    /// The attachments for the head of a gRPC response. `None` for other protocols, and once the head is sent.
    response_headers: Mutex<Option<Attachments>>,
}

impl Context {
    /// Creates the context of a call from `caller`.
    #[doc(hidden)]
    pub fn new(invocation: Invocation, caller: Option<SocketAddr>) -> Context {
        Context::build(invocation, caller, None, None)
    }

    /// Creates the context of a call over HTTP/2.
    pub(crate) fn over_http2(invocation: Invocation, caller: SocketAddr) -> Context {
        let context = Context::build(invocation, Some(caller), None, None);
        *context.0.response_headers.lock() = Some(Attachments::new());
        context
    }

    /// Creates the context of a call of `export` on a connection.
    pub(crate) fn for_export(
        invocation: Invocation,
        connection: CallerConnection,
        export: Arc<ExportEntry>,
        permit: Option<CallPermit>,
    ) -> Context {
        let caller = connection.address();
        Context::build(invocation, Some(caller), Some((connection, export)), permit)
    }

    fn build(
        invocation: Invocation,
        caller: Option<SocketAddr>,
        over: Option<(CallerConnection, Arc<ExportEntry>)>,
        permit: Option<CallPermit>,
    ) -> Context {
        Context(Arc::new(ContextInner {
            invocation,
            caller,
            certificate_name: OnceLock::new(),
            via: over,
            permit,
            attachments: OnceLock::new(),
            response_attachments: Mutex::default(),
            response_headers: Mutex::default(),
        }))
    }

    /// The context of the call that the current task serves. `None` outside of a call and in spawned tasks.
    pub fn current() -> Option<Context> {
        CURRENT.try_with(Context::clone).ok()
    }

    /// Runs `future` with this context. Wrap a spawned task in it, so that its calls inherit the deadline and the
    /// attachments of the served call.
    pub async fn scope<F: Future>(self, future: F) -> F::Output {
        CURRENT.scope(self, future).await
    }

    /// Runs `action` with this context.
    pub(crate) fn enter<T>(&self, action: impl FnOnce() -> T) -> T {
        CURRENT.sync_scope(self.clone(), action)
    }

    /// The received call, including the attachments of the protocol.
    pub fn invocation(&self) -> &Invocation {
        &self.0.invocation
    }

    /// The attachments set by the program of the caller, without those of the protocol (`path`, `token`,
    /// `timeout` etc.).
    pub fn attachments(&self) -> &Attachments {
        let all = &self.0.invocation.attachments;
        self.0
            .attachments
            .get_or_init(|| reserved_attachments::user_attachments(all))
    }

    /// The [`Context::attachments`] to pass on to calls made by the service. Attachments that concern only
    /// this call are left out.
    pub fn forwarded_attachments(&self) -> impl Iterator<Item = (&str, &str)> {
        self.attachments()
            .iter()
            .filter(|(name, _)| !reserved_attachments::is_hop_by_hop(name))
    }

    /// The address of the caller. `None` for a call within this process.
    pub fn caller(&self) -> Option<SocketAddr> {
        self.0.caller
    }

    /// Adds the name in the certificate of a gRPC caller.
    pub(crate) fn with_certificate_name(self, name: Option<Arc<str>>) -> Context {
        if let Some(name) = name {
            self.0.certificate_name.get_or_init(|| name);
        }
        self
    }

    /// The common name in the verified certificate of a caller over `dubbo://` or gRPC, if it has one.
    pub fn certificate_name(&self) -> Option<&Arc<str>> {
        let of_connection = || self.connection()?.certificate_name();
        self.0.certificate_name.get().or_else(of_connection)
    }

    /// The connection of the call. `None` if it did not arrive over `dubbo://`.
    #[doc(hidden)]
    pub fn connection(&self) -> Option<&CallerConnection> {
        self.0.via.as_ref().map(|(connection, _)| connection)
    }

    /// What the [supervisor](crate::supervision) of the connection has returned for this call.
    #[doc(hidden)]
    pub fn permit<T: 'static>(&self) -> Option<&T> {
        self.0.permit.as_deref()?.downcast_ref()
    }

    /// The id of the callback argument at index `argument`, if it is one.
    ///
    /// The service URL declares callback arguments: `subscribe.1.callback=true` makes the second argument of
    /// `subscribe` a callback, `unsubscribe.1.callback=false` ends its use. The argument itself is null.
    #[doc(hidden)]
    pub fn callback_id(&self, argument: usize) -> Option<i32> {
        let attachments = &self.0.invocation.attachments;
        attachments.get(&format!("{CALLBACK_ARGUMENT}{argument}"))?.parse().ok()
    }

    /// The callback argument at index `argument`. `None` if it is not a callback.
    ///
    /// The same argument in a later call gives the same callback while it is in use. Fails with
    /// [`LimitExceeded`](RpcErrorCode::LimitExceeded) if the connection already has the number of callbacks
    /// allowed by the URL parameter `callbacks`.
    #[doc(hidden)]
    pub fn callback(&self, argument: usize) -> Result<Option<Callback>, RpcError> {
        let Some(((connection, export), id)) = self.0.via.as_ref().zip(self.callback_id(argument)) else {
            return Ok(None);
        };
        let method = self.0.invocation.method();
        let interface = ParameterDescriptor::parse(&method.descriptor).ok();
        let interface = interface.and_then(|types| types.java_names().nth(argument));
        let interface = interface.ok_or_else(|| {
            let message = format!("argument {argument} does not exist");
            RpcError::new(RpcErrorCode::Validation, message)
        })?;
        let url = || {
            let address = connection.address();
            let service = export.invoker.url();
            let url = ServiceUrl::builder("dubbo", &address.ip().to_string())
                .port(address.port())
                .path(&interface)
                .set("interface", &interface);
            // Java callers register callbacks under the group of the service and without a version.
            let group = method.service.group().map(|group| ("group", group));
            let timeout = service.parameter("timeout").map(|millis| ("timeout", millis));
            url.extend(group.into_iter().chain(timeout)).build()
        };
        connection.callback(&interface, id, export.max_callbacks, url).map(Some)
    }

    /// The name of the calling application, if it was sent.
    pub fn application(&self) -> Option<&str> {
        self.0.invocation.attachments.get("remote.application")
    }

    /// The deadline of the caller, if it was sent.
    pub fn deadline(&self) -> Option<Instant> {
        self.0.invocation.options.deadline
    }

    /// Sets an attachment of the response, which a Java caller reads from its response context.
    pub fn set_response_attachment(&self, name: impl Into<Arc<str>>, text: impl Into<Arc<str>>) {
        self.0.response_attachments.lock().set(name, text);
    }

    /// Sets initial metadata of a gRPC response, which the caller gets before the first message. Over `dubbo://`,
    /// and after the method has returned its stream, this does the same as [`Context::set_response_attachment`],
    /// whose values gRPC clients see as trailing metadata.
    pub fn set_response_header(&self, name: impl Into<Arc<str>>, text: impl Into<Arc<str>>) {
        match &mut *self.0.response_headers.lock() {
            Some(headers) => headers.set(name, text),
            None => self.set_response_attachment(name, text),
        }
    }

    /// Removes and returns the attachments for the head of the response. Later ones go to its end.
    pub(crate) fn take_response_headers(&self) -> Attachments {
        self.0.response_headers.lock().take().unwrap_or_default()
    }

    /// Removes and returns the attachments of the response.
    #[doc(hidden)]
    pub fn take_response_attachments(&self) -> Attachments {
        std::mem::take(&mut self.0.response_attachments.lock())
    }
}
