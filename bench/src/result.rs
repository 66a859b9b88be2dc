//! The result of a run, as it is stored in JSON. It keeps the figure of each round; median and spread are
//! computed from them.

use std::fs;
use std::path::Path;

use anyhow::{Context, Result};
use serde::{Deserialize, Serialize};

use crate::applications::ApplicationsResult;
use crate::fleet::ProviderMemory;

/// Everything that a run has measured.
#[derive(Debug, PartialEq, Serialize, Deserialize)]
pub(crate) struct RunResult {
    /// The day of the run, in UTC.
    pub(crate) date: String,
    /// The number and the model of the CPUs.
    pub(crate) host: String,
    /// The version of Orana that was measured, with its commit.
    pub(crate) version: String,
    /// The names and versions of the upstream products.
    pub(crate) peers: Vec<String>,
    /// The number of measured rounds for each product.
    pub(crate) rounds: usize,
    /// False after `--tiny`, and for a load generator that is not optimized.
    pub(crate) is_full_size: bool,
    pub(crate) benchmarks: Vec<BenchmarkResult>,
    /// Empty in a run of selected benchmarks.
    pub(crate) applications: Vec<ApplicationsResult>,
    /// `None` in a run of selected benchmarks.
    pub(crate) provider_memory: Option<ProviderMemory>,
}

/// The figures of one benchmark.
#[derive(Debug, PartialEq, Serialize, Deserialize)]
pub(crate) struct BenchmarkResult {
    /// The name on the command line.
    pub(crate) name: String,
    /// What happens in a round.
    pub(crate) title: String,
    /// The product that Orana is compared with.
    pub(crate) peer: String,
    /// The chart shows the first one.
    pub(crate) figures: Vec<FigureRounds>,
}

/// The values of one metric in each round, for both products.
#[derive(Debug, PartialEq, Serialize, Deserialize)]
pub(crate) struct FigureRounds {
    pub(crate) metric: Metric,
    pub(crate) orana: Vec<f64>,
    pub(crate) peer: Vec<f64>,
}

/// What is measured, and in which unit.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) enum Metric {
    #[serde(rename = "requests_per_second")]
    Throughput,
    /// From a request to its checked answer.
    #[serde(rename = "latency_p99_ms")]
    LatencyP99,
    /// Of all server processes, for one request.
    #[serde(rename = "processor_time_us")]
    ProcessorTime,
    /// From a registration until a consumer has a list with it.
    #[serde(rename = "time_to_notify_p50_ms")]
    NotificationP50,
    #[serde(rename = "time_to_notify_p99_ms")]
    NotificationP99,
    /// Of the server, from the first registration until all consumers know all of them.
    #[serde(rename = "storm_processor_time_ms")]
    StormProcessorTime,
    /// From the start of the process to its first session.
    #[serde(rename = "start_ms")]
    StartTime,
    #[serde(rename = "resident_mb")]
    ResidentMemory,
}

/// One value of one round.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Sample {
    metric: Metric,
    value: f64,
}

/// The median and the spread of the rounds.
#[derive(Clone, Copy, Debug, PartialEq)]
pub(crate) struct RoundSummary {
    pub(crate) median: f64,
    pub(crate) lowest: f64,
    pub(crate) highest: f64,
}

impl RunResult {
    pub(crate) fn read(path: &Path) -> Result<RunResult> {
        let text = fs::read_to_string(path).with_context(|| format!("cannot read {}", path.display()))?;
        serde_json::from_str(&text).with_context(|| format!("{} is not the result of a run", path.display()))
    }

    pub(crate) fn to_json(&self) -> Result<String> {
        Ok(serde_json::to_string_pretty(self)?)
    }
}

impl BenchmarkResult {
    /// Adds one round of each product.
    pub(crate) fn add_round(&mut self, of_orana: &[Sample], of_upstream: &[Sample]) {
        for sample in of_orana {
            self.figure(sample.metric).orana.push(sample.value);
        }
        for sample in of_upstream {
            self.figure(sample.metric).peer.push(sample.value);
        }
    }

    fn figure(&mut self, metric: Metric) -> &mut FigureRounds {
        let known = self.figures.iter().position(|figure| figure.metric == metric);
        let index = known.unwrap_or(self.figures.len());
        if known.is_none() {
            self.figures.push(FigureRounds {
                metric,
                orana: Vec::new(),
                peer: Vec::new(),
            });
        }
        &mut self.figures[index]
    }
}

impl Metric {
    /// A value of this metric. Digits beyond a thousandth of the unit are noise, and are dropped.
    pub(crate) fn sample(self, value: f64) -> Sample {
        Sample {
            metric: self,
            value: (value * 1e3).round() / 1e3,
        }
    }

    /// The name and the unit in reports.
    pub(crate) fn label(self) -> &'static str {
        match self {
            Metric::Throughput => "requests per second",
            Metric::LatencyP99 => "latency p99, ms",
            Metric::ProcessorTime => "CPU per request, µs",
            Metric::NotificationP50 => "time to notify p50, ms",
            Metric::NotificationP99 => "time to notify p99, ms",
            Metric::StormProcessorTime => "CPU for the storm, ms",
            Metric::StartTime => "start, ms",
            Metric::ResidentMemory => "resident memory, MB",
        }
    }

    pub(crate) fn is_more_better(self) -> bool {
        self == Metric::Throughput
    }
}

impl RoundSummary {
    /// Summarizes the values of the rounds. There must be at least one.
    pub(crate) fn of(values: &[f64]) -> Result<RoundSummary> {
        let mut sorted = values.to_vec();
        sorted.sort_by(f64::total_cmp);
        let last = sorted.len().checked_sub(1).context("a figure without rounds")?;
        Ok(RoundSummary {
            // With an odd number of rounds, both are the same one.
            median: f64::midpoint(sorted[last / 2], sorted[last.div_ceil(2)]),
            lowest: sorted[0],
            highest: sorted[last],
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_outlier_widens_the_spread_and_leaves_the_median() {
        let expected = RoundSummary {
            median: 3.0,
            lowest: 1.0,
            highest: 900.0,
        };
        assert_eq!(RoundSummary::of(&[4.0, 900.0, 1.0, 3.0, 2.0]).unwrap(), expected);
    }

    #[test]
    fn the_median_of_an_even_number_of_rounds_is_between_the_middle_ones() {
        assert_eq!(RoundSummary::of(&[8.0, 1.0, 2.0, 4.0]).unwrap().median, 3.0);
    }

    #[test]
    fn a_summary_needs_one_round() {
        assert_eq!(RoundSummary::of(&[7.0]).unwrap().median, 7.0);
        assert!(RoundSummary::of(&[]).is_err());
    }

    #[test]
    fn rounds_are_collected_by_metric_and_product() {
        let mut result = BenchmarkResult {
            name: String::new(),
            title: String::new(),
            peer: String::new(),
            figures: Vec::new(),
        };
        let round = |start, memory| [Metric::StartTime.sample(start), Metric::ResidentMemory.sample(memory)];
        result.add_round(&round(1.0, 10.0), &round(2.0, 20.0));
        result.add_round(&round(3.0, 30.0), &round(4.0, 40.0));
        let memory = FigureRounds {
            metric: Metric::ResidentMemory,
            orana: vec![10.0, 30.0],
            peer: vec![20.0, 40.0],
        };
        assert_eq!(result.figures.len(), 2);
        assert_eq!(result.figures[1], memory);
    }
}
