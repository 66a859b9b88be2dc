//! The configuration of an application: reads Dubbo's keys from all sources and decides which value is
//! effective.
//!
//! ```text
//!   properties, variables, documents, files ─▶ Layers ─▶ checks ─▶ Configuration ─┬─▶ Settings, each with
//!                                                        settings in code ─────────┘   its Origin
//! ```
//!
//! Two orders apply. For the same key at the same level (such as `timeout` of a reference) the source
//! decides, strongest first: a property set by the program, an environment variable, the configuration
//! centre's document for the application, its document for all applications, settings in code, a file.
//! Between levels, the more specific one wins: method, interface, application-wide default. Between a
//! consumer, its providers and the rules of operators, the merged URL decides (`orana_routing::merge_urls`).
//!
//! Except for [`Layers::of_process`] and the functions that read files, everything here is a function of
//! its arguments. The module does not know configuration centres or registries; their documents are
//! passed as strings.

mod attribute;
mod check;
mod configuration;
mod endpoint;
mod error;
mod key;
mod layer;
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

pub use self::configuration::{CodeSettings, Configuration};
pub use self::endpoint::EndpointConfig;
pub(crate) use self::endpoint::NOT_AVAILABLE;
pub use self::error::ConfigError;
pub use self::layers::Layers;
pub use self::origin::{ExternalScope, Origin};
pub(crate) use self::parameter_types::check_parameters;
pub use self::protocol::ProtocolConfig;
pub use self::settings::{Setting, SettingLevel, Settings};
pub use self::warning::ConfigWarning;
pub use crate::setup_error::SetupErrorKind;
