//! `forking`: calls several providers in parallel and returns the first answer
//! (`ForkingClusterInvoker`). For reads that need low latency.

use futures_util::StreamExt;
use futures_util::stream::FuturesUnordered;
use orana_core::{Invocation, ReplyFuture, RpcError, RpcErrorCode};

use super::Cluster;
use crate::picker::Picker;

/// Default number of parallel calls.
const DEFAULT_FORKS: i64 = 2;

/// Upper limit of parallel calls, whatever the configuration says.
const MAX_FORKS: usize = 64;

/// Calls `forks` providers in parallel. The first answer, which can be an exception of the service, is
/// the result, and the other calls are canceled. Fails if all calls fail or the timeout expires.
#[derive(Clone, Copy, Debug, Default)]
pub struct ForkingCluster;

impl Cluster for ForkingCluster {
    fn execute<'a>(&'a self, invocation: &'a Invocation, picker: Picker<'a>) -> ReplyFuture<'a> {
        Box::pin(async move {
            let consumer = picker.consumer();
            let method = invocation.effective_method_name();
            let forks: i64 = consumer.method_number_or(&method, "forks", DEFAULT_FORKS);
            let timeout = invocation.options.timeout;
            let timeout = timeout.unwrap_or_else(|| consumer.method_timeout(&method));

            let first = picker.pick(invocation, &[]).await?;
            let wanted = usize::try_from(forks)
                .ok()
                .filter(|forks| *forks > 0)
                .unwrap_or(first.candidate_count);
            let wanted = wanted.min(first.candidate_count).min(MAX_FORKS);
            let mut chosen = vec![first.endpoint];
            while chosen.len() < wanted && first.is_available {
                let next = picker.pick(invocation, &chosen).await?.endpoint;
                // No other provider is left, so the picker returned one that is already chosen.
                if chosen.iter().any(|one| one.address() == next.address()) {
                    break;
                }
                chosen.push(next);
            }
            let is_forked = chosen.len() > 1;
            let fork = |endpoint| async move {
                // An unsent fork must not move to a provider that another fork is calling.
                let picker = if is_forked { picker.only(endpoint) } else { picker };
                picker.attempt(endpoint.into(), invocation, &[]).await
            };
            let mut attempts: FuturesUnordered<_> = chosen.iter().map(fork).collect();
            let first_answer = async {
                let mut last = None;
                while let Some(attempt) = attempts.next().await {
                    match attempt.outcome {
                        Err(error) if error.code() != RpcErrorCode::Business => last = Some(error),
                        response => return response,
                    }
                }
                let error = last.unwrap_or_else(|| RpcError::new(RpcErrorCode::Unknown, "no provider was called"));
                Err(error.append_message(format!("all {} providers failed (forking)", chosen.len())))
            };
            match tokio::time::timeout(timeout, first_answer).await {
                Ok(response) => response,
                Err(_) => {
                    let message = format!(
                        "none of {} providers responded within {} ms (forking)",
                        chosen.len(),
                        timeout.as_millis()
                    );
                    Err(RpcError::new(RpcErrorCode::Timeout, message).with_invocation(invocation))
                }
            }
        })
    }
}
