//! A fake Nacos server for the naming service. It behaves like the original where substitutes differ: it
//! negotiates abilities and replaces the registrations of a connection. Tests can make it send anything.
//! Implements HTTP/2 requests directly.

use std::collections::{HashMap, HashSet};
use std::sync::{Arc, Mutex, MutexGuard};
use std::time::Duration;

use bytes::{Buf, Bytes, BytesMut};
use http::{HeaderMap, HeaderValue, Request, Response};
use orana_wire::nacos::Payload;
use serde_json::{Value, json};
use tokio::net::{TcpListener, TcpStream};
use tokio::sync::mpsc;
use tokio::time::{sleep, timeout};

/// A running server. Dropping it stops the server.
pub(crate) struct Fake {
    port: u16,
    shared: Arc<Mutex<Shared>>,
    accepts: tokio::task::JoinHandle<()>,
}

#[derive(Default)]
pub(crate) struct Shared {
    /// Type and body of all requests and stream messages.
    pub(crate) heard: Vec<(String, Value)>,
    /// The registered instances by service.
    services: HashMap<String, Vec<Value>>,
    /// The streams for pushes.
    streams: Vec<mpsc::UnboundedSender<Payload>>,
    /// A registration with an instance at one of these ports is rejected completely.
    pub(crate) rejected_ports: HashSet<u64>,
    /// Responses to return instead of the real ones.
    pub(crate) instead: Vec<Payload>,
    /// The number of registrations that are executed but not answered.
    pub(crate) unanswered: usize,
    /// While this is set, responses to subscriptions are prepared but not sent.
    pub(crate) holds_subscriptions: bool,
    /// The time of the last list.
    pub(crate) clock: i64,
}

impl Fake {
    /// Starts the server on loopback.
    pub(crate) async fn start() -> Fake {
        let listener = TcpListener::bind(("127.0.0.1", 0)).await.unwrap();
        let port = listener.local_addr().unwrap().port();
        let shared = Arc::new(Mutex::new(Shared::default()));
        let of_all = Arc::clone(&shared);
        let accepts = tokio::spawn(async move {
            let mut connections = tokio::task::JoinSet::new();
            while let Ok((stream, _)) = listener.accept().await {
                connections.spawn(serve(stream, Arc::clone(&of_all)));
            }
        });
        Fake { port, shared, accepts }
    }

    /// The registry URL of the server. HTTP is not supported, and gRPC uses the port of the address.
    pub(crate) fn url(&self) -> String {
        format!("nacos://127.0.0.1:{}?grpc-port-offset=0", self.port)
    }

    pub(crate) fn lock(&self) -> MutexGuard<'_, Shared> {
        self.shared.lock().unwrap()
    }

    /// Sends a message to all clients.
    pub(crate) fn push(&self, kind: &str, body: impl Into<Bytes>) {
        let payload = Payload::new(kind, body, HashMap::new());
        self.lock()
            .streams
            .retain(|stream| stream.send(payload.clone()).is_ok());
    }

    /// Pushes the list of a service.
    pub(crate) fn push_list(&self, service: &str, request_id: &str) {
        let info = self.lock().info(service);
        let body = json!({"requestId": request_id, "serviceInfo": info});
        self.push("NotifySubscriberRequest", body.to_string());
    }

    /// The registered ports of a service.
    pub(crate) fn ports(&self, service: &str) -> Vec<u64> {
        let shared = self.lock();
        let instances = shared.services.get(service);
        let mut ports: Vec<_> = instances
            .into_iter()
            .flatten()
            .filter_map(|one| one["port"].as_u64())
            .collect();
        ports.sort_unstable();
        ports
    }

    /// The number of requests of a type.
    pub(crate) fn count(&self, kind: &str) -> usize {
        self.lock().count(kind)
    }

    /// Waits until at least `count` messages of a type have arrived.
    pub(crate) async fn until_heard(&self, kind: &str, count: usize) {
        self.until(kind, |shared| shared.count(kind) >= count).await;
    }

    /// Waits until the received messages meet a condition.
    pub(crate) async fn until(&self, what: &str, holds: impl Fn(&Shared) -> bool) {
        let holding = async {
            while !holds(&self.lock()) {
                sleep(Duration::from_millis(5)).await;
            }
        };
        let waited = timeout(Duration::from_secs(60), holding).await;
        assert!(waited.is_ok(), "{what}: {:?}", self.lock().heard.last());
    }
}

impl Drop for Fake {
    fn drop(&mut self) {
        self.accepts.abort();
    }
}

impl Shared {
    fn count(&self, kind: &str) -> usize {
        self.heard.iter().filter(|(heard, _)| heard == kind).count()
    }

    fn info(&mut self, service: &str) -> Value {
        self.clock += 1;
        let hosts = self.services.get(service).cloned().unwrap_or_default();
        json!({"name": service, "groupName": "DEFAULT_GROUP", "lastRefTime": self.clock, "hosts": hosts})
    }

