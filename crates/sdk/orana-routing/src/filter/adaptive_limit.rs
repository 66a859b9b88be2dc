//! `adaptive-service`: limits the concurrent calls of a provider, based on response times, so that
//! excess calls are rejected early instead of queued.
//!
//! [`GradientLimit`] calculates the limit. This file counts calls and reports the remaining capacity to
//! callers that request it with `adaptive-service.enabled`, as consumers in dubbo-go do.

use std::sync::Arc;
use std::sync::atomic::{AtomicU32, AtomicU64, Ordering};
use std::time::Duration;

use orana_core::{Filter, Invocation, Invoker, ReplyFuture, RpcError, RpcErrorCode, ServiceUrl};
use parking_lot::Mutex;
use tokio::time::Instant;

use super::gradient_limit::{CallWindow, GradientLimit, GradientSettings};
use super::in_flight::InFlightCounter;
use crate::call_context::CallContext;
use crate::call_outcome::{CallOutcome, HealthSignal};
use crate::retained_state::RetainedState;

/// Attachment of a request that asks for the two response attachments below.
const ENABLED: &str = "adaptive-service.enabled";
const REMAINING: &str = "adaptive-service.remaining";
const IN_FLIGHT: &str = "adaptive-service.inflight";

/// A window lasts at least this long and contains at least this many calls.
const MIN_WINDOW: Duration = Duration::from_millis(500);
const MIN_WINDOW_CALLS: u64 = 20;

/// Limits the calls of a service, all methods together.
pub(super) struct AdaptiveLimitFilter {
    call_context: Arc<dyn CallContext>,
    state: Arc<AdaptiveLimitState>,
}

/// The current limit and the running calls.
struct AdaptiveLimitState {
    in_flight: Arc<InFlightCounter>,
    limit: AtomicU32,
    window: WindowCounters,
    gradient: Mutex<GradientLimit>,
}

/// Counters of the current window.
struct WindowCounters {
    epoch: Instant,
    /// Start of the window, in microseconds since the epoch.
    started_micros: AtomicU64,
    calls: AtomicU64,
    faulty: AtomicU64,
    total_nanos: AtomicU64,
    max_in_flight: AtomicU32,
}

impl AdaptiveLimitFilter {
    /// Reads the bounds of the limit from `adaptive-service.initial`, `.least` and `.most`. If
    /// `filter_state` contains a limit that was learned under another URL, it still applies within
    /// these bounds.
    pub(super) fn new(
        url: &ServiceUrl,
        context: &Arc<dyn CallContext>,
        filter_state: &RetainedState,
    ) -> AdaptiveLimitFilter {
        let default = GradientSettings::default();
        let bound = |name: &str, default: u32| url.number_or(&format!("adaptive-service.{name}"), default).max(1);
        let min_limit = bound("least", default.min_limit);
        let max_limit = bound("most", default.max_limit).max(min_limit);
        let settings = GradientSettings {
            initial: bound("initial", default.initial).clamp(min_limit, max_limit),
            min_limit,
            max_limit,
            ..default
        };
        AdaptiveLimitFilter::with_settings(settings, context, filter_state)
    }

    fn with_settings(
        settings: GradientSettings,
        context: &Arc<dyn CallContext>,
        filter_state: &RetainedState,
    ) -> AdaptiveLimitFilter {
        let state = filter_state.get_or_insert_with(|| AdaptiveLimitState::new(settings));
        state.set_bounds(settings);
        AdaptiveLimitFilter {
            call_context: Arc::clone(context),
            state,
        }
    }

    fn report_capacity(&self, invocation: &Invocation) {
        let requested = invocation.attachments.get(ENABLED);
        if requested.is_some_and(|value| value == "1" || value.eq_ignore_ascii_case("true")) {
            let (running, limit) = (self.state.in_flight.count(), self.state.limit.load(Ordering::Relaxed));
            let remaining = limit.saturating_sub(running).to_string();
            self.call_context.set_response_attachment(REMAINING, remaining.into());
            self.call_context
                .set_response_attachment(IN_FLIGHT, running.to_string().into());
        }
    }
}

impl AdaptiveLimitState {
    fn new(settings: GradientSettings) -> AdaptiveLimitState {
        AdaptiveLimitState {
            in_flight: Arc::default(),
            limit: AtomicU32::new(settings.initial),
            window: WindowCounters {
                epoch: Instant::now(),
                started_micros: AtomicU64::new(0),
                calls: AtomicU64::new(0),
                faulty: AtomicU64::new(0),
                total_nanos: AtomicU64::new(0),
                max_in_flight: AtomicU32::new(0),
            },
            gradient: Mutex::new(GradientLimit::new(settings)),
        }
    }

    fn set_bounds(&self, settings: GradientSettings) {
        let mut gradient = self.gradient.lock();
        self.limit.store(gradient.set_bounds(settings), Ordering::Relaxed);
    }

