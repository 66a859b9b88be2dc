//! The URLs of one category directory. After a change the directory is read again, and only new names are
//! parsed.

use std::collections::BTreeMap;
use std::sync::Arc;

use orana_core::{ServiceUrl, UrlPool};
use orana_member::MemberHandle;
use orana_state::query::NodeRevision;
use orana_state::{Permission, State};

use crate::layout;

/// The content of a directory at the last read.
#[derive(Debug, Default)]
pub(crate) struct CategoryDirectory {
    /// `None` if the directory did not exist.
    stamp: Option<NodeRevision>,
    /// URLs by node name; `None` for names that are no URLs.
    entries: BTreeMap<Arc<str>, Option<ServiceUrl>>,
}

/// The result of reading a directory.
enum DirectoryScan {
    Same,
    Other(Option<NodeRevision>, Vec<Arc<str>>),
}

impl CategoryDirectory {
    /// Updates the content. Returns whether it has changed.
    pub(crate) fn refresh(&mut self, member: &MemberHandle, pool: &UrlPool, path: &str) -> bool {
        // Parse the names after the state lock is released.
        match member.read(|state| self.scan(state, path)) {
            DirectoryScan::Same => false,
            DirectoryScan::Other(stamp, names) => {
                self.stamp = stamp;
                let mut before = std::mem::take(&mut self.entries);
                for name in names {
                    let known = before.remove_entry(&*name);
                    let (name, url) = known.unwrap_or_else(|| {
                        let url = parse_node_name(pool, &name);
                        (name, url)
                    });
                    self.entries.insert(name, url);
                }
                true
            }
        }
    }

    /// The URLs, ordered by node name.
    pub(crate) fn urls(&self) -> impl Iterator<Item = &ServiceUrl> {
        self.entries.values().flatten()
    }

    fn scan(&self, state: &State, path: &str) -> DirectoryScan {
        // This protocol has no authentication. Nodes that are not readable for everyone are invisible.
        let node = state.node(path).filter(|node| node.permits(Permission::Read, &[]));
        let stamp = node.as_ref().map(|node| node.revision());
        if stamp == self.stamp {
            return DirectoryScan::Same;
        }
        let children = node.into_iter().flat_map(|node| node.children());
        DirectoryScan::Other(stamp, children.map(|child| child.name().into()).collect())
    }
}

fn parse_node_name(pool: &UrlPool, name: &str) -> Option<ServiceUrl> {
    if name.len() > 3 * layout::MAX_URL_BYTES {
        return None;
    }
    // Like Dubbo, accept only names with `://`. Other nodes in the directory are no addresses.
    pool.from_node_name(name).ok().filter(|url| url.protocol().is_some())
}
