//! The topics that a session follows, and the revisions that it knows. Makes the decisions for
//! `connection_loop.rs`. Does no I/O.

use std::collections::BTreeMap;
use std::sync::Arc;

use orana_api::instances::{InstanceList, InterfaceList, TopicPosition};
use orana_core::registry::tree;
use orana_core::{Revision, ServiceUrl, UrlPool};

use super::connection::RequestFailure;
use super::event_stream::ServerEvent;
use super::settings::OranaSettings;
use crate::backend::child_list::{ChildChange, ChildList};
use crate::backend::watch_list::{SourceList, SourceLocation, WatchDelta, WatchList};
use crate::backend::{ReadySender, SnapshotSender};
use crate::query::ServiceQuery;
use crate::snapshot::SkippedEntries;

/// Starts a watch.
pub(super) enum SubscribeRequest {
    Query(ServiceQuery, SnapshotSender, ReadySender),
    Topic(String, Box<dyn TopicListener>, ReadySender),
}

/// Receives the events of a topic. The first event is complete, later ones can be deltas.
pub(crate) trait TopicListener: Send + Sync {
    /// Processes the JSON of an event.
    fn receive(&mut self, data: &[u8]) -> Result<(), serde_json::Error>;

    /// Whether the subscriber has left.
    fn is_closed(&self) -> bool;

    /// Whether no quorum has confirmed the latest event.
    fn is_provisional(&self) -> bool {
        false
    }

    /// Why the subscriber cannot use the latest event.
    fn rejection(&self) -> Option<String> {
        None
    }
}

/// A listener, and its caller until the first event.
type WaitingListener = (Box<dyn TopicListener>, Option<ReadySender>);

/// The URLs in a directory of the registry.
struct DirectoryList {
    exists: bool,
    urls: ChildList,
}

impl DirectoryList {
    fn new(pool: Arc<UrlPool>) -> DirectoryList {
        DirectoryList {
            exists: false,
            urls: ChildList::new(pool),
        }
    }

    /// Returns whether the list has changed.
    fn apply(&mut self, list: &InstanceList) -> bool {
        let is_new = std::mem::replace(&mut self.exists, list.known) != list.known;
        let ids = list.instances.iter().map(|instance| instance.id.as_str());
        let Some(removed) = &list.removed else {
            return self.urls.replace_all(ids) || is_new;
        };
        let changes = removed
            .iter()
            .map(|id| ChildChange::Removed(id))
            .chain(ids.map(ChildChange::Added));
        changes.fold(is_new, |changed, change| self.urls.apply(change) | changed)
    }
}

impl SourceList<Arc<str>> for DirectoryList {
    fn exists(&self) -> bool {
        self.exists
    }

    fn urls(&mut self) -> Arc<[ServiceUrl]> {
        self.urls.urls()
    }

    fn add_skipped(&self, directory: &Arc<str>, skipped: &mut SkippedEntries) {
        self.urls.add_skipped(skipped, || directory.to_string());
    }
}

/// All subscriptions of one session.
pub(super) struct SessionSubscriptions {
    settings: Arc<OranaSettings>,
    pool: Arc<UrlPool>,
    /// By directory.
    lists: WatchList<Arc<str>, DirectoryList>,
    /// The topics of the event stream, with the revision of the last event.
    topics: BTreeMap<String, Option<Revision>>,
    /// The rejections that the server has learned with the request for the event stream.
    reported: BTreeMap<String, TopicPosition>,
    /// Whether the event stream lacks a topic, or `reported` is out of date.
    needs_new_stream: bool,
    interfaces: Option<Vec<String>>,
    listeners: BTreeMap<String, Vec<WaitingListener>>,
}

impl SessionSubscriptions {
    pub(super) fn new(settings: Arc<OranaSettings>) -> SessionSubscriptions {
        SessionSubscriptions {
            settings,
            pool: Arc::new(UrlPool::new()),
            listeners: BTreeMap::new(),
            lists: WatchList::default(),
            topics: BTreeMap::new(),
            reported: BTreeMap::new(),
            needs_new_stream: false,
            interfaces: None,
        }
    }

    /// The body of the request for the next event stream.
    pub(super) fn start_stream(&mut self) -> Vec<u8> {
        self.needs_new_stream = false;
        self.reported = self.rejections();
        let position = |topic, revision: &Option<Revision>| {
            let rejected = self.reported.get(topic).cloned();
            rejected.or(revision.map(TopicPosition::Received))
        };
        let positions = self
            .topics
            .iter()
            .map(|(topic, revision)| (topic, position(topic, revision)));
        // Texts and numbers can always be encoded.
        serde_json::to_vec(&BTreeMap::from_iter(positions)).unwrap_or_default()
    }

    /// A rejection is a part of the request for a stream, so the next member learns it too after a failover.
    pub(super) fn review_rejections(&mut self) {
        self.needs_new_stream |= self.rejections() != self.reported;
    }

    /// Asks again for the topics that no quorum has confirmed.
    pub(super) fn reread_provisional(&mut self) {
        for (topic, listeners) in &self.listeners {
            if listeners.iter().any(|(listener, _)| listener.is_provisional()) {
                self.topics.insert(topic.clone(), None);
                self.needs_new_stream = true;
            }
        }
    }

    fn rejections(&self) -> BTreeMap<String, TopicPosition> {
        let rejection = |(topic, listeners): (&String, &Vec<WaitingListener>)| {
            let rejected = listeners.iter().find_map(|(listener, _)| listener.rejection())?;
            let revision = (*self.topics.get(topic)?)?;
            Some((topic.clone(), TopicPosition::Rejected { revision, rejected }))
        };
        self.listeners.iter().filter_map(rejection).collect()
    }

