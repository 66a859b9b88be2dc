//! The one place where an unsent call waits: for a first connection, for the first reconnect after an orderly close, or for
//! rules and metadata that are being read. The picker decides whether there is something to wait for; this file bounds it.

use std::time::Duration;

use futures_util::future::select_all;
use orana_core::{BoxFuture, Invocation};
use tokio::time::{Instant, timeout_at};

use crate::pick_context::PickContext;

/// Outlasts the default limits of a connection attempt and of a read of rules, which are 3 seconds.
const MAX_WAIT: Duration = Duration::from_secs(5);

/// The calls of one reference that may wait at a time.
pub(crate) const MAX_WAITING_CALLS: usize = 10_000;

/// The time that one attempt may spend before it is sent. It is as long as the timeout of the attempt, and comes on top of it.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct CallWait {
    /// `None` until the call is delayed for the first time.
    end: Option<Instant>,
}

impl CallWait {
    /// Whether the call may be delayed further. The first use starts the clock.
    pub(crate) fn has_time(&mut self, context: &PickContext, invocation: &Invocation) -> bool {
        Instant::now() < self.end(context, invocation)
    }

    /// Waits for the first of `events`, which must not be empty. Returns false if the wait is over instead.
    pub(crate) async fn for_any(
        &mut self,
        events: Vec<BoxFuture<'static, ()>>,
        context: &PickContext,
        invocation: &Invocation,
    ) -> bool {
        let Ok(_place) = context.waiting_calls.try_acquire() else {
            self.end = Some(Instant::now());
            return false;
        };
        let end = self.end(context, invocation);
        Instant::now() < end && timeout_at(end, select_all(events)).await.is_ok()
    }

    fn end(&mut self, context: &PickContext, invocation: &Invocation) -> Instant {
        *self.end.get_or_insert_with(|| {
            let configured = || {
                let consumer = context.directory.configured_consumer();
                consumer.method_timeout(&invocation.effective_method_name())
            };
            let mut limit = invocation.options.timeout.unwrap_or_else(configured).min(MAX_WAIT);
            if let Some(deadline) = invocation.options.deadline {
                // A deadline also covers the attempt, which may have to go to another provider.
                limit = limit.min(deadline.saturating_duration_since(std::time::Instant::now()) / 2);
            }
            Instant::now() + limit
        })
    }
}