    fn answer(&mut self, kind: &str, body: &Value) -> Payload {
        if !self.instead.is_empty() && !kind.starts_with("HealthCheck") {
            return self.instead.remove(0);
        }
        let service = body["serviceName"].as_str().unwrap_or_default().to_owned();
        let (kind, response) = match kind {
            "ServerCheckRequest" => (
                "ServerCheckResponse",
                json!({"connectionId": "1", "supportAbilityNegotiation": true}),
            ),
            "HealthCheckRequest" if self.streams.is_empty() => (
                "ErrorResponse",
                json!({"resultCode": 500, "errorCode": 301, "message": "Connection is unregistered."}),
            ),
            "HealthCheckRequest" => ("HealthCheckResponse", json!({})),
            "InstanceRequest" | "BatchInstanceRequest" | "PersistentInstanceRequest" => {
                let told = match body["instances"].as_array() {
                    Some(instances) => instances.clone(),
                    None => vec![body["instance"].clone()],
                };
                let is_rejected = |one: &Value| {
                    one["port"]
                        .as_u64()
                        .is_some_and(|port| self.rejected_ports.contains(&port))
                };
                if told.iter().any(is_rejected) {
                    let message = "Param 'Metadata' is illegal, the param length should not exceed 1024.";
                    (
                        "ErrorResponse",
                        json!({"resultCode": 500, "errorCode": 400, "message": message}),
                    )
                } else if body["type"] == "deregisterInstance" {
                    self.services.remove(&service);
                    ("InstanceResponse", json!({"type": "deregisterInstance"}))
                } else {
                    self.services.insert(service, told);
                    match kind {
                        "BatchInstanceRequest" => ("BatchInstanceResponse", json!({"type": "batchRegisterInstance"})),
                        _ => ("InstanceResponse", json!({"type": "registerInstance"})),
                    }
                }
            }
            "SubscribeServiceRequest" => {
                let info = self.info(&service);
                ("SubscribeServiceResponse", json!({"serviceInfo": info}))
            }
            _ => (
                "ErrorResponse",
                json!({"resultCode": 500, "errorCode": 302, "message": "no handler"}),
            ),
        };
        let mut response = response;
        if response.get("resultCode").is_none() {
            response["resultCode"] = 200.into();
        }
        Payload::new(kind, response.to_string(), HashMap::new())
    }
}

async fn serve(stream: TcpStream, shared: Arc<Mutex<Shared>>) {
    let Ok(mut connection) = h2::server::handshake(stream).await else {
        return;
    };
    let mut streams = tokio::task::JoinSet::new();
    while let Some(Ok((request, respond))) = connection.accept().await {
        streams.spawn(respond_to(request, respond, Arc::clone(&shared)));
    }
}

async fn respond_to(
    request: Request<h2::RecvStream>,
    mut respond: h2::server::SendResponse<Bytes>,
    shared: Arc<Mutex<Shared>>,
) -> Option<()> {
    let is_stream = request.uri().path() == "/BiRequestStream/requestBiStream";
    let mut body = request.into_body();
    let mut buffer = BytesMut::new();
    let response = Response::builder()
        .header("content-type", "application/grpc")
        .body(())
        .ok()?;
    if !is_stream {
        let asked = next(&mut body, &mut buffer).await?;
        let reply = shared.lock().ok()?.hear(&asked, true)?;
        if asked.kind().ends_with("InstanceRequest") && shared.lock().ok()?.keeps_silent() {
            std::future::pending::<()>().await;
        }
        while asked.kind() == "SubscribeServiceRequest" && shared.lock().ok()?.holds_subscriptions {
            sleep(Duration::from_millis(5)).await;
        }
        let mut send = respond.send_response(response, false).ok()?;
        send.send_data(framed(&reply), false).ok()?;
        let mut trailers = HeaderMap::new();
        trailers.insert("grpc-status", HeaderValue::from_static("0"));
        return send.send_trailers(trailers).ok();
    }
    let mut send = respond.send_response(response, false).ok()?;
    let (pushes, mut pushed) = mpsc::unbounded_channel();
    loop {
        tokio::select! {
            said = next(&mut body, &mut buffer) => {
                let said = said?;
                shared.lock().ok()?.hear(&said, false);
                if said.kind() == "ConnectionSetupRequest" {
                    let body = json!({"requestId": "0", "abilityTable": {"supportPersistentInstanceByGrpc": true}});
                    let payload = Payload::new("SetupAckRequest", body.to_string(), HashMap::new());
                    send.send_data(framed(&payload), false).ok()?;
                    shared.lock().ok()?.streams.push(pushes.clone());
                }
            }
            Some(payload) = pushed.recv() => send.send_data(framed(&payload), false).ok()?,
        }
    }
}

impl Shared {
    fn keeps_silent(&mut self) -> bool {
        let left = self.unanswered.checked_sub(1);
        self.unanswered = left.unwrap_or_default();
        left.is_some()
    }

    fn hear(&mut self, payload: &Payload, answers: bool) -> Option<Payload> {
        let body = serde_json::from_slice(payload.body()).unwrap_or_default();
        let response = answers.then(|| self.answer(payload.kind(), &body));
        self.heard.push((payload.kind().to_owned(), body));
        response
    }
}

/// Reads the next message of a stream.
async fn next(body: &mut h2::RecvStream, buffer: &mut BytesMut) -> Option<Payload> {
    loop {
        if let Some(length) = buffer
            .get(1..5)
            .map(|length| u32::from_be_bytes(length.try_into().unwrap()) as usize)
            && buffer.len() >= 5 + length
        {
            buffer.advance(5);
            return Payload::read(&buffer.split_to(length)).ok();
        }
        let data = body.data().await?.ok()?;
        body.flow_control().release_capacity(data.len()).ok()?;
        buffer.extend_from_slice(&data);
    }
}

fn framed(payload: &Payload) -> Bytes {
    let message = payload.write();
    let mut frame = vec![0];
    frame.extend(u32::try_from(message.len()).unwrap().to_be_bytes());
    frame.extend(message);
    frame.into()
}
