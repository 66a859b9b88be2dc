//! The instances of an application: the children of one node with their data. Only changed children are read
//! again.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use futures_util::future::{BoxFuture, FutureExt};
use futures_util::stream::{self, FuturesUnordered, StreamExt};
use orana_wire::discovery::{CuratorInstance, ServiceInstance};
use orana_zookeeper::{ReplyError, ZooKeeperClient};

use super::watches::{NodeEvent, NodeReader};
use crate::backend::zookeeper::node_watcher::watch_children_once;
use crate::discovery::instance_store::{InstanceFormat, InstanceList};
use crate::discovery::spring_metadata;
use crate::snapshot::SkippedEntries;

/// The number of children that are read at the same time.
const MAX_CONCURRENT_READS: usize = 64;

/// The children and their watches.
pub(super) struct InstanceNodes {
    path: String,
    format: InstanceFormat,
    /// The children by name. The error says why a child is not an instance.
    children: BTreeMap<String, Result<Arc<ServiceInstance>, Arc<str>>>,
    /// Completes when a child appears or disappears, or the connection ends.
    child_event: Option<NodeEvent>,
    /// Each returns the name of a child that has changed.
    data_events: FuturesUnordered<BoxFuture<'static, String>>,
}

impl InstanceNodes {
    pub(super) fn new(path: String, format: InstanceFormat) -> InstanceNodes {
        InstanceNodes {
            path,
            format,
            children: BTreeMap::new(),
            child_event: None,
            data_events: FuturesUnordered::new(),
        }
    }

    fn list(&self) -> InstanceList {
        let mut skipped = SkippedEntries::default();
        for (name, reason) in self
            .children
            .iter()
            .filter_map(|(name, child)| Some((name, child.as_ref().err()?)))
        {
            skipped.add(|| format!("{}/{name}: {reason}", self.path));
        }
        InstanceList {
            data_lost: false,
            instances: self.children.values().flatten().cloned().collect(),
            skipped,
        }
    }
}

impl NodeReader for InstanceNodes {
    type Value = Arc<InstanceList>;

    async fn read(&mut self, client: &ZooKeeperClient) -> Result<Arc<InstanceList>, ReplyError> {
        let (event, names) = watch_children_once(client, &self.path).await?;
        self.child_event = Some(event.changed().boxed());
        let names: BTreeSet<String> = names.into_iter().flatten().collect();
        self.children.retain(|name, _| names.contains(name));
        let unread = names.into_iter().filter(|name| !self.children.contains_key(name));
        let unread: Vec<_> = unread.collect();
        let (path, format) = (&self.path, self.format);
        let reads = stream::iter(unread).map(|name| read_child(client, path, name, format));
        let mut reads = reads.buffer_unordered(MAX_CONCURRENT_READS);
        while let Some(read) = reads.next().await {
            // A child can disappear after the list was read.
            if let Some((name, child, event)) = read? {
                self.children.insert(name, child);
                self.data_events.push(event);
            }
        }
        Ok(Arc::new(self.list()))
    }

    async fn changed(&mut self) {
        let InstanceNodes {
            children,
            child_event: Some(child_event),
            data_events,
            ..
        } = self
        else {
            return std::future::pending().await;
        };
        tokio::select! {
            () = child_event => {}
            Some(name) = data_events.next() => {
                children.remove(&name);
                // Changes that came together are read together.
                while let Some(Some(name)) = data_events.next().now_or_never() {
                    children.remove(&name);
                }
            }
        }
    }

    fn reset(&mut self) {
        self.children.clear();
        self.data_events = FuturesUnordered::new();
    }
}

/// A child with the event of its next change.
type ReadChild = (
    String,
    Result<Arc<ServiceInstance>, Arc<str>>,
    BoxFuture<'static, String>,
);

async fn read_child(
    client: &ZooKeeperClient,
    path: &str,
    name: String,
    format: InstanceFormat,
) -> Result<Option<ReadChild>, ReplyError> {
    let (data, watcher) = match client.watch_data(&format!("{path}/{name}")).await {
        Ok(read) => read,
        Err(ReplyError::NoNode) => return Ok(None),
        // Applications of other users are invisible, and so are their changes.
        Err(ReplyError::NoAuth) => {
            let reason = "this client has no permission to read it";
            return Ok(Some((name, Err(reason.into()), std::future::pending().boxed())));
        }
        Err(error) => return Err(error),
    };
    let child = match CuratorInstance::from_json(&data) {
        Ok(CuratorInstance::Dubbo(_)) if format == InstanceFormat::Plain => {
            Err("an instance of a Dubbo application".into())
        }
        _ if format == InstanceFormat::Plain => spring_metadata::from_node(&data).map(Arc::new).map_err(Arc::from),
        Ok(CuratorInstance::Dubbo(instance)) => Ok(Arc::new(instance)),
        Ok(CuratorInstance::Other) => Err("not an instance of a Dubbo application".into()),
        Err(error) => Err(error.to_string().into()),
    };
    let changed = name.clone();
    let event = async move {
        watcher.changed().await;
        changed
    };
    Ok(Some((name, child, event.boxed())))
}
