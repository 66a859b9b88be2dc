//! Dependencies that filters need besides the URL of the service. The SDK fills them in.
//!
//! Every dependency is optional. A filter is left out of the chain if its dependency is missing.

use std::fmt;
use std::sync::Arc;

use crate::call_context::{CallContext, NoCallContext};
use crate::telemetry::{AccessLog, Metrics, Monitor, SpanIds, TraceSettings};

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
    /// Enables tracing. `None` turns it off.
    pub tracing: Option<TraceSettings>,
    /// Connects spans with the exporter of the program. Without it, span ids are random and only
    /// recorded in the fields of the spans.
    pub span_ids: Option<Arc<dyn SpanIds>>,
}

impl Default for FilterContext {
    fn default() -> FilterContext {
        FilterContext {
            call_context: Arc::new(NoCallContext),
            access_log: None,
            monitor: None,
            metrics: None,
            tracing: None,
            span_ids: None,
        }
    }
}

impl fmt::Debug for FilterContext {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("FilterContext")
            .field("access_log", &self.access_log.is_some())
            .field("monitor", &self.monitor.is_some())
            .field("metrics", &self.metrics.is_some())
            .field("tracing", &self.tracing)
            .field("span_ids", &self.span_ids.is_some())
            .finish_non_exhaustive()
    }
}
