//! A call: method, arguments, attachments and options.
//!
//! Arguments are encoded once, before routing, retries and filters, which pass the bytes on unchanged. This
//! crate does not know the serialization.

use std::borrow::Cow;
use std::fmt;
use std::sync::Arc;
use std::time::{Duration, Instant};

use bytes::Bytes;

use crate::attachments::Attachments;
use crate::callback::CallbackArgument;
use crate::error::RpcError;
use crate::key::ServiceKey;
use crate::message_stream::{MessageStream, RequestMessages, ValueEncoding};

/// A method of a service. It prints as `group/interface:version.name`.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct ServiceMethod {
    /// The service. In a consumer, group and version can be patterns (`*`, `a,b`).
    pub service: Arc<ServiceKey>,
    /// The Java name.
    pub name: Box<str>,
    /// The concatenated JVM descriptors of the parameter types, for example `Ljava/lang/String;I`.
    pub descriptor: Box<str>,
    /// Which sides send a stream of messages.
    pub kind: MethodKind,
}

/// Which sides of a call send a stream of messages in place of a single value.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash)]
pub enum MethodKind {
    /// Neither.
    #[default]
    Unary,
    /// The caller.
    ClientStream,
    /// The service.
    ServerStream,
    /// Both.
    BidirectionalStream,
}

/// The arguments of a call. They are encoded once, before filters and retries. [`text`](Self::text) reads one.
#[derive(Clone)]
pub struct EncodedArguments {
    bytes: Bytes,
    count: usize,
    encoding: ValueEncoding,
    messages: Option<RequestMessages>,
    text: fn(&[u8], usize) -> Option<Cow<'_, str>>,
    list_items: fn(&[u8], usize) -> Option<ArgumentTexts<'_>>,
}

/// The texts of several values. `None` stands for a value whose text is too long.
pub type ArgumentTexts<'a> = Vec<Option<Cow<'a, str>>>;

/// One call: its method, arguments, attachments and options.
///
/// An invocation does not change during the call. A filter that adds an attachment modifies a clone, which
/// shares method and arguments with the original.
#[derive(Clone, Debug)]
pub struct Invocation {
    method: Arc<ServiceMethod>,
    arguments: EncodedArguments,
    /// Texts that are sent with the arguments.
    pub attachments: Attachments,
    /// The callback arguments. Each is encoded as null in `arguments`.
    #[doc(hidden)]
    pub callbacks: Vec<CallbackArgument>,
    /// Options of this call.
    pub options: CallOptions,
}

/// Options of a single call. The configuration supplies the options that are not set.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct CallOptions {
    /// Timeout of one attempt.
    pub timeout: Option<Duration>,
    /// Deadline for all attempts together. It is sent to the provider.
    pub deadline: Option<Instant>,
    /// The address of the only provider to call, `host:port`.
    pub target: Option<Arc<str>>,
    /// Whether the call does not wait for a response.
    pub one_way: bool,
    /// Whether the call must not be sent twice.
    pub once: bool,
}

impl ServiceMethod {
    /// Creates a method. `descriptor` has the parameter types, see [`ServiceMethod::descriptor`].
    pub fn new(service: impl Into<Arc<ServiceKey>>, name: &str, descriptor: &str) -> ServiceMethod {
        ServiceMethod {
            service: service.into(),
            name: name.into(),
            descriptor: descriptor.into(),
            kind: MethodKind::Unary,
        }
    }

    /// Sets the kind of the method.
    #[must_use]
    pub fn with_kind(self, kind: MethodKind) -> ServiceMethod {
        ServiceMethod { kind, ..self }
    }
}

impl MethodKind {
    /// Whether the caller sends a stream.
    pub fn has_request_stream(self) -> bool {
        matches!(self, MethodKind::ClientStream | MethodKind::BidirectionalStream)
    }

    /// Whether the service sends a stream.
    pub fn has_response_stream(self) -> bool {
        matches!(self, MethodKind::ServerStream | MethodKind::BidirectionalStream)
    }
}

/// `group/interface:version.name`
impl fmt::Display for ServiceMethod {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}.{}", self.service, self.name)
    }
}

impl EncodedArguments {
    /// Creates arguments from `count` values in `bytes`.
    ///
    /// `text` returns the value at an index as Java's `String.valueOf` would print it. Routing rules and
    /// consistent hashing use it. It returns `None` if the value does not exist or its text is too long.
    pub fn new(bytes: Bytes, count: usize, text: fn(&[u8], usize) -> Option<Cow<'_, str>>) -> EncodedArguments {
        EncodedArguments {
            bytes,
            count,
            encoding: ValueEncoding::Hessian,
            messages: None,
            text,
            list_items: |_, _| None,
        }
    }

    /// The only argument of a method with protobuf messages. Rules cannot refer to its parts.
    pub fn protobuf(message: Bytes) -> EncodedArguments {
        EncodedArguments {
            bytes: message,
            count: 1,
            encoding: ValueEncoding::Protobuf,
            ..EncodedArguments::empty()
        }
    }

