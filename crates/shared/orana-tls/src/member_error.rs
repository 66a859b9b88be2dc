//! Explains why a handshake between two members failed: which of them is wrong, and what to correct.

use std::io;

use rustls::{AlertDescription, CertificateError, Error};

/// Replaces the error of a handshake with another member by its cause and the next step. The text is the same
/// each time, so that the log can omit repetitions; the error of an expired certificate contains the present
/// time.
pub(crate) fn explain(error: io::Error) -> io::Error {
    let hint = error.get_ref().and_then(|error| error.downcast_ref()).and_then(hint);
    match hint {
        Some(hint) => io::Error::new(error.kind(), hint),
        None => error,
    }
}

fn hint(error: &Error) -> Option<&'static str> {
    const OTHER_CA: &str = "the members have certificates of different CAs; copy the files that one \
                                   `orana certificate create` has created";
    match error {
        Error::InvalidMessage(_) => Some("the other member does not use TLS; start it with `--certificates`"),
        Error::InvalidCertificate(CertificateError::Expired | CertificateError::ExpiredContext { .. }) => {
            Some("the certificate of the other member has expired, or the clock of this host is wrong")
        }
        Error::InvalidCertificate(CertificateError::NotValidYet | CertificateError::NotValidYetContext { .. }) => {
            Some("the certificate of the other member is not valid yet; compare the clocks of the hosts")
        }
        Error::InvalidCertificate(CertificateError::UnknownIssuer | CertificateError::BadSignature) => Some(OTHER_CA),
        Error::AlertReceived(AlertDescription::CertificateExpired) => {
            Some("the certificate of this member has expired, or the clock of the other host is wrong")
        }
        Error::AlertReceived(
            AlertDescription::DecryptError | AlertDescription::UnknownCA | AlertDescription::BadCertificate,
        ) => Some(OTHER_CA),
        _ => None,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_operator_learns_which_member_is_wrong() {
        let expired = io::Error::other(Error::AlertReceived(AlertDescription::CertificateExpired));
        let text = explain(expired).to_string();
        assert!(text.starts_with("the certificate of this member has expired"), "{text}");
        assert_eq!(explain(io::Error::other("closed")).to_string(), "closed");
    }
}
