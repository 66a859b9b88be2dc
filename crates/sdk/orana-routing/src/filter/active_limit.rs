//! `actives`: limits the concurrent calls of a method to one provider. Further calls wait
//! (`org.apache.dubbo.rpc.filter.ActiveLimitFilter`).
//!
//! Waiting calls are served in order of arrival. Two faults of Dubbo are avoided: a call that ended
//! with error code 7 never returned its permit, and a call without a configured timeout waited
//! forever. Here, such a call waits for the default timeout.

use std::sync::Arc;
use std::time::Duration;

use orana_core::{Filter, Invocation, Invoker, ReplyFuture, RpcError, RpcErrorCode, ServiceUrl};
use tokio::time::Instant;

use super::call_semaphore::CallSemaphore;
use crate::bounded_map::BoundedMap;
use crate::retained_state::RetainedState;

/// Limits the calls of each method to the provider of the URL.
pub(super) struct ActiveLimitFilter {
    url: ServiceUrl,
    /// Running and waiting calls by method, under any limit.
    calls: Arc<BoundedMap<CallSemaphore>>,
    /// The limit and the running calls by method; `None` for a method without a limit.
    methods: BoundedMap<Option<(u32, Arc<CallSemaphore>)>>,
}

impl ActiveLimitFilter {
    /// `url` is the merged URL of the provider. `state` contains the calls that are already running.
    pub(super) fn new(url: &ServiceUrl, state: &RetainedState) -> ActiveLimitFilter {
        ActiveLimitFilter {
            url: url.clone(),
            calls: state.get_or_insert_with(BoundedMap::new),
            methods: BoundedMap::new(),
        }
    }

    /// How long a call may wait: the timeout of an attempt, but not beyond the deadline of the call.
    fn wait_timeout(&self, invocation: &Invocation, method: &str, now: Instant) -> Duration {
        let configured = || self.url.method_timeout(method);
        let timeout = invocation.options.timeout.unwrap_or_else(configured);
        match invocation.options.deadline {
            Some(deadline) => timeout.min(deadline.saturating_duration_since(now.into_std())),
            None => timeout,
        }
    }

    fn limit_error(&self, method: &str, running: u32, limit: u32, elapsed: Duration, timeout: Duration) -> RpcError {
        let message = format!(
            "Waiting concurrent invoke timeout in client-side for service:  {}, method: {method}, elapsed: {}, timeout: {}. \
             concurrent invokes: {running}. max concurrent invoke limit: {limit}",
            self.url.interface().unwrap_or_default(),
            elapsed.as_millis(),
            timeout.as_millis(),
        );
        RpcError::new(RpcErrorCode::LimitExceeded, message)
    }
}

impl Filter for ActiveLimitFilter {
    fn invoke<'a>(&'a self, next: &'a dyn Invoker, invocation: &'a Invocation) -> ReplyFuture<'a> {
        let name = invocation.effective_method_name();
        let method = self.methods.get_or_insert_with(&name, |name| {
            let limit = super::positive_limit(&self.url, name, "actives")?;
            Some((limit, self.calls.get_or_insert_with(name, |_| CallSemaphore::default())))
        });
        let Some((limit, semaphore)) = (*method).clone() else {
            return next.invoke(invocation);
        };
        Box::pin(async move {
            let _permit = match semaphore.try_acquire(limit) {
                Some(permit) => permit,
                None => {
                    let started = Instant::now();
                    let timeout = self.wait_timeout(invocation, &name, started);
                    let Ok(permit) = tokio::time::timeout(timeout, semaphore.acquire(limit)).await else {
                        let error = self.limit_error(&name, semaphore.in_use(), limit, started.elapsed(), timeout);
                        return Err(error.with_invocation(invocation));
                    };
                    permit
                }
            };
            next.invoke(invocation).await
        })
    }
}

#[cfg(test)]
mod tests {
    use std::sync::atomic::{AtomicUsize, Ordering};

    use orana_core::RpcReply;

    use super::*;
    use crate::testing::invokers::{GatedInvoker, call, failing, poll_once, url};

    fn limited(parameters: &str) -> ActiveLimitFilter {
        ActiveLimitFilter::new(&url(parameters), &RetainedState::default())
    }

