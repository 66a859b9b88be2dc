//! `/v1/events`: the changes of services as server-sent events. An event is made when the client can
//! receive it, so a slow client misses only lists that are out of date.
//!
//! The id of an event is the revision of its service. Revisions are numbers of commands, and events are sent
//! in their order, so the last id tells which changes a client has received of all its services. Provisional
//! changes have no such order. So a client that resumes by the last id gets the id 0 while the member has them.

use std::collections::{BTreeMap, BTreeSet};
use std::convert::Infallible;
use std::net::IpAddr;
use std::time::{Duration, Instant};

use axum::body::Body;
use axum::extract::Query;
use axum::extract::rejection::QueryRejection;
use axum::http::{HeaderMap, StatusCode};
use axum::response::sse::{Event, KeepAlive};
use axum::response::{IntoResponse, Response, Sse};
use futures_util::future::{BoxFuture, OptionFuture};
use futures_util::stream::{self, FuturesUnordered, StreamExt};
use orana_access::Role;
use orana_api::instances::TopicPosition;
use orana_core::Revision;
use orana_transport::ApiError;
use orana_transport::http::read_body;
use orana_transport::http::timeouts::{KEEPALIVE_INTERVAL, RECONNECT_DELAY};
use serde::Deserialize;
use tokio::sync::watch;

use crate::document_topic::DocumentTopic;
use crate::event_topic::{NodeWatches, Topic};
use crate::instance_server::{InstanceServer, NamespaceQuery, ReportedIdentity};
use crate::open_streams::StreamEntry;
use crate::shared_lease::LeaseBinding;

/// Maximum number of topics of one request.
const MAX_TOPICS: usize = 10_000;
/// Further events are made when the client has received this much.
const MAX_BATCH_BYTES: usize = 1 << 20;
/// The SDK ends a stream at a larger event, and with it all other subscriptions.
const MAX_EVENT_BYTES: usize = 60 << 20;
/// A client with a lease learns that from its renewals. Many proxies end a stream after a silent minute.
const LEASE_KEEPALIVE_INTERVAL: Duration = Duration::from_secs(50);
/// The parameters of a request.
#[derive(Deserialize, utoipa::IntoParams)]
#[into_params(parameter_in = Query)]
pub(crate) struct EventQuery {
    /// Such as `service:shop`, with commas between them.
    topics: Option<String>,
    /// Whether events have the name of their topic, and contain only the changes of a list.
    #[serde(default)]
    deltas: bool,
    /// The path of a lease that the stream belongs to.
    lease: Option<String>,
    /// The name of the client's application.
    application: Option<String>,
    /// The IP address by which canary releases and rollouts select the client; that of the connection if absent.
    #[param(value_type = Option<String>)]
    address: Option<IpAddr>,
}

/// The events of one client.
struct EventStream {
    server: InstanceServer,
    topics: Vec<Topic>,
    nodes: NodeWatches,
    has_deltas: bool,
    lease: Option<LeaseBinding>,
    has_started: bool,
    /// Whether the client resumes with `Last-Event-ID`, and not with the revision of each topic.
    resumes_by_id: bool,
    /// Whether the client can have a list with provisional changes.
    has_read_fork: bool,
    /// Set if a topic needs it.
    fork_changes: Option<watch::Receiver<()>>,
    /// Completes when the client must try another member.
    shed: BoxFuture<'static, ()>,
    _entry: StreamEntry,
}

/// What a client does not have yet.
struct DueEvents {
    events: Vec<Event>,
    /// Whether there are further changes, whose order is not known before the next attempt.
    has_later: bool,
}

/// Sends the list of each topic, and again after each change.
///
/// If the client names the last event that it has received, it gets only the later ones.
#[utoipa::path(
    get,
    path = "/v1/events",
    operation_id = "subscribe_to_topics",
    params(NamespaceQuery, EventQuery),
    responses(
        (status = 200, description = "Server-sent events.", body = String, content_type = "text/event-stream"),
    ),
)]
pub(crate) async fn subscribe_to_topics(
    server: InstanceServer,
    query: Result<Query<EventQuery>, QueryRejection>,
    headers: HeaderMap,
) -> Result<Response, ApiError> {
    let Query(query) = query?;
    let last: Option<Revision> = headers
        .get("last-event-id")
        .and_then(|id| id.to_str().ok()?.parse().ok());
    let names = query.topics.as_deref().unwrap_or_default();
    let operator_topics = &server.api.operator_topics;
    if !query.deltas && names.split(',').any(|name| operator_topics.includes(name)) {
        return operator_topics.stream(server.caller.clone(), names, last);
    }
    server.catch_up_with(last).await?;
    let is_behind = server.is_behind(last);
    // Otherwise a greater number is older than a backup that was restored.
    let last = last.filter(|last| is_behind || *last <= server.catalog().revision());
    let mut seen = BTreeSet::new();
    let names = names.split(',').filter(|name| seen.insert(*name)).collect();
    let mut stream = EventStream::new(server, names, &query).await?;
    stream.resumes_by_id = true;
    // One command can change several topics. If an earlier topic may have sent the last id, the connection
    // may have ended before the events of the later ones.
    let mut complete = last;
    for topic in &mut stream.topics {
        let revision = topic.read(stream.server.member());
        if is_behind {
            topic.set_sent(last);
        } else if topic.document().is_some_and(DocumentTopic::may_have_gone_back) {
            // The last ID does not tell which version the client has, so it gets the present one again.
        } else if revision >= Revision::ORIGIN && Some(revision) <= complete {
            // A lower revision is provisional, or that of something removed, which the client may have missed.
            topic.set_sent(Some(revision));
        }
        if Some(revision) >= last {
            complete = last.map(|last| Revision(last.0.saturating_sub(1)));
        }
    }
    Ok(stream.into_response())
}

