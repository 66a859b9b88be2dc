//! TLS for the listeners of the server, for the connections between its members, and for clients. Connections
//! on one host can do without it: [`is_trusted_process`] tells the owner of the other end.
//!
//! ```text
//!  DIR/ca.pem            the authority that has signed the certificates of all members
//!  DIR/client-ca.pem     the authority of clients, if it is another one
//!  DIR/certificate.pem   the certificate of this member, for clients and for members
//!  DIR/key.pem           its private key
//! ```
//!
//! Changed files are used for new connections without a restart.

mod client;
mod common_name;
#[cfg(feature = "create")]
mod create;
mod expiry;
mod handshake;
mod handshake_failure;
mod identity;
#[cfg(unix)]
mod local_process;
mod member_error;
mod stream;

pub use client::{TlsClient, TlsClientFiles, TlsClientStream};
#[cfg(feature = "create")]
pub use create::{CertificateRequest, CreatedCertificates, create_certificates};
pub use expiry::CertificateExpiry;
pub use handshake::{HandshakeError, HandshakeStream, TlsPolicy};
pub use handshake_failure::{FailureCause, HandshakeFailure};
pub use identity::{ClientAuthentication, TlsIdentity, TlsStream};
#[cfg(unix)]
pub use local_process::is_trusted_process;
pub use stream::{
    AcceptedStream, EncryptedReadHalf, EncryptedWriteHalf, StreamReadHalf, StreamWriteHalf, split_client_stream,
};

use std::io;
use std::path::{Path, PathBuf};

use rustls::pki_types::pem;

/// Why certificates cannot be used or created.
#[derive(Debug, thiserror::Error)]
#[non_exhaustive]
pub enum TlsError {
    /// A file could not be read or written.
    #[error("cannot {action} {}: {source}", path.display())]
    File {
        /// What was attempted, for example `read`.
        action: &'static str,
        /// The file.
        path: PathBuf,
        /// The error of the operating system.
        source: io::Error,
    },
    /// A file does not contain what its name says.
    #[error("{} has {found}; `orana certificate create` creates valid files", path.display())]
    Invalid {
        /// The file.
        path: PathBuf,
        /// Description of the problem.
        found: String,
    },
    /// Certificates are never replaced, because their keys would be lost.
    #[error("{} already has a certificate; move the directory away to create a new one", .0.display())]
    Exists(PathBuf),
    /// A certificate could not be created.
    #[error("cannot create a certificate for {name}: {reason}")]
    Create {
        /// The name or address.
        name: String,
        /// Description of the problem.
        reason: String,
    },
    /// The program has not chosen an implementation of the algorithms.
    #[error(
        "TLS needs a crypto provider; enable the `ring` feature of `orana`, or call rustls's \
         `CryptoProvider::install_default` at the start of `main`"
    )]
    NoCryptoProvider,
    /// A client cannot use TLS.
    #[error("{0}")]
    Client(String),
}

impl TlsError {
    fn file(action: &'static str, path: &Path) -> impl FnOnce(io::Error) -> TlsError + use<> {
        let path = path.to_owned();
        move |source| TlsError::File { action, path, source }
    }

    fn pem(path: &Path, error: pem::Error) -> TlsError {
        match error {
            pem::Error::Io(source) => TlsError::file("read", path)(source),
            error => TlsError::invalid(path, error),
        }
    }

    fn invalid(path: &Path, found: impl std::fmt::Display) -> TlsError {
        TlsError::Invalid {
            path: path.to_owned(),
            found: found.to_string(),
        }
    }
}
