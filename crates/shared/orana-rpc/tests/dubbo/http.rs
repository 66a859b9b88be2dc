//! JSON over HTTP/1.1 and HTTP/2, and the gRPC services of every port.

use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use futures_util::{StreamExt, stream};
use http::Request;
use orana_core::{
    Connector, GrpcStatus, Invocation, Invoker, MethodKind, RpcError, ServiceKey, ServiceMethod, ServiceUrl,
};
use orana_rpc::dubbo::{RpcServer, ServerOptions};
use orana_rpc::messages::{
    decode_message_reply, decode_protobuf_stream, encode_message, protobuf_requests, response_messages,
};
use orana_rpc::triple::TripleConnector;
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::TcpStream;

use super::shop::{self, INTERFACE, Served, until};
use super::text_streams::{self, TextStreams};

async fn serve() -> Served {
    let mut options = ServerOptions::default();
    options.http = true;
    shop::serve_with(options, "").await
}

/// Sends a request over HTTP/1.1 and returns status and body.
async fn send(port: u16, request: &str, body: &str) -> (String, String) {
    let mut socket = TcpStream::connect(("127.0.0.1", port)).await.unwrap();
    let length = body.len();
    let text = format!("{request}\r\nhost: h\r\ncontent-length: {length}\r\nconnection: close\r\n\r\n{body}");
    socket.write_all(text.as_bytes()).await.unwrap();
    let mut response = String::new();
    socket.read_to_string(&mut response).await.unwrap();
    let (head, body) = response.split_once("\r\n\r\n").unwrap();
    (head.split(' ').nth(1).unwrap().to_owned(), body.to_owned())
}

async fn post(port: u16, method: &str, body: &str) -> (String, String) {
    let head = format!("POST /{INTERFACE}/{method} HTTP/1.1\r\ncontent-type: application/json; charset=utf-8");
    send(port, &head, body).await
}

