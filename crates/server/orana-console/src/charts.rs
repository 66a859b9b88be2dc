//! Draws calls, errors and times as three SVG charts with one time axis. Each axis starts at 0 and ends at a
//! round number. Missing data are a gap, and incomplete minutes are pale.

use askama::Template;
use orana_api::monitor::{CallStatistics, Series, SeriesPoint};

use crate::cells::{format_time, quantity};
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

/// A number of the statistics, with the name of its label.
#[derive(Clone, Copy)]
struct Measure {
    field: &'static str,
    read: fn(&CallStatistics) -> Option<f64>,
}

const RATE: Measure = Measure {
    field: "calls_per_minute",
    read: |calls| calls.calls_per_minute,
};
const ERROR_SHARE: Measure = Measure {
    field: "error_share",
    read: |calls| calls.error_share,
};
const ERRORS: Measure = Measure {
    field: "errors",
    read: |calls| calls.errors.map(f64::from),
};
const AVERAGE: Measure = Measure {
    field: "average_ms",
    read: |calls| calls.average_ms,
};
const SLOWEST: Measure = Measure {
    field: "slowest_ms",
    read: |calls| calls.slowest_ms.map(f64::from),
};

impl Measure {
    fn of(self, point: &SeriesPoint) -> f64 {
        (self.read)(&point.calls).unwrap_or_default()
    }

    fn describe(self, point: &SeriesPoint) -> String {
        quantity(self.field, self.of(point))
    }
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

/// The horizontal position of a time.
fn position(series: &Series, at: i64) -> f64 {
    ((at - series.from) as f64 / (series.to - series.from) as f64 * WIDTH).round()
}

/// The data of an SVG path. `top` is the value at the upper edge.
fn path(series: &Series, points: &[SeriesPoint], measure: Measure, top: f64) -> String {
    let mut data = String::new();
    let mut previous = None;
    for point in points {
        let x = position(series, point.at);
        let y = HEIGHT - measure.of(point) / top * HEIGHT;
        if previous.is_some_and(|previous| point.at - previous <= series.step_ms) {
            data.push_str(&format!("L{x} {y:.1}"));
        } else {
            // A point without neighbours needs a length to be seen.
            data.push_str(&format!("M{x} {y:.1}h2"));
        }
        previous = Some(point.at);
    }
    data
}

impl ChartGroup {
    pub(crate) fn new(words: &ConsoleWords, series: &Series, yesterday: Option<&Series>) -> ChartGroup {
        let points = &series.points;
        let earlier = yesterday.map_or(&[][..], |yesterday| &yesterday.points);
        let complete = points.partition_point(|point| point.complete);
        // The axis ends at `least` or higher. The text of a point also names the measure `beside`.
        let chart = |measure: Measure, least: f64, beside: Option<Measure>| {
            let values = points.iter().chain(earlier).map(|point| measure.of(point));
            let top = round_up(values.fold(least, f64::max));
            let describe = |point| match beside {
                Some(other) => format!(
                    "{} · {} {}",
                    measure.describe(point),
                    words.label(other.field),
                    other.describe(point)
                ),
                None => measure.describe(point),
            };
            LineChart {
                field: measure.field,
                title: words.label(measure.field).to_owned(),
                axis: [top, top / 2.0].map(|value| quantity(measure.field, value)),
                lines: vec![
                    ("yesterday", path(yesterday.unwrap_or(series), earlier, measure, top)),
                    (
                        "pale",
                        path(series, &points[complete.saturating_sub(1)..], measure, top),
                    ),
                    ("line", path(series, &points[..complete], measure, top)),
                ],
                values: points.iter().map(describe).collect(),
            }
        };
        let marks = series.marks.iter().map(|mark| {
            let description = format!("{} {}", mark.kind, mark.subject);
            (position(series, mark.at), description)
        });
        let times = (0..4).map(|third| {
            let at = series.from + (series.to - series.from) * third / 3;
            (format_time(at, "%Y-%m-%dT%H:%MZ"), format_time(at, "%m-%d %H:%M UTC"))
        });
        let positions = points.iter().map(|point| [position(series, point.at), point.at as f64]);
        ChartGroup {
            charts: vec![
                chart(RATE, 1.0, None),
                chart(ERROR_SHARE, 0.01, Some(ERRORS)),
                chart(AVERAGE, 1.0, Some(SLOWEST)),
            ],
            marks: marks.collect(),
            times: times.collect(),
            points: format!("{:?}", positions.collect::<Vec<_>>()),
        }
    }
}

#[cfg(test)]
mod tests {
    use orana_api::monitor::StatisticsSource;

    use super::*;

    #[test]
    fn axes_are_round_and_missing_data_are_a_gap() {
        assert_eq!(
            [0.01, 1.0, 1.1, 34.0, 510.0].map(round_up),
            [0.01, 1.0, 2.0, 50.0, 1_000.0]
        );
        let point = |at| SeriesPoint {
            at,
            complete: true,
            calls: CallStatistics {
                calls_per_minute: Some(5.0),
                ..CallStatistics::default()
            },
        };
        let series = Series {
            source: StatisticsSource::Reports,
            from: 0,
            to: 10,
            step_ms: 1,
            points: [0, 1, 5].map(point).into(),
            marks: Vec::new(),
        };
        assert_eq!(
            path(&series, &series.points, RATE, 10.0),
            "M0 50.0h2L100 50.0M500 50.0h2"
        );
    }
}
