//! `mergeable`: calls every group and merges the results (`MergeableClusterInvoker`). Results are bytes
//! here; a [`ResultMerger`] knows their types.

use std::sync::Arc;

use futures_util::StreamExt;
use futures_util::stream::FuturesOrdered;
use orana_core::{Invocation, ReplyFuture, RpcError, RpcErrorCode, RpcReply};

use super::{Cluster, FailfastCluster};
use crate::picker::Picker;

/// Merges the results of one call to several groups.
pub trait ResultMerger: Send + Sync + 'static {
    /// Merges at least two replies, in the order of the groups.
    fn merge(&self, invocation: &Invocation, replies: Vec<RpcReply>) -> Result<RpcReply, RpcError>;
}

/// Finds result mergers by name.
pub trait MergerFactory: Send + Sync + 'static {
    /// Returns the merger with this name. Without a name (`true`, `default`), the merger is chosen by
    /// the type of the results.
    fn get(&self, name: Option<&str>) -> Option<Arc<dyn ResultMerger>>;

    /// All names, for error messages.
    fn names(&self) -> Vec<String>;
}

/// A factory without mergers.
#[derive(Clone, Copy, Debug, Default)]
pub struct NoMergers;

/// Calls one provider of each group in parallel and merges the results. Without a `merger` for the
/// method, calls only the first group with an available provider.
pub struct MergeableCluster {
    mergers: Arc<dyn MergerFactory>,
}

impl MergeableCluster {
    /// Creates the strategy with these mergers.
    pub fn new(mergers: Arc<dyn MergerFactory>) -> MergeableCluster {
        MergeableCluster { mergers }
    }

    async fn call_all_groups<'g>(
        &self,
        invocation: &Invocation,
        picker: Picker<'_>,
        groups: &'g [String],
        merge: &dyn ResultMerger,
    ) -> Result<RpcReply, RpcError> {
        let one = |group: &'g String| async move {
            let picker = picker.in_group(group);
            let picked = picker.pick(invocation, &[]).await?;
            picker.attempt(picked, invocation, &[]).await.outcome
        };
        let mut attempts: FuturesOrdered<_> = groups.iter().map(one).collect();
        let mut replies = Vec::with_capacity(groups.len());
        let mut last = None;
        while let Some(outcome) = attempts.next().await {
            match outcome {
                Ok(reply) => replies.push(reply),
                Err(error) if error.code() == RpcErrorCode::NoInvokerAfterFilter => last = Some(error),
                // An exception drops only the result of its group, as in Dubbo.
                Err(error) if error.exception().is_some() => {
                    tracing::warn!(%error, "group returned an exception; its result is skipped (mergeable)");
                }
                Err(error) => return Err(error),
            }
        }
        let mut non_null: Vec<RpcReply> = replies.into_iter().filter(|reply| !reply.is_null()).collect();
        match (non_null.len(), last) {
            (0, Some(error)) if groups.len() == 1 => Err(error),
            (0, _) => Ok(RpcReply::null()),
            (1, _) => Ok(non_null.remove(0)),
            _ => merge.merge(invocation, non_null),
        }
    }
}

/// Values of `merger` that turn merging off.
fn is_disabled(name: &str) -> bool {
    name.is_empty() || name == "false" || name == "0" || name.eq_ignore_ascii_case("null") || name == "N/A"
}

impl Cluster for MergeableCluster {
    fn execute<'a>(&'a self, invocation: &'a Invocation, picker: Picker<'a>) -> ReplyFuture<'a> {
        Box::pin(async move {
            let consumer = picker.consumer();
            let name = consumer
                .method_parameter(&invocation.effective_method_name(), "merger")
                .unwrap_or_default()
                .trim();
            if is_disabled(name) {
                // The picker keeps to the first group with an available provider.
                return FailfastCluster.execute(invocation, picker).await;
            }
            let groups = picker.groups(invocation).await?;
            let merger_name = Some(name).filter(|name| *name != "true" && *name != "default");
            let Some(merge) = self.mergers.get(merger_name) else {
                let known = self.mergers.names().join(", ");
                let message = format!("unknown merger `{name}`; supported: {known}");
                return Err(RpcError::new(RpcErrorCode::Validation, message).with_invocation(invocation));
            };
            self.call_all_groups(invocation, picker, &groups, &*merge).await
        })
    }
}

impl MergerFactory for NoMergers {
    fn get(&self, _: Option<&str>) -> Option<Arc<dyn ResultMerger>> {
        None
    }

    fn names(&self) -> Vec<String> {
        Vec::new()
    }
}
