//! `/v1/applications`: the services, grouped by the applications that provide and call them.

use std::collections::{BTreeMap, BTreeSet, HashSet};
use std::sync::Arc;

use orana_member::unix_ms;
use serde::Serialize;
use serde_json::{Value, json};

use super::{ServiceKind, ServiceSummary, visible_services};
use crate::monitor::{CallRates, CallTotals, GroupBy};
use crate::paging::merge;
use crate::{AdminApi, ApiError, ApiRequest, ApiResult};

#[derive(Default, Serialize)]
pub(super) struct ApplicationSummary<'s> {
    /// The highest number of its processes at one service.
    pub(super) instances: usize,
    services_provided: usize,
    services_called: usize,
    releases: BTreeSet<&'s str>,
}

pub(super) fn summarize(services: &[Arc<ServiceSummary>]) -> BTreeMap<&str, ApplicationSummary<'_>> {
    let mut applications: BTreeMap<&str, ApplicationSummary<'_>> = BTreeMap::new();
    for service in services {
        for (position, group) in service
            .groups
            .iter()
            .enumerate()
            .filter(|(_, group)| !group.application.is_empty())
        {
            let summary = applications.entry(&group.application).or_default();
            summary
                .releases
                .extend(Some(&*group.release).filter(|release| !release.is_empty()));
            let mut same_side = service
                .groups
                .iter()
                .enumerate()
                .filter(|(_, other)| other.is_consumer == group.is_consumer && other.application == group.application)
                .peekable();
            if service.kind != ServiceKind::Application && same_side.peek().is_some_and(|(first, _)| *first == position)
            {
                *(if group.is_consumer {
                    &mut summary.services_called
                } else {
                    &mut summary.services_provided
                }) += 1;
            }
            summary.instances = summary.instances.max(same_side.map(|(_, other)| other.count).sum());
        }
    }
    applications
}

pub(crate) async fn list(api: &Arc<AdminApi>, request: &ApiRequest) -> ApiResult {
    let (services, rates, words) = (
        visible_services(api, request).await?,
        CallRates::read(api, GroupBy::Application).await,
        request.search(),
    );
    let found = summarize(&services).into_iter().filter(|(name, summary)| {
        words.occur_in(name) || summary.releases.iter().any(|release| words.occur_in(release))
    });
    let found: Vec<_> = found.collect();
    let releases: BTreeSet<_> = found.iter().flat_map(|(_, summary)| &summary.releases).collect();
    let page = api.page(request, "applications", found.len(), &|index| {
        let (name, summary) = &found[index];
        merge(merge(json!({ "name": name }), json!(summary)), rates.of(name))
    })?;
    Ok(if page.is_object() {
        merge(page, json!({ "releases": releases }))
    } else {
        page
    })
}

/// The services that an application provides or calls.
pub(crate) async fn services_of(
    api: &Arc<AdminApi>,
    request: &ApiRequest,
    name: &str,
) -> Result<Vec<Arc<ServiceSummary>>, ApiError> {
    let services: Vec<_> = visible_services(api, request)
        .await?
        .into_iter()
        .filter(|service| service.involves(name))
        .collect();
    if services.is_empty() {
        Err(ApiError::not_found(format!(
            "no process of the application `{name}` is registered"
        )))
    } else {
        Ok(services)
    }
}

pub(crate) async fn get(api: &Arc<AdminApi>, request: &ApiRequest) -> ApiResult {
    let (name, request) = (request.required("name")?.into_owned(), request.clone());
    let (services, rates) = (
        services_of(api, &request, &name).await?,
        CallRates::read(api, GroupBy::Host).await,
    );
    api.blocking(move |api| {
        let ids = |of_consumers| {
            services
                .iter()
                .filter(|service| service.applications(of_consumers).contains(&*name))
                .map(|service| &service.id)
                .collect::<Vec<_>>()
        };
        let (provides, calls, state, mut seen) = (ids(false), ids(true), api.member.clone_state(), HashSet::default());
        let readable = services.iter().filter(|service| {
            (provides.is_empty() || provides.contains(&&service.id))
                && (request.is_administrator() || !service.is_protected(&state))
        });
        // Most services of an application have the same providers, so few are read.
        let processes = readable
            .filter(|service| service.has_new_addresses(&mut seen))
            .flat_map(|service| {
                if provides.is_empty() {
                    service.read_consumers(&state)
                } else {
                    service.read_providers(&state)
                }
            });
        let by_address: BTreeMap<_, _> = processes
            .filter(|process| process.application() == name)
            .map(|process| (process.address.to_string(), process))
            .collect();
        let rows: Vec<_> = by_address
            .into_iter()
            .filter(|(address, _)| request.search().occur_in(address))
            .collect();
        let page = api.page(&request, "instances", rows.len(), &|index| {
            merge(rows[index].1.to_json(unix_ms()), rates.of(&rows[index].0))
        })?;
        Ok(merge(
            page,
            json!({
                "name": name,
                "provides": provides,
                "calls": calls,
                "releases": summarize(&services).get(&*name).map(|summary| &summary.releases),
            }),
        ))
    })
    .await?
}

pub(crate) async fn graph(api: &Arc<AdminApi>, request: &ApiRequest) -> ApiResult {
    let name = request.required("name")?;
    let (services, rates) = (
        services_of(api, request, &name).await?,
        CallRates::read(api, GroupBy::CallerAndService).await,
    );
    let neighbours = |are_callers: bool| -> Vec<Value> {
        let mut edges: BTreeMap<&str, (usize, Option<CallTotals>)> = BTreeMap::new();
        for service in services
            .iter()
            .filter(|service| service.applications(!are_callers).contains(&*name))
        {
            for neighbour in service.applications(are_callers) {
                let (count, calls) = edges.entry(neighbour).or_default();
                *count += 1;
                if let Some(more) = rates.get(&format!(
                    "{} {}",
                    if are_callers { neighbour } else { &name },
                    service.id
                )) {
                    calls.get_or_insert_default().add(more);
                }
            }
        }
        let mut edges = Vec::from_iter(edges);
        edges.sort_by_key(|(_, (count, calls))| std::cmp::Reverse((calls.map(|calls| calls.calls), *count)));
        edges
            .into_iter()
            .map(|(name, (count, calls))| {
                merge(
                    json!({"name": name, "services": count}),
                    CallTotals::to_json(calls.as_ref(), 1),
                )
            })
            .collect()
    };
    Ok(json!({"name": name, "revision": api.revision(), "callers": neighbours(true), "called": neighbours(false)}))
}
