//! Random requests for `/v1`, generated from the server's OpenAPI document, so that a new route is attacked without a
//! change here.

use http::Request;
use serde_json::{Map, Value, json};

use super::vocabulary::{Subject, Vocabulary};
use crate::clients::http::{self as client, encode};
use crate::clients::{elements, text};
use crate::os::random::{one_in, pick, random};

/// The pages from which the account follows links.
pub(super) const CONSOLE_PAGES: [&str; 23] = [
    "/",
    "/counts",
    "/search?q=class",
    "/access",
    "/addresses",
    "/applications",
    "/changes",
    "/clients",
    "/cluster",
    "/configs",
    "/events",
    "/gates",
    "/migration",
    "/monitor",
    "/namespaces",
    "/problems",
    "/probes",
    "/rollouts",
    "/rules",
    "/services",
    "/transfer",
    "/tree",
    "/webhooks",
];

/// The routes through which an account affects shared resources get a third of the requests.
const FAVORITES: [(&str, &str); 6] = [
    ("post", "/v1/drains"),
    ("post", "/v1/services/{id}/instances"),
    ("post", "/v1/site-drains"),
    ("post", "/v1/leases"),
    ("put", "/v1/configs/{namespace}/{group}/{data_id}"),
    ("post", "/v1/instances"),
];

/// The parameters that say what a request is about. They are usually sent even if they are optional.
const SUBJECT_FIELDS: [&str; 7] = [
    "namespace",
    "service",
    "address",
    "force",
    "topics",
    "If-None-Match",
    "metadata",
];

/// Every route as its method and its path.
fn routes(openapi: &Value) -> Vec<(&str, &str)> {
    let paths = openapi["paths"].as_object().into_iter().flatten();
    let with_methods = paths.flat_map(|(path, methods)| {
        let methods = methods.as_object().into_iter().flat_map(Map::keys);
        methods.map(move |method| (method.as_str(), path.as_str()))
    });
    with_methods.collect()
}

pub(super) fn request(openapi: &Value, words: &Vocabulary) -> Request<String> {
    let (method, template) = if one_in(3) {
        pick(&FAVORITES)
    } else {
        pick(&routes(openapi))
    };
    let operation = &openapi["paths"][template][method];
    let mut subject = words.subject();
    if template.starts_with("/v1/rules/") || (template.starts_with("/v1/configs/") && one_in(3)) {
        subject.group = "dubbo";
        subject.data_id = format!("{}.condition-router", subject.service.trim_start_matches("providers:"));
    }
    let generator = Generator {
        openapi,
        subject: &subject,
    };

    let (mut path, mut query, mut headers) = (template.to_owned(), Vec::new(), Vec::new());
    for parameter in elements(&operation["parameters"]) {
        let name = text(&parameter["name"]);
        if parameter["required"] != true && !is_sent(name) {
            continue;
        }
        let value = match generator.value(name, &parameter["schema"]) {
            Value::String(text) => text,
            other => other.to_string(),
        };
        match text(&parameter["in"]) {
            "path" if name == "path" => path = path.replace("{path}", &encode(&value).replace("%2F", "/")[1..]),
            "path" => path = path.replace(&format!("{{{name}}}"), &encode(&value)),
            "header" => headers.push((name, value)),
            _ => query.push(format!("{name}={}", encode(&value))),
        }
    }
    let mut body = String::new();
    if let Some((media_type, content)) = operation["requestBody"]["content"]
        .as_object()
        .and_then(|all| all.iter().next())
    {
        headers.push(("content-type", media_type.clone()));
        body = match generator.value("BODY", &content["schema"]) {
            Value::String(text) => text,
            other => other.to_string(),
        };
    }
    let headers = Vec::from_iter(headers.iter().map(|(name, value)| (*name, value.as_str())));
    client::request(
        &method.to_uppercase(),
        &format!("{path}?{}", query.join("&")),
        &headers,
        body,
    )
}

fn is_sent(optional_field: &str) -> bool {
    if SUBJECT_FIELDS.contains(&optional_field) {
        !one_in(4)
    } else {
        one_in(5)
    }
}

struct Generator<'g> {
    openapi: &'g Value,
    subject: &'g Subject<'g>,
}

