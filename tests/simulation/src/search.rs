//! Runs many seeds. Each world gets a process of its own, because libraries keep counters and hash keys in statics.

use std::collections::BTreeMap;
use std::io::Read;
use std::process::{Command, ExitStatus, Stdio};
use std::sync::mpsc;
use std::time::{Duration, Instant};

use orana_member::simulation::Bug;
use parking_lot::Mutex;

use crate::os::disk;
use crate::replay::{KNOWN_BUG, VIOLATION};

/// A world that takes longer is stuck in a loop or a deadlock. `cargo test` runs about ten unoptimized worlds at once,
/// even on two cores.
const MAX_REAL_TIME: Duration = Duration::from_mins(if cfg!(debug_assertions) { 30 } else { 10 });

pub(crate) struct Report {
    status: ExitStatus,
    output: String,
}

#[derive(Default)]
struct Summary {
    seeds: usize,
    failed: Vec<u64>,
    known_bugs: BTreeMap<String, usize>,
}

impl Report {
    pub(crate) fn of(seed: u64, planted_bug: Option<Bug>) -> Report {
        let mut command = Command::new(std::env::current_exe().expect("the path of this binary"));
        command
            .arg(format!("--seed={seed}"))
            .args(planted_bug.map(|bug| format!("--plant={bug:?}")));
        let mut world = command.stdout(Stdio::piped()).spawn().expect("a process");
        let mut stdout = world.stdout.take().expect("a pipe");
        let (sender, finished) = mpsc::channel();
        std::thread::spawn(move || {
            let mut output = String::new();
            stdout.read_to_string(&mut output).expect("text");
            sender.send(output)
        });
        let output = finished.recv_timeout(MAX_REAL_TIME).unwrap_or_else(|_| {
            world.kill().expect("a child can be killed");
            format!("seed {seed} did not finish within {MAX_REAL_TIME:?}\n")
        });
        let status = world.wait().expect("an exit status");
        disk::remove_root(world.id());
        Report { status, output }
    }

    pub(crate) fn has_passed(&self) -> bool {
        self.status.success()
    }

    pub(crate) fn violation(&self) -> Option<&str> {
        self.lines_with(VIOLATION).next()
    }

    fn lines_with(&self, prefix: &str) -> impl Iterator<Item = &str> {
        self.output.lines().filter_map(move |line| line.strip_prefix(prefix))
    }
}

/// Calls `work` for each item, with one thread per CPU.
pub(crate) fn in_parallel<T>(items: impl Iterator<Item = T> + Send, work: impl Fn(T) + Sync) {
    let items = Mutex::new(items);
    let next = || items.lock().next();
    std::thread::scope(|scope| {
        for _ in 0..std::thread::available_parallelism().map_or(1, usize::from) {
            scope.spawn(|| std::iter::from_fn(next).for_each(&work));
        }
    });
}

/// Prints the report of each failing seed and a summary. Returns whether all seeds have passed.
pub(crate) fn run(seeds: impl Iterator<Item = u64> + Send) -> bool {
    let started = Instant::now();
    let summary = Mutex::new(Summary::default());
    in_parallel(seeds, |seed| {
        let report = Report::of(seed, None);
        let mut summary = summary.lock();
        summary.seeds += 1;
        for bug in report.lines_with(KNOWN_BUG) {
            *summary.known_bugs.entry(bug.to_owned()).or_default() += 1;
        }
        if !report.has_passed() {
            summary.failed.push(seed);
            println!(
                "{}FAILED ({}). Replay: cargo xtask simulate --seed {seed} --verbose\n",
                report.output, report.status
            );
        }
    });
    let Summary {
        seeds,
        failed,
        known_bugs,
    } = summary.into_inner();
    for (bug, count) in known_bugs {
        println!("{count} of the seeds hit a known bug: {bug}");
    }
    let per_minute = seeds as f64 * 60.0 / started.elapsed().as_secs_f64();
    println!("{seeds} seeds, {per_minute:.1} per minute; failed: {failed:?}");
    seeds > 0 && failed.is_empty()
}
