//! Runs the world of one seed in this process, and prints its report.

use std::collections::BTreeSet;
use std::fmt::Display;

use orana_member::simulation::Bug;

use crate::invariants::{self, known_bugs};
use crate::model::names::Topic;
use crate::os::clock::now;
use crate::plan::Plan;
use crate::{consensus, deployment, hooks, os, sequential, timeline};

/// The beginnings of the report's lines that `search.rs` reads.
pub(crate) const VIOLATION: &str = "violation: ";
pub(crate) const KNOWN_BUG: &str = "known bug: ";

/// Unoptimized futures of the server are large.
const STACK_BYTES: usize = 64 << 20;

#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum WorldKind {
    /// Whole servers, see `deployment.rs`.
    Deployment,
    /// Whole servers with staged rollouts and a readiness gate, see `workload/fleet.rs`.
    Rollouts,
    /// Whole servers that follow Kubernetes pods, see `workload/pods.rs`.
    Pods,
    /// One operation at a time, see `sequential/`.
    Sequential,
    /// Members without protocol adapters, see `consensus/`.
    Consensus { has_outages: bool },
}

impl WorldKind {
    pub(crate) fn of(seed: u64) -> WorldKind {
        match seed % 8 {
            3 => WorldKind::Consensus { has_outages: false },
            5 => WorldKind::Sequential,
            6 if seed % 16 == 6 => WorldKind::Rollouts,
            6 => WorldKind::Pods,
            7 => WorldKind::Consensus { has_outages: true },
            _ => WorldKind::Deployment,
        }
    }
}

/// Exits with status 0 if every invariant held, 1 after a violation, and 2 after a panic anywhere in the world.
pub(crate) fn run(seed: u64, planted_bug: Option<Bug>, is_verbose: bool) -> ! {
    let report_panic = std::panic::take_hook();
    std::panic::set_hook(Box::new(move |panic| {
        timeline::print_excerpt(Topic::Cluster, now());
        println!("{VIOLATION}{}", panic.to_string().replace('\n', " "));
        if is_verbose {
            report_panic(panic);
        }
        exit(2);
    }));
    let world = std::thread::Builder::new().stack_size(STACK_BYTES).spawn(move || {
        if is_verbose {
            timeline::print_everything();
        }
        os::boot(seed);
        hooks::install(planted_bug);
        let has_passed = match WorldKind::of(seed) {
            WorldKind::Deployment => run_deployment(Plan::draw()),
            WorldKind::Rollouts => run_deployment(Plan::draw_with_fleet()),
            WorldKind::Pods => run_deployment(Plan::draw_with_pods()),
            WorldKind::Sequential => report(sequential::run()),
            WorldKind::Consensus { has_outages } => report(consensus::run(has_outages)),
        };
        println!(
            "seed {seed}: {} simulated seconds, digest {:016x}",
            now().as_secs(),
            timeline::digest()
        );
        exit(if has_passed { 0 } else { 1 })
    });
    let _ = world.expect("a thread").join();
    unreachable!("the world exits the process")
}

fn run_deployment(plan: Plan) -> bool {
    let history = deployment::run(plan);
    let mut known = BTreeSet::new();
    let mut reported = BTreeSet::new();
    for violation in invariants::check(&history) {
        if let Some(bug) = known_bugs::find(&violation, &history.disturbances) {
            known.insert(format!("{} (issue {})", bug.summary, bug.issue));
            continue;
        }
        if reported.insert(violation.invariant) {
            timeline::print_excerpt(violation.topic, violation.at);
            println!(
                "{VIOLATION}{:?} at {:.3?}: {}",
                violation.invariant, violation.at, violation.description
            );
        }
    }
    known.iter().for_each(|bug| println!("{KNOWN_BUG}{bug}"));
    reported.is_empty()
}

/// Reports on a world that ends at its first violation. Returns whether it has passed.
fn report(outcome: Result<(), impl Display>) -> bool {
    let Err(violation) = outcome else {
        return true;
    };
    timeline::print_excerpt(Topic::Cluster, now());
    println!("{VIOLATION}{violation:#}");
    false
}

fn exit(status: i32) -> ! {
    os::disk::remove_root(std::process::id());
    // `exit` runs the thread-local destructors of its caller, and those of a world depend on each other.
    let _ = std::thread::spawn(move || std::process::exit(status)).join();
    unreachable!("the process has exited")
}
