//! Finds out what consumers reach with the present rules, or with changed ones. It runs the code of the SDK
//! that routes calls, once for each application and host, and reads nothing but its arguments.
//!
//! Everything here blocks, and belongs in a job. A [`WorkBudget`] bounds it, whatever the rules and providers are.

use std::collections::{BTreeMap, BTreeSet};
use std::time::{Duration, Instant};

use orana::explain::{Explanation, RegistrySnapshot, SampleCall};
use orana_api::changes::{ChangeEffect, ConsumerEffect, InstanceEffect, UnevaluatedConsumers, UnevaluatedReason};
use orana_api::rules::CallerEffect;
use orana_api::services::BlockingRule;
use orana_api::{Message, message};
use orana_catalog::{Instance, Service};
use orana_core::{Address, ServiceUrl};
use orana_kernel::paging::MAX_LISTED;
use orana_routing::work_budget::WorkBudget;
use orana_transport::{ApiError, ApiResult};

use super::application_routes::conflicting_applications;
use super::caller_effects::{CallerEffects, settings_of};
use super::index::rule_subject_of;
use super::routed_service::{RoutedConsumer, RoutedService, RuleSource, rule_subject};
use super::tried_methods::tried_methods;

/// The time that the dry runs of one request may take.
pub const DRY_RUN_TIME: Duration = Duration::from_secs(3);
/// The work for a verdict about one service, which usually takes less than a second.
pub(super) const VERDICT_WORK: u64 = 200_000_000;
/// The work for comparing one service before and after a change. The deadline usually comes first.
const COMPARISON_WORK: u64 = 10 * VERDICT_WORK;
const MAX_CONSUMERS: usize = 1_000;
/// The name of the consumer that stands in if none is registered.
const ANY_CONSUMER: &str = "any";

fn describe_unevaluated(code: UnevaluatedReason, count: usize) -> UnevaluatedConsumers {
    let why = match code {
        UnevaluatedReason::OldDubbo => "Dubbo 2.6 reads only copies of the rules of services",
        UnevaluatedReason::Limit => "a dry run ends after 1,000 consumers, 3 seconds, or too many comparisons",
        UnevaluatedReason::Unnamed => "a route asks for their application, which they have not named",
    };
    UnevaluatedConsumers {
        why: why.to_owned(),
        code,
        count,
    }
}

/// Says that a service has used up its budget.
pub fn too_expensive(service: &Service) -> Message {
    message!(
        RulesTooExpensive,
        "the effect of the rules on `{service}` is unknown, because applying them to its providers is too much work; \
         look for very long rules or provider URLs",
        service = service.id
    )
}

/// What the present rules do to a service.
#[derive(Debug, Default, PartialEq)]
pub struct RuleEvaluation {
    /// The addresses that overrides disable for all consumers, each with its override.
    pub disabled: BTreeMap<String, String>,
    /// The consumers that have no provider for some method, by the rule that removes the last one.
    pub blocked: BTreeMap<String, BTreeSet<String>>,
    /// The rule that blocks the most consumers, or else one that disables providers. Its consumers are not set.
    pub cause: Option<BlockingRule>,
    /// Whether the rules could not be tried for even one consumer, for lack of time or budget.
    pub is_unknown: bool,
    /// The applications that provide the service, in groups whose rules route alike. Empty unless there are two groups.
    pub conflicting_applications: Vec<Vec<String>>,
}

/// Compares the present rules with planned ones, service by service.
pub struct RuleComparison<'a> {
    /// The only method to try.
    method: Option<&'a str>,
    deadline: Instant,
    services: usize,
    runs: usize,
    instances: BTreeSet<String>,
    remaining: BTreeSet<String>,
    evaluated: BTreeSet<String>,
    affected: BTreeSet<String>,
    stranded: BTreeSet<String>,
    not_evaluated: BTreeMap<UnevaluatedReason, usize>,
    callers: CallerEffects,
    /// Also counts the effect on a consumer that stands in.
    pub has_effect: bool,
    /// Whether a consumer will use `consistenthash`.
    pub ignores_weights: bool,
}

