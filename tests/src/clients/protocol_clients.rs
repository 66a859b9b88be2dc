//! Single requests of Nacos, Eureka and HTTP clients, and of operators, to one member.

use std::time::Duration;

use anyhow::{Context, Result, ensure};
use orana_api::client::{ApiClient, ConnectionMode, HttpSettings};
use orana_api::{Endpoint, encode_segment};
use serde_json::{Value, json};
use tokio::runtime::{Builder, Runtime};

use crate::clients::http::{self, FORM, JSON};
use crate::servers::protocol_cluster::ProtocolPorts;

/// The host of all instances.
pub const HOST: &str = "127.0.0.1";

/// The clients.
pub struct ProtocolClients {
    /// The ports of their member.
    pub ports: ProtocolPorts,
    api: ApiClient,
    runtime: Runtime,
}

impl ProtocolClients {
    /// Connects to nothing yet.
    pub fn new(ports: ProtocolPorts) -> Result<ProtocolClients> {
        let settings = HttpSettings {
            connections: ConnectionMode::OnePerRequest,
            ..HttpSettings::new(Duration::from_secs(30), 64 << 20)
        };
        Ok(ProtocolClients {
            ports,
            api: ApiClient::new(format!("http://{HOST}:{}", ports.http), settings),
            runtime: Builder::new_current_thread().enable_all().build()?,
        })
    }

    /// Sends a request of the operator API.
    pub fn operate<E: Endpoint>(&self, request: &E) -> Result<E::Response> {
        Ok(self.runtime.block_on(self.api.send(request))?)
    }

    /// Sends `METHOD PATH` to the HTTP API, and fails unless it succeeds.
    pub fn http(&self, line: &str, body: &str) -> Result<Value> {
        let (method, path) = line.split_once(' ').context("expected `METHOD PATH`")?;
        succeeded(line, http::request(self.ports.http, method, path, JSON, body)?)
    }

    /// Sends `METHOD PATH` with a path below `/nacos/v1/`. Returns status and body. Each of the `headers` ends with
    /// CR LF.
    pub fn try_nacos(&self, line: &str, headers: &str, fields: &[(&str, &str)]) -> Result<(u16, String)> {
        let (method, path) = line.split_once(' ').context("expected `METHOD PATH`")?;
        let fields: Vec<_> = fields
            .iter()
            .map(|(name, value)| format!("{name}={}", encode_segment(value)))
            .collect();
        let form = fields.join("&");
        if matches!(method, "POST" | "PUT") {
            http::request(
                self.ports.nacos,
                method,
                &format!("/nacos/v1/{path}"),
                &format!("{FORM}{headers}"),
                &form,
            )
        } else {
            http::request(
                self.ports.nacos,
                method,
                &format!("/nacos/v1/{path}?{form}"),
                headers,
                "",
            )
        }
    }

    /// Like [`try_nacos`](Self::try_nacos), and fails unless the request succeeds.
    pub fn nacos(&self, line: &str, fields: &[(&str, &str)]) -> Result<Value> {
        succeeded(line, self.try_nacos(line, "", fields)?)
    }

    /// Sends `METHOD PATH` with a path below `/eureka/`. Returns status and body.
    pub fn try_eureka(&self, line: &str, body: &str) -> Result<(u16, String)> {
        let (method, path) = line.split_once(' ').context("expected `METHOD PATH`")?;
        let headers = format!("{JSON}Accept: application/json\r\n");
        http::request(self.ports.eureka, method, &format!("/eureka/{path}"), &headers, body)
    }

    /// Like [`try_eureka`](Self::try_eureka), and fails unless the request succeeds.
    pub fn eureka(&self, line: &str, body: &str) -> Result<Value> {
        succeeded(line, self.try_eureka(line, body)?)
    }

    /// Registers the result of [`eureka_instance`].
    pub fn register_in_eureka(&self, instance: &Value) -> Result<()> {
        let app = encode_segment(instance["app"].as_str().context("an application")?);
        self.eureka(&format!("POST apps/{app}"), &json!({"instance": instance}).to_string())?;
        Ok(())
    }
}

/// An instance as Spring Cloud registers it. Its id is `eureka-PORT`.
pub fn eureka_instance(service: &str, port: u16) -> Value {
    json!({
        "instanceId": format!("eureka-{port}"),
        "app": service.to_uppercase(),
        "vipAddress": service,
        "hostName": HOST,
        "ipAddr": HOST,
        "status": "UP",
        "port": {"$": port, "@enabled": "true"},
        "dataCenterInfo": {"name": "MyOwn"},
        "leaseInfo": {"durationInSecs": 3600},
    })
}

/// The body; a string if it is no JSON.
fn succeeded(line: &str, (status, body): (u16, String)) -> Result<Value> {
    ensure!((200..300).contains(&status), "{line}: status {status}: {body}");
    Ok(serde_json::from_str(&body).unwrap_or(body.into()))
}
