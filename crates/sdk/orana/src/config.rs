//! Dubbo's configuration keys from files, environment variables and the config center.
//!
//! ```no_run
//! use orana::config::Layers;
//!
//! # fn main() -> Result<(), orana::SetupError> {
//! let layers = Layers::of_process(".".as_ref())?.property("dubbo.consumer.timeout", 500);
//! let app = orana::Application::new("shop").configure(layers)?;
//! # Ok(())
//! # }
//! ```
//!
//! Two orders apply. For the same key at the same level, such as `timeout` of a reference, the source decides.
//! The strongest comes first:
//!
//! 1. a property that the program sets
//! 2. an environment variable
//! 3. the config center's document for the application, then its document for all applications
//! 4. a setting in code, such as [`timeout`](crate::consumer::ReferenceBuilder::timeout)
//! 5. a file
//!
//! Between levels, the more specific one wins: method, interface, default of the application. A consumer's value
//! wins over that of its providers, and an operator's rule wins over both.

//   properties, variables, documents, files ─▶ Layers ─▶ checks ─▶ Configuration ─┬─▶ Settings, each with
//                                                        settings in code ─────────┘   its Origin
//
// Except for the functions that read variables and files, everything here is a function of its arguments. The
// documents of a config center are passed as strings.

mod attribute;
mod check;
mod endpoint;
mod error;
mod key;
mod layer;
mod layered_config;
mod layers;
mod origin;
mod parameter_types;
mod placeholder;
mod process;
mod protocol;
mod secret;
mod section_resolver;
mod settings;
mod source;
mod spelling;
mod table;
mod warning;

#[cfg(test)]
mod tests;

pub(crate) use self::endpoint::{EndpointConfig, NOT_AVAILABLE, UNESCAPED_PASSWORD, has_cut_password};
pub use self::error::ConfigError;
pub(crate) use self::layered_config::{CodeSettings, LayeredConfig};
pub use self::layers::Layers;
pub use self::origin::{ExternalScope, Origin};
pub(crate) use self::parameter_types::check_parameters;
pub(crate) use self::protocol::ProtocolConfig;
pub(crate) use self::settings::Settings;
pub use crate::setup_error::SetupErrorKind;
