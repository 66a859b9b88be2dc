//! Chooses the next operation among those that make sense in the present state of the model.

use std::time::Instant;

use orana_tests::differential::rng::SeededRng;

use super::model::{Channel, Client, FullName, InstanceId, Model, Operation};

const fn name(namespace: &'static str, group: &'static str, name: &'static str) -> FullName {
    FullName { namespace, group, name }
}

/// Each service with its first port. Eureka merges names that differ in case, so those have other ports.
pub(super) const SERVICES: [(FullName, u16); 6] = [
    (name("public", "DEFAULT_GROUP", "shop"), 101),
    (name("public", "DEFAULT_GROUP", "Shop"), 201),
    (name("public", "DEFAULT_GROUP", "pay+ment&co=1%41;a.b"), 101),
    (name("public", "G", "shop"), 101),
    (name("dev", "DEFAULT_GROUP", "shop"), 101),
    (name("dev", "G", "shop"), 201),
];
const PORTS_PER_SERVICE: usize = 3;

pub(super) const CONFIGS: [FullName; 5] = [
    name("public", "DEFAULT_GROUP", "app.yaml"),
    name("public", "DEFAULT_GROUP", "App.yaml"),
    name("public", "dubbo", "a___b"),
    name("public", "cafe", "x:y-z.properties"),
    name("dev", "DEFAULT_GROUP", "app.yaml"),
];

const NACOS_CLIENTS: [Client; 3] = [Client::NacosGrpc(0), Client::NacosGrpc(1), Client::NacosHttp];
const OTHER_CLIENTS: [Client; 6] = [
    Client::ZooKeeper(0),
    Client::ZooKeeper(1),
    Client::Eureka,
    Client::Eureka,
    Client::Http(0),
    Client::Http(1),
];
pub(super) const CONNECTED_CLIENTS: [Client; 6] = [
    Client::ZooKeeper(0),
    Client::ZooKeeper(1),
    Client::NacosGrpc(0),
    Client::NacosGrpc(1),
    Client::Http(0),
    Client::Http(1),
];

pub(super) struct OperationGenerator {
    pub rng: SeededRng,
    pub members: usize,
}

impl OperationGenerator {
    pub(super) fn next(&mut self, model: &Model, mark: usize, now: Instant) -> Operation {
        loop {
            let operation = match self.rng.below(100) {
                0..30 => self.register(model, mark, now),
                30..40 => self.deregister(model),
                40..43 => Some(Operation::EndClient(self.rng.pick(&CONNECTED_CLIENTS))),
                43..58 => self.change_instance(model),
                58..64 => self.drain(model),
                64..97 => self.change_config(model, mark),
                _ => Some(Operation::Restart {
                    member: self.rng.below(self.members),
                }),
            };
            if let Some(operation) = operation {
                return operation;
            }
        }
    }

    fn pick<T: Clone>(&mut self, items: impl Iterator<Item = T>) -> Option<T> {
        let items: Vec<T> = items.collect();
        (!items.is_empty()).then(|| self.rng.pick(&items))
    }

    fn register(&mut self, model: &Model, mark: usize, now: Instant) -> Option<Operation> {
        let (service, first_port) = self.rng.pick(&SERVICES);
        if !service.is_shared() && self.rng.chance(50) {
            return None;
        }
        let port = first_port + self.rng.below(PORTS_PER_SERVICE) as u16;
        let instance = InstanceId { service, port };
        if !model.is_predictable(instance, now) {
            return None;
        }
        let client = if service.is_shared() && self.rng.chance(65) {
            self.rng.pick(&OTHER_CLIENTS)
        } else {
            self.rng.pick(&NACOS_CLIENTS)
        };
        if matches!(client, Client::Eureka | Client::NacosHttp) && self.rng.chance(12) {
            return Some(Operation::Expire { instance, client, mark });
        }
        Some(Operation::Register { instance, client, mark })
    }

    fn deregister(&mut self, model: &Model) -> Option<Operation> {
        let (instance, client, _) = self.pick(model.registrations())?;
        Some(Operation::Deregister { instance, client })
    }

    fn change_instance(&mut self, model: &Model) -> Option<Operation> {
        let (instance, client, _) = self.pick(model.registrations())?;
        // Nacos clients do not find a drained instance.
        let is_listed = !model.drained.contains(&instance.port);
        if self.rng.chance(25) {
            let weight = self.rng.pick(&[0.5, 1.0, 2.5]);
            return is_listed.then_some(Operation::SetWeight { instance, weight });
        }
        let channel = match client {
            Client::Eureka if self.rng.chance(70) => Channel::Eureka,
            _ if is_listed && self.rng.chance(50) => Channel::Nacos,
            _ => Channel::Api,
        };
        let is_off = model.instances[&instance].disabled.is_some();
        let is_on = self.rng.chance(if is_off { 80 } else { 20 });
        Some(Operation::Switch {
            instance,
            is_on,
            channel,
        })
    }

    fn drain(&mut self, model: &Model) -> Option<Operation> {
        if let Some(port) = self.pick(model.drained.iter().copied()).filter(|_| self.rng.chance(70)) {
            return Some(Operation::EndDrain { port });
        }
        let (instance, ..) = self.pick(model.registrations())?;
        (!model.drained.contains(&instance.port)).then_some(Operation::Drain { port: instance.port })
    }

    fn change_config(&mut self, model: &Model, mark: usize) -> Option<Operation> {
        let config = self.rng.pick(&CONFIGS);
        let known = model.configs.get(&config);
        let exists = known.is_some_and(|known| known.current().is_some());
        let of_operator = self.rng.pick(&[Channel::Api, Channel::Nacos]);
        let channel = if config.namespace == "public" && self.rng.chance(50) {
            self.rng.pick(&[Channel::ZooKeeper, Channel::Document])
        } else {
            of_operator
        };
        match self.rng.below(100) {
            0..45 => Some(Operation::Publish { config, channel, mark }),
            45..57 => exists.then_some(Operation::Delete { config, channel }),
            57..75 => known.map(|_| Operation::Undo { config }),
            75..87 => exists.then_some(Operation::StartCanary {
                config,
                channel: of_operator,
                mark,
                includes_reader: self.rng.chance(70),
            }),
            _ => known?.canary.as_ref().map(|_| Operation::EndCanary {
                config,
                channel: of_operator,
            }),
        }
    }
}
