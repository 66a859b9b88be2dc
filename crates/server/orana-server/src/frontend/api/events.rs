//! `/v1/events`: the changes of services as server-sent events. An event is made when the client can
//! receive it, so a slow client misses only lists that are out of date.
//!
//! The id of an event is the revision of its service. Revisions are numbers of commands, and events are sent
//! in their order, so the last id tells which changes a client has received of all its services.

use std::collections::BTreeMap;
use std::convert::Infallible;
use std::sync::Arc;
use std::time::Duration;

use axum::body::Body;
use axum::extract::Query;
use axum::extract::rejection::QueryRejection;
use axum::http::{HeaderMap, StatusCode, header};
use axum::response::{IntoResponse, Response};
use bytes::Bytes;
use futures_util::future::OptionFuture;
use futures_util::stream::{self, FuturesUnordered, StreamExt};
use orana_member::MemberHandle;
use orana_state::ClientProtocol;
use serde::Deserialize;

use super::documents::{self, document_path};
use super::instance_list::{InstanceSelector, encode, encode_since, to_json, too_many_services};
use super::instances::InstanceServer;
use super::interfaces::{self, root_path};
use super::new_instance::service_path;
use super::shared_lease::LeaseBinding;
use crate::http::{ApiError, read_body};
use crate::instances::{ServiceInstances, ServicePath, ServiceSubscription};

/// Maximum number of topics of one request.
const MAX_TOPICS: usize = 10_000;
/// Interval of the comments that show clients and proxies that the connection works.
const KEEPALIVE_INTERVAL: Duration = Duration::from_secs(15);
/// A client with a lease learns that from its renewals. Many proxies end a stream after a silent minute.
const LEASE_KEEPALIVE_INTERVAL: Duration = Duration::from_secs(50);
const KEEPALIVE: &str = ":\n\n";
/// How long a client that has lost its connection waits before it connects again.
const RETRY: &str = "retry: 1000\n\n";

/// The parameters of a request.
#[derive(Deserialize)]
pub(super) struct EventQuery {
    topics: Option<String>,
    /// Whether events have the name of their topic, and contain only the changes of a list.
    #[serde(default)]
    deltas: bool,
    /// The path of a lease that the stream belongs to.
    lease: Option<String>,
}

/// `GET`: sends the list of each topic, and again after each change. If the client names the last event that
/// it has received, it gets only the later ones.
pub(super) async fn follow_topics(
    server: InstanceServer,
    query: Result<Query<EventQuery>, QueryRejection>,
    headers: HeaderMap,
) -> Result<Response, ApiError> {
    let Query(query) = query?;
    let last: Option<i64> = headers
        .get("last-event-id")
        .and_then(|id| id.to_str().ok()?.parse().ok());
    let topics = query.topics.as_deref().unwrap_or_default();
    if !query.deltas && topics.split(',').any(orana_operations::AdminApi::has_topic) {
        return server.api.follow(server.caller.clone(), topics, last);
    }
    let topics = parse_topics(topics)?;
    catch_up_with(&server, last).await?;
    // A greater number is older than a backup that was restored.
    let last = last.filter(|last| *last <= applied_commands(&server));
    // One command can change several topics. If an earlier topic may have sent the last id, the connection
    // may have ended before the events of the later ones.
    let mut complete = last;
    let topics = topics.into_iter().map(|name| {
        let mut topic = Topic::new(&server, name, None)?;
        let revision = topic.read(&server.member).0;
        // The revision of a document or directory goes with it, so the client may have missed its removal.
        let is_missing = match topic.name.subject {
            TopicSubject::Document => revision == 0,
            _ => server
                .member
                .read(|state| state.node(&topic.name.path.directory).is_none()),
        };
        topic.sent = Some(revision).filter(|revision| Some(*revision) <= complete && !is_missing);
        if Some(revision) >= last {
            complete = last.map(|last| last.saturating_sub(1));
        }
        Ok(topic)
    });
    let topics = topics.collect::<Result<_, ApiError>>()?;
    EventStream::start(server, topics, &query).await
}

/// `POST`: the body has the topics, each with the revision that the client has, or `null`. Without topics,
/// the stream only shows whether the connection works.
pub(super) async fn follow_revisions(
    server: InstanceServer,
    query: Result<Query<EventQuery>, QueryRejection>,
    body: Body,
) -> Result<Response, ApiError> {
    let body = read_body(body).await?;
    let revisions: BTreeMap<String, Option<i64>> = serde_json::from_slice(&body).map_err(|error| {
        let detail =
            format!("expected a JSON object such as {{\"service:shop\": 12, \"service:cart\": null}}: {error}");
        ApiError::new(StatusCode::BAD_REQUEST, detail)
    })?;
    check_count(revisions.len())?;
    catch_up_with(&server, revisions.values().copied().flatten().max()).await?;
    let topics = revisions
        .into_iter()
        .map(|(topic, revision)| Topic::new(&server, parse_topic(&topic)?, revision));
    let topics = topics.collect::<Result<_, ApiError>>()?;
    EventStream::start(server, topics, &query?.0).await
}

