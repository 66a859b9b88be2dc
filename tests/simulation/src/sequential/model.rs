//! The reference: what all views must show after a sequence of operations. It shares no code with the server.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;
use std::time::Duration;

use crate::clients::{DATA_ID, GROUP, version_text};
use crate::model::Time;
use crate::model::names::Team;

/// A setting outlives its instance by a minute. In this range of ages, the model cannot know whether it has.
const UNCERTAIN_AGES: Range<Duration> = Duration::from_secs(30)..Duration::from_secs(90);

/// Namespace, group and name of a service, or of a config.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct FullName {
    pub namespace: &'static str,
    pub group: &'static str,
    pub name: &'static str,
}

/// One address of one service.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct InstanceId {
    pub service: FullName,
    pub port: u16,
}

/// A client that registers instances. The numbers tell sessions, connections and leases apart.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Client {
    ZooKeeper(usize),
    NacosGrpc(usize),
    NacosHttp,
    Eureka,
    Http(usize),
}

/// The way by which an operator or a script makes a change.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Channel {
    Api,
    Nacos,
    Eureka,
    ZooKeeper,
    Document,
}

/// One step. Each `mark` is a number that no other step has; it goes into the metadata or the content.
#[derive(Clone, Copy, Debug)]
pub(super) enum Operation {
    /// Also updates what the client has registered.
    Register {
        instance: InstanceId,
        client: Client,
        mark: usize,
    },
    Deregister {
        instance: InstanceId,
        client: Client,
    },
    /// The client registers with the shortest lease, and does not renew it.
    Expire {
        instance: InstanceId,
        client: Client,
        mark: usize,
    },
    /// The session, connection or lease ends, and a new one takes its place.
    EndClient(Client),
    SetEnabled {
        instance: InstanceId,
        is_enabled: bool,
        channel: Channel,
    },
    /// In the unit of Nacos.
    SetWeight {
        instance: InstanceId,
        weight: f64,
    },
    Drain {
        port: u16,
    },
    EndDrain {
        port: u16,
    },
    Publish {
        config: FullName,
        channel: Channel,
        mark: usize,
        has_description: bool,
    },
    Delete {
        config: FullName,
        channel: Channel,
    },
    /// Undoes the latest change.
    Undo {
        config: FullName,
    },
    StartCanary {
        config: FullName,
        channel: Channel,
        mark: usize,
        includes_reader: bool,
    },
    EndCanary {
        config: FullName,
        channel: Channel,
    },
    PromoteCanary {
        config: FullName,
    },
    /// One member is terminated or killed, and starts again.
    Restart,
}

#[derive(Default)]
pub(super) struct Model {
    pub instances: BTreeMap<InstanceId, ModelInstance>,
    pub drained: BTreeSet<u16>,
    pub configs: BTreeMap<FullName, ModelConfig>,
}

/// Also an instance that has gone, while its setting may remain.
#[derive(Debug, Default)]
pub(super) struct ModelInstance {
    /// The mark of each client.
    pub registrations: BTreeMap<Client, usize>,
    /// How it was disabled.
    pub disabled: Option<Channel>,
    pub weight: Option<f64>,
    vacant_since: Option<Time>,
}

#[derive(Debug, Default)]
pub(super) struct ModelConfig {
    /// The oldest change first; `None` for a deletion.
    pub history: Vec<Option<ModelVersion>>,
    pub canary: Option<ModelCanary>,
}

#[derive(Clone, Debug, PartialEq)]
pub(super) struct ModelVersion {
    pub content: String,
    pub description: String,
}

#[derive(Debug)]
pub(super) struct ModelCanary {
    pub content: String,
    pub includes_reader: bool,
}

/// Valid as YAML and as properties.
pub(super) fn text_of(mark: usize) -> String {
    format!("mark: {mark} 日本 & %41+")
}

pub(super) fn description_of(mark: usize) -> String {
    format!("step {mark}")
}

impl FullName {
    /// Only Nacos clients and operators reach other services.
    pub(super) fn is_shared(&self) -> bool {
        self.namespace == "public" && self.group == "DEFAULT_GROUP"
    }
}

impl Client {
    pub(super) fn protocol(self) -> &'static str {
        match self {
            Client::ZooKeeper(_) => "zookeeper",
            Client::NacosGrpc(_) | Client::NacosHttp => "nacos",
            Client::Eureka => "eureka",
            Client::Http(_) => "http",
        }
    }
}

impl ModelInstance {
    fn remove(&mut self, client: Client, now: Time) {
        if self.registrations.remove(&client).is_none() {
            return;
        }
        if client == Client::Eureka && self.disabled == Some(Channel::Eureka) {
            self.disabled = None;
        }
        if self.registrations.is_empty() {
            self.vacant_since = Some(now);
        }
    }

    /// Whether operators let it serve, apart from a drain.
    pub(super) fn is_in_service(&self) -> bool {
        self.disabled.is_none() && self.weight != Some(0.0)
    }

    /// A list omits an instance if its protocol has no other way to stop the calls.
    pub(super) fn is_listed_for(&self, protocol: &str) -> bool {
        match protocol {
            "zookeeper" => self.is_in_service(),
            "nacos" => self.disabled.is_none(),
            _ => true,
        }
    }

    /// ZooKeeper clients get a node for each ID. Nacos and HTTP clients use the address as their ID.
    pub(super) fn id_count(&self) -> usize {
        let has_own_id = |client: &&Client| matches!(client, Client::ZooKeeper(_) | Client::Eureka);
        let own_ids = self.registrations.keys().filter(has_own_id).count();
        own_ids + usize::from(own_ids < self.registrations.len())
    }

