//! Shows what consumers reach with the present rules, or with changed ones. It runs the code of the SDK that
//! routes calls, once for each application and host.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::{Duration, Instant};

use orana::{Explanation, RegistrySnapshot};
use orana_core::ServiceUrl;
use orana_state::{InstanceAddress, State};
use serde_json::{Value, json};

use super::text_place::{TextPlace, TextWrite};
use super::tried_methods::tried_methods;
use crate::inventory::{ServiceKind, ServiceSummary, find_service, sibling};
use crate::paging::merge;
use crate::{AdminApi, ApiError, ApiRequest, ApiResult};

const MAX_CONSUMERS: usize = 1_000;
const MAX_TIME: Duration = Duration::from_secs(3);
const LIMIT_REACHED: &str = "a dry run ends after 1,000 consumers or 3 seconds";
const MAX_LISTED: usize = 20;

type DocumentSource<'a> = dyn Fn(&str) -> Option<Arc<str>> + Sync + 'a;

fn read_document(state: &State, writes: &[TextWrite], key: &str) -> Option<Arc<str>> {
    let text = writes.iter().find(|write| write.place.key == key).map_or_else(
        || TextPlace::of_rule(key).read(state).before,
        |write| write.after.clone(),
    );
    (!text.trim().is_empty()).then(|| text.into())
}

fn snapshot<'a>(state: &State, service: &ServiceSummary, document: &'a DocumentSource<'a>) -> RegistrySnapshot<'a> {
    let entries = ["configurators", "routers"]
        .into_iter()
        .filter_map(|category| sibling(&service.directory, category))
        .flat_map(|directory| state.instances(&directory));
    let mut snapshot = RegistrySnapshot {
        service: service.key.clone(),
        providers: service
            .read_providers(state)
            .into_iter()
            .filter(|provider| provider.is_listed())
            .map(|provider| provider.url)
            .collect(),
        rule_urls: entries
            .filter_map(|entry| ServiceUrl::from_node_name(&entry.name).ok())
            .filter(|url| service.contains(url))
            .collect(),
        document,
    };
    snapshot.apply_provider_overrides();
    snapshot
}

/// The URL of `APPLICATION@HOST`, for a consumer that is not registered.
fn assumed_consumer(service: &ServiceSummary, name: &str) -> ServiceUrl {
    let (application, host) = name.split_once('@').unwrap_or((name, "127.0.0.1"));
    service.name_in(
        &ServiceUrl::builder("consumer", host)
            .set("application", application)
            .build(),
    )
}

async fn explain_for(
    snapshot: &RegistrySnapshot<'_>,
    consumer: &ServiceUrl,
    method: &str,
) -> Result<Explanation, ApiError> {
    // Dubbo changes these parameters when it registers the URL of a consumer.
    let url = consumer
        .edit()
        .remove("category")
        .set("side", "consumer")
        .set_if_absent("register.ip", consumer.host().unwrap_or_default())
        .build();
    snapshot.explain(&url, method).await.map_err(ApiError::internal)
}

/// Without a method in the request, the first one of the service is explained.
pub(crate) async fn explain(api: &Arc<AdminApi>, request: &ApiRequest) -> ApiResult {
    let (service, state) = (
        find_service(api, request, &request.required("id")?).await?,
        api.member.clone_state(),
    );
    if service.kind != ServiceKind::Interface {
        return Err(ApiError::field("id", "rules apply to Dubbo interfaces only"));
    }
    let (wanted, document) = (request.text("as"), |key: &str| read_document(&state, &[], key));
    let mut consumers = service.read_consumers(&state).into_iter().map(|consumer| {
        (
            format!("{}@{}", consumer.application(), consumer.address.host),
            consumer.url,
        )
    });
    let found = consumers.find(|(name, _)| {
        wanted
            .as_deref()
            .is_none_or(|wanted| name == wanted || name.split('@').next() == Some(wanted))
    });
    let wanted = wanted.as_deref().unwrap_or("any");
    let (name, url) = found.unwrap_or_else(|| (wanted.to_owned(), assumed_consumer(&service, wanted)));
    let snapshot = snapshot(&state, &service, &document);
    let method = request
        .text("method")
        .or_else(|| snapshot.providers.first()?.list("methods").next().map(Into::into));
    let explanation = explain_for(&snapshot, &url, method.as_deref().unwrap_or("any")).await?;
    Ok(merge(
        json!(explanation),
        json!({
            "as": name,
            "revision": state.zxid().0,
            "not_listed": service.providers().saturating_sub(explanation.registered),
            "notes": explanation.notes,
            "no_provider_reason": explanation.no_provider_reason.as_ref().or(explanation.unknown_method.as_ref()),
        }),
    ))
}

