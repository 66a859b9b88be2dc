//! Reads every view of one member, and compares it with the model.

use std::collections::BTreeSet;
use std::fmt::Debug;

use anyhow::{Context, Result, ensure};
use orana_zookeeper::{ReplyError, ZooKeeperClient};
use serde_json::Value;

use super::generator::{CONFIGS, SERVICES};
use super::model::{FullName, Model, ModelConfig, ModelInstance};
use super::requests::Requests;
use crate::clients::http::found;
use crate::clients::zookeeper::CuratorClient;
use crate::clients::{elements, text};

/// The newest entries of a history that are compared. The server keeps a limited number.
const COMPARED_VERSIONS: usize = 8;

pub(super) struct MemberViews<'v> {
    requests: Requests,
    model: &'v Model,
    session: ZooKeeperClient,
}

/// An instance in the list of a protocol.
#[derive(Debug)]
struct ListRow {
    port: u16,
    is_callable: bool,
    mark: usize,
    /// In the unit of Nacos; `None` if the protocol has no weights.
    weight: Option<f64>,
}

fn ensure_equal<T: Debug + PartialEq>(subject: &str, actual: T, expected: T) -> Result<()> {
    ensure!(actual == expected, "{subject}: {actual:?} instead of {expected:?}");
    Ok(())
}

/// The number at the end of a text, or the number itself.
fn number(value: &Value) -> usize {
    let content = value.as_str().map_or(value.to_string(), str::to_owned);
    content
        .rsplit(':')
        .next()
        .and_then(|last| last.parse().ok())
        .unwrap_or_default()
}

impl<'v> MemberViews<'v> {
    pub(super) async fn check(requests: Requests, model: &'v Model) -> Result<()> {
        let mut curator = CuratorClient::new(requests.route.clone());
        let mut views = MemberViews {
            session: curator.connect().await?,
            requests,
            model,
        };
        let outcome = views.check_all().await;
        // An abandoned session would count toward self-preservation.
        curator.close().await;
        outcome
    }

    async fn check_all(&mut self) -> Result<()> {
        for (service, _) in SERVICES {
            let outcome = self.check_service(service).await;
            outcome.with_context(|| format!("{service:?}"))?;
        }
        for config in CONFIGS {
            let outcome = self.check_config(config).await;
            outcome.with_context(|| format!("{config:?}"))?;
        }
        let namespaces = self.requests.get("/v1/namespaces").await?;
        for namespace in ["public", "dev"] {
            let summary = elements(&namespaces["namespaces"]).find(|summary| summary["id"] == namespace);
            self.check_counts(namespace, summary.context("a namespace")?).await?;
        }
        Ok(())
    }

    async fn check_service(&mut self, service: FullName) -> Result<()> {
        let fields = service.service_fields();
        let list = self.requests.nacos("GET", "ns/instance/list", &fields).await?.json();
        let rows = elements(&list["hosts"]).map(|host| ListRow {
            port: number(&host["port"]) as u16,
            is_callable: host["enabled"] == true && host["healthy"] == true && host["weight"].as_f64() > Some(0.0),
            mark: number(&host["metadata"]["mark"]),
            weight: host["weight"].as_f64(),
        });
        self.check_list("nacos", &[service], rows.collect())?;
        if service.namespace == "public" {
            self.check_list("zookeeper", &[service], self.zookeeper_rows(service).await?)?;
        }
        if service.is_shared() {
            let list = self.requests.api.call("GET", &service.http_path()).await?.json();
            let rows = elements(&list["instances"]).map(|instance| ListRow {
                port: number(&instance["address"]) as u16,
                is_callable: instance["healthy"] == true,
                mark: number(&instance["metadata"]["mark"]),
                weight: instance["weight"].as_f64().map(|weight| weight / 100.0),
            });
            self.check_list("http", &[service], rows.collect())?;
            self.check_eureka(service).await?;
        }
        self.check_operator_list(service).await
    }