#[tokio::test]
async fn methods_can_be_called_with_json_over_http_1() {
    let served = serve().await;
    let port = served.port();
    let ok = |text: &str| ("200".to_owned(), text.to_owned());
    assert_eq!(post(port, "echo", "\"bob\"").await, ok("\"bob\""));
    assert_eq!(post(port, "echo", "[\"bob\"]").await, ok("\"bob\""));
    assert_eq!(post(port, "Echo", "7").await, ok("\"int 7\""));
    assert_eq!(post(port, "echo~S", "\"7\"").await, ok("\"7\""));
    assert_eq!(post(port, "large", "[3, 1]").await, ok("\"xxx\""));
    assert_eq!(post(port, "value", r#"{"a":[1,null]}"#).await, ok(r#"{"a":[1,null]}"#));
    let get = format!("GET /{INTERFACE}/echo?name=Z%C3%BC+x HTTP/1.1");
    assert_eq!(send(port, &get, "").await, ok("\"Zü x\""));
}

#[tokio::test]
async fn errors_of_json_calls_have_the_status_and_the_fields_of_java() {
    let served = serve().await;
    let port = served.port();
    let rejected = |(status, body): (String, String), expected: &str, text: &str| {
        let json: serde_json::Value = serde_json::from_str(&body).unwrap();
        assert_eq!(
            (&*status, json["status"].as_str()),
            (expected, Some(expected)),
            "{body}"
        );
        assert!(json["message"].as_str().unwrap().contains(text), "{body}");
    };
    rejected(post(port, "nothing", "1").await, "404", "no method `nothing`");
    rejected(post(port, "echo", "{").await, "400", "not valid JSON");
    rejected(post(port, "large", "[1,2,3]").await, "400", "got 3 arguments");
    rejected(
        post(port, "throw", r#"["demo.SoldOut","none left"]"#).await,
        "500",
        "none left",
    );
    let other = "POST /demo.Other/echo HTTP/1.1\r\ncontent-type: application/json";
    rejected(send(port, other, "1").await, "404", "`demo.Other` not found");
    let text = format!("POST /{INTERFACE}/echo HTTP/1.1\r\ncontent-type: text/plain");
    rejected(send(port, &text, "1").await, "415", "text/plain");
    let late = format!("POST /{INTERFACE}/pause HTTP/1.1\r\ncontent-type: application/json\r\ntri-service-timeout: 50");
    rejected(send(port, &late, "100").await, "504", "deadline");
    let delete = format!("DELETE /{INTERFACE}/echo HTTP/1.1");
    rejected(send(port, &delete, "").await, "405", "DELETE");
}

#[tokio::test]
async fn methods_can_be_called_with_json_over_http_2() {
    let served = serve().await;
    let socket = TcpStream::connect(("127.0.0.1", served.port())).await.unwrap();
    let (sender, connection) = h2::client::handshake(socket).await.unwrap();
    let _connection = tokio::spawn(connection);
    let uri = format!("http://h/{INTERFACE}/echo");
    let request = Request::post(uri)
        .header("content-type", "application/json")
        .body(())
        .unwrap();
    let (response, mut stream) = sender.ready().await.unwrap().send_request(request, false).unwrap();
    stream.send_data(Bytes::from_static(b"\"bob\""), true).unwrap();
    let response = response.await.unwrap();
    assert_eq!(response.status(), 200);
    let body = response.into_body().data().await.unwrap().unwrap();
    assert_eq!(body, "\"bob\"");
}

#[tokio::test]
async fn streams_are_sent_as_events_and_end_if_the_caller_reads_nothing() {
    let mut options = ServerOptions::default();
    (options.http, options.idle_timeout) = (true, Duration::from_secs(2));
    let server = RpcServer::bind("127.0.0.1:0", options).await.unwrap();
    let (address, service) = (server.local_addr(), text_streams::INTERFACE);
    let url = ServiceUrl::parse(&format!("tri://{address}/{service}")).unwrap();
    let _exported = server.serve(url, Arc::new(TextStreams::new())).unwrap();

    let (sender, connection) = h2::client::handshake(TcpStream::connect(address).await.unwrap())
        .await
        .unwrap();
    let _connection = tokio::spawn(connection);
    let request = Request::get(format!("http://h/{service}/repeat?text=a"))
        .body(())
        .unwrap();
    let (response, _) = sender.ready().await.unwrap().send_request(request, true).unwrap();
    let (mut body, mut events) = (response.await.unwrap().into_body(), Vec::new());
    while let Some(event) = body.data().await {
        events.extend(event.unwrap());
    }
    assert_eq!(events, b"data:\"a 1\"\n\ndata:\"a 2\"\n\ndata:\"a 3\"\n\n");

    let mut silent = TcpStream::connect(address).await.unwrap();
    let request = format!("GET /{service}/flood?text=a HTTP/1.1\r\nhost: h\r\n\r\n");
    silent.write_all(request.as_bytes()).await.unwrap();
    // The call runs, and its stream has no end.
    let mut status = [0; 12];
    silent.read_exact(&mut status).await.unwrap();
    assert_eq!(&status, b"HTTP/1.1 200");
    until("the call has ended", || server.calls() == 0).await;
}

#[derive(Clone, PartialEq, prost::Message)]
struct Named {
    #[prost(string, tag = "1")]
    name: String,
}

#[derive(Clone, PartialEq, prost::Message)]
struct Status {
    #[prost(int32, tag = "1")]
    status: i32,
}

async fn builtin(port: u16, interface: &str) -> Arc<dyn Invoker> {
    let url = ServiceUrl::parse(&format!("tri://127.0.0.1:{port}/{interface}?timeout=60000")).unwrap();
    TripleConnector::default().connect(&url).await.unwrap()
}

fn method(interface: &str, name: &str, kind: MethodKind) -> Arc<ServiceMethod> {
    Arc::new(ServiceMethod::new(ServiceKey::parse(interface), name, "Lx;").with_kind(kind))
}

#[tokio::test]
async fn the_health_of_services_can_be_checked_and_watched() {
    let served = serve().await;
    let health = "grpc.health.v1.Health";
    let invoker = builtin(served.port(), health).await;
    let check = async |service: &str| -> Result<i32, RpcError> {
        let request = encode_message(&Named {
            name: service.to_owned(),
        });
        let call = Invocation::new(method(health, "Check", MethodKind::Unary), request);
        Ok(decode_message_reply::<Status>(&invoker.invoke(&call).await?)?.status)
    };
    assert_eq!(check("").await.unwrap(), 1);
    assert_eq!(check(INTERFACE).await.unwrap(), 1);
    assert_eq!(check("demo.Other").await.unwrap_err().status(), GrpcStatus::NOT_FOUND);
    let request = encode_message(&Named {
        name: INTERFACE.to_owned(),
    });
    let watch = Invocation::new(method(health, "Watch", MethodKind::ServerStream), request);
    let reply = invoker.invoke(&watch).await.unwrap();
    let mut changes = decode_protobuf_stream::<Status>(response_messages(&reply).unwrap());
    assert_eq!(changes.next().await.unwrap().unwrap().status, 1);
    served.server.announce(true);
    assert_eq!(changes.next().await.unwrap().unwrap().status, 2);
    assert!(changes.next().await.is_none());
    assert_eq!(check("").await.unwrap(), 2);
}

#[derive(Clone, PartialEq, prost::Message)]
struct ListServices {
    #[prost(string, tag = "7")]
    list: String,
}

#[derive(Clone, PartialEq, prost::Message)]
struct Listed {
    #[prost(message, optional, tag = "6")]
    services: Option<Names>,
}

#[derive(Clone, PartialEq, prost::Message)]
struct Names {
    #[prost(message, repeated, tag = "1")]
    names: Vec<Named>,
}

#[tokio::test]
async fn reflection_lists_the_services_of_the_port() {
    let served = serve().await;
    for interface in [
        "grpc.reflection.v1.ServerReflection",
        "grpc.reflection.v1alpha.ServerReflection",
    ] {
        let invoker = builtin(served.port(), interface).await;
        let requests = stream::iter([Ok(ListServices { list: "*".to_owned() })]);
        let method = method(interface, "ServerReflectionInfo", MethodKind::BidirectionalStream);
        let reply = invoker
            .invoke(&Invocation::new(method, protobuf_requests(requests)))
            .await
            .unwrap();
        let mut answers = decode_protobuf_stream::<Listed>(response_messages(&reply).unwrap());
        let names = answers.next().await.unwrap().unwrap().services.unwrap().names;
        let names: Vec<&str> = names.iter().map(|named| &*named.name).collect();
        assert_eq!(names.len(), 4);
        assert!(names.contains(&INTERFACE) && names.contains(&interface));
    }
}
