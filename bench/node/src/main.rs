//! Measures a server member with many tree members (default: one million): the slowest write during a
//! snapshot, compared with the same writes before, and the start time. `cargo run --release -p bench-member
//! [NODES]`.
#![allow(clippy::print_stdout)] // the program prints its results

use std::sync::Arc;
use std::time::{Duration, Instant};

use anyhow::{Context, Result, ensure};
use orana_member::{Completion, MemberConfig, MemberError, MemberHandle, PendingWakeups};
use orana_state::{AclEntry, Command, CommandAction, CommandOutcome, NodeLifetime, State, WriteOp};
use tokio::sync::mpsc;

/// Number of members per directory.
const SIBLINGS: usize = 1000;
/// Minimum duration of each measurement.
const MIN_DURATION: Duration = Duration::from_secs(3);

#[tokio::main]
async fn main() -> Result<()> {
    let nodes: usize = match std::env::args().nth(1) {
        Some(text) => text.parse().context("invalid number of nodes")?,
        None => 1_000_000,
    };
    let dir = tempfile::tempdir()?;
    let config = MemberConfig {
        tick: Duration::from_secs(2),
        max_outstanding_bytes: 64 << 20,
        // The benchmark triggers snapshots itself.
        snapshot_log_bytes: u64::MAX,
        snapshot_log_entries: u64::MAX,
        ..MemberConfig::new(dir.path())
    };
    let member = MemberHandle::start(config.clone(), Default::default()).await?;
    let started = Instant::now();
    fill(&member, "", nodes).await?;
    println!("{nodes} nodes written in {:.1} s", started.elapsed().as_secs_f64());
    let before = slowest_write(&member, "before", || true).await?;
    println!(
        "slowest of sequential writes without a snapshot: {:.1} ms",
        millis(before)
    );
    member.stop(Duration::from_secs(5)).await;
    drop(member);

    // Starts with the same data and a limit that triggers a snapshot immediately.
    let config = MemberConfig {
        snapshot_log_entries: 1,
        ..config
    };
    let member = start(&config, "from the log").await?;
    let snapshot = member.status().last_snapshot;
    let during = slowest_write(&member, "during", || member.status().last_snapshot > snapshot).await?;
    println!(
        "slowest of sequential writes during a snapshot: {:.1} ms",
        millis(during)
    );
    ensure!(member.status().last_snapshot > snapshot, "no snapshot was written");
    fill(&member, "more-", nodes / 4).await?;
    let burst = member.status().last_log;
    let after = slowest_write(&member, "after", || member.status().last_snapshot > burst).await?;
    println!(
        "slowest during a snapshot right after {} more nodes: {:.1} ms",
        nodes / 4,
        millis(after)
    );
    member.stop(Duration::from_secs(5)).await;
    drop(member);
    let config = MemberConfig {
        snapshot_log_entries: u64::MAX,
        ..config
    };
    let member = start(&config, "from snapshot and log").await?;
    ensure!(member.state_stats().nodes > nodes, "nodes are missing");
    member.stop(Duration::from_secs(5)).await;
    Ok(())
}

async fn start(config: &MemberConfig, how: &str) -> Result<MemberHandle> {
    let started = Instant::now();
    let member = MemberHandle::start(config.clone(), Default::default()).await?;
    println!("start {how}: {:.2} s", started.elapsed().as_secs_f64());
    Ok(member)
}

async fn fill(member: &MemberHandle, prefix: &str, nodes: usize) -> Result<()> {
    let (results, mut done) = mpsc::unbounded_channel();
    let completion: Arc<dyn Completion> = Arc::new(ResultSender(results));
    let (mut sent, mut finished) = (0, 0);
    let total = nodes + nodes.div_ceil(SIBLINGS);
    let (mut directory, mut sibling) = (0, 0);
    while finished < total {
        while sent < total && sent - finished < 4096 {
            let path = match sibling {
                0 => format!("/{prefix}directory-{directory}"),
                at => format!("/{prefix}directory-{directory}/provider-{at}-of-an-application-with-a-name"),
            };
            member.submit(create(&path), 256, completion.clone(), 0);
            sent += 1;
            sibling += 1;
            if sibling > SIBLINGS {
                (directory, sibling) = (directory + 1, 0);
            }
        }
        let ok = done.recv().await.context("the member has stopped")?;
        ensure!(ok, "a write was refused");
        finished += 1;
    }
    Ok(())
}

/// Makes sequential writes until `is_done` returns true, at least for the minimum duration. Returns the
/// duration of the slowest write.
async fn slowest_write(member: &MemberHandle, phase: &str, is_done: impl Fn() -> bool) -> Result<Duration> {
    let (started, mut slowest_write, mut number) = (Instant::now(), Duration::ZERO, 0u64);
    let mut last_check = started;
    loop {
        let write_started = Instant::now();
        let path = format!("/slowest-{phase}-{number}");
        let outcome = member.propose(create(&path)).await?;
        ensure!(outcome.result.is_ok(), "a write was refused");
        slowest_write = slowest_write.max(write_started.elapsed());
        number += 1;
        if last_check.elapsed() > Duration::from_millis(100) {
            last_check = Instant::now();
            ensure!(started.elapsed() < Duration::from_secs(120), "no snapshot within 120 s");
            if started.elapsed() > MIN_DURATION && is_done() {
                return Ok(slowest_write);
            }
        }
    }
}

fn create(path: &str) -> Command {
    let write = WriteOp::Create {
        path: path.into(),
        data: Some(b"127.0.0.1".to_vec()),
        acl: vec![AclEntry::open()],
        lifetime: NodeLifetime::Persistent,
        sequential: false,
    };
    Command {
        issuer: None,
        identities: Arc::from([]),
        action: CommandAction::Write(write),
    }
}

fn millis(time: Duration) -> f64 {
    time.as_secs_f64() * 1000.0
}

/// Reports whether each write succeeded.
struct ResultSender(mpsc::UnboundedSender<bool>);

impl Completion for ResultSender {
    fn applied(&self, _tag: u64, _state: &State, outcome: CommandOutcome, _wakeups: &mut PendingWakeups) {
        // The receiver may have been dropped after an error.
        let _ = self.0.send(outcome.result.is_ok());
    }

    fn failed(&self, _tag: u64, _error: &MemberError, _wakeups: &mut PendingWakeups) {
        let _ = self.0.send(false);
    }
}
