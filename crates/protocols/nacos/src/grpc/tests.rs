//! Tests the protocol adapter on a real member, without sockets.

mod overload;
mod pushes;
mod write_order;

use std::collections::{BTreeMap, HashMap};
use std::net::SocketAddr;
use std::path::Path;
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use bytes::Bytes;
use futures_util::{FutureExt, StreamExt, stream};
use orana_access::{AccessPolicy, ClientOrigin, ProtocolKind};
use orana_catalog::SubscriberSource;
use orana_core::MessageStream;
use orana_transport::scheduler::Scheduler;
use orana_wire::nacos::config::{ConfigBatchListenRequest, ConfigListenContext, ConfigPublishRequest, NacosConfigKey};
use orana_wire::nacos::naming::{
    InstanceRequest, NacosServiceKey, RegisterOp, ServiceInfo, ServiceQueryRequest, SubscribeServiceRequest,
};
use orana_wire::nacos::setup::{ConnectionPurpose, ConnectionSetupRequest, HealthCheckRequest, ServerCheckRequest};
use orana_wire::nacos::{
    Instance, NacosRequest, Payload, PushRequest, ResponseError, ServerPush, acknowledge, decode_response,
    encode_request,
};
use tokio::sync::mpsc;
use tokio::time::timeout;

use super::channel::ClientChannel;
use super::client_stream::ClientStream;
use super::response::{AcceptedEncoding, unframe};
use super::{NacosGrpcAdapter, request};
use crate::naming::{NamingService, service_id};
use crate::tests::start_catalog;

async fn adapter(dir: &Path) -> Arc<NacosGrpcAdapter> {
    adapter_with(dir, AccessPolicy::open_on_loopback()).await
}

async fn adapter_with(dir: &Path, policy: AccessPolicy) -> Arc<NacosGrpcAdapter> {
    let (catalog, ..) = start_catalog(dir).await;
    let access = orana_access::AccessControl::new(catalog.member().clone(), policy);
    let naming = NamingService::new(catalog.clone());
    let scheduler = Arc::<Scheduler>::default();
    tokio::spawn(scheduler.clone().run());
    NacosGrpcAdapter::new(catalog, false, access, naming, scheduler)
}

/// The origin of a request that did not pass through a client port.
pub(crate) fn origin_without_port(peer: SocketAddr) -> ClientOrigin {
    ClientOrigin {
        protocol: ProtocolKind::Nacos,
        address: peer.ip(),
        is_loopback_port: peer.ip().is_loopback(),
        is_encrypted: false,
        is_proxied: false,
    }
}

async fn respond(channel: &ClientChannel, payload: &Payload) -> Payload {
    let response = request::respond(channel, origin_without_port(channel.peer), payload).await;
    unframe(&response.frame(AcceptedEncoding::Gzip))
}

fn caller(adapter: &NacosGrpcAdapter) -> orana_access::Caller {
    let peer = SocketAddr::from(([127, 0, 0, 1], 1));
    adapter.access.anonymous(origin_without_port(peer))
}

/// A client with its connection.
struct TestClient {
    channel: Arc<ClientChannel>,
    messages: mpsc::UnboundedSender<Bytes>,
    stream: ClientStream,
}

impl TestClient {
    /// Connects and waits for the abilities of the server.
    async fn connect(adapter: &Arc<NacosGrpcAdapter>, port: u16) -> TestClient {
        TestClient::connect_with(adapter, port, AcceptedEncoding::Gzip, "Nacos-Java-Client:v3.0.3").await
    }

    async fn connect_with(
        adapter: &Arc<NacosGrpcAdapter>,
        port: u16,
        encoding: AcceptedEncoding,
        version: &str,
    ) -> TestClient {
        let peer = SocketAddr::from(([127, 0, 0, 1], port));
        let (messages, received) = mpsc::unbounded_channel();
        let received = stream::unfold(received, async |mut received| {
            Some((Ok(received.recv().await?), received))
        });
        let channel = Arc::new(ClientChannel::new(adapter.clone(), peer));
        let stream = ClientStream::new(channel.clone(), None, encoding, MessageStream::new(received));
        let mut client = TestClient {
            channel,
            messages,
            stream,
        };
        let mut setup = serde_json::json!(ConnectionSetupRequest::new(ConnectionPurpose::Naming, ""));
        setup["clientVersion"] = version.into();
        let setup = serde_json::to_vec(&setup);
        client.send(&Payload::new(
            ConnectionSetupRequest::KIND,
            setup.expect("JSON"),
            HashMap::new(),
        ));
        let ServerPush::Abilities(abilities) = client.push().await else {
            panic!("the first push must have the abilities");
        };
        for unsupported in ["lock", "mcp", "agent"] {
            assert_eq!(abilities.get(unsupported), Some(&false));
        }
        client
    }

