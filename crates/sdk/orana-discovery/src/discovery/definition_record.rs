//! Service definitions in the metadata report: the methods of an interface, which consoles show and call
//! (`FullServiceDefinition` in Dubbo). The fields of classes are not described.

use std::collections::{BTreeMap, BTreeSet};

use orana_core::{ServiceUrl, percent};
use orana_rpc::{MethodDefinition, ServiceDefinition};
use parking_lot::Mutex;
use serde_json::json;

/// The methods of the interfaces that this process exports. A backend gets only URLs, which have no types.
static INTERFACES: Mutex<BTreeMap<String, Vec<MethodDefinition>>> = Mutex::new(BTreeMap::new());

/// Makes the methods of an interface known, so that its registrations come with a service definition.
pub fn describe_interface(definition: &ServiceDefinition) {
    INTERFACES
        .lock()
        .insert(definition.interface.to_string(), definition.methods.clone());
}

/// The definition of one service, and its places in the products.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct DefinitionRecord {
    /// `INTERFACE:VERSION:GROUP:provider:APPLICATION`, the key in Nacos and Redis.
    pub key: String,
    /// The same names as a relative path, without empty and repeated ones.
    pub path: String,
    /// The definition.
    pub json: String,
}

impl DefinitionRecord {
    /// `None` if the interface was not described.
    pub(super) fn new(application: &str, url: &ServiceUrl) -> Option<DefinitionRecord> {
        let interface = url.interface()?;
        let methods = INTERFACES.lock().get(interface)?.clone();
        let types: BTreeSet<_> = methods
            .iter()
            .flat_map(|method| method.parameters.iter().chain([&method.returns]))
            .collect();
        let describe = |method: &MethodDefinition| json!({"name": method.name, "parameterTypes": method.parameters, "returnType": method.returns});
        let json = json!({
            "canonicalName": interface,
            "codeSource": "",
            "methods": methods.iter().map(describe).collect::<Vec<_>>(),
            "types": types.iter().map(|name| json!({"type": name})).collect::<Vec<_>>(),
            "parameters": url.parameters().collect::<BTreeMap<_, _>>(),
        });
        let [version, group] = ["version", "group"].map(|key| url.parameter(key).unwrap_or_default());
        let (encoded, mut seen) = (percent::encode(interface), BTreeSet::from([""]));
        let mut names = vec![&*encoded, version, group, "provider", application];
        names.retain(|name| seen.insert(name));
        Some(DefinitionRecord {
            key: format!("{interface}:{version}:{group}:provider:{application}"),
            path: names.join("/"),
            json: json.to_string(),
        })
    }
}
