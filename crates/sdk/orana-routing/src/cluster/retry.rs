//! Limits on retries, shared by failover and failback.

use std::sync::atomic::{AtomicI64, Ordering};

use orana_core::ServiceUrl;

/// Upper limit of retries, whatever the configuration says.
pub(super) const MAX_RETRIES: u32 = 100;

/// The parameter with the number of retries allowed per 100 calls. If it is absent or not positive, only
/// `retries` limits them.
const BUDGET_KEY: &str = "retry.budget";

/// The credit that one retry costs.
const RETRY_COST: i64 = 100;

/// Initial and maximum credit: ten retries. It lets a reference with few calls retry its failures.
const MAX_CREDIT: i64 = 10 * RETRY_COST;

/// The parameter `retries` of a merged URL for `method`: the value of the method, else of the service. A
/// negative value counts as 0, an invalid one as `default`.
pub(crate) fn retries(url: &ServiceUrl, method: &str, default: u32) -> u32 {
    let configured = url
        .method_parameter(method, "retries")
        .and_then(|text| text.trim().parse::<i64>().ok());
    configured.map_or(default, |retries| {
        u32::try_from(retries.max(0)).unwrap_or(MAX_RETRIES).min(MAX_RETRIES)
    })
}

/// A retry budget. It keeps an outage from multiplying the load: each call earns credit, and each retry
/// spends it.
#[derive(Debug)]
pub(super) struct RetryBudget {
    /// Credit earned by each call, in hundredths of a retry; `None` if there is no budget.
    credit_per_call: Option<i64>,
    credit: AtomicI64,
}

impl RetryBudget {
    /// Reads the budget from the consumer URL.
    pub(super) fn new(consumer: &ServiceUrl) -> RetryBudget {
        RetryBudget {
            credit_per_call: consumer
                .number(BUDGET_KEY)
                .filter(|earned: &i64| *earned > 0)
                .map(|earned| earned.min(RETRY_COST * 100)),
            credit: AtomicI64::new(MAX_CREDIT),
        }
    }

    /// Earns credit for a new call.
    pub(super) fn record_call(&self) {
        if let Some(earned) = self.credit_per_call {
            let earn = |credit: i64| (credit < MAX_CREDIT).then(|| (credit + earned).min(MAX_CREDIT));
            // An error means that the credit is at its maximum.
            let _ = self.credit.try_update(Ordering::Relaxed, Ordering::Relaxed, earn);
        }
    }

    /// Returns true if a retry is allowed, and spends its credit.
    pub(super) fn try_retry(&self) -> bool {
        if self.credit_per_call.is_none() {
            return true;
        }
        let spend = |credit: i64| (credit >= RETRY_COST).then(|| credit - RETRY_COST);
        self.credit
            .try_update(Ordering::Relaxed, Ordering::Relaxed, spend)
            .is_ok()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn url(text: &str) -> ServiceUrl {
        ServiceUrl::parse(text).unwrap()
    }

    #[test]
    fn zero_means_no_retry_and_the_method_value_wins() {
        let url = url("dubbo://h:1/i?retries=0&say.retries=4&odd.retries=x&less.retries=-3&more.retries=5000");
        assert_eq!(retries(&url, "other", 2), 0);
        assert_eq!(retries(&url, "say", 2), 4);
        assert_eq!(retries(&url, "odd", 2), 2);
        assert_eq!(retries(&url, "less", 2), 0);
        assert_eq!(retries(&url, "more", 2), MAX_RETRIES);
    }

    #[test]
    fn without_a_budget_every_retry_is_allowed() {
        let budget = RetryBudget::new(&url("consumer://h/i"));
        assert!((0..10_000).all(|_| budget.try_retry()));
    }

    #[test]
    fn a_budget_of_20_allows_20_retries_per_100_calls_after_the_initial_credit() {
        let budget = RetryBudget::new(&url("consumer://h/i?retry.budget=20"));
        let made = (0..1_000).filter(|_| {
            budget.record_call();
            budget.try_retry()
        });
        let made = made.count();
        assert!((205..=210).contains(&made), "{made}");
    }
}