    async fn check_eureka(&mut self, service: FullName) -> Result<()> {
        let all = self.requests.eureka.call("GET", "/eureka/apps").await?.json();
        let name = service.name.to_uppercase();
        let rows = elements(&all["applications"]["application"])
            .filter(|application| application["name"] == name)
            .flat_map(|application| elements(&application["instance"]))
            .map(|instance| ListRow {
                port: number(&instance["port"]["$"]) as u16,
                is_callable: instance["status"] == "UP",
                mark: number(&instance["metadata"]["mark"]),
                weight: None,
            });
        let spellings = SERVICES.iter().map(|(other, _)| *other);
        let spellings = spellings.filter(|other| other.is_shared() && other.name.to_uppercase() == name);
        self.check_list("eureka", &spellings.collect::<Vec<_>>(), rows.collect())
    }

    async fn zookeeper_rows(&self, service: FullName) -> Result<Vec<ListRow>> {
        let directory = service.directory();
        let names = match self.session.children(&directory).await {
            Err(ReplyError::NoNode) => Vec::new(),
            names => names?,
        };
        let mut rows = Vec::new();
        for name in names {
            let data = self.read_node(&format!("{directory}/{name}")).await?;
            let node: Value = serde_json::from_str(&data.context("a listed node is missing")?)?;
            let metadata = node.pointer("/payload/metadata").unwrap_or(&node["metadata"]);
            rows.push(ListRow {
                port: number(&node["port"]) as u16,
                is_callable: true,
                mark: number(&metadata["mark"]),
                weight: None,
            });
        }
        Ok(rows)
    }

    async fn read_node(&self, path: &str) -> Result<Option<String>> {
        match self.session.data(path).await {
            Err(ReplyError::NoNode) => Ok(None),
            read => Ok(Some(String::from_utf8(read?.0)?)),
        }
    }

    fn check_list(&self, protocol: &str, services: &[FullName], mut rows: Vec<ListRow>) -> Result<()> {
        let instances = services.iter().flat_map(|service| self.model.instances_of(*service));
        let mut expected: Vec<(u16, &ModelInstance)> = instances
            .filter(|(port, instance)| !self.model.drained.contains(port) && instance.is_listed_for(protocol))
            .collect();
        expected.sort_by_key(|(port, _)| *port);
        rows.sort_by_key(|row| row.port);
        let mut ports: Vec<u16> = rows.iter().map(|row| row.port).collect();
        if protocol == "zookeeper" {
            for (port, instance) in &expected {
                let nodes = ports.iter().filter(|listed| *listed == port).count();
                ensure_equal(&format!("the nodes of {port}"), nodes, instance.id_count())?;
            }
            ports.dedup();
        }
        ensure_equal(protocol, ports, expected.iter().map(|(port, _)| *port).collect())?;
        for row in rows {
            let (_, instance) = expected.iter().find(|(port, _)| *port == row.port).context("a port")?;
            let agrees = row.is_callable == instance.is_in_service()
                && instance.marks_for(protocol).contains(&row.mark)
                && row.weight.is_none_or(|weight| weight == instance.weight.unwrap_or(1.0));
            ensure!(agrees, "{protocol}: {row:?} instead of {instance:?}");
        }
        Ok(())
    }

