//! Sorts the errors of a client's handshake by what the user must correct. The caller words the advice, because
//! it knows the names of its settings.

use std::io;

use rustls::{CertificateError, Error};

/// The cause of a failed handshake, as the client sees it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum HandshakeFailure {
    /// No trusted CA has signed the certificate of the server.
    UnknownCa,
    /// The certificate of the server lacks the expected name.
    WrongName,
    /// The server has sent an alert.
    Rejected,
    /// The server has closed the connection, or has answered with another protocol.
    NoTls,
    /// The error explains itself.
    Other,
}

impl HandshakeFailure {
    /// The cause of an error of [`TlsClient::connect`](crate::TlsClient::connect).
    pub fn of(error: &io::Error) -> HandshakeFailure {
        let Some(error) = error.get_ref().and_then(|error| error.downcast_ref::<Error>()) else {
            return match error.kind() {
                io::ErrorKind::UnexpectedEof | io::ErrorKind::ConnectionReset => HandshakeFailure::NoTls,
                _ => HandshakeFailure::Other,
            };
        };
        match error {
            // Two CAs with the same name differ in their signatures only.
            Error::InvalidCertificate(CertificateError::UnknownIssuer | CertificateError::BadSignature) => {
                HandshakeFailure::UnknownCa
            }
            Error::InvalidCertificate(
                CertificateError::NotValidForName | CertificateError::NotValidForNameContext { .. },
            ) => HandshakeFailure::WrongName,
            Error::AlertReceived(_) => HandshakeFailure::Rejected,
            Error::InvalidMessage(_) => HandshakeFailure::NoTls,
            _ => HandshakeFailure::Other,
        }
    }
}
