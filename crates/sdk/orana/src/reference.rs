//! An untyped reference to a remote service. Methods are called by index or by name.

use std::fmt;
use std::sync::Arc;
use std::time::{Duration, Instant};

use orana_core::{
    Attachments, CallOptions, EncodedArguments, Invocation, Invoker, RpcError, RpcErrorCode, RpcReply, ServiceKey,
    ServiceMethod, ServiceUrl,
};
use orana_routing::Endpoint;
use orana_rpc::{Context, MethodDefinition, ServiceDefinition, decode_reply, encode_values, generic_invocation};
use orana_wire::dubbo::ParameterDescriptor;
use orana_wire::hessian::Value;

use crate::Result;
use crate::config::Settings;
use crate::context_propagation::{ForwardedAttachments, check_deadline, propagate_context};
use crate::exception::unwrap_generic;
use crate::java_rejection::explain_undecoded;
use crate::registry_invoker::RegistryInvoker;
use crate::registry_mode::RegistryMode;
use crate::response_context;
use crate::typed_settings::TAG;

/// A reference to a remote service. Cheap to clone. When the last clone is dropped, its connections
/// close and the consumer is unregistered.
///
/// Calls made while the task serves another call inherit its context. They end at the deadline of the
/// served call if its caller sent one (`enable-timeout-countdown`, or a
/// [deadline](Reference::deadline)), and they forward its attachments. To change this, set the parameter
/// `enable-timeout-countdown=false`, also for single methods, or use [`Reference::forward`]. A spawned
/// task inherits nothing unless it runs in the [scope](Context::scope) of the served call.
#[derive(Clone)]
pub struct Reference {
    pub(crate) state: Arc<ReferenceState>,
    options: CallOptions,
    attachments: Attachments,
    forward: ForwardedAttachments,
}

/// The state that all clones share.
pub(crate) struct ReferenceState {
    pub(crate) service: Arc<ServiceKey>,
    pub(crate) methods: Vec<Arc<ServiceMethod>>,
    /// Has the methods in the same order.
    pub(crate) definition: ServiceDefinition,
    /// Filters and mocks around the cluster invokers.
    pub(crate) invoker: Arc<dyn Invoker>,
    /// One invoker per registry. They also hold the subscriptions and the registration of the consumer.
    pub(crate) registry_invokers: Vec<RegistryInvoker>,
    /// How calls use several registries.
    pub(crate) registry_mode: RegistryMode,
    /// The consumer's settings with their origins, for explanations.
    pub(crate) settings: Settings,
    /// Whether connections are opened. `false` for references that only explain.
    pub(crate) connects: bool,
}

impl Reference {
    /// Creates a reference for the application with this name.
    pub(crate) fn new(state: ReferenceState, application: &str) -> Reference {
        Reference {
            forward: ForwardedAttachments::from_url(state.invoker.url()),
            state: Arc::new(state),
            options: CallOptions::default(),
            attachments: Attachments::from_iter([("remote.application", application)]),
        }
    }

    /// The requested service.
    pub fn service(&self) -> &ServiceKey {
        &self.state.service
    }

    /// The consumer's URL.
    pub fn url(&self) -> &ServiceUrl {
        self.state.invoker.url()
    }

    /// Whether a provider is available.
    pub fn is_available(&self) -> bool {
        self.state.invoker.is_available()
    }

    /// The addresses of the available providers, `host:port`.
    pub fn addresses(&self) -> Vec<String> {
        self.endpoints(|endpoint| endpoint.address().to_string())
    }

    /// The URLs of the available providers, merged with this consumer's parameters and the overrides in
    /// force.
    pub fn providers(&self) -> Vec<ServiceUrl> {
        self.endpoints(|endpoint| endpoint.url().clone())
    }

    /// Maps the available endpoints of all registries.
    fn endpoints<T>(&self, of: impl Fn(&Endpoint) -> T) -> Vec<T> {
        let lists = self
            .state
            .registry_invokers
            .iter()
            .filter_map(|registry_invoker| registry_invoker.directory().list().ok());
        lists
            .flat_map(|list| list.endpoints().iter().map(|endpoint| of(endpoint)).collect::<Vec<_>>())
            .collect()
    }

    /// Sets the timeout for each attempt of a call.
    #[must_use]
    pub fn timeout(mut self, timeout: Duration) -> Reference {
        self.options.timeout = Some(timeout);
        self
    }

    /// Sets the deadline of the whole call, all attempts included. The provider receives the remaining
    /// time (`_TO`) and applies it to the calls that it makes meanwhile. A call that starts after the
    /// deadline fails with [`TimeoutTerminate`](RpcErrorCode::TimeoutTerminate).
    #[must_use]
    pub fn deadline(mut self, deadline: Instant) -> Reference {
        self.options.deadline = Some(deadline);
        self
    }

    /// Sets which attachments of a served call are forwarded with the calls that it makes. The default
    /// is the consumer's parameter `forward-attachments`, and otherwise all.
    #[must_use]
    pub fn forward(mut self, forward: ForwardedAttachments) -> Reference {
        self.forward = forward;
        self
    }

