//! The client against a scripted server, for what real servers do not do on request.

use std::time::Duration;

use bytes::BytesMut;
use orana_wire::zookeeper::event::put_event;
use orana_wire::zookeeper::record::RecordReader;
use orana_wire::zookeeper::request::PathAndWatch;
use orana_wire::zookeeper::response::put_header_frame;
use orana_wire::zookeeper::{
    ClientRequest, ConnectRequest, ConnectResponse, ErrorCode, EventKind, OpCode, RequestHeader, ServerReply, Stat,
};
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::{TcpListener, TcpStream};

use crate::watches::MAX_QUEUED_EVENTS;
use crate::{ConnectionError, ConnectionOptions, ReplyError, ZooKeeperClient};

/// The server's side of a connection.
struct ScriptedServer(TcpStream);

impl ScriptedServer {
    async fn read_frame(&mut self) -> Vec<u8> {
        let mut body = vec![0; self.0.read_u32().await.unwrap() as usize];
        self.0.read_exact(&mut body).await.unwrap();
        body
    }

    async fn next_request(&mut self) -> RequestHeader {
        RecordReader::new(&self.read_frame().await).read().unwrap()
    }

    async fn send(&mut self, encode: impl FnOnce(&mut BytesMut)) {
        let mut output = BytesMut::new();
        encode(&mut output);
        self.0.write_all(&output).await.unwrap();
    }

    async fn respond(&mut self, op: OpCode, reply: ServerReply<'_>) {
        let request = self.next_request().await;
        assert_eq!(request.op, op.as_i32());
        self.send(|output| reply.encode(request.xid, 9, output)).await;
    }

    async fn reject(&mut self, code: ErrorCode) {
        let xid = self.next_request().await.xid;
        self.send(|output| put_header_frame(output, xid, 9, code.as_i32()))
            .await;
    }

    async fn report(&mut self, kind: EventKind, path: &str) {
        self.send(|output| put_event(output, -1, kind, path)).await;
    }

    async fn grant_session(&mut self) {
        let frame = self.read_frame().await;
        let request = ConnectRequest::decode(&frame).unwrap();
        let response = ConnectResponse {
            timeout_ms: request.timeout_ms,
            session_id: 7,
            password: [1; 16],
            read_only: request.read_only,
        };
        self.send(|output| response.encode(output)).await;
    }
}

/// No ping falls into a test.
fn options() -> ConnectionOptions {
    ConnectionOptions {
        tls: None,
        logins: Vec::new(),
        session_timeout: Duration::from_secs(600),
        connect_timeout: Duration::from_secs(600),
        idle_timeout: Duration::from_secs(600),
        fails_over: false,
        max_reply_bytes: 1000,
    }
}

async fn connect(
    options: &ConnectionOptions,
    script: impl AsyncFnOnce(&mut ScriptedServer),
) -> (Result<ZooKeeperClient, ConnectionError>, ScriptedServer) {
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let address = listener.local_addr().unwrap().to_string();
    let server = async {
        let mut server = ScriptedServer(listener.accept().await.unwrap().0);
        script(&mut server).await;
        server
    };
    tokio::join!(ZooKeeperClient::connect(&address, options, None), server)
}

async fn connected(options: &ConnectionOptions) -> (ZooKeeperClient, ScriptedServer) {
    let (client, server) = connect(options, async |server| {
        server.grant_session().await;
        server.respond(OpCode::Ping, ServerReply::Empty).await;
    })
    .await;
    (client.unwrap(), server)
}

#[tokio::test]
async fn requests_are_sent_without_waiting_for_replies() {
    let (client, mut server) = connected(&options()).await;
    let request = ClientRequest::Exists(PathAndWatch {
        path: Some("/a".into()),
        watch: false,
    });
    let requests = [request.clone(), request];
    let script = async {
        let first = server.next_request().await.xid;
        let second = server.next_request().await.xid;
        let missing = ErrorCode::NoNode.as_i32();
        server.send(|output| put_header_frame(output, first, 41, missing)).await;
        server.send(|output| put_header_frame(output, second, 42, -999)).await;
    };
    let (replies, ()) = tokio::join!(client.exchange(&requests), script);
    let errors: Vec<_> = replies.unwrap().iter().map(|reply| reply.result().err()).collect();
    assert_eq!(errors, [Some(ReplyError::NoNode), Some(ReplyError::UnknownCode(-999))]);
    assert_eq!(client.session().last_zxid, 42);
}

#[tokio::test]
async fn an_oversized_reply_ends_the_connection_before_it_is_read() {
    let (client, mut server) = connected(&options()).await;
    server.0.write_u32(1001).await.unwrap();
    assert_eq!(client.data("/a").await, Err(ReplyError::ConnectionLost));
    let reason = client.closed().await.to_string();
    assert!(reason.contains("1001 bytes is over the limit of 1000"), "{reason}");
}

