//! Puts together the tracer, the queue and the OTLP exporter of the OpenTelemetry crates.

use std::env;
use std::io::{self, IsTerminal};

use opentelemetry::Key;
use opentelemetry::trace::TracerProvider;
use opentelemetry_otlp::{SpanExporter, WithHttpConfig};
use opentelemetry_sdk::Resource;
use opentelemetry_sdk::resource::{EnvResourceDetector, ResourceDetector};
use opentelemetry_sdk::trace::SdkTracerProvider;
use tracing::Subscriber;
use tracing_subscriber::Layer;
use tracing_subscriber::filter::{LevelFilter, Targets};
use tracing_subscriber::layer::SubscriberExt;
use tracing_subscriber::registry::LookupSpan;
use tracing_subscriber::util::SubscriberInitExt;

use super::collector_client::CollectorClient;
use super::variables::CollectorSettings;
use crate::SetupError;

/// Sends spans to an OpenTelemetry collector, as OTLP over HTTP. A program needs this type only if it installs
/// its own subscriber; otherwise [`Application::export_traces`](crate::Application::export_traces) is enough.
///
/// ```no_run
/// use tracing_subscriber::prelude::*;
///
/// # fn main() -> Result<(), orana::SetupError> {
/// let traces = orana::telemetry::TraceExporter::from_env("shop")?;
/// tracing_subscriber::registry()
///     .with(traces.layer())
///     .with(tracing_subscriber::fmt::layer().json())
///     .init();
/// let app = orana::Application::new("shop").trace_calls();
/// # Ok(())
/// # }
/// ```
///
/// Spans wait in a bounded queue for a thread that sends them. If the collector is slow or missing, spans are
/// lost and calls go on. The drop of the exporter sends the waiting spans, and blocks for at most 5 s.
///
/// The standard variables configure it:
///
/// - `OTEL_EXPORTER_OTLP_ENDPOINT`, by default `http://localhost:4318`, and with the same prefix `HEADERS`,
///   `TIMEOUT`, `COMPRESSION`, `CERTIFICATE`, `CLIENT_CERTIFICATE` and `CLIENT_KEY`
/// - `OTEL_SERVICE_NAME` and `OTEL_RESOURCE_ATTRIBUTES`
/// - `OTEL_TRACES_SAMPLER`, `OTEL_TRACES_SAMPLER_ARG`, and `OTEL_BSP_*` for the queue
/// - `OTEL_SDK_DISABLED=true` or `OTEL_TRACES_EXPORTER=none`, which turn it off
#[derive(Debug)]
#[must_use = "keep the exporter until the application exits; dropping it sends the last spans"]
pub struct TraceExporter {
    /// `None` if the variables turn the export off.
    provider: Option<SdkTracerProvider>,
}

impl TraceExporter {
    /// Starts the exporter. `service` is the `service.name` of all spans, unless a variable sets another one.
    ///
    /// # Errors
    /// A variable is invalid, asks for OTLP over gRPC, or names a certificate that cannot be read.
    pub fn from_env(service: &str) -> Result<TraceExporter, SetupError> {
        let Some(settings) = CollectorSettings::read(|name| env::var(name).ok())? else {
            return Ok(TraceExporter { provider: None });
        };
        let client = CollectorClient::new(&settings)?;
        let exporter = SpanExporter::builder().with_http().with_http_client(client).build();
        let exporter = exporter
            .map_err(|error| SetupError::invalid(format!("cannot export traces: {error}")).with_source(error))?;
        // The library warns of an invalid sampler here, before the program can have its subscriber.
        let warnings = tracing_subscriber::fmt().with_max_level(LevelFilter::WARN);
        let warnings = warnings.with_ansi(false).with_writer(io::stderr).finish();
        let builder = tracing::subscriber::with_default(warnings, SdkTracerProvider::builder);
        let provider = builder
            .with_resource(resource(service))
            .with_batch_exporter(exporter)
            .build();
        Ok(TraceExporter {
            provider: Some(provider),
        })
    }

    /// The layer that hands the spans of a subscriber to this exporter. It leaves out the levels `debug` and
    /// `trace`, at which libraries describe each frame that they send.
    pub fn layer<S>(&self) -> impl Layer<S> + Send + Sync + use<S>
    where
        S: Subscriber + Send + Sync + for<'span> LookupSpan<'span>,
    {
        let layer = self.provider.as_ref().map(|provider| {
            tracing_opentelemetry::layer()
                .with_tracer(provider.tracer("orana"))
                .with_location(false)
                .with_threads(false)
                .with_target(false)
                .with_tracked_inactivity(false)
        });
        let level = if layer.is_some() {
            LevelFilter::INFO
        } else {
            LevelFilter::OFF
        };
        layer.with_filter(level)
    }

    /// Sends the spans that have ended. Waits for the collector for at most 5 s, and logs a failure.
    pub async fn flush(&self) {
        if let Some(provider) = self.provider.clone() {
            // The task fails only if the runtime ends, and the drop of the exporter then sends the spans.
            let _ = tokio::task::spawn_blocking(move || flush_blocking(&provider)).await;
        }
    }

    /// Installs a subscriber with the layer of this exporter and with log lines.
    pub(super) fn install_subscriber(&self) -> Result<(), SetupError> {
        let selected = env::var("RUST_LOG").ok().filter(|text| !text.is_empty());
        let selected = selected.as_deref().unwrap_or("info");
        let targets: Targets = selected.parse().map_err(|error| {
            let message = format!("invalid `RUST_LOG={selected}`: {error}; use the form `warn,shop=debug`");
            SetupError::invalid(message)
        })?;
        // Each line within a call would repeat all attributes of its span.
        let targets = targets.with_target("dubbo.trace", LevelFilter::OFF);
        let mut lines = tracing_subscriber::fmt::layer();
        if !io::stdout().is_terminal() {
            lines = lines.with_ansi(false);
        }
        let subscriber = tracing_subscriber::registry()
            .with(self.layer())
            .with(lines.with_filter(targets));
        subscriber.try_init().map_err(|error| {
            let message = "`export_traces` installs a subscriber for spans and log lines, but the process has a \
                subscriber or logger; remove that one, or add `TraceExporter::layer` to it and use `trace_calls`";
            SetupError::invalid(message).with_source(error)
        })
    }
}

impl Drop for TraceExporter {
    fn drop(&mut self) {
        // The thread of the queue ends with the subscriber, which can still have spans of the program.
        if let Some(provider) = &self.provider {
            flush_blocking(provider);
        }
    }
}

fn flush_blocking(provider: &SdkTracerProvider) {
    if let Err(error) = provider.force_flush() {
        tracing::warn!(%error, "the trace collector has not accepted the last spans");
    }
}

/// Describes the process. The variables win over the name in code.
fn resource(service: &str) -> Resource {
    let in_variable = env::var("OTEL_SERVICE_NAME").is_ok_and(|name| !name.is_empty());
    let in_attributes = EnvResourceDetector::new().detect().get(&Key::new("service.name"));
    if in_variable || in_attributes.is_some() {
        return Resource::builder().build();
    }
    Resource::builder().with_service_name(service.to_owned()).build()
}
