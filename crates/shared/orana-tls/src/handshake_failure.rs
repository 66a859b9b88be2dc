//! Sorts the errors of a client's connection by what the user must correct. The caller words the advice, because
//! it knows the names of its settings.

use std::error::Error;
use std::{fmt, io};

use rustls::CertificateError;

use crate::TlsError;

/// The cause of a failed handshake, as the client sees it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum HandshakeFailure {
    /// No trusted CA has signed the certificate of the server.
    UnknownCa,
    /// The certificate of the server lacks the expected name.
    WrongName,
    /// The certificate of the server has another defect. For example, it has expired.
    InvalidCertificate,
    /// The server has sent an alert.
    Rejected,
    /// The server has answered with another protocol.
    OtherProtocol,
    /// The server has closed the connection without saying why.
    Closed,
    /// The error explains itself.
    Other,
}

/// Why a connection has failed. Unlike the original error, it can be cloned and compared.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct FailureCause {
    /// The description for people.
    pub message: String,
    /// What it suggests about the TLS settings.
    pub kind: HandshakeFailure,
}

impl HandshakeFailure {
    /// Looks through an error and its sources. With TLS 1.3, an alert arrives only with the first read.
    pub fn of(error: &(dyn Error + 'static)) -> HandshakeFailure {
        if let Some(error) = error.downcast_ref() {
            return HandshakeFailure::of_rustls(error);
        }
        let Some(error) = error.downcast_ref::<io::Error>() else {
            return error.source().map_or(HandshakeFailure::Other, HandshakeFailure::of);
        };
        match (error.kind(), error.get_ref()) {
            (io::ErrorKind::UnexpectedEof | io::ErrorKind::ConnectionReset | io::ErrorKind::BrokenPipe, _) => {
                HandshakeFailure::Closed
            }
            // The `source` of an I/O error skips the error that it wraps.
            (_, Some(wrapped)) => HandshakeFailure::of(wrapped),
            (_, None) => HandshakeFailure::Other,
        }
    }

    fn of_rustls(error: &rustls::Error) -> HandshakeFailure {
        match error {
            // Two CAs with the same name differ in their signatures only.
            rustls::Error::InvalidCertificate(CertificateError::UnknownIssuer | CertificateError::BadSignature) => {
                HandshakeFailure::UnknownCa
            }
            rustls::Error::InvalidCertificate(
                CertificateError::NotValidForName | CertificateError::NotValidForNameContext { .. },
            ) => HandshakeFailure::WrongName,
            rustls::Error::InvalidCertificate(_) => HandshakeFailure::InvalidCertificate,
            rustls::Error::AlertReceived(_) => HandshakeFailure::Rejected,
            rustls::Error::InvalidMessage(_) => HandshakeFailure::OtherProtocol,
            _ => HandshakeFailure::Other,
        }
    }

    /// Whether the client has not accepted the certificate of the server.
    pub fn is_about_server_certificate(self) -> bool {
        use HandshakeFailure::{InvalidCertificate, UnknownCa, WrongName};
        matches!(self, UnknownCa | WrongName | InvalidCertificate)
    }
}

impl FailureCause {
    /// Takes the message from the innermost source, because the outer ones only name the layers of a library.
    /// An error about a certificate file is kept whole, because it names the file.
    pub fn of(error: &(dyn Error + 'static)) -> FailureCause {
        let sources = || std::iter::successors(Some(error), |&error| error.source());
        let of_file = sources().find_map(|source| {
            let wrapped = source.downcast_ref::<io::Error>()?.get_ref()?;
            wrapped.downcast_ref::<TlsError>().map(TlsError::to_string)
        });
        FailureCause {
            message: of_file.unwrap_or_else(|| sources().last().unwrap_or(error).to_string()),
            kind: HandshakeFailure::of(error),
        }
    }

    /// A cause that suggests nothing about TLS.
    pub fn other(message: impl Into<String>) -> FailureCause {
        FailureCause {
            message: message.into(),
            kind: HandshakeFailure::Other,
        }
    }
}

impl fmt::Display for FailureCause {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.message)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_cause_is_found_below_any_number_of_io_errors() {
        let unknown_ca = rustls::Error::InvalidCertificate(CertificateError::UnknownIssuer);
        for (error, expected) in [
            (
                io::Error::other(io::Error::other(unknown_ca)),
                HandshakeFailure::UnknownCa,
            ),
            (io::ErrorKind::ConnectionReset.into(), HandshakeFailure::Closed),
            (io::ErrorKind::ConnectionRefused.into(), HandshakeFailure::Other),
            (io::Error::other("UnknownIssuer"), HandshakeFailure::Other),
        ] {
            assert_eq!(HandshakeFailure::of(&error), expected, "{error}");
        }
    }
}