/// The parts of an explanation that a rule can change.
#[derive(PartialEq)]
struct CallOutcome<'a> {
    weights: BTreeMap<&'a str, u32>,
    timeout: u64,
    retries: u64,
    balancer: &'a str,
    mock: Option<&'a str>,
}

impl CallOutcome<'_> {
    fn of(explanation: &Explanation) -> CallOutcome<'_> {
        let candidates = explanation.candidates.iter();
        CallOutcome {
            weights: candidates
                .map(|candidate| (&*candidate.address, candidate.full_weight))
                .collect(),
            timeout: explanation.timeout.value,
            retries: explanation.retries.value,
            balancer: &explanation.loadbalance.value,
            mock: explanation.mock.as_ref().map(|mock| mock.value.as_str()),
        }
    }
}

/// The registry of a service under some rules, with the methods to try.
pub(super) struct PreparedRun<'a> {
    pub(super) registry: RegistrySnapshot<'a>,
    pub(super) methods: Vec<String>,
}

/// `None` if the budget is used up.
pub(super) fn prepare<'a>(
    budget: &mut WorkBudget,
    service: &RoutedService,
    rules: &'a RuleSource<'a>,
) -> Option<PreparedRun<'a>> {
    budget.run(|| {
        let registry = service.registry(rules);
        let methods = tried_methods(service, &[&registry]);
        PreparedRun { registry, methods }
    })
}

/// Explains a call without arguments and attachments. `None` if the budget is used up.
pub(super) fn explain(
    budget: &mut WorkBudget,
    registry: &RegistrySnapshot<'_>,
    consumer: &RoutedConsumer,
    method: &str,
) -> ApiResult<Option<Explanation>> {
    let call = SampleCall {
        method,
        ..SampleCall::default()
    };
    let explanation = budget.run(|| explain_call(registry, consumer, call));
    explanation.transpose().map_err(ApiError::internal)
}

pub(super) fn explain_call(
    registry: &RegistrySnapshot<'_>,
    consumer: &RoutedConsumer,
    call: SampleCall<'_>,
) -> orana::Result<Explanation> {
    // Dubbo changes these parameters when it registers the URL of a consumer.
    let host = consumer.url.host().unwrap_or_default();
    let url = consumer
        .url
        .edit()
        .remove("category")
        .set("side", "consumer")
        .set_if_absent("register.ip", host)
        .build();
    match consumer.wildcard_subject() {
        Some(subject) => explain_wildcard_call(registry, &url, &subject, call),
        None => registry.explain(&url, call),
    }
}

/// Explains a wildcard consumer's call to one of its services. A rule stored under `wildcard_subject` takes precedence.
/// Whether the service's own rule applies otherwise depends on the client, so the dry run assumes that it does: a
/// needless warning is safer than a missing one.
fn explain_wildcard_call(
    registry: &RegistrySnapshot<'_>,
    consumer: &ServiceUrl,
    wildcard_subject: &str,
    call: SampleCall<'_>,
) -> orana::Result<Explanation> {
    let service_subject = rule_subject(&registry.service);
    let document = |key: &str| {
        let (subject, kind) = rule_subject_of(key);
        if subject == service_subject
            && let Some(text) = (registry.document)(&format!("{wildcard_subject}.{kind}"))
        {
            return Some(text);
        }
        (registry.document)(key)
    };
    let view = RegistrySnapshot {
        service: registry.service.clone(),
        providers: registry.providers.clone(),
        rule_urls: registry.rule_urls.clone(),
        document: &document,
    };
    let mut explanation = view.explain(consumer, call)?;
    explanation.notes.push(format!(
        "this is an estimate: the consumer asks for `{wildcard_subject}`, so it may also call other services, and its \
         client may read service rules only under that name"
    ));
    Ok(explanation)
}

