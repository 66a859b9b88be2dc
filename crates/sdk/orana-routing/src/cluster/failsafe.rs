//! `failsafe`: one attempt; a failure is only logged (`FailsafeClusterInvoker`). For calls whose failure
//! does not matter.

use orana_core::{Invocation, ReplyFuture, RpcReply};

use super::Cluster;
use crate::picker::{Attempt, Picker};

/// Makes one attempt and returns null if it fails. Exceptions of the service are passed on. A missing
/// provider is an error, as in Dubbo 3.
#[derive(Clone, Copy, Debug, Default)]
pub struct FailsafeCluster;

impl Cluster for FailsafeCluster {
    fn execute<'a>(&'a self, invocation: &'a Invocation, picker: Picker<'a>) -> ReplyFuture<'a> {
        Box::pin(async move {
            let picked = picker.pick(invocation, &[]).await?;
            let Attempt { endpoint, outcome } = picker.attempt(picked, invocation, &[]).await;
            match outcome {
                Ok(reply) => Ok(reply),
                // In Java an exception is part of the result and reaches the caller.
                Err(error) if error.exception().is_some() => Err(error),
                Err(error) => {
                    tracing::warn!(%error, "call failed; returning null (failsafe)");
                    Ok(RpcReply::null().with_provider(endpoint.address()))
                }
            }
        })
    }
}
