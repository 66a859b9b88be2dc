//! `GET /v1/instances/{service}`: the instances of a service, immediately or at the next change.

use std::collections::{BTreeMap, HashMap};
use std::time::{Duration, Instant};

use axum::extract::Query;
use axum::extract::rejection::QueryRejection;
use axum::http::{HeaderMap, StatusCode, header};
use axum::response::{IntoResponse, Response};
use bytes::Bytes;
use orana_api::instances::{InstanceList, ListedInstance};
use orana_core::registry::tree;
use orana_member::MemberHandle;
use orana_state::{ClientProtocol, InstanceKind, LeaseId};
use serde::Deserialize;

use super::instances::{InstanceServer, PathName, decode_path};
use super::new_instance::service_path;
use crate::config::parse_duration;
use crate::http::ApiError;
use crate::instances::{Instance, ServiceInstances, ServicePath};

/// Maximum time for which a request waits. Connections without traffic are closed later.
const MAX_WAIT: Duration = Duration::from_secs(120);

/// The parameters of the request.
#[derive(Deserialize)]
pub(super) struct ListQuery {
    wait: Option<String>,
    revision: Option<String>,
}

/// Answers with the list, or with 304 if the client has it already.
pub(super) async fn list(
    server: InstanceServer,
    service: PathName,
    query: Result<Query<ListQuery>, QueryRejection>,
    headers: HeaderMap,
) -> Result<Response, ApiError> {
    let path = service_path("service", &decode_path(service)?)?;
    let Query(query) = query?;
    let wait = match &query.wait {
        Some(wait) => parse_duration(wait, &(Duration::ZERO..=MAX_WAIT))
            .map_err(|expected| ApiError::field("wait", format_args!("expected {expected}")))?,
        None => Duration::ZERO,
    };
    let known = match &query.revision {
        Some(revision) => Some(
            revision
                .parse::<i64>()
                .map_err(|_| ApiError::field("revision", "expected the number from an earlier answer"))?,
        ),
        None => known_revision(&headers),
    };
    let mut instances = server.catalog.instances(&path);
    // The client has asked another member before, which is ahead of this one.
    if known.is_some_and(|known| known > instances.revision) {
        server.member.catch_up().await?;
        instances = server.catalog.instances(&path);
    }
    // A single request without a revision does not make the client a subscriber.
    if known.is_some() || !wait.is_zero() {
        server.record_read(0, &path, server.api.revision());
        instances = server.catalog.instances(&path);
    }
    if known != Some(instances.revision) {
        return Ok(answer(&server.member, &path, &instances));
    }
    let unchanged = (StatusCode::NOT_MODIFIED, [(header::ETAG, tag(instances.revision))]).into_response();
    if wait.is_zero() {
        return Ok(unchanged);
    }
    let mut subscription = server.catalog.subscribe(&path).ok_or_else(too_many_services)?;
    let changed = async {
        loop {
            server.record_read(0, &path, server.api.revision());
            let instances = subscription.instances();
            if Some(instances.revision) != known {
                return instances;
            }
            subscription.changed().await;
        }
    };
    let mut stopping = server.stopping.clone();
    tokio::select! {
        instances = changed => Ok(answer(&server.member, &path, &instances)),
        () = tokio::time::sleep(wait) => Ok(unchanged),
        _ = stopping.wait_for(|stopping| *stopping) => Err(ApiError::unavailable("stopping")),
    }
}

pub(super) fn too_many_services() -> ApiError {
    ApiError::unavailable("this server watches too many services")
}

/// The revision in the header `If-None-Match`.
fn known_revision(headers: &HeaderMap) -> Option<i64> {
    let tag = headers.get(header::IF_NONE_MATCH)?.to_str().ok()?;
    tag.trim_start_matches("W/").trim_matches('"').parse().ok()
}

/// Weak, because the remaining times of the leases change without a new revision.
fn tag(revision: i64) -> String {
    format!("W/\"{revision}\"")
}

fn answer(member: &MemberHandle, path: &ServicePath, instances: &ServiceInstances) -> Response {
    let headers = [
        (header::CONTENT_TYPE, "application/json".to_owned()),
        (header::ETAG, tag(instances.revision)),
    ];
    (headers, encode(member, path, instances)).into_response()
}

/// The [`InstanceList`] as JSON. All of it but the remaining times is encoded once per revision.
pub(super) fn encode(member: &MemberHandle, path: &ServicePath, instances: &ServiceInstances) -> Vec<u8> {
    let template = instances.encoded("http", |instances| encode_template(service_name(path), instances));
    let now = Instant::now();
    fill_template(&template, |lease| member.lease_remaining(lease, now))
}

/// Selects the instances of a list.
pub(super) type InstanceSelector = fn(&ServiceInstances) -> Vec<&Instance>;

/// The [`InstanceList`] without remaining times; a delta if the client has the list `before`.
pub(super) fn encode_since(
    path: &ServicePath,
    before: Option<&ServiceInstances>,
    instances: &ServiceInstances,
    select: InstanceSelector,
) -> Bytes {
    // Two protocols can use the same id, so all instances with one id change together.
    fn by_id(instances: Vec<&Instance>) -> HashMap<&str, Vec<&Instance>, ahash::RandomState> {
        let mut groups = HashMap::<_, Vec<_>, _>::default();
        for instance in instances {
            groups.entry(&*instance.id).or_default().push(instance);
        }
        groups
    }
    let mut selected = select(instances);
    let removed = before.map(|before| {
        let (old, new) = (by_id(select(before)), by_id(selected.clone()));
        let has_changed = |id: &str| old.get(id) != new.get(id);
        selected.retain(|instance| has_changed(&instance.id));
        old.keys()
            .filter(|id| has_changed(id))
            .map(|id| (*id).to_owned())
            .collect()
    });
    let list = InstanceList {
        service: service_name(path).to_owned(),
        revision: instances.revision,
        known: instances.is_known,
        removed,
        instances: selected.into_iter().map(listed).collect(),
    };
    to_json(&list).into()
}

