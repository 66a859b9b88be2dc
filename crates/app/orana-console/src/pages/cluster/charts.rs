//! The charts of one member in the last hour.

use std::time::Duration;

use orana_api::cluster::{MetricHistory, MetricSample};
use orana_core::Timestamp;

use crate::html::Html;
use crate::request::PageRequest;
use crate::ui::{self, ChartLine, ChartMark, ChartPeriod, ChartUnit, LineChart};
use crate::words::Sentence;

const MAX_PERIOD: Duration = Duration::from_hours(1);
/// A member that has just started gets a shorter axis, but not shorter than this.
const MIN_PERIOD: Duration = Duration::from_mins(5);
/// A step without writes has no latency. Its neighbors are joined if they are this close.
const MAX_LATENCY_GAP: Duration = Duration::from_mins(5);
/// The protocol adapters, with the class of their line.
const CLIENT_LINES: [(&str, &str); 5] = [
    ("nacos", "series-1"),
    ("zookeeper", "series-2"),
    ("eureka", "series-3"),
    ("http", "series-4"),
    ("dubbo", "series-5"),
];

struct ChartMaker<'a> {
    samples: &'a [MetricSample],
    period: ChartPeriod,
    marks: Vec<ChartMark>,
}

pub(super) fn draw(request: &PageRequest, history: &MetricHistory, mut marks: Vec<ChartMark>) -> Vec<Html> {
    let first = history.samples.first().map_or(request.now, |sample| sample.at);
    let period = ChartPeriod {
        from: first.clamp(request.now - MAX_PERIOD, request.now - MIN_PERIOD),
        to: request.now,
        // Samples are a little further apart than their step.
        step: Duration::from_millis(history.step_ms) * 3 / 2,
    };
    marks.retain(|mark| mark.at >= period.from);
    marks.sort_by_key(|mark| mark.at);
    let maker = ChartMaker {
        samples: &history.samples,
        period,
        marks,
    };
    let latest = history.samples.last();
    let mut requests = maker.single(request.say("cluster-chart-requests"), ChartUnit::Count, |sample| {
        Some(sample.requests)
    });
    if let Some(sample) = latest.filter(|sample| sample.errors > 0.0) {
        requests.note = request
            .say("cluster-chart-errors")
            .number("errors", sample.errors)
            .html();
    }
    let mut commits = maker.single(request.say("cluster-chart-commits"), ChartUnit::Millis, |sample| {
        sample.commit_p99_ms
    });
    if let Some(flush) = history.samples.iter().rev().find_map(|sample| sample.flush_p99_ms) {
        commits.note = request
            .say("cluster-chart-flush")
            .with("time", ui::millis(flush))
            .html();
    }
    let mut pushes = maker.single(request.say("cluster-chart-pushes"), ChartUnit::Millis, |sample| {
        sample.push_p99_ms
    });
    pushes.note = request.say("cluster-chart-push-note").html();
    let charts = [requests, commits, pushes, maker.clients(request)];
    charts.iter().map(LineChart::html).collect()
}

impl ChartMaker<'_> {
    fn points(&self, value: impl Fn(&MetricSample) -> Option<f64>) -> Vec<(Timestamp, f64)> {
        let samples = self.samples.iter().filter(|sample| sample.at >= self.period.from);
        samples.filter_map(|sample| Some((sample.at, value(sample)?))).collect()
    }

    fn single(&self, title: Sentence, unit: ChartUnit, value: impl Fn(&MetricSample) -> Option<f64>) -> LineChart {
        let title = title.html();
        let points = self.points(value);
        let mut period = self.period;
        if matches!(unit, ChartUnit::Millis) {
            period.step = period.step.max(MAX_LATENCY_GAP);
        }
        LineChart {
            value: points.last().map(|(_, value)| *value),
            note: Html::default(),
            unit,
            period,
            lines: vec![ChartLine {
                label: title.clone(),
                class: "info",
                points,
            }],
            title,
            marks: self.marks.clone(),
            is_tall: false,
        }
    }

    /// One line for each protocol adapter that had a client.
    fn clients(&self, request: &PageRequest) -> LineChart {
        let total = |sample: &MetricSample| Some(sample.clients.values().sum::<usize>() as f64);
        let mut chart = self.single(request.say("section-clients"), ChartUnit::Count, total);
        let lines = CLIENT_LINES.into_iter().map(|(protocol, class)| ChartLine {
            label: request.label("protocol", protocol).html(),
            class,
            points: self.points(|sample| sample.clients.get(protocol).map(|count| *count as f64)),
        });
        let lines: Vec<ChartLine> = lines
            .filter(|line| line.points.iter().any(|(_, count)| *count > 0.0))
            .collect();
        if lines.len() > 1 {
            chart.lines = lines;
        }
        chart
    }
}
