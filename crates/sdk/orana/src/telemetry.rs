//! Metrics, traces and access logs of calls.

pub use orana_routing::filter::FilterContext;
pub use orana_routing::telemetry::Metrics;
