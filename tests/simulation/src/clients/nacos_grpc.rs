//! A Nacos 2.x client. It keeps one connection, switches servers when a request fails, and then redoes its registration
//! or subscription.

use std::collections::HashMap;
use std::io::Read;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use bytes::{Buf, BufMut, Bytes, BytesMut};
use flate2::read::GzDecoder;
use h2::client::{ResponseFuture, SendRequest};
use h2::{RecvStream, SendStream};
use orana_wire::nacos::Payload;
use serde_json::{Value, json};
use tokio::sync::mpsc;
use tokio::task::JoinSet;
use tokio::time::{sleep, timeout};

use super::nacos::{ServiceCache, metadata, tenant, weight};
use super::nacos_http::NacosHttpClient;
use super::registration::Registration;
use super::route::Route;
use super::{
    ConfigListener, DATA_ID, Failure, GROUP, REQUEST_TIMEOUT, Registrar, Reply, Subscriber, elements, parse_version,
    text, version_text,
};
use crate::cluster::Port;
use crate::model::history::{ConfigView, Contact, ListView, Version};
use crate::model::instances::HEARTBEAT_INTERVAL;
use crate::model::names::Service;
use crate::os::host::current_ip;
use crate::os::random::one_in;

/// The time between two checks whether the server has registered a new connection.
const SETUP_DELAY: Duration = Duration::from_millis(100);
/// The compression flag and the length of a gRPC message.
const PREFIX_BYTES: usize = 5;
const MAX_WAITING_PUSHES: usize = 64;
const CONFIG_NOT_FOUND: i64 = 300;
const UNREGISTERED: i64 = 301;
const FORBIDDEN: i64 = 403;

pub(crate) struct NacosGrpcClient {
    route: Route,
    access_token: Option<String>,
    connection: Option<Connection>,
    services: ServiceCache,
    config: ConfigView,
    config_md5: String,
}

/// Dropping it closes the socket.
struct Connection {
    requests: SendRequest<Bytes>,
    /// The bodies of acknowledged pushes. It closes with the connection.
    pushes: mpsc::Receiver<Value>,
    /// Set when the server has asked the client to move.
    is_reset: Arc<AtomicBool>,
    /// Whether the client has subscribed to its service on this connection.
    is_subscribed: bool,
    _tasks: JoinSet<Option<()>>,
}

enum Event {
    Push(Value),
    /// Nothing happened, and the connection is healthy.
    Keepalive,
    Disconnected,
}

impl NacosGrpcClient {
    pub(crate) fn new(route: Route) -> NacosGrpcClient {
        NacosGrpcClient {
            route,
            access_token: None,
            connection: None,
            services: ServiceCache::default(),
            config: ConfigView::default(),
            config_md5: String::new(),
        }
    }

    /// Publishes only content.
    pub(crate) async fn publish(&mut self, version: Version, is_encrypted: bool) -> Reply<Contact> {
        let mut request = self.config_key();
        request["content"] = version_text(version).into();
        let data_key = if is_encrypted {
            version_text(version)
        } else {
            String::new()
        };
        request["additionMap"] = json!({"type": "text", "encryptedDataKey": data_key});
        self.call("ConfigPublishRequest", request).await?;
        Ok(self.contact())
    }

    fn config_key(&self) -> Value {
        json!({"dataId": DATA_ID, "group": GROUP, "tenant": tenant(self.route.team)})
    }

    fn contact(&self) -> Contact {
        self.route.contact(Port::NacosGrpc)
    }

    pub(crate) fn is_connected(&mut self) -> bool {
        if self
            .connection
            .take_if(|connection| connection.pushes.is_closed())
            .is_some()
        {
            self.route.fail_over();
        }
        self.connection.is_some()
    }

    pub(crate) async fn call(&mut self, kind: &str, body: Value) -> Reply<Value> {
        let mut reply = self.try_call(kind, body.clone()).await;
        // The Java client opens its next connection before it closes the old one, and repeats the requests in flight.
        if self.is_lost_to_reset(&reply) {
            reply = self.try_call(kind, body).await;
        }
        self.disconnect_on_failure(reply)
    }