    fn state_of(&self, port: u16, instance: &ModelInstance) -> &'static str {
        if self.model.drained.contains(&port) {
            "drained"
        } else if instance.is_in_service() {
            "up"
        } else {
            "disabled"
        }
    }

    async fn check_operator_list(&mut self, service: FullName) -> Result<()> {
        let list = self.requests.get(&(service.service_path() + "/instances")).await?;
        let mut rows: Vec<_> = elements(&list["instances"])
            .map(|instance| {
                let port = number(&instance["address"]) as u16;
                let registrations = elements(&instance["registrations"]).count();
                (port, text(&instance["state"]), registrations)
            })
            .collect();
        rows.sort_by_key(|(port, ..)| *port);
        let expected = self
            .model
            .instances_of(service)
            .map(|(port, instance)| (port, self.state_of(port, instance), instance.registrations.len()));
        ensure_equal("port, state and registrations in the API", rows, expected.collect())
    }

    async fn check_counts(&mut self, namespace: &str, summary: &Value) -> Result<()> {
        let services = self
            .requests
            .get(&format!("/v1/services?namespace={namespace}"))
            .await?;
        let listed: BTreeSet<_> = elements(&services["services"])
            .filter(|service| number(&service["providers"]) > 0)
            .map(|service| {
                let name = (text(&service["group"]), text(&service["name"]));
                (name, number(&service["providers"]), number(&service["serving"]))
            })
            .collect();
        let mut expected = BTreeSet::new();
        for (service, _) in SERVICES {
            let instances = self.model.instances_of(service);
            let states: Vec<_> = instances
                .map(|(port, instance)| self.state_of(port, instance))
                .collect();
            let serving = states.iter().filter(|state| **state == "up").count();
            if service.namespace == namespace && !states.is_empty() {
                expected.insert(((service.group, service.name), states.len(), serving));
            }
        }
        ensure_equal("the counts of the services", &listed, &expected)?;

        let configs = self.requests.get(&format!("/v1/configs?namespace={namespace}")).await?;
        let configs: BTreeSet<_> = elements(&configs["configs"])
            .map(|config| (text(&config["group"]), text(&config["data_id"])))
            .collect();
        let existing = self.model.configs.iter().filter(|(name, config)| {
            name.namespace == namespace && (config.current().is_some() || config.canary.is_some())
        });
        let existing = existing.map(|(name, _)| (name.group, name.name)).collect();
        ensure_equal("the list of configs", &configs, &existing)?;

        // A process that has registered in two groups counts once.
        let registrations = self
            .model
            .registrations()
            .filter(|(id, ..)| id.service.namespace == namespace);
        let processes: BTreeSet<_> = registrations.map(|(id, ..)| (id.service.name, id.port)).collect();
        ensure_equal(
            "instances and configs of the namespace",
            (number(&summary["instances"]), number(&summary["configs"])),
            (processes.len(), existing.len()),
        )
    }

    async fn check_config(&mut self, name: FullName) -> Result<()> {
        let unknown = ModelConfig::default();
        let config = self.model.configs.get(&name).unwrap_or(&unknown);
        let content = config.current().map(|version| version.content.as_str());

        let response = found(self.requests.nacos("GET", "cs/configs", &name.config_fields()).await)?;
        let body = response.as_ref().map(|response| str::from_utf8(&response.body));
        let canary = config.canary.as_ref().filter(|canary| canary.includes_reader);
        let expected = canary.map(|canary| canary.content.as_str()).or(content);
        ensure_equal("nacos", body.transpose()?, expected)?;
        if name.namespace == "public" {
            let node = self.read_node(&name.config_node()).await?;
            ensure_equal("zookeeper", node.as_deref(), content)?;
            let document = self.requests.get(&name.document_path()).await?;
            ensure_equal("the document", document["text"].as_str(), content)?;
        }

        let shown = self.requests.get(&name.config_path()).await?;
        let shown = shown.is_object().then(|| {
            let has_canary = !shown["canary_addresses"].is_null();
            (text(&shown["content"]), text(&shown["description"]), has_canary)
        });
        let has_canary = config.canary.is_some();
        let expected = match config.current() {
            Some(version) => Some((version.content.as_str(), version.description.as_str(), has_canary)),
            None => has_canary.then_some(("", "", true)),
        };
        ensure_equal("content, description and canary release in the API", shown, expected)?;
        self.check_history(name, config).await
    }

    async fn check_history(&mut self, name: FullName, config: &ModelConfig) -> Result<()> {
        let list = self.requests.get(&(name.config_path() + "/versions")).await?;
        let versions: Vec<_> = elements(&list["versions"])
            .take(COMPARED_VERSIONS)
            .map(|entry| {
                (
                    number(&entry["version"]),
                    number(&entry["bytes"]),
                    text(&entry["description"]),
                )
            })
            .collect();
        let changes = config.history.iter().enumerate().rev().take(COMPARED_VERSIONS);
        let expected = changes.clone().map(|(position, version)| match version {
            Some(version) => (position + 1, version.content.len(), version.description.as_str()),
            None => (position + 1, 0, ""),
        });
        ensure_equal("the history in the API", versions, expected.collect())?;

        let mut fields = name.config_fields();
        fields.push(("search", "accurate"));
        let page = self.requests.nacos("GET", "cs/history", &fields).await?.json();
        let kinds: Vec<_> = elements(&page["pageItems"])
            .filter(|entry| entry["publishType"] == "formal")
            .take(COMPARED_VERSIONS)
            .map(|entry| text(&entry["opType"]).trim())
            .collect();
        let expected = changes.map(|(position, version)| match version {
            None => "D",
            Some(_) if position > 0 && config.history[position - 1].is_some() => "U",
            Some(_) => "I",
        });
        ensure_equal("the history in Nacos", kinds, expected.collect())
    }
}
