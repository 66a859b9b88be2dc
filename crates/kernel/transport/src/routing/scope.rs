//! Finds the namespaces and services that a request names, so that one check serves all routes. It relies on the
//! names of the fields: `namespace`, `service`, and the `id` in a path below `/v1/services`.

use orana_api::{PathValues, TextList};
use orana_core::NamespaceId;
use serde_json::Value;

use super::fields::SentFields;

/// What a request names.
#[derive(Debug, Default)]
pub struct RequestScope {
    /// The ids of namespaces.
    pub namespaces: Vec<NamespaceId>,
    /// The ids of services, which can have a namespace in them.
    pub services: Vec<String>,
}

impl RequestScope {
    pub(super) fn of_fields(fields: &SentFields<'_>) -> RequestScope {
        let namespace = fields.get("namespace").and_then(Value::as_str);
        let services = match fields.get("service") {
            Some(Value::String(ids)) => TextList::split(ids).0,
            Some(Value::Array(ids)) => ids.iter().filter_map(Value::as_str).map(str::to_owned).collect(),
            _ => Vec::new(),
        };
        RequestScope {
            namespaces: Vec::from_iter(namespace.map(NamespaceId::from_stored)),
            services,
        }
    }

    pub(super) fn add_path(&mut self, path: &str, values: &PathValues) {
        self.namespaces
            .extend(values.get("namespace").map(|id| NamespaceId::from_stored(id)));
        self.services.extend(values.get("service").cloned());
        if path.starts_with("/v1/services/") {
            self.services.extend(values.get("id").cloned());
        }
    }
}
