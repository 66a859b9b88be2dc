//! The two entries to the API: the problems that need an operator, and the search over everything.

use std::collections::BTreeMap;
use std::sync::Arc;

use orana_member::unix_ms;
use orana_state::InstanceEvent;
use serde_json::{Value, json};

use super::{addresses, applications, visible_services};
use crate::drains::DrainRecord;
use crate::governance::{TextPlace, texts};
use crate::journal::JournalQuery;
use crate::paging::merge;
use crate::{AdminApi, ApiRequest, ApiResult, audit, members};

const MAX_PROBLEMS_OF_A_KIND: usize = 12;
const MAX_HITS: usize = 10;
const RECENT_MS: i64 = 30 * 60_000;

pub(crate) async fn now(api: &Arc<AdminApi>, request: &ApiRequest) -> ApiResult {
    let services = visible_services(api, request).await?;
    let events = vec![InstanceEvent::Expired, InstanceEvent::HeldBack];
    let query = JournalQuery {
        events,
        from: Some(unix_ms() - RECENT_MS),
        limit: 500,
        max_files: Some(2),
        ..JournalQuery::default()
    };
    let (expiries, changes) = (
        api.journal(request, query).await,
        audit::search(api, request, 6, |entry| !entry.note.is_refusal).await?,
    );
    let describe = |member| json!({"kind": members::state(&member), "subject": member.addresses.peer});
    let mut problems: Vec<Value> = members::failing(api).await.into_iter().map(describe).collect();
    let request = request.clone();
    api.blocking(move |api| {
        let mut failing: Vec<_> = services.iter().filter(|service| service.taking_calls == 0 && service.state() != "unused").collect();
        failing.sort_by_key(|service| std::cmp::Reverse(service.consumers()));
        let mut hosts = BTreeMap::new();
        for entry in expiries.iter().filter(|entry| !entry.is_consumer()) {
            hosts.entry(&entry.host).or_insert((entry, 0)).1 += 1;
        }
        let mut add = |rows: &mut dyn Iterator<Item = Value>| problems.extend(rows.take(MAX_PROBLEMS_OF_A_KIND));
        add(&mut failing.iter().map(|service| json!({
            "kind": service.state(),
            "subject": service.id,
            "count": service.consumers(),
            "called_by": service.applications(true),
        })));
        add(&mut hosts.into_iter().map(|(host, (entry, count))| json!({
            "kind": entry.event,
            "subject": host,
            "count": count,
            "at": entry.at,
        })));
        let idle_rules = texts::rule_rows(api, &request, &services).into_iter().filter(|rule| rule["state"] != "in_force" && rule["state"] != "disabled");
        add(&mut idle_rules.map(|rule| json!({
            "kind": rule["state"],
            "subject": rule["key"],
            "at": rule["at"],
            "by": rule["user"],
        })));
        let drains = DrainRecord::all(api).into_iter().filter(|drain| drain.is_visible(&request));
        add(&mut drains.map(|drain| merge(drain.to_json(), json!({"kind": "drained", "subject": drain.address}))));
        let applications = applications::summarize(&services);
        json!({
            "revision": api.revision(),
            "services": services.len(),
            "failing_services": failing.len(),
            "instances": applications.values().map(|application| application.instances).sum::<usize>(),
            "applications": applications.len(),
            "problems": problems,
            "changes": audit::describe_all(api, &request, &changes),
            "ports": api.config.ports.iter().map(|port| (port.frontend.name(), port.address)).collect::<BTreeMap<_, _>>(),
        })
    }).await
}

pub(crate) async fn search(api: &Arc<AdminApi>, request: &ApiRequest) -> ApiResult {
    request.required("q")?;
    let (services, words, mut hits) = (visible_services(api, request).await?, request.search(), Vec::new());
    if let Ok(address) = addresses::parse(request, "q") {
        let count = services.iter().filter(|service| service.may_have(&address)).count();
        // An address without registrations still has its journal.
        let is_address = count > 0 || address.port != 0 || address.host.parse::<std::net::IpAddr>().is_ok();
        hits.extend(is_address.then(|| json!({"kind": "address", "id": address.to_string(), "count": count})));
    }
    let names: std::collections::HashSet<&str, ahash::RandomState> = services
        .iter()
        .flat_map(|service| &service.groups)
        .map(|group| &*group.application)
        .collect();
    let names: std::collections::BTreeSet<_> = names
        .into_iter()
        .filter(|name| !name.is_empty() && words.occur_in(name))
        .collect();
    hits.extend(
        names
            .iter()
            .take(MAX_HITS)
            .map(|name| json!({"kind": "application", "id": name})),
    );
    let found: Vec<_> = services
        .iter()
        .filter(|service| words.occur_in_lowercase(&service.search_text))
        .collect();
    hits.extend(found.iter().take(2 * MAX_HITS).map(
        |service| json!({"kind": "service", "id": service.id, "count": service.providers(), "state": service.state()}),
    ));
    let places = api
        .member
        .read(TextPlace::all)
        .into_iter()
        .filter(|place| words.occur_in(&place.key) && place.is_visible(&request.caller, &services));
    hits.extend(places.take(MAX_HITS).map(|place| {
        merge(
            json!(place),
            json!({"kind": if place.is_rule() { "rule" } else { "config" }, "id": place.key}),
        )
    }));
    Ok(json!({"revision": api.revision(), "services": found.len(), "hits": hits}))
}
