//! Runs tiers 2 and 3 with cargo-nextest, which gives each test a process of its own.
//!
//! No table here lists tests. A scenario names its tiers with `#[tier(…)]`, which makes the tier the last word of
//! the test's path. An ignored test of a crate stands in a module with the name of its tier.

use std::path::PathBuf;
use std::process::Command;
use std::time::Instant;

use anyhow::{Context, Result, ensure};
use clap::ValueEnum;

use crate::cargo_command::{self, run};
use crate::doctor::{self, RequiredBy};
use crate::{dist, fuzz, install, package, paths};

const GOLDEN_DATA: &str = "crates/app/orana-cli/tests/golden/data.tar.gz";

/// The parts of tier 3. Each one runs alone.
#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
pub(crate) enum NightlyPart {
    /// Disks that fill up or fail
    Disks,
    /// Several hosts, each in a network namespace
    Namespaces,
    /// Further releases of the clients
    Releases,
    /// ZooKeeper, r-nacos or Eureka in place of Orana, which proves the scenarios themselves
    Upstream,
    /// The same requests to Orana and to the Java Nacos server; NACOS_JAR names one or more of its jars
    Comparison,
    /// Curator's and ZooKeeper's own test suites; CLASSES selects test classes
    Suites,
    /// Servers are killed up to 1,000 times; KILLS sets the number
    Kills,
    /// Scenarios with their full sizes and durations
    Endurance,
    /// The archives and packages of `dist`, and the code for macOS
    Packages,
    /// A rolling upgrade from the last commit that changed a stored format, and back; BASELINE_BIN names another build
    Upgrades,
    /// The crates of the SDK, packaged and compiled from their packages
    Crates,
    /// Simulated clusters with new seeds, for an hour
    Simulation,
    /// Real members and applications under the faults of a new seed, for 20 minutes
    Chaos,
    /// All fuzz targets; FUZZ_SECONDS sets the time for each
    Fuzz,
}

pub(crate) fn run_interop(topic: Option<&str>, quick: bool) -> Result<()> {
    if quick {
        doctor::require(RequiredBy::Quick)?;
        // Without `ORANA_BIN`, the scenarios start the server binary that was built with them.
        return run(&mut nextest_command(&["quick"], topic));
    }
    doctor::require(RequiredBy::Interop)?;
    install::rnacos()?;
    run_scenarios(&["quick", "interop"], topic)
}

/// Runs one part, or all. A part that fails does not stop the others.
pub(crate) fn run_nightly(part: Option<NightlyPart>, topic: Option<&str>) -> Result<()> {
    if let Some(part) = part {
        return run_part(part, topic);
    }
    let mut summary = Vec::new();
    let mut has_failed = false;
    for part in NightlyPart::value_variants() {
        let started = Instant::now();
        let outcome = run_part(*part, topic);
        has_failed |= outcome.is_err();
        let result = outcome.map_or_else(|error| format!("FAILED: {error:#}"), |()| "passed".to_owned());
        summary.push(format!(
            "{:12} {:>6} s  {result}",
            part.name(),
            started.elapsed().as_secs()
        ));
    }
    println!("\n{}", summary.join("\n"));
    ensure!(!has_failed, "tier 3 has failed");
    Ok(())
}

fn run_part(part: NightlyPart, topic: Option<&str>) -> Result<()> {
    match part {
        NightlyPart::Simulation => return run_simulation(&["--release", "--for", "1h"].map(str::to_owned)),
        NightlyPart::Chaos => return run_chaos(&["--for", "20m"].map(str::to_owned)),
        NightlyPart::Packages => return run_packages(topic),
        NightlyPart::Upgrades => return run_upgrades(topic),
        NightlyPart::Comparison => return run_scenarios(&[&part.name()], topic),
        NightlyPart::Crates => return package::make(),
        NightlyPart::Fuzz => return fuzz::run_targets(topic),
        NightlyPart::Releases | NightlyPart::Upstream | NightlyPart::Endurance => install::rnacos()?,
        NightlyPart::Disks | NightlyPart::Namespaces | NightlyPart::Suites | NightlyPart::Kills => {}
    }
    doctor::require(RequiredBy::Nightly)?;
    run_scenarios(&[&part.name()], topic)
}

