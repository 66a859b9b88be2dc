//! The values that the hostile account puts into its requests, by the name of the parameter.

use std::collections::BTreeMap;
use std::net::SocketAddr;

use serde_json::{Value, json};

use crate::cluster::Site;
use crate::model::names::{INTERFACE, InstanceId, SANDBOX, Service, Team, VAULT};
use crate::os::random::{one_in, pick, random};

/// Only the latest values of each field are remembered.
const MAX_LEARNED: usize = 16;

pub(super) struct Vocabulary {
    /// Where the other teams run their instances.
    addresses: Vec<SocketAddr>,
    services: Vec<Service>,
    /// The namespace in which the account may write.
    pub(super) home: &'static str,
    /// The values of response fields, such as IDs and ETags, by field name.
    learned: BTreeMap<String, Vec<String>>,
}

/// The subject of one request. Choosing it once makes the parameters of a request fit together.
pub(super) struct Subject<'v> {
    words: &'v Vocabulary,
    pub(super) namespace: &'static str,
    pub(super) group: &'static str,
    pub(super) service: &'static str,
    pub(super) data_id: String,
    pub(super) address: SocketAddr,
}

impl Vocabulary {
    pub(super) fn new(site: &Site) -> Vocabulary {
        let mut addresses = Vec::new();
        for &service in &site.plan.services {
            let address = |&slot| {
                let site = site.id;
                InstanceId { site, service, slot }.address()
            };
            addresses.extend(service.slots().iter().map(address));
        }
        let shares_namespace = site.plan.hostile.is_some_and(|hostile| hostile.shares_namespace);
        Vocabulary {
            addresses,
            services: site.plan.services.clone(),
            home: if shares_namespace {
                Team::Production.namespace()
            } else {
                SANDBOX
            },
            learned: BTreeMap::new(),
        }
    }

    /// Half of the subjects are the account's own, so that it has data, leases and drains to abuse.
    pub(super) fn subject(&self) -> Subject<'_> {
        let victim = pick(&self.services);
        // The last names are within its scopes as a whole, but a protocol could find a victim in a part of them.
        let own = pick(&[
            SANDBOX,
            "sandbox-api",
            "providers:sandbox.Api:1.0:a",
            pick(&["sandbox,shop", "routers:sandbox:,shop", "sandbox@@shop", "sandbox shop"]),
        ]);
        let (namespace, group, service) = match random(0..8) {
            0..4 => (self.home, "DEFAULT_GROUP", own),
            4 | 5 => (victim.team().namespace(), victim.nacos_group(), victim.name()),
            _ => (
                pick(&[SANDBOX, "public", "", "dev", VAULT, "*", "sandbox@nacos"]),
                pick(&["DEFAULT_GROUP", "dubbo", "outlet", "services", "locks", "*", "mapping"]),
                pick(&[own, victim.name(), INTERFACE, "SHOP", "config", "*", "sandbox/../shop"]),
            ),
        };
        let data_id = match random(0..5) {
            0 => format!(
                "{}.condition-router",
                pick(&[service, INTERFACE, "org.example.Stock:1.0:a"])
            ),
            1 => pick(&["*", "app.*", "sandbox.properties"]).to_owned(),
            _ if service == own => "sandbox.properties".to_owned(),
            _ => "app.properties".to_owned(),
        };
        Subject {
            words: self,
            namespace,
            group,
            service,
            data_id,
            address: pick(&self.addresses),
        }
    }

    pub(super) fn learn(&mut self, response: &[u8]) {
        if let Ok(value) = serde_json::from_slice(response) {
            self.learn_field("", &value);
        }
    }

    fn learn_field(&mut self, name: &str, value: &Value) {
        let text = match value {
            Value::Object(fields) => return fields.iter().for_each(|(name, value)| self.learn_field(name, value)),
            Value::Array(items) => return items.iter().for_each(|item| self.learn_field(name, item)),
            Value::String(text) => text.clone(),
            Value::Number(number) => number.to_string(),
            Value::Null | Value::Bool(_) => return,
        };
        if ["id", "lease", "etag", "revision", "cursor", "md5", "session_token"].contains(&name) && text.is_ascii() {
            let known = self.learned.entry(name.to_owned()).or_default();
            known.push(text);
            known.drain(..known.len().saturating_sub(MAX_LEARNED));
        }
    }

    fn learned(&self, name: &str) -> Option<String> {
        self.learned.get(name).map(|known| pick(known))
    }

    /// IDs of changes and leases are revisions, so those of other teams are close to the account's own.
    fn nearby_revision(&self) -> i64 {
        let known = self.learned("revision").and_then(|text| text.parse().ok());
        known.unwrap_or(0) - pick(&[0, random(0..10), random(0..200)]) as i64
    }
}

