//! The table of benchmarks with their figures and goals.

pub mod creates;
pub mod memory;
pub mod reads;
mod start;
pub mod storm;
pub mod watch;

use std::time::Duration;

use anyhow::Result;

use crate::{
    product::{MeasuredProduct, Product},
    usage::ResourceUsage,
};

pub(crate) use reads::{CHILD_BYTES, CHILDREN, DATA_BYTES};
pub(crate) use watch::WATCHED;

/// Sessions of the benchmarks that use the full capacity of a server.
const SESSIONS: usize = 16;

/// Pending requests per session in these benchmarks.
const IN_FLIGHT: usize = 16;

/// A benchmark.
#[derive(Debug)]
pub struct Benchmark {
    /// The name for `--only`.
    pub name: &'static str,
    /// The description in the table.
    pub title: &'static str,
    /// Number of rounds before the measurement, for compilers and caches.
    pub warm_up: usize,
    /// The measured products, in turns.
    pub products: &'static [Product],
    /// Whether there are several rounds, of which the best counts. Benchmarks that look for the worst case
    /// repeat it themselves.
    pub is_repeated: bool,
    /// The measured figures.
    pub figures: &'static [Figure],
    /// Runs one round.
    pub run: fn(&mut MeasuredProduct) -> Result<RoundResult>,
}

/// A measured figure.
#[derive(Debug)]
pub struct Figure {
    /// The name in the table.
    pub name: &'static str,
    /// The unit, or an empty text.
    pub unit: &'static str,
    /// Which value of several rounds counts.
    pub best: BestValue,
    /// The goal for Orana.
    pub goal: Goal,
}

/// Which value of several rounds counts.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum BestValue {
    /// The highest one.
    Highest,
    /// The lowest one.
    Lowest,
}

/// The goal for Orana's figure.
#[derive(Debug, Clone, Copy, PartialEq)]
pub enum Goal {
    /// No goal. The figure helps to explain others.
    None,
    /// At least this multiple of ZooKeeper's figure.
    TimesOrMore(f64),
    /// At most this multiple of ZooKeeper's figure.
    TimesOrLess(f64),
    /// At most this value.
    AtMost(f64),
}

/// The figures of one round, in the order of the benchmark's table, and the load of other processes.
#[derive(Debug)]
pub struct RoundResult {
    /// The value of each figure.
    pub figures: Vec<f64>,
    /// Average number of processors used by other processes.
    pub others: f64,
}

/// Both products.
pub const COMPARED: &[Product] = &[Product::Zookeeper, Product::Orana];

/// Both products and the server with fixed replies.
const WITH_NULL_SERVER: &[Product] = &[Product::Zookeeper, Product::Orana, Product::Null];

/// One third.
pub const THIRD: f64 = 1.0 / 3.0;

/// All benchmarks in the order of the table.
pub const BENCHMARKS: &[Benchmark] = &[
    Benchmark {
        name: "creates",
        title: "ephemeral creates, 16 sessions × 16 in flight, 300-byte names",
        warm_up: 3,
        products: COMPARED,
        is_repeated: true,
        figures: &[
            figure("throughput", "k/s", BestValue::Highest, Goal::TimesOrMore(3.0)),
            figure("p50", "ms", BestValue::Lowest, Goal::None),
            figure("p99", "ms", BestValue::Lowest, Goal::TimesOrLess(THIRD)),
            figure("server CPU each", "µs", BestValue::Lowest, Goal::TimesOrLess(THIRD)),
            figure("loader CPU each", "µs", BestValue::Lowest, Goal::None),
        ],
        run: creates::run,
    },
    Benchmark {
        name: "children",
        title: "getChildren2 of 50 × 300 bytes, 16 sessions × 16 in flight",
        warm_up: 3,
        products: WITH_NULL_SERVER,
        is_repeated: true,
        figures: &[
            figure("throughput", "k/s", BestValue::Highest, Goal::TimesOrMore(1.3)),
            figure("p50", "ms", BestValue::Lowest, Goal::None),
            figure("p99", "ms", BestValue::Lowest, Goal::None),
            figure("server CPU each", "µs", BestValue::Lowest, Goal::TimesOrLess(0.5)),
            figure("loader CPU each", "µs", BestValue::Lowest, Goal::None),
        ],
        run: reads::run_children,
    },
    Benchmark {
        name: "data",
        title: "getData of 200 bytes, 16 sessions × 16 in flight",
        warm_up: 3,
        products: WITH_NULL_SERVER,
        is_repeated: true,
        figures: &[
            figure("throughput", "k/s", BestValue::Highest, Goal::TimesOrMore(1.5)),
            figure("p50", "ms", BestValue::Lowest, Goal::None),
            figure("p99", "ms", BestValue::Lowest, Goal::None),
            figure("server CPU each", "µs", BestValue::Lowest, Goal::TimesOrLess(THIRD)),
            figure("loader CPU each", "µs", BestValue::Lowest, Goal::None),
        ],
        run: reads::run_data,
    },
    Benchmark {
        name: "watch",
        title: "1,000 clients watch one node",
        warm_up: 3,
        products: WITH_NULL_SERVER,
        is_repeated: true,
        figures: &[
            figure(
                "until the last client is notified",
                "ms",
                BestValue::Lowest,
                Goal::TimesOrLess(0.5),
            ),
            figure("until half of them are notified", "ms", BestValue::Lowest, Goal::None),
            figure("until the first is notified", "ms", BestValue::Lowest, Goal::None),
            figure("server CPU each", "µs", BestValue::Lowest, Goal::None),
            figure("loader CPU each", "µs", BestValue::Lowest, Goal::None),
        ],
        run: watch::run,
    },
    Benchmark {
        name: "storm",
        title: "rolling restart: 20 services × 50 providers, 20 consumers read the lists again, 2,000-byte names",
        warm_up: 2,
        products: COMPARED,
        is_repeated: true,
        figures: &[
            figure(
                "until all consumers have the final lists",
                "ms",
                BestValue::Lowest,
                Goal::TimesOrLess(THIRD),
            ),
            figure("complete lists read", "", BestValue::Lowest, Goal::None),
            figure("bytes to consumers", "MB", BestValue::Lowest, Goal::TimesOrLess(0.2)),
            figure("server CPU", "ms", BestValue::Lowest, Goal::None),
            figure("loader CPU", "ms", BestValue::Lowest, Goal::None),
        ],
        run: storm::run::<20, 20>,
    },
    Benchmark {
        name: "memory",
        title: "100,000 persistent nodes with 2,000-byte names",
        warm_up: 0,
        products: COMPARED,
        is_repeated: true,
        figures: &[
            figure(
                "resident memory per node",
                "bytes",
                BestValue::Lowest,
                Goal::AtMost(2_600.0),
            ),
            figure("memory is stable after", "s", BestValue::Lowest, Goal::None),
        ],
        run: memory::run,
    },
    Benchmark {
        name: "start",
        title: "start and idle server",
        warm_up: 0,
        products: COMPARED,
        is_repeated: true,
        figures: &[
            figure("first start", "ms", BestValue::Lowest, Goal::AtMost(100.0)),
            figure("second start", "ms", BestValue::Lowest, Goal::AtMost(100.0)),
            figure("idle memory", "MB", BestValue::Lowest, Goal::AtMost(15.0)),
        ],
        run: start::run,
    },
];