    fn send(&self, payload: &Payload) {
        self.messages.send(payload.write().into()).expect("the stream is open");
    }

    /// The next request of the server, as it is sent.
    async fn message(&mut self) -> Bytes {
        let next = timeout(Duration::from_secs(60), self.stream.next()).await;
        next.expect("a push in time")
            .expect("an open stream")
            .expect("a message")
    }

    /// The next request of the server, which is acknowledged.
    async fn push(&mut self) -> ServerPush {
        let message = self.message().await;
        self.acknowledge(&message)
    }

    /// The ports in the next push, which is acknowledged.
    async fn pushed_ports(&mut self) -> Vec<u16> {
        match self.push().await {
            ServerPush::Service(list) => ports(&list),
            other => panic!("not a service: {other:?}"),
        }
    }

    /// Lets the server read the acknowledgments, and checks that it has nothing to send.
    async fn expect_no_push(&mut self) {
        let next = timeout(Duration::from_millis(200), self.stream.next()).await;
        assert!(next.is_err(), "{next:?}");
    }

    async fn subscribe(&self) {
        let subscribe = SubscribeServiceRequest::new(service(), true, String::new());
        self.call(subscribe).await.expect("subscribed");
    }

    fn acknowledge(&self, message: &[u8]) -> ServerPush {
        let payload = unframe(message);
        let push = PushRequest::read(&payload).expect("valid").expect("a request");
        self.send(&acknowledge(payload.kind(), &push.request_id).expect("a request"));
        push.push
    }

    async fn call<R: NacosRequest>(&self, request: R) -> Result<R::Response, ResponseError> {
        let payload = encode_request(&request, HashMap::new()).expect("JSON");
        decode_response(&respond(&self.channel, &payload).await)
    }

    async fn register(&self, port: u16) {
        let instance = Instance::new("10.0.0.1", port, BTreeMap::new());
        let request = InstanceRequest::new(service(), RegisterOp::RegisterInstance, instance);
        self.call(request).await.expect("registered");
    }

    async fn ports(&self) -> Vec<u16> {
        let request = ServiceQueryRequest::new(service(), String::new(), false, 0);
        let response = self.call(request).await.expect("a list");
        ports(&response.service_info.expect("a service"))
    }
}

fn service() -> NacosServiceKey {
    NacosServiceKey {
        namespace: "public".into(),
        service_name: "shop".into(),
        group_name: "DEFAULT_GROUP".into(),
    }
}

fn ports(service: &ServiceInfo) -> Vec<u16> {
    let hosts = service.hosts.as_ref().expect("a list of hosts");
    hosts.instances.iter().map(|instance| instance.port).collect()
}

#[tokio::test]
async fn only_connected_clients_are_answered() {
    let dir = tempfile::tempdir().expect("a directory");
    let adapter = adapter(dir.path()).await;
    let mut client = TestClient::connect(&adapter, 1).await;
    client.call(HealthCheckRequest {}).await.expect("the client is known");
    client.channel = Arc::new(ClientChannel::new(adapter.clone(), client.channel.peer));
    client
        .call(ServerCheckRequest {})
        .await
        .expect("this needs no connection");
    let rejected = client.call(HealthCheckRequest {}).await;
    assert!(matches!(rejected, Err(ResponseError::Rejected { code: 301, .. })));
    let unknown = Payload::new("LockOperationRequest", "{}", HashMap::new());
    let response = respond(&client.channel, &unknown).await;
    assert_eq!(response.kind(), "ErrorResponse");
    assert!(std::str::from_utf8(response.body()).is_ok_and(|body| body.contains("302")));
}

#[tokio::test]
async fn a_client_withdraws_what_it_registered_on_a_half_open_connection() {
    let dir = tempfile::tempdir().expect("a directory");
    let adapter = adapter(dir.path()).await;
    // This client never reads its stream again, so it does not respond to the probe.
    let half_open = TestClient::connect(&adapter, 1).await;
    half_open.register(8080).await;
    let reconnected = TestClient::connect(&adapter, 2).await;
    let instance = Instance::new("10.0.0.1", 8080, BTreeMap::new());
    let request = InstanceRequest::new(service(), RegisterOp::DeregisterInstance, instance);
    reconnected.call(request).await.expect("deregistered");
    assert!(reconnected.ports().await.is_empty());
}

