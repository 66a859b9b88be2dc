//! The metrics of the links to other sites. Only the leader follows them, so only it has series.

use std::fmt;

use orana_api::sites::{LinkState, SiteLink};
use prometheus_client::encoding::{EncodeMetric, MetricEncoder};
use prometheus_client::metrics::MetricType;
use prometheus_client::metrics::gauge::ConstGauge;

use super::MetricsPage;

/// One series for each link. Only administrators add links, and their number has a limit.
#[derive(Debug)]
struct SiteGauge(Vec<(String, f64)>);

impl EncodeMetric for SiteGauge {
    fn encode(&self, mut encoder: MetricEncoder<'_>) -> fmt::Result {
        for (site, value) in &self.0 {
            ConstGauge::new(*value).encode(encoder.encode_family(&[("site", site.as_str())])?)?;
        }
        Ok(())
    }

    fn metric_type(&self) -> MetricType {
        MetricType::Gauge
    }
}

fn seconds(millis: Option<u64>) -> Option<f64> {
    millis.map(|millis| millis as f64 / 1000.0)
}

impl MetricsPage<'_> {
    pub(super) fn add_sites(&mut self, links: &[SiteLink]) {
        let gauge = |read: fn(&SiteLink) -> Option<f64>| {
            let series = links.iter().filter_map(|link| Some((link.name.clone(), read(link)?)));
            SiteGauge(series.collect())
        };
        let is_up = gauge(|link| Some(f64::from(link.state == LinkState::Following)));
        self.about("1 while this site follows the one in the label `site`. Only the leader has the metrics of sites")
            .metric("site_link_up", is_up);
        self.about("Time since the last response of the other site")
            .in_seconds("site_link_age", gauge(|link| seconds(link.age_ms)));
        self.about("Time that the latest response took from the other site into the lists of this one")
            .in_seconds("site_link_lag", gauge(|link| seconds(link.lag_ms)));
        self.about("Instances of the other site of which this one has a copy")
            .metric("site_copies", gauge(|link| Some(link.instance_count as f64)));
        self.about("Copies that clients have in their lists, so that calls leave this site")
            .metric("site_copies_shown", gauge(|link| Some(link.shown_count as f64)));
        self.about("Instances of the other site that are not copied: protected, invalid, or above a limit")
            .metric("site_instances_skipped", gauge(|link| Some(link.skipped_count as f64)));
    }
}
