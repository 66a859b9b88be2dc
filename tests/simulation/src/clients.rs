//! Client libraries. They cache, fail over and reconnect as the real ones do, and know nothing of the history.
//!
//! They write and read their JSON by hand, so that a mistake in the server's types cannot cancel out.

pub(crate) mod api;
pub(crate) mod eureka;
pub(crate) mod http;
mod nacos;
pub(crate) mod nacos_grpc;
pub(crate) mod nacos_http;
pub(crate) mod registration;
pub(crate) mod route;
pub(crate) mod zookeeper;

use std::fmt;
use std::net::SocketAddr;
use std::time::Duration;

use serde_json::Value;

use self::registration::Registration;
use crate::model::history::{ConfigView, Contact, ListView, Version};
use crate::model::names::Service;

/// The default of Nacos' Java client.
pub(crate) const REQUEST_TIMEOUT: Duration = Duration::from_secs(3);
pub(crate) const GROUP: &str = "DEFAULT_GROUP";
pub(crate) const DATA_ID: &str = "app.properties";

pub(crate) type Reply<T> = Result<T, Failure>;

#[derive(Clone, Debug)]
pub(crate) enum Failure {
    /// The request was not sent.
    NotConnected(String),
    /// The client gave up, or lost its connection.
    NoResponse,
    /// The server responded with an error. `code` is an HTTP status, or the code of another protocol.
    Error { code: i64, message: String },
}

/// The provider side of a protocol.
pub(crate) trait Registrar {
    async fn register(&mut self, registration: &Registration) -> Reply<Contact>;
    /// Returns `None` if the client has to register again.
    async fn heartbeat(&mut self, registration: &Registration) -> Reply<Option<Contact>>;
    async fn deregister(&mut self, registration: &Registration) -> Reply<Contact>;
    /// Reaches a member without registering, over a new connection if necessary. `None` if the protocol has no such
    /// request, or if it fails.
    async fn ping(&mut self) -> Option<Contact> {
        None
    }
    /// Closes a working connection, so that the next request goes to another member.
    fn switch_server(&mut self) {}
    /// Completes when the client has lost its connection and does not wait for the next heartbeat.
    async fn disconnected(&mut self) {
        std::future::pending().await
    }
}

/// The consumer side of a protocol.
pub(crate) trait Subscriber {
    /// Waits for the next push, poll or keepalive, and returns the client's cache.
    async fn next_list(&mut self, service: Service) -> Reply<ListView>;
}

/// Listens to the config of the client's team.
pub(crate) trait ConfigListener {
    /// Waits for the next change, poll or keepalive, and returns the client's cache.
    async fn next_config(&mut self) -> Reply<(Contact, ConfigView)>;
    /// Whether it got its latest version from a member that had refused the read twice.
    fn has_insisted(&self) -> bool {
        false
    }
}

impl Failure {
    pub(crate) fn has_code(&self, expected: i64) -> bool {
        matches!(self, Failure::Error { code, .. } if *code == expected)
    }
}

impl std::error::Error for Failure {}

impl fmt::Display for Failure {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Failure::NotConnected(reason) => write!(f, "not connected: {reason}"),
            Failure::NoResponse => write!(f, "no response"),
            Failure::Error { code, message } => write!(f, "error {code}: {}", message.trim()),
        }
    }
}

/// The text that stands for a version in content, descriptions and data keys.
pub(crate) fn version_text(version: Version) -> String {
    format!("v={version}")
}

fn parse_version(text: &str) -> Option<Version> {
    text.strip_prefix("v=")?.parse().ok()
}

/// The address that a client would connect to. Clients put brackets around a bare IPv6 address.
fn join_address(host: &str, port: &Value) -> String {
    if host.contains(':') && !host.starts_with('[') {
        canonical_address(&format!("[{host}]:{port}"))
    } else {
        canonical_address(&format!("{host}:{port}"))
    }
}

/// An address that cannot be parsed stays as it is, so that it matches no instance.
fn canonical_address(address: &str) -> String {
    address
        .parse::<SocketAddr>()
        .map_or_else(|_| address.to_owned(), |address| address.to_string())
}

fn url_address(url: &str) -> String {
    canonical_address(url.split('/').nth(2).unwrap_or(url))
}

/// The elements of a JSON array; none if it is missing.
pub(crate) fn elements(array: &Value) -> impl Iterator<Item = &Value> {
    array.as_array().into_iter().flatten()
}

/// A JSON string; empty if it is missing.
pub(crate) fn text(value: &Value) -> &str {
    value.as_str().unwrap_or_default()
}

fn list_view(contact: Contact, addresses: impl IntoIterator<Item = String>) -> ListView {
    ListView {
        contact,
        addresses: addresses.into_iter().collect(),
        ignores_server_since: None,
    }
}
