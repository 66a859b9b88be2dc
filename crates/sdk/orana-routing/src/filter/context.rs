//! Dependencies that filters need besides the URL of the service. The SDK fills them in.
//!
//! Every dependency is optional. A filter is left out of the chain if its dependency is missing.

use std::fmt;
use std::sync::Arc;

use orana_core::Filter;

use crate::call_context::{CallContext, NoCallContext};
use crate::telemetry::{AccessLog, Metrics, Monitor};

/// Dependencies that filters are built with.
#[derive(Clone)]
pub struct FilterContext {
    /// Data about the call that is being served, beyond the invocation.
    pub call_context: Arc<dyn CallContext>,
    /// Writes access logs to files. Without it, access log lines go to the program's log.
    pub access_log: Option<Arc<AccessLog>>,
    /// Counters for a monitoring service. Without it, the parameter `monitor` has no effect.
    pub monitor: Option<Arc<Monitor>>,
    /// Counters for Prometheus. Without them, calls are not counted.
    pub metrics: Option<Metrics>,
    /// Without them, calls have no spans.
    pub tracing: Option<TraceFilters>,
}

/// The filters `observation`. The SDK implements them, so that this crate needs no library for traces.
#[derive(Clone)]
pub struct TraceFilters {
    /// Traces outgoing calls.
    pub consumer: Arc<dyn Filter>,
    /// Traces incoming calls.
    pub provider: Arc<dyn Filter>,
}

impl Default for FilterContext {
    fn default() -> FilterContext {
        FilterContext {
            call_context: Arc::new(NoCallContext),
            access_log: None,
            monitor: None,
            metrics: None,
            tracing: None,
        }
    }
}

impl fmt::Debug for FilterContext {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("FilterContext")
            .field("access_log", &self.access_log.is_some())
            .field("monitor", &self.monitor.is_some())
            .field("metrics", &self.metrics.is_some())
            .field("tracing", &self.tracing.is_some())
            .finish_non_exhaustive()
    }
}
