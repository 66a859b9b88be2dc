//! `cargo xtask bench applications`: thousands of Spring Cloud Alibaba processes use one Nacos server at once.
//!
//! The other benchmarks measure one operation at a time. This one shows how pushes, requests and reconnects affect
//! each other. A [`population`] of [`process`]es follows a [`plan`], each with two [`client`]s, against a [`target`].
//! Each [`phase`] disturbs that [`testbed`], and measures how long it takes until all lists are as [`expected`], what
//! that costs ([`meter`]), and how it delays a [`bystander`].

mod arguments;
mod bystander;
mod client;
mod expected;
mod meter;
mod phase;
mod plan;
mod population;
mod process;
pub(crate) mod request_costs;
mod result;
pub(crate) mod scaling;
mod target;
mod testbed;

use anyhow::{Context, Result, ensure};
use clap::{Parser, ValueEnum};

pub(crate) use self::arguments::ApplicationArguments;
use self::phase::Phase;
pub(crate) use self::result::ApplicationsResult;
use self::testbed::Testbed;
use crate::benchmark::RunSize;

/// The runs of the complete report.
const REPORTED_RUNS: [&[&str]; 3] = [
    &["--phases=cold-start,change,rolling,gated-rolling,rollout,restart,overload"],
    // After a cold start, additional processes would fit into the memory that the allocator has kept.
    &["--phases=memory"],
    &["--phases=failover", "--members=3"],
];

/// Runs the phases, and prints the rows of each one as soon as it ends.
pub(crate) async fn run(arguments: &ApplicationArguments) -> Result<ApplicationsResult> {
    let phases = match arguments.phases.as_slice() {
        [] => Phase::value_variants(),
        selected => selected,
    };
    ensure!(
        !phases[1..].contains(&Phase::ColdStart),
        "`cold-start` must be the first phase"
    );
    let mut result = ApplicationsResult {
        title: arguments.describe(),
        phases: Vec::new(),
    };
    println!("{}\n", result.title);
    let mut testbed = Testbed::prepare(arguments).await?;
    if phases[0] != Phase::ColdStart {
        eprintln!("starting the processes gradually");
        let services = testbed.population.plan.initial_services();
        testbed.population.start_gradually(&services, arguments.limit()).await?;
    }
    for phase in phases {
        eprintln!("phase {}", phase.name());
        let measured = phase.run(&mut testbed).await;
        let measured = measured.with_context(|| format!("phase `{}` failed", phase.name()))?;
        println!("{measured}");
        result.phases.push(measured);
    }
    Ok(result)
}

/// Runs all phases for the complete report.
pub(crate) async fn run_for_report(size: RunSize) -> Result<Vec<ApplicationsResult>> {
    let size_options: &[&str] = match size {
        RunSize::Full => &[],
        RunSize::Tiny => &["--processes=40", "--settle=0"],
    };
    let mut results = Vec::new();
    for options in REPORTED_RUNS {
        let command_line = [&["applications"], options, size_options].concat();
        results.push(run(&ApplicationArguments::try_parse_from(command_line)?).await?);
    }
    Ok(results)
}
