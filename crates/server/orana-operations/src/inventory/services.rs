//! `/v1/services`.

use std::collections::BTreeSet;
use std::sync::Arc;

use orana_access::AccessDenied;
use orana_core::{ServiceKey, nearest_name};
use orana_member::unix_ms;
use orana_state::InstanceEvent;
use serde_json::{Value, json};

use super::{RegisteredProcess, ServiceSummary};
use crate::governance::{rule_keys, test_calls};
use crate::journal::JournalQuery;
use crate::monitor::{CallRates, GroupBy};
use crate::paging::merge;
use crate::{AdminApi, ApiError, ApiRequest, ApiResult, ServiceSubscriber};

const STATES: [&str; 8] = [
    "ok",
    "no_provider",
    "no_consumer",
    "only_drained",
    "unused",
    "unknown",
    "under_rule",
    "several_versions",
];

pub(crate) async fn visible_services(
    api: &Arc<AdminApi>,
    request: &ApiRequest,
) -> Result<Vec<Arc<ServiceSummary>>, ApiError> {
    let mut services = api.services().await?;
    if request.caller.patterns().is_some() {
        services.retain(|service| service.is_visible(&request.caller));
    }
    Ok(services)
}

/// Compares the last parts of the names, because there may be tens of thousands.
fn nearest_service<'s>(services: &'s [Arc<ServiceSummary>], wanted: &str) -> Option<&'s str> {
    let short = |id: &'_ str| {
        id.split(':')
            .next()
            .and_then(|name| name.rsplit('.').next())
            .unwrap_or_default()
            .to_lowercase()
    };
    let wanted = short(wanted);
    let start: String = wanted.chars().take(2).collect();
    let names: Vec<_> = services
        .iter()
        .filter(|service| service.search_text.contains(&start))
        .map(|service| (short(&service.id), &*service.id))
        .filter(|(name, _)| name.starts_with(&start))
        .take(300)
        .collect();
    let nearest = nearest_name(&wanted, names.iter().map(|(name, _)| &**name))?;
    names.iter().find(|(name, _)| name == nearest).map(|(_, id)| *id)
}

/// Finds a service by its id, by `GROUP/INTERFACE:VERSION`, or by an interface that only one service has.
pub(crate) async fn find_service(
    api: &Arc<AdminApi>,
    request: &ApiRequest,
    id: &str,
) -> Result<Arc<ServiceSummary>, ApiError> {
    let (mut services, key) = (api.services().await?, ServiceKey::parse(id));
    let with_interface: Vec<_> = services
        .iter()
        .filter(|service| service.key.interface() == id)
        .collect();
    let exact = services
        .iter()
        .find(|service| service.id == id)
        .or_else(|| services.iter().find(|service| service.key == key));
    let Some(service) = exact
        .or(with_interface.first().copied().filter(|_| with_interface.len() == 1))
        .cloned()
    else {
        services.retain(|service| service.is_visible(&request.caller));
        let hint =
            nearest_service(&services, id).map_or(String::new(), |nearest| format!("; did you mean `{nearest}`?"));
        return Err(ApiError::not_found(format!("there is no service `{id}`{hint}")));
    };
    service.check_change(&request.caller)?;
    if !request.is_administrator() && api.member.read(|state| service.is_protected(state)) {
        return Err(AccessDenied::Forbidden(format!(
            "a ZooKeeper access list protects `{id}`; only administrators see its details"
        ))
        .into());
    }
    Ok(service)
}

fn describe(service: &ServiceSummary, rules: Vec<String>, rates: &CallRates) -> Value {
    let fields = json!({
        "id": service.id,
        "kind": service.kind,
        "interface": service.key.interface(),
        "group": service.key.group(),
        "version": service.key.version(),
        "providers": service.providers(),
        "taking_calls": service.taking_calls,
        "consumers": service.consumers(),
        "provided_by": service.applications(false),
        "called_by": service.applications(true),
        "state": service.state(),
        "rules": rules,
    });
    merge(fields, rates.of(&service.id))
}

