//! Protobuf methods and streams over `tri://`.

use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::Duration;

use futures_util::{StreamExt, stream};
use orana_core::{
    CallOptions, Connector, EncodedArguments, GrpcStatus, Invocation, Invoker, MethodKind, RpcError, RpcErrorCode,
    RpcReply, ServiceKey, ServiceMethod, ServiceUrl, ValueEncoding,
};
use orana_rpc::dubbo::{DubboConnector, RpcServer, ServerOptions};
use orana_rpc::messages::{
    decode_hessian_stream, decode_message_reply, decode_protobuf_stream, encode_hessian_stream, encode_message,
    protobuf_requests, response_messages,
};
use orana_rpc::triple::TripleConnector;
use orana_rpc::{ExportGuard, encode_arguments, reply_attachments};

use super::shop::until;
use super::talk::{INTERFACE, Talk, Word, call, word};
use super::text_streams::{self, TextStreams};

struct ServedTalk {
    server: RpcServer,
    _exported: ExportGuard,
    invoker: Arc<dyn Invoker>,
    produced: Arc<AtomicUsize>,
    streams: Arc<AtomicUsize>,
}

async fn serve(parameters: &str) -> ServedTalk {
    let mut options = ServerOptions::default();
    options.http = true;
    let server = RpcServer::bind("127.0.0.1:0", options).await.unwrap();
    let talk = Talk::new();
    let (produced, streams) = (Arc::clone(&talk.produced), Arc::clone(&talk.streams));
    let port = server.local_addr().port();
    let url = ServiceUrl::parse(&format!(
        "tri://127.0.0.1:{port}/{INTERFACE}?timeout=60000&{parameters}"
    ))
    .unwrap();
    let exported = server.serve(url.clone(), Arc::new(talk)).unwrap();
    ServedTalk {
        server,
        _exported: exported,
        invoker: TripleConnector::default().connect(&url).await.unwrap(),
        produced,
        streams,
    }
}

impl ServedTalk {
    async fn echo(&self, text: &str) -> Result<RpcReply, RpcError> {
        let arguments = encode_message(&word(text, 1));
        self.invoker.invoke(&call("Echo", MethodKind::Unary, arguments)).await
    }

    async fn count(&self, request: &Word) -> RpcReply {
        let invocation = call("Count", MethodKind::ServerStream, encode_message(request));
        self.invoker.invoke(&invocation).await.unwrap()
    }

    async fn join(&self, words: Vec<Result<Word, RpcError>>) -> Result<Word, RpcError> {
        let arguments = protobuf_requests(stream::iter(words));
        let reply = self
            .invoker
            .invoke(&call("Join", MethodKind::ClientStream, arguments))
            .await;
        decode_message_reply(&reply?)
    }
}

async fn texts(reply: &RpcReply) -> Vec<Result<String, (GrpcStatus, String)>> {
    let words = decode_protobuf_stream::<Word>(response_messages(reply).unwrap());
    let text = |word: Result<Word, RpcError>| match word {
        Ok(word) => Ok(format!("{} {}", word.text, word.number)),
        Err(error) => Err((error.status(), error.message().to_owned())),
    };
    words.map(text).collect().await
}

#[tokio::test]
async fn protobuf_methods_return_messages_attachments_and_statuses() {
    let served = serve("").await;
    let mut invocation = call("echo", MethodKind::Unary, encode_message(&word("hi", 7)));
    invocation.attachments.set("peer-name", "Zoë");
    let reply = served.invoker.invoke(&invocation).await.unwrap();
    assert_eq!(reply_attachments(&reply).get("peer-reply"), Some("hi"));
    let heard: Word = decode_message_reply(&reply).unwrap();
    assert_eq!((&*heard.text, heard.number), ("hi", 7));
    assert_eq!(heard.heard.get("peer-name").unwrap(), "Zoë");
    let error = served.echo("status:5:gone, 100 % ü+").await.unwrap_err();
    assert_eq!(
        (error.status(), error.message()),
        (GrpcStatus::NOT_FOUND, "gone, 100 % ü+")
    );
    assert!(!error.retryable());
    let error = served.echo("throw:no idea").await.unwrap_err();
    assert_eq!((error.status(), error.message()), (GrpcStatus::UNKNOWN, "no idea"));
    let arguments = encode_arguments(|out| out.push("text")).unwrap();
    let error = served
        .invoker
        .invoke(&call("Nothing", MethodKind::Unary, arguments))
        .await;
    assert!(error.unwrap_err().message().contains("no method `Nothing`"));
}

