//! The certificates of this member, and the handshakes between members.

use std::fmt;
use std::io;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::{Duration, SystemTime};

use arc_swap::ArcSwap;
use rustls::client::danger::{HandshakeSignatureValid, ServerCertVerified, ServerCertVerifier};
use rustls::client::{WebPkiServerVerifier, verify_server_cert_signed_by_trust_anchor, verify_server_name};
use rustls::crypto::CryptoProvider;
use rustls::pki_types::pem::PemObject;
use rustls::pki_types::{CertificateDer, PrivateKeyDer, ServerName, UnixTime};
use rustls::server::danger::{ClientCertVerified, ClientCertVerifier};
use rustls::server::{ParsedCertificate, WebPkiClientVerifier};
use rustls::{CertificateError, ClientConfig, DigitallySignedStruct, RootCertStore, ServerConfig, SignatureScheme};
use tokio::net::TcpStream;
use tokio_rustls::{TlsAcceptor, TlsConnector};

use crate::TlsError;
use crate::expiry::CertificateExpiry;
use crate::member_error::explain;

/// Interval between two checks for changed files.
const RELOAD_INTERVAL: Duration = Duration::from_secs(10);

const CA_FILE: &str = "ca.pem";
const CLIENT_CA_FILE: &str = "client-ca.pem";
const CERTIFICATE_FILE: &str = "certificate.pem";
const KEY_FILE: &str = "key.pem";

/// An encrypted connection between members.
pub type TlsStream = tokio_rustls::TlsStream<TcpStream>;

/// The certificates of a server.
pub struct TlsIdentity {
    files: IdentityFiles,
    loaded: ArcSwap<LoadedCertificates>,
}

#[derive(Debug)]
struct IdentityFiles {
    /// The CA of the members.
    ca: PathBuf,
    /// Without this file, clients have the CA of the members.
    client_ca: PathBuf,
    certificate: PathBuf,
    key: PathBuf,
}

/// Whether clients need a certificate.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ClientAuthentication {
    /// They need none, and none is requested.
    Off,
    /// They need one of the CA for clients.
    Required,
}

struct LoadedCertificates {
    modified: Vec<Option<SystemTime>>,
    /// The certificate of this member, and its intermediates.
    certificates: Vec<CertificateDer<'static>>,
    expiry: CertificateExpiry,
    /// For the connections of other members.
    member_port: Arc<ServerConfig>,
    /// For clients without a certificate.
    client_port: Arc<ServerConfig>,
    /// For clients that need a certificate.
    authenticated_client_port: Arc<ServerConfig>,
    /// For connections to other members.
    member_client: Arc<ClientConfig>,
}

impl TlsIdentity {
    /// Reads the certificates in `directory`.
    ///
    /// # Errors
    /// [`TlsError`] names the file that is missing or invalid.
    pub fn load(directory: &Path) -> Result<TlsIdentity, TlsError> {
        TlsIdentity::read(IdentityFiles {
            ca: directory.join(CA_FILE),
            client_ca: directory.join(CLIENT_CA_FILE),
            certificate: directory.join(CERTIFICATE_FILE),
            key: directory.join(KEY_FILE),
        })
    }

    /// Reads the files of a server that is no member. Without `client_ca`, it trusts only its own
    /// certificates.
    ///
    /// # Errors
    /// [`TlsError`] names the file that is missing or invalid.
    pub fn load_files(certificate: &Path, key: &Path, client_ca: Option<&Path>) -> Result<TlsIdentity, TlsError> {
        let ca = client_ca.unwrap_or(certificate);
        TlsIdentity::read(IdentityFiles {
            ca: ca.to_owned(),
            client_ca: ca.to_owned(),
            certificate: certificate.to_owned(),
            key: key.to_owned(),
        })
    }

    fn read(files: IdentityFiles) -> Result<TlsIdentity, TlsError> {
        let identity = TlsIdentity {
            loaded: ArcSwap::from_pointee(LoadedCertificates::read(&files)?),
            files,
        };
        #[cfg(unix)]
        identity.warn_about_readable_key();
        Ok(identity)
    }

