//! The clients that are still registered in the other registry, by service. They must move before it can be
//! stopped.

use std::collections::{BTreeMap, BTreeSet};

use orana_core::ServiceUrl;
use orana_core::registry::tree;
use orana_server::is_registration_node;
use serde::Deserialize;

/// Maximum number of clients in one line.
const MAX_LISTED: usize = 5;

/// The clients of all services.
#[derive(Default)]
pub(super) struct OldClients {
    /// By service, then by the path of the ephemeral node or the id of the instance.
    services: BTreeMap<String, BTreeMap<String, String>>,
    /// Services whose clients have changed since the last report.
    changed: BTreeSet<String>,
}

/// The data of an instance in the format of Curator, which Dubbo and Spring Cloud use.
#[derive(Deserialize)]
struct CuratorInstance {
    address: String,
    port: Option<u64>,
}

/// Splits the path of a node. `None` for the root.
pub(super) fn split_path(path: &str) -> Option<(&str, &str)> {
    path.rsplit_once('/').filter(|(_, name)| !name.is_empty())
}

/// Whether an ephemeral node is the registration of an instance. Locks and elections are something else.
pub(super) fn is_registration(path: &str, data: &[u8]) -> bool {
    split_path(path).is_some_and(|(directory, name)| is_registration_node(directory, name, data))
}

/// The name of the service to which an ephemeral node belongs.
fn service_of(path: &str) -> String {
    let directory = split_path(path).map_or("/", |(directory, _)| directory);
    let is_category = tree::category_of_directory(directory).is_some();
    let named = if is_category {
        split_path(directory).map(|(interface, _)| interface)
    } else {
        Some(directory).filter(|directory| tree::is_application_directory(directory))
    };
    let name = named.and_then(split_path).map(|(_, name)| name);
    match name {
        Some(name) => tree::interface_of_node(name).unwrap_or_else(|| name.to_owned()),
        None => directory.to_owned(),
    }
}

/// Describes the client that owns an ephemeral node: application and address, or its session.
fn describe(path: &str, data: &[u8], session: i64) -> String {
    let (directory, name) = split_path(path).unwrap_or_default();
    if tree::category_of_directory(directory).is_some()
        && let Ok(url) = ServiceUrl::from_node_name(name)
    {
        let application = url.parameter("application").unwrap_or("unknown");
        let side = url.category_name().trim_end_matches('s').to_owned();
        return format!("{application} at {} ({side})", url.address());
    }
    let Ok(instance) = serde_json::from_slice::<CuratorInstance>(data) else {
        return format!("session 0x{session:x}");
    };
    match instance.port {
        Some(port) => format!("{}:{port}", instance.address),
        None => instance.address,
    }
}

impl OldClients {
    pub(super) fn insert(&mut self, path: &str, data: &[u8], session: i64) {
        self.insert_named(service_of(path), path, describe(path, data, session));
    }

    /// Inserts a client of a registry without nodes. `id` is unique in the service.
    pub(super) fn insert_named(&mut self, service: String, id: &str, client: String) {
        let clients = self.services.entry(service.clone()).or_default();
        if clients.insert(id.to_owned(), client.clone()) != Some(client) {
            self.changed.insert(service);
        }
    }

    /// Returns whether a client had this node.
    pub(super) fn remove(&mut self, path: &str) -> bool {
        self.remove_named(&service_of(path), path)
    }

    pub(super) fn remove_named(&mut self, service: &str, id: &str) -> bool {
        let Some(clients) = self.services.get_mut(service) else {
            return false;
        };
        let existed = clients.remove(id).is_some();
        if clients.is_empty() {
            self.services.remove(service);
        }
        if existed {
            self.changed.insert(service.to_owned());
        }
        existed
    }

    /// Forgets all clients, because they are read again. Returns the paths of their nodes.
    pub(super) fn clear(&mut self) -> Vec<String> {
        let services = std::mem::take(&mut self.services);
        self.changed.extend(services.keys().cloned());
        services.into_values().flat_map(BTreeMap::into_keys).collect()
    }

    /// One line for each service whose clients have changed since the last call.
    pub(super) fn take_report(&mut self) -> Vec<String> {
        let changed = std::mem::take(&mut self.changed);
        let is_changed = !changed.is_empty();
        let mut lines: Vec<String> = changed.iter().map(|service| self.line(service)).collect();
        if is_changed && self.services.is_empty() {
            lines.push(
                "no registered client is left on the other registry; check for readers before you stop it".to_owned(),
            );
        }
        lines
    }

    fn line(&self, service: &str) -> String {
        let Some(clients) = self.services.get(service) else {
            return format!("{service}: all clients have migrated");
        };
        let distinct: BTreeSet<&str> = clients.values().map(String::as_str).collect();
        let mut listed: Vec<String> = distinct
            .iter()
            .take(MAX_LISTED)
            .map(|client| (*client).to_owned())
            .collect();
        if distinct.len() > MAX_LISTED {
            listed.push(format!("{} more", distinct.len() - MAX_LISTED));
        }
        format!("{service}: still on the other registry: {}", listed.join(", "))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const PROVIDER: &str = "/dubbo/a.Shop/providers/dubbo%3A%2F%2F10.0.0.1%3A20880%2Fa.Shop%3Fapplication%3Dshop";
    const CONSUMER: &str =
        "/dubbo/a.Shop/consumers/consumer%3A%2F%2F10.0.0.2%2Fa.Shop%3Fapplication%3Dweb%26category%3Dconsumers";

    #[test]
    fn registrations_are_known_by_their_place_or_content() {
        let instance = br#"{"name":"shop","id":"1","address":"10.0.0.1","port":80,"registrationTimeUTC":1}"#;
        assert!(is_registration(PROVIDER, b"10.0.0.1"));
        assert!(is_registration("/services/shop/1", instance));
        assert!(is_registration("/discovery/shop/1", instance));
        for (path, data) in [
            ("/locks/a/lock-0000000001", &b""[..]),
            ("/services/shop/leader", b"{}"),
            ("/dubbo/a.Shop/providers/lock", b""),
            ("/services/shop/leader", instance),
            ("/", b""),
        ] {
            assert!(!is_registration(path, data), "{path}");
        }
    }

    #[test]
    fn the_report_names_the_clients_of_changed_services() {
        let mut clients = OldClients::default();
        clients.insert(PROVIDER, b"", 1);
        clients.insert(CONSUMER, b"", 2);
        clients.insert("/locks/a/1", b"", 0x1f);
        let expected = [
            "/locks/a: still on the other registry: session 0x1f",
            "a.Shop: still on the other registry: shop at 10.0.0.1:20880 (provider), web at 10.0.0.2 (consumer)",
        ];
        assert_eq!(clients.take_report(), expected);
        clients.insert(PROVIDER, b"", 1);
        assert!(clients.take_report().is_empty());
        assert!(clients.remove("/locks/a/1") && clients.remove(CONSUMER) && clients.remove(PROVIDER));
        assert!(!clients.remove(PROVIDER));
        let expected = [
            "/locks/a: all clients have migrated",
            "a.Shop: all clients have migrated",
            "no registered client is left on the other registry; check for readers before you stop it",
        ];
        assert_eq!(clients.take_report(), expected);
    }
}
