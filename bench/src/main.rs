//! The program behind `cargo xtask bench`: measures Orana and a peer with equal requests, in turns.
//!
//! [`benchmark`] lists the benchmarks and runs their rounds. A [`workload`] starts one [`product`] and sends it
//! the requests of a round, through [`load`]. All rounds end in one [`result`], which [`report`] turns into a
//! table, a chart and `docs/reference/performance.md`. [`applications`], [`fleet`] and [`sites`] stand apart: they
//! have no peer.
//!
//! A benchmark fails on a wrong or missing answer, on lost data, and if its peer is missing. It never fails
//! because of a figure.
#![allow(clippy::print_stdout, reason = "the program prints its results")]

mod applications;
mod benchmark;
mod fleet;
mod host;
mod latency;
mod load;
mod nacos_client;
mod paths;
mod product;
mod provider_tree;
mod report;
mod result;
mod sites;
mod workload;

use std::collections::BTreeSet;
use std::path::{Path, PathBuf};
use std::{env, fs};

use anyhow::{Context, Result, ensure};
use clap::{Args, Parser, Subcommand};

use crate::benchmark::{Benchmark, RunSize};
use crate::result::RunResult;

/// Measures Orana and a peer with equal requests. A complete run writes docs/reference/performance.md.
///
/// ORANA_BIN names another build of the server. Such a run writes no documents.
#[derive(Parser)]
#[command(bin_name = "cargo xtask bench", args_conflicts_with_subcommands = true)]
#[command(after_help = format!("Benchmarks: {}", benchmark::names()))]
struct BenchArguments {
    #[command(subcommand)]
    command: Option<BenchCommand>,
    #[command(flatten)]
    run: RunArguments,
}

#[derive(Args)]
struct RunArguments {
    /// One benchmark, or all of `zookeeper`, `cluster`, `nacos` or `rpc`
    name: Option<String>,
    /// Send only a few requests, to check that the benchmarks work
    #[arg(long)]
    tiny: bool,
    /// Where to write the result [default: target/bench/result.json]
    #[arg(long, value_name = "FILE")]
    output: Option<PathBuf>,
}

#[derive(Subcommand)]
enum BenchCommand {
    /// Simulate thousands of Spring Cloud Alibaba processes: cold start, deployment, restart, failover and overload
    Applications(applications::ApplicationArguments),
    /// Measure the server's CPU time for each kind of Nacos gRPC request, beside r-nacos and the server in NACOS_JAR
    Requests(applications::request_costs::RequestArguments),
    /// Measure the server's CPU time for each kind of operation, with 1, 10 and 100 times the data
    Scaling(applications::scaling::ScalingArguments),
    /// Register a million providers over ZooKeeper's protocol, and end all their sessions at once
    Sessions(fleet::sessions::SessionArguments),
    /// Measure the server's memory per provider through each protocol
    Fleet {
        /// Register only a few providers, to check that the benchmark works
        #[arg(long)]
        tiny: bool,
    },
    /// Measure a link between two sites: the arrival of a change, the first copy and the traffic at rest
    Sites(sites::SiteArguments),
    /// Write docs/reference/performance.md from the result of a complete run
    Publish {
        /// The JSON file of the run
        result: PathBuf,
    },
    /// The SDK's provider, which the benchmarks of calls start as a process of its own
    #[command(hide = true)]
    Provide { url: String },
}