/// The client may have been connected to another member, which is ahead of this one.
async fn catch_up_with(server: &InstanceServer, revision: Option<i64>) -> Result<(), ApiError> {
    if revision.is_some_and(|revision| revision > applied_commands(server)) {
        server.member.catch_up().await?;
    }
    Ok(())
}

/// Parses a list such as `service:shop,service:cart`.
fn parse_topics(topics: &str) -> Result<Vec<TopicName>, ApiError> {
    let topics: Vec<&str> = topics.split(',').collect();
    check_count(topics.len())?;
    topics.into_iter().map(parse_topic).collect()
}

fn check_count(topics: usize) -> Result<(), ApiError> {
    match topics <= MAX_TOPICS {
        true => Ok(()),
        false => Err(ApiError::field("topics", format_args!("expected at most {MAX_TOPICS}"))),
    }
}

fn parse_topic(topic: &str) -> Result<TopicName, ApiError> {
    let (subject, path) = match topic.split_once(':') {
        Some(("service", service)) => (TopicSubject::Service, service_path("topics", service)?),
        Some(("application", service)) => (TopicSubject::Application, service_path("topics", service)?),
        Some(("interfaces", root)) => (TopicSubject::Interfaces, root_path("topics", root)?),
        Some(("document", path)) => (
            TopicSubject::Document,
            root_path("topics", &document_path("topics", path)?)?,
        ),
        _ => {
            return Err(ApiError::field(
                "topics",
                "expected `service:NAME`, several with commas",
            ));
        }
    };
    Ok(TopicName {
        text: topic.into(),
        subject,
        path,
    })
}

fn applied_commands(server: &InstanceServer) -> i64 {
    server.member.read(|state| state.zxid().0)
}

/// The events of one client.
struct EventStream {
    topics: Vec<Topic>,
    has_deltas: bool,
    lease: Option<LeaseBinding>,
    server: InstanceServer,
    has_started: bool,
}

/// What a topic is about.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum TopicSubject {
    /// The instances of a service.
    Service,
    /// The names of the interfaces in a Dubbo registry.
    Interfaces,
    /// The instances of a Dubbo application, even if plain instances have the same name.
    Application,
    Document,
}

/// A topic as the client has written it, and its meaning.
struct TopicName {
    text: Box<str>,
    subject: TopicSubject,
    path: ServicePath,
}

/// A list that the client follows.
struct Topic {
    name: TopicName,
    subscription: ServiceSubscription,
    /// The revision that the client has.
    sent: Option<i64>,
    /// The list with that revision, if the client gets deltas.
    base: Option<Arc<ServiceInstances>>,
}

impl Topic {
    fn new(server: &InstanceServer, name: TopicName, sent: Option<i64>) -> Result<Topic, ApiError> {
        let subscription = server.catalog.subscribe(&name.path).ok_or_else(too_many_services)?;
        Ok(Topic {
            name,
            subscription,
            sent,
            base: None,
        })
    }

    /// The current revision and list.
    fn read(&mut self, member: &MemberHandle) -> (i64, Arc<ServiceInstances>) {
        let instances = self.subscription.instances();
        match self.name.subject {
            TopicSubject::Document => (documents::revision(member, &self.name.path.directory), instances),
            _ => (instances.revision, instances),
        }
    }

    fn encode(&self, member: &MemberHandle, instances: &ServiceInstances, has_deltas: bool) -> Bytes {
        let TopicName { subject, path, .. } = &self.name;
        let select: InstanceSelector = match subject {
            TopicSubject::Interfaces => return to_json(&interfaces::read(member, path)).into(),
            TopicSubject::Document => return to_json(&documents::read(member, &path.directory)).into(),
            TopicSubject::Service if !has_deltas => return encode(member, path, instances).into(),
            TopicSubject::Service => |list| list.visible_to(ClientProtocol::Http).collect(),
            TopicSubject::Application => |list| list.dubbo_applications().collect(),
        };
        let base = self.base.as_deref();
        let key = format!("http {subject:?} {:?}", base.map(|base| base.revision));
        instances.encoded(&key, |instances| encode_since(path, base, instances, select))
    }
}

