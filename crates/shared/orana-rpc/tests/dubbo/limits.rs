//! All limits, and the errors above them.

use std::sync::Arc;
use std::sync::atomic::Ordering;

use orana_core::{CallOptions, RpcErrorCode};
use orana_rpc::dubbo::{ClientOptions, ServerOptions};
use orana_wire::dubbo::ResponseStatus;

use super::shop::{self, TEXT, call};
use super::wire::{Wire, request_with_budget};

#[tokio::test]
async fn a_request_over_the_limit_is_not_sent() {
    let served = shop::serve().await;
    let invoker = served.invoker("payload=1000").await;
    let error = shop::echo(&*invoker, &"x".repeat(1000)).await.unwrap_err();
    assert_eq!(error.code(), RpcErrorCode::Serialization);
    assert!(error.message().starts_with("Data length too large: 1"), "{error}");
    assert_eq!(shop::echo(&*invoker, "x").await.unwrap(), "x");
}

#[tokio::test]
async fn a_request_over_the_provider_limit_fails_only_itself() {
    let mut options = ServerOptions::default();
    options.max_payload = 1000;
    let served = shop::serve_with(options, "").await;
    let invoker = served.invoker("").await;
    let error = shop::echo(&*invoker, &"x".repeat(100_000)).await.unwrap_err();
    assert!(
        error
            .message()
            .starts_with("rejected with BAD_REQUEST: Data length too large: 10"),
        "{error}"
    );
    assert_eq!(shop::echo(&*invoker, "x").await.unwrap(), "x");
    assert_eq!(served.server.connections(), 1);
}

#[tokio::test]
async fn a_result_over_the_limit_of_either_side_fails_only_its_call() {
    let mut options = ServerOptions::default();
    options.max_payload = 10_000;
    let served = shop::serve_with(options, "").await;
    let large = call("large", "I", &[&20_000]);
    let invoker = served.invoker("").await;
    let error = invoker.invoke(&large).await.unwrap_err();
    assert!(
        error
            .message()
            .starts_with("rejected with SERIALIZATION_ERROR: Data length too large"),
        "{error}"
    );
    let narrow = served.invoker("payload=1000").await;
    let error = narrow.invoke(&call("large", "I", &[&5000])).await.unwrap_err();
    assert_eq!(error.code(), RpcErrorCode::Serialization);
    assert!(error.message().starts_with("Data length too large: 50"), "{error}");
    for invoker in [invoker, narrow] {
        assert_eq!(shop::echo(&*invoker, "x").await.unwrap(), "x");
    }
}

#[tokio::test]
async fn calls_over_the_concurrency_limit_are_rejected() {
    let mut options = ServerOptions::default();
    options.max_calls = 2;
    let served = shop::serve_with(options, "").await;
    let invoker = served.invoker("").await;
    let running: Vec<_> = (0..2)
        .map(|_| {
            let invoker = Arc::clone(&invoker);
            tokio::spawn(async move { invoker.invoke(&call("block_until_noted", "", &[])).await })
        })
        .collect();
    shop::until("both calls are running", || served.server.calls() == 2).await;
    let error = shop::pause(&*invoker, 1).await.unwrap_err();
    assert!(
        error
            .message()
            .starts_with("rejected with SERVER_THREADPOOL_EXHAUSTED: 2 calls"),
        "{error}"
    );
    assert!(error.retryable());
    served.notes.fetch_add(1, Ordering::Relaxed);
    for call in running {
        call.await.unwrap().unwrap();
    }
    shop::until("both calls have ended", || served.server.calls() == 0).await;
    shop::pause(&*invoker, 1).await.unwrap();
}

#[tokio::test]
async fn the_number_of_pending_calls_is_limited_and_cancelled_calls_free_their_slot() {
    let served = shop::serve().await;
    let mut options = ClientOptions::default();
    options.max_pending_requests = 2;
    let invoker = shop::connect_with(options, served.port(), "").await.unwrap();
    let pauses: Vec<_> = (0..2)
        .map(|_| {
            let invoker = Arc::clone(&invoker);
            tokio::spawn(async move { shop::pause(&*invoker, 60_000).await })
        })
        .collect();
    shop::until("both wait", || served.server.calls() == 2).await;
    let error = shop::echo(&*invoker, "x").await.unwrap_err();
    assert_eq!(error.code(), RpcErrorCode::LimitExceeded);
    assert!(error.message().contains("2 pending calls"), "{error}");
    pauses[0].abort();
    shop::until_async("one call was cancelled", async || {
        shop::echo(&*invoker, "x").await.is_ok()
    })
    .await;
}

