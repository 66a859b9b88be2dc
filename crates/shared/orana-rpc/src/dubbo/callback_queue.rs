//! Client-side callbacks of one connection. The provider's calls are handled one at a time, in the order of
//! their arrival.

use std::collections::VecDeque;
use std::net::SocketAddr;
use std::sync::Arc;
use std::task::{Context as TaskContext, Poll};

use ahash::AHashMap;
use bytes::Bytes;
use orana_core::{
    BoxFuture, CallbackArgument, CallbackListener, Invocation, RpcError, RpcErrorCode, RpcReply, ServiceKey,
    ServiceMethod, WeakCallbackListener,
};
use orana_wire::dubbo::version::reads_response_attachments;
use orana_wire::dubbo::{FrameHeader, InvocationHead, ResponseStatus, SerializationId};
use orana_wire::hessian::Decoder;
use parking_lot::Mutex;

use super::callback::CALLBACK_ID_ATTACHMENT;
use super::frame_writer::{FlushMode, FrameWriter};
use super::request_decoder::{RequestRejection, slice};
use super::response_encoder::{self, ResponseOptions};
use crate::arguments;
use crate::context::Context;
use crate::reply::read_attachments;
use crate::request_task::poll_catching_panic;

/// Maximum number of queued callback requests. Further requests are rejected with the status for an exhausted
/// thread pool.
const MAX_QUEUED_CALLBACKS: usize = 4096;

/// Maximum total size of the queued requests in bytes.
const MAX_QUEUED_BYTES: usize = 64 << 20;

/// Maximum number of callbacks handled in one poll, so that other tasks can run.
const MAX_CALLBACKS_PER_POLL: usize = 32;

/// The callbacks that the provider may call, by id, with their interface.
#[derive(Debug, Default)]
pub(super) struct CallbackRegistry(Mutex<AHashMap<i32, (Box<str>, WeakCallbackListener)>>);

/// Queued callback requests of one connection, and the running one.
pub(super) struct CallbackQueue {
    listeners: Arc<CallbackRegistry>,
    peer: Option<SocketAddr>,
    /// Maximum size of a response body in bytes.
    limit: usize,
    waiting: VecDeque<(FrameHeader, Bytes)>,
    bytes: usize,
    current: Option<RunningCallback>,
}

struct RunningCallback {
    call: BoxFuture<'static, Result<RpcReply, RpcError>>,
    context: Context,
    response_options: ResponseOptions,
}

impl CallbackRegistry {
    /// Registers and unregisters the callbacks in the arguments of a call. Fails if the provider would then
    /// have more than `limit` callbacks of one interface.
    pub(super) fn update(&self, arguments: &[CallbackArgument], limit: usize) -> Result<(), RpcError> {
        let mut known = self.0.lock();
        for argument in arguments {
            let listener = &argument.listener;
            if !argument.register {
                known.remove(&listener.id());
                continue;
            }
            if known.contains_key(&listener.id()) {
                continue;
            }
            known.retain(|_, (_, listener)| listener.is_alive());
            let interface = listener.interface();
            let in_use = known.values().filter(|(of, _)| **of == *interface).count();
            if in_use >= limit {
                let message = format!(
                    "the provider already has {in_use} callbacks of `{interface}`, the limit set by the parameter `callbacks`"
                );
                return Err(RpcError::new(RpcErrorCode::LimitExceeded, message));
            }
            known.insert(listener.id(), (interface.into(), listener.downgrade()));
        }
        Ok(())
    }

    fn find(&self, interface: &str, id: i32) -> Option<CallbackListener> {
        let known = self.0.lock();
        let (_, listener) = known.get(&id).filter(|(of, _)| **of == *interface)?;
        listener.upgrade()
    }
}

impl CallbackQueue {
    /// Creates an empty queue. Responses have at most `limit` bytes.
    pub(super) fn new(listeners: Arc<CallbackRegistry>, peer: Option<SocketAddr>, limit: usize) -> CallbackQueue {
        CallbackQueue {
            listeners,
            peer,
            limit,
            waiting: VecDeque::new(),
            bytes: 0,
            current: None,
        }
    }