pub(crate) async fn list(api: &Arc<AdminApi>, request: &ApiRequest) -> ApiResult {
    let (services, rates) = (
        visible_services(api, request).await?,
        CallRates::read(api, GroupBy::Service).await,
    );
    let request = request.clone();
    api.blocking(move |api| {
        let (words, [state, group, application]) = (
            request.search(),
            ["state", "group", "app"].map(|name| request.text(name)),
        );
        if state.as_deref().is_some_and(|state| !STATES.contains(&state)) {
            return Err(ApiError::field(
                "state",
                format_args!("expected one of {}", STATES.join(", ")),
            ));
        }
        let rules = |service: &ServiceSummary| api.member.read(|state| rule_keys(state, service));
        let has_state = |position: usize, service: &ServiceSummary| match state.as_deref() {
            None => true,
            Some("under_rule") => !rules(service).is_empty(),
            Some("several_versions") => [position.wrapping_sub(1), position + 1]
                .iter()
                .filter_map(|next| services.get(*next))
                .any(|other| other.directory == service.directory),
            Some(state) => service.state() == state,
        };
        let mut found: Vec<_> = services
            .iter()
            .enumerate()
            .filter(|(_, service)| words.occur_in_lowercase(&service.search_text))
            .collect();
        let without_filters = found.len();
        found.retain(|(position, service)| {
            group.as_deref().is_none_or(|group| service.key.group() == Some(group))
                && application.as_deref().is_none_or(|name| service.involves(name))
                && has_state(*position, service)
        });
        let page = api.page(&request, "services", found.len(), &|index| {
            describe(found[index].1, rules(found[index].1), &rates)
        })?;
        Ok(match request.text("q").filter(|_| found.is_empty()) {
            Some(words) => merge(
                page,
                json!({"without_filters": without_filters, "nearest": nearest_service(&services, &words)}),
            ),
            None => page,
        })
    })
    .await?
}

async fn read(
    api: &Arc<AdminApi>,
    request: &ApiRequest,
    side: fn(&ServiceSummary, &orana_state::State) -> Vec<RegisteredProcess>,
) -> Result<(Arc<ServiceSummary>, Vec<RegisteredProcess>), ApiError> {
    let service = find_service(api, request, &request.required("id")?).await?;
    api.blocking(move |api| (service.clone(), side(&service, &api.member.clone_state())))
        .await
}

pub(crate) async fn get(api: &Arc<AdminApi>, request: &ApiRequest) -> ApiResult {
    let (service, providers) = read(api, request, ServiceSummary::read_providers).await?;
    let (services, rates) = (
        visible_services(api, request).await?,
        CallRates::read(api, GroupBy::Service).await,
    );
    let others = services.iter().filter(|other| {
        other.key.interface() == service.key.interface() && other.id != service.id && other.providers() > 0
    });
    let others: Vec<_> = others
        .map(|other| json!({"id": other.id, "providers": other.providers()}))
        .collect();
    let mut departures = Vec::new();
    if service.taking_calls == 0 {
        let events = vec![
            InstanceEvent::Removed,
            InstanceEvent::Closed,
            InstanceEvent::Expired,
            InstanceEvent::Drained,
        ];
        let subjects = service
            .mapped_applications
            .iter()
            .cloned()
            .chain([service.key.interface().to_owned()])
            .collect();
        departures = api
            .journal(
                request,
                JournalQuery {
                    subjects,
                    events,
                    limit: 50,
                    ..JournalQuery::default()
                },
            )
            .await;
    }
    let (rules, methods) = api.member.read(|state| {
        (
            rule_keys(state, &service),
            test_calls::methods(state, &service, &providers),
        )
    });
    Ok(merge(
        describe(&service, rules, &rates),
        json!({
            "revision": api.revision(),
            "methods": methods,
            "mapped_applications": service.mapped_applications,
            "mapped_providers": service.mapped_providers.len(),
            "provided_elsewhere": others,
            "last_departure": departures.iter().find(|entry| !entry.is_consumer()).map(|entry| entry.to_json()),
        }),
    ))
}

