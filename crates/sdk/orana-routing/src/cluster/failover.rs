//! `failover`: retries a failed call at another provider (`FailoverClusterInvoker`).

use std::sync::Arc;
use std::time::{Duration, Instant};

use orana_core::{Invocation, ReplyFuture, RpcError, RpcReply, ServiceUrl};

use super::Cluster;
use super::retry::{RetryBudget, retries};
use crate::endpoint::Endpoint;
use crate::picker::{Attempt, Picker};

/// Default number of retries.
pub(crate) const DEFAULT_RETRIES: u32 = 2;

/// The parameter that limits the time of all attempts together, in milliseconds. Without it, only each
/// single attempt has a timeout.
const TOTAL_TIMEOUT: &str = "total.timeout";

/// Makes up to `retries` further attempts after a failure. Each attempt uses the current list and
/// prefers a provider that was not tried yet. A retry needs a retryable error ([`RpcError::retryable`]),
/// time left before the deadline or `total.timeout`, and credit in the retry budget (`retry.budget`).
#[derive(Debug)]
pub struct FailoverCluster {
    budget: RetryBudget,
}

impl FailoverCluster {
    /// Reads the settings from the consumer URL.
    pub fn new(consumer: &ServiceUrl) -> FailoverCluster {
        FailoverCluster {
            budget: RetryBudget::new(consumer),
        }
    }

    async fn attempts(&self, invocation: &Invocation, picker: Picker<'_>) -> Result<RpcReply, RpcError> {
        self.budget.record_call();
        let mut tried: Vec<Arc<Endpoint>> = Vec::new();
        loop {
            // If the list has become empty meanwhile, that error is returned instead of the previous
            // one.
            let picked = picker.pick(invocation, &tried).await?;
            let Attempt { endpoint, outcome } = picker.attempt(picked, invocation, &tried).await;
            let error = match outcome {
                Ok(reply) => {
                    if let Some(last) = tried.last() {
                        tracing::warn!(
                            call = %invocation.method(),
                            provider = %endpoint.address(),
                            failed = %last.address(),
                            attempts = tried.len() + 1,
                            "call succeeded after failover to another provider"
                        );
                    }
                    return Ok(reply);
                }
                Err(error) => error,
            };
            let attempts = u32::try_from(tried.len()).unwrap_or(u32::MAX).saturating_add(1);
            let max_retries = retries(endpoint.url(), &invocation.effective_method_name(), DEFAULT_RETRIES);
            let is_late = invocation
                .options
                .deadline
                .is_some_and(|deadline| deadline <= Instant::now());
            tried.push(endpoint);
            if !error.retryable() || !invocation.arguments().is_repeatable() || attempts > max_retries {
                return Err(add_tried_addresses(error, &tried));
            }
            if is_late {
                return Err(add_tried_addresses(
                    error.append_message("not retried: the call deadline was exceeded"),
                    &tried,
                ));
            }
            if !self.budget.try_retry() {
                return Err(add_tried_addresses(
                    error.append_message("not retried: the retry budget is used up"),
                    &tried,
                ));
            }
            tracing::debug!(%error, "call failed; retrying");
        }
    }
}

impl Cluster for FailoverCluster {
    fn execute<'a>(&'a self, invocation: &'a Invocation, picker: Picker<'a>) -> ReplyFuture<'a> {
        Box::pin(async move {
            let total = picker
                .consumer()
                .try_method_millis(&invocation.effective_method_name(), TOTAL_TIMEOUT);
            let limited = with_total_timeout(invocation, total.ok().flatten());
            self.attempts(limited.as_ref().unwrap_or(invocation), picker).await
        })
    }
}

/// A copy of `invocation` whose deadline is at most `total` from now. `None` without such a limit.
fn with_total_timeout(invocation: &Invocation, total: Option<Duration>) -> Option<Invocation> {
    let total = total?;
    let end = Instant::now().checked_add(total)?;
    let mut limited = invocation.clone();
    limited.options.deadline = Some(invocation.options.deadline.map_or(end, |deadline| deadline.min(end)));
    Some(limited)
}

/// Adds the addresses of all attempts to an error, if there was more than one.
fn add_tried_addresses(error: RpcError, tried: &[Arc<Endpoint>]) -> RpcError {
    if tried.len() < 2 {
        return error;
    }
    let addresses: Vec<&str> = tried.iter().map(|endpoint| &**endpoint.address()).collect();
    error.append_message(format!("tried {} times: {}", tried.len(), addresses.join(", ")))
}