#[tokio::test]
async fn a_reply_to_no_request_ends_the_connection() {
    let (client, mut server) = connected(&options()).await;
    server.send(|output| put_header_frame(output, 5, 9, 0)).await;
    assert!(matches!(client.closed().await, ConnectionError::InvalidFrame(_)));
}

#[tokio::test]
async fn a_server_that_ignores_pings_counts_as_lost_before_the_session_expires() {
    let options = ConnectionOptions {
        session_timeout: Duration::from_secs(1),
        fails_over: true,
        ..options()
    };
    let (client, _server) = connected(&options).await;
    let silence = Duration::from_millis(400);
    assert_eq!(client.closed().await, ConnectionError::Unresponsive(silence));
}

#[tokio::test]
async fn a_failed_handshake_names_its_reason() {
    let (client, _) = connect(&options(), async |server| {
        server.0.write_all(b"HTTP/1.1 400 Bad Request\r\n").await.unwrap();
    })
    .await;
    assert_eq!(client.err(), Some(ConnectionError::OtherProtocol));

    let (client, _) = connect(&options(), async |server| {
        server.grant_session().await;
        server.reject(ErrorCode::SessionClosedRequireSaslAuth).await;
    })
    .await;
    assert_eq!(client.err(), Some(ConnectionError::LoginRequired));

    let two_logins = ConnectionOptions {
        logins: vec!["ann:right".into(), "bob:wrong".into()],
        ..options()
    };
    let (client, _) = connect(&two_logins, async |server| {
        server.grant_session().await;
        server.respond(OpCode::Auth, ServerReply::Empty).await;
        server.reject(ErrorCode::AuthFailed).await;
    })
    .await;
    assert_eq!(client.err(), Some(ConnectionError::LoginRejected(1)));
}

#[tokio::test]
async fn a_subtree_watch_gets_the_events_after_its_confirmation_and_ends_with_the_connection() {
    let (client, mut server) = connected(&options()).await;
    let script = async {
        let xid = server.next_request().await.xid;
        server.report(EventKind::NodeCreated, "/a/early").await;
        server
            .send(|output| ServerReply::Number(0).encode(xid, 9, output))
            .await;
        server.report(EventKind::NodeCreated, "/ab").await;
        server.report(EventKind::NodeChildrenChanged, "/a").await;
        server.report(EventKind::NodeDeleted, "/a/b/c").await;
    };
    let (watch, ()) = tokio::join!(client.watch_subtree("/a"), script);
    let mut watch = watch.unwrap();
    drop(server);
    assert_eq!(watch.next().await.unwrap().path, "/a/b/c");
    assert_eq!(watch.next().await, None);
}

#[tokio::test]
async fn a_watch_ends_if_its_reader_falls_too_far_behind() {
    let (client, mut server) = connected(&options()).await;
    let mut events = client.observe_events();
    let flood = |output: &mut BytesMut| {
        for _ in 0..=MAX_QUEUED_EVENTS {
            put_event(output, -1, EventKind::NodeCreated, "/a");
        }
    };
    server.send(flood).await;
    let (deleted, ()) = tokio::join!(client.delete("/a"), server.respond(OpCode::Delete, ServerReply::Empty));
    assert_eq!(deleted, Ok(()));
    assert_eq!(std::iter::from_fn(|| events.try_next()).count(), MAX_QUEUED_EVENTS);
    assert_eq!(events.next().await, None);
}

#[tokio::test]
async fn the_server_removes_a_watch_only_after_the_last_user_of_its_path() {
    let (client, mut server) = connected(&options()).await;
    let stat = ServerReply::Stat(Stat::default());
    let (first, ()) = tokio::join!(client.watch_stat("/a"), server.respond(OpCode::Exists, stat.clone()));
    let (second, ()) = tokio::join!(client.watch_stat("/a"), server.respond(OpCode::Exists, stat.clone()));
    drop(first);
    server.report(EventKind::NodeDeleted, "/a").await;
    let (_, fired) = second.unwrap();
    fired.changed().await;
    // Neither the dropped watch nor the fired one has caused a request.
    let (third, ()) = tokio::join!(client.watch_stat("/a"), server.respond(OpCode::Exists, stat));
    drop(third);
    server.respond(OpCode::RemoveWatches, ServerReply::Empty).await;
}

#[tokio::test]
async fn a_server_that_cannot_remove_watches_is_asked_only_once() {
    let (client, mut server) = connected(&options()).await;
    let stat = ServerReply::Stat(Stat::default());
    let (first, ()) = tokio::join!(client.watch_stat("/a"), server.respond(OpCode::Exists, stat.clone()));
    drop(first);
    server.reject(ErrorCode::Unimplemented).await;
    let (second, ()) = tokio::join!(client.watch_stat("/a"), server.respond(OpCode::Exists, stat));
    drop(second);
    let (deleted, ()) = tokio::join!(client.delete("/a"), server.respond(OpCode::Delete, ServerReply::Empty));
    assert_eq!(deleted, Ok(()));
}
