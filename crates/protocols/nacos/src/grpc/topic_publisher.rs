//! The task that reads one subscribed service after its changes, as often as the member's pacing policy allows.
//!
//! A new subscriber gets the list as a push, too. When the Java client subscribes again on a new connection, it
//! drops the response (`RedoScheduledTask`), and would miss each change during its absence. An empty
//! list waits: after a loss of data, a consumer can be back before its providers, and its old list is still right.

use std::sync::Arc;
use std::time::Duration;

use orana_catalog::Catalog;
use orana_member::simulation::{Bug, has_bug};
use orana_member::{PushCost, TopicPace};
use tokio::time::{Instant, sleep_until};

use super::cursor::ListVersion;
use super::response::{ListMessage, next_push_id};
use super::service_topic::{PublishedList, ServiceTopic};
use crate::naming::{NameStyle, NamingError, NamingSubscription};

/// How long after its first subscription a service without instances is pushed as empty. Clients reconnect and
/// register again within that time.
pub(super) const EMPTY_LIST_DELAY: Duration = Duration::from_secs(15);

pub(super) struct TopicPublisher {
    topic: Arc<ServiceTopic>,
    changes: NamingSubscription,
    catalog: Arc<Catalog>,
    pace: TopicPace,
    /// The subscribers that have not had their first push.
    newcomers: Vec<u64>,
    empty_list_from: Instant,
    /// The content and the length of the previous reading.
    previous: Option<(u64, usize)>,
}

impl TopicPublisher {
    pub(super) fn new(topic: Arc<ServiceTopic>, changes: NamingSubscription, catalog: Arc<Catalog>) -> TopicPublisher {
        TopicPublisher {
            topic,
            changes,
            catalog,
            pace: TopicPace::default(),
            newcomers: Vec::new(),
            empty_list_from: Instant::now() + EMPTY_LIST_DELAY,
            previous: None,
        }
    }

    /// Runs until it is dropped.
    pub(super) async fn run(mut self) {
        let mut time_setbacks = self.catalog.member().time_setbacks();
        loop {
            let has_changed = tokio::select! {
                biased;
                // The Java client stores a list with an older timestamp, but does not pass it to the application. Repeat
                // the current list, so that the one it skips is not the next change.
                Ok(()) = time_setbacks.changed(), if !has_bug(Bug::IgnoredTimeSetback) => {
                    self.topic.reset_subscribers();
                    // Even an empty list cannot wait, or the client would skip the list with the first provider.
                    self.empty_list_from = Instant::now();
                    false
                }
                () = self.changes.changed() => true,
                () = self.topic.has_newcomers.notified() => false,
                () = sleep_until(self.empty_list_from), if !self.newcomers.is_empty() => false,
            };
            let caused_at = std::time::Instant::now();
            if has_changed {
                let due = self.catalog.member().push_pacer().due(&self.pace, caused_at);
                if due > caused_at {
                    tokio::time::sleep(due - caused_at).await;
                }
            }
            if let Err(error) = self.publish(has_changed, caused_at).await {
                tracing::warn!(%error, service = %self.topic.id.service, "cannot read a list for its subscribers");
            }
        }
    }

    async fn publish(&mut self, has_changed: bool, caused_at: std::time::Instant) -> Result<(), NamingError> {
        let id = &self.topic.id;
        self.newcomers.extend(self.topic.take_newcomers());
        let revision = self.catalog.revision();
        let list = self.changes.current(&id.filter(), NameStyle::Plain).await?;
        if has_bug(Bug::LostPush) && self.previous.is_some_and(|(_, bytes)| list.len() < bytes) {
            self.topic.skip_list(&std::mem::take(&mut self.newcomers));
            return Ok(());
        }
        let content = list.content_hash();
        let previous = self.previous.replace((content, list.len()));
        // The read for a new subscriber can include a change that has not woken this task yet.
        let is_news = has_changed || previous.is_some_and(|(previous, _)| previous != content);
        if !is_news && Instant::now() < self.empty_list_from && list.has_no_hosts() {
            return Ok(());
        }
        let newcomers = std::mem::take(&mut self.newcomers);
        let serial = list.serial;
        let encoding_cost = PushCost::of_encoding(list.len());
        // A new subscriber also needs a new message, because its previous member may have sent a later timestamp.
        let push_id = next_push_id();
        let sending_cost = match ListMessage::push(push_id, &id.service, list) {
            Ok(message) => {
                let list = PublishedList {
                    version: ListVersion { content, revision },
                    serial,
                    push_id,
                    message,
                    caused_at,
                };
                self.topic.publish(list, &newcomers)
            }
            Err(error) => {
                tracing::error!("{error}; its subscribers keep their previous list");
                self.topic.skip_list(&newcomers);
                None
            }
        };
        if is_news {
            let cost = encoding_cost + sending_cost.unwrap_or_default();
            let now = std::time::Instant::now();
            self.catalog
                .member()
                .push_pacer()
                .record(&mut self.pace, cost, now, now);
        }
        Ok(())
    }
}