    pub(super) fn settings(&self) -> &OranaSettings {
        &self.settings
    }

    pub(super) fn topics(&self) -> Vec<String> {
        self.topics.keys().cloned().collect()
    }

    /// The topics that have had no event yet.
    pub(super) fn unread_topics(&self) -> Vec<String> {
        self.topics
            .iter()
            .filter(|(_, revision)| revision.is_none())
            .map(|(topic, _)| topic.clone())
            .collect()
    }

    /// Drops a topic that the server refuses, and tells its subscribers.
    pub(super) fn reject(&mut self, topic: &str, failure: &RequestFailure) {
        let error = self.settings.request_error("cannot watch", topic, failure);
        self.topics.remove(topic);
        for ready in self
            .listeners
            .remove(topic)
            .into_iter()
            .flatten()
            .filter_map(|(_, ready)| ready)
        {
            // The caller may have stopped waiting.
            let _ = ready.send(Err(error.clone()));
        }
        if let Some(directory) = topic.strip_prefix("service:") {
            let delta = self.lists.source_rejected(&directory.into(), &error);
            self.apply_delta(delta);
        }
    }

    /// Whether the event stream must be replaced.
    pub(super) fn needs_new_stream(&self) -> bool {
        self.needs_new_stream
    }

    pub(super) fn add(&mut self, request: SubscribeRequest) {
        match request {
            SubscribeRequest::Query(query, sender, ready) => self.add_query(query, sender, ready),
            SubscribeRequest::Topic(topic, listener, ready) => {
                self.needs_new_stream = true;
                self.topics.insert(topic.clone(), None);
                self.listeners.entry(topic).or_default().push((listener, Some(ready)));
            }
        }
    }

    fn add_query(&mut self, query: ServiceQuery, sender: SnapshotSender, ready: ReadySender) {
        let any_interface = query.any_interface();
        let locations = locations(&self.settings.root, query.interface(), &query);
        let id = self
            .lists
            .add_subscriber(query, sender, ready, any_interface.then_some(0));
        if any_interface {
            let topic = self.interfaces_topic();
            self.needs_new_stream |= !self.topics.contains_key(&topic);
            self.topics.entry(topic).or_default();
            return self.apply_interfaces();
        }
        let mut delta = WatchDelta::default();
        let pool = Arc::clone(&self.pool);
        for location in locations {
            let new_list = || DirectoryList::new(Arc::clone(&pool));
            self.lists.watch(id, location, new_list, &mut delta);
        }
        self.apply_delta(delta);
    }

    /// Applies an event. An unexpected document is an error of the server.
    pub(super) fn apply(&mut self, event: &ServerEvent) -> Result<(), serde_json::Error> {
        // The last subscriber may have left.
        let Some(revision) = self.topics.get_mut(&event.topic) else {
            return Ok(());
        };
        *revision = Some(event.id);
        if let Some(listeners) = self.listeners.get_mut(&event.topic) {
            for (listener, ready) in listeners {
                listener.receive(&event.data)?;
                if let Some(ready) = ready.take() {
                    let _ = ready.send(Ok(()));
                }
            }
        } else if let Some(directory) = event.topic.strip_prefix("service:").map(Arc::from) {
            if let Some(urls) = self.lists.list_mut(&directory) {
                let has_changed = urls.apply(&serde_json::from_slice(&event.data)?);
                self.lists.list_read(&directory, has_changed);
            }
        } else {
            self.interfaces = Some(serde_json::from_slice::<InterfaceList>(&event.data)?.interfaces);
            self.apply_interfaces();
        }
        Ok(())
    }

    /// Notifies subscribers of all changes since the last call.
    pub(super) fn notify(&mut self) {
        self.lists.notify();
    }

    /// Removes subscribers that have dropped their receiver. The next event stream will not have their
    /// topics.
    pub(super) fn remove_closed(&mut self) {
        let delta = self.lists.remove_closed();
        self.apply_delta(delta);
        if !self.lists.needs_names() && self.interfaces.take().is_some() {
            self.topics.remove(&self.interfaces_topic());
        }
        self.listeners.retain(|topic, listeners| {
            listeners.retain(|(listener, _)| !listener.is_closed());
            if listeners.is_empty() {
                self.topics.remove(topic);
            }
            !listeners.is_empty()
        });
    }

    fn apply_interfaces(&mut self) {
        let Some(interfaces) = &self.interfaces else { return };
        let (root, pool) = (&self.settings.root, &self.pool);
        let select = |query: &ServiceQuery| {
            let locations = interfaces.iter().map(|interface| locations(root, interface, query));
            locations.flatten().collect()
        };
        let delta = self
            .lists
            .apply_listing(0, select, || DirectoryList::new(Arc::clone(pool)));
        self.apply_delta(delta);
    }

    fn apply_delta(&mut self, delta: WatchDelta<Arc<str>>) {
        self.needs_new_stream |= !delta.start.is_empty();
        for directory in delta.start {
            self.topics.insert(service_topic(&directory), None);
        }
        for directory in delta.stop {
            self.topics.remove(&service_topic(&directory));
        }
    }

    fn interfaces_topic(&self) -> String {
        format!("interfaces:{}", self.settings.root)
    }
}

fn service_topic(directory: &str) -> String {
    format!("service:{directory}")
}

/// The directories of an interface that a query needs.
fn locations(root: &str, interface: &str, query: &ServiceQuery) -> Vec<SourceLocation<Arc<str>>> {
    let location = |category: &orana_core::Category| {
        let directory = tree::category_path(root, interface, category.name());
        (directory.into(), interface.into(), *category)
    };
    query.categories().iter().map(location).collect()
}
