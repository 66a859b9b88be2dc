//! Builds large lists off the threads that serve clients, once for all readers that are waiting.
//!
//! A reader takes the result of any build that has started after it arrived, so it never gets an older list than its own
//! build would have made. However many readers wait, and however often the service changes, each waits for two builds at most.

use std::collections::HashMap;
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, Weak};

use orana_access::{FairQueue, JobError};
use orana_member::panic_policy::{Mutex, spawn_blocking};
use orana_state::{AccountId, ServiceDirectory};

const MAX_RUNNING_BUILDS: usize = 4;

/// Locked during a build.
type LatestBuild<T> = tokio::sync::Mutex<Option<Build<T>>>;
/// A lane, and the format of a list.
type ListKey = (BuildLane, String);

/// Lanes take turns, and each has one build at a time. A client that invents filters therefore delays only the filtered lists
/// that its own account wants of that service.
#[derive(Clone, PartialEq, Eq, Hash)]
pub(super) struct BuildLane {
    pub(super) directory: ServiceDirectory,
    /// The account that selects clusters. `None` for the complete list, which all accounts share.
    pub(super) filtering_account: Option<AccountId>,
}

pub(super) struct SharedBuilds<T> {
    /// An entry lives while a reader waits for it or its build runs.
    latest: Mutex<HashMap<ListKey, Weak<LatestBuild<T>>>>,
    turns: FairQueue<BuildLane>,
    /// Orders the arrivals of readers and the starts of builds.
    clock: AtomicU64,
}

struct Build<T> {
    started: u64,
    list: T,
}

impl<T> Default for SharedBuilds<T> {
    fn default() -> SharedBuilds<T> {
        SharedBuilds {
            latest: Mutex::default(),
            turns: FairQueue::new(MAX_RUNNING_BUILDS),
            clock: AtomicU64::new(0),
        }
    }
}

impl<T: Clone + Send + 'static> SharedBuilds<T> {
    /// The result of `build`, or of another reader's build for the same lane and format.
    ///
    /// # Errors
    /// If the build panics, or the server stops.
    pub(super) async fn get(
        &self,
        lane: BuildLane,
        format: String,
        build: impl FnOnce() -> T + Send + 'static,
    ) -> Result<T, JobError> {
        let arrived = self.tick();
        let mut latest = self.entry((lane.clone(), format)).lock_owned().await;
        if let Some(build) = latest.as_ref().filter(|build| build.started > arrived) {
            return Ok(build.list.clone());
        }
        let turn = self.turns.acquire(lane).await.map_err(|_| JobError::Aborted)?;
        let started = self.tick();
        // The build owns the lock, so it serves the other readers even if this one leaves.
        let built = spawn_blocking(move || {
            let _turn = turn;
            let list = build();
            latest.insert(Build { started, list }).list.clone()
        });
        built.await.map_err(|_| JobError::Aborted)
    }

    fn tick(&self) -> u64 {
        self.clock.fetch_add(1, Ordering::AcqRel)
    }

    fn entry(&self, key: ListKey) -> Arc<LatestBuild<T>> {
        let mut entries = self.latest.lock();
        if let Some(entry) = entries.get(&key).and_then(Weak::upgrade) {
            return entry;
        }
        if entries.len() == entries.capacity() {
            entries.retain(|_, entry| entry.strong_count() > 0);
        }
        let entry = Arc::default();
        entries.insert(key, Arc::downgrade(&entry));
        entry
    }
}

#[cfg(test)]
mod tests {
    use std::pin::pin;
    use std::sync::mpsc;
    use std::time::Duration;

    use futures_util::FutureExt;
    use futures_util::future::try_join_all;
    use tokio::time::timeout;

    use super::*;

    fn lane(filtering_account: Option<&str>) -> BuildLane {
        BuildLane {
            directory: ServiceDirectory::public("/services/shop"),
            filtering_account: filtering_account.map(AccountId::new),
        }
    }

    #[tokio::test]
    async fn no_other_list_waits_for_the_filters_of_one_account() {
        let builds = SharedBuilds::default();
        let (finish, finished) = mpsc::channel();
        let mut filtered = pin!(builds.get(lane(Some("noisy")), "a".to_owned(), move || {
            finished.recv().map_or(0, |()| 1)
        }));
        assert!(filtered.as_mut().now_or_never().is_none());

        let others = [None, Some("quiet")].map(|account| builds.get(lane(account), "a".to_owned(), || 2));
        let others = timeout(Duration::from_secs(60), try_join_all(others)).await;

        finish.send(()).unwrap();
        assert_eq!(others, Ok(Ok(vec![2, 2])));
        assert_eq!(filtered.await, Ok(1));
    }

    #[tokio::test]
    async fn readers_that_arrive_during_a_build_share_the_next_one() {
        let builds = SharedBuilds::default();
        let (finish, finished) = mpsc::channel();
        let mut first = pin!(builds.get(lane(None), "json".to_owned(), move || {
            finished.recv().map_or(0, |()| 1)
        }));
        assert!(first.as_mut().now_or_never().is_none());
        let later = (2..10).map(|version| builds.get(lane(None), "json".to_owned(), move || version));
        let mut later = pin!(try_join_all(later));
        assert!(later.as_mut().now_or_never().is_none());

        finish.send(()).unwrap();

        assert_eq!(first.await, Ok(1));
        assert_eq!(later.await, Ok(vec![2; 8]));
        assert_eq!(builds.get(lane(None), "json".to_owned(), || 10).await, Ok(10));
    }
}
