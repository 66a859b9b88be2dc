//! Reads the request counters of an application: Micrometer's `http.server.requests` and Dubbo's
//! `dubbo.provider.requests`, in Prometheus' text format or from the JSON of Actuator's `metrics` endpoint.

use std::sync::Arc;

use orana_api::rollouts::RequestCounts;
use orana_catalog::{HttpProbe, Instance, ProbeOutcome, ProbeOwner, Service, ServiceKind};
use orana_core::percent;
use orana_kernel::Blocking;
use serde::Deserialize;

use crate::Configs;

/// Dubbo serves its metrics on the QoS port, which a provider does not register.
const QOS_PORT: u16 = 22_222;
/// What Micrometer reports as the `uri` of a request that no handler matches, such as a probe at a wrong path. A catch-all
/// handler has the same `uri`, so the errors there count.
const UNMATCHED_URIS: [&str; 2] = ["/**", "NOT_FOUND"];
/// Each takes one or two requests to subtract.
const MAX_OWN_URIS: usize = 8;

/// A place that may have the counters of an instance.
#[derive(Clone, Debug, PartialEq)]
pub(super) struct MetricsSource {
    pub(super) target: HttpProbe,
    format: MetricsFormat,
    /// The paths that Orana requests at this port.
    own_paths: Vec<String>,
    /// Set for the QoS port, which another process on the host may have taken.
    application: Option<String>,
}

#[derive(Clone, Copy, Debug, PartialEq)]
enum MetricsFormat {
    Prometheus,
    Actuator,
}

/// The response to `/actuator/metrics/NAME`.
#[derive(Default, Deserialize)]
#[serde(default, rename_all = "camelCase")]
struct ActuatorMetric {
    measurements: Vec<Measurement>,
    available_tags: Vec<AvailableTag>,
}

#[derive(Deserialize)]
struct Measurement {
    statistic: String,
    value: f64,
}

#[derive(Deserialize)]
struct AvailableTag {
    tag: String,
    values: Vec<String>,
}

/// The places to try for an instance, the cheapest one first. `health` is its health probe.
pub(super) fn metrics_sources(
    service: &Service,
    instance: &Instance,
    health: Option<&HttpProbe>,
) -> Vec<MetricsSource> {
    let mut sources = health.map(sources_beside).unwrap_or_default();
    if service.kind == ServiceKind::Interface || instance.is_dubbo_application() {
        sources.push(MetricsSource {
            target: HttpProbe {
                address: instance.address.with_port(QOS_PORT).into_owned(),
                path: "/metrics".to_owned(),
                authorization: None,
            },
            format: MetricsFormat::Prometheus,
            own_paths: Vec::new(),
            application: Some(instance.application().to_string()),
        });
    }
    sources
}

fn sources_beside(health: &HttpProbe) -> Vec<MetricsSource> {
    let mut places = Vec::new();
    if let Some(base) = health.path.strip_suffix("/health") {
        places.push((format!("{base}/prometheus"), MetricsFormat::Prometheus));
        places.push((format!("{base}/metrics"), MetricsFormat::Actuator));
    }
    places.push(("/metrics".to_owned(), MetricsFormat::Prometheus));
    let own_paths = Vec::from_iter(places.iter().map(|(path, _)| path.clone()).chain([health.path.clone()]));
    let to_source = |(path, format)| MetricsSource {
        target: HttpProbe { path, ..health.clone() },
        format,
        own_paths: own_paths.clone(),
        application: None,
    };
    places.into_iter().map(to_source).collect()
}

/// The value of a label in `name="value",…`.
fn label<'l>(labels: &'l str, name: &str) -> Option<&'l str> {
    // A quote inside a value is escaped, so it cannot follow a label's `=`.
    let mut values = labels.split("\",").filter_map(|pair| pair.split_once("=\""));
    values.find_map(|(key, value)| (key.trim_start() == name).then(|| value.trim_end_matches('"')))
}

impl MetricsSource {
    /// Whether this `uri` is a request by Orana or another monitor. Micrometer omits the context path, and reports
    /// patterns such as `/actuator/health/**`.
    fn is_own_uri(&self, uri: &str) -> bool {
        let stem = uri.split(['*', '{']).next().unwrap_or(uri).trim_end_matches('/');
        let is_probed = !stem.is_empty() && self.own_paths.iter().any(|path| path.ends_with(stem));
        is_probed || uri == "/actuator" || uri.starts_with("/actuator/")
    }

