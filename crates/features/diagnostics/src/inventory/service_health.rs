//! The state of a service is what its consumers get. This file adds subscribers and the effect of rules to a
//! service of the catalog. All lists and pages take their numbers from here.

use std::collections::{BTreeMap, BTreeSet, HashMap};
use std::sync::Arc;
use std::time::Instant;

use orana_access::{Caller, ProtocolKind};
use orana_api::findings::{Finding, ReportedFinding};
use orana_api::services::{BlockingRule, ServiceState};
use orana_catalog::{Consumer, DisabledCause, Health, Instance, Service, ServiceId, Subscriber, View};
use orana_core::{Revision, Timestamp};
use orana_kernel::Blocking;
use orana_kernel::fair_share::turn_order;
use orana_kernel::findings::reasons_for_absence;
use orana_kernel::paging::MAX_LISTED;
use orana_member::panic_policy::Mutex;
use orana_member::wall_time;
use orana_state::ServiceDirectory;
use orana_traffic::{
    DRY_RUN_TIME, RuleEvaluation, RuleIndex, RuleRevisions, ServiceClauses, cautions, describe_consumer_name, dry_run,
    subscriber_name, unresponsive_consumers,
};
use orana_transport::{ApiError, ApiResult};

use crate::Diagnostics;

/// At this size, the cache starts again.
const MAX_EVALUATIONS: usize = 50_000;

/// A service with what its consumers get.
#[derive(Clone)]
pub(super) struct ServiceHealth {
    pub(super) service: Arc<Service>,
    /// Those of its directory, at all members.
    pub(super) subscribers: Vec<Arc<Subscriber>>,
    pub(super) consumers: usize,
    /// The applications of registered consumers and of subscribers.
    pub(super) called_by: BTreeSet<Arc<str>>,
    pub(super) rule_keys: Vec<String>,
    pub(super) serving: usize,
    pub(super) state: ServiceState,
    evaluation: Arc<RuleEvaluation>,
}

/// The verdicts of the services with rules. One holds until its service, its consumers or a rule changes.
#[derive(Default)]
pub(crate) struct EvaluationCache(Mutex<HashMap<EvaluationKey, CachedEvaluation>>);

/// An outdated verdict can be reused, but never by a caller that sees other providers.
#[derive(PartialEq, Eq, Hash)]
struct EvaluationKey {
    service: ServiceId,
    hidden_applications: Vec<String>,
}

struct CachedEvaluation {
    serial: u64,
    rules: RuleRevisions,
    unresponsive_consumers: BTreeSet<String>,
    evaluation: Arc<RuleEvaluation>,
}

/// What the state of a service depends on.
#[derive(Clone, Copy, Debug, Default)]
struct ServiceCounts {
    providers: usize,
    /// The providers that are serving as far as the registry knows.
    healthy: usize,
    /// The part of `healthy` that no override disables.
    serving: usize,
    /// The part of `healthy` for which Dubbo 3's mapping is the only evidence.
    unconfirmed: usize,
    consumers: usize,
    /// Dubbo calls providers with `weight=0` in their URL when it has no others.
    has_only_zero_weights: bool,
    has_blocked_consumers: bool,
    has_untried_rules: bool,
    /// Whether the caller could not see any provider that there may be.
    has_only_hidden_applications: bool,
}

impl ServiceCounts {
    fn state(self) -> ServiceState {
        if self.has_only_hidden_applications {
            ServiceState::Unknown
        } else if self.providers == 0 && self.consumers == 0 {
            ServiceState::Unused
        } else if self.has_only_zero_weights && !self.has_blocked_consumers {
            ServiceState::Degraded
        } else if self.healthy == 0 && !self.has_only_zero_weights {
            ServiceState::NoProvider
        } else if self.has_blocked_consumers || self.serving == 0 {
            ServiceState::Blocked
        } else if self.healthy == self.unconfirmed || self.has_untried_rules {
            ServiceState::Unknown
        } else if self.serving < self.providers {
            ServiceState::Degraded
        } else {
            ServiceState::Ok
        }
    }
}

