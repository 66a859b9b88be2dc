//! A program's own configs in the config center: Orana, Nacos or ZooKeeper.
//!
//! ```
//! #[derive(serde::Deserialize)]
//! struct Settings {
//!     size: u32,
//! }
//!
//! # #[tokio::main(flavor = "current_thread")]
//! # async fn main() -> orana::Result<()> {
//! let app = orana::Application::new("shop").registry("memory://configs")?;
//! app.configs()?.publish("shop.yaml", "size: 50").await?;
//!
//! let mut settings = app.config::<Settings>("shop.yaml").await?;
//! assert_eq!(settings.current().size, 50);
//!
//! app.configs()?.publish("shop.yaml", "size: 60").await?;
//! assert_eq!(settings.changed().await.size, 60);
//! # Ok(())
//! # }
//! ```
//!
//! | to | use |
//! |---|---|
//! | get a typed value that follows the config | [`Application::config`](crate::Application::config) |
//! | read, watch or publish the text itself | [`Application::configs`](crate::Application::configs) |

mod builder;
mod client;
mod error;
mod format;
mod live_config;
mod properties;
mod snapshot;

pub use self::builder::LiveConfigBuilder;
pub use self::client::{ConfigClient, ConfigWatch};
pub use self::error::{ConfigCenterError, ConfigCenterErrorKind};
pub use self::format::ConfigFormat;
pub use self::live_config::LiveConfig;

/// The group that Spring Cloud Alibaba and `orana config` use unless they are given another.
const DEFAULT_GROUP: &str = "DEFAULT_GROUP";
