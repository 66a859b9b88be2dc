//! Encodes values that were read already: histograms, and metrics with one label.

use std::fmt;

use orana_member::DurationCounts;
use prometheus_client::encoding::{EncodeMetric, MetricEncoder, NoLabelSet};
use prometheus_client::metrics::{MetricType, TypedMetric};

/// A histogram in seconds.
#[derive(Debug)]
pub(super) struct ConstHistogram(pub(super) DurationCounts);

/// One series for each value of a label. The values are constants, so no client can add a series.
#[derive(Debug)]
pub(super) struct LabeledMetric<M> {
    pub(super) label: &'static str,
    pub(super) series: Vec<(&'static str, M)>,
}

impl TypedMetric for ConstHistogram {
    const TYPE: MetricType = MetricType::Histogram;
}

impl EncodeMetric for ConstHistogram {
    fn encode(&self, mut encoder: MetricEncoder<'_>) -> fmt::Result {
        let buckets = self.0.buckets();
        let buckets = buckets.map(|(bound, count)| (bound.map_or(f64::INFINITY, |bound| bound.as_secs_f64()), count));
        let buckets: Vec<(f64, u64)> = buckets.collect();
        encoder.encode_histogram::<NoLabelSet>(self.0.sum().as_secs_f64(), self.0.count(), &buckets, None)
    }

    fn metric_type(&self) -> MetricType {
        Self::TYPE
    }
}

impl<M: EncodeMetric + TypedMetric> EncodeMetric for LabeledMetric<M> {
    fn encode(&self, mut encoder: MetricEncoder<'_>) -> fmt::Result {
        for (value, metric) in &self.series {
            metric.encode(encoder.encode_family(&[(self.label, *value)])?)?;
        }
        Ok(())
    }

    fn metric_type(&self) -> MetricType {
        M::TYPE
    }
}
