//! Collects the problems that a caller may see. The console, the command line, metrics and webhooks all start here.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::{Duration, Instant};

use orana_access::Caller;
use orana_api::configs::RuleState;
use orana_api::events::EventEntry;
use orana_api::findings::{Finding, FindingKind, ReportedFinding, Severity};
use orana_api::problems::{ListProblems, ProblemList};
use orana_api::services::ServiceState;
use orana_catalog::{ConfigId, Records, Service, View};
use orana_configs::{find_rules, open_canary_releases, stopped_rollouts};
use orana_core::{NamespaceId, Timestamp};
use orana_deployments::{ApplyTimes, visible_drains};
use orana_kernel::Blocking;
use orana_kernel::events::{EventQuery, REMOVALS, StoredEvent};
use orana_kernel::fair_share::{Charge, truncate_each, truncate_fairly};
use orana_kernel::lookup::{may_read_details, services_in};
use orana_kernel::reuse::MAX_REUSE_TIME;
use orana_member::wall_time;
use orana_state::{AccountId, InstanceEvent};
use orana_transport::ApiResult;

use super::namespaces::stray_namespace_problems;
use super::problems::{
    CRASH_PERIOD, MAX_PROBLEMS_OF_A_KIND, ProblemAccounts, ProblemSources, RECENT_PERIOD, complete_problems,
    crashed_service_ids, find_problems, join_losses, parse_service_id, provider_account,
};
use super::service_health::ServiceHealth;
use crate::clients::ClientSurvey;
use crate::{Diagnostics, events};

/// The events after which an instance is not serving.
const DEPARTURES: [InstanceEvent; 11] = [
    InstanceEvent::PodNotReady,
    InstanceEvent::PodTerminating,
    InstanceEvent::PodGone,
    InstanceEvent::Removed,
    InstanceEvent::Closed,
    InstanceEvent::Expired,
    InstanceEvent::SelfPreservation,
    InstanceEvent::MissedHeartbeats,
    InstanceEvent::Drained,
    InstanceEvent::Disconnected,
    InstanceEvent::Hidden,
];
/// These have their own query, so that the deregistrations of a deployment cannot displace them.
const LOSSES: [InstanceEvent; 6] = [
    InstanceEvent::PodOutOfMemory,
    InstanceEvent::PodEvicted,
    InstanceEvent::Closed,
    InstanceEvent::Expired,
    InstanceEvent::Disconnected,
    InstanceEvent::Hidden,
];
const MAX_DEPARTURES: usize = 500;
const MAX_LOSSES: usize = 10_000;
const MAX_LOSSES_OF_A_SHARE: usize = 2_000;
const MAX_CRASHED_NAMES: usize = 200;
/// Further services have no series, so that clients cannot overload Prometheus.
const MAX_SERVICE_METRICS: usize = 1_000;

/// What a report covers.
#[derive(Clone)]
pub(crate) enum ReportScope {
    All,
    /// One namespace, and the server.
    Namespace(NamespaceId),
    /// The services and configs with this name, in all groups and versions. The report may have other problems, too.
    Name {
        namespace: NamespaceId,
        name: String,
    },
}

impl ReportScope {
    fn namespace(&self) -> Option<&NamespaceId> {
        match self {
            ReportScope::All => None,
            ReportScope::Namespace(namespace) | ReportScope::Name { namespace, .. } => Some(namespace),
        }
    }

    /// The names of its services, with those of the applications that provide them. Empty if it covers any name.
    fn names(&self, view: &View) -> Vec<String> {
        let ReportScope::Name { namespace, name } = self else {
            return Vec::new();
        };
        let services = view.named(name).filter(|service| service.id.namespace == *namespace);
        let mapped = services.flat_map(|service| &service.mapped_applications);
        BTreeSet::from_iter(mapped.chain([name])).into_iter().cloned().collect()
    }

    fn services(&self, view: &View) -> Vec<Arc<Service>> {
        let ReportScope::Name { namespace, .. } = self else {
            return services_in(view, self.namespace());
        };
        let named = self.names(view).into_iter().flat_map(|name| view.named(&name));
        named
            .filter(|service| service.id.namespace == *namespace)
            .cloned()
            .collect()
    }
}