/// A row of [`Benchmark::figures`].
pub const fn figure(name: &'static str, unit: &'static str, best: BestValue, goal: Goal) -> Figure {
    Figure { name, unit, best, goal }
}

impl BestValue {
    /// The better of two values.
    pub(crate) fn of(self, one: f64, other: f64) -> f64 {
        match self {
            BestValue::Highest => one.max(other),
            BestValue::Lowest => one.min(other),
        }
    }
}

impl Goal {
    /// Whether `ours` meets the goal. `None` if there is nothing to compare.
    pub(crate) fn met(self, ours: f64, original: Option<f64>) -> Option<bool> {
        match self {
            Goal::None => None,
            Goal::TimesOrMore(times) => original.map(|original| ours >= original * times),
            Goal::TimesOrLess(times) => original.map(|original| ours <= original * times),
            Goal::AtMost(most) => Some(ours <= most),
        }
    }
}

/// The figures of the benchmarks under full load: throughput, p50, p99, and processor time of server and
/// load generator.
fn full_load(latencies: &mut [Duration], usage: &ResourceUsage) -> RoundResult {
    latencies.sort_unstable();
    let count = latencies.len() as u64;
    RoundResult {
        figures: vec![
            count as f64 / usage.wall.as_secs_f64() / 1e3,
            percentile(latencies, 0.50),
            percentile(latencies, 0.99),
            ResourceUsage::micros_each(usage.server, count),
            ResourceUsage::micros_each(usage.loader, count),
        ],
        others: usage.others,
    }
}

/// The quantile `share` of sorted times, in milliseconds.
pub fn percentile(sorted: &[Duration], share: f64) -> f64 {
    let place = (sorted.len() as f64 * share) as usize;
    let wait = sorted.get(place).or(sorted.last()).copied().unwrap_or_default();
    wait.as_secs_f64() * 1e3
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn goals_compare_with_the_original_or_with_a_number() {
        assert_eq!(Goal::TimesOrMore(3.0).met(90.0, Some(30.0)), Some(true));
        assert_eq!(Goal::TimesOrMore(3.0).met(89.0, Some(30.0)), Some(false));
        assert_eq!(Goal::TimesOrLess(0.5).met(10.0, Some(20.0)), Some(true));
        assert_eq!(Goal::TimesOrLess(0.5).met(10.0, None), None);
        assert_eq!(Goal::AtMost(100.0).met(101.0, None), Some(false));
        assert_eq!(Goal::None.met(1.0, Some(1.0)), None);
    }

    #[test]
    fn a_percentile_is_one_of_the_measured_times() {
        let latencies: Vec<_> = (1..=100).map(Duration::from_millis).collect();
        assert_eq!(percentile(&latencies, 0.50), 51.0);
        assert_eq!(percentile(&latencies, 0.99), 100.0);
        assert_eq!(percentile(&[], 0.5), 0.0);
    }

    #[test]
    fn benchmark_names_are_unique() {
        let names: std::collections::BTreeSet<_> = BENCHMARKS.iter().map(|row| row.name).collect();
        assert_eq!(names.len(), BENCHMARKS.len());
    }
}
