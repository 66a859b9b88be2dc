//! `executes`: limits the concurrent calls of a method that a provider executes. Further calls are
//! rejected at once (`org.apache.dubbo.rpc.filter.ExecuteLimitFilter`).

use std::sync::Arc;

use orana_core::{Filter, Invocation, Invoker, ReplyFuture, RpcError, RpcErrorCode, ServiceUrl};

use super::in_flight::InFlightCounter;
use crate::bounded_map::BoundedMap;
use crate::retained_state::RetainedState;

/// Limits the calls of each method of the service of the URL.
pub(super) struct ExecuteLimitFilter {
    url: ServiceUrl,
    /// Running calls by method, under any limit.
    calls: Arc<BoundedMap<InFlightCounter>>,
    /// `None` for a method without a limit.
    methods: BoundedMap<Option<MethodLimit>>,
}

struct MethodLimit {
    limit: u32,
    in_flight: Arc<InFlightCounter>,
}

impl ExecuteLimitFilter {
    /// `state` contains the calls that are already running, except those that started while there was
    /// no limit.
    pub(super) fn new(url: &ServiceUrl, state: &RetainedState) -> ExecuteLimitFilter {
        ExecuteLimitFilter {
            url: url.clone(),
            calls: state.get_or_insert_with(BoundedMap::new),
            methods: BoundedMap::new(),
        }
    }

    fn limit_error(&self, method: &str, limit: u32) -> RpcError {
        let message = format!(
            "Failed to invoke method {method} in provider {}, cause: The service using threads greater than \
             <dubbo:service executes=\"{limit}\" /> limited.",
            super::display_url(&self.url),
        );
        RpcError::new(RpcErrorCode::LimitExceeded, message)
    }
}

impl Filter for ExecuteLimitFilter {
    fn invoke<'a>(&'a self, next: &'a dyn Invoker, invocation: &'a Invocation) -> ReplyFuture<'a> {
        let name = invocation.effective_method_name();
        let method = self.methods.get_or_insert_with(&name, |name| {
            super::positive_limit(&self.url, name, "executes").map(|limit| MethodLimit {
                limit,
                in_flight: self.calls.get_or_insert_with(name, |_| InFlightCounter::default()),
            })
        });
        let Some(MethodLimit { limit, in_flight }) = &*method else {
            return next.invoke(invocation);
        };
        match in_flight.try_start(*limit) {
            Some(guard) => Box::pin(async move {
                let _guard = guard;
                next.invoke(invocation).await
            }),
            None => {
                let error = self.limit_error(&name, *limit).with_invocation(invocation);
                Box::pin(async { Err(error) })
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::testing::invokers::{GatedInvoker, call, poll_once, url};

    fn limited(parameters: &str) -> ExecuteLimitFilter {
        ExecuteLimitFilter::new(&url(parameters), &RetainedState::default())
    }

    #[tokio::test]
    async fn a_call_above_the_limit_is_rejected_and_permits_are_returned() {
        let (limit, gate) = (limited("executes=2"), GatedInvoker::new());
        let (say, hear) = (call("say"), call("hear"));
        let (mut first, mut second) = (limit.invoke(&gate, &say), limit.invoke(&gate, &say));
        assert!(poll_once(&mut first).is_none() && poll_once(&mut second).is_none());
        let error = limit.invoke(&gate, &say).await.unwrap_err();
        assert_eq!(error.code(), RpcErrorCode::LimitExceeded);
        assert!(
            error
                .message()
                .starts_with("Failed to invoke method say in provider dubbo://127.0.0.1:20880/i")
                && error.message().ends_with(
                    "cause: The service using threads greater than <dubbo:service executes=\"2\" /> limited."
                ),
            "{error}"
        );
        let mut other = limit.invoke(&gate, &hear);
        assert!(poll_once(&mut other).is_none(), "each method has its own limit");
        drop(first);
        gate.open(3);
        assert!(
            limit.invoke(&gate, &say).await.is_ok(),
            "a cancelled call returned its permit"
        );
        assert!(second.await.is_ok() && other.await.is_ok());
    }

    #[tokio::test]
    async fn a_method_limit_overrides_the_service_and_zero_or_less_means_no_limit() {
        let (limit, gate) = (
            limited("executes=-1&say.executes=1&hear.executes=0"),
            GatedInvoker::new(),
        );
        let methods = ["say", "say", "hear", "hear", "see", "see"].map(call);
        let mut calls: Vec<_> = methods.iter().map(|call| limit.invoke(&gate, call)).collect();
        let rejected = calls
            .iter_mut()
            .map(|call| poll_once(call).is_some())
            .collect::<Vec<_>>();
        assert_eq!(rejected, [false, true, false, false, false, false]);
    }

    #[tokio::test]
    async fn the_error_does_not_contain_the_token() {
        let (limit, gate) = (limited("executes=1&token=s3cret"), GatedInvoker::new());
        let say = call("say");
        let mut first = limit.invoke(&gate, &say);
        assert!(poll_once(&mut first).is_none());
        let error = limit.invoke(&gate, &say).await.unwrap_err();
        assert!(!error.to_string().contains("s3cret"), "{error}");
    }

    #[tokio::test]
    async fn running_calls_of_another_url_count_against_the_new_limit() {
        let (state, gate, say) = (RetainedState::default(), GatedInvoker::new(), call("say"));
        let under = |parameters: &str| ExecuteLimitFilter::new(&url(parameters), &state);
        let before = under("executes=2");
        let mut calls = [before.invoke(&gate, &say), before.invoke(&gate, &say)];
        assert!(calls.iter_mut().all(|call| poll_once(call).is_none()));
        let (same, more, less) = (under("executes=2&weight=7"), under("executes=3"), under("executes=1"));
        assert!(same.invoke(&gate, &say).await.is_err() && less.invoke(&gate, &say).await.is_err());
        let mut third = more.invoke(&gate, &say);
        assert!(poll_once(&mut third).is_none());
        drop((calls, third));
        assert!(
            poll_once(&mut less.invoke(&gate, &say)).is_none(),
            "all earlier calls have ended"
        );
    }
}