impl Drop for EventStream {
    fn drop(&mut self) {
        for topic in &self.topics {
            self.server.api.list_reads.forget(
                orana_access::Frontend::Http,
                self.server.client,
                topic.name.path.names(),
            );
        }
    }
}

impl EventStream {
    async fn start(server: InstanceServer, topics: Vec<Topic>, query: &EventQuery) -> Result<Response, ApiError> {
        let lease = match &query.lease {
            Some(path) => Some(LeaseBinding::new(&server, path).await?),
            None => None,
        };
        Ok(EventStream {
            topics,
            has_deltas: query.deltas,
            has_started: false,
            lease,
            server,
        }
        .into_response())
    }

    fn into_response(self) -> Response {
        let first = stream::iter([Ok::<_, Infallible>(RETRY.as_bytes().to_vec())]);
        let events = stream::unfold(self, |mut events| async move {
            let part = events.next().await;
            if let Some(lease) = &mut events.lease {
                lease.is_released = part.is_none();
            }
            Some((Ok(part?), events))
        });
        let headers = [
            (header::CONTENT_TYPE, "text/event-stream"),
            (header::CACHE_CONTROL, "no-cache"),
        ];
        (headers, Body::from_stream(first.chain(events))).into_response()
    }

    /// Waits for the next events, or for the next comment. Returns `None` when the client must connect to
    /// another member.
    async fn next(&mut self) -> Option<Vec<u8>> {
        loop {
            if !self.server.caller.is_current() {
                return None;
            }
            match self.due_events() {
                DueEvents::Some(events) => return Some(events),
                DueEvents::Later => continue,
                DueEvents::None => {}
            }
            let changes = self
                .topics
                .iter_mut()
                .map(|topic| Box::pin(topic.subscription.changed()));
            let mut changes: FuturesUnordered<_> = changes.collect();
            let keepalive = if self.lease.is_some() {
                LEASE_KEEPALIVE_INTERVAL
            } else {
                KEEPALIVE_INTERVAL
            };
            tokio::select! {
                Some(()) = changes.next() => {}
                Some(()) = OptionFuture::from(self.lease.as_ref().map(LeaseBinding::ended)) => return None,
                () = tokio::time::sleep(keepalive) => {
                    return self.server.member.removal().is_none().then(|| KEEPALIVE.as_bytes().to_vec());
                }
                _ = self.server.stopping.wait_for(|stopping| *stopping) => return None,
            }
        }
    }

    fn due_events(&mut self) -> DueEvents {
        // The lists below contain at least the changes up to this one. Later changes wait, because an earlier
        // one of another service could be missing.
        let complete = applied_commands(&self.server);
        let (mut due, mut has_later) = (Vec::new(), false);
        for topic in &mut self.topics {
            let (revision, instances) = topic.read(&self.server.member);
            if revision > complete {
                has_later = true;
                continue;
            }
            if topic.sent != Some(revision) || !self.has_started {
                self.server
                    .record_read(self.server.client.port(), &topic.name.path, complete);
            }
            if topic.sent.replace(revision) != Some(revision) {
                let data = topic.encode(&self.server.member, &instances, self.has_deltas);
                due.push((revision, &topic.name.text, data));
            }
            topic.base = self.has_deltas.then_some(instances);
        }
        self.has_started = true;
        due.sort_by_key(|(revision, ..)| *revision);
        let mut events = Vec::new();
        for (revision, name, data) in &due {
            if self.has_deltas {
                events.extend(format!("event: {name}\n").bytes());
            }
            events.extend(format!("id: {revision}\ndata: ").bytes());
            events.extend_from_slice(data);
            events.extend(b"\n\n");
        }
        match (events.is_empty(), has_later) {
            (false, _) => DueEvents::Some(events),
            (true, true) => DueEvents::Later,
            (true, false) => DueEvents::None,
        }
    }
}

/// What a client does not have yet.
enum DueEvents {
    Some(Vec<u8>),
    /// There are changes, but their order is not known before the next attempt.
    Later,
    None,
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn topics_name_services() {
        let parse = |topics: &str| {
            let paths = parse_topics(topics).ok()?;
            Some(
                paths
                    .iter()
                    .map(|name| name.path.service().to_owned())
                    .collect::<Vec<_>>(),
            )
        };
        assert_eq!(
            parse("service:shop,service:a:b"),
            Some(vec!["shop".into(), "a:b".into()])
        );
        for wrong in ["", "shop", "service:", "service:a,", "service:a,b", "config:a"] {
            assert_eq!(parse(wrong), None, "{wrong}");
        }
        assert_eq!(parse(&vec!["service:a"; MAX_TOPICS + 1].join(",")), None);
    }
}
