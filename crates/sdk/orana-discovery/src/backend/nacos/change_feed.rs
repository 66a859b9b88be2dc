//! One connection on which Orana's server learns of changes in a Nacos server that it mirrors. It does not reconnect.

use std::sync::Arc;

use orana_core::ServiceUrl;
use orana_wire::nacos::setup::ConnectionPurpose;
use orana_wire::nacos::{NacosRequest, ServerPush};

use super::connection::NacosConnection;
use super::grpc_client::NacosGrpcClient;
use super::settings::NacosSettings;
use crate::backend::reconnect_loop::SessionError;

/// Receives the pushes. Errors are descriptions.
pub struct NacosChangeFeed(NacosConnection);

/// Sends the subscriptions. The feed must be polled meanwhile.
pub struct NacosSubscriber(NacosGrpcClient);

impl NacosChangeFeed {
    /// Connects to the first server of a `nacos://` address.
    ///
    /// # Errors
    /// If the server does not accept a gRPC connection.
    pub async fn open(url: &ServiceUrl, purpose: ConnectionPurpose) -> Result<(Self, NacosSubscriber), String> {
        let settings = Arc::new(NacosSettings::from_url(url).map_err(|error| error.to_string())?);
        let server = settings.servers.first().ok_or("the address has no server")?;
        match NacosConnection::open(&settings, purpose, server, Default::default()).await {
            Ok(connection) => {
                let subscriber = NacosSubscriber(connection.client.clone());
                Ok((NacosChangeFeed(connection), subscriber))
            }
            Err(SessionError::Rejected(reason) | SessionError::Unreachable(reason)) => Err(reason),
        }
    }

    /// The next changed service or config.
    ///
    /// # Errors
    /// If the connection has ended.
    pub async fn next(&mut self) -> Result<ServerPush, String> {
        self.0.next_push().await.map_err(|end| end.to_string())
    }
}

impl NacosSubscriber {
    /// Sends a request.
    ///
    /// # Errors
    /// If the server rejects it, or does not respond.
    pub async fn call<R: NacosRequest>(&self, request: &R) -> Result<R::Response, String> {
        self.0.call(request).await.map_err(|error| error.to_string())
    }
}