/// One consumer of each application and host, or else one that stands in.
pub(super) fn distinct_consumers<'a>(
    service: &RoutedService,
    consumers: impl Iterator<Item = &'a RoutedConsumer>,
) -> Vec<RoutedConsumer> {
    let by_name: BTreeMap<_, _> = consumers.map(|consumer| (&consumer.name, consumer)).collect();
    if by_name.is_empty() {
        return vec![service.assumed_consumer(ANY_CONSUMER)];
    }
    by_name.into_values().cloned().collect()
}

/// The providers that overrides take from one consumer, each with its override.
fn disabled_providers(registry: &RegistrySnapshot<'_>, explanation: &Explanation) -> BTreeMap<String, String> {
    let normalized = |address: &str| Address::parse(address).to_string();
    let mut disabled = BTreeMap::new();
    // Such a provider would not be listed if its own client had disabled it.
    for url in registry.providers.iter().filter(|url| url.flag_or("disabled", false)) {
        disabled.insert(
            normalized(&url.address()),
            "an override with `side: provider`".to_owned(),
        );
    }
    for stage in explanation.stages.iter().filter(|stage| stage.name == "configurator") {
        disabled.extend(
            stage
                .removed
                .iter()
                .map(|address| (normalized(address), stage.rule.clone())),
        );
    }
    disabled
}

/// The rule that has removed the last provider. `None` if there are providers, or if no rule is the cause.
fn blocking_rule(explanation: &Explanation) -> Option<&str> {
    if !explanation.candidates.is_empty() {
        return None;
    }
    let last = explanation
        .stages
        .iter()
        .rfind(|stage| stage.before > 0 && stage.after == 0)?;
    let is_rule = !matches!(&*last.name, "usable" | "reachable" | "method");
    is_rule.then_some(&last.rule)
}

/// Applies the present rules to the registered consumers. Those that the budget does not reach count as not blocked.
///
/// # Errors
/// If the SDK cannot route a call.
pub fn evaluate(service: &RoutedService, rules: &RuleSource<'_>) -> ApiResult<RuleEvaluation> {
    let mut budget = WorkBudget::new(VERDICT_WORK);
    let mut decision = RuleEvaluation {
        is_unknown: true,
        ..RuleEvaluation::default()
    };
    let Some(PreparedRun { registry, methods }) = prepare(&mut budget, service, rules) else {
        return Ok(decision);
    };
    let mut disabled_for_all: Option<BTreeMap<String, String>> = None;
    let needs_names = service.routes_by_application(rules);
    let mut known: Vec<_> = service.consumers.iter().collect();
    known.retain(|consumer| !needs_names || !consumer.application().is_empty());
    let consumers = distinct_consumers(service, known.iter().copied());
    'consumers: for consumer in consumers.iter().take(MAX_CONSUMERS) {
        for method in &methods {
            let Some(explanation) = explain(&mut budget, &registry, consumer, method)? else {
                break 'consumers;
            };
            let disabled = disabled_providers(&registry, &explanation);
            match &mut disabled_for_all {
                Some(so_far) => so_far.retain(|address, _| disabled.contains_key(address)),
                None => disabled_for_all = Some(disabled),
            }
            if let Some(rule) = blocking_rule(&explanation)
                && !known.is_empty()
            {
                decision
                    .blocked
                    .entry(rule.to_owned())
                    .or_default()
                    .insert(consumer.name.clone());
                break;
            }
        }
        decision.is_unknown = false;
    }
    decision.disabled = disabled_for_all.unwrap_or_default();
    decision.conflicting_applications = conflicting_applications(&mut budget, registry, &consumers, &methods)?;
    Ok(decision)
}

