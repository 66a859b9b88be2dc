//! Tests which lists a subscriber is sent, and when.

use orana_catalog::ListProgress;

use super::*;

#[tokio::test]
async fn each_new_subscriber_gets_the_list_as_a_push() {
    let dir = tempfile::tempdir().expect("a directory");
    let adapter = adapter(dir.path()).await;
    let provider = TestClient::connect(&adapter, 1).await;
    provider.register(8080).await;
    let mut subscribers = Vec::new();
    for port in [2, 3] {
        let mut subscriber = TestClient::connect(&adapter, port).await;
        let subscribe = SubscribeServiceRequest::new(service(), true, String::new());
        subscriber.call(subscribe).await.expect("subscribed");
        assert!(matches!(subscriber.push().await, ServerPush::Service(list) if ports(&list) == [8080]));
        subscribers.push(subscriber);
    }
}

#[tokio::test]
async fn a_provider_that_reconnects_causes_no_push_but_a_repeated_subscription_gets_one() {
    let dir = tempfile::tempdir().expect("a directory");
    let adapter = adapter(dir.path()).await;
    let first = TestClient::connect(&adapter, 1).await;
    first.register(8080).await;
    let other = TestClient::connect(&adapter, 2).await;
    other.register(8081).await;
    let mut subscriber = TestClient::connect(&adapter, 3).await;
    subscriber.subscribe().await;
    assert_eq!(subscriber.pushed_ports().await, [8080, 8081]);

    let reconnected = TestClient::connect(&adapter, 4).await;
    reconnected.register(8080).await;
    let instance = Instance::new("10.0.0.1", 8080, BTreeMap::new());
    let request = InstanceRequest::new(service(), RegisterOp::DeregisterInstance, instance);
    first.call(request).await.expect("deregistered");
    subscriber.expect_no_push().await;

    subscriber.subscribe().await;
    assert_eq!(subscriber.pushed_ports().await, [8080, 8081]);
}

#[tokio::test]
async fn a_slow_subscriber_gets_only_the_newest_list_and_counts_as_behind_until_then() {
    let dir = tempfile::tempdir().expect("a directory");
    let adapter = adapter(dir.path()).await;
    let directories = [service_id("", "", "shop").expect("valid").directory().clone()];
    let is_current = || {
        Vec::from_iter(
            adapter
                .subscribers(&directories)
                .iter()
                .map(|one| one.subscriber.progress == ListProgress::Current),
        )
    };
    let provider = TestClient::connect(&adapter, 1).await;
    provider.register(8080).await;
    let mut slow = TestClient::connect(&adapter, 2).await;
    slow.subscribe().await;
    let unanswered = slow.message().await;
    let mut fast = TestClient::connect(&adapter, 3).await;
    fast.subscribe().await;

    for port in 8081..=8085 {
        provider.register(port).await;
        while fast.pushed_ports().await != [port] {}
    }
    fast.expect_no_push().await;
    assert_eq!(is_current(), [false, true]);

    slow.acknowledge(&unanswered);
    assert_eq!(slow.pushed_ports().await, [8085]);
    slow.expect_no_push().await;
    assert_eq!(is_current(), [true, true]);
}

#[tokio::test]
async fn subscribers_share_one_message_which_is_compressed_for_those_that_accept_it() {
    let dir = tempfile::tempdir().expect("a directory");
    let adapter = adapter(dir.path()).await;
    let mut subscribers = Vec::new();
    let encodings = [
        AcceptedEncoding::Gzip,
        AcceptedEncoding::Gzip,
        AcceptedEncoding::Identity,
    ];
    for (port, encoding) in (1..).zip(encodings) {
        subscribers.push(TestClient::connect_with(&adapter, port, encoding, "").await);
        subscribers[usize::from(port) - 1].subscribe().await;
    }
    subscribers[0].expect_no_push().await;

    let metadata = BTreeMap::from([("routes".to_owned(), "/orders ".repeat(2_000))]);
    let instance = Instance::new("10.0.0.1", 8080, metadata);
    let request = InstanceRequest::new(service(), RegisterOp::RegisterInstance, instance);
    subscribers[0].call(request).await.expect("registered");

    let mut messages = Vec::new();
    for subscriber in &mut subscribers {
        messages.push(subscriber.message().await);
    }
    assert_eq!(messages[0].as_ptr(), messages[1].as_ptr());
    assert!(messages[0].len() < messages[2].len() / 10);
    assert_eq!(unframe(&messages[0]), unframe(&messages[2]));
    assert!(matches!(subscribers[0].acknowledge(&messages[0]), ServerPush::Service(list) if ports(&list) == [8080]));
}