#[tokio::test]
async fn requests_to_a_provider_that_does_not_read_use_limited_memory() {
    let listener = tokio::net::TcpListener::bind("127.0.0.1:0").await.unwrap();
    let mut options = ClientOptions::default();
    options.max_queued_bytes = 1 << 20;
    let port = listener.local_addr().unwrap().port();
    let invoker = shop::connect_with(options, port, "").await.unwrap();
    let _socket = listener.accept().await.unwrap();
    let one_way = CallOptions {
        one_way: true,
        ..CallOptions::default()
    };
    let text = "x".repeat(100_000);
    let note = shop::with_options(call("note", TEXT, &[&text]), one_way);
    let mut sent = 0;
    let error = loop {
        match invoker.invoke(&note).await {
            Ok(_) => sent += 1,
            Err(error) => break error,
        }
        assert!(sent < 1000, "the limit must be far below 100 MB");
        tokio::task::yield_now().await;
    };
    assert_eq!(error.code(), RpcErrorCode::LimitExceeded);
    assert!(error.message().contains("does not read"), "{error}");
}

#[tokio::test]
async fn connections_over_the_limit_are_closed_at_once() {
    let mut options = ServerOptions::default();
    options.max_connections = 1;
    let served = shop::serve_with(options, "").await;
    let first = served.invoker("").await;
    assert_eq!(shop::echo(&*first, "x").await.unwrap(), "x");
    // The connection is accepted and closed at once.
    let second = served.invoker("").await;
    let error = shop::echo(&*second, "x").await.unwrap_err();
    assert_eq!(error.code(), RpcErrorCode::Network);
    drop(first);
    shop::until_async("a connection is free again", async || {
        shop::echo(&*second, "x").await.is_ok()
    })
    .await;
}

#[tokio::test]
async fn a_call_runs_on_the_task_of_its_connection_only_if_its_method_asks_for_it() {
    let served = shop::serve().await;
    let invoker = served.invoker("").await;
    for (method, expected_tasks) in [("task", 3), ("task_inline", 1)] {
        let mut tasks = std::collections::HashSet::new();
        for _ in 0..3 {
            let reply = invoker.invoke(&call(method, "", &[])).await.unwrap();
            tasks.insert(reply.bytes().to_vec());
        }
        assert_eq!(tasks.len(), expected_tasks, "{method}");
    }
}

#[tokio::test]
async fn a_method_declared_as_blocking_never_delays_other_calls() {
    let served = shop::serve().await;
    let invoker = served.invoker("").await;
    let blocked = tokio::spawn({
        let invoker = Arc::clone(&invoker);
        let block = call("block_until_noted", "", &[]);
        async move { invoker.invoke(&block).await }
    });
    shop::until("it blocks", || served.server.calls() == 1).await;
    invoker.invoke(&call("note", TEXT, &[&"x"])).await.unwrap();
    let reply = blocked.await.unwrap().unwrap();
    assert!(
        orana_rpc::decode_reply::<bool>(&reply).unwrap(),
        "the note must run meanwhile"
    );
}

#[tokio::test]
async fn a_call_whose_deadline_has_passed_is_not_started() {
    let served = shop::serve().await;
    let mut wire = Wire::connect(served.port()).await;
    let requests = [
        request_with_budget(1, "block_inline", "J", |out| out.long(300), 60_000),
        request_with_budget(2, "note", TEXT, |out| out.text("late"), 50),
        request_with_budget(3, "note", TEXT, |out| out.text("in time"), 60_000),
    ];
    wire.send(&requests.concat()).await;
    let mut answers = [
        wire.answer().await.unwrap(),
        wire.answer().await.unwrap(),
        wire.answer().await.unwrap(),
    ];
    answers.sort_by_key(|(id, ..)| *id);
    let statuses = answers.clone().map(|(_, status, _)| status);
    assert_eq!(
        statuses,
        [ResponseStatus::OK, ResponseStatus::SERVER_TIMEOUT, ResponseStatus::OK]
    );
    assert!(
        answers[1].2.contains("not started: the deadline of the call passed"),
        "{answers:?}"
    );
    assert_eq!(served.notes.load(Ordering::Relaxed), 1);
}