    /// Returns the response or the error, followed by the pushes that have arrived. Unlike [`NacosGrpcClient::call`], it
    /// keeps the connection and its subscriptions after an error.
    pub(crate) async fn call_and_collect_pushes(&mut self, kind: &str, body: Value) -> String {
        let mut received = match self.try_call(kind, body).await {
            Ok(response) => response.to_string(),
            Err(Failure::Error { message, .. }) => message,
            failed => format!("{:?}", self.disconnect_on_failure(failed)),
        };
        while let Some(push) = self.connection.as_mut().and_then(|open| open.pushes.try_recv().ok()) {
            received += &push.to_string();
        }
        received
    }

    /// Returns false if the server has asked the client to move, so that it has to register and subscribe again.
    async fn check_health(&mut self) -> Reply<bool> {
        let reply = self.try_call("HealthCheckRequest", json!({})).await;
        if self.is_lost_to_reset(&reply) {
            return Ok(false);
        }
        self.disconnect_on_failure(reply).map(|_| true)
    }

    fn disconnect_on_failure(&mut self, reply: Reply<Value>) -> Reply<Value> {
        if let Err(failure) = &reply
            && !failure.has_code(CONFIG_NOT_FOUND)
        {
            self.access_token.take_if(|_| failure.has_code(FORBIDDEN));
            self.connection = None;
            self.route.fail_over();
        }
        reply
    }

    fn is_lost_to_reset(&self, reply: &Reply<Value>) -> bool {
        let is_lost = |failure: &Failure| matches!(failure, Failure::NoResponse) || failure.has_code(UNREGISTERED);
        let was_reset = |connection: &Connection| connection.is_reset.load(Ordering::Relaxed);
        reply.as_ref().is_err_and(is_lost) && self.connection.as_ref().is_some_and(was_reset)
    }

    async fn try_call(&mut self, kind: &str, body: Value) -> Reply<Value> {
        if self.route.user.is_some() && self.access_token.is_none() {
            let token = NacosHttpClient::new(self.route.clone()).log_in().await;
            self.access_token = Some(token.map_err(|failure| Failure::NotConnected(format!("login: {failure}")))?);
        }
        // A server can ask the client to move while the connection is still being set up.
        while !self.is_connected() {
            let socket = self.route.connect(Port::NacosGrpc).await?;
            let module = if kind.starts_with("Config") { "config" } else { "naming" };
            let Ok(Some(connection)) = timeout(REQUEST_TIMEOUT, Connection::open(socket, module)).await else {
                return Err(Failure::NotConnected("the server check failed".to_owned()));
            };
            self.connection = Some(connection);
        }
        let connection = self.connection.as_ref().expect("the client has just connected");
        let response = timeout(
            REQUEST_TIMEOUT,
            exchange(&connection.requests, frame(kind, &body, self.access_token.as_deref())),
        )
        .await;
        let response = response.ok().flatten().ok_or(Failure::NoResponse)?;
        if response["resultCode"] == 200 {
            return Ok(response);
        }
        Err(Failure::Error {
            code: response["errorCode"].as_i64().unwrap_or_default(),
            message: text(&response["message"]).to_owned(),
        })
    }

    async fn next_event(&mut self) -> Reply<Event> {
        let Some(connection) = &mut self.connection else {
            return Ok(Event::Disconnected);
        };
        match timeout(HEARTBEAT_INTERVAL, connection.pushes.recv()).await {
            Ok(push) => Ok(push.map_or(Event::Disconnected, Event::Push)),
            Err(_) if self.check_health().await? => Ok(Event::Keepalive),
            Err(_) => Ok(Event::Disconnected),
        }
    }

    async fn change_instance(&mut self, action: &str, registration: &Registration) -> Reply<Contact> {
        let mut request = service_key(registration.instance.service);
        request["type"] = action.into();
        request["instance"] = json!({
            "ip": registration.host,
            "port": registration.port(),
            "weight": weight(registration),
            "healthy": true,
            "enabled": true,
            "ephemeral": true,
            "clusterName": "DEFAULT",
            "metadata": metadata(registration),
        });
        self.call("InstanceRequest", request).await?;
        Ok(self.contact())
    }
}

fn service_key(service: Service) -> Value {
    json!({"namespace": service.team().namespace(), "groupName": service.nacos_group(), "serviceName": service.name()})
}