    /// Prefers the providers with this tag. The provider passes the tag on to the calls that it makes meanwhile.
    #[must_use]
    pub fn tag(self, tag: &str) -> Reference {
        self.attachment(TAG, tag)
    }

    /// Sends calls only to the provider at `address` (`host:port`).
    #[must_use]
    pub fn target(mut self, address: &str) -> Reference {
        self.options.target = Some(address.into());
        self
    }

    /// Adds an attachment to each call.
    #[must_use]
    pub fn attachment(mut self, name: &str, text: &str) -> Reference {
        self.attachments.set(name, text);
        self
    }

    /// Makes calls one-way: they do not wait for a response and return null.
    #[must_use]
    pub fn one_way(mut self) -> Reference {
        self.options.one_way = true;
        self
    }

    /// Calls a method by its index in the definition. Used by the code that `#[service]` generates.
    #[doc(hidden)]
    pub async fn call_method<T>(
        &self,
        method: usize,
        arguments: EncodedArguments,
        decode: fn(&RpcReply) -> Result<T>,
    ) -> Result<T> {
        let state = &self.state;
        let Some((known, defined)) = state.methods.get(method).zip(state.definition.methods.get(method)) else {
            return Err(crate::macros::no_such_method(method).with_subject(&state.service));
        };
        let reply = self.invoke(Arc::clone(known), arguments, Some(defined)).await;
        let reply = reply.map_err(|error| explain_undecoded(error, &defined.name, &defined.parameters))?;
        decode(&reply).map_err(|error| error.with_subject(known))
    }

    /// Calls a method by name. `types` are the Java names of the parameter types (`java.lang.String`,
    /// `int`, `long[]`).
    pub async fn call(&self, method: &str, types: &[&str], arguments: &[Value]) -> Result<Value> {
        if types.len() != arguments.len() {
            let message = format!("{} parameter types for {} arguments", types.len(), arguments.len());
            return Err(
                RpcError::new(RpcErrorCode::Validation, message).with_subject(format!("{}.{method}", self.service()))
            );
        }
        let descriptor = ParameterDescriptor::from_java_names(types);
        let method = Arc::new(ServiceMethod::new(
            Arc::clone(&self.state.service),
            method,
            descriptor.as_str(),
        ));
        let encoded = encode_values(arguments)?;
        let reply = self.invoke(Arc::clone(&method), encoded, None).await;
        let reply = reply.map_err(|error| explain_undecoded(error, &method.name, types))?;
        decode_reply(&reply).map_err(|error| error.with_subject(method))
    }

    /// Calls a method through `$invoke`, so that the provider resolves the classes. Objects are maps
    /// with a key `class`. Without `types`, the method must not be overloaded. An exception only has its
    /// class and message.
    ///
    /// Every provider has the method `$echo`, which returns its only argument.
    pub async fn call_generic(&self, method: &str, types: Option<&[&str]>, arguments: &[Value]) -> Result<Value> {
        // A Java provider looks for the target of `$invoke` only among the methods of the interface.
        if method == orana_rpc::ECHO && arguments.len() == 1 {
            return self.call(method, &["java.lang.Object"], arguments).await;
        }
        let call = generic_invocation(Arc::clone(&self.state.service), method, types, arguments)?;
        let generic = self.clone().attachment("generic", "true");
        let reply = generic
            .invoke(Arc::clone(call.method()), call.arguments().clone(), None)
            .await;
        let named = format!("{}.{method}", self.service());
        let reply = reply.map_err(|error| unwrap_generic(error).replace_subject(&named))?;
        decode_reply(&reply).map_err(|error| error.replace_subject(named))
    }

    async fn invoke(
        &self,
        method: Arc<ServiceMethod>,
        arguments: EncodedArguments,
        defined: Option<&MethodDefinition>,
    ) -> Result<RpcReply> {
        // Without a provider or a connection, a call ends without waiting. A loop of such calls would keep
        // its thread, and the tasks that reconnect would never run.
        tokio::task::consume_budget().await;
        let invocation = self.invocation(method, arguments, defined);
        if invocation.options.deadline.is_some()
            && let Some(over) = check_deadline(&invocation, Instant::now())
        {
            return Err(over);
        }
        let reply = self.state.invoker.invoke(&invocation).await?;
        response_context::record(&reply);
        Ok(reply)
    }

    /// Creates the invocation, with the context inherited from the served call.
    pub(crate) fn invocation(
        &self,
        method: Arc<ServiceMethod>,
        arguments: EncodedArguments,
        defined: Option<&MethodDefinition>,
    ) -> Invocation {
        let mut invocation = Invocation::new(method, arguments);
        invocation.attachments = self.attachments.clone();
        invocation.options = self.options.clone();
        invocation.options.one_way |= defined.is_some_and(|method| method.one_way);
        invocation.options.once |= defined.is_some_and(|method| method.once);
        if let Some(served) = Context::current() {
            propagate_context(&mut invocation, &served, self.url(), &self.forward);
        }
        invocation
    }
}

impl fmt::Debug for Reference {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Reference")
            .field("service", &self.state.service.to_string())
            .field("addresses", &self.addresses())
            .field("options", &self.options)
            .field("attachments", &self.attachments)
            .field("forward", &self.forward)
            .finish()
    }
}