/// The problems at one moment. Each list starts with the most urgent kind.
pub(crate) struct ProblemReport {
    /// One for each cause.
    pub(crate) open: Vec<ReportedFinding>,
    /// The same before services that crashed together are joined. These keep their IDs while other services recover.
    pub(crate) separate: Vec<ReportedFinding>,
    pub(crate) muted: Vec<ReportedFinding>,
    pub(crate) accounts: ProblemAccounts,
    /// The number of problems beyond [`MAX_PROBLEMS_OF_A_KIND`].
    pub(super) omitted: usize,
    pub(super) view: View,
    pub(super) services: Vec<Arc<ServiceHealth>>,
    /// `None` for a guest.
    pub(super) survey: Option<Arc<ClientSurvey>>,
}

/// The numbers that Prometheus reads about services and problems.
pub struct ServiceMetrics {
    /// At most 1,000, starting with those that are down and those with the most consumers.
    pub services: Vec<ServiceGauges>,
    /// The number of further services.
    pub omitted_services: usize,
    /// The problems that are not muted.
    pub problems: Vec<ReportedFinding>,
}

/// The state of one service.
pub struct ServiceGauges {
    /// The ID of its namespace.
    pub namespace: NamespaceId,
    /// Its group in the registry.
    pub group: String,
    /// Its name, or `INTERFACE:VERSION:GROUP`.
    pub name: String,
    /// The number of its instances.
    pub instances: usize,
    /// The number of those that are serving.
    pub serving: usize,
    /// The number of its consumers.
    pub consumers: usize,
    /// Whether it has a problem that leaves consumers without a provider, and is not muted.
    pub is_down: bool,
    account: Option<AccountId>,
}

impl ServiceGauges {
    fn without_instances(problem: &ReportedFinding, accounts: &ProblemAccounts) -> ServiceGauges {
        let id = parse_service_id(&problem.subject);
        ServiceGauges {
            namespace: id.namespace.clone(),
            group: id.group.to_string(),
            name: id.short_name().into_owned(),
            instances: 0,
            serving: 0,
            consumers: problem.finding.consumers_without_provider().unwrap_or_default(),
            is_down: true,
            account: accounts.of_problem(problem),
        }
    }
}

fn recent_losses(now: Timestamp) -> EventQuery {
    EventQuery {
        events: LOSSES.into(),
        from: Some(now - CRASH_PERIOD),
        limit: MAX_LOSSES,
        limit_of_a_share: Some(MAX_LOSSES_OF_A_SHARE),
        ..EventQuery::default()
    }
}

/// One problem for each workload, with the service that needs the longest sleep.
fn short_sleeps(records: &Records, services: &[Arc<ServiceHealth>], apply_times: ApplyTimes) -> Vec<ReportedFinding> {
    let mut by_workload = BTreeMap::new();
    for health in services.iter().filter(|health| health.consumers > 0) {
        let namespace = &health.service.id.namespace;
        if let Some(finding) = orana_kubernetes::short_sleep(records, &health.service, &health.subscribers, apply_times)
            && let Finding::ShortPreStopSleep {
                workload,
                needed_seconds,
                ..
            } = &finding
        {
            let of_workload: &mut BTreeMap<_, _> = by_workload.entry((namespace, workload.clone())).or_default();
            of_workload
                .entry(*needed_seconds)
                .or_insert(ReportedFinding::new(finding, namespace));
        }
    }
    by_workload
        .into_values()
        .filter_map(|of_workload| of_workload.into_values().next_back())
        .collect()
}

/// A cause names an instance, which an ACL can hide. So do some problems.
fn hide_protected_causes(problems: &mut Vec<ReportedFinding>, services: &[Arc<ServiceHealth>], caller: &Caller) {
    let protected = services.iter().filter(|one| !may_read_details(&one.service, caller));
    let ids = BTreeSet::from_iter(protected.map(|one| one.service.id.to_string()));
    problems.retain_mut(|problem| {
        let is_protected = problem.finding.service().is_some_and(|id| ids.contains(id));
        if is_protected {
            problem.causes.clear();
        }
        !(is_protected
            && matches!(
                problem.kind(),
                FindingKind::ConflictingRules
                    | FindingKind::GateTimedOut
                    | FindingKind::InheritedDisable
                    | FindingKind::ShortPreStopSleep
                    | FindingKind::UnreadableEntry
            ))
    });
}