#[tokio::test]
async fn all_kinds_of_streams_deliver_their_messages_and_their_status() {
    for parameters in ["", "compressor=gzip"] {
        let served = serve(parameters).await;
        let counted = texts(&served.count(&word("a", 3)).await).await;
        assert_eq!(counted, ["a 1", "a 2", "a 3"].map(|text| Ok(text.to_owned())));
        let failed = texts(&served.count(&word("status:9:late", 1)).await).await;
        assert_eq!(failed.last().unwrap(), &Err((GrpcStatus(9), "late".to_owned())));
        assert_eq!(texts(&served.count(&word("none", 0)).await).await, []);

        let joined = served.join(vec![Ok(word("a", 0)), Ok(word("b", 0))]).await.unwrap();
        assert_eq!((&*joined.text, joined.number), ("a,b", 2));
        assert_eq!(served.join(Vec::new()).await.unwrap().number, 0);
        let error = served
            .join(vec![Ok(word("status:8:full", 0)), Ok(word("b", 0))])
            .await
            .unwrap_err();
        assert_eq!((error.status(), error.message()), (GrpcStatus(8), "full"));
        let own = RpcError::new(RpcErrorCode::Business, "no more words");
        let error = served.join(vec![Ok(word("a", 0)), Err(own)]).await.unwrap_err();
        assert_eq!(error.message(), "no more words");

        let (sender, receiver) = tokio::sync::mpsc::channel::<Word>(1);
        let words = stream::unfold(receiver, async |mut receiver| {
            Some((Ok(receiver.recv().await?), receiver))
        });
        let invocation = call("Chat", MethodKind::BidirectionalStream, protobuf_requests(words));
        let reply = served.invoker.invoke(&invocation).await.unwrap();
        let mut answers = decode_protobuf_stream::<Word>(response_messages(&reply).unwrap());
        for number in 0..5 {
            sender.send(word("ping", number)).await.unwrap();
            assert_eq!(answers.next().await.unwrap().unwrap().number, number);
        }
        assert!(!invocation.arguments().is_repeatable());
        sender.send(word("bye", 0)).await.unwrap();
        assert!(answers.next().await.is_none(), "the service ends the stream first");
        until("all streams are dropped", || {
            served.streams.load(Ordering::Relaxed) == 0
        })
        .await;
    }
}

#[tokio::test]
async fn a_slow_reader_stops_the_service_and_a_cancelled_stream_ends_it() {
    let served = serve("").await;
    let large = Word {
        data: vec![7; 100_000],
        ..word("x", 1000)
    };
    let reply = served.count(&large).await;
    let mut words = response_messages(&reply).unwrap();
    words.next().await.unwrap().unwrap();
    tokio::time::sleep(Duration::from_millis(500)).await;
    let produced = served.produced.load(Ordering::Relaxed);
    assert!(
        produced < 100,
        "{produced} messages of 100 kB were produced for a reader of one"
    );
    assert_eq!(served.streams.load(Ordering::Relaxed), 1);
    drop(words);
    until("the stream is dropped", || served.streams.load(Ordering::Relaxed) == 0).await;
    until("no call is running", || served.server.calls() == 0).await;
}

