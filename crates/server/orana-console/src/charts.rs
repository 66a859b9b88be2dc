//! Draws calls, errors and times as three SVG charts with one time axis. Each axis starts at 0 and ends at a
//! round number. Missing data are a gap, and incomplete minutes are pale.

use askama::Template;
use serde_json::Value;

use crate::cells::{format_time, items, plain, quantity};
use crate::words::ConsoleWords;

/// The size of the view box.
const WIDTH: f64 = 1_000.0;
const HEIGHT: f64 = 100.0;

#[derive(Template)]
#[template(path = "charts.html", whitespace = "suppress")]
pub(crate) struct ChartGroup {
    charts: Vec<LineChart>,
    /// Position and description of each change.
    marks: Vec<(f64, String)>,
    /// Four times, for machines and in UTC.
    times: Vec<(String, String)>,
    /// Position and time of each point, as JSON for the pointer line.
    points: String,
}

struct LineChart {
    field: &'static str,
    title: String,
    /// The highest and the middle value.
    axis: [String; 2],
    /// Class and path data.
    lines: Vec<(&'static str, String)>,
    /// The text for each point.
    values: Vec<String>,
}

/// The smallest of 1, 2, 5, 10, 20 … that is at least `value`.
fn round_up(value: f64) -> f64 {
    let power = 10f64.powf(value.log10().floor());
    [1.0, 2.0, 5.0]
        .into_iter()
        .map(|step| step * power)
        .find(|limit| *limit >= value)
        .unwrap_or(10.0 * power)
}

fn value(point: &Value, field: &str) -> f64 {
    point[field].as_f64().unwrap_or_default()
}

fn position(series: &Value, point: &Value) -> f64 {
    ((value(point, "at") - value(series, "from")) / (value(series, "to") - value(series, "from")) * WIDTH).round()
}

fn path(series: &Value, points: &[Value], field: &str, top: f64) -> String {
    let mut previous = f64::MIN;
    let segment = |point: &Value| {
        let (x, y) = (position(series, point), HEIGHT - value(point, field) / top * HEIGHT);
        let is_after_gap =
            value(point, "at") - std::mem::replace(&mut previous, value(point, "at")) > value(series, "step_ms");
        // A point without neighbours needs a length to be seen.
        if is_after_gap {
            format!("M{x} {y:.1}h2")
        } else {
            format!("L{x} {y:.1}")
        }
    };
    points.iter().map(segment).collect()
}

impl ChartGroup {
    /// Both arguments are answers of `/v1/monitor/series`. `yesterday` can be `null`.
    pub(crate) fn new(words: &ConsoleWords, series: &Value, yesterday: &Value) -> ChartGroup {
        let (points, earlier) = (items(&series["points"]), items(&yesterday["points"]));
        let complete = points.partition_point(|point| point["complete"] == true);
        let chart = |field: &'static str, least: f64, beside: Option<&str>| {
            let top = round_up(
                points
                    .iter()
                    .chain(earlier)
                    .map(|point| value(point, field))
                    .fold(least, f64::max),
            );
            let describe = |point: &Value| {
                let more =
                    beside.map(|other| format!(" · {} {}", words.label(other), quantity(other, value(point, other))));
                quantity(field, value(point, field)) + &more.unwrap_or_default()
            };
            LineChart {
                field,
                title: words.label(field).to_owned(),
                axis: [top, top / 2.0].map(|value| quantity(field, value)),
                lines: vec![
                    ("yesterday", path(yesterday, earlier, field, top)),
                    ("pale", path(series, &points[complete.saturating_sub(1)..], field, top)),
                    ("line", path(series, &points[..complete], field, top)),
                ],
                values: points.iter().map(describe).collect(),
            }
        };
        let time = |third: u8| {
            (value(series, "from") + (value(series, "to") - value(series, "from")) * f64::from(third) / 3.0) as i64
        };
        ChartGroup {
            charts: vec![
                chart("calls_per_minute", 1.0, None),
                chart("error_share", 0.01, Some("errors")),
                chart("average_ms", 1.0, Some("slowest_ms")),
            ],
            marks: items(&series["marks"])
                .iter()
                .map(|mark| {
                    (
                        position(series, mark),
                        format!("{} {}", plain(&mark["kind"]), plain(&mark["subject"])),
                    )
                })
                .collect(),
            times: (0..4)
                .map(time)
                .map(|at| (format_time(at, "%Y-%m-%dT%H:%MZ"), format_time(at, "%m-%d %H:%M UTC")))
                .collect(),
            points: format!(
                "{:?}",
                points
                    .iter()
                    .map(|point| [position(series, point), value(point, "at")])
                    .collect::<Vec<_>>()
            ),
        }
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn axes_are_round_and_missing_data_are_a_gap() {
        assert_eq!(
            [0.01, 1.0, 1.1, 34.0, 510.0].map(round_up),
            [0.01, 1.0, 2.0, 50.0, 1_000.0]
        );
        let points = [0, 1, 5].map(|at| json!({"at": at, "calls": 5}));
        assert_eq!(
            path(&json!({"from": 0, "to": 10, "step_ms": 1}), &points, "calls", 10.0),
            "M0 50.0h2L100 50.0M500 50.0h2"
        );
    }
}
