//! An HTTP/1.1 client with one keep-alive connection per server. After a failure, it moves on to the next server.

use std::collections::BTreeMap;
use std::net::SocketAddr;
use std::time::Duration;

use base64::prelude::{BASE64_STANDARD, Engine};
use bytes::Bytes;
use http::{HeaderMap, HeaderValue, Request, header};
use http_body_util::BodyExt;
use hyper::client::conn::http1::{SendRequest, handshake};
use hyper_util::rt::TokioIo;
use serde_json::Value;

use super::route::Route;
use super::{Failure, REQUEST_TIMEOUT, Reply};
use crate::cluster::{PASSWORD, Port};
use crate::model::history::Contact;

const STREAM_TIME: Duration = Duration::from_secs(2);

pub(crate) struct HttpClient {
    pub(crate) route: Route,
    pub(crate) timeout: Duration,
    port: Port,
    connections: BTreeMap<SocketAddr, SendRequest<String>>,
}

/// A response with a status below 400.
pub(crate) struct Response {
    pub(crate) contact: Contact,
    pub(crate) headers: HeaderMap,
    pub(crate) body: Bytes,
}

impl HttpClient {
    pub(crate) fn new(route: Route, port: Port) -> HttpClient {
        HttpClient {
            route,
            timeout: REQUEST_TIMEOUT,
            port,
            connections: BTreeMap::new(),
        }
    }

    /// Makes the next request open a connection if a load balancer could send that one to another member.
    pub(super) fn leave_balancer_connection(&mut self) {
        if self.route.is_balanced(self.port) {
            self.connections.clear();
        }
    }

    /// Sends a request without a body.
    pub(crate) async fn call(&mut self, method: &str, path: &str) -> Reply<Response> {
        self.send(request(method, path, &[], String::new())).await
    }

    pub(crate) async fn send_json(&mut self, method: &str, path: &str, body: Value) -> Reply<Response> {
        self.send(request(
            method,
            path,
            &[("content-type", "application/json")],
            body.to_string(),
        ))
        .await
    }

    pub(crate) async fn send(&mut self, request: Request<String>) -> Reply<Response> {
        let server = self.route.address(self.port);
        let reply = self.exchange(server, self.with_headers(server, request)).await;
        if !matches!(reply, Ok(_) | Err(Failure::Error { code: ..500, .. })) {
            self.connections.remove(&server);
            self.route.fail_over();
        }
        reply
    }

    /// Returns the body of any response, and of a stream what has arrived within [`STREAM_TIME`].
    pub(crate) async fn send_and_read_all(&mut self, request: Request<String>) -> Vec<u8> {
        let server = self.route.address(self.port);
        let request = self.with_headers(server, request);
        let mut received = Vec::new();
        let Ok(mut connection) = self.take_connection(server).await else {
            return received;
        };
        let exchange = async {
            connection.ready().await?;
            let mut body = connection.send_request(request).await?.into_body();
            while let Some(frame) = body.frame().await {
                received.extend(frame?.data_ref().into_iter().flatten());
            }
            hyper::Result::Ok(())
        };
        if let Ok(Ok(())) = tokio::time::timeout(STREAM_TIME, exchange).await {
            self.connections.insert(server, connection);
        }
        received
    }

    fn with_headers(&self, server: SocketAddr, mut request: Request<String>) -> Request<String> {
        let value = |text: String| HeaderValue::try_from(text).expect("ASCII text");
        request.headers_mut().insert(header::HOST, value(server.to_string()));
        if let Some(user) = self.route.user.filter(|_| self.port != Port::Nacos) {
            let credentials = BASE64_STANDARD.encode(format!("{user}:{PASSWORD}"));
            request
                .headers_mut()
                .insert(header::AUTHORIZATION, value(format!("Basic {credentials}")));
        }
        request
    }

    async fn take_connection(&mut self, server: SocketAddr) -> Reply<SendRequest<String>> {
        if let Some(connection) = self
            .connections
            .remove(&server)
            .filter(|connection| !connection.is_closed())
        {
            return Ok(connection);
        }
        let socket = TokioIo::new(self.route.connect(self.port).await?);
        let (connection, driver) = handshake(socket)
            .await
            .map_err(|error| Failure::NotConnected(error.to_string()))?;
        tokio::spawn(driver);
        Ok(connection)
    }

    async fn exchange(&mut self, server: SocketAddr, request: Request<String>) -> Reply<Response> {
        let mut connection = self.take_connection(server).await?;
        let exchange = async {
            connection.ready().await?;
            let (head, body) = connection.send_request(request).await?.into_parts();
            hyper::Result::Ok((head, body.collect().await?.to_bytes()))
        };
        let Ok(Ok((head, body))) = tokio::time::timeout(self.timeout, exchange).await else {
            return Err(Failure::NoResponse);
        };
        self.connections.insert(server, connection);
        match head.status.as_u16() {
            ..400 => Ok(Response {
                contact: self.route.contact(self.port),
                headers: head.headers,
                body,
            }),
            status => Err(Failure::Error {
                code: status.into(),
                message: String::from_utf8_lossy(&body).into_owned(),
            }),
        }
    }
}

impl Response {
    /// `null` if the body is not JSON.
    pub(crate) fn json(&self) -> Value {
        serde_json::from_slice(&self.body).unwrap_or_default()
    }
}

pub(crate) fn request(method: &str, path: &str, headers: &[(&str, &str)], body: String) -> Request<String> {
    let mut request = Request::builder()
        .method(method)
        .uri(path)
        .header(header::ACCEPT, "application/json");
    for (name, value) in headers {
        request = request.header(*name, *value);
    }
    request.body(body).expect("a valid request")
}

/// Turns status 404 into `None`.
pub(crate) fn found(reply: Reply<Response>) -> Reply<Option<Response>> {
    match reply {
        Err(failure) if failure.has_code(404) => Ok(None),
        reply => reply.map(Some),
    }
}

/// Percent-encodes text for a path, a query or the name of a znode.
pub(crate) fn encode(text: &str) -> String {
    serde_urlencoded::to_string([("", text)])
        .expect("a pair of strings")
        .split_off(1)
        .replace('+', "%20")
}

pub(super) fn decode(text: &str) -> String {
    let pairs: Vec<(String, String)> = serde_urlencoded::from_str(text).unwrap_or_default();
    pairs.into_iter().map(|(decoded, _)| decoded).collect()
}