#[tokio::main]
async fn main() -> Result<()> {
    let arguments = BenchArguments::parse();
    match arguments.command {
        None => run(arguments.run).await,
        Some(BenchCommand::Applications(arguments)) => applications::run(&arguments).await.map(drop),
        Some(BenchCommand::Requests(arguments)) => {
            println!("{}", applications::request_costs::run(&arguments).await?);
            Ok(())
        }
        Some(BenchCommand::Scaling(arguments)) => {
            println!("{}", applications::scaling::run(&arguments).await?);
            Ok(())
        }
        Some(BenchCommand::Sessions(arguments)) => {
            println!("{}", fleet::sessions::run(&arguments).await?);
            Ok(())
        }
        Some(BenchCommand::Fleet { tiny }) => {
            let size = if tiny { RunSize::Tiny } else { RunSize::Full };
            println!("{}", fleet::run(size).await?);
            Ok(())
        }
        Some(BenchCommand::Sites(arguments)) => {
            println!("{}", sites::run(&arguments).await?);
            Ok(())
        }
        Some(BenchCommand::Publish { result }) => publish(&RunResult::read(&result)?),
        Some(BenchCommand::Provide { url }) => product::echo_provider::serve(&url).await,
    }
}

async fn run(arguments: RunArguments) -> Result<()> {
    let benchmarks = benchmark::select(arguments.name.as_deref())?;
    let size = if arguments.tiny { RunSize::Tiny } else { RunSize::Full };
    let output = arguments.output.unwrap_or_else(|| paths::output().join("result.json"));
    let mut result = RunResult {
        date: chrono::Utc::now().date_naive().to_string(),
        host: host::describe()?,
        version: product::orana_version()?,
        peers: prepare_upstreams(&benchmarks)?,
        rounds: size.rounds(),
        is_full_size: size == RunSize::Full && !cfg!(debug_assertions),
        benchmarks: Vec::new(),
        applications: Vec::new(),
        provider_memory: None,
    };
    for benchmark in benchmarks {
        let measured = benchmark.run(size).await;
        let measured = measured.with_context(|| format!("benchmark `{}` failed", benchmark.name))?;
        result.benchmarks.push(measured);
        // A later failure leaves the figures so far.
        write_file(&output, &result.to_json()?)?;
    }
    if arguments.name.is_none() {
        result.applications = applications::run_for_report(size).await?;
        write_file(&output, &result.to_json()?)?;
        result.provider_memory = Some(fleet::run(size).await?);
        write_file(&output, &result.to_json()?)?;
    }
    println!("{}", report::table(&result)?);
    eprintln!("wrote {}", output.display());
    if is_complete(&result) && env::var_os("ORANA_BIN").is_none() {
        publish(&result)?;
    }
    Ok(())
}

/// The names and versions of the peers. A missing peer ends the run before the first benchmark.
fn prepare_upstreams(benchmarks: &[&Benchmark]) -> Result<Vec<String>> {
    let peers: BTreeSet<_> = benchmarks.iter().map(|benchmark| benchmark.peer).collect();
    peers.into_iter().map(product::Upstream::prepare).collect()
}

fn is_complete(result: &RunResult) -> bool {
    let measured = result.benchmarks.iter().map(|benchmark| benchmark.name.as_str());
    let known = benchmark::BENCHMARKS.iter().map(|benchmark| benchmark.name);
    result.is_full_size && measured.eq(known) && result.provider_memory.is_some()
}

fn publish(result: &RunResult) -> Result<()> {
    ensure!(
        is_complete(result),
        "only a run of all benchmarks, at full size and optimized, is published; run `cargo xtask bench`"
    );
    let docs = paths::repository().join("docs/reference");
    write_file(&docs.join("performance/result.json"), &result.to_json()?)?;
    write_file(&docs.join("performance/chart.svg"), &report::chart(result)?)?;
    write_file(&docs.join("performance.md"), &report::page(result)?)?;
    eprintln!("wrote docs/reference/performance.md and docs/reference/performance/");
    Ok(())
}

/// Writes the text with one line break at its end, and creates the directory if necessary.
fn write_file(path: &Path, text: &str) -> Result<()> {
    if let Some(directory) = path.parent() {
        fs::create_dir_all(directory)?;
    }
    fs::write(path, format!("{}\n", text.trim_end())).with_context(|| format!("cannot write {}", path.display()))
}
