//! The page of the HTTP API. Its source is the OpenAPI document, which a scenario compares with the server's.

use std::collections::BTreeMap;
use std::fs;

use serde_json::Value;

use super::{assert_page_is_current, reference_file, table};

const INTRODUCTION: &str = "\
# HTTP API

The port `http` serves these requests; [Any language over HTTP](../guides/http.md) shows the common ones. Each request names the least
[role](../operate/users.md) that may send it. An error is a [Problem](#problem), as in RFC 9457. To generate a client, use
[openapi.json](openapi.json), which the server also offers at `/v1/openapi.json`.

";

fn text(value: &Value) -> &str {
    value.as_str().unwrap_or_default()
}

fn items(value: &Value) -> &[Value] {
    value.as_array().map(Vec::as_slice).unwrap_or_default()
}

fn members(value: &Value) -> BTreeMap<&String, &Value> {
    value.as_object().into_iter().flatten().collect()
}

/// A short name for the type of a schema, with links to the named types in it.
fn type_name(schema: &Value) -> String {
    if let Some((_, name)) = text(&schema["$ref"]).rsplit_once('/') {
        return format!("[{name}](#{})", name.to_lowercase());
    }
    if let Some(words) = schema["enum"].as_array() {
        return Vec::from_iter(words.iter().map(|word| format!("`{}`", text(word)))).join(", ");
    }
    if let Some(choices) = schema["oneOf"].as_array() {
        let names = choices.iter().map(type_name).filter(|name| name != "null");
        return Vec::from_iter(names).join(" or ");
    }
    if schema["items"].is_object() {
        return format!("list of {}", type_name(&schema["items"]));
    }
    if schema["additionalProperties"].is_object() {
        return format!("map of {}", type_name(&schema["additionalProperties"]));
    }
    // An optional value has the types `[T, "null"]`.
    let name = schema["type"].as_str().or(schema["type"][0].as_str());
    name.unwrap_or("any").to_owned()
}

/// An optional field of a named type has its description at the first choice.
fn description(schema: &Value) -> &str {
    schema["description"]
        .as_str()
        .unwrap_or(text(&schema["oneOf"][0]["description"]))
}

/// The descriptions are doc comments, whose links lead nowhere outside of rustdoc. Keeps their text.
fn without_rustdoc_links(page: &str) -> String {
    let mut plain = String::new();
    let mut rest = page;
    while let Some((before, link)) = rest.split_once("[`")
        && let Some((name, after)) = link.split_once("`]")
    {
        plain.push_str(&format!("{before}`{name}`"));
        let target = after.strip_prefix('(').and_then(|target| target.split_once(')'));
        rest = target.map_or(after, |(_, after_target)| after_target);
    }
    plain + rest
}

fn field_name(name: &str, is_required: bool) -> String {
    if is_required {
        format!("**`{name}`**")
    } else {
        format!("`{name}`")
    }
}

/// The types of a request or response, each with its media type.
fn body_types(body: &Value) -> String {
    let describe = |(media, content): (&String, &Value)| match media.as_str() {
        "application/json" => type_name(&content["schema"]),
        other => format!("`{other}`"),
    };
    Vec::from_iter(members(&body["content"]).into_iter().map(describe)).join(", ")
}

fn request_section(method: &str, path: &str, operation: &Value) -> String {
    let mut section = format!("### `{} {path}`\n\n", method.to_uppercase());
    let summary = format!("{} {}", text(&operation["summary"]), text(&operation["description"]));
    let role = operation["x-role"].as_str().unwrap_or("none");
    section.push_str(&format!("{} Role: {role}.\n\n", summary.trim()));
    let mut rows = Vec::new();
    for parameter in items(&operation["parameters"]) {
        let name = field_name(text(&parameter["name"]), parameter["required"] == true);
        let kind = type_name(&parameter["schema"]);
        if kind != "null" {
            let place = format!("{} {name}", text(&parameter["in"]));
            rows.push([place, kind, description(parameter).to_owned()]);
        }
    }
    if let Some(body) = operation.get("requestBody") {
        rows.push(["body".to_owned(), body_types(body), description(body).to_owned()]);
    }
    for (status, response) in members(&operation["responses"]) {
        if !status.ends_with("XX") {
            rows.push([
                format!("status {status}"),
                body_types(response),
                description(response).to_owned(),
            ]);
        }
    }
    section + &table(["part", "type", "meaning"], rows)
}

/// The fields or the choices of a named type.
fn type_content(schema: &Value) -> String {
    if let Some(parts) = schema["allOf"].as_array() {
        let describe = |part: &Value| match part.get("$ref") {
            Some(_) => format!("It has the fields of {}.\n\n", type_name(part)),
            None => type_content(part),
        };
        return parts.iter().map(describe).collect();
    }
    if let Some(choices) = schema["oneOf"].as_array() {
        let describe = |choice: &Value| format!("One choice: {}\n\n{}", description(choice), type_content(choice));
        return choices.iter().map(describe).collect();
    }
    let mut rows = Vec::new();
    for (name, field) in members(&schema["properties"]) {
        let is_required = items(&schema["required"])
            .iter()
            .any(|required| text(required) == name.as_str());
        rows.push([
            field_name(name, is_required),
            type_name(field),
            description(field).to_owned(),
        ]);
    }
    if rows.is_empty() {
        return format!("Value: {}.\n\n", type_name(schema));
    }
    table(["field", "type", "meaning"], rows)
}

#[test]
fn the_page_has_all_requests_and_types() {
    let document: Value = serde_json::from_slice(&fs::read(reference_file("openapi.json")).unwrap()).unwrap();
    let mut page = format!("{INTRODUCTION}Parameters and fields in bold are required.\n\n## Requests\n\n");
    for (path, operations) in members(&document["paths"]) {
        for (method, operation) in members(operations) {
            page.push_str(&request_section(method, path, operation));
        }
    }
    page.push_str("## Types\n\n");
    for (name, schema) in members(&document["components"]["schemas"]) {
        page.push_str(&format!(
            "### {name}\n\n{}\n\n{}",
            description(schema),
            type_content(schema)
        ));
    }
    assert_page_is_current("api.md", &format!("{}\n", without_rustdoc_links(page.trim_end())));
}
