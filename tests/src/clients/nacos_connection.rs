//! One gRPC connection of a Nacos client. It sends what the test says, acknowledges pushes, and never reconnects.

use std::collections::HashMap;
use std::net::Ipv4Addr;
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;

use anyhow::{Context, Result};
use bytes::{Buf, BufMut, Bytes, BytesMut};
use h2::RecvStream;
use h2::client::SendRequest;
use orana_wire::nacos::naming::ServiceInfo;
use orana_wire::nacos::setup::{ConnectionPurpose, ConnectionSetupRequest, HealthCheckRequest};
use orana_wire::nacos::{NacosRequest, Payload, PushRequest, ServerPush, acknowledge, decode_response, encode_request};
use tokio::net::TcpStream;
use tokio::runtime::{Builder, Runtime};

use crate::scenario::eventually;
use crate::servers::nacos_server::GRPC_PORT_OFFSET;

const TIMEOUT: Duration = Duration::from_secs(20);
/// The flag for compression and the length.
const MESSAGE_HEAD_BYTES: usize = 5;

/// The lists that the server has pushed; `None` until a test asks for them.
type PushedLists = Arc<Mutex<Option<Vec<ServiceInfo>>>>;

/// Dropping it closes the connection.
pub struct NacosConnection {
    requests: SendRequest<Bytes>,
    runtime: Runtime,
    headers: HashMap<String, String>,
    pushed: PushedLists,
}

impl NacosConnection {
    /// Connects to the server with this HTTP port, and waits until it knows the connection.
    pub fn open(http_port: u16) -> Result<NacosConnection> {
        NacosConnection::open_at(http_port + GRPC_PORT_OFFSET)
    }

    /// Like [`open`](Self::open), with the port for gRPC itself.
    pub fn open_at(port: u16) -> Result<NacosConnection> {
        NacosConnection::connect(port, "", &[])
    }

    /// Like [`open`](Self::open), for a client that reports this address and has these labels in its settings.
    pub fn open_as(http_port: u16, address: &str, labels: &[(&str, &str)]) -> Result<NacosConnection> {
        NacosConnection::connect(http_port + GRPC_PORT_OFFSET, address, labels)
    }

    fn connect(port: u16, address: &str, labels: &[(&str, &str)]) -> Result<NacosConnection> {
        let runtime = Builder::new_multi_thread().worker_threads(1).enable_all().build()?;
        let pushed = PushedLists::default();
        let requests = runtime.block_on(set_up(port, address, labels, pushed.clone()))?;
        let connection = NacosConnection {
            requests,
            runtime,
            headers: HashMap::new(),
            pushed,
        };
        eventually(TIMEOUT, || connection.call(&HealthCheckRequest {}))?;
        Ok(connection)
    }

    /// Sends a `POST` that is no gRPC call on the same connection. Returns the status and the body.
    pub fn post_form(&self, path: &str, form: &str) -> Result<(u16, String)> {
        let head = http::Request::post(format!("http://localhost{path}"));
        let head = head
            .header("content-type", "application/x-www-form-urlencoded")
            .body(())?;
        let exchange = async {
            let (response, mut body) = self.requests.clone().ready().await?.send_request(head, false)?;
            body.send_data(Bytes::from(form.to_owned()), true)?;
            let (head, mut body) = response.await?.into_parts();
            let mut text = Vec::new();
            while let Some(part) = body.data().await {
                text.extend(part?);
            }
            anyhow::Ok((head.status.as_u16(), String::from_utf8(text)?))
        };
        self.runtime
            .block_on(async { tokio::time::timeout(TIMEOUT, exchange).await })?
    }

    /// The lists of instances that the server has pushed since the previous call. The first call starts to keep them.
    pub fn take_pushed_lists(&self) -> Vec<ServiceInfo> {
        let mut pushed = self.pushed.lock().unwrap_or_else(PoisonError::into_inner);
        pushed.replace(Vec::new()).unwrap_or_default()
    }

    /// Sends this header, such as `accessToken`, with each further request.
    pub fn set_header(&mut self, name: &str, value: &str) {
        self.headers.insert(name.to_owned(), value.to_owned());
    }