    fn record(&self, outcome: CallOutcome, duration: Duration, now: Instant) {
        let window = &self.window;
        window.total_nanos.fetch_add(
            u64::try_from(duration.as_nanos()).unwrap_or(u64::MAX),
            Ordering::Relaxed,
        );
        if outcome == CallOutcome::Timeout || outcome.health_signal() == HealthSignal::Faulty {
            window.faulty.fetch_add(1, Ordering::Relaxed);
        }
        let calls = window.calls.fetch_add(1, Ordering::Relaxed) + 1;
        let micros = u64::try_from(now.saturating_duration_since(window.epoch).as_micros()).unwrap_or(u64::MAX);
        let is_over =
            micros.saturating_sub(window.started_micros.load(Ordering::Relaxed)) >= MIN_WINDOW.as_micros() as u64;
        if calls >= MIN_WINDOW_CALLS
            && is_over
            && let Some(mut gradient) = self.gradient.try_lock()
        {
            // Another thread may have closed the window before this one got the lock.
            if window.calls.load(Ordering::Relaxed) >= MIN_WINDOW_CALLS {
                window.started_micros.store(micros, Ordering::Relaxed);
                self.limit.store(gradient.update(&window.drain()), Ordering::Relaxed);
            }
        }
    }
}

impl WindowCounters {
    /// Returns the counters and resets them. A call that ends at this moment counts for either window.
    fn drain(&self) -> CallWindow {
        let calls = self.calls.swap(0, Ordering::Relaxed);
        let nanos = self.total_nanos.swap(0, Ordering::Relaxed);
        CallWindow {
            calls,
            faulty: self.faulty.swap(0, Ordering::Relaxed),
            mean: Duration::from_nanos(nanos / calls.max(1)),
            max_in_flight: self.max_in_flight.swap(0, Ordering::Relaxed),
        }
    }
}

impl Filter for AdaptiveLimitFilter {
    fn invoke<'a>(&'a self, next: &'a dyn Invoker, invocation: &'a Invocation) -> ReplyFuture<'a> {
        let state = &*self.state;
        let limit = state.limit.load(Ordering::Relaxed);
        let Some(guard) = state.in_flight.try_start(limit) else {
            return Box::pin(async move {
                self.report_capacity(invocation);
                let message = format!("adaptive service interrupted: reach limitation of {limit} concurrent calls");
                Err(RpcError::new(RpcErrorCode::LimitExceeded, message).with_invocation(invocation))
            });
        };
        let in_flight = state.in_flight.count();
        if state.window.max_in_flight.load(Ordering::Relaxed) < in_flight {
            state.window.max_in_flight.fetch_max(in_flight, Ordering::Relaxed);
        }
        let started = Instant::now();
        Box::pin(async move {
            let result = next.invoke(invocation).await;
            let now = Instant::now();
            state.record(
                CallOutcome::from_result(&result),
                now.saturating_duration_since(started),
                now,
            );
            drop(guard);
            self.report_capacity(invocation);
            result
        })
    }
}

#[cfg(test)]
mod tests {
    use orana_core::RpcReply;

    use super::*;
    use crate::call_context::NoCallContext;
    use crate::testing::invokers::{GatedInvoker, call, poll_once, url};

