//! Queries a Prometheus server: for statistics from the metrics of Dubbo 3, and for the checks of a rollout.

use std::collections::BTreeMap;
use std::time::Duration;

use futures_util::future::try_join_all;
use http::Request;
use orana_api::ProblemCode;
use orana_api::client::{HttpClient, HttpSettings, excerpt};
use orana_core::{PUBLIC_NAMESPACE, percent};
use orana_state::Address;
use orana_transport::ApiError;
use serde::Deserialize;
use serde::de::DeserializeOwned;

use super::query::{CallTotals, GroupBy, SeriesPoint, SeriesQuery};

const TIMEOUT: Duration = Duration::from_secs(10);
/// The version in a call of a service that has none.
const NO_VERSION: &str = "0.0.0";
const MAX_RESPONSE_BYTES: usize = 16 << 20;
const INSTANT_TIMEOUT: Duration = Duration::from_secs(3);
const MAX_INSTANT_BYTES: usize = 1 << 20;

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

/// The answer to a range query.
#[derive(Deserialize)]
struct RangeResponse {
    data: RangeMatrix,
}

#[derive(Deserialize)]
struct RangeMatrix {
    result: Vec<RangeSeries>,
}

#[derive(Deserialize)]
struct RangeSeries {
    #[serde(default)]
    metric: BTreeMap<String, String>,
    /// Seconds since 1970, and the value as a text.
    #[serde(default)]
    values: Vec<(f64, String)>,
}

/// The answer to an instant query whose result is a vector.
#[derive(Deserialize)]
struct InstantResponse {
    data: InstantVector,
}

#[derive(Deserialize)]
struct InstantVector {
    result: Vec<InstantSample>,
}

#[derive(Deserialize)]
struct InstantSample {
    /// Seconds since 1970, and the value as a text.
    value: (f64, String),
}

/// The largest current value of a query; `None` if it has no series, or only NaN as the ratio of two zeros is.
///
/// # Errors
/// If Prometheus does not respond within three seconds, or rejects the query.
pub(crate) async fn largest_value(server: &str, query: &str) -> Result<Option<f64>, String> {
    let client = HttpClient::new(HttpSettings::new(INSTANT_TIMEOUT, MAX_INSTANT_BYTES));
    let url = format!(
        "{}/api/v1/query?query={}",
        server.trim_end_matches('/'),
        percent::encode(query)
    );
    let response: InstantResponse = get_json(&client, url).await?;
    let values = response
        .data
        .result
        .iter()
        .filter_map(|sample| sample.value.1.parse::<f64>().ok());
    Ok(values.filter(|value| !value.is_nan()).reduce(f64::max))
}

async fn get_json<T: DeserializeOwned>(client: &HttpClient, url: String) -> Result<T, String> {
    let request = Request::get(url)
        .body(Default::default())
        .map_err(|error| error.to_string())?;
    let body = client
        .send(request)
        .await
        .map_err(|error| error.to_string())?
        .into_body();
    serde_json::from_slice(&body).map_err(|_| excerpt(&body))
}

/// A JSON string is a valid string of PromQL.
fn quote(text: &str) -> String {
    serde_json::Value::from(text).to_string()
}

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
        .map(|address| format!(r"\[?\Q{}\E\]?:\d+", Address::parse(address).host));
    let service = ["interface", "version", "group"]
        .into_iter()
        .zip(query.service.iter().flat_map(|id| id.split(':')));
    // An empty value also selects the metrics without this label.
    let namespace = query
        .namespace
        .as_deref()
        .map(|id| if id == PUBLIC_NAMESPACE { "" } else { id });
    let others = [
        ("orana_namespace", namespace),
        ("method", query.method.as_deref()),
        ("application_name", query.application.as_deref()),
    ];
    let filters = service
        .chain(others.into_iter().filter_map(|(label, value)| Some((label, value?))))
        .map(|(label, value)| match (label, value) {
            ("version", "") => format!("version=~'|{NO_VERSION}'"),
            _ => format!("{label}={}", quote(value)),
        })
        .chain(host.map(|pattern| format!("instance=~{}", quote(&pattern))));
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
        ApiError::new(ProblemCode::BadGateway, detail)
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
    let response: RangeResponse = get_json(client, url).await?;
    let (.., set_value) = column;
    let mut points = Vec::new();
    for series in &response.data.result {
        let label = |name: &str| match series.metric.get(name) {
            Some(text) if text != NO_VERSION => text.as_str(),
            _ => "",
        };
        let name = query.by.name([
            &["interface", "version", "group"].map(label).join(":"),
            label("method"),
            label("application_name"),
            &Address::parse(label("instance")).host,
        ]);
        for (seconds, value) in &series.values {
            let mut totals = CallTotals::default();
            let value: f64 = value.parse().map_err(|_| format!("`{value}` is not a number"))?;
            set_value(&mut totals, value.round());
            let minute = (seconds / 60.0) as u32;
            points.push((name.clone(), minute.saturating_sub(query.step), totals));
        }
    }
    Ok(points)
}
