//! The histogram of all benchmarks: durations in microseconds, with three significant digits.

use std::time::Duration;

use anyhow::{Result, ensure};
use hdrhistogram::Histogram;

/// The distribution of the durations of one round.
pub(crate) struct LatencyHistogram(Histogram<u64>);

impl LatencyHistogram {
    /// Records the durations. There must be at least one.
    pub(crate) fn of(durations: impl IntoIterator<Item = Duration>) -> Result<LatencyHistogram> {
        let mut histogram = Histogram::new(3)?;
        for duration in durations {
            histogram.record(u64::try_from(duration.as_micros())?)?;
        }
        ensure!(!histogram.is_empty(), "nothing was measured");
        Ok(LatencyHistogram(histogram))
    }

    /// The time in which this percentage of the durations ended, in milliseconds.
    pub(crate) fn percentile_millis(&self, percentile: f64) -> f64 {
        self.0.value_at_percentile(percentile) as f64 / 1e3
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn percentiles_are_exact_to_three_digits() {
        let histogram = LatencyHistogram::of((1..=100).map(Duration::from_millis)).unwrap();
        assert!((histogram.percentile_millis(50.0) - 50.0).abs() < 0.05);
        assert!((histogram.percentile_millis(99.0) - 99.0).abs() < 0.1);
    }

    #[test]
    fn a_round_without_durations_is_an_error() {
        assert!(LatencyHistogram::of([]).is_err());
    }
}