    /// A reader gets the metadata of a client of its own protocol, if there is one.
    pub(super) fn marks_for(&self, protocol: &str) -> Vec<usize> {
        let has_own = protocol != "zookeeper" && self.registrations.keys().any(|client| client.protocol() == protocol);
        let visible = self
            .registrations
            .iter()
            .filter(|(client, _)| !has_own || client.protocol() == protocol);
        visible.map(|(_, mark)| *mark).collect()
    }
}

impl ModelConfig {
    pub(super) fn current(&self) -> Option<&ModelVersion> {
        self.history.last()?.as_ref()
    }

    /// A write that names no description keeps the current one.
    fn publish(&mut self, content: String, description: Option<String>) {
        let current = self.current().map(|version| version.description.clone());
        let description = description.or(current).unwrap_or_default();
        self.history.push(Some(ModelVersion { content, description }));
    }
}

impl Model {
    /// Each team starts with one config.
    pub(super) fn after_setup() -> Model {
        let mut model = Model::default();
        for team in Team::ALL {
            let name = FullName {
                namespace: team.namespace(),
                group: GROUP,
                name: DATA_ID,
            };
            model.config(name).publish(version_text(0), Some(version_text(0)));
        }
        model
    }

    /// The registered instances of a service.
    pub(super) fn instances_of(&self, service: FullName) -> impl Iterator<Item = (u16, &ModelInstance)> {
        let of_service = self.instances.iter().filter(move |(id, _)| id.service == service);
        let registered = of_service.filter(|(_, instance)| !instance.registrations.is_empty());
        registered.map(|(id, instance)| (id.port, instance))
    }

    pub(super) fn registrations(&self) -> impl Iterator<Item = (InstanceId, Client, usize)> {
        self.instances.iter().flat_map(|(id, instance)| {
            let registrations = instance.registrations.iter();
            registrations.map(|(client, mark)| (*id, *client, *mark))
        })
    }

    /// Whether the model knows which setting a new registration finds.
    pub(super) fn is_predictable(&self, instance: InstanceId, now: Time) -> bool {
        let Some(instance) = self.instances.get(&instance) else {
            return true;
        };
        let has_setting = instance.disabled.is_some() || instance.weight.is_some();
        !has_setting
            || instance
                .vacant_since
                .is_none_or(|since| !UNCERTAIN_AGES.contains(&(now - since)))
    }

    pub(super) fn apply(&mut self, operation: Operation, now: Time) {
        match operation {
            Operation::Register { instance, client, mark } => self.register(instance, client, mark, now),
            Operation::Deregister { instance, client } => self.instance(instance).remove(client, now),
            Operation::Expire { instance, client, mark } => {
                self.register(instance, client, mark, now);
                self.instance(instance).remove(client, now);
            }
            Operation::EndClient(client) => self
                .instances
                .values_mut()
                .for_each(|instance| instance.remove(client, now)),
            Operation::SetEnabled {
                instance,
                is_enabled,
                channel,
            } => self.instance(instance).disabled = (!is_enabled).then_some(channel),
            Operation::SetWeight { instance, weight } => self.instance(instance).weight = Some(weight),
            Operation::Drain { port } => _ = self.drained.insert(port),
            Operation::EndDrain { port } => _ = self.drained.remove(&port),
            Operation::Publish {
                config,
                channel,
                mark,
                has_description,
            } => {
                let config = self.config(config);
                // An operator's publish ends the canary release.
                if channel == Channel::Api {
                    config.canary = None;
                }
                config.publish(text_of(mark), has_description.then(|| description_of(mark)));
            }
            Operation::Delete { config, .. } => {
                let config = self.config(config);
                config.history.push(None);
                config.canary = None;
            }
            Operation::Undo { config } => {
                let config = self.config(config);
                let before = config.history.iter().nth_back(1).cloned().flatten();
                if before.is_none() {
                    config.canary = None;
                }
                config.history.push(before);
            }
            Operation::StartCanary {
                config,
                mark,
                includes_reader,
                ..
            } => {
                self.config(config).canary = Some(ModelCanary {
                    content: text_of(mark),
                    includes_reader,
                });
            }
            Operation::EndCanary { config, .. } => self.config(config).canary = None,
            Operation::PromoteCanary { config } => {
                let config = self.config(config);
                let canary = config.canary.take().expect("only a canary release is promoted");
                config.publish(canary.content, None);
            }
            Operation::Restart => {}
        }
    }

    fn register(&mut self, id: InstanceId, client: Client, mark: usize, now: Time) {
        // A Nacos connection has one instance of each service.
        if matches!(client, Client::NacosGrpc(_)) {
            let others = self
                .instances
                .iter_mut()
                .filter(|(other, _)| other.service == id.service && **other != id);
            others.for_each(|(_, other)| other.remove(client, now));
        }
        let instance = self.instance(id);
        if instance
            .vacant_since
            .take()
            .is_some_and(|since| now - since >= UNCERTAIN_AGES.end)
        {
            *instance = ModelInstance::default();
        }
        instance.registrations.insert(client, mark);
    }

    fn instance(&mut self, id: InstanceId) -> &mut ModelInstance {
        self.instances.entry(id).or_default()
    }

    fn config(&mut self, name: FullName) -> &mut ModelConfig {
        self.configs.entry(name).or_default()
    }
}
