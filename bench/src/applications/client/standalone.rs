//! A client outside the simulated processes, for the benchmark's own requests.

use std::sync::Arc;

use anyhow::{Result, anyhow, ensure};
use orana_wire::nacos::NacosRequest;
use orana_wire::nacos::setup::ConnectionPurpose;
use tokio::task::JoinSet;

use super::context::{ClientContext, ClientIdentity};
use super::rpc_client::{ClientListener, RpcClient};

/// A connected client that acknowledges pushes and ignores their content. Dropping it disconnects it.
pub(crate) struct StandaloneClient {
    pub(crate) rpc: Arc<RpcClient>,
    _maintenance: JoinSet<()>,
}

struct IgnoreEvents;

impl StandaloneClient {
    pub(crate) async fn connect(
        context: &Arc<ClientContext>,
        identity: ClientIdentity,
        purpose: ConnectionPurpose,
    ) -> Result<StandaloneClient> {
        let rpc = RpcClient::new(context, &Arc::new(identity), purpose, Arc::new(IgnoreEvents));
        rpc.start().await;
        ensure!(
            rpc.healthy_connection().is_some(),
            "cannot connect to {:?}: {:?}",
            context.servers,
            context.take_counters().incidents
        );
        let mut maintenance = JoinSet::new();
        maintenance.spawn(Arc::clone(&rpc).maintain());
        Ok(StandaloneClient {
            rpc,
            _maintenance: maintenance,
        })
    }

    /// Sends a request without which the benchmark cannot go on.
    pub(crate) async fn require<R: NacosRequest>(&self, request: &R) -> Result<()> {
        let response = self.rpc.request(request).await;
        response
            .map(drop)
            .map_err(|error| anyhow!("{} failed: {error:?}", R::KIND))
    }
}

impl ClientListener for IgnoreEvents {}
