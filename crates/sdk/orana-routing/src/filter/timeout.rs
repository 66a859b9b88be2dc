//! `timeout` at a provider: logs a warning if a call takes longer than its caller waits
//! (`org.apache.dubbo.rpc.filter.TimeoutFilter`). It does not interrupt the call.

use std::time::Duration;

use orana_core::{Filter, Invocation, Invoker, ReplyFuture, ServiceUrl};
use tokio::time::Instant;

/// Warns about late calls of the service of the URL.
pub(super) struct TimeoutFilter {
    url: ServiceUrl,
}

impl TimeoutFilter {
    pub(super) fn new(url: &ServiceUrl) -> TimeoutFilter {
        TimeoutFilter { url: url.clone() }
    }
}

/// When the caller stops waiting: the deadline of the call, or else `now` plus the `timeout`
/// attachment. `None` if the caller sent neither.
fn caller_deadline(invocation: &Invocation, now: Instant) -> Option<Instant> {
    if let Some(deadline) = invocation.options.deadline {
        return Some(Instant::from_std(deadline));
    }
    let millis: u64 = invocation.attachments.get("timeout")?.parse().ok()?;
    now.checked_add(Duration::from_millis(millis)).filter(|_| millis > 0)
}

impl Filter for TimeoutFilter {
    fn invoke<'a>(&'a self, next: &'a dyn Invoker, invocation: &'a Invocation) -> ReplyFuture<'a> {
        let started = Instant::now();
        let Some(deadline) = caller_deadline(invocation, started) else {
            return next.invoke(invocation);
        };
        Box::pin(async move {
            let result = next.invoke(invocation).await;
            let ended = Instant::now();
            if ended > deadline {
                let elapsed = ended.saturating_duration_since(started).as_millis();
                tracing::warn!(
                    "invoke timed out. method: {} url is {}, invoke elapsed {elapsed} ms.",
                    invocation.method_name(),
                    super::display_url(&self.url),
                );
            }
            result
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::testing::invokers::call;

    #[tokio::test(start_paused = true)]
    async fn the_deadline_takes_precedence_over_the_timeout_attachment() {
        let now = Instant::now();
        let mut say = call("say");
        assert_eq!(caller_deadline(&say, now), None);
        say.attachments.set("timeout", "250");
        assert_eq!(caller_deadline(&say, now), Some(now + Duration::from_millis(250)));
        say.options.deadline = Some((now + Duration::from_millis(100)).into_std());
        assert_eq!(caller_deadline(&say, now), Some(now + Duration::from_millis(100)));
    }

    #[tokio::test(start_paused = true)]
    async fn an_invalid_timeout_is_ignored() {
        for text in ["", "soon", "-5", "0", "99999999999999999999"] {
            let mut say = call("say");
            say.attachments.set("timeout", text);
            assert_eq!(caller_deadline(&say, Instant::now()), None, "{text}");
        }
    }
}
