//! `failfast`: makes exactly one attempt (`FailfastClusterInvoker`). For calls that must not run twice.

use orana_core::{Invocation, ReplyFuture};

use super::Cluster;
use crate::picker::Picker;

/// Makes one attempt and returns its result.
#[derive(Clone, Copy, Debug, Default)]
pub struct FailfastCluster;

impl Cluster for FailfastCluster {
    fn execute<'a>(&'a self, invocation: &'a Invocation, picker: Picker<'a>) -> ReplyFuture<'a> {
        Box::pin(async move {
            let picked = picker.pick(invocation, &[]).await?;
            picker.attempt(picked, invocation, &[]).await.outcome
        })
    }
}