/// The services of which a consumer would have no provider without the instances at `target`, because rules
/// exclude all others.
pub(crate) async fn stranded_without<'a>(
    state: &State,
    services: &[&'a ServiceSummary],
    target: &InstanceAddress<'_>,
    request: &ApiRequest,
) -> Result<Vec<&'a str>, ApiError> {
    let (places, document) = (TextPlace::all(state), |key: &str| read_document(state, &[], key));
    let mut stranded = Vec::new();
    for service in services.iter().filter(|service| service.kind == ServiceKind::Interface) {
        let before = snapshot(state, service, &document);
        if before.rule_urls.is_empty() && !places.iter().any(|place| place.is_rule() && place.governs(service)) {
            continue;
        }
        let mut after = snapshot(state, service, &document);
        after
            .providers
            .retain(|url| !target.covers(&InstanceAddress::parse(&url.address())));
        let mut consumers: Vec<_> = service
            .read_consumers(state)
            .into_iter()
            .map(|consumer| consumer.url)
            .collect();
        if consumers.is_empty() {
            consumers.push(assumed_consumer(service, "any"));
        }
        // Each service gets its share of the time, and at least one call.
        let deadline = Instant::now() + MAX_TIME / services.len() as u32;
        let methods = tried_methods(service, &[&before], request);
        'consumers: for consumer in &consumers {
            for method in &methods {
                if explain_for(&after, consumer, method).await?.candidates.is_empty()
                    && !explain_for(&before, consumer, method).await?.candidates.is_empty()
                {
                    stranded.push(&*service.id);
                    break 'consumers;
                }
                if Instant::now() > deadline {
                    break 'consumers;
                }
            }
        }
    }
    Ok(stranded)
}

/// The parts of an explanation that a rule can change.
fn outcome(explanation: &Explanation) -> Value {
    let weights: BTreeMap<_, _> = explanation
        .candidates
        .iter()
        .map(|candidate| (&candidate.address, candidate.full_weight))
        .collect();
    json!([
        weights,
        explanation.timeout.value,
        explanation.retries.value,
        explanation.loadbalance.value,
        explanation.mock.as_ref().map(|mock| &mock.value)
    ])
}

/// The effect of `writes` on the registered consumers. `remain` counts, for each service, the instances of
/// the consumer with the shortest list that is not empty.
pub(super) async fn effect(
    state: &State,
    services: &[Arc<ServiceSummary>],
    writes: &[TextWrite],
    request: &ApiRequest,
    warnings: &mut Vec<String>,
) -> ApiResult {
    let rules: Vec<_> = writes
        .iter()
        .map(|write| &write.place)
        .filter(|place| place.is_rule())
        .collect();
    if rules.is_empty() {
        return Ok(Value::Null);
    }
    let services: Vec<_> = services
        .iter()
        .filter(|service| rules.iter().any(|place| place.governs(service)))
        .collect();
    let (present, planned) = (
        |key: &str| read_document(state, &[], key),
        |key: &str| read_document(state, writes, key),
    );
    let [mut instances, mut remaining, mut judged, mut affected, mut stranded] =
        [(); 5].map(|()| BTreeSet::<String>::new());
    let (mut not_judged, mut runs, started) = (BTreeMap::<&str, usize>::new(), 0, Instant::now());
    let mut has_effect = false;
    for service in &services {
        let mut consumers = BTreeMap::new();
        for consumer in service.read_consumers(state) {
            match consumer.is_before_dubbo_27() {
                true => {
                    *not_judged
                        .entry("Dubbo 2.6 reads only copies of the rules of services")
                        .or_default() += 1
                }
                false => {
                    _ = consumers.insert(
                        Some(format!("{}@{}", consumer.application(), consumer.address.host)),
                        consumer.url,
                    )
                }
            }
        }
        if consumers.is_empty() {
            consumers.insert(None, assumed_consumer(service, "any"));
        }
        let (mut snapshots, mut shortest) = (None, Vec::new());
        'consumers: for (name, url) in consumers {
            runs += 1;
            if runs > MAX_CONSUMERS || started.elapsed() > MAX_TIME {
                *not_judged.entry(LIMIT_REACHED).or_default() += 1;
                continue;
            }
            let (before, after, methods) = &*snapshots.get_or_insert_with(|| {
                let (before, after) = (snapshot(state, service, &present), snapshot(state, service, &planned));
                let methods = tried_methods(service, &[&before, &after], request);
                (before, after, methods)
            });
            instances.extend(before.providers.iter().map(ServiceUrl::address));
            for (position, method) in methods.iter().enumerate() {
                if position > 0 && started.elapsed() > MAX_TIME {
                    *not_judged.entry(LIMIT_REACHED).or_default() += 1;
                    continue 'consumers;
                }
                let (before, after) = (
                    explain_for(before, &url, method).await?,
                    explain_for(after, &url, method).await?,
                );
                let is_affected = outcome(&before) != outcome(&after);
                has_effect |= is_affected;
                affected.extend(name.clone().filter(|_| is_affected));
                stranded.extend(
                    name.clone()
                        .filter(|_| after.candidates.is_empty() && !before.candidates.is_empty()),
                );
                if after.loadbalance.value == "consistenthash"
                    && request
                        .fields
                        .keys()
                        .any(|field| field == "weight" || field == "percent")
                {
                    warnings.push("some consumers use `consistenthash`, which ignores weights".to_owned());
                }
                if !after.candidates.is_empty() && (shortest.is_empty() || after.candidates.len() < shortest.len()) {
                    shortest = after.candidates;
                }
            }
            judged.extend(name);
        }
        remaining.extend(shortest.iter().map(|candidate| candidate.address.to_string()));
    }
    if !has_effect && writes.iter().any(|write| write.after.len() >= write.before.len()) {
        warnings
            .push("the providers, weights, time-outs and retries of all registered consumers stay the same".to_owned());
    }
    Ok(json!({
        "services": services.len(),
        "instances": {"of": instances.len(), "remain": remaining.len()},
        "consumers": {
            "judged": judged.len(),
            "affected": affected.len(),
            "without_provider": stranded.len(),
            "names": stranded.iter().take(MAX_LISTED).collect::<Vec<_>>(),
        },
        "not_judged": not_judged.iter().map(|(why, count)| json!({"why": why, "count": count})).collect::<Vec<_>>(),
    }))
}
