//! Server-sent events for operators. The data of a topic are the answer of one request, sent when it differs
//! from the previous one. So a client that resumes needs only the newest state.

use std::convert::Infallible;
use std::sync::Arc;
use std::time::Instant;

use axum::response::sse::{Event, KeepAlive};
use axum::response::{IntoResponse, Response, Sse};
use futures_util::{StreamExt, stream};
use orana_access::{Caller, StreamPermit};
use orana_api::change_subject::ChangeSubject;
use orana_api::drains::{DrainStatus, GetDrain};
use orana_api::overview::{GetOverview, Overview};
use orana_api::services::{GetService, ListServices, ServiceDetails, ServiceList};
use orana_core::Revision;
use orana_transport::http::timeouts::{KEEPALIVE_INTERVAL, RECONNECT_DELAY, STREAM_CHECK_INTERVAL};
use orana_transport::{ApiError, ApiResult};
use serde::Serialize;

use crate::{ChangeFilter, Diagnostics};

const MAX_TOPICS: usize = 16;
/// After an expensive answer, a topic rests this many times as long as the answer took.
const REST_FACTOR: u32 = 10;
#[derive(Clone, Debug, PartialEq)]
enum Topic {
    Revision,
    Overview,
    Services,
    Service(String),
    Drain(String),
    /// Its answer is the revision of the last write that concerns the subject.
    Changes(ChangeSubject),
}

/// The answer behind a topic.
#[derive(Clone, PartialEq, Serialize)]
#[serde(untagged)]
enum TopicResponse {
    Revision {
        revision: Revision,
    },
    Overview(Overview),
    Services(ServiceList),
    Service(Box<ServiceDetails>),
    Drain(Box<DrainStatus>),
    Failure {
        status: u16,
        detail: String,
        revision: Revision,
    },
}

#[derive(Serialize)]
struct TopicEvent<'a> {
    topic: &'a str,
    #[serde(flatten)]
    response: &'a TopicResponse,
}

struct WatchedTopic {
    name: String,
    topic: Topic,
    sent: Option<TopicResponse>,
    /// Whether the answer may differ from `sent`.
    is_due: bool,
    /// The topic is not read again before this time.
    rests_until: Instant,
    /// Of [`Topic::Changes`], with the time at which it was made.
    filter: Option<(ChangeFilter, Instant)>,
}

struct TopicStream {
    diagnostics: Arc<Diagnostics>,
    caller: Caller,
    topics: Vec<WatchedTopic>,
    /// The revision at which the topics were last read.
    revision: Option<Revision>,
    /// The generation of the services at that time, if this member had provisional changes.
    generation: Option<u64>,
    refreshed_at: Instant,
    _permit: StreamPermit,
}

impl Topic {
    fn parse(name: &str) -> Option<Topic> {
        match name.split_once(':').unwrap_or((name, "")) {
            ("revision", "") => Some(Topic::Revision),
            ("overview", "") => Some(Topic::Overview),
            ("services", "") => Some(Topic::Services),
            ("service", id) => Some(Topic::Service(id.to_owned())),
            ("drain", address) => Some(Topic::Drain(address.to_owned())),
            _ => ChangeSubject::parse(name).map(Topic::Changes),
        }
    }

    /// Whether the answer is only a revision, which tells the client to read something else again.
    fn is_signal(&self) -> bool {
        matches!(self, Topic::Revision | Topic::Changes(_))
    }
}

impl TopicResponse {
    fn set_revision(&mut self, new: Revision) {
        match self {
            TopicResponse::Revision { revision } | TopicResponse::Failure { revision, .. } => *revision = new,
            TopicResponse::Overview(overview) => overview.revision = new,
            TopicResponse::Services(list) => list.page.revision = new,
            TopicResponse::Service(service) => service.revision = new,
            TopicResponse::Drain(status) => status.drain.revision = new,
        }
    }
}

impl WatchedTopic {
    /// The answer at `revision`.
    async fn read(
        &mut self,
        diagnostics: &Arc<Diagnostics>,
        caller: &Caller,
        revision: Revision,
    ) -> ApiResult<TopicResponse> {
        diagnostics.kernel.prepare_request(false).await?;
        Ok(match self.topic.clone() {
            Topic::Revision => TopicResponse::Revision { revision },
            Topic::Changes(subject) => {
                let (filter, made_at) = match self.filter.take() {
                    Some((filter, made_at)) if made_at.elapsed() < KEEPALIVE_INTERVAL => (filter, made_at),
                    _ => (diagnostics.change_filter(caller, &subject).await?, Instant::now()),
                };
                let revision = diagnostics.last_change(caller, &filter);
                self.filter = Some((filter, made_at));
                TopicResponse::Revision { revision }
            }
            Topic::Overview => TopicResponse::Overview(diagnostics.overview(caller, GetOverview::default()).await?),
            Topic::Services => {
                TopicResponse::Services(diagnostics.list_services(caller, ListServices::default()).await?)
            }
            Topic::Service(id) => {
                let request = GetService {
                    id,
                    ..GetService::default()
                };
                TopicResponse::Service(diagnostics.get_service(caller, request).await?.into())
            }
            Topic::Drain(address) => TopicResponse::Drain(
                diagnostics
                    .features
                    .deployments
                    .get_drain(
                        caller,
                        GetDrain {
                            address,
                            ..GetDrain::default()
                        },
                    )
                    .await?
                    .into(),
            ),
        })
    }

