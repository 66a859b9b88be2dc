//! What Nacos' Java clients do alike over HTTP and gRPC.

use serde_json::{Value, json};

use super::registration::Registration;
use super::{elements, join_address, list_view, text};
use crate::model::Time;
use crate::model::history::{Contact, ListView};
use crate::model::names::{INTERFACE, Team};
use crate::os::clock::now;

/// `ServiceInfoHolder` of the 2.x client. It stores each list, but notifies the application only if the hosts differ
/// from the stored ones and `lastRefTime` has not gone back.
#[derive(Default)]
pub(super) struct ServiceCache {
    stored: Value,
    notified: Value,
    ignores_server_since: Option<Time>,
}

impl ServiceCache {
    pub(super) fn update(&mut self, list: Value) {
        if list["hosts"] != self.stored["hosts"] {
            if list["lastRefTime"].as_i64() >= self.stored["lastRefTime"].as_i64() {
                self.notified = list.clone();
                self.ignores_server_since = None;
            } else {
                self.ignores_server_since.get_or_insert(now());
            }
        }
        self.stored = list;
    }

    pub(super) fn view(&self, contact: Contact) -> ListView {
        ListView {
            ignores_server_since: self.ignores_server_since,
            ..select_instances(&self.notified, contact)
        }
    }
}

/// The instances of a `ServiceInfo` that `NamingService.selectInstances` returns.
pub(super) fn select_instances(list: &Value, contact: Contact) -> ListView {
    let callable = elements(&list["hosts"])
        .filter(|host| host["healthy"] == true && host["enabled"] == true && host["weight"].as_f64() > Some(0.0));
    list_view(
        contact,
        callable.map(|host| join_address(text(&host["ip"]), &host["port"])),
    )
}

pub(super) fn metadata(registration: &Registration) -> Value {
    let mut metadata = json!(registration.metadata);
    if registration.instance.service.dubbo_group().is_some() {
        metadata["category"] = "providers".into();
        metadata["protocol"] = "dubbo".into();
        metadata["path"] = INTERFACE.into();
    }
    metadata
}

pub(super) fn weight(registration: &Registration) -> f64 {
    if registration.instance.has_weight() { 1.0 } else { 0.0 }
}

/// Config clients send an empty name for the default namespace.
pub(super) fn tenant(team: Team) -> &'static str {
    match team {
        Team::Production => "",
        Team::Development => team.namespace(),
    }
}