impl Diagnostics {
    /// Shows the unused services whose last instance has crashed as down, so that lists agree with the problems.
    pub(super) async fn mark_crashed(&self, caller: &Caller, records: &Records, services: &mut [Arc<ServiceHealth>]) {
        let unused = services.iter().filter(|health| health.state == ServiceState::Unused);
        let names = BTreeSet::from_iter(unused.map(|health| health.service.id.interface().to_owned()));
        if names.is_empty() {
            return;
        }
        let now = wall_time();
        let mut query = recent_losses(now);
        if names.len() <= MAX_CRASHED_NAMES {
            query.subjects = names.into_iter().collect();
        }
        let losses = self.kernel.search_events(caller, query).await;
        let sources = ProblemSources {
            now,
            removals: self.removals_after(caller, &losses, services).await,
            crashes: losses.iter().map(events::describe).collect(),
            services,
            ..ProblemSources::default()
        };
        let crashed = crashed_service_ids(&sources, records);
        for health in services {
            if health.state == ServiceState::Unused && crashed.contains(&health.service.id.to_string()) {
                Arc::make_mut(health).state = ServiceState::NoProvider;
            }
        }
    }

    /// Lists the problems that need an operator.
    pub async fn list_problems(self: &Arc<Self>, caller: &Caller, request: ListProblems) -> ApiResult<ProblemList> {
        let service = request.service.as_deref().map(parse_service_id);
        let report = match &service {
            Some(id) => {
                let (namespace, name) = (id.namespace.clone(), id.interface().to_owned());
                Arc::new(
                    self.problem_report(caller, ReportScope::Name { namespace, name })
                        .await?,
                )
            }
            None => self.shared_report(caller, MAX_REUSE_TIME).await?,
        };
        self.run_job(caller, move |_, _| {
            let service = service.map(|id| id.to_string());
            let is_wanted = |problem: &&ReportedFinding| {
                request.namespace.as_ref().is_none_or(|name| problem.concerns(name))
                    && (service.is_none() || problem.finding.service() == service.as_deref())
            };
            let open = if request.separate || service.is_some() {
                &report.separate
            } else {
                &report.open
            };
            Ok(ProblemList {
                problems: open.iter().filter(is_wanted).cloned().collect(),
                omitted_problems: report.omitted,
                muted: report.muted.iter().filter(is_wanted).cloned().collect(),
            })
        })
        .await
    }

    /// All problems that the caller may see. In a large registry, trends, webhooks, metrics and lists share one report.
    pub(crate) async fn shared_report(
        self: &Arc<Self>,
        caller: &Caller,
        max_age: Duration,
    ) -> ApiResult<Arc<ProblemReport>> {
        let started_at = Instant::now();
        if let Some(report) = self.reports.find(caller, max_age, started_at) {
            return Ok(report);
        }
        let report = Arc::new(self.problem_report(caller, ReportScope::All).await?);
        let items = report.services.len() + report.survey.as_ref().map_or(0, |survey| survey.size());
        self.reports.insert(caller, &report, items, started_at);
        Ok(report)
    }

