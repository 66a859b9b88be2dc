//! Reads every view of one member, and compares it with the model.

use std::collections::BTreeSet;
use std::fmt::Debug;

use anyhow::{Context, Result, bail, ensure};
use orana_api::configs::{GetConfig, ListConfigs, ListVersions};
use orana_api::processes::InstanceState;
use orana_api::services::{ListInstances, ListNamespaces, ListServices};
use orana_tests::clients::protocol_clients::ProtocolClients;
use orana_tests::clients::raw_client::RawClient;
use orana_tests::clients::requests;
use orana_tests::clients::tree::instance_metadata;
use orana_wire::zookeeper::{OpCode, ServerReply};
use serde_json::Value;

use super::generator::{CONFIGS, SERVICES};
use super::model::{FullName, Model, ModelConfig, ModelInstance};

/// The newest entries of a history that are compared. The server keeps a limited number.
const COMPARED_VERSIONS: usize = 8;

pub(super) struct MemberViews<'v> {
    clients: &'v ProtocolClients,
    model: &'v Model,
    session: RawClient,
}

/// An instance in the list of a protocol.
#[derive(Debug)]
struct ListRow {
    port: u16,
    serving: bool,
    mark: usize,
    /// In the unit of Nacos; `None` if the protocol has no weights.
    weight: Option<f64>,
}

fn ensure_equal<T: Debug + PartialEq>(subject: &str, actual: T, expected: T) -> Result<()> {
    ensure!(actual == expected, "{subject}: {actual:?} instead of {expected:?}");
    Ok(())
}

