//! What this adapter needs from Orana's features. The server supplies an implementation.

use orana_access::Caller;
use orana_api::monitor::PrometheusTargetList;
use orana_api::transfers::{CloneConfigs, ImportConfigs, TransferPlan};
use orana_core::{BoxFuture, NamespaceId};
use orana_transport::ApiError;

/// The requests of Nacos tools that run the same code as an operator's, with the same plan, audit entry and undo.
pub trait NacosFeatures: Send + Sync {
    /// Catches up with the leader, and fails if the namespace does not exist.
    fn check_namespace<'a>(
        &'a self,
        caller: &'a Caller,
        namespace: &'a NamespaceId,
    ) -> BoxFuture<'a, Result<(), ApiError>>;

    /// Imports an archive of configs.
    fn import_configs<'a>(
        &'a self,
        caller: &'a Caller,
        request: ImportConfigs,
    ) -> BoxFuture<'a, Result<TransferPlan, ApiError>>;

    /// Copies configs to another namespace.
    fn clone_configs<'a>(
        &'a self,
        caller: &'a Caller,
        request: CloneConfigs,
    ) -> BoxFuture<'a, Result<TransferPlan, ApiError>>;

    /// Lists instances for Prometheus' HTTP service discovery, with the labels that Nacos uses.
    fn prometheus_targets<'a>(
        &'a self,
        caller: &'a Caller,
        namespace: Option<NamespaceId>,
        service: Option<String>,
    ) -> BoxFuture<'a, Result<PrometheusTargetList, ApiError>>;
}
