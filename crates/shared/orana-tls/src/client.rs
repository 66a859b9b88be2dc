//! Connections of clients to servers with TLS. The name of the server is always checked.

use std::env;
use std::io;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use rustls::client::WantsClientCert;
use rustls::pki_types::pem::PemObject;
use rustls::pki_types::{CertificateDer, ServerName};
use rustls::{ClientConfig, ConfigBuilder, RootCertStore};
use tokio::io::{AsyncRead, AsyncWrite};
use tokio::net::TcpStream;
use tokio_rustls::TlsConnector;

use crate::TlsError;
use crate::identity::{crypto_provider, read_ca_certificates, read_certificates, read_key};

/// Names another file with the CAs of the system, as for OpenSSL.
const CA_CERTIFICATES_VARIABLE: &str = "SSL_CERT_FILE";

/// Where Linux distributions keep the CAs that they trust.
const SYSTEM_CA_FILES: [&str; 4] = [
    "/etc/ssl/certs/ca-certificates.crt",
    "/etc/pki/tls/certs/ca-bundle.crt",
    "/etc/ssl/ca-bundle.pem",
    "/etc/ssl/cert.pem",
];

/// The files that a client uses, all in PEM format.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct TlsClientFiles {
    /// The CAs of the servers; `None` for those of the system.
    pub ca: Option<PathBuf>,
    /// The certificate of the client, if servers require one.
    pub certificate: Option<PathBuf>,
    /// Its private key; `None` if it is in the file of the certificate.
    pub key: Option<PathBuf>,
}

/// An encrypted connection of a client.
pub type TlsClientStream<S = TcpStream> = tokio_rustls::client::TlsStream<S>;

/// Makes the handshakes of a client.
#[derive(Clone, Debug)]
pub struct TlsClient(Arc<ClientConfig>);

impl TlsClient {
    /// Reads the files.
    ///
    /// # Errors
    /// [`TlsError`] names the file that is missing or invalid.
    pub fn load(files: &TlsClientFiles) -> Result<TlsClient, TlsError> {
        let ca_certificates = match &files.ca {
            Some(file) => read_ca_certificates(file)?,
            None => read_system_ca_certificates()?,
        };
        let builder = trusting(ca_certificates)?;
        let config = match (&files.certificate, &files.key) {
            (Some(certificate), key) => {
                let key = read_key(key.as_ref().unwrap_or(certificate))?;
                let config = builder.with_client_auth_cert(read_certificates(certificate)?, key);
                config.map_err(|error| TlsError::invalid(certificate, error))?
            }
            (None, Some(key)) => {
                let message = format!("the private key {} needs a certificate", key.display());
                return Err(TlsError::Client(message));
            }
            (None, None) => builder.with_no_client_auth(),
        };
        Ok(TlsClient(Arc::new(config)))
    }

    /// A client that trusts the CAs in a text in PEM format.
    ///
    /// # Errors
    /// [`TlsError::Client`] if the text has no certificate, or an invalid one.
    pub fn with_ca_certificates(pem: &str) -> Result<TlsClient, TlsError> {
        let mut ca_certificates = RootCertStore::empty();
        for certificate in CertificateDer::pem_slice_iter(pem.as_bytes()) {
            let certificate = certificate.map_err(|error| TlsError::Client(format!("invalid PEM: {error}")))?;
            let added = ca_certificates.add(certificate);
            added.map_err(|error| TlsError::Client(format!("invalid certificate: {error}")))?;
        }
        if ca_certificates.is_empty() {
            return Err(TlsError::Client("expected a certificate in PEM format".to_owned()));
        }
        Ok(TlsClient(Arc::new(trusting(ca_certificates)?.with_no_client_auth())))
    }

    /// A client that trusts no server.
    ///
    /// # Errors
    /// If there is no crypto provider, or it supports no version of TLS.
    pub fn without_ca_certificates() -> Result<TlsClient, TlsError> {
        let config = trusting(RootCertStore::empty())?.with_no_client_auth();
        Ok(TlsClient(Arc::new(config)))
    }

    /// The configuration, for a library that makes the handshakes itself.
    pub fn to_config(&self) -> ClientConfig {
        ClientConfig::clone(&self.0)
    }

    /// Asks servers for HTTP/2 (ALPN), as gRPC requires.
    #[must_use]
    pub fn with_http2(mut self) -> TlsClient {
        Arc::make_mut(&mut self.0).alpn_protocols = vec![b"h2".to_vec()];
        self
    }

    /// Makes the handshake with the server `host`, a name or an IP address without brackets.
    ///
    /// # Errors
    /// The server speaks no TLS, or its certificate is not valid for `host`.
    pub async fn connect<S>(&self, host: &str, stream: S) -> io::Result<TlsClientStream<S>>
    where
        S: AsyncRead + AsyncWrite + Unpin,
    {
        let connector = TlsConnector::from(self.0.clone());
        connector.connect(server_name(host)?, stream).await
    }
}

fn trusting(ca_certificates: RootCertStore) -> Result<ConfigBuilder<ClientConfig, WantsClientCert>, TlsError> {
    let builder = ClientConfig::builder_with_provider(crypto_provider()?)
        .with_safe_default_protocol_versions()
        .map_err(|error| TlsError::Client(error.to_string()))?;
    Ok(builder.with_root_certificates(ca_certificates))
}

fn server_name(host: &str) -> io::Result<ServerName<'static>> {
    let name = ServerName::try_from(host.to_owned());
    name.map_err(|_| io::Error::new(io::ErrorKind::InvalidInput, format!("`{host}` is not a host name")))
}

fn read_system_ca_certificates() -> Result<RootCertStore, TlsError> {
    let file = match env::var_os(CA_CERTIFICATES_VARIABLE) {
        Some(file) => Some(PathBuf::from(file)),
        None => SYSTEM_CA_FILES.iter().map(PathBuf::from).find(|file| file.exists()),
    };
    let Some(file) = file else {
        let message = "this system has no file of trusted CAs; specify the CA of the server";
        return Err(TlsError::Client(message.to_owned()));
    };
    read_known_ca_certificates(&file)
}

/// Ignores CAs that are written in an unusual way, because a system has more than a hundred.
fn read_known_ca_certificates(file: &Path) -> Result<RootCertStore, TlsError> {
    let mut ca_certificates = RootCertStore::empty();
    ca_certificates.add_parsable_certificates(read_certificates(file)?);
    match ca_certificates.is_empty() {
        true => Err(TlsError::invalid(file, "no valid certificate")),
        false => Ok(ca_certificates),
    }
}
