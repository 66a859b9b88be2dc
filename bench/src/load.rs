//! The load generator of all benchmarks.
//!
//! It is a closed loop: each caller sends its next request when it has checked the answer to the previous one.
//! The requests of a round have numbers, and the callers take them from one counter.

use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::{Duration, Instant};

use anyhow::{Context, Result};
use tokio::task::JoinSet;

use crate::host;
use crate::latency::LatencyHistogram;
use crate::result::{Metric, Sample};

/// A client that has one request in flight.
pub(crate) trait Caller: Send + 'static {
    /// Sends the request with this number, and fails unless its answer is right.
    fn call(&mut self, number: usize) -> impl Future<Output = Result<()>> + Send;
}

/// Sends the requests `0..count`. Returns how long each of them took, in no particular order.
pub(crate) async fn send(callers: Vec<impl Caller>, count: usize) -> Result<Vec<Duration>> {
    let next_number = Arc::new(AtomicUsize::new(0));
    let mut tasks = JoinSet::new();
    for caller in callers {
        tasks.spawn(keep_calling(caller, Arc::clone(&next_number), count));
    }
    let mut latencies = Vec::with_capacity(count);
    while let Some(finished) = tasks.join_next().await {
        latencies.extend(finished??);
    }
    Ok(latencies)
}

/// Sends the requests `0..count`. Returns throughput, latency, and the CPU time of the servers.
pub(crate) async fn measure(callers: Vec<impl Caller>, count: usize, server_processes: &[u32]) -> Result<Vec<Sample>> {
    let cpu_time_before = host::cpu_time(server_processes)?;
    let started_at = Instant::now();
    let latencies = send(callers, count).await?;
    let elapsed = started_at.elapsed();
    let cpu_time = host::cpu_time(server_processes)? - cpu_time_before;

    let requests = count as f64;
    Ok(vec![
        Metric::Throughput.sample(requests / elapsed.as_secs_f64()),
        Metric::LatencyP99.sample(LatencyHistogram::of(latencies)?.percentile_millis(99.0)),
        Metric::ProcessorTime.sample(cpu_time.as_secs_f64() * 1e6 / requests),
    ])
}

async fn keep_calling(mut caller: impl Caller, next_number: Arc<AtomicUsize>, count: usize) -> Result<Vec<Duration>> {
    let mut latencies = Vec::new();
    loop {
        let number = next_number.fetch_add(1, Ordering::Relaxed);
        if number >= count {
            return Ok(latencies);
        }
        let sent_at = Instant::now();
        caller.call(number).await.with_context(|| format!("request {number}"))?;
        latencies.push(sent_at.elapsed());
    }
}

#[cfg(test)]
mod tests {
    use std::sync::mpsc;

    use anyhow::ensure;

    use super::*;

    /// Reports each number, and gets a wrong answer to the request 100.
    #[derive(Clone)]
    struct ReportingCaller(mpsc::Sender<usize>);

    impl Caller for ReportingCaller {
        async fn call(&mut self, number: usize) -> Result<()> {
            self.0.send(number)?;
            tokio::task::yield_now().await;
            ensure!(number != 100, "a wrong answer");
            Ok(())
        }
    }

    #[tokio::test]
    async fn each_request_is_sent_once() {
        let (sender, receiver) = mpsc::channel();
        let latencies = send(vec![ReportingCaller(sender); 7], 100).await.unwrap();
        let mut numbers: Vec<_> = receiver.try_iter().collect();
        numbers.sort_unstable();
        assert_eq!(numbers, Vec::from_iter(0..100));
        assert_eq!(latencies.len(), 100);
    }

    #[tokio::test]
    async fn one_wrong_response_fails_the_round() {
        let (sender, _receiver) = mpsc::channel();
        let error = send(vec![ReportingCaller(sender); 7], 200).await.unwrap_err();
        assert_eq!(format!("{error:#}"), "request 100: a wrong answer");
    }
}
