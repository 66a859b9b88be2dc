//! End-to-end test of consistent hashing: consumers in different languages choose the same provider for
//! each key.

use anyhow::{Context, Result, ensure};
use serde_json::Value;

use super::call_batch::CallBatch;
use super::rule_file::RuleFile;
use super::rule_tester::RuleTester;

/// Number of keys, from issue 5.
const KEYS: u64 = 1000;

impl RuleTester {
    /// Calls every consumer with each key under `rule`, which selects the load balancer. Fails with the
    /// first key for which the consumers disagree. Returns the number of chosen providers.
    pub fn check_consistent_hash(&mut self, rule: &RuleFile) -> Result<usize> {
        let step = rule.steps.first().context("a step")?;
        let ask = step.checks.first().context("a check")?;
        let questions: Vec<CallBatch> = (0..KEYS)
            .map(|key| CallBatch {
                id: key,
                method: ask.method.clone(),
                arguments: vec![Value::from(format!("order-{key}"))],
                attachments: Default::default(),
                calls: 2,
            })
            .collect();
        let responses = self.with_rule(rule, |tester| tester.call_all(ask.identity, &questions))?;
        let (first, others) = responses.split_first().context("no consumer was called")?;
        for (key, response) in first.iter().enumerate() {
            ensure!(
                response.reached_providers.len() == 1,
                "key {key} reaches {:?}",
                response.reached_providers
            );
            for other in others.iter().filter_map(|other| other.get(key)) {
                ensure!(
                    response.reached_providers == other.reached_providers,
                    "key {key} reaches {:?} for one consumer and {:?} for another",
                    response.reached_providers,
                    other.reached_providers
                );
            }
        }
        let chosen: std::collections::BTreeSet<_> =
            first.iter().flat_map(|response| &response.reached_providers).collect();
        Ok(chosen.len())
    }
}
