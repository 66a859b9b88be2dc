//! The change feed from the state to the catalog. The state calls it while locked, so it only records what has changed.
//! Changes that arrive together are reported together.

use std::sync::atomic::{AtomicBool, Ordering};

use orana_core::registry::tree;
use orana_core::{Category, Revision};
use orana_member::panic_policy::Mutex;
use orana_state::registration::{PUBLIC_NAMESPACE, directory_of_change};
use orana_state::site::directory_of_policy_change;
use orana_state::{AccountId, InstanceChange, InstanceObserver, is_service_directory, path};
use tokio::sync::Notify;

use crate::config::{ConfigId, ConfigWatches};
use crate::service::{ServiceSettings, application_directory};

/// Above this size, the queue stops tracking individual directories and marks all of them as changed.
const MAX_QUEUED_BYTES: usize = 4 << 20;

#[derive(Default)]
pub(crate) struct ChangeFeed {
    marks: Mutex<MarkQueue>,
    /// Whether `marks` has any. Written only while that is locked.
    is_marked: AtomicBool,
    pub(crate) has_marks: Notify,
    pub(crate) configs: ConfigWatches,
}

/// The directories that have changed, in the order of the writes. A lookup in a table would miss the CPU cache and slow
/// each write.
#[derive(Default)]
pub(crate) struct MarkQueue {
    /// Any directory may have changed.
    pub(crate) has_all: bool,
    /// Namespace and path of each mark.
    names: String,
    marks: Vec<QueuedMark>,
}

struct QueuedMark {
    namespace_bytes: usize,
    path_bytes: usize,
    is_service: bool,
}

/// A directory that has changed.
pub(crate) struct Mark<'q> {
    pub(crate) namespace: &'q str,
    pub(crate) path: &'q str,
    /// Whether the index needs the directory even if no client follows it.
    pub(crate) is_service: bool,
}

impl MarkQueue {
    pub(crate) fn is_empty(&self) -> bool {
        !self.has_all && self.marks.is_empty()
    }

    pub(crate) fn iter(&self) -> impl Iterator<Item = Mark<'_>> {
        let mut rest = self.names.as_str();
        self.marks.iter().filter_map(move |mark| {
            let (namespace, after) = rest.split_at_checked(mark.namespace_bytes)?;
            let (path, after) = after.split_at_checked(mark.path_bytes)?;
            rest = after;
            Some(Mark {
                namespace,
                path,
                is_service: mark.is_service,
            })
        })
    }

    fn push(&mut self, mark: &Mark<'_>) {
        if self.names.len() > MAX_QUEUED_BYTES {
            *self = MarkQueue {
                has_all: true,
                ..MarkQueue::default()
            };
        }
        self.names.extend([mark.namespace, mark.path]);
        self.marks.push(QueuedMark {
            namespace_bytes: mark.namespace.len(),
            path_bytes: mark.path.len(),
            is_service: mark.is_service,
        });
    }
}

impl ChangeFeed {
    pub(crate) fn take_marks(&self) -> MarkQueue {
        let mut marks = self.marks.lock();
        self.is_marked.store(false, Ordering::Release);
        std::mem::take(&mut *marks)
    }

    pub(crate) fn is_marked(&self) -> bool {
        self.is_marked.load(Ordering::Acquire)
    }

    fn mark(&self, namespace: &str, path: &str, is_service: bool) {
        let mut marks = self.marks.lock();
        if marks.is_empty() {
            self.is_marked.store(true, Ordering::Release);
            self.has_marks.notify_one();
        }
        marks.push(&Mark {
            namespace,
            path,
            is_service,
        });
    }

    /// Dubbo 3 uses two kinds of configs, mappings and metadata documents, to say which instances provide an interface.
    fn mark_described_service(&self, config: &ConfigId) {
        if let Some(interface) = config.mapped_interface() {
            let providers = tree::category_path(tree::DEFAULT_ROOT, &interface, Category::Providers.name());
            self.mark(&config.namespace, &providers, true);
        } else if config.may_be_metadata_document() {
            self.mark(&config.namespace, &application_directory(&config.data_id).path, false);
        }
    }
}

/// Whether clients can read the path as a list of instances.
fn is_listable(path: &str) -> bool {
    path.bytes().filter(|byte| *byte == b'/').count() == 2 || tree::category_of_directory(path).is_some()
}

impl InstanceObserver for ChangeFeed {
    fn instance_changed(&self, change: &InstanceChange<'_>) {
        self.mark(change.namespace, change.directory, true);
    }

    fn path_changed(&self, changed: &str, _: Revision, _: Option<AccountId>) {
        if ConfigId::may_be_at(changed) {
            self.configs.mark(changed);
            if let Some(config) = ConfigId::of_path(changed) {
                self.mark_described_service(&config);
            }
        } else if changed.starts_with('/') {
            for directory in [changed, path::parent(changed)] {
                if is_listable(directory) {
                    self.mark(PUBLIC_NAMESPACE, directory, is_service_directory(directory));
                }
            }
        } else if let Some((namespace, directory)) = directory_of_change(changed) {
            // The directory itself, or a registration that cannot be read.
            self.mark(namespace, directory, true);
            self.mark(namespace, path::parent(directory), false);
        } else if let Some((namespace, directory)) = directory_of_policy_change(changed) {
            self.mark(namespace, directory, true);
        } else if let Some(service) = ServiceSettings::service_of_change(changed) {
            self.mark(&service.directory().namespace, &service.directory().path, true);
        }
    }

    fn state_replaced(&self, _: Revision) {
        self.fork_replaced();
        self.configs.mark_all();
    }

    fn fork_replaced(&self) {
        let mut marks = self.marks.lock();
        marks.has_all = true;
        self.is_marked.store(true, Ordering::Release);
        self.has_marks.notify_one();
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_path_marks_the_directories_that_it_changes() {
        for (path, expected) in [
            ("/services/shop", "public/services/shop"),
            ("/services/shop/lock", "public/services/shop"),
            ("/dubbo/a.B/providers/%9d%b", "public/dubbo/a.B/providers"),
            ("/dubbo/mapping/a.B$C", "public/dubbo/a.B%24C/providers"),
            ("\0/configs/dev/mapping/a.B", "dev/dubbo/a.B/providers"),
            ("\0/service-settings/dev/west@@shop", "dev/west/shop"),
            ("/kafka/brokers/ids/1", ""),
        ] {
            let feed = ChangeFeed::default();
            feed.path_changed(path, Revision(1), None);
            let marks = feed.take_marks();
            let services = marks.iter().filter(|mark| mark.is_service);
            let marked: String = services.map(|mark| [mark.namespace, mark.path].concat()).collect();
            assert_eq!(marked, expected, "{path}");
        }
    }

    #[test]
    fn a_full_queue_stands_for_all_directories() {
        let feed = ChangeFeed::default();
        let path = format!("/services/{}", "a".repeat(1000));
        for _ in 0..2 * MAX_QUEUED_BYTES / path.len() {
            feed.path_changed(&path, Revision(1), None);
        }
        let marks = feed.take_marks();
        assert!(marks.has_all && marks.names.len() <= MAX_QUEUED_BYTES + 2 * path.len());
    }
}
