//! The last [`Invoker`] of the chain in the provider: calls the implementation of the service.

use std::sync::Arc;

use orana_core::{BoxFuture, Invocation, Invoker, RpcError, RpcErrorCode, RpcReply, ServiceUrl};

use crate::arguments::ArgumentError;
use crate::overload::{self, OverloadMatch};
use crate::service::{MethodDefinition, Service};

/// Invokes a service of this program (`org.apache.dubbo.rpc.proxy.AbstractProxyInvoker`).
pub struct LocalInvoker {
    url: ServiceUrl,
    service: Arc<dyn Service>,
}

impl LocalInvoker {
    /// Creates an invoker for `service`, exported with `url`.
    pub fn new(url: ServiceUrl, service: Arc<dyn Service>) -> LocalInvoker {
        LocalInvoker { url, service }
    }

    /// The service.
    pub fn service(&self) -> &Arc<dyn Service> {
        &self.service
    }
}

impl Invoker for LocalInvoker {
    fn url(&self) -> &ServiceUrl {
        &self.url
    }

    fn invoke<'a>(&'a self, invocation: &'a Invocation) -> BoxFuture<'a, Result<RpcReply, RpcError>> {
        let (method, count) = (invocation.method(), invocation.arguments().count());
        let definition = self.service.definition();
        match overload::by_descriptor(definition, &method.name, Some(&method.descriptor), count) {
            OverloadMatch::One(number) => Box::pin(async move {
                let called = definition.methods.get(number);
                let needs_triple = called.is_some_and(MethodDefinition::needs_triple);
                if called.is_some_and(|called| called.encoding != invocation.arguments().encoding()) {
                    let message = "the method has protobuf messages; call it over tri:// with protobuf";
                    return Err(RpcError::new(RpcErrorCode::Validation, message).with_invocation(invocation));
                }
                let result = self.service.call(number, invocation.arguments()).await;
                result.map_err(|error| match needs_triple {
                    true => error.with_invocation(invocation),
                    false => to_java_exception(error).with_invocation(invocation),
                })
            }),
            OverloadMatch::Several | OverloadMatch::None => Box::pin(async move {
                let message = format!("no such method with parameters `{}`", method.descriptor);
                Err(RpcError::new(RpcErrorCode::MethodNotFound, message).with_invocation(invocation))
            }),
        }
    }
}

/// Converts an error of the service into an exception for the caller. Errors in the arguments stay unchanged,
/// because the method was not called.
fn to_java_exception(error: RpcError) -> RpcError {
    let unread = std::error::Error::source(&error).is_some_and(|source| source.is::<ArgumentError>());
    if unread || error.exception().is_some() {
        return error;
    }
    crate::exception::from_rpc_error(&error)
}
