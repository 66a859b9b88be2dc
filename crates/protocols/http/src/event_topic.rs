//! The topics of `/v1/events` for applications: their names, their revisions and their data.

use std::sync::Arc;

use bytes::Bytes;
use orana_catalog::{CatalogError, ListReader, Listing, ListingSubscription};
use orana_core::Revision;
use orana_member::{
    ClientShare, MemberHandle, PendingWakeups, Reservation, WatchEvent, WatchHandle, WatchKind, WatchObserver,
};
use orana_state::ServiceDirectory;
use orana_transport::ApiError;
use tokio::sync::Notify;

use crate::document_topic::DocumentTopic;
use crate::documents::Document;
use crate::instance_list::{encode, encode_since, to_json};
use crate::instance_server::InstanceServer;
use crate::interfaces::RegistryRoot;

/// Something that the client follows.
pub(crate) struct Topic {
    /// As the client has written it.
    pub(crate) name: Box<str>,
    /// The revision that the client has.
    sent: Option<Revision>,
    source: TopicSource,
    _reservation: Reservation,
}

enum TopicSource {
    List(WatchedList),
    /// The names of the interfaces below this directory.
    Interfaces(RegistryRoot),
    Document(DocumentTopic),
}

struct WatchedList {
    reader: ListReader,
    subscription: ListingSubscription,
    /// The latest reading.
    listing: Arc<Listing>,
    /// The list that the client has, if it gets deltas.
    base: Option<Arc<Listing>>,
    /// The revision of a list that was too large to send.
    skipped: Option<Revision>,
}

/// Reports changes of the nodes behind all topics of one stream.
pub(crate) struct NodeWatches {
    changes: Arc<NodeChanges>,
    handle: WatchHandle,
    /// Of the whole stream.
    share: ClientShare,
}

#[derive(Default)]
struct NodeChanges(Notify);

impl WatchObserver for NodeChanges {
    fn notify(&self, _: &WatchEvent<'_>, _: &mut PendingWakeups) {
        self.0.notify_one();
    }
}

impl NodeWatches {
    pub(crate) fn new(member: &MemberHandle, share: ClientShare) -> NodeWatches {
        let changes = Arc::<NodeChanges>::default();
        NodeWatches {
            handle: member.register_observer(changes.clone()),
            changes,
            share,
        }
    }

    fn watch(&self, node: Option<&str>) {
        if let Some(path) = node {
            self.handle.add(path, WatchKind::Persistent);
        }
    }

    /// Completes after a change since the previous call.
    pub(crate) async fn changed(&self) {
        self.changes.0.notified().await;
    }
}

impl Topic {
    /// Starts to follow the topic with this name.
    pub(crate) fn subscribe(server: &InstanceServer, nodes: &NodeWatches, name: &str) -> Result<Topic, ApiError> {
        let share = &nodes.share;
        let reservation = share.reserve_subscription(name.len()).map_err(CatalogError::from)?;
        let source = match name.split_once(':') {
            Some(("service", service)) => WatchedList::subscribe(server, share, service, ListReader::Http)?,
            // The instances of a Dubbo application, even if plain instances have the same name.
            Some(("application", service)) => {
                WatchedList::subscribe(server, share, service, ListReader::DubboApplications)?
            }
            Some(("interfaces", root)) => {
                let root = RegistryRoot::new(server, "topics", root)?;
                // Other namespaces have no node. A stream reads its topics again with each keepalive.
                nodes.watch(root.node());
                TopicSource::Interfaces(root)
            }
            Some(("document", path)) => {
                let document = Document::find(server, "topics", path)?;
                nodes.watch(document.node());
                let changes = nodes.changes.clone();
                let on_change = move || changes.0.notify_one();
                TopicSource::Document(DocumentTopic::subscribe(server, share, document, on_change)?)
            }
            _ => {
                return Err(ApiError::field(
                    "topics",
                    "expected `service:NAME`, several with commas",
                ));
            }
        };
        Ok(Topic {
            name: name.into(),
            sent: None,
            source,
            _reservation: reservation,
        })
    }

    /// Reads the topic, and returns its revision.
    pub(crate) fn read(&mut self, member: &MemberHandle) -> Revision {
        match &mut self.source {
            TopicSource::List(list) => {
                list.listing = list.subscription.listing();
                list.listing.revision
            }
            TopicSource::Interfaces(root) => root.revision(member),
            TopicSource::Document(document) => document.read(self.sent),
        }
    }

    /// The revision that the client has.
    pub(crate) fn sent(&self) -> Option<Revision> {
        self.sent
    }

    pub(crate) fn set_sent(&mut self, revision: Option<Revision>) {
        self.sent = revision;
        if let Some(document) = self.document() {
            document.record_sent(revision);
        }
    }

    pub(crate) fn document(&self) -> Option<&DocumentTopic> {
        match &self.source {
            TopicSource::Document(document) => Some(document),
            _ => None,
        }
    }

    /// The document, if it is a config of which the client has no version yet.
    pub(crate) fn unread_config(&mut self) -> Option<&mut DocumentTopic> {
        match &mut self.source {
            TopicSource::Document(document) if self.sent.is_none() && document.is_config() => Some(document),
            _ => None,
        }
    }

    /// The directory of a list of instances.
    pub(crate) fn directory(&self) -> Option<&ServiceDirectory> {
        match &self.source {
            TopicSource::List(list) => Some(&list.listing.directory),
            _ => None,
        }
    }

    /// Whether provisional registrations can change the topic, although [`Topic::list_changed`] does not report it.
    pub(crate) fn watches_names(&self) -> bool {
        matches!(self.source, TopicSource::Interfaces(_))
    }

    /// The data of an event for the latest reading.
    pub(crate) fn encode(&mut self, server: &InstanceServer, has_deltas: bool) -> Bytes {
        match &mut self.source {
            TopicSource::List(list) if list.reader == ListReader::Http && !has_deltas => {
                encode(server.catalog(), &list.listing).into()
            }
            TopicSource::List(list) => encode_since(server.catalog(), list.base.as_deref(), &list.listing, list.reader),
            TopicSource::Interfaces(root) => to_json(&root.read(server.member())).into(),
            TopicSource::Document(document) => to_json(&document.take_unsent()).into(),
        }
    }

    /// The client has not received the latest reading. Its next event has the whole list.
    pub(crate) fn forget_base(&mut self) {
        if let TopicSource::List(list) = &mut self.source {
            list.base = None;
            list.skipped = Some(list.listing.revision);
        }
    }

    /// The next delta starts from the latest reading.
    pub(crate) fn keep_as_base(&mut self) {
        if let TopicSource::List(list) = &mut self.source
            && list.skipped != Some(list.listing.revision)
        {
            list.base = Some(list.listing.clone());
        }
    }

    /// Completes after a change of a list. [`NodeWatches`] reports those of the other topics.
    pub(crate) fn list_changed(&mut self) -> Option<impl Future<Output = ()>> {
        match &mut self.source {
            TopicSource::List(list) => Some(list.subscription.changed()),
            _ => None,
        }
    }
}

impl WatchedList {
    fn subscribe(
        server: &InstanceServer,
        share: &ClientShare,
        service: &str,
        reader: ListReader,
    ) -> Result<TopicSource, ApiError> {
        let directory = server.service_directory("topics", service)?;
        let mut subscription = server.catalog().subscribe(&server.caller, share, &directory)?;
        Ok(TopicSource::List(WatchedList {
            reader,
            listing: subscription.listing(),
            subscription,
            base: None,
            skipped: None,
        }))
    }
}
