//! The Nacos client with a fake server that behaves like the original where r-nacos differs, or
//! incorrectly.

use std::collections::HashMap;
use std::sync::Arc;
use std::time::Duration;

use futures_util::future::join_all;
use orana_core::{Category, ServiceUrl};
use orana_discovery::backend::{BACKENDS, ConnectionStatus, RegistryBackend, SnapshotReceiver};
use orana_discovery::discovery::{PlainServices, ServiceInstance};
use orana_discovery::{RegistryErrorKind, ServiceQuery};
use orana_wire::nacos::{MAX_MESSAGE_BYTES, Payload};
use tokio::time::timeout;

use crate::fake_nacos::Fake;

const PROVIDERS: &str = "providers:com.a.B::";

fn provider(port: u16) -> ServiceUrl {
    ServiceUrl::parse(&format!("dubbo://127.0.0.1:{port}/com.a.B?interface=com.a.B")).unwrap()
}

fn open(url: &str) -> Arc<dyn RegistryBackend> {
    let row = BACKENDS.iter().find(|row| row.scheme == "nacos").unwrap();
    (row.connect)(&ServiceUrl::parse(url).unwrap()).unwrap()
}

fn query() -> ServiceQuery {
    ServiceQuery::from_url(&ServiceUrl::parse("consumer://h/com.a.B").unwrap()).unwrap()
}

async fn ports(watching: &mut SnapshotReceiver) -> Vec<u16> {
    let told = timeout(Duration::from_secs(60), watching.recv()).await.expect("a list");
    let snapshot = told.expect("the watch is active");
    let providers = snapshot.get(Category::Providers).unwrap();
    providers.iter().filter_map(ServiceUrl::port).collect()
}

#[tokio::test]
async fn a_server_that_replaces_registrations_receives_the_complete_set_each_time() {
    let server = Fake::start().await;
    let backend = open(&server.url());
    backend.register(&provider(1)).await.unwrap();
    let publishing = [2, 3, 4].map(provider);
    for published in join_all(publishing.iter().map(|url| backend.register(url))).await {
        published.unwrap();
    }
    assert_eq!(server.ports(PROVIDERS), [1, 2, 3, 4]);
    backend.unregister(&provider(2)).await.unwrap();
    assert_eq!(server.ports(PROVIDERS), [1, 3, 4]);
    for port in [1, 3] {
        backend.unregister(&provider(port)).await.unwrap();
    }
    assert_eq!(server.ports(PROVIDERS), [4]);
    // Unregistering an unknown URL succeeds without a request.
    backend.unregister(&provider(1)).await.unwrap();
    backend.unregister(&provider(4)).await.unwrap();
    assert_eq!(server.ports(PROVIDERS), [0u64; 0]);
    let heard = server.lock().heard.clone();
    let deregistered = heard
        .iter()
        .filter(|(_, body)| body["type"] == "deregisterInstance")
        .count();
    assert_eq!(deregistered, 1, "one request removes all instances of the connection");
}

#[tokio::test]
async fn a_rejected_url_fails_alone_with_the_reason() {
    let server = Fake::start().await;
    server.lock().rejected_ports.insert(13);
    let backend = open(&server.url());
    backend.register(&provider(1)).await.unwrap();
    let all: Vec<_> = (2..=20).map(provider).collect();
    let published = join_all(all.iter().map(|url| backend.register(url))).await;
    for (url, published) in all.iter().zip(published) {
        match published {
            Ok(()) => assert_ne!(url.port(), Some(13)),
            Err(error) => {
                assert_eq!((url.port(), error.kind()), (Some(13), RegistryErrorKind::Invalid));
                assert!(
                    error.to_string().contains("1024") && error.to_string().contains(PROVIDERS),
                    "{error}"
                );
            }
        }
    }
    assert_eq!(
        server.ports(PROVIDERS),
        (1..=20).filter(|port| *port != 13).collect::<Vec<_>>()
    );
}

#[tokio::test]
async fn a_registration_that_timed_out_can_be_removed_and_repeated() {
    let server = Fake::start().await;
    let backend = open(&format!("{}&timeout=2000", server.url()));
    backend.register(&provider(1)).await.unwrap();
    let in_silence = || server.lock().unanswered = 1;

    in_silence();
    let error = backend.register(&provider(2)).await.unwrap_err();
    assert_eq!(error.kind(), RegistryErrorKind::TimedOut);
    assert_eq!(server.ports(PROVIDERS), [1, 2]);
    backend.unregister(&provider(2)).await.unwrap();
    assert_eq!(server.ports(PROVIDERS), [1]);

    in_silence();
    backend.unregister(&provider(1)).await.unwrap_err();
    assert_eq!(server.ports(PROVIDERS), [0u64; 0]);
    backend.register(&provider(1)).await.unwrap();
    assert_eq!(server.ports(PROVIDERS), [1]);
}

