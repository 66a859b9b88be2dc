//! The parts of the benchmark. Each measures, prints a table with its goals, and returns its figures as
//! JSON.

use std::sync::Arc;

use anyhow::{Result, ensure};
use orana_core::{Invocation, UrlPool};
use orana_routing::load_balance::LOAD_BALANCES;
use orana_routing::{Cluster, ClusterInvoker};
use serde_json::{Value, json};
use tokio::runtime::Handle;

use crate::fleet::{self, ProviderWeights};
use crate::java::JavaResult;
use crate::picks::{self, MeasurementSettings, PickResult};
use crate::rebuild::{self, TimeSpread};
use crate::rules::RuleSet;

/// The number of providers to which the goals apply.
const GOAL_PROVIDERS: usize = 1_000;

/// Goal for a pick with five rules, in nanoseconds. A missed goal is printed and does not fail the run.
const GOAL_NS: f64 = 1_000.0;
const GOAL_ARGUMENT_NS: f64 = 20_000.0;

/// Goals for the ratio of Java's time to Orana's.
const GOAL_RATIO: f64 = 50.0;
const GOAL_RATIO_RULES: f64 = 1_000.0;

/// Goal for the time from a change to the new list, in microseconds, with 10,000 providers.
const GOAL_REBUILD_US: f64 = 1_000.0;
const GOAL_REBUILD_PROVIDERS: usize = 10_000;

/// Settings of the benchmark, and the runtime of the directories.
pub(crate) struct Bench {
    pub(crate) handle: Handle,
    pub(crate) sizes: Vec<usize>,
    pub(crate) settings: MeasurementSettings,
}

impl Bench {
    /// Measures picks for each set of rules, with one thread and with two, and compares them with Java.
    pub(crate) fn picks(&self, java: &[JavaResult]) -> Result<Value> {
        println!("picking a provider: directory, rules, load balancer `random`; ns");
        println!(
            "{:>9} {:<8} {:<11}{:>11}{:>12}{:>12}{:>12}{:>13}{:>10}",
            "providers",
            "weights",
            "rules",
            "candidates",
            "1 thread",
            "2 threads",
            "allocations",
            "Dubbo Java",
            "ratio"
        );
        let mut rows = Vec::new();
        for &size in &self.sizes {
            for weights in ProviderWeights::ALL {
                for rules in RuleSet::ALL {
                    let java_result = java.iter().find(|line| {
                        line.providers == size && line.weights == weights.name() && line.rules == rules.name()
                    });
                    rows.push(self.pick(size, weights, rules, java_result)?);
                }
            }
        }
        Ok(Value::Array(rows))
    }

    fn pick(&self, size: usize, weights: ProviderWeights, rules: RuleSet, java: Option<&JavaResult>) -> Result<Value> {
        let fleet = MeasuredDirectory::new(&self.handle, size, weights, rules, "random")?;
        let alone = fleet.picks(self.settings)?;
        let two = fleet.picks(MeasurementSettings {
            threads: 2,
            ..self.settings
        })?;
        let ratio = java.map(|line| line.ns_per_pick / alone.nanos);
        println!(
            "{size:>9} {:<8} {:<11}{:>11}{:>12.0}{:>12.0}{:>12.2}{:>13}{:>10}{}",
            weights.name(),
            rules.name(),
            alone.candidates,
            alone.nanos,
            two.nanos,
            alone.allocations,
            java.map_or_else(String::new, |line| format!("{:.0}", line.ns_per_pick)),
            ratio.map_or_else(String::new, |ratio| format!("{ratio:.0}x")),
            if size == GOAL_PROVIDERS {
                verdict(rules, &alone, ratio)
            } else {
                String::new()
            },
        );
        if let Some(line) = java {
            ensure!(
                line.candidates == alone.candidates,
                "the rules leave {} providers in Java and {} in Orana",
                line.candidates,
                alone.candidates
            );
        }
        Ok(json!({
            "providers": size, "weights": weights.name(), "rules": rules.name(), "candidates": alone.candidates,
            "ns_per_pick": alone.nanos, "ns_per_pick_2_threads": two.nanos, "allocations": alone.allocations,
            "java_ns_per_pick": java.map(|line| line.ns_per_pick), "ratio": ratio,
        }))
    }

    /// Measures picks with each load balancer, without rules.
    pub(crate) fn balances(&self) -> Result<Value> {
        println!("picking a provider with each load balancer, without rules; ns");
        let columns: String = self.sizes.iter().map(|size| format!("{size:>12}")).collect();
        println!("{:<20}{columns}", "");
        let mut rows = Vec::new();
        for (name, _) in LOAD_BALANCES {
            let mut text = String::new();
            for &size in &self.sizes {
                let fleet = MeasuredDirectory::new(&self.handle, size, ProviderWeights::Stamped, RuleSet::None, name)?;
                let picked = fleet.picks(self.settings)?;
                text.push_str(&format!("{:>12.0}", picked.nanos));
                rows.push(json!({
                    "balance": name, "providers": size, "ns_per_pick": picked.nanos, "allocations": picked.allocations,
                }));
            }
            println!("{name:<20}{text}");
        }
        Ok(Value::Array(rows))
    }

