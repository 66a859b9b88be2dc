//! Tests that the writes of one connection take effect in the order of their arrival.

use futures_util::future::join_all;
use orana_wire::nacos::ClientRequest;

use super::*;
use crate::grpc::write_order::written_subject;

fn change(service_name: &str, operation: RegisterOp, port: u16) -> InstanceRequest {
    let service = NacosServiceKey {
        service_name: service_name.into(),
        ..service()
    };
    InstanceRequest::new(service, operation, Instance::new("10.0.0.1", port, BTreeMap::new()))
}

#[tokio::test]
async fn of_any_writes_that_are_sent_together_the_last_one_decides() {
    const WRITES: [(&str, RegisterOp, u16); 4] = [
        ("shop", RegisterOp::RegisterInstance, 1),
        ("DEFAULT_GROUP@@shop", RegisterOp::RegisterInstance, 2),
        ("shop", RegisterOp::DeregisterInstance, 1),
        ("shop", RegisterOp::DeregisterInstance, 2),
    ];
    let dir = tempfile::tempdir().expect("a directory");
    let adapter = adapter(dir.path()).await;
    for (client_port, delay_ms) in [(1_000, 0), (2_000, 100)] {
        adapter.scheduler.set_delay(Duration::from_millis(delay_ms));
        for number in 0..WRITES.len().pow(3) {
            // A new connection, so that the first registration also waits for its lease.
            let client = TestClient::connect(&adapter, client_port + number as u16).await;
            let writes = [number / 16, number / 4, number].map(|digit| WRITES[digit % WRITES.len()]);

            let sent = writes.map(|(name, operation, port)| client.call(change(name, operation, port)));
            assert!(join_all(sent).await.iter().all(Result::is_ok), "{writes:?}");

            let [.., (_, operation, port)] = writes;
            let expected = Vec::from_iter((operation == RegisterOp::RegisterInstance).then_some(port));
            assert_eq!(client.ports().await, expected, "{writes:?} at a delay of {delay_ms} ms");
            let withdrawal = change("shop", RegisterOp::DeregisterInstance, port);
            client.call(withdrawal).await.expect("deregistered");
        }
    }
}

#[tokio::test]
async fn a_deregistration_does_not_wait_for_the_turn_of_an_earlier_registration() {
    let dir = tempfile::tempdir().expect("a directory");
    let (catalog, access, _) = start_catalog(dir.path()).await;
    // This scheduler does not run, so it gives no turns while the server is busy.
    let scheduler = Arc::<Scheduler>::default();
    let adapter = NacosGrpcAdapter::new(catalog.clone(), false, access, NamingService::new(catalog), scheduler);
    let client = TestClient::connect(&adapter, 1).await;
    adapter.scheduler.set_delay(Duration::from_millis(100));
    let mut unrelated = Box::pin(client.call(change("pay", RegisterOp::RegisterInstance, 1)));
    assert!(unrelated.as_mut().now_or_never().is_none());

    let operations = [RegisterOp::RegisterInstance, RegisterOp::DeregisterInstance];
    let sent = join_all(operations.map(|operation| client.call(change("shop", operation, 1))));
    let responses = timeout(Duration::from_secs(60), sent).await.expect("no turn is needed");

    assert!(responses.iter().all(Result::is_ok));
    assert!(unrelated.now_or_never().is_none());
    for name in ["shop", "pay"] {
        let service = service_id("", "", name).expect("a service");
        let instances = adapter.naming.instances(&caller(&adapter), &service).expect("a list");
        assert!(instances.is_empty(), "{name}");
    }
}

#[tokio::test]
async fn a_write_that_still_waits_when_its_client_reconnects_does_not_overwrite_a_later_one() {
    let dir = tempfile::tempdir().expect("a directory");
    let adapter = adapter(dir.path()).await;
    let key = NacosConfigKey {
        data_id: "shop.yaml".into(),
        group: "DEFAULT_GROUP".into(),
        tenant: String::new(),
    };
    let previous = TestClient::connect(&adapter, 1).await;
    let channel = previous.channel.clone();
    let earlier = encode_request(&ConfigPublishRequest::new(key.clone(), "earlier"), HashMap::new()).expect("JSON");
    adapter.scheduler.set_delay(Duration::from_millis(100));
    let mut waiting = Box::pin(respond(&channel, &earlier));
    assert!(waiting.as_mut().now_or_never().is_none());

    drop(previous);
    let reconnected = TestClient::connect(&adapter, 2).await;
    reconnected
        .call(ConfigPublishRequest::new(key, "later"))
        .await
        .expect("published");
    let revision = adapter.catalog.revision();

    assert_eq!(waiting.await.kind(), "ErrorResponse");
    assert_eq!(adapter.catalog.revision(), revision);
}

#[tokio::test]
async fn a_write_behind_a_stuck_one_is_refused_instead_of_starting_late() {
    let dir = tempfile::tempdir().expect("a directory");
    let adapter = adapter(dir.path()).await;
    let go = TestClient::connect_with(&adapter, 1, AcceptedEncoding::Identity, "Nacos-Go-Client:v2.3.2").await;
    go.register(1).await;
    let changes = [(RegisterOp::RegisterInstance, 2), (RegisterOp::DeregisterInstance, 1)];
    let writes = changes.map(|(operation, port)| change("shop", operation, port));
    let payload = encode_request(&writes[0], HashMap::new()).expect("JSON");
    let subject = written_subject(&ClientRequest::read(&payload).expect("a request")).expect("a subject");
    let connection = go.channel.connection.lock().clone().expect("a connection");
    let stuck = connection.writes.enter(subject, false);
    let _first = stuck.wait_until_first().await;

    let sent = join_all(writes.map(|write| go.call(write)));
    let responses = timeout(Duration::from_secs(60), sent).await.expect("the wait ends");

    for response in responses {
        assert!(matches!(response, Err(ResponseError::Rejected { code: 500, .. })));
    }
    assert_eq!(go.ports().await, [1]);
}
