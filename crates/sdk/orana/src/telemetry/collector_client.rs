//! Sends the requests of the OTLP exporter through Orana's HTTP client. It does not know their content.
//!
//! The exporter calls it on a thread of its own. The client has a runtime for that thread, so that it needs none
//! of the program and still works while the program shuts down.

use std::sync::atomic::{AtomicBool, Ordering};

use opentelemetry_http::{Bytes, HttpError, Request, Response};
use orana_api::client::{HttpClient, HttpSettings};
use orana_tls::TlsClient;
use tokio::runtime::{self, Runtime};

use super::variables::CollectorSettings;
use crate::SetupError;
use crate::config::SetupErrorKind;

/// A collector answers with a few numbers and one sentence.
const MAX_RESPONSE_BYTES: usize = 1 << 20;

#[derive(Debug)]
pub(super) struct CollectorClient {
    client: HttpClient,
    /// `None` only while this is dropped.
    runtime: Option<Runtime>,
    /// The last request failed, and the log says why.
    is_failing: AtomicBool,
}

impl CollectorClient {
    pub(super) fn new(settings: &CollectorSettings) -> Result<CollectorClient, SetupError> {
        let mut http = HttpSettings::new(settings.timeout, MAX_RESPONSE_BYTES);
        http.tls = settings
            .tls
            .as_ref()
            .map(TlsClient::load)
            .transpose()
            .map_err(|error| {
                let message = format!("cannot use TLS with the trace collector: {error}");
                SetupError::invalid(message).with_source(error)
            })?;
        let runtime = runtime::Builder::new_current_thread().enable_all().build();
        let runtime = runtime.map_err(|error| {
            let message = format!("cannot start the runtime that exports traces: {error}");
            SetupError::new(SetupErrorKind::System, message).with_source(error)
        })?;
        Ok(CollectorClient {
            client: HttpClient::new(http),
            runtime: Some(runtime),
            is_failing: AtomicBool::new(false),
        })
    }
}

#[async_trait::async_trait]
impl opentelemetry_http::HttpClient for CollectorClient {
    async fn send_bytes(&self, request: Request<Bytes>) -> Result<Response<Bytes>, HttpError> {
        let runtime = self.runtime.as_ref().ok_or("the exporter has stopped")?;
        let uri = request.uri().clone();
        let response = runtime.block_on(self.client.send(request));
        let was_failing = self.is_failing.swap(response.is_err(), Ordering::Relaxed);
        // The exporter's own log line has neither the address nor the cause.
        if let Err(error) = &response
            && !was_failing
        {
            tracing::warn!(
                host = uri.host(),
                port = uri.port_u16(),
                %error,
                "cannot reach the trace collector, so spans are lost; check `OTEL_EXPORTER_OTLP_ENDPOINT`"
            );
        }
        Ok(response?)
    }
}

impl Drop for CollectorClient {
    fn drop(&mut self) {
        // A plain drop panics in asynchronous code, where a failed setup drops the client.
        if let Some(runtime) = self.runtime.take() {
            runtime.shutdown_background();
        }
    }
}
