//! A latency probe: a client that only sends pings, to detect whether other clients slow the server
//! down. Beside it, another client writes to a missing node, so that a delay of writes also delays
//! pings.

use std::{
    fmt, fs,
    sync::{
        Arc,
        atomic::{AtomicBool, Ordering},
    },
    thread::{self, JoinHandle},
    time::{Duration, Instant},
};

use anyhow::{Context, Result, anyhow, ensure};
use orana_wire::zookeeper::ClientRequest;

use crate::{raw_client::RawClient, requests, test_server::TestServer};

/// Interval between two pings.
const INTERVAL: Duration = Duration::from_millis(5);
/// Maximum latency of a ping on a quiet machine.
pub const MAX_LATENCY: Duration = Duration::from_millis(200);
/// On a quiet machine, other processes use at most this share of the processor time.
const QUIET_MACHINE_LOAD: f64 = 0.25;

/// A running probe, until [`stop`](LatencyProbe::stop).
#[derive(Debug)]
pub struct LatencyProbe {
    stopped: Arc<AtomicBool>,
    pings: JoinHandle<Result<(usize, Duration)>>,
    writes: JoinHandle<Result<Duration>>,
    sleeps: JoinHandle<Duration>,
    before: CpuTime,
    server: u32,
}

/// The measured latencies.
#[derive(Debug, Clone, Copy)]
pub struct ProbeReport {
    /// Number of answered pings.
    pub pings: usize,
    /// The longest latency of a ping.
    pub worst: Duration,
    /// The longest latency of a write.
    pub worst_write: Duration,
    /// The longest delay of a sleeping thread of the test. This is the delay that the machine itself
    /// adds.
    pub noise: Duration,
    /// Share of the processor time that other processes used.
    pub foreign: f64,
}

/// Processor time in ticks of the kernel.
#[derive(Debug, Clone, Copy)]
struct CpuTime {
    /// Total time, including idle time.
    total: u64,
    /// Time that was not idle.
    busy: u64,
    /// Time that the server and this test used.
    ours: u64,
}

impl CpuTime {
    fn now(server: u32) -> Result<CpuTime> {
        let text = fs::read_to_string("/proc/stat")?;
        let line = text.lines().next().context("/proc/stat is empty")?;
        let numbers = line.split_whitespace().skip(1).take(8).map(str::parse);
        let numbers = numbers.collect::<Result<Vec<u64>, _>>()?;
        let total = numbers.iter().sum();
        let idle: u64 = numbers.iter().skip(3).take(2).sum();
        let ours = cpu_ticks(server)? + cpu_ticks(std::process::id())?;
        Ok(CpuTime {
            total,
            busy: total - idle,
            ours,
        })
    }

    fn foreign_since(self, before: CpuTime) -> f64 {
        let busy = (self.busy - before.busy).saturating_sub(self.ours - before.ours);
        busy as f64 / (self.total - before.total).max(1) as f64
    }
}

/// User and system time of a process.
fn cpu_ticks(process: u32) -> Result<u64> {
    let text = fs::read_to_string(format!("/proc/{process}/stat"))?;
    // The name before the last parenthesis can contain spaces.
    let (_, fields) = text.rsplit_once(')').context("no name")?;
    let times = fields.split_whitespace().skip(11).take(2).map(str::parse::<u64>);
    Ok(times.collect::<Result<Vec<_>, _>>()?.iter().sum())
}

impl LatencyProbe {
    /// Connects to the server and starts the probe.
    pub fn start(server: &mut TestServer) -> Result<LatencyProbe> {
        let (port, server) = (server.port(), server.process()?.id());
        let before = CpuTime::now(server)?;
        let mut client = RawClient::connect(port, 10_000)?;
        let stopped = Arc::new(AtomicBool::new(false));
        let mut writer = RawClient::connect(port, 10_000)?;
        let [stop, stop_writes, stop_sleeps] = [&stopped; 3].map(Arc::clone);
        let pings = thread::spawn(move || {
            let (mut pings, mut worst) = (0, Duration::ZERO);
            while !stop.load(Ordering::Relaxed) {
                let start = Instant::now();
                let answer = client.call(&ClientRequest::Ping);
                answer.with_context(|| format!("the probe failed after {pings} pings"))?;
                worst = worst.max(start.elapsed());
                pings += 1;
                thread::sleep(INTERVAL);
            }
            client.close()?;
            Ok((pings, worst))
        });
        let writes = thread::spawn(move || {
            let mut worst = Duration::ZERO;
            while !stop_writes.load(Ordering::Relaxed) {
                let start = Instant::now();
                let answer = writer.call(&requests::set_data("/missing", b""));
                answer.context("the write of the probe failed")?;
                worst = worst.max(start.elapsed());
                thread::sleep(4 * INTERVAL);
            }
            writer.close()?;
            Ok(worst)
        });
        let sleeps = thread::spawn(move || {
            let mut worst = Duration::ZERO;
            while !stop_sleeps.load(Ordering::Relaxed) {
                let start = Instant::now();
                thread::sleep(INTERVAL);
                worst = worst.max(start.elapsed().saturating_sub(INTERVAL));
            }
            worst
        });
        Ok(LatencyProbe {
            stopped,
            pings,
            writes,
            sleeps,
            before,
            server,
        })
    }

    /// Stops the probe and returns its measurements.
    pub fn stop(self) -> Result<ProbeReport> {
        self.stopped.store(true, Ordering::Relaxed);
        let (pings, worst) = self
            .pings
            .join()
            .map_err(|_| anyhow!("the pinging thread panicked"))??;
        let worst_write = self
            .writes
            .join()
            .map_err(|_| anyhow!("the writing thread panicked"))??;
        let noise = self
            .sleeps
            .join()
            .map_err(|_| anyhow!("the sleeping thread panicked"))?;
        let foreign = CpuTime::now(self.server)?.foreign_since(self.before);
        Ok(ProbeReport {
            pings,
            worst,
            worst_write,
            noise,
            foreign,
        })
    }

    /// Stops the probe. Fails if a ping took longer than [`ProbeReport::allowed_latency`].
    pub fn ensure_undisturbed(self) -> Result<ProbeReport> {
        let report = self.stop()?;
        ensure!(
            report.worst <= report.allowed_latency(),
            "other clients are too slow: {report}; at most {:.0?} allowed",
            report.allowed_latency()
        );
        Ok(report)
    }
}

impl ProbeReport {
    /// Whether the server and the test had the machine nearly to themselves.
    pub fn is_quiet(&self) -> bool {
        self.foreign <= QUIET_MACHINE_LOAD
    }

    /// The maximum latency of a ping: [`MAX_LATENCY`] on a quiet machine. Otherwise it is scaled by the
    /// share of processor time that remained, and the delay of the machine is added.
    pub fn allowed_latency(&self) -> Duration {
        if self.is_quiet() {
            MAX_LATENCY
        } else {
            MAX_LATENCY.div_f64((1.0 - self.foreign).max(0.2)) + self.noise
        }
    }
}

impl fmt::Display for ProbeReport {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let ProbeReport {
            pings,
            worst,
            worst_write,
            noise,
            foreign,
        } = self;
        let bound = if self.is_quiet() { "unscaled" } else { "scaled" };
        let foreign = foreign * 100.0;
        write!(
            f,
            "{pings} pings, the slowest {worst:.1?} (the bound of {MAX_LATENCY:?} holds {bound}), the slowest write \
             {worst_write:.1?}, on a machine that oversleeps {noise:.1?} and gives {foreign:.0} % of its time to others"
        )
    }
}
