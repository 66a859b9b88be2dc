//! Traces, metrics and the access log of an application. Each is off until the program asks for it.
//!
//! | to get | call | needs |
//! |---|---|---|
//! | traces at an OpenTelemetry collector | `Application::export_traces` | the feature `opentelemetry` |
//! | spans of calls in a subscriber of the program | `Application::trace_calls` | the feature `opentelemetry` |
//! | metrics for Prometheus | [`Application::metrics`] | |
//! | a file with a line for each served call | [`Application::access_log_files`] | |
//!
//! Call these methods before the application creates its first provider or consumer. A service without
//! traces still passes on `traceparent`, `tracestate` and `baggage`, like all attachments.

#[cfg(feature = "opentelemetry")]
mod call_span;
#[cfg(feature = "opentelemetry")]
mod collector_client;
#[cfg(feature = "opentelemetry")]
mod exporter;
#[cfg(all(feature = "opentelemetry", feature = "axum"))]
mod http_span;
mod metrics;
#[cfg(feature = "opentelemetry")]
mod propagation;
#[cfg(feature = "opentelemetry")]
mod variables;

use std::sync::Arc;

use orana_routing::telemetry::AccessLog;
pub use orana_routing::telemetry::AccessLogLimits;

#[cfg(feature = "opentelemetry")]
pub use self::exporter::TraceExporter;
#[cfg(all(feature = "opentelemetry", feature = "axum"))]
pub use self::http_span::trace_request;
pub use self::metrics::Metrics;
use crate::config::SetupErrorKind;
use crate::{Application, SetupError};

impl Application {
    /// Counts the calls, provider lists, registrations and rule changes of this application in `metrics`.
    #[must_use]
    pub fn metrics(mut self, metrics: &Metrics) -> Application {
        self.rule_observer = self.rule_observer.with_metrics(Some(metrics.0.clone()));
        self.filter_context.metrics = Some(metrics.0.clone());
        self
    }

    /// Lets the parameter `accesslog` of a provider name a file. Without this call, the lines go to the log of
    /// the program. Override rules can change the parameter, so their authors can then choose the file too.
    ///
    /// ```no_run
    /// # fn main() -> Result<(), orana::SetupError> {
    /// let app = orana::Application::new("shop").access_log_files(Default::default())?;
    /// let provider = app.provider().parameter("accesslog", "logs/access.log");
    /// # Ok(())
    /// # }
    /// ```
    ///
    /// # Errors
    /// The system refuses the thread that writes the files.
    pub fn access_log_files(mut self, limits: AccessLogLimits) -> Result<Application, SetupError> {
        let log = AccessLog::start_with_limits(limits).map_err(|error| {
            let message = format!("cannot start the thread that writes access logs: {error}");
            SetupError::new(SetupErrorKind::System, message).with_source(error)
        })?;
        self.filter_context.access_log = Some(Arc::new(log));
        Ok(self.parameter("accesslog.fixed.path", false))
    }
}

#[cfg(feature = "opentelemetry")]
impl Application {
    /// Traces all calls, and sends the spans to an OpenTelemetry collector under the name of the application.
    /// [`TraceExporter`] lists the variables that configure this. The last spans are sent by
    /// [`Application::close`], and when the application, its providers and its clients are all dropped.
    ///
    /// This installs the `tracing` subscriber of the process. It exports the spans of the program too, and
    /// prints log lines as `RUST_LOG` selects them, by default from the level `info`.
    ///
    /// ```no_run
    /// # fn main() -> Result<(), orana::SetupError> {
    /// let app = orana::Application::new("shop").export_traces()?;
    /// # Ok(())
    /// # }
    /// ```
    ///
    /// # Errors
    /// A variable is invalid, or the process already has a subscriber. A missing collector is no error.
    pub fn export_traces(mut self) -> Result<Application, SetupError> {
        let exporter = TraceExporter::from_env(self.name())?;
        exporter.install_subscriber()?;
        self.trace_exporter = Some(Arc::new(exporter));
        Ok(self.trace_calls())
    }

    /// Gives each call a `tracing` span with the target `dubbo.trace` and the level `info`, for a program that
    /// installs its own subscriber. The subscriber needs [`TraceExporter::layer`], or another layer of the crate
    /// `tracing-opentelemetry` in the version that this crate uses.
    ///
    /// The global propagator of the crate `opentelemetry` puts the context of the span into the attachments.
    /// If the program has set none, the W3C formats apply: `traceparent`, `tracestate` and `baggage`.
    #[must_use]
    pub fn trace_calls(mut self) -> Application {
        self.filter_context.tracing = Some(call_span::filters(self.trace_exporter.as_ref()));
        self
    }
}
