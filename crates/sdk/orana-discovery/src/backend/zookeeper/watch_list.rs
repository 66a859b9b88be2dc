//! The watched paths of a session: the root with its interfaces, and the categories in a [`WatchList`].
//! Makes the decisions for `session.rs`. Does no I/O and reads no clock.

use std::sync::Arc;

use orana_core::{ServiceUrl, UrlPool};

use super::node_path::{WatchedPath, check_interface, interface_of};
use super::settings::ZooKeeperSettings;
use crate::backend::child_list::{ChildChange, ChildList};
use crate::backend::watch_list::{SourceList, SourceLocation, WatchDelta, WatchList};
use crate::backend::{ReadySender, SnapshotSender};
use crate::error::RegistryError;
use crate::query::ServiceQuery;
use crate::snapshot::SkippedEntries;

/// The paths to watch and read from now on, and those that no subscriber needs any more.
pub(super) type ZooKeeperWatchDelta = WatchDelta<WatchedPath>;

/// All watches of one session.
pub(super) struct ZooKeeperWatchList {
    settings: Arc<ZooKeeperSettings>,
    pool: Arc<UrlPool>,
    categories: WatchList<WatchedPath, CategoryNode>,
    root_watched: bool,
    /// The children of the root; `None` before the first read.
    interfaces: Option<Vec<Arc<str>>>,
}

/// The node of a category.
struct CategoryNode {
    settings: Arc<ZooKeeperSettings>,
    /// Whether the node exists. A category without a node is known to be empty.
    present: bool,
    children: ChildList,
}

impl SourceList<WatchedPath> for CategoryNode {
    fn exists(&self) -> bool {
        self.present
    }

    fn urls(&mut self) -> Arc<[ServiceUrl]> {
        self.children.urls()
    }

    fn add_skipped(&self, path: &WatchedPath, skipped: &mut SkippedEntries) {
        self.children.add_skipped(skipped, || self.settings.path(path));
    }
}

impl ZooKeeperWatchList {
    /// A list without subscribers.
    pub(super) fn new(settings: Arc<ZooKeeperSettings>, pool: Arc<UrlPool>) -> ZooKeeperWatchList {
        ZooKeeperWatchList {
            settings,
            pool,
            categories: WatchList::default(),
            root_watched: false,
            interfaces: None,
        }
    }

    /// Adds a subscriber.
    pub(super) fn add_subscriber(
        &mut self,
        query: ServiceQuery,
        sender: SnapshotSender,
        ready: ReadySender,
    ) -> ZooKeeperWatchDelta {
        let any_interface = query.any_interface();
        let locations = locations(query.interface(), &query);
        let id = self
            .categories
            .add_subscriber(query, sender, ready, any_interface.then_some(0));
        let mut delta = ZooKeeperWatchDelta::default();
        if !any_interface {
            let new_node = new_node(&self.settings, &self.pool);
            for location in locations {
                self.categories.watch(id, location, &new_node, &mut delta);
            }
        } else if !std::mem::replace(&mut self.root_watched, true) {
            delta.start.push(WatchedPath::Root);
        } else {
            return self.apply_interfaces();
        }
        delta
    }

    /// Applies the complete list of children. `names` is `None` if the node does not exist.
    pub(super) fn apply_list(&mut self, path: &WatchedPath, names: Option<&[String]>) -> ZooKeeperWatchDelta {
        let exists = names.is_some();
        let names = names.unwrap_or_default().iter();
        if *path == WatchedPath::Root {
            let interfaces = names.filter_map(|name| interface_of(name));
            self.interfaces = Some(interfaces.filter(|name| check_interface(name).is_ok()).collect());
            return self.apply_interfaces();
        }
        if let Some(node) = self.categories.list_mut(path) {
            node.present = exists;
            node.children.replace_all(names.map(String::as_str));
            self.categories.list_read(path, true);
        }
        ZooKeeperWatchDelta::default()
    }