    /// What one line of Prometheus' text format adds; `None` if it is no request counter of this application.
    fn count_line(&self, line: &str) -> Option<RequestCounts> {
        let (name, rest) = line.split_once('{')?;
        let is_http = name == "http_server_requests_seconds_count";
        let is_dubbo_failure = name == "dubbo_provider_requests_failed_total";
        if !is_http && !is_dubbo_failure && name != "dubbo_provider_requests_total" {
            return None;
        }
        let (labels, rest) = rest.rsplit_once('}')?;
        let count = rest.split_whitespace().next()?.parse::<f64>().ok()? as u64;
        if self.application.is_some() && self.application.as_deref() != label(labels, "application_name") {
            return None;
        }
        let is_internal = if is_http {
            label(labels, "uri").is_some_and(|uri| {
                self.is_own_uri(uri) || (UNMATCHED_URIS.contains(&uri) && label(labels, "status") == Some("404"))
            })
        } else {
            label(labels, "interface").is_some_and(|interface| interface.starts_with("org.apache.dubbo.met"))
        };
        let is_error = is_dubbo_failure || label(labels, "status").is_some_and(|status| status.starts_with('5'));
        Some(RequestCounts {
            requests: if is_internal || is_dubbo_failure { 0 } else { count },
            errors: if is_internal || !is_error { 0 } else { count },
        })
    }

    /// `None` if the text has no request counters.
    fn count_text(&self, text: &str) -> Option<RequestCounts> {
        let lines = text.lines().filter_map(|line| self.count_line(line));
        lines.reduce(|sum, line| sum + line)
    }
}

impl ActuatorMetric {
    fn count(&self) -> u64 {
        let found = self.measurements.iter().find(|one| one.statistic == "COUNT");
        found.map_or(0, |one| one.value as u64)
    }

    fn uris(&self) -> impl Iterator<Item = &String> {
        let tags = self.available_tags.iter().filter(|one| one.tag == "uri");
        tags.flat_map(|one| &one.values)
    }
}

impl Configs {
    /// The counters since the process started; `None` if the source has none, or cannot be read.
    pub(super) async fn read_counters(
        self: &Arc<Self>,
        owner: &ProbeOwner,
        source: &MetricsSource,
    ) -> Option<RequestCounts> {
        if source.format == MetricsFormat::Actuator {
            return self.read_actuator(owner, source).await;
        }
        let body = self.kernel.scrape(owner.clone(), &source.target).await.ok()?;
        let source = source.clone();
        let counting = self.blocking(move |_| Ok(source.count_text(&String::from_utf8_lossy(body.as_ref()))));
        counting.await.ok()?
    }

    async fn read_actuator(self: &Arc<Self>, owner: &ProbeOwner, source: &MetricsSource) -> Option<RequestCounts> {
        let requests = self.read_http_count(owner, source, "http.server.requests?").await?;
        let errors = self
            .read_http_count(owner, source, "http.server.requests?tag=outcome:SERVER_ERROR&")
            .await?;
        let calls = self.read_metric(owner, source, "dubbo.provider.requests.total").await?;
        let failures = self
            .read_metric(owner, source, "dubbo.provider.requests.failed.total")
            .await?;
        let of_dubbo = RequestCounts {
            requests: calls.count(),
            errors: failures.count(),
        };
        let of_http = RequestCounts {
            requests: requests.unwrap_or_default(),
            errors: errors.unwrap_or_default(),
        };
        (requests.is_some() || !calls.measurements.is_empty()).then_some(of_http + of_dubbo)
    }

    /// The count of `query` without Orana's own requests; `Some(None)` if the application has no such metric. Those are
    /// read last, so the result can be too low by a few requests, but never too high.
    async fn read_http_count(
        self: &Arc<Self>,
        owner: &ProbeOwner,
        source: &MetricsSource,
        query: &str,
    ) -> Option<Option<u64>> {
        let all = self.read_metric(owner, source, query).await?;
        let mut count = all.count();
        let is_ignored =
            |uri: &str| source.is_own_uri(uri) || (UNMATCHED_URIS.contains(&uri) && !query.contains("SERVER_ERROR"));
        let own_uris = Vec::from_iter(all.uris().filter(|uri| is_ignored(uri)).take(MAX_OWN_URIS));
        for uri in own_uris {
            let query = format!("{query}tag=uri:{}", percent::encode(uri));
            count = count.saturating_sub(self.read_metric(owner, source, &query).await?.count());
        }
        Some((!all.measurements.is_empty()).then_some(count))
    }

