//! What a program can do with its metrics. `orana-routing` counts them.

use prometheus_client::registry::Registry;

/// Metrics for Prometheus with the names of Dubbo 3.3, so that one dashboard shows Rust and Java applications.
/// Clones share the counters.
///
/// ```
/// use orana::telemetry::Metrics;
///
/// let metrics = Metrics::new("shop");
/// let app = orana::Application::new("shop").metrics(&metrics);
/// assert!(metrics.text().contains(r#"dubbo_application_info_total{application_name="shop""#));
/// ```
#[derive(Clone, Debug)]
pub struct Metrics(pub(super) orana_routing::telemetry::Metrics);

impl Metrics {
    /// The `Content-Type` of an HTTP response with [`Metrics::text`].
    pub const CONTENT_TYPE: &str = "application/openmetrics-text; version=1.0.0; charset=utf-8";

    /// Creates empty metrics. `application` becomes the label `application_name`.
    pub fn new(application: &str) -> Metrics {
        Metrics(orana_routing::telemetry::Metrics::new(application))
    }

    /// The current values in the OpenMetrics format, as the answer to a scrape.
    pub fn text(&self) -> String {
        self.0.text()
    }

    /// Adds the metrics to a registry of the crate `prometheus-client`, beside those of the program.
    pub fn register(&self, registry: &mut Registry) {
        self.0.register(registry);
    }
}
