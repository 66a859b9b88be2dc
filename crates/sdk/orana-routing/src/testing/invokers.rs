//! Invokers and calls for filter tests.

use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};

use orana_core::{
    BoxFuture, EncodedArguments, Filter, Invocation, Invoker, ReplyFuture, RpcError, RpcErrorCode, RpcReply,
    ServiceKey, ServiceMethod, ServiceUrl,
};
use tokio::sync::Semaphore;

pub(crate) fn url(parameters: &str) -> ServiceUrl {
    ServiceUrl::parse(&format!("dubbo://127.0.0.1:20880/i?interface=i&{parameters}")).unwrap()
}

pub(crate) fn call(method: &str) -> Invocation {
    let method = ServiceMethod::new(ServiceKey::new("i", None, None), method, "Ljava/lang/String;I");
    Invocation::new(Arc::new(method), EncodedArguments::empty())
}

/// An invoker whose calls wait until [`GatedInvoker::open`].
pub(crate) struct GatedInvoker {
    url: ServiceUrl,
    started: AtomicUsize,
    open: Semaphore,
}

impl GatedInvoker {
    pub(crate) fn new() -> GatedInvoker {
        GatedInvoker {
            url: url(""),
            started: AtomicUsize::new(0),
            open: Semaphore::new(0),
        }
    }

    /// Number of calls that have started.
    pub(crate) fn started(&self) -> usize {
        self.started.load(Ordering::SeqCst)
    }

    /// Lets `calls` calls finish.
    pub(crate) fn open(&self, calls: usize) {
        self.open.add_permits(calls);
    }
}

impl Invoker for GatedInvoker {
    fn url(&self) -> &ServiceUrl {
        &self.url
    }

    fn invoke<'a>(&'a self, _: &'a Invocation) -> ReplyFuture<'a> {
        Box::pin(async {
            self.started.fetch_add(1, Ordering::SeqCst);
            self.open.acquire().await.unwrap().forget();
            Ok(RpcReply::null())
        })
    }
}

type RespondFn = Box<dyn Fn(&Invocation) -> Result<RpcReply, RpcError> + Send + Sync>;

/// An invoker that answers at once.
pub(crate) struct AnsweringInvoker {
    url: ServiceUrl,
    answer: RespondFn,
}

pub(crate) fn answering(answer: impl Fn() -> Result<RpcReply, RpcError> + Send + Sync + 'static) -> AnsweringInvoker {
    answering_with(move |_| answer())
}

pub(crate) fn answering_with(
    answer: impl Fn(&Invocation) -> Result<RpcReply, RpcError> + Send + Sync + 'static,
) -> AnsweringInvoker {
    AnsweringInvoker {
        url: url(""),
        answer: Box::new(answer),
    }
}

pub(crate) fn failing(code: RpcErrorCode) -> AnsweringInvoker {
    answering(move || Err(RpcError::new(code, "test error")))
}

impl Invoker for AnsweringInvoker {
    fn url(&self) -> &ServiceUrl {
        &self.url
    }

    fn invoke<'a>(&'a self, invocation: &'a Invocation) -> ReplyFuture<'a> {
        let answer = (self.answer)(invocation);
        Box::pin(async { answer })
    }
}

/// A filter without effect.
pub(crate) struct PassThroughFilter;

impl Filter for PassThroughFilter {
    fn invoke<'a>(&'a self, next: &'a dyn Invoker, invocation: &'a Invocation) -> ReplyFuture<'a> {
        next.invoke(invocation)
    }
}

/// Polls the future once.
pub(crate) fn poll_once<T>(future: &mut BoxFuture<'_, T>) -> Option<T> {
    let mut context = std::task::Context::from_waker(std::task::Waker::noop());
    match future.as_mut().poll(&mut context) {
        std::task::Poll::Ready(value) => Some(value),
        std::task::Poll::Pending => None,
    }
}
