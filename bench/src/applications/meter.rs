//! The figures that most phases share: the traffic and incidents of the processes, and the resources of the server and
//! of the load generator.

use std::sync::Arc;
use std::time::{Duration, Instant};

use anyhow::Result;
use parking_lot::Mutex;
use tokio::task::JoinSet;
use tokio::time::sleep;

use super::client::Incident;
use super::population::Population;
use super::result::Figures;
use crate::host;

const SAMPLE_INTERVAL: Duration = Duration::from_millis(100);

/// Measures from its start until [`PhaseMeter::finish`]. The members must keep running during that time.
pub(super) struct PhaseMeter {
    /// Empty for an external server.
    members: Vec<u32>,
    started_at: Instant,
    server_cpu_before: Duration,
    generator_cpu_before: Duration,
    peaks: Arc<Mutex<Peaks>>,
    _samplers: JoinSet<()>,
}

#[derive(Default)]
struct Peaks {
    resident_bytes: u64,
    /// How late a timer fired on the threads of the processes. If it comes near the request timeout, the load
    /// generator has caused timeouts itself.
    generator_lag: Duration,
}

impl PhaseMeter {
    pub(super) fn start(population: &Population, members: Vec<u32>) -> Result<PhaseMeter> {
        let peaks = Arc::new(Mutex::new(Peaks::default()));
        let mut samplers = JoinSet::new();
        samplers.spawn(sample_memory(members.clone(), Arc::clone(&peaks)));
        samplers.spawn_on(sample_lag(Arc::clone(&peaks)), population.runtime());
        Ok(PhaseMeter {
            started_at: Instant::now(),
            server_cpu_before: host::cpu_time(&members)?,
            generator_cpu_before: generator_cpu_time()?,
            members,
            peaks,
            _samplers: samplers,
        })
    }

    /// The figures of the processes cover the whole phase, also the time before the meter started.
    pub(super) fn finish(self, population: &Population) -> Result<Figures> {
        let mut figures = process_figures(population);
        let peaks = std::mem::take(&mut *self.peaks.lock());
        figures.add_number("duration of the phase, s", self.started_at.elapsed().as_secs_f64());
        if self.members.is_empty() {
            figures.add("server CPU and memory", "not measured");
        } else {
            let cpu_time = host::cpu_time(&self.members)? - self.server_cpu_before;
            figures.add_number("server CPU, s", cpu_time.as_secs_f64());
            figures.add_number("server peak resident memory, MB", peaks.resident_bytes as f64 / 1e6);
        }
        let cpu_time = generator_cpu_time()? - self.generator_cpu_before;
        figures.add_number("load generator CPU, s", cpu_time.as_secs_f64());
        figures.add_number(
            "load generator longest lag, ms",
            peaks.generator_lag.as_secs_f64() * 1e3,
        );
        Ok(figures)
    }
}

/// The sum over all members.
pub(super) fn resident_bytes(members: &[u32]) -> Result<u64> {
    members.iter().copied().map(host::resident_bytes).sum()
}

fn process_figures(population: &Population) -> Figures {
    let counters = population.context.take_counters();
    let mut figures = Figures::default();
    figures.add_count("pushes", counters.pushes);
    figures.add_number("received, MB", counters.received_bytes as f64 / 1e6);
    figures.add_count(
        "live instances that subscribers saw disappear",
        population.expected.take_disappeared(),
    );
    figures.add_count("timeouts", counters.total(Incident::is_timeout));
    figures.add_count("error responses", counters.total(Incident::is_error_response));
    for (incident, count) in counters.incidents {
        figures.add_count(incident, count);
    }
    figures
}

fn generator_cpu_time() -> Result<Duration> {
    host::cpu_time(&[std::process::id()])
}

/// Ends if a member exits, which [`PhaseMeter::finish`] or the check after the phase reports.
async fn sample_memory(members: Vec<u32>, peaks: Arc<Mutex<Peaks>>) {
    while let Ok(bytes) = resident_bytes(&members) {
        {
            let mut peaks = peaks.lock();
            peaks.resident_bytes = peaks.resident_bytes.max(bytes);
        }
        sleep(SAMPLE_INTERVAL).await;
    }
}

async fn sample_lag(peaks: Arc<Mutex<Peaks>>) {
    loop {
        let due_at = Instant::now() + SAMPLE_INTERVAL;
        sleep(SAMPLE_INTERVAL).await;
        let mut peaks = peaks.lock();
        peaks.generator_lag = peaks.generator_lag.max(due_at.elapsed());
    }
}
