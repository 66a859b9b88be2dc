//! Filters around calls: limits, logs, metrics and traces.
//!
//! ```text
//!  consumer: caller ─▶ ConsumerCall filters ─▶ cluster (retries) ─▶ ConsumerAttempt filters ─▶ wire
//!  provider: wire ─▶ Provider filters ─▶ service implementation
//! ```
//!
//! [`FILTERS`] lists all built-in filters. [`build_chain`] selects those that a URL activates, in
//! Dubbo's order, and applies the filter lists `service.filter` and `reference.filter` and the custom
//! filters of the program. A filter that is not activated is not in the chain and costs nothing.
//!
//! To add a filter, add one file and one row in [`FILTERS`].
#![deny(clippy::unwrap_used, clippy::expect_used, clippy::indexing_slicing)]
#![cfg_attr(test, allow(clippy::unwrap_used, clippy::expect_used, clippy::indexing_slicing))]

mod active_limit;
mod adaptive_limit;
mod call_semaphore;
mod chain;
mod context;
mod execute_limit;
mod gradient_limit;
mod in_flight;
mod load_report;
mod timeout;
mod token;
mod tps_limit;

use std::sync::Arc;

use orana_core::{Filter, ServiceUrl};

pub use self::chain::{CustomFilter, UnknownFilter, build_chain};
pub use self::context::{FilterContext, TraceFilters};
pub(crate) use self::load_report::LOAD_ATTACHMENT;
pub use crate::call_context::{CallContext, NoCallContext};
pub use crate::retained_state::RetainedState;

use self::FilterActivation::{Always, Parameter};
use self::FilterPosition::{ConsumerAttempt, ConsumerCall, Provider};
use self::active_limit::ActiveLimitFilter;
use self::adaptive_limit::AdaptiveLimitFilter;
use self::execute_limit::ExecuteLimitFilter;
use self::load_report::LoadReportFilter;
use self::timeout::TimeoutFilter;
use self::token::TokenFilter;
use self::tps_limit::TpsLimitFilter;
use crate::telemetry::{AccessLogFilter, MetricsFilter, MonitorFilter};

/// The position of a filter on the path of a call.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum FilterPosition {
    /// Before the service implementation.
    Provider,
    /// Around the cluster: runs once per call of the program.
    ConsumerCall,
    /// Around one provider: runs once per attempt.
    ConsumerAttempt,
}

/// Condition that adds a filter to the chain if no filter list names it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum FilterActivation {
    /// Always added.
    Always,
    /// Added if the URL contains this parameter, or `METHOD.parameter`, with a value other than
    /// `false`, `0`, `null` and `N/A`.
    Parameter(&'static str),
}

/// A built-in filter.
#[derive(Clone, Copy, Debug)]
pub struct FilterDefinition {
    /// Name in filter lists. The same as in Dubbo if Dubbo has the filter.
    pub name: &'static str,
    /// Where the filter runs.
    pub position: FilterPosition,
    /// Filters with a lower order run further outside. Filters with the same order are sorted by name,
    /// which gives the same result as Dubbo's sorting by class name.
    pub order: i32,
    /// When the filter is active.
    pub activation: FilterActivation,
    /// Builds the filter for a service or an endpoint. Returns `None` if the URL or the context leave
    /// it nothing to do.
    pub build: FilterFactory,
}

/// Builds a filter. Counters continue from the `RetainedState`, also under a new URL.
pub type FilterFactory = fn(&ServiceUrl, &FilterContext, &RetainedState) -> Option<Arc<dyn Filter>>;

