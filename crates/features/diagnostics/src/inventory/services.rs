//! Lists, shows and removes services.

use std::collections::BTreeSet;
use std::sync::Arc;

use orana_access::Caller;
use orana_api::events::EventEntry;
use orana_api::services::{
    self as api, GetService, IgnoredEntry, ListServices, OtherService, RemoveService, ServiceDetails, ServiceFilter,
    ServiceList, ServiceState,
};
use orana_api::{MAX_PAGE_SIZE, Protocol, Written};
use orana_catalog::{Health, Instance, Service, ServiceKind, View};
use orana_core::{ServiceKey, Timestamp};
use orana_kernel::Blocking;
use orana_kernel::events::EventQuery;
use orana_kernel::lookup::{ServiceRef, find_service, has_words, may_read_details, nearest_service, services_in};
use orana_kernel::paging::SortKey;
use orana_kernel::search_words::SearchWords;
use orana_state::InstanceEvent;
use orana_traffic::{CallRates, GroupBy, methods_of};
use orana_transport::{ApiResult, shorten};

use super::problems::provider_ids;
use super::processes::describe_protocol;
use super::service_health::ServiceHealth;
use super::urgency::{Urgency, calls_fail, calls_of, totals};
use crate::{Diagnostics, events};

/// `orana services` fetches all services at once.
const MAX_SERVICES_OF_PAGE: u32 = 100 * MAX_PAGE_SIZE;
/// The event log also has the departures of consumers, so the newest entry may not be the wanted one.
const MAX_DEPARTURES: usize = 50;
/// The value of `sort` that is no field.
const WORST_FIRST: &str = "worst";

fn describe_kind(kind: ServiceKind) -> api::ServiceKind {
    match kind {
        ServiceKind::Interface => api::ServiceKind::Interface,
        ServiceKind::Application => api::ServiceKind::Application,
        ServiceKind::Plain => api::ServiceKind::Plain,
    }
}

/// Orders services as people read them: an interface without its package, and in any case.
fn shown_name(service: &Service) -> String {
    let name = service.id.interface();
    match name.rsplit_once('.') {
        Some((_, class)) if service.kind == ServiceKind::Interface => class.to_lowercase(),
        _ => name.to_lowercase(),
    }
}

fn registered_through(service: &Service) -> BTreeSet<Protocol> {
    let registrations = service.providers().flat_map(|provider| &provider.registrations);
    registrations.map(|entry| describe_protocol(entry.protocol)).collect()
}

/// The providers that an operator, a rule or their own client has taken out.
fn count_withdrawn(service_health: &ServiceHealth) -> usize {
    if service_health.serving == service_health.service.provider_count() {
        return 0;
    }
    let is_withdrawn = |provider: &&Instance| {
        matches!(provider.health(Timestamp::MAX), Health::Drained | Health::Disabled(_))
            || service_health.disabling_rule(provider).is_some()
    };
    service_health.service.providers().filter(is_withdrawn).count()
}

pub(super) fn describe(service_health: &ServiceHealth, caller: &Caller, rates: &CallRates) -> api::Service {
    let service = &service_health.service;
    let id = &service.id;
    // The name of an entry is a URL, which can have a token or a password.
    let ignored = service.ignored.iter().map(|entry| IgnoredEntry {
        name: if orana_kernel::masking::sees_service_secrets(caller, service) {
            entry.name.clone()
        } else {
            orana_kernel::masking::mask_node_name(&entry.name)
        },
        reason: entry.reason.clone(),
    });
    let has_details = may_read_details(service, caller);
    let protocols: BTreeSet<&str> = service.providers().map(Instance::scheme).collect();
    let calls = calls_of(service, rates);
    api::Service {
        id: id.to_string(),
        namespace: id.namespace.clone(),
        group: id.group.to_string(),
        name: id.short_name().into_owned(),
        kind: describe_kind(service.kind),
        interface: id.interface().to_owned(),
        dubbo_group: id.key().and_then(ServiceKey::group).map(str::to_owned),
        version: id.key().and_then(ServiceKey::version).map(str::to_owned),
        providers: service.provider_count(),
        serving: service_health.serving,
        withdrawn: count_withdrawn(service_health),
        remote: service.providers().filter(|provider| provider.is_remote()).count(),
        protocols: protocols.into_iter().map(str::to_owned).collect(),
        registered_through: Vec::from_iter(registered_through(service)),
        calls_fail: calls_fail(&calls),
        consumers: service_health.consumers,
        provided_by: service.provided_by.iter().map(ToString::to_string).collect(),
        called_by: service_health.called_by.iter().map(ToString::to_string).collect(),
        state: service_health.state,
        blocked_by: service_health.blocked_by().filter(|_| has_details),
        ignored: if has_details { ignored.collect() } else { Vec::new() },
        rules: service_health.rule_keys.clone(),
        calls,
    }
}

