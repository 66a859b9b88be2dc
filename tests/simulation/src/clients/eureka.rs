//! Netflix's `DiscoveryClient`: fetches the registry once, then applies deltas and compares hash codes.

use std::collections::BTreeMap;

use serde_json::{Value, json};
use tokio::time::sleep;

use super::http::{HttpClient, Response, encode, found, request};
use super::nacos_grpc::gunzip;
use super::registration::Registration;
use super::route::Route;
use super::{Registrar, Reply, Subscriber, elements, list_view, text, url_address};
use crate::cluster::Port;
use crate::model::history::{Contact, ListView};
use crate::model::instances::{HEARTBEAT_INTERVAL, LEASE};
use crate::model::names::Service;

const GZIP_MAGIC: [u8; 2] = [0x1f, 0x8b];

pub(crate) struct EurekaClient {
    http: HttpClient,
    /// By application and instance ID.
    registry: BTreeMap<(String, String), Value>,
    /// A failed poll is repeated at once at the next server.
    is_poll_due: bool,
}

impl EurekaClient {
    pub(crate) fn new(route: Route) -> EurekaClient {
        EurekaClient {
            http: HttpClient::new(route, Port::Eureka),
            registry: BTreeMap::new(),
            is_poll_due: true,
        }
    }

    /// Like the Java client, it asks for gzip. The simulated network moves only about 2 MB a second, so a plain list with the
    /// hostile account's metadata would take longer than a drain waits.
    async fn fetch(&mut self, path: &str) -> Reply<Response> {
        let request = request("GET", path, &[("accept-encoding", "gzip")], String::new());
        let mut response = self.http.send(request).await?;
        if response.body.starts_with(&GZIP_MAGIC) {
            response.body = gunzip(&response.body).into();
        }
        Ok(response)
    }

    async fn poll(&mut self) -> Reply<Contact> {
        if !self.registry.is_empty() {
            let response = self.fetch("/eureka/apps/delta").await?;
            let delta = &response.json()["applications"];
            self.apply(delta);
            if delta["apps__hashcode"] == self.hash_code() {
                return Ok(response.contact);
            }
        }
        let response = self.fetch("/eureka/apps/").await?;
        self.registry.clear();
        self.apply(&response.json()["applications"]);
        Ok(response.contact)
    }

    fn apply(&mut self, applications: &Value) {
        for instance in
            elements(&applications["application"]).flat_map(|application| elements(&application["instance"]))
        {
            let key = (
                text(&instance["app"]).to_owned(),
                text(&instance["instanceId"]).to_owned(),
            );
            if instance["actionType"] == "DELETED" {
                self.registry.remove(&key);
            } else {
                self.registry.insert(key, instance.clone());
            }
        }
    }

    fn hash_code(&self) -> String {
        let mut counts = BTreeMap::<&str, usize>::new();
        for instance in self.registry.values() {
            *counts.entry(text(&instance["status"])).or_default() += 1;
        }
        counts
            .iter()
            .map(|(status, count)| format!("{status}_{count}_"))
            .collect()
    }
}

fn application_path(registration: &Registration) -> String {
    format!(
        "/eureka/apps/{}",
        encode(&registration.instance.service.name().to_uppercase())
    )
}

impl Registrar for EurekaClient {
    async fn register(&mut self, registration: &Registration) -> Reply<Contact> {
        let name = registration.instance.service.name();
        let instance = json!({
            "instanceId": registration.id,
            "app": name.to_uppercase(),
            "vipAddress": name,
            "hostName": registration.host,
            "ipAddr": registration.host,
            "homePageUrl": format!("http://{}/", registration.authority()),
            "status": "UP",
            "port": {"$": registration.port(), "@enabled": "true"},
            "dataCenterInfo": {"name": "MyOwn"},
            // Eureka expires a lease after twice its duration.
            "leaseInfo": {"durationInSecs": LEASE.as_secs() / 2, "renewalIntervalInSecs": HEARTBEAT_INTERVAL.as_secs()},
            "metadata": registration.metadata,
        });
        Ok(self
            .http
            .send_json("POST", &application_path(registration), json!({"instance": instance}))
            .await?
            .contact)
    }

    async fn heartbeat(&mut self, registration: &Registration) -> Reply<Option<Contact>> {
        let path = format!("{}/{}?status=UP", application_path(registration), registration.id);
        Ok(found(self.http.call("PUT", &path).await)?.map(|response| response.contact))
    }

    async fn deregister(&mut self, registration: &Registration) -> Reply<Contact> {
        let path = format!("{}/{}", application_path(registration), registration.id);
        Ok(self.http.call("DELETE", &path).await?.contact)
    }
}

impl Subscriber for EurekaClient {
    async fn next_list(&mut self, service: Service) -> Reply<ListView> {
        if !std::mem::replace(&mut self.is_poll_due, true) {
            sleep(HEARTBEAT_INTERVAL).await;
        }
        let contact = self.poll().await?;
        self.is_poll_due = false;
        // As in Netflix's client, a virtual address is a list of names.
        let callable = self.registry.values().filter(|instance| {
            let mut names = instance["vipAddress"].as_str().unwrap_or_default().split(',');
            names.any(|name| name.eq_ignore_ascii_case(service.name())) && instance["status"] == "UP"
        });
        Ok(list_view(
            contact,
            callable.map(|instance| url_address(text(&instance["homePageUrl"]))),
        ))
    }
}
