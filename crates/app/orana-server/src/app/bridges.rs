//! Implements the traits through which protocol adapters and features use each other. Neither side depends on the other.

use axum::response::Response;
use orana_access::Caller;
use orana_api::monitor::PrometheusTargetList;
use orana_api::transfers::{CloneConfigs, ImportConfigs, TransferPlan};
use orana_catalog::{NewRegistration, ServiceId};
use orana_core::{BoxFuture, NamespaceId, Revision};
use orana_migration::NacosPort;
use orana_protocol_http::OperatorTopics;
use orana_protocol_nacos::NacosFeatures;
use orana_state::LeaseId;
use orana_transport::ApiError;
use orana_wire::nacos::Instance;

use super::adapters::ConnectedAdapters;
use super::features::RunningFeatures;

impl NacosPort for ConnectedAdapters {
    fn applications(&self) -> Vec<String> {
        self.nacos.grpc.applications()
    }

    fn ask_to_reconnect(&self, count: usize) -> Vec<Option<LeaseId>> {
        self.nacos.grpc.ask_to_reconnect(count)
    }

    fn translate(&self, service: &ServiceId, instance: Instance, lease: LeaseId) -> Result<NewRegistration, String> {
        orana_protocol_nacos::imported_registration(&service.namespace, &service.grouped_name(), instance, lease)
    }
}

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