    /// Adds a request to the queue.
    pub(super) fn push(&mut self, header: FrameHeader, body: Bytes, writer: &FrameWriter) {
        if self.waiting.len() >= MAX_QUEUED_CALLBACKS || self.bytes + body.len() > MAX_QUEUED_BYTES {
            let text = format!("the callback queue is full: {} requests", self.waiting.len());
            return reject(
                writer,
                &header,
                &RequestRejection::new(ResponseStatus::SERVER_THREADPOOL_EXHAUSTED, text),
            );
        }
        self.bytes += body.len();
        self.waiting.push_back((header, body));
    }

    /// Handles queued requests until the queue is empty or a callback is pending.
    pub(super) fn poll(&mut self, writer: &FrameWriter, cx: &mut TaskContext<'_>) {
        for _ in 0..MAX_CALLBACKS_PER_POLL {
            if self.current.is_none() {
                let Some((header, body)) = self.waiting.pop_front() else {
                    return;
                };
                self.bytes -= body.len();
                match self.start(&header, &body) {
                    Ok(current) => self.current = Some(current),
                    Err(rejection) => {
                        reject(writer, &header, &rejection);
                        continue;
                    }
                }
            }
            let Some(current) = &mut self.current else {
                return;
            };
            let Poll::Ready(result) = poll_catching_panic(&mut current.call, &current.context, cx) else {
                return;
            };
            let outcome = (result, current.context.take_response_attachments());
            // A write error is ignored: the connection is then closed, or the provider does not read.
            let _ = response_encoder::respond(writer, current.response_options, &outcome, FlushMode::Deferred);
            self.current = None;
        }
        cx.waker().wake_by_ref();
    }

    fn start(&self, header: &FrameHeader, body: &Bytes) -> Result<RunningCallback, RequestRejection> {
        if header.serialization != SerializationId::HESSIAN2 {
            return Err(RequestRejection::unreadable(header.serialization));
        }
        let mut input = Decoder::new(body);
        let head = InvocationHead::read(&mut input).map_err(RequestRejection::unreadable)?;
        let start = body.len() - input.rest().len();
        let count = head.descriptor.count();
        for _ in 0..count {
            input.skip()?;
        }
        let end = body.len() - input.rest().len();
        let attachments = read_attachments(&mut input)?;
        let path = attachments.get("path").filter(|path| !path.is_empty());
        let interface = path.unwrap_or(&head.path);
        let instance = attachments.get(CALLBACK_ID_ATTACHMENT).unwrap_or_default();
        let listener = instance.parse().ok().and_then(|id| self.listeners.find(interface, id));
        let Some(listener) = listener else {
            let text =
                format!("Not found exported service: no callback {interface}.{instance} is given to this provider");
            return Err(RequestRejection::new(ResponseStatus::SERVICE_ERROR, text));
        };
        let method = ServiceMethod::new(
            ServiceKey::new(interface, None, None),
            &head.method,
            head.descriptor.as_str(),
        );
        let arguments = arguments::from_encoded(slice(body, start, end), count);
        let mut invocation = Invocation::new(Arc::new(method), arguments);
        invocation.attachments = attachments;
        let context = Context::new(invocation, self.peer);
        Ok(RunningCallback {
            call: Box::pin(invoke_listener(listener, context.clone())),
            context,
            response_options: ResponseOptions {
                id: header.id,
                two_way: header.needs_response(),
                with_attachments: reads_response_attachments(&head.protocol_version),
                max_payload: self.limit,
            },
        })
    }
}

async fn invoke_listener(listener: CallbackListener, context: Context) -> Result<RpcReply, RpcError> {
    let call = listener.invoker().invoke(context.invocation());
    context.clone().scope(call).await
}

fn reject(writer: &FrameWriter, header: &FrameHeader, rejection: &RequestRejection) {
    tracing::debug!(status = %rejection.status, rejection.text, "callback rejected");
    rejection.send(header, writer);
}
