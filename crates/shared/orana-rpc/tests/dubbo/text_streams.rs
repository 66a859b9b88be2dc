//! A service with streams of Java texts: `void repeat(String, StreamObserver<String>)`, the same
//! without an end as `flood`, and `StreamObserver<String> louder(StreamObserver<String>)`.

use futures_util::{StreamExt, stream};
use orana_core::{BoxFuture, EncodedArguments, MethodKind, RpcError, RpcErrorCode, RpcReply, ValueEncoding};
use orana_rpc::messages::{decode_hessian_stream, encode_hessian_stream, request_stream};
use orana_rpc::{MethodDefinition, Service, ServiceDefinition, decode_arguments};

pub(crate) const INTERFACE: &str = "org.example.TextStreams";

pub(crate) struct TextStreams(ServiceDefinition);

impl TextStreams {
    pub(crate) fn new() -> TextStreams {
        let text = "java.lang.String";
        let methods = vec![
            MethodDefinition::new("repeat", [text], text).with_kind(MethodKind::ServerStream),
            MethodDefinition::new("louder", [text], text).with_kind(MethodKind::BidirectionalStream),
            MethodDefinition::new("flood", [text], text).with_kind(MethodKind::ServerStream),
        ];
        TextStreams(ServiceDefinition::new(INTERFACE, methods))
    }
}

impl Service for TextStreams {
    fn definition(&self) -> &ServiceDefinition {
        &self.0
    }

    fn call<'a>(&'a self, method: usize, arguments: &'a EncodedArguments) -> BoxFuture<'a, Result<RpcReply, RpcError>> {
        Box::pin(async move {
            let texts = match method {
                0 => {
                    let text: String = decode_arguments(arguments, None).next()?;
                    encode_hessian_stream(stream::iter(1..=3).map(move |number| Ok(format!("{text} {number}"))))
                }
                2 => encode_hessian_stream(stream::repeat_with(|| Ok("x".repeat(10_000)))),
                _ => {
                    let texts = decode_hessian_stream::<String>(request_stream(arguments)?);
                    encode_hessian_stream(texts.map(|text| match text?.to_uppercase() {
                        silent if silent.is_empty() => Err(RpcError::new(RpcErrorCode::Business, "no text")),
                        loud => Ok(loud),
                    }))
                }
            };
            Ok(RpcReply::stream(ValueEncoding::Hessian, texts))
        })
    }
}
