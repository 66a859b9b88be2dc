//! Answers a question about statistics from the metrics of Dubbo 3 in a Prometheus server.

use std::time::Duration;

use axum::http::{Request, StatusCode};
use futures_util::future::try_join_all;
use orana_api::client::{HttpClient, HttpSettings, excerpt};
use orana_core::percent;
use orana_state::InstanceAddress;
use serde_json::Value;

use super::query::{CallTotals, GroupBy, SeriesPoint, SeriesQuery};
use crate::ApiError;

const TIMEOUT: Duration = Duration::from_secs(10);
/// The version in a call of a service that has none.
const NO_VERSION: &str = "0.0.0";
const MAX_RESPONSE_BYTES: usize = 16 << 20;

/// Aggregation, function and metric, and the field that gets the result.
type MetricColumn = (&'static str, &'static str, &'static str, fn(&mut CallTotals, f64));

const COLUMNS: [MetricColumn; 5] = [
    ("sum", "increase", "requests_total", |totals, value| {
        totals.calls = value as u64
    }),
    ("sum", "increase", "requests_failed_total", |totals, value| {
        totals.errors = value as u32
    }),
    ("sum", "increase", "rt_milliseconds_sum", |totals, value| {
        totals.elapsed_ms = value as u64
    }),
    ("max", "max_over_time", "rt_milliseconds_max", |totals, value| {
        totals.slowest_ms = value as u32
    }),
    ("max", "max_over_time", "requests_processing_total", |totals, value| {
        totals.most_concurrent = value as u32
    }),
];

fn expression(query: &SeriesQuery, (aggregation, function, metric, _): MetricColumn) -> String {
    let labels = match query.by {
        GroupBy::Service => "interface,version,group",
        GroupBy::Method => "interface,version,group,method",
        GroupBy::Application => "application_name",
        GroupBy::Host => "instance",
        GroupBy::CallerAndService => "application_name,interface,version,group",
        GroupBy::Nothing => "",
    };
    // The metrics of methods have no label `ip` in Dubbo 3.3.
    let host = query
        .host
        .as_deref()
        .map(|address| format!(r"\[?\Q{}\E\]?:\d+", InstanceAddress::parse(address).host));
    let service = ["interface", "version", "group"]
        .into_iter()
        .zip(query.service.iter().flat_map(|id| id.split(':')));
    let others = [
        ("method", query.method.as_deref()),
        ("application_name", query.application.as_deref()),
    ];
    // A JSON string is a valid string of PromQL.
    let filters = service
        .chain(others.into_iter().filter_map(|(label, value)| Some((label, value?))))
        .map(|(label, value)| match (label, value) {
            ("version", "") => format!("version=~'|{NO_VERSION}'"),
            _ => format!("{label}={}", Value::from(value)),
        })
        .chain(host.map(|pattern| format!("instance=~{}", Value::from(pattern))));
    let side = if query.is_consumer == Some(true) {
        "consumer"
    } else {
        "provider"
    };
    format!(
        "{aggregation} by ({labels}) ({function}(dubbo_{side}_{metric}{{{}}}[{}m]))",
        filters.collect::<Vec<_>>().join(","),
        query.step
    )
}

pub(super) async fn query(server: &str, query: &SeriesQuery) -> Result<Vec<SeriesPoint>, ApiError> {
    let client = HttpClient::new(HttpSettings::new(TIMEOUT, MAX_RESPONSE_BYTES));
    let columns = try_join_all(COLUMNS.map(|column| read_column(&client, server, query, column))).await;
    columns.map(|columns| columns.concat()).map_err(|reason| {
        let mut detail = format!("cannot query Prometheus at {server}: {reason}; check the setting `prometheus`");
        if let Some((account, _)) = server.split_once("://").and_then(|(_, rest)| rest.rsplit_once('@')) {
            detail = detail.replace(&format!("{account}@"), "");
        }
        ApiError::new(StatusCode::BAD_GATEWAY, detail)
    })
}

async fn read_column(
    client: &HttpClient,
    server: &str,
    query: &SeriesQuery,
    column: MetricColumn,
) -> Result<Vec<SeriesPoint>, String> {
    // A value describes the step that ends at its time.
    let [start, end, step] =
        [query.from + query.step, query.to + query.step - 1, query.step].map(|minutes| u64::from(minutes) * 60);
    let url = format!(
        "{}/api/v1/query_range?start={start}&end={end}&step={step}&query={}",
        server.trim_end_matches('/'),
        percent::encode(&expression(query, column))
    );
    let request = Request::get(url)
        .body(Default::default())
        .map_err(|error| error.to_string())?;
    let body = client
        .send(request)
        .await
        .map_err(|error| error.to_string())?
        .into_body();
    let (answer, mut points) = (serde_json::from_slice::<Value>(&body).unwrap_or_default(), Vec::new());
    for series in answer["data"]["result"].as_array().ok_or_else(|| excerpt(&body))? {
        let label = |name| {
            series["metric"][name]
                .as_str()
                .filter(|text| *text != NO_VERSION)
                .unwrap_or_default()
        };
        let name = query.by.name([
            &["interface", "version", "group"].map(label).join(":"),
            label("method"),
            label("application_name"),
            &InstanceAddress::parse(label("instance")).host,
        ]);
        for sample in series["values"].as_array().into_iter().flatten() {
            let mut totals = CallTotals::default();
            column.3(
                &mut totals,
                sample[1]
                    .as_str()
                    .and_then(|text| text.parse::<f64>().ok())
                    .unwrap_or_default()
                    .round(),
            );
            points.push((
                name.clone(),
                ((sample[0].as_f64().unwrap_or_default() / 60.0) as u32).saturating_sub(query.step),
                totals,
            ));
        }
    }
    Ok(points)
}