#[tokio::test]
async fn deadlines_end_streams_on_both_sides() {
    let served = serve("").await;
    let silent = stream::pending::<Result<Word, RpcError>>();
    let mut invocation = call("Join", MethodKind::ClientStream, protobuf_requests(silent));
    invocation.options = CallOptions {
        timeout: Some(Duration::from_millis(300)),
        ..CallOptions::default()
    };
    let error = served.invoker.invoke(&invocation).await.unwrap_err();
    assert_eq!(error.status(), GrpcStatus::DEADLINE_EXCEEDED);
    let mut invocation = call(
        "Count",
        MethodKind::ServerStream,
        encode_message(&word("sleep:60000", 1)),
    );
    invocation.options.timeout = Some(Duration::from_millis(500));
    let reply = served.invoker.invoke(&invocation).await.unwrap();
    let received = texts(&reply).await;
    assert_eq!(received.first().unwrap(), &Ok("sleep:60000 1".to_owned()));
    assert_eq!(
        received.last().unwrap().as_ref().unwrap_err().0,
        GrpcStatus::DEADLINE_EXCEEDED
    );
    until("all streams are dropped", || {
        served.streams.load(Ordering::Relaxed) == 0
    })
    .await;
}

#[tokio::test]
async fn messages_of_many_megabytes_pass_in_both_directions() {
    let served = serve("").await;
    let data = |length| Word {
        data: vec![1; length],
        ..word("x", 2)
    };
    let invocation = call("Echo", MethodKind::Unary, encode_message(&data(5_000_000)));
    let echoed: Word = decode_message_reply(&served.invoker.invoke(&invocation).await.unwrap()).unwrap();
    assert_eq!(echoed.data.len(), 5_000_000);
    let joined = served
        .join((0..4).map(|_| Ok(data(5_000_000))).collect())
        .await
        .unwrap();
    assert_eq!(joined.size, 20_000_000);
    let error = served.join(vec![Ok(data(9_000_000))]).await.unwrap_err();
    assert!(error.message().contains("the limit is 8388608"), "{error}");
}

#[tokio::test]
async fn streams_of_java_values_travel_in_wrapper_messages() {
    let served = serve("").await;
    let port = served.server.local_addr().port();
    let url = format!("tri://127.0.0.1:{port}/{}", text_streams::INTERFACE);
    let url = ServiceUrl::parse(&url).unwrap();
    let _exported = served.server.serve(url.clone(), Arc::new(TextStreams::new())).unwrap();
    let invoker = TripleConnector::default().connect(&url).await.unwrap();
    let call = async |name: &str, kind, arguments| {
        let method = ServiceMethod::new(ServiceKey::parse(text_streams::INTERFACE), name, "Ljava/lang/String;");
        let reply = invoker
            .invoke(&Invocation::new(Arc::new(method.with_kind(kind)), arguments))
            .await;
        let texts = decode_hessian_stream::<String>(response_messages(&reply.unwrap()).unwrap());
        let texts: Vec<_> = texts
            .map(|text| text.map_err(|error| error.message().to_owned()))
            .collect()
            .await;
        texts
    };
    let one = encode_arguments(|out| out.push("la")).unwrap();
    let repeated = call("repeat", MethodKind::ServerStream, one).await;
    assert_eq!(repeated, ["la 1", "la 2", "la 3"].map(|text| Ok(text.to_owned())));
    let many = encode_hessian_stream(stream::iter(["a", "ü", ""].map(Ok)));
    let many = EncodedArguments::stream(ValueEncoding::Hessian, many);
    let loud = call("louder", MethodKind::BidirectionalStream, many).await;
    assert_eq!(
        loud,
        [Ok("A".to_owned()), Ok("Ü".to_owned()), Err("no text".to_owned())]
    );
}

#[tokio::test]
async fn protobuf_methods_and_streams_are_rejected_over_dubbo() {
    let served = serve("").await;
    let port = served.server.local_addr().port();
    let url = ServiceUrl::parse(&format!("dubbo://127.0.0.1:{port}/{INTERFACE}?timeout=60000")).unwrap();
    let invoker = DubboConnector::default().connect(&url).await.unwrap();
    let ours = call("Echo", MethodKind::Unary, encode_message(&word("a", 1)));
    assert!(invoker.invoke(&ours).await.unwrap_err().message().contains("tri://"));
    // A caller that takes the method for one with Java types.
    let foreign = call(
        "Echo",
        MethodKind::Unary,
        encode_arguments(|out| out.push("a")).unwrap(),
    );
    assert!(
        invoker
            .invoke(&foreign)
            .await
            .unwrap_err()
            .message()
            .contains("over tri://")
    );
}
