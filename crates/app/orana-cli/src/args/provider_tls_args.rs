//! Command-line arguments for providers with TLS. They are apart from those for the server, because providers
//! usually have another CA.

use std::path::PathBuf;

use clap::Args;
use orana::SetupError;
use orana::tls::ClientTls;

const HEADING: &str = "Providers with TLS";

/// The files for TLS to providers. Each argument switches TLS on.
#[derive(Args)]
pub(crate) struct ProviderTlsArgs {
    /// Connect to providers with TLS
    #[arg(help_heading = HEADING, long)]
    provider_tls: bool,
    /// CA certificate for verifying providers [default: the system CAs]
    #[arg(help_heading = HEADING, long, value_name = "FILE")]
    provider_ca: Option<PathBuf>,
    /// Name to expect in a provider's certificate [default: the provider's host]
    #[arg(help_heading = HEADING, long, value_name = "NAME")]
    provider_name: Option<String>,
    /// Client certificate, for providers that require mutual TLS
    #[arg(help_heading = HEADING, long, value_name = "FILE")]
    provider_certificate: Option<PathBuf>,
    /// Private key of the client certificate [default: read from the certificate file]
    #[arg(help_heading = HEADING, long, value_name = "FILE", requires = "provider_certificate")]
    provider_key: Option<PathBuf>,
}

impl ProviderTlsArgs {
    /// Whether the arguments switch TLS on.
    pub(crate) fn is_on(&self) -> bool {
        self.provider_tls
            || self.provider_ca.is_some()
            || self.provider_name.is_some()
            || self.provider_certificate.is_some()
    }

    /// Reads the files. `None` for plain text.
    pub(crate) fn load(&self) -> Result<Option<ClientTls>, SetupError> {
        if !self.is_on() {
            return Ok(None);
        }
        let mut tls = match &self.provider_ca {
            Some(ca_certificates) => ClientTls::trusting(ca_certificates)?,
            None => ClientTls::trusting_system()?,
        };
        if let Some(certificate) = &self.provider_certificate {
            tls = tls.certificate(certificate, self.provider_key.as_ref().unwrap_or(certificate))?;
        }
        if let Some(name) = &self.provider_name {
            tls = tls.server_name(name);
        }
        Ok(Some(tls))
    }
}
