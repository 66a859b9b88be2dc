//! The paths at which Prometheus asks Nacos for its targets.

use std::sync::Arc;

use axum::extract::Path;
use axum::response::{IntoResponse, Response};
use axum::routing::get;
use axum::{Json, Router};
use orana_operations::Operations;
use serde::Deserialize;

use super::response::{NamingRequest, server_down};
use crate::protocol::nacos::NacosAdapter;

/// What the path names.
#[derive(Deserialize)]
struct TargetPath {
    namespace: Option<String>,
    service: Option<String>,
}

pub(super) fn routes(operations: &Arc<Operations>) -> Router<Arc<NacosAdapter>> {
    let operations = operations.clone();
    let list = get(move |Path(path): Path<TargetPath>, request: NamingRequest| list(operations.clone(), path, request));
    Router::new()
        .route("/nacos/prometheus", list.clone())
        .route("/nacos/prometheus/namespaceId/{namespace}", list.clone())
        .route("/nacos/prometheus/namespaceId/{namespace}/service/{service}", list)
}

async fn list(operations: Arc<Operations>, path: TargetPath, request: NamingRequest) -> Response {
    let targets = operations.nacos_prometheus_targets(&request.caller, path.namespace, path.service);
    match targets.await {
        Ok(targets) => Json(targets).into_response(),
        Err(error) => server_down(&error.to_string()).into_response(),
    }
}