/// Follows topics from known revisions.
///
/// The body has the topics, each with the revision that the client has, or `null`. Without topics, the stream
/// only shows whether the connection works. A client that could not use a revision of a config reports that by opening
/// its stream again, with `{"revision": 12, "rejected": "REASON"}` in place of the revision.
#[utoipa::path(
    post,
    path = "/v1/events",
    operation_id = "watch_revisions",
    params(NamespaceQuery, EventQuery),
    request_body = BTreeMap<String, TopicPosition>,
    responses(
        (status = 200, description = "Server-sent events.", body = String, content_type = "text/event-stream"),
    ),
)]
pub(crate) async fn watch_revisions(
    server: InstanceServer,
    query: Result<Query<EventQuery>, QueryRejection>,
    body: Body,
) -> Result<Response, ApiError> {
    let body = read_body(body).await?;
    let positions: BTreeMap<String, Option<TopicPosition>> = serde_json::from_slice(&body).map_err(|error| {
        let detail =
            format!("expected a JSON object such as {{\"service:shop\": 12, \"service:cart\": null}}: {error}");
        ApiError::of_status(StatusCode::BAD_REQUEST, detail)
    })?;
    let latest = positions.values().flatten().map(TopicPosition::revision).max();
    server.catch_up_with(latest).await?;
    let names = positions.keys().map(String::as_str).collect();
    let mut stream = EventStream::new(server, names, &query?.0).await?;
    for (topic, position) in stream.topics.iter_mut().zip(positions.values()) {
        topic.set_sent(position.as_ref().map(TopicPosition::revision));
        if let (Some(document), Some(TopicPosition::Rejected { revision, rejected })) = (topic.document(), position) {
            document.record_rejection(*revision, rejected);
        }
    }
    // A client without a revision can still have a newer version on its disk.
    let unread = Vec::from_iter(stream.topics.iter_mut().filter_map(Topic::unread_config));
    if !unread.is_empty() && !stream.server.catalog().confirm_current().await {
        for config in unread {
            config.is_provisional = true;
        }
    }
    // A rollback lowers the revision, so the client's revisions do not show whether this member has missed one.
    let mut documents = stream.topics.iter().filter_map(Topic::document);
    if documents.any(DocumentTopic::gets_canary) {
        stream.server.catalog().prepare_config_read().await?;
    }
    Ok(stream.into_response())
}

impl EventStream {
    async fn new(mut server: InstanceServer, names: Vec<&str>, query: &EventQuery) -> Result<EventStream, ApiError> {
        // Unlike the topics of operators on the same route, these carry exact content.
        server.caller = server.caller.assume(Role::Reader, "subscribe", "/v1/events")?;
        server.identity = ReportedIdentity {
            application: query.application.clone().unwrap_or_default(),
            address: query.address,
        };
        if names.len() > MAX_TOPICS {
            return Err(ApiError::field("topics", format_args!("expected at most {MAX_TOPICS}")));
        }
        let share = server.member().subscription_budget().share(server.client.ip());
        let nodes = NodeWatches::new(server.member(), share);
        let topics = names.into_iter().map(|name| Topic::subscribe(&server, &nodes, name));
        let topics: Vec<Topic> = topics.collect::<Result<_, _>>()?;
        let watches_names = topics.iter().any(Topic::watches_names);
        let lease = match &query.lease {
            Some(path) => Some(LeaseBinding::new(&server, path).await?),
            None => None,
        };
        let client = ("events", server.client.ip(), query.lease.clone());
        let lease_id = lease.as_ref().map(|binding| binding.lease);
        Ok(EventStream {
            _entry: server.api.streams.add(server.client, server.label(), lease_id),
            shed: Box::pin(server.member().shed(client)),
            fork_changes: watches_names.then(|| server.catalog().fork_changes()),
            server,
            topics,
            nodes,
            has_deltas: query.deltas,
            lease,
            has_started: false,
            resumes_by_id: false,
            has_read_fork: false,
        })
    }