    /// The event for an answer, unless it differs from the previous one in its revision only.
    fn update(&mut self, mut response: TopicResponse, revision: Revision) -> Option<Event> {
        if !self.topic.is_signal() {
            response.set_revision(revision);
            if let Some(sent) = &mut self.sent {
                sent.set_revision(revision);
            }
        }
        if self.sent.as_ref() == Some(&response) {
            return None;
        }
        let data = TopicEvent {
            topic: &self.name,
            response: self.sent.insert(response),
        };
        Event::default().id(revision.to_string()).json_data(data).ok()
    }
}

impl TopicStream {
    /// The events of the next round. `None` if the server stops, or the account has changed.
    async fn next(mut self) -> Option<(Vec<Event>, TopicStream)> {
        if self.revision.is_some() {
            tokio::select! {
                () = tokio::time::sleep(STREAM_CHECK_INTERVAL) => {}
                () = self.diagnostics.kernel.stopped() => return None,
            }
        }
        if !self.caller.is_current() {
            return None;
        }
        let revision = self.diagnostics.kernel.revision();
        let generation = {
            let kernel = &self.diagnostics.kernel;
            kernel.members().is_provisional().then(|| kernel.service_generation())
        };
        let has_provisional_change = std::mem::replace(&mut self.generation, generation) != generation;
        let is_due = self.revision != Some(revision)
            || has_provisional_change
            || self.refreshed_at.elapsed() > KEEPALIVE_INTERVAL;
        if is_due {
            self.revision = Some(revision);
            self.refreshed_at = Instant::now();
        }
        let mut events = Vec::new();
        for watched in &mut self.topics {
            // A drain proceeds without writes, and an operator waits for it.
            let is_drain = matches!(watched.topic, Topic::Drain(_));
            watched.is_due |= is_due;
            // The event repeats the revision, which does not count such a change.
            if has_provisional_change && watched.topic.is_signal() {
                watched.sent = None;
            }
            let started = Instant::now();
            if !is_drain && (!watched.is_due || started < watched.rests_until) {
                continue;
            }
            let response = watched.read(&self.diagnostics, &self.caller, revision).await;
            watched.is_due = false;
            watched.rests_until = started + (started.elapsed() * REST_FACTOR).min(KEEPALIVE_INTERVAL);
            let response = response.unwrap_or_else(|error| TopicResponse::Failure {
                status: error.code().status().as_u16(),
                detail: error.to_string(),
                revision,
            });
            events.extend(watched.update(response, revision));
        }
        Some((events, self))
    }
}

/// Whether a topic belongs to operators. `service:NAME` of a plain service is the list of its instances.
pub fn is_operator_topic(name: &str) -> bool {
    match Topic::parse(name) {
        Some(Topic::Service(id)) => id.matches(':').count() == 2 && id.contains('.'),
        topic => topic.is_some(),
    }
}

impl Diagnostics {
    /// Streams the topics `overview`, `services`, `service:ID`, `drain:ADDRESS`, `changes:SUBJECT` and `revision`, at most
    /// four events per second each. `last_id` is the `Last-Event-ID` of the client.
    pub fn stream_topics(
        self: &Arc<Self>,
        caller: Caller,
        topics: &str,
        last_id: Option<Revision>,
    ) -> Result<Response, ApiError> {
        let parse = |name: &str| {
            Some(WatchedTopic {
                name: name.to_owned(),
                topic: Topic::parse(name)?,
                sent: None,
                is_due: false,
                rests_until: Instant::now(),
                filter: None,
            })
        };
        let topics: Option<Vec<_>> = topics.split(',').map(parse).collect();
        let Some(topics) = topics.filter(|topics| topics.len() <= MAX_TOPICS) else {
            let expected =
                "expected at most 16 of `overview`, `services`, `service:ID`, `drain:ADDRESS`, `changes:SUBJECT`";
            return Err(ApiError::field("topics", expected));
        };
        let permit = self.topic_streams.try_acquire(&caller);
        let permit = permit.ok_or_else(|| ApiError::unavailable("too many streams are open"))?;
        // A greater id is older than a backup that was restored.
        let first = if last_id > Some(self.kernel.revision()) {
            Event::default().event("reset").data("{}")
        } else {
            Event::default().retry(RECONNECT_DELAY)
        };
        let topics = TopicStream {
            diagnostics: self.clone(),
            caller,
            topics,
            revision: last_id,
            generation: None,
            refreshed_at: Instant::now(),
            _permit: permit,
        };
        let later = stream::unfold(topics, |topics| Box::pin(topics.next())).flat_map(stream::iter);
        let events = stream::iter([first]).chain(later).map(Ok::<_, Infallible>);
        Ok(Sse::new(events).keep_alive(KeepAlive::new()).into_response())
    }
}
