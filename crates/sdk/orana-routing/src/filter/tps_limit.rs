//! `tps`: limits how many calls a service accepts in an interval
//! (`org.apache.dubbo.rpc.filter.TpsLimitFilter`).
//!
//! A token bucket of `tps` tokens that refills evenly within `tps.interval`. Dubbo resets a counter at
//! the end of each interval instead, so that twice as many calls can pass around that moment.
//!
//! All methods share the bucket of the service, except methods with their own `METHOD.tps` or
//! `METHOD.tps.interval`. In Dubbo, such methods would reset the shared counter.
//!
//! Used tokens stay used when the URL changes. They refill at the new rate.

use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use orana_core::{Filter, Invocation, Invoker, ReplyFuture, RpcError, ServiceUrl};
use tokio::time::Instant;

use crate::bounded_map::BoundedMap;
use crate::retained_state::RetainedState;

/// Default of `tps.interval`.
const DEFAULT_INTERVAL: Duration = Duration::from_secs(60);

/// Dubbo returns its own exception as a result (code 0), not as a failed request.
const EXCEPTION_CLASS: &str = "org.apache.dubbo.rpc.RpcException";

/// The used tokens of a service, which survive a change of its URL.
struct UsedTokens {
    epoch: Instant,
    /// When each bucket is full again, in nanoseconds since the epoch, by method. The key of the
    /// service's own bucket is empty.
    full_at: BoundedMap<AtomicU64>,
}

/// Limits the calls of the service of the URL.
pub(super) struct TpsLimitFilter {
    url: ServiceUrl,
    used: Arc<UsedTokens>,
    /// `None` for a method without a limit.
    methods: BoundedMap<Option<TokenBucket>>,
}

impl TpsLimitFilter {
    pub(super) fn new(url: &ServiceUrl, state: &RetainedState) -> TpsLimitFilter {
        TpsLimitFilter {
            url: url.clone(),
            used: state.get_or_insert_with(|| UsedTokens {
                epoch: Instant::now(),
                full_at: BoundedMap::new(),
            }),
            methods: BoundedMap::new(),
        }
    }

    /// Takes a token for a call of `method`. Returns `false` if there is none.
    fn try_acquire(&self, method: &str, now: Instant) -> bool {
        let since = now.saturating_duration_since(self.used.epoch);
        let bucket = self.methods.get_or_insert_with(method, |name| {
            let has_own_limit = ["tps", "tps.interval"].into_iter().any(|key| {
                self.url
                    .parameter(&format!("{name}.{key}"))
                    .is_some_and(|value| !value.is_empty())
            });
            self.new_bucket(if has_own_limit { name } else { "" }, since)
        });
        bucket.as_ref().as_ref().is_none_or(|bucket| bucket.try_take(since))
    }

    /// Creates the bucket of `method`, or of the service if `method` is empty. `None` without a limit.
    fn new_bucket(&self, method: &str, since: Duration) -> Option<TokenBucket> {
        let tokens = super::positive_limit(&self.url, method, "tps")?;
        let interval = self.url.method_millis_or(method, "tps.interval", DEFAULT_INTERVAL);
        let full_at = self.used.full_at.get_or_insert_with(method, |_| AtomicU64::new(0));
        Some(TokenBucket::new(tokens, interval, full_at, since))
    }
}

impl Filter for TpsLimitFilter {
    fn invoke<'a>(&'a self, next: &'a dyn Invoker, invocation: &'a Invocation) -> ReplyFuture<'a> {
        let name = invocation.effective_method_name();
        if self.try_acquire(&name, Instant::now()) {
            return next.invoke(invocation);
        }
        let interface = self.url.interface().unwrap_or_default();
        let message = format!("Failed to invoke service {interface}.{name} because exceed max service tps.");
        let error = RpcError::java_exception(EXCEPTION_CLASS, message).with_invocation(invocation);
        Box::pin(async { Err(error) })
    }
}

/// A token bucket stored as a single time: the time at which the bucket is full again. Each token that
/// is taken moves it further into the future, so that taking a token is one atomic operation.
#[derive(Debug)]
struct TokenBucket {
    /// Nanoseconds until one token is refilled.
    nanos_per_token: u64,
    /// Nanoseconds until an empty bucket is full.
    refill_nanos: u64,
    /// When the bucket is full, in nanoseconds since the epoch. In the past if the bucket is full now.
    full_at: Arc<AtomicU64>,
}

impl TokenBucket {
    /// `full_at` contains the tokens that were taken before. `since` is the current time since the
    /// epoch.
    fn new(tokens: u32, interval: Duration, full_at: Arc<AtomicU64>, since: Duration) -> TokenBucket {
        let tokens = u64::from(tokens.max(1));
        let nanos_per_token = (nanos(interval) / tokens).max(1);
        let refill_nanos = nanos_per_token * tokens;
        // No more than all tokens can be missing. Without this, a long interval of an earlier URL would
        // block the new bucket.
        full_at.fetch_min(nanos(since) + refill_nanos, Ordering::Relaxed);
        TokenBucket {
            nanos_per_token,
            refill_nanos,
            full_at,
        }
    }

