//! Chooses the next operation among those that make sense in the present state of the model.

use super::model::{Channel, Client, FullName, InstanceId, Model, Operation};
use crate::model::Time;
use crate::os::random::{one_in, pick, random, sample};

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
const PORTS_PER_SERVICE: u64 = 3;

pub(super) const CONFIGS: [FullName; 5] = [
    name("public", "DEFAULT_GROUP", "app.properties"),
    name("public", "DEFAULT_GROUP", "App.properties"),
    name("public", "dubbo", "a___b"),
    name("public", "cafe", "x:y-z.yaml"),
    name("dev", "DEFAULT_GROUP", "app.properties"),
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

/// `mark` is a number that no other step has.
pub(super) fn next_operation(model: &Model, mark: usize, now: Time) -> Operation {
    loop {
        let operation = match random(0..100) {
            0..30 => register(model, mark, now),
            30..40 => deregister(model),
            40..43 => Some(Operation::EndClient(pick(&CONNECTED_CLIENTS))),
            43..58 => change_instance(model),
            58..64 => drain(model),
            64..97 => change_config(model, mark),
            _ => Some(Operation::Restart),
        };
        if let Some(operation) = operation {
            return operation;
        }
    }
}

fn chance(percent: u64) -> bool {
    random(0..100) < percent
}

fn any_of<T: Clone>(items: impl Iterator<Item = T>) -> Option<T> {
    sample(&Vec::from_iter(items), 1).pop()
}

fn register(model: &Model, mark: usize, now: Time) -> Option<Operation> {
    let (service, first_port) = pick(&SERVICES);
    if !service.is_shared() && one_in(2) {
        return None;
    }
    let port = first_port + random(0..PORTS_PER_SERVICE) as u16;
    let instance = InstanceId { service, port };
    if !model.is_predictable(instance, now) {
        return None;
    }
    let client = if service.is_shared() && chance(65) {
        pick(&OTHER_CLIENTS)
    } else {
        pick(&NACOS_CLIENTS)
    };
    if matches!(client, Client::Eureka | Client::NacosHttp) && chance(12) {
        return Some(Operation::Expire { instance, client, mark });
    }
    Some(Operation::Register { instance, client, mark })
}

fn deregister(model: &Model) -> Option<Operation> {
    let (instance, client, _) = any_of(model.registrations())?;
    Some(Operation::Deregister { instance, client })
}

fn change_instance(model: &Model) -> Option<Operation> {
    let (instance, client, _) = any_of(model.registrations())?;
    // Nacos clients do not find a drained instance.
    let is_listed = !model.drained.contains(&instance.port);
    if one_in(3) {
        let weight = pick(&[0.0, 0.5, 1.0, 2.5]);
        return is_listed.then_some(Operation::SetWeight { instance, weight });
    }
    let channel = match client {
        Client::Eureka if chance(70) => Channel::Eureka,
        _ if is_listed && one_in(2) => Channel::Nacos,
        _ => Channel::Api,
    };
    let is_disabled = model.instances[&instance].disabled.is_some();
    Some(Operation::SetEnabled {
        instance,
        is_enabled: chance(if is_disabled { 80 } else { 20 }),
        channel,
    })
}

fn drain(model: &Model) -> Option<Operation> {
    if let Some(port) = any_of(model.drained.iter().copied()).filter(|_| chance(70)) {
        return Some(Operation::EndDrain { port });
    }
    let (instance, ..) = any_of(model.registrations())?;
    (!model.drained.contains(&instance.port)).then_some(Operation::Drain { port: instance.port })
}

fn change_config(model: &Model, mark: usize) -> Option<Operation> {
    let config = pick(&CONFIGS);
    let known = model.configs.get(&config);
    let exists = known.is_some_and(|known| known.current().is_some());
    let has_canary = known.is_some_and(|known| known.canary.is_some());
    let operator_channel = pick(&[Channel::Api, Channel::Nacos]);
    let channel = if config.namespace == "public" && one_in(2) {
        pick(&[Channel::ZooKeeper, Channel::Document])
    } else {
        operator_channel
    };
    match random(0..100) {
        0..40 => Some(Operation::Publish {
            config,
            channel,
            mark,
            // The other clients can only send content.
            has_description: channel == operator_channel && chance(70),
        }),
        40..50 => exists.then_some(Operation::Delete { config, channel }),
        50..65 => known.map(|_| Operation::Undo { config }),
        65..80 => exists.then_some(Operation::StartCanary {
            config,
            channel: operator_channel,
            mark,
            includes_reader: chance(70),
        }),
        80..90 => (exists && has_canary).then_some(Operation::PromoteCanary { config }),
        _ => has_canary.then_some(Operation::EndCanary {
            config,
            channel: operator_channel,
        }),
    }
}
