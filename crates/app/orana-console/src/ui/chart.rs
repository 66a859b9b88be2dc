//! A line chart as SVG. Its axis starts at 0 and ends at a round number. Missing data are a gap.

use std::time::Duration;

use askama::Template;
use orana_core::Timestamp;

use crate::html::Html;
use crate::number::Quantity;
use crate::ui;

/// The size of the view box.
const WIDTH: f64 = 1_000.0;
const HEIGHT: f64 = 100.0;
/// A label takes about this share of the width, so a mark that is closer to the next one has none.
const LABEL_PERCENT: f64 = 45.0;

/// Belongs into `<div class="charts">`.
pub(crate) struct LineChart {
    /// Without tags.
    pub(crate) title: Html,
    /// The present value; `None` if there is none.
    pub(crate) value: Option<f64>,
    /// Follows the value, such as "up from 0.1 %".
    pub(crate) note: Html,
    pub(crate) unit: ChartUnit,
    pub(crate) period: ChartPeriod,
    /// One line is filled, several get a legend.
    pub(crate) lines: Vec<ChartLine>,
    /// The oldest one first.
    pub(crate) marks: Vec<ChartMark>,
    pub(crate) is_tall: bool,
}

/// The time axis of a chart.
#[derive(Clone, Copy)]
pub(crate) struct ChartPeriod {
    pub(crate) from: Timestamp,
    pub(crate) to: Timestamp,
    /// Points that are further apart are not joined.
    pub(crate) step: Duration,
}

#[derive(Clone, Copy)]
pub(crate) enum ChartUnit {
    Count,
    /// From 0 to 1.
    Share,
    Millis,
}

pub(crate) struct ChartLine {
    /// Without tags.
    pub(crate) label: Html,
    /// A level, or `series-1` to `series-5`.
    pub(crate) class: &'static str,
    /// Time and value, the oldest first.
    pub(crate) points: Vec<(Timestamp, f64)>,
}

/// A change that may explain a line.
#[derive(Clone)]
pub(crate) struct ChartMark {
    pub(crate) at: Timestamp,
    /// Without tags.
    pub(crate) label: Html,
}

#[derive(Template)]
#[template(path = "ui/chart.html")]
struct ChartTemplate<'a> {
    chart: &'a LineChart,
    /// The value at the upper edge.
    top: f64,
}

#[derive(Template)]
#[template(path = "ui/chart_marks.html")]
struct MarksTemplate<'a> {
    marks: Vec<PlacedMark<'a>>,
}

struct PlacedMark<'a> {
    percent: f64,
    label: &'a Html,
    shows_label: bool,
}

impl LineChart {
    pub(crate) fn html(&self) -> Html {
        let values = self.lines.iter().flat_map(|line| &line.points).map(|(_, value)| *value);
        let least = match self.unit {
            ChartUnit::Share => 0.01,
            ChartUnit::Count => 2.0,
            ChartUnit::Millis => 1.0,
        };
        Html::of(&ChartTemplate {
            chart: self,
            top: round_up(values.fold(least, f64::max)),
        })
    }
}

impl ChartPeriod {
    /// The SVG lines and labels of marks, which start with the oldest one.
    pub(crate) fn marks(self, marks: &[ChartMark]) -> Html {
        Html::of(&MarksTemplate {
            marks: self.place_marks(marks),
        })
    }

    /// The newest marks get their labels first.
    fn place_marks(self, marks: &[ChartMark]) -> Vec<PlacedMark<'_>> {
        let mut free_until = f64::MAX;
        let mut placed = Vec::new();
        for mark in marks.iter().rev() {
            let percent = self.position(mark.at) / WIDTH * 100.0;
            let shows_label = percent <= free_until && (percent >= LABEL_PERCENT || placed.is_empty());
            if shows_label {
                free_until = percent - LABEL_PERCENT;
            }
            placed.push(PlacedMark {
                percent,
                label: &mark.label,
                shows_label,
            });
        }
        placed
    }
}

