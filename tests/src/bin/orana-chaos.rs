//! The program behind `cargo xtask chaos`. It builds the applications, then runs itself again in a private network.

use std::fs;
use std::hash::{BuildHasher, RandomState};
use std::process::ExitCode;
use std::time::Instant;

use anyhow::{Context, Result};
use clap::Parser;
use orana_api::TimeSpan;
use orana_tests::TestScenario;
use orana_tests::chaos::{self, plan::RandomEpisodes};
use orana_tests::host::network;

/// Injects random faults into three members behind HAProxy, and checks what real applications see. Needs root.
#[derive(Parser)]
#[command(bin_name = "cargo xtask chaos")]
struct Options {
    /// Start new faults for this long
    #[arg(long = "for", value_name = "TIME", default_value = "5m")]
    duration: TimeSpan,
    /// Determines the faults [default: random]
    #[arg(long)]
    seed: Option<u64>,
}

fn main() -> Result<ExitCode> {
    let Options { duration, seed } = Options::parse();
    let seed = seed.unwrap_or_else(|| RandomState::new().hash_one("seed") % 1_000_000);
    if network::is_isolated() {
        // A backtrace would only push the timeline off the screen.
        let outcome = run(duration, seed).inspect_err(|error| eprintln!("error: {error:#}"));
        return Ok(outcome.map_or(ExitCode::FAILURE, |()| ExitCode::SUCCESS));
    }

    eprintln!("seed {seed}");
    chaos::build_programs()?;
    let arguments = ["--for", &duration.to_string(), "--seed", &seed.to_string()];
    let status = network::command_inside("")?.args(arguments).status();
    if status.context("cannot start `unshare`")?.success() {
        return Ok(ExitCode::SUCCESS);
    }
    eprintln!("replay these faults with `cargo xtask chaos {}`", arguments.join(" "));
    Ok(ExitCode::FAILURE)
}

fn run(duration: TimeSpan, seed: u64) -> Result<()> {
    let scenario = TestScenario::start("chaos", chaos::JVM_PERMITS)?;
    // The time counts from the first episode, after the applications have started.
    let mut started = None;
    let has_time = |_: &_| started.get_or_insert_with(Instant::now).elapsed() < duration.0;
    chaos::run(&scenario, RandomEpisodes::new(seed).take_while(has_time))
        .with_context(|| format!("the chaos test failed; its logs are in {}", scenario.dir().display()))?;
    Ok(fs::remove_dir_all(scenario.dir())?)
}