    /// Uses changed files for new connections. Invalid files are reported, and the previous ones stay in use.
    /// Never returns.
    pub async fn reload_changes(&self) {
        let mut reported = None;
        loop {
            tokio::time::sleep(RELOAD_INTERVAL).await;
            let modified = Some(modified(&self.files));
            if modified.as_ref() == Some(&self.loaded.load().modified) || modified == reported {
                continue;
            }
            let directory = self.files.certificate.parent().unwrap_or(Path::new("")).display();
            match LoadedCertificates::read(&self.files) {
                Ok(loaded) => {
                    self.loaded.store(Arc::new(loaded));
                    tracing::info!(%directory, "new certificates are in use");
                    #[cfg(unix)]
                    self.warn_about_readable_key();
                }
                Err(error) => {
                    tracing::error!(%directory, "keeping the current certificates, because the new ones are invalid: \
                                                 {error}");
                    reported = modified;
                }
            }
        }
    }

    /// Whether the present certificate of this member is valid for a host name.
    pub fn is_valid_for(&self, name: &str) -> bool {
        let loaded = self.loaded.load();
        let certificate = loaded.certificates.first().map(ParsedCertificate::try_from);
        match (certificate, ServerName::try_from(name)) {
            (Some(Ok(certificate)), Ok(name)) => verify_server_name(&certificate, &name).is_ok(),
            _ => false,
        }
    }

    /// When the certificates in use expire.
    pub fn expiry(&self) -> CertificateExpiry {
        self.loaded.load().expiry
    }

    #[cfg(unix)]
    fn warn_about_readable_key(&self) {
        use std::os::unix::fs::PermissionsExt;

        let key = &self.files.key;
        let mode = std::fs::metadata(key).map_or(0, |metadata| metadata.permissions().mode());
        if mode & 0o007 != 0 {
            let key = key.display();
            tracing::warn!("every user of this host can read the private key `{key}`; run `chmod o= {key}`");
        }
    }

    /// The configuration for the connections of clients.
    pub(crate) fn client_port_config(&self, authentication: ClientAuthentication) -> Arc<ServerConfig> {
        let loaded = self.loaded.load();
        match authentication {
            ClientAuthentication::Off => loaded.client_port.clone(),
            ClientAuthentication::Required => loaded.authenticated_client_port.clone(),
        }
    }

    /// Accepts the connection of another member.
    ///
    /// # Errors
    /// The other side has no certificate of a member of the same CA, or speaks no TLS.
    pub async fn accept_member(&self, stream: TcpStream) -> io::Result<TlsStream> {
        let acceptor = TlsAcceptor::from(self.loaded.load().member_port.clone());
        let accepted = acceptor.accept(stream).await;
        accepted.map(TlsStream::from).map_err(explain)
    }

    /// Encrypts a connection to another member. Its certificate must be of the same CA, but may have
    /// any name, because members know each other by their ids and an address can lead through a proxy.
    ///
    /// # Errors
    /// The other side has no certificate of the same CA, or speaks no TLS.
    pub async fn connect_member(&self, stream: TcpStream) -> io::Result<TlsStream> {
        let connector = TlsConnector::from(self.loaded.load().member_client.clone());
        let name = ServerName::IpAddress(stream.peer_addr()?.ip().into());
        let connected = connector.connect(name, stream).await;
        connected.map(TlsStream::from).map_err(explain)
    }
}

impl fmt::Debug for TlsIdentity {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("TlsIdentity")
            .field("files", &self.files)
            .finish_non_exhaustive()
    }
}

/// When the files were changed; `None` for a missing one.
fn modified(files: &IdentityFiles) -> Vec<Option<SystemTime>> {
    let modified = |file: &PathBuf| std::fs::metadata(file).and_then(|metadata| metadata.modified());
    let files = [&files.ca, &files.client_ca, &files.certificate, &files.key];
    files.map(|file| modified(file).ok()).into()
}

