//! `broadcast`: calls every provider, one after the other (`BroadcastClusterInvoker`). For example, to
//! clear caches.

use orana_core::{Invocation, ReplyFuture, RpcReply};

use super::Cluster;
use crate::picker::Picker;

/// The parameter with the percentage of failures after which no further provider is called.
const FAIL_PERCENT: &str = "broadcast.fail.percent";

/// Calls all providers that routing leaves and returns the last result. If a provider fails, the call
/// fails with the last error: after all calls, or as soon as `broadcast.fail.percent` of the providers
/// have failed.
#[derive(Clone, Copy, Debug, Default)]
pub struct BroadcastCluster;

impl Cluster for BroadcastCluster {
    fn execute<'a>(&'a self, invocation: &'a Invocation, picker: Picker<'a>) -> ReplyFuture<'a> {
        Box::pin(async move {
            let endpoints = picker.pick_all(invocation).await?;
            let limit = failure_limit(
                endpoints.len(),
                picker
                    .consumer()
                    .method_number_or(&invocation.effective_method_name(), FAIL_PERCENT, 100),
            );
            let mut last = Ok(RpcReply::null());
            let mut failed = 0;
            let mut called = 0;
            let mut failure = None;
            for endpoint in &endpoints {
                called += 1;
                match picker
                    .only(endpoint)
                    .attempt(endpoint.into(), invocation, &[])
                    .await
                    .outcome
                {
                    Ok(reply) => last = Ok(reply),
                    Err(error) => {
                        tracing::warn!(%error, "provider failed (broadcast)");
                        failure = Some(error);
                        failed += 1;
                        if failed == limit {
                            break;
                        }
                    }
                }
            }
            match failure {
                None => last,
                Some(error) => Err(error.append_message(format!(
                    "{failed} of {called} called providers failed, {} listed (broadcast)",
                    endpoints.len()
                ))),
            }
        })
    }
}

/// The number of failures after which the broadcast stops. An invalid percentage counts as 100. 0 never
/// stops it, as in Java.
fn failure_limit(of: usize, percent: i64) -> usize {
    let percent = usize::try_from(percent)
        .ok()
        .filter(|percent| *percent <= 100)
        .unwrap_or(100);
    of * percent / 100
}
