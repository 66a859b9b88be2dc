//! The chaos test: real applications use three members behind HAProxy while faults are injected.
//!
//! A [`plan`] lists the faults. `runner` injects them into the `cluster` and the `applications`, and records what the
//! applications see in a `history`. Afterwards, `checks` judges that history and `timeline` prints it.
//! `docs/internals/chaos.md` describes the deployment and the time bounds.

mod applications;
mod checks;
mod cluster;
mod history;
mod kubelet;
mod observers;
pub mod plan;
pub mod pods;
pub mod releases;
mod runner;
pub mod rust_service;
mod timeline;

use std::{fs, thread};

use anyhow::{Result, anyhow, ensure};

use self::history::Recorder;
use self::plan::Episode;
use crate::TestScenario;

pub use self::applications::{build_programs, build_release_programs};

/// A run has more JVMs than there are permits, so it takes all of them.
pub const JVM_PERMITS: usize = crate::interop::jvm_permits::DEFAULT_PERMITS;

/// Runs the episodes one after the other and prints the timeline. The process must be in a
/// [private network](crate::host::network), and [`build_programs`] must have run outside of it.
///
/// # Errors
/// If a guarantee was violated, or the run could not be completed.
pub fn run(scenario: &TestScenario, episodes: impl Iterator<Item = Episode>) -> Result<()> {
    let recorder = Recorder::start();
    let outcome = runner::run(scenario, &recorder, episodes);

    // The history of an aborted run often explains why it was aborted.
    let history = recorder.history();
    let violations = checks::violations(&history);
    let timeline = timeline::render(&history, &violations);
    eprintln!("\n{timeline}");
    fs::write(scenario.dir().join("timeline.log"), timeline)?;

    outcome?;
    ensure!(violations.is_empty(), "the timeline has violations");
    Ok(())
}

/// Runs `action` for all items at once, and returns the results in the order of the items.
fn in_parallel<T: Send, R: Send>(
    items: impl IntoIterator<Item = T>,
    action: impl Fn(T) -> Result<R> + Sync,
) -> Result<Vec<R>> {
    thread::scope(|scope| {
        let threads = Vec::from_iter(items.into_iter().map(|item| scope.spawn(|| action(item))));
        let results = threads.into_iter().map(thread::ScopedJoinHandle::join);
        results
            .map(|result| result.map_err(|_| anyhow!("a thread has panicked"))?)
            .collect()
    })
}