impl ServiceHealth {
    pub(super) fn new(
        service: Arc<Service>,
        subscribers: Vec<Arc<Subscriber>>,
        rule_keys: Vec<String>,
        evaluation: Arc<RuleEvaluation>,
    ) -> ServiceHealth {
        let consumers = service.consumers(&subscribers);
        let labels = consumers.iter().filter(|consumer| consumer.registered.is_none());
        // A Eureka client reads all applications, and Spring Cloud Alibaba subscribes to its own one. Neither is a call.
        let labels =
            labels.filter_map(|consumer| consumer.subscriber.filter(|one| one.protocol != ProtocolKind::Eureka));
        let labels = labels.filter_map(|subscriber| subscriber.label.application.as_deref());
        let labels = labels.filter(|name| **name != *service.id.name);
        let mut called_by = service.called_by.clone();
        for label in labels {
            if !called_by.contains(label) {
                called_by.insert(label.into());
            }
        }

        let mut serving = service.serving;
        if !evaluation.disabled.is_empty() {
            let healthy = service.providers().filter(|provider| provider.is_serving());
            serving = healthy
                .filter(|provider| evaluation.disabling_rule(provider).is_none())
                .count();
        }
        let is_last_resort = |provider: &Instance| {
            provider.health(Timestamp::MAX) == Health::Disabled(DisabledCause::ZeroWeight { is_in_url: true })
                && evaluation.disabling_rule(provider).is_none()
        };
        let counts = ServiceCounts {
            providers: service.provider_count(),
            healthy: service.serving,
            serving,
            unconfirmed: service.unconfirmed,
            consumers: consumers.len(),
            has_only_zero_weights: serving == 0 && service.providers().any(is_last_resort),
            has_blocked_consumers: !evaluation.blocked.is_empty(),
            has_untried_rules: evaluation.is_unknown,
            has_only_hidden_applications: service.has_only_hidden_applications(),
        };
        ServiceHealth {
            consumers: counts.consumers,
            state: counts.state(),
            service,
            subscribers,
            called_by,
            rule_keys,
            serving,
            evaluation,
        }
    }

    pub(super) fn is_failing(&self) -> bool {
        matches!(self.state, ServiceState::Blocked | ServiceState::NoProvider)
    }

    pub(super) fn involves(&self, application: &str) -> bool {
        self.service.provided_by.contains(application) || self.called_by.contains(application)
    }

    pub(super) fn disabling_rule(&self, provider: &Instance) -> Option<&str> {
        self.evaluation.disabling_rule(provider)
    }

    pub(super) fn conflicting_applications(&self) -> &[Vec<String>] {
        &self.evaluation.conflicting_applications
    }

    /// The rule that blocks the most consumers.
    pub(super) fn blocked_by(&self) -> Option<BlockingRule> {
        if self.state != ServiceState::Blocked {
            return None;
        }
        let mut rule = BlockingRule {
            rule: self.evaluation.main_rule()?.clone(),
            ..self.evaluation.cause.clone().unwrap_or_default()
        };
        // Without blocked consumers, overrides have disabled all providers.
        rule.count = self.consumers;
        if let Some(consumers) = self.evaluation.blocked.get(&rule.rule) {
            rule.consumers = consumers.iter().take(MAX_LISTED).cloned().collect();
            rule.callers = rule.consumers.iter().map(|name| describe_consumer_name(name)).collect();
            let all = self.service.consumers(&self.subscribers);
            let processes = all
                .iter()
                .filter(|one| consumers.contains(&evaluation_name(one)))
                .count();
            rule.count = processes.max(consumers.len());
        }
        Some(rule)
    }

    /// Whether rules leave a consumer without a provider for some method.
    pub(super) fn blocks(&self, consumer: &Consumer<'_>) -> bool {
        let name = evaluation_name(consumer);
        self.evaluation.blocked.values().any(|names| names.contains(&name))
    }
}

/// `APPLICATION@HOST`. Processes that agree in both are judged as one.
fn evaluation_name(consumer: &Consumer<'_>) -> String {
    match (consumer.registered, consumer.subscriber) {
        (Some(instance), _) => format!("{}@{}", instance.application(), instance.address.host),
        (None, Some(subscriber)) => subscriber_name(subscriber),
        (None, None) => String::new(),
    }
}