/// The fields by which the console sorts, without the cost of the whole row.
fn sort_key(service_health: &ServiceHealth, field: &str, rates: &CallRates) -> Option<SortKey> {
    let service = &service_health.service;
    Some(match field {
        "name" => SortKey::Text(service.id.short_name().into_owned()),
        "providers" => SortKey::Number(service.provider_count() as f64),
        "consumers" => SortKey::Number(service_health.consumers as f64),
        "calls_per_minute" => calls_of(service, rates).calls_per_minute.into(),
        "error_share" => calls_of(service, rates).error_share.into(),
        _ => return None,
    })
}

/// `neighbors` counts the services in its directory.
fn passes(
    service_health: &ServiceHealth,
    filter: ServiceFilter,
    neighbors: impl Fn() -> usize,
    rates: &CallRates,
) -> bool {
    let service = &service_health.service;
    match filter {
        ServiceFilter::Ok => service_health.state == ServiceState::Ok,
        ServiceFilter::Degraded => service_health.state == ServiceState::Degraded,
        ServiceFilter::Blocked => service_health.state == ServiceState::Blocked,
        ServiceFilter::NoProvider => service_health.state == ServiceState::NoProvider,
        ServiceFilter::Unused => service_health.state == ServiceState::Unused,
        ServiceFilter::Unknown => service_health.state == ServiceState::Unknown,
        ServiceFilter::Failing => service_health.is_failing(),
        ServiceFilter::Problem => Urgency::of(service_health, rates).is_problem(),
        ServiceFilter::NoConsumer => {
            service.kind == ServiceKind::Interface && service_health.serving > 0 && service_health.consumers == 0
        }
        ServiceFilter::NoneServing => service.provider_count() > 0 && service.serving == 0,
        ServiceFilter::UnderRule => !service_health.rule_keys.is_empty(),
        ServiceFilter::SeveralVersions => neighbors() > 1,
    }
}

fn retain_wanted(standings: &mut Vec<Arc<ServiceHealth>>, view: &View, request: &ListServices, rates: &CallRates) {
    standings.retain(|service_health| {
        let neighbors = || {
            let in_directory = view.in_directory(service_health.service.id.directory());
            in_directory.count()
        };
        request.app.as_ref().is_none_or(|name| service_health.involves(name))
            && request
                .state
                .is_none_or(|filter| passes(service_health, filter, neighbors, rates))
            && request
                .kind
                .is_none_or(|kind| describe_kind(service_health.service.kind) == kind)
            && request
                .through
                .is_none_or(|protocol| registered_through(&service_health.service).contains(&protocol))
    });
}

impl Diagnostics {
    /// Lists services with their numbers.
    pub async fn list_services(self: &Arc<Self>, caller: &Caller, request: ListServices) -> ApiResult<ServiceList> {
        let view = self.kernel.view(caller).await?;
        let pages = self.kernel.pages(&request).with_max_size(MAX_SERVICES_OF_PAGE);
        // The totals and the hints of a search need all services. The plain list of one application does not.
        let only_application = request
            .app
            .as_ref()
            .filter(|_| request.sort.is_none() && request.q.is_none());
        let has_totals = only_application.is_none();
        let visible = match only_application {
            Some(name) => self.services_around(&view, name, None).await,
            None => services_in(&view, None),
        };
        let words = SearchWords::new(request.q.as_deref());
        let mut found = visible.clone();
        found.retain(|service| has_words(service, &words));
        let without_filters = found.len();
        found.retain(|service| {
            let id = &service.id;
            let dubbo_group = id.key().and_then(ServiceKey::group);
            request.namespace.as_ref().is_none_or(|name| *id.namespace == **name)
                && request.group.as_ref().is_none_or(|name| *id.group == **name)
                && request
                    .dubbo_group
                    .as_ref()
                    .is_none_or(|name| dubbo_group == Some(name))
        });

        let book = self.features.traffic.rule_index(&view).await?;
        let rates = CallRates::read(&self.features.traffic, GroupBy::Service).await;
        let has_filter =
            request.state.is_some() || request.app.is_some() || request.kind.is_some() || request.through.is_some();
        if !has_filter && request.sort.is_none() && !found.is_empty() {
            // Only the services on the page need their subscribers and rules.
            let selected = pages.cut(found)?;
            let mut standings = self.shared_health(caller, &book, selected.rows).await?;
            self.mark_crashed(caller, view.records(), &mut standings).await;
            let services = standings
                .iter()
                .map(|service_health| describe(service_health, caller, &rates));
            return Ok(ServiceList {
                page: selected.page,
                services: services.collect(),
                without_filters: None,
                nearest: None,
                totals: None,
            });
        }
        let mut standings = self.shared_health(caller, &book, found).await?;
        self.mark_crashed(caller, view.records(), &mut standings).await;
        self.run_job(caller, move |_, caller| {
            let is_worst_first = request.sort.as_deref() == Some(WORST_FIRST);
            let totals = has_totals.then(|| totals(&standings, &rates));
            retain_wanted(&mut standings, &view, &request, &rates);
            let pages = if is_worst_first {
                standings.sort_by_cached_key(|service_health| {
                    (Urgency::of(service_health, &rates), shown_name(&service_health.service))
                });
                pages.unsorted()
            } else {
                pages
            };
            let selected = pages.describing_with_keys(
                &standings,
                |service_health, field| sort_key(service_health, field, &rates),
                |service_health| describe(service_health, caller, &rates),
            )?;
            let failed_search = request.q.filter(|_| standings.is_empty());
            Ok(ServiceList {
                page: selected.page,
                services: selected.rows,
                without_filters: failed_search.as_ref().map(|_| without_filters),
                nearest: failed_search.and_then(|words| nearest_service(&visible, &words)),
                totals,
            })
        })
        .await
    }