fn run_packages(topic: Option<&str>) -> Result<()> {
    doctor::require(RequiredBy::Nightly)?;
    install::old_glibc()?;
    dist::make(&[])?;
    run(&mut nextest_command(&["packages"], topic))?;
    dist::check_macos()
}

fn run_upgrades(topic: Option<&str>) -> Result<()> {
    let mut nextest = nextest_command(&["upgrades"], topic);
    if std::env::var_os("BASELINE_BIN").is_none() {
        nextest.env("BASELINE_BIN", build_baseline()?);
    }
    use_release_binary(&mut nextest)?;
    run(&mut nextest)
}

/// Builds the last commit that changed a stored format, which is the one that recorded the golden data directory.
fn build_baseline() -> Result<PathBuf> {
    let git = || cargo_command::in_repository("git");
    let commits = cargo_command::output(git().args(["log", "--format=%H", "--", GOLDEN_DATA]))?;
    let commit = commits.lines().next().context("no commit has the golden data")?;
    let is_shallow = cargo_command::output(git().args(["rev-parse", "--is-shallow-repository"]))?;
    ensure!(
        is_shallow.trim() == "false",
        "this clone lacks the history; run `git fetch --unshallow`"
    );
    let sources = paths::built("baseline").join(commit);
    std::fs::create_dir_all(&sources)?;
    let archive = sources.with_extension("tar");
    run(git().args(["archive", commit, "--output"]).arg(&archive))?;
    run(Command::new("tar").arg("-xf").arg(&archive).current_dir(&sources))?;
    let mut build = cargo_command::command();
    build.args(["build", "--locked", "-p", "orana-cli", "--target-dir", "target"]);
    run(build.current_dir(&sources))?;
    Ok(sources.join("target/debug/orana"))
}

fn run_scenarios(tiers: &[&str], topic: Option<&str>) -> Result<()> {
    let mut nextest = nextest_command(tiers, topic);
    use_release_binary(&mut nextest)?;
    if tiers == ["endurance"] {
        // For the contract suite of the registries and for the browser, which do not know the tier.
        nextest.env("SUITE", "long");
    }
    run(&mut nextest)
}

/// Builds the release binary for `tests`, unless `ORANA_BIN` names another one.
fn use_release_binary(tests: &mut Command) -> Result<()> {
    if std::env::var_os("ORANA_BIN").is_none() {
        run(cargo_command::command().args([
            "build",
            "--locked",
            "--release",
            "-p",
            "orana-cli",
            "--features=kubernetes",
        ]))?;
        tests.env("ORANA_BIN", paths::built("release/orana"));
    }
    Ok(())
}

fn nextest_command(tiers: &[&str], topic: Option<&str>) -> Command {
    let mut nextest = install::tool_command("cargo-nextest");
    nextest.args(["nextest", "run", "--locked", "--workspace", "--run-ignored", "only"]);
    nextest.args(["--filterset", &filter_of(tiers)]).args(topic);
    nextest
}

/// The filter of nextest for the tests that have one of these words in their path.
fn filter_of(tiers: &[&str]) -> String {
    format!("test(/(^|::)({})($|::)/)", tiers.join("|"))
}

/// Without `--release`, the simulator shares its build with `cargo test`. With it, seeds run several times faster.
pub(crate) fn run_simulation(arguments: &[String]) -> Result<()> {
    let (profile, options): (Vec<_>, Vec<_>) = arguments.iter().partition(|argument| *argument == "--release");
    let mut simulator = cargo_command::command();
    simulator
        .args(["run", "--locked", "--bin", "orana-simulation"])
        .args(profile);
    run(simulator.arg("--").args(options))
}

pub(crate) fn run_chaos(arguments: &[String]) -> Result<()> {
    // The JDK, Maven, HAProxy and iproute2 are all among these.
    doctor::require(RequiredBy::Quick)?;
    let mut chaos = cargo_command::command();
    chaos.args(["run", "--locked", "--bin", "orana-chaos", "--"]);
    use_release_binary(&mut chaos)?;
    run(chaos.args(arguments))
}

impl NightlyPart {
    /// The word on the command line and in `#[tier(…)]`.
    fn name(self) -> String {
        format!("{self:?}").to_lowercase()
    }
}