    /// A stream of messages in place of arguments.
    pub fn stream(encoding: ValueEncoding, messages: MessageStream) -> EncodedArguments {
        EncodedArguments {
            encoding,
            messages: Some(RequestMessages::new(messages)),
            ..EncodedArguments::empty()
        }
    }

    /// Sets the function that returns the texts of the items of the list at an index, or `None` if there is
    /// no list.
    #[must_use]
    #[doc(hidden)]
    pub fn with_list_items(self, items: fn(&[u8], usize) -> Option<ArgumentTexts<'_>>) -> EncodedArguments {
        EncodedArguments {
            list_items: items,
            ..self
        }
    }

    /// No values.
    pub const fn empty() -> EncodedArguments {
        EncodedArguments {
            bytes: Bytes::new(),
            count: 0,
            encoding: ValueEncoding::Hessian,
            messages: None,
            text: |_, _| None,
            list_items: |_, _| None,
        }
    }

    /// The encoding of the values, or of the messages of the stream.
    pub fn encoding(&self) -> ValueEncoding {
        self.encoding
    }

    /// Opens the stream of messages for one attempt. `None` if there are plain arguments.
    ///
    /// # Errors
    /// An earlier attempt has read messages already.
    pub fn messages(&self) -> Option<Result<MessageStream, RpcError>> {
        self.messages.as_ref().map(RequestMessages::open)
    }

    /// Whether the arguments can be sent again. `false` after the first message of a stream was read.
    pub fn is_repeatable(&self) -> bool {
        self.messages.as_ref().is_none_or(|messages| !messages.is_started())
    }

    /// The concatenated values.
    pub fn bytes(&self) -> &Bytes {
        &self.bytes
    }

    /// The number of values.
    pub fn count(&self) -> usize {
        self.count
    }

    /// The text of the value at `index`.
    pub fn text(&self, index: usize) -> Option<Cow<'_, str>> {
        (self.text)(&self.bytes, index)
    }
}

impl fmt::Debug for EncodedArguments {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match &self.messages {
            Some(_) => f.write_str("a stream of messages"),
            None => write!(f, "{} values in {} bytes", self.count, self.bytes.len()),
        }
    }
}

impl Invocation {
    /// Creates a call with default options.
    pub fn new(method: Arc<ServiceMethod>, arguments: EncodedArguments) -> Invocation {
        Invocation {
            method,
            arguments,
            attachments: Attachments::new(),
            callbacks: Vec::new(),
            options: CallOptions::default(),
        }
    }

    /// The method and its service.
    pub fn method(&self) -> &Arc<ServiceMethod> {
        &self.method
    }

    /// The name of the method.
    pub fn method_name(&self) -> &str {
        &self.method.name
    }

    /// The name of the target method, which selects the settings. A generic call has it in its first argument
    /// (`RpcUtils.getMethodName`).
    pub fn effective_method_name(&self) -> Cow<'_, str> {
        match self.is_generic() {
            true => self.argument_text(0).unwrap_or(Cow::Borrowed(self.method_name())),
            false => Cow::Borrowed(self.method_name()),
        }
    }

    /// Whether this is a generic call: `$invoke` or `$invokeAsync`, with the target method in the arguments.
    pub fn is_generic(&self) -> bool {
        matches!(self.method_name(), "$invoke" | "$invokeAsync")
    }

    /// The service.
    pub fn service(&self) -> &ServiceKey {
        &self.method.service
    }

    /// The arguments.
    pub fn arguments(&self) -> &EncodedArguments {
        &self.arguments
    }

    /// For a generic call, the texts of the arguments of the target method (`RpcUtils.getArguments`).
    /// Otherwise `None`.
    #[doc(hidden)]
    pub fn effective_argument_texts(&self) -> Option<ArgumentTexts<'_>> {
        self.is_generic()
            .then(|| (self.arguments.list_items)(&self.arguments.bytes, 2))?
    }

    /// The text of one argument, see [`EncodedArguments::text`].
    pub fn argument_text(&self, index: usize) -> Option<Cow<'_, str>> {
        self.arguments.text(index)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn named(name: &str, first: &'static str) -> Invocation {
        let text: fn(&[u8], usize) -> Option<Cow<'_, str>> = |bytes, index| {
            let text = std::str::from_utf8(bytes).ok()?;
            (index == 0).then_some(Cow::Borrowed(text))
        };
        let method = ServiceMethod::new(ServiceKey::new("i", None, None), name, "");
        Invocation::new(Arc::new(method), EncodedArguments::new(first.into(), 1, text))
    }

    #[test]
    fn the_first_argument_of_a_generic_call_is_the_method_name() {
        assert_eq!(named("say", "bob").effective_method_name(), "say");
        assert_eq!(named("$invoke", "say").effective_method_name(), "say");
        assert_eq!(named("$invokeAsync", "say").effective_method_name(), "say");
        let method = ServiceMethod::new(ServiceKey::new("i", None, None), "$invoke", "");
        let empty = Invocation::new(Arc::new(method), EncodedArguments::empty());
        assert_eq!(empty.effective_method_name(), "$invoke");
    }
}