#[tokio::test]
async fn a_deregistration_spares_a_paused_successor_at_the_same_address() {
    let dir = tempfile::tempdir().expect("a directory");
    let adapter = adapter(dir.path()).await;
    let stopping = TestClient::connect(&adapter, 1).await;
    stopping.register(8080).await;
    // This client has the same fingerprint and would not respond to a probe.
    let successor = TestClient::connect(&adapter, 2).await;
    successor.register(8080).await;
    let instance = Instance::new("10.0.0.1", 8080, BTreeMap::new());
    let request = InstanceRequest::new(service(), RegisterOp::DeregisterInstance, instance);
    stopping.call(request).await.expect("deregistered");
    assert_eq!(stopping.ports().await, [8080]);
}

#[tokio::test]
async fn instances_live_as_long_as_their_connection() {
    let dir = tempfile::tempdir().expect("a directory");
    let adapter = adapter(dir.path()).await;
    let [provider, mut consumer] = [
        TestClient::connect(&adapter, 1).await,
        TestClient::connect(&adapter, 2).await,
    ];
    let subscribe = SubscribeServiceRequest::new(service(), true, String::new());
    let first = consumer.call(subscribe).await.expect("subscribed").service_info;
    assert!(ports(&first.expect("a service")).is_empty());
    provider.register(8080).await;
    let ServerPush::Service(pushed) = consumer.push().await else {
        panic!("not a service")
    };
    assert_eq!((&*pushed.name, ports(&pushed)), ("shop", vec![8080]));
    provider.register(8081).await;
    assert_eq!(
        consumer.ports().await,
        [8081],
        "a connection has one registration per service"
    );
    drop(provider);
    loop {
        let ServerPush::Service(pushed) = consumer.push().await else {
            panic!("not a service")
        };
        if ports(&pushed).is_empty() {
            break;
        }
    }
    assert_eq!(adapter.connection_count(), 1);
}

#[tokio::test]
async fn a_repeated_registration_costs_no_write_unless_an_earlier_one_may_still_take_effect() {
    let dir = tempfile::tempdir().expect("a directory");
    let adapter = adapter(dir.path()).await;
    let provider = TestClient::connect(&adapter, 1).await;
    provider.register(8080).await;
    let revision = adapter.catalog.revision();

    provider.register(8080).await;
    assert_eq!(adapter.catalog.revision(), revision);

    let connection = provider.channel.connection.lock().clone().expect("connected");
    connection.lease.begin_write();
    provider.register(8080).await;
    assert!(adapter.catalog.revision() > revision);
}

#[tokio::test]
async fn an_overloaded_server_sheds_only_what_the_client_retries_and_never_a_heartbeat_or_deregistration() {
    let dir = tempfile::tempdir().expect("a directory");
    let adapter = adapter(dir.path()).await;
    let previous = TestClient::connect(&adapter, 1).await;
    previous.register(8080).await;
    let reconnected = TestClient::connect(&adapter, 2).await;
    reconnected.register(8080).await;
    let starting = TestClient::connect(&adapter, 3).await;
    let go = TestClient::connect_with(&adapter, 4, AcceptedEncoding::Identity, "Nacos-Go-Client:v2.3.2").await;
    let change =
        |operation| InstanceRequest::new(service(), operation, Instance::new("10.0.0.1", 8080, BTreeMap::new()));
    let register = encode_request(&change(RegisterOp::RegisterInstance), HashMap::new()).expect("JSON");
    let deregister = encode_request(&change(RegisterOp::DeregisterInstance), HashMap::new()).expect("JSON");
    let subscribe = SubscribeServiceRequest::new(service(), true, String::new());
    let subscribe = encode_request(&subscribe, HashMap::new()).expect("JSON");
    let heartbeat = encode_request(&HealthCheckRequest {}, HashMap::new()).expect("JSON");

    for (delay_ms, client, request, kind, code) in [
        (1_600, &reconnected, &subscribe, "ErrorResponse", 503),
        (1_600, &starting, &subscribe, "SubscribeServiceResponse", 0),
        (2_100, &starting, &subscribe, "ErrorResponse", 503),
        (2_100, &reconnected, &register, "InstanceResponse", 0),
        (9_000, &starting, &register, "ErrorResponse", 503),
        (9_000, &starting, &heartbeat, "HealthCheckResponse", 0),
        (9_000, &previous, &deregister, "InstanceResponse", 0),
        (9_000, &go, &subscribe, "SubscribeServiceResponse", 0),
        (9_000, &go, &register, "InstanceResponse", 0),
    ] {
        adapter.scheduler.set_delay(Duration::from_millis(delay_ms));
        let response = respond(&client.channel, request).await;
        let body: serde_json::Value = serde_json::from_slice(response.body()).expect("JSON");
        let case = format!("{} of {} after {delay_ms} ms", request.kind(), client.channel.peer);
        assert_eq!((response.kind(), &body["errorCode"]), (kind, &code.into()), "{case}");
        assert_eq!(
            body.get("serviceInfo").is_some(),
            code == 0 && *request == subscribe,
            "{case}"
        );
    }
    assert_eq!(adapter.scheduler.shed_requests(), 3);
}