    /// Applies a single change to a path that was read. [`ZooKeeperWatchList::notify`] reports it.
    pub(super) fn apply_change(&mut self, path: &WatchedPath, change: ChildChange<'_>) {
        let Some(node) = self.categories.list_mut(path) else {
            return;
        };
        let before = node.present;
        match change {
            ChildChange::Added(_) => node.present = true,
            ChildChange::ParentRemoved => node.present = false,
            ChildChange::Removed(_) => {}
        }
        if node.children.apply(change) || (node.present && !before) {
            self.categories.list_read(path, false);
        }
    }

    /// The node of a path was created. Its children follow as changes.
    pub(super) fn path_created(&mut self, path: &WatchedPath) {
        if let Some(node) = self.categories.list_mut(path)
            && !std::mem::replace(&mut node.present, true)
        {
            self.categories.list_read(path, false);
        }
    }

    /// The client may not read a path. Subscribers of exactly this interface fail with `error`.
    /// Subscribers of `*` continue without the path, unless it is the root.
    pub(super) fn path_rejected(&mut self, path: &WatchedPath, error: &RegistryError) -> ZooKeeperWatchDelta {
        let delta = match path {
            WatchedPath::Root => self.categories.listing_failed(error, true),
            WatchedPath::Category(..) => self.categories.source_rejected(path, error),
        };
        self.release_root(delta)
    }

    /// Fails the subscribers that still wait for their first lists.
    pub(super) fn fail_waiting(&mut self, error: &RegistryError) -> ZooKeeperWatchDelta {
        let delta = self.categories.fail_waiting(error);
        self.release_root(delta)
    }

    /// Removes subscribers that have dropped their receiver.
    pub(super) fn remove_closed(&mut self) -> ZooKeeperWatchDelta {
        let delta = self.categories.remove_closed();
        self.release_root(delta)
    }

    /// Notifies subscribers of all changes since the last call.
    pub(super) fn notify(&mut self) {
        self.categories.notify();
    }

    /// The known number of children of a category.
    pub(super) fn child_count(&self, path: &WatchedPath) -> Option<usize> {
        Some(self.categories.known_list(path)?.children.len())
    }

    /// All watched categories.
    pub(super) fn category_paths(&self) -> impl ExactSizeIterator<Item = &WatchedPath> {
        self.categories.keys()
    }

    /// Watches the categories of all interfaces for the subscribers of `*`.
    fn apply_interfaces(&mut self) -> ZooKeeperWatchDelta {
        let Some(interfaces) = &self.interfaces else {
            return ZooKeeperWatchDelta::default();
        };
        let select = |query: &ServiceQuery| {
            let each = interfaces.iter().flat_map(|interface| locations(interface, query));
            each.collect()
        };
        self.categories
            .apply_listing(0, select, new_node(&self.settings, &self.pool))
    }

    /// Stops the watch of the root after its last subscriber.
    fn release_root(&mut self, mut delta: ZooKeeperWatchDelta) -> ZooKeeperWatchDelta {
        if self.root_watched && !self.categories.needs_names() {
            self.root_watched = false;
            self.interfaces = None;
            delta.stop.push(WatchedPath::Root);
        }
        delta
    }
}

/// The categories of an interface that a query needs.
fn locations(interface: &Arc<str>, query: &ServiceQuery) -> Vec<SourceLocation<WatchedPath>> {
    let location = |category| {
        let path = WatchedPath::Category(Arc::clone(interface), category);
        (path, Arc::clone(interface), category)
    };
    query.categories().iter().copied().map(location).collect()
}

fn new_node(settings: &Arc<ZooKeeperSettings>, pool: &Arc<UrlPool>) -> impl Fn() -> CategoryNode + use<> {
    let (settings, pool) = (Arc::clone(settings), Arc::clone(pool));
    move || CategoryNode {
        settings: Arc::clone(&settings),
        present: false,
        children: ChildList::new(Arc::clone(&pool)),
    }
}

#[cfg(test)]
mod tests;
