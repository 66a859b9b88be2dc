//! Decides which section of the manual explains a failed request to `orana server`.

use std::fmt;

use orana_api::MessageCode;
use orana_api::client::{ClientFailure, HttpError, Rejection};

/// The path in the repository, in the release archive, and below `/usr/share/doc/orana`.
const PAGE: &str = "docs/troubleshooting/server.md";

/// A section of the troubleshooting page. It is displayed as a path with an anchor.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum ManualSection {
    Connection,
    Certificate,
    Authentication,
    Permission,
    Quorum,
}

impl ManualSection {
    /// `None` if the manual has nothing to add to the message.
    pub(crate) fn of(failure: &ClientFailure) -> Option<ManualSection> {
        match failure {
            ClientFailure::Http(HttpError::NotConnected(cause)) if cause.kind.is_about_server_certificate() => {
                Some(ManualSection::Certificate)
            }
            ClientFailure::Http(HttpError::NotConnected(_) | HttpError::Closed(_) | HttpError::TimedOut(_)) => {
                Some(ManualSection::Connection)
            }
            ClientFailure::Http(HttpError::Invalid(_) | HttpError::TooLong(_)) | ClientFailure::Undecodable(_) => None,
            ClientFailure::Rejected(rejection) => ManualSection::of_rejection(rejection),
        }
    }

    fn of_rejection(rejection: &Rejection) -> Option<ManualSection> {
        if is_from_other_port(rejection) {
            return Some(ManualSection::Connection);
        }
        match rejection.problem.as_ref()?.cause.as_ref()?.code {
            MessageCode::LoginNeeded
            | MessageCode::WrongCredentials
            | MessageCode::TooManyLogins
            | MessageCode::PlainLogin => Some(ManualSection::Authentication),
            MessageCode::NotPermitted => Some(ManualSection::Permission),
            MessageCode::NoQuorum => Some(ManualSection::Quorum),
            _ => None,
        }
    }

    fn anchor(self) -> &'static str {
        match self {
            ManualSection::Connection => "cannot-connect-to-the-server",
            ManualSection::Certificate => "invalid-peer-certificate",
            ManualSection::Authentication => "authentication-failed",
            ManualSection::Permission => "permission-denied",
            ManualSection::Quorum => "the-cluster-has-lost-quorum",
        }
    }
}

impl fmt::Display for ManualSection {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(formatter, "{PAGE}#{}", self.anchor())
    }
}

/// The HTTP port explains an unknown path in the body, while the Nacos port sends an empty 404.
pub(super) fn is_from_other_port(rejection: &Rejection) -> bool {
    rejection.status == http::StatusCode::NOT_FOUND && rejection.body.is_empty()
}

#[cfg(test)]
mod tests {
    use std::path::Path;

    use super::*;

    #[test]
    fn every_section_exists_in_the_manual() {
        let page = std::fs::read_to_string(Path::new(env!("CARGO_MANIFEST_DIR")).join("../../..").join(PAGE)).unwrap();
        let headings = page.lines().filter_map(|line| line.strip_prefix("## "));
        let anchors: Vec<String> = headings.map(|text| text.to_lowercase().replace(' ', "-")).collect();
        for section in [
            ManualSection::Connection,
            ManualSection::Certificate,
            ManualSection::Authentication,
            ManualSection::Permission,
            ManualSection::Quorum,
        ] {
            assert!(anchors.iter().any(|anchor| anchor == section.anchor()), "{section}");
        }
    }
}
