//! Copies the rules of a service as `override://` and `route://` entries for Dubbo 2.6, which has no
//! configuration centre. Later versions ignore entries with `compatible_config`.

use std::collections::BTreeSet;

use orana_core::registry::tree;
use orana_core::{ServiceKey, ServiceUrl, percent};
use orana_state::{InstanceAddress, ServiceDirectory, State, WriteOp};
use serde_json::Value;

use super::rule_editor::parse_to_json;
use super::text_place::{TextWrite, create_node};
use crate::inventory::read_consumers;

const MARK: &str = "compatible_config";
/// Each pair of an address and an application needs a copy with all parameters.
const MAX_COPY_BYTES: usize = 4 << 20;

fn texts(list: &Value) -> Vec<&str> {
    list.as_array()
        .into_iter()
        .flatten()
        .filter_map(Value::as_str)
        .collect()
}

/// Whether the copies of a document would be too large.
pub(super) fn has_too_many_copies(document: &Value) -> bool {
    let bytes = |item: &Value| {
        let count = |list| texts(&item[list]).len().max(1);
        let longest = ["providerAddresses", "addresses", "applications"]
            .iter()
            .flat_map(|list| texts(&item[list]))
            .map(str::len)
            .max();
        let each = 256 + 2 * longest.unwrap_or(0) + item["parameters"].to_string().len();
        each.saturating_mul(count("providerAddresses").max(count("addresses")) * count("applications"))
    };
    document["configs"]
        .as_array()
        .into_iter()
        .flatten()
        .map(bytes)
        .fold(0, usize::saturating_add)
        > MAX_COPY_BYTES
}

fn copies(service: &ServiceKey, category: &str, document: &Value) -> Vec<ServiceUrl> {
    if has_too_many_copies(document) {
        return Vec::new();
    }
    let url = |protocol, address: &str| {
        let InstanceAddress { host, port } = InstanceAddress::parse(address);
        let parts = [("group", service.group()), ("version", service.version())]
            .into_iter()
            .filter_map(|(name, value)| Some((name, value?)));
        ServiceUrl::builder(protocol, &host)
            .port(port)
            .path(service.interface())
            .extend(parts)
            .set("category", category)
            .set("dynamic", false)
            .set(MARK, true)
    };
    let route = |condition| {
        url("route", "0.0.0.0")
            .set("router", "condition")
            .set("runtime", true)
            .set("force", document["force"] == "true")
            .set("rule", percent::encode(condition))
            .build()
    };
    let mut copies: Vec<_> = texts(&document["conditions"]).into_iter().map(route).collect();
    for item in document["configs"]
        .as_array()
        .into_iter()
        .flatten()
        .filter(|item| item["enabled"] != "false" && item["match"].is_null())
    {
        let addresses = [
            texts(&item["providerAddresses"]),
            texts(&item["addresses"]),
            vec!["0.0.0.0"],
        ]
        .into_iter()
        .find(|list| !list.is_empty());
        let applications = Some(texts(&item["applications"]))
            .filter(|list| !list.is_empty())
            .unwrap_or(vec!["*"]);
        let parameters = || {
            item["parameters"]
                .as_object()
                .into_iter()
                .flatten()
                .filter_map(|(key, value)| Some((&**key, value.as_str()?)))
        };
        for address in addresses.into_iter().flatten() {
            copies.extend(applications.iter().map(|name| {
                url("override", address)
                    .extend(parameters())
                    .set("application", name)
                    .build()
            }));
        }
    }
    copies
}

/// The writes that make the copies agree with the new text.
pub(super) fn update_copies(state: &State, write: &TextWrite) -> Vec<WriteOp> {
    let (subject, kind) = write.place.subject_and_kind();
    let (service, category) = match (&subject.split(':').collect::<Vec<_>>()[..], kind) {
        (&[interface, version, group], "configurators" | "condition-router") if write.place.is_rule() => (
            ServiceKey::new(interface, Some(group), Some(version)),
            if kind == "configurators" { kind } else { "routers" },
        ),
        _ => return Vec::new(),
    };
    let directory = ServiceDirectory::new(
        &write.place.namespace,
        &tree::category_path(tree::DEFAULT_ROOT, service.interface(), category),
    );
    let is_copy = |name: &String| {
        ServiceUrl::from_node_name(name)
            .is_ok_and(|url| url.parameter(MARK).is_some() && url.service_key().as_ref() == Some(&service))
    };
    let present: BTreeSet<_> = state
        .instances(&directory)
        .map(|entry| entry.name.into_owned())
        .filter(is_copy)
        .collect();
    let document = parse_to_json(&write.after);
    let is_needed = document["enabled"] != "false"
        && (!present.is_empty()
            || read_consumers(state, &directory)
                .iter()
                .any(|consumer| consumer.is_before_dubbo_27()));
    let wanted: BTreeSet<_> = if is_needed {
        copies(&service, category, &document)
    } else {
        Vec::new()
    }
    .iter()
    .map(ServiceUrl::to_node_name)
    .collect();
    let path = |name| format!("{}/{name}", directory.path);
    let removed = present.difference(&wanted).map(|name| WriteOp::Delete {
        path: path(name).into(),
        version: -1,
    });
    removed
        .chain(wanted.difference(&present).map(|name| create_node(&path(name), "")))
        .collect()
}
