//! `GET /v1/instances/{service}`: the instances of a service, immediately or at the next change.

use std::borrow::Cow;
use std::collections::{BTreeMap, HashMap};
use std::time::{Duration, Instant};

use axum::extract::Query;
use axum::extract::rejection::QueryRejection;
use axum::http::{HeaderMap, StatusCode, header};
use axum::response::{IntoResponse, Response};
use bytes::Bytes;
use orana_api::instances::{InstanceList, ListedInstance};
use orana_catalog::{Catalog, ListReader, ListedEntry, Listing};
use orana_core::Revision;
use orana_core::registry::tree;
use orana_member::MemberError;
use orana_state::{InstanceKind, LeaseId, ServiceDirectory};
use orana_transport::ApiError;
use orana_transport::http::timeouts::MAX_POLL_WAIT;
use orana_transport::units::parse_duration;
use serde::Deserialize;

use crate::instance_server::{InstanceServer, NamespaceQuery, PathName, decode_path};

/// A client that waits stays a subscriber, although it sends nothing.
const PRESENCE_INTERVAL: Duration = Duration::from_secs(20);

/// The parameters of the request.
#[derive(Deserialize, utoipa::IntoParams)]
#[into_params(parameter_in = Query)]
pub(crate) struct ListQuery {
    /// Waits this long for a change, such as `30s`.
    wait: Option<String>,
    /// The revision that the client has.
    revision: Option<String>,
}

/// Responds with the list, or with 304 if the client has it already.
#[utoipa::path(
    get,
    path = "/v1/instances/{service}",
    operation_id = "read_instances",
    params(("service" = String, Path), NamespaceQuery, ListQuery),
    responses(
        (status = 200, description = "The list.", body = InstanceList),
        (status = 304, description = "The list has not changed."),
    ),
)]
pub(crate) async fn list(
    server: InstanceServer,
    service: PathName,
    query: Result<Query<ListQuery>, QueryRejection>,
    headers: HeaderMap,
) -> Result<Response, ApiError> {
    let directory = server.service_directory("service", &decode_path(service)?)?;
    let Query(query) = query?;
    let wait = match &query.wait {
        Some(wait) => parse_duration(wait, &(Duration::ZERO..=MAX_POLL_WAIT))
            .map_err(|expected| ApiError::field("wait", format_args!("expected {expected}")))?,
        None => Duration::ZERO,
    };
    let known = match &query.revision {
        Some(revision) => Some(
            revision
                .parse::<Revision>()
                .map_err(|_| ApiError::field("revision", "expected the number from an earlier response"))?,
        ),
        None => known_revision(&headers),
    };
    let catalog = server.catalog();
    server.catch_up_with(known).await?;
    let complete = catalog.revision();
    let listing = catalog.listing(&server.caller, &directory)?;
    // A single request without a revision does not make the client a subscriber.
    if known.is_some() || !wait.is_zero() {
        server.record_read(0, &directory, complete, None);
    }
    if server.is_news(known, listing.revision) {
        return Ok(respond(catalog, &listing));
    }
    let known_tag = tag(known.unwrap_or(listing.revision));
    let unchanged = (StatusCode::NOT_MODIFIED, [(header::ETAG, known_tag)]).into_response();
    if wait.is_zero() {
        return Ok(unchanged);
    }
    let share = server.member().subscription_budget().share(server.client.ip());
    let mut subscription = catalog.subscribe(&server.caller, &share, &directory)?;
    let changed = async {
        loop {
            server.record_read(0, &directory, catalog.revision(), None);
            let listing = subscription.listing();
            if server.is_news(known, listing.revision) {
                return listing;
            }
            tokio::select! {
                () = subscription.changed() => {}
                () = tokio::time::sleep(PRESENCE_INTERVAL) => {}
            }
        }
    };
    tokio::select! {
        listing = changed => Ok(respond(catalog, &listing)),
        () = tokio::time::sleep(wait) => Ok(unchanged),
        () = server.member().shed((server.client.ip(), directory.clone())) => Err(MemberError::NoQuorum.into()),
        () = server.stopped() => Err(ApiError::unavailable("stopping")),
    }
}