impl EvaluationCache {
    /// Services whose rules cannot exclude a provider cost nothing. After `deadline`, a service keeps its previous verdict, and the next
    /// request goes on.
    fn evaluation(
        &self,
        book: &RuleIndex,
        service: &Service,
        subscribers: &[Arc<Subscriber>],
        deadline: Instant,
    ) -> ApiResult<Arc<RuleEvaluation>> {
        let rules = book.revisions_for(service);
        let Some(rules) = rules.filter(|_| book.may_exclude_providers(service)) else {
            return Ok(Arc::default());
        };
        let is_late = Instant::now() > deadline;
        let unresponsive_consumers = unresponsive_consumers(service, subscribers);
        let is_current = |cached: &CachedEvaluation| {
            cached.serial == service.serial
                && cached.rules == rules
                && cached.unresponsive_consumers == unresponsive_consumers
        };
        let key = EvaluationKey {
            service: service.id.clone(),
            hidden_applications: service.hidden_applications.clone(),
        };
        match self.0.lock().get(&key) {
            Some(cached) if is_late || is_current(cached) => {
                return Ok(cached.evaluation.clone());
            }
            None if is_late => {
                return Ok(Arc::new(RuleEvaluation {
                    is_unknown: true,
                    ..RuleEvaluation::default()
                }));
            }
            _ => {}
        }
        let Some(routed) = book.routed(service, wall_time()) else {
            return Ok(Arc::default());
        };
        let texts = book.texts(&service.id.namespace);
        let routed = routed.with_consumers(&unresponsive_consumers);
        let mut evaluation = dry_run::evaluate(&routed, &texts)?;
        evaluation.cause = evaluation
            .main_rule()
            .map(|rule| ServiceClauses::read(book, &service.id.namespace, &routed).blocking_rule(rule));
        let evaluation = Arc::new(evaluation.masked());
        let mut cache = self.0.lock();
        if cache.len() >= MAX_EVALUATIONS {
            cache.clear();
        }
        cache.insert(
            key,
            CachedEvaluation {
                serial: service.serial,
                rules,
                unresponsive_consumers,
                evaluation: evaluation.clone(),
            },
        );
        Ok(evaluation)
    }
}

impl Diagnostics {
    /// Asks all members for the subscribers of these services, applies the rules, and shares the results.
    pub(super) async fn compute_health(
        self: &Arc<Self>,
        caller: &Caller,
        book: &Arc<RuleIndex>,
        services: Vec<Arc<Service>>,
    ) -> ApiResult<Vec<Arc<ServiceHealth>>> {
        if services.is_empty() {
            return Ok(Vec::new());
        }
        let read_at = Instant::now();
        // The versions and groups of a Dubbo interface share one directory, which is queried once.
        let by_directory = BTreeMap::from_iter(
            services
                .iter()
                .map(|service| (service.id.directory(), service.as_ref())),
        );
        let directories = Vec::from_iter(by_directory.keys().map(|directory| (*directory).clone()));
        let mut report = self
            .kernel
            .subscribers(Vec::from_iter(by_directory.into_values()), Revision::ZERO)
            .await;
        let (book, view) = (book.clone(), self.kernel.view(caller).await?);
        self.run_job(caller, move |this, _| {
            name_subscribers(&view, &directories, &mut report.by_directory);
            let deadline = Instant::now() + DRY_RUN_TIME;
            let mut computed = BTreeMap::new();
            // Namespaces take turns, so that the expensive services of one cannot use up the time of the others.
            for number in turn_order(0..services.len(), |number| (&services[number].id.namespace, 1)) {
                let service = &services[number];
                let position = directories.binary_search(service.id.directory()).ok();
                let subscribers = position.and_then(|position| report.by_directory.get(position));
                let subscribers = subscribers.cloned().unwrap_or_default();
                // After the deadline a verdict may be outdated, and the next request has to finish the work.
                let evaluation = this.evaluations.evaluation(&book, service, &subscribers, deadline)?;
                let is_final = Instant::now() <= deadline;
                let rule_keys = book.keys_for(service);
                let health = Arc::new(ServiceHealth::new(service.clone(), subscribers, rule_keys, evaluation));
                if is_final || book.revisions_for(service).is_none() {
                    this.health.insert(&book, &health, read_at);
                }
                computed.insert(number, health);
            }
            Ok(computed.into_values().collect())
        })
        .await
    }

    /// [`Diagnostics::shared_health`] of one service.
    pub(super) async fn service_health(
        self: &Arc<Self>,
        caller: &Caller,
        view: &View,
        service: Arc<Service>,
    ) -> ApiResult<Arc<ServiceHealth>> {
        let book = self.features.traffic.rule_index(view).await?;
        only_health(self.shared_health(caller, &book, vec![service]).await?)
    }