/// Dubbo calls providers with weight 0 only if it has no others, so they cannot replace one that has a weight.
fn loses_last_provider(before: &Explanation, after: &Explanation) -> bool {
    let has_weight = |call: &Explanation| call.candidates.iter().any(|candidate| candidate.full_weight > 0);
    if has_weight(before) {
        !has_weight(after)
    } else {
        !before.candidates.is_empty() && after.candidates.is_empty()
    }
}

/// Whether a consumer would have no provider with the providers of `drained`, because rules exclude all of them or set
/// their weights to 0. One call is tried even after `deadline`.
pub fn strands_consumers(
    service: &RoutedService,
    drained: &RoutedService,
    rules: &RuleSource<'_>,
    deadline: Instant,
) -> ApiResult<bool> {
    let mut budget = WorkBudget::new(COMPARISON_WORK);
    let before = prepare(&mut budget, service, rules);
    let Some((before, after)) = before.zip(budget.run(|| drained.registry(rules))) else {
        return Ok(false);
    };
    for consumer in &distinct_consumers(service, service.consumers.iter()) {
        for method in &before.methods {
            let call_before = explain(&mut budget, &before.registry, consumer, method)?;
            let call_after = explain(&mut budget, &after, consumer, method)?;
            let Some((call_before, call_after)) = call_before.zip(call_after) else {
                return Ok(false);
            };
            if loses_last_provider(&call_before, &call_after) {
                return Ok(true);
            }
            if Instant::now() > deadline {
                return Ok(false);
            }
        }
    }
    Ok(false)
}