impl LoadedCertificates {
    fn read(files: &IdentityFiles) -> Result<LoadedCertificates, TlsError> {
        // Before the files, so that a later change is noticed.
        let modified = modified(files);
        let ca_file = files.ca.clone();
        let certificate_file = files.certificate.clone();
        let client_ca_file = Some(files.client_ca.clone()).filter(|file| file.exists());
        let client_ca_file = client_ca_file.unwrap_or_else(|| ca_file.clone());

        let ca_certificates = Arc::new(read_ca_certificates(&ca_file)?);
        let client_ca_certificates = Arc::new(read_ca_certificates(&client_ca_file)?);
        let certificates = read_certificates(&certificate_file)?;
        let key = read_key(&files.key)?;
        let expiry = CertificateExpiry::of(
            &certificates,
            &read_certificates(&ca_file)?,
            &read_certificates(&client_ca_file)?,
        );
        let provider = crypto_provider()?;
        let of_ca = |error| TlsError::invalid(&ca_file, error);
        let of_certificate = |error| TlsError::invalid(&certificate_file, error);

        let server = |verifier: Option<Arc<dyn ClientCertVerifier>>| {
            let builder = ServerConfig::builder_with_provider(provider.clone());
            let builder = builder.with_safe_default_protocol_versions().map_err(of_certificate)?;
            let builder = match verifier {
                Some(verifier) => builder.with_client_cert_verifier(verifier),
                None => builder.with_no_client_auth(),
            };
            let config = builder.with_single_cert(certificates.clone(), key.clone_key());
            config.map(Arc::new).map_err(of_certificate)
        };
        let client_verifier = |ca_certificates: &Arc<RootCertStore>, file: &Path| {
            let verifier =
                WebPkiClientVerifier::builder_with_provider(ca_certificates.clone(), provider.clone()).build();
            verifier.map_err(|error| TlsError::invalid(file, error))
        };
        let member_verifier = IncomingMemberVerifier {
            inner: client_verifier(&ca_certificates, &ca_file)?,
            ca_certificates: ca_certificates.clone(),
            provider: provider.clone(),
        };
        let verifier = WebPkiServerVerifier::builder_with_provider(ca_certificates, provider.clone()).build();
        let verifier = MemberVerifier {
            inner: verifier.map_err(|error| TlsError::invalid(&ca_file, error))?,
            provider: provider.clone(),
        };
        let client = ClientConfig::builder_with_provider(provider.clone());
        let client = client.with_safe_default_protocol_versions().map_err(of_ca)?;
        let client = client.dangerous().with_custom_certificate_verifier(Arc::new(verifier));
        let client = client.with_client_auth_cert(certificates.clone(), key.clone_key());
        Ok(LoadedCertificates {
            modified,
            member_port: server(Some(Arc::new(member_verifier)))?,
            client_port: server(None)?,
            authenticated_client_port: server(Some(client_verifier(&client_ca_certificates, &client_ca_file)?))?,
            member_client: Arc::new(client.map_err(of_certificate)?),
            certificates,
            expiry,
        })
    }
}

/// The provider that the program has installed, or else ring. Installing one here would take that choice from the program.
pub(crate) fn crypto_provider() -> Result<Arc<CryptoProvider>, TlsError> {
    let provider = CryptoProvider::get_default().cloned();
    #[cfg(feature = "ring")]
    #[expect(
        deprecated,
        reason = "the provider with post-quantum algorithms needs cmake to build"
    )]
    let provider = provider.or_else(|| Some(Arc::new(rustls::crypto::ring::default_provider())));
    provider.ok_or(TlsError::NoCryptoProvider)
}

pub(crate) fn read_ca_certificates(path: &Path) -> Result<RootCertStore, TlsError> {
    let mut ca_certificates = RootCertStore::empty();
    for ca in read_certificates(path)? {
        ca_certificates
            .add(ca)
            .map_err(|error| TlsError::invalid(path, error))?;
    }
    Ok(ca_certificates)
}