/// The revision in the header `If-None-Match`.
fn known_revision(headers: &HeaderMap) -> Option<Revision> {
    let tag = headers.get(header::IF_NONE_MATCH)?.to_str().ok()?;
    tag.trim_start_matches("W/").trim_matches('"').parse().ok()
}

/// Weak, because the remaining times of the leases change without a new revision.
fn tag(revision: Revision) -> String {
    format!("W/\"{revision}\"")
}

fn respond(catalog: &Catalog, listing: &Listing) -> Response {
    let headers = [
        (header::CONTENT_TYPE, "application/json".to_owned()),
        (header::ETAG, tag(listing.revision)),
    ];
    (headers, encode(catalog, listing)).into_response()
}

/// The [`InstanceList`] as JSON. All of it but the remaining times is encoded once per revision.
pub(crate) fn encode(catalog: &Catalog, listing: &Listing) -> Vec<u8> {
    let template = catalog.encoded(listing, "http", || encode_template(listing));
    let now = Instant::now();
    fill_template(&template, |lease| catalog.member().lease_remaining(lease, now))
}

/// The [`InstanceList`] without remaining times; a delta if the client has the list `before`.
pub(crate) fn encode_since(
    catalog: &Catalog,
    before: Option<&Listing>,
    listing: &Listing,
    reader: ListReader,
) -> Bytes {
    let encode = || to_json(&changes_since(before, listing, reader));
    let Some(before) = before else {
        return catalog.encoded(listing, &format!("http {reader:?}"), encode);
    };
    // Most clients have the previous list, so the cache keeps one delta of each service.
    let name = format!("http delta {reader:?} {}", listing.directory.path);
    catalog.encoded_document(&name, before.serial.rotate_left(32) ^ listing.serial, encode)
}

fn changes_since(before: Option<&Listing>, listing: &Listing, reader: ListReader) -> InstanceList {
    let mut list = empty_list(listing);
    let mut entries = listing.listed(reader);
    if let Some(before) = before {
        let old = by_id(&before.listed(reader));
        let new = by_id(&entries);
        let has_changed = |id: &str| old.get(id) != new.get(id);
        entries.retain(|entry| has_changed(&entry.registration.id()));
        list.removed = Some(
            old.keys()
                .filter(|id| has_changed(id))
                .map(|id| id.to_string())
                .collect(),
        );
    }
    list.instances = entries.iter().map(to_listed).collect();
    list
}

/// Two protocols can use the same id, so all instances with one id change together.
fn by_id<'l>(entries: &[ListedEntry<'l>]) -> HashMap<Cow<'l, str>, Vec<ListedEntry<'l>>, ahash::RandomState> {
    let mut groups = HashMap::<_, Vec<_>, _>::default();
    for entry in entries {
        groups.entry(entry.registration.id()).or_default().push(*entry);
    }
    groups
}

fn empty_list(listing: &Listing) -> InstanceList {
    InstanceList {
        service: service_name(&listing.directory).to_owned(),
        revision: listing.revision,
        known: listing.is_known,
        removed: None,
        instances: Vec::new(),
    }
}

/// As in requests: the name, or the directory of a Dubbo registry.
fn service_name(directory: &ServiceDirectory) -> &str {
    if tree::is_application_directory(&directory.path) {
        directory.path.rsplit('/').next().unwrap_or_default()
    } else {
        &directory.path
    }
}

/// Stands before and after the id of a lease whose remaining time belongs there. JSON texts contain no such
/// byte.
const LEASE_MARK: u8 = 0;