#[tokio::test]
async fn a_health_check_does_not_wait_for_slow_requests() {
    let server = Fake::start().await;
    let backend = open(&format!("{}&timeout=600000", server.url()));
    backend.register(&provider(1)).await.unwrap();
    server.lock().unanswered = usize::MAX;
    let url = |number| ServiceUrl::parse(&format!("dubbo://127.0.0.1:1/com.a.B{number}")).unwrap();
    let urls: Vec<_> = (0..100).map(url).collect();
    let before = server.count("HealthCheckRequest");
    let checked = server.until("a health check", |shared| {
        let checks = shared.heard.iter().filter(|(kind, _)| kind == "HealthCheckRequest");
        checks.count() > before
    });
    tokio::select! {
        _ = join_all(urls.iter().map(|url| backend.register(url))) => panic!("the session has ended"),
        () = checked => assert_eq!(backend.connection_status().borrow().epoch(), Some(1)),
    }
}

#[tokio::test]
async fn persistent_urls_are_registered_over_grpc_if_supported() {
    let server = Fake::start().await;
    let backend = open(&server.url());
    let stays = ServiceUrl::parse("dubbo://127.0.0.1:1/com.a.B?dynamic=false&interface=com.a.B").unwrap();
    backend.register(&stays).await.unwrap();
    assert_eq!(
        (server.count("PersistentInstanceRequest"), server.ports(PROVIDERS)),
        (1, vec![1])
    );
    backend.unregister(&stays).await.unwrap();
    assert_eq!(server.ports(PROVIDERS), [0u64; 0]);
}

