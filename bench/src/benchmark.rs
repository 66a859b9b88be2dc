//! The list of benchmarks, and the one method by which each of them runs.
//!
//! Orana and the peer take turns, so that a change of the host's speed affects both. A round is a fixed number
//! of requests and not a fixed time, so that both products do the same work and hold the same data.

use std::time::{Duration, Instant};

use anyhow::{Context, Result, ensure};
use futures_util::future::LocalBoxFuture;
use tokio::time::{sleep, timeout};

use crate::product::{Product, Upstream};
use crate::result::{BenchmarkResult, Sample};
use crate::workload::Workload;
use crate::workload::nacos_http::{NacosBeats, NacosLists, NacosRegistrations};
use crate::workload::nacos_pushes::NacosPushes;
use crate::workload::sdk_calls::{DubboCalls, TripleCalls};
use crate::workload::zookeeper_creates::{ClusterCreates, SingleServerCreates};
use crate::workload::zookeeper_reads::{DataReads, ListReads};
use crate::workload::zookeeper_start::ServerStart;
use crate::workload::zookeeper_storm::RegistrationStorm;

/// A round that takes longer has lost an answer or an event.
const ROUND_TIMEOUT: Duration = Duration::from_secs(180);

/// Lets the product of the previous round finish its work in the background.
const PAUSE_BEFORE_ROUND: Duration = Duration::from_millis(300);

/// One comparison of Orana with a peer.
pub(crate) struct Benchmark {
    /// The name on the command line. Its first word is its group.
    pub(crate) name: &'static str,
    /// What happens in a round; `{}` stands for `count`.
    title: &'static str,
    pub(crate) peer: Upstream,
    /// The size of a round: requests, nodes or subscribers.
    count: usize,
    /// Rounds that are not measured. The compiler of a Java peer needs them.
    warm_up_rounds: usize,
    compare: for<'a> fn(&'a Benchmark, RunSize) -> LocalBoxFuture<'a, Result<BenchmarkResult>>,
}

/// All benchmarks, in the order of the report.
pub(crate) const BENCHMARKS: &[Benchmark] = &[
    Benchmark {
        name: "zookeeper-reads",
        title: "{} reads of 200 bytes",
        peer: Upstream::Zookeeper,
        count: 120_000,
        warm_up_rounds: 3,
        compare: compare::<DataReads>,
    },
    Benchmark {
        name: "zookeeper-lists",
        title: "{} lists of 50 providers",
        peer: Upstream::Zookeeper,
        count: 40_000,
        warm_up_rounds: 3,
        compare: compare::<ListReads>,
    },
    Benchmark {
        name: "zookeeper-creates",
        title: "{} ephemeral providers",
        peer: Upstream::Zookeeper,
        count: 40_000,
        warm_up_rounds: 3,
        compare: compare::<SingleServerCreates>,
    },
    Benchmark {
        name: "zookeeper-storm",
        title: "{} providers appear while 50 consumers watch",
        peer: Upstream::Zookeeper,
        count: 2_000,
        warm_up_rounds: 3,
        compare: compare::<RegistrationStorm>,
    },
    Benchmark {
        name: "zookeeper-start",
        title: "a restart with {} providers",
        peer: Upstream::Zookeeper,
        count: 100_000,
        warm_up_rounds: 1,
        compare: compare::<ServerStart>,
    },
    Benchmark {
        name: "cluster-creates",
        title: "{} ephemeral providers at three members",
        peer: Upstream::Zookeeper,
        count: 20_000,
        warm_up_rounds: 5,
        compare: compare::<ClusterCreates>,
    },
    Benchmark {
        name: "nacos-registrations",
        title: "{} registrations over HTTP",
        peer: Upstream::Rnacos,
        count: 30_000,
        warm_up_rounds: 0,
        compare: compare::<NacosRegistrations>,
    },
    Benchmark {
        name: "nacos-beats",
        title: "{} heartbeats over HTTP",
        peer: Upstream::Rnacos,
        count: 40_000,
        warm_up_rounds: 0,
        compare: compare::<NacosBeats>,
    },
    Benchmark {
        name: "nacos-lists",
        title: "{} lists of 50 instances over HTTP",
        peer: Upstream::Rnacos,
        count: 25_000,
        warm_up_rounds: 0,
        compare: compare::<NacosLists>,
    },
    Benchmark {
        name: "nacos-pushes",
        title: "{} gRPC subscribers learn of 8 instances",
        peer: Upstream::Rnacos,
        count: 200,
        warm_up_rounds: 0,
        compare: compare::<NacosPushes>,
    },
    Benchmark {
        name: "rpc-dubbo",
        title: "{} calls over dubbo://",
        peer: Upstream::DubboJava,
        count: 60_000,
        warm_up_rounds: 6,
        compare: compare::<DubboCalls>,
    },
    Benchmark {
        name: "rpc-triple",
        title: "{} calls over Triple",
        peer: Upstream::DubboJava,
        count: 25_000,
        warm_up_rounds: 12,
        compare: compare::<TripleCalls>,
    },
];

