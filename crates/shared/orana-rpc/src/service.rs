//! The interface between a service implementation and the server: methods are called by index.
//!
//! The attribute `#[orana::service]` implements [`Service`] for typed traits. Services with dynamic arguments
//! can implement it directly.

use std::borrow::Cow;
use std::sync::Arc;

use orana_core::{
    BoxFuture, EncodedArguments, MethodKind, RpcError, RpcReply, ServiceKey, ServiceMethod, ValueEncoding,
};
use orana_wire::dubbo::ParameterDescriptor;

/// A service implementation.
pub trait Service: Send + Sync + 'static {
    /// The name and the methods of the service. Must always return the same value.
    fn definition(&self) -> &ServiceDefinition;

    /// Calls the method with this index in [`ServiceDefinition::methods`].
    ///
    /// The caller receives an error as a Java exception: [`RpcError::java_exception`] with the given class,
    /// the code `Business` as `java.lang.RuntimeException`, and all other codes as
    /// `org.apache.dubbo.rpc.RpcException`. Return errors of [`decode_arguments`](crate::decode_arguments)
    /// unchanged; the caller then knows that the method was not called.
    ///
    /// A method with protobuf messages or streams ([`MethodDefinition::protobuf`],
    /// [`MethodDefinition::kind`]) returns errors with a gRPC status ([`RpcError::from_status`]); any other
    /// error becomes the status that belongs to its code. Functions for such messages are in
    /// [`messages`](crate::messages).
    fn call<'a>(&'a self, method: usize, arguments: &'a EncodedArguments) -> BoxFuture<'a, Result<RpcReply, RpcError>>;
}

/// The definition of an interface.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ServiceDefinition {
    /// The Java interface, for example `org.example.Greeter`.
    pub interface: Cow<'static, str>,
    /// The group, unless the exported URL sets another one.
    pub group: Option<Cow<'static, str>>,
    /// The version, unless the exported URL sets another one.
    pub version: Option<Cow<'static, str>>,
    /// The methods by index. Overloads have the same name and different parameters.
    pub methods: Vec<MethodDefinition>,
    /// The compiled `.proto` files, an encoded `google.protobuf.FileDescriptorSet`, for gRPC reflection.
    /// Empty if there are none.
    pub file_descriptors: Cow<'static, [u8]>,
}

/// Where a provider starts a call. After its first pending `await`, each call is a task of its own.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum CallPlacement {
    /// On a task of its own, so that the calls of one connection use all threads of the runtime.
    #[default]
    OwnTask,
    /// On the blocking thread pool. For a method that computes for a long time, or that waits without yielding:
    /// for a file, a lock or a synchronous driver.
    BlockingPool,
    /// On the task of its `dubbo://` connection, in the order of the requests. This saves a task, but the
    /// connection reads and writes nothing in the meantime. Triple calls always have a task of their own.
    ConnectionTask,
}

/// The Java declaration of a method.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct MethodDefinition {
    /// The Java name.
    pub name: Cow<'static, str>,
    /// The concatenated JVM descriptors of the parameter types, for example `Ljava/lang/String;I`.
    pub descriptor: Box<str>,
    /// The Java names of the parameter types: `java.lang.String`, `int`, `long[]`.
    pub parameters: Vec<Cow<'static, str>>,
    /// The names of the parameters, for calls with JSON. Empty if they are unknown.
    pub parameter_names: &'static [&'static str],
    /// The Java name of the result type, or `void`.
    pub returns: Cow<'static, str>,
    /// Whether callers do not wait for a response.
    pub one_way: bool,
    /// Whether a call is never sent twice.
    pub once: bool,
    /// Where a provider starts the calls of the method.
    #[doc(hidden)]
    pub placement: CallPlacement,
    /// Which sides send a stream of messages.
    pub kind: MethodKind,
    /// The encoding of arguments, results and messages.
    pub encoding: ValueEncoding,
}

impl ServiceDefinition {
    /// Creates a definition without group and version.
    pub fn new(interface: impl Into<Cow<'static, str>>, methods: Vec<MethodDefinition>) -> ServiceDefinition {
        ServiceDefinition {
            interface: interface.into(),
            group: None,
            version: None,
            methods,
            file_descriptors: Cow::Borrowed(&[]),
        }
    }

