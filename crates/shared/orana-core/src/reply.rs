//! The result of a successful call. Failures, including exceptions of the service, are an
//! [`RpcError`](crate::RpcError).
//!
//! The value stays encoded until code that knows its type decodes it.

use std::fmt;
use std::sync::Arc;

use bytes::Bytes;

use crate::attachments::Attachments;
use crate::message_stream::{MessageStream, ResponseMessages, StreamAttachments, ValueEncoding};

/// The result of a successful call, still encoded. A filter reads its value with `decode_reply`, and makes a result
/// of its own with `encode_reply`.
#[derive(Clone)]
pub struct RpcReply {
    shape: ReplyLayout,
    bytes: Bytes,
    encoding: ValueEncoding,
    /// The response messages of a method with a stream.
    messages: Option<ResponseMessages>,
    /// Attachments that are not in `bytes`.
    separate_attachments: Attachments,
    /// Attachments that arrive while the messages are read.
    stream_attachments: Option<StreamAttachments>,
    provider: Option<Arc<str>>,
    /// Decodes the attachments in `bytes`.
    read_attachments: fn(&RpcReply) -> Attachments,
}

/// The content of the bytes of an [`RpcReply`]. Value and attachments are one stream, because attachments may
/// contain references to the value.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ReplyLayout {
    /// Null or `void`, without bytes.
    Null,
    /// Null with attachments. The bytes are one map.
    NullWithAttachments,
    /// The bytes are one value.
    Value,
    /// The bytes are a value followed by a map of attachments.
    ValueWithAttachments,
}

impl RpcReply {
    /// The answer of that shape in `bytes`.
    #[doc(hidden)]
    pub fn new(shape: ReplyLayout, bytes: Bytes) -> RpcReply {
        RpcReply {
            shape,
            bytes,
            ..RpcReply::null()
        }
    }

    /// The result of a method with protobuf messages.
    pub fn protobuf(message: Bytes) -> RpcReply {
        RpcReply {
            encoding: ValueEncoding::Protobuf,
            ..RpcReply::new(ReplyLayout::Value, message)
        }
    }

    /// A stream of messages in place of a value.
    pub fn stream(encoding: ValueEncoding, messages: MessageStream) -> RpcReply {
        RpcReply {
            encoding,
            messages: Some(ResponseMessages::new(messages)),
            ..RpcReply::null()
        }
    }

    /// Null or `void`.
    pub const fn null() -> RpcReply {
        RpcReply {
            shape: ReplyLayout::Null,
            bytes: Bytes::new(),
            encoding: ValueEncoding::Hessian,
            messages: None,
            separate_attachments: Attachments::new(),
            stream_attachments: None,
            provider: None,
            read_attachments: |_| Attachments::new(),
        }
    }

    /// Says how what is attached is found: `read_attachments` understands the bytes.
    #[doc(hidden)]
    pub fn with_attachment_reader(mut self, attached: fn(&RpcReply) -> Attachments) -> RpcReply {
        self.read_attachments = attached;
        self
    }

    /// Sets attachments that are not in the bytes. They take the place of earlier ones.
    pub fn with_attachments(mut self, attachments: Attachments) -> RpcReply {
        self.separate_attachments = attachments;
        self
    }

    /// Adds the attachments that the reader of the stream collects.
    #[doc(hidden)]
    pub fn with_stream_attachments(mut self, attachments: StreamAttachments) -> RpcReply {
        self.stream_attachments = Some(attachments);
        self
    }

    /// The attachments that are not in the bytes.
    #[doc(hidden)]
    pub fn separate_attachments(&self) -> &Attachments {
        &self.separate_attachments
    }

    /// The encoding of the value, or of the messages of the stream.
    pub fn encoding(&self) -> ValueEncoding {
        self.encoding
    }

    /// Whether there is a stream of messages in place of a value.
    pub fn is_stream(&self) -> bool {
        self.messages.is_some()
    }

    /// Removes and returns the stream of messages. A filter that wants to see the messages takes them and
    /// returns another [`RpcReply::stream`].
    pub fn take_messages(&self) -> Option<MessageStream> {
        self.messages.as_ref().and_then(ResponseMessages::take)
    }

    /// The attachments of the response, including those of the protocol.
    pub fn attachments(&self) -> Attachments {
        if let Some(collected) = &self.stream_attachments {
            return collected.added_to(self.separate_attachments.clone());
        }
        match self.shape {
            _ if !self.separate_attachments.is_empty() => self.separate_attachments.clone(),
            ReplyLayout::Null | ReplyLayout::Value => Attachments::new(),
            ReplyLayout::NullWithAttachments | ReplyLayout::ValueWithAttachments => (self.read_attachments)(self),
        }
    }

    /// Sets the address of the provider, `host:port`, unless it is set.
    pub fn with_provider(mut self, provider: &Arc<str>) -> RpcReply {
        self.provider.get_or_insert_with(|| Arc::clone(provider));
        self
    }

    /// The address of the provider, `host:port`, if known.
    pub fn provider(&self) -> Option<&Arc<str>> {
        self.provider.as_ref()
    }

    /// Whether the value is null. There can still be attachments.
    pub fn is_null(&self) -> bool {
        matches!(self.shape, ReplyLayout::Null | ReplyLayout::NullWithAttachments)
    }

    /// The content of the bytes.
    #[doc(hidden)]
    pub fn layout(&self) -> ReplyLayout {
        self.shape
    }

    /// The encoded value. Over `dubbo://`, the encoded attachments may follow it.
    pub fn bytes(&self) -> &Bytes {
        &self.bytes
    }
}

impl fmt::Debug for RpcReply {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self.is_stream() {
            true => f.write_str("a stream of messages"),
            false => write!(f, "{:?} in {} bytes", self.shape, self.bytes.len()),
        }
    }
}
