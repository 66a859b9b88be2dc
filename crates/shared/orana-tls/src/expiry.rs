//! The times at which the certificates of a member expire.

use rustls::pki_types::CertificateDer;
use yasna::parse_der;

use crate::common_name::{certificate_field, sequence};

/// Serial number, algorithm and issuer come before the validity.
const FIELDS_BEFORE_VALIDITY: usize = 3;

/// In seconds since 1970; `None` if a file has no readable date.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct CertificateExpiry {
    /// The certificate of this member, or an intermediate one that expires before it.
    pub member: Option<i64>,
    /// The CA of the members. Of several in its file, the one that lasts longest.
    pub ca: Option<i64>,
    /// The same for the CA of clients.
    pub client_ca: Option<i64>,
}

impl CertificateExpiry {
    pub(crate) fn of(
        chain: &[CertificateDer<'_>],
        ca_certificates: &[CertificateDer<'_>],
        client_ca_certificates: &[CertificateDer<'_>],
    ) -> CertificateExpiry {
        CertificateExpiry {
            member: chain.iter().filter_map(not_after).min(),
            ca: ca_certificates.iter().filter_map(not_after).max(),
            client_ca: client_ca_certificates.iter().filter_map(not_after).max(),
        }
    }

    /// The first of these times.
    pub fn earliest(&self) -> Option<i64> {
        [self.member, self.ca, self.client_ca].into_iter().flatten().min()
    }
}

fn not_after(certificate: &CertificateDer<'_>) -> Option<i64> {
    let validity = sequence(&certificate_field(certificate, FIELDS_BEFORE_VALIDITY)?).ok()?;
    let end = validity.get(1)?;
    // Dates from 2050 on have another type.
    let short = parse_der(end, |reader| reader.read_utctime()).map(|time| time.datetime().unix_timestamp());
    let long = || parse_der(end, |reader| reader.read_generalized_time()).map(|time| time.datetime().unix_timestamp());
    short.or_else(|_| long()).ok()
}
