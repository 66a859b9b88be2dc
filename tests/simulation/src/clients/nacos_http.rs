//! A Nacos 1.x client. It sends each naming request to a random server, and long-polls for configs.

use std::collections::BTreeMap;
use std::net::Ipv4Addr;
use std::time::Duration;

use serde_json::json;
use tokio::time::sleep;

use super::http::{HttpClient, Response, found, request};
use super::nacos::{metadata, select_instances, tenant, weight};
use super::registration::Registration;
use super::route::Route;
use super::{
    ConfigListener, DATA_ID, GROUP, REQUEST_TIMEOUT, Registrar, Reply, Subscriber, parse_version, text, version_text,
};
use crate::cluster::{PASSWORD, Port};
use crate::model::history::{ConfigView, Contact, ListView, Version};
use crate::model::instances::{HEARTBEAT_INTERVAL, LEASE};
use crate::model::names::Service;
use crate::os::host::current_ip;

/// The shortest that the server accepts.
const LONG_POLL: Duration = Duration::from_secs(10);
const UNKNOWN_INSTANCE: i64 = 20404;

type Fields = Vec<(&'static str, String)>;

pub(crate) struct NacosHttpClient {
    pub(crate) http: HttpClient,
    /// Whether the previous naming request failed. A retry goes to the next server instead of a random one.
    is_retrying: bool,
    config: ConfigView,
    config_md5: String,
    /// How often each member has refused to read the config since it last served it.
    refused_reads: BTreeMap<Ipv4Addr, u32>,
    has_insisted: bool,
}

impl NacosHttpClient {
    pub(crate) fn new(route: Route) -> NacosHttpClient {
        NacosHttpClient {
            http: HttpClient::new(route, Port::Nacos),
            is_retrying: true,
            config: ConfigView::default(),
            config_md5: String::new(),
            refused_reads: BTreeMap::new(),
            has_insisted: false,
        }
    }

    /// Returns an access token.
    pub(super) async fn log_in(&mut self) -> Reply<String> {
        let response = self.call("POST", "auth/users/login", &[], Fields::new()).await?;
        Ok(text(&response.json()["accessToken"]).to_owned())
    }

    /// Publishes only content, for all listeners or as a canary for one.
    pub(crate) async fn publish(
        &mut self,
        version: Version,
        is_encrypted: bool,
        canary: Option<Ipv4Addr>,
    ) -> Reply<Contact> {
        let mut fields = self.config_fields();
        fields.push(("content", version_text(version)));
        if is_encrypted {
            fields.push(("encryptedDataKey", version_text(version)));
        }
        let canary = canary.map(|ip| ip.to_string());
        let header = canary.as_deref().map(|ip| ("betaIps", ip));
        Ok(self
            .call("POST", "cs/configs", header.as_slice(), fields)
            .await?
            .contact)
    }

    pub(crate) async fn read_config(&mut self) -> Reply<()> {
        let response = found(self.call("GET", "cs/configs", &[], self.config_fields()).await)?;
        let header = |name| response.as_ref()?.headers.get(name)?.to_str().ok();
        self.config_md5 = header("content-md5").unwrap_or_default().to_owned();
        self.config.data_key = header("encrypted-data-key").and_then(parse_version);
        self.config.content = response.and_then(|response| parse_version(&String::from_utf8_lossy(&response.body)));
        Ok(())
    }

    fn config_fields(&self) -> Fields {
        let fields = [
            ("dataId", DATA_ID),
            ("group", GROUP),
            ("tenant", tenant(self.http.route.team)),
        ];
        fields.map(|(name, value)| (name, value.to_owned())).to_vec()
    }

    async fn call_naming(&mut self, method: &str, path: &str, service: Service, mut fields: Fields) -> Reply<Response> {
        if !self.is_retrying {
            self.http.route.pick_random_server();
        }
        fields.push(("namespaceId", service.team().namespace().to_owned()));
        fields.push(("serviceName", format!("{}@@{}", service.nacos_group(), service.name())));
        let reply = self.call(method, path, &[], fields).await;
        self.is_retrying = reply.is_err();
        reply
    }

    /// `path` is relative to `/nacos/v1/`.
    pub(crate) async fn call(
        &mut self,
        method: &str,
        path: &str,
        headers: &[(&str, &str)],
        mut fields: Fields,
    ) -> Reply<Response> {
        if let Some(user) = self.http.route.user {
            fields.extend([("username", user.to_owned()), ("password", PASSWORD.to_owned())]);
        }
        let form = serde_urlencoded::to_string(fields).expect("pairs of strings");
        let mut headers = headers.to_vec();
        headers.push(("user-agent", "Nacos-Java-Client:v1.4.8"));
        let request = if method == "POST" {
            headers.push(("content-type", "application/x-www-form-urlencoded"));
            request(method, &format!("/nacos/v1/{path}"), &headers, form)
        } else {
            request(method, &format!("/nacos/v1/{path}?{form}"), &headers, String::new())
        };
        self.http.send(request).await
    }
}

fn address_fields(registration: &Registration) -> Fields {
    vec![
        ("ip", registration.host.clone()),
        ("port", registration.port().to_string()),
    ]
}

impl Registrar for NacosHttpClient {
    async fn register(&mut self, registration: &Registration) -> Reply<Contact> {
        let mut metadata = metadata(registration);
        for (key, time) in [
            ("preserved.heart.beat.interval", HEARTBEAT_INTERVAL),
            ("preserved.heart.beat.timeout", LEASE - HEARTBEAT_INTERVAL),
            ("preserved.ip.delete.timeout", LEASE),
        ] {
            metadata[key] = json!(time.as_millis().to_string());
        }
        let mut fields = address_fields(registration);
        fields.push(("weight", weight(registration).to_string()));
        fields.push(("ephemeral", (!registration.is_persistent).to_string()));
        fields.push(("metadata", metadata.to_string()));
        Ok(self
            .call_naming("POST", "ns/instance", registration.instance.service, fields)
            .await?
            .contact)
    }

    async fn heartbeat(&mut self, registration: &Registration) -> Reply<Option<Contact>> {
        let response = self
            .call_naming(
                "PUT",
                "ns/instance/beat",
                registration.instance.service,
                address_fields(registration),
            )
            .await?;
        Ok((response.json()["code"] != UNKNOWN_INSTANCE).then_some(response.contact))
    }

    /// Like `deregisterInstance(service, ip, port)`, it does not say that an instance is persistent.
    async fn deregister(&mut self, registration: &Registration) -> Reply<Contact> {
        Ok(self
            .call_naming(
                "DELETE",
                "ns/instance",
                registration.instance.service,
                address_fields(registration),
            )
            .await?
            .contact)
    }
}

impl Subscriber for NacosHttpClient {
    async fn next_list(&mut self, service: Service) -> Reply<ListView> {
        if !self.is_retrying {
            sleep(HEARTBEAT_INTERVAL).await;
        }
        let subscriber = vec![("clientIP", current_ip().to_string())];
        let response = self.call_naming("GET", "ns/instance/list", service, subscriber).await?;
        Ok(select_instances(&response.json(), response.contact))
    }
}

impl ConfigListener for NacosHttpClient {
    async fn next_config(&mut self) -> Reply<(Contact, ConfigView)> {
        let mut parts = vec![DATA_ID, GROUP, &self.config_md5];
        parts.extend(Some(tenant(self.http.route.team)).filter(|tenant| !tenant.is_empty()));
        let fields = vec![("Listening-Configs", parts.join("\u{2}") + "\u{1}")];
        let timeout = LONG_POLL.as_millis().to_string();
        self.http.timeout = LONG_POLL + REQUEST_TIMEOUT;
        let changed = self
            .call(
                "POST",
                "cs/configs/listener",
                &[("Long-Pulling-Timeout", &timeout)],
                fields,
            )
            .await?;
        self.http.timeout = REQUEST_TIMEOUT;
        if !changed.body.trim_ascii().is_empty() {
            // As in the Python and Node.js clients, the read does not use the connection of the long poll.
            self.http.leave_balancer_connection();
            let route = self.http.route.clone();
            let read = self.read_config().await;
            let refusals = self.refused_reads.entry(route.contact(Port::Nacos).member).or_default();
            match &read {
                Ok(()) => self.has_insisted = std::mem::take(refusals) >= 2,
                Err(_) => *refusals += 1,
            }
            read?;
        }
        Ok((self.http.route.contact(Port::Nacos), self.config))
    }

    fn has_insisted(&self) -> bool {
        self.has_insisted
    }
}
