//! Checks the health of a server from outside: memory, file descriptors, and panics in its log.

use std::{fs, thread, time::Duration};

use anyhow::{Context, Result, ensure};

use crate::host::process::LogFile;
use crate::scenario::eventually;
use crate::servers::test_server::TestServer;

const MIB: u64 = 1 << 20;

/// Current resident memory of a process in MiB.
pub fn resident_mib(process: u32) -> Result<u64> {
    status(process, "VmRSS:")
}

/// Peak resident memory of a process in MiB.
pub fn peak_mib(process: u32) -> Result<u64> {
    status(process, "VmHWM:")
}

fn status(process: u32, field: &str) -> Result<u64> {
    let text = fs::read_to_string(format!("/proc/{process}/status")).context("the process is gone")?;
    let line = text.lines().find_map(|line| line.strip_prefix(field));
    let kib = line.and_then(|rest| rest.split_whitespace().next());
    let kib: u64 = kib.with_context(|| format!("no {field}"))?.parse()?;
    Ok(kib * 1024 / MIB)
}

/// The CPU time that all threads of a process have used, in steps of a clock tick.
pub fn cpu_time(process: u32) -> Result<Duration> {
    /// The position of `utime` after the name of the program; see proc_pid_stat(5). `stime` follows it.
    const USER_TIME_FIELD: usize = 11;
    let stat = fs::read_to_string(format!("/proc/{process}/stat")).context("the process is gone")?;
    let (_, fields) = stat.rsplit_once(") ").context("no name in the status")?;
    let times = fields.split(' ').skip(USER_TIME_FIELD).take(2);
    let ticks = times.map(str::parse::<u64>).sum::<Result<u64, _>>()?;
    Ok(Duration::from_millis(
        ticks * 1_000 / rustix::param::clock_ticks_per_second(),
    ))
}

/// Number of open file descriptors of a process.
pub fn descriptors(process: u32) -> Result<usize> {
    Ok(fs::read_dir(format!("/proc/{process}/fd"))?.count())
}

/// Number of threads of a process.
pub fn threads(process: u32) -> Result<usize> {
    Ok(fs::read_dir(format!("/proc/{process}/task"))?.count())
}

/// Checks that the server is running and that its log has no panic.
pub fn ensure_healthy(server: &mut TestServer) -> Result<()> {
    if let Some(status) = server.exit_status()? {
        anyhow::bail!("the server has ended with {status}:\n{}", server.log().tail(20));
    }
    ensure_no_panic(server.log())
}

/// Checks that the log has no panic.
pub fn ensure_no_panic(log: &LogFile) -> Result<()> {
    let text = log.text_from(0);
    let bad = text.lines().find(|line| line.contains("panicked"));
    ensure!(bad.is_none(), "the server's log says: {}", bad.unwrap_or_default());
    Ok(())
}

/// The complete lines of the log, from byte `start` on, that contain all of `words`.
pub fn lines(log: &LogFile, start: usize, words: &[&str]) -> Vec<String> {
    let text = log.text_from(start);
    let whole = text.rsplit_once('\n').map_or("", |(whole, _)| whole);
    let found = whole
        .lines()
        .filter(|line| words.iter().all(|word| line.contains(word)));
    found.map(str::to_owned).collect()
}

/// Waits for a line of the log, from byte `start` on, that contains all of `words`.
pub fn wait_for_line(log: &LogFile, start: usize, words: &[&str], timeout: Duration) -> Result<String> {
    eventually(timeout, || {
        let found = lines(log, start, words).into_iter().next();
        found.with_context(|| format!("no line with {words:?} in the log:\n{}", log.tail(10)))
    })
}

/// Waits until the server has at most `bound` open file descriptors.
pub fn wait_for_descriptors(process: u32, bound: usize, timeout: Duration) -> Result<()> {
    eventually(timeout, || {
        let open = descriptors(process)?;
        ensure!(
            open <= bound,
            "{open} file descriptors are open, at most {bound} expected"
        );
        Ok(())
    })
}

/// The peak resident memory in MiB while `work` runs.
pub fn peak_while<T>(process: u32, work: impl FnOnce() -> Result<T>) -> Result<(u64, T)> {
    let done = std::sync::atomic::AtomicBool::new(false);
    thread::scope(|scope| {
        let watch = scope.spawn(|| -> Result<u64> {
            let mut peak = resident_mib(process)?;
            while !done.load(std::sync::atomic::Ordering::Relaxed) {
                thread::sleep(Duration::from_millis(5));
                peak = peak.max(resident_mib(process)?);
            }
            Ok(peak)
        });
        let outcome = work();
        done.store(true, std::sync::atomic::Ordering::Relaxed);
        let peak = watch
            .join()
            .map_err(|_| anyhow::anyhow!("the measuring thread panicked"))?;
        Ok((peak?, outcome?))
    })
}