/// How much work a run does.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum RunSize {
    /// Enough for figures.
    Full,
    /// Only enough to see that the benchmarks work.
    Tiny,
}

impl RunSize {
    /// The number of measured rounds for each product.
    pub(crate) fn rounds(self) -> usize {
        match self {
            RunSize::Full => 5,
            RunSize::Tiny => 2,
        }
    }

    fn warm_up_rounds(self, benchmark: &Benchmark) -> usize {
        match self {
            RunSize::Full => benchmark.warm_up_rounds,
            RunSize::Tiny => 0,
        }
    }

    fn count(self, benchmark: &Benchmark) -> usize {
        match self {
            RunSize::Full => benchmark.count,
            RunSize::Tiny => benchmark.count / 50,
        }
    }
}

impl Benchmark {
    /// Runs all rounds for Orana and for the peer.
    pub(crate) async fn run(&self, size: RunSize) -> Result<BenchmarkResult> {
        let started_at = Instant::now();
        eprint!("{} ", self.name);
        let result = (self.compare)(self, size).await;
        eprintln!(" {} s", started_at.elapsed().as_secs());
        result
    }

    fn is_selected_by(&self, name: &str) -> bool {
        self.name == name || self.name.split('-').next() == Some(name)
    }
}

/// The benchmark or the group with this name, or all benchmarks.
pub(crate) fn select(name: Option<&str>) -> Result<Vec<&'static Benchmark>> {
    let Some(name) = name else {
        return Ok(BENCHMARKS.iter().collect());
    };
    let selected: Vec<_> = BENCHMARKS
        .iter()
        .filter(|benchmark| benchmark.is_selected_by(name))
        .collect();
    ensure!(!selected.is_empty(), "no benchmark `{name}`; there are {}", names());
    Ok(selected)
}

/// The names of all benchmarks, for messages.
pub(crate) fn names() -> String {
    let names: Vec<_> = BENCHMARKS.iter().map(|benchmark| benchmark.name).collect();
    names.join(", ")
}

fn compare<W: Workload>(benchmark: &Benchmark, size: RunSize) -> LocalBoxFuture<'_, Result<BenchmarkResult>> {
    Box::pin(async move {
        let count = size.count(benchmark);
        let upstream_name = benchmark.peer.name();
        let mut orana = W::start(Product::Orana, count).await.context("with Orana")?;
        let peer = W::start(Product::Upstream, count).await;
        let mut peer = peer.with_context(|| format!("with {upstream_name}"))?;

        let mut result = BenchmarkResult {
            name: benchmark.name.to_owned(),
            title: benchmark.title.replace("{}", &crate::report::grouped_digits(count)),
            peer: upstream_name.to_owned(),
            figures: Vec::new(),
        };
        let warm_up_rounds = size.warm_up_rounds(benchmark);
        for round in 0..warm_up_rounds + size.rounds() {
            let of_orana = run_round(&mut orana, "Orana").await?;
            let of_upstream = run_round(&mut peer, upstream_name).await?;
            if round >= warm_up_rounds {
                result.add_round(&of_orana, &of_upstream);
            }
            eprint!(".");
        }
        Ok(result)
    })
}

async fn run_round(workload: &mut impl Workload, product_name: &str) -> Result<Vec<Sample>> {
    sleep(PAUSE_BEFORE_ROUND).await;
    let finished = timeout(ROUND_TIMEOUT, workload.round()).await;
    let samples = finished.with_context(|| format!("{product_name} owes an answer after {ROUND_TIMEOUT:?}"))?;
    samples.with_context(|| format!("with {product_name}"))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn selected_names(name: &str) -> Vec<&'static str> {
        let selected = select(Some(name)).unwrap();
        selected.iter().map(|benchmark| benchmark.name).collect()
    }

    #[test]
    fn a_name_selects_one_benchmark_or_its_group() {
        assert_eq!(selected_names("nacos-beats"), ["nacos-beats"]);
        assert_eq!(selected_names("rpc"), ["rpc-dubbo", "rpc-triple"]);
        assert_eq!(select(None).unwrap().len(), BENCHMARKS.len());
    }

    #[test]
    fn an_unknown_name_is_rejected_with_the_known_ones() {
        let error = select(Some("zoo")).err().unwrap();
        assert!(error.to_string().contains("zookeeper-reads"), "{error}");
    }
}