impl<'a> RuleComparison<'a> {
    /// Starts an empty comparison. It tries only `method` if there is one, and stops at `deadline`.
    pub fn new(method: Option<&'a str>, deadline: Instant) -> RuleComparison<'a> {
        RuleComparison {
            method,
            deadline,
            services: 0,
            runs: 0,
            instances: BTreeSet::new(),
            remaining: BTreeSet::new(),
            evaluated: BTreeSet::new(),
            affected: BTreeSet::new(),
            stranded: BTreeSet::new(),
            not_evaluated: BTreeMap::new(),
            callers: CallerEffects::default(),
            has_effect: false,
            ignores_weights: false,
        }
    }

    /// Whether the deadline has passed.
    pub fn is_over(&self) -> bool {
        self.runs >= MAX_CONSUMERS || Instant::now() > self.deadline
    }

    /// Whether no consumer was left out for lack of time or budget.
    pub fn is_complete(&self) -> bool {
        !self.not_evaluated.contains_key(&UnevaluatedReason::Limit)
    }

    /// Counts a service for which there is no time.
    pub fn skip(&mut self, consumers: usize) {
        self.services += 1;
        self.leave_out(UnevaluatedReason::Limit, consumers.max(1));
    }

    fn leave_out(&mut self, reason: UnevaluatedReason, consumers: usize) {
        if consumers > 0 {
            *self.not_evaluated.entry(reason).or_default() += consumers;
        }
    }

    /// Compares what the consumers of one service reach under the `present` and the `planned` rules.
    ///
    /// # Errors
    /// If the SDK cannot route a call.
    pub fn add(
        &mut self,
        service: &RoutedService,
        present: &RuleSource<'_>,
        planned: &RuleSource<'_>,
    ) -> ApiResult<()> {
        self.services += 1;
        let needs_names = service.routes_by_application(present) || service.routes_by_application(planned);
        let mut recent = Vec::new();
        for consumer in &service.consumers {
            if consumer.reads_only_urls {
                self.leave_out(UnevaluatedReason::OldDubbo, 1);
            } else if needs_names && consumer.application().is_empty() {
                self.leave_out(UnevaluatedReason::Unnamed, 1);
            } else {
                recent.push(consumer);
            }
        }
        let are_registered = !recent.is_empty();
        let consumers = distinct_consumers(service, recent.into_iter());

        let mut budget = WorkBudget::new(COMPARISON_WORK);
        let prepared = budget.run(|| {
            let before = service.registry(present);
            let after = service.registry(planned);
            let methods = match self.method {
                Some(method) => vec![method.to_owned()],
                None => tried_methods(service, &[&before, &after]),
            };
            (before, after, methods)
        });
        let Some((before, after, methods)) = prepared else {
            self.leave_out(UnevaluatedReason::Limit, consumers.len());
            return Ok(());
        };
        self.instances.extend(before.providers.iter().map(ServiceUrl::address));
        let mut shortest_list = Vec::new();
        for consumer in consumers {
            if self.is_over() {
                self.leave_out(UnevaluatedReason::Limit, 1);
                continue;
            }
            self.runs += 1;
            let mut is_complete = true;
            let mut rows = Vec::new();
            for (position, method) in methods.iter().enumerate() {
                if position > 0 && Instant::now() > self.deadline {
                    is_complete = false;
                    break;
                }
                let before = explain(&mut budget, &before, &consumer, method)?;
                let after = explain(&mut budget, &after, &consumer, method)?;
                let Some((before, after)) = before.zip(after) else {
                    is_complete = false;
                    break;
                };
                let changes = self.compare(are_registered.then_some(&consumer.name), &before, &after);
                rows.push(CallerEffect {
                    service: rule_subject(&service.key),
                    application: if are_registered { consumer.application() } else { "" }.to_owned(),
                    consumers: usize::from(are_registered),
                    method: (self.method.is_some() || methods.len() > 1).then(|| method.clone()),
                    changes,
                    before: settings_of(&before),
                    after: settings_of(&after),
                });
                let length = after.candidates.len();
                if length > 0 && (shortest_list.is_empty() || length < shortest_list.len()) {
                    shortest_list = after.candidates;
                }
            }
            self.callers.add(&rows);
            if !is_complete {
                self.leave_out(UnevaluatedReason::Limit, 1);
            } else if are_registered {
                self.evaluated.insert(consumer.name);
            }
        }
        self.remaining
            .extend(shortest_list.iter().map(|candidate| candidate.address.to_string()));
        Ok(())
    }

    /// Returns whether the call changes. `consumer` is `None` if it only stands in.
    fn compare(&mut self, consumer: Option<&String>, before: &Explanation, after: &Explanation) -> bool {
        self.ignores_weights |= after.loadbalance.value == "consistenthash";
        if CallOutcome::of(before) == CallOutcome::of(after) {
            return false;
        }
        self.has_effect = true;
        self.callers.add_shares(before, after);
        self.affected.extend(consumer.cloned());
        if after.candidates.is_empty() && !before.candidates.is_empty() {
            self.stranded.extend(consumer.cloned());
        }
        true
    }

    /// The result for all services that were added.
    pub fn into_effect(self) -> ChangeEffect {
        let not_evaluated = self
            .not_evaluated
            .into_iter()
            .map(|(why, count)| describe_unevaluated(why, count));
        let (callers, shares) = self.callers.finish();
        ChangeEffect {
            services: self.services,
            instances: InstanceEffect {
                of: self.instances.len(),
                remain: self.remaining.len(),
            },
            consumers: ConsumerEffect {
                evaluated: self.evaluated.len(),
                affected: self.affected.len(),
                without_provider: self.stranded.len(),
                names: self.stranded.into_iter().take(MAX_LISTED).collect(),
            },
            not_evaluated: not_evaluated.collect(),
            callers,
            shares,
        }
    }
}

impl RuleEvaluation {
    /// The rule that blocks the most consumers, or else one that disables providers.
    pub fn main_rule(&self) -> Option<&String> {
        let blocking = self.blocked.iter().max_by_key(|(_, consumers)| consumers.len());
        blocking.map(|(rule, _)| rule).or(self.disabled.values().next())
    }

    /// The rule that disables a provider, if there is one.
    pub fn disabling_rule(&self, provider: &Instance) -> Option<&str> {
        self.disabled.get(&provider.address.to_string()).map(String::as_str)
    }
}

#[cfg(test)]
mod tests;