    /// Sets the compiled `.proto` files, see [`ServiceDefinition::file_descriptors`].
    #[must_use]
    pub fn with_file_descriptors(mut self, descriptors: impl Into<Cow<'static, [u8]>>) -> ServiceDefinition {
        self.file_descriptors = descriptors.into();
        self
    }

    /// Sets the group.
    #[must_use]
    pub fn with_group(mut self, group: impl Into<Cow<'static, str>>) -> ServiceDefinition {
        self.group = Some(group.into());
        self
    }

    /// Sets the version.
    #[must_use]
    pub fn with_version(mut self, version: impl Into<Cow<'static, str>>) -> ServiceDefinition {
        self.version = Some(version.into());
        self
    }

    /// The methods of `service`, which has this interface, in their order.
    #[doc(hidden)]
    pub fn service_methods(&self, service: &Arc<ServiceKey>) -> impl Iterator<Item = Arc<ServiceMethod>> {
        let method = |method: &MethodDefinition| {
            let kind = method.kind;
            let method = ServiceMethod::new(Arc::clone(service), &method.name, &method.descriptor);
            Arc::new(method.with_kind(kind))
        };
        self.methods.iter().map(method)
    }
}

impl MethodDefinition {
    /// Creates a method with a response. Types are Java names.
    pub fn new<P: Into<Cow<'static, str>>>(
        name: impl Into<Cow<'static, str>>,
        parameters: impl IntoIterator<Item = P>,
        returns: impl Into<Cow<'static, str>>,
    ) -> MethodDefinition {
        let parameters: Vec<Cow<'static, str>> = parameters.into_iter().map(Into::into).collect();
        MethodDefinition {
            name: name.into(),
            descriptor: ParameterDescriptor::from_java_names(&parameters).as_str().into(),
            parameters,
            parameter_names: &[],
            returns: returns.into(),
            one_way: false,
            once: false,
            placement: CallPlacement::default(),
            kind: MethodKind::Unary,
            encoding: ValueEncoding::Hessian,
        }
    }

    /// Creates a method of a protobuf service, which only `tri://` and gRPC can call. `name` is the name in
    /// the `.proto` file; `request` and `response` are the full names of the messages.
    pub fn protobuf(
        name: impl Into<Cow<'static, str>>,
        request: impl Into<Cow<'static, str>>,
        response: impl Into<Cow<'static, str>>,
    ) -> MethodDefinition {
        MethodDefinition {
            encoding: ValueEncoding::Protobuf,
            ..MethodDefinition::new(name, [request], response)
        }
    }

    /// Sets which sides send a stream of messages. The parameter and the result are then the types of the
    /// messages.
    #[must_use]
    pub fn with_kind(self, kind: MethodKind) -> MethodDefinition {
        MethodDefinition { kind, ..self }
    }

    /// Sets the names of the parameters, in Java's spelling.
    #[must_use]
    pub fn with_parameter_names(mut self, names: &'static [&'static str]) -> MethodDefinition {
        self.parameter_names = names;
        self
    }

    /// Whether only Triple can call the method: protobuf messages and streams do not exist in `dubbo://`.
    pub fn needs_triple(&self) -> bool {
        self.encoding == ValueEncoding::Protobuf || self.kind != MethodKind::Unary
    }

    /// Marks the method as one-way: callers do not wait for a response.
    #[must_use]
    pub fn one_way(mut self) -> MethodDefinition {
        self.one_way = true;
        self
    }

    /// Marks the method as not repeatable: a call goes to one provider, once, whatever `retries` and
    /// `cluster` say.
    #[must_use]
    pub fn once(mut self) -> MethodDefinition {
        self.once = true;
        self
    }

    /// Sets where a provider starts the calls of the method.
    #[must_use]
    #[doc(hidden)]
    pub fn with_placement(mut self, placement: CallPlacement) -> MethodDefinition {
        self.placement = placement;
        self
    }
}