    /// Actuator responds with 404 until a metric has a value, which is read as an empty metric.
    async fn read_metric(
        self: &Arc<Self>,
        owner: &ProbeOwner,
        source: &MetricsSource,
        query: &str,
    ) -> Option<ActuatorMetric> {
        let target = HttpProbe {
            path: format!("{}/{}", source.target.path, query.trim_end_matches(['?', '&'])),
            ..source.target.clone()
        };
        match self.kernel.scrape(owner.clone(), &target).await {
            Ok(body) => self
                .blocking(move |_| Ok(serde_json::from_slice(body.as_ref()).ok()))
                .await
                .ok()?,
            Err(ProbeOutcome::Status(404)) => Some(ActuatorMetric::default()),
            Err(_) => None,
        }
    }
}

#[cfg(test)]
mod tests {
    use orana_core::Address;

    use super::*;

    fn source(health_path: &str) -> MetricsSource {
        let health = HttpProbe {
            address: Address::new("10.0.0.1", 8080).into_owned(),
            path: health_path.to_owned(),
            authorization: None,
        };
        sources_beside(&health).remove(0)
    }

    #[test]
    fn probes_are_not_requests() {
        for (health_path, uri, is_own) in [
            ("/actuator/health", "/actuator/health", true),
            ("/actuator/health", "/actuator/info", true),
            ("/shop/manage/health", "/manage/health/**", true),
            ("/shop/manage/health", "/manage/metrics/{requiredMetricName}", true),
            ("/ping", "/ping", true),
            ("/actuator/health", "/**", false),
            ("/actuator/health", "/", false),
            ("/actuator/health", "/{id}", false),
            ("/actuator/health", "/actuators/{id}", false),
            ("/shop/manage/health", "/manage/orders", false),
            ("/actuator/health", "UNKNOWN", false),
        ] {
            assert_eq!(source(health_path).is_own_uri(uri), is_own, "{health_path} {uri}");
        }
    }

    #[test]
    fn the_text_format_is_summed_over_http_and_dubbo() {
        let http = |labels: &str, value: &str| format!("http_server_requests_seconds_count{{{labels}}} {value}\n");
        let dubbo = |name: &str, interface: &str, value: &str| {
            format!("dubbo_provider_requests_{name}{{application_name=\"shop\",interface=\"{interface}\",}} {value}\n")
        };
        for (text, application, expected) in [
            (String::new(), None, None),
            (
                http(r#"status="404",uri="/**""#, "9") + &http(r#"status="500",uri="/**""#, "2"),
                None,
                Some((2, 2)),
            ),
            ("jvm_threads_live 12\n".to_owned(), None, None),
            (http(r#"status="503",uri="/actuator/health""#, "9"), None, Some((0, 0))),
            (
                http(r#"status="404",uri="/a/{id}""#, "7 1700000000"),
                None,
                Some((7, 0)),
            ),
            (http(r#"x="\",status=\"500",status="200""#, "7"), None, Some((7, 0))),
            (
                http(r#"status="500",uri="/a","#, "1.5e2") + &dubbo("total", "a.B", "4.0"),
                None,
                Some((154, 150)),
            ),
            (http(r#"status="500""#, "NaN") + &http("", "-4"), None, Some((0, 0))),
            (http("", "+Inf") + &http("", "1"), None, Some((u64::MAX, 0))),
            (
                dubbo("total", "a.B", "9") + &dubbo("failed_total", "a.B", "2"),
                Some("shop"),
                Some((9, 2)),
            ),
            (dubbo("business_failed_total", "a.B", "2"), None, None),
            (
                dubbo("total", "org.apache.dubbo.metadata.MetadataService", "9"),
                None,
                Some((0, 0)),
            ),
            (dubbo("total", "a.B", "9"), Some("bank"), None),
        ] {
            let source = MetricsSource {
                application: application.map(str::to_owned),
                ..source("/actuator/health")
            };
            let counts = source.count_text(&text);
            assert_eq!(
                counts.map(|counts| (counts.requests, counts.errors)),
                expected,
                "{text}"
            );
        }
    }
}
