//! A protobuf service with all kinds of methods, and functions for calling it. Some texts are orders:
//! `status:CODE:TEXT`, `throw:TEXT` and `sleep:MILLIS`.

use std::collections::HashMap;
use std::pin::Pin;
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::Duration;

use futures_util::{Stream, StreamExt, stream};
use orana_core::{
    BoxFuture, EncodedArguments, GrpcStatus, Invocation, MethodKind, RpcError, RpcErrorCode, RpcReply, ServiceKey,
    ServiceMethod,
};
use orana_rpc::messages::{
    decode_message, decode_protobuf_stream, encode_message_reply, protobuf_responses, request_stream,
};
use orana_rpc::{Context, MethodDefinition, Service, ServiceDefinition};

pub(crate) const INTERFACE: &str = "org.example.peer.Talk";
const MESSAGE: &str = "org.example.peer.Word";

/// The message of `talk.proto`.
#[derive(Clone, PartialEq, prost::Message)]
pub(crate) struct Word {
    #[prost(string, tag = "1")]
    pub(crate) text: String,
    #[prost(int32, tag = "2")]
    pub(crate) number: i32,
    #[prost(bytes = "vec", tag = "3")]
    pub(crate) data: Vec<u8>,
    #[prost(int64, tag = "4")]
    pub(crate) size: i64,
    #[prost(map = "string, string", tag = "5")]
    pub(crate) heard: HashMap<String, String>,
}

/// The service.
pub(crate) struct Talk {
    definition: ServiceDefinition,
    /// Number of response messages that `Count` has produced.
    pub(crate) produced: Arc<AtomicUsize>,
    /// Number of streams that exist.
    pub(crate) streams: Arc<AtomicUsize>,
}

/// Counts a stream until it is dropped.
struct OpenStream(Arc<AtomicUsize>);

impl Drop for OpenStream {
    fn drop(&mut self) {
        self.0.fetch_sub(1, Ordering::Relaxed);
    }
}

type Words = Pin<Box<dyn Stream<Item = Result<Word, RpcError>> + Send>>;

pub(crate) fn word(text: &str, number: i32) -> Word {
    Word {
        text: text.to_owned(),
        number,
        ..Word::default()
    }
}

/// A method of the service, for a caller.
pub(crate) fn method(name: &str, kind: MethodKind) -> Arc<ServiceMethod> {
    let method = ServiceMethod::new(ServiceKey::parse(INTERFACE), name, "Lorg/example/peer/Word;");
    Arc::new(method.with_kind(kind))
}

pub(crate) fn call(name: &str, kind: MethodKind, arguments: EncodedArguments) -> Invocation {
    Invocation::new(method(name, kind), arguments)
}

impl Talk {
    pub(crate) fn new() -> Talk {
        let method = |name: &'static str, kind| MethodDefinition::protobuf(name, MESSAGE, MESSAGE).with_kind(kind);
        Talk {
            definition: ServiceDefinition::new(
                INTERFACE,
                vec![
                    method("Echo", MethodKind::Unary),
                    method("Count", MethodKind::ServerStream),
                    method("Join", MethodKind::ClientStream),
                    method("Chat", MethodKind::BidirectionalStream),
                ],
            )
            .with_file_descriptors(include_bytes!("talk.binpb").as_slice()),
            produced: Arc::default(),
            streams: Arc::default(),
        }
    }

    fn open_stream(&self) -> OpenStream {
        self.streams.fetch_add(1, Ordering::Relaxed);
        OpenStream(Arc::clone(&self.streams))
    }

    fn count(&self, request: Word) -> Words {
        let (open, produced) = (self.open_stream(), Arc::clone(&self.produced));
        let text = request.text.clone();
        let words = stream::iter(1..=request.number).map(move |number| {
            let _open = &open;
            produced.fetch_add(1, Ordering::Relaxed);
            Ok(Word {
                number,
                ..request.clone()
            })
        });
        let order = stream::once(async move { obey(&text).await });
        Box::pin(words.chain(order.filter_map(async |obeyed| obeyed.err().map(Err))))
    }
}

/// Carries out an order.
async fn obey(text: &str) -> Result<(), RpcError> {
    let mut parts = text.splitn(3, ':');
    match (parts.next(), parts.next(), parts.next()) {
        (Some("status"), Some(code), Some(message)) => {
            let code = code
                .parse()
                .map_err(|_| RpcError::new(RpcErrorCode::Validation, "no number"))?;
            Err(RpcError::from_status(GrpcStatus(code), message))
        }
        (Some("throw"), Some(message), None) => Err(RpcError::new(RpcErrorCode::Business, message)),
        (Some("sleep"), Some(millis), None) => {
            tokio::time::sleep(Duration::from_millis(millis.parse().unwrap_or_default())).await;
            Ok(())
        }
        _ => Ok(()),
    }
}

impl Service for Talk {
    fn definition(&self) -> &ServiceDefinition {
        &self.definition
    }

    fn call<'a>(&'a self, method: usize, arguments: &'a EncodedArguments) -> BoxFuture<'a, Result<RpcReply, RpcError>> {
        Box::pin(async move {
            match method {
                0 => {
                    let mut word: Word = decode_message(arguments)?;
                    obey(&word.text).await?;
                    let context =
                        Context::current().ok_or_else(|| RpcError::new(RpcErrorCode::Unknown, "no context"))?;
                    let attachments = context.attachments().iter();
                    let heard = attachments.filter(|(name, _)| name.starts_with("peer-"));
                    word.heard = heard.map(|(name, text)| (name.to_owned(), text.to_owned())).collect();
                    if word.text.len() <= 100 && word.text.bytes().all(|byte| byte.is_ascii_alphanumeric()) {
                        context.set_response_attachment("peer-reply", &*word.text);
                    }
                    Ok(encode_message_reply(&word))
                }
                1 => Ok(protobuf_responses(self.count(decode_message(arguments)?))),
                2 => {
                    let _open = self.open_stream();
                    let mut words = decode_protobuf_stream::<Word>(request_stream(arguments)?);
                    let (mut texts, mut size) = (Vec::new(), 0);
                    while let Some(word) = words.next().await {
                        let word = word?;
                        obey(&word.text).await?;
                        size += i64::try_from(word.data.len()).unwrap_or_default();
                        texts.push(word.text);
                    }
                    Ok(encode_message_reply(&Word {
                        size,
                        ..word(&texts.join(","), i32::try_from(texts.len()).unwrap_or_default())
                    }))
                }
                _ => {
                    let open = self.open_stream();
                    let words = decode_protobuf_stream::<Word>(request_stream(arguments)?);
                    Ok(protobuf_responses(stream::try_unfold(
                        (words, open),
                        async |(mut words, open)| {
                            let Some(word) = words.next().await else {
                                return Ok(None);
                            };
                            let word = word?;
                            obey(&word.text).await?;
                            Ok((word.text != "bye").then_some((word, (words, open))))
                        },
                    )))
                }
            }
        })
    }
}
