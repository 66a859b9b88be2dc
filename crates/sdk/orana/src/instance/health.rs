//! The health answers of an instance, at the paths of Spring Boot's actuator. Spring's load balancer and the probes
//! of Kubernetes read them.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use axum::Router;
use axum::extract::State;
use axum::routing::get;
use http::StatusCode;
use http::header::{CONTENT_TYPE, HeaderName};

type HealthResponse = (StatusCode, [(HeaderName, &'static str); 1], &'static str);

const JSON: [(HeaderName, &str); 1] = [(CONTENT_TYPE, "application/json")];

/// Whether the instance wants calls. All clones share the value.
#[derive(Clone, Default)]
pub(super) struct HealthState(Arc<AtomicBool>);

impl HealthState {
    pub(super) fn set_ready(&self, is_ready: bool) {
        self.0.store(is_ready, Ordering::Relaxed);
    }

    /// Answers the health requests, and passes all others on to `router`.
    pub(super) fn in_front_of(&self, router: Router) -> Router {
        Router::new()
            .route("/actuator/health", get(readiness))
            .route("/actuator/health/readiness", get(readiness))
            .route("/actuator/health/liveness", get(|| async { up() }))
            .fallback_service(router)
            .with_state(self.clone())
    }
}

async fn readiness(State(health): State<HealthState>) -> HealthResponse {
    if health.0.load(Ordering::Relaxed) {
        up()
    } else {
        (StatusCode::SERVICE_UNAVAILABLE, JSON, r#"{"status":"OUT_OF_SERVICE"}"#)
    }
}

fn up() -> HealthResponse {
    (StatusCode::OK, JSON, r#"{"status":"UP"}"#)
}
