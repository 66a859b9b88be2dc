//! Tests the backend against a fake server: invalid responses fail with server and reason, the client
//! recovers by itself, and no wrong entry remains.

use std::io::Write;
use std::sync::Arc;
use std::time::Duration;

use flate2::Compression;
use flate2::write::GzEncoder;
use orana_core::{Category, ServiceUrl};
use parking_lot::Mutex;
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::{TcpListener, TcpStream};
use tokio::time::{Instant, timeout};

use super::connect;
use crate::backend::{ConnectionStatus, RegistryBackend};
use crate::error::RegistryErrorKind;
use crate::notification::{ListStatus, RetainReason};
use crate::query::ServiceQuery;
use crate::registry::Registry;

const TEST_TIMEOUT: Duration = Duration::from_secs(60);

const EMPTY_REGISTRY: &str = r#"{"applications":{"versions__delta":"1","apps__hashcode":"","application":[]}}"#;

/// A fake server: its response to every request, and the requests that it received.
struct Server {
    address: String,
    response: Arc<Mutex<Vec<u8>>>,
    requests: Arc<Mutex<Vec<String>>>,
}

impl Server {
    async fn responding(reply: Vec<u8>) -> Server {
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let address = listener.local_addr().unwrap().to_string();
        let response = Arc::new(Mutex::new(reply));
        let requests = Arc::new(Mutex::new(Vec::new()));
        let (reply, log) = (Arc::clone(&response), Arc::clone(&requests));
        tokio::spawn(async move {
            while let Ok((stream, _)) = listener.accept().await {
                tokio::spawn(serve(stream, Arc::clone(&reply), Arc::clone(&log)));
            }
        });
        Server {
            address,
            response,
            requests,
        }
    }

    fn respond_with(&self, reply: Vec<u8>) {
        *self.response.lock() = reply;
    }

    fn connect(&self, more: &str) -> Arc<dyn RegistryBackend> {
        let url = format!(
            "eureka://{}?registry-fetch-interval=50&timeout=2000&{more}",
            self.address
        );
        connect(&ServiceUrl::parse(&url).unwrap()).unwrap()
    }
}

/// Responds to one request and closes the connection.
async fn serve(mut stream: TcpStream, reply: Arc<Mutex<Vec<u8>>>, requests: Arc<Mutex<Vec<String>>>) {
    let mut head = Vec::new();
    let mut buffer = [0; 1024];
    while !head.windows(4).any(|end| end == b"\r\n\r\n") {
        match stream.read(&mut buffer).await {
            Ok(0) | Err(_) => return,
            Ok(count) => head.extend_from_slice(&buffer[..count]),
        }
    }
    let text = String::from_utf8_lossy(&head).into_owned();
    requests.lock().push(text);
    let reply = reply.lock().clone();
    let _ = stream.write_all(&reply).await;
}

fn reply(status: &str, headers: &str, body: &[u8]) -> Vec<u8> {
    let length = body.len();
    let head = format!("HTTP/1.1 {status}\r\nContent-Length: {length}\r\nConnection: close\r\n{headers}\r\n");
    [head.as_bytes(), body].concat()
}

fn json(body: &str) -> Vec<u8> {
    reply("200 OK", "Content-Type: application/json\r\n", body.as_bytes())
}

fn gzip(body: &[u8]) -> Vec<u8> {
    let mut packed = GzEncoder::new(Vec::new(), Compression::default());
    packed.write_all(body).unwrap();
    reply("200 OK", "Content-Encoding: gzip\r\n", &packed.finish().unwrap())
}

/// The connection state after the first attempt.
async fn first_status(backend: &Arc<dyn RegistryBackend>) -> ConnectionStatus {
    let mut status = backend.connection_status();
    let first_status = timeout(
        TEST_TIMEOUT,
        status.wait_for(|status| *status != ConnectionStatus::Connecting),
    )
    .await;
    first_status.unwrap().unwrap().clone()
}

fn query(interface: &str) -> ServiceQuery {
    ServiceQuery::from_url(&ServiceUrl::parse(&format!("consumer://h/{interface}")).unwrap()).unwrap()
}

