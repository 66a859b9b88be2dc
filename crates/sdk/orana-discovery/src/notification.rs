//! The notification of a subscriber: complete lists for each service, and how reliable they are.

use std::sync::Arc;

use orana_core::{Category, ServiceUrl};
use tokio::time::Instant;

use crate::snapshot::SkippedEntries;

/// All known lists of a subscription. Replaces every earlier notification.
#[derive(Clone, Debug, PartialEq)]
pub struct Notification {
    /// One entry per interface, in ascending order. Without `*` there is exactly one, or none while
    /// nothing is known.
    pub services: Vec<Arc<ServiceLists>>,
    /// How current the lists are.
    pub freshness: Freshness,
}

/// The lists of one interface.
#[derive(Clone, Debug, PartialEq)]
pub struct ServiceLists {
    /// The name of the interface.
    pub interface: Arc<str>,
    /// The known categories, without duplicates.
    pub lists: Vec<CategoryList>,
    /// Invalid entries of the registry.
    pub skipped: SkippedEntries,
}

/// The list of one category.
#[derive(Clone, Debug, PartialEq)]
pub struct CategoryList {
    /// The category.
    pub category: Category,
    /// The valid URLs.
    pub urls: Arc<[ServiceUrl]>,
    /// Whether the list equals that of the registry.
    pub status: ListStatus,
}

/// How a list differs from that of the registry.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ListStatus {
    /// The list equals that of the registry. An empty list is known to be empty.
    Listed,
    /// The registry lists fewer providers. The missing ones are retained for some time.
    Retained {
        /// Why providers are retained.
        reason: RetainReason,
        /// The number of providers that the registry lists.
        listed: usize,
        /// When the list of the registry is accepted; `None` for never.
        until: Option<Instant>,
    },
}

/// Why providers are retained that the registry does not list.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum RetainReason {
    /// The list of the registry is empty, and `on-empty` delays its acceptance.
    Empty,
    /// The session is new. The registry may have lost data; live providers register again.
    NewSession,
    /// The connection was restored in the same session, or the registry lost its data during a session.
    /// Other programs may have lost their sessions; live providers register again.
    Reconnect,
}

/// How current a notification is.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Freshness {
    /// No result yet. It is unknown whether there are providers.
    NotReady,
    /// The registry confirms the lists.
    Fresh,
    /// The last result of the registry, which is unreachable now.
    Stale {
        /// When the connection was lost.
        since: Instant,
    },
    /// From the cache file of an earlier process. The registry was not reachable yet.
    FromDisk,
}

impl Notification {
    /// A notification without a result.
    pub fn not_ready() -> Notification {
        Notification {
            services: Vec::new(),
            freshness: Freshness::NotReady,
        }
    }

    /// The list of a category of the first service, which is the only one without `*`. `None` if
    /// unknown.
    pub fn list(&self, category: Category) -> Option<&CategoryList> {
        self.services.first()?.list(category)
    }

    /// The providers. `None` if unknown; empty if there are known to be none.
    pub fn providers(&self) -> Option<&Arc<[ServiceUrl]>> {
        Some(&self.list(Category::Providers)?.urls)
    }

    /// All URLs of all services and categories.
    pub fn urls(&self) -> impl Iterator<Item = &ServiceUrl> {
        self.services
            .iter()
            .flat_map(|service| &service.lists)
            .flat_map(|list| list.urls.iter())
    }
}

impl ServiceLists {
    /// The list of a category; `None` if unknown.
    pub fn list(&self, category: Category) -> Option<&CategoryList> {
        self.lists.iter().find(|list| list.category == category)
    }
}
