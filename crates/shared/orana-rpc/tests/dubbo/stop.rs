//! A graceful shutdown of a provider loses no calls.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering};
use std::time::{Duration, Instant};

use orana_core::{Invoker, RpcErrorCode};
use orana_rpc::dubbo::{ServerOptions, ShutdownReport};

use super::shop;
use super::wire::{self, Wire};

#[tokio::test]
async fn running_calls_are_completed_before_the_connection_closes() {
    let served = shop::serve().await;
    let invoker = served.invoker("").await;
    let waiting = tokio::spawn({
        let invoker = Arc::clone(&invoker);
        async move { invoker.invoke(&shop::call("block_until_noted", "", &[])).await }
    });
    shop::until("the call is running", || served.server.calls() == 1).await;
    let stopping = tokio::spawn(shop::stop(served.server));
    // Longer than the quiet period.
    tokio::time::sleep(Duration::from_millis(500)).await;
    assert!(!stopping.is_finished());
    served.notes.fetch_add(1, Ordering::Relaxed);
    assert_eq!(stopping.await.unwrap(), ShutdownReport { unfinished: 0 });
    waiting.await.unwrap().unwrap();
    shop::until("the connection is closed", || !invoker.is_available()).await;
}

#[tokio::test]
async fn calls_that_exceed_the_shutdown_limit_are_aborted_and_counted() {
    let served = shop::serve().await;
    let invoker = served.invoker("").await;
    let waiting = tokio::spawn({
        let invoker = Arc::clone(&invoker);
        async move { shop::pause(&*invoker, 60_000).await }
    });
    shop::until("the call is running", || served.server.calls() == 1).await;
    let stopped = served.server.stop(Duration::from_millis(300)).await;
    assert_eq!(stopped, ShutdownReport { unfinished: 1 });
    assert_eq!(waiting.await.unwrap().unwrap_err().code(), RpcErrorCode::Network);
    assert_eq!(served.paused.load(Ordering::Relaxed), 0);
}

#[tokio::test]
async fn the_first_call_of_a_connection_with_an_unknown_protocol_is_served_during_shutdown() {
    let mut options = ServerOptions::default();
    (options.http, options.quiet_period) = (true, Duration::from_secs(2));
    let served = shop::serve_with(options, "").await;
    let invoker = served.invoker("").await;
    tokio::time::sleep(Duration::from_millis(20)).await;
    let stopping = tokio::spawn(shop::stop(served.server));
    tokio::time::sleep(Duration::from_millis(20)).await;
    shop::echo(&*invoker, "late").await.unwrap();
    assert_eq!(stopping.await.unwrap(), ShutdownReport { unfinished: 0 });
}

#[tokio::test]
async fn a_partially_received_request_is_served_during_shutdown() {
    let served = shop::serve().await;
    let mut wire = Wire::connect(served.port()).await;
    let request = wire::request(7, "echo", &"x".repeat(40_000));
    let mut parts = request.chunks(4000);
    wire.send(parts.next().unwrap()).await;
    shop::until("it is connected", || served.server.connections() == 1).await;
    let stopping = tokio::spawn(shop::stop(served.server));
    // The pauses are longer than the quiet period.
    for part in parts {
        tokio::time::sleep(Duration::from_millis(100)).await;
        wire.send(part).await;
    }
    loop {
        let (header, _) = wire.frame().await.expect("a response");
        if !header.event {
            assert_eq!(header.id, 7);
            break;
        }
    }
    drop(wire);
    assert_eq!(stopping.await.unwrap(), ShutdownReport { unfinished: 0 });
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn requests_delayed_by_a_slow_consumer_are_served_during_shutdown() {
    const CALLS: i64 = 150;
    let served = shop::serve().await;
    let mut wire = Wire::connect(served.port()).await;
    let requests: Vec<u8> = (0..CALLS).flat_map(|id| wire::request(id, "megabyte", "")).collect();
    wire.send(&requests).await;
    let megabytes = Arc::clone(&served.megabytes);
    shop::until("some calls are done", || megabytes.load(Ordering::Relaxed) > 4).await;
    let stopping = tokio::spawn(shop::stop(served.server));
    tokio::time::sleep(Duration::from_millis(600)).await;
    assert!(megabytes.load(Ordering::Relaxed) < 100, "the other requests must wait");
    let mut answers = 0;
    while let Some((header, _)) = wire.frame().await {
        answers += i64::from(!header.event);
    }
    assert_eq!(answers, CALLS);
    drop(wire);
    assert_eq!(stopping.await.unwrap(), ShutdownReport { unfinished: 0 });
}

#[tokio::test]
async fn an_incomplete_request_delays_the_shutdown_only_up_to_the_limit() {
    let served = shop::serve().await;
    let mut wire = Wire::connect(served.port()).await;
    wire.send(&wire::request(7, "echo", "x")[..20]).await;
    shop::until("it is connected", || served.server.connections() == 1).await;
    let start = Instant::now();
    let stopped = served.server.stop(Duration::from_millis(600)).await;
    assert_eq!(stopped, ShutdownReport { unfinished: 1 });
    assert!(
        start.elapsed() >= Duration::from_millis(600),
        "the request must get the full time"
    );
}

#[tokio::test]
async fn a_server_without_consumers_stops_at_once() {
    let served = shop::serve().await;
    shop::stop(served.server).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn no_call_fails_while_providers_are_replaced_under_load() {
    let over = Arc::new(AtomicBool::new(false));
    let (done, failed) = (Arc::new(AtomicUsize::new(0)), Arc::new(AtomicUsize::new(0)));
    let first = shop::serve().await;
    let second = shop::serve().await;
    let invokers = [first.invoker("").await, second.invoker("").await];
    let callers: Vec<_> = (0..8)
        .map(|number| {
            let (over, done, failed) = (Arc::clone(&over), Arc::clone(&done), Arc::clone(&failed));
            let invokers = invokers.clone();
            tokio::spawn(async move {
                let mut turn = number;
                while !over.load(Ordering::Relaxed) {
                    turn += 1;
                    // Like a directory: uses the available providers in turn.
                    let available: Vec<&Arc<dyn Invoker>> =
                        invokers.iter().filter(|invoker| invoker.is_available()).collect();
                    let invoker = available[turn % available.len()];
                    let result = match turn % 2 {
                        0 => shop::echo(&**invoker, "x").await.map(drop),
                        _ => shop::pause(&**invoker, 5).await,
                    };
                    match result {
                        Ok(()) => done.fetch_add(1, Ordering::Relaxed),
                        Err(error) => {
                            println!("{error}");
                            failed.fetch_add(1, Ordering::Relaxed)
                        }
                    };
                }
            })
        })
        .collect();
    shop::until("the callers run", || done.load(Ordering::Relaxed) > 100).await;
    let stopped = shop::stop(first.server).await;
    assert_eq!(stopped.unfinished, 0);
    let before = done.load(Ordering::Relaxed);
    let continues = || done.load(Ordering::Relaxed) > before + 100;
    shop::until("the other provider continues", continues).await;
    over.store(true, Ordering::Relaxed);
    for caller in callers {
        caller.await.unwrap();
    }
    assert_eq!(failed.load(Ordering::Relaxed), 0);
}
