//! Dubbo rules, the route of a call, test calls and call statistics.

pub(crate) mod monitor;
pub(crate) mod routing;
pub(crate) mod rules;
pub(crate) mod test_call;