/// All built-in filters.
///
/// Some filters of Dubbo are implemented elsewhere: the server handles `echo`, `generic`, `exception`
/// and the provider's `context`, and references in the SDK do the work of `consumercontext`
/// (application name and inherited attachments). Filter lists may contain these names, see
/// [`IGNORED_FILTERS`].
pub const FILTERS: &[FilterDefinition] = &[
    row(Provider, "profiler-server", i32::MIN, Always, |_, context, _| {
        Some(Arc::new(LoadReportFilter::new(Arc::clone(&context.call_context))))
    }),
    row(Provider, "observation", i32::MIN + 50, Always, |_, context, _| {
        Some(Arc::clone(&context.tracing.as_ref()?.provider))
    }),
    row(Provider, "metrics", i32::MIN + 100, Always, |url, context, _| {
        metrics_filter(true, url, context)
    }),
    row(Provider, "accesslog", 0, Always, |url, context, _| {
        let filter = AccessLogFilter::new(url, context.access_log.as_ref(), &context.call_context);
        filter.map(|filter| Arc::new(filter) as _)
    }),
    row(
        Provider,
        "adaptive-limit",
        0,
        Parameter("adaptive-service"),
        |url, context, state| Some(Arc::new(AdaptiveLimitFilter::new(url, &context.call_context, state))),
    ),
    row(Provider, "executelimit", 0, Parameter("executes"), |url, _, state| {
        Some(Arc::new(ExecuteLimitFilter::new(url, state)))
    }),
    row(Provider, "monitor", 0, Parameter("monitor"), |url, context, _| {
        monitor_filter(true, url, context)
    }),
    row(Provider, "timeout", 0, Always, |url, _, _| {
        Some(Arc::new(TimeoutFilter::new(url)))
    }),
    row(Provider, "token", 0, Parameter("token"), |url, context, _| {
        TokenFilter::new(url, &context.call_context).map(|filter| Arc::new(filter) as _)
    }),
    row(Provider, "tps", 0, Parameter("tps"), |url, _, state| {
        Some(Arc::new(TpsLimitFilter::new(url, state)))
    }),
    row(ConsumerCall, "observation", i32::MIN + 50, Always, |_, context, _| {
        Some(Arc::clone(&context.tracing.as_ref()?.consumer))
    }),
    row(ConsumerCall, "metrics", i32::MIN + 100, Always, |url, context, _| {
        metrics_filter(false, url, context)
    }),
    row(ConsumerCall, "monitor", 0, Parameter("monitor"), |url, context, _| {
        monitor_filter(false, url, context)
    }),
    row(
        ConsumerAttempt,
        "activelimit",
        0,
        Parameter("actives"),
        |url, _, state| Some(Arc::new(ActiveLimitFilter::new(url, state))),
    ),
];

const fn row(
    position: FilterPosition,
    name: &'static str,
    order: i32,
    activation: FilterActivation,
    build: FilterFactory,
) -> FilterDefinition {
    FilterDefinition {
        name,
        position,
        order,
        activation,
        build,
    }
}

/// Dubbo filters that are accepted in filter lists without effect. Their work is done elsewhere for
/// every call, or has no meaning here.
pub const IGNORED_FILTERS: &[&str] = &[
    "adaptive-loadbalance",
    "classloader",
    "compatible",
    "consumer-classloader",
    "consumercontext",
    "context",
    "deprecated",
    "echo",
    "exception",
    "future",
    "generic",
    "genericimpl",
    "rpcexception",
    "trace",
];

fn metrics_filter(provider: bool, url: &ServiceUrl, context: &FilterContext) -> Option<Arc<dyn Filter>> {
    let metrics = context.metrics.as_ref()?;
    Some(Arc::new(MetricsFilter::new(provider, url, metrics)))
}

fn monitor_filter(provider: bool, url: &ServiceUrl, context: &FilterContext) -> Option<Arc<dyn Filter>> {
    let monitor = context.monitor.as_ref()?;
    let filter = MonitorFilter::new(provider, url, monitor, &context.call_context);
    Some(Arc::new(filter))
}

/// Reads a limit for a method. `None` if it is absent, not a number, or not positive.
fn positive_limit(url: &ServiceUrl, method: &str, key: &str) -> Option<u32> {
    let limit: i64 = url.method_number_or(method, key, 0);
    u32::try_from(limit.clamp(0, i64::from(u32::MAX)))
        .ok()
        .filter(|limit| *limit > 0)
}

/// A short form of the URL for messages, without parameters such as `token`.
fn display_url(url: &ServiceUrl) -> String {
    let protocol = url.protocol().unwrap_or_default();
    let key = url.service_key().map(|key| key.to_string()).unwrap_or_default();
    format!("{protocol}://{}/{key}", url.address())
}