fn items(list: &Value) -> impl Iterator<Item = &Value> {
    list.as_array().into_iter().flatten()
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
    pub(super) fn check(clients: &'v ProtocolClients, model: &'v Model) -> Result<()> {
        let session = RawClient::connect(clients.ports.zookeeper, 20_000)?;
        let mut views = MemberViews {
            clients,
            model,
            session,
        };
        for (service, _) in SERVICES {
            views.check_service(service).with_context(|| format!("{service:?}"))?;
        }
        for config in CONFIGS {
            views.check_config(config).with_context(|| format!("{config:?}"))?;
        }
        views.check_counts()?;
        Ok(views.session.close()?)
    }

    fn check_service(&mut self, service: FullName) -> Result<()> {
        let list = self.clients.nacos("GET ns/instance/list", &service.service_fields())?;
        let rows = items(&list["hosts"]).map(|host| ListRow {
            port: number(&host["port"]) as u16,
            serving: host["enabled"] == true && host["healthy"] == true,
            mark: number(&host["metadata"]["mark"]),
            weight: host["weight"].as_f64(),
        });
        self.check_list("nacos", &[service], rows.collect())?;
        if service.namespace == "public" {
            let rows = self.zookeeper_rows(service)?;
            self.check_list("zookeeper", &[service], rows)?;
        }
        if service.is_shared() {
            let list = self.clients.http(&format!("GET {}", service.http_path()), "")?;
            let rows = items(&list["instances"]).map(|instance| ListRow {
                port: number(&instance["address"]) as u16,
                serving: instance["healthy"] == true,
                mark: number(&instance["metadata"]["mark"]),
                weight: instance["weight"].as_f64().map(|weight| weight / 100.0),
            });
            self.check_list("http", &[service], rows.collect())?;
            self.check_eureka(service)?;
        }
        self.check_operator_list(service)
    }

    fn check_eureka(&self, service: FullName) -> Result<()> {
        let all = self.clients.eureka("GET apps", "")?;
        let name = service.name.to_uppercase();
        let application = items(&all["applications"]["application"]).filter(|application| application["name"] == name);
        let rows = application
            .flat_map(|application| items(&application["instance"]))
            .map(|instance| ListRow {
                port: number(&instance["port"]["$"]) as u16,
                serving: instance["status"] == "UP",
                mark: number(&instance["metadata"]["mark"]),
                weight: None,
            });
        let spellings = SERVICES.iter().map(|(other, _)| *other);
        let spellings = spellings.filter(|other| other.is_shared() && other.name.to_uppercase() == name);
        self.check_list("eureka", &spellings.collect::<Vec<_>>(), rows.collect())
    }

    fn zookeeper_rows(&mut self, service: FullName) -> Result<Vec<ListRow>> {
        let directory = service.directory();
        let reply = self.session.call(&requests::get_children(&directory))?;
        if !reply.is_ok() {
            return Ok(Vec::new());
        }
        let ServerReply::Children(names) = reply.reply(OpCode::GetChildren)? else {
            bail!("no list: {reply:?}");
        };
        let mut rows = Vec::new();
        for name in names {
            let data = self
                .read_node(&format!("{directory}/{name}"))?
                .context("a listed node is missing")?;
            let node: Value = serde_json::from_str(&data)?;
            rows.push(ListRow {
                port: number(&node["port"]) as u16,
                serving: true,
                mark: number(&instance_metadata(&node)["mark"]),
                weight: None,
            });
        }
        Ok(rows)
    }

    fn read_node(&mut self, path: &str) -> Result<Option<String>> {
        let reply = self.session.call(&requests::get_data(path))?;
        if !reply.is_ok() {
            return Ok(None);
        }
        let ServerReply::Data(data, _) = reply.reply(OpCode::GetData)? else {
            bail!("no data: {reply:?}");
        };
        Ok(Some(String::from_utf8(data.unwrap_or_default().to_vec())?))
    }

    fn check_list(&self, protocol: &str, services: &[FullName], mut rows: Vec<ListRow>) -> Result<()> {
        let shows_disabled = matches!(protocol, "http" | "eureka");
        let instances = services.iter().flat_map(|service| self.model.instances_of(*service));
        let mut expected: Vec<(u16, &ModelInstance)> = instances
            .filter(|(port, instance)| {
                !self.model.drained.contains(port) && (shows_disabled || instance.disabled.is_none())
            })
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
            let agrees = row.serving == instance.disabled.is_none()
                && instance.marks_for(protocol).contains(&row.mark)
                && row.weight.is_none_or(|weight| weight == instance.weight.unwrap_or(1.0));
            ensure!(agrees, "{protocol}: {row:?} instead of {instance:?}");
        }
        Ok(())
    }

    fn state_of(&self, port: u16, instance: &ModelInstance) -> InstanceState {
        if self.model.drained.contains(&port) {
            InstanceState::Drained
        } else if instance.disabled.is_some() {
            InstanceState::Disabled
        } else {
            InstanceState::Up
        }
    }

    fn check_operator_list(&self, service: FullName) -> Result<()> {
        let list = self.clients.find(&ListInstances {
            id: service.service_id(),
            ..ListInstances::default()
        })?;
        let processes = list
            .into_iter()
            .flat_map(|list| list.instances)
            .map(|instance| instance.process);
        let mut rows: Vec<_> = processes
            .map(|one| (number(&one.address.into()) as u16, one.state, one.registrations.len()))
            .collect();
        rows.sort_by_key(|(port, ..)| *port);
        let expected = self
            .model
            .instances_of(service)
            .map(|(port, instance)| (port, self.state_of(port, instance), instance.registrations.len()));
        ensure_equal("port, state and registrations in the API", rows, expected.collect())
    }

    fn check_counts(&self) -> Result<()> {
        let namespaces = self.clients.operate(&ListNamespaces::default())?.namespaces;
        for namespace in ["public", "dev"] {
            let listed = self.clients.find(&ListServices {
                namespace: Some(namespace.to_owned()),
                ..ListServices::default()
            })?;
            let listed = listed
                .into_iter()
                .flat_map(|list| list.services)
                .filter(|service| service.providers > 0);
            let listed: BTreeSet<_> = listed
                .map(|one| (one.group, one.name, one.providers, one.serving))
                .collect();
            let mut expected = BTreeSet::new();
            for (service, _) in SERVICES
                .into_iter()
                .filter(|(service, _)| service.namespace == namespace)
            {
                let states: Vec<_> = self
                    .model
                    .instances_of(service)
                    .map(|(port, instance)| self.state_of(port, instance))
                    .collect();
                let serving = states.iter().filter(|state| **state == InstanceState::Up).count();
                if !states.is_empty() {
                    expected.insert((service.group.to_owned(), service.name.to_owned(), states.len(), serving));
                }
            }
            ensure_equal("the counts of the services", &listed, &expected)?;

            let configs = self.clients.find(&ListConfigs {
                namespace: Some(namespace.to_owned()),
                ..ListConfigs::default()
            })?;
            let configs = configs.into_iter().flat_map(|list| list.configs);
            let configs: BTreeSet<_> = configs.map(|config| (config.name.group, config.name.data_id)).collect();
            let existing = self.model.configs.iter().filter(|(name, config)| {
                name.namespace == namespace && (config.current().is_some() || config.canary.is_some())
            });
            let existing = existing
                .map(|(name, _)| (name.group.to_owned(), name.name.to_owned()))
                .collect();
            ensure_equal("the list of configurations", &configs, &existing)?;

            let counts = namespaces
                .iter()
                .find(|one| one.id == namespace)
                .map(|one| (one.instances, one.configs));
            // A process that has registered in two groups counts once.
            let registrations = self
                .model
                .registrations()
                .filter(|(id, ..)| id.service.namespace == namespace);
            let processes: BTreeSet<_> = registrations.map(|(id, ..)| (id.service.name, id.port)).collect();
            ensure_equal(
                "instances and configurations of the namespace",
                counts.unwrap_or_default(),
                (processes.len(), existing.len()),
            )?;
        }
        Ok(())
    }

    fn check_config(&mut self, name: FullName) -> Result<()> {
        let unknown = ModelConfig::default();
        let config = self.model.configs.get(&name).unwrap_or(&unknown);
        let content = config.current().map(|version| version.content.clone());

        let (status, body) = self.clients.try_nacos("GET cs/configs", "", &name.config_fields())?;
        let canary = config
            .canary
            .as_ref()
            .filter(|canary| canary.includes_reader)
            .map(|canary| canary.content.clone());
        ensure_equal("nacos", (status != 404).then_some(body), canary.or(content.clone()))?;
        if name.namespace == "public" {
            ensure_equal("zookeeper", &self.read_node(&name.config_node())?, &content)?;
            let document = self
                .clients
                .http(&format!("GET /v1/documents{}", name.config_node()), "")?;
            ensure_equal("the document", document["text"].as_str(), content.as_deref())?;
        }
        let shown = self.clients.find(&GetConfig {
            config: name.config_path(),
        })?;
        let shown = shown.map(|one| {
            (
                one.content.display().into_owned(),
                one.summary.current.attributes.description,
                one.canary_addresses.is_some(),
            )
        });
        let has_canary = config.canary.is_some();
        let expected = match config.current() {
            Some(one) => Some((one.content.clone(), one.description.clone(), has_canary)),
            None => has_canary.then(|| (String::new(), String::new(), true)),
        };
        ensure_equal("text, description and gray release in the API", shown, expected)?;
        self.check_history(name, config)
    }

    fn check_history(&self, name: FullName, config: &ModelConfig) -> Result<()> {
        let list = self.clients.find(&ListVersions {
            config: name.config_path(),
            ..ListVersions::default()
        })?;
        let versions = list.into_iter().flat_map(|list| list.versions).take(COMPARED_VERSIONS);
        let versions: Vec<_> = versions
            .map(|one| {
                (
                    one.version,
                    one.bytes.filter(|bytes| *bytes > 0),
                    one.attributes.description,
                )
            })
            .collect();
        let changes = config.history.iter().enumerate().rev().take(COMPARED_VERSIONS);
        let expected = changes.clone().map(|(position, version)| {
            let description = version.as_ref().map(|version| version.description.clone());
            (
                Some(position as u64 + 1),
                version.as_ref().map(|version| version.content.len()),
                description.unwrap_or_default(),
            )
        });
        ensure_equal("the history in the API", versions, expected.collect())?;

        let fields = [name.config_fields(), vec![("search", "accurate")]].concat();
        let page = self.clients.nacos("GET cs/history", &fields)?;
        let kinds = items(&page["pageItems"])
            .filter(|entry| entry["publishType"] == "formal")
            .take(COMPARED_VERSIONS);
        let kinds: Vec<_> = kinds
            .map(|entry| entry["opType"].as_str().unwrap_or_default().trim())
            .collect();
        let expected = changes.map(|(position, version)| match version {
            None => "D",
            Some(_) if position > 0 && config.history[position - 1].is_some() => "U",
            Some(_) => "I",
        });
        ensure_equal("the history in Nacos", kinds, expected.collect())
    }
}
