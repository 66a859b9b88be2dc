//! The paths at which Prometheus asks Nacos for its targets.

use std::sync::Arc;

use axum::extract::Path;
use axum::response::{IntoResponse, Response};
use axum::routing::get;
use axum::{Json, Router};
use orana_core::NamespaceId;
use serde::Deserialize;

use super::response::{NamingRequest, server_down};
use crate::NacosAdapter;
use crate::features::NacosFeatures;

/// What the path names.
#[derive(Deserialize)]
struct TargetPath {
    namespace: Option<NamespaceId>,
    service: Option<String>,
}

pub(super) fn routes(features: &Arc<dyn NacosFeatures>) -> Router<Arc<NacosAdapter>> {
    let features = features.clone();
    let list = get(move |Path(path): Path<TargetPath>, request: NamingRequest| list(features.clone(), path, request));
    Router::new()
        .route("/nacos/prometheus", list.clone())
        .route("/nacos/prometheus/namespaceId/{namespace}", list.clone())
        .route("/nacos/prometheus/namespaceId/{namespace}/service/{service}", list)
}

async fn list(features: Arc<dyn NacosFeatures>, path: TargetPath, request: NamingRequest) -> Response {
    let targets = features.prometheus_targets(&request.caller, path.namespace, path.service);
    match targets.await {
        Ok(targets) => Json(targets).into_response(),
        Err(error) => server_down(&error.to_string()).into_response(),
    }
}
