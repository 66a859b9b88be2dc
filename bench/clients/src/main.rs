//! Compares Orana with an optimised build of r-nacos under the same requests of Nacos clients, in turns.
//!
//! ```text
//! cargo xtask bench clients                 all benchmarks; builds both servers first
//! cargo xtask bench clients --only lists    one benchmark; separate several with commas
//! ```
//!
//! Each round has a new server, and each figure is the median of the rounds. The run fails if a goal is
//! missed.
#![allow(clippy::print_stdout)] // the program prints its results

mod console_load;
mod http_load;
mod workload;

use anyhow::{Result, ensure};
use clap::Parser;
use orana_tests::TestScenario;
use orana_tests::frontends::FrontendCluster;
use orana_tests::nacos_server::{NacosProduct, NacosServer};
use rustix::process::{Resource, Rlimit, getrlimit, setrlimit};

use http_load::HttpTarget;

/// The load generator shares the processors with the servers, so it should need little of them.
#[global_allocator]
static ALLOCATOR: mimalloc::MiMalloc = mimalloc::MiMalloc;

#[derive(Parser)]
#[command(name = "bench-clients", about = "Compares Orana with r-nacos")]
struct Arguments {
    /// Run only these benchmarks: registrations, lists, plain-lists, beats, pushes, memory, console, index,
    /// idle.
    #[arg(long, value_delimiter = ',')]
    only: Vec<String>,
    /// Rounds of each comparison. On a virtual machine, two rounds can differ by a quarter.
    #[arg(long, default_value_t = 5)]
    rounds: u8,
}

/// The limit of Orana's figure, or of its ratio to the figure of r-nacos.
#[derive(Clone, Copy)]
enum FigureGoal {
    None,
    AtMost(f64),
    AtLeast(f64),
    RatioAtMost(f64),
    RatioAtLeast(f64),
}

/// Name, title and figures of a benchmark.
type BenchmarkRow = (&'static str, &'static str, &'static [(&'static str, FigureGoal)]);

const BENCHMARKS: &[BenchmarkRow] = &[
    (
        "registrations",
        "100,000 registrations over HTTP, 256 connections",
        &[
            ("k/s", FigureGoal::RatioAtLeast(2.5)),
            ("server CPU each, µs", FigureGoal::RatioAtMost(1.0 / 3.0)),
            ("loader CPU each, µs", FigureGoal::None),
        ],
    ),
    (
        "lists",
        "list of 50 instances, 256 connections, gzip offered as by the Java client",
        &[
            ("k/s", FigureGoal::RatioAtLeast(5.0)),
            ("server CPU each, µs", FigureGoal::None),
            ("loader CPU each, µs", FigureGoal::None),
        ],
    ),
    (
        "plain-lists",
        "the same list without this offer",
        &[
            ("k/s", FigureGoal::None),
            ("server CPU each, µs", FigureGoal::None),
            ("loader CPU each, µs", FigureGoal::None),
        ],
    ),
    (
        "beats",
        "20,000 beats/s of 100,000 instances",
        &[("k/s", FigureGoal::AtLeast(19.9)), ("cores", FigureGoal::AtMost(0.5))],
    ),
    (
        "pushes",
        "1,000 subscribers over gRPC learn of a change",
        &[("p50, ms", FigureGoal::None), ("p99, ms", FigureGoal::AtMost(50.0))],
    ),
    (
        "memory",
        "1,000,000 small instances in the HTTP API",
        &[("resident bytes each", FigureGoal::AtMost(600.0))],
    ),
    (
        "console",
        "10,000 services × 100 instances; p99",
        &[
            ("search, ms", FigureGoal::AtMost(20.0)),
            ("filtered list, ms", FigureGoal::AtMost(20.0)),
            ("search for a host, ms", FigureGoal::AtMost(20.0)),
            ("first page, ms", FigureGoal::AtMost(100.0)),
            ("page of services, ms", FigureGoal::None),
            ("page of applications, ms", FigureGoal::None),
            ("page of one service, ms", FigureGoal::None),
            ("changes/s meanwhile", FigureGoal::AtLeast(990.0)),
        ],
    ),
    (
        "index",
        "10,000 services × 100 instances; creates at full speed",
        &[
            ("that the index ignores, k/s", FigureGoal::None),
            ("that the index follows, k/s", FigureGoal::None),
            ("loss, %", FigureGoal::AtMost(5.0)),
        ],
    ),
    (
        "idle",
        "server with all front-ends",
        &[
            ("ready, ms", FigureGoal::AtMost(100.0)),
            ("resident MB", FigureGoal::AtMost(20.0)),
            ("resident MB at the peak of the start", FigureGoal::None),
        ],
    ),
];

