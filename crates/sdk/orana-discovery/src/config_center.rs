//! The config center: texts with a group and a key, for example governance rules.
//!
//! - A [`ConfigBackend`] implements the protocol of one product and nothing else.
//! - A [`ConfigCenter`] implements the policy once for all products: it keeps subscriptions alive across
//!   failures.
//!
//! The texts are parsed by other crates.
//!
//! ```
//! use orana_core::ServiceUrl;
//! use orana_discovery::config_center::{ConfigCenter, DEFAULT_GROUP};
//!
//! # #[tokio::main(flavor = "current_thread")]
//! # async fn main() -> Result<(), Box<dyn std::error::Error>> {
//! let center = ConfigCenter::builder(&ServiceUrl::parse("memory://example-config")?).build()?;
//! let mut rule = center.subscribe(DEFAULT_GROUP, "shop.tag-router").await?;
//! assert_eq!(rule.current().text, None); // known to be absent
//!
//! center.publish(DEFAULT_GROUP, "shop.tag-router", "force: false").await?;
//! let value = rule.changed().await.ok_or("the center was closed")?;
//! assert_eq!(value.text.as_deref(), Some("force: false"));
//! # Ok(())
//! # }
//! ```

mod center;
mod center_state;
mod channel;
mod factory;
mod key;
mod memory;
#[cfg(feature = "nacos")]
pub(crate) mod nacos;
#[cfg(feature = "orana")]
mod orana;
mod settings;
mod subscription;
#[cfg(any(test, feature = "suite"))]
pub mod suite;
#[cfg(test)]
mod tests;
mod value;
#[cfg(feature = "zookeeper")]
mod zookeeper;

use std::sync::Arc;

use orana_core::BoxFuture;

use crate::backend::{BackendEntry, BackendTable, ConnectionStatus};
use crate::error::RegistryError;

pub use center::{ConfigCenter, ConfigCenterBuilder};
#[cfg(any(feature = "nacos", feature = "orana", feature = "zookeeper"))]
pub(crate) use channel::CONFIRM_INTERVAL;
pub use channel::{ConfigReceiver, ConfigSender, ConfigUpdate};
pub use factory::ConfigCenterFactory;
pub use key::ConfigKey;
pub use memory::{MemoryConfigBackend, MemoryConfigCenter};
pub use settings::ConfigSettings;
pub use subscription::ConfigSubscription;
pub use value::ConfigValue;

/// The group of governance rules and common properties: Dubbo's `DynamicConfiguration.DEFAULT_GROUP`.
pub const DEFAULT_GROUP: &str = "dubbo";

/// The complete text of a key; `None` if the key does not exist. As in Dubbo, an empty text does not
/// exist.
pub type ConfigContent = Option<Arc<str>>;

/// A text that a subscriber has received and cannot use.
#[derive(Debug)]
pub struct RejectedText {
    /// Its key.
    pub key: ConfigKey,
    /// The text.
    pub text: Arc<str>,
    /// For operators. It must not contain secrets.
    pub reason: String,
}

/// The protocol of one config center product, the part of Dubbo's `DynamicConfiguration` that
/// differs between products.
///
/// A backend does not retry requests or cache results. It only maintains its connection and its
/// watches.
pub trait ConfigBackend: Send + Sync + 'static {
    /// Reads a text.
    fn get<'a>(&'a self, key: &'a ConfigKey) -> BoxFuture<'a, Result<ConfigContent, RegistryError>>;

    /// Stores a text and replaces an existing one.
    fn publish<'a>(&'a self, key: &'a ConfigKey, text: &'a str) -> BoxFuture<'a, Result<(), RegistryError>>;

    /// Stores a text if the present one is `before`, where `None` stands for no text. Returns whether it has.
    fn replace<'a>(
        &'a self,
        key: &'a ConfigKey,
        before: Option<&'a str>,
        text: &'a str,
    ) -> BoxFuture<'a, Result<bool, RegistryError>>;

    /// Tells the product that a subscriber cannot use a text, for as long as `rejection` exists and that text is the
    /// latest one. Most products have no way to hear of it.
    fn report_rejection(&self, _rejection: &Arc<RejectedText>) {}

    /// Removes a text. A missing one is no error.
    fn remove<'a>(&'a self, key: &'a ConfigKey) -> BoxFuture<'a, Result<(), RegistryError>>;

    /// Watches a key, whether it exists or not. Returns when the channel contains the first update.
    fn watch<'a>(&'a self, key: &'a ConfigKey) -> BoxFuture<'a, Result<ConfigReceiver, RegistryError>>;

    /// The connection status. The channel closes with the backend. After a reconnect in the same epoch,
    /// the backend reads the watched keys again. With the epoch, all watches end.
    fn connection_status(&self) -> tokio::sync::watch::Receiver<ConnectionStatus>;

    /// Ends the session. Later requests fail with
    /// [`RegistryErrorKind::Closed`](crate::RegistryErrorKind::Closed).
    fn close(&self) -> BoxFuture<'_, ()>;
}

/// The built-in backends: those whose cargo feature is enabled.
pub const CONFIG_BACKENDS: &[BackendEntry<dyn ConfigBackend>] = &[
    memory::ENTRY,
    #[cfg(feature = "nacos")]
    nacos::ENTRY,
    #[cfg(feature = "orana")]
    orana::ENTRY,
    #[cfg(feature = "zookeeper")]
    zookeeper::ENTRY,
];

/// The config center backends: [`CONFIG_BACKENDS`] and those added by the program.
pub type ConfigBackends = BackendTable<dyn ConfigBackend>;

impl ConfigBackends {
    /// The built-in backends.
    pub fn built_in() -> ConfigBackends {
        BackendTable::from_entries(CONFIG_BACKENDS)
    }
}
