//! The one place that answers 501, with a reason. A tool must never get 200 for something that it has not asked for.
//!
//! A request is unsupported if it has an unknown path or method, or if one of its parameters selects a function that
//! this server lacks. Nacos has several functions at one path, so without that check, the handler of the path would
//! ignore the parameter and do something else.

use axum::http::{Method, StatusCode, Uri};
use axum::response::{IntoResponse, Response};
use orana_transport::shorten;
use serde_json::json;

use crate::http::RequestParameters;

/// The code of Nacos for an error of the server.
const SERVER_ERROR: u32 = 30000;

/// The Java client 3.3 asks here before a call to the AI registry. It takes 404 as "unknown" and then checks the abilities
/// of its connection, but fails on 501.
pub(crate) const AI_CAPABILITIES_PATH: &str = "/nacos/v3/client/ai/capabilities";

/// A parameter that selects a function, with the methods and values that work. `false` selects nothing.
struct FunctionSwitch {
    parameter: &'static str,
    supported: &'static [(&'static str, &'static str)],
}

const fn switch(parameter: &'static str, supported: &'static [(&'static str, &'static str)]) -> FunctionSwitch {
    FunctionSwitch { parameter, supported }
}

const SEARCH: FunctionSwitch = switch("search", &[("GET", "accurate"), ("GET", "blur")]);
const SHOW: FunctionSwitch = switch("show", &[("GET", "all")]);
/// Canary releases by rule. Ignoring them would publish to all clients.
const GRAY_NAME: FunctionSwitch = switch("grayName", &[]);
const GRAY_RULE: FunctionSwitch = switch("grayRuleExp", &[]);

const OF_CONFIGS: &[FunctionSwitch] = &[
    SEARCH,
    SHOW,
    GRAY_NAME,
    GRAY_RULE,
    switch("export", &[("GET", "true")]),
    switch("exportV2", &[("GET", "true")]),
    switch("import", &[("POST", "true")]),
    switch("clone", &[("POST", "true")]),
    switch("beta", &[("GET", "true"), ("DELETE", "true")]),
    switch("delType", &[("DELETE", "ids")]),
];
const OF_PUSH_STATE: &[FunctionSwitch] = &[switch("reset", &[])];

/// Parts of paths, and why they do not exist. The first match counts.
const REASONS: [(&str, &str); 10] = [
    (
        "/actuator/",
        "this server has its own metrics, at `/metrics` on its port `http`",
    ),
    ("/auth/", "this server has its own users; see `orana users`"),
    ("/v3/console/", "this server has its own console, on its port `http`"),
    ("/ai/", "this server has no registry for MCP servers and agents"),
    (
        "/capacity",
        "this server has no capacities; see its setting `namespace-quotas`",
    ),
    ("/switches", SETTINGS),
    ("/log", SETTINGS),
    ("/raft", MEMBERS),
    ("/core/", MEMBERS),
    ("/client", "`orana clients` lists the clients"),
];
const SETTINGS: &str =
    "this server has neither the switches nor the logs of Nacos; `orana server --help` lists its settings";
const MEMBERS: &str = "the members of this server are managed with `orana cluster`";
const OTHER: &str = "Orana does not have this part of Nacos; see `Differences from Nacos` in the manual";

fn switches_of(path: &str) -> &'static [FunctionSwitch] {
    match path {
        "/nacos/v1/cs/configs" => OF_CONFIGS,
        "/nacos/v2/cs/config" | "/nacos/v3/admin/cs/config" => &[GRAY_NAME, GRAY_RULE],
        "/nacos/v2/cs/config/searchDetail" | "/nacos/v3/admin/cs/config/list" => &[SEARCH],
        "/nacos/v1/console/namespaces" => &[SHOW],
        "/nacos/v1/ns/operator/push/state" => OF_PUSH_STATE,
        _ => &[],
    }
}

/// The rejection of a request whose parameters select a function that does not exist.
pub(crate) fn reject_function(method: &Method, uri: &Uri, parameters: &RequestParameters) -> Option<Response> {
    let verb = if method == Method::HEAD { "GET" } else { method.as_str() };
    let unknown = switches_of(uri.path()).iter().find(|switch| {
        let value = parameters.text(switch.parameter);
        let is_supported = switch.supported.iter().any(|known| known.0 == verb && known.1 == value);
        !is_supported && !matches!(value, "" | "false")
    })?;
    let name = unknown.parameter;
    let reason = format!("`{name}={}` is not supported here", parameters.text(name));
    Some(reject(method, uri, &reason))
}

/// The handler of all unknown paths and methods.
pub(crate) async fn reject_path(method: Method, uri: Uri) -> Response {
    let known = REASONS.iter().find(|(part, _)| uri.path().contains(part));
    reject(&method, &uri, known.map_or(OTHER, |(_, reason)| reason))
}

/// Version 1 answers with a text, the later ones with JSON.
fn reject(method: &Method, uri: &Uri, reason: &str) -> Response {
    // The beginning is that of Nacos.
    let text = shorten(&format!("no such api:{method}:{}; {reason}", uri.path()));
    if uri.path().starts_with("/nacos/v1/") {
        return (StatusCode::NOT_IMPLEMENTED, text).into_response();
    }
    let body = json!({"code": SERVER_ERROR, "message": text, "data": null});
    (StatusCode::NOT_IMPLEMENTED, axum::Json(body)).into_response()
}
