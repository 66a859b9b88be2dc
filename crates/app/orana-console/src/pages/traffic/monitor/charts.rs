//! The charts of calls, errors and times: of all calls together, and with one line for each method.

use std::time::Duration;

use askama::Template;
use orana_api::monitor::{CallStatistics, Series, SeriesMark};
use orana_core::Timestamp;
use orana_core::audit::AuditEvent;

use crate::html::Html;
use crate::request::PageRequest;
use crate::ui::{self, ChartLine, ChartMark, ChartPeriod, ChartUnit, LineChart, drained_name};
use crate::words::Sentence;

pub(super) const DAY: Duration = Duration::from_hours(24);
/// The colors of the lines of methods, and so their number.
pub(super) const METHOD_CLASSES: [&str; 5] = ["series-1", "series-2", "series-3", "series-5", "series-4"];
/// A share of errors from which a row is marked.
const HIGH_ERROR_SHARE: f64 = 0.05;

#[derive(Template)]
#[template(path = "traffic/monitor/charts.html")]
struct ChartsTemplate {
    title: Sentence,
    charts: [Html; 3],
    /// Whether the first chart has a row of its own.
    has_lead: bool,
}

#[derive(Template)]
#[template(path = "traffic/monitor/call_cells.html")]
struct CellsTemplate<'a> {
    request: &'a PageRequest,
    calls: &'a CallStatistics,
    is_failing: bool,
}

/// The calls of one method.
pub(super) struct MethodSeries {
    pub(super) label: String,
    pub(super) series: Series,
}

#[derive(Clone, Copy, PartialEq)]
enum Measure {
    Calls,
    Errors,
    Time,
}

impl Measure {
    const ALL: [Measure; 3] = [Measure::Calls, Measure::Errors, Measure::Time];

    /// Reports of the last minutes are still missing, so their number of calls would look like a drop.
    fn points(self, series: &Series) -> Vec<(Timestamp, f64)> {
        let needs_complete = self == Measure::Calls;
        let value = |calls: &CallStatistics| match self {
            Measure::Calls => calls.calls_per_minute,
            Measure::Errors => calls.error_share,
            Measure::Time => calls.average_ms,
        };
        let shown = series.points.iter().filter(|point| point.complete || !needs_complete);
        shown
            .filter_map(|point| Some((point.at, value(&point.calls)?)))
            .collect()
    }

    /// A chart without lines, with the present value and the marks of `series`.
    fn chart(self, request: &PageRequest, series: &Series) -> LineChart {
        let (title, unit) = match self {
            Measure::Calls => (request.say("monitor-chart-calls"), ChartUnit::Count),
            Measure::Errors => (request.say("monitor-chart-errors"), ChartUnit::Share),
            Measure::Time => (request.say("monitor-chart-time"), ChartUnit::Millis),
        };
        let value = self.points(series).last().map(|(_, value)| *value);
        let so_far: Option<u64> = series.points.iter().map(|point| point.calls.calls).sum();
        let so_far = so_far.filter(|_| self == Measure::Calls && value.is_none());
        LineChart {
            title: title.html(),
            value,
            note: so_far
                .map(|calls| request.say("monitor-calls-so-far").count(calls).html())
                .unwrap_or_default(),
            unit,
            period: ChartPeriod {
                from: series.from,
                to: series.to,
                step: Duration::from_millis(series.step_ms),
            },
            lines: Vec::new(),
            marks: series.marks.iter().map(|mark| labeled(request, mark)).collect(),
            is_tall: false,
        }
    }
}

/// Shortens a data ID or a service name to the class, application or file that it refers to.
fn short_label(key: &str) -> &str {
    let endings = [".configurators", ".condition-router", ".tag-router"];
    let name = endings.into_iter().find_map(|ending| key.strip_suffix(ending));
    let name = name.unwrap_or(key);
    match name.split_once(':') {
        Some((interface, _)) => interface.rsplit('.').next().unwrap_or(interface),
        None => name,
    }
}

/// The name of the service, application, file or namespace that an event changed.
fn changed_name(event: &AuditEvent) -> Option<&str> {
    let key: &str = match event {
        AuditEvent::ConfigPublished(config)
        | AuditEvent::ConfigRolledBack(config)
        | AuditEvent::ConfigRestored(config)
        | AuditEvent::RolloutChanged { config, .. }
        | AuditEvent::RolloutCompleted(config)
        | AuditEvent::RuleEnabled(config)
        | AuditEvent::RuleDisabled(config) => &config.data_id,
        AuditEvent::ConfigsDeleted(configs) => &configs.last()?.data_id,
        AuditEvent::ChangeReverted(change) => &change.configs.last()?.data_id,
        AuditEvent::ConfigNodeWritten { path }
        | AuditEvent::ConfigNodeDeleted { path }
        | AuditEvent::MetadataCopied { path } => path.rsplit('/').next()?,
        AuditEvent::ConfigsCloned { to, .. } => to,
        AuditEvent::RuleTemplateApplied {
            application: Some(application),
            ..
        } => application,
        AuditEvent::RuleTemplateApplied { services, .. } => &services.last()?.name,
        _ => return None,
    };
    Some(short_label(key))
}

