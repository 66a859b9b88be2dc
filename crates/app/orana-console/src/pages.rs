//! Finds the page of a path. The first segment selects a module, and its function `open` gets the other segments.

mod accounts;
mod cluster;
pub(crate) mod configs;
mod deployments;
mod diagnostics;
mod migration;
mod section;
mod sites;
mod subject;
mod traffic;

use orana_api::service_id::ServiceIdParts;
use orana_api::{Problem, ProblemCode, message};
use orana_core::NamespaceId;

use self::accounts::{login, oidc};
use self::configs::{changes, rollouts, transfer};
use self::deployments::{gates, probes};
use self::diagnostics::{
    addresses, applications, clients, instances, namespaces, overview, search, services, timeline, tree, webhooks,
};
use self::traffic::{monitor, rules};
use crate::form::decode_segment;
use crate::page::{PageResponse, PageResult};
use crate::request::{ApiResult, PageRequest};

pub(crate) use section::Section;
pub(crate) use subject::shown_subject;

pub(crate) fn segments(request: &PageRequest) -> ApiResult<Vec<String>> {
    let path = request.path.strip_suffix('/').unwrap_or(&request.path);
    path.split('/').skip(1).map(decode_segment).collect()
}

/// The namespace in the name of a configuration, in the id of a service, or in the parameter `namespace`.
pub(crate) fn named_namespace(request: &PageRequest) -> Option<NamespaceId> {
    let segments = segments(request).ok()?;
    let segments: Vec<&str> = segments.iter().map(String::as_str).collect();
    let in_path = match segments[..] {
        ["configs", namespace, _, _, ..] => Some(namespace),
        ["services" | "instances", id, ..] => ServiceIdParts::of(id).namespace,
        _ => None,
    };
    let named = in_path.or(request.query.get("namespace"));
    named.filter(|id| !id.is_empty()).map(NamespaceId::from_stored)
}

pub(crate) async fn open(request: &PageRequest) -> PageResult {
    let segments = segments(request)?;
    let segments: Vec<&str> = segments.iter().map(String::as_str).collect();
    let is_known = request.namespaces.iter().any(|known| known.id == request.namespace);
    if !is_known && named_namespace(request).is_some() && request.session.role.is_some() {
        let namespace = &request.namespace;
        let cause = message!(
            UnknownNamespace,
            "there is no namespace `{namespace}`",
            namespace = namespace
        );
        return Err(Problem::new(ProblemCode::NotFound, cause).into());
    }
    // The futures are boxed, because the largest one would set the size of all.
    match segments.as_slice() {
        [] => Box::pin(overview::show(request)).await,
        ["counts"] => Box::pin(overview::counts(request)).await,
        ["search", rest @ ..] => Box::pin(search::open(request, rest)).await,
        ["login" | "setup"] => Box::pin(login::show(request)).await,
        ["login", "oidc"] => Box::pin(oidc::start(request)).await,
        ["login", "oidc", "callback"] => Box::pin(oidc::finish(request)).await,
        ["change"] => Box::pin(rules::rule_template(request)).await,
        ["access", rest @ ..] => Box::pin(accounts::open(request, rest)).await,
        ["addresses", rest @ ..] => Box::pin(addresses::open(request, rest)).await,
        ["applications", rest @ ..] => Box::pin(applications::open(request, rest)).await,
        ["changes", rest @ ..] => Box::pin(changes::open(request, rest)).await,
        ["clients", rest @ ..] => Box::pin(clients::open(request, rest)).await,
        ["cluster", rest @ ..] => Box::pin(cluster::open(request, rest)).await,
        ["configs", rest @ ..] => Box::pin(configs::open(request, rest)).await,
        ["events", rest @ ..] => Box::pin(timeline::open(request, rest)).await,
        ["probes", rest @ ..] => Box::pin(probes::open(request, rest)).await,
        ["gates", rest @ ..] => Box::pin(gates::open(request, rest)).await,
        ["instances", rest @ ..] => Box::pin(instances::open(request, rest)).await,
        ["migration", rest @ ..] => Box::pin(migration::open(request, rest)).await,
        ["monitor", rest @ ..] => Box::pin(monitor::open(request, rest)).await,
        ["namespaces", rest @ ..] => Box::pin(namespaces::open(request, rest)).await,
        ["problems", rest @ ..] => Box::pin(overview::mutes::open(request, rest)).await,
        ["rollouts", rest @ ..] => Box::pin(rollouts::open(request, rest)).await,
        ["rules", rest @ ..] => Box::pin(rules::open(request, rest)).await,
        ["services", rest @ ..] => Box::pin(services::open(request, rest)).await,
        ["transfer", rest @ ..] => Box::pin(transfer::open(request, rest)).await,
        ["tree", rest @ ..] => Box::pin(tree::open(request, rest)).await,
        ["webhooks", rest @ ..] => Box::pin(webhooks::open(request, rest)).await,
        _ => PageResponse::not_found(),
    }
}
