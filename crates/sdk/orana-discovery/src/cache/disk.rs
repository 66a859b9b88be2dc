//! Asynchronous access to the cache file: reads it once while the registry is unreachable, and tracks
//! unsaved changes.

use std::collections::HashMap;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

use orana_core::{ServiceUrl, UrlPool};
use parking_lot::Mutex;
use tokio::sync::{Notify, OnceCell, watch};

use super::file::{CacheError, CacheFile};
use crate::settings::CacheSettings;

type CachedUrls = HashMap<String, Vec<ServiceUrl>>;

/// The cache file of a registry.
pub(crate) struct DiskCache {
    file: CacheFile,
    pub(crate) synchronous: bool,
    /// The suffix of its keys.
    scope: String,
    /// The content of the file. Loaded at first use, dropped when the registry responds.
    cached: Mutex<Arc<OnceCell<CachedUrls>>>,
    /// Counts changes. A save covers all changes up to the count at its start.
    changes: AtomicU64,
    changed: Notify,
    /// The last count for which a save was attempted, successfully or not.
    attempted: watch::Sender<u64>,
    /// The last count that was saved.
    saved: AtomicU64,
}

impl DiskCache {
    pub(crate) fn new(settings: &CacheSettings) -> DiskCache {
        DiskCache {
            file: CacheFile::new(&settings.file),
            synchronous: settings.synchronous,
            scope: settings.scope.clone(),
            cached: Mutex::default(),
            changes: AtomicU64::new(0),
            changed: Notify::new(),
            attempted: watch::Sender::new(0),
            saved: AtomicU64::new(0),
        }
    }

    /// Returns the cached URLs of a service.
    pub(crate) async fn load(&self, key: &str, pool: &Arc<UrlPool>) -> Option<Vec<ServiceUrl>> {
        let table = Arc::clone(&self.cached.lock());
        let table = table
            .get_or_init(|| async {
                let (file, pool) = (self.file.clone(), Arc::clone(pool));
                match tokio::task::spawn_blocking(move || file.read(&pool)).await {
                    Ok(Ok(cached)) => {
                        if let Some(first) = &cached.skipped.first {
                            let (path, skipped) = (self.file.path().display(), cached.skipped.count);
                            tracing::warn!(%path, skipped, "invalid urls in the cache file, first: {first}");
                        }
                        cached.lists
                    }
                    Ok(Err(error)) => {
                        tracing::warn!(error = &error as &dyn std::error::Error, "cannot read the cache file");
                        CachedUrls::new()
                    }
                    Err(error) => {
                        tracing::error!(%error, "the task that reads the cache file panicked");
                        CachedUrls::new()
                    }
                }
            })
            .await;
        table
            .get(&format!("{key}{}", self.scope))
            .filter(|urls| !urls.is_empty())
            .cloned()
    }

    /// Drops the loaded content. Called when the registry responds.
    pub(crate) fn forget(&self) {
        *self.cached.lock() = Arc::default();
    }

    /// Records an unsaved change. Returns its count.
    pub(crate) fn record_change(&self) -> u64 {
        let count = self.changes.fetch_add(1, Ordering::Relaxed) + 1;
        self.changed.notify_one();
        count
    }

    /// The count of all changes so far.
    pub(crate) fn changes(&self) -> u64 {
        self.changes.load(Ordering::Relaxed)
    }

    /// Whether there are unsaved changes.
    pub(crate) fn is_behind(&self) -> bool {
        self.saved.load(Ordering::Relaxed) < self.changes()
    }

    /// Waits for an unsaved change.
    pub(crate) async fn wait_changed(&self) {
        self.changed.notified().await;
    }

    /// Waits until a save was attempted that covers `count`.
    pub(crate) async fn wait_attempted(&self, count: u64) {
        let mut attempted = self.attempted.subscribe();
        let _ = attempted.wait_for(|attempted| *attempted >= count).await;
    }

    /// Saves the lists, which include all changes up to `count`.
    pub(crate) async fn save(&self, count: u64, mut lists: Vec<(String, Vec<ServiceUrl>)>) -> Result<(), CacheError> {
        lists.iter_mut().for_each(|(key, _)| key.push_str(&self.scope));
        let file = self.file.clone();
        let saved = tokio::task::spawn_blocking(move || file.save(&lists)).await;
        if matches!(saved, Ok(Ok(()))) {
            self.saved.fetch_max(count, Ordering::Relaxed);
        }
        self.attempted.send_replace(count);
        saved.unwrap_or_else(|error| {
            Err(CacheError::Io {
                what: "save",
                path: self.file.path().to_owned(),
                source: std::io::Error::other(error),
            })
        })
    }
}