#[tokio::test]
async fn pushes_are_acknowledged_and_invalid_messages_are_skipped() {
    let server = Fake::start().await;
    let backend = open(&server.url());
    let mut watching = backend.watch(&query()).await.unwrap();
    assert_eq!(ports(&mut watching).await, [0u16; 0]);
    backend.register(&provider(1)).await.unwrap();

    server.push("NotifySubscriberRequest", "<html>");
    server.push("NotifySubscriberRequest", r#"{"requestId":"1"}"#);
    server.push("Nonsense", "{}");
    server.push_list("providers:com.a.NeverAskedFor::", "2");
    server.push("ClientDetectionRequest", r#"{"requestId":"3"}"#);
    server.push("SomethingOfTheFutureRequest", r#"{"requestId":"4","more":[1,{}]}"#);
    server.push_list(PROVIDERS, "5");
    assert_eq!(ports(&mut watching).await, [1]);
    // An older list after a newer one is ignored.
    let older = format!(r#"{{"requestId":"6","serviceInfo":{{"name":"{PROVIDERS}","lastRefTime":1,"hosts":[]}}}}"#);
    server.push("NotifySubscriberRequest", older);
    backend.register(&provider(2)).await.unwrap();
    server.push_list(PROVIDERS, "7");
    assert_eq!(ports(&mut watching).await, [1, 2]);
    for (kind, id) in [
        ("SetupAckResponse", "0"),
        ("NotifySubscriberResponse", "2"),
        ("ClientDetectionResponse", "3"),
        ("SomethingOfTheFutureResponse", "4"),
        ("NotifySubscriberResponse", "5"),
        ("NotifySubscriberResponse", "6"),
        ("NotifySubscriberResponse", "7"),
    ] {
        let answered = |heard: &str, body: &serde_json::Value| {
            heard == kind && body["requestId"] == id && body["resultCode"] == 200
        };
        server
            .until(id, |shared| {
                shared.heard.iter().any(|(heard, body)| answered(heard, body))
            })
            .await;
    }
}

#[tokio::test]
async fn providers_stay_current_when_the_server_clock_is_set_back() {
    let server = Fake::start().await;
    let backend = open(&server.url());
    let mut watching = backend.watch(&query()).await.unwrap();
    assert_eq!(ports(&mut watching).await, [0u16; 0]);

    for port in 1..=2 {
        server.lock().clock -= 3_600_000;
        backend.register(&provider(port)).await.unwrap();
        server.push_list(PROVIDERS, "1");
        assert_eq!(ports(&mut watching).await, Vec::from_iter(1..=port));
    }
}

#[tokio::test]
async fn instances_stay_current_when_the_server_clock_is_set_back() {
    let server = Fake::start().await;
    let registries = [ServiceUrl::parse(&server.url()).unwrap()];
    let services = PlainServices::default();
    let mut known = services.watch(&registries, "shop").await.unwrap();

    for port in 1..=2 {
        server.lock().clock -= 3_600_000;
        let instance = ServiceInstance::new("shop", "127.0.0.1", port);
        let registration = services.register(&registries, &instance).await.unwrap();
        server.push_list("shop", "1");
        let listed = known.wait_for(|known| known.instances.iter().any(|instance| instance.port() == port));
        timeout(Duration::from_secs(60), listed).await.expect("a list").unwrap();
        registration.unregister().await;
    }
}

fn cause_a_failing_reread(server: &Fake, service: &str) {
    let failure = Payload::new("ErrorResponse", r#"{"resultCode":500,"errorCode":500}"#, HashMap::new());
    server.lock().instead.push(failure);
    server.lock().clock -= 3_600_000;
    server.push_list(service, "1");
}

#[tokio::test]
async fn a_watch_of_providers_survives_a_failed_reread() {
    let server = Fake::start().await;
    let backend = open(&server.url());
    backend.register(&provider(1)).await.unwrap();
    let mut watching = backend.watch(&query()).await.unwrap();
    assert_eq!(ports(&mut watching).await, [1]);
    backend.register(&provider(2)).await.unwrap();

    cause_a_failing_reread(&server, PROVIDERS);
    assert_eq!(ports(&mut watching).await, [1, 2]);
    assert_eq!(server.count("SubscribeServiceRequest"), 3);
}

#[tokio::test]
async fn instances_stay_current_when_a_reread_fails() {
    let server = Fake::start().await;
    let registries = [ServiceUrl::parse(&server.url()).unwrap()];
    let services = PlainServices::default();
    let mut known = services.watch(&registries, "shop").await.unwrap();
    let instance = ServiceInstance::new("shop", "127.0.0.1", 1);
    let _registration = services.register(&registries, &instance).await.unwrap();

    cause_a_failing_reread(&server, "shop");
    let listed = known.wait_for(|known| known.instances.len() == 1);
    timeout(Duration::from_secs(60), listed).await.expect("a list").unwrap();
    assert_eq!(server.count("SubscribeServiceRequest"), 3);
}

#[tokio::test]
async fn a_new_watch_does_not_inherit_the_response_to_an_abandoned_one() {
    let server = Fake::start().await;
    let backend = open(&format!("{}&timeout=60000", server.url()));
    let query = query();
    server.lock().holds_subscriptions = true;
    tokio::select! {
        _ = backend.watch(&query) => panic!("the server holds the response"),
        () = server.until_heard("SubscribeServiceRequest", 1) => {}
    }
    // The session looks for closed watches once a second.
    tokio::time::sleep(Duration::from_millis(1500)).await;
    backend.register(&provider(1)).await.unwrap();
    server.push_list(PROVIDERS, "1");
    server.until_heard("NotifySubscriberResponse", 1).await;

    let release = async {
        tokio::time::sleep(Duration::from_millis(100)).await;
        server.lock().holds_subscriptions = false;
    };
    let (watching, ()) = tokio::join!(backend.watch(&query), release);
    assert_eq!(ports(&mut watching.unwrap()).await, [1]);
}

#[tokio::test]
async fn a_push_that_overtakes_the_first_list_of_instances_is_kept() {
    overtake_the_first_list(0).await;
    overtake_the_first_list(3_600_000).await;
}

/// The server's clock goes back by `clock_setback` milliseconds between the response and the push.
async fn overtake_the_first_list(clock_setback: i64) {
    let server = Fake::start().await;
    let registries = [ServiceUrl::parse(&server.url()).unwrap()];
    let (consumer, provider) = (PlainServices::default(), PlainServices::default());
    server.lock().holds_subscriptions = true;

    let overtake = async {
        server.until_heard("SubscribeServiceRequest", 1).await;
        let instance = ServiceInstance::new("shop", "127.0.0.1", 1);
        let registration = provider.register(&registries, &instance).await.unwrap();
        server.lock().clock -= clock_setback;
        server.push_list("shop", "1");
        // Both clients acknowledge the push.
        server.until_heard("NotifySubscriberResponse", 2).await;
        server.lock().holds_subscriptions = false;
        registration
    };
    let (known, _registration) = tokio::join!(consumer.watch(&registries, "shop"), overtake);
    let mut known = known.unwrap();
    let listed = known.wait_for(|known| known.instances.len() == 1);
    timeout(Duration::from_secs(60), listed).await.expect("a list").unwrap();
}

#[tokio::test]
async fn an_invalid_response_fails_only_its_own_request() {
    let server = Fake::start().await;
    let backend = open(&server.url());
    backend.register(&provider(1)).await.unwrap();
    for (kind, body) in [
        ("SubscribeServiceResponse", "<html>"),
        ("SubscribeServiceResponse", r#"{"resultCode":200}"#),
        ("SubscribeServiceResponse", r#"{"resultCode":200,"serviceInfo":7}"#),
        ("InstanceResponse", r#"{"resultCode":200}"#),
        ("", ""),
    ] {
        let nonsense = Payload::new(kind, body, HashMap::new());
        server.lock().instead.push(nonsense);
        let error = backend.watch(&query()).await.map(drop).unwrap_err();
        assert_eq!(error.kind(), RegistryErrorKind::Failed, "{kind} {body}: {error}");
    }
    let mut watching = backend.watch(&query()).await.unwrap();
    assert_eq!(ports(&mut watching).await, [1]);
    assert_eq!(backend.connection_status().borrow().epoch(), Some(1));
}

#[tokio::test]
async fn an_oversized_message_fails_only_its_own_request() {
    let server = Fake::start().await;
    let backend = open(&server.url());
    backend.register(&provider(1)).await.unwrap();
    let padding = "x".repeat(MAX_MESSAGE_BYTES);
    let oversized = Payload::new("SubscribeServiceResponse", padding.clone(), HashMap::new());
    server.lock().instead.push(oversized);
    let of_response = backend.watch(&query()).await.map(drop).unwrap_err();
    let long_url = provider(2).edit().set("padding", &*padding).build();
    let of_request = backend.register(&long_url).await.unwrap_err();
    for error in [of_response, of_request] {
        assert_eq!(error.kind(), RegistryErrorKind::Failed, "{error}");
        assert!(error.to_string().contains(&MAX_MESSAGE_BYTES.to_string()), "{error}");
    }
    let mut watching = backend.watch(&query()).await.unwrap();
    assert_eq!(ports(&mut watching).await, [1]);
    assert_eq!(backend.connection_status().borrow().epoch(), Some(1));
}

#[tokio::test]
async fn a_redirected_client_reconnects_and_can_register_again() {
    let (one, other) = (Fake::start().await, Fake::start().await);
    let backup = other.url().replace("nacos://", "").replace("?grpc-port-offset=0", "");
    let backend = open(&format!("{}&backup={backup}", one.url()));
    backend.register(&provider(1)).await.unwrap();
    let mut watching = backend.watch(&query()).await.unwrap();
    assert_eq!(ports(&mut watching).await, [1]);
    let (from, to) = if one.ports(PROVIDERS).is_empty() {
        (&other, &one)
    } else {
        (&one, &other)
    };
    from.lock().clock = 1_000;
    backend.register(&provider(2)).await.unwrap();
    from.push_list(PROVIDERS, "0");
    assert_eq!(ports(&mut watching).await, [1, 2]);
    from.push(
        "ConnectResetRequest",
        r#"{"requestId":"1","serverIp":"127.0.0.1","serverPort":"1"}"#,
    );
    let mut link = backend.connection_status();
    let again = timeout(
        Duration::from_secs(60),
        link.wait_for(|link| *link == ConnectionStatus::Connected { epoch: 2 }),
    )
    .await;
    again.unwrap().unwrap();
    assert_eq!(from.count("ConnectResetResponse"), 1);
    assert!(watching.recv().await.is_none(), "the watch has ended with its session");
    backend.register(&provider(1)).await.unwrap();
    assert_eq!(to.ports(PROVIDERS), [1]);

    // The clock of this server is behind that of the other one, and its lists count nevertheless.
    let mut watching = backend.watch(&query()).await.unwrap();
    assert_eq!(ports(&mut watching).await, [1]);
    backend.register(&provider(3)).await.unwrap();
    to.push_list(PROVIDERS, "2");
    assert_eq!(ports(&mut watching).await, [1, 3]);
}