    /// Sends a request, and fails unless the server accepts it.
    pub fn call<R: NacosRequest>(&self, request: &R) -> Result<R::Response> {
        let payload = encode_request(request, self.headers.clone()).map_err(anyhow::Error::msg)?;
        decode_response(&self.exchange(&payload)?).map_err(|error| anyhow::anyhow!("{}: {error:?}", R::KIND))
    }

    /// Sends any request, and returns the response as it is.
    pub fn exchange(&self, payload: &Payload) -> Result<Payload> {
        let exchange = async {
            let mut requests = self.requests.clone().ready().await?;
            let (response, mut body) = requests.send_request(head("/Request/request")?, false)?;
            body.send_data(frame(payload), true)?;
            let mut messages = response.await?.into_body();
            next_message(&mut messages, &mut BytesMut::new()).await
        };
        self.runtime
            .block_on(async { tokio::time::timeout(TIMEOUT, exchange).await })?
    }
}

async fn set_up(port: u16, address: &str, labels: &[(&str, &str)], pushed: PushedLists) -> Result<SendRequest<Bytes>> {
    let socket = TcpStream::connect((Ipv4Addr::LOCALHOST, port)).await?;
    socket.set_nodelay(true)?;
    let (requests, connection) = h2::client::handshake(socket).await?;
    tokio::spawn(connection);
    let mut requests = requests.ready().await?;
    let (response, mut stream) = requests.send_request(head("/BiRequestStream/requestBiStream")?, false)?;
    let mut setup = ConnectionSetupRequest::new(ConnectionPurpose::Naming, "");
    for (key, value) in labels {
        // The name of the application is the one label that a client sends without the prefix.
        let prefix = if *key == "AppName" { "" } else { "app_" };
        setup.labels.insert(format!("{prefix}{key}"), (*value).to_owned());
    }
    let mut payload = Payload::new(
        ConnectionSetupRequest::KIND,
        serde_json::to_vec(&setup)?,
        HashMap::new(),
    );
    payload.metadata.get_or_insert_default().client_ip = address.to_owned();
    stream.send_data(frame(&payload), false)?;
    let acknowledge_pushes = async move {
        let mut pushes = response.await?.into_body();
        let mut buffer = BytesMut::new();
        while let Ok(payload) = next_message(&mut pushes, &mut buffer).await {
            let push = PushRequest::read(&payload).map_err(anyhow::Error::msg)?;
            if let Some(ServerPush::Service(list)) = push.as_ref().map(|request| &request.push)
                && let Some(lists) = &mut *pushed.lock().unwrap_or_else(PoisonError::into_inner)
            {
                lists.push((**list).clone());
            }
            if let Some(reply) = push.and_then(|push| acknowledge(payload.kind(), &push.request_id)) {
                stream.send_data(frame(&reply), false)?;
            }
        }
        anyhow::Ok(())
    };
    tokio::spawn(acknowledge_pushes);
    Ok(requests)
}

fn head(path: &str) -> Result<http::Request<()>> {
    let request = http::Request::post(format!("http://localhost{path}"));
    Ok(request
        .header("content-type", "application/grpc")
        .header("te", "trailers")
        .body(())?)
}

/// A message with the prefix of gRPC.
pub fn frame(payload: &Payload) -> Bytes {
    let message = payload.write();
    let mut frame = BytesMut::new();
    frame.put_u8(0);
    frame.put_u32(message.len() as u32);
    frame.put_slice(&message);
    frame.freeze()
}

async fn next_message(stream: &mut RecvStream, buffer: &mut BytesMut) -> Result<Payload> {
    loop {
        let length = buffer
            .get(1..MESSAGE_HEAD_BYTES)
            .map(|mut length| length.get_u32() as usize);
        if let Some(length) = length.filter(|length| buffer.len() >= MESSAGE_HEAD_BYTES + length) {
            let frame = buffer.split_to(MESSAGE_HEAD_BYTES + length);
            return Payload::read(&frame[MESSAGE_HEAD_BYTES..]).map_err(anyhow::Error::msg);
        }
        let part = stream.data().await.context("the server has ended the call")??;
        stream.flow_control().release_capacity(part.len())?;
        buffer.extend_from_slice(&part);
    }
}
