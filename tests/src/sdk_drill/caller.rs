//! Calls a service at a steady rate. A slow or failed call does not delay the next one.

use std::collections::BTreeMap;
use std::sync::atomic::{AtomicI32, Ordering};
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;

use tokio::sync::Semaphore;
use tokio::time::MissedTickBehavior;

use super::greeter::{Greeter, GreeterClient};

/// Number of errors that are logged between two counts.
const MAX_LOGGED_ERRORS: u64 = 20;

/// Maximum number of calls in flight. Beyond it the rate drops.
const MAX_IN_FLIGHT: usize = 16_384;

/// Calls a service and counts the results.
#[derive(Clone)]
pub struct SteadyCaller(Arc<CallerState>);

struct CallerState {
    greeter: GreeterClient,
    set_delay: AtomicI32,
    tally: Mutex<CallTally>,
}

#[derive(Default)]
struct CallTally {
    ok: u64,
    failed: u64,
    by: BTreeMap<String, u64>,
}

impl SteadyCaller {
    /// A caller that has not started.
    pub fn new(greeter: GreeterClient) -> SteadyCaller {
        SteadyCaller(Arc::new(CallerState {
            greeter,
            set_delay: AtomicI32::new(0),
            tally: Mutex::default(),
        }))
    }

    /// Makes each call take `millis` milliseconds at the provider from now on.
    pub fn set_delay(&self, millis: i32) {
        self.0.set_delay.store(millis, Ordering::Relaxed);
    }

    /// Calls until the first call succeeds.
    pub async fn first_response(&self) {
        while let Err(error) = self.0.greeter.greet("first".to_owned(), 0).await {
            eprintln!("not yet: {error}");
            tokio::time::sleep(Duration::from_millis(10)).await;
        }
    }

    /// Calls `rate` times per second and never returns.
    pub async fn run(&self, rate: u32) {
        let under_way = Arc::new(Semaphore::new(MAX_IN_FLIGHT));
        let mut tick = tokio::time::interval(Duration::from_secs(1) / rate.max(1));
        // Delayed calls are sent as soon as possible, so that the number of calls measures the time.
        tick.set_missed_tick_behavior(MissedTickBehavior::Burst);
        loop {
            tick.tick().await;
            let Ok(permit) = Arc::clone(&under_way).acquire_owned().await else {
                return;
            };
            let shared = Arc::clone(&self.0);
            tokio::spawn(async move {
                let delay = shared.set_delay.load(Ordering::Relaxed);
                let response = shared.greeter.greet("again".to_owned(), delay).await;
                shared.record(response);
                drop(permit);
            });
        }
    }

    /// Returns `CALLS ok=N failed=N PORT=N …` and resets the counts.
    pub fn take_counts(&self) -> String {
        let tally = std::mem::take(&mut *self.0.tally.lock().unwrap_or_else(PoisonError::into_inner));
        let by = tally.by.iter().map(|(port, count)| format!(" {port}={count}"));
        format!(
            "CALLS ok={} failed={}{}",
            tally.ok,
            tally.failed,
            by.collect::<String>()
        )
    }
}

impl CallerState {
    fn record(&self, response: orana::Result<String>) {
        let mut tally = self.tally.lock().unwrap_or_else(PoisonError::into_inner);
        match response {
            Ok(response) => {
                let port = response.split(' ').next().unwrap_or_default();
                tally.ok += 1;
                *tally.by.entry(port.to_owned()).or_default() += 1;
            }
            Err(error) => {
                tally.failed += 1;
                if tally.failed <= MAX_LOGGED_ERRORS {
                    eprintln!("ERROR {error}");
                }
            }
        }
    }
}
