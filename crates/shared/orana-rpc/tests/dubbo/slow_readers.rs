//! Consumers that send many requests but do not read the responses.

use std::collections::HashSet;
use std::sync::atomic::Ordering;
use std::time::Duration;

use bytes::BytesMut;
use orana_rpc::dubbo::ServerOptions;

use super::shop;
use super::wire::{Wire, request, request_large};

const MEGABYTE: i32 = 1 << 20;

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn buffered_requests_wait_until_the_consumer_reads_responses() {
    const CALLS: i64 = 150;
    let served = shop::serve().await;
    let mut wire = Wire::connect(served.port()).await;
    let mut requests = BytesMut::new();
    for id in 0..CALLS {
        requests.extend_from_slice(&request(id, "megabyte", ""));
    }
    wire.send(&requests).await;
    let performed = || served.megabytes.load(Ordering::Relaxed);
    shop::until("some calls are done", || performed() > 4).await;
    tokio::time::sleep(Duration::from_millis(500)).await;
    // The server queues 8 MiB and has started up to 16 more calls. The kernel decides how much the sockets hold.
    assert!(performed() < 100, "{} responses were created", performed());
    let mut answered = HashSet::new();
    for _ in 0..CALLS {
        let (header, _) = wire.frame().await.expect("a response");
        assert!((0..CALLS).contains(&header.id) && answered.insert(header.id));
    }
    wire.send(&request(CALLS, "echo", "x")).await;
    assert_eq!(wire.frame().await.unwrap().0.id, CALLS);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_consumer_that_reads_again_is_served() {
    let served = shop::serve().await;
    for _ in 0..2 {
        let mut wire = Wire::connect(served.port()).await;
        wire.send(
            &[
                &request_large(1, 7 * MEGABYTE, 0)[..],
                &request_large(2, 7 * MEGABYTE, 0),
            ]
            .concat(),
        )
        .await;
        tokio::time::sleep(Duration::from_millis(200)).await;
        for _ in 1..=2 {
            assert!(wire.frame().await.is_some());
        }
        wire.send(&request(3, "echo", "x")).await;
        assert_eq!(wire.frame().await.unwrap().0.id, 3);
    }
}

#[tokio::test]
async fn the_connection_closes_if_unsent_responses_exceed_the_limit() {
    let mut options = ServerOptions::default();
    options.max_queued_bytes = 16 << 20;
    let served = shop::serve_with(options, "").await;
    let mut wire = Wire::connect(served.port()).await;
    for id in 0..20 {
        wire.send(&request_large(id, 4 * MEGABYTE, 200)).await;
    }
    shop::until("the connection is aborted", || served.server.connections() == 0).await;
    let mut frames = 0;
    while wire.frame().await.is_some() {
        frames += 1;
    }
    assert!(frames < 20, "the other responses must be dropped");
}

#[tokio::test]
async fn a_consumer_that_does_not_read_reaches_the_idle_timeout() {
    let mut options = ServerOptions::default();
    options.idle_timeout = Duration::from_millis(500);
    let served = shop::serve_with(options, "").await;
    let mut wire = Wire::connect(served.port()).await;
    let requests: Vec<u8> = (0..30).flat_map(|id| request(id, "megabyte", "")).collect();
    wire.send(&requests).await;
    // The first response shows that the server has the connection. The others stay unread.
    assert!(wire.frame().await.is_some());
    shop::until("it is closed", || served.server.connections() == 0).await;
}