    /// Measures complete calls that are answered immediately.
    pub(crate) fn calls(&self) -> Result<Value> {
        println!("a complete call with `failfast`, answered immediately (one allocation is the reply)");
        println!("{:>9} {:<11}{:>12}{:>14}", "providers", "rules", "ns", "allocations");
        let mut rows = Vec::new();
        for &size in &self.sizes {
            for rules in [RuleSet::None, RuleSet::Tag] {
                let fleet = MeasuredDirectory::new(&self.handle, size, ProviderWeights::Plain, rules, "random")?;
                let called = picks::whole_call(&self.handle, self.settings, &fleet.calls, |cluster| {
                    fleet.invoker(cluster)
                })?;
                println!(
                    "{size:>9} {:<11}{:>12.0}{:>14.2}",
                    rules.name(),
                    called.nanos,
                    called.allocations
                );
                rows.push(json!({
                    "providers": size, "rules": rules.name(), "ns_per_call": called.nanos, "allocations": called.allocations,
                }));
            }
        }
        Ok(Value::Array(rows))
    }

    /// Measures the change of one provider.
    pub(crate) fn rebuild(&self, changes: usize) -> Result<Value> {
        println!(
            "change of one provider: from notify to the published list, and the next picks; µs, median (best to worst)"
        );
        println!(
            "{:>9} {:<20}{:>26}{:>28}{:>14}{:>14}{:>16}",
            "providers", "rules", "list", "first pick", "second pick", "first list", "rules changed"
        );
        let mut rows = Vec::new();
        for &size in &self.sizes {
            for (rules, overridden) in [(RuleSet::None, false), (RuleSet::Tag, false), (RuleSet::Tag, true)] {
                let rebuilt = rebuild::measure(&self.handle, size, rules, overridden, changes)?;
                let name = format!("{}{}", rules.name(), if overridden { " + override" } else { "" });
                let goal = match size == GOAL_REBUILD_PROVIDERS {
                    true => goal(rebuilt.published.median <= GOAL_REBUILD_US, "1 ms"),
                    false => String::new(),
                };
                println!(
                    "{size:>9} {name:<20}{:>26}{:>28}{:>14.1}{:>14.0}{:>16}{goal}",
                    spread(rebuilt.published),
                    spread(rebuilt.first_pick),
                    rebuilt.second_pick.median,
                    rebuilt.first_list,
                    rebuilt
                        .rules_changed
                        .map_or_else(String::new, |micros| format!("{micros:.0}")),
                );
                rows.push(json!({
                    "providers": size, "rules": name, "list_us": figures(rebuilt.published),
                    "first_pick_us": figures(rebuilt.first_pick), "second_pick_us": figures(rebuilt.second_pick),
                    "first_list_us": rebuilt.first_list, "rules_changed_us": rebuilt.rules_changed,
                }));
            }
        }
        Ok(Value::Array(rows))
    }
}

/// A complete directory with calls for it.
struct MeasuredDirectory<'b> {
    handle: &'b Handle,
    directory: Arc<orana_routing::Directory>,
    calls: Arc<Vec<Invocation>>,
}

impl<'b> MeasuredDirectory<'b> {
    fn new(
        handle: &'b Handle,
        size: usize,
        weights: ProviderWeights,
        rules: RuleSet,
        balance: &str,
    ) -> Result<MeasuredDirectory<'b>> {
        let providers = fleet::providers(size, weights, &UrlPool::new())?;
        let directory = fleet::directory(fleet::consumer(balance)?, providers, rules.governance(false)?);
        Ok(MeasuredDirectory {
            handle,
            directory: handle.block_on(directory)?,
            calls: Arc::new(fleet::calls()),
        })
    }

    fn invoker(&self, cluster: Box<dyn Cluster>) -> ClusterInvoker {
        fleet::invoker(Arc::clone(&self.directory), cluster)
    }

    fn picks(&self, settings: MeasurementSettings) -> Result<PickResult> {
        picks::measure(self.handle, settings, &self.calls, |cluster| self.invoker(cluster))
    }
}

fn verdict(rules: RuleSet, alone: &PickResult, ratio: Option<f64>) -> String {
    let (time, most, least) = match rules {
        RuleSet::None => ("1 µs", GOAL_NS, GOAL_RATIO),
        RuleSet::Conditions | RuleSet::Tag => ("1 µs", GOAL_NS, GOAL_RATIO_RULES),
        RuleSet::Argument => ("20 µs", GOAL_ARGUMENT_NS, GOAL_RATIO_RULES),
    };
    let mut text = goal(alone.nanos <= most, time);
    if let Some(ratio) = ratio {
        text.push_str(&goal(ratio >= least, &format!("{least:.0}x")));
    }
    text.push_str(&goal(alone.allocations < 0.001, "0 allocations"));
    text
}

fn goal(is_met: bool, what: &str) -> String {
    format!("   {what} {}", if is_met { "reached" } else { "MISSED" })
}

fn spread(spread: TimeSpread) -> String {
    format!("{:.0} ({:.0} to {:.0})", spread.median, spread.best, spread.worst)
}

fn figures(spread: TimeSpread) -> Value {
    json!({ "best": spread.best, "median": spread.median, "worst": spread.worst })
}