impl PlacedMark<'_> {
    fn has_room_on_left(&self) -> bool {
        self.percent >= LABEL_PERCENT
    }
}

impl ChartTemplate<'_> {
    /// The data of an SVG path. An area is closed along the axis.
    fn path(&self, line: &ChartLine, is_area: bool) -> String {
        let period = self.chart.period;
        let mut data = String::new();
        for run in line
            .points
            .chunk_by(|(earlier, _), (later, _)| *later - *earlier <= period.step)
        {
            for (index, &(at, value)) in run.iter().enumerate() {
                let x = period.position(at);
                let y = HEIGHT - value / self.top * HEIGHT;
                data.push_str(&format!("{}{x} {y:.1}", if index == 0 { 'M' } else { 'L' }));
            }
            if run.len() == 1 {
                // A point without neighbors needs a length to be seen.
                data.push_str("h6");
            }
            if is_area && let Some((start, _)) = run.first() {
                data.push_str(&format!("V{HEIGHT}H{}z", period.position(*start)));
            }
        }
        data
    }

    /// Position, time and text of each point, for the pointer line of `chart.js`.
    fn readings(&self, line: &ChartLine) -> String {
        let chart = self.chart;
        let reading = |&(at, value): &(Timestamp, f64)| (chart.period.position(at), at, chart.unit.format(value));
        serde_json::json!(line.points.iter().map(reading).collect::<Vec<_>>()).to_string()
    }
}

impl ChartPeriod {
    fn position(self, at: Timestamp) -> f64 {
        let share = (at - self.from).as_millis() as f64 / (self.to - self.from).as_millis().max(1) as f64;
        (share.clamp(0.0, 1.0) * WIDTH).round()
    }

    fn middle(self) -> Timestamp {
        self.from + (self.to - self.from) / 2
    }
}

impl ChartUnit {
    pub(crate) fn format(self, value: impl Quantity) -> String {
        match self {
            ChartUnit::Count => ui::number(value),
            ChartUnit::Share => ui::percent(value),
            ChartUnit::Millis => ui::millis(value),
        }
    }
}

/// The smallest of 1, 2, 5, 10, 20 … that is at least `value`.
fn round_up(value: f64) -> f64 {
    let power = 10f64.powf(value.log10().floor());
    let mut limits = [1.0, 2.0, 5.0].into_iter().map(|step| step * power);
    limits.find(|limit| *limit >= value).unwrap_or(10.0 * power)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn chart(points: Vec<(i64, f64)>, marks: &[i64]) -> LineChart {
        let mark = |&at| ChartMark {
            at: Timestamp::from_millis(at),
            label: Html::default(),
        };
        LineChart {
            title: Html::default(),
            value: None,
            note: Html::default(),
            unit: ChartUnit::Count,
            period: ChartPeriod {
                from: Timestamp::UNIX_EPOCH,
                to: Timestamp::from_millis(10),
                step: Duration::from_millis(1),
            },
            lines: vec![ChartLine {
                label: Html::default(),
                class: "info",
                points: points
                    .into_iter()
                    .map(|(at, value)| (Timestamp::from_millis(at), value))
                    .collect(),
            }],
            marks: marks.iter().map(mark).collect(),
            is_tall: false,
        }
    }

    #[test]
    fn axes_are_round_and_missing_data_are_a_gap() {
        assert_eq!(
            [0.01, 1.0, 1.1, 34.0, 510.0].map(round_up),
            [0.01, 1.0, 2.0, 50.0, 1_000.0]
        );
        let html = chart(vec![(0, 5.0), (1, 10.0), (5, 5.0)], &[]).html().to_string();
        assert!(html.contains(r#"d="M0 50.0L100 0.0M500 50.0h6""#), "{html}");
    }

    #[test]
    fn labels_of_marks_do_not_overlap() {
        let chart = chart(Vec::new(), &[5, 9, 10]);
        let placed = chart.period.place_marks(&chart.marks);
        let shown: Vec<bool> = placed.iter().map(|mark| mark.shows_label).collect();
        assert_eq!(shown, [true, false, true]);
    }
}
