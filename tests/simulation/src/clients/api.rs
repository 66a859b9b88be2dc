//! Clients of `/v1`: an application without a client library, and the console.

use serde_json::{Value, json};
use tokio::time::sleep;

use super::http::{HttpClient, Response, encode, found, request};
use super::registration::Registration;
use super::route::Route;
use super::{
    ConfigListener, DATA_ID, GROUP, REQUEST_TIMEOUT, Registrar, Reply, Subscriber, canonical_address, elements,
    list_view, parse_version, text, version_text,
};
use crate::cluster::{Port, WRITE_TIMEOUT};
use crate::model::history::{ConfigView, Contact, ListView, Version};
use crate::model::instances::{HEARTBEAT_INTERVAL, LEASE};
use crate::model::names::Service;

/// Follows `docs/guides/http.md`.
pub(crate) struct ApplicationClient {
    http: HttpClient,
    list: Value,
}

/// Unlike an application, it waits until the server reports the outcome of a write.
pub(crate) struct ConsoleClient {
    pub(crate) http: HttpClient,
}

impl ApplicationClient {
    pub(crate) fn new(route: Route) -> ApplicationClient {
        ApplicationClient {
            http: HttpClient::new(route, Port::Api),
            list: Value::Null,
        }
    }
}

fn instance_path(registration: &Registration) -> String {
    format!(
        "/v1/instances/{}/{}",
        encode(registration.instance.service.name()),
        registration.id
    )
}

impl Registrar for ApplicationClient {
    async fn register(&mut self, registration: &Registration) -> Reply<Contact> {
        let instance = json!({
            "service": registration.instance.service.name(),
            "id": registration.id,
            "address": registration.authority(),
            "metadata": registration.metadata,
            "ttl": format!("{}s", LEASE.as_secs()),
            "weight": if registration.instance.has_weight() { 100 } else { 0 },
        });
        Ok(self.http.send_json("POST", "/v1/instances", instance).await?.contact)
    }

    async fn heartbeat(&mut self, registration: &Registration) -> Reply<Option<Contact>> {
        let reply = self
            .http
            .call("PUT", &format!("{}/lease", instance_path(registration)))
            .await;
        Ok(found(reply)?.map(|response| response.contact))
    }

    async fn deregister(&mut self, registration: &Registration) -> Reply<Contact> {
        Ok(self.http.call("DELETE", &instance_path(registration)).await?.contact)
    }
}

impl Subscriber for ApplicationClient {
    async fn next_list(&mut self, service: Service) -> Reply<ListView> {
        let mut path = format!("/v1/instances/{}", encode(service.name()));
        if let Some(revision) = self.list["revision"].as_i64() {
            path += &format!("?wait={}s&revision={revision}", HEARTBEAT_INTERVAL.as_secs());
        }
        let response = self.http.call("GET", &path).await?;
        if !response.body.is_empty() {
            self.list = response.json();
        }
        let callable = elements(&self.list["instances"]).filter(|instance| instance["healthy"] == true);
        Ok(list_view(
            response.contact,
            callable.map(|instance| canonical_address(text(&instance["address"]))),
        ))
    }
}

impl ConsoleClient {
    pub(crate) fn new(route: Route) -> ConsoleClient {
        let mut http = HttpClient::new(route, Port::Api);
        http.timeout = WRITE_TIMEOUT + REQUEST_TIMEOUT;
        ConsoleClient { http }
    }

    pub(crate) fn service_path(service: Service) -> String {
        format!("/v1/services/{}", encode(&service.console_name()))
    }

    pub(crate) fn config_path(&self) -> String {
        format!("/v1/configs/{}/{GROUP}/{DATA_ID}", self.http.route.team.namespace())
    }

    pub(crate) async fn publish(&mut self, content: Version, description: Option<Version>) -> Reply<Response> {
        let mut path = self.config_path() + "?force=true";
        if let Some(description) = description {
            path += &format!("&description={}", encode(&version_text(description)));
        }
        let condition = if content == 0 { "if-none-match" } else { "if-match" };
        self.http
            .send(request("PUT", &path, &[(condition, "*")], version_text(content)))
            .await
    }
}

impl Subscriber for ConsoleClient {
    async fn next_list(&mut self, service: Service) -> Reply<ListView> {
        sleep(HEARTBEAT_INTERVAL).await;
        self.http.route.pick_random_server();
        let path = format!(
            "{}/instances?namespace={}",
            ConsoleClient::service_path(service),
            service.team().namespace()
        );
        let page = found(self.http.call("GET", &path).await)?
            .map(|response| response.json())
            .unwrap_or_default();
        let serving = elements(&page["instances"]).filter(|instance| instance["serving"] == true);
        Ok(list_view(
            self.http.route.contact(Port::Api),
            serving.map(|instance| canonical_address(text(&instance["address"]))),
        ))
    }
}

impl ConfigListener for ConsoleClient {
    async fn next_config(&mut self) -> Reply<(Contact, ConfigView)> {
        sleep(HEARTBEAT_INTERVAL).await;
        self.http.route.pick_random_server();
        let response = self.http.call("GET", &self.config_path()).await?;
        let config = response.json();
        let view = ConfigView {
            content: parse_version(text(&config["content"])),
            data_key: None,
            description: parse_version(text(&config["description"])),
        };
        Ok((response.contact, view))
    }
}