pub(crate) fn read_certificates(path: &Path) -> Result<Vec<CertificateDer<'static>>, TlsError> {
    let read = CertificateDer::pem_file_iter(path).and_then(Iterator::collect::<Result<Vec<_>, _>>);
    match read.map_err(|error| TlsError::pem(path, error))? {
        certificates if certificates.is_empty() => Err(TlsError::invalid(path, "no certificate")),
        certificates => Ok(certificates),
    }
}

pub(crate) fn read_key(path: &Path) -> Result<PrivateKeyDer<'static>, TlsError> {
    PrivateKeyDer::from_pem_file(path).map_err(|error| TlsError::pem(path, error))
}

/// Accepts the certificates of members. Clients can have certificates of the same CA, but those may
/// not be used by servers, and a member is a server, too.
#[derive(Debug)]
struct IncomingMemberVerifier {
    inner: Arc<dyn ClientCertVerifier>,
    ca_certificates: Arc<RootCertStore>,
    provider: Arc<CryptoProvider>,
}

impl ClientCertVerifier for IncomingMemberVerifier {
    fn root_hint_subjects(&self) -> &[rustls::DistinguishedName] {
        self.inner.root_hint_subjects()
    }

    fn verify_client_cert(
        &self,
        certificate: &CertificateDer<'_>,
        intermediates: &[CertificateDer<'_>],
        now: UnixTime,
    ) -> Result<ClientCertVerified, rustls::Error> {
        let verified = self.inner.verify_client_cert(certificate, intermediates, now)?;
        let algorithms = self.provider.signature_verification_algorithms.all;
        let certificate = ParsedCertificate::try_from(certificate)?;
        verify_server_cert_signed_by_trust_anchor(&certificate, &self.ca_certificates, intermediates, now, algorithms)?;
        Ok(verified)
    }

    fn verify_tls12_signature(
        &self,
        message: &[u8],
        certificate: &CertificateDer<'_>,
        signature: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, rustls::Error> {
        self.inner.verify_tls12_signature(message, certificate, signature)
    }

    fn verify_tls13_signature(
        &self,
        message: &[u8],
        certificate: &CertificateDer<'_>,
        signature: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, rustls::Error> {
        self.inner.verify_tls13_signature(message, certificate, signature)
    }

    fn supported_verify_schemes(&self) -> Vec<SignatureScheme> {
        self.inner.supported_verify_schemes()
    }
}

/// Accepts every certificate of the CA under any name.
#[derive(Debug)]
struct MemberVerifier {
    inner: Arc<WebPkiServerVerifier>,
    provider: Arc<CryptoProvider>,
}

impl ServerCertVerifier for MemberVerifier {
    fn verify_server_cert(
        &self,
        certificate: &CertificateDer<'_>,
        intermediates: &[CertificateDer<'_>],
        name: &ServerName<'_>,
        response: &[u8],
        now: UnixTime,
    ) -> Result<ServerCertVerified, rustls::Error> {
        let verified = self
            .inner
            .verify_server_cert(certificate, intermediates, name, response, now);
        match verified {
            // The name is checked last, after the signature and the dates.
            Err(rustls::Error::InvalidCertificate(
                CertificateError::NotValidForName | CertificateError::NotValidForNameContext { .. },
            )) => Ok(ServerCertVerified::assertion()),
            other => other,
        }
    }

    fn verify_tls12_signature(
        &self,
        message: &[u8],
        certificate: &CertificateDer<'_>,
        signature: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, rustls::Error> {
        self.inner.verify_tls12_signature(message, certificate, signature)
    }

    fn verify_tls13_signature(
        &self,
        message: &[u8],
        certificate: &CertificateDer<'_>,
        signature: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, rustls::Error> {
        self.inner.verify_tls13_signature(message, certificate, signature)
    }

    fn supported_verify_schemes(&self) -> Vec<SignatureScheme> {
        self.provider.signature_verification_algorithms.supported_schemes()
    }
}