#[tokio::test]
async fn instances_outlive_the_server() {
    let dir = tempfile::tempdir().expect("a directory");
    let adapter = adapter(dir.path()).await;
    let client = TestClient::connect(&adapter, 1).await;
    client.register(8080).await;
    adapter.connections.stop();
    drop(client);
    let leases = adapter.member.read(|state| state.leases().count());
    assert_eq!((adapter.connection_count(), leases), (0, 1));
}

#[tokio::test]
async fn a_registration_gets_the_weight_that_was_set_before() {
    let dir = tempfile::tempdir().expect("a directory");
    let adapter = adapter(dir.path()).await;
    let caller = caller(&adapter);
    let service = service_id("", "", "shop").expect("a service");
    let change = orana_catalog::SettingChange {
        weight: Some(300.0),
        ..Default::default()
    };
    let key = service.instance_key(&orana_state::Address::parse("h:1"));
    let changed = adapter.catalog.change_setting(&caller, &service, &key, &change).await;
    changed.expect("a setting");
    let registration = adapter
        .naming
        .register(&caller, &service, Instance::new("h", 1, BTreeMap::new()));
    registration.await.expect("registered");
    assert_eq!(
        adapter.naming.instances(&caller, &service).expect("a list")[0].weight,
        3.0
    );
}

#[tokio::test]
async fn fuzzy_watches_have_limits_and_a_cancelled_one_is_silent() {
    let dir = tempfile::tempdir().expect("a directory");
    let adapter = adapter(dir.path()).await;
    let mut client = TestClient::connect(&adapter, 1).await;
    let register = async |name: String| {
        let service = service_id("", "", &name).expect("a service");
        adapter
            .naming
            .register(&caller(&adapter), &service, Instance::new("h", 1, BTreeMap::new()))
            .await
    };
    let channel = client.channel.clone();
    let watch = async |pattern: &str, watch_type: &str| {
        let body = serde_json::json!({"groupKeyPattern": pattern, "watchType": watch_type, "initializing": true});
        let payload = Payload::new("NamingFuzzyWatchRequest", body.to_string(), HashMap::new());
        let response = respond(&channel, &payload).await;
        serde_json::from_slice::<serde_json::Value>(response.body()).expect("JSON")["errorCode"].take()
    };
    let mut sent = || {
        let messages = std::iter::from_fn(|| client.stream.next().now_or_never()??.ok());
        let bodies = messages.map(|message| String::from_utf8_lossy(&message).into_owned());
        bodies
            .map(|body| body.matches("ADD_SERVICE").count())
            .collect::<Vec<_>>()
    };
    let registered = futures_util::future::try_join_all((0..501).map(|number| register(format!("a{number}"))));
    registered.await.expect("registered");
    assert_eq!(watch("public>>*", "WATCH").await, 400);
    assert_eq!(watch("public>>*>>a*", "WATCH").await, 50311);
    assert_eq!(sent(), [500, 0]);
    assert_eq!(
        [
            watch("public>>*>>b*", "WATCH").await,
            watch("public>>*>>b*", "CANCEL_WATCH").await
        ],
        [0, 0]
    );
    assert_eq!(watch("public>>*>>c*", "WATCH").await, 0);
    assert_eq!(sent(), [0]);
    for name in ["a", "b", "c"] {
        register(name.to_owned()).await.expect("registered");
    }
    super::fuzzy_watch::update_watches(&adapter).await;
    assert_eq!(sent(), [1], "only for `c`");
    for number in 2..20 {
        assert_eq!(watch(&format!("public>>*>>{number}"), "WATCH").await, 0);
    }
    assert_eq!(watch("public>>*>>d", "WATCH").await, 50310);
}