#[tokio::test]
async fn a_subscriber_that_polls_a_change_which_is_then_undone_gets_a_push() {
    let dir = tempfile::tempdir().expect("a directory");
    let adapter = adapter(dir.path()).await;
    let provider = TestClient::connect(&adapter, 1).await;
    provider.register(8080).await;
    let mut subscriber = TestClient::connect(&adapter, 2).await;
    subscriber.subscribe().await;
    let unanswered = subscriber.message().await;

    // The push in flight holds back both changes.
    provider.register(8081).await;
    assert_eq!(subscriber.ports().await, [8081]);
    provider.register(8080).await;
    subscriber.acknowledge(&unanswered);

    while subscriber.pushed_ports().await != [8080] {}
    subscriber.expect_no_push().await;
    assert_eq!(subscriber.ports().await, [8080]);
    subscriber.expect_no_push().await;
}

#[tokio::test]
async fn each_server_counts_only_its_own_pushes() {
    let dirs = [tempfile::tempdir(), tempfile::tempdir()].map(|dir| dir.expect("a directory"));
    for dir in &dirs {
        let adapter = adapter(dir.path()).await;
        let mut client = TestClient::connect(&adapter, 1).await;
        client.register(8080).await;
        let subscribe = SubscribeServiceRequest::new(service(), true, String::new());
        client.call(subscribe).await.expect("subscribed");
        assert!(matches!(client.push().await, ServerPush::Service(_)));
        assert_eq!(adapter.traffic.sent_lists.load(Ordering::Relaxed), 1);
    }
}

#[tokio::test]
async fn an_empty_list_is_pushed_to_a_new_subscriber_only_after_a_delay() {
    let dir = tempfile::tempdir().expect("a directory");
    let adapter = adapter(dir.path()).await;
    let mut subscriber = TestClient::connect(&adapter, 2).await;
    let subscribe = SubscribeServiceRequest::new(service(), true, String::new());
    let started = tokio::time::Instant::now();
    subscriber.call(subscribe).await.expect("subscribed");

    tokio::time::pause();
    let pushed = subscriber.push().await;

    assert!(matches!(pushed, ServerPush::Service(list) if ports(&list).is_empty()));
    assert!(started.elapsed() >= super::super::topic_publisher::EMPTY_LIST_DELAY);
}

#[tokio::test]
async fn an_empty_list_is_repeated_at_once_after_the_time_was_set_back() {
    let dir = tempfile::tempdir().expect("a directory");
    let adapter = adapter(dir.path()).await;
    let mut subscriber = TestClient::connect(&adapter, 2).await;
    let subscribe = SubscribeServiceRequest::new(service(), true, String::new());
    let started = tokio::time::Instant::now();
    subscriber.call(subscribe).await.expect("subscribed");
    tokio::time::pause();
    tokio::time::sleep(Duration::from_millis(100)).await;

    adapter.catalog.member().signal_time_setback();
    let pushed = subscriber.push().await;

    assert!(matches!(pushed, ServerPush::Service(list) if ports(&list).is_empty()));
    assert!(started.elapsed() < super::super::topic_publisher::EMPTY_LIST_DELAY);
}

#[tokio::test(flavor = "multi_thread")]
async fn queries_and_pushes_of_a_large_service_have_each_write_that_was_acknowledged_before() {
    const LARGE: u16 = 600;
    let dir = tempfile::tempdir().expect("a directory");
    let adapter = adapter(dir.path()).await;
    let caller = caller(&adapter);
    let service = service_id("", "", "shop").expect("a service");
    let register = async |port| {
        let instance = Instance::new("10.0.0.1", port, BTreeMap::new());
        adapter
            .naming
            .register(&caller, &service, instance)
            .await
            .expect("registered");
    };
    futures_util::future::join_all((0..LARGE).map(register)).await;
    let reader = TestClient::connect(&adapter, 1).await;
    let mut subscriber = TestClient::connect(&adapter, 2).await;
    subscriber.subscribe().await;

    let write_and_read = async |first: u16| {
        for port in first..first + 5 {
            register(port).await;
            assert!(reader.ports().await.contains(&port), "{port}");
        }
    };
    futures_util::future::join_all((0..8).map(|writer| write_and_read(LARGE + 5 * writer))).await;

    while subscriber.pushed_ports().await.len() < usize::from(LARGE) + 40 {}
}