    #[derive(Default)]
    struct Reply(Mutex<Vec<(&'static str, String)>>);

    impl CallContext for Reply {
        fn set_response_attachment(&self, name: &'static str, text: Arc<str>) {
            self.0.lock().push((name, text.to_string()));
        }
    }

    fn limit_of(initial: u32, context: Arc<dyn CallContext>) -> AdaptiveLimitFilter {
        let settings = GradientSettings {
            initial,
            min_limit: 1,
            ..GradientSettings::default()
        };
        AdaptiveLimitFilter::with_settings(settings, &context, &RetainedState::default())
    }

    #[tokio::test(start_paused = true)]
    async fn a_call_above_the_limit_is_rejected_and_a_cancelled_one_frees_its_permit() {
        let (limit, gate) = (limit_of(2, Arc::new(NoCallContext)), GatedInvoker::new());
        let say = call("say");
        let (mut first, mut second) = (limit.invoke(&gate, &say), limit.invoke(&gate, &say));
        assert!(poll_once(&mut first).is_none() && poll_once(&mut second).is_none());
        let error = limit.invoke(&gate, &say).await.unwrap_err();
        assert_eq!(error.code(), RpcErrorCode::LimitExceeded);
        assert!(
            error
                .message()
                .starts_with("adaptive service interrupted: reach limitation")
        );
        drop(first);
        gate.open(2);
        limit.invoke(&gate, &say).await.unwrap();
    }

    #[tokio::test(start_paused = true)]
    async fn the_remaining_capacity_is_reported_on_request() {
        let context = Arc::new(Reply::default());
        let (limit, gate) = (limit_of(3, Arc::clone(&context) as _), GatedInvoker::new());
        gate.open(2);
        let mut say = call("say");
        limit.invoke(&gate, &say).await.unwrap();
        assert!(context.0.lock().is_empty(), "not requested");
        say.attachments.set(ENABLED, "1");
        limit.invoke(&gate, &say).await.unwrap();
        let reported = std::mem::take(&mut *context.0.lock());
        assert_eq!(reported, [(REMAINING, "3".to_owned()), (IN_FLIGHT, "0".to_owned())]);
        let mut under_way: Vec<_> = (0..3).map(|_| limit.invoke(&gate, &say)).collect();
        under_way.iter_mut().for_each(|call| assert!(poll_once(call).is_none()));
        limit.invoke(&gate, &say).await.unwrap_err();
        let reported = std::mem::take(&mut *context.0.lock());
        assert_eq!(reported, [(REMAINING, "0".to_owned()), (IN_FLIGHT, "3".to_owned())]);
    }

    #[tokio::test(start_paused = true)]
    async fn the_limit_shrinks_when_response_times_grow() {
        let limit = limit_of(50, Arc::new(NoCallContext));
        let window = |millis: u64| {
            for _ in 0..MIN_WINDOW_CALLS {
                limit.state.window.max_in_flight.store(50, Ordering::Relaxed);
                limit
                    .state
                    .record(CallOutcome::Success, Duration::from_millis(millis), Instant::now());
            }
        };
        window(10);
        tokio::time::advance(MIN_WINDOW).await;
        window(10);
        for _ in 0..10 {
            tokio::time::advance(MIN_WINDOW).await;
            window(100);
        }
        let shrunk = limit.state.limit.load(Ordering::Relaxed);
        assert!(shrunk < 40, "{shrunk}");
    }

    #[tokio::test(flavor = "multi_thread", worker_threads = 8)]
    async fn the_limit_holds_under_eight_threads() {
        let bounded = GradientSettings {
            initial: 4,
            max_limit: 4,
            ..GradientSettings::default()
        };
        let context: Arc<dyn CallContext> = Arc::new(NoCallContext);
        let limit = Arc::new(AdaptiveLimitFilter::with_settings(
            bounded,
            &context,
            &RetainedState::default(),
        ));
        let (inside, highest) = (Arc::new(AtomicU32::new(0)), Arc::new(AtomicU32::new(0)));
        let mut calls = tokio::task::JoinSet::new();
        for _ in 0..64 {
            let (limit, inside, highest) = (Arc::clone(&limit), Arc::clone(&inside), Arc::clone(&highest));
            calls.spawn(async move {
                let service = crate::testing::invokers::answering(move || {
                    highest.fetch_max(inside.fetch_add(1, Ordering::SeqCst) + 1, Ordering::SeqCst);
                    inside.fetch_sub(1, Ordering::SeqCst);
                    Ok(RpcReply::null())
                });
                for _ in 0..100 {
                    // Rejected calls are expected here.
                    let _ = limit.invoke(&service, &call("say")).await;
                }
            });
        }
        while let Some(done) = calls.join_next().await {
            done.unwrap();
        }
        assert!(highest.load(Ordering::SeqCst) <= 4);
        assert_eq!(limit.state.in_flight.count(), 0);
    }

    #[test]
    fn the_maximum_is_never_below_the_minimum() {
        let context: Arc<dyn CallContext> = Arc::new(NoCallContext);
        let limit = |parameters: &str, filter_state: &RetainedState| {
            let limit = AdaptiveLimitFilter::new(&url(parameters), &context, filter_state);
            limit.state.limit.load(Ordering::Relaxed)
        };
        let wrong = "adaptive-service.least=10&adaptive-service.most=5";
        assert_eq!(limit(wrong, &RetainedState::default()), 10);
    }

    #[tokio::test]
    async fn the_learned_limit_and_running_calls_survive_a_new_url() {
        let (filter_state, gate, say) = (RetainedState::default(), GatedInvoker::new(), call("say"));
        let context: Arc<dyn CallContext> = Arc::new(NoCallContext);
        let under = |parameters: &str| AdaptiveLimitFilter::new(&url(parameters), &context, &filter_state);
        let before = under("adaptive-service.initial=5");
        let mut calls: Vec<_> = (0..5).map(|_| before.invoke(&gate, &say)).collect();
        assert!(calls.iter_mut().all(|call| poll_once(call).is_none()));
        let same = under("adaptive-service.initial=5&weight=7");
        assert!(same.invoke(&gate, &say).await.is_err());
        let more = under("adaptive-service.least=6");
        assert!(
            poll_once(&mut more.invoke(&gate, &say)).is_none(),
            "new bounds apply at once"
        );
    }
}