    /// Builds a report that reflects every write.
    pub(crate) async fn problem_report(
        self: &Arc<Self>,
        caller: &Caller,
        scope: ReportScope,
    ) -> ApiResult<ProblemReport> {
        let view = self.kernel.view(caller).await?;
        let book = self.features.traffic.rule_index(&view).await?;
        let now = wall_time();
        let (namespace, names) = (scope.namespace().cloned(), scope.names(&view));
        let is_named = !names.is_empty();
        let scoped = |query| EventQuery {
            namespace: namespace.clone(),
            subjects: names.clone(),
            ..query
        };
        let departures = scoped(EventQuery {
            events: DEPARTURES.into(),
            limit: MAX_DEPARTURES,
            max_files: Some(2),
            ..EventQuery::default()
        });
        let losses = scoped(recent_losses(now));
        let expiries = scoped(EventQuery {
            events: vec![InstanceEvent::Expired, InstanceEvent::SelfPreservation],
            from: Some(now - RECENT_PERIOD),
            ..recent_losses(now)
        });
        let of_server = async {
            if is_named {
                Vec::new()
            } else {
                self.server_problems(caller).await
            }
        };
        let (services, departures, losses, expiries, of_server, error_jumps) = tokio::join!(
            self.shared_health(caller, &book, scope.services(&view)),
            self.kernel.search_events(caller, departures),
            self.kernel.search_events(caller, losses),
            Box::pin(self.kernel.search_events(caller, expiries)),
            of_server,
            self.features.traffic.error_jumps(caller, namespace.as_ref()),
        );
        let services = services?;
        let removals = self.removals_after(caller, &losses, &services).await;
        // A guest may not see clients.
        let survey = if caller.is_guest() {
            None
        } else {
            Some(Box::pin(self.survey(caller)).await?)
        };
        self.run_job(caller, move |this, caller| {
            let records = view.records();
            let namespace = namespace.as_ref();
            let (drains, corrupt_drains) = visible_drains(view.records(), namespace);
            let is_wanted = |id: &ConfigId| !is_named || names.iter().any(|name| **name == *id.data_id);
            let mut rules = find_rules(&book, &view, namespace, is_wanted);
            rules.retain(|rule| !matches!(rule.state, RuleState::Active | RuleState::Disabled));
            let omitted_rules = truncate_each(
                &mut rules,
                MAX_PROBLEMS_OF_A_KIND,
                |rule| rule.id.namespace.clone(),
                |rule| rule.author(&view).as_deref().map(AccountId::new),
            );
            let mut of_clients = Vec::from_iter(survey.iter().flat_map(|survey| survey.problems(None, now)));
            of_clients.extend(survey.iter().flat_map(|survey| survey.of_sources.iter().cloned()));
            let mut listened = Vec::from_iter(survey.iter().flat_map(|survey| survey.listened_configs()));
            listened.retain(|id| namespace.is_none_or(|name| id.namespace == *name) && is_wanted(id));
            let of_syntax = this.features.configs.syntax_findings(&view, listened).into_iter();
            // A mere doubt is for those who ask about the config.
            of_clients.extend(of_syntax.filter(|one| is_named || one.severity != Severity::Info));
            of_clients.extend(stray_namespace_problems(&view, caller)?);
            let is_in_namespace = |problem: &ReportedFinding| {
                namespace.is_none_or(|name| problem.namespaces == std::slice::from_ref(name))
            };
            of_clients.retain(is_in_namespace);
            let mut awaited = Vec::from_iter(survey.iter().flat_map(|survey| survey.of_removed_services()));
            awaited.retain(is_in_namespace);
            let departed = Vec::from_iter([&losses, &expiries, &departures].into_iter().flatten());
            let unused_logins = survey.as_ref().map(|survey| &survey.unused_logins[..]);
            let mut of_accounts = unused_logins.map_or_else(Vec::new, |unused| {
                this.account_problems(&view, caller, unused, &departed, now)
            });
            of_accounts.retain(|problem| namespace.is_none_or(|name| problem.concerns(name)));
            let incomplete = services.iter().map(|health| &*health.service);
            let incomplete = incomplete.filter(|one| one.has_settings && one.serving < one.provider_count());
            let still_called = incomplete.map(|one| (&one.id, this.kernel.listed_as_healthy(one).len()));
            let mut sources = ProblemSources {
                now,
                listed_as_healthy: still_called.filter(|(_, count)| *count > 0).collect(),
                of_accounts,
                of_server,
                of_clients,
                of_workloads: short_sleeps(records, &services, this.features.deployments.apply_times()),
                awaited,
                error_jumps,
                canary_releases: open_canary_releases(&view, namespace),
                rollouts: stopped_rollouts(&view, namespace, now),
                services: &services,
                departures: departures.iter().map(events::describe).collect(),
                expiries: expiries.iter().map(events::describe).collect(),
                removals,
                crashes: losses.iter().map(events::describe).collect(),
                rejections: this.rejections_of_applications(&view, caller, now),
                rules: rules.iter().map(|rule| rule.summarize(&view)).collect(),
                drains,
                corrupt: Vec::new(),
                accounts: ProblemAccounts::default(),
            };
            let clients = survey.as_ref().map_or(&[][..], |survey| &survey.table.clients);
            sources.accounts = ProblemAccounts::new(&sources, departed.into_iter(), clients, records);
            if caller.sees_everything() {
                sources.corrupt = [book.corrupt(), &corrupt_drains].concat();
            }
            let (mut found, omitted) = find_problems(&sources);
            hide_protected_causes(&mut found, &services, caller);
            let all = complete_problems(found, records, now);
            let (muted, separate): (Vec<_>, Vec<_>) = all.into_iter().partition(|problem| problem.mute.is_some());
            let open = complete_problems(join_losses(separate.clone(), &sources), records, now);
            Ok(ProblemReport {
                open,
                separate,
                muted,
                accounts: sources.accounts,
                omitted: omitted + omitted_rules,
                view: view.clone(),
                services,
                survey,
            })
        })
        .await
    }