    #[tokio::test(start_paused = true)]
    async fn a_call_above_the_limit_waits_until_its_timeout() {
        let (limit, gate) = (limited("actives=2&timeout=300"), GatedInvoker::new());
        let say = call("say");
        let (mut first, mut second) = (limit.invoke(&gate, &say), limit.invoke(&gate, &say));
        assert!(poll_once(&mut first).is_none() && poll_once(&mut second).is_none());
        let began = Instant::now();
        let error = limit.invoke(&gate, &say).await.unwrap_err();
        assert_eq!(error.code(), RpcErrorCode::LimitExceeded);
        assert_eq!(began.elapsed(), Duration::from_millis(300));
        assert_eq!(
            error.message(),
            "Waiting concurrent invoke timeout in client-side for service:  i, method: say, elapsed: 300, timeout: 300. \
             concurrent invokes: 2. max concurrent invoke limit: 2"
        );
        assert_eq!(gate.started(), 2);
    }

    #[tokio::test(start_paused = true)]
    async fn waiting_calls_are_served_in_order_of_arrival() {
        let (limit, gate) = (
            Arc::new(limited("actives=1&timeout=60000")),
            Arc::new(GatedInvoker::new()),
        );
        let order = Arc::new(parking_lot::Mutex::new(Vec::new()));
        let mut calls = tokio::task::JoinSet::new();
        for number in 0..5 {
            let (limit, gate, order) = (Arc::clone(&limit), Arc::clone(&gate), Arc::clone(&order));
            calls.spawn(async move {
                limit.invoke(&*gate, &call("say")).await.unwrap();
                order.lock().push(number);
            });
            tokio::task::yield_now().await;
        }
        for _ in 0..5 {
            gate.open(1);
            calls.join_next().await.unwrap().unwrap();
        }
        assert_eq!(*order.lock(), [0, 1, 2, 3, 4]);
    }

    #[tokio::test(start_paused = true)]
    async fn a_permit_is_returned_however_the_call_ends() {
        let limit = limited("actives=1&timeout=50");
        let say = call("say");
        for code in [
            RpcErrorCode::LimitExceeded,
            RpcErrorCode::Network,
            RpcErrorCode::Business,
        ] {
            let error = limit.invoke(&failing(code), &say).await.unwrap_err();
            assert_eq!(error.code(), code, "the provider's own error");
        }
        let gate = GatedInvoker::new();
        let mut cancelled = limit.invoke(&gate, &say);
        assert!(poll_once(&mut cancelled).is_none());
        drop(cancelled);
        gate.open(1);
        limit.invoke(&gate, &say).await.unwrap();
        assert_eq!(limit.calls.get("say").unwrap().in_use(), 0);
    }

    #[tokio::test(start_paused = true)]
    async fn a_cancelled_waiting_call_does_not_block_the_next_one() {
        let (limit, gate) = (limited("actives=1&timeout=60000"), GatedInvoker::new());
        let say = call("say");
        let mut first = limit.invoke(&gate, &say);
        assert!(poll_once(&mut first).is_none());
        let (mut gone, mut waiting) = (limit.invoke(&gate, &say), limit.invoke(&gate, &say));
        assert!(poll_once(&mut gone).is_none() && poll_once(&mut waiting).is_none());
        drop(gone);
        gate.open(2);
        first.await.unwrap();
        waiting.await.unwrap();
    }

    #[tokio::test(start_paused = true)]
    async fn a_waiting_call_that_is_not_polled_blocks_only_one_permit() {
        let (limit, gate) = (limited("actives=3&timeout=1000"), GatedInvoker::new());
        let say = call("say");
        let mut calls: Vec<_> = (0..3).map(|_| limit.invoke(&gate, &say)).collect();
        assert!(calls.iter_mut().all(|call| poll_once(call).is_none()));
        let mut unattended = limit.invoke(&gate, &say);
        assert!(poll_once(&mut unattended).is_none());
        drop(calls);
        let mut others: Vec<_> = (0..3).map(|_| limit.invoke(&gate, &say)).collect();
        assert!(others.iter_mut().all(|call| poll_once(call).is_none()));
        assert_eq!(gate.started(), 5, "two more calls than before");
        assert!(poll_once(&mut unattended).is_none());
        assert_eq!(gate.started(), 6, "its permit was reserved");
        drop(unattended);
        assert!(others.iter_mut().all(|call| poll_once(call).is_none()));
        assert_eq!(gate.started(), 7);
    }

