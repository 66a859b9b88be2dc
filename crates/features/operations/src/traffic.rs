//! Dubbo rules, dry runs, test calls and call statistics.

mod cautions;
mod example_arguments;
mod prometheus_targets;
pub(crate) mod rules;
pub(crate) mod statistics;
pub(crate) mod test_calls;

pub(crate) use cautions::{cautions, hidden_application_caution};
pub use statistics::serve_monitor;
pub(crate) use statistics::{
    CallRates, CallTotals, GroupBy, RateCache, SeriesQuery, SeriesStore, is_monitor_interface, prometheus,
};
