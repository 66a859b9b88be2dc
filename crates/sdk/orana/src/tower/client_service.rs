//! References and the methods of typed clients as services of tower.
//!
//! Both are always ready: the choice of a provider needs the request, so a call waits within its future.

use std::fmt;
use std::sync::Arc;
use std::task::{Context, Poll};

use orana_core::BoxFuture;
use tower::Service;

use crate::{Error, Reference, Result, Value};

/// A call by name: the request of a [`Reference`] as a `Service`. It does what [`Reference::call`] does.
///
/// ```no_run
/// # async fn run(reference: orana::Reference) -> orana::Result<()> {
/// use orana::tower::NamedCall;
/// use tower::ServiceExt;
///
/// let call = NamedCall::new("sayHello").argument("java.lang.String", "Ada");
/// let greeting = reference.oneshot(call).await?;
/// # Ok(())
/// # }
/// ```
#[derive(Clone, Debug)]
pub struct NamedCall {
    method: String,
    types: Vec<String>,
    arguments: Vec<Value>,
}

/// One method of a typed client as a `Service`, from [`Client::to_service`](crate::Client::to_service). Cheap to
/// clone.
pub struct MethodService<Request, Response, E = Error>(Arc<CallFn<Request, Result<Response, E>>>);

type CallFn<Request, Output> = dyn Fn(Request) -> BoxFuture<'static, Output> + Send + Sync;

/// A method of the client `C` with up to eight parameters, such as `GreeterClient::say_hello`. Programs need not
/// name or implement this trait.
pub trait ClientMethod<'a, C: 'a, Parameters> {
    /// `()` without a parameter, the argument itself with one, and otherwise a tuple.
    type Request;
    /// The result of the method.
    type Output;

    /// Calls the method with the arguments in `request`.
    fn invoke(&self, client: &'a C, request: Self::Request) -> BoxFuture<'a, Self::Output>;
}

macro_rules! client_method {
    ($request:ty, $pattern:pat $(, $argument:ident: $parameter:ident)*) => {
        impl<'a, C: 'a, M, R, $($parameter),*> ClientMethod<'a, C, ($($parameter,)*)> for M
        where
            M: Fn(&'a C, $($parameter),*) -> R,
            R: Future + Send + 'a,
        {
            type Request = $request;
            type Output = R::Output;

            fn invoke(&self, client: &'a C, $pattern: $request) -> BoxFuture<'a, R::Output> {
                Box::pin(self(client, $($argument),*))
            }
        }
    };
}

macro_rules! client_method_with_tuple {
    ($($argument:ident: $parameter:ident),*) => {
        client_method!(($($parameter,)*), ($($argument,)*) $(, $argument: $parameter)*);
    };
}

client_method_with_tuple!();
client_method!(P1, p1, p1: P1);
client_method_with_tuple!(p1: P1, p2: P2);
client_method_with_tuple!(p1: P1, p2: P2, p3: P3);
client_method_with_tuple!(p1: P1, p2: P2, p3: P3, p4: P4);
client_method_with_tuple!(p1: P1, p2: P2, p3: P3, p4: P4, p5: P5);
client_method_with_tuple!(p1: P1, p2: P2, p3: P3, p4: P4, p5: P5, p6: P6);
client_method_with_tuple!(p1: P1, p2: P2, p3: P3, p4: P4, p5: P5, p6: P6, p7: P7);
client_method_with_tuple!(p1: P1, p2: P2, p3: P3, p4: P4, p5: P5, p6: P6, p7: P7, p8: P8);

impl NamedCall {
    /// A call of the method with this Java name, without arguments.
    pub fn new(method: &str) -> NamedCall {
        NamedCall {
            method: method.to_owned(),
            types: Vec::new(),
            arguments: Vec::new(),
        }
    }

    /// Appends an argument. `java_type` is the type of the parameter: `java.lang.String`, `int`, `long[]`.
    #[must_use]
    pub fn argument(mut self, java_type: &str, value: impl Into<Value>) -> NamedCall {
        self.types.push(java_type.to_owned());
        self.arguments.push(value.into());
        self
    }

    /// The name of the method.
    pub fn method(&self) -> &str {
        &self.method
    }

    /// The arguments, in their order.
    pub fn arguments(&self) -> &[Value] {
        &self.arguments
    }
}

impl Service<NamedCall> for Reference {
    type Response = Value;
    type Error = Error;
    type Future = BoxFuture<'static, Result<Value>>;

    fn poll_ready(&mut self, _: &mut Context<'_>) -> Poll<Result<()>> {
        Poll::Ready(Ok(()))
    }

    fn call(&mut self, call: NamedCall) -> Self::Future {
        let reference = self.clone();
        Box::pin(async move {
            let types: Vec<&str> = call.types.iter().map(String::as_str).collect();
            Reference::call(&reference, &call.method, &types, &call.arguments).await
        })
    }
}

impl<Request: Send + 'static, Response, E> MethodService<Request, Response, E> {
    pub(crate) fn new<C, M, Parameters>(client: C, method: M) -> MethodService<Request, Response, E>
    where
        C: Send + Sync + 'static,
        M: for<'a> ClientMethod<'a, C, Parameters, Request = Request, Output = Result<Response, E>>,
        M: Send + Sync + 'static,
    {
        let shared = Arc::new((client, method));
        MethodService(Arc::new(move |request| {
            let shared = Arc::clone(&shared);
            Box::pin(async move {
                let (client, method) = &*shared;
                method.invoke(client, request).await
            })
        }))
    }
}

impl<Request, Response, E> Service<Request> for MethodService<Request, Response, E> {
    type Response = Response;
    type Error = E;
    type Future = BoxFuture<'static, Result<Response, E>>;

    fn poll_ready(&mut self, _: &mut Context<'_>) -> Poll<Result<(), E>> {
        Poll::Ready(Ok(()))
    }

    fn call(&mut self, request: Request) -> Self::Future {
        (self.0)(request)
    }
}

impl<Request, Response, E> Clone for MethodService<Request, Response, E> {
    fn clone(&self) -> MethodService<Request, Response, E> {
        MethodService(Arc::clone(&self.0))
    }
}

impl<Request, Response, E> fmt::Debug for MethodService<Request, Response, E> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("MethodService").finish_non_exhaustive()
    }
}
