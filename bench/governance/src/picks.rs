//! Measures a pick: the selection of a provider for an invocation, through directory, rules and load
//! balancer.

use std::hint::black_box;
use std::sync::Arc;
use std::time::{Duration, Instant};

use anyhow::{Context, Result, ensure};
use orana_core::{BoxFuture, Invocation, Invoker, RpcError, RpcReply};
use orana_routing::cluster::FailfastCluster;
use orana_routing::{Cluster, ClusterInvoker, Picker};
use tokio::runtime::Handle;

use crate::allocator::allocations;

/// The best of several rounds.
#[derive(Clone, Copy, Debug)]
pub(crate) struct PickResult {
    pub(crate) nanos: f64,
    /// Allocations per pick after the warm-up.
    pub(crate) allocations: f64,
    /// Number of providers that the rules leave for the first call.
    pub(crate) candidates: usize,
}

/// Duration of the measurement.
#[derive(Clone, Copy, Debug)]
pub(crate) struct MeasurementSettings {
    pub(crate) rounds: u32,
    pub(crate) round: Duration,
    pub(crate) threads: usize,
}

/// A cluster strategy that makes no call. It passes the picker to a function.
pub(crate) struct PickerCluster<F>(pub(crate) F);

impl<F: Fn(&Picker<'_>) -> Result<(), RpcError> + Send + Sync + 'static> Cluster for PickerCluster<F> {
    fn execute<'a>(&'a self, _: &'a Invocation, picker: Picker<'a>) -> BoxFuture<'a, Result<RpcReply, RpcError>> {
        let done = (self.0)(&picker);
        Box::pin(async { done.map(|()| RpcReply::null()) })
    }
}

/// Picks providers for these calls in turn, on the given number of threads. `invoker` creates an invoker
/// with the given cluster strategy.
pub(crate) fn measure(
    handle: &Handle,
    settings: MeasurementSettings,
    calls: &Arc<Vec<Invocation>>,
    invoker: impl Fn(Box<dyn Cluster>) -> ClusterInvoker,
) -> Result<PickResult> {
    let (sender, results) = std::sync::mpsc::channel();
    let shared = Arc::clone(calls);
    let invoker = Arc::new(invoker(Box::new(PickerCluster(move |picker: &Picker<'_>| {
        let sample = best(picker, &shared, settings)?;
        // The receiver may have been dropped after an error.
        let _ = sender.send(sample);
        Ok(())
    }))));
    let call = calls.first().context("no call")?.clone();
    let threads: Vec<_> = (0..settings.threads)
        .map(|_| {
            let (handle, invoker, call) = (handle.clone(), Arc::clone(&invoker), call.clone());
            std::thread::spawn(move || handle.block_on(invoker.invoke(&call)).map(|_| ()))
        })
        .collect();
    for thread in threads {
        thread.join().ok().context("a thread panicked")??;
    }
    drop(invoker);
    let samples: Vec<PickResult> = results.try_iter().collect();
    ensure!(samples.len() == settings.threads, "a thread measured nothing");
    // The slowest thread counts.
    let slowest = samples
        .into_iter()
        .max_by(|one, other| one.nanos.total_cmp(&other.nanos));
    slowest.context("no thread")
}

fn best(picker: &Picker<'_>, calls: &[Invocation], settings: MeasurementSettings) -> Result<PickResult, RpcError> {
    let candidates = match calls.first() {
        Some(call) => picker.pick(call, &[])?.candidate_count,
        None => 0,
    };
    round(picker, calls, settings.round / 2)?;
    let mut best = round(picker, calls, settings.round)?;
    for _ in 1..settings.rounds {
        let next = round(picker, calls, settings.round)?;
        best = if next.nanos < best.nanos { next } else { best };
    }
    Ok(PickResult { candidates, ..best })
}

fn round(picker: &Picker<'_>, calls: &[Invocation], length: Duration) -> Result<PickResult, RpcError> {
    let before = allocations();
    let started_at = Instant::now();
    let mut picks = 0_u32;
    loop {
        for call in calls {
            black_box(picker.pick(black_box(call), &[])?);
            picks += 1;
        }
        let elapsed = started_at.elapsed();
        if elapsed >= length {
            #[allow(clippy::cast_precision_loss, reason = "a rate")]
            return Ok(PickResult {
                nanos: elapsed.as_secs_f64() * 1e9 / f64::from(picks),
                allocations: (allocations() - before) as f64 / f64::from(picks),
                candidates: 0,
            });
        }
    }
}

/// Measures complete calls that are answered immediately. One of the allocations is the reply.
pub(crate) fn whole_call(
    handle: &Handle,
    settings: MeasurementSettings,
    calls: &[Invocation],
    invoker: impl Fn(Box<dyn Cluster>) -> ClusterInvoker,
) -> Result<PickResult> {
    let invoker = invoker(Box::new(FailfastCluster));
    let calling = async {
        let mut best: Option<PickResult> = None;
        for _ in 0..=settings.rounds {
            let before = allocations();
            let started_at = Instant::now();
            let mut made = 0_u32;
            while started_at.elapsed() < settings.round {
                for call in calls {
                    black_box(invoker.invoke(call).await?);
                    made += 1;
                }
            }
            #[allow(clippy::cast_precision_loss, reason = "a rate")]
            let sample = PickResult {
                nanos: started_at.elapsed().as_secs_f64() * 1e9 / f64::from(made),
                allocations: (allocations() - before) as f64 / f64::from(made),
                candidates: 0,
            };
            best = best.filter(|best| best.nanos <= sample.nanos).or(Some(sample));
        }
        best.context("no round")
    };
    handle.block_on(calling)
}
