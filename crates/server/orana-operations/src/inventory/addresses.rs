//! `/v1/addresses`: all registrations of a host or a process.

use std::sync::Arc;
use std::time::Instant;

use orana_member::unix_ms;
use orana_state::InstanceAddress;
use serde_json::json;

use super::{RegisteredProcess, ServiceSummary, sibling};
use crate::drains::DrainRecord;
use crate::paging::merge;
use crate::{AdminApi, ApiError, ApiRequest, ApiResult};

type ServiceRegistrations = Vec<(Arc<ServiceSummary>, RegisteredProcess)>;

pub(crate) fn parse(request: &ApiRequest, field: &str) -> Result<InstanceAddress<'static>, ApiError> {
    let text = request.required(field)?;
    let address = InstanceAddress::parse(text.trim());
    let is_name = (1..=253).contains(&address.host.len())
        && address
            .host
            .bytes()
            .all(|byte| byte.is_ascii_alphanumeric() || b"._-".contains(&byte));
    // Port 0 would stand for the whole host.
    match (is_name && !text.ends_with(":0")) || address.host.parse::<std::net::Ipv6Addr>().is_ok() {
        true => Ok(address.into_owned()),
        false => Err(ApiError::field(field, "expected `HOST` or `HOST:PORT`")),
    }
}

/// Sorted by service.
async fn registrations_at(
    api: &Arc<AdminApi>,
    address: InstanceAddress<'static>,
) -> Result<ServiceRegistrations, ApiError> {
    api.blocking(move |api| {
        let mut found = Vec::new();
        for service in api
            .views
            .index
            .services(&api.member)
            .into_iter()
            .filter(|service| service.may_have(&address))
        {
            for directory in [service.directory.clone()]
                .into_iter()
                .chain(sibling(&service.directory, "consumers"))
            {
                api.member.read(|state| {
                    let instances = state.instances(&directory).filter(|instance| {
                        instance
                            .address(&directory.path)
                            .is_some_and(|own| address.covers(&own))
                    });
                    let processes =
                        instances.filter_map(|instance| RegisteredProcess::read(state, &directory.path, &instance));
                    found.extend(
                        processes
                            .filter(|process| service.contains(&process.url))
                            .map(|process| (service.clone(), process)),
                    );
                });
            }
        }
        found
    })
    .await
}

pub(crate) async fn providers_at(
    api: &Arc<AdminApi>,
    address: InstanceAddress<'_>,
) -> Result<ServiceRegistrations, ApiError> {
    Ok(registrations_at(api, address.into_owned())
        .await?
        .into_iter()
        .filter(|(_, process)| !process.is_consumer)
        .collect())
}

pub(crate) async fn get(api: &Arc<AdminApi>, request: &ApiRequest) -> ApiResult {
    let (address, words) = (parse(request, "host")?, request.search());
    let mut found = registrations_at(api, address.clone()).await?;
    found.retain(|(service, _)| {
        service.is_visible(&request.caller)
            && words.occur_in(&service.id)
            && (request.is_administrator() || !api.member.read(|state| service.is_protected(state)))
    });
    let mut drains = Vec::new();
    for drain in DrainRecord::all(api)
        .into_iter()
        .filter(|drain| drain.is_visible(request))
    {
        let drained = InstanceAddress::parse(&drain.address);
        if drained.covers(&address) || address.covers(&drained) {
            drains.push(drain.status(api).await?);
        }
    }
    let page = api.page(request, "registrations", found.len(), &|index| {
        let (service, process) = &found[index];
        let remaining = process
            .lease
            .and_then(|lease| api.member.lease_remaining(lease, Instant::now()));
        merge(
            process.to_json(unix_ms()),
            json!({"service": service.id, "expires_in_ms": remaining.map(|time| time.as_millis() as u64)}),
        )
    })?;
    Ok(merge(page, json!({"address": address.to_string(), "drains": drains})))
}
