//! Deterministic simulation of Orana. One seed determines a whole world: servers, clients, operators and faults.
//!
//! ```text
//!  seed ─▶ plan.rs ─▶ deployment.rs ─┬─▶ cluster/    real servers and load balancers
//!                                    ├─▶ faults/     crashes, partitions, clocks, disks, restores
//!                                    └─▶ workload/ ─▶ clients/ ─▶ model/history.rs ─▶ invariants/
//! ```
//!
//! Everything runs on `os/`. Some seeds go to `consensus/` instead, which stresses Raft and leases with much shorter
//! timeouts, or to `sequential/`, which compares every view after each operation.
//! `docs/internals/simulation.md` explains how to run and extend the simulator.
#![cfg(target_os = "linux")]
#![allow(clippy::print_stdout, reason = "reports are the output of this program")]

mod clients;
mod cluster;
mod consensus;
mod deployment;
mod faults;
mod hooks;
mod invariants;
mod model;
mod os;
mod plan;
mod planted_bugs;
mod replay;
mod search;
mod sequential;
mod timeline;
mod workload;

use std::process::ExitCode;
use std::time::{Instant, SystemTime};

use clap::{ArgGroup, Parser};
use orana_api::TimeSpan;
use orana_member::simulation::Bug;

/// Runs simulated clusters and checks Orana's guarantees
#[derive(Parser)]
#[command(bin_name = "cargo xtask simulate", group = ArgGroup::new("mode").required(true))]
struct Arguments {
    /// Run new seeds for this long, such as 20m
    #[arg(long = "for", group = "mode")]
    duration: Option<TimeSpan>,
    /// Run this many seeds
    #[arg(long, group = "mode")]
    count: Option<usize>,
    /// The first seed of --for or --count [default: from the clock]
    #[arg(long)]
    from: Option<u64>,
    /// Run only the seeds whose world has a hostile account
    #[arg(long, conflicts_with_all = ["seed", "planted_bugs"])]
    hostile: bool,
    /// Run only the seeds whose world has staged rollouts and a readiness gate
    #[arg(long, conflicts_with_all = ["seed", "planted_bugs", "hostile"])]
    rollouts: bool,
    /// Run only the seeds whose world has Kubernetes pods
    #[arg(long, conflicts_with_all = ["seed", "planted_bugs", "hostile", "rollouts"])]
    pods: bool,
    /// Replay one seed
    #[arg(long, group = "mode")]
    seed: Option<u64>,
    /// Print the whole history of --seed, with the logs of its servers
    #[arg(long, requires = "seed")]
    verbose: bool,
    /// Plant a deliberate bug in the servers of --seed
    #[arg(long, requires = "seed", value_name = "BUG", value_parser = planted_bugs::parse)]
    plant: Option<Bug>,
    /// Check that every deliberate bug is caught
    #[arg(long, group = "mode")]
    planted_bugs: bool,
}

fn has_hostile_account(seed: u64) -> bool {
    os::random::set_seed(seed);
    replay::WorldKind::of(seed) == replay::WorldKind::Deployment && plan::Plan::draw().hostile.is_some()
}

/// Runs the command line of this process.
pub fn main() -> ExitCode {
    let arguments = Arguments::parse();
    if let Some(seed) = arguments.seed {
        replay::run(seed, arguments.plant, arguments.verbose);
    }
    let has_passed = if arguments.planted_bugs {
        planted_bugs::check()
    } else {
        let first = arguments
            .from
            .unwrap_or_else(|| SystemTime::UNIX_EPOCH.elapsed().unwrap_or_default().as_millis() as u64);
        println!("starting at seed {first}");
        let started = Instant::now();
        let has_time = |_: &u64| {
            arguments
                .duration
                .is_none_or(|TimeSpan(limit)| started.elapsed() < limit)
        };
        search::run(
            (first..=u64::MAX)
                .filter(|seed| !arguments.hostile || has_hostile_account(*seed))
                .filter(|seed| !arguments.rollouts || replay::WorldKind::of(*seed) == replay::WorldKind::Rollouts)
                .filter(|seed| !arguments.pods || replay::WorldKind::of(*seed) == replay::WorldKind::Pods)
                .take(arguments.count.unwrap_or(usize::MAX))
                .take_while(has_time),
        )
    };
    if has_passed {
        ExitCode::SUCCESS
    } else {
        ExitCode::FAILURE
    }
}
