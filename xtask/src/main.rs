//! The commands of the project that `cargo` does not have. They run other programs and report their results.
// The output of this program is read by people and by CI.
#![allow(clippy::print_stdout)]

mod bench;
mod cargo_command;
mod dependencies;
mod dist;
mod doctor;
mod fuzz;
mod install;
mod layers;
mod manual;
mod package;
mod paths;
mod sdk_api;
mod tiers;

use std::process::ExitCode;

use anyhow::Result;
use clap::Parser;

use crate::dist::Platform;
use crate::doctor::RequiredBy;
use crate::tiers::NightlyPart;

/// The commands of the project. Tier 1 of the tests is `cargo test`.
#[derive(Parser)]
#[command(bin_name = "cargo xtask")]
enum Task {
    /// Tier 2: real clients against the release binary
    Interop {
        /// Only the tests with this text in their path, such as `cluster` or `clients::kazoo`
        topic: Option<String>,
        /// Only what each change must pass: one real client for each protocol, against the unoptimized binary
        #[arg(long)]
        quick: bool,
    },
    /// Tier 3: needs root and hours
    Nightly {
        /// Only this part
        part: Option<NightlyPart>,
        /// Only the tests or fuzz targets with this text in their name
        topic: Option<String>,
    },
    /// Run simulated clusters, for example `--for 20m` or `--seed 7`
    #[command(disable_help_flag = true)]
    Simulate {
        /// The options of the simulator, and `--release` for an optimized build
        #[arg(allow_hyphen_values = true, trailing_var_arg = true)]
        arguments: Vec<String>,
    },
    /// Inject faults into real members and applications, for example `--for 20m` or `--seed 7`; needs root
    #[command(disable_help_flag = true)]
    Chaos {
        /// The options of the chaos test
        #[arg(allow_hyphen_values = true, trailing_var_arg = true)]
        arguments: Vec<String>,
    },
    /// List the programs that tiers 2 and 3 need and this host lacks
    Doctor {
        /// Install them; needs root and apt
        #[arg(long)]
        install: bool,
        /// Only what `interop --quick` needs
        #[arg(long)]
        quick: bool,
    },
    /// Check the dependencies between crates and between protocol adapters
    Layers,
    /// Write the snapshot of the SDK's public API, which tier 1 compares with the sources
    Api,
    /// Check the manual, and build it with mdBook into target/manual
    Manual,
    /// Compile the SDK with each of its features alone
    Features,
    /// Check licenses, sources and advisories of all dependencies
    Deny,
    /// Make the archives, packages and checksums of a release in target/dist
    Dist {
        /// Only for this platform; can be repeated [default: both for Linux, or on macOS that of the host]
        #[arg(long = "target", value_name = "PLATFORM")]
        targets: Vec<Platform>,
    },
    /// Package the crates of the SDK in target/package, and compile each package
    Package,
    /// Check on Linux that server, commands and SDK compile for macOS
    Macos,
    /// Measure Orana and its peers in turns
    Bench {
        /// The name of one benchmark, and options
        #[arg(allow_hyphen_values = true, trailing_var_arg = true)]
        arguments: Vec<String>,
    },
}

fn main() -> ExitCode {
    run(Task::parse()).unwrap_or_else(|error| {
        eprintln!("error: {error:#}");
        ExitCode::FAILURE
    })
}

fn run(task: Task) -> Result<ExitCode> {
    match task {
        Task::Interop { topic, quick } => tiers::run_interop(topic.as_deref(), quick)?,
        Task::Nightly { part, topic } => tiers::run_nightly(part, topic.as_deref())?,
        Task::Doctor { install, quick } => {
            let tier = if quick { RequiredBy::Quick } else { RequiredBy::Nightly };
            if install {
                doctor::install(tier)?;
            } else {
                doctor::report(tier)?;
            }
        }
        Task::Simulate { arguments } => tiers::run_simulation(&arguments)?,
        Task::Chaos { arguments } => tiers::run_chaos(&arguments)?,
        Task::Layers => layers::check()?,
        Task::Api => sdk_api::write_snapshot()?,
        Task::Manual => manual::build()?,
        Task::Features => dependencies::check_features()?,
        Task::Deny => dependencies::check_policy()?,
        Task::Dist { targets } => dist::make(&targets)?,
        Task::Package => package::make()?,
        Task::Macos => dist::check_macos()?,
        Task::Bench { arguments } => return bench::run(&arguments),
    }
    Ok(ExitCode::SUCCESS)
}