    /// For each service, whether its consumers get a provider, and how many instances are serving, with cautions.
    pub(crate) async fn describe_availability(
        self: &Arc<Self>,
        caller: &Caller,
        view: &View,
        services: Vec<Arc<Service>>,
    ) -> ApiResult<Vec<(bool, Vec<ReportedFinding>)>> {
        let book = self.features.traffic.rule_index(view).await?;
        let describe = |health: &Arc<ServiceHealth>| {
            let service = &health.service;
            let serving = Finding::Serving {
                service: service.id.to_string(),
                serving: health.serving,
                total: service.provider_count(),
            };
            let mut findings = vec![ReportedFinding {
                causes: reasons_for_absence(service.providers()),
                ..serving.into()
            }];
            findings.extend(cautions(service).into_iter().map(ReportedFinding::from));
            (!health.is_failing(), findings)
        };
        Ok(self
            .shared_health(caller, &book, services)
            .await?
            .iter()
            .map(describe)
            .collect())
    }

    /// The health of one service with its present subscribers, for a page that shows which list each of them has.
    pub(super) async fn current_health(
        self: &Arc<Self>,
        caller: &Caller,
        view: &View,
        service: Arc<Service>,
    ) -> ApiResult<Arc<ServiceHealth>> {
        let book = self.features.traffic.rule_index(view).await?;
        only_health(self.compute_health(caller, &book, vec![service]).await?)
    }
}

/// Gives each subscriber the name of its application. One client is shared by the lists of all its subscriptions. Blocks.
fn name_subscribers(view: &View, directories: &[ServiceDirectory], lists: &mut [Vec<Arc<Subscriber>>]) {
    let mut named = HashMap::new();
    for (directory, list) in directories.iter().zip(lists) {
        for subscriber in list.iter_mut().filter(|one| one.label.application.is_none()) {
            let key = (Arc::as_ptr(subscriber), &directory.namespace);
            // The entry keeps the original alive, so that its address is not reused.
            let (_, with_name) = named.entry(key).or_insert_with(|| {
                let mut copy = Subscriber::clone(subscriber);
                copy.label.application = view.subscriber_application(subscriber, &directory.namespace);
                (subscriber.clone(), Arc::new(copy))
            });
            *subscriber = with_name.clone();
        }
    }
}

fn only_health(mut health: Vec<Arc<ServiceHealth>>) -> ApiResult<Arc<ServiceHealth>> {
    let only = health.pop();
    only.ok_or_else(|| ApiError::internal("the health of a service is missing"))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_state_is_what_consumers_get() {
        for ([providers, healthy, serving, unconfirmed, consumers], has_blocked_consumers, expected) in [
            ([0, 0, 0, 0, 0], false, ServiceState::Unused),
            ([0, 0, 0, 0, 1], false, ServiceState::NoProvider),
            ([2, 0, 0, 0, 0], false, ServiceState::NoProvider),
            ([2, 2, 2, 0, 0], false, ServiceState::Ok),
            ([3, 2, 2, 0, 1], false, ServiceState::Degraded),
            ([3, 3, 2, 0, 1], false, ServiceState::Degraded),
            ([3, 3, 0, 0, 0], false, ServiceState::Blocked),
            ([2, 2, 2, 0, 9], true, ServiceState::Blocked),
            ([2, 2, 2, 2, 1], false, ServiceState::Unknown),
            ([2, 2, 2, 1, 1], false, ServiceState::Ok),
        ] {
            let counts = ServiceCounts {
                providers,
                healthy,
                serving,
                unconfirmed,
                consumers,
                has_only_zero_weights: false,
                has_blocked_consumers,
                has_untried_rules: false,
                has_only_hidden_applications: false,
            };
            assert_eq!(counts.state(), expected, "{counts:?}");
            let untried = ServiceCounts {
                has_untried_rules: true,
                ..counts
            };
            assert_ne!(untried.state(), ServiceState::Ok, "{counts:?}");
        }
    }

    #[test]
    fn a_service_is_degraded_while_dubbo_calls_its_providers_with_weight_zero() {
        for (url, expected) in [
            ("dubbo://h:1/a.B?weight=0", ServiceState::Degraded),
            ("dubbo://h:1/a.B?weight=0&enabled=false", ServiceState::NoProvider),
        ] {
            let service = orana_kernel::fixture::view_of(&[url])
                .services()
                .next()
                .unwrap()
                .clone();
            let health = ServiceHealth::new(service, Vec::new(), Vec::new(), Arc::default());
            assert_eq!(health.state, expected, "{url}");
        }
    }
}