    /// Shows one service, with the reason if it has no provider.
    pub async fn get_service(self: &Arc<Self>, caller: &Caller, request: GetService) -> ApiResult<ServiceDetails> {
        let view = self.kernel.view(caller).await?;
        let service = find_service(
            &view,
            caller,
            ServiceRef::new(&request.id, &request.namespace, &request.group),
        )?;
        let mut service_health = self.service_health(caller, &view, service.clone()).await?;
        self.mark_crashed(caller, view.records(), std::slice::from_mut(&mut service_health))
            .await;
        let rates = CallRates::read(&self.features.traffic, GroupBy::Service).await;
        let mut elsewhere = Vec::from_iter(view.named(service.id.interface()));
        elsewhere.retain(|other| other.id != service.id && other.provider_count() > 0);
        let elsewhere = elsewhere.iter().map(|other| OtherService {
            id: other.id.to_string(),
            namespace: other.id.namespace.clone(),
            providers: other.provider_count(),
        });
        Ok(ServiceDetails {
            service: describe(&service_health, caller, &rates),
            revision: view.revision,
            methods: methods_of(&view, &service)?,
            mapped_applications: service.mapped_applications.clone(),
            mapped_providers: service.mapped_providers.len(),
            listed_as_healthy: self.kernel.listed_as_healthy(&service).len(),
            provided_elsewhere: elsewhere.collect(),
            last_departure: self.last_departure(caller, &view, &service).await,
        })
    }

    /// Removes a service that has no instances and no consumers.
    pub async fn remove_service(self: &Arc<Self>, caller: &Caller, request: RemoveService) -> ApiResult<Written> {
        let view = self.kernel.view(caller).await?;
        let service = find_service(
            &view,
            caller,
            ServiceRef::new(&request.id, &request.namespace, &request.group).for_change(),
        )?;
        drop(view);
        let reason = shorten(&request.reason.unwrap_or_default());
        self.kernel.remove_service(caller, &service.id, &reason).await
    }

    /// How the last provider went, if none is serving.
    async fn last_departure(&self, caller: &Caller, view: &View, service: &Service) -> Option<EventEntry> {
        if service.serving > 0 {
            return None;
        }
        let mut subjects = service.mapped_applications.clone();
        subjects.push(service.id.interface().to_owned());
        let query = EventQuery {
            subjects,
            namespace: Some(service.id.namespace.clone()),
            events: vec![
                InstanceEvent::Removed,
                InstanceEvent::Closed,
                InstanceEvent::Expired,
                InstanceEvent::Drained,
                InstanceEvent::Hidden,
            ],
            limit: MAX_DEPARTURES,
            ..EventQuery::default()
        };
        let departures = self.kernel.search_events(caller, query).await;
        let ids = provider_ids(service, |id| {
            let mut applications = view.in_directory(id.directory());
            applications.any(|application| application.provider_count() > 0)
        });
        departures
            .iter()
            .find(|entry| entry.is_local_provider() && ids.contains(&entry.service_id().to_string()))
            .map(events::describe)
    }
}
