//! The memory registry simulates the failures of real ones.

use super::*;

fn url(text: &str) -> ServiceUrl {
    ServiceUrl::parse(text).unwrap()
}

fn query() -> ServiceQuery {
    ServiceQuery::from_url(&url("consumer://h/com.a.B")).unwrap()
}

fn ports(snapshot: Option<ServiceSnapshot>) -> Vec<u16> {
    let snapshot = snapshot.expect("a snapshot");
    let providers = snapshot.get(Category::Providers).expect("providers");
    providers.iter().map(|url| url.port().unwrap()).collect()
}

#[tokio::test]
async fn a_registered_url_is_visible_to_other_sessions_until_its_session_ends() {
    let registry = MemoryRegistry::named("what_one_session_publishes");
    let (provider, consumer) = (registry.connect(), registry.connect());
    let mut receiver = consumer.watch(&query()).await.unwrap();
    assert_eq!(ports(receiver.try_recv()), [0; 0]);
    provider.register(&url("dubbo://h:1/com.a.B")).await.unwrap();
    provider.register(&url("dubbo://h:1/com.a.B")).await.unwrap();
    assert_eq!(ports(receiver.recv().await), [1]);
    let persistent = url("dubbo://h:2/com.a.B?dynamic=false");
    provider.register(&persistent).await.unwrap();
    provider.close().await;
    assert_eq!(ports(receiver.recv().await), [2]);
    consumer.unregister(&persistent).await.unwrap();
    assert_eq!(ports(receiver.recv().await), [0; 0]);
    let error = provider.register(&persistent).await.unwrap_err();
    assert_eq!(error.kind(), RegistryErrorKind::Closed);
}

#[tokio::test]
async fn a_reconnect_keeps_the_session_and_sends_the_lists_again() {
    let registry = MemoryRegistry::named("a_short_cut");
    let backend = registry.connect();
    let link = backend.connection_status();
    backend.register(&url("dubbo://h:1/com.a.B")).await.unwrap();
    let mut receiver = backend.watch(&query()).await.unwrap();
    receiver.try_recv();
    registry.disconnect();
    assert!(!link.borrow().is_connected());
    assert!(
        backend
            .register(&url("dubbo://h:2/com.a.B"))
            .await
            .unwrap_err()
            .retryable()
    );
    registry.reconnect();
    assert_eq!(link.borrow().epoch(), Some(1));
    assert_eq!(ports(receiver.recv().await), [1]);
}

#[tokio::test]
async fn a_lost_session_ends_its_watches_and_removes_dynamic_urls() {
    let registry = MemoryRegistry::named("a_lost_session");
    let backend = registry.connect();
    backend.register(&url("dubbo://h:1/com.a.B")).await.unwrap();
    backend
        .register(&url("dubbo://h:2/com.a.B?dynamic=false"))
        .await
        .unwrap();
    let mut receiver = backend.watch(&query()).await.unwrap();
    receiver.try_recv();
    registry.lose_sessions();
    assert_eq!(backend.connection_status().borrow().epoch(), Some(2));
    assert!(receiver.recv().await.is_none());
    assert_eq!(ports(backend.lookup(&query()).await.unwrap().pop()), [2]);
}

#[tokio::test]
async fn wrong_credentials_differ_from_a_lost_connection() {
    let registry = MemoryRegistry::named("wrong_credentials");
    let backend = registry.connect();
    registry.reject(Some("no such user"));
    assert!(matches!(
        &*backend.connection_status().borrow(),
        ConnectionStatus::Rejected { .. }
    ));
    let error = backend.lookup(&query()).await.unwrap_err();
    assert_eq!(error.kind(), RegistryErrorKind::Rejected);
    assert!(error.to_string().contains("no such user"));
}