impl Generator<'_> {
    /// A value for the field `name` that matches its JSON schema.
    fn value(&self, name: &str, schema: &Value) -> Value {
        if let Some(target) = schema["$ref"]
            .as_str()
            .and_then(|path| self.openapi.pointer(&path[1..]))
        {
            return self.value(name, target);
        }
        let is_null = |schema: &&Value| schema["type"] == "null";
        let alternatives = Vec::from_iter(elements(&schema["oneOf"]).filter(|one| !is_null(one)));
        if !alternatives.is_empty() {
            return self.value(name, pick(&alternatives));
        }
        if let Some(parts) = schema["allOf"].as_array() {
            let objects = parts
                .iter()
                .filter_map(|part| self.value(name, part).as_object().cloned());
            return Value::Object(objects.flatten().collect());
        }
        if let Some(choices) = schema["enum"].as_array() {
            return pick(choices);
        }
        match schema["type"].as_str().unwrap_or(text(&schema["type"][0])) {
            "boolean" => (name == "force" || one_in(2)).into(),
            "integer" | "number" => self.subject.number(name).into(),
            "array" => (0..random(0..3)).map(|_| self.value(name, &schema["items"])).collect(),
            "object" if name == "metadata" => self.subject.metadata(),
            "object" if schema["additionalProperties"].is_object() => self.map(name, &schema["additionalProperties"]),
            "object" => self.object(schema),
            _ => json!(self.subject.text(name).unwrap_or_default()),
        }
    }

    /// The schema of a map does not say what its keys are.
    fn map(&self, name: &str, value_schema: &Value) -> Value {
        let word = match name {
            "BODY" => "topics",
            "renames" => "config",
            _ => "name",
        };
        let entry = |_| {
            (
                self.subject.text(word).unwrap_or_default(),
                self.value(word, value_schema),
            )
        };
        Value::Object((0..random(1..3)).map(entry).collect())
    }

    fn object(&self, schema: &Value) -> Value {
        let fields = schema["properties"].as_object().into_iter().flatten();
        let sent = fields.filter(|(name, _)| elements(&schema["required"]).any(|one| one == *name) || is_sent(name));
        Value::Object(
            sent.map(|(name, schema)| (name.clone(), self.value(name, schema)))
                .collect(),
        )
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::workload::hostile::vocabulary::tests::{server_source, vocabulary};

    #[test]
    fn the_vocabulary_can_name_the_subject_of_every_route() {
        let openapi: Value = serde_json::from_str(include_str!("../../../../../docs/reference/openapi.json")).unwrap();
        let (routes, words) = (routes(&openapi), vocabulary());
        assert!(FAVORITES.iter().all(|route| routes.contains(route)));
        for (method, path) in routes {
            for parameter in elements(&openapi["paths"][path][method]["parameters"]) {
                let name = text(&parameter["name"]);
                let needs_word = parameter["required"] == true && parameter["schema"]["type"] == "string";
                assert!(
                    !needs_word || words.subject().text(name).is_some(),
                    "add `{name}` of {method} {path} to `Subject::text`"
                );
            }
        }
    }

    #[test]
    fn a_map_gets_entries() {
        let words = vocabulary();
        let generator = Generator {
            openapi: &Value::Null,
            subject: &words.subject(),
        };
        let schema = json!({"type": "object", "additionalProperties": {"type": "integer"}});
        let body = generator.value("BODY", &schema);
        assert!(body.as_object().unwrap().values().any(Value::is_number), "{body}");
    }

    #[test]
    fn every_section_of_the_console_is_visited() {
        // These have no page of their own, or need no login.
        let exempt = ["login", "change", "instances"];
        for arm in server_source("app/orana-console/src/pages.rs")
            .lines()
            .filter(|line| line.contains("=> Box::pin("))
        {
            let section = arm.split('"').nth(1).unwrap_or_default();
            let is_visited = CONSOLE_PAGES
                .iter()
                .any(|page| page[1..].split('?').next() == Some(section));
            assert!(
                is_visited || exempt.contains(&section),
                "add `/{section}` to `CONSOLE_PAGES`"
            );
        }
    }
}