    #[tokio::test(start_paused = true)]
    async fn a_permit_granted_to_a_cancelled_call_passes_to_the_next() {
        let (limit, gate) = (limited("actives=1&timeout=1000"), GatedInvoker::new());
        let say = call("say");
        let mut calls: Vec<_> = (0..4).map(|_| limit.invoke(&gate, &say)).collect();
        assert!(calls.iter_mut().all(|call| poll_once(call).is_none()));
        // The second call receives the permit of the first one and is dropped without using it.
        drop(calls.remove(0));
        drop(calls.remove(0));
        assert!(calls.iter_mut().all(|call| poll_once(call).is_none()));
        assert_eq!(gate.started(), 2);
        drop(calls);
        assert_eq!(limit.calls.get("say").unwrap().in_use(), 0);
        assert!(poll_once(&mut limit.invoke(&gate, &say)).is_none());
        assert_eq!(gate.started(), 3);
    }

    #[tokio::test(start_paused = true)]
    async fn running_calls_of_another_url_count_and_its_waiting_calls_do_not_block() {
        let (kept, gate, say) = (RetainedState::default(), GatedInvoker::new(), call("say"));
        let under = |parameters: &str| ActiveLimitFilter::new(&url(parameters), &kept);
        let (before, same) = (under("actives=1"), under("actives=1&timeout=50&weight=7"));
        let (mut first, mut waiting) = (before.invoke(&gate, &say), before.invoke(&gate, &say));
        assert!(poll_once(&mut first).is_none() && poll_once(&mut waiting).is_none());
        let error = same.invoke(&gate, &say).await.unwrap_err();
        assert!(error.message().contains("concurrent invokes: 1. max"), "{error}");
        let more = under("actives=2");
        let mut second = more.invoke(&gate, &say);
        assert!(poll_once(&mut second).is_none());
        assert_eq!(gate.started(), 2, "a higher limit applies at once");
        gate.open(3);
        first.await.unwrap();
        second.await.unwrap();
        waiting.await.unwrap();
    }

    #[tokio::test(start_paused = true)]
    async fn each_method_has_its_own_limit_or_none() {
        let (limit, gate) = (limited("say.actives=1&timeout=10"), GatedInvoker::new());
        let (say, hear) = (call("say"), call("hear"));
        let mut said = limit.invoke(&gate, &say);
        assert!(poll_once(&mut said).is_none());
        let mut heard: Vec<_> = (0..10).map(|_| limit.invoke(&gate, &hear)).collect();
        assert!(heard.iter_mut().all(|call| poll_once(call).is_none()));
        assert_eq!(gate.started(), 11);
        assert!(limit.invoke(&gate, &say).await.is_err());
    }

    #[tokio::test(start_paused = true)]
    async fn a_call_does_not_wait_beyond_its_deadline() {
        let (limit, gate) = (limited("actives=1&timeout=5000"), GatedInvoker::new());
        let mut say = call("say");
        let mut first = limit.invoke(&gate, &say);
        assert!(poll_once(&mut first).is_none());
        drop(first);
        let holder = call("say");
        let mut first = limit.invoke(&gate, &holder);
        assert!(poll_once(&mut first).is_none());
        let began = Instant::now();
        say.options.deadline = Some((began + Duration::from_millis(20)).into_std());
        assert!(limit.invoke(&gate, &say).await.is_err());
        assert!(began.elapsed() <= Duration::from_millis(21));
    }

    #[tokio::test(flavor = "multi_thread", worker_threads = 8)]
    async fn the_limit_holds_under_eight_threads() {
        let limit = Arc::new(limited("actives=3&timeout=60000"));
        let (inside, highest) = (Arc::new(AtomicUsize::new(0)), Arc::new(AtomicUsize::new(0)));
        let mut calls = tokio::task::JoinSet::new();
        for _ in 0..64 {
            let (limit, inside, highest) = (Arc::clone(&limit), Arc::clone(&inside), Arc::clone(&highest));
            calls.spawn(async move {
                let counting = crate::testing::invokers::answering(move || {
                    highest.fetch_max(inside.fetch_add(1, Ordering::SeqCst) + 1, Ordering::SeqCst);
                    std::thread::yield_now();
                    inside.fetch_sub(1, Ordering::SeqCst);
                    Ok(RpcReply::null())
                });
                for _ in 0..50 {
                    limit.invoke(&counting, &call("say")).await.unwrap();
                }
            });
        }
        while let Some(done) = calls.join_next().await {
            done.unwrap();
        }
        assert!(highest.load(Ordering::SeqCst) <= 3);
    }
}