    /// Takes a token at the time `since` the epoch. Returns `false` if the bucket is empty.
    fn try_take(&self, since: Duration) -> bool {
        let now = nanos(since);
        let take_token = |full_at: u64| {
            let full_at = full_at.max(now) + self.nanos_per_token;
            (full_at - now <= self.refill_nanos).then_some(full_at)
        };
        self.full_at
            .try_update(Ordering::Relaxed, Ordering::Relaxed, take_token)
            .is_ok()
    }
}

/// Converts to nanoseconds, limited to 146 years so that the sum of three values does not overflow.
fn nanos(time: Duration) -> u64 {
    u64::try_from(time.as_nanos()).unwrap_or(u64::MAX).min(u64::MAX / 4)
}

#[cfg(test)]
mod tests {
    use std::sync::atomic::AtomicU32;

    use orana_core::{RpcErrorCode, RpcReply};

    use super::*;
    use crate::call_outcome::{CallOutcome, HealthSignal};
    use crate::testing::invokers::{answering, call, url};

    const SECOND: Duration = Duration::from_secs(1);

    fn full(tokens: u32, interval: Duration) -> TokenBucket {
        TokenBucket::new(tokens, interval, Arc::default(), Duration::ZERO)
    }

    #[test]
    fn tokens_refill_one_by_one_until_the_bucket_is_full() {
        let bucket = full(4, SECOND);
        let taken = |millis: u64| {
            (0..9)
                .filter(|_| bucket.try_take(Duration::from_millis(millis)))
                .count()
        };
        assert_eq!(taken(0), 4);
        assert_eq!(taken(249), 0);
        assert_eq!(taken(250), 1);
        assert_eq!(taken(1_000), 3);
        assert_eq!(taken(10_000), 4, "idle intervals add nothing");
        assert_eq!(taken(9_000), 0, "a slightly older time from another thread");
    }

    #[test]
    fn calls_do_not_double_at_the_end_of_an_interval() {
        let bucket = full(100, SECOND);
        let burst = |millis: u64| {
            (0..500)
                .filter(|_| bucket.try_take(Duration::from_millis(millis)))
                .count()
        };
        assert_eq!((burst(995), burst(1_005)), (100, 1));
    }

    #[test]
    fn extreme_settings_do_not_overflow() {
        for (tokens, interval) in [(1, Duration::MAX), (u32::MAX, Duration::ZERO), (u32::MAX, SECOND)] {
            let bucket = full(tokens, interval);
            assert!(bucket.try_take(Duration::ZERO) && bucket.try_take(Duration::MAX));
        }
    }

    #[test]
    fn eight_threads_take_no_token_twice() {
        let (bucket, taken) = (full(1_000, SECOND), AtomicU32::new(0));
        std::thread::scope(|scope| {
            for _ in 0..8 {
                scope.spawn(|| {
                    for _ in 0..1_000 {
                        taken.fetch_add(bucket.try_take(Duration::ZERO).into(), Ordering::Relaxed);
                    }
                });
            }
        });
        assert_eq!(taken.into_inner(), 1_000);
    }

    #[tokio::test(start_paused = true)]
    async fn all_methods_share_one_bucket_and_rejected_calls_return_an_exception() {
        let (limit, service) = (
            TpsLimitFilter::new(&url("tps=2&tps.interval=1000"), &RetainedState::default()),
            answering(|| Ok(RpcReply::null())),
        );
        let (say, hear) = (call("say"), call("hear"));
        assert!(limit.invoke(&service, &say).await.is_ok() && limit.invoke(&service, &hear).await.is_ok());
        let error = limit.invoke(&service, &say).await.unwrap_err();
        let exception = error.exception().unwrap();
        assert_eq!(&*exception.class, EXCEPTION_CLASS);
        assert_eq!(
            exception.message.as_deref(),
            Some("Failed to invoke service i.say because exceed max service tps.")
        );
        assert_eq!(error.code(), RpcErrorCode::Business, "a result, not a failed request");
        assert_eq!(CallOutcome::from_error(&error).health_signal(), HealthSignal::Faulty);
        tokio::time::advance(Duration::from_millis(1_001)).await;
        assert!(limit.invoke(&service, &say).await.is_ok());
    }

    #[tokio::test(start_paused = true)]
    async fn a_method_with_its_own_rate_has_its_own_bucket() {
        let limit = TpsLimitFilter::new(&url("tps=1&say.tps=2&hear.tps=-1"), &RetainedState::default());
        let now = Instant::now();
        let taken = |method: &str| (0..5).filter(|_| limit.try_acquire(method, now)).count();
        assert_eq!(
            (taken("say"), taken("see"), taken("smell"), taken("hear")),
            (2, 1, 0, 5)
        );
    }

    #[tokio::test(start_paused = true)]
    async fn used_tokens_survive_a_new_url_and_refill_at_the_new_rate() {
        let (state, now) = (RetainedState::default(), Instant::now());
        let taken = |parameters: &str, seconds: u64| {
            let limit = TpsLimitFilter::new(&url(parameters), &state);
            (0..99)
                .filter(|_| limit.try_acquire("say", now + SECOND * seconds as u32))
                .count()
        };
        assert_eq!(taken("tps=60", 0), 60);
        assert_eq!((taken("tps=60&weight=7", 0), taken("tps=60&weight=8", 1)), (0, 1));
        assert_eq!(taken("tps=10&tps.interval=1000", 1), 0);
        assert_eq!(
            taken("tps=10&tps.interval=1000", 2),
            10,
            "the longer interval no longer applies"
        );
    }
}