#[tokio::test]
async fn invalid_responses_fail_with_server_and_reason() {
    let html = "<!doctype html><html><body>Sign in</body></html>";
    let half = format!(
        "{{\"applications\":{{\"application\":[{}",
        "{\"name\":\"X\"},".repeat(100)
    );
    for (what, reply, kind, reason) in [
        (
            "html",
            reply("200 OK", "Content-Type: text/html\r\n", html.as_bytes()),
            RegistryErrorKind::Unreachable,
            "text/html",
        ),
        (
            "another json",
            json("{\"error\":1}"),
            RegistryErrorKind::Unreachable,
            "has no `applications`",
        ),
        (
            "half of it",
            json(&half),
            RegistryErrorKind::Unreachable,
            "invalid JSON",
        ),
        (
            "too much",
            json(&" ".repeat(5000)),
            RegistryErrorKind::Unreachable,
            "`fetch-limit`",
        ),
        (
            "too much, packed",
            gzip(&[b' '; 1 << 20]),
            RegistryErrorKind::Unreachable,
            "`fetch-limit`",
        ),
        (
            "packed wrongly",
            reply("200 OK", "Content-Encoding: gzip\r\n", b"this is plain text"),
            RegistryErrorKind::Unreachable,
            "gzip",
        ),
        (
            "another encoding",
            reply("200 OK", "Content-Encoding: br\r\n", b"no"),
            RegistryErrorKind::Unreachable,
            "`br`",
        ),
        (
            "an error",
            reply("500 Oh", "", b"out  of\norder"),
            RegistryErrorKind::Unreachable,
            "out of order",
        ),
        (
            "another place",
            reply("302 Found", "Location: /login\r\n", b""),
            RegistryErrorKind::Unreachable,
            "redirections",
        ),
        (
            "no",
            reply("401 Unauthorized", "", b""),
            RegistryErrorKind::Rejected,
            "user and password",
        ),
        (
            "no HTTP",
            b"SSH-2.0-x\r\n\r\n".to_vec(),
            RegistryErrorKind::Unreachable,
            "invalid HTTP version",
        ),
    ] {
        let server = Server::responding(reply).await;
        let backend = server.connect("fetch-limit=4096");
        let error = backend.lookup(&query("a")).await.unwrap_err();
        let text = error.to_string();
        assert_eq!(error.kind(), kind, "{what}: {text}");
        assert!(
            text.contains(reason) && text.contains(&server.address),
            "{what}: {text}"
        );
        // The client recovers by itself.
        server.respond_with(json(EMPTY_REGISTRY));
        let mut status = backend.connection_status();
        let max_wait = TEST_TIMEOUT * 2;
        timeout(max_wait, status.wait_for(ConnectionStatus::is_connected))
            .await
            .unwrap()
            .unwrap();
        backend.close().await;
    }
}

#[tokio::test]
async fn invalid_entries_are_counted_and_hide_no_provider() {
    let url = "dubbo%3A%2F%2Fh%3A1%2Fa";
    let body = format!(
        r#"{{"applications":{{"apps__hashcode":"UP_3_","application":[{{"name":"X","instance":[7,
        {{"instanceId":"plain","app":"X","status":"UP","metadata":{{"management.port":"1"}}}},
        {{"instanceId":"good","app":"X","status":"UP","metadata":{{"dubbo.url.0":"{url}","dubbo.url.1":"no url"}}}},
        {{"instanceId":"out","app":"X","status":"OUT_OF_SERVICE","metadata":{{"dubbo.url.0":"dubbo%3A%2F%2Fh%3A2%2Fa"}}}}]}}]}}}}"#
    );
    let server = Server::responding(gzip(body.as_bytes())).await;
    let backend = server.connect("");
    let snapshots = backend.lookup(&query("a")).await.unwrap();
    let [snapshot] = snapshots.as_slice() else {
        panic!("{snapshots:?}")
    };
    let ports: Vec<_> = snapshot
        .get(Category::Providers)
        .unwrap()
        .iter()
        .map(ServiceUrl::port)
        .collect();
    assert_eq!(ports, [Some(1)]);
    assert_eq!(snapshot.skipped.count, 2, "{:?}", snapshot.skipped);
    let first = snapshot.skipped.first.as_deref().unwrap();
    assert!(first.contains("an instance of `X`"), "{first}");
    backend.close().await;
}

