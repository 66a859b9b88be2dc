//! The access token of one client. In Java, the naming client and the config client each log in over HTTP.

use std::net::SocketAddr;
use std::sync::Arc;
use std::time::{Duration, Instant};

use anyhow::{Error, Result};
use bytes::Bytes;
use http_body_util::{BodyExt, Full};
use hyper::client::conn::http1;
use hyper::header::{CONTENT_TYPE, HOST};
use hyper::{Request, Response};
use hyper_util::rt::TokioIo;
use orana_wire::nacos::LoginToken;
use orana_wire::nacos::setup::ConnectionPurpose;
use parking_lot::Mutex;
use tokio::time::{sleep, timeout};

use super::context::{ClientContext, ClientIdentity, Credentials};
use super::counters::Incident;

/// How often the Java client checks whether it needs a new token.
const CHECK_INTERVAL: Duration = Duration::from_secs(5);

/// After a 403, the Java client keeps a token until it has this age.
const MIN_TOKEN_AGE: Duration = Duration::from_secs(60);

/// The read timeouts of the Java client's two HTTP clients.
const NAMING_LOGIN_TIMEOUT: Duration = Duration::from_secs(50);
const CONFIG_LOGIN_TIMEOUT: Duration = Duration::from_secs(3);

/// Logs in, and keeps the token fresh.
pub(super) struct LoginSession {
    context: Arc<ClientContext>,
    identity: Arc<ClientIdentity>,
    timeout: Duration,
    token: Mutex<Option<HeldToken>>,
}

struct HeldToken {
    value: String,
    received_at: Instant,
    /// The age at which the client logs in again.
    max_age: Duration,
}

impl LoginSession {
    pub(super) fn new(context: Arc<ClientContext>, identity: Arc<ClientIdentity>, purpose: ConnectionPurpose) -> Self {
        LoginSession {
            context,
            identity,
            timeout: match purpose {
                ConnectionPurpose::Naming => NAMING_LOGIN_TIMEOUT,
                ConnectionPurpose::Config => CONFIG_LOGIN_TIMEOUT,
            },
            token: Mutex::default(),
        }
    }

    /// A client whose login has failed sends its requests without a token.
    pub(super) fn token(&self) -> Option<String> {
        self.token.lock().as_ref().map(|token| token.value.clone())
    }

    /// The server has denied a request.
    pub(super) fn distrust_token(&self) {
        if let Some(token) = &mut *self.token.lock() {
            token.max_age = token.max_age.min(MIN_TOKEN_AGE);
        }
    }

    /// Never returns.
    pub(super) async fn keep_fresh(&self) {
        loop {
            self.refresh().await;
            sleep(CHECK_INTERVAL).await;
        }
    }

    /// Logs in if necessary. Like the Java client, it always tries the servers in the configured order.
    pub(super) async fn refresh(&self) {
        let Some(credentials) = &self.identity.credentials else {
            return;
        };
        let is_fresh = |token: &HeldToken| token.received_at.elapsed() < token.max_age;
        if self.token.lock().as_ref().is_some_and(is_fresh) {
            return;
        }
        for server in &self.context.servers {
            match Box::pin(self.log_in(*server, credentials)).await {
                Ok(token) => {
                    *self.token.lock() = Some(HeldToken {
                        value: token.token,
                        received_at: Instant::now(),
                        max_age: token.ttl.mul_f64(0.9),
                    });
                    return;
                }
                Err(incident) => self.context.record(incident),
            }
        }
    }

    async fn log_in(&self, server: SocketAddr, credentials: &Credentials) -> Result<LoginToken, Incident> {
        let _permit = self.context.reserve_socket().await;
        let response = timeout(self.timeout, self.post(server, credentials)).await;
        let response = response.map_err(|_| Incident::LoginTimeout)?;
        let response = response.map_err(|_| Incident::ConnectFailure)?;
        let status = response.status().as_u16();
        if !response.status().is_success() {
            return Err(Incident::LoginRejected { status });
        }
        LoginToken::read(response.body()).map_err(|error| {
            self.context.fail(Error::msg(error));
            Incident::LoginRejected { status }
        })
    }

    /// Uses the path that all versions of Nacos serve, on a connection that closes afterward.
    async fn post(&self, server: SocketAddr, credentials: &Credentials) -> Result<Response<Bytes>> {
        let query = serde_urlencoded::to_string([("username", &credentials.user)])?;
        let form = serde_urlencoded::to_string([("password", &credentials.password)])?;
        let request = Request::post(format!("/nacos/v1/auth/users/login?{query}"))
            .header(HOST, server.to_string())
            .header(CONTENT_TYPE, "application/x-www-form-urlencoded")
            .body(Full::new(Bytes::from(form)))?;
        let socket = self.context.connect(self.identity.ip, server).await?;
        let (mut sender, connection) = http1::handshake(TokioIo::new(socket)).await?;
        // The connection ends when the exchange drops the sender.
        let exchange = async move {
            let (head, body) = sender.send_request(request).await?.into_parts();
            anyhow::Ok(Response::from_parts(head, body.collect().await?.to_bytes()))
        };
        let (response, _closed) = tokio::join!(exchange, connection);
        response
    }
}
