//! The probes of Nacos and of a Eureka server, so that load balancers and containers keep their settings.
//!
//! Every HTTP port answers all of them, before the login: they tell nothing about the data, and an old password in a
//! probe must not end the process. None needs a quorum, because a restart or a removal from the load balancer would
//! take away the lists that clients can still read.

use axum::Json;
use axum::http::{Method, StatusCode, Uri};
use axum::response::{IntoResponse, Response};
use serde_json::json;

use super::is_read;

/// The code of Nacos for an error of the server.
const SERVER_ERROR: u32 = 30000;

/// A request that asks only whether the server works.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Probe {
    /// Whether it passes as long as the process runs. The others pass while clients can read.
    is_liveness: bool,
    form: ResponseFormat,
}

/// The body that the original gives if the probe passes.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum ResponseFormat {
    /// This text.
    Text(&'static str),
    /// `{"status":"UP"}`
    Status,
    /// `{}`
    Empty,
    /// This text in the envelope of Nacos 1.
    TextInOldEnvelope(&'static str),
    /// This text in the envelope of Nacos 2 and 3.
    TextInEnvelope(&'static str),
    /// `{"status":"UP"}` in that envelope.
    StatusInEnvelope,
}

impl Probe {
    /// `None` if the request is no probe.
    pub(super) fn find(method: &Method, uri: &Uri) -> Option<Probe> {
        if !is_read(method) {
            return None;
        }
        let path = uri.path();
        let path = path.strip_suffix('/').unwrap_or(path);
        // The console of Nacos 3 and a Eureka server have no such prefix.
        let form = match path.strip_prefix("/nacos") {
            Some(path) => form_without_prefix(path).or_else(|| form_of_nacos(path, uri.query()))?,
            None => form_without_prefix(path)?,
        };
        Some(Probe {
            is_liveness: path.ends_with("/liveness") || form == ResponseFormat::Empty,
            form,
        })
    }

    /// `not_ready` is the reason why clients cannot read. A failure has the status 503, also where Nacos has 200 or 500.
    pub(super) fn respond(self, not_ready: Option<&str>) -> Response {
        match not_ready {
            Some(reason) if !self.is_liveness => {
                (StatusCode::SERVICE_UNAVAILABLE, self.form.failure(reason)).into_response()
            }
            _ => self.form.success(),
        }
    }
}

impl ResponseFormat {
    fn success(self) -> Response {
        let body = match self {
            ResponseFormat::Text(text) => return text.into_response(),
            ResponseFormat::Status => json!({"status": "UP"}),
            ResponseFormat::Empty => json!({}),
            ResponseFormat::TextInOldEnvelope(text) => json!({"code": 200, "message": null, "data": text}),
            ResponseFormat::TextInEnvelope(text) => json!({"code": 0, "message": "success", "data": text}),
            ResponseFormat::StatusInEnvelope => json!({"code": 0, "message": "success", "data": {"status": "UP"}}),
        };
        Json(body).into_response()
    }

    fn failure(self, reason: &str) -> Response {
        let body = match self {
            ResponseFormat::Text(_) => return format!("DOWN:{reason}").into_response(),
            ResponseFormat::Status | ResponseFormat::Empty => json!({"status": "DOWN", "description": reason}),
            ResponseFormat::TextInOldEnvelope(_) => json!({"code": 503, "message": reason, "data": "DOWN"}),
            ResponseFormat::TextInEnvelope(_) | ResponseFormat::StatusInEnvelope => {
                json!({"code": SERVER_ERROR, "message": reason, "data": null})
            }
        };
        Json(body).into_response()
    }
}

/// The paths that exist with and without `/nacos`. Spring Boot 1 has its actuator at the root.
fn form_without_prefix(path: &str) -> Option<ResponseFormat> {
    match path {
        "/actuator/health" | "/actuator/health/liveness" | "/actuator/health/readiness" | "/health" => {
            Some(ResponseFormat::Status)
        }
        "/actuator/info" | "/info" => Some(ResponseFormat::Empty),
        "/v3/console/health/liveness" | "/v3/console/health/readiness" => Some(ResponseFormat::TextInEnvelope("ok")),
        _ => None,
    }
}

/// `path` is the part after `/nacos`.
fn form_of_nacos(path: &str, query: Option<&str>) -> Option<ResponseFormat> {
    let form = match path.strip_prefix('/')? {
        "v1/cs/health" => ResponseFormat::Text("UP"),
        "v1/console/health/liveness" | "v1/console/health/readiness" => ResponseFormat::Text("OK"),
        "v2/console/health/liveness"
        | "v2/console/health/readiness"
        | "v3/admin/core/state/liveness"
        | "v3/admin/core/state/readiness"
        // The maintainer client asks here.
        | "v3/admin/core/ops/liveness"
        | "v3/admin/core/ops/readiness" => ResponseFormat::TextInEnvelope("ok"),
        "v1/core/cluster/health" | "v1/core/cluster/self/health" => ResponseFormat::TextInOldEnvelope("UP"),
        "v2/core/cluster/node/self/health" | "v3/admin/core/cluster/node/self/health" => {
            ResponseFormat::TextInEnvelope("UP")
        }
        // Clients of Nacos 1 read this status, and Spring makes it the health of their application.
        "v1/ns/operator/metrics" | "v1/ns/ops/metrics" if !asks_for_counts(query) => ResponseFormat::Status,
        "v2/ns/operator/metrics" | "v2/ns/ops/metrics" | "v3/admin/ns/ops/metrics" if !asks_for_counts(query) => {
            ResponseFormat::StatusInEnvelope
        }
        _ => return None,
    };
    Some(form)
}

/// The numbers of services and instances need the permissions of a viewer.
fn asks_for_counts(query: Option<&str>) -> bool {
    let mut pairs = query.unwrap_or_default().split('&');
    let only_status = pairs.find_map(|pair| pair.strip_prefix("onlyStatus="));
    only_status.is_some_and(|value| !value.is_empty() && !value.eq_ignore_ascii_case("true"))
}
