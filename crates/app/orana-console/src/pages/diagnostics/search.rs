//! The search over all namespaces: suggestions while the user types, and the page with all hits.

use askama::Template;
use orana_api::configs::ConfigName;
use orana_api::overview::{Search, SearchHit, SearchHitKind as Kind};
use orana_api::service_id::ServiceIdParts;
use orana_api::services::ServiceState;
use orana_core::{Address, NamespaceId};

use super::services;
use crate::html::Html;
use crate::link::Link;
use crate::page::{Page, PageResponse, PageResult};
use crate::request::{ApiResult, PageRequest};
use crate::ui::{self, short_name};

/// The kinds in the order of the page, with their icons.
const GROUPS: [(Kind, &str); 9] = [
    (Kind::Address, "server"),
    (Kind::Service, "services"),
    (Kind::Method, "play"),
    (Kind::Application, "apps"),
    (Kind::Instance, "server"),
    (Kind::Config, "file"),
    (Kind::Rule, "rules"),
    (Kind::Client, "clients"),
    (Kind::FormerService, "events"),
];
const SUGGESTIONS_OF_A_KIND: usize = 3;

struct HitGroup {
    kind: Kind,
    icon: &'static str,
    rows: Vec<HitRow>,
}

struct HitRow {
    page: Link,
    name: String,
    detail: String,
    /// Empty unless a service is in trouble.
    state: Html,
    namespace: Html,
}

#[derive(Template)]
#[template(path = "diagnostics/search/results.html")]
struct ResultsTemplate<'a> {
    request: &'a PageRequest,
    groups: Vec<HitGroup>,
}

#[derive(Template)]
#[template(path = "diagnostics/search/suggestions.html")]
struct SuggestionsTemplate<'a> {
    request: &'a PageRequest,
    groups: Vec<HitGroup>,
}

pub(crate) async fn open(request: &PageRequest, path: &[&str]) -> PageResult {
    let hits = find(request).await?;
    match path {
        [] => {
            if let Some(hit) = obvious_hit(&hits, request.value("q").trim(), &request.namespace) {
                return PageResponse::redirect(page_of(request, hit));
            }
            let groups = group(request, &hits, usize::MAX);
            Page::new(request.say("search"), &ResultsTemplate { request, groups }).show()
        }
        ["suggestions"] => {
            let groups = group(request, &hits, SUGGESTIONS_OF_A_KIND);
            Ok(PageResponse::Fragment(Html::of(&SuggestionsTemplate {
                request,
                groups,
            })))
        }
        _ => PageResponse::not_found(),
    }
}

/// The hits of the present namespace come first. They are asked for apart, so that the others cannot displace them.
async fn find(request: &PageRequest) -> ApiResult<Vec<SearchHit>> {
    let q = request.value("q").trim().to_owned();
    if q.is_empty() {
        return Ok(Vec::new());
    }
    let own = Search {
        q: q.clone(),
        namespace: Some(request.namespace.clone()),
    };
    let mut hits = request.call(&own).await?.hits;
    if request.namespaces.len() > 1 {
        for hit in request.call(&Search { q, namespace: None }).await?.hits {
            if !hits
                .iter()
                .any(|known| page_of(request, known) == page_of(request, &hit))
            {
                hits.push(hit);
            }
        }
    }
    Ok(hits)
}

/// The address that was typed in full, or the only hit of the present namespace.
fn obvious_hit<'h>(hits: &'h [SearchHit], typed: &str, namespace: &str) -> Option<&'h SearchHit> {
    let normalized = Address::parse(typed).to_string();
    if let Some(address) = hits
        .iter()
        .find(|hit| hit.kind == Kind::Address && hit.id == normalized)
    {
        return Some(address);
    }
    let is_own = |hit: &&SearchHit| hit.namespace.as_deref().is_none_or(|other| other == namespace);
    match hits.iter().filter(is_own).collect::<Vec<_>>()[..] {
        [only] => Some(only),
        _ => None,
    }
}

fn group(request: &PageRequest, hits: &[SearchHit], limit: usize) -> Vec<HitGroup> {
    let groups = GROUPS.into_iter().map(|(kind, icon)| {
        let of_kind = hits.iter().filter(|hit| hit.kind == kind).take(limit);
        let rows = of_kind.map(|hit| row(request, hit)).collect();
        HitGroup { kind, icon, rows }
    });
    groups.filter(|group| !group.rows.is_empty()).collect()
}

fn row(request: &PageRequest, hit: &SearchHit) -> HitRow {
    let mut name = hit.id.clone();
    let detail = match hit.kind {
        Kind::Service => {
            name = short_name(&hit.id);
            let full_name = ServiceIdParts::of(&hit.id).name.trim_end_matches(':');
            (full_name != name).then(|| full_name.to_owned())
        }
        Kind::Client => {
            name = hit.detail.clone().unwrap_or(name);
            None
        }
        Kind::FormerService => None,
        Kind::Method => hit.service.as_deref().map(short_name),
        Kind::Config | Kind::Rule => hit.group.clone(),
        Kind::Address | Kind::Application | Kind::Instance => hit.detail.clone(),
    };
    let trouble = hit.state.filter(|state| *state != ServiceState::Ok);
    HitRow {
        page: page_of(request, hit),
        name,
        detail: detail.unwrap_or_default(),
        state: trouble
            .map(|state| services::state_label(request, state))
            .unwrap_or_default(),
        namespace: hit
            .namespace
            .as_ref()
            .map(|id| request.namespace_badge(id))
            .unwrap_or_default(),
    }
}

fn page_of(request: &PageRequest, hit: &SearchHit) -> Link {
    let namespace = hit.namespace.as_deref().unwrap_or(&request.namespace);
    let service = hit.service.as_deref().unwrap_or_default();
    match hit.kind {
        Kind::Address => request.link("/addresses").segment(&hit.id),
        Kind::Application => Link::new("/applications").segment(&hit.id).in_namespace(namespace),
        Kind::Client => Link::new("/clients").segment(&hit.id).in_namespace(namespace),
        Kind::FormerService => Link::new("/events").with("q", &hit.id).in_namespace(namespace),
        Kind::Service => Link::service(&hit.id),
        Kind::Method => Link::service(service).segment("methods").with("method", &hit.id),
        Kind::Instance => Link::new("/instances").segment(service).segment(&hit.id),
        Kind::Rule | Kind::Config => Link::config(&ConfigName {
            namespace: NamespaceId::from_stored(namespace),
            group: hit.group.clone().unwrap_or_default(),
            data_id: hit.data_id.clone().unwrap_or_default(),
        }),
    }
}
