//! Reduces a response to what a client depends on, and compares two of them. Messages, times and IDs are left out.

use orana_wire::nacos::Payload;
use serde::{Deserialize, Serialize};
use serde_json::Value;

use crate::clients::http::HttpResponse;

/// The fields whose values are compared too, because the requests determine them.
const EXACT_FIELDS: [&str; 9] = [
    "content",
    "enabled",
    "ephemeral",
    "md5",
    "protectThreshold",
    "success",
    "succCount",
    "type",
    "weight",
];
/// The headers that config clients read.
const CLIENT_HEADERS: [&str; 4] = ["config-type", "content-md5", "isbeta", "vipserver-tag"];
/// A successful response up to this length is a value such as `ok`, and not a message.
const MAX_LITERAL_BYTES: usize = 8;

/// One response.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct ResponseShape {
    /// The HTTP status or the gRPC class, followed by the codes in the body.
    pub outcome: String,
    /// Content type, content encoding and [`CLIENT_HEADERS`], as `NAME: VALUE`.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    headers: Vec<String>,
    /// The body, with the name of its type for each value, or `=VALUE` for an exact one. An array has at most one item,
    /// which stands for all.
    body: Value,
}

impl ResponseShape {
    pub(super) fn of_http(response: &HttpResponse) -> ResponseShape {
        let text = String::from_utf8_lossy(&response.body);
        let text = text.trim();
        let json = serde_json::from_str::<Value>(text).ok();
        let json = json.filter(|json| json.is_object() || json.is_array());
        let mut headers = Vec::new();
        for name in ["content-type", "content-encoding"].iter().chain(&CLIENT_HEADERS) {
            // Neither the charset nor the type of an empty body matters to a client.
            let value = response.header(name).and_then(|value| value.split(';').next());
            headers.extend(
                value
                    .filter(|_| !text.is_empty())
                    .map(|value| format!("{name}: {value}")),
            );
        }
        ResponseShape {
            outcome: with_codes(response.status.to_string(), json.as_ref(), &["code"]),
            headers,
            body: match json {
                Some(json) => reduce("", &json),
                None if response.status == 200 && text.len() <= MAX_LITERAL_BYTES => format!("={text}").into(),
                None => "text".into(),
            },
        }
    }

    pub(super) fn of_grpc(response: &Payload) -> ResponseShape {
        let json = serde_json::from_slice(response.body()).unwrap_or_default();
        ResponseShape {
            outcome: with_codes(response.kind().to_owned(), Some(&json), &["resultCode", "errorCode"]),
            headers: Vec::new(),
            body: reduce("", &json),
        }
    }

    /// Whether the server reports that it has done what was asked.
    pub(super) fn is_success(&self) -> bool {
        let is_false = self.body == "=false" || self.body.get("data").is_some_and(|data| data == "=false");
        !is_false
            && (matches!(&*self.outcome, "200" | "200/0" | "200/200" | "200/10200") || self.outcome.ends_with("/200/0"))
    }

    /// How Orana's response differs from this one of Nacos, each as `NACOS -> ORANA`. Orana may add fields, and may have
    /// any value where Nacos has `null`.
    pub fn compare(&self, orana: &ResponseShape) -> Vec<String> {
        if self.outcome != orana.outcome {
            return vec![format!("{} -> {}", self.outcome, orana.outcome)];
        }
        let mut mismatches = Vec::new();
        if self.headers != orana.headers {
            mismatches.push(format!("{} -> {}", self.headers.join(", "), orana.headers.join(", ")));
        }
        compare_values("body", &self.body, &orana.body, &mut mismatches);
        mismatches
    }
}

fn with_codes(mut outcome: String, json: Option<&Value>, fields: &[&str]) -> String {
    for code in fields.iter().filter_map(|field| json?.get(field)?.as_i64()) {
        outcome += &format!("/{code}");
    }
    outcome
}

fn reduce(field: &str, value: &Value) -> Value {
    let is_exact = EXACT_FIELDS.contains(&field);
    match value {
        Value::Null => Value::Null,
        Value::Object(fields) => fields.iter().map(|(name, value)| (name, reduce(name, value))).collect(),
        Value::Array(items) => items
            .iter()
            .map(|item| reduce("", item))
            .reduce(merge)
            .into_iter()
            .collect(),
        Value::Bool(flag) if is_exact || field == "data" => format!("={flag}").into(),
        Value::Bool(_) => "boolean".into(),
        Value::Number(number) if is_exact => format!("={}", number.as_f64().unwrap_or_default()).into(),
        Value::Number(_) => "number".into(),
        Value::String(text) if is_exact || (field == "data" && text == "ok") => format!("={text}").into(),
        Value::String(_) => "string".into(),
    }
}

/// The shape of two items of an array. The result does not depend on their order.
fn merge(one: Value, other: Value) -> Value {
    match (one, other) {
        (Value::Null, value) | (value, Value::Null) => value,
        (Value::Object(mut fields), Value::Object(others)) => {
            for (name, other) in others {
                let field = fields.entry(name).or_insert(Value::Null);
                *field = merge(field.take(), other);
            }
            fields.into()
        }
        (Value::Array(items), Value::Array(others)) => {
            items.into_iter().chain(others).reduce(merge).into_iter().collect()
        }
        (one, other) if one == other => one,
        _ => "various".into(),
    }
}

fn compare_values(path: &str, nacos: &Value, orana: &Value, mismatches: &mut Vec<String>) {
    match (nacos, orana) {
        (Value::Null, _) => {}
        (Value::Object(fields), Value::Object(_)) => {
            for (name, field) in fields {
                compare_values(&format!("{path}.{name}"), field, &orana[name], mismatches);
            }
        }
        (Value::Array(items), Value::Array(others)) if items.len() == others.len() => {
            for (item, other) in items.iter().zip(others) {
                compare_values(&format!("{path}[]"), item, other, mismatches);
            }
        }
        _ if nacos == orana => {}
        _ => mismatches.push(format!("{path}: {} -> {}", describe(nacos), describe(orana))),
    }
}

fn describe(shape: &Value) -> &str {
    match shape {
        Value::String(name) => name,
        Value::Object(_) => "object",
        Value::Array(items) if items.is_empty() => "empty array",
        Value::Array(_) => "array",
        _ => "nothing",
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn only_what_a_client_could_miss_is_a_mismatch() {
        for (nacos, orana, expected) in [
            (json!({"a": 1, "b": null}), json!({"a": 2, "b": "x", "c": 3}), None),
            (json!({"a": 1}), json!({"a": "1"}), Some("body.a: number -> string")),
            (json!({"a": 1}), json!({}), Some("body.a: number -> nothing")),
            (
                json!([{"a": null}, {"a": 1}]),
                json!([{}]),
                Some("body[].a: number -> nothing"),
            ),
            (json!([]), json!([1]), Some("body: empty array -> array")),
            (
                json!({"weight": 1.0}),
                json!({"weight": 2}),
                Some("body.weight: =1 -> =2"),
            ),
        ] {
            let mut mismatches = Vec::new();
            compare_values("body", &reduce("", &nacos), &reduce("", &orana), &mut mismatches);
            assert_eq!(mismatches, Vec::from_iter(expected), "{nacos} and {orana}");
        }
    }
}