pub(crate) async fn instances(api: &Arc<AdminApi>, request: &ApiRequest) -> ApiResult {
    let (_, mut providers) = read(api, request, ServiceSummary::read_providers).await?;
    let (words, rates) = (request.search(), CallRates::read(api, GroupBy::Host).await);
    providers.retain(|provider| words.occur_in(&format!("{} {}", provider.address, provider.application())));
    providers.sort_by_cached_key(|provider| {
        (
            provider.state == "ok",
            provider.address.host.len(),
            provider.address.to_string(),
        )
    });
    api.page(request, "instances", providers.len(), &|index| {
        let provider = &providers[index];
        let parameters = json!({"parameters": provider.parameters(request.sees_secrets())});
        merge(
            merge(provider.to_json(unix_ms()), parameters),
            rates.of(&provider.address.to_string()),
        )
    })
}

/// Registered consumers, then the subscribers that have not registered, such as gateways and Spring clients.
pub(crate) async fn consumers(api: &Arc<AdminApi>, request: &ApiRequest) -> ApiResult {
    let (service, consumers) = read(api, request, ServiceSummary::read_consumers).await?;
    let directory = &service.directory;
    let changed = api.member.read(|state| {
        state
            .registrations_changed(&directory.namespace, &directory.path)
            .max(state.node(&directory.path).map(|node| node.stat().pzxid))
    });
    let subscribers = api.subscribers(directory.clone()).await;
    let list = |subscriber: &ServiceSubscriber| {
        if subscriber.revision >= changed.unwrap_or_default().0 {
            "current"
        } else {
            "behind"
        }
    };
    let is_same = |consumer: &RegisteredProcess, subscriber: &ServiceSubscriber| {
        consumer.lease.is_some() && consumer.lease == subscriber.lease
    };
    let registered = consumers.iter().map(|consumer| {
        merge(
            consumer.to_json(0),
            json!({"list": subscribers.iter().find(|subscriber| is_same(consumer, subscriber)).map(list)}),
        )
    });
    let others = subscribers
        .iter()
        .filter(|subscriber| !consumers.iter().any(|consumer| is_same(consumer, subscriber)));
    let others = others.map(|subscriber| {
        json!({
            "address": subscriber.address.ip(),
            "application": null,
            "registered_through": subscriber.frontend,
            "list": list(subscriber),
        })
    });
    let words = request.search();
    api.page_of(
        request,
        "consumers",
        &registered
            .chain(others)
            .filter(|row| words.occur_in(&row.to_string()))
            .collect::<Vec<_>>(),
    )
}

pub(crate) async fn compare(api: &Arc<AdminApi>, request: &ApiRequest) -> ApiResult {
    let ((_, providers), addresses) = (
        read(api, request, ServiceSummary::read_providers).await?,
        request.list("addresses")?,
    );
    if !(2..=8).contains(&addresses.len()) {
        return Err(ApiError::field("addresses", "select 2 to 8 instances"));
    }
    let parameters = |address: &String| match providers
        .iter()
        .find(|provider| provider.address.to_string() == *address)
    {
        Some(provider) => Ok(provider.parameters(request.sees_secrets())),
        None => Err(ApiError::not_found(format!(
            "`{address}` does not provide this service"
        ))),
    };
    let sides = addresses.iter().map(parameters).collect::<Result<Vec<_>, _>>()?;
    // These two differ between all processes.
    let keys: BTreeSet<_> = sides
        .iter()
        .flat_map(|side| side.keys())
        .filter(|key| !matches!(&***key, "pid" | "timestamp"))
        .collect();
    let different = keys
        .iter()
        .filter(|key| sides.iter().any(|side| side.get(**key) != sides[0].get(**key)));
    let differences: Vec<_> = different
        .map(|key| json!({"key": key, "values": sides.iter().map(|side| side.get(*key)).collect::<Vec<_>>()}))
        .collect();
    Ok(json!({"addresses": addresses, "equal": keys.len() - differences.len(), "differences": differences}))
}