    /// The removals from the services that have lost an instance and have none left. They tell whether the last instance
    /// crashed, or was stopped later.
    async fn removals_after(
        &self,
        caller: &Caller,
        losses: &[StoredEvent<String>],
        services: &[Arc<ServiceHealth>],
    ) -> Vec<EventEntry> {
        let losses = Vec::from_iter(losses.iter().filter(|entry| entry.is_local_provider()));
        let mut emptied = BTreeSet::from_iter(losses.iter().map(|entry| entry.service_id()));
        for health in services.iter().filter(|health| health.service.provider_count() > 0) {
            emptied.remove(&health.service.id);
        }
        let mut latest = losses.clone();
        latest.retain(|entry| emptied.remove(&entry.service_id()));
        truncate_fairly(&mut latest, MAX_CRASHED_NAMES, |entry| entry.charge());
        let names = BTreeSet::from_iter(latest.iter().map(|entry| entry.service_id().interface().to_owned()));
        if names.is_empty() {
            return Vec::new();
        }
        let query = EventQuery {
            subjects: names.into_iter().collect(),
            events: REMOVALS.into(),
            from: losses.last().map(|oldest| oldest.at),
            limit: MAX_LOSSES,
            limit_of_a_share: Some(MAX_LOSSES_OF_A_SHARE),
            ..EventQuery::default()
        };
        self.kernel
            .search_events(caller, query)
            .await
            .iter()
            .map(events::describe)
            .collect()
    }

    /// The state of the services that the caller may see, and its problems.
    pub async fn service_metrics(self: &Arc<Self>, caller: &Caller) -> ApiResult<ServiceMetrics> {
        let report = self.shared_report(caller, MAX_REUSE_TIME).await?;
        self.run_job(caller, move |_, _| {
            use FindingKind::{Blocked, NoProvider, NoneServing};
            let down = report.separate.iter();
            let down = down.filter(|problem| matches!(problem.kind(), NoProvider | NoneServing | Blocked));
            let mut down = BTreeMap::from_iter(down.map(|problem| (problem.subject.as_str(), problem)));
            let mut services = Vec::new();
            for health in &report.services {
                let id = &health.service.id;
                services.push(ServiceGauges {
                    namespace: id.namespace.clone(),
                    group: id.group.to_string(),
                    name: id.short_name().into_owned(),
                    instances: health.service.provider_count(),
                    serving: health.serving,
                    consumers: health.consumers,
                    is_down: down.remove(id.to_string().as_str()).is_some(),
                    account: provider_account(health, report.view.records())
                        .or_else(|| report.accounts.of_subject(&id.namespace, &id.to_string())),
                });
            }
            // These lost their instances, and have been removed since.
            services.extend(
                down.into_values()
                    .map(|problem| ServiceGauges::without_instances(problem, &report.accounts)),
            );
            services.sort_by_key(|service| (!service.is_down, std::cmp::Reverse(service.consumers)));
            let omitted_services = services.len().saturating_sub(MAX_SERVICE_METRICS);
            // Within an account, a service that is down comes first, whatever its namespace.
            truncate_fairly(&mut services, MAX_SERVICE_METRICS, |service| {
                Charge::one(service.account, "")
            });
            Ok(ServiceMetrics {
                services,
                omitted_services,
                problems: report.open.clone(),
            })
        })
        .await
    }
}
