//! Connections to servers that misbehave: each case ends with a reason.

use std::time::Duration;

use orana_core::ServiceUrl;
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::TcpListener;

use super::*;

/// Why the connection fails if the server answers with `start`, and then with `rest` for ever.
async fn failure(start: &'static [u8], rest: Vec<u8>, limit: Duration) -> String {
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let address = listener.local_addr().unwrap();
    let mut server = JoinSet::new();
    server.spawn(async move {
        let (mut stream, _) = listener.accept().await.unwrap();
        stream.read_u8().await.unwrap();
        stream.write_all(start).await.unwrap();
        while !rest.is_empty() && stream.write_all(&rest).await.is_ok() {}
        std::future::pending::<()>().await;
    });
    let url = ServiceUrl::parse(&format!("redis://{address}?timeout={}", limit.as_millis())).unwrap();
    let settings = Arc::new(RedisSettings::from_url(&url).unwrap());
    match connect(&settings, 1).await {
        Err(SessionError::Unreachable(reason)) => reason,
        Err(other) => panic!("{other:?}"),
        Ok(_) => panic!("the connection works"),
    }
}

const NO_LIMIT: Duration = Duration::from_secs(300);

#[tokio::test]
async fn an_endless_reply_ends_at_the_limit() {
    let reason = failure(b"*9999999999\r\n$9999999999\r\n", vec![b'x'; 1 << 20], NO_LIMIT).await;
    assert!(reason.contains("exceeds the limit of 64 MiB"), "{reason}");
}

#[tokio::test]
async fn an_unresponsive_server_and_half_a_reply_end_at_the_timeout() {
    for start in [&b""[..], b"*2\r\n$4\r\n10"] {
        let reason = failure(start, Vec::new(), Duration::from_millis(200)).await;
        assert!(reason.contains("no response within 200ms"), "{reason}");
    }
}

#[tokio::test]
async fn another_protocol_is_named_as_such() {
    let reason = failure(b"HTTP/1.1 400 Bad Request\r\n\r\n", Vec::new(), NO_LIMIT).await;
    assert!(reason.contains("not a Redis server"), "{reason}");
}

#[test]
fn endless_nesting_does_not_overflow_the_stack_of_a_worker() {
    let runtime = tokio::runtime::Runtime::new().unwrap();
    let reason = runtime.block_on(failure(b"", b"*1\r\n".repeat(1000), NO_LIMIT));
    assert!(reason.contains("not a Redis server"), "{reason}");
}
