//! TLS for calls, over `dubbo://` and `tri://`. All files are in PEM format.
//!
//! ```no_run
//! use orana::tls::{ClientTls, ServerTls};
//!
//! # fn main() -> Result<(), orana::SetupError> {
//! let app = orana::Application::new("shop");
//!
//! let tls = ServerTls::load("certificate.pem", "key.pem")?.require_client_certificate("ca.pem")?;
//! let provider = app.provider().tls(tls);
//!
//! let tls = ClientTls::trusting("ca.pem")?
//!     .certificate("certificate.pem", "key.pem")?
//!     .server_name("stock.internal");
//! let consumer = app.consumer().tls(tls);
//! # Ok(())
//! # }
//! ```
//!
//! Without these calls, Dubbo's keys `dubbo.ssl.*` of the [configuration](crate::config) apply. TLS to a registry
//! is a part of the registry's address.

mod configured;

use std::fmt;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;

use orana_core::Connector;
use orana_rpc::{ProtocolConnector, ProviderTls};
use orana_tls::{ClientAuthentication, TlsClient, TlsClientFiles, TlsError, TlsIdentity, TlsPolicy};

use crate::setup_error::{SetupError, SetupResult};

/// The time that a consumer has for its handshake.
const HANDSHAKE_TIMEOUT: Duration = Duration::from_secs(10);

/// Whom a consumer trusts, and how it identifies itself. See [`Consumer::tls`](crate::Consumer::tls).
///
/// The files are read once. Cheap to clone.
#[derive(Clone)]
pub struct ClientTls {
    files: TlsClientFiles,
    tls: ProviderTls,
}

/// The certificate of a provider, and which consumers it accepts. See
/// [`ProviderBuilder::tls`](crate::provider::ProviderBuilder::tls).
///
/// A running provider checks the files every 10 seconds, and uses changed ones for new connections.
#[derive(Clone)]
pub struct ServerTls {
    certificate: PathBuf,
    key: PathBuf,
    policy: TlsPolicy,
}

impl ClientTls {
    /// Trusts the CAs in this file, and no others.
    ///
    /// # Errors
    /// The file cannot be read or has no valid certificate.
    pub fn trusting(ca_certificates: impl AsRef<Path>) -> Result<ClientTls, SetupError> {
        ClientTls::load(TlsClientFiles {
            ca: Some(ca_certificates.as_ref().to_owned()),
            ..TlsClientFiles::default()
        })
    }

    /// Trusts the CAs of the operating system, or those in the file that `SSL_CERT_FILE` names.
    ///
    /// # Errors
    /// The system has no such file.
    pub fn trusting_system() -> Result<ClientTls, SetupError> {
        ClientTls::load(TlsClientFiles::default())
    }

    /// Shows this certificate to providers that ask for one. Its file also has the intermediate certificates. The
    /// private key has no password, and can be in the same file.
    ///
    /// # Errors
    /// A file cannot be read or is invalid, or the key is not that of the certificate.
    pub fn certificate(self, certificate: impl AsRef<Path>, key: impl AsRef<Path>) -> Result<ClientTls, SetupError> {
        let mut loaded = ClientTls::load(TlsClientFiles {
            certificate: Some(certificate.as_ref().to_owned()),
            key: Some(key.as_ref().to_owned()),
            ..self.files
        })?;
        loaded.tls.server_name = self.tls.server_name;
        Ok(loaded)
    }

    /// Expects this name in the certificate of every provider. By default the certificate must have the host that
    /// the provider has registered, which is usually an IP address.
    #[must_use]
    pub fn server_name(mut self, name: &str) -> ClientTls {
        self.tls.server_name = Some(name.into());
        self
    }

    fn load(files: TlsClientFiles) -> SetupResult<ClientTls> {
        let tls = ProviderTls {
            client: TlsClient::load(&files).map_err(file_error)?,
            server_name: None,
        };
        Ok(ClientTls { files, tls })
    }

    /// A connector that encrypts all its connections.
    pub(crate) fn into_connector(self) -> Arc<dyn Connector> {
        Arc::new(ProtocolConnector::with_tls(self.tls))
    }
}

impl ServerTls {
    /// Reads the certificate of the provider, with its intermediates, and the private key. The key has no
    /// password, and can be in the same file.
    ///
    /// # Errors
    /// A file cannot be read or is invalid, or the key is not that of the certificate.
    pub fn load(certificate: impl AsRef<Path>, key: impl AsRef<Path>) -> Result<ServerTls, SetupError> {
        let certificate = certificate.as_ref().to_owned();
        let key = key.as_ref().to_owned();
        let identity = TlsIdentity::load_files(&certificate, &key, None).map_err(file_error)?;
        let policy = TlsPolicy {
            identity: Arc::new(identity),
            accepts_plain_text: false,
            authentication: ClientAuthentication::Off,
            timeout: HANDSHAKE_TIMEOUT,
        };
        Ok(ServerTls {
            certificate,
            key,
            policy,
        })
    }

    /// Accepts only consumers with a certificate of one of the CAs in this file.
    /// [`Context::certificate_name`](crate::Context::certificate_name) tells a service who calls.
    ///
    /// # Errors
    /// The file cannot be read or has no valid certificate.
    pub fn require_client_certificate(mut self, ca_certificates: impl AsRef<Path>) -> Result<ServerTls, SetupError> {
        let identity = TlsIdentity::load_files(&self.certificate, &self.key, Some(ca_certificates.as_ref()));
        self.policy.identity = Arc::new(identity.map_err(file_error)?);
        self.policy.authentication = ClientAuthentication::Required;
        Ok(self)
    }

    /// Also accepts consumers without TLS on the same port, for the time in which they change over. A provider
    /// that also requires client certificates does not start.
    #[must_use]
    pub fn accept_plain_text(mut self) -> ServerTls {
        self.policy.accepts_plain_text = true;
        self
    }

    /// Which connections the port accepts.
    pub(crate) fn into_policy(self) -> SetupResult<TlsPolicy> {
        if self.policy.accepts_plain_text && self.policy.authentication == ClientAuthentication::Required {
            return Err(tls_error(
                "plain text has no client certificate; remove `accept_plain_text` or `require_client_certificate`",
            ));
        }
        Ok(self.policy)
    }
}

impl fmt::Debug for ClientTls {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("ClientTls")
            .field("authorities", &self.files.ca)
            .field("certificate", &self.files.certificate)
            .field("server_name", &self.tls.server_name)
            .finish_non_exhaustive()
    }
}

impl fmt::Debug for ServerTls {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("ServerTls")
            .field("certificate", &self.certificate)
            .field("client_certificates", &self.policy.authentication)
            .field("accepts_plain_text", &self.policy.accepts_plain_text)
            .finish_non_exhaustive()
    }
}

fn file_error(error: TlsError) -> SetupError {
    let message = match &error {
        // The advice of the lower layer is for the operators of a cluster.
        TlsError::Invalid { path, found } => format!(
            "`{}` is not usable: {found}; expected PEM format, and a private key without a password",
            path.display()
        ),
        other => other.to_string(),
    };
    tls_error(&message)
}

fn tls_error(message: &str) -> SetupError {
    SetupError::invalid(message).with_subject("TLS")
}