    fn into_response(self) -> Response {
        let interval = if self.lease.is_some() {
            LEASE_KEEPALIVE_INTERVAL
        } else {
            KEEPALIVE_INTERVAL
        };
        let later = stream::unfold(self, |mut stream| async move {
            let events = stream.next().await;
            if let Some(lease) = &mut stream.lease {
                lease.is_released = events.is_none();
            }
            Some((stream::iter(events?), stream))
        });
        let events = stream::iter([Event::default().retry(RECONNECT_DELAY)]).chain(later.flatten());
        let keep_alive = KeepAlive::new().interval(interval);
        Sse::new(events.map(Ok::<_, Infallible>))
            .keep_alive(keep_alive)
            .into_response()
    }

    /// Waits for the next events. Returns `None` when the client must connect to another member.
    async fn next(&mut self) -> Option<Vec<Event>> {
        while self.server.caller.is_current() && self.server.member().removal().is_none() {
            let woken_at = Instant::now();
            let due = self.due_events();
            if !due.events.is_empty() {
                let delay = woken_at.elapsed();
                due.events
                    .iter()
                    .for_each(|_| self.server.api.traffic.record_push(delay));
                return Some(due.events);
            }
            if due.has_later {
                continue;
            }
            let lists = self.topics.iter_mut().filter_map(Topic::list_changed);
            let mut lists: FuturesUnordered<_> = lists.collect();
            tokio::select! {
                Some(()) = lists.next() => {}
                () = self.nodes.changed() => {}
                () = tokio::time::sleep(KEEPALIVE_INTERVAL) => {}
                Some(Ok(())) = OptionFuture::from(self.fork_changes.as_mut().map(watch::Receiver::changed)) => {}
                Some(()) = OptionFuture::from(self.lease.as_mut().map(LeaseBinding::ended)) => break,
                () = &mut self.shed => break,
                () = self.server.stopped() => break,
            }
        }
        None
    }

    fn due_events(&mut self) -> DueEvents {
        let server = &self.server;
        let lease = self.lease.as_ref().map(|binding| binding.lease);
        // The lists below contain at least the changes up to this one. Later changes wait, because an earlier
        // one of another service could be missing.
        let complete = server.catalog().revision();
        let record_read = |topic: &Topic| {
            if let Some(directory) = topic.directory() {
                server.record_read(server.client.port(), directory, complete, lease);
            }
        };
        // Documents follow the log, which can be ahead of the fork for any time.
        let is_provisional = server.member().is_provisional();
        let mut changed = Vec::new();
        let mut has_later = false;
        for topic in &mut self.topics {
            let revision = topic.read(server.member());
            if revision > complete && !is_provisional {
                has_later = true;
            } else if server.is_news(topic.sent(), revision) {
                changed.push((revision, topic));
            } else if topic.sent() == Some(revision) {
                if !self.has_started {
                    record_read(topic);
                }
                if self.has_deltas {
                    topic.keep_as_base();
                }
            }
        }
        self.has_started = true;
        let reads_fork = is_provisional || server.member().is_provisional();
        let hides_revisions = self.resumes_by_id && (reads_fork || self.has_read_fork);
        changed.sort_by_key(|(revision, _)| *revision);
        let mut events = Vec::new();
        let mut bytes = 0;
        for (revision, topic) in changed {
            if bytes >= MAX_BATCH_BYTES {
                has_later = true;
                break;
            }
            topic.set_sent(Some(revision));
            let data = topic.encode(server, self.has_deltas);
            bytes += data.len();
            if data.len() > MAX_EVENT_BYTES {
                topic.forget_base();
                events.push(skip_event(&topic.name, data.len()));
                continue;
            }
            record_read(topic);
            let mut event = Event::default();
            if self.has_deltas {
                event = event.event(&topic.name);
                topic.keep_as_base();
            }
            let id = if hides_revisions { Revision::ZERO } else { revision };
            events.push(event.id(id.to_string()).data(String::from_utf8_lossy(&data)));
        }
        self.has_read_fork = reads_fork || (self.has_read_fork && has_later);
        DueEvents { events, has_later }
    }
}

/// A comment in place of an event that is too large. The client keeps its list.
fn skip_event(topic: &str, bytes: usize) -> Event {
    let reason = format!("the list of {topic:?} has {bytes} bytes, and an event at most {MAX_EVENT_BYTES}");
    tracing::error!("{reason}: its subscribers keep their previous list; reduce the metadata of its instances");
    Event::default().comment(reason)
}

impl Drop for EventStream {
    fn drop(&mut self) {
        self.server
            .catalog()
            .list_reads
            .forget(&self.server.caller, self.server.client.port());
    }
}