fn main() -> Result<()> {
    let arguments = Arguments::parse();
    let is_known = |name: &String| BENCHMARKS.iter().any(|(known, ..)| known == name);
    ensure!(arguments.only.iter().all(is_known), "unknown benchmark; see --help");
    let maximum = getrlimit(Resource::Nofile).maximum;
    setrlimit(
        Resource::Nofile,
        Rlimit {
            current: maximum,
            maximum,
        },
    )?;
    println!("| work | figure | r-nacos | Orana | ratio | goal |\n|---|---|---|---|---|---|");
    let mut missed = 0;
    for (name, title, figures) in BENCHMARKS {
        if !arguments.only.is_empty() && !arguments.only.iter().any(|only| only == name) {
            continue;
        }
        let (mut theirs, mut ours) = (Vec::new(), vec![measure_orana(name)?]);
        for round in (0..arguments.rounds).filter(|_| !matches!(*name, "memory" | "console" | "index" | "idle")) {
            if round > 0 {
                ours.push(measure_orana(name)?);
            }
            theirs.push(measure_rnacos(name)?);
        }
        for (index, (figure, goal)) in figures.iter().enumerate() {
            let (theirs, ours) = (median(&theirs, index), median(&ours, index));
            let (limit, is_met) = match *goal {
                FigureGoal::None => (None, true),
                FigureGoal::AtMost(limit) => (Some(format!("≤ {limit}")), ours <= limit),
                FigureGoal::AtLeast(limit) => (Some(format!("≥ {limit}")), ours >= limit),
                FigureGoal::RatioAtMost(limit) => (Some(format!("≤ {limit:.2} ×")), ours / theirs <= limit),
                FigureGoal::RatioAtLeast(limit) => (Some(format!("≥ {limit} ×")), ours / theirs >= limit),
            };
            missed += usize::from(!is_met);
            let verdict = limit.map(|limit| limit + if is_met { ": met" } else { ": **missed**" });
            let cells = [theirs, ours, ours / theirs].map(|value| format!("{value:.2}").replace("NaN", "–"));
            let title = if index == 0 { title } else { "" };
            println!(
                "| {title} | {figure} | {} | {} |",
                cells.join(" | "),
                verdict.unwrap_or_default()
            );
        }
    }
    ensure!(missed == 0, "{missed} goals are missed");
    Ok(())
}

fn measure_orana(name: &str) -> Result<Vec<f64>> {
    let scenario = TestScenario::start("bench-clients", 0)?;
    let mut cluster = FrontendCluster::start(&scenario, 1, &[("tick-time", "2s")])?;
    let (ports, server) = (cluster.ports[0], cluster.members.server(0));
    let process = server.process()?.id();
    match name {
        "console" => console_load::run(ports),
        "index" => console_load::index_cost(ports),
        "idle" => workload::idle(process, &server.log().text_from(0)),
        "memory" => workload::run(
            name,
            HttpTarget {
                port: ports.http,
                process,
            },
        ),
        _ => workload::run(
            name,
            HttpTarget {
                port: ports.nacos,
                process,
            },
        ),
    }
}

fn measure_rnacos(name: &str) -> Result<Vec<f64>> {
    let scenario = TestScenario::start("bench-clients", 0)?;
    let mut server = NacosServer::start_product(&scenario, NacosProduct::Rnacos)?;
    let (port, process) = (server.port(), server.process()?.id());
    workload::run(name, HttpTarget { port, process })
}

/// Not a number if there is no round.
fn median(rounds: &[Vec<f64>], figure: usize) -> f64 {
    let mut values: Vec<_> = rounds.iter().map(|round| round[figure]).collect();
    values.sort_by(f64::total_cmp);
    values.get(values.len() / 2).copied().unwrap_or(f64::NAN)
}
