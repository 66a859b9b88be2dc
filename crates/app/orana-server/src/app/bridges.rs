//! Implements the traits through which protocol adapters use features. Neither side depends on the other.

use axum::response::Response;
use orana_access::Caller;
use orana_api::monitor::PrometheusTargetList;
use orana_api::transfers::{CloneConfigs, ImportConfigs, TransferPlan};
use orana_core::{BoxFuture, NamespaceId, Revision};
use orana_protocol_http::OperatorTopics;
use orana_protocol_nacos::NacosFeatures;
use orana_transport::ApiError;

use super::features::RunningFeatures;

impl NacosFeatures for RunningFeatures {
    fn check_namespace<'a>(
        &'a self,
        caller: &'a Caller,
        namespace: &'a NamespaceId,
    ) -> BoxFuture<'a, Result<(), ApiError>> {
        Box::pin(async move {
            self.kernel.prepare_request(true).await?;
            self.kernel
                .check_namespaces(caller, std::slice::from_ref(namespace), &[])
                .await
        })
    }

    fn import_configs<'a>(
        &'a self,
        caller: &'a Caller,
        request: ImportConfigs,
    ) -> BoxFuture<'a, Result<TransferPlan, ApiError>> {
        Box::pin(self.configs.import_configs(caller, request))
    }

    fn clone_configs<'a>(
        &'a self,
        caller: &'a Caller,
        request: CloneConfigs,
    ) -> BoxFuture<'a, Result<TransferPlan, ApiError>> {
        Box::pin(self.configs.clone_configs(caller, request))
    }

    fn prometheus_targets<'a>(
        &'a self,
        caller: &'a Caller,
        namespace: Option<NamespaceId>,
        service: Option<String>,
    ) -> BoxFuture<'a, Result<PrometheusTargetList, ApiError>> {
        Box::pin(async move { self.traffic.nacos_prometheus_targets(caller, namespace, service).await })
    }
}

impl OperatorTopics for RunningFeatures {
    fn includes(&self, topic: &str) -> bool {
        orana_diagnostics::is_operator_topic(topic)
    }

    fn stream(&self, caller: Caller, topics: &str, last_id: Option<Revision>) -> Result<Response, ApiError> {
        self.diagnostics.stream_topics(caller, topics, last_id)
    }
}