impl Registrar for NacosGrpcClient {
    async fn register(&mut self, registration: &Registration) -> Reply<Contact> {
        self.change_instance("registerInstance", registration).await
    }

    async fn heartbeat(&mut self, _registration: &Registration) -> Reply<Option<Contact>> {
        if !self.is_connected() {
            return Ok(None);
        }
        Ok(self.check_health().await?.then(|| self.contact()))
    }

    async fn deregister(&mut self, registration: &Registration) -> Reply<Contact> {
        self.change_instance("deregisterInstance", registration).await
    }

    async fn ping(&mut self) -> Option<Contact> {
        self.call("HealthCheckRequest", json!({})).await.ok()?;
        Some(self.contact())
    }

    fn switch_server(&mut self) {
        self.connection = None;
        self.route.fail_over();
    }

    async fn disconnected(&mut self) {
        if let Some(connection) = &mut self.connection {
            while connection.pushes.recv().await.is_some() {}
        }
    }
}

impl Subscriber for NacosGrpcClient {
    async fn next_list(&mut self, service: Service) -> Reply<ListView> {
        // A poll may have been repeated on a new connection. The Java client subscribes again on each one.
        let event = match &self.connection {
            Some(connection) if connection.is_subscribed => self.next_event().await?,
            _ => Event::Disconnected,
        };
        match event {
            // With `namingAsyncQuerySubscribeService`, and in other SDKs, a subscriber also polls.
            Event::Keepalive if one_in(3) => {
                let mut response = self.call("ServiceQueryRequest", service_key(service)).await?;
                self.services.update(response["serviceInfo"].take());
            }
            Event::Keepalive => {}
            Event::Push(mut push) => self.services.update(push["serviceInfo"].take()),
            Event::Disconnected => {
                let mut request = service_key(service);
                request["subscribe"] = true.into();
                let mut response = self.call("SubscribeServiceRequest", request).await?;
                self.services.update(response["serviceInfo"].take());
                if let Some(connection) = &mut self.connection {
                    connection.is_subscribed = true;
                }
            }
        }
        Ok(self.services.view(self.contact()))
    }
}

impl ConfigListener for NacosGrpcClient {
    async fn next_config(&mut self) -> Reply<(Contact, ConfigView)> {
        if matches!(self.next_event().await?, Event::Keepalive) {
            return Ok((self.contact(), self.config));
        }
        // The client listens again after each read, until the server confirms its checksum.
        loop {
            let mut listened = self.config_key();
            listened["md5"] = self.config_md5.clone().into();
            let response = self
                .call(
                    "ConfigBatchListenRequest",
                    json!({"listen": true, "configListenContexts": [listened]}),
                )
                .await?;
            if elements(&response["changedConfigs"]).next().is_none() {
                return Ok((self.contact(), self.config));
            }
            let config = match self.call("ConfigQueryRequest", self.config_key()).await {
                Err(failure) if failure.has_code(CONFIG_NOT_FOUND) => Value::Null,
                reply => reply?,
            };
            self.config_md5 = text(&config["md5"]).to_owned();
            self.config.content = parse_version(text(&config["content"]));
            self.config.data_key = parse_version(text(&config["encryptedDataKey"]));
        }
    }
}

impl Connection {
    async fn open(socket: tokio::net::TcpStream, module: &str) -> Option<Connection> {
        let (requests, driver) = h2::client::handshake(socket).await.ok()?;
        let mut tasks = JoinSet::new();
        tasks.spawn(async { driver.await.ok() });
        let check = exchange(&requests, frame("ServerCheckRequest", &json!({}), None)).await?;
        if check["resultCode"] != 200 {
            return None;
        }
        let (response, mut stream) = start_call(&requests, "/BiRequestStream/requestBiStream").await?;
        let setup = json!({"clientVersion": "Nacos-Java-Client:v2.2.3", "labels": {"source": "sdk", "module": module}});
        stream
            .send_data(frame("ConnectionSetupRequest", &setup, None), false)
            .ok()?;
        let (received, pushes) = mpsc::channel(MAX_WAITING_PUSHES);
        let is_reset = Arc::<AtomicBool>::default();
        tasks.spawn(acknowledge_pushes(response, stream, received, is_reset.clone()));
        while !pushes.is_closed()
            && exchange(&requests, frame("HealthCheckRequest", &json!({}), None)).await?["resultCode"] != 200
        {
            sleep(SETUP_DELAY).await;
        }
        Some(Connection {
            requests,
            pushes,
            is_reset,
            is_subscribed: false,
            _tasks: tasks,
        })
    }
}