fn encode_template(listing: &Listing) -> Vec<u8> {
    let mut template = to_json(&empty_list(listing));
    // The end of the empty list and of the object.
    template.truncate(template.len().saturating_sub(2));
    for (index, entry) in listing.listed(ListReader::Http).iter().enumerate() {
        if index > 0 {
            template.push(b',');
        }
        template.extend(to_json(&to_listed(entry)));
        template.pop();
        template.extend(b",\"expires_in_ms\":");
        match entry.registration.lease.filter(|_| !entry.is_suspect()) {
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
    template
}

pub(crate) fn to_json(document: &impl serde::Serialize) -> Vec<u8> {
    // These types have no values that JSON cannot express.
    serde_json::to_vec(document).unwrap_or_default()
}

fn to_listed(entry: &ListedEntry<'_>) -> ListedInstance {
    let registration = entry.registration;
    let record = entry.record();
    ListedInstance {
        id: registration.id().into_owned(),
        address: record.address(),
        tls_port: record.tls_port,
        weight: record.weight,
        healthy: entry.is_callable(),
        suspect: entry.is_suspect(),
        provisional: registration.is_provisional,
        metadata: match registration.kind {
            // The id contains it, and there may be thousands of providers.
            InstanceKind::DubboProvider => BTreeMap::new(),
            _ => record.metadata,
        },
        registered_through: registration.registered_through().to_owned(),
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
    use orana_catalog::application_directory;
    use orana_core::NamespaceId;
    use orana_state::{
        ClientProtocol, Command, CommandAction, InstanceRecord, Registration, RegistrationKey, RegistrationOwner, State,
    };

    use super::*;

    fn register(state: &mut State, port: u16, weight: f64, owner: RegistrationOwner) {
        let record = InstanceRecord {
            weight,
            ..InstanceRecord::new("h", port, BTreeMap::from([("a\0".to_owned(), "\"".to_owned())]))
        };
        let registration = Registration {
            key: RegistrationKey {
                namespace: NamespaceId::public(),
                directory: "/services/shop".into(),
                name: port.to_string().into(),
                protocol: ClientProtocol::Http,
                client: None,
            },
            kind: InstanceKind::Plain,
            record: record.encode(),
            owner,
        };
        let command = Command::of_server(CommandAction::Register(registration));
        state
            .apply_command(&command, &mut Vec::new())
            .result
            .expect("a registration");
    }

    fn listing(state: &State) -> Listing {
        Listing::read(state, &application_directory("shop"), None)
    }

    #[test]
    fn remaining_times_are_added_to_the_shared_encoding() {
        let mut state = State::new();
        let empty = fill_template(&encode_template(&listing(&state)), |_| None);
        let expected = r#"{"service":"shop","revision":0,"known":false,"instances":[]}"#;
        assert_eq!(String::from_utf8(empty).expect("text"), expected);

        let leased = RegistrationOwner::OwnLease {
            period_ms: 2000,
            secret: [0; 16],
        };
        register(&mut state, 1, 100.0, leased);
        register(&mut state, 2, 100.0, RegistrationOwner::Persistent);
        let listing = listing(&state);
        let filled = fill_template(&encode_template(&listing), |_| Some(Duration::from_millis(1500)));
        let mut list: InstanceList = serde_json::from_slice(&filled).expect("a list");
        let times: Vec<_> = list
            .instances
            .iter_mut()
            .map(|instance| instance.expires_in_ms.take())
            .collect();
        assert_eq!(times, [Some(1500), None]);
        assert_eq!(list, changes_since(None, &listing, ListReader::Http));
    }

    #[test]
    fn a_delta_has_only_the_changed_instances() {
        let mut state = State::new();
        register(&mut state, 1, 100.0, RegistrationOwner::Persistent);
        register(&mut state, 2, 100.0, RegistrationOwner::Persistent);
        let before = listing(&state);
        register(&mut state, 2, 50.0, RegistrationOwner::Persistent);
        register(&mut state, 3, 100.0, RegistrationOwner::Persistent);
        let delta = changes_since(Some(&before), &listing(&state), ListReader::Http);
        let ids: Vec<_> = delta.instances.iter().map(|instance| &*instance.id).collect();
        assert_eq!(ids, ["2", "3"]);
        assert_eq!(delta.removed, Some(vec!["2".to_owned()]));
    }

    #[test]
    fn the_known_revision_is_in_the_tag_of_an_earlier_response() {
        let known = |tag: &str| {
            let headers = [(header::IF_NONE_MATCH, tag.parse().expect("a value"))];
            known_revision(&headers.into_iter().collect())
        };
        assert_eq!(known(&tag(Revision(12))), Some(Revision(12)));
        assert_eq!(known("\"12\""), Some(Revision(12)));
        assert_eq!(known("*"), None);
    }
}
