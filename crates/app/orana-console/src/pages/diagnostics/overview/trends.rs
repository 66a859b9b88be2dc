//! The charts of the overview: instances, subscribers without a provider and clients, with the restarts of members.

use std::time::Duration;

use askama::Template;
use orana_api::overview::{NamespaceSample, TREND_STEP};
use orana_api::timeline::{EventType, GetTimeline, MemberEventKind};
use orana_api::{PointInTime, Timestamp};

use crate::html::Html;
use crate::request::PageRequest;
use crate::ui::{ChartLine, ChartMark, ChartPeriod, ChartUnit, LineChart};
use crate::words::Sentence;

/// The shortest time axis, so that its three labels differ.
const MIN_PERIOD: Duration = Duration::from_mins(2);

#[derive(Template)]
#[template(path = "diagnostics/overview/trends.html")]
struct TrendsTemplate {
    charts: [Html; 3],
}

/// Empty without samples.
pub(super) async fn charts(request: &PageRequest, samples: &[NamespaceSample]) -> Html {
    let (Some(oldest), Some(newest)) = (samples.first(), samples.last()) else {
        return Html::default();
    };
    let period = ChartPeriod {
        from: oldest.at.min(newest.at - MIN_PERIOD),
        to: newest.at,
        // Taking a sample also takes time.
        step: TREND_STEP * 3 / 2,
    };
    let marks = restarts(request, period.from).await;
    let chart = |title: Sentence, class, value: fn(&NamespaceSample) -> usize| {
        let note = if value(oldest) == value(newest) {
            Html::default()
        } else {
            let earlier = request.say("overview-trend-earlier").count(value(oldest));
            earlier.markup("age", request.age(oldest.at).html()).html()
        };
        let line = ChartLine {
            label: Html::default(),
            class,
            points: samples.iter().map(|one| (one.at, value(one) as f64)).collect(),
        };
        let chart = LineChart {
            title: title.html(),
            value: Some(value(newest) as f64),
            note,
            unit: ChartUnit::Count,
            period,
            lines: vec![line],
            marks: marks.clone(),
            is_tall: false,
        };
        chart.html()
    };
    let charts = [
        chart(request.say("overview-trend-serving"), "series-1", |sample| {
            sample.serving_instances
        }),
        chart(request.say("overview-trend-without-provider"), "down", |sample| {
            sample.subscribers_without_provider
        }),
        chart(request.say("overview-trend-clients"), "series-1", |sample| {
            sample.clients
        }),
    ];
    Html::of(&TrendsTemplate { charts })
}

/// The starts of members, the oldest one first. The charts are useful without them.
async fn restarts(request: &PageRequest, from: Timestamp) -> Vec<ChartMark> {
    let query = GetTimeline {
        namespace: Some(request.namespace.clone()),
        event_type: Some(EventType::Cluster),
        from: Some(PointInTime::At(from)),
        ..GetTimeline::default()
    };
    let Ok(timeline) = request.call_quietly(&query).await else {
        return Vec::new();
    };
    let events = timeline.events.iter().rev().filter_map(|event| event.member.as_ref());
    let starts =
        events.filter(|one| matches!(one.event, MemberEventKind::Started | MemberEventKind::StartedAfterCrash));
    starts
        .map(|start| ChartMark {
            at: start.at,
            label: request.say("overview-trend-start").with("member", &start.member).html(),
        })
        .collect()
}
