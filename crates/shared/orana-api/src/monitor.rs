//! Statistics of calls, from the reports of Dubbo applications or from a Prometheus server.

use std::collections::BTreeMap;

use orana_core::audit::AuditEvent;
use orana_core::{NamespaceId, Timestamp};
use serde::{Deserialize, Serialize};

use crate::{Page, PointInTime, Side, TextList, TimeSpan};

/// The calls of a period. Each field is `null` if there are no statistics.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
pub struct CallStatistics {
    /// The number of calls.
    pub calls: Option<u64>,
    /// Their rate.
    pub calls_per_minute: Option<f64>,
    /// The number of failed calls.
    pub errors: Option<u32>,
    /// Their share, from 0 to 1.
    pub error_share: Option<f64>,
    /// The average duration.
    pub average_ms: Option<f64>,
    /// The longest duration.
    pub slowest_ms: Option<u32>,
    /// The most calls at one time.
    pub most_concurrent: Option<u32>,
}

/// What the rows of a top list are.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
#[serde(rename_all = "snake_case")]
pub enum Grouping {
    /// Services.
    #[default]
    Service,
    /// Names are `SERVICE METHOD`.
    Method,
    /// The applications that have reported the calls.
    Application,
    /// The addresses of providers.
    Host,
    /// Names are `APPLICATION SERVICE`.
    CallerAndService,
}
display_as_name!(Grouping);

/// Where statistics come from.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
#[serde(rename_all = "snake_case")]
pub enum StatisticsSource {
    /// The reports that applications send to the monitor service.
    Reports,
    /// A Prometheus server with the metrics of Dubbo 3.
    Prometheus,
}
display_as_name!(StatisticsSource);

/// Shows calls, errors and times over time.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
#[serde(deny_unknown_fields)]
pub struct GetSeries {
    /// Only the calls in this namespace; that of `service`, or else all, if absent.
    pub namespace: Option<NamespaceId>,
    /// The side that has reported the calls; providers, or else consumers, if absent.
    pub side: Option<Side>,
    /// Only this service.
    pub service: Option<String>,
    /// Only this method.
    pub method: Option<String>,
    /// Only the reports of this application.
    pub application: Option<String>,
    /// Only this host or address of a provider.
    pub host: Option<String>,
    /// The start; an hour before `to` if absent.
    pub from: Option<PointInTime>,
    /// The end; now if absent.
    pub to: Option<PointInTime>,
    /// The shortest time between two points.
    pub step: Option<TimeSpan>,
    /// Prometheus, if the server has one, unless this is `reports`.
    pub source: Option<StatisticsSource>,
}
endpoint!(GetSeries => Series, GET "/v1/monitor/series", Query);

/// Calls over time.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
pub struct Series {
    /// Where the numbers come from.
    pub source: StatisticsSource,
    /// The start, in milliseconds since the Unix epoch.
    pub from: Timestamp,
    /// The end, in milliseconds since the Unix epoch.
    pub to: Timestamp,
    /// The time between two points.
    pub step_ms: u64,
    /// The steps with calls.
    pub points: Vec<SeriesPoint>,
    /// Releases, drains and changes in this period.
    pub marks: Vec<SeriesMark>,
}

/// The calls of one step.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
pub struct SeriesPoint {
    /// Its start, in milliseconds since the Unix epoch.
    pub at: Timestamp,
    /// False while reports may still arrive.
    pub complete: bool,
    /// Its calls.
    #[serde(flatten)]
    pub calls: CallStatistics,
}

/// An event that may explain a change in a chart.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
pub struct SeriesMark {
    /// Milliseconds since the Unix epoch.
    pub at: Timestamp,
    /// `release`, or the action in the audit log.
    pub kind: String,
    /// The host, or the subject in the audit log.
    pub subject: String,
    /// The event in the audit log; `null` for a release.
    #[serde(default, deserialize_with = "crate::changes::known_event")]
    pub event: Option<AuditEvent>,
}

list_request! {
    /// Lists calls by service, method, application or host, the most calls first.
    pub struct ListTop {
        /// Only the calls in this namespace; that of `service`, or else all, if absent.
        pub namespace: Option<NamespaceId>,
        /// What the rows are; services if absent.
        pub by: Option<Grouping>,
        /// The side that has reported the calls; providers, or else consumers, if absent.
        pub side: Option<Side>,
        /// Only this service.
        pub service: Option<String>,
        /// Only this method.
        pub method: Option<String>,
        /// Only the reports of this application.
        pub application: Option<String>,
        /// Only this host or address of a provider.
        pub host: Option<String>,
        /// The start; an hour before `to` if absent.
        pub from: Option<PointInTime>,
        /// The end; now if absent.
        pub to: Option<PointInTime>,
        /// Prometheus, if the server has one, unless this is `reports`.
        pub source: Option<StatisticsSource>,
    }
}
endpoint!(ListTop => TopList, GET "/v1/monitor/top", Query);

/// A page of a top list.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
pub struct TopList {
    /// The position in the list.
    #[serde(flatten)]
    pub page: Page,
    /// The rows.
    pub rows: Vec<TopRow>,
}

/// The calls of one service, method, application or host.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
pub struct TopRow {
    /// Its name.
    pub name: String,
    /// The service; `null` if the rows are applications or hosts.
    pub service: Option<String>,
    /// The method; `null` unless the rows are methods.
    pub method: Option<String>,
    /// The application; `null` unless the rows are applications or callers.
    pub application: Option<String>,
    /// Its calls.
    #[serde(flatten)]
    pub calls: CallStatistics,
}

/// Lists the processes of all applications, for Prometheus' `http_sd_configs`.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
#[serde(deny_unknown_fields)]
pub struct ListPrometheusTargets {
    /// Only this namespace; all if absent.
    pub namespace: Option<NamespaceId>,
    /// Only this group of the registry; all if absent.
    pub group: Option<String>,
    /// Only these applications; all if absent.
    pub application: Option<TextList>,
    /// Only processes of this kind; all if absent.
    pub kind: Option<TargetKind>,
    /// The QoS port of Dubbo processes that register none; 22222 if absent.
    pub port: Option<u16>,
    /// The path of the metrics of all targets. If absent, that of the actuator for Spring, and else `/metrics`.
    pub path: Option<String>,
}
endpoint!(ListPrometheusTargets => PrometheusTargetList, GET "/v1/prometheus/targets", Query);

/// The kind of a process, which tells where its metrics are.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
#[serde(rename_all = "snake_case")]
pub enum TargetKind {
    /// A Spring Cloud application, at its management port.
    Spring,
    /// Dubbo 3, at its QoS port.
    Dubbo3,
    /// Dubbo 2, at its QoS port. It has metrics only with an exporter.
    Dubbo2,
    /// Any other instance, at its registered port.
    Other,
}
display_as_name!(TargetKind);

/// The processes of all applications.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
pub struct PrometheusTargetList(pub Vec<PrometheusTargets>);

/// Processes with the same labels.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
pub struct PrometheusTargets {
    /// `HOST:PORT` of each.
    pub targets: Vec<String>,
    /// `application`, `orana_namespace` unless it is `public`, the path and the scheme of the metrics, and labels
    /// for relabeling, whose names start with `__meta_orana_`.
    pub labels: BTreeMap<String, String>,
}
