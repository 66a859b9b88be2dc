//! Server-sent events for operators. The data of a topic are the answer of one request, sent when it differs
//! from the previous one. So a client that resumes needs only the newest state.

use std::convert::Infallible;
use std::sync::Arc;
use std::time::{Duration, Instant};

use axum::body::Body;
use axum::http::header;
use axum::response::{IntoResponse, Response};
use futures_util::stream;
use orana_access::Caller;
use orana_api::encode_segment;
use serde_json::{Value, json};
use tokio::sync::Semaphore;

use crate::paging::merge;
use crate::{AdminApi, ApiError, ApiRequest};

const MAX_TOPICS: usize = 16;
const CHECK_INTERVAL: Duration = Duration::from_millis(250);
/// Statistics change without a write. After this time, the stream reads its topics in any case.
const KEEPALIVE_INTERVAL: Duration = Duration::from_secs(15);
static STREAMS: Semaphore = Semaphore::const_new(500);

/// The request behind a topic. The topic `revision` has none.
fn path_of(topic: &str) -> Option<String> {
    match topic.split_once(':').unwrap_or((topic, "")) {
        ("revision", "") => Some(String::new()),
        ("now" | "services", "") => Some(format!("/v1/{topic}")),
        (kind @ ("service" | "drain"), id) => Some(format!("/v1/{kind}s/{}", encode_segment(id))),
        _ => None,
    }
}

struct TopicStream {
    api: Arc<AdminApi>,
    caller: Caller,
    /// Name, path and last data.
    topics: Vec<(String, String, Value)>,
    revision: Option<i64>,
}

impl TopicStream {
    async fn next(&mut self) -> Option<String> {
        let (started, mut events) = (Instant::now(), String::new());
        while events.is_empty() {
            if self.revision.is_some() && tokio::time::timeout(CHECK_INTERVAL, self.api.stopped()).await.is_ok()
                || !self.caller.is_current()
            {
                return None;
            }
            let (revision, is_due) = (self.api.revision(), started.elapsed() > KEEPALIVE_INTERVAL);
            let has_changed = self.revision.replace(revision) != Some(revision);
            for (name, path, sent) in self
                .topics
                .iter_mut()
                .filter(|(name, ..)| has_changed || is_due || name.starts_with("drain:"))
            {
                let data = match path.is_empty() {
                    true => json!({ "revision": revision }),
                    false => match self
                        .api
                        .call("GET", path, ApiRequest::new(self.caller.clone(), Value::Null))
                        .await
                    {
                        Ok(answer) => merge(answer, json!({"revision": null})),
                        Err(error) => json!({"status": error.status.as_u16(), "detail": error.detail}),
                    },
                };
                if *sent != data {
                    events += &format!(
                        "id: {revision}\ndata: {}\n\n",
                        merge(data.clone(), json!({"topic": name, "revision": revision}))
                    );
                    *sent = data;
                }
            }
            events += if is_due { ":\n\n" } else { "" };
        }
        Some(events)
    }
}

impl AdminApi {
    /// Whether a topic belongs to this API. `service:NAME` of a plain service is the list of its instances.
    pub fn has_topic(topic: &str) -> bool {
        path_of(topic).is_some()
            && (!topic.starts_with("service:") || (topic.matches(':').count() == 3 && topic.contains('.')))
    }

    /// Streams the topics `now`, `services`, `service:ID`, `drain:ADDRESS` and `revision`, at most four
    /// events per second each. `last_id` is the `Last-Event-ID` of the client.
    ///
    /// # Errors
    /// If a topic is unknown, or too many streams are open.
    pub fn follow(self: &Arc<Self>, caller: Caller, topics: &str, last_id: Option<i64>) -> Result<Response, ApiError> {
        let topics: Option<Vec<_>> = topics
            .split(',')
            .map(|name| Some((name.to_owned(), path_of(name)?, Value::Null)))
            .collect();
        let invalid = || {
            ApiError::field(
                "topics",
                "expected at most 16 of `now`, `services`, `service:ID`, `drain:ADDRESS`",
            )
        };
        let topics = topics.filter(|topics| topics.len() <= MAX_TOPICS).ok_or_else(invalid)?;
        let permit = STREAMS
            .try_acquire()
            .map_err(|_| ApiError::unavailable("too many streams are open"))?;
        let first = if last_id > Some(self.revision()) {
            "event: reset\ndata: {}\n\n"
        } else {
            "retry: 1000\n\n"
        };
        let topics = TopicStream {
            api: self.clone(),
            caller,
            topics,
            revision: last_id,
        };
        let events = stream::unfold(
            (Some(first), topics, permit),
            |(first, mut topics, permit)| async move {
                let part = match first {
                    Some(first) => first.to_owned(),
                    None => topics.next().await?,
                };
                Some((Ok::<_, Infallible>(part), (None, topics, permit)))
            },
        );
        Ok((
            [
                (header::CONTENT_TYPE, "text/event-stream"),
                (header::CACHE_CONTROL, "no-cache"),
            ],
            Body::from_stream(events),
        )
            .into_response())
    }
}