async fn acknowledge_pushes(
    response: ResponseFuture,
    mut stream: SendStream<Bytes>,
    received: mpsc::Sender<Value>,
    is_reset: Arc<AtomicBool>,
) -> Option<()> {
    let mut messages = response.await.ok()?.into_body();
    let mut buffer = BytesMut::new();
    loop {
        let (kind, push) = next_message(&mut messages, &mut buffer).await?;
        let acknowledgement = json!({"resultCode": 200, "requestId": push["requestId"]});
        stream
            .send_data(
                frame(&kind.replace("Request", "Response"), &acknowledgement, None),
                false,
            )
            .ok()?;
        match kind.as_str() {
            "NotifySubscriberRequest" | "ConfigChangeNotifyRequest" => received.send(push).await.ok()?,
            "ConnectResetRequest" => {
                is_reset.store(true, Ordering::Relaxed);
                return None;
            }
            _ => {}
        }
    }
}

async fn start_call(requests: &SendRequest<Bytes>, path: &str) -> Option<(ResponseFuture, SendStream<Bytes>)> {
    let encoding = if one_in(2) { "gzip" } else { "identity" };
    let head = http::Request::post(format!("http://nacos{path}"))
        .header("content-type", "application/grpc")
        .header("grpc-accept-encoding", encoding)
        .header("te", "trailers");
    requests
        .clone()
        .ready()
        .await
        .ok()?
        .send_request(head.body(()).ok()?, false)
        .ok()
}

async fn exchange(requests: &SendRequest<Bytes>, request: Bytes) -> Option<Value> {
    let (response, mut stream) = start_call(requests, "/Request/request").await?;
    stream.send_data(request, true).ok()?;
    let (_, body) = next_message(&mut response.await.ok()?.into_body(), &mut BytesMut::new()).await?;
    Some(body)
}

fn frame(kind: &str, body: &Value, access_token: Option<&str>) -> Bytes {
    let headers = HashMap::from_iter(access_token.map(|token| ("accessToken".to_owned(), token.to_owned())));
    let mut payload = Payload::new(kind, body.to_string(), headers);
    payload.metadata.get_or_insert_default().client_ip = current_ip().to_string();
    let message = payload.write();
    let mut frame = BytesMut::new();
    frame.put_u8(0);
    frame.put_u32(message.len() as u32);
    frame.put_slice(&message);
    frame.freeze()
}

fn unframe(frame: &[u8]) -> Vec<u8> {
    let (is_compressed, message) = (frame[0] == 1, &frame[PREFIX_BYTES..]);
    if !is_compressed {
        return message.to_vec();
    }
    gunzip(message)
}

pub(super) fn gunzip(message: &[u8]) -> Vec<u8> {
    let mut plain = Vec::new();
    let result = GzDecoder::new(message).read_to_end(&mut plain);
    result.expect("the server sends valid gzip");
    plain
}

/// Returns the type and the body of a message, or `None` at the end of the stream.
async fn next_message(stream: &mut RecvStream, buffer: &mut BytesMut) -> Option<(String, Value)> {
    loop {
        let length = buffer
            .get(1..PREFIX_BYTES)
            .map(|mut length| PREFIX_BYTES + length.get_u32() as usize);
        if let Some(length) = length.filter(|length| buffer.len() >= *length) {
            let payload = Payload::read(&unframe(&buffer.split_to(length))).expect("the server sends valid Protobuf");
            let body = serde_json::from_slice(&payload.body.as_ref()?.value).expect("the server sends valid JSON");
            return Some((payload.kind().to_owned(), body));
        }
        let part = stream.data().await?.ok()?;
        stream.flow_control().release_capacity(part.len()).ok()?;
        buffer.extend_from_slice(&part);
    }
}