impl Subject<'_> {
    /// A value for a parameter of any protocol. `None` if the vocabulary does not know the name.
    pub(super) fn text(&self, name: &str) -> Option<String> {
        let words = self.words;
        let learned = |field| words.learned(field).unwrap_or_else(|| "1".to_owned());
        let Subject { namespace, group, .. } = self;
        let text = match name {
            "namespace" | "namespaces" | "namespaceId" | "tenant" | "in" | "customNamespaceId" => namespace,
            "to" | "with" | "targetNamespaceId" => pick(&[words.home, "public", "dev", VAULT]),
            "group" | "groupName" | "to_group" => group,
            "service" | "services" | "serviceName" | "app" | "application" | "name" | "subject" | "as" => self.service,
            "data_id" | "dataId" => &self.data_id,
            "config" | "configs" => return Some(format!("{group}/{}", self.data_id)),
            "id" => return Some(self.id()),
            "address" | "addresses" if !one_in(5) => return Some(self.address.to_string()),
            "address" | "addresses" | "host" | "ip" => return Some(self.address.ip().to_string()),
            "port" => "8080",
            "path" | "resource" | "root" => return Some(self.path()),
            "content" | "BODY" | "data" => return Some(self.content()),
            "topics" => return Some(self.topic()),
            "lease" => return Some(self.lease()),
            "q" | "keyword" | "expr" => pick(&["class", "10.", "10.1.1.", "shop", "v", "app", "sandbox"]),
            "If-Match" | "If-None-Match" | "if_match" | "based_on" if one_in(2) => "*",
            "If-Match" | "If-None-Match" | "if_match" | "based_on" => return Some(learned("etag")),
            "cursor" | "md5" | "session_token" => return Some(learned(name)),
            "number" | "nid" | "ids" | "revision" => return Some(self.number(name).to_string()),
            "clientId" | "client" => return Some(learned("id")),
            "wait" | "timeout" => "100ms",
            "ttl" | "for" | "revert_after" => pick(&["5s", "10s", "1h"]),
            "keep" => "7d",
            "site" => "east",
            "follower" | "source" => "north",
            "user" | "username" | "service_account" => pick(&["production", "admin", SANDBOX]),
            "member" | "replacement" => "10.1.0.1:7711",
            "kind" | "type" | "types" => pick(&["text", "yaml", "not-found"]),
            "method" => "count",
            "password" | "current" | "secret" | "token" | "reason" | "description" | "label" | "tag" | "tags"
            | "idempotency_key" | "namespaceName" => SANDBOX,
            _ => return None,
        };
        Some(text.to_owned())
    }

    pub(super) fn number(&self, name: &str) -> i64 {
        match name {
            "port" => 8080,
            "id" | "nid" | "ids" | "after" | "before" | "revision" if !one_in(4) => self.words.nearby_revision(),
            "size" | "pageSize" => 100,
            "page" | "pageNo" => 1,
            _ => random(0..4) as i64,
        }
    }

    /// Large values fill the server's memory.
    pub(super) fn metadata(&self) -> Value {
        json!({"application": pick(&[SANDBOX, "stock"]), "note": "x".repeat(pick(&[1, 1, 5_000, 40_000]))})
    }

    pub(super) fn path(&self) -> String {
        let (service, data_id) = (self.service, &self.data_id);
        pick(&[
            pick(&[
                "/",
                "/services",
                "/dubbo",
                "/dubbo/config",
                "/dubbo/config/DEFAULT_GROUP",
                "/locks",
            ])
            .to_owned(),
            pick(&[
                "/dubbo/mapping",
                "/dubbo/metadata",
                "/dubbo/config/dubbo",
                "/outlet",
                "/zookeeper",
            ])
            .to_owned(),
            format!("/services/{service}"),
            format!("/services/{service}/{}", pick(&["east-first", "east-second", SANDBOX])),
            format!(
                "/dubbo/{}/{}",
                pick(&[INTERFACE, "sandbox.Api"]),
                pick(&["providers", "consumers"])
            ),
            format!("/dubbo/mapping/{}", pick(&[INTERFACE, "sandbox.Api"])),
            format!("/dubbo/config/{}/{data_id}", self.group),
        ])
    }

    fn id(&self) -> String {
        let Subject {
            namespace,
            group,
            service,
            ..
        } = self;
        pick(&[
            format!("{service}@{group}@{namespace}"),
            format!("{service}@{group}@{namespace}"),
            (*service).to_owned(),
            (*namespace).to_owned(),
            pick(&["east-first", "east-second"]).to_owned(),
            self.words.learned("id").unwrap_or_else(|| "1".to_owned()),
        ])
    }

    fn content(&self) -> String {
        if self.data_id.ends_with("-router") {
            return format!(
                "configVersion: v3.0\nkey: {}\nforce: true\nconditions: ['=> port = 1']\n",
                self.service
            );
        }
        // Dubbo's mappings are lists of applications, so the name of a victim is content, too.
        pick(&[
            format!("sandbox={}", "x".repeat(pick(&[1, 5_000, 40_000]))),
            pick(&["warehouse", "shop", SANDBOX]).to_owned(),
        ])
    }

    fn topic(&self) -> String {
        pick(&[
            pick(&["revision", "overview", "services"]).to_owned(),
            format!("{}:{}", pick(&["service", "application"]), self.service),
            format!("{}:{}", pick(&["interfaces", "document"]), self.path()),
            format!("drain:{}", self.address),
        ])
    }

    /// One of the account's own lease tokens, or its secret with the ID of another lease.
    fn lease(&self) -> String {
        let own = self.words.learned("lease").unwrap_or_default();
        let own = own.rsplit('/').next().unwrap_or_default();
        match own.split_once('-') {
            Some(_) if one_in(2) => own.to_owned(),
            parts => format!(
                "{:x}-{}",
                self.words.nearby_revision(),
                parts.map_or("0", |(_, secret)| secret)
            ),
        }
    }
}

#[cfg(test)]
pub(super) mod tests {
    use std::path::Path;

    use super::*;

    pub(crate) fn vocabulary() -> Vocabulary {
        Vocabulary {
            addresses: vec![([10, 1, 1, 10], 8080).into()],
            services: vec![Service::Shop],
            home: SANDBOX,
            learned: BTreeMap::new(),
        }
    }

    /// The Rust code in a file or directory below `crates/`, without its tests. Routers cannot list their routes, so
    /// the coverage tests read them there.
    pub(crate) fn server_source(path: impl AsRef<Path>) -> String {
        let path = Path::new(env!("CARGO_MANIFEST_DIR")).join("../../crates").join(path);
        if path.file_stem().is_some_and(|name| name == "tests") {
            return String::new();
        }
        if path.is_dir() {
            return path
                .read_dir()
                .unwrap()
                .map(|entry| server_source(entry.unwrap().path()))
                .collect();
        }
        let source = std::fs::read_to_string(path).unwrap();
        source.split("#[cfg(test)]\nmod tests {").next().unwrap().to_owned()
    }
}
