//! The description of the API, made from the table of routes.

use std::sync::Arc;

use serde_json::{Map, Value, json};

use crate::routes::{ApiRoute, HEADER_FIELDS, ROUTES};
use crate::{AdminApi, ApiError, ApiRequest, ApiResult};

/// Requests that `orana-server` answers itself: method, path, role and summary.
const SERVER_ROUTES: &[[&str; 4]] = &[
    ["get", "status", "viewer", "The state of this member"],
    ["get", "cluster", "viewer", "The members of the cluster"],
    ["post", "cluster/{change}", "admin", "Changes the members or the leader"],
    ["get", "backup", "admin", "A backup of all data"],
    ["post", "instances", "client", "Registers an instance"],
    ["get", "instances/{service}", "viewer", "The instances of a service"],
    ["delete", "instances/{service}/{id}", "client", "Removes an instance"],
    ["put", "instances/{service}/{id}/lease", "client", "Renews an instance"],
    ["post", "leases", "client", "Creates a lease for several instances"],
    ["put", "leases/{lease}", "client", "Renews a lease"],
    ["delete", "leases/{lease}", "client", "Ends a lease"],
    ["get", "documents/{path}", "viewer", "A text for applications"],
    ["put", "documents/{path}", "client", "Writes such a text"],
    ["delete", "documents/{path}", "client", "Removes such a text"],
    ["get", "interfaces", "viewer", "The names of all Dubbo interfaces"],
    ["get", "members", "viewer", "The HTTP addresses of the members"],
    ["post", "imports/copies", "operator", "Writes imported records"],
    ["get", "imports/journals/{source}", "operator", "An import's journal"],
    ["put", "imports/journals/{source}", "operator", "Writes that journal"],
    ["get", "events", "viewer", "Server-sent events for `topics`"],
];

fn schema(field: &str) -> Value {
    match field {
        "page" | "size" | "weight" | "percent" | "retries" | "before" | "port" | "with" => json!({"type": "integer"}),
        "dry_run" | "force" | "remove" | "until_exit" | "digest_md5" => json!({"type": "boolean"}),
        "addresses" | "allow" | "deny" | "patterns" | "types" => json!({"type": "array", "items": {"type": "string"}}),
        "arguments" => json!({"type": "array"}),
        "attachments" => json!({"type": "object"}),
        _ => json!({"type": "string"}),
    }
}

fn operation(path: &str, role: Option<&str>, summary: &str, route: Option<&ApiRoute>) -> Value {
    let parameter = |name: &str, place: &str| {
        json!({
            "name": name,
            "in": place,
            "required": place == "path",
            "schema": schema(name),
        })
    };
    let in_path = path
        .split('/')
        .filter_map(|segment| segment.strip_prefix('{')?.strip_suffix('}'));
    let mut parameters: Vec<_> = in_path.map(|name| parameter(name, "path")).collect();
    let problem = json!({"description": "RFC 9457", "content": {"application/problem+json": {}}});
    let mut operation =
        json!({"summary": summary, "x-role": role, "responses": {"2XX": {"description": summary}, "default": problem}});
    if let Some(route) = route {
        parameters.extend(
            HEADER_FIELDS
                .iter()
                .filter(|_| route.method != "GET")
                .map(|(name, _)| parameter(name, "header")),
        );
        let in_query = route
            .fields()
            .filter(|name| route.method != "POST" && !matches!(*name, "text" | "password"));
        parameters.extend(in_query.map(|name| parameter(name, "query")));
        let properties: Map<_, _> = route.fields().map(|name| (name.to_owned(), schema(name))).collect();
        if properties.contains_key("text") {
            operation["requestBody"] = json!({"content": {"text/plain": {"schema": schema("text")}}});
        } else if matches!(route.method, "POST" | "PUT") {
            operation["requestBody"] =
                json!({"content": {"application/json": {"schema": {"type": "object", "properties": properties}}}});
        }
    }
    operation["parameters"] = parameters.into();
    operation
}

pub(crate) async fn document(_: &Arc<AdminApi>, _: &ApiRequest) -> ApiResult {
    let mut paths = Value::Null;
    for route in ROUTES {
        paths[format!("/v1/{}", route.path)][route.method.to_lowercase()] = operation(
            route.path,
            route.role.map(|role| role.name()),
            route.summary,
            Some(route),
        );
    }
    for [method, path, role, summary] in SERVER_ROUTES {
        paths[format!("/v1/{path}")][method] = operation(path, Some(role), summary, None);
    }
    Ok(json!({
        "openapi": "3.1.0",
        "info": {"title": "Orana", "version": env!("CARGO_PKG_VERSION")},
        "paths": paths,
        "security": [{}, {"user": []}, {"token": []}],
        "components": {"securitySchemes": {
            "user": {"type": "http", "scheme": "basic"},
            "token": {"type": "http", "scheme": "bearer"},
        }},
    }))
}

pub(crate) async fn problem(_: &Arc<AdminApi>, request: &ApiRequest) -> ApiResult {
    let advice = match &*request.required("kind")? {
        "bad-request" | "unprocessable-entity" => "The request is invalid. `field` or `errors` names the place.",
        "unauthorized" => "Send a user with basic authentication, or a token as `Authorization: Bearer`.",
        "forbidden" => "The account lacks the role or a pattern, or the credentials came without TLS.",
        "not-found" | "method-not-allowed" => "The path, its method or its subject does not exist.",
        "conflict" => "The change is unsafe in the present state. Nothing was written.",
        "precondition-failed" => "Another client has changed the text. `current` and `diff` show how.",
        "precondition-required" => "Send the ETag as `If-Match`, or `If-None-Match: *` for a new text.",
        "payload-too-large" | "request-timeout" => "The body is too large, or it arrived too slowly.",
        "too-many-requests" => "Too many logins have failed. Wait for a minute.",
        "bad-gateway" => "A provider or Prometheus did not answer correctly.",
        "service-unavailable" => "This member is starting, or has no majority. Try another one.",
        "internal-server-error" => "The server has failed. Its log has the reason.",
        _ => return Err(ApiError::not_found("unknown kind of problem")),
    };
    Ok(json!({ "advice": advice }))
}
