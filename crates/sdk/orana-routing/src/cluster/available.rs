//! `available`: calls the first provider that is connected (`AvailableClusterInvoker`).

use orana_core::{Invocation, ReplyFuture, RpcError, RpcErrorCode};

use super::Cluster;
use crate::picker::Picker;

/// Makes one attempt at the first connected provider of the list.
#[derive(Clone, Copy, Debug, Default)]
pub struct AvailableCluster;

impl Cluster for AvailableCluster {
    fn execute<'a>(&'a self, invocation: &'a Invocation, picker: Picker<'a>) -> ReplyFuture<'a> {
        Box::pin(async move {
            let endpoints = picker.pick_all(invocation).await?;
            let Some(endpoint) = endpoints.iter().find(|endpoint| endpoint.is_available()) else {
                let message = format!("none of the {} providers is connected", endpoints.len());
                return Err(RpcError::new(RpcErrorCode::Network, message).with_invocation(invocation));
            };
            picker.attempt(endpoint.into(), invocation, &[]).await.outcome
        })
    }
}
