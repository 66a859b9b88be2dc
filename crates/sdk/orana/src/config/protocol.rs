//! The protocol of a provider and its listen address.

use super::settings::Settings;

/// A protocol of a provider.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct ProtocolConfig {
    /// The identifier, from `dubbo.protocols.ID.port`.
    pub(crate) id: Option<String>,
    /// The name. The default is the identifier, and `dubbo` without one.
    pub(crate) name: String,
    /// All settings.
    pub(crate) settings: Settings,
}

impl ProtocolConfig {
    /// The configured host to listen on.
    pub(crate) fn host(&self) -> Option<&str> {
        self.settings.text("host")
    }

    /// The configured port to listen on. -1, any free port, is returned as 0.
    pub(crate) fn port(&self) -> Option<u16> {
        let port: i32 = self.settings.number("port")?;
        Some(u16::try_from(port).unwrap_or(0))
    }
}
