//! Decides which services need an operator, and which of them first.

use std::sync::Arc;

use orana_api::monitor::CallStatistics;
use orana_api::services::{ServiceState, ServiceTotals};
use orana_catalog::{Service, ServiceKind};
use orana_traffic::CallRates;

use super::applications::count_instances;
use super::service_health::ServiceHealth;

/// Fewer errors in a minute can be chance.
const MIN_ERRORS: u32 = 5;
const MIN_ERROR_SHARE: f64 = 0.05;

/// The worst one sorts first.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Urgency {
    Blocked,
    NoProvider,
    CallsFail,
    Degraded,
    Unknown,
    Healthy,
    Unused,
}

/// The calls of a service in the last complete minute.
pub(super) fn calls_of(service: &Service, rates: &CallRates) -> CallStatistics {
    rates.in_namespace(&service.id.namespace, &service.id.short_name())
}

pub(super) fn calls_fail(calls: &CallStatistics) -> bool {
    calls.errors >= Some(MIN_ERRORS) && calls.error_share >= Some(MIN_ERROR_SHARE)
}

impl Urgency {
    pub(super) fn of(service_health: &ServiceHealth, rates: &CallRates) -> Urgency {
        match service_health.state {
            ServiceState::Blocked => Urgency::Blocked,
            ServiceState::NoProvider => Urgency::NoProvider,
            ServiceState::Unused => Urgency::Unused,
            _ if calls_fail(&calls_of(&service_health.service, rates)) => Urgency::CallsFail,
            ServiceState::Degraded => Urgency::Degraded,
            ServiceState::Unknown => Urgency::Unknown,
            ServiceState::Ok => Urgency::Healthy,
        }
    }

    pub(super) fn is_problem(self) -> bool {
        self <= Urgency::Degraded
    }
}

pub(super) fn totals(standings: &[Arc<ServiceHealth>], rates: &CallRates) -> ServiceTotals {
    let mut totals = ServiceTotals::default();
    for service_health in standings {
        totals.services += 1;
        totals.problems += usize::from(Urgency::of(service_health, rates).is_problem());
        totals.interfaces += usize::from(service_health.service.kind == ServiceKind::Interface);
        totals.applications += usize::from(service_health.service.kind == ServiceKind::Application);
    }
    for counts in count_instances(standings).into_values() {
        totals.instances += counts.total;
        totals.serving += counts.serving;
    }
    totals
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn calls_fail_from_five_errors_that_are_five_percent_of_all_calls() {
        for (case, errors, error_share, expected) in [
            ("at both thresholds", Some(5), Some(0.05), true),
            ("all calls, but too few", Some(4), Some(1.0), false),
            ("many errors, but a small share", Some(499), Some(0.0499), false),
            ("no statistics", None, None, false),
        ] {
            let calls = CallStatistics {
                errors,
                error_share,
                ..CallStatistics::default()
            };
            assert_eq!(calls_fail(&calls), expected, "{case}");
        }
    }
}