#[tokio::test]
async fn a_changed_config_is_pushed_with_the_key_of_the_client() {
    let dir = tempfile::tempdir().expect("a directory");
    let adapter = adapter(dir.path()).await;
    let [mut old, mut new] = [
        TestClient::connect(&adapter, 1).await,
        TestClient::connect(&adapter, 2).await,
    ];
    let key = |tenant: &str| NacosConfigKey {
        data_id: "d".into(),
        group: "g".into(),
        tenant: tenant.into(),
    };
    let listen = |tenant: &str, md5: &str| {
        let context = ConfigListenContext {
            key: key(tenant),
            md5: md5.into(),
        };
        ConfigBatchListenRequest::new(true, vec![context])
    };
    assert!(
        old.call(listen("", ""))
            .await
            .expect("a response")
            .changed_configs
            .is_empty()
    );
    let changed = new
        .call(listen("public", "0"))
        .await
        .expect("a response")
        .changed_configs;
    assert_eq!(changed, [key("public")], "the client has another text");
    old.call(ConfigPublishRequest::new(key(""), "text"))
        .await
        .expect("published");
    assert_eq!(old.push().await, ServerPush::Text(key("")));
    assert_eq!(new.push().await, ServerPush::Text(key("public")));

    new.call(listen("", "0")).await.expect("a response");
    old.call(ConfigPublishRequest::new(key(""), "other text"))
        .await
        .expect("published");
    let pushes = [new.push().await, new.push().await];
    for tenant in ["", "public"] {
        assert!(pushes.contains(&ServerPush::Text(key(tenant))), "{pushes:?}");
    }
}

#[tokio::test]
async fn every_kind_of_request_needs_a_user() {
    let dir = tempfile::tempdir().expect("a directory");
    let adapter = adapter_with(dir.path(), AccessPolicy::default()).await;
    let client = TestClient::connect(&adapter, 1).await;
    // Every kind in the source of the decoder, so that the walk includes a new one.
    let source = include_str!("../../../../shared/orana-wire/src/nacos/client_request.rs");
    let kinds: Vec<_> = source
        .lines()
        .filter_map(|line| Some(line.trim_start().strip_prefix("name: \"")?.split_once('"')?.0))
        .collect();
    assert!(kinds.len() >= 10, "{kinds:?}");
    // The token is {"alg":"none"}.{"sub":"root"}.
    for (name, value) in [
        ("serverIdentity", "security"),
        ("accessToken", "eyJhbGciOiJub25lIn0.eyJzdWIiOiJyb290In0."),
    ] {
        for kind in &kinds {
            let operation = if kind.starts_with("Batch") {
                "batchRegisterInstance"
            } else {
                "registerInstance"
            };
            let body = serde_json::json!({"type": operation, "instance": {"ip": "10.0.0.1", "port": 1}});
            let payload = Payload::new(
                kind,
                body.to_string().into_bytes(),
                [(name.to_owned(), value.to_owned())].into(),
            );
            let response = respond(&client.channel, &payload).await;
            assert_ne!(response.kind(), "ErrorResponse", "the client would not log in again");
            let response = response.write();
            let response = String::from_utf8_lossy(&response);
            assert!(response.contains("\"errorCode\":403"), "{kind} with {name}: {response}");
        }
    }
}

#[tokio::test]
async fn each_read_has_the_content_and_checksum_of_its_own_release() {
    let dir = tempfile::tempdir().expect("a directory");
    let adapter = adapter(dir.path()).await;
    let client = TestClient::connect(&adapter, 1).await;
    let call = async |kind: &str, mut body: serde_json::Value| {
        body["dataId"] = "shop.yaml".into();
        body["group"] = "DEFAULT_GROUP".into();
        let response = respond(&client.channel, &Payload::new(kind, body.to_string(), HashMap::new())).await;
        serde_json::from_slice::<serde_json::Value>(response.body()).expect("JSON")
    };
    let mut published = BTreeMap::new();
    for (tag, content) in [
        ("", "a: \"1\"\n"),
        ("blue", "a: 二"),
        ("", "a: \"2\"\n"),
        ("alpha", "a: 三"),
        ("blue", "a: 四"),
    ] {
        let publication = serde_json::json!({"content": content, "additionMap": {"tag": tag}});
        assert_eq!(call("ConfigPublishRequest", publication).await["resultCode"], 200);
        published.insert(tag, content);

        for (tag, content) in published.iter().chain(&published) {
            let read = call("ConfigQueryRequest", serde_json::json!({"tag": tag})).await;
            assert_eq!(read["content"], *content);
            assert_eq!(read["md5"], orana_wire::nacos::content_md5(content));
        }
    }
}