/// As in requests: the name, or the directory of a Dubbo registry.
fn service_name(path: &ServicePath) -> &str {
    match tree::is_application_directory(&path.directory) {
        true => path.service(),
        false => &path.directory,
    }
}

/// Stands before and after the id of a lease whose remaining time belongs there. JSON texts contain no such
/// byte.
const LEASE_MARK: u8 = 0;

fn encode_template(service: &str, instances: &ServiceInstances) -> Bytes {
    let head = InstanceList {
        service: service.to_owned(),
        revision: instances.revision,
        known: instances.is_known,
        removed: None,
        instances: Vec::new(),
    };
    let mut template = to_json(&head);
    // The end of the empty list and of the object.
    template.truncate(template.len().saturating_sub(2));
    for (index, instance) in instances.visible_to(ClientProtocol::Http).enumerate() {
        if index > 0 {
            template.push(b',');
        }
        template.extend(to_json(&listed(instance)));
        template.pop();
        template.extend(b",\"expires_in_ms\":");
        match instance.lease.filter(|_| !instance.is_suspect) {
            Some(LeaseId(lease)) => {
                template.push(LEASE_MARK);
                template.extend(lease.to_string().bytes());
                template.push(LEASE_MARK);
            }
            None => template.extend(b"null"),
        }
        template.push(b'}');
    }
    template.extend(b"]}");
    template.into()
}

pub(super) fn to_json(document: &impl serde::Serialize) -> Vec<u8> {
    // These types have no values that JSON cannot express.
    serde_json::to_vec(document).unwrap_or_default()
}

fn listed(instance: &Instance) -> ListedInstance {
    let record = &instance.record;
    ListedInstance {
        tls_port: None,
        id: instance.id.to_string(),
        address: record.address(),
        weight: record.weight,
        healthy: record.healthy && record.enabled,
        suspect: instance.is_suspect,
        metadata: match instance.kind {
            // The id contains it, and there may be thousands of providers.
            InstanceKind::DubboProvider => BTreeMap::new(),
            _ => record.metadata.clone(),
        },
        registered_through: instance.registered_through().to_owned(),
        expires_in_ms: None,
    }
}

fn fill_template(template: &[u8], remaining: impl Fn(LeaseId) -> Option<Duration>) -> Vec<u8> {
    let mut body = Vec::with_capacity(template.len());
    for (index, part) in template.split(|byte| *byte == LEASE_MARK).enumerate() {
        if index % 2 == 0 {
            body.extend_from_slice(part);
            continue;
        }
        let lease = std::str::from_utf8(part).ok().and_then(|lease| lease.parse().ok());
        match lease.and_then(|lease| remaining(LeaseId(lease))) {
            Some(remaining) => body.extend(remaining.as_millis().to_string().bytes()),
            None => body.extend(b"null"),
        }
    }
    body
}

#[cfg(test)]
mod tests {
    use orana_state::State;

    use super::*;
    use crate::instances::InstanceRecord;

    #[test]
    fn remaining_times_are_added_to_the_shared_encoding() {
        let instance = |id: &str, port, lease| Instance {
            id: id.into(),
            kind: InstanceKind::Plain,
            protocol: Some(ClientProtocol::Http),
            record: InstanceRecord::new("h", port, BTreeMap::from([("a\0".to_owned(), "\"".to_owned())])),
            lease,
            is_silent: false,
            is_suspect: false,
            registered_at: 0,
            changed_at: 0,
        };
        let mut instances = ServiceInstances::read(&State::new(), &ServicePath::public("shop"));
        (instances.revision, instances.is_known) = (7, true);
        instances.instances = vec![
            instance("a", 1, Some(LeaseId(-5))),
            instance("b", 2, None),
            instance("c", 3, Some(LeaseId(6))),
        ];
        let template = encode_template("shop", &instances);
        let remaining = |lease| (lease == LeaseId(-5)).then_some(Duration::from_millis(1500));
        let list: InstanceList = serde_json::from_slice(&fill_template(&template, remaining)).expect("a list");
        assert_eq!((list.service.as_str(), list.revision, list.known), ("shop", 7, true));
        let times: Vec<_> = list.instances.iter().map(|instance| instance.expires_in_ms).collect();
        assert_eq!(times, [Some(1500), None, None]);
        let mut expected = listed(&instances.instances[0]);
        expected.expires_in_ms = Some(1500);
        assert_eq!(list.instances[0], expected);
        let empty = fill_template(&encode_template("a", &ServiceInstances::default()), |_| None);
        let expected = r#"{"service":"a","revision":0,"known":false,"instances":[]}"#;
        assert_eq!(String::from_utf8(empty).expect("text"), expected);
    }

    #[test]
    fn the_known_revision_is_in_the_tag_of_an_earlier_answer() {
        let known = |tag: &str| {
            let headers = [(header::IF_NONE_MATCH, tag.parse().expect("a value"))];
            known_revision(&headers.into_iter().collect())
        };
        assert_eq!(known(&tag(12)), Some(12));
        assert_eq!(known("\"12\""), Some(12));
        assert_eq!(known("*"), None);
    }
}
