//! Runs benchmarks: warms up all products, measures them in turns, and prints the results.

use std::{
    fs,
    path::PathBuf,
    thread,
    time::{Duration, Instant},
};

use anyhow::{Context, Result, ensure};
use clap::Args;

use crate::{
    benchmark::{Benchmark, RoundResult},
    document::RunContext,
    product::{MeasuredProduct, Product},
    table::{BenchmarkResult, number},
    usage,
};

/// The machine is idle if other processes use less than this share of one processor.
const MAX_IDLE_LOAD: f64 = 0.10;

/// Benchmarks that are measured with the same products.
#[derive(Debug, Clone, Copy)]
pub struct Comparison {
    /// The benchmarks in the order of the table.
    pub benchmarks: &'static [Benchmark],
    /// Number of servers of each product. Several form a cluster.
    pub members: usize,
    /// Whether the benchmarks repeat less and use less data.
    pub is_quick: bool,
}

/// Command-line arguments that all comparisons have.
#[derive(Args, Debug)]
pub struct ComparisonArguments {
    /// Run only these benchmarks.
    #[arg(long, value_delimiter = ',')]
    only: Vec<String>,
    /// Measured rounds per product. The best one counts.
    #[arg(long, default_value_t = 3, value_parser = clap::value_parser!(u16).range(1..))]
    rounds: u16,
    /// Measure only Orana. Quick, but without ratios.
    #[arg(long)]
    orana_only: bool,
    /// Before each round, wait up to this many seconds until the machine is idle.
    #[arg(long, value_name = "SECONDS", default_value_t = 0)]
    wait_for_quiet: u64,
    /// Write the results of all rounds to this file.
    #[arg(long, value_name = "FILE")]
    json: Option<PathBuf>,
}

impl Comparison {
    /// Runs the chosen benchmarks and prints their results.
    ///
    /// # Errors
    /// If a server or a benchmark fails. A missed goal is no error.
    pub fn run(&self, arguments: &ComparisonArguments) -> Result<(RunContext, Vec<BenchmarkResult>)> {
        let known: Vec<_> = self.benchmarks.iter().map(|benchmark| benchmark.name).collect();
        let unknown = arguments.only.iter().find(|name| !known.contains(&name.as_str()));
        ensure!(
            unknown.is_none(),
            "unknown benchmark {unknown:?}; there are {}",
            known.join(", ")
        );
        let context = RunContext::now(usize::from(arguments.rounds))?;
        let chosen = |benchmark: &&Benchmark| {
            arguments.only.is_empty() || arguments.only.iter().any(|name| name == benchmark.name)
        };
        let mut results = Vec::new();
        for benchmark in self.benchmarks.iter().filter(chosen) {
            let result = self
                .measure(benchmark, arguments)
                .with_context(|| format!("benchmark `{}` failed", benchmark.name))?;
            println!("{}", result.text());
            results.push(result);
        }
        let (met, judged) = results
            .iter()
            .map(BenchmarkResult::goals)
            .fold((0, 0), |sum, goals| (sum.0 + goals.0, sum.1 + goals.1));
        println!("{met} of {judged} goals met");
        if let Some(path) = &arguments.json {
            fs::write(path, format!("{:#}\n", context.json(&results)))?;
        }
        Ok((context, results))
    }

    fn measure(&self, benchmark: &'static Benchmark, arguments: &ComparisonArguments) -> Result<BenchmarkResult> {
        let chosen = benchmark.products.iter().copied();
        let chosen = chosen.filter(|product| !arguments.orana_only || *product != Product::Zookeeper);
        let mut products = chosen
            .map(|product| MeasuredProduct::new(product, self.members, self.is_quick))
            .collect::<Result<Vec<_>>>()?;
        for product in &mut products {
            for _ in 0..benchmark.warm_up {
                progress(benchmark, product.product(), "warm", &run(benchmark, product)?);
            }
        }
        let mut result = BenchmarkResult::new(benchmark);
        let rounds = if benchmark.is_repeated { arguments.rounds } else { 1 };
        for _ in 0..rounds {
            for product in &mut products {
                wait_for_quiet(Duration::from_secs(arguments.wait_for_quiet))?;
                let round = run(benchmark, product)?;
                progress(benchmark, product.product(), "", &round);
                result.add(product.product(), round);
            }
        }
        Ok(result)
    }
}

fn run(benchmark: &Benchmark, measured: &mut MeasuredProduct) -> Result<RoundResult> {
    let product = measured.product();
    let round = (benchmark.run)(measured).with_context(|| format!("with {product}"))?;
    ensure!(
        round.figures.len() == benchmark.figures.len(),
        "benchmark `{}` returned {} figures instead of {}",
        benchmark.name,
        round.figures.len(),
        benchmark.figures.len()
    );
    Ok(round)
}

fn progress(benchmark: &Benchmark, product: Product, note: &str, round: &RoundResult) {
    let figures = benchmark.figures.iter().zip(&round.figures);
    let text: Vec<String> = figures
        .map(|(figure, value)| format!("{} {} {}", figure.name, number(Some(*value)), figure.unit))
        .collect();
    eprintln!(
        "{:<9} {product:<11} {note:<4} {} (other processes {:.2})",
        benchmark.name,
        text.join(", "),
        round.others
    );
}

fn wait_for_quiet(timeout: Duration) -> Result<()> {
    let started_at = Instant::now();
    while started_at.elapsed() < timeout && usage::busy_processors()? > MAX_IDLE_LOAD {
        thread::sleep(Duration::from_secs(1));
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{load_generator::LoadGenerator, null_server};

    #[test]
    fn the_load_generator_can_use_the_null_server() {
        let port = orana_tests::ports::claim().expect("a port");
        let number = port.number();
        thread::spawn(move || null_server::serve(number));
        let deadline = Instant::now() + Duration::from_secs(10);
        let load = loop {
            match LoadGenerator::open(&[number], 3) {
                Ok(load) => break load,
                Err(error) => assert!(Instant::now() < deadline, "{error:#}"),
            }
        };
        load.close().expect("the server closes the sessions");
    }
}
