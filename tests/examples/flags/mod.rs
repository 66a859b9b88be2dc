//! The flags that the examples share.

use orana::{Application, SetupError};

#[derive(clap::Args)]
pub(crate) struct DiscoveryFlags {
    /// The registry, for example zookeeper://127.0.0.1:2181
    #[arg(long, value_name = "URL")]
    pub(crate) registry: Option<String>,
    /// Register each interface, the application as a whole, or both
    #[arg(long, value_parser = ["interface", "instance", "all"], default_value = "all")]
    register_mode: String,
    /// The protocol. By default, providers register dubbo, and consumers use both
    #[arg(long, value_parser = ["dubbo", "tri"])]
    pub(crate) protocol: Option<String>,
    /// Where the metadata are stored, if not in the registry
    #[arg(long, value_name = "URL")]
    metadata_report: Option<String>,
    /// Whether consumers read the metadata from the provider or from the metadata report
    #[arg(long, value_parser = ["local", "remote"], default_value = "local")]
    metadata_type: String,
    /// The name of the application
    #[arg(long)]
    application: Option<String>,
}

impl DiscoveryFlags {
    pub(crate) fn application(&self, default_name: &str) -> Result<Application, SetupError> {
        let mut application = Application::new(self.application.as_deref().unwrap_or(default_name))
            .parameter("register-mode", &self.register_mode)
            .parameter("metadata-type", &self.metadata_type);
        if let Some(url) = &self.registry {
            application = application.registry(url)?;
        }
        if let Some(url) = &self.metadata_report {
            application = application.metadata_report(url)?;
        }
        Ok(application)
    }

    #[allow(dead_code, reason = "consumers do not listen")]
    pub(crate) fn listen_address(&self, port: u16) -> String {
        format!("{}://127.0.0.1:{port}", self.protocol.as_deref().unwrap_or("dubbo"))
    }
}
