//! Observation of calls and registries: access log, metrics and monitor statistics. The SDK has the traces.
//!
//! Each part has a filter that [`build_chain`](crate::filter::build_chain) puts around calls if the
//! [`FilterContext`](crate::filter::FilterContext) of the program contains its target. This module does
//! not know how providers are selected.
#![deny(clippy::unwrap_used, clippy::expect_used, clippy::indexing_slicing)]
#![cfg_attr(test, allow(clippy::unwrap_used, clippy::expect_used, clippy::indexing_slicing))]

mod access_log;
mod metrics;
mod monitor;

pub(crate) use self::access_log::AccessLogFilter;
pub use self::access_log::{AccessLog, AccessLogLimits};
pub use self::metrics::Metrics;
pub(crate) use self::metrics::{DirectoryCounts, MetricsFilter};
pub(crate) use self::monitor::MonitorFilter;
pub use self::monitor::{Monitor, MonitorReporter, MonitorSink};
