//! Registers and discovers services in any registry product, and keeps registrations and subscriptions
//! alive across failures.
//!
//! - A [`backend::RegistryBackend`] implements the protocol of one product and nothing else.
//! - A [`Registry`] implements the policy once for all products: retry, cache, empty-list protection.
//!
//! The crate does not interpret rules and does not make calls. Its result is always a complete list of
//! URLs.
//!
//! ```
//! use orana_core::ServiceUrl;
//! use orana_discovery::Registry;
//!
//! # #[tokio::main(flavor = "current_thread")]
//! # async fn main() -> Result<(), Box<dyn std::error::Error>> {
//! let registry = Registry::builder(&ServiceUrl::parse("memory://example")?).build()?;
//! let provider = ServiceUrl::parse("dubbo://10.0.0.1:20880/org.example.Greeter?side=provider")?;
//! let registration = registry.register(&provider).await?;
//!
//! let consumer = ServiceUrl::parse("consumer://10.0.0.2/org.example.Greeter?side=consumer")?;
//! let mut subscription = registry.subscribe(&consumer).await?;
//! assert_eq!(subscription.current().providers().map(|providers| providers.len()), Some(1));
//!
//! registration.unregister().await?;
//! let notification = subscription.changed().await.ok_or("the registry was closed")?;
//! assert_eq!(notification.providers().map(|providers| providers.len()), Some(0)); // empty, not unknown
//! # Ok(())
//! # }
//! ```
//!
//! Each registry product is a cargo feature with the name of its URL scheme; `nacos` and `zookeeper` are
//! enabled by default, `full` enables all.
//!
//! To add a product, register a backend for its URL scheme:
//!
//! ```
//! # use std::sync::Arc;
//! # use orana_core::ServiceUrl;
//! # use orana_discovery::{Registry, backend::MemoryRegistry};
//! # #[tokio::main(flavor = "current_thread")]
//! # async fn main() -> Result<(), Box<dyn std::error::Error>> {
//! let registry = Registry::builder(&ServiceUrl::parse("mine://10.0.0.1:9999")?)
//!     .backend("mine", |url| Ok(Arc::new(MemoryRegistry::named(url.host().unwrap_or_default()).connect())))
//!     .build()?;
//! # drop(registry);
//! # Ok(())
//! # }
//! ```
// Without some of the products, parts of the shared code have no caller.
#![cfg_attr(not(feature = "full"), allow(dead_code, unused_imports))]
#![deny(clippy::unwrap_used, clippy::expect_used, clippy::indexing_slicing)]
#![cfg_attr(test, allow(clippy::unwrap_used, clippy::expect_used, clippy::indexing_slicing))]

mod availability;
pub mod backend;
pub mod cache;
mod cache_writer;
pub mod config_center;
#[cfg(feature = "service-discovery-registry")]
pub mod discovery;
mod driver;
mod error;
mod item_table;
mod memory_server;
mod metadata_connector;
pub mod multiple;
mod notification;
mod outage_log;
mod policy_state;
mod provider_cache;
mod query;
mod reconciler;
mod registration;
mod registry;
mod registry_factory;
mod registry_state;
mod restore_backoff;
mod settings;
mod shared_subscription;
mod snapshot;
mod status;
mod subscription;
#[cfg(any(test, feature = "suite"))]
pub mod suite;
mod weak_cache;

pub use error::{RegistryError, RegistryErrorKind};
pub use notification::{CategoryList, Freshness, ListStatus, Notification, RetainReason, ServiceLists};
pub use provider_cache::OnEmpty;
pub use query::ServiceQuery;
pub use reconciler::RetryPolicy;
pub use registration::Registration;
pub use registry::{Registry, RegistryBuilder};
pub use registry_factory::RegistryFactory;
pub use settings::{CacheSettings, RegistrySettings};
pub use snapshot::{ServiceSnapshot, SkippedEntries, SnapshotOrigin};
pub use status::ConnectionReport;
pub use subscription::Subscription;