fn labeled(request: &PageRequest, mark: &SeriesMark) -> ChartMark {
    let label = match &mark.event {
        None => request.say("monitor-mark-release").with("address", &mark.subject),
        Some(AuditEvent::DrainStarted(drain)) => request
            .say("monitor-mark-drain")
            .markup("address", drained_name(request, &drain.address)),
        Some(AuditEvent::DrainEnded(drain)) => request
            .say("monitor-mark-end-drain")
            .markup("address", drained_name(request, &drain.address)),
        Some(AuditEvent::ChangeUndone(_)) => request.say("monitor-mark-undo"),
        Some(event) => request
            .say("monitor-mark-change")
            .with("name", changed_name(event).unwrap_or(&mark.subject)),
    };
    ChartMark {
        at: mark.at,
        label: label.html(),
    }
}

/// A card with the charts of calls, errors and times. Empty if there are no calls.
pub(crate) fn call_charts(request: &PageRequest, series: &Series) -> Html {
    total_charts(request, series, None)
}

/// `yesterday` has the same period a day earlier.
pub(super) fn total_charts(request: &PageRequest, series: &Series, yesterday: Option<&Series>) -> Html {
    if series.points.is_empty() {
        return Html::default();
    }
    let chart = |measure: Measure| {
        let mut chart = measure.chart(request, series);
        chart.lines.push(ChartLine {
            label: request.say("monitor-today").html(),
            class: if measure == Measure::Errors { "down" } else { "series-1" },
            points: measure.points(series),
        });
        if let Some(yesterday) = yesterday {
            let points = measure.points(yesterday).into_iter();
            chart.lines.push(ChartLine {
                label: request.say("monitor-yesterday").html(),
                class: "series-4",
                points: points.map(|(at, value)| (at + DAY, value)).collect(),
            });
        }
        chart.html()
    };
    Html::of(&ChartsTemplate {
        title: request.say("monitor-all-calls"),
        charts: Measure::ALL.map(chart),
        has_lead: false,
    })
}

/// Empty unless there are several methods. `total` has the calls of all.
pub(super) fn method_charts(request: &PageRequest, total: &Series, methods: &[MethodSeries]) -> Html {
    if methods.len() < 2 {
        return Html::default();
    }
    let chart = |measure: Measure| {
        let mut chart = measure.chart(request, total);
        chart.is_tall = measure == Measure::Calls;
        chart.note = request.say("monitor-of-all-methods").html();
        for (method, class) in methods.iter().zip(METHOD_CLASSES) {
            chart.lines.push(ChartLine {
                label: Html::text(&method.label),
                class,
                points: measure.points(&method.series),
            });
        }
        chart.html()
    };
    Html::of(&ChartsTemplate {
        title: request.say("monitor-top-methods").count(methods.len()),
        charts: Measure::ALL.map(chart),
        has_lead: true,
    })
}

/// Two `<td>`: the calls per minute, and the share of errors.
pub(crate) fn call_cells(request: &PageRequest, calls: &CallStatistics) -> Html {
    let is_failing = calls.error_share.is_some_and(|share| share >= HIGH_ERROR_SHARE);
    Html::of(&CellsTemplate {
        request,
        calls,
        is_failing,
    })
}

#[cfg(test)]
mod tests {
    use orana_api::configs::ConfigName;
    use orana_api::monitor::{SeriesPoint, StatisticsSource};

    use super::*;

    #[test]
    fn a_mark_has_a_short_name() {
        let config = |data_id: &str| ConfigName {
            data_id: data_id.to_owned(),
            ..ConfigName::default()
        };
        let path = "/dubbo/config/dubbo/cart.tag-router".to_owned();
        for (event, expected) in [
            (
                AuditEvent::RolloutCompleted(config("order-service.yaml")),
                "order-service.yaml",
            ),
            (
                AuditEvent::RuleEnabled(config("com.shop.Stock:1.0:.condition-router")),
                "Stock",
            ),
            (AuditEvent::ConfigNodeWritten { path }, "cart"),
        ] {
            assert_eq!(changed_name(&event), Some(expected));
        }
    }

    #[test]
    fn an_incomplete_minute_is_never_shown_as_a_rate() {
        let at = Timestamp::UNIX_EPOCH;
        for (complete, expected) in [(false, vec![]), (true, vec![(at, 20.0)])] {
            let calls = CallStatistics {
                calls_per_minute: Some(20.0),
                ..CallStatistics::default()
            };
            let series = Series {
                source: StatisticsSource::Reports,
                from: at,
                to: at + DAY,
                step_ms: 60_000,
                points: vec![SeriesPoint { at, complete, calls }],
                marks: Vec::new(),
            };
            assert_eq!(Measure::Calls.points(&series), expected);
        }
    }
}