#[tokio::test]
async fn providers_are_retained_if_the_server_restarts_empty_between_two_reads() {
    let one_provider = json(
        r#"{"applications":{"apps__hashcode":"UP_1_","application":[{"name":"X","instance":[
        {"instanceId":"good","app":"X","status":"UP","metadata":{"dubbo.url.0":"dubbo%3A%2F%2Fh%3A1%2Fa"}}]}]}}"#,
    );
    let server = Server::responding(one_provider.clone()).await;
    let url = format!(
        "eureka://{}?registry-fetch-interval=50&file-cache=false",
        server.address
    );
    let registry = Registry::builder(&ServiceUrl::parse(&url).unwrap()).build().unwrap();
    let consumer = ServiceUrl::parse("consumer://h/a?register=false").unwrap();
    let mut subscription = registry.subscribe(&consumer).await.unwrap();
    let mut status = registry.connection_status();
    status.mark_unchanged();
    for (reply, listed) in [(json(EMPTY_REGISTRY), false), (one_provider, true)] {
        server.respond_with(reply);
        let notification = timeout(TEST_TIMEOUT, subscription.changed()).await.unwrap().unwrap();
        assert_eq!(notification.providers().map(|urls| urls.len()), Some(1));
        let status = notification.list(Category::Providers).unwrap().status;
        let is_kept = matches!(
            status,
            ListStatus::Retained { reason: RetainReason::Reconnect, listed: 0, until: Some(until) }
                if until > Instant::now() + Duration::from_secs(50)
        );
        assert_eq!((is_kept, status == ListStatus::Listed), (!listed, listed), "{status:?}");
    }
    assert!(!status.has_changed().unwrap(), "the connection was never lost");
    registry.close().await;
}

#[tokio::test]
async fn servers_that_do_not_respond_are_skipped_and_credentials_are_sent() {
    let server = Server::responding(json(EMPTY_REGISTRY)).await;
    let dead = {
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        listener.local_addr().unwrap()
    };
    let url = format!(
        "eureka://ann:secret@{dead}/my/context?backup={}&availability-zones=east,west&zone=west",
        server.address
    );
    let backend = connect(&ServiceUrl::parse(&url).unwrap()).unwrap();
    assert!(first_status(&backend).await.is_connected());
    let requests = server.requests.lock().first().cloned().unwrap();
    assert!(requests.starts_with("GET /my/context/apps/ HTTP/1.1"), "{requests}");
    let header = |line: &str| requests.lines().any(|there| there.eq_ignore_ascii_case(line));
    assert!(
        header("authorization: Basic YW5uOnNlY3JldA==") && header("accept-encoding: gzip"),
        "{requests}"
    );
    backend.close().await;
    assert_eq!(
        backend.lookup(&query("a")).await.unwrap_err().kind(),
        RegistryErrorKind::Closed
    );

    // The first server in the list is down, and the second one responds.
    let url = format!("eureka://{dead}?backup={}", server.address);
    let backend = connect(&ServiceUrl::parse(&url).unwrap()).unwrap();
    assert!(first_status(&backend).await.is_connected());
    backend.close().await;
}

#[tokio::test]
async fn persistent_urls_are_rejected() {
    let server = Server::responding(json(EMPTY_REGISTRY)).await;
    let backend = server.connect("");
    let persistent = ServiceUrl::parse("override://0.0.0.0/a?category=configurators&dynamic=false").unwrap();
    let error = backend.register(&persistent).await.unwrap_err();
    assert_eq!(error.kind(), RegistryErrorKind::Unsupported);
    backend.unregister(&persistent).await.unwrap();
    assert!(
        server
            .requests
            .lock()
            .iter()
            .all(|requests| !requests.starts_with("POST"))
    );
    backend.close().await;
}

#[tokio::test]
async fn the_recovery_grace_defaults_to_the_recovery_time_of_eureka() {
    for (parameters, seconds) in [
        ("", 90),
        ("&registry-fetch-interval=5000", 65),
        ("&recovery-grace=7000", 7),
    ] {
        let url = format!("eureka://127.0.0.1:1?file-cache=false{parameters}");
        let registry = Registry::builder(&ServiceUrl::parse(&url).unwrap()).build().unwrap();
        assert_eq!(
            registry.settings().recovery_grace,
            Duration::from_secs(seconds),
            "{parameters}"
        );
    }
}
